"""The plain case, from older versions of Kafka."""

import pytest
from applications import Login, Reader, TransactionalWriter, produce, read
from cluster import eventually
from sources import TIMEOUT_S, Source, ZooKeeperSource


@pytest.mark.parametrize(("kind", "profile", "options"), [
    pytest.param(Source, "server-3.9", (), id="3.9"),
    pytest.param(ZooKeeperSource, "server-2.4", ("--no-quotas", "--skip", "users"), id="2.4"),  # It cannot list them.
])
def test_records_settings_and_a_lagging_group_arrive(tmp_path, start_cluster, kind, profile, options):
    target = start_cluster()
    with kind(tmp_path / "kafka", settings={"log.retention.hours": 2160}, profile=profile) as source:
        there, here = Login(source.bootstrap), Login(target.bootstrap)
        source.create_topic("orders", 2)
        source.create_topic("payments", configs={"retention.ms": -1})
        produce(there, "orders", [(str(n), f"order {n}") for n in range(1000)])
        source.trim("orders", 100)
        writer = TransactionalWriter(there, "payments", ((b"k", b"%d" % n) for n in range(10**9))).start()
        before = Reader(there, "billing", ["orders"], limit=300).start()
        eventually("the group has read a part, and a transaction was aborted",
                   lambda: before.count() == 300 and writer.count() >= 30, TIMEOUT_S)
        before.stop()
        writer.stop()
        assert target.ask("migrate", source.bootstrap, "--yes", *options, seconds=TIMEOUT_S)["is_promoted"]
        for topic in ("orders", "payments"):
            assert read(here, topic) == read(there, topic)
        assert len(read(here, "payments")) == writer.count()
        target.flotilla("mirror", "delete", "migration")
    retention = {"name": "retention.ms", "value": str(90 * 86_400_000), "source": "inherited"}
    assert retention in target.ask("topic", "config", "orders")
    assert {**retention, "value": "-1", "source": "topic"} in target.ask("topic", "config", "payments")
    target.flotilla("topic", "config", "payments", "--unset", "retention.ms")
    assert retention in target.ask("topic", "config", "payments")
    produce(here, "orders", [("new", "order")])
    after = Reader(here, "billing", ["orders"]).start()
    eventually("the group has read the rest", lambda: after.count() >= 601, TIMEOUT_S)
    after.stop()
    assert sorted(before.seen + after.seen) == sorted(("orders", *place) for place in read(here, "orders"))
