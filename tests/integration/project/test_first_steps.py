"""What a newcomer runs first: examples/quickstart, the README, the introductory pages and the sample configuration."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from cluster import ROOT, build_bin, free_ports, local_cluster
from manual.doc_pages import code_blocks
from servers.buckets import NO_SEAWEEDFS, find_weed
from web.console_client import sign_in_link

pytestmark = pytest.mark.timeout(1800)  # examples/quickstart builds the release preset if no other test has.

UNSHARE = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
LOOPBACK_UP = """import fcntl, socket, struct
fcntl.ioctl(socket.socket(), 0x8914, struct.pack("16sh14x", b"lo", 1))"""


def run(*words, status=0):
    done = subprocess.run(list(map(str, words)), cwd=ROOT, text=True, stdout=subprocess.PIPE, check=False)
    assert done.returncode == status, done.stdout
    return done.stdout


@pytest.fixture
def run_isolated(tmp_path):
    """Runs lines of shell in the project's root, with processes, ports, a home and a ./flotilla-data of their own."""
    for unshare in (UNSHARE, [*UNSHARE, "--map-root-user"]):
        if subprocess.run([*unshare, "python3", "-c", LOOPBACK_UP], capture_output=True, check=False).returncode == 0:
            break
    else:
        pytest.skip("this machine does not allow new namespaces")
    for directory in (tmp_path / "data", tmp_path / "home", ROOT / "flotilla-data"):
        directory.mkdir(exist_ok=True)
    setup = [f"mount --bind '{tmp_path}/data' flotilla-data", f"python3 -c '{LOOPBACK_UP}'",
             f"export HOME='{tmp_path}/home'", "set -x"]
    return lambda *lines: run(*unshare, "bash", "-euo", "pipefail", "-c", "\n".join([*setup, *lines]))


def test_quickstart_leaves_a_cluster_running_and_can_be_repeated(tmp_path):
    where = ["--dir", tmp_path / "with space"]

    def status():
        return json.loads(run("examples/local-cluster", "status", "--json", *where))

    try:
        output = run("examples/quickstart", *where, "--port", free_ports())
        assert "10000 of 10000" in output and "6 healthy, 0 working, 0 degraded" in output
        assert sign_in_link(local_cluster.Cluster(where[1])["controller1"]) in output
        assert run("bash", "-ec", output.partition("Type this next:")[2]).count("hello ") == 5
        assert "10000 of 10000" in run("examples/quickstart", *where)
        assert "down --wipe" in run("examples/quickstart", *where, "--port", 1024, status=1)
        assert "does the rest once more" in run("examples/quickstart", "--help")
        assert [node["state"] for node in status()["nodes"]] == ["running"] * 6
        broker = status()["bootstrap"].split(",")[0]
        records = run("kcat", "-b", broker, "-t", "quickstart", "-C", "-o", "beginning", "-e", "-q")
        assert records.count("hello ") == 20000
    finally:
        run("examples/quickstart", "--down", *where)
    assert {node["state"] for node in status()["nodes"]} == {"stopped"}


def test_the_commands_of_the_readme_work(run_isolated):
    """tests/compose runs the commands for Docker. A reader leaves `flotilla dev` running in a terminal of its own."""
    blocks = [re.sub(r"^\S*flotilla dev$", r"exec 3< <(\g<0>); grep -m 1 'is ready' <&3", block, flags=re.M)
              for block in code_blocks("README.md", "sh") if not block.startswith(("tests/run", "docker"))]
    output = run_isolated(*blocks)
    for text in ("/console/#token=", "Flotilla is ready", "topic orders created: 12 partitions", "\nfirst order\n"):
        assert text in output


def test_the_commands_of_getting_started_work(run_isolated):
    output = run_isolated(*code_blocks("docs/getting-started.md", "sh"))
    for text in ("\nfirst order\n", "consumer group billing: Empty, 0 members, lag 1,",
                 "\nhttp://127.0.0.1:19411/console/#"):
        assert text in output


@pytest.mark.full
@pytest.mark.skipif(find_weed() is None, reason=NO_SEAWEEDFS)
def test_the_commands_of_trying_tiered_storage_work(run_isolated, tmp_path):
    *setup, read, restore, end = code_blocks("docs/operations/try-tiered-storage.md", "sh")
    # The page tells its reader to wait a few seconds. An empty TESTS_BUILD makes local-cluster use the PATH.
    wait = """for _ in {1..300}; do
        flotilla remote status demo -o json | jq -e '.topics[0].partitions[0].local_start_offset > 0' &&
            flotilla cluster restore --dry-run -o json |
            jq -e '.topics[0].offsets == 100000 and (.lacks_offsets | not)' && break
        sleep 1
    done"""
    output = run_isolated(f"export PATH={build_bin()}:{Path(find_weed()).parent}:$PATH TESTS_BUILD={tmp_path}",
                          *setup, wait, read, restore, end)
    for pattern in (r"\nrecord 0+1\n", "The cluster is restored", r"\n100000\n", r"\ndemo +0 +500 +100000 "):
        assert re.search(pattern, output), output


def test_the_sample_configuration_runs_and_a_data_directory_has_one_process(run_isolated):
    output = run_isolated(
        f"PATH={build_bin()}:$PATH FLOTILLA_CONTROLLERS=127.0.0.1:9191",
        "for i in 1 2 3; do",
        "    flotilla-controller --config configs/controller$i.yaml & flotilla-broker --config configs/broker$i.yaml &",
        "done",
        "export FLOTILLA_CONTROLLERS; flotilla cluster status --wait",
        "flotilla topic create here --partitions 3 --wait",
        "seq 10 | flotilla produce here; flotilla consume here | sort -n | tail -n 1",
        "unset FLOTILLA_CONTROLLERS; flotilla-broker --config configs/broker1.yaml 2>&1 || echo it ended with $?",
        "flotilla-broker --set data=/dev/null/x 2>&1 || true")
    for text in ("\n10\n", "broker1: another process uses this data directory\nit ended with 1\n",
                 "/dev/null/x: cannot create the data directory"):
        assert text in output


@pytest.mark.parametrize("selection", ["", "export FLOTILLA_BOOTSTRAP=127.0.0.1:1"])
def test_the_commands_that_flotilla_dev_prints_reach_no_other_cluster(run_isolated, selection):
    output = run_isolated(
        "export PATH=$PWD/build/release/bin:$PATH XDG_CONFIG_HOME=$HOME",
        "flotilla profile create other --use --controllers 127.0.0.1:1", selection,
        "exec 3< <(flotilla dev)",
        "sed -n '/^Try this/,/flotilla consume/{/^  /p};/flotilla consume/q' <&3 > $HOME/commands",
        "echo bootstrap.servers=127.0.0.1:1 > $HOME/other.properties",
        "FLOTILLA_PROFILE=other FLOTILLA_COMMAND_CONFIG=$HOME/other.properties bash -e $HOME/commands")
    assert output.endswith("\nhello\n")
