"""FIFO queues need feature level 7."""

import release_data
from cluster import eventually
from release import V0_6
from servers.http_api import http_api_of, with_http_api
from servers.sqs_clients import attributes, error_of, sqs_client

QUEUE = {"QueueName": "gated.fifo", "Attributes": {"FifoQueue": "true"}}


def test_a_fifo_queue_is_refused_and_nothing_is_stored_until_the_upgrade_is_finalized(tmp_path):
    with with_http_api(release_data.restore(tmp_path / "cluster", V0_6)) as cluster:
        cluster.flotilla("acl", "add", "alice", "--operation", "all", "--prefixed",
                         "--topic", "gated", "--group", "gated")
        key = cluster.ask("user", "key", "create", "alice")
        sqs = sqs_client(http_api_of(cluster).url, key["access_key_id"], key["secret_access_key"])
        eventually("a standard queue is created", lambda: not error_of(sqs.create_queue, QueueName="gated"), 90)
        error = error_of(sqs.create_queue, **QUEUE)
        assert "UnsupportedOperation:" in error and "--finalize" in error
        assert "--finalize" in cluster.run("queue", "create", "gated.fifo").stderr
        for listing in ("topic", "group", "queue"):
            assert "gated.fifo" not in cluster.flotilla(listing, "list")

        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        eventually("it is created", lambda: not error_of(sqs.create_queue, **QUEUE), 90)
        assert attributes(sqs, "gated.fifo")["FifoQueue"] == "true"
