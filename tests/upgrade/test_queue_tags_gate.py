"""Tags, and the stored spelling of a redrive policy's ARN, need feature level 6."""

import release_data
from cluster import eventually
from release import V0_5
from servers.http_api import http_api_of, with_http_api
from servers.sqs_clients import attributes, error_of, sqs_client, tags

ARN = "arn:aws:sqs:eu-west-1:123456789012:gated-dead"
POLICY = {"RedrivePolicy": f'{{"deadLetterTargetArn":"{ARN}","maxReceiveCount":3}}'}


def test_tags_are_refused_and_no_arn_is_stored_until_the_upgrade_is_finalized(tmp_path):
    with with_http_api(release_data.restore(tmp_path / "cluster", V0_5)) as cluster:
        cluster.flotilla("acl", "add", "alice", "--operation", "all", "--prefixed",
                         "--topic", "gated", "--group", "gated")
        key = cluster.ask("user", "key", "create", "alice")
        sqs = sqs_client(http_api_of(cluster).url, key["access_key_id"], key["secret_access_key"])
        eventually("a queue is created", lambda: not error_of(sqs.create_queue, QueueName="gated-dead"), 90)
        sqs.create_queue(QueueName="gated", Attributes=POLICY)
        assert "--finalize" in error_of(sqs.create_queue, QueueName="gated-tags", tags={"a": "b"})
        assert "--finalize" in error_of(sqs.tag_queue, QueueUrl="gated", Tags={"a": "b"})
        assert "123456789012" not in cluster.flotilla("topic", "config", "gated")

        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        sqs.tag_queue(QueueUrl="gated", Tags={"a": "b"})
        eventually("the tags show", lambda: tags(sqs, "gated") == {"a": "b"})
        sqs.set_queue_attributes(QueueUrl="gated", Attributes=POLICY)
        eventually("the ARN shows", lambda: POLICY.items() <= attributes(sqs, "gated").items())
