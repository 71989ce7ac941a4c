"""The everyday commands of the CLI on real processes: docs/operations/cli.md and logs-and-bundles.md."""

import json
import os
import signal
import socket
import subprocess
import tarfile
import time

import pytest
from cluster import TestCluster, build_bin, eventually, let_http_cache_expire
from manual.doc_pages import code_blocks
from servers.secure_cluster import SecureCluster
from terminal import Terminal


class Shell:
    """A user's shell with its own home directory, which knows only what `variables` says."""

    def __init__(self, home, **variables):
        inherited = {
            k: v
            for k, v in os.environ.items()
            if not k.startswith(("FLOTILLA_", "XDG_"))
        }
        self.home = home
        self.environment = {
            **inherited,
            "HOME": str(home),
            "PATH": f"{build_bin()}:{inherited['PATH']}",
            **variables,
        }

    def start(self, script, **more):
        pipes = {
            "stdin": subprocess.DEVNULL,
            "stdout": subprocess.PIPE,
            "stderr": subprocess.PIPE,
            **more,
        }
        command = ["bash", "-euo", "pipefail", "-c", script]
        return subprocess.Popen(
            command, cwd=self.home, env=self.environment, text=True, **pipes
        )

    def __call__(self, script, status=0):
        process = self.start(script)
        output, self.errors = process.communicate(timeout=300)
        assert process.returncode == status, self.errors
        return output

    def json(self, script):
        return json.loads(self(f"{script} -o json"))

    def undo(self):
        commands = [
            line for line in self.errors.splitlines() if line.startswith("  flotilla ")
        ]
        assert commands
        self("\n".join(commands))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1", "brokers:log_format=json"]
    with TestCluster(
        tmp_path_factory.mktemp("cli") / "cluster", 1, 1, settings=settings
    ) as started:
        yield started


@pytest.fixture
def sh(cluster, tmp_path):
    return Shell(tmp_path, FLOTILLA_BOOTSTRAP=cluster.bootstrap)


def test_cli_page_works_with_only_a_brokers_address(cluster, tmp_path):
    sh = Shell(tmp_path)
    cluster.flotilla("topic", "create", "orders")
    blocks = [
        block.replace("10.0.1.1:9092", cluster.bootstrap)
        for block in code_blocks("docs/operations/cli.md", "sh")
    ]
    profile, config, usage, records, copy, _ = map(sh, blocks)
    assert "orders" in profile
    assert ["log.retention.ms", "259200000", "cluster"] in [
        line.split()[:3] for line in config.splitlines()
    ]
    assert "orders" in usage
    assert "User:ANONYMOUS" in usage
    assert "0:0 u17 signed in [source=cli]\nsigned in\n" in records
    assert "copy-a signed in\n" in copy
    assert sh("flotilla consume orders") == ""
    assert [
        t["topic"] for t in sh.json("flotilla topic list --regex 'orders|copy.*'")
    ] == ["orders"]


def test_controller_commands_and_habits_start_from_a_broker(cluster, sh):
    assert sh.json("flotilla controller discover")[0]["node_id"] == 1
    sh("flotilla cluster throttle off")
    sh(
        f"flotilla topic create --topic habit --replication-factor 1 -c {cluster.bootstrap}"
    )
    sh("seq 3 | flotilla topic produce habit")
    assert (
        sh("flotilla topic consume --topic habit --from-beginning --max-messages 2")
        == "1\n2\n"
    )
    assert sh("flotilla version") == sh("flotilla --version")
    sh("flotilla cluster health --wait --timeout 2m")
    sh("flotilla topic create misplaced 12", status=2)


def test_group_resumes_shows_its_lag_and_is_restored_by_the_printed_commands(sh):
    group = '"it\'s mine"'

    def lag():
        return {g["group"]: g["lag"] for g in sh.json("flotilla group list")}[
            "it's mine"
        ]

    sh("flotilla topic create lagging -p 2; seq 5 | flotilla produce lagging -p 1")
    assert sh(f"flotilla consume lagging -g {group} -n 2") == "1\n2\n"
    assert lag() == 3
    for destructive in (f"reset {group} lagging --to end", f"delete {group}"):
        sh(f"flotilla group {destructive}")
        sh.undo()
    assert sh(f"flotilla consume lagging -g {group}") == "3\n4\n5\n"


