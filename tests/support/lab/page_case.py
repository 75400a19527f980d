"""A bar whose central serves the page as a role of its own, and a visitor without a browser."""

import calendar
import collections
import datetime
import html.parser
import http.client
import pathlib
import re
import shutil
import time
import urllib.parse
import zoneinfo
from xml.etree import ElementTree

from .change_case import ChangeCase
from .programs import Central, must
from .waiting import free_port, work_directory

PASSWORD = "correct horse, пиво"
PAGE_ROLE = "tapline_page"
NASTY = "=cmd()'\"><script>alert(1)</script>{}\r\nX: y"
# One in which it is day, so that no test sees midnight. None has the offset of UTC.
ZONE = ("Asia/Tokyo", "Asia/Kolkata", "America/Sao_Paulo", "Pacific/Honolulu")[time.gmtime().tm_hour // 6]


def local_time(day: str, hour: int) -> datetime.datetime:
    """`day` is "yesterday" or "last friday" in the page's zone."""
    now = datetime.datetime.now(zoneinfo.ZoneInfo(ZONE))
    days_back = {"yesterday": 1, "last friday": (now.weekday() - calendar.FRIDAY) % 7 or 7}[day]
    return now.replace(hour=hour, minute=0, second=30) - datetime.timedelta(days=days_back)


def text_of(element):
    return " ".join("".join(element.itertext()).replace("\u202f", "").split())


class Answer(html.parser.HTMLParser):
    """A response. Its HTML becomes a tree, and must close every element that it opens."""

    def __init__(self, response):
        super().__init__()
        self.status, self.headers, self.body = response.status, response.headers, response.read().decode()
        if self.headers.get_content_type() == "text/html":
            self.builder = ElementTree.TreeBuilder()
            self.feed(self.body)
            self.tree = self.builder.close()

    def handle_starttag(self, tag, attrs):
        self.builder.start(tag, {name: value or "" for name, value in attrs})
        if tag in ("meta", "link", "input", "br"):
            self.builder.end(tag)

    def handle_endtag(self, tag):
        assert self.builder.end(tag).tag == tag, self.body

    def handle_data(self, data):
        self.builder.data(data)

    def text(self, part=None):
        return text_of(self.tree.find(f".//*[@id='{part}']" if part else ".//main"))

    def rows(self, part=None):
        rows = self.tree.findall(f".//*[@id='{part}']//tbody/tr" if part else ".//tbody/tr")
        return [{cell.get("data-label"): text_of(cell) for cell in row} for row in rows]

    def bare_codes(self):
        """Words with an underscore and revisions' ids, unless they are set off as code or are a setting in advice."""
        def prose(element):
            inner = "" if element.tag in ("code", "pre") else (element.text or "") + " ".join(map(prose, element))
            return f"{inner} {element.tail or ''}"

        return re.findall(r"(?<![\w./=-])(?:[a-z]+_[a-z_]+|[jt]\d{4})\b(?! [=(])|\S+@page", prose(self.tree))

    def facts(self):
        return dict(zip(map(text_of, self.tree.iter("dt")), map(text_of, self.tree.iter("dd"))))

    def needs(self):
        return [(line.get("data-need"), text_of(line)) for line in self.tree.findall(".//li[@data-need]")]

    def link(self, text):
        return next((link.get("href") for link in self.tree.iter("a") if text_of(link).startswith(text)), None)

    def form(self, action):
        """The fields of the first form with this action; None if there is none."""
        form = self.tree.find(f".//form[@action='{action}']")
        return None if form is None else {field.get("name"): field.get("value", "") for field in form.iter("input")}

    @property
    def refusal(self):
        return self.status, self.text("error")


class Visitor:
    def __init__(self, port, tls=None, headers=None):
        self.port, self.tls = port, tls
        self.origin = f"{'https' if tls else 'http'}://127.0.0.1:{port}"
        self.headers = headers or {}
        self.cookies = {}

    def send(self, method, target, body=None, headers=None):
        """Returns the connection, whose answer hasn't been read. A header that is None is left out."""
        if self.tls:
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=self.tls)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        sent = {"Cookie": "; ".join(self.cookies.values()), **self.headers, **(headers or {})}
        connection.request(method, target, body, {name: value for name, value in sent.items() if value})
        return connection

    def receive(self, connection):
        try:
            answer = Answer(connection.getresponse())
        finally:
            connection.close()
        if cookie := answer.headers["Set-Cookie"]:
            self.cookies[cookie.partition("=")[0]] = cookie.partition(";")[0]
        return answer

    def get(self, target, headers=None):
        return self.receive(self.send("GET", target, None, headers))

    def post(self, target, fields, headers=None):
        body = urllib.parse.urlencode(fields)
        return self.receive(self.send("POST", target, body, {"Origin": self.origin, **(headers or {})}))

    def submit(self, page, action, **typed):
        return self.post(action, {**self.get(page).form(action), **typed})

    def confirm(self, preview, action="/quarantine/resolve"):
        """Presses the button of a preview of charges."""
        return self.post(action, preview.form(action))

    def crawl(self, most=150):
        """Yields each page that links lead to, with its address. Of addresses that differ only in values, it takes
        three."""
        waiting, seen, kinds = ["/"], {"/"}, collections.Counter()
        while waiting:
            assert len(seen) <= most, seen
            page = self.get(target := waiting.pop(0))
            assert page.status == 200, (target, page.status)
            if page.headers.get_content_type() != "text/html":
                continue
            yield target, page
            for link in page.tree.iter("a"):
                address = link.get("href").partition("#")[0]
                kind = re.sub(r"=[^&]*", "", address)
                if address.startswith("/") and address not in seen and "lang=" not in address and kinds[kind] < 3:
                    kinds[kind] += 1
                    seen.add(address)
                    waiting.append(address)

    def log_in(self, name, password=PASSWORD):
        return self.post("/login", {"name": name, "password": password})


