"""A failed job of a queue with a MessageRetentionPeriod becomes a dead letter before it can expire."""

from cluster import eventually
from servers.sqs_clients import bodies, counts, receive, redrive_policy
from servers.sqs_cluster import SqsCluster


def test_only_a_queue_without_a_period_holds_jobs_back_from_ordinary_retention(tmp_path):
    with SqsCluster(tmp_path / "cluster", 1, 1) as cluster:
        sqs = cluster.sqs()
        cluster.flotilla("topic", "create", "failed", "--partitions", 1, "--wait",
                         "--config=flotilla.queue.group=failed.sqs")
        for name, period in (("lasting", {}), ("expiring", {"MessageRetentionPeriod": "3600"})):
            sqs.create_queue(QueueName=name, Attributes=period | redrive_policy("failed", 1))
            sqs.send_message(QueueUrl=name, MessageBody=name)
            receive(sqs, name, VisibilityTimeout=0)
        eventually("the job moves", lambda: sqs.receive_message(QueueUrl="lasting")
                   and sqs.receive_message(QueueUrl="expiring") and counts(sqs, "expiring") == (0, 0, 0), 30)
        assert bodies(receive(sqs, "failed")) == ["expiring"]
        assert (counts(sqs, "lasting"), counts(sqs, "failed")) == ((0, 1, 0), (0, 1, 0))