def test_terminated_consumer_leaves_its_group(sh):
    sh("flotilla topic create followed; echo one | flotilla produce followed")
    with sh.start("exec flotilla consume followed -g follower --follow") as consumer:
        first = consumer.stdout.readline()
        consumer.terminate()
        assert (first, consumer.wait(120)) == ("one\n", -signal.SIGTERM)
    described = sh.json("flotilla group describe follower")
    assert (described["members"], described["lag"]) == ([], 0)


def declined(sh, command):
    """Runs the command on a terminal, answers no, and returns what it showed."""
    with Terminal() as terminal:
        terminal.type("n\n")
        with sh.start(command, stdin=terminal.device, stderr=terminal.device) as process:
            assert process.wait(120) == 1
        return terminal.screen()


def test_topic_delete_asks_on_a_terminal_and_prints_the_definition(sh):
    sh("flotilla topic create doomed -p 2 --config retention.ms=1h")
    assert "Delete topic doomed" in declined(sh, "flotilla topic delete doomed")
    sh("flotilla topic delete doomed --wait")
    assert (
        "create --partitions 2 --replication 1 --config retention.ms=3600000 doomed"
        in sh.errors
    )


def test_quota_delete_asks_on_a_terminal(sh):
    sh("flotilla quota set --client-id kept producer_byte_rate=1MiB")
    assert "Delete these quotas" in declined(sh, "flotilla quota delete --client-id kept")
    assert "producer_byte_rate" in sh("flotilla quota delete --client-id kept")


def test_trim_keeps_the_later_records_and_can_be_repeated(sh):
    sh("flotilla topic create trimmed; seq 5 | flotilla produce trimmed")
    sh("flotilla topic trim trimmed", status=2)
    sh("flotilla topic trim trimmed --to 9", status=1)
    sh(
        "flotilla topic trim trimmed --to end --dry-run; flotilla topic trim trimmed --to 3"
    )
    assert sh.json("flotilla topic trim trimmed --to 1")[0]["start"] == 3
    assert sh("flotilla consume trimmed") == "4\n5\n"


def test_json_input_keeps_every_part_of_a_record_and_stops_at_an_invalid_line(sh):
    now_ms = int(time.time()) * 1000
    records = [
        {
            "timestamp_ms": now_ms,
            "key": "k",
            "value": None,
            "headers": [{"key": "h", "value": None}],
        },
        {
            "timestamp_ms": now_ms + 1,
            "key_base64": "/wA=",
            "value": "a\0\n",
            "headers": [],
        },
    ]
    lines = "".join(
        json.dumps(record) + "\r\n" for record in [*records, {"valeu": "x"}]
    )
    (sh.home / "in").write_bytes(lines.encode("utf-8-sig"))
    sh(
        "flotilla topic create exact; flotilla produce exact --input json < in",
        status=1,
    )
    assert 'line 3: unknown key "valeu"' in sh.errors
    read = [
        json.loads(line)
        for line in sh("flotilla consume exact --format json").splitlines()
    ]
    assert read == [
        {"topic": "exact", "partition": 0, "offset": i, **r}
        for i, r in enumerate(records)
    ]
    sh("echo 7,v | flotilla produce exact --format '%p,%v'", status=1)
    sh("flotilla consume exact --format '%x'", status=2)


def test_current_profile_is_not_used_with_another_address(sh):
    sh(
        "touch pw; flotilla profile create other -b 127.0.0.1:1 --user ana --password-file pw"
    )
    sh("flotilla topic list")
    sh("flotilla topic list --profile missing", status=2)
    sh("flotilla profile set other --password-file hunter2", status=2)
    assert (
        "hunter2"
        not in sh.errors + (sh.home / ".config/flotilla/profiles.json").read_text()
    )


def test_logs_page_changes_the_level_of_a_json_log_and_collects_a_bundle(cluster, sh):
    _, listing = map(sh, code_blocks("docs/operations/logs-and-bundles.md", "sh"))
    assert "broker-1/recent.log" in listing
    assert "controller-1/config.yaml" in listing
    sh("flotilla cluster log-level error --broker 1")
    cluster["broker1"].signal(signal.SIGHUP)
    eventually(
        "the configured level",
        lambda: sh.json("flotilla cluster log-level --broker 1")[0]["level"] == "info",
    )
    lines = [
        json.loads(line)
        for line in cluster["broker1"].log.read_text().split("\n")[:-1]
        if line.startswith("{")
    ]
    changes = [
        line["fields"]["to"]
        for line in lines
        if line["message"].startswith("log level changed")
    ]
    assert changes == ["debug", "info", "error", "info"]


