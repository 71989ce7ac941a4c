"""Kafka's own admin client judges cluster files: one that a team wrote, and one that was exported from a Kafka."""

import subprocess

from cluster import ACCEPTS_ACLS, ROOT, eventually
from servers.apache_kafka import JVM, jars
from sources import TIMEOUT_S, Source

BROKER, GROUP = 4, 32
TOPIC_ACL, GROUP_ACL, TOKEN_ACL, LITERAL, PREFIXED, READ, DESCRIBE, DENY, ALLOW = 2, 3, 6, 3, 4, 3, 8, 2, 3
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "super.users": "User:ANONYMOUS"}
TEAM = """
cluster: {config: {log.retention.ms: 30d}}
topics:
  orders: {partitions: 3, config: {retention.ms: 3d, cleanup.policy: "compact,delete"}}
groups:
  workers: {config: {share.auto.offset.reset: earliest}}
users:
  shop: {password-env: SHOP_PASSWORD}
acls:
  - {principal: shop, consumer: true, topic: [orders], group: [workers]}
quotas:
  - {for-user: shop, default-client-id: true, producer_byte_rate: 1MiB}
"""


def contents(cluster):
    return set(subprocess.check_output(
        ["java", *JVM, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", jars("clients-4.4"),
         ROOT / "tests/clients/java/ClusterContents.java", cluster.bootstrap], text=True).splitlines())


def set_settings(kafka, kind, name, settings):
    configs = [{"name": key, "operation": 0, "value": value} for key, value in settings.items()]
    kafka.ask("IncrementalAlterConfigs", 1, resources=[{"type": kind, "name": name, "configs": configs}])


def fill(kafka):
    kafka.create_topic("orders", 3, {"retention.ms": 259200000, "cleanup.policy": "delete,compact",
                                     "min.cleanable.dirty.ratio": "0.50", "segment.bytes": 1 << 26})
    kafka.create_topic("unclean", 1, {"unclean.leader.election.enable": "true", "max.message.bytes": 2000001})
    set_settings(kafka, BROKER, "", {"log.retention.ms": "2592000000", "log.cleaner.threads": "2"})
    set_settings(kafka, GROUP, "workers", {"share.auto.offset.reset": "earliest",
                                           "consumer.assignment.interval.ms": "500"})
    kafka.create_user("shop", "a-secret-of-kafka", "SCRAM-SHA-256")
    kafka.ask("CreateAcls", 3, creations=[
        {"resource_type": kind, "resource_name": name, "pattern_type": pattern, "principal": "User:shop", "host": host,
         "operation": operation, "permission": permission} for kind, name, pattern, host, operation, permission in (
            (TOPIC_ACL, "ord", PREFIXED, "*", READ, ALLOW), (TOPIC_ACL, "orders", LITERAL, "10.0.0.7", READ, DENY),
            (GROUP_ACL, "*", LITERAL, "*", READ, ALLOW), (TOKEN_ACL, "token", LITERAL, "*", DESCRIBE, ALLOW))])
    kafka.ask("AlterClientQuotas", 1, entries=[
        {"entity": [{"type": "user", "name": "shop"}, {"type": "client-id", "name": None}],
         "ops": [{"key": "producer_byte_rate", "value": 1 << 20}, {"key": "request_percentage", "value": 0.1}]}])


def test_the_admin_client_reads_what_a_file_declares(start_cluster, monkeypatch):
    cluster = start_cluster(settings=[ACCEPTS_ACLS])
    monkeypatch.setenv("SHOP_PASSWORD", "a-secret-of-the-team")
    cluster.flotilla("apply", "-", stdin=TEAM)
    assert contents(cluster) == {
        "cluster log.retention.ms=2592000000", "topic orders partitions=3", "topic orders retention.ms=259200000",
        "topic orders cleanup.policy=compact,delete", "group workers share.auto.offset.reset=earliest", "user shop",
        "acl ALLOW User:shop READ TOPIC LITERAL orders *", "acl ALLOW User:shop DESCRIBE TOPIC LITERAL orders *",
        "acl ALLOW User:shop READ GROUP LITERAL workers *",
        "quota {client-id=null, user=shop} producer_byte_rate=1048576.0"}


def test_an_export_of_kafka_rebuilds_all_but_what_its_comments_name(tmp_path, start_cluster, monkeypatch):
    def export():
        command = [cluster.binary("flotilla"), "export", "--bootstrap", kafka.bootstrap]
        return subprocess.check_output(command, text=True)

    cluster = start_cluster(settings=[ACCEPTS_ACLS])
    with Source(tmp_path / "kafka", settings=AUTHORIZER) as kafka:
        fill(kafka)
        eventually("the broker has the last change", lambda: "quotas:" in export(), TIMEOUT_S)
        file, of_kafka = export(), contents(kafka)
    monkeypatch.setenv("SHOP_PASSWORD", "a-secret-of-flotilla")
    cluster.flotilla("apply", "-", stdin=file)
    of_flotilla = contents(cluster)

    assert of_flotilla <= of_kafka
    assert of_kafka - of_flotilla == {
        "cluster log.cleaner.threads=2", "topic unclean unclean.leader.election.enable=true",
        "group workers consumer.assignment.interval.ms=500",
        "acl ALLOW User:shop DESCRIBE DELEGATION_TOKEN LITERAL token *"}
    comments = [line for line in file.splitlines() if line.startswith("# left out of ")]
    for comment, name in zip(comments, ("log.cleaner.threads=2", "unclean.leader.election.enable=true",
                                        "consumer.assignment.interval.ms=500", "DelegationToken"), strict=True):
        assert name in comment
