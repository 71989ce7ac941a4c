"""A queue has its metrics from its creation until its deletion."""

import pytest
from cluster import eventually
from servers.sqs_clients import receive
from servers.sqs_cluster import SqsCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("metrics") / "cluster", 1, 1) as started:
        yield started


def series_of(cluster, topic):
    return {name: value for name, value in cluster.metrics("broker1").items()
            if f'group="{topic}.sqs",topic="{topic}"' in name}


def test_a_queue_that_no_worker_has_read_exports_its_messages_and_their_age(cluster):
    cluster.flotilla("topic", "create", "unread", "--partitions", 2, "--wait",
                     "--config=flotilla.queue.group=unread.sqs")
    for partition in (0, 1):
        cluster.flotilla("produce", "unread", "--partition", partition, stdin="a\nb\n")
    labels = 'group="unread.sqs",topic="unread"'
    eventually("the count", lambda: series_of(cluster, "unread").get(
        f'queue_messages{{{labels},state="waiting"}}') == 4, 30)
    assert 0 < series_of(cluster, "unread")[f"queue_oldest_message_age_seconds{{{labels}}}"] < 3600
    row = cluster.ask("queue", "describe", "unread")
    assert (row["waiting"], row["oldest_age_ms"] > 0) == (4, True)


def test_the_counters_of_a_deleted_queue_end(cluster):
    sqs = cluster.sqs()
    accepted = 'share_acknowledgements_total{{group="{0}.sqs",topic="{0}",type="accept"}}'.format
    for name in ("kept", "temporary"):
        sqs.create_queue(QueueName=name)
        sqs.send_message(QueueUrl=name, MessageBody="job")
        sqs.delete_message(QueueUrl=name, ReceiptHandle=receive(sqs, name)[0]["ReceiptHandle"])
    eventually("the deletion counts", lambda: series_of(cluster, "temporary").get(accepted("temporary")) == 1)
    sqs.delete_queue(QueueUrl="temporary")
    eventually("the series end", lambda: not series_of(cluster, "temporary"), 30)
    assert series_of(cluster, "kept")[accepted("kept")] == 1


def names_with(cluster, text):
    return {name for name in cluster.metrics("broker1") if text in name}


def test_the_counters_of_a_deleted_share_group_end(cluster):
    accepted = 'share_acknowledgements_total{{group="{}",topic="lasting",type="accept"}}'.format
    cluster.flotilla("topic", "create", "lasting", "--partitions", 2, "--wait")
    cluster.flotilla("produce", "lasting", stdin="job\n")
    for group in ("stays", "leaves"):
        cluster.flotilla("group", "config", group, "--set=share.auto.offset.reset=earliest")
        eventually("the job arrives", lambda group=group: cluster.flotilla("consume", "lasting", "--share", group))
        eventually("the job counts", lambda group=group: cluster.metrics("broker1")[accepted(group)] == 1)
    cluster.flotilla("group", "delete", "leaves")
    eventually("the series end", lambda: not names_with(cluster, 'group="leaves"'))
    assert cluster.metrics("broker1")[accepted("stays")] == 1


def test_the_staging_metrics_of_a_deleted_queue_end(cluster):
    sqs = cluster.sqs()
    for name in ("staying", "leaving"):
        sqs.create_queue(QueueName=name)
        sqs.send_message(QueueUrl=name, MessageBody="job", DelaySeconds=1)
        eventually("the delivery counts",
                   lambda name=name: names_with(cluster, f'staged_lateness_seconds_count{{topic="{name}'))
    kept = names_with(cluster, 'staged_finished_total{topic="staying')
    sqs.delete_queue(QueueUrl="leaving")
    eventually("the series end", lambda: not names_with(cluster, 'topic="leaving'))
    assert kept and names_with(cluster, 'staged_finished_total{topic="staying') >= kept
