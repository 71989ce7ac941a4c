"""The journal in real processes, on the real file system."""

import itertools
import json

from cluster import eventually

PATIENCE_S = 120


def journal_files(broker):
    return sorted(broker.data.glob("journal.*"))


def segments_have(broker, value):
    return any(value.encode() in path.read_bytes() for path in broker.data.glob("partitions/*/*.log"))


def kill_with_a_record_only_in_the_journal(cluster, topic):
    """Kills broker 1 and returns all values that were acknowledged."""
    broker, values, numbers = cluster["broker1"], [], itertools.count()

    def attempt():
        for _ in range(3):
            values.append(f"record-{next(numbers):04}")
            cluster.flotilla("produce", topic, "--timeout", "100s", stdin=values[-1] + "\n")
        broker.kill()
        if not segments_have(broker, values[-1]):
            return True
        broker.start()  # A flush came in between.
        broker.wait_ready(PATIENCE_S)
        return False

    eventually("a record is only in the journal", attempt, 5 * PATIENCE_S)
    return values


def consume(cluster, topic):
    return cluster.flotilla("consume", topic, "--timeout", "100s").split()


def test_journaled_records_survive_a_kill_and_a_clean_stop(start_cluster):
    cluster = start_cluster()
    broker = cluster["broker1"]
    cluster.flotilla("topic", "create", "orders", "--wait", "--timeout", "100s")
    values = kill_with_a_record_only_in_the_journal(cluster, "orders")
    assert journal_files(broker)
    broker.start()
    cluster.wait_settled(PATIENCE_S)
    assert consume(cluster, "orders") == values
    assert cluster.metrics("broker1")["journal_backlog_bytes"] == 0

    for value in ("after-1", "after-2", "after-3"):
        cluster.flotilla("produce", "orders", "--timeout", "100s", stdin=value + "\n")
    broker.stop(PATIENCE_S)
    assert segments_have(broker, "after-3")


def test_lost_journal_takes_a_replica_offline_until_it_is_recovered_by_force(start_cluster):
    cluster = start_cluster()
    broker = cluster["broker1"]
    cluster.flotilla("topic", "create", "orders", "--wait", "--timeout", "100s")
    cluster.flotilla("produce", "orders", "--timeout", "100s", stdin="stored\n")
    broker.stop(PATIENCE_S)
    broker.start()
    cluster.wait_settled(PATIENCE_S)
    values = ["stored", *kill_with_a_record_only_in_the_journal(cluster, "orders")]
    for path in journal_files(broker):
        path.unlink()
    broker.start()
    cluster.wait_line("broker1", "journal is corrupt or missing, .*", PATIENCE_S)
    eventually("the replica is faulty", lambda: "faulty" in json.dumps(cluster.topic("orders")), PATIENCE_S)

    def recover():
        cluster.flotilla("partition", "recover", "orders-0", "--from", "1", "--force")
        return True

    eventually("the partition is recovered", recover, PATIENCE_S, pause=1)
    cluster.wait_settled(PATIENCE_S)
    left = consume(cluster, "orders")
    assert 0 < len(left) < len(values)
    assert left == values[: len(left)]
