"""A cluster with a client for each of its interfaces. Every call raises ClusterError unless it succeeds."""

import contextlib
import http.client
import json
import os
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import processes
from cluster import ACCEPTS_ACLS, HOST, ClusterError, TestCluster, eventually, release_ports
from servers.buckets import BucketCluster, FakeStore
from servers.builtin_registry import registry_of, with_registry
from servers.http_api import http_api_of, with_http_api
from txn_wire import find_coordinator
from web.console_client import ConsoleClient
from wire import Connection

from suite import systems, topics
from suite.topics import TIMEOUT_S, Message

SETTINGS = (ACCEPTS_ACLS, f"brokers:offsets.topic.num.partitions={systems.GROUP_PARTITIONS}",
            f"brokers:transaction.state.log.num.partitions={systems.GROUP_PARTITIONS}")
TIMEOUT_MS = TIMEOUT_S * 1000
POLL_S = 0.02
GROUP_KEY = 0


def _has_error(value: object) -> bool:
    if isinstance(value, dict):
        return bool(value.get("error_code") or value.get("acknowledge_error_code")) or _has_error([*value.values()])
    return isinstance(value, list) and any(map(_has_error, value))


class Site:
    def __init__(self, system: systems.Flotilla, stack: contextlib.ExitStack, has_bucket: bool = False) -> None:
        self.system, self.stack = system, stack
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-bench-")))
        self.starts = 0  # of programs
        self._connections: dict[str, Connection] = {}
        self._http: dict[int, http.client.HTTPConnection] = {}
        stack.callback(self.disconnect)
        options = {"settings": [*SETTINGS, *system.settings], "binaries": system.binaries}
        nodes = system.controllers, system.brokers
        if has_bucket:
            store = stack.enter_context(FakeStore(self.folder / "store"))
            cluster = BucketCluster(self.folder / "cluster", store, *nodes, **options)
        else:
            cluster = TestCluster(self.folder / "cluster", *nodes, **options)
        self.cluster = self.start(with_registry(with_http_api(cluster)))
        self.bootstrap: str = cluster.bootstrap
        self.brokers = self.bootstrap.split(",")
        self.controller = cluster.leading_controller()
        self._console = ConsoleClient.with_token(self.controller)
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("FLOTILLA_")} | {
            "FLOTILLA_CONTROLLERS": cluster.controller_addresses, "HOME": str(self.folder),
            "XDG_CONFIG_HOME": str(self.folder), "XDG_CACHE_HOME": str(self.folder)}

    def start(self, cluster: TestCluster) -> TestCluster:
        self.stack.callback(release_ports, cluster.first_port)
        for node in cluster.nodes.values():
            self.stack.callback(node.kill)
        cluster.up()
        cluster.wait_settled()
        return cluster

    def disconnect(self) -> None:
        while self._connections:
            self._connections.popitem()[1].socket.close()
        while self._http:
            self._http.popitem()[1].close()

    def servers_cpu_s(self) -> tuple[float, float]:
        """Of the brokers, and of the controllers with their schema helpers."""
        return (processes.cpu_seconds(pid for node in self.cluster.brokers() if (pid := node.pid())),
                sum(processes.family_cpu_seconds(pid) for node in self.cluster.controllers() if (pid := node.pid())))

    # -- programs --

    def command(self, program: str, *words: object) -> list[str]:
        if program == "flotilla":
            return [str(self.cluster.binary(program)), *map(str, words), "--timeout", f"{TIMEOUT_S}s"]
        return [program, "-b", self.bootstrap, "-q", *map(str, words)]

    def run(self, command: Sequence[str], stdin: bytes = b"") -> bytes:
        """The output goes through a file, so that the program never waits for this process."""
        self.starts += 1
        with tempfile.TemporaryFile(dir=self.folder) as source, tempfile.TemporaryFile(dir=self.folder) as sink:
            source.write(stdin)
            source.seek(0)
            done = subprocess.run(command, stdin=source, stdout=sink, stderr=subprocess.PIPE, cwd=self.folder,
                                  env=self.environment, timeout=2 * TIMEOUT_S, check=False)
            if done.returncode:
                raise ClusterError(f"{' '.join(command[:4])} exited with {done.returncode}: {done.stderr[-400:]!r}")
            sink.seek(0)
            return sink.read()

    def cli(self, words: str, *more: object, stdin: bytes = b"") -> bytes:
        return self.run(self.command("flotilla", *words.split(), *more), stdin)

    def kcat(self, words: str, *more: object, stdin: bytes = b"") -> bytes:
        return self.run(self.command("kcat", *words.split(), *more), stdin)

    # -- HTTP --

    def _request(self, port: int, method: str, path: str, body: object, headers: dict[str, str]) -> bytes:
        if port not in self._http:
            self._http[port] = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)
        encoded = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        self._http[port].request(method, path, encoded, headers)
        response = self._http[port].getresponse()
        text = response.read()
        if response.status != 200:
            raise ClusterError(f"{method} {path} returned {response.status}: {text[:400]!r}")
        return text

    def rest(self, method: str, path: str, body: object = None) -> Any:
        return json.loads(self._request(http_api_of(self.cluster).port, method, path, body, {}))

    def sqs(self, action: str, **parameters: object) -> Any:
        headers = {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"}
        result = json.loads(self._request(http_api_of(self.cluster).port, "POST", "/", parameters, headers) or "{}")
        if result.get("Failed"):
            raise ClusterError(f"{action} failed: {result['Failed'][0]}")
        return result

    def sns(self, action: str, parameters: dict[str, str]) -> str:
        """Takes the names of a form, and returns XML."""
        form = urlencode({"Action": action, "Version": "2010-03-31", **parameters}).encode()
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        return self._request(http_api_of(self.cluster).port, "POST", "/", form, headers).decode()

    def registry(self, method: str, path: str, body: object = None) -> Any:
        return json.loads(self._request(registry_of(self.cluster, self.controller.number).port, method, path, body, {}))

    def call(self, action: str, /, *args: object, **parameters: object) -> Any:
        """An action of the console, as in web.console_client, but on a lasting connection as in a browser."""
        body = parameters | ({"args": list(map(str, args))} if args else {})
        text = self._request(self.controller.port("http"), "POST", f"/console/api/{action}", body,
                             self._console.headers)
        return json.loads(text)["result"]

    # -- Kafka's protocol --

    def ask_at(self, address: str, api: str, version: int, **fields: object) -> Message:
        if address not in self._connections:
            self._connections[address] = Connection(address, TIMEOUT_S)
        response: Message = self._connections[address].ask(api, version, **fields)
        if _has_error(response):
            raise ClusterError(f"{api} failed: {response!s:.400}")
        return response

    def ask(self, api: str, version: int, **fields: object) -> Message:
        return self.ask_at(self.brokers[0], api, version, **fields)

    def ask_all(self, api: str, version: int, **fields: object) -> list[Message]:
        return [self.ask_at(address, api, version, **fields) for address in self.brokers]

    def ask_coordinator(self, group: str, api: str, version: int, **fields: object) -> Message:
        response: Message = eventually(f"{api} succeeds", lambda: self.ask_at(
            find_coordinator(self.bootstrap, group, GROUP_KEY), api, version, **fields), TIMEOUT_S, POLL_S)
        return response

    def metadata(self, names: Sequence[str] | None = None) -> Message:
        wanted = None if names is None else [{"name": name} for name in names]
        return self.ask("Metadata", 12, topics=wanted, allow_auto_topic_creation=False)

    def ask_leaders(self, names: Sequence[str], api: str, version: int, row: Message,
                    **fields: object) -> list[Message]:
        """Sends `row` for all partitions in one request to each leader, until that succeeds. Returns their results."""
        def responses() -> Iterator[Message]:
            metadata = self.metadata(names)
            addresses = {broker["node_id"]: f"{broker['host']}:{broker['port']}" for broker in metadata["brokers"]}
            led: dict[str, dict[str, list[Message]]] = defaultdict(lambda: defaultdict(list))
            for topic in metadata["topics"]:
                for partition in topic["partitions"]:
                    led[addresses[partition["leader_id"]]][topic["name"]].append({"index": partition["index"], **row})
            for address, rows in led.items():
                asked = [{"name": name, "partitions": partitions} for name, partitions in rows.items()]
                yield from self.ask_at(address, api, version, topics=asked, **fields)["topics"]

        results: list[Message] = eventually(f"{api} succeeds on all partitions", lambda: [
            partition | {"topic": topic["name"]} for topic in responses() for partition in topic["partitions"]],
            TIMEOUT_S, POLL_S)
        return results

    def offsets(self, names: Sequence[str], which: int = topics.LATEST) -> list[Message]:
        return self.ask_leaders(names, "ListOffsets", 2, {"timestamp": which}, replica_id=-1)

    def count_records(self, topic: str, which: int = topics.LATEST) -> int:
        return sum(row["offset"] for row in self.offsets([topic], which))

    def request_topics(self, names: Sequence[str], partitions: int = 1, replicas: int = topics.REPLICAS,
                       configs: dict[str, str] | None = None) -> None:
        settings = [{"name": name, "value": value} for name, value in (configs or {}).items()]
        self.ask("CreateTopics", 4, timeout_ms=TIMEOUT_MS, topics=[
            {"name": name, "num_partitions": partitions, "replication_factor": replicas, "configs": settings}
            for name in names])

    def create_topics(self, names: Sequence[str], partitions: int = 1, replicas: int = topics.REPLICAS,
                      configs: dict[str, str] | None = None) -> None:
        """Returns when all partitions serve."""
        self.request_topics(names, partitions, replicas, configs)
        self.offsets(names)
