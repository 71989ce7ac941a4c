"""Stand-ins on loopback for Amazon's identity services, an OAuth token endpoint, an HTTP proxy and MSK."""

import base64
import contextlib
import copy
import hashlib
import hmac
import http.server
import json
import secrets
import select
import socket
import socketserver
import ssl
import struct
import threading
import time
import urllib.parse
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from cluster import HOST
from wire import BY_KEY, Connection, WireError

from servers.buckets import BUCKET, KEY_ID, FakeStore, Response, error
from servers.identity_provider import write_certificate
from servers.kafka_proxy import KafkaProxy

HIDDEN = "classified"  # Every secret begins with this.
ROLE_ARN = "arn:aws:iam::123456789012:role/flotilla"
CLIENT_ID, CLIENT_SECRET = "mover", f"{HIDDEN}+client/secret"
SOURCES = ("web_identity", "container", "instance")
ENCRYPTION = "x-amz-server-side-encryption"
ROLES = "/latest/meta-data/iam/security-credentials/"


def server_tls(folder: Path) -> tuple[ssl.SSLContext, Path]:
    """Returns a server's context, and the CA file for its clients."""
    folder.mkdir(parents=True, exist_ok=True)
    certificate, key = write_certificate(folder)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    return context, certificate


class Request(NamedTuple):
    method: str
    target: str
    headers: Mapping[str, str]
    body: bytes

    def form(self) -> dict[str, str]:
        return dict(urllib.parse.parse_qsl(self.body.decode()))


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __enter__(self) -> Any:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class _IdentityHandler(http.server.BaseHTTPRequestHandler):
    server: IdentityService

    def _handle(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        request = Request(self.command, self.path, {name.lower(): value for name, value in self.headers.items()}, body)
        self.server.requests.append(request)
        status, text = self.server.intercept(request) or self.server.serve(request)
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(text)))
        with contextlib.suppress(OSError):
            self.end_headers()
            self.wfile.write(text.encode())

    do_GET = do_PUT = do_POST = _handle


class IdentityService(_Server):
    """STS, the container and instance endpoints, and OAuth at /token. `intercept` may return another response."""

    def __init__(self, folder: Path, uses_tls: bool = True) -> None:
        super().__init__((HOST, 0), _IdentityHandler)
        context, self.ca = server_tls(folder)
        if uses_tls:
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if uses_tls else 'http'}://{HOST}:{self.server_port}"
        self.token_file = folder / "token"
        self.lifetime_s = 3600
        self.requests: list[Request] = []
        self.issued: dict[str, str] = {}  # the secret key of each session token
        self.intercept: Callable[[Request], tuple[int, str] | None] = lambda request: None
        self.make_access_token: Callable[[int], str] = lambda expiry: f"{HIDDEN}{expiry}"
        self.rotate_token()

    def rotate_token(self) -> None:
        self.token = f"{HIDDEN}.{secrets.token_hex()}"
        self.token_file.with_suffix(".new").write_text(self.token)
        self.token_file.with_suffix(".new").rename(self.token_file)

    def options(self, source: str) -> dict[str, str]:
        """The `identity` section of a node."""
        more = {"web_identity": {"role_arn": ROLE_ARN, "token_file": str(self.token_file)}, "instance": {},
                "container": {"endpoint": f"{self.url}/{HIDDEN}-task", "token_file": str(self.token_file)}}
        return {"source": source, "endpoint": self.url, "ca": str(self.ca), **more[source]}

    def issue(self, token_name: str = "Token") -> dict[str, str]:
        token, secret = (f"{HIDDEN}+/{secrets.token_hex(size)}=" for size in (600, 16))
        self.issued[token] = secret
        return {"AccessKeyId": KEY_ID, "SecretAccessKey": secret, token_name: token,
                "Expiration": time.strftime("%FT%TZ", time.gmtime(time.time() + self.lifetime_s))}

    def serve(self, request: Request) -> tuple[int, str]:
        if request.method == "POST":
            return self._oauth(request) if request.target == "/token" else self._sts(request.form())
        if request[:2] == ("PUT", "/latest/api/token"):
            return 200, self.token
        header = "x-aws-ec2-metadata-token" if request.target.startswith(ROLES) else "authorization"
        if request.headers.get(header) != self.token:
            return 401, "Unauthorized"
        return 200, "brokers" if request.target == ROLES else json.dumps(self.issue())

    def _sts(self, form: Mapping[str, str]) -> tuple[int, str]:
        if (form["WebIdentityToken"], form["RoleArn"]) != (self.token, ROLE_ARN):
            return 400, "<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>"
        xml = "".join(f"<{name}>{value}</{name}>" for name, value in self.issue("SessionToken").items())
        for name in ("Credentials", "AssumeRoleWithWebIdentityResult", "AssumeRoleWithWebIdentityResponse"):
            xml = f"<{name}>\n{xml}\n</{name}>"
        return 200, xml

    def _oauth(self, request: Request) -> tuple[int, str]:
        login = base64.b64encode(f"{CLIENT_ID}:{CLIENT_SECRET}".encode()).decode()
        if request.headers.get("authorization") != f"Basic {login}":
            return 401, json.dumps({"error": "invalid_client", "error_description": f"Unknown: {request.form()}"})
        token = self.make_access_token(int(time.time()) + 1 + self.lifetime_s)
        return 200, json.dumps({"access_token": token, "token_type": "Bearer", "expires_in": self.lifetime_s})


