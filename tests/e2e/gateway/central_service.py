"""Central as a service: what systemd is told, and what it hands over."""

import os
import shutil
import signal
import socket
import unittest

from lab import Program, Stage, Systemd, free_port, program, wait_until

PATIENCE_S = 30  # of waits for what never comes


class CentralService(unittest.TestCase):
    def serve(self, stage, credentials):
        """As the unit does it: neither DATABASE_URL nor a flag but the address."""
        with open(os.path.join(credentials, "database_url"), "w", encoding="utf-8") as file:
            file.write(stage.database_url + "\n")
        systemd = Systemd(stage.directory)
        port = free_port()
        command = [program("tapline-central"), "serve", "--listen", f"127.0.0.1:{port}"]
        service = Program("service", stage.directory, command, {**systemd.environment(), "CREDENTIALS_DIRECTORY": credentials})
        self.addCleanup(service.stop)
        service.start()
        wait_until(lambda: systemd.all("READY=1") or not service.running, PATIENCE_S, service.log_tail)
        self.assertTrue(service.running, service.log_tail())
        socket.create_connection(("127.0.0.1", port), 5).close()
        return systemd, service

    def test_is_ready_when_it_listens_and_feeds_the_watchdog(self):
        with Stage(taps=1) as stage:
            credentials = stage.path("credentials")
            os.mkdir(credentials)
            # The unit's stand-ins for certificates that aren't there.
            for name in ("server.pem", "ca.pem", "ca.key"):
                with open(os.path.join(credentials, name), "w", encoding="utf-8") as file:
                    file.write("\n")
            systemd, service = self.serve(stage, credentials)
            self.assertNotIn("with TLS", service.log_text())
            wait_until(lambda: len(systemd.all("WATCHDOG=1")) >= 3, PATIENCE_S, "no three beats")
            self.assertEqual(service.stop(), 0)
            wait_until(lambda: systemd.all("STOPPING=1"), PATIENCE_S, "no word of stopping")

    def test_takes_its_certificates_as_credentials_and_says_that_a_reload_brings_no_others(self):
        with Stage(taps=1, tls=True) as stage:
            credentials = stage.path("credentials")
            shutil.copytree(stage.tls, credentials)
            _, service = self.serve(stage, credentials)
            self.assertIn("with TLS", service.log_text())
            service.process.send_signal(signal.SIGHUP)
            wait_until(lambda: "systemctl restart tapline-central" in service.log_text(), PATIENCE_S, service.log_tail)


if __name__ == "__main__":
    unittest.main(verbosity=2)
