"""A TCP relay on the loopback that is slow, breaks its connections and counts their traffic."""

import contextlib
import select
import socket
import struct
import threading
import time

SEGMENT_BYTES = 1400
HEADER_BYTES = 52  # IPv4, and TCP with timestamps
CLOSING_SEGMENTS = 4
SEGMENT_COUNTS_AT = 136  # tcpi_segs_out and tcpi_segs_in in Linux's struct tcp_info


class PoorLink:
    """kbit: the rate that both directions share. A connection breaks after break_after_s seconds or
    break_after_bytes bytes. 0 means no limit."""

    def __init__(self, port: int, kbit: int = 0, break_after_s: float = 0, break_after_bytes: int = 0) -> None:
        self.port, self.kbit = port, kbit
        self.break_after_s, self.break_after_bytes = break_after_s, break_after_bytes
        self.traffic: list[int] = []  # of each connection: both directions, with TCP/IP headers
        self.closed = 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, SEGMENT_BYTES + 12)
        self.url = f"https://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near = self.listener.accept()[0]
                self.traffic.append(0)
                threading.Thread(target=self._serve, args=(near, len(self.traffic) - 1), daemon=True).start()

    def _serve(self, near: socket.socket, number: int) -> None:
        with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", self.port)) as far:
            self._carry(near, far, number)
        self.traffic[number] += CLOSING_SEGMENTS * HEADER_BYTES
        self.closed += 1

    def _carry(self, near: socket.socket, far: socket.socket, number: int) -> None:
        began, payload = time.monotonic(), 0
        while not 0 < self.break_after_s < time.monotonic() - began:
            for source in select.select([near, far], [], [], 0.1)[0]:
                data = source.recv(SEGMENT_BYTES)
                payload += len(data)
                if not data or 0 < self.break_after_bytes < payload:
                    return
                if self.kbit:
                    time.sleep((len(data) + HEADER_BYTES) * 8 / 1000 / self.kbit)
                (far if source is near else near).sendall(data)
            info = near.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 256)
            self.traffic[number] = payload + HEADER_BYTES * sum(struct.unpack_from("II", info, SEGMENT_COUNTS_AT))
