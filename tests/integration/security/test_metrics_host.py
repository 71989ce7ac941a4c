"""A web page cannot read the metrics of a node on loopback by DNS rebinding."""

from cluster import TestCluster, eventually
from web.console_client import http_request


def test_metrics_without_a_token_need_a_known_host(tmp_path):
    settings = ["brokers:http_api.hosts=known.example", "controller:console_hosts=known.example"]
    with TestCluster(tmp_path / "cluster", controllers=1, brokers=1, settings=settings) as cluster:
        for node in cluster.nodes.values():
            def get(path, host, node=node):
                return http_request(node.address("http"), "GET", path, headers={"Host": host})

            rebound = get("/metrics", "page.example:9644")
            assert rebound.status == 403 and "Host header" in rebound.text
            for path, host in (("/metrics", "localhost:1"), ("/metrics", "known.example"),
                               ("/healthz", "page.example")):
                eventually(f"{host} gets {path}", lambda path=path, host=host, get=get: get(path, host).status == 200)
