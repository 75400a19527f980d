"""Devices behind a real HTTP proxy, and the diagnosis of whatever else answers in central's place."""

import json
import socket
import ssl
import subprocess
import tarfile
import unittest

from lab import Agent, Stage, free_port, must, run_command, wait_until
from lab.long_run import only_long
from lab.middleboxes import Tinyproxy, scripted_server
from lab.old_release import OLD_HEAD, needs_old_release, use_old
from lab.programs import clean_environment
from lab.stranger import openssl

FOREIGN_TOKEN = "TAP1-" + "0" * 64 + "-"


class Proxies(unittest.TestCase):
    stage: Stage
    proxy: Tinyproxy
    token: str

    @classmethod
    def setUpClass(cls):
        cls.stage = cls.enterClassContext(Stage(taps=2, tls=True))
        cls.proxy = cls.enterClassContext(Tinyproxy(cls.stage.directory, cls.stage.central.port))
        cls.token = FOREIGN_TOKEN + cls.stage.token("never-enrolled").split("-")[2]

    def failure(self, url, **env):
        """The error code of an enrolment with another fleet's token: wrong_authority if it reaches central."""
        done = run_command("tapline-agent", ["enroll", url, "--state-dir", self.stage.path("unused"), "--json"],
                           stdin=self.token + "\n", env=env)
        self.assertEqual(done.returncode, 4, done)
        self.assertNotIn(Tinyproxy.PASSWORD, done.stdout + done.stderr)
        return json.loads(done.stdout)["error"]["kind"]

    def through_proxy(self, *arguments, **options):
        before = self.proxy.requests()
        done = run_command("tapline-agent", arguments, **options)
        self.assertGreater(self.proxy.requests(), before, done)
        self.assertNotIn(Tinyproxy.PASSWORD, done.stdout + done.stderr)
        return done

    def settle_600_pours(self, stage, proxy, state):
        journal = stage.new_journal()
        stage.add_tap(journal, 1, count=600, rate=100000).start()
        stage.finish_taps()
        before = proxy.requests()
        agent = stage.add_agent(journal, "bar-1", state_dir=state, env={"https_proxy": proxy.url}).start()
        stage.wait_quiet()
        self.assertTrue(stage.compare()["ok"])
        self.assertGreater(proxy.requests(), before)
        agent.stop()
        self.assertNotIn(Tinyproxy.PASSWORD, agent.log_text())
        return journal

    def test_every_command_uses_the_proxy_and_hides_its_password(self):
        stage = self.stage
        state, config, bundle = stage.path("bar-1.state"), stage.path("agent.toml"), stage.path("bundle.tar.gz")
        with open(config, "w", encoding="utf-8") as file:
            file.write(f'proxy = "{self.proxy.url}"\nstate_dir = "{state}"\n')
        self.through_proxy("enroll", stage.central.url, "--config", config, stdin=stage.token("bar-1", 1) + "\n")
        options = ["--config", config, "--journal", self.settle_600_pours(stage, self.proxy, state)]
        self.assertEqual(self.through_proxy("report", *options).returncode, 0)
        doctor = self.through_proxy("doctor", "--verbose", *options).stdout
        self.assertIn("answers 200", doctor)
        self.assertIn(f"the proxy {self.proxy.address}", doctor)
        must("tapline-agent", ["bundle", *options, "--output", bundle])
        with tarfile.open(bundle) as archive:
            content = b"".join(part.read() for part in map(archive.extractfile, archive) if part)
        self.assertIn(self.proxy.address.encode(), content)
        self.assertNotIn(Tinyproxy.PASSWORD.encode(), content)

    @needs_old_release
    @only_long("proxies.every_command_uses_the_proxy_and_hides_its_password")
    def test_the_previous_central_is_reached_through_the_proxy(self):
        with Stage(tls=True) as stage, Tinyproxy(stage.directory, stage.central.port) as proxy:
            state = stage.enroll("bar-1", 1)
            stage.central.stop()
            stage.verb("downgrade", OLD_HEAD, "--discard-rows")
            use_old(stage.central).start().wait_ready()
            self.settle_600_pours(stage, proxy, state)

    def test_variables_are_read_as_curl_reads_them(self):
        proxy = self.proxy.url
        cases = [{name: proxy} for name in ("https_proxy", "HTTPS_PROXY", "http_proxy", "all_proxy", "ALL_PROXY")]
        cases += [{"https_proxy": proxy.removeprefix("http://").replace("-", "%2D")},
                  {"https_proxy": "", "HTTPS_PROXY": proxy},
                  {"https_proxy": proxy, "NO_PROXY": "*"},
                  {"https_proxy": proxy, "NO_PROXY": "*", "no_proxy": "other"}]
        cases += [{"https_proxy": proxy, "no_proxy": hosts}
                  for hosts in ("a, .LocalHost", "host,0.0.1", "localhost.", "a 127.0.0.1", "127.0.0.0/8",
                                "127.0.1.0/24", "a,*")]
        for env in cases:
            for host in ("localhost", "127.0.0.1") if "no_proxy" in env else ("127.0.0.1",):
                with self.subTest(env=env, host=host):
                    url = f"https://{host}:{self.stage.central.port}"
                    start = self.proxy.requests()
                    subprocess.run(["curl", "-qsf", "--cacert", self.stage.path("tls/ca.pem"), url + "/healthz"],
                                   env=clean_environment(env), capture_output=True, check=True, timeout=60)
                    after_curl = self.proxy.requests()
                    self.assertEqual(self.failure(url, **env), "wrong_authority")
                    self.assertEqual(self.proxy.requests() - after_curl, after_curl - start)

    def test_each_failure_of_a_proxy_has_its_code(self):
        url, proxy = self.stage.central.url, self.proxy
        self.assertEqual(self.failure(url, https_proxy=proxy.address), "proxy_auth")
        self.assertEqual(self.failure(url, https_proxy=proxy.url.replace("bar:", "pub:")), "proxy_auth")
        self.assertEqual(self.failure(url, https_proxy=proxy.url.replace("http", "socks5")), "proxy_url")
        self.assertEqual(self.failure(url, https_proxy=f"127.0.0.1:{free_port()}"), "proxy_unreachable")
        self.assertEqual(self.failure(f"https://127.0.0.1:{free_port()}", https_proxy=proxy.url), "proxy_refused")

    def test_an_ipv6_address_keeps_its_brackets(self):
        requests = []

        def bad_gateway(request):
            requests.append(request.decode())
            return b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 502 Bad Gateway\r\n\r\n"

        with scripted_server(bad_gateway) as port:
            code = self.failure(f"https://[::1]:{port}", https_proxy=f"127.0.0.1:{port}")
        self.assertEqual(code, "central_unreachable")
        self.assertIn(f"CONNECT [::1]:{port} HTTP/1.1\r\nHost: [::1]:{port}\r\n", requests[0])

    def test_a_login_page_and_tls_inspection_are_diagnosed(self):
        def login_page(_):
            return b"HTTP/1.1 302 Found\r\nLocation: /login\r\n\r\n"

        with scripted_server(login_page) as port:
            self.assertEqual(self.failure(f"https://127.0.0.1:{port}"), "tls_handshake")
        key, certificate = self.stage.path("firewall.key"), self.stage.path("firewall.pem")
        openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=Firewall",
                "-keyout", key, "-out", certificate)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        with scripted_server(login_page, tls) as port:
            self.assertEqual(self.failure(f"https://127.0.0.1:{port}"), "tls_intercepted")

    def test_a_reverse_proxy_with_centrals_certificate_is_diagnosed(self):
        stage = self.stage
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(stage.path("tls/server.pem"))

        def forward(request):
            client = ssl.create_default_context(cafile=stage.path("tls/ca.pem"))
            with client.wrap_socket(socket.create_connection(("127.0.0.1", stage.central.port), 20),
                                    server_hostname="localhost") as central:
                central.sendall(request)
                return central.recv(65536)

        with scripted_server(forward, tls) as port:
            agent = Agent(stage.directory, stage.new_journal(), f"https://127.0.0.1:{port}", "bar-2",
                          state_dir=stage.enroll("bar-2", 2)).start()
            self.addCleanup(agent.stop)
            wait_until(lambda: "is a proxy that ends TLS" in agent.log_text(), 30, agent.log_tail)

    def test_central_logs_devices_that_reject_its_certificate(self):
        central = self.stage.central
        self.assertEqual(self.failure(central.url), "wrong_authority")
        wait_until(lambda: "TLS handshake with 127.0.0.1 failed (rejected)" in central.log_text(), 20, central.log_tail)


if __name__ == "__main__":
    unittest.main(verbosity=2)
