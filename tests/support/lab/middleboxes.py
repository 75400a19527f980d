"""What may stand between a device and central, on the loopback: Debian's tinyproxy, and scripted servers."""

import contextlib
import os
import socket
import ssl
import threading
from collections.abc import Callable, Iterator

from .programs import Program
from .waiting import free_port, wait_until


class Tinyproxy(Program):
    """Opens tunnels to one port, for clients that log in."""

    PASSWORD = "hops-and-barley"

    def __init__(self, directory: str, connect_port: int) -> None:
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.url = f"http://bar:{self.PASSWORD}@{self.address}"
        config = os.path.join(directory, "tinyproxy.conf")
        with open(config, "w", encoding="utf-8") as file:
            file.write(f"Port {self.port}\nListen 127.0.0.1\nTimeout 600\nLogLevel Connect\n"
                       f"ConnectPort {connect_port}\nBasicAuth bar {self.PASSWORD}\n")
        super().__init__("tinyproxy", directory, ["tinyproxy", "-d", "-c", config])

    def __enter__(self) -> "Tinyproxy":
        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0

        self.start()
        wait_until(listens, 20, "tinyproxy listens")
        return self

    def __exit__(self, *_: object) -> None:
        self.sigkill()

    def requests(self) -> int:
        return int(self.log_text().count("): CONNECT "))


@contextlib.contextmanager
def scripted_server(reply: Callable[[bytes], bytes], tls: ssl.SSLContext | None = None) -> Iterator[int]:
    """Yields the port of a server that answers the first bytes of each connection."""
    def serve() -> None:
        while True:
            try:
                client = listener.accept()[0]
            except OSError:
                return
            client.settimeout(20)
            with contextlib.suppress(OSError), tls.wrap_socket(client, server_side=True) if tls else client as stream:
                stream.sendall(reply(stream.recv(65536)))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()
