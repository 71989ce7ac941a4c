"""Turns on the built-in schema registry of a test cluster, and calls its REST API."""

import base64
import http.client
import json
import ssl
from dataclasses import dataclass, field, replace
from typing import Any
from urllib.parse import quote

from cluster import HOST, TestCluster

PORT_OFFSET = 20  # within the range that the cluster has reserved


def with_registry(cluster: TestCluster) -> TestCluster:
    """Takes a cluster that has not been started."""
    listeners = [
        f"{node.name}:schema_registry.listen={HOST}:{registry_of(cluster, node.number).port}"
        for node in cluster.controllers()
    ]
    cluster.change(settings=[*cluster.settings, *listeners])
    return cluster


def registry_of(cluster: TestCluster, controller: int = 1, tls: ssl.SSLContext | None = None) -> Registry:
    return Registry(cluster.port + PORT_OFFSET + controller, tls)


def record(name: str, *optional: str, **required: Any) -> str:
    """An Avro record. The optional fields are strings with a default."""
    fields = [{"name": key, "type": kind} for key, kind in required.items()]
    fields += [{"name": key, "type": "string", "default": ""} for key in optional]
    return json.dumps({"type": "record", "name": name, "fields": fields})


def reference(name: str, subject: str, version: int = 1) -> dict[str, Any]:
    return {"name": name, "subject": subject, "version": version}


@dataclass(frozen=True)
class Registry:
    port: int
    tls: ssl.SSLContext | None = None
    headers: dict[str, str] = field(default_factory=dict)

    @property
    def url(self) -> str:
        return f"{'https' if self.tls else 'http'}://{HOST}:{self.port}"

    def with_header(self, name: str, value: str) -> Registry:
        return replace(self, headers={**self.headers, name: value})

    def as_user(self, user: str, password: str) -> Registry:
        return self.with_header("Authorization", "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode())

    def connect(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection(HOST, self.port, timeout=120, context=self.tls)
        return http.client.HTTPConnection(HOST, self.port, timeout=120)

    def request(self, method: str, target: str, body: Any = None) -> tuple[int, Any]:
        """A dictionary is sent as JSON, bytes as they are, and an iterator in chunks."""
        connection = self.connect()
        try:
            connection.request(method, target, json.dumps(body) if isinstance(body, dict) else body, self.headers)
            response = connection.getresponse()
            text = response.read().decode()
            return response.status, json.loads(text) if "json" in response.headers["Content-Type"] else text
        finally:
            connection.close()

    def ok(self, method: str, target: str, body: Any = None) -> Any:
        status, response = self.request(method, target, body)
        assert status == 200, response
        return response

    def get(self, target: str) -> Any:
        return self.ok("GET", target)

    def error(self, method: str, target: str, body: Any = None) -> int:
        """Confluent's error code, which must begin with the HTTP status."""
        status, response = self.request(method, target, body)
        assert status != 200 and response["message"], response
        assert status == 503 or str(response["error_code"]).startswith(str(status)), (status, response)
        return response["error_code"]

    def register(self, subject: str, schema: str, **more: Any) -> int:
        return self.ok("POST", f"/subjects/{quote(subject, safe='')}/versions", {"schema": schema, **more})["id"]
