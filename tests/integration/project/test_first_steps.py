"""What a newcomer runs first: examples/quickstart, the README, the introductory pages and the sample configuration."""

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from cluster import ROOT, build_bin, eventually, free_ports, local_cluster
from manual.doc_pages import code_blocks
from manual.steps import Step, Steps, transcript_steps
from servers.buckets import NO_SEAWEEDFS, find_weed
from servers.sqs_clients import NO_LOOKUPS, sdk_environment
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


def on_this_build(commands):
    commands = re.sub(r"(\$PWD/)?build/release/bin", str(build_bin()), commands)
    commands = commands.replace("examples/quickstart\n", f"examples/quickstart --binaries {build_bin()}\n")
    # A reader leaves `flotilla dev` running in a terminal of its own.
    return re.sub(r"^\S*flotilla dev$", r"exec 3< <(\g<0>); grep -m 1 'is ready' <&3", commands, flags=re.M)


def recording(steps, directory, is_exact=False):
    """Returns lines of shell that run the steps, and save the output of each under its number.

    A step that only reads is repeated until the cluster has reached the state that is shown."""
    directory.mkdir()
    lines = []
    for number, step in enumerate(steps):
        printed, expected = directory / str(number), directory / f"{number}.pattern"
        line = f"{{ {on_this_build(step.commands)}}} > {printed}"
        if re.fullmatch(r"flotilla (cluster status|\w+ describe \w+)\n", step.commands) and step.shown:
            expected.write_text(step.pattern(is_exact))
            line = f"for _ in {{1..240}}; do {line}; grep -qxzPf {expected} {printed} && break; sleep 0.5; done"
        lines.append(f"{line}; cat {printed}")
    return lines


def compare_recorded(steps, directory, **options):
    for number, step in enumerate(steps):
        step.compare((directory / str(number)).read_text(), **options)


def test_the_commands_of_the_readme_print_what_it_shows(run_isolated, tmp_path):
    steps = transcript_steps("README.md")
    run_isolated(on_this_build("examples/quickstart\n"), *recording(steps, tmp_path / "printed", is_exact=True))
    assert len(steps) > 5
    compare_recorded(steps, tmp_path / "printed", is_exact=True)
    assert not any((tmp_path / f"printed/{number}").read_text() for number, step in enumerate(steps) if not step.shown)


def test_the_outbox_example_goes_on_after_a_stored_order_was_canceled(start_cluster, tmp_path):
    cluster = start_cluster(settings=["broker:transaction.state.log.num.partitions=1"])

    def outbox(*words):
        command = [sys.executable, "-B", ROOT / "examples/queues/outbox.py", *words]
        return subprocess.run(command, env=os.environ | {"FLOTILLA_BOOTSTRAP": cluster.bootstrap}, check=True,
                              stdout=subprocess.PIPE, text=True, cwd=tmp_path, timeout=180).stdout.splitlines()

    cluster.flotilla("topic", "create", "sales", "sales.checks", "--partitions", 1, "--wait")
    cluster.flotilla("topic", "create", "sales.outbox", "--deliver-to", "sales", "--check-topic", "sales.checks",
                     "--config", "flotilla.check.after.ms=50", "--wait")
    outbox("place", "milk", "eggs", "--crash", "after-storing")
    eventually("both checks", lambda: "eggs" in cluster.flotilla("consume", "sales.checks"), 60)
    cluster.flotilla("staged", "cancel", "sales.outbox", "0-0")
    assert outbox("answer-checks", "--count", "2") == ["milk: canceled, so it is never delivered", "eggs: commit"]
    assert eventually("the delivery", lambda: cluster.flotilla("consume", "sales"), 60).split() == ["eggs"]


def readme_and_getting_started():
    """tests/compose runs their commands for Docker."""
    quickstart, *next_steps = (Step(block, "") for block in code_blocks("README.md", "sh")
                               if not block.startswith(("tests/run", "docker")))
    return [quickstart, *Steps("docs/getting-started.md").left, *next_steps]


def queue_steps():
    """The steps of all pages in docs/queues, in the order of their index."""
    folder = ROOT / "docs/queues"
    index = (folder / "README.md").read_text()
    pages = dict.fromkeys(re.findall(r"\]\(([\w-]+\.md)\)", index))
    assert {"README.md", *pages} == {page.name for page in folder.glob("*.md")}
    steps = [Step(line + "\n", "") for line in index.splitlines() if line.startswith(("flotilla ", "export "))]
    for page in pages:
        its_steps = Steps(f"docs/queues/{page}").left
        assert any(step.shown for step in its_steps), page
        steps += its_steps
    return steps


def test_the_readme_and_the_introductory_pages_work_in_their_order(run_isolated, tmp_path):
    """Getting started stops the quickstart's cluster. All later pages share the README's `flotilla dev`."""
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    (tmp_path / "worker.py").write_text(*code_blocks("docs/queues/sqs.md", "python"))
    variables = NO_LOOKUPS | {"PYTHONPATH": sdk_environment()["PYTHONPATH"], "PYTHONDONTWRITEBYTECODE": "1"}
    first_steps, steps = readme_and_getting_started(), queue_steps()
    output = run_isolated(
        *recording(first_steps, tmp_path / "first"),
        f"cd '{tmp_path}'; PATH='{Path(sys.executable).parent}':$PATH",
        *(f"export {name}={shlex.quote(value)}" for name, value in variables.items()),
        *recording(steps, tmp_path / "queues"),
        """sqs GetQueueAttributes '{"QueueUrl": "photos", "AttributeNames": ["All"]}' > photos.json""")

    for text in ("/console/#token=", "consumer group billing: Empty, 0 members, lag 1,",
                 "\nhttp://127.0.0.1:19411/console/#", "Flotilla is ready"):
        assert text in output
    assert output.count("topic orders created: 12 partitions") == output.count("\nfirst order\n") == 2
    compare_recorded(first_steps, tmp_path / "first")
    # The order of lines from different keys and retries depends on timing.
    compare_recorded(steps, tmp_path / "queues", is_exact=True, in_any_order=True)
    photos = json.loads((tmp_path / "photos.json").read_text())["Attributes"]
    assert [photos[f"ApproximateNumberOfMessages{state}"] for state in ("", "NotVisible", "Delayed")] == ["0"] * 3
    assert ":failed" in photos["RedrivePolicy"]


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
