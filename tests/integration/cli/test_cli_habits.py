"""Command lines typed from the habits of Kafka's scripts, rpk and kcat.

Each one either does what its author meant, or fails with a Flotilla command that does. The lines are written from
the options of those tools. In a line, $B is a broker and $T is a name of the case's own.
"""

import itertools
import json
import os
import shlex
import subprocess
from collections.abc import Callable
from dataclasses import dataclass

import pytest
from cluster import ACCEPTS_ACLS, TestCluster, build_bin, eventually

FIRST_MS = 1_767_225_600_000  # 2026-01-01T00:00:00Z; the records of orders are one second apart
COMMITTED = {"orders-0": 2, "orders-1": 0, "payments-0": 1}
numbers = itertools.count()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1", ACCEPTS_ACLS]
    with TestCluster(tmp_path_factory.mktemp("habits") / "cluster", 1, 1, settings=settings) as c:
        c.flotilla("topic", "create", "orders", "--partitions", 2, "--config", "retention.ms=-1")
        c.flotilla("topic", "create", "payments")
        records = [{"key": f"k{i}", "value": f"v{i}", "timestamp_ms": FIRST_MS + 1000 * i} for i in range(5)]
        c.flotilla("produce", "orders", "--partition", 0, "--input", "json", stdin="\n".join(map(json.dumps, records)))
        c.flotilla("produce", "payments", stdin="p0\np1\np2\n")
        c.flotilla("group", "reset", "billing", "orders", "--offsets", "0=2")
        yield c


class Run:
    """One case's command line, and the state of what it may have changed."""

    def __init__(self, cluster):
        self.cluster, self.name = cluster, f"case{next(numbers)}"

    def fill(self, text):
        return text.replace("$B", self.cluster.bootstrap).replace("$T", self.name)

    def __call__(self, line):
        environment = {k: v for k, v in os.environ.items() if not k.startswith("FLOTILLA_")}
        environment |= {"FLOTILLA_BOOTSTRAP": self.cluster.bootstrap, "PATH": f"{build_bin()}:{environment['PATH']}"}
        self.done = subprocess.run(["bash", "-c", self.fill(line)], input="a:1\n", text=True, capture_output=True,
                                   env=environment, timeout=120, check=False)
        return self.done

    def ask(self, line):
        return self.cluster.ask(*shlex.split(self.fill(line)))


@dataclass
class Effect:
    """What `read` returns after the line has run. `prepare` has the commands that run before it."""

    read: Callable
    expected: object
    prepare: tuple = ()


def prints(text):
    return Effect(lambda run: run.done.stdout, text)


def shows(*words, but=()):
    return Effect(lambda run: {w for w in (*words, *but) if w in " ".join(run.done.stdout.split())}, set(words))


def partitions(count, exists=False):
    def read(run):
        return sum(t["partitions"] for t in run.ask("topic list") if t["topic"] == run.name and t["state"] == "active")
    return Effect(read, count, ("topic create $T",) * exists)


def settings(expected, exists=True):
    def read(run):
        return {s["name"]: s["value"] for s in run.ask("topic config $T") if s["source"] == "topic"}
    return Effect(read, expected, ("topic create $T --config retention.ms=9000000",) * exists)


def written(key, value):
    return Effect(lambda run: run.cluster.flotilla("consume", run.name, "--format", "%k|%v"), f"{key}|{value}",
                  ("topic create $T",))


def starts_at(offset):
    return Effect(lambda run: run.ask("topic offsets $T")[0]["start"], offset, ("topic create $T", "produce $T"))


def offsets(**changed):
    """The offsets of the group $T: those of COMMITTED, with these changes. None means deleted."""
    def read(run):
        if run.name not in [g["group"] for g in run.ask("group list --no-lag")]:
            return {}
        return {f"{p['topic']}-{p['partition']}": p["committed"] for p in run.ask("group describe $T")["partitions"]}
    expected = COMMITTED | {name.replace("_", "-"): offset for name, offset in changed.items()}
    return Effect(read, {name: offset for name, offset in expected.items() if offset is not None},
                  ("group reset $T orders --offsets 0=2,1=0", "group reset $T payments --to 1"))


