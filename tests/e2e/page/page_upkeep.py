"""The page returns after a failed start, and its certificate is renewed, reloaded and checked."""

import json
import os
import socket
import ssl
import subprocess
import unittest
from pathlib import Path

from lab.long_run import only_long
from lab.programs import must, run_command
from lab.shifted_clock import shifted_clock
from lab.stage import Stage
from lab.waiting import free_port, wait_until

SHORT = "page_upkeep.test_a_busy_port_and_a_foreign_certificate_are_problems_until_they_are_fixed"


class PageUpkeep(unittest.TestCase):
    def setUp(self) -> None:
        self.stage = self.enterContext(Stage(taps=1, tls=True))
        self.central, self.config, self.port = self.stage.central, self.stage.path("central.toml"), free_port()
        self.central.stop()

    def start(self, certificate: str) -> None:
        Path(self.config).write_text(
            f'[page]\nlisten = "127.0.0.1:{self.port}"\ncert = "{certificate}"\nkey = "{certificate}"\n')
        self.central.start().wait_ready()

    def make_foreign_certificate(self, days: int) -> str:
        new = self.stage.path("new.pem")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=page", "-addext", "subjectAltName=IP:127.0.0.1", "-days", str(days),
                        "-keyout", new, "-out", new], check=True, capture_output=True)
        os.replace(new, self.stage.path("page.pem"))
        return str(self.stage.path("page.pem"))

    def is_trusted(self, authority: str) -> bool:
        try:
            with socket.create_connection(("127.0.0.1", self.port), 10) as plain:
                ssl.create_default_context(cafile=authority).wrap_socket(plain, server_hostname="127.0.0.1").close()
        except OSError:
            return False
        return True

    def ask(self, command: str, member: str) -> list[dict[str, str]]:
        done = run_command("tapline-central", [command, "--json", "--config", self.config],
                           env={"DATABASE_URL": self.stage.database_url})
        return list(json.loads(done.stdout)[member])

    def expect(self, *codes: str) -> None:
        def found() -> set[str]:
            return {one["code"] for one in self.ask("status", "problems")
                    if one["code"].startswith("page") or "certificate" in one["code"]}

        wait_until(lambda: found() == set(codes), 90, lambda: f"{codes}, not {found()}", 0.5)

    def doctor_finds(self) -> list[str]:
        return [one["code"] for one in self.ask("doctor", "checks")
                if one["id"] == "certificates" and one["verdict"] != "ok"]

    def test_a_busy_port_and_a_foreign_certificate_are_problems_until_they_are_fixed(self) -> None:
        certificate = self.make_foreign_certificate(3)
        self.central.env["CREDENTIALS_DIRECTORY"] = self.stage.directory
        with socket.create_server(("127.0.0.1", self.port)):
            self.start("page.pem")
            self.expect("page_off", "page_certificate")
        self.expect("page_certificate")
        self.assertTrue(self.is_trusted(certificate))
        self.assertEqual(self.doctor_finds(), ["page_certificate"])

        served = Path(self.stage.path("served.pem"))
        served.write_text(Path(certificate).read_text())
        Path(certificate).write_text("half written")
        wait_until(lambda: "the page keeps its certificate" in self.central.log_text(), 30, self.central.log_tail)
        self.assertTrue(self.is_trusted(str(served)))
        self.make_foreign_certificate(90)
        self.expect()
        self.assertTrue(self.is_trusted(certificate))
        self.assertEqual(self.doctor_finds(), [])

        self.central.stop()
        self.start(self.make_foreign_certificate(3))
        self.central.stop()
        self.assertEqual(self.doctor_finds(), ["page_certificate"])

    @only_long(SHORT)
    def test_an_expired_certificate_of_the_fleets_ca_is_renewed(self) -> None:
        tls, expired = self.stage.tls, self.stage.path("page.pem")
        for name in os.listdir(tls):
            os.remove(os.path.join(tls, name))
        must("tapline-central", ["tls", "init", "--name", "127.0.0.1", "--tls", tls], env=shifted_clock("-900d"))
        Path(expired).write_text(Path(tls, "server.pem").read_text())
        self.stage.verb("tls", "renew", "--tls", tls)
        self.start(expired)
        self.assertTrue(self.is_trusted(os.path.join(tls, "ca.pem")))
        self.expect()
        self.assertEqual(self.doctor_finds(), [])

        self.central.stop()
        os.remove(os.path.join(tls, "ca.key"))
        self.start(expired)
        self.expect("page_certificate")


if __name__ == "__main__":
    unittest.main()
