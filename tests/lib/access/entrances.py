"""One client for each entrance to a cluster, with the same operations and outcomes.

A client has a user, a password or token, and a loopback address of its own. It works on a queue, which is also a topic
and names a subject. Each operation logs in on a new connection.
"""

import base64
import http.client
import json
import socket
import ssl
from contextlib import closing
from dataclasses import dataclass
from enum import Enum
from typing import Any, ClassVar

from cluster import HOST
from servers.builtin_registry import registry_of
from servers.http_api import Response, http_api_of, records_path
from servers.secure_cluster import SecureCluster
from wire import Closed, Connection, recent_batch

from access.acl_cases import codes

AUTHORIZATION_ERRORS = {29, 30, 31}
WAIT_S = 20


class Outcome(Enum):
    SERVED = "served"
    UNAUTHENTICATED = "unauthenticated"
    DENIED = "denied"
    OTHER = "another failure"


@dataclass
class Client:
    cluster: SecureCluster
    source: str
    queue: str
    user: str
    password: str = "password"
    token: str | None = None
    last_response: str = ""

    node: ClassVar[str] = "broker1"
    listener: ClassVar[str]

    @property
    def port(self) -> int:
        raise NotImplementedError

    def write(self, value: str = "v") -> Outcome:
        raise NotImplementedError

    def open_socket(self) -> socket.socket:
        return socket.create_connection((HOST, self.port), 120, (self.source, 0))

    def open_tls(self) -> ssl.SSLSocket:
        return self.cluster.ssl_context().wrap_socket(self.open_socket(), server_hostname=HOST)


class Kafka(Client):
    listener = "kafka"

    @property
    def port(self) -> int:
        return int(self.cluster[self.node].port("kafka"))

    def log_in(self, connection: Connection) -> bool:
        message = f"n,,\1auth=Bearer {self.token}\1\1" if self.token else f"\0{self.user}\0{self.password}"
        connection.ask("SaslHandshake", 1, mechanism="OAUTHBEARER" if self.token else "PLAIN")
        return not codes(connection.ask("SaslAuthenticate", 2, auth_bytes=message.encode()))

    def call(self, api: str, version: int, **fields: Any) -> Outcome:
        with self.cluster.wire(self.node, source=self.source) as connection:
            connection.socket.settimeout(120)
            try:
                if not self.log_in(connection):
                    return Outcome.UNAUTHENTICATED
                response = connection.ask(api, version, **fields)
            except Closed:
                return Outcome.UNAUTHENTICATED
        self.last_response, errors = repr(response), codes(response)
        return Outcome.DENIED if errors & AUTHORIZATION_ERRORS else Outcome.OTHER if errors else Outcome.SERVED

    def write(self, value: str = "v") -> Outcome:
        partitions = [{"index": 0, "records": recent_batch([value.encode()])}]
        return self.call("Produce", 9, acks=-1, timeout_ms=60000,
                         topics=[{"name": self.queue, "partitions": partitions}])

    def read(self) -> Outcome:
        return self.call("Fetch", 12, max_wait_ms=1000 * WAIT_S, min_bytes=1,
                         topics=[{"name": self.queue, "partitions": [{"index": 0, "max_bytes": 1 << 20}]}])

    def create(self, name: str) -> Outcome:
        return self.call("CreateTopics", 7, timeout_ms=60000,
                         topics=[{"name": name, "num_partitions": 1, "replication_factor": 1}])


