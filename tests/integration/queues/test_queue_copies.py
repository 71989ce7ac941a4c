"""A standby and a backup of a queue with one job that never finishes, on real processes."""

import contextlib
import math
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore
from servers.mirrors import PATIENCE
from servers.sqs_clients import bodies, counts, receive
from servers.sqs_cluster import SqsCluster

SETTINGS = ["brokers:log.retention.check.interval.ms=1s"]
MIB = 1 << 20


class SqsBucketCluster(BucketCluster, SqsCluster):
    pass


def hold_one_job(sqs: Any) -> None:
    sqs.create_queue(QueueName="jobs")
    sqs.send_message(QueueUrl="jobs", MessageBody="never finishes")
    receive(sqs, "jobs")


def send_jobs(sqs: Any, count: int, size: int = 100_000) -> None:
    for _ in range(count // 10):
        entries = [{"Id": str(i), "MessageBody": os.urandom(size // 2).hex()} for i in range(10)]
        assert len(sqs.send_message_batch(QueueUrl="jobs", Entries=entries)["Successful"]) == 10


def finish_jobs(sqs: Any, count: int) -> None:
    for _ in range(count // 10):
        entries = [{"Id": str(i), "ReceiptHandle": m["ReceiptHandle"]} for i, m in enumerate(receive(sqs, "jobs", 10))]
        assert len(sqs.delete_message_batch(QueueUrl="jobs", Entries=entries)["Successful"]) == 10


def log_bytes(cluster: SqsCluster) -> int:
    total = 0
    for directory, _, names in os.walk(cluster["broker1"].data / "partitions"):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += Path(directory, name).stat().st_size
    return total


def await_check(standby: SqsCluster) -> None:
    eventually("the check passes", lambda: standby.run("mirror", "status", "east", "--check").returncode == 0, 120)


def assert_only_these_are_left(cluster: SqsCluster, *expected: str) -> None:
    sqs = cluster.sqs()
    eventually("the queue counts its unfinished jobs", lambda: counts(sqs, "jobs") == (len(expected), 0, 0), 90)
    assert sorted(bodies(receive(sqs, "jobs", len(expected)))) == sorted(expected)
    assert counts(sqs, "jobs") == (0, len(expected), 0)


@contextlib.contextmanager
def small_disk(path: Path, size: str) -> Iterator[Path]:
    path.mkdir()
    if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "none", path], check=False).returncode != 0:
        pytest.skip("a small file system needs root")
    try:
        yield path
    finally:
        subprocess.run(["umount", path], check=True)


@pytest.mark.ci
def test_a_standby_frees_the_finished_jobs_and_is_promoted(tmp_path: Path) -> None:
    with (SqsCluster(tmp_path / "east", 1, 1, SETTINGS) as east, SqsCluster(tmp_path / "west", 1, 1, SETTINGS) as west):
        sqs = east.sqs()
        hold_one_job(sqs)
        west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE)
        send_jobs(sqs, 80)
        eventually("the standby has the jobs", lambda: log_bytes(west) > 7 * MIB, 120)
        finish_jobs(sqs, 80)
        eventually("the standby frees them", lambda: log_bytes(west) < 3 * MIB, 120)
        await_check(west)
        west.flotilla("mirror", "verify", "east")
        west.flotilla("mirror", "promote", "east", "--wait", *PATIENCE)
        assert_only_these_are_left(west, "never finishes")


@pytest.mark.full
def test_a_standby_that_a_backlog_has_filled_waits_for_room(tmp_path: Path) -> None:
    with (small_disk(tmp_path / "disk", "96m") as disk, SqsCluster(tmp_path / "east", 1, 1, SETTINGS) as east,
          SqsCluster(disk / "west", 1, 1, [*SETTINGS, "brokers:low_disk=56MiB"]) as west):
        sqs = east.sqs()
        hold_one_job(sqs)
        west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE)

        def is_low() -> bool:
            return "broker_disk_full" in [problem["code"] for problem in west.cluster_status()["problems"]]

        send_jobs(sqs, 450)
        eventually("the standby's disk is low", is_low, 120)
        send_jobs(sqs, 50)
        finish_jobs(sqs, 500)
        eventually("the primary frees the jobs", lambda: log_bytes(east) < 3 * MIB, 120)
        assert is_low()
        west["broker1"].stop()
        west.change(settings=[each.replace("low_disk=56MiB", "low_disk=8MiB") for each in west.settings])
        west["broker1"].start()
        eventually("the standby frees them too", lambda: log_bytes(west) < 3 * MIB and not is_low(), 180)
        sqs.send_message(QueueUrl="jobs", MessageBody="last")
        sent = time.monotonic()
        # The check allows offsets that are some seconds old, and a failover repeats the jobs finished since.
        eventually("the standby knows which jobs are finished", lambda: (time.monotonic() - sent) * 1000
                   > (west.ask("mirror", "failover", "east", "--dry-run")["offsets_age_ms"] or math.inf), 120)
        west.flotilla("mirror", "verify", "east", *PATIENCE)
        await_check(west)
        east["broker1"].kill()
        west.flotilla("mirror", "failover", "east")
        assert_only_these_are_left(west, "never finishes", "last")


def test_a_restore_repeats_no_job_that_was_finished_before_the_last_upload(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store:
        with SqsBucketCluster(tmp_path / "lost", store) as lost:
            sqs = lost.sqs()
            hold_one_job(sqs)
            lost.flotilla("topic", "config", "jobs", "--set", "remote.storage.enable=true")
            send_jobs(sqs, 30, size=10)
            finish_jobs(sqs, 30)
            sqs.send_message(QueueUrl="jobs", MessageBody="waiting")
            lost.flotilla("remote", "upload", *PATIENCE)
            lost.flotilla("remote", "verify", *PATIENCE)
        with SqsBucketCluster(tmp_path / "new", store) as new:
            new.flotilla("cluster", "restore", "--force", "--yes", *PATIENCE)
            assert_only_these_are_left(new, "never finishes", "waiting")
