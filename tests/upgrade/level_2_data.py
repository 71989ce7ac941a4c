"""The data that needs feature level 2: security, transactions, share groups, staging topics and the journal.

`write` stores it, `observe` reads it without changing it, and `resume` finishes the work that `write` left open.
"""

from pathlib import Path
from typing import Any

import workload
from cluster import HOST, TestCluster, eventually
from txn_wire import RETRIABLE, RawProducer, first_error

PATIENCE = ("--timeout", "100s")
PASSWORD = "a password of the fixture"
REVOKED_FINGERPRINT = "5a" * 32
JOURNALED = "this record is only in the journal"
SASL_PORT_OFFSET = 50


def sasl_address(cluster: TestCluster, broker: int) -> str:
    return f"{HOST}:{cluster[f'broker{broker}'].port('kafka') + SASL_PORT_OFFSET}"


def configure(cluster: TestCluster) -> None:
    """Enforces ACLs, and adds a listener with passwords. Clients of the usual listener are super users."""
    settings = [
        "authorization=enforce",
        "super_users=User:ANONYMOUS",
        "brokers:transaction.state.log.num.partitions=2",
        "brokers:journal_size=1MiB",
        "brokers:listeners.sasl.authentication=SCRAM-SHA-256,SCRAM-SHA-512",
        *(f"{b.name}:listeners.sasl.bind={sasl_address(cluster, b.number)}" for b in cluster.brokers()),
    ]
    cluster.change(settings=[*cluster.settings, *settings])


class Producer(RawProducer):
    """A transactional producer that finds the coordinator and the leaders by trying every broker."""

    def __init__(self, cluster: TestCluster, transactional_id: str) -> None:
        super().__init__("", transactional_id)
        self.cluster = cluster

    def ask(self, api: str, version: int, **fields: Any) -> dict[str, Any]:
        def attempt() -> dict[str, Any] | None:
            response = workload.ask(self.cluster, api, version, transactional_id=self.transactional_id, **fields)
            return None if first_error(response) in RETRIABLE else response

        return eventually(f"{api} has a final result", attempt, 100)


def run(cluster: TestCluster, line: str, stdin: str | None = None) -> list[str]:
    return cluster.flotilla(*line.split(), *PATIENCE, stdin=stdin).splitlines()


def _create(cluster: TestCluster, topics_and_options: str) -> None:
    run(cluster, f"topic create {topics_and_options} --partitions 1 --config retention.ms=-1 --wait")


# ---- writing ----


def _write_security(cluster: TestCluster) -> None:
    run(cluster, "user create alice", PASSWORD)
    run(cluster, "acl add alice --consumer --topic pay --prefixed --group auditors")
    run(cluster, "acl add alice --deny --operation read --topic payroll")
    run(cluster, "quota set --for-user alice consumer_byte_rate=5MiB")
    run(cluster, f"cert revoke {REVOKED_FINGERPRINT} --note lost")
    _create(cluster, "payroll")
    run(cluster, "produce payroll", "secret\n")


def _write_transactions(cluster: TestCluster) -> dict[str, int]:
    _create(cluster, "ledger --config remote.storage.enable=false")  # its open transaction would hold up the backups
    workload.ask_ok(cluster, "FindCoordinator", 3, key="finished", key_type=1)
    finished, unfinished = Producer(cluster, "finished"), Producer(cluster, "unfinished")
    errors = [
        finished.init(),
        finished.produce("ledger", b"committed"),
        finished.end(commit=True),
        finished.produce("ledger", b"aborted"),
        finished.end(commit=False),
        unfinished.init(timeout_ms=3600 * 1000),
        unfinished.produce("ledger", b"open"),
        unfinished.commit_offset("bookkeepers", {"name": "ledger"}, 1),
    ]
    assert not any(errors), errors
    return unfinished.identity()


def _write_share_group(cluster: TestCluster) -> None:
    _create(cluster, "jobs dlq.jobs")
    run(cluster, "produce jobs", "accepted\nrejected\nreleased\nwaiting\n")
    backoff = "--set share.retry.backoff.ms=1d --set share.retry.backoff.max.ms=1d"
    run(cluster, f"group config workers --dead-letters dlq.jobs --set share.auto.offset.reset=earliest {backoff}")
    for acknowledgement in ("accept", "reject", "release"):
        run(cluster, f"consume jobs --share workers --follow --count 1 --ack {acknowledgement}")
    run(cluster, "consume dlq.jobs --follow --count 1")


