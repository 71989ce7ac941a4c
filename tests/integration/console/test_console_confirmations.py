"""Every change that the console can make does what the user has confirmed, once, and says what happened."""

import contextlib
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from cluster import TestCluster as PlainCluster
from cluster import eventually
from confluent_kafka import Consumer, Producer
from servers.mirrors import PATIENCE, SMALL
from servers.secure_cluster import SecureCluster
from test_console_actions import ONE_REPLICA, PASSWORD, row_with, sign_in, wait_dialog, wait_loaded
from web.browser import Browser
from web.console_client import ConsoleClient

ACTIONS = Path(__file__).parents[3] / "controller/console/actions.c"
EVERYTHING = ["--cluster", "--topic", "*", "--group", "*"]
RIGHTS = ["operator", "--operation", "all", *EVERYTHING, "--transactional-id", "*"]

# The response to the next change is lost after the controller has sent it, or is held back until release().
INTERCEPT = """const [how] = arguments, real = window.fetch;
    window.fetch = async (url, options) => {
      if (!new TextDecoder().decode(options.body).includes('"change_id"')) return real(url, options);
      window.fetch = real;
      if (how === "hold") await new Promise((resolve) => (window.release = resolve));
      const response = await real(url, options);
      if (how === "lose") throw new TypeError("lost");
      return response;
    };"""
# The next change gets this response, and does not reach the controller.
REFUSE = """const [status, body] = arguments, real = window.fetch;
    window.fetch = async (url, options) => {
      if (!new TextDecoder().decode(options.body).includes('"change_id"')) return real(url, options);
      window.fetch = real;
      return Response.json(body, { status });
    };"""
# The next preview lists its first partition many times, which is cheaper than a topic with that many.
WIDEN = """const [partitions, changes] = arguments, real = window.fetch;
    window.fetch = async (url, options) => {
      const request = new TextDecoder().decode(options.body);
      if (!request.includes('"dry-run"') || !request.includes('"end"')) return real(url, options);
      window.fetch = real;
      const { result: [row] } = await (await real(url, options)).json();
      return Response.json({ result: Array(partitions).fill({ ...row, ...changes }), warning: "" });
    };"""
