"""A source connector of Kafka Connect skips no line after a restore from a bucket that lacks the last ones."""

import contextlib
import json
import urllib.request

from applications import JavaApplication
from cluster import HOST, eventually, free_ports
from servers.buckets import BucketCluster, FakeStore, error
from servers.mirrors import PATIENCE, SMALL

TIMEOUT_S = 300
CONVERTER = "org.apache.kafka.connect.storage.StringConverter"


@contextlib.contextmanager
def running_connector(directory, cluster, file):
    address = f"http://{HOST}:{free_ports(1)}"
    worker = JavaApplication(directory, {
        "bootstrap.servers": cluster.bootstrap, "group.id": "connect", "listeners": address,
        "key.converter": CONVERTER, "value.converter": CONVERTER, "offset.flush.interval.ms": 500,
        "plugin.discovery": "only_scan", "offset.storage.partitions": 1, "status.storage.partitions": 1,
        **{f"{name}.storage.topic": f"connect-{name}" for name in ("offset", "config", "status")},
        **{f"{name}.storage.replication.factor": 1 for name in ("offset", "config", "status")}})
    worker.words = ["org.apache.kafka.connect.cli.ConnectDistributed", worker.properties]
    settings = {"connector.class": "FileLines$Source", "file": str(file), "topic": "lines"}
    request = urllib.request.Request(f"{address}/connectors/read/config", json.dumps(settings).encode(),
                                     {"Content-Type": "application/json"}, method="PUT")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    worker.start()
    try:
        eventually("Connect takes the connector", lambda: worker.check() or opener.open(request, timeout=30).status,
                   TIMEOUT_S, pause=1)
        yield
    finally:
        worker.abandon()


def append_lines(file, numbers):
    with file.open("a") as lines:
        lines.writelines(f"{number}\n" for number in numbers)


def await_position(cluster, file):
    eventually("Connect stores its position",
               lambda: f":{file.stat().st_size}}}" in cluster.flotilla("consume", "connect-offset"), TIMEOUT_S, pause=1)


def test_a_source_connector_skips_nothing_across_a_restore(tmp_path):
    file = tmp_path / "lines"
    options = {"remote": {"upload_every": "1s"}, "settings": SMALL}
    append_lines(file, range(100))
    with FakeStore(tmp_path / "store") as store:
        with BucketCluster(tmp_path / "lost", store, **options) as lost:
            lost.flotilla("cluster", "config", "set", "log.remote.storage.enable", "true")
            lost.flotilla("topic", "create", "lines", "--partitions", 1, "--wait")
            results = lost.topic("lines")["topic_id"]
            with running_connector(tmp_path / "before", lost, file):
                await_position(lost, file)
                lost.flotilla("remote", "upload", *PATIENCE)
                store.intercept = lambda _, key: error(503, "SlowDown") if key.startswith(results) else None
                append_lines(file, range(100, 1000))
                await_position(lost, file)
                assert lost.run("remote", "upload", "--timeout", "15s").returncode != 0
        store.intercept = lambda *_: None
        with BucketCluster(tmp_path / "new", store, **options) as new:
            new.flotilla("cluster", "restore", "--yes", *PATIENCE)
            assert len(new.flotilla("consume", "lines").split()) == 100
            append_lines(file, [1000])
            with running_connector(tmp_path / "after", new, file):
                await_position(new, file)
            assert set(map(int, new.flotilla("consume", "lines").split())) == set(range(1001))