def _write_staged_messages(cluster: TestCluster) -> None:
    _create(cluster, "mail mail.checks")
    _create(cluster, "mail.later --deliver-to mail --check-topic mail.checks --config flotilla.check.after.ms=86400000")
    run(cluster, "produce mail.later --half senders", "half\n")
    run(cluster, "produce mail.later --delay 30d", "delayed\n")
    run(cluster, "produce mail.later --delay 1ms", "delivered\n")
    run(cluster, "consume mail --follow --count 1")


def write(cluster: TestCluster) -> dict[str, Any]:
    """Returns what `resume` needs."""
    _write_security(cluster)
    _write_share_group(cluster)
    _write_staged_messages(cluster)
    _create(cluster, "journaled")
    run(cluster, "cluster throttle 100MiB")
    run(cluster, "cluster config set log.retention.ms 36500d")
    return {"open_transaction": _write_transactions(cluster)}


def crash_with_a_record_in_the_journal(cluster: TestCluster, attempts: int = 1) -> list[str]:
    """Returns the records that it wrote. An attempt fails if the journal was idle, or is flushed before the kill."""
    written: list[str] = []
    while True:
        written.append(JOURNALED + "." * len(written))
        run(cluster, "produce journaled", f"{written[-1]}\n")
        for broker in cluster.brokers():
            broker.kill()
        holders = [path for path in cluster.folder.glob("broker*/data/**/*") if _holds(path, written[-1])]
        if holders and all(path.name.startswith("journal.") for path in holders):
            return written
        assert len(written) < attempts, holders
        cluster.up()


def _holds(path: Path, text: str) -> bool:
    return path.is_file() and text.encode() in path.read_bytes()


# ---- reading ----


def columns(rows: list[dict[str, Any]], keys: str) -> list[list[Any]]:
    """Only these keys, because a later version may print more."""
    return sorted(([row[key] for key in keys.split()] for row in rows), key=str)


def observe(cluster: TestCluster) -> dict[str, Any]:
    def ask(line: str) -> Any:
        return cluster.ask(*line.split(), *PATIENCE)

    return {
        "users": columns(ask("user list"), "user mechanisms iterations"),
        "acls": columns(ask("acl list"), "principal permission operation resource_type resource_name pattern_type"),
        "quotas": columns(ask("quota list"), "user quota value"),
        "revoked": columns(ask("cert revoked"), "fingerprint revoked revoked_by note"),
        "throttle": ask("cluster throttle")["bytes_per_second"],
        "retention": [row["value"] for row in ask("cluster config") if row["name"] == "log.retention.ms"],
        "transactions": columns(ask("transaction list"), "transactional_id state producer_id"),
        "read_committed": run(cluster, "consume ledger --isolation committed"),
        "read_uncommitted": run(cluster, "consume ledger --isolation uncommitted"),
        "group_settings": {s["name"]: s["value"] for s in ask("group config workers") if s["source"] == "group"},
        "share_records": columns(ask("group pending workers"), "offset status attempts"),
        "dead_letters": columns(ask("dlq list workers")["records"], "topic offset value attempts reason"),
        "staged": columns(ask("staged list mail.later")["messages"], "id state due_ms checks"),
        "delivered": run(cluster, "consume mail"),
    }


def assert_usable(cluster: TestCluster, journaled: list[str] | None = None) -> None:
    """The journal was replayed, and the brokers apply the stored password and ACLs."""
    assert run(cluster, "consume journaled") == (journaled or [JOURNALED])

    password_file = cluster.folder / "password"
    password_file.touch(0o600)
    password_file.write_text(PASSWORD)
    as_alice = ("--bootstrap", sasl_address(cluster, 1), "--user", "alice", "--password-file", password_file, *PATIENCE)
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        assert "payment 0" in cluster.flotilla("consume", "payments", "--sasl-mechanism", mechanism, *as_alice)
    denied = cluster.run("consume", "payroll", *as_alice)
    assert (denied.returncode, denied.stdout) == (1, ""), denied.stderr


def resume(cluster: TestCluster, manifest: dict[str, Any]) -> None:
    producer = Producer(cluster, "unfinished")
    producer.adopt({"error_code": 0, **manifest["open_transaction"]})
    assert producer.end(commit=True) == 0
    assert run(cluster, "consume ledger --isolation committed --follow --count 2") == ["committed", "open"]

    def committed_offsets() -> list[int]:
        response = workload.ask_ok(cluster, "OffsetFetch", 7, group_id="bookkeepers", topics=None)
        return [p["committed_offset"] for topic in response["topics"] for p in topic["partitions"]]

    eventually("the transaction's offset is committed", lambda: committed_offsets() == [1], 100)

    assert run(cluster, "consume jobs --share workers --follow --count 1") == ["waiting"]

    run(cluster, "staged commit mail.later 0-0")
    assert run(cluster, "consume mail --follow --count 2") == ["delivered", "half"]