def acls(*expected, exists=False):
    def read(run):
        rows = run.ask("acl list $T")
        return sorted(f"{a['permission']} {a['operation']} {a['pattern_type']}".lower() for a in rows)
    return Effect(read, list(expected), ("acl add $T --operation read --topic orders",) * exists)


ALL = "v0\nv1\nv2\nv3\nv4\n"
NO_OFFSETS = offsets(orders_0=None, orders_1=None, payments_0=None)
RESET = "consumer-groups --bootstrap-server $B --reset-offsets --group $T"

WORKING = [
    ("topic create $T --validate-only", partitions(0)),
    ("topic alter-config $T --set retention.ms=1 --dry", settings({"retention.ms": "9000000"})),
    # Kafka's scripts
    ("topics --bootstrap-server $B --list", shows("orders", "payments")),
    ("kafka-topics.sh --list --exclude-internal --bootstrap-server $B", shows("orders", but=["__consumer_offsets"])),
    ("topics --bootstrap-server $B --describe --topic orders", shows("topic orders", but=["payments"])),
    ("topics --describe --under-replicated-partitions --bootstrap-server $B", prints("")),
    ("topic describe --unavailable-partitions", prints("")),
    ("topics --bootstrap-server $B --create --topic $T --partitions 3 --replication-factor 1", partitions(3)),
    ("topics --topic $T --config retention.ms=7000000 --create --if-not-exists",
     settings({"retention.ms": "7000000"}, exists=False)),
    ("topics --bootstrap-server $B --alter --partitions 2 --topic $T", partitions(2, exists=True)),
    ("topics --bootstrap-server $B --delete --topic $T", partitions(0, exists=True)),
    ("configs --bootstrap-server $B --describe --entity-type topics --entity-name orders", shows("retention.ms -1")),
    ("configs --alter --entity-type topics --entity-name $T --add-config 'retention.ms=8000000,"
     "cleanup.policy=[compact,delete]'", settings({"retention.ms": "8000000", "cleanup.policy": "compact,delete"})),
    ("configs --alter --topic $T --delete-config retention.ms", settings({})),
    ("configs --describe --entity-name billing --entity-type groups", shows("share.auto.offset.reset")),
    ("get-offsets --bootstrap-server $B --topic orders --time -2", shows("orders 0 0 5", "orders 1 0 0")),
    (f"get-offsets --topic orders --partitions 0 --time {FIRST_MS + 3000}", shows("orders 0 0 5 3")),
    ("log-dirs --bootstrap-server $B --describe --topic-list orders,payments", shows("orders", "payments")),
    ("consumer-groups --bootstrap-server $B --list", shows("billing")),
    ("consumer-groups --bootstrap-server $B --describe --group billing --members", shows("billing: Empty, 0 members")),
    ("consumer-groups --bootstrap-server $B --delete --group $T", NO_OFFSETS),
    ("consumer-groups --delete-offsets --group $T --topic orders", offsets(orders_0=None, orders_1=None)),
    ("consumer-groups --delete-offsets --topic orders:1 --group $T", offsets(orders_1=None)),
    (f"{RESET} --topic orders --to-earliest --execute", offsets(orders_0=0)),
    (f"{RESET} --all-topics --to-latest --execute", offsets(orders_0=5, payments_0=3)),
    (f"{RESET} --topic orders --topic payments --to-earliest --execute", offsets(orders_0=0, payments_0=0)),
    (f"{RESET} --topic orders:0 --to-offset 4 --execute", offsets(orders_0=4)),
    (f"{RESET} --all-topics --shift-by -1 --execute", offsets(orders_0=1, payments_0=0)),
    (f"{RESET} --topic orders --to-datetime 2026-01-01T00:00:03.000 --execute", offsets(orders_0=3)),
    (f"{RESET} --topic payments --by-duration PT1H --execute", offsets(payments_0=0)),
    (f"{RESET} --topic payments --by-duration P0DT0H30M0S --execute", offsets(payments_0=0)),
    (f"{RESET} --topic orders --to-current --execute", offsets()),
    (f"{RESET} --topic orders --to-latest --dry-run", offsets()),
    ("group reset --execute --topic orders --group $T --shift-by 2", offsets(orders_0=4)),
    ("console-producer --bootstrap-server $B --topic $T --compression-codec gzip", written("", "a:1")),
    ("console-producer --broker-list $B --topic $T --property parse.key=true --property key.separator=:",
     written("a", "1")),
    ("console-consumer --bootstrap-server $B --topic orders --from-beginning --max-messages 2", prints("v0\nv1\n")),
    ("console-consumer --topic orders --partition 0 --offset 3 --max-messages 1 --property print.key=true",
     prints("k3\tv3\n")),
    ("consume --include 'pay.*' --isolation-level read_committed", prints("p0\np1\np2\n")),
    ("acls --bootstrap-server $B --add --allow-principal User:$T --operation Read --operation Write --topic orders",
     acls("allow read literal", "allow write literal")),
    ("acls --add --deny-principal User:$T --operation Read --topic ord --resource-pattern-type prefixed",
     acls("deny read prefixed")),
    ("acls --remove --allow-principal User:$T --operation Read --topic orders --force", acls(exists=True)),
    # rpk
    ("topic create $T -p 3 -r 1", partitions(3)),
    ("topic create $T --topic-config retention.ms=7000000", settings({"retention.ms": "7000000"}, exists=False)),
    ("topic ls -X brokers=$B -i", shows("orders", "__consumer_offsets")),
    ("topic describe orders -p", shows("START OFFSET", "END OFFSET")),
    ("topic describe orders --print-configs", shows("retention.ms -1")),
    ("topic alter-config $T -s retention.bytes=5000000 --delete retention.ms",
     settings({"retention.bytes": "5000000"})),
    ("topic trim-prefix $T --offset 1 --partitions 0 --no-confirm", starts_at(1)),
    ("topic produce $T -z zstd -H h:1", written("", "a:1")),
    ("topic produce $T -f '%k:%v\\n' --acks -1", written("a", "1")),
    ("topic produce $T --key x --fixed-key k", written("k", "a:1")),
    ("topic consume orders --offset start --num 1", prints("v0\n")),
    ("topic consume orders --partitions 0 -n 2 --read-committed", prints("v0\nv1\n")),
    ("group seek $T --to start", offsets(orders_0=0, payments_0=0)),
    ("group seek $T --to end --topics payments --allow-new-topics", offsets(payments_0=3)),
    ("group seek $T orders --to end", offsets(orders_0=5)),
    ("group offset-delete $T --topic payments", offsets(payments_0=None)),
    ("group describe billing --print-summary", shows("billing: Empty")),
    ("cluster metadata", shows("BROKER")),
    ("cluster logdirs describe --topics orders", shows("orders", but=["payments"])),
    ("security acl create --allow-principal $T --operation read,describe --topic orders",
     acls("allow describe literal", "allow read literal")),
    # kcat
    ("-L -b $B", shows("topic orders", "topic payments")),
    ("-b $B -G $T orders -e -q", Effect(lambda run: run.ask("group describe $T")["lag"], 2, offsets().prepare)),
    ("consume orders -K: -e -u", prints("".join(f"k{i}:v{i}\n" for i in range(5)))),
]

