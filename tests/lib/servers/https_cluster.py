"""A secure test cluster whose nodes speak only HTTPS, and whose brokers serve the HTTP API. Mix it in first."""

from typing import Any

from cluster import eventually
from web.console_client import http_request

from servers.http_api import with_http_api
from servers.secure_cluster import SecureCluster


class HttpsApiCluster(SecureCluster):
    def __enter__(self) -> Any:
        self.change(settings=[*self.settings, "http_tls=true", "brokers:offsets.topic.num.partitions=1"])
        with_http_api(self)
        return super().__enter__()

    def up(self, wait: bool = True, seconds: float = 120) -> None:
        super().up(wait=False)
        for name in self.nodes if wait else ():
            self.wait_ready(name, seconds)

    def probe(self, name: str, path: str) -> Any:
        return http_request(self[name].address("http"), "GET", path, tls=self.ssl_context())

    def wait_ready(self, name: str, seconds: float = 120) -> None:
        eventually(f"{name} is ready", lambda: self.probe(name, "/readyz").status == 200, seconds)

    def metrics(self, name: str) -> dict[str, float]:
        reply = self.probe(name, "/metrics")
        lines = reply.text.splitlines() if reply.status == 200 else []
        return {key: float(value) for key, value in (x.rsplit(" ", 1) for x in lines if not x.startswith("#"))}

    def wait_for_polls(self, count: int) -> None:
        eventually(f"{count} polls wait", lambda: count == sum(
            self.metrics(node.name)["http_api_waiting_polls"] for node in self.brokers()), 120)
