"""Queues without controllers, after a mirror's promotion and after a restore."""

import pytest
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore
from servers.mirrors import PATIENCE
from servers.sqs_clients import LARGEST_TAGS, attributes, bodies, counts, error_of, receive, tags
from servers.sqs_cluster import SqsCluster

ATTRIBUTES = {"VisibilityTimeout": "77", "MessageRetentionPeriod": "1209600",
              "RedrivePolicy": '{"deadLetterTargetArn":"arn:aws:sqs:eu-west-1:123456789012:dead","maxReceiveCount":1}'}


class SqsBucketCluster(BucketCluster, SqsCluster):
    pass


def fill(sqs):
    """Leaves a deleted, an available and a delayed message, and returns the id of the available one."""
    sqs.create_queue(QueueName="dead")
    sqs.create_queue(QueueName="jobs", Attributes=ATTRIBUTES, tags=LARGEST_TAGS)
    sqs.send_message(QueueUrl="jobs", MessageBody="done")
    sqs.delete_message(QueueUrl="jobs", ReceiptHandle=receive(sqs, "jobs")[0]["ReceiptHandle"])
    sqs.send_message(QueueUrl="jobs", MessageBody="delayed", DelaySeconds=900)
    return sqs.send_message(QueueUrl="jobs", MessageBody="waiting")["MessageId"]


def assert_continues(sqs, message_id):
    eventually("the queue serves", lambda: not error_of(sqs.receive_message, QueueUrl="dead"), 90)
    assert ATTRIBUTES.items() <= attributes(sqs, "jobs").items()
    assert tags(sqs, "jobs") == LARGEST_TAGS
    assert len(sqs.list_queues()["QueueUrls"]) == 2
    assert receive(sqs, "jobs", VisibilityTimeout=0)[0]["MessageId"] == message_id
    sqs.send_message(QueueUrl="jobs", MessageBody="new", DelaySeconds=1)
    (new,) = receive(sqs, "jobs")
    sqs.delete_message(QueueUrl="jobs", ReceiptHandle=new["ReceiptHandle"])
    assert (new["Body"], bodies(receive(sqs, "dead"))) == ("new", ["waiting"])
    eventually("only the delayed message is left", lambda: counts(sqs, "jobs") == (0, 0, 1))


def test_queues_work_without_controllers_through_the_loss_of_their_leader(tmp_path):
    with SqsCluster(tmp_path / "cluster", 1, 3) as cluster:
        message_id = fill(cluster.sqs())
        cluster.wait_settled()
        leader = cluster.topic("jobs")["partitions"][0]["leader"]
        cluster["controller1"].kill()
        cluster[f"broker{leader}"].kill()
        sqs = cluster.sqs(f"broker{leader % 3 + 1}")
        assert_continues(sqs, message_id)
        assert sqs.create_queue(QueueName="jobs", Attributes=ATTRIBUTES)["QueueUrl"].endswith("/jobs")
        sqs.purge_queue(QueueUrl="jobs")


@pytest.mark.ci
def test_a_queue_continues_on_a_promoted_mirror(tmp_path):
    with SqsCluster(tmp_path / "east", 1, 1) as east, SqsCluster(tmp_path / "west", 1, 1) as west:
        message_id, sqs = fill(east.sqs()), west.sqs()
        west.flotilla("mirror", "create", "east", east.bootstrap, "--topic", "jobs,dead", "--group", "others",
                      "--wait", *PATIENCE)
        assert "mirror" in error_of(sqs.send_message, QueueUrl="jobs", MessageBody="early")
        for operation in (sqs.receive_message, sqs.purge_queue, sqs.delete_queue):
            assert "mirror" in error_of(operation, QueueUrl="jobs")
        assert "source" in error_of(sqs.tag_queue, QueueUrl="jobs", Tags={next(iter(LARGEST_TAGS)): "other"})
        west.flotilla("mirror", "promote", "east", "jobs", "--wait", *PATIENCE)
        west.flotilla("mirror", "promote", "east", "dead", "--wait", *PATIENCE)
        assert_continues(sqs, message_id)


@pytest.mark.ci
def test_a_queue_continues_after_a_restore_from_the_bucket(tmp_path):
    remote = {"upload_every": "200ms"}
    with FakeStore(tmp_path / "store") as store:
        with SqsBucketCluster(tmp_path / "lost", store, remote=remote) as lost:
            message_id = fill(lost.sqs())
            lost.flotilla("topic", "config", "jobs", "--set", "remote.storage.enable=true")
            lost.flotilla("remote", "upload")

            def is_in_the_bucket():
                preview = lost.ask("cluster", "restore", "--dry-run")
                return sum(row["offsets"] > 0 for row in preview["topics"]) == 2 and not preview["lacks_offsets"]

            eventually("the queue is uploaded", is_in_the_bucket, 180)
        with SqsBucketCluster(tmp_path / "new", store, remote=remote) as new:
            new.flotilla("cluster", "restore", "--yes", *PATIENCE)
            assert_continues(new.sqs(), message_id)
            new.flotilla("topic", "restore", "jobs", "--as", "copy", "--yes", *PATIENCE)
            assert "copy.sqs" in new.flotilla("topic", "config", "copy")
