"""The programs take input as people type it, and the CLI prints other people's text as text."""

import json
import subprocess
from pathlib import Path

import pytest
from cluster import build_bin, eventually
from wire import Connection

NAMES = [
    "grüße".encode(), "日本語".encode(), b"two\nlines", b"\x1b[2Jclear", "c1\u009b".encode(), b"nul\0a", b"nul\0b",
    b"bad\xff", b"bad\xfe", rb"bad\xff", rb"$'bad\xff'", b"x" * 100 + b"\xff1", b"x" * 100 + b"\xff2",
]


def flotilla(cluster, *words, stdin=b""):
    """Runs the CLI with bytes in and out, in the C locale."""
    return subprocess.run([cluster.binary("flotilla"), *words], input=stdin, capture_output=True, timeout=60,
                          env={"FLOTILLA_CONTROLLERS": cluster.controller_addresses}, check=False)


def output(cluster, *words, **more):
    done = flotilla(cluster, *words, **more)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode()


def is_plain_text(text):
    return all(c == "\n" or c.isprintable() for c in text)


def records(cluster, topic, *words):
    lines = output(cluster, "consume", topic, "-o", "json", *words).splitlines()
    return [(r["key"], r["value"]) for r in map(json.loads, lines)]


@pytest.fixture
def topic(shared_cluster, request):
    name = request.node.originalname
    shared_cluster.flotilla("topic", "create", name)
    return name


def test_group_commands_show_every_name_safely_and_distinctly(shared_cluster, topic):
    shared_cluster.flotilla("group", "reset", "plain", topic)
    with Connection(shared_cluster.bootstrap) as connection:
        def commit(name):
            response = connection.ask("OffsetCommit", 8, group_id=name,
                                      topics=[{"name": topic, "partitions": [{"partition_index": 0}]}])
            return response["topics"][0]["partitions"][0]["error_code"] == 0

        for name in NAMES:
            eventually(f"a commit for {name}", lambda name=name: commit(name))

    listed = {row["group"] for row in json.loads(output(shared_cluster, "group", "list", "-o", "json"))}
    assert len(listed) == len(NAMES) + 1
    assert {"grüße", "two\nlines", "nul\0a", r"bad\xff", r"$'bad\xff'"} <= listed
    table = output(shared_cluster, "group", "list")
    assert is_plain_text(table)
    assert len(set(table.splitlines())) == 1 + len(listed)
    assert "grüße" in table

    for name in (b"two\nlines", b"bad\xff"):
        assert json.loads(output(shared_cluster, "group", "describe", name, "-o", "json"))["group"] in listed
        assert "Empty" in output(shared_cluster, "group", "describe", name).splitlines()[0]
    assert output(shared_cluster, "group", "delete", b"two\nlines").count("\n") == 1
    assert json.loads(output(shared_cluster, "group", "delete", b"bad\xff", "-o", "json"))["group"] == r"$'bad\xff'"


@pytest.mark.parametrize("words", [["group", "describe"], ["topic", "describe"], ["topic", "create"], []])
def test_an_error_that_repeats_an_argument_is_one_line_of_text(shared_cluster, words):
    done = flotilla(shared_cluster, *words, b"a\x1b[2J\n\xff")
    assert done.returncode > 0
    assert is_plain_text(done.stderr.decode())
    assert done.stderr.count(b"\n") == 1


def test_produce_strips_line_endings_and_byte_order_marks_unless_raw(shared_cluster, topic):
    text = "\ufeffa:1\r\nb:2\r\n".encode()
    output(shared_cluster, "produce", topic, "--key", ":", stdin=text)
    output(shared_cluster, "produce", topic, "--key", ":", "--raw", stdin=text)
    assert records(shared_cluster, topic) == [("a", "1"), ("b", "2"), ("\ufeffa", "1\r"), ("b", "2\r")]