SIGN_IN_ELSEWHERE = """const [user, password, done] = arguments;
    fetch("api/login", { method: "POST", body: JSON.stringify({ user, password }) }).then((response) => response.json())
      .then((session) => done(localStorage.setItem("csrf-token", session.csrf_token)));"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = [
        "controllers:authentication=[mtls, PLAIN]",
        "super_users=User:root",
        "default.replication.factor=1",
        *(f"brokers:{setting}" for setting in ONE_REPLICA),
    ]
    with SecureCluster(tmp_path_factory.mktemp("console") / "cluster", 1, 2, settings=settings) as c:
        for user in ("root", "operator"):
            c.flotilla("user", "create", user, "--iterations", 4096, stdin=PASSWORD)
        c.flotilla("acl", "add", "operator", "--operation", "describe", "--operation", "describe-configs", *EVERYTHING)
        c.flotilla("acl", "add", "operator", "--operation", "describe", "--transactional-id", "*")
        c.flotilla("acl", "add", *RIGHTS)
        yield c


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    with PlainCluster(tmp_path_factory.mktemp("source") / "cluster", 1, 1, settings=SMALL) as c:
        yield c


@pytest.fixture(scope="module")
def opened(cluster, tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("profile")) as browser:
        browser.open(f"http://{cluster['controller1'].address('http')}/console/")
        yield browser


class Case:
    """The objects of one test, which all have its name."""

    def __init__(self, request):
        self.request = request
        self.cluster, self.browser = request.getfixturevalue("cluster"), request.getfixturevalue("opened")
        self.name = re.sub(r"\W+", "-", request.node.name)[-30:].strip("-_")
        self.producer = None

    def words(self, line):
        return line.replace("NAME", self.name).split()

    def run(self, *lines, stdin=None):
        return [self.cluster.flotilla(*self.words(line), stdin=stdin) for line in lines][-1]

    def ask(self, line):
        return self.cluster.ask(*self.words(line))

    def lists(self, line, text="NAME"):
        return text.replace("NAME", self.name) in self.run(line)

    def open(self, address, label=None, row=None, /, **fields):
        self.browser.go("nowhere")
        self.browser.run("document.querySelector('.toast')?.remove()")
        self.browser.go(*self.words(address)[0].split("/"))
        wait_loaded(self.browser)
        if label is None:
            return
        self.browser.wait(f"the button {label}", lambda: label in self.browser.text("main"))
        if label in self.browser.text(".menu-items"):
            self.browser.click("More actions")
        self.browser.click_at(
            f"{row_with(self.words(row)[0]) if row else '//main'}"
            f"//button[normalize-space()='{label}' and not(@disabled)]"
        )
        self.fill(**fields)

    def fill(self, **fields):
        for name, value in fields.items():
            self.browser.wait(
                name, lambda name=name: self.browser.run(f"return document.querySelector('dialog [name={name}]')")
            )
            if self.browser.text(f"dialog select[name={name}]"):
                self.browser.choose(name, value)
            elif name == "operation":
                self.browser.click_at(f"//dialog//input[@value='{value}']")
            else:
                self.browser.type(name, value.replace("NAME", self.name))
        self.wait_ready()

    def wait_ready(self):
        self.browser.wait(
            "the preview",
            lambda: (
                self.browser.text("dialog [type=submit]:enabled")
                and self.browser.run("return !document.querySelector('dialog[aria-busy=true]')")
            ),
        )

    def confirm(self):
        self.browser.click_at("//dialog//button[@type='submit' and not(@disabled)]")

    def outcome(self):
        """The tone and the text of what the user is told."""
        return self.browser.wait(
            "the outcome",
            lambda: self.browser.run("""
            const notice = document.querySelector('form > div:not(.preview-place) > .notice.bad, .toast .notice');
            return notice && [notice.classList[1], notice.textContent]"""),
        )


@pytest.fixture
def case(request):
    made = Case(request)
    made.browser.go("nowhere")
    sign_in(made.browser, "operator")
    yield made
    made.producer = None
    assert made.browser.script_errors() == []


# ---- the objects ----


def topic(c):
    c.run("topic create NAME --partitions 1 --wait")
    c.run("produce NAME", stdin="a\nb\nc\n")


def group(c):
    topic(c)
    c.run("group reset NAME NAME --to 1")


def queue(c):
    c.run("queue create NAME")
    c.run("produce NAME", stdin="a\nb\n")


def both_ends(c):
    queue(c)
    c.run("topic create NAME-source --if-not-exists --partitions 1 --wait")


def subscription(c):
    both_ends(c)
    c.run("queue subscribe NAME NAME-source")


def dead_letters(c):
    topic(c)
    c.run(
        "group config NAME --dead-letters=dlq.NAME --set=share.auto.offset.reset=earliest",
        "consume NAME --share NAME --follow --count 3 --ack reject --timeout 2m",
    )
    eventually("the dead letters", lambda: c.ask("dlq list NAME")["total"] == 3, 120)


def dead_letters_behind_large_records(c):
    """Two letters follow more bytes than one command may read."""
    c.run(
        "topic create NAME --partitions 1 --wait",
        "group config NAME --dead-letters=dlq.NAME --set=share.auto.offset.reset=earliest",
    )
    c.run("produce dlq.NAME --partition 0", stdin=("x" * 500000 + "\n") * 280)
    c.run("produce NAME", stdin="a\nb\n")
    c.run("consume NAME --share NAME --follow --count 2 --ack reject --timeout 2m")
    eventually("the dead letters", lambda: c.ask("dlq list NAME --start 0-280")["total"] == 2, 120)


def staged(*how):
    def prepare(c):
        c.run(
            "topic create NAME.target NAME.checks --if-not-exists --partitions 1 --wait",
            "topic create NAME --deliver-to NAME.target --check-topic NAME.checks --partitions 1 --wait",
        )
        c.run(" ".join(["produce NAME", *how]), stdin="a\n")

    return prepare


def again(prepare, deletion="topic delete NAME --wait"):
    def replace(c):
        c.run(deletion)
        prepare(c)

    return replace


def new_dead_letter_topic(c):
    settings = [
        f"--config={row['name']}={row['value']}" for row in c.ask("topic config dlq.NAME") if row["source"] == "topic"
    ]
    c.run("topic delete dlq.NAME --wait", " ".join(["topic create dlq.NAME --partitions 1 --wait", *settings]))
    c.run("produce NAME", stdin="d\ne\nf\n")
    c.run("consume NAME --share NAME --follow --count 3 --ack reject --timeout 2m")
    eventually("the dead letters", lambda: c.ask("dlq list NAME")["total"] == 3, 120)


def transaction(c):
    if c.producer is None:
        topic(c)
        c.producer = Producer(
            c.cluster.rdkafka(
                **c.cluster.mtls(c.cluster.admin), **{"transactional.id": c.name, "transaction.timeout.ms": 600000}
            )
        )
        c.producer.init_transactions(120)
    else:
        c.producer.commit_transaction(120)
    c.producer.begin_transaction()
    c.producer.produce(c.name, "pending", partition=0)
    assert c.producer.flush(120) == 0


def mirror(*afterwards):
    def prepare(c):
        source = c.request.getfixturevalue("source")
        source.flotilla("topic", "create", c.name, "--if-not-exists", "--partitions", 1, "--wait")
        source.flotilla("produce", c.name, stdin="a\n")
        c.run(
            f"mirror create NAME {source.bootstrap} --topic NAME --group NAME --no-acls --no-quotas --wait "
            + " ".join(map(str, PATIENCE)),
            *afterwards,
        )

    return prepare


def new_mirror(*afterwards):
    def replace(c):
        if c.ask("mirror status NAME")["state"] != "promoted":
            c.run("mirror failover NAME")
        c.run("mirror delete NAME", "topic delete NAME --wait")
        mirror(*afterwards)(c)

    return replace


def promotion(c):
    c.open("mirrors/NAME")
    c.browser.click("Promote")
    c.browser.click_at("//dialog//input")
    c.wait_ready()


def as_root(c):
    console = ConsoleClient(c.cluster["controller1"])
    console.login(user="root", password=PASSWORD)
    return console


def schema(c, symbols='"A"'):
    as_root(c).call("schema/register", subject=c.name, schema=enum_of(symbols))


def enum_of(symbols):
    return f'{{"type": "enum", "name": "E", "symbols": [{symbols}]}}'


def versions(c):
    reply = as_root(c).post("schema/version", {"subject": c.name})
    return reply.json()["result"]["versions"] if reply.status == 200 else []


def user(c):
    c.run("user create NAME --iterations 4096", stdin=PASSWORD)


def slow_operation(c):
    c.run("topic create NAME --place 1 --wait")
    c.run("produce NAME", stdin=("x" * 500000 + "\n") * 8)
    c.run("cluster throttle 10KiB", "topic replication NAME 2")
    c.request.addfinalizer(lambda: c.run("cluster throttle off", "topic delete NAME"))


def operations(c, kind):
    return [o["state"] for o in c.ask("cluster operations") if o["kind"] == kind]


def remedy(c):
    """Only a finding offers this action, and an abandoned group takes a day to become one."""
    c.open("groups/NAME")
    c.browser.driver.execute_async_script(
        """const [name, done] = arguments;
        import("./lib/remedies.js").then(({ remedyList }) => done(document.querySelector("main").prepend(remedyList(
          { guardFor: () => (control) => control },
          { remedies: [{ description: "delete them",
                         request: { action: "group/delete-offsets", args: [name, name], options: {} } }] }))));""",
        c.name,
    )
    c.browser.click("Delete the offsets")
    c.wait_ready()


# ---- the table ----


@dataclass
class Action:
    """`replace` puts another object in the place of the one that the dialog shows. Where a name is all that
    identifies the object, it is None, and another user signs in instead."""

    prepare: Callable[[Case], Any] | None
    open: Callable[[Case], Any]
    is_done: Callable[[Case], Any]
    replace: Callable[[Case], Any] | None = None
    button: str | None = None  # of an action without a dialog
    is_fast: bool = field(default=False, kw_only=True)


def opens(*where, **fields):
    return lambda c: c.open(*where, **fields)


TABLE = {
    "topic/create": Action(None, opens("topics", "Create topic", topic="NAME"), lambda c: c.lists("topic list")),
    "topic/configure": Action(
        topic,
        opens("topics/NAME/settings", "Edit", "retention.ms", value="9d"),
        lambda c: c.lists("topic config NAME", "777600000"),
        again(topic),
    ),
    "topic/grow": Action(
        topic,
        opens("topics/NAME", "Add partitions", total="2"),
        lambda c: len(c.ask("topic offsets NAME")) == 2,
        again(topic),
    ),
    "topic/trim": Action(
        topic,
        opens("topics/NAME", "Delete records", position="end", confirmation="NAME"),
        lambda c: c.run("consume NAME") == "",
        again(topic),
    ),
    "topic/delete": Action(
        topic,
        opens("topics/NAME", "Delete topic", confirmation="NAME"),
        lambda c: not c.lists("topic list"),
        again(topic),
        is_fast=True,
    ),
    "record/produce": Action(
        topic,
        opens("topics/NAME", "Produce record", value="d"),
        lambda c: {"a\nb\nc\n": False, "a\nb\nc\nd\n": True}[c.run("consume NAME")],
        again(topic),
        is_fast=True,
    ),
    "group/reset": Action(
        group,
        opens("groups/NAME", "Reset offsets", position="end"),
        lambda c: c.ask("group describe NAME")["partitions"][0]["committed"] == 3,
        again(group),
    ),
    "group/delete": Action(
        group, opens("groups/NAME", "Delete", confirmation="NAME"), lambda c: not c.lists("group list")
    ),
    "group/delete-offsets": Action(
        group,
        remedy,
        lambda c: (
            c.name
            not in str(
                [
                    p["topic"]
                    for g in c.ask("group list")
                    if g["group"] == c.name
                    for p in c.ask("group describe NAME")["partitions"]
                ]
            )
        ),
        again(group),
    ),
    "group/configure": Action(
        group, opens("groups/NAME", "Set lag limit", limit="2h"), lambda c: c.lists("group config NAME", "7200000")
    ),
    "queue/create": Action(None, opens("queues", "Create queue", queue="NAME"), lambda c: c.lists("queue list")),
    "queue/configure": Action(
        queue,
        opens("queues/sqs/NAME", "Edit settings", delay="5s"),
        lambda c: c.ask("queue config NAME")["delay_ms"] == 5000,
        again(queue),
    ),
    "queue/subscribe": Action(
        both_ends,
        opens("queues/sqs/NAME", "Subscribe to a topic", topic="NAME-source"),
        lambda c: c.lists("queue subscriptions NAME", "NAME-source"),
        again(both_ends),
    ),
    "queue/unsubscribe": Action(
        subscription,
        opens("queues/sqs/NAME", "Unsubscribe"),
        lambda c: not c.lists("queue subscriptions NAME", "NAME-source"),
        again(subscription),
    ),
    "queue/delete-message": Action(
        lambda c: (c.run("queue create NAME"), c.run("produce NAME", stdin="a\n")),
        opens("queues/sqs/NAME", "Delete this"),
        lambda c: c.ask("queue describe NAME")["waiting"] == 0,
        again(lambda c: (c.run("queue create NAME"), c.run("produce NAME", stdin="b\n"))),
    ),
    "queue/purge": Action(
        queue,
        opens("queues/sqs/NAME", "Purge", confirmation="NAME"),
        lambda c: c.ask("queue describe NAME")["waiting"] == 0,
        again(queue),
    ),
    "queue/delete": Action(
        queue,
        opens("queues/sqs/NAME", "Delete", confirmation="NAME"),
        lambda c: not c.lists("queue list"),
        again(queue),
    ),
    "dlq/replay": Action(
        dead_letters,
        opens("groups/NAME", "Replay many"),
        lambda c: c.ask("dlq list NAME")["total"] == 0,
        new_dead_letter_topic,
    ),
    "queue-redrive": Action(
        dead_letters,
        opens("queues/share/NAME", "Redrive"),
        lambda c: c.ask("dlq list NAME")["total"] == 0,
        new_dead_letter_topic,
    ),
    "staged/cancel": Action(
        staged("--delay 1d"),
        opens("queues/NAME", "Discard"),
        lambda c: c.ask("staged list NAME")["delayed"] == 0,
        again(staged("--delay 1d")),
    ),
    "staged/commit": Action(
        staged("--half senders"),
        opens("queues/NAME", "Commit"),
        lambda c: c.ask("staged list NAME")["half"] == 0,
        again(staged("--half senders")),
    ),
    "transaction/abort": Action(
        transaction,
        opens("transactions", "Abort", "NAME"),
        lambda c: c.ask("transaction describe NAME")["state"] != "Ongoing",
        transaction,
        is_fast=True,
    ),
    "schema/register": Action(
        schema,
        opens("schemas/NAME", "New version", schema=enum_of('"A", "B", "C"')),
        lambda c: 3 in versions(c),
        lambda c: schema(c, '"A", "B"'),
    ),
    "schema/configure": Action(
        schema,
        opens("schemas/NAME", "Settings", compatibility="NONE"),
        lambda c: as_root(c).call("schema/settings", subject=c.name)["compatibility"]["own"] == "NONE",
    ),
    "schema/delete": Action(
        schema,
        opens("schemas/NAME", "Delete subject", confirmation="NAME"),
        lambda c: versions(c) == [],
        lambda c: schema(c, '"A", "B"'),
    ),
    "user/create": Action(
        None,
        opens("access/users", "Create user", user="NAME", password=PASSWORD, repeated=PASSWORD),
        lambda c: c.lists("user list"),
    ),
    "user/password": Action(
        user,
        opens("access/users", "Change password", "NAME", password="another", repeated="another"),
        lambda c: c.name not in [u["user"] for u in c.ask("user list") if 4096 in u["iterations"]],
        again(user, "user delete NAME"),
    ),
    "user/delete": Action(
        user,
        opens("access/users", "Delete", "NAME", confirmation="NAME"),
        lambda c: not c.lists("user list"),
        again(user, "user delete NAME"),
    ),
    "acl/add": Action(
        None,
        opens("access/acls", "Add ACLs", principal="NAME", resource_name="a", operation="Read"),
        lambda c: c.lists("acl list"),
    ),
    "acl/delete": Action(
        lambda c: c.run("acl add NAME --operation read --topic a"),
        opens("access/acls", "Delete", "User:NAME"),
        lambda c: not c.lists("acl list"),
    ),
    "quota/set": Action(
        None,
        opens("access/quotas", "Set quota", user="NAME", limit="1MiB"),
        lambda c: c.lists("quota list"),
        is_fast=True,
    ),
    "quota/delete": Action(
        lambda c: c.run("quota set --for-user NAME producer_byte_rate=1MiB"),
        opens("access/quotas", "Delete", "NAME"),
        lambda c: not c.lists("quota list"),
    ),
    "mirror/pause": Action(
        mirror(), opens("mirrors/NAME"), lambda c: c.ask("mirror status NAME")["is_paused"], button="Pause"
    ),
    "mirror/resume": Action(
        mirror("mirror pause NAME"),
        opens("mirrors/NAME"),
        lambda c: not c.ask("mirror status NAME")["is_paused"],
        button="Resume",
    ),
    "mirror/promote": Action(
        mirror(),
        promotion,
        lambda c: c.ask("mirror status NAME")["state"].startswith("promot"),
        new_mirror(),
    ),
    "mirror/failover": Action(
        mirror(),
        opens("mirrors/NAME", "Fail over", confirmation="NAME"),
        lambda c: c.ask("mirror status NAME")["state"] == "promoted",
        new_mirror(),
    ),
    "mirror/delete": Action(
        mirror("mirror failover NAME"),
        opens("mirrors/NAME", "Delete", confirmation="NAME"),
        lambda c: not c.lists("mirror list"),
        new_mirror("mirror failover NAME"),
    ),
    "cluster/cancel": Action(
        slow_operation, opens("operations", "Cancel"), lambda c: operations(c, "replication") == ["cancelled"]
    ),
    "cluster/rebalance": Action(
        lambda c: c.run("topic create NAME" + " --place 1" * 8),
        opens("operations", "Rebalance"),
        lambda c: len(operations(c, "rebalance")) == 1,
    ),
    "broker/decommission": Action(
        None,
        opens("operations", "Decommission a broker", broker="2"),
        lambda c: len(operations(c, "decommission")) == 1,
    ),
}


def test_the_table_has_every_action_that_changes_something():
    rows = re.findall(r'\{ "([a-z/-]+)",(.*?)\},', ACTIONS.read_text(), re.DOTALL)
    assert set(TABLE) == {name for name, row in rows if ".is_change" in row}


# ---- what was previewed ----


def test_a_trim_and_a_reset_to_the_end_stop_at_the_previewed_offsets(case):
    group(case)
    case.open("groups/NAME", "Reset offsets", position="end")
    case.run("produce NAME", stdin="d\n")
    case.browser.submit("Reset offsets")
    assert case.ask("group describe NAME")["partitions"][0]["committed"] == 3
    case.open("topics/NAME", "Delete records", position="end", confirmation="NAME")
    case.run("produce NAME", stdin="e\n")
    case.browser.submit("Delete records")
    assert case.outcome()[1].startswith("Deleted up to 4 records.")
    assert case.run("consume NAME") == "e\n"
    case.browser.wait("the list", lambda: [row["Value"] for row in case.browser.rows()] == ["e"])


@pytest.mark.full
def test_a_replay_leaves_the_letters_that_arrived_after_its_preview(case):
    dead_letters(case)
    case.open("groups/NAME", "Replay many")
    case.run("produce NAME", stdin="d\n")
    case.run("consume NAME --share NAME --follow --count 1 --ack reject --timeout 2m")
    eventually("the fourth", lambda: case.ask("dlq list NAME")["total"] == 4, 120)
    case.browser.submit("Replay")
    assert case.outcome()[1] == "Replayed 3 records."


def test_messages_that_arrive_after_the_preview_survive_a_purge(case):
    queue(case)
    case.open("queues/sqs/NAME", "Purge", confirmation="NAME")
    case.run("produce NAME", stdin="later\n")
    case.browser.submit("Purge")
    assert [message["value"] for message in case.ask("queue peek NAME")["messages"]] == ["later"]


def become_due_during_a_purge(c, previewed, sent_first, delayed_later):
    c.run("queue create NAME --delay 15m", "topic config NAME.sqs-delayed --set flotilla.deliver.paused=true")
    c.run("produce NAME.sqs-delayed --delay 1ms", stdin="previewed\n" * previewed)
    c.open("queues/sqs/NAME", "Purge", confirmation="NAME")
    assert f"has {previewed:,} messages" in c.browser.text("dialog")
    for line, values in (("produce NAME", sent_first), ("produce NAME.sqs-delayed --delay 1ms", delayed_later)):
        if values:
            c.run(line, stdin="\n".join(values))
    c.run("topic config NAME.sqs-delayed --set flotilla.deliver.paused=false")
    total = previewed + len(sent_first) + len(delayed_later)
    eventually("all are due", lambda: c.ask("queue describe NAME")["waiting"] == total, 120)
    c.browser.submit("Purge")
    return [message["value"] for message in c.ask("queue peek NAME")["messages"]]


@pytest.mark.parametrize("sent_first", [["direct"], pytest.param([], marks=pytest.mark.full)], ids=["mixed", "leading"])
def test_a_purge_removes_the_previewed_messages_that_became_due_and_no_others(case, sent_first):
    assert become_due_during_a_purge(case, 3, sent_first, ["delayed"]) == [*sent_first, "delayed"]
    assert case.outcome() == ["good", "Purged the queue."]


@pytest.mark.full
def test_a_purge_of_very_many_due_messages_says_what_else_it_removed(case):
    assert become_due_during_a_purge(case, 5001, ["direct"], ["delayed"]) == ["delayed"]
    assert "also covers up to 1 message that arrived after the preview" in case.outcome()[1]


@pytest.mark.full
def test_a_reset_sends_the_previewed_offsets_of_the_widest_topic(case):
    group(case)
    case.open("groups/NAME", "Reset offsets")
    case.browser.run(WIDEN, 10000, {"offset": 10**15})
    case.fill(position="end")
    case.browser.submit("Reset offsets")
    assert case.outcome()[1].startswith("Reset the offsets of 10,000 partitions.")
    assert case.ask("group describe NAME")["partitions"][0]["committed"] == 10**15


@pytest.mark.full
def test_a_wide_trim_that_fails_midway_says_what_it_has_deleted(case):
    topic(case)
    case.open("topics/NAME", "Delete records", position="offset", offset="0")
    case.browser.run(WIDEN, 100000, {})
    case.fill(position="end", confirmation="NAME")
    case.confirm()
    eventually("the first deletion", lambda: case.run("consume NAME") == "", 120)
    case.run("topic config NAME --set cleanup.policy=compact")
    assert re.search(r"cannot trim .*\nBefore that, it deleted up to [\d,]+ records", case.outcome()[1])


@pytest.mark.full
def test_large_dead_letters_are_counted_replayed_and_then_listed(case):
    dead_letters_behind_large_records(case)
    case.open("queues/share/NAME", "Redrive")
    assert "Up to 282 messages" in case.browser.text("dialog")
    case.open("groups/NAME", "Replay many")
    case.browser.submit("Replay")
    assert case.outcome()[1] == "Replayed 2 records."
    case.run("topic delete dlq.NAME")


def test_redriven_messages_are_listed(case):
    dead_letters(case)
    case.run("queue redrive NAME")
    assert [m["value"] for m in as_root(case).call("queue/peek", args=[case.name])["messages"]] == ["a", "b", "c"]


@pytest.mark.full
def test_letters_that_arrive_after_the_preview_are_not_redriven(case):
    dead_letters(case)
    case.open("queues/share/NAME", "Redrive")
    case.run("produce NAME", stdin="d\n")
    case.run("consume NAME --share NAME --follow --count 1 --ack reject --timeout 2m")
    eventually("the fourth", lambda: case.ask("dlq list NAME")["total"] == 4, 120)
    case.browser.submit("Redrive")
    eventually("the end", lambda: case.ask("queue describe NAME")["last_redrive"]["status"] == "completed", 120)
    assert [letter["offset"] for letter in case.ask("dlq list NAME")["records"]] == [3]


@pytest.mark.full
def test_cancelling_a_redrive_that_has_ended_leaves_the_next_one_running(case):
    topic(case)
    case.run("produce NAME", stdin="x\n" * 297)
    case.run(
        "group config NAME --dead-letters=dlq.NAME --set=share.auto.offset.reset=earliest",
        "consume NAME --share NAME --follow --count 300 --ack reject --timeout 2m",
    )
    eventually("the dead letters", lambda: case.ask("dlq list NAME")["total"] == 300, 120)
    case.run("queue redrive NAME --rate 1 --no-wait")
    case.open("queues/share/NAME", "Cancel redrive")
    case.run("queue redrive NAME --cancel", "queue redrive NAME --rate 1 --no-wait")
    case.confirm()
    assert "another is running" in case.outcome()[1]
    assert case.ask("queue describe NAME")["last_redrive"]["status"] == "running"
    case.open("queues/share/NAME", "Cancel redrive")
    case.browser.submit("Cancel redrive")
    assert case.ask("queue describe NAME")["last_redrive"]["status"].startswith("cancel")


@pytest.mark.full
def test_a_listed_dead_letter_is_not_redriven_from_a_topic_that_was_created_again(case):
    dead_letters(case)
    case.open("queues/share/NAME")
    case.browser.wait("the letters", lambda: "Redrive this" in case.browser.text("main"))
    case.browser.run("Object.defineProperty(document, 'hidden', { value: true, configurable: true })")  # no refresh
    new_dead_letter_topic(case)
    case.browser.click("Redrive this")
    case.browser.run("delete document.hidden")
    wait_dialog(case.browser, "no longer has this message")
    assert case.browser.text("dialog [type=submit]:disabled") == "Redrive"


@pytest.mark.full
def test_one_dead_letter_is_replayed_and_deleted_behind_more_than_a_command_may_read(case):
    dead_letters_behind_large_records(case)
    first, second = (letter["id"] for letter in case.ask("dlq list NAME --start 0-280")["records"])
    console = as_root(case)
    assert console.call("dlq/replay", args=[case.name], options={"id": first})["replayed"] == 1
    console.call("queue/delete-message", args=[case.name, second], options={"state": "dead"})
    assert case.ask("dlq list NAME --start 0-280")["total"] == 0
    case.run("topic delete dlq.NAME")


@pytest.mark.full
def test_a_refused_dialog_shows_the_new_state_and_can_then_be_confirmed(case):
    topic(case)
    case.open("topics/NAME", "Delete records", position="end", confirmation="NAME")
    case.run("topic delete NAME --wait", "topic create NAME --partitions 1 --wait")
    case.run("produce NAME", stdin="new\n")
    case.confirm()
    wait_dialog(case.browser, "up to 1 record")
    assert "deleted and created again" in case.outcome()[1]
    assert case.browser.run("return document.querySelector('[name=confirmation]').value") == ""
    case.fill(confirmation="NAME")
    case.browser.submit("Delete records")
    assert case.run("consume NAME") == ""


@pytest.mark.full
def test_the_abort_of_a_committed_transaction_says_so(case):
    transaction(case)
    case.open("transactions", "Abort", "NAME")
    case.producer.commit_transaction(120)
    case.confirm()
    assert "committed" in case.outcome()[1]
    wait_dialog(case.browser, "no transaction to abort")


def test_a_page_cannot_make_a_change_without_a_confirmation(case):
    assert "must confirm" in case.browser.driver.execute_async_script(
        """const [name, done] = arguments;
        import("./lib/api.js").then(({ call }) => call("topic/create", { args: [name] }))
          .then(done, (error) => done(error.message));""",
        case.name,
    )
    assert not case.lists("topic list")


# ---- what the user is told ----


def test_a_saving_dialog_cannot_be_cancelled_and_its_failure_outlives_it(case):
    case.open("topics", "Create topic", topic="not a name")
    case.browser.run(INTERCEPT, "hold")
    case.confirm()
    case.browser.wait("Cancel is disabled", lambda: case.browser.text("dialog footer button:disabled") == "Cancel")
    case.browser.go("nowhere")
    case.browser.run("release()")
    tone, text = case.outcome()
    assert tone == "bad" and text.startswith("Create topic: ")


@pytest.mark.full
def test_a_saving_dialog_ignores_escape_and_does_not_close_a_later_one(case):
    topic(case)
    case.open("topics", "Create topic", topic="NAME-new")
    case.browser.run(INTERCEPT, "hold")
    case.confirm()
    for _ in range(3):
        case.browser.driver.switch_to.active_element.send_keys("\ue00c")
    assert case.browser.text("dialog[open]")
    case.open("topics/NAME", "Produce record", value="kept")
    case.browser.run("release()")
    assert case.outcome()[1].startswith("Created topic")
    assert case.browser.run("return location.hash") == f"#/topics/{case.name}"


def lose_a_produce(c):
    topic(c)
    c.open("topics/NAME", "Produce record", value="d")
    c.browser.run(INTERCEPT, "lose")
    c.confirm()
    assert "It is unknown whether" in c.outcome()[1]


def test_a_produce_is_not_doubled_after_a_proxy_has_refused_its_repeat(case):
    lose_a_produce(case)
    case.browser.run(REFUSE, 429, {"error": "too many requests"})
    case.confirm()
    wait_dialog(case.browser, "too many requests")
    case.browser.submit("Produce")
    assert case.run("consume NAME") == "a\nb\nc\nd\n"


@pytest.mark.full
@pytest.mark.parametrize("ending", ["session", "reload"])
def test_an_unknown_outcome_outlives_its_page(case, ending):
    lose_a_produce(case)
    if ending == "reload":
        case.browser.driver.refresh()
    else:
        case.run("user password operator --iterations 4096", stdin=PASSWORD)
        case.browser.wait("the sign-in form", lambda: case.browser.text(".sign-in"))
        sign_in(case.browser, "operator")
    case.browser.wait("the toast", lambda: "Produce record: It is unknown whether" in case.browser.text(".toast"))
    case.browser.click("Dismiss", within="//div[@class='toast']")
    assert not case.browser.text(".toast")


@pytest.mark.full
def test_a_produce_that_timed_out_can_be_sent_anyway(case):
    topic(case)
    case.open("topics/NAME", "Produce record", value="d")
    case.browser.run(REFUSE, 504, {"error": "timed out", "is_final": True})
    case.confirm()
    assert '"Produce anyway" may make the change twice' in case.outcome()[1]
    case.browser.submit("Produce anyway")
    assert "earlier attempt may have taken effect" in case.outcome()[1]
    assert case.run("consume NAME") == "a\nb\nc\nd\n"


def test_a_toast_keeps_an_earlier_warning_and_an_error_has_no_prefix(case):
    case.open("nowhere")
    assert case.browser.driver.execute_async_script(
        """const [done] = arguments;
        Promise.all([import("./lib/widgets.js"), import("./lib/api.js")]).then(([{ toast }, { ApiError }]) => {
          toast(new ApiError("warning: a\\nb", 422).message, "warn");
          for (const message of ["c", "d"]) toast(message);
          done([...document.querySelectorAll(".toast .notice")].map((notice) => notice.textContent));
        });"""
    ) == ["d", "a\nb"]


@pytest.mark.full
def test_a_user_who_changes_its_own_password_is_told_to_sign_in_with_it(case):
    case.open("access/users", "Change password", "operator", password=PASSWORD, repeated=PASSWORD)
    case.confirm()
    case.browser.wait("the sign-in form", lambda: case.browser.text(".sign-in"))
    case.browser.wait("the toast", lambda: "has a new password" in case.browser.text(".toast"))


def test_a_duration_needs_a_unit_and_a_warning_reaches_the_user(case):
    case.open("topics", "Create topic", topic="NAME", retention="7")
    case.confirm()
    assert case.outcome()[1].startswith('"Retention" needs a unit')
    case.fill(retention="7d", settings="retention.bytes=0")
    case.browser.submit("Create")
    tone, text = case.outcome()
    assert tone == "warn" and "\nretention.bytes=0 keeps no records" in text


@pytest.mark.full
def test_an_error_names_the_field_instead_of_the_option(case):
    case.open("queues", "Create queue", queue="NAME", attempts="3")
    case.confirm()
    assert case.outcome()[1] == '"Attempts" needs "Dead-letter queue"'
    case.fill(visibility="7")
    case.confirm()
    text = case.outcome()[1]
    assert text.startswith('"Visibility timeout"') and "--" not in text


@pytest.mark.full
def test_cleared_settings_of_a_queue_return_to_their_defaults_and_its_lag_limit_is_shown(case):
    case.run(
        "queue create NAME --delay 5s --dead-letters NAME-dead --max-attempts 2", "queue config NAME --lag-limit 90m"
    )
    case.open("queues/sqs/NAME", "Edit settings", delay="", **{"max-attempts": ""})
    case.browser.submit("Save")
    assert {"delay_ms": 0, "max_attempts": 5}.items() <= case.ask("queue config NAME").items()
    for address in ("queues/sqs/NAME", "groups/NAME.sqs"):
        case.open(address, "Set lag limit")
        assert case.browser.run("return document.querySelector('dialog [name=limit]').value") == "90m"


@pytest.mark.full
def test_a_delayed_message_of_an_sqs_queue_is_discarded_and_its_topic_is_deleted_as_a_queue(case):
    case.run("queue create NAME --delay 15m", "queue create NAME-source --dead-letters NAME")
    case.run("produce NAME.sqs-delayed --delay 10m", stdin="later\n")
    case.open("queues/sqs/NAME")
    case.browser.choose("state", "delayed", within="//main")
    case.browser.click("Discard")
    case.browser.submit("Discard")
    assert case.ask("staged list NAME.sqs-delayed")["delayed"] == 0
    assert (
        f"dead-letter queue of {case.name}-source"
        in case.cluster.run(*case.words("topic delete NAME --dry-run")).stderr
    )
    case.open("topics/NAME", "Delete topic", confirmation="NAME")
    wait_dialog(case.browser, f"{case.name}-source")
    case.browser.submit("Delete")
    eventually("both topics are gone", lambda: not case.lists("topic list", "NAME.sqs-delayed"), 120)


@pytest.mark.full
def test_the_failover_of_a_paused_mirror_shows_its_last_known_lag(case):
    mirror("mirror pause NAME NAME")(case)
    case.request.getfixturevalue("source").flotilla("produce", case.name, stdin="b\nc\n")
    eventually(
        "the controllers know the source's end",
        lambda: case.ask("mirror status NAME --partitions")["topics"][0]["partitions"][0]["source_end_offset"] == 3,
        60,
    )
    case.open("mirrors/NAME", "Fail over")
    assert "lag is 2 offsets" in case.browser.text("dialog")
    case.run("mirror pause NAME")
    case.open("mirrors/NAME", "Fail over")
    assert re.search(r"lag is (up to )?\d", case.browser.text("dialog"))


# ---- controls and sessions ----


@pytest.mark.full
def test_controls_are_disabled_where_they_cannot_work(case):
    def wait_disabled(address, label, reason):
        case.browser.go(*case.words(address)[0].split("/"))
        case.browser.wait(
            f"{label} is disabled",
            lambda: case.browser.run(
                """return [...document.querySelectorAll('main button:disabled')]
            .some((button) => button.textContent === arguments[0] && button.title.includes(arguments[1]))""",
                label,
                reason,
            ),
        )

    transaction(case)
    case.run("queue create NAME-queue")
    with contextlib.closing(
        Consumer(case.cluster.rdkafka(**case.cluster.mtls(case.cluster.admin), **{"group.id": case.name}))
    ) as member:
        member.subscribe([case.name])
        case.browser.wait("the consumer joins", lambda: (member.poll(0.2), member.assignment())[1])
        wait_disabled("groups/NAME", "Reset offsets", "members")
    wait_disabled("access/users", "Delete", "your own user")
    case.run("user create NAME --iterations 4096", stdin=PASSWORD)
    case.run("acl add NAME --operation describe --transactional-id NAME --topic *")
    sign_in(case.browser, case.name)
    wait_disabled("transactions", "Abort", "Write")
    wait_disabled("access/quotas", "Set quota", "AlterConfigs")
    wait_disabled("queues/sqs/NAME-queue", "Set lag limit", "AlterConfigs")
    case.producer.abort_transaction(120)


@pytest.mark.full
def test_no_page_keeps_loading_for_a_user_who_may_describe_only_topics(case):
    group(case)
    schema(case)
    user(case)
    case.run(
        "queue create NAME-q --dead-letters NAME-dead",
        "group reset NAME-s NAME --share",
        "acl add NAME --operation describe --topic *",
    )
    sign_in(case.browser, case.name)
    addresses = (
        "queues/sqs/NAME-q queues/share/NAME-s queues/NAME-q.sqs-delayed queues overview brokers brokers/1 topics "
        "topics/NAME topics/NAME/partitions topics/NAME/groups topics/NAME/settings groups groups/NAME groups/NAME-s "
        "transactions schemas schemas/NAME mirrors mirrors/NAME operations clients remote "
        "access/users access/acls access/quotas"
    )
    for address in addresses.split():
        case.open(address)
        if address.startswith("queues/sqs"):  # its messages appear after the first response
            case.browser.wait("the messages", lambda: "Dead letters" in case.browser.text("main select[name=state]"))
            wait_loaded(case.browser)


def test_a_user_cannot_delete_itself_and_learns_why_its_session_has_ended(case):
    assert "your own user" in as_root(case).post("user/delete", {"args": ["root"]}).text
    case.open("topics")
    case.run("user password operator --iterations 4096", stdin=PASSWORD)
    case.browser.wait("the reason", lambda: "password" in case.browser.text(".sign-in .notice"))


# ---- every action: these come last, because they end with the decommission of a broker ----


@contextlib.contextmanager
def without_rights(c):
    c.cluster.flotilla("acl", "delete", *RIGHTS)
    try:
        yield
    finally:
        c.cluster.flotilla("acl", "add", *RIGHTS)


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=() if a.is_fast else pytest.mark.full) for name, a in TABLE.items()]
)
def test_an_action_is_denied_is_refused_after_a_change_and_runs_once_although_its_response_is_lost(case, name):
    action, browser = TABLE[name], case.browser

    def show():
        action.open(case)
        browser.run(
            "window.shown = arguments[0]",
            browser.wait(
                "the button",
                lambda: browser.driver.find_element(
                    "xpath",
                    f"//main//button[.='{action.button}']" if action.button else "//dialog//button[@type='submit']",
                ),
            ),
        )

    def confirm(condition="true"):
        """A refresh may notice the change first, but the controller must also refuse a faster user."""
        browser.run(
            f"if (!{condition}) return;"
            "shown.disabled = false; shown.form ? shown.form.dispatchEvent(new Event('submit')) : shown.click()"
        )

    if action.prepare:
        action.prepare(case)
    show()
    with without_rights(case):
        confirm()
        tone, text = case.outcome()
        assert tone == "bad" and re.search("authoriz|permission|not allowed|denied", text, re.IGNORECASE), text
    assert not action.is_done(case)

    show()
    if action.replace:
        action.replace(case)
        confirm()
        tone, text = case.outcome()
        assert tone == "bad" and re.search("nothing was (changed|aborted)", text), text
    else:
        browser.driver.execute_async_script(SIGN_IN_ELSEWHERE, "root", PASSWORD)
        confirm("shown.checkVisibility()")  # A refresh may have replaced the page with the new user's already.
        browser.wait("the page shows the new user", lambda: browser.text(".account strong") == "root")
        sign_in(browser, "operator")
    assert not action.is_done(case)

    show()
    browser.run(INTERCEPT, "lose")
    confirm()
    assert "It is unknown whether" in case.outcome()[1]
    browser.wait("the change", lambda: action.is_done(case))
    if not action.button:
        case.confirm()
        assert case.outcome()[0] in ("good", "warn"), case.outcome()
        assert action.is_done(case)