def test_bundle_contains_no_planted_secret(tmp_path):
    for name in ("password", "wrong", "token"):
        (tmp_path / name).write_text(f"planted-{name}-0123456789abcdef\n")
        (tmp_path / name).chmod(0o600)
    settings = [
        f"brokers:http_token_file={tmp_path / 'token'}",
        "brokers:log_level=debug",
        "controllers:log_level=debug",
        "brokers:oauth.issuer=https://ana:planted-userinfo@idp.invalid/a?token=planted-query",
    ]
    with SecureCluster(tmp_path / "cluster", settings=settings) as cluster:
        cluster.flotilla(
            "user", "create", "ana", stdin=(tmp_path / "password").read_text()
        )
        login = [
            "--ca",
            cluster.ca,
            "-b",
            cluster.bootstrap,
            "--user",
            "ana",
            "--password-file",
        ]
        assert cluster.run("group", "list", *login, tmp_path / "wrong").returncode == 1
        cluster.run("group", "list", *login, tmp_path / "password")
        cluster.flotilla("topic", "create", "private")
        cluster.flotilla("produce", "private", stdin="planted-record\n")
        cluster.flotilla(
            "debug", "bundle", tmp_path / "bundle.tar.gz", "--timeout", "1m"
        )
        keys = [
            path.read_bytes().splitlines()[1]
            for path in cluster.certs.rglob("*key*")
            if path.is_file()
        ]
    with tarfile.open(tmp_path / "bundle.tar.gz") as bundle:
        files = {
            member.name.split("/", 1)[1]: bundle.extractfile(member).read()
            for member in bundle
        }
    assert b"https://idp.invalid/a" in files["broker-1/config.yaml"]
    assert files["controller-1/recent.log"]
    assert b"requests_total" in files["broker-1/metrics.txt"]
    assert keys
    assert [
        name
        for name, content in files.items()
        if any(secret in content for secret in [b"planted-", *keys])
    ] == []
    assert (tmp_path / "bundle.tar.gz").stat().st_mode & 0o077 == 0


def beside_a_local_cluster(sh: Shell, script: str) -> str:
    """Runs the script in a network namespace, where a cluster with the topic orders has the default ports."""
    if subprocess.run(["unshare", "--net", "true"], check=False).returncode != 0:
        pytest.skip("a network namespace needs root")
    return sh(f"""unshare --net bash -ec '
        ip link set lo up
        unset FLOTILLA_BOOTSTRAP
        trap "kill \\$(jobs -p); wait" EXIT
        flotilla-controller --set data="$HOME/controller" 2> controller.log &
        flotilla-broker --set data="$HOME/broker" 2> broker.log &
        broker=$!
        flotilla topic list --bootstrap 127.0.0.1:9092 --timeout 2m > /dev/null
        timeout 120 sh -c "until flotilla topic create orders --wait; do sleep 0.1; done" > /dev/null
        {script}'""")


def test_a_command_for_another_cluster_never_reaches_the_local_one(sh):
    output = beside_a_local_cluster(sh, """
        delete() { flotilla topic delete orders --timeout 500ms "$@" || echo "status $?"; }
        FLOTILLA_BOOTSTRAP=127.0.0.1:29092 delete
        delete --command-config ""
        flotilla profile create down --bootstrap 127.0.0.1:29092 --use > /dev/null
        FLOTILLA_COMMAND_CONFIG= delete
        FLOTILLA_PROFILE= delete
        delete --profile ""
        ln -sf unmounted .config/flotilla/profiles.json
        delete
        flotilla topic list --controllers 127.0.0.1:9190""")
    assert output.startswith("status 3\nstatus 2\nstatus 3\nstatus 2\nstatus 2\nstatus 2\n")
    assert " active " in output


def test_variables_that_name_two_clusters_are_refused(cluster, start_cluster, sh):
    other = start_cluster()
    for each in (cluster, other):
        each.flotilla("topic", "create", "twin", "--wait")
    for command in ("topic delete twin", "topic trim twin --to end", "produce twin"):
        sh(f"FLOTILLA_CONTROLLERS={other.controller_addresses} flotilla {command}", status=2)
        assert "but FLOTILLA_BOOTSTRAP names cluster" in sh.errors
    sh(f"FLOTILLA_CONTROLLERS={cluster.controller_addresses} flotilla topic delete twin")


