"""Turns on the HTTP API of a test cluster's brokers, and calls its REST routes.

    with with_http_api(TestCluster(folder)) as cluster:
        api = http_api_of(cluster, broker=2)        # api.url is also the endpoint for SQS clients
        api.write("orders", {"key": "k", "value": 1})
"""

import base64
import http.client
import json
import ssl
from contextlib import closing
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple
from urllib.parse import urlencode

from cluster import HOST, TestCluster, eventually

PORT_OFFSET = 40  # within the range that the cluster has reserved
BINARY = "application/vnd.kafka.binary.v2+json"


def with_http_api(cluster: TestCluster) -> TestCluster:
    """Takes a cluster that has not been started."""
    cluster.change(settings=[*cluster.settings, *(
        f"{node.name}:http_api.listen={HOST}:{http_api_of(cluster, node.number).port}" for node in cluster.brokers())])
    return cluster


def http_api_of(cluster: TestCluster, broker: int = 1, tls: ssl.SSLContext | None = None) -> HttpApi:
    return HttpApi(cluster.port + PORT_OFFSET + broker, tls)


def create_topic(cluster: TestCluster, name: str, *words: Any, partitions: int = 1) -> None:
    """Returns when every broker of a cluster without authentication knows the topic."""
    cluster.flotilla("topic", "create", name, "--partitions", partitions, "--wait", *words)
    apis = [http_api_of(cluster, node.number) for node in cluster.brokers()]
    eventually(f"all brokers list {name}", lambda: all(name in api.request("GET", "/topics").body for api in apis))


def records_path(topic: str, partition: int = 0, **query: Any) -> str:
    return f"/topics/{topic}/partitions/{partition}/records?{urlencode(query)}"


class Response(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    text: str

    @classmethod
    def of(cls, connection: http.client.HTTPConnection) -> Response:
        response = connection.getresponse()
        return cls(response.status, response.headers, response.read().decode())

    @property
    def body(self) -> Any:
        return json.loads(self.text)

    @property
    def code(self) -> int:
        """200, or the `error_code`, which must begin with the status."""
        if self.status == 200:
            return 200
        assert self.body["error_code"] // 100 == self.status and self.body["message"], self
        return self.body["error_code"]

    def ok(self) -> Any:
        assert self.status == 200, self
        return self.body


@dataclass(frozen=True)
class HttpApi:
    port: int
    tls: ssl.SSLContext | None = None
    headers: dict[str, str] = field(default_factory=dict)

    @property
    def url(self) -> str:
        return f"{'https' if self.tls else 'http'}://{HOST}:{self.port}"

    def with_header(self, name: str, value: str) -> HttpApi:
        return replace(self, headers={**self.headers, name: value})

    def as_user(self, user: str, password: str) -> HttpApi:
        return self.with_header("Authorization", "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode())

    def send(self, method: str, target: str, body: Any = None) -> http.client.HTTPConnection:
        """Sends a dictionary as JSON, bytes as they are, and an iterator in chunks. Response.of reads the response."""
        connection = (http.client.HTTPSConnection(HOST, self.port, timeout=120, context=self.tls) if self.tls
                      else http.client.HTTPConnection(HOST, self.port, timeout=120))
        connection.request(method, target, json.dumps(body) if isinstance(body, dict) else body, self.headers)
        return connection

    def request(self, method: str, target: str, body: Any = None) -> Response:
        with closing(self.send(method, target, body)) as connection:
            return Response.of(connection)

    def write(self, topic: str, *records: dict[str, Any]) -> Response:
        return self.request("POST", f"/topics/{topic}", {"records": records})

    def read(self, topic: str, partition: int = 0, **query: Any) -> Response:
        return self.request("GET", records_path(topic, partition, **query))

    def values(self, topic: str, partition: int = 0, **query: Any) -> list[Any]:
        return [record["value"] for record in self.read(topic, partition, **query).ok()]

    def wait_ready(self) -> None:
        eventually(f"{self.url} is ready", lambda: self.request("GET", "/readyz").status == 200, 120)
