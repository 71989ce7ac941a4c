"""An exactly-once application with group.protocol=streams moves from a real Kafka, without its local state."""

import contextlib

from loads.streams_job import PARTITIONS, Process, Traffic
from sources import TIMEOUT_S, Source

SETTINGS = {"processing.guarantee": "exactly_once_v2", "commit.interval.ms": 300}


def run_job(directory, bootstrap, earlier_rounds):
    """Returns the rounds of words that the job has counted in all."""
    with contextlib.ExitStack() as stack:
        traffic = stack.enter_context(contextlib.closing(Traffic(bootstrap, "job", earlier_rounds)))
        process = Process(directory, bootstrap, "job", SETTINGS)
        stack.callback(process.kill)
        traffic.await_output()
        traffic.expect_exact()
        process.stop()
        return traffic.rounds


def test_the_counts_go_on_where_they_ended_at_the_source(tmp_path, start_cluster):
    target = start_cluster()
    with Source(tmp_path / "kafka") as source:
        for topic in ("in", "labels", "out"):
            source.create_topic(f"job-{topic}", PARTITIONS)
        rounds = run_job(tmp_path / "old", source.bootstrap, 0)
        assert target.ask("migrate", source.bootstrap, "--yes", seconds=TIMEOUT_S)["is_promoted"]
        target.flotilla("mirror", "delete", "migration")
    assert run_job(tmp_path / "new", target.bootstrap, rounds) > rounds
