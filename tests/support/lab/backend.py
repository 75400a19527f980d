"""The bar's backend at revision 0016, as a tap sees it over HTTP, and the endpoint in front of it."""

import collections
import datetime
import http.client
import http.server
import json
import socket
import subprocess
import threading
import uuid

from .journals import sql
from .programs import Program, clean_environment, program

AUTHORISE = "/api/visits/authorize-pour"
STATUS = "/api/system/status"
SYNC = "/api/sync/pours"
TOKEN = "token-of-the-tap"
MIN_START_ML, SAFETY_ML = 20, 2

Request = collections.namedtuple("Request", "method path headers body")
Response = collections.namedtuple("Response", "status headers body")


def authorisation(balance_cents, price_per_ml_cents, visit):
    """Returns the backend's status and body for a visit with this stored balance."""
    figures = {"min_start_ml": MIN_START_ML, "safety_ml": SAFETY_ML, "allowed_overdraft_cents": 0,
               "balance_cents": balance_cents, "price_per_ml_cents": price_per_ml_cents,
               "max_volume_ml": max(balance_cents // price_per_ml_cents - SAFETY_ML, 0)}
    if figures["max_volume_ml"] < MIN_START_ML:
        context = {**figures, "required_cents": MIN_START_ML * price_per_ml_cents}
        return 403, {"detail": {"reason": "insufficient_funds", "message": "no money", "context": context}}
    return 200, {"allowed": True, "visit": visit, "lock_set_at": minutes_ago(0), **figures}


def minutes_ago(minutes):
    return (datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(minutes=minutes)).isoformat()


def call(port, method, path, body=None, headers=None, timeout_s=30):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout_s)
    try:
        data = json.dumps(body).encode() if isinstance(body, dict) else body
        connection.request(method, path, data, {"X-Internal-Token": TOKEN, **(headers or {})})
        response = connection.getresponse()
        return Response(response.status, response.headers, response.read())
    finally:
        connection.close()


def write_pour(journal, card, volume_ml, **columns):
    """Inserts a pour as today's tap does, by default at 50 cents per ml, and returns its row."""
    pour_id = str(uuid.uuid4())
    row = {"client_tx_id": pour_id, "short_id": pour_id[:8].upper(), "card_uid": card, "tap_id": 1, "duration_ms": 0,
           "volume_ml": volume_ml, "price_cents": 50 * volume_ml, "status": "new", **columns}
    sql(journal, f"INSERT INTO pours ({', '.join(row)}) VALUES ({', '.join('?' * len(row))})", list(row.values()))
    return row


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def answer(self):
        request = Request(self.command, self.path, self.headers,
                          self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.server.requests.append(request)
        result = self.server.routes.get(self.path, lambda _: (404, {"detail": "Not Found"}))(request)
        if isinstance(result, bytes):
            self.close_connection = True
        else:
            body = json.dumps(result[1]).encode()
            head = f"HTTP/1.1 {result[0]} \r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
            result = head.encode() + (b"" if self.command == "HEAD" else body)
        try:
            self.wfile.write(result)
        except ConnectionError:
            self.close_connection = True

    do_GET = do_HEAD = do_POST = do_PUT = answer


class Backend(http.server.ThreadingHTTPServer):
    """`routes` maps a path to a function of the request. It returns (status, JSON), or the bytes of a whole response.
    By default the emergency stop is on, and every card has a visit with 250.00 that opened ten minutes ago."""

    request_queue_size = 128

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.requests = []
        self.visits = collections.defaultdict(
            lambda: {"visit_id": str(uuid.uuid4()), "guest_id": str(uuid.uuid4()), "opened_at": minutes_ago(10)})
        self.routes = {
            STATUS: lambda _: (200, {"value": "true"}),
            SYNC: lambda _: (200, {"results": []}),
            AUTHORISE: lambda request: authorisation(25_000, 50, self.visits[json.loads(request.body)["card_uid"]]),
        }
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def received(self, path):
        return [request for request in self.requests if request.path == path]

    def close(self):
        self.shutdown()
        self.server_close()


class Endpoint(Program):
    """Started as systemd starts it: on a socket that stays open between its lives."""

    def __init__(self, directory, journal, backend_url, *flags, env=None):
        command = [program("tapline-agent"), "endpoint", "--journal", journal, "--backend", backend_url, *flags]
        super().__init__("endpoint", directory, command, env)
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]

    def start(self, **extra_env):
        activate = ["sh", "-c", 'LISTEN_FDS=1 LISTEN_PID=$$ exec "$@" 3<&0 </dev/null', "sh"]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(activate + self.command, stdin=self.listener, stdout=log, stderr=log,
                                            env=clean_environment({**self.env, **extra_env}))
        return self

    def close(self):
        self.sigkill()
        self.listener.close()

    def call(self, method, path, body=None, **options):
        response = call(self.port, method, path, body, **options)
        return response.status, json.loads(response.body)

    def authorise(self, card, tap=1):
        return self.call("POST", AUTHORISE, {"card_uid": card, "tap_id": tap})

    def stop_arrives(self):
        return self.call("GET", STATUS) == (200, {"value": "true"})

    def counters(self):
        return self.call("GET", "/tapline/endpoint")[1]
