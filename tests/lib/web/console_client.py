"""A client of the web console's HTTP API, without a browser."""

import http.client
import json
import ssl
from dataclasses import dataclass
from email.message import Message
from http import HTTPStatus
from typing import Any

# The console gives these a few seconds, which an overloaded machine can exceed.
READS = {"cluster", "stats", "topic/list", "topic/partitions", "record/read", "group/list", "group/describe",
         "user/list", "acl/list", "quota/list", "topic/groups", "permissions", "clients"}
READ_RETRIES = 10


@dataclass
class Reply:
    status: int
    headers: Message
    text: str

    def json(self) -> Any:
        return json.loads(self.text)


def http_request(address: str, method: str, path: str, body: bytes | None = None,
                 headers: dict[str, str] | None = None, tls: ssl.SSLContext | None = None) -> Reply:
    connection = (http.client.HTTPSConnection(address, timeout=90, context=tls) if tls
                  else http.client.HTTPConnection(address, timeout=90))
    try:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        return Reply(response.status, response.headers, response.read().decode())
    finally:
        connection.close()


def sign_in_link(controller: Any) -> str:
    return str((controller.data / "console-url").read_text().strip())


def sign_in_token(controller: Any) -> str:
    return sign_in_link(controller).partition("#token=")[2]


class ConsoleClient:
    """Sends what the console's own pages send, unless a test overrides a header. None removes one."""

    def __init__(self, controller: Any, tls: ssl.SSLContext | None = None) -> None:
        self.address = controller.address("http")
        self.tls = tls
        self.headers = {"Origin": f"{'https' if tls else 'http'}://{self.address}"}

    @classmethod
    def with_token(cls, controller: Any) -> ConsoleClient:
        client = cls(controller)
        assert client.login(token=sign_in_token(controller)).status == 200
        return client

    def post(self, action: str, parameters: Any = None, headers: dict[str, str | None] | None = None) -> Reply:
        body = parameters if isinstance(parameters, bytes) else json.dumps(parameters or {}).encode()
        merged = {name: value for name, value in {**self.headers, **(headers or {})}.items() if value is not None}
        return http_request(self.address, "POST", f"/console/api/{action}", body, merged, self.tls)

    def login(self, **credentials: str) -> Reply:
        reply = self.post("login", credentials)
        if reply.status == 200:
            self.headers["Cookie"] = reply.headers["Set-Cookie"].split(";")[0]
            self.headers["X-CSRF-Token"] = reply.json()["csrf_token"]
        return reply

    def call(self, action: str, **parameters: Any) -> Any:
        """The result of an action that must succeed."""
        reply = self.post(action, parameters)
        for _ in range(READ_RETRIES if action in READS else 0):
            if reply.status == HTTPStatus.GATEWAY_TIMEOUT:
                reply = self.post(action, parameters)
        assert reply.status == 200, f"{action}: {reply.status} {reply.text}"
        return reply.json()["result"]
