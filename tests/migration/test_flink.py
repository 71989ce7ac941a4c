"""A Flink job with an exactly-once sink moves from Kafka by a savepoint, while both brokers are killed."""

import contextlib
import itertools
import subprocess

from applications import Login, Writer, read
from cluster import ROOT, eventually
from programs import built
from servers.apache_kafka import JVM, jars
from servers.mirrors import PATIENCE
from sources import TIMEOUT_S, Source


def compile_job():
    libraries, classes = jars("flink"), built("java/classes-flink-copy")
    subprocess.run(["javac", *(f"-J{flag}" for flag in JVM), "-nowarn", "-proc:none", "-d", classes, "-cp", libraries,
                    ROOT / "tests/clients/java/FlinkCopy.java"], check=True)
    return f"{classes}:{libraries}"


@contextlib.contextmanager
def job(class_path, *words):
    with subprocess.Popen(["java", *JVM, "-cp", class_path, "FlinkCopy", *map(str, words)], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def values(login, topic):
    return [value for _, (*_, value) in sorted(read(login, topic).items())]


def wait_for_output(process, login, count):
    def has_written():
        assert process.poll() is None, "the job has failed"
        return len(values(login, "out")) >= count

    eventually(f"the job has committed {count} records", has_written, TIMEOUT_S, pause=1)


def kill_and_restart(*clusters):
    for cluster in clusters:
        cluster["broker1"].kill()
    for cluster in clusters:
        cluster["broker1"].start()
    for cluster in clusters:
        cluster.wait_settled(TIMEOUT_S)


def test_a_job_that_is_restored_with_a_new_sink_writes_each_record_once(tmp_path, start_cluster):
    target, class_path = start_cluster(), compile_job()
    with Source(tmp_path / "kafka") as source:
        there, here = Login(source.bootstrap), Login(target.bootstrap)
        source.create_topic("in")
        source.create_topic("out")
        writer = Writer(there, "in", ((b"k", b"%d" % n) for n in itertools.count())).start()
        with job(class_path, source.bootstrap, "sink", tmp_path) as flink:
            wait_for_output(flink, there, 1)
            target.flotilla("migrate", source.bootstrap, "--no-promote", *PATIENCE)
            savepoint = flink.communicate(timeout=TIMEOUT_S)[0].splitlines()[-1]
            assert flink.returncode == 0
        kill_and_restart(source, target)
        writer.wait_for_progress()
        writer.stop()
        assert len(values(there, "out")) < writer.count()
        assert target.ask("migrate", source.bootstrap, "--yes", seconds=TIMEOUT_S)["is_promoted"]
        target.flotilla("mirror", "delete", "migration")
    # The old sink would commit the savepoint's transactions again, and fail because their ids are unknown here.
    with job(class_path, target.bootstrap, "new-sink", tmp_path, savepoint) as flink:
        wait_for_output(flink, here, writer.count())
    assert values(here, "out") == [value for _, value in writer.written]
