"""Exactly-once applications with group.protocol=streams move from a real Kafka."""

import contextlib

from loads.streams_job import PARTITIONS, Process, Traffic
from loads.streams_joins import TOPICS, run_round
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


def test_joins_of_unequal_topics_keep_their_internal_topics_and_their_totals(tmp_path, start_cluster):
    target = start_cluster()
    with Source(tmp_path / "kafka", settings={"group.streams.num.standby.replicas": 1}) as source:
        for topic, partitions in TOPICS.items():
            source.create_topic(topic, partitions)
        run_round(tmp_path / "old", source.bootstrap, 1)
        report = target.flotilla("migrate", source.bootstrap, "--yes", seconds=TIMEOUT_S)
        target.flotilla("mirror", "delete", "migration")
    run_round(tmp_path / "old", target.bootstrap, 2)
    run_round(tmp_path / "new", target.bootstrap, 3)
    assert "--set streams.num.standby.replicas=1" in report
