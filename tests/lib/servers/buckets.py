"""S3 stores on loopback, and clusters that use them.

    with SeaweedFS(tmp_path / "store") as store, BucketCluster(tmp_path / "cluster", store) as cluster:
        ...

SeaweedFS, MinIO and Garage are real stores; `tests/lib/deps --tests` installs them where micromamba is available.
FakeStore runs inside the test, needs nothing, and can be told to misbehave.
"""

import base64
import datetime
import hashlib
import hmac
import http.client
import http.server
import json
import os
import shutil
import ssl
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from cluster import HOST, TestCluster, eventually, free_ports, release_ports

KEY_ID = "FLOTILLATESTKEYID"
SECRET = "flotilla/test+secret"
BUCKET = "records"
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"))
Response = tuple[int, dict[str, str], bytes]


def find_store(program: str, environment: str = "flotilla-stores") -> str | None:
    cached = CACHE / environment / "bin" / program
    return str(cached) if cached.exists() else shutil.which(program)


def find_weed() -> str | None:
    return find_store("weed", "flotilla-seaweedfs")


NO_SEAWEEDFS = "SeaweedFS (weed) is not installed, so only the fake S3 store was tested"


def authorization(method: str, target: str, headers: Mapping[str, str], key_id: str, secret: str,
                  service: str = "s3") -> str:
    """Signature Version 4 over all `headers`, whose names are in lower case."""
    path, _, query = target.partition("?")
    pairs = sorted(urllib.parse.parse_qsl(query, keep_blank_values=True))
    names = ";".join(sorted(headers))
    canonical = "\n".join([method, path, urllib.parse.urlencode(pairs, quote_via=urllib.parse.quote),
                           *(f"{name}:{headers[name]}" for name in sorted(headers)), "", names,
                           headers["x-amz-content-sha256"]])
    scope = f"{headers['x-amz-date'][:8]}/us-east-1/{service}/aws4_request"
    text = f"AWS4-HMAC-SHA256\n{headers['x-amz-date']}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
    key = f"AWS4{secret}".encode()
    for step in [*scope.split("/"), text]:
        key = hmac.digest(key, step.encode(), "sha256")
    return f"AWS4-HMAC-SHA256 Credential={key_id}/{scope},SignedHeaders={names},Signature={key.hex()}"


class Store:
    """What a cluster needs to know of a store."""

    endpoint: str
    key_id, secret = KEY_ID, SECRET

    def __init__(self, folder: Path) -> None:
        self.folder = Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.credentials_file = self.folder / "credentials"
        self.write_credentials(self.secret)

    def write_credentials(self, secret: str = SECRET, token: str = "") -> None:
        new = self.credentials_file.with_suffix(".new")
        new.touch(0o600)
        new.write_text(f"[default]\naws_access_key_id = {self.key_id}\naws_secret_access_key = {secret}\n"
                       f"aws_session_token = {token}\n")
        new.rename(self.credentials_file)

    def options(self) -> dict[str, Any]:
        return {"endpoint": self.endpoint, "bucket": BUCKET, "credentials_file": str(self.credentials_file)}

    def start(self) -> None:
        raise NotImplementedError

    def kill(self) -> None:
        raise NotImplementedError

    def keys(self, prefix: str = "") -> list[str]:
        raise NotImplementedError

    def __enter__(self) -> Any:
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()


