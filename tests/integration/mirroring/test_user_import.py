"""flotilla user import, with metadata directories that real Kafka servers wrote (kraft/generate.py)."""

import json
import shutil
import struct
from contextlib import suppress
from pathlib import Path

import pytest
from confluent_kafka import KafkaException, Producer
from servers.secure_cluster import SecureCluster

FIXTURES = Path(__file__).parent / "kraft"
SEGMENT = "00000000000000000000.log"
USERS = ["alice", "bob", "dave", "founder"]


@pytest.fixture
def copy(tmp_path):
    return shutil.copytree(FIXTURES / "4.4", tmp_path / "backup/kafka data/__cluster_metadata-0")


def results(cluster, *words):
    return {row["user"]: row["result"] for row in cluster.ask("user", "import", *words)}


def logs_in(cluster, user, password, mechanism):
    errors = []
    client = Producer(cluster.rdkafka(**cluster.sasl(user, password, mechanism), error_cb=errors.append, log_level=0))
    for _ in range(300):
        client.poll(0.05)
        if any("invalid credentials" in error.str() for error in errors):
            return False
        with suppress(KafkaException):
            return bool(client.list_topics(timeout=0.25).brokers)
    pytest.fail(f"no verdict on the login of {user}: {errors}")


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def append(segment, *values):
    """Appends one batch for each short metadata record."""
    data, position, offset = segment.read_bytes(), 0, 0
    while position < len(data):
        base, length, delta = struct.unpack_from(">qi11xi", data, position)
        position, offset = position + 12 + length, base + delta + 1
    for i, value in enumerate(values):
        record = bytes([0, 0, 0, 1, 2 * len(value)]) + value + b"\0"
        body = struct.pack(">hiqqqhii", 0, 0, 0, 0, -1, -1, -1, 1) + bytes([2 * len(record)]) + record
        data += struct.pack(">qiibI", offset + i, len(body) + 9, 1, 2, crc32c(body)) + body
    segment.write_bytes(data)


def test_imported_users_log_in_with_their_old_passwords(tmp_path):
    audit = tmp_path / "audit.log"
    with SecureCluster(tmp_path / "cluster", settings=[f"controllers:audit_file={audit}"]) as cluster:
        cluster.flotilla("user", "create", "dave", stdin="local\n")
        denied = cluster.run("user", "import", FIXTURES / "4.4", "--certs", cluster.issue_user("bob"))
        assert denied.returncode != 0
        expected = dict.fromkeys(USERS, "created") | {"dave": "kept"}
        assert results(cluster, FIXTURES / "4.4", "--dry-run") == expected
        assert len(cluster.ask("user", "list")) == 1
        assert results(cluster, FIXTURES / "4.4") == expected
        assert logs_in(cluster, "alice", "alice-secret", "SCRAM-SHA-256")
        assert logs_in(cluster, "founder", "founder-secret", "PLAIN")
        assert logs_in(cluster, "bob", "bob-secret", "SCRAM-SHA-512")
        assert not logs_in(cluster, "bob", "old", "SCRAM-SHA-512")
        assert logs_in(cluster, "dave", "local", "SCRAM-SHA-256")
        expected = dict.fromkeys(USERS, "unchanged") | {"dave": "replaced"}
        assert results(cluster, FIXTURES / "4.4", "--replace") == expected
        assert not logs_in(cluster, "dave", "local", "SCRAM-SHA-512")
        assert results(cluster, FIXTURES / "3.9", "--replace") == dict.fromkeys(USERS, "replaced")
        assert logs_in(cluster, "dave", "dave-secret", "SCRAM-SHA-256")
    assert any("import SCRAM-SHA-512" in line and "Admin:admin" in line for line in audit.read_text().splitlines())


def test_any_nearby_directory_and_a_log_without_snapshot_give_the_same_users(shared_cluster, copy):
    for directory in (f"{copy}/", copy.parent, copy.parent.parent):
        assert list(results(shared_cluster, directory, "--dry-run")) == USERS
    for snapshot in copy.glob("*.checkpoint"):
        snapshot.unlink()
    assert list(results(shared_cluster, copy, "--dry-run")) == USERS


def test_only_finished_transactions_count(shared_cluster, copy):
    begin, end, abort = (bytes([1, kind, 0, 0]) for kind in (23, 24, 25))
    bob, dave, founder = b"\1\x16\0\4bob\2\0", b"\1\x16\0\5dave\1\0", b"\1\x16\0\x08founder\2\0"
    append(copy / SEGMENT, begin, bob, end, begin, dave, abort, begin, founder)
    assert list(results(shared_cluster, copy, "--dry-run")) == ["alice", "dave", "founder"]


def test_torn_tail_is_ignored_with_a_warning(shared_cluster, copy):
    data = (copy / SEGMENT).read_bytes()
    (copy / SEGMENT).write_bytes(data[: data.rindex(b"dave") + 20])
    done = shared_cluster.run("user", "import", copy, "--dry-run", "--json")
    assert [row["user"] for row in json.loads(done.stdout)] == ["alice", "bob", "founder"]
    assert "incomplete batch" in done.stderr


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda log, _: log.write_bytes(log.read_bytes().replace(b"carol", b"karol")), "is corrupt"),
        (lambda _, snapshot: snapshot.write_bytes(snapshot.read_bytes()[:83]), "incomplete"),
        (lambda log, _: log.unlink(), "no .log file"),
        (lambda log, _: log.replace(log.with_stem(f"{900:020}")), "is missing"),
        (lambda log, _: shutil.rmtree(log.parent), "cannot read the directory"),
    ],
)
def test_damaged_copy_is_refused(shared_cluster, copy, damage, message):
    damage(copy / SEGMENT, max(copy.glob("*.checkpoint")))
    done = shared_cluster.run("user", "import", copy, "--dry-run")
    assert done.returncode == 1
    assert message in done.stderr
