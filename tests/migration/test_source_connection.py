"""The connection to a source, against the TLS, SASL and limits of a real Kafka."""

import random
import shutil

import pytest
from access.acl_client import Acl
from access.pki import Certificate, write_secret
from applications import Login, produce, read
from cluster import eventually
from servers.mirrors import PATIENCE, topic_status, wait_topic
from sources import TIMEOUT_S, SecureSource

READER = [Acl("Allow", "Read", "Topic", "*"), Acl("Allow", "DescribeConfigs", "Topic", "*"),
          Acl("Allow", "Describe", "Group", "*"), Acl("Allow", "Describe", "Cluster", "kafka-cluster"),
          Acl("Allow", "DescribeConfigs", "Cluster", "kafka-cluster")]


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    with SecureSource(tmp_path_factory.mktemp("source") / "kafka", 1) as kafka:
        kafka.create_user("mover", "secret", "SCRAM-SHA-512")
        for user in ("mover", "CN=mover"):
            kafka.allow(user, *READER)
        yield kafka


def scram(source, password="secret"):
    return ("--source-user", "mover", "--source-password-file", write_secret(source.folder / "password", password))


def mirror(target, source, topic, *options):
    options = options or (source.sasl_bootstrap, "--source-ca", source.ca, *scram(source))
    target.flotilla("mirror", "create", topic, *options, "--topic", topic, "--group", topic, "--no-acls", *PATIENCE)


def test_each_mistake_in_the_connection_is_named(source, shared_cluster, tmp_path):
    def refusal(*words):
        done = shared_cluster.run("mirror", "create", "refused", *words, *PATIENCE)
        assert done.returncode != 0
        return done.stderr

    other_ca = write_secret(tmp_path / "ca.pem", Certificate("CN=Other CA", is_ca=True).pem)
    ca = ("--source-ca", source.ca)
    assert "TLS" in refusal(source.sasl_bootstrap, *scram(source))
    assert "TLS" in refusal(source.bootstrap, *ca)
    assert "certificate" in refusal(source.sasl_bootstrap, "--source-ca", other_ca, *scram(source))
    assert "certificate" in refusal(source.mtls_bootstrap, *ca)
    assert "a user and a password" in refusal(source.sasl_bootstrap, *ca)
    assert "invalid credentials" in refusal(source.sasl_bootstrap, *ca, *scram(source, "wrong"))
    assert "does not offer" in refusal(source.sasl_bootstrap, *ca, *scram(source), "--source-mechanism", "PLAIN")


def test_a_client_certificate_logs_in(source, shared_cluster, tmp_path):
    certificate = Certificate("CN=mover", source.authority)
    source.create_topic("mtls")
    produce(Login(source.bootstrap), "mtls", [("k", "v")])
    mirror(shared_cluster, source, "mtls", source.mtls_bootstrap, "--source-ca", source.ca, "--wait",
           "--source-cert", write_secret(tmp_path / "cert.pem", certificate.pem),
           "--source-key", write_secret(tmp_path / "key.pem", certificate.key_pem))
    assert shared_cluster.flotilla("consume", "mtls") == "v\n"


def test_a_hidden_topic_and_a_password_that_changed_after_the_import_stop_a_migration(source, start_cluster, tmp_path):
    target = start_cluster(settings=["authorization=audit"])
    for topic in ("hr-open", "hr-payroll"):
        source.create_topic(topic)
        produce(Login(source.bootstrap), topic, [("k", "v")])
    source.allow("mover", Acl("Deny", "All", "Topic", "hr-payroll"))
    for group in ("hr-a", "hr-b"):
        source.committed(group, "hr-open")
        source.ask("OffsetCommit", 8, group_id=group,
                   topics=[{"name": "hr-open", "partitions": [{"partition_index": 0, "committed_offset": 1}]}])
    source.create_user("ann", "old", "SCRAM-SHA-256")
    metadata = shutil.copytree(source["broker1"].folder / "data/__cluster_metadata-0", tmp_path / "metadata")
    target.flotilla("user", "import", metadata)
    words = ("migrate", source.sasl_bootstrap, "--source-ca", source.ca, *scram(source), "--topic", "hr-*",
             "--no-promote")
    assert "blocker (topics): hr-payroll" in target.run(*words).stdout
    said = target.flotilla(*words, "--exclude-topic", "hr-payroll")
    assert ("groups 2, records 1" in said, "(users)" in said) == (True, False), said
    source.create_user("ann", "new", "SCRAM-SHA-256")
    eventually("the password differs", lambda: "difference (users): ann" in target.run(*words).stdout, TIMEOUT_S)


def test_a_batch_of_64_mib_is_copied_and_a_larger_one_blocks_until_it_is_skipped(source, shared_cluster):
    there, here, dice = Login(source.bootstrap), Login(shared_cluster.bootstrap), random.Random(1)
    source.create_topic("huge", configs={"max.message.bytes": 100 << 20})
    for size in ((64 << 20) - 100, 65 << 20, 81 << 20, 10):  # The third also exceeds the limit of a response.
        produce(there, "huge", [("k", dice.randbytes(size))])
    mirror(shared_cluster, source, "huge")
    for offset in (1, 2):
        def is_blocked(offset=offset):
            return f"batch at offset {offset} " in (topic_status(shared_cluster, "huge", "huge")["detail"] or "")

        eventually(f"the mirror is blocked at offset {offset}", is_blocked, TIMEOUT_S, pause=0.5)
        wait_topic(shared_cluster, "huge", "huge", state="blocked", reason="unreadable")
        shared_cluster.flotilla("mirror", "resume", "huge", "huge", "--from", offset + 1)
    wait_topic(shared_cluster, "huge", "huge", state="mirroring", lag_offsets=0)
    original = read(there, "huge")
    assert read(here, "huge") == {place: original[place] for place in ((0, 0), (0, 3))}