# The line, the command that its error gives, and the effect of that command.
SUGGESTED = [
    ("topics --alter --topic $T --config retention.ms=8000000", "topic config $T --set retention.ms=8000000",
     settings({"retention.ms": "8000000"})),
    ("topics --describe --under-min-isr-partitions", "topic describe --only leaderless", prints("")),
    ("consumer-groups --describe --all-groups", "group list", shows("billing")),
    ("consumer-groups --delete --group $T --topic payments", "group delete-offsets $T payments",
     offsets(payments_0=None)),
    (f"{RESET} --topic orders --to-latest --export",
     "group reset $T orders --dry-run --bootstrap $B --to end --json", offsets()),
    ("group reset --group $T --topic orders:0 --to-offset 4", "group reset $T orders --partition 0 --to 4",
     offsets(orders_0=4)),
    ("group reset $T --all-topics --to-latest", "group reset $T --all-topics --to end",
     offsets(orders_0=5, payments_0=3)),
    ("group reset --group $T --topic orders --to-latest", "group reset $T orders --to end", offsets(orders_0=5)),
    ("group reset --group $T --topic orders --shift-by 1", "group reset $T orders --shift-by 1", offsets(orders_0=3)),
    ("console-consumer --topic orders --from-beginning --timeout-ms 5000", "consume orders --from beginning",
     prints(ALL)),
    ("acls --add --allow-principal $T --allow-host 127.0.0.1 --operation Read --topic orders",
     "acl add $T --host 127.0.0.1 --operation Read --topic orders", acls("allow read literal")),
    ("topic create $T -c retention.ms=7000000", "topic create $T --config retention.ms=7000000",
     settings({"retention.ms": "7000000"}, exists=False)),
    ("topic describe orders -c", "topic config orders", shows("retention.ms -1")),
    ("topic trim-prefix $T -o end", "topic trim $T --to end", starts_at(1)),
    ("topic consume orders -o start -n 1", "consume orders --from beginning --count 1", prints("v0\n")),
    ("topic consume orders -o -2", "consume orders --from -2", prints("v3\nv4\n")),
    ("topic consume orders -o :end", "consume orders", prints(ALL)),
    ("topic consume orders -o @1767225604", "consume orders --from @1767225604000", prints("v4\n")),
    ("topic consume orders -n 1 -f '%k %v\\n'", "consume orders --count 1 --format '%k %v\\n'", prints("k0 v0\n")),
    ("topic produce $T -k alice -z gzip", "produce $T --fixed-key alice --compression gzip", written("alice", "a:1")),
    ("group seek $T --to 1767225603 --topics orders", "group reset $T orders --to @1767225603000", offsets(orders_0=3)),
    ("group offset-delete $T -t orders:0", "group delete-offsets $T orders --partition 0", offsets(orders_0=None)),
    ("-L -b $B -t orders", "topic describe orders --bootstrap $B", shows("topic orders", but=["payments"])),
    ("-C -b $B -t orders -o beginning -e", "consume orders --bootstrap $B --from beginning", prints(ALL)),
    ("-b $B -t orders -p 0 -o 3 -c 1", "consume orders --follow --bootstrap $B --partition 0 --from 3 --count 1",
     prints("v3\n")),
    (f"-C -t orders -e -o s@{FIRST_MS + 4000}", f"consume orders --from @{FIRST_MS + 4000}", prints("v4\n")),
    (f"-C -t orders -o s@{FIRST_MS + 1000} -o e@{FIRST_MS + 3000}",
     f"consume orders --from @{FIRST_MS + 1000} --until @{FIRST_MS + 3000}", prints("v1\nv2\n")),
    ("topic consume orders --partitions 0 -o 2:4", "consume orders --partition 0 --from 2 --until 4",
     prints("v2\nv3\n")),
    ("-C -t orders -c1 -J", "consume orders --follow --count 1 --json", shows("k0", "timestamp_ms")),
    ("-P -b $B -t $T -K:", "produce $T --bootstrap $B --key :", written("a", "1")),
    ("-P -t $T -k alice -z snappy", "produce $T --fixed-key alice --compression snappy", written("alice", "a:1")),
    (f"-Q -t orders:0:{FIRST_MS + 2000}", f"topic offsets orders --partition 0 --at @{FIRST_MS + 2000}",
     shows("orders 0 0 5 2")),
    ("consume -t orders -c 2", "consume orders --count 2", prints("v0\nv1\n")),
    ("produce -t $T", "produce $T", written("", "a:1")),
]