def test_leftover_controllers_change_nothing_while_the_named_brokers_are_down(cluster, sh):
    cluster.flotilla("topic", "create", "spared", "--wait")
    with socket.socket() as down:
        down.bind(("127.0.0.1", 0))
        flotilla = (f"FLOTILLA_CONTROLLERS={cluster.controller_addresses} "
                    f"FLOTILLA_BOOTSTRAP=127.0.0.1:{down.getsockname()[1]} flotilla")
        sh(f"{flotilla} topic delete spared", status=2)
        assert "may belong to another cluster" in sh.errors
        assert " active " in sh(f"{flotilla} topic list spared")
        sh(f"{flotilla} topic delete spared --controllers {cluster.controller_addresses}")


def test_leftover_brokers_lose_nothing_while_the_named_controllers_are_down(cluster, sh):
    sh("flotilla topic create untouched --wait")
    with socket.socket() as down:
        down.bind(("127.0.0.1", 0))
        flotilla = f"FLOTILLA_CONTROLLERS=127.0.0.1:{down.getsockname()[1]} flotilla"
        for words, status in (("produce untouched <<< x", 0), ("topic trim untouched --to 1 --yes", 2)):
            sh(f"{flotilla} {words}", status=status)
            assert "do not name them as theirs" in sh.errors
    assert sh("flotilla consume untouched") == "x\n"


@pytest.mark.full
def test_brokers_are_used_while_their_own_controllers_are_down(start_cluster, tmp_path):
    own = start_cluster()
    sh = Shell(tmp_path, FLOTILLA_BOOTSTRAP=own.bootstrap, FLOTILLA_CONTROLLERS=own.controller_addresses)
    sh("flotilla topic create orders --wait; flotilla produce orders <<< x")
    own["controller1"].kill()
    assert sh("flotilla consume orders") == "x\n"


def test_completion_survives_variables_that_may_name_two_clusters(cluster, sh):
    with socket.socket() as down:
        down.bind(("127.0.0.1", 0))
        sh(f"FLOTILLA_CONTROLLERS={cluster.controller_addresses} FLOTILLA_BOOTSTRAP=127.0.0.1:{down.getsockname()[1]} "
           "flotilla complete -- topic describe ''")


def test_an_empty_profile_name_does_not_select_the_cluster_in_the_environment(cluster, sh):
    sh("flotilla topic create unnamed --wait")
    sh("flotilla topic delete unnamed --profile ''", status=2)
    assert "--profile is empty" in sh.errors
    sh(f"flotilla topic delete unnamed --profile '' --bootstrap {cluster.bootstrap}")


def test_topic_list_shows_the_size_of_each_topic(sh):
    sh("flotilla topic create sized --partitions 2; flotilla topic create unsized")
    sh("for p in 0 1; do printf %0100000d 0 | flotilla produce sized --partition $p; done")

    def sizes() -> dict[str, int]:
        return {row["topic"]: row["size_bytes"] // 100_000 for row in sh.json("flotilla topic list sized unsized")}

    eventually("the broker reports the sizes", lambda: sizes() == {"sized": 2, "unsized": 0}, 120)
    heading, row = sh("flotilla topic list sized").splitlines()
    assert (heading.split()[-1], row.split()[-1]) == ("SIZE", "KiB")


@pytest.mark.full
def test_produce_waits_for_a_promotion(cluster, start_cluster, tmp_path):
    def refused_writes() -> float:
        return target.metrics("broker1").get('request_errors_total{api="Produce",code="19"}', 0)

    target = start_cluster(settings=["brokers:offsets.topic.num.partitions=1"])
    sh = Shell(tmp_path, FLOTILLA_BOOTSTRAP=target.bootstrap)
    cluster.flotilla("topic", "create", "moving", "--wait")
    sh(f"flotilla mirror create move {cluster.bootstrap} --topic moving --wait --timeout 2m")
    sh("flotilla mirror promote move --hold --yes")
    eventually("the broker learns of the hold", lambda: sh.start("echo early | flotilla produce moving -t 1s").wait()
               and refused_writes() > 0, 120)
    let_http_cache_expire()  # The baseline must include every retry of the early producer.
    before = refused_writes()
    producer = sh.start("echo order | flotilla produce moving --timeout 2m")
    eventually("the write is refused", lambda: refused_writes() > before, 120)
    sh("flotilla mirror promote move --yes --leave-source-writable")
    output, errors = producer.communicate(timeout=180)
    assert output.startswith("1 record written"), errors


def test_user_delete_asks_on_a_terminal(sh):
    sh("echo 'a long password' | flotilla user create kept")
    assert "Delete user kept" in declined(sh, "flotilla user delete kept")
    sh("flotilla user delete kept")