class RealStore(Store):
    """A store's own server. It keeps its objects and its address across kill and start."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self._first_port = free_ports()
        self.port = self._first_port + 6
        self.endpoint = f"http://{HOST}:{self.port}"
        self.process: subprocess.Popen[bytes] | None = None

    def _spawn(self, command: list[str], **environment: str) -> None:
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(command, cwd=self.folder, env={**os.environ, **environment},
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def _await_bucket(self) -> None:
        eventually("the store has the bucket", lambda: self.request("PUT", "")[0] in (200, 409), 180, pause=0.2)
        eventually("the store takes writes", lambda: self.request("PUT", "/ready", bytes(4096))[0] == 200, 180)
        self.request("DELETE", "/ready")

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def __exit__(self, *_: object) -> None:
        self.kill()
        release_ports(self._first_port)

    def request(self, method: str, path: str, body: bytes = b"") -> tuple[int, bytes]:
        """`path` follows the bucket's name."""
        headers = {"host": f"{HOST}:{self.port}", "x-amz-content-sha256": hashlib.sha256(body).hexdigest(),
                   "x-amz-date": datetime.datetime.now(datetime.UTC).strftime("%Y%m%dT%H%M%SZ")}
        headers["authorization"] = authorization(method, f"/{BUCKET}{path}", headers, self.key_id, self.secret)
        connection = http.client.HTTPConnection(HOST, self.port, timeout=60)
        try:
            connection.request(method, f"/{BUCKET}{path}", body, headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def keys(self, prefix: str = "") -> list[str]:
        found: list[str] = []
        while True:
            query = {"list-type": 2, "prefix": prefix, **({"start-after": found[-1]} if found else {})}
            status, body = self.request("GET", "?" + urllib.parse.urlencode(query))
            assert status == 200, body
            page = ElementTree.fromstring(body)
            found += [str(key.text) for key in page.findall("{*}Contents/{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return found


class SeaweedFS(RealStore):
    def start(self) -> None:
        identity = {"name": "flotilla", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}],
                    "actions": ["Admin", "Read", "Write", "List"]}
        (self.folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
        ports = [f"-{part}.port{kind}={self._first_port + 2 * i + j}"
                 for i, part in enumerate(["master", "volume", "filer", "s3"]) for j, kind in enumerate(["", ".grpc"])]
        self._spawn(
            [str(find_weed()), "server", f"-dir={self.folder}", f"-ip={HOST}", f"-ip.bind={HOST}", *ports, "-s3",
             f"-s3.ip.bind={HOST}", "-s3.config=s3.json", "-s3.port.iceberg=0", "-master.telemetry=false",
             "-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=100", "-volume.minFreeSpace=0"])
        self._await_bucket()


class VersionedSeaweedFS(SeaweedFS):
    def start(self) -> None:
        super().start()
        enabled = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        assert self.request("PUT", "?versioning", enabled)[0] == 200


class MinIO(RealStore):
    def start(self) -> None:
        self._spawn([str(find_store("minio")), "server", "--quiet", "--address", f"{HOST}:{self.port}",
                     "--certs-dir", str(self.folder / "certs"), str(self.folder / "data")],
                    HOME=str(self.folder), MINIO_ROOT_USER=KEY_ID, MINIO_ROOT_PASSWORD=SECRET, MINIO_UPDATE="off",
                    MINIO_BROWSER="off")
        self._await_bucket()


class Garage(RealStore):
    key_id, secret = "GK" + "1" * 24, "2" * 64  # Garage takes no other form.

    def _administer(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([str(find_store("garage")), "-c", "garage.toml", *words], cwd=self.folder,
                              capture_output=True, text=True, timeout=120, check=False)

    def _set_up(self) -> None:
        eventually("Garage responds", lambda: self._administer("status").returncode == 0, 180, pause=0.2)
        node = self._administer("node", "id", "-q").stdout.partition("@")[0]
        for command in (f"layout assign -z here -c 1G {node}", "layout apply --version 1",
                        f"key import --yes {self.key_id} {self.secret}", f"key allow --create-bucket {self.key_id}"):
            done = self._administer(*command.split())
            assert done.returncode == 0, done.stderr

    def start(self) -> None:
        is_new = self.process is None
        (self.folder / "garage.toml").write_text(
            f'metadata_dir = "meta"\ndata_dir = "data"\ndb_engine = "sqlite"\nreplication_factor = 1\n'
            f'rpc_bind_addr = "{HOST}:{self._first_port}"\nrpc_public_addr = "{HOST}:{self._first_port}"\n'
            f'rpc_secret = "{self.secret}"\n'
            f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "{HOST}:{self.port}"\n')
        self._spawn([str(find_store("garage")), "-c", "garage.toml", "server"])
        if is_new:
            self._set_up()
        self._await_bucket()


def error(status: int, code: str, message: str = "") -> Response:
    return status, {}, f"<Error><Code>{code}</Code><Message>{escape(message)}</Message></Error>".encode()


class FakeStore(Store):
    """Verifies signatures, payload hashes and Content-MD5. `intercept(method, key)` may return another response."""

    def __init__(self, folder: Path, tls: ssl.SSLContext | None = None, host: str = HOST) -> None:
        super().__init__(folder)
        self.objects: dict[str, bytes] = {}
        self.storage_classes: dict[str, str] = {}  # as listings show them
        self.secret, self.token = SECRET, ""
        self.page_size = 1000
        self.intercept: Callable[[str, str], Response | None] = lambda method, key: None
        self._tls = tls
        self._server = _Server((host, 0), _Handler)
        self._server.store = self  # type: ignore[attr-defined]
        self._server.handle_error = lambda *_: None  # type: ignore[method-assign]  # clients may disconnect
        self.endpoint = f"{'https' if tls else 'http'}://{host}:{self._server.server_port}"

    def start(self) -> None:
        if self._tls:
            self._server.socket = self._tls.wrap_socket(self._server.socket, server_side=True)
        threading.Thread(target=self._server.serve_forever, args=(0.05,), daemon=True).start()

    def kill(self) -> None:
        self._server.shutdown()
        self._server.server_close()

    def keys(self, prefix: str = "") -> list[str]:
        return sorted(key for key in list(self.objects) if key.startswith(prefix))

    def serve(self, method: str, target: str, headers: Mapping[str, str], body: bytes) -> Response:
        path, _, query = target.partition("?")
        bucket, _, key = urllib.parse.unquote(path[1:]).partition("/")
        names = headers["authorization"].split("SignedHeaders=")[1].split(",")[0].split(";")
        expected = authorization(method, target, {name: headers[name] for name in names}, KEY_ID, self.secret)
        if headers["authorization"] != expected or headers.get("x-amz-security-token", "") != self.token:
            echo = f"{KEY_ID} {headers.get('x-amz-security-token', '')}"
            return error(403, "SignatureDoesNotMatch", f"The signature does not match for {echo}")
        if headers["x-amz-content-sha256"] != hashlib.sha256(body).hexdigest() or (
                method == "PUT" and headers["content-md5"] != base64.b64encode(hashlib.md5(body).digest()).decode()):
            return error(400, "BadDigest")
        if bucket != BUCKET:
            return error(404, "NoSuchBucket", "The specified bucket does not exist")
        if response := self.intercept(method if key else "LIST", key):
            return response
        return self._access(method, key, headers, body) if key else self._list(dict(urllib.parse.parse_qsl(query)))

    def _access(self, method: str, key: str, headers: Mapping[str, str], body: bytes) -> Response:
        if method == "PUT" and headers.get("if-none-match") == "*" and self.objects.setdefault(key, body) is not body:
            return error(412, "PreconditionFailed")
        if method == "PUT":
            self.objects[key] = body
            return 200, {"ETag": '"0"'}, b""
        if method == "DELETE":
            self.objects.pop(key, None)
            return 204, {}, b""
        stored = self.objects.get(key)
        if stored is None:
            return error(404, "NoSuchKey")
        if "range" not in headers:
            return 200, {}, stored
        first, last = map(int, headers["range"].removeprefix("bytes=").split("-"))
        last = min(last, len(stored) - 1)
        return 206, {"Content-Range": f"bytes {first}-{last}/{len(stored)}"}, stored[first:last + 1]

    def _list(self, query: Mapping[str, str]) -> Response:
        after = query.get("continuation-token") or query.get("start-after", "")
        keys = [key for key in self.keys(query.get("prefix", "")) if key > after]
        xml = f"<IsTruncated>{str(len(keys) > self.page_size).lower()}</IsTruncated>"
        for key in keys[:self.page_size]:
            xml += (f"<Contents><Key>{escape(key)}</Key><Size>{len(self.objects.get(key, b''))}</Size>"
                    f"<StorageClass>{self.storage_classes.get(key, 'STANDARD')}</StorageClass></Contents>")
        return 200, {}, f"<ListBucketResult>{xml}</ListBucketResult>".encode()


class QuirkyStore(FakeStore):
    """Departs from Amazon S3 in one of the ways in which other stores do."""

    QUIRKS = ("range_with_200", "refuses_conditions", "one_write_a_second", "repeats_start_key")

    def __init__(self, folder: Path, quirk: str) -> None:
        super().__init__(folder)
        self.quirk = quirk
        self.page_size = 3
        self._written: dict[str, float] = {}

    def _access(self, method: str, key: str, headers: Mapping[str, str], body: bytes) -> Response:
        if self.quirk == "refuses_conditions" and "if-none-match" in headers:
            return error(501, "NotImplemented")
        if self.quirk == "one_write_a_second" and method != "GET":
            if time.monotonic() < self._written.get(key, -1) + 1:
                return error(429, "SlowDown")
            self._written[key] = time.monotonic()
        status, response_headers, content = super()._access(method, key, headers, body)
        return 200 if (self.quirk, status) == ("range_with_200", 206) else status, response_headers, content

    def _list(self, query: Mapping[str, str]) -> Response:
        if self.quirk == "repeats_start_key" and "start-after" in query:
            earlier = [key for key in self.keys() if key < query["start-after"]]
            query = {**query, "start-after": max(earlier, default="")}
        return super()._list(query)


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128  # Each node opens up to 16 connections at once.


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def _handle(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        store: FakeStore = self.server.store  # type: ignore[attr-defined]
        received = {name.lower(): value for name, value in self.headers.items()}
        status, headers, content = store.serve(self.command, self.path, received, body)
        self.send_response(status)
        for name, value in {"Content-Length": str(len(content)), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_DELETE = _handle

    def log_message(self, *_: Any) -> None:
        pass


class BucketCluster(TestCluster):
    """A cluster whose nodes have the store in their configuration files.

    `remote` holds the options of each node by its name, or None for no bucket. A change takes effect when the node
    starts. Options that only brokers have belong in `settings`, as in "broker:remote.memory=64MiB".
    """

    def __init__(self, folder: Path, store: Store, controllers: int = 1, brokers: int = 1,
                 remote: Mapping[str, Any] | None = None, **options: Any) -> None:
        super().__init__(folder, controllers, brokers, **options)
        self.store = store
        self.remote: dict[str, dict[str, Any] | None] = {}
        self._remote = {**store.options(), **(remote or {})}
        self._configure_nodes()

    def change(self, *arguments: Any, **options: Any) -> None:
        super().change(*arguments, **options)
        self._configure_nodes()

    def check_config(self, name: str, remote: dict[str, Any] | None = None) -> subprocess.CompletedProcess[str]:
        """Runs --check-config for the node, after giving it other `remote` options."""
        node = self[name]
        self.remote[name] = remote or self.remote[name]
        node.folder.mkdir(parents=True, exist_ok=True)
        node.write_configuration()
        return subprocess.run([*node.command(), "--check-config"], capture_output=True, text=True, check=False)

    def _configure_nodes(self) -> None:
        for name, node in self.nodes.items():
            self.remote.setdefault(name, dict(self._remote))
            node.configuration = lambda node=node: type(node).configuration(node) + (
                f"remote: {json.dumps(self.remote[node.name])}\n" if self.remote[node.name] else "")
