"""The arm64 programs serve clients under qemu-user, and share their stored formats with this machine's build."""

import shlex
import subprocess

import level_2_data
import pytest
import workload
from cluster import TestCluster, build_bin

PROGRAMS = ("flotilla", "flotilla-broker", "flotilla-controller")
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
# Where char is unsigned, as on arm64, bytes from 0x80 on compare and widen differently.
HIGH_BYTES = bytes(range(0x80, 0x100))
GROUP = "größe-注文"
SECONDS = 120


@pytest.fixture(scope="module")
def builds(tmp_path_factory):
    """The directory of each build's programs. Those for arm64 are scripts that start the emulator."""
    cross_compiled = build_bin("arm64").resolve(strict=True)
    sysroot = cross_compiled.parents[1] / "arm64-sysroot"
    emulated = tmp_path_factory.mktemp("arm64")
    for name in PROGRAMS:
        command = shlex.join(["qemu-aarch64", "-L", str(sysroot), str(cross_compiled / name)])
        (emulated / name).write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        (emulated / name).chmod(0o755)
    return {"native": build_bin(), "arm64": emulated}


def kcat(cluster, *options, stdin=None):
    command = ["kcat", "-b", cluster.bootstrap, "-m", str(SECONDS), "-t", "orders", "-K:", *options]
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, timeout=SECONDS, check=True).stdout


def produce_with_each_codec(cluster, label):
    """Returns the records, one on each line."""
    written = b""
    for codec in CODECS:
        lines = b"".join(f"{label}-{codec}-{n}:".encode() + HIGH_BYTES * (n + 1) + b"\n" for n in range(20))
        kcat(cluster, "-P", "-z", codec, stdin=lines)
        written += lines
    return written


def consume(cluster):
    return kcat(cluster, "-C", "-e", "-q", "-X", "check.crcs=true")


def committed_offset(cluster):
    response = workload.ask_ok(cluster, "OffsetFetch", 7, group_id=GROUP, topics=None)
    return response["topics"][0]["partitions"][0]["committed_offset"]


def switch_to(cluster, binaries):
    assert cluster.down() == []
    cluster.change(binaries=binaries)
    cluster.up()
    cluster.wait_settled(SECONDS)


@pytest.mark.parametrize(("first", "second"), [("arm64", "native"), ("native", "arm64")])
def test_data_written_on_one_architecture_is_read_and_extended_on_the_other(tmp_path, builds, first, second):
    cluster = TestCluster(tmp_path / "cluster", 1, 1, workload.GROUP_SETTINGS, builds[first])
    level_2_data.configure(cluster)
    with cluster:
        options = ("-p", 1, "--config", "retention.ms=-1", "--wait", "--timeout", f"{SECONDS}s")
        cluster.flotilla("topic", "create", "orders", "payments", *options)
        records = produce_with_each_codec(cluster, first)
        assert consume(cluster) == records
        payment = workload.idempotent_batch(workload.new_producer_id(cluster), 0)
        assert workload.produce(cluster, "payments", payment)["error_code"] == 0
        workload.ask_ok(cluster, "FindCoordinator", 3, key=GROUP)
        workload.commit(cluster, {"group": GROUP, "member_id": "", "epoch": -1}, "orders", [42])
        unfinished = level_2_data.write(cluster)
        observed = level_2_data.observe(cluster)
        journaled = level_2_data.crash_with_a_record_in_the_journal(cluster, attempts=10)

        switch_to(cluster, builds[second])
        assert consume(cluster) == records
        assert committed_offset(cluster) == 42
        repeated = workload.produce(cluster, "payments", payment)
        assert (repeated["error_code"], repeated["base_offset"]) == (0, 0)
        assert level_2_data.observe(cluster) == observed
        level_2_data.assert_usable(cluster, journaled)
        level_2_data.resume(cluster, unfinished)
        records += produce_with_each_codec(cluster, second)

        # This time the broker's directory comes from a clean shutdown.
        switch_to(cluster, builds[first])
        assert consume(cluster) == records
        assert committed_offset(cluster) == 42
