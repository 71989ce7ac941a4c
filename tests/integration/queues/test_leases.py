"""Leases through the Queue API, on real processes: in the CLI, and after a kill, a mirror's switch and a restore."""

import pytest
from access.acl_cases import succeed
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore
from servers.mirrors import PATIENCE, SMALL, start_migration
from wire import Connection

POLICY_VIOLATION = 44


def call(cluster, ask=succeed, **fields):
    with Connection(cluster.bootstrap) as connection:
        topic_id = succeed(connection, "Metadata", 12, topics=[{"name": "jobs"}])["topics"][0]["topic_id"]
        return ask(connection, "Queue", 0, topic_id=topic_id, **fields)


def receive(cluster, count=10):
    messages = call(cluster, action="receive", max_records=count, visibility_ms=1_800_000)["messages"]
    return {message["lease"]["offset"]: message["lease"] for message in messages}


def fill_queue(cluster, *options):
    """Offset 0 is deleted, 1 is leased, and 2 is available."""
    cluster.flotilla("topic", "create", "jobs", "--partitions", 1, "--config", "flotilla.queue.group=workers", *options,
                     "--wait", *PATIENCE)
    cluster.flotilla("produce", "jobs", stdin="a\nb\nc\n")
    assert call(cluster, action="delete", items=[{"lease": receive(cluster, 2)[0]}])["results"] == [{"outcome": "done"}]


def test_a_lease_survives_a_kill_and_shows_in_the_group_commands(start_cluster):
    cluster = start_cluster(settings=SMALL)
    fill_queue(cluster)
    cluster["broker1"].kill()
    cluster["broker1"].start()
    cluster.wait_settled(120)
    assert list(receive(cluster)) == [2]
    assert cluster.ask("group", "describe", "workers", *PATIENCE)["leased"] == 2
    assert cluster.flotilla("group", "pending", "workers").count("leased") == 2
    assert "flotilla.queue.group" in cluster.run("group", "delete", "workers", "--dry-run").stderr


@pytest.mark.full
@pytest.mark.parametrize("switch", ["failover", "promote"])
def test_a_mirrored_queue_resumes_at_its_first_unfinished_record_after_the_switch(start_cluster, switch):
    source, copy = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill_queue(source)
    if switch == "failover":
        copy.flotilla("mirror", "create", "east", source.bootstrap, "--wait", *PATIENCE)
    else:
        start_migration(copy, "east", source)
    eventually("the group is copied", lambda: copy.ask("group", "describe", "workers")["lag"] == 2, 120)
    assert call(copy, Connection.ask, action="receive", max_records=1)["error_code"] == POLICY_VIOLATION
    copy.flotilla("mirror", switch, "east", *PATIENCE)
    assert list(receive(copy)) == [1, 2]


@pytest.mark.full
def test_a_restored_queue_resumes_at_its_first_unfinished_record(tmp_path):
    with FakeStore(tmp_path / "store") as store:
        with BucketCluster(tmp_path / "lost", store, settings=SMALL) as lost:
            fill_queue(lost, "--config", "remote.storage.enable=true")
            lost.flotilla("remote", "upload", *PATIENCE)
        with BucketCluster(tmp_path / "new", store, settings=SMALL) as new:
            new.flotilla("cluster", "restore", "--force", "--yes", *PATIENCE)
            assert list(receive(new)) == [1, 2]