class Http(Client):
    write_path: ClassVar[str] = "/"
    extra_headers: dict[str, str] | None = None

    def authorization(self) -> dict[str, str]:
        basic = base64.b64encode(f"{self.user}:{self.password}".encode()).decode()
        return {"Authorization": f"Bearer {self.token}" if self.token else f"Basic {basic}"}

    def request(self, method: str, target: str, body: Any, headers: dict[str, str]) -> Response:
        connection = http.client.HTTPSConnection(HOST, self.port, timeout=120, source_address=(self.source, 0),
                                                 context=self.cluster.ssl_context())
        extra = self.extra_headers or {}
        cookies = [given["Cookie"] for given in (extra, headers) if "Cookie" in given]
        with closing(connection):
            connection.request(method, target, None if body is None else json.dumps(body),
                               headers | extra | ({"Cookie": "; ".join(cookies)} if cookies else {}))
            response = Response.of(connection)
        self.last_response = response.text
        return response

    @staticmethod
    def outcome_of(response: Response) -> Outcome:
        return {200: Outcome.SERVED, 401: Outcome.UNAUTHENTICATED, 403: Outcome.DENIED}.get(
            response.status, Outcome.OTHER)


class Rest(Http):
    listener, write_path = "http_api", "/topics/any"

    @property
    def port(self) -> int:
        return http_api_of(self.cluster).port

    def write(self, value: str = "v") -> Outcome:
        body = {"records": [{"value": value}]}
        return self.outcome_of(self.request("POST", f"/topics/{self.queue}", body, self.authorization()))

    def read(self) -> Outcome:
        target = records_path(self.queue, timeout=1000 * WAIT_S)
        return self.outcome_of(self.request("GET", target, None, self.authorization()))


class Sqs(Rest):
    write_path = "/?Action=SendMessage"

    def call(self, operation: str, **body: Any) -> Outcome:
        response = self.request("POST", "/", body, self.authorization() | {"X-Amz-Target": f"AmazonSQS.{operation}"})
        if response.status != 403:
            return self.outcome_of(response)
        if "RequestThrottled" in response.text:
            return Outcome.OTHER
        return Outcome.DENIED if "AccessDenied" in response.text else Outcome.UNAUTHENTICATED

    def write(self, value: str = "v") -> Outcome:
        return self.call("SendMessage", QueueUrl=self.queue, MessageBody=value)

    def read(self) -> Outcome:
        return self.call("ReceiveMessage", QueueUrl=self.queue, WaitTimeSeconds=WAIT_S)

    def create(self, name: str) -> Outcome:
        return self.call("CreateQueue", QueueName=name)


class Registry(Http):
    node, listener, write_path = "controller1", "schema_registry", "/subjects/any/versions"

    @property
    def port(self) -> int:
        return registry_of(self.cluster).port

    def write(self, value: str = "v") -> Outcome:
        body = {"schema": json.dumps({"type": "string", "doc": value})}
        return self.outcome_of(
            self.request("POST", f"/subjects/{self.queue}-value/versions", body, self.authorization()))


class Console(Http):
    node, listener, write_path = "controller1", "http", "/console/api/record/produce"

    @property
    def port(self) -> int:
        return int(self.cluster[self.node].port("http"))

    def call(self, action: str, **body: Any) -> Outcome:
        headers = {"Origin": f"https://{HOST}:{self.port}"}
        if self.token:
            response = self.request("POST", "/console/api/login", {}, headers | {"X-Token": self.token})
        else:
            response = self.request("POST", "/console/api/login", {"user": self.user, "password": self.password},
                                    headers)
        if response.status == 200:
            headers |= {"Cookie": response.headers["Set-Cookie"].split(";")[0],
                        "X-CSRF-Token": response.body["csrf_token"]}
            response = self.request("POST", f"/console/api/{action}", body, headers)
        is_denied = response.status == 422 and any(
            word in response.text.lower() for word in ("authoriz", "permission"))
        return Outcome.DENIED if is_denied else self.outcome_of(response)

    def write(self, value: str = "v") -> Outcome:
        return self.call("record/produce", topic=self.queue, value=value)

    def read(self) -> Outcome:
        return self.call("record/read", topic=self.queue)

    def create(self, name: str) -> Outcome:
        return self.call("topic/create", args=[name])


ENTRANCES: dict[str, type[Client]] = {"kafka": Kafka, "rest": Rest, "sqs": Sqs, "registry": Registry,
                                      "console": Console}