def test_produce_converts_marked_utf16_and_rejects_unmarked_before_it_writes(shared_cluster, topic):
    done = flotilla(shared_cluster, "produce", topic, stdin="a\nb\n".encode("utf-16-le"))
    assert done.returncode == 1
    assert b"UTF-16 without a byte order mark" in done.stderr
    # U+010A contains the byte of a line feed. The long line puts a surrogate pair across every read.
    lines = ["\u010a", "x" + "😀" * 40000, "end"]
    for encoding in ("utf-16-le", "utf-16-be", "utf-32-le"):
        output(shared_cluster, "produce", topic, stdin=("\ufeff" + "\r\n".join(lines)).encode(encoding))
    assert records(shared_cluster, topic) == [(None, line) for line in lines * 3]


def test_produce_skips_a_blank_line_that_cannot_have_the_format(shared_cluster, topic):
    output(shared_cluster, "produce", topic, "--format", "%k,%v", stdin=b"a,1\n \r\nb,2\n\n")
    output(shared_cluster, "produce", topic, "--format", "%v", stdin=b"\n")
    assert records(shared_cluster, topic) == [("a", "1"), ("b", "2"), (None, "")]


def test_the_key_separator_takes_escapes_and_a_line_without_it_causes_a_warning(shared_cluster, topic):
    done = flotilla(shared_cluster, "produce", topic, "--key", r"\t", stdin=b"a\t1\nb 2\n")
    assert done.returncode == 0
    assert b"warning: line 2" in done.stderr
    assert records(shared_cluster, topic) == [("a", "1"), (None, "b 2")]
    assert output(shared_cluster, "consume", topic, "--key", r"\t") == "a\t1\n\tb 2\n"


def test_positions_can_be_dates_and_times_ago_but_not_seconds(shared_cluster, topic):
    output(shared_cluster, "produce", topic, stdin=b"a\n")
    for where, offset in [("earliest", 0), ("latest", 1), ("-1h", 0), ("2020-01-01", 0), ("2999-01-01T00:00Z", 1)]:
        assert shared_cluster.ask("group", "reset", "g", topic, "--dry-run", "--to", where)[0]["offset"] == offset
        assert len(records(shared_cluster, topic, "--from", where)) == 1 - offset
    done = flotilla(shared_cluster, "group", "reset", "g", topic, "--to", "@1767225600")
    assert done.returncode == 2
    assert b"looks like seconds" in done.stderr


def test_address_lists_may_have_spaces_and_listener_names(shared_cluster, topic):
    broker, controller = shared_cluster.bootstrap, shared_cluster.controller_addresses
    output(shared_cluster, "consume", topic, "--bootstrap", f"PLAINTEXT://{broker}, {broker}")
    output(shared_cluster, "topic", "list", "--controllers", f"{controller}, {controller}", "--timeout", "1 min")


@pytest.mark.parametrize("node", ["broker", "controller"])
def test_the_images_node_does_not_start_with_kafkas_data_directory(node, tmp_path):
    lines = (Path(__file__).parents[3] / f"configs/container-{node}.yaml").read_text().splitlines()
    (tmp_path / "node.yaml").write_text(next(line for line in lines if line.startswith("data:")))
    done = subprocess.run([build_bin() / f"flotilla-{node}", "--check-config", "--config", tmp_path / "node.yaml"],
                          env={"KAFKA_LOG_DIRS": "/var/lib/kafka/data"}, text=True, capture_output=True, check=False,
                          timeout=60)
    assert done.returncode != 0 and "would keep its data in /var/lib/flotilla" in done.stderr, done.stderr


def test_a_server_warns_about_ignored_variables_and_keeps_a_literal_data_directory(tmp_path):
    def print_config():
        return subprocess.run([build_bin() / "flotilla-broker", "--set", "data=~/d", "--print-config"], cwd=tmp_path,
                              env={"HOME": "/home/a", "KAFKA_LOG_DIRS": "/x", "FLOTILLA_TYPO": "1"}, text=True,
                              capture_output=True, check=True, timeout=60)

    done = print_config()
    assert "data: /home/a/d " in done.stdout
    assert "KAFKA_LOG_DIRS" in done.stderr
    assert "FLOTILLA_TYPO" in done.stderr
    (tmp_path / "~/d").mkdir(parents=True)
    assert 'data: "~/d" ' in print_config().stdout
