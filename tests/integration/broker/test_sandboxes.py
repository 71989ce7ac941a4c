"""A broker in a sandbox that lacks the system calls with which it only saves time."""

import errno
import os
import platform
import subprocess
import sys

import pytest
from cluster import TestCluster, build_bin
from wire import Connection, recent_batch

NUMBERS = {"x86_64": {"sync_file_range": 277, "syncfs": 306, "fadvise64": 221, "preadv2": 327, "ioprio_set": 251},
           "aarch64": {"sync_file_range": 84, "syncfs": 267, "fadvise64": 223, "preadv2": 286, "ioprio_set": 30}}
CALLS = NUMBERS.get(platform.machine(), {})
WAIT_BEFORE, PARTITIONS, ROUNDS = 1, 8, 20
# Installs a seccomp filter, given as BPF instructions, and executes a program.
SANDBOX = """#!{python}
import ctypes, os, struct, sys
steps = {steps}
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
prctl, word = ctypes.CDLL(None).prctl, ctypes.c_ulong
assert prctl(38, word(1), word(0), word(0), word(0)) == 0
assert prctl(22, word(2), struct.pack("HP", len(steps), ctypes.addressof(code))) == 0
os.execv({program!r}, [{program!r}, *sys.argv[1:]])
"""
LOAD, JUMP_IF_EQUAL, RETURN, ALLOW, FAIL = 0x20, 0x15, 0x06, 0x7FFF0000, 0x50000
NUMBER_AT, FOURTH_ARGUMENT_AT = 0, 40

pytestmark = pytest.mark.skipif(not CALLS, reason="the numbers of this architecture's system calls are not listed")


def as_gvisor():
    return [(LOAD, 0, 0, NUMBER_AT), (JUMP_IF_EQUAL, 0, 3, CALLS["sync_file_range"]), (LOAD, 0, 0, FOURTH_ARGUMENT_AT),
            (JUMP_IF_EQUAL, 0, 1, WAIT_BEFORE), (RETURN, 0, 0, FAIL | errno.ENOSYS), (RETURN, 0, 0, ALLOW)]


def without_any():
    refusals = [step for number in CALLS.values()
                for step in ((JUMP_IF_EQUAL, 0, 1, number), (RETURN, 0, 0, FAIL | errno.EPERM))]
    return [(LOAD, 0, 0, NUMBER_AT), *refusals, (RETURN, 0, 0, ALLOW)]


@pytest.mark.parametrize(("steps", "sync"), [(as_gvisor, "file"), (without_any, "file"), (without_any, "auto")])
def test_broker_stores_records_and_restarts(tmp_path, steps, sync):
    programs = tmp_path / "bin"
    subprocess.run(["cp", "-rs", build_bin(), programs], check=True)
    wrapper = programs / "flotilla-broker"
    program = os.readlink(wrapper)
    wrapper.unlink()
    wrapper.write_text(SANDBOX.format(python=sys.executable, steps=steps(), program=program))
    wrapper.chmod(0o755)
    settings = ["brokers:journal_size=0", f"brokers:sync={sync}"]
    with TestCluster(tmp_path / "cluster", 1, 1, settings, binaries=programs) as cluster:
        cluster.flotilla("topic", "create", "events", "--partitions", PARTITIONS, "--wait")
        batches = [{"index": index, "records": recent_batch([b"x" * 20_000])} for index in range(PARTITIONS)]
        with Connection(cluster["broker1"].address("kafka"), 120) as connection:
            for _ in range(ROUNDS):
                response = connection.ask("Produce", 7, acks=-1, timeout_ms=100_000,
                                          topics=[{"name": "events", "partitions": batches}])
                assert {row["error_code"] for row in response["topics"][0]["partitions"]} == {0}
        cluster["broker1"].stop()
        cluster["broker1"].start()
        cluster.wait_settled()
        assert len(cluster.flotilla("consume", "events").split()) == PARTITIONS * ROUNDS
