"""A mirror stores the settings of feature level 7 only once its own cluster has reached that level."""

import pytest
from cluster import build_bin, eventually
from release import V0_6, binaries
from servers.sqs_clients import error_of, receive
from servers.sqs_cluster import SqsCluster

pytestmark = pytest.mark.full

PERIOD = "flotilla.queue.period.ms"
MESSAGE = {"QueueUrl": "jobs.fifo", "MessageGroupId": "a"}


def test_a_copy_fails_the_check_until_the_upgrade_is_finalized_and_then_is_a_fifo_queue(tmp_path):
    def check():
        return standby.run("mirror", "status", "east", "--check")

    def has_setting(topic, name, value):
        return [name, value] in [line.split()[:2] for line in standby.flotilla("topic", "config", topic).splitlines()]

    with (SqsCluster(tmp_path / "primary", 1, 1) as primary,
          SqsCluster(tmp_path / "standby", 1, 1, binaries=binaries(V0_6)) as standby):
        standby.down()
        standby.change(binaries=build_bin())
        standby.up()
        source = primary.sqs()
        for queue in ("plain", "both"):
            source.create_queue(QueueName=queue, Attributes={"MessageRetentionPeriod": "86400"})
        primary.flotilla("topic", "config", "both", "--set", "flotilla.queue.retention=false", "--yes",
                         "--set", "retention.ms=60000", "--set", "retention.bytes=-1", "--set", f"{PERIOD}=86400000")
        standby.flotilla("mirror", "create", "east", primary.bootstrap, "--standby", "--wait", "--timeout", "90s")
        eventually("a missing period raises no alarm", lambda: check().returncode == 0, 90)
        for queue in ("plain", "both"):
            assert not has_setting(queue, PERIOD, "86400000")
            assert has_setting(queue, "flotilla.queue.retention", "true")

        source.create_queue(QueueName="jobs.fifo",
                            Attributes={"FifoQueue": "true", "ContentBasedDeduplication": "true"})
        for body in ("a1", "a2"):
            source.send_message(MessageBody=body, **MESSAGE)
        eventually("the check fails", lambda: (done := check()).returncode != 0
                   and "needs feature level 7" in done.stdout + done.stderr, 90)
        assert not eventually("it is a queue", lambda: standby.ask("queue", "describe", "jobs.fifo"), 90)["is_fifo"]

        eventually("the upgrade is finalized", lambda: standby.ask("cluster", "upgrade", "--finalize"), 90)
        eventually("it is a FIFO queue", lambda: standby.ask("queue", "describe", "jobs.fifo")["is_fifo"], 120)
        eventually("the period is copied", lambda: has_setting("plain", PERIOD, "86400000"), 90)
        eventually("the check passes", lambda: check().returncode == 0, 90)
        primary["broker1"].kill()
        standby.flotilla("mirror", "failover", "east", "--yes")
        sqs = standby.sqs()
        for body in ("a1", "a3"):
            eventually("it is sent", lambda body=body: not error_of(sqs.send_message, MessageBody=body, **MESSAGE))
        assert [message["Body"] for message in receive(sqs, "jobs.fifo", 3)] == ["a1", "a2", "a3"]
