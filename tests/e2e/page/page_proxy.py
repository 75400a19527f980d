"""The page under a path, behind a proxy."""

import os
import pathlib
import socket
import ssl
import subprocess
import unittest

from lab import wait_until
from lab.chain import CARD, Sender, furnish
from lab.long_run import only_long
from lab.page_case import PASSWORD, PageCase, Visitor
from lab.programs import ROOT
from lab.waiting import free_port

EXAMPLE = pathlib.Path(ROOT, "examples/nginx/tapline.conf")


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class BasePath(PageCase):
    def crawl(self, visitor):
        """Follows one link to each page, and returns their paths."""
        queue, seen = ["/taps/"], set()
        for target in queue:
            path = target.partition("?")[0]
            if path in seen or "lang=" in target:
                continue
            seen.add(path)
            page = visitor.get(target)
            self.assertEqual(page.status, 200, target)
            if page.headers.get_content_type() == "text/html":
                addresses = [one.get(name) for one in page.tree.iter() for name in ("href", "action", "src")]
                self.assertEqual([one for one in addresses if one and not one.startswith(("/taps/", "#"))], [], target)
                queue += [one.get("href").partition("#")[0] or target for one in page.tree.iterfind(".//*[@href]")]
        return seen

    def use_the_page(self, anna):
        furnish(self.stage.cluster, 2, 30)
        Sender(self.stage.central, "a").pour(card_uid="nobody")
        self.stage.verb("people", "add", "anna", "--role", "approve", stdin=PASSWORD)
        login = anna.submit("/taps/pour?id=1", "/taps/login", name="anna", password=PASSWORD)
        self.assertEqual(login.headers["Location"], "/taps/pour?id=1")
        self.assertRegex(login.headers["Set-Cookie"], "^__Secure-tapline_session=.*; Path=/taps;.*; Secure$")
        expected = {f"/taps/{name}" for name in ("page.css", "device", "pour", "charge", "enrol", "takings.csv")}
        self.assertEqual(expected - self.crawl(anna), set())
        self.assertEqual(anna.get("/taps/?open=needs").headers["Refresh"], "30; url=/taps/?open=needs")

        resolve = "/taps/quarantine/resolve"
        preview = anna.submit("/taps/pour?id=1", resolve, card=CARD, reason="x")
        foreign = anna.post(resolve, preview.form(resolve), {"Origin": "https://other.invalid"})
        self.assertEqual(foreign.refusal, (403, "other_origin"))
        self.assertIn("Charged: 1 pour", anna.confirm(preview, resolve).text())
        german = anna.get("/taps/kegs?lang=de")
        self.assertEqual(german.headers["Location"], "/taps/kegs")
        self.assertIn("; Path=/taps;", german.headers["Set-Cookie"])
        self.assertEqual(anna.submit("/taps/", "/taps/logout").headers["Location"], "/taps/")
        self.assertEqual(anna.get("/taps/takings.csv").status, 403)

    def test_links_forms_redirects_and_cookies_stay_under_the_path(self):
        site = self.serve('url = "https://bar.invalid/taps/"')
        site.origin = "https://bar.invalid"
        self.use_the_page(site)
        self.assertEqual(site.get("/kegs").form("/taps/login")["next"], "/kegs", "a proxy may remove the path")

    def start_nginx(self, port, page_port, tls):
        example = EXAMPLE.read_text(encoding="utf-8")
        for theirs, ours in (("listen 443", f"listen 127.0.0.1:{port}"), (":8081", f":{page_port}"),
                             ("/etc/ssl/certs/bar.example.pem", f"{tls}/server.pem"),
                             ("/etc/ssl/private/bar.example.key", f"{tls}/server.pem")):
            self.assertIn(theirs, example)
            example = example.replace(theirs, ours)
        home = self.stage.path("nginx")
        os.mkdir(home)
        paths = "".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        pathlib.Path(home, "nginx.conf").write_text(
            f"daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {paths}\n{example}}}")
        program = subprocess.check_output([f"{ROOT}/tests/support/page_tools", "nginx"], text=True).strip()
        nginx = subprocess.Popen([program, "-p", home, "-c", "nginx.conf", "-e", "stderr"])
        self.addCleanup(nginx.wait)
        self.addCleanup(nginx.kill)
        wait_until(lambda: listens(port), 30, "nginx listens")

    @only_long("page_proxy.links_forms_redirects_and_cookies_stay_under_the_path")
    def test_the_example_works_in_nginx(self):
        port, tls = free_port(), self.make_authority()
        self.start_nginx(port, self.serve(f'url = "https://127.0.0.1:{port}/taps"').port, tls)
        site = Visitor(port, ssl.create_default_context(cafile=f"{tls}/ca.pem"))
        self.assertEqual(site.get("/taps/").status, 403, "behind a proxy everybody logs in")
        self.use_the_page(site)


if __name__ == "__main__":
    unittest.main(verbosity=2)