class PageCase(ChangeCase):
    # Every reader takes these from the stage's central. The made-up receipts of chain.furnish() don't add up.
    ACCEPTED = 'alerts.ignore = ["no_copy_command", "no_recovery_key", "unbalanced"]\n'
    STAGE = {"taps": 0, "guests": 0, "central_toml": ACCEPTED + "[fleet]\nheartbeat_s = 5\n"}

    def setUp(self):
        super().setUp()
        self.sql = self.stage.cluster.rows
        self.sql(f"CREATE ROLE {PAGE_ROLE} LOGIN")
        self.good("grants", "--page-role", PAGE_ROLE)

    def serve(self, page="cache_s = 0", top="", changes="changes", tls=None):
        """Another central on the same database. Returns a visitor of its page."""
        port = free_port()
        url = self.stage.database_url.replace(f"//{self.stage.cluster.USER}@", f"//{PAGE_ROLE}@")
        config = self.stage.path(f"page{port}.toml")
        with open(config, "w", encoding="utf-8") as file:
            file.write(f'{top}\n[change]\ndir = "{self.stage.path(changes)}"\n[page]\nlisten = "127.0.0.1:{port}"\n'
                       f'database_url = "{url}"\nzone = "{ZONE}"\n{page}\n')
        central = Central(self.stage.directory, self.stage.database_url, name=f"page{port}", config=config, tls=tls)
        self.addCleanup(lambda: self.assertEqual(central.stop(), 0, central.log_tail()))
        self.central = central.start().wait_ready()
        return Visitor(port)

    def make_authority(self):
        self.stage.verb("tls", "init", "--name", "127.0.0.1", "--tls", self.stage.path("tls"))
        return self.stage.path("tls")

    def enrol_from_image(self, *names):
        """They wait for approval. The page's central must have make_authority()."""
        token = self.stage.verb("devices", "token", "create", self.central.url, "--devices", str(len(names)),
                                "--tls", self.stage.path("tls"))["token"]
        disk = pathlib.Path(work_directory(on_disk=True))
        self.addCleanup(shutil.rmtree, disk)
        file = disk / "tapline.toml"
        for name in names:
            file.write_text(f'central = "{self.central.url}"\ntoken = "{token}"\nname = "{name}"\n')
            must("tapline-agent", ["enroll", "--unattended", "--file", str(file), "--state-dir", str(disk / name)])

    def person(self, site, name, role, *more):
        """A new account that is logged in."""
        self.stage.verb("people", "add", name, "--role", role, *more, stdin=PASSWORD + "\n")
        visitor = Visitor(site.port)
        self.assertEqual(visitor.log_in(name).status, 303)
        return visitor

    def recorded(self):
        """The newest first."""
        return [(one["who"], one["action"], one["outcome"]) for one in self.good("people", "log")["events"]]