class RoleStore(FakeStore):
    """Accepts only the credentials in `service.issued`, and records the requests that have them."""

    def __init__(self, folder: Path, service: IdentityService, source: str) -> None:
        context, self.ca = server_tls(folder)
        super().__init__(folder, context)
        self.service, self.source = service, source
        self.has_kms = True
        self.requests: list[Request] = []

    def options(self) -> dict[str, Any]:
        return {"endpoint": self.endpoint, "bucket": BUCKET, "ca": str(self.ca),
                "identity": self.service.options(self.source)}

    def serve(self, method: str, target: str, headers: Mapping[str, str], body: bytes) -> Response:
        session = copy.copy(self)
        session.token = headers["x-amz-security-token"]
        session.secret = self.service.issued.get(session.token, "")
        if not session.secret:
            return error(400, "ExpiredToken", f"The token {session.token} has expired.")
        self.requests.append(Request(method, target, headers, body))
        status, returned, content = FakeStore.serve(session, method, target, headers, body)
        if self.has_kms and ENCRYPTION in headers:
            returned[ENCRYPTION] = headers[ENCRYPTION]
        return status, returned, content


class _Tunnel(http.server.BaseHTTPRequestHandler):
    server: HttpProxy

    def do_CONNECT(self) -> None:
        port = int(self.path.removeprefix(f"{HOST}:"))
        assert self.headers["Proxy-Authorization"] == "Basic " + base64.b64encode(f"ana:{HIDDEN}@".encode()).decode()
        self.server.reached.add(f"https://{self.path}")
        with contextlib.suppress(OSError), socket.create_connection((HOST, port)) as upstream:
            self.send_response_only(200)
            self.end_headers()
            other = {upstream: self.connection, self.connection: upstream}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                other[ready].sendall(data)


class HttpProxy(_Server):
    """Tunnels to ports on loopback, for a client with a password."""

    def __init__(self) -> None:
        super().__init__((HOST, 0), _Tunnel)
        self.url = f"http://ana:{HIDDEN}%40@{HOST}:{self.server_port}"
        self.reached: set[str] = set()


def decode_msk_token(token: str) -> tuple[str, dict[str, str]]:
    """Returns the host and the parameters of its URL, except the unsigned User-Agent."""
    assert not set(token) & set("+/=")
    url = urllib.parse.urlsplit(base64.urlsafe_b64decode(token + "==").decode())
    return url.netloc, {name: value for name, value in urllib.parse.parse_qsl(url.query) if name != "User-Agent"}


class _MskRelay(socketserver.StreamRequestHandler):
    server: FakeMsk
    disable_nagle_algorithm = True
    is_logged_in = False

    def handle(self) -> None:
        with contextlib.suppress(OSError, WireError), Connection(self.server.broker, 120) as broker:
            while size := self.rfile.read(4):
                response = self._respond(self.rfile.read(int.from_bytes(size, "big")), broker)
                self.wfile.write(struct.pack(">i", len(response)) + response)

    def _respond(self, request: bytes, broker: Connection) -> bytes:
        key, version, _, client_id_bytes = struct.unpack_from(">hhih", request)
        api, fields = BY_KEY[key], {}
        if api.name == "SaslAuthenticate":
            message = api.decode("request", version, request[10 + max(client_id_bytes, 0):])["auth_bytes"].decode()
            refusal = self.server.refusals.pop() if self.server.refusals else None
            if not self.server.accepts(message.removeprefix("n,,\1auth=Bearer ").removesuffix("\1\1")):
                refusal = f"Access denied: {message}"
            self.is_logged_in = refusal is None
            fields = {} if self.is_logged_in else {"error_code": 58, "error_message": refusal}
        if api.name.startswith("Sasl"):
            return request[4:8] + bytes(api.encode("response", version, fields))
        if not self.is_logged_in and api.name != "ApiVersions":
            raise WireError("a request came before the login")
        broker.send(request)
        return self.server.edited(request, broker.receive())


class FakeMsk(KafkaProxy):
    """Adds TLS and the IAM login to a plaintext broker. `tokens` holds all that it has received."""

    REGION = "eu-west-1"

    def __init__(self, folder: Path, broker: str, service: IdentityService) -> None:
        self._tls, self.ca = server_tls(folder)
        self.service = service
        self.tokens: list[str] = []
        self.refusals: list[str] = []  # Each fails one login.
        super().__init__(broker)

    def finish_request(self, request: Any, client_address: Any) -> None:
        with contextlib.suppress(OSError), self._tls.wrap_socket(request, server_side=True) as secured:
            _MskRelay(secured, client_address, self)

    def accepts(self, token: str) -> bool:
        self.tokens.append(token)
        host, query = decode_msk_token(token)
        signature, date = query.pop("X-Amz-Signature"), query["X-Amz-Date"]
        canonical = "\n".join(["GET", "/", urllib.parse.urlencode(sorted(query.items())), f"host:{host}", "", "host",
                               hashlib.sha256().hexdigest()])
        scope = f"{date[:8]}/{self.REGION}/kafka-cluster/aws4_request"
        text = f"AWS4-HMAC-SHA256\n{date}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
        key = f"AWS4{self.service.issued.get(query.get('X-Amz-Security-Token', ''))}".encode()
        for step in [*scope.split("/"), text]:
            key = hmac.digest(key, step.encode(), "sha256")
        return key.hex() == signature