# The line, a part of its error, and an effect that shows that nothing has changed.
REFUSED = [
    (f"{RESET} --topic orders --execute", "add --to WHERE or --shift-by N", offsets()),
    (f"{RESET} --topic orders --to-latest --execute --dry-run", "contradict", offsets()),
    (f"{RESET} --to-latest --execute", "GROUP --all-topics", offsets()),
    (f"{RESET} --topic orders:0,1 --to-latest --execute", "--partition N", offsets()),
    (f"{RESET} --topic orders:0 --topic payments --to-latest --execute", "need one TOPIC", offsets()),
    (f"{RESET} --from-file plan.csv --execute", "--offsets PARTITION=OFFSET", offsets()),
    ("consumer-groups --reset-offsets --topic $T --all-topics --to-latest --execute", "expected GROUP", offsets()),
    ("consumer-groups --delete-offsets --group $T", "expected GROUP TOPIC", offsets()),
    ("consumer-groups --describe --delete --group $T", "unknown option --delete", offsets()),
    ("group seek $T", "add --to WHERE", offsets()),
    ("topic $T --delete", "unknown command", partitions(1, exists=True)),
    ("topic delete $T --brokers", "--brokers needs a value", partitions(1, exists=True)),
    ("topic delete $T --bootstrap --yes", "--bootstrap needs a value", partitions(1, exists=True)),
    ("topics --create --topic --if-not-exists", "--topic needs a value", prints("")),
    ("topic create $T --replication-factor", "--replication-factor needs a value", partitions(0)),
    ("topic add-partitions $T --num 2", "flotilla topic grow TOPIC PARTITIONS", partitions(1, exists=True)),
    ("configs --describe --topic $T --add-config retention.ms=1", "unknown option",
     settings({"retention.ms": "9000000"})),
    ("configs --alter --entity-type users --entity-name $T --add-config retention.ms=1", "flotilla quota",
     settings({"retention.ms": "9000000"})),
    ("reassign-partitions --generate --broker-list 1,2", "flotilla cluster rebalance --dry-run", prints("")),
    ("security user create $T -p hunter2", "standard input", prints("")),
    ("-L -b $B -X sasl.password=hunter2", "--command-config FILE", prints("")),
]


