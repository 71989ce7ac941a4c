"""flotilla dev --init and --ready-file."""

import json
import os
import shlex
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest
from cluster import ROOT, build_bin, eventually
from servers.dev_cluster import dev_process, read_addresses, run_against

FLOTILLA = [build_bin() / "flotilla"]
EXAMPLES = ROOT / "examples/testing"


def queue_urls(addresses):
    request = urllib.request.Request(addresses["http_api"], b"{}", {"Content-Type": "application/x-amz-json-1.0",
                                                                    "X-Amz-Target": "AmazonSQS.ListQueues"})
    return json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request))["QueueUrls"]


def test_the_example_script_creates_a_topic_and_a_queue_in_this_cluster(tmp_path):
    elsewhere = {**os.environ, "FLOTILLA_PROFILE": "production", "AWS_ENDPOINT_URL_SQS": "invalid"}
    with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path, "--init", shlex.quote(str(EXAMPLES / "init.sh")),
                     env=elsewhere) as dev:
        addresses = read_addresses(dev)
        assert queue_urls(addresses) == [addresses["http_api"] + "/000000000000/thumbnails"]
        assert "orders" in run_against(FLOTILLA, addresses, "topic", "list")


def test_the_example_fixture_works(tmp_path):
    environment = {**os.environ, "PATH": f"{build_bin()}:{os.environ['PATH']}"}
    subprocess.run([sys.executable, "-B", "-m", "pytest", "-p", "no:cacheprovider", "--basetemp", tmp_path / "inner",
                    EXAMPLES / "test_with_process.py"], env=environment, check=True)


def test_the_cluster_is_ready_only_after_the_command(tmp_path):
    ready = tmp_path / "ready"
    ready.touch()
    with dev_process(FLOTILLA, "--port", 0, "--dir", "data", "--ready-file", ready,
                     "--init", "flotilla topic create orders; test ! -e ready", cwd=tmp_path) as dev:
        read_addresses(dev)
        assert ready.exists()
    assert not ready.exists()


@pytest.mark.parametrize(("failure", "message"), [
    ("(exit 7)", "exited with status 7"),
    ("kill -9 $$", "was ended by signal 9"),
])
def test_a_failed_command_fails_the_start_and_runs_again_until_it_has_succeeded(tmp_path, failure, message):
    words = ["--port", "0", "--dir", "data", "--ready-file", "ready", "--init"]
    done = subprocess.run([*FLOTILLA, "dev", *words, f"echo first >> runs; {failure}; echo later >> runs"],
                          cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert f"the command of --init {message}" in done.stderr
    assert not (tmp_path / "ready").exists()

    for run, is_skipped in (("second", False), ("second", True), ("changed", False)):
        with dev_process(FLOTILLA, *words, f"echo {run} >> runs", cwd=tmp_path, stderr=subprocess.PIPE) as dev:
            read_addresses(dev)
            dev.terminate()
            assert ("--init is skipped" in dev.stderr.read()) == is_skipped
    assert (tmp_path / "runs").read_text() == "first\nsecond\nchanged\n"


def test_a_signal_stops_the_command_and_its_children(tmp_path):
    with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path, "--init", "sleep 3600 & echo child $!; wait",
                     stderr=subprocess.PIPE) as dev:
        child = next(line.split()[1] for line in dev.stderr if line.startswith("child "))
        assert any("waiting for the command of --init" in line for line in dev.stderr)
        dev.terminate()
        assert dev.stdout.read() == ""
        assert dev.wait(120) == 0
    eventually("the child exits", lambda: not Path(f"/proc/{child}/cwd").exists(), 120)
    assert not (tmp_path / "initialized").exists()