def lines(cases):
    return pytest.mark.parametrize("case", cases, ids=[case[0] for case in cases])


def prepared(cluster, effect):
    run = Run(cluster)
    for line in effect.prepare:
        cluster.flotilla(*run.fill(line).split(), stdin="first\n")
    return run


def state(run: Run, effect: Effect) -> object:
    """What a line must leave alone if it fails: the objects that were prepared, or else the topics and ACLs."""
    if effect.prepare:
        return effect.read(run)
    return [t["topic"] for t in run.ask("topic list") if t["state"] == "active"], run.ask("acl list")


def check(run, effect):
    """A change of metadata reaches the broker a moment after the command has ended."""
    eventually(f"{effect.expected!r}, not {effect.read(run)!r}", lambda: effect.read(run) == effect.expected)


@lines(WORKING)
def test_line_does_what_its_author_meant(cluster, case):
    line, effect = case
    run = prepared(cluster, effect)
    assert run(f"flotilla {line}").returncode == 0, run.done.stderr
    check(run, effect)


@lines(SUGGESTED)
def test_line_fails_with_a_command_that_does_it(cluster, case):
    line, command, effect = case
    run = prepared(cluster, effect)
    before = state(run, effect)
    done = run(f"flotilla {line}")
    assert (done.returncode, done.stdout) == (2, "")
    assert done.stderr.endswith(run.fill(f" run: flotilla {command}\n"))
    assert before == state(run, effect)
    assert run(f"flotilla {command}").returncode == 0, run.done.stderr
    check(run, effect)


@lines(REFUSED)
def test_line_without_an_equivalent_changes_nothing(cluster, case):
    line, advice, effect = case
    run = prepared(cluster, effect)
    done = run(f"flotilla {line}")
    assert done.returncode == 2
    assert advice in done.stderr
    assert "hunter2" not in done.stderr
    check(run, effect)


@lines([
    (f"{RESET} --topic orders --to-latest", "add --execute to commit", offsets()),
    ("produce $T -k a", "run: flotilla produce $T --fixed-key a", written("", ":1")),
])
def test_line_that_may_surprise_its_author_causes_a_warning(cluster, case):
    line, warning, effect = case
    run = prepared(cluster, effect)
    done = run(f"flotilla {line}")
    assert done.returncode == 0
    assert any(run.fill(warning) in text for text in done.stderr.splitlines() if text.startswith("flotilla: warning:"))
    check(run, effect)


@pytest.mark.parametrize("key", ["user1", "42", "ключ", """'{"id":7}'"""])
def test_a_key_given_as_the_separator_writes_no_record_without_a_key(cluster, key):
    run = prepared(cluster, written("", ""))
    done = run(f"flotilla produce $T -k {key}")
    assert (done.returncode, "use --fixed-key" in done.stderr) == (1, True)
    assert run.ask("topic offsets $T")[0]["end"] == 0
