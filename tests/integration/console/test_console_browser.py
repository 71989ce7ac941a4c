"""The web console in headless Chromium."""

import json

import pytest
from cluster import ACCEPTS_ACLS, TestCluster, eventually
from confluent_kafka import Consumer
from streams_wire import Member, create_topic, settle, subtopology
from web.browser import Browser
from web.console_client import sign_in_link
from wire import Connection

MARKUP = '<img src=x onerror="document.title=1"><b class=injected>'


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["broker:offsets.topic.num.partitions=1", f"broker:rack={MARKUP}", ACCEPTS_ACLS]
    with TestCluster(tmp_path_factory.mktemp("console") / "cluster", 1, 1, settings) as started:
        started.wait_settled()
        yield started


@pytest.fixture(scope="module")
def signed_in(cluster, tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("profile")) as browser:
        browser.open(sign_in_link(cluster["controller1"]))
        assert "token" not in browser.driver.current_url
        yield browser


@pytest.fixture
def browser(signed_in):
    yield signed_in
    assert signed_in.script_errors() == []
    origin = signed_in.run("return location.origin")
    requested = signed_in.run("return performance.getEntriesByType('resource').map((entry) => entry.name)")
    assert all(url.startswith(origin) for url in requested)


def wait_row(browser, **cells):
    """Waits for a row of the page with these cells, by the columns' titles."""
    wanted = {title.replace("_", " "): text for title, text in cells.items()}
    browser.wait(f"a row with {wanted}", lambda: any(wanted.items() <= row.items() for row in browser.rows()))


def wait_figure(browser, label, text):
    browser.wait(f"{label} is {text}", lambda: browser.figure(label) == text)


def wait_column(browser, title, texts):
    browser.wait(f"{title} is {texts}", lambda: [row.get(title) for row in browser.rows()] == texts)


def test_numbers_match_those_of_the_cli(cluster, browser):
    cluster.flotilla("topic", "create", "counted", "--partitions", 2, "--wait")
    cluster.flotilla("produce", "counted", "--partition", 1, stdin="x\n" * 1234)
    cluster.flotilla("group", "reset", "counters", "counted", "--to", "-234")
    cluster.wait_settled()
    topics, group = cluster.ask("topic", "list"), cluster.ask("group", "describe", "counters")
    (broker,) = cluster.ask("broker", "list")
    assert group["lag"] == 234

    browser.go("overview")
    wait_figure(browser, "Topics", str(len(topics)))
    wait_figure(browser, "Partitions", str(sum(topic["partitions"] for topic in topics)))
    browser.wait("a healthy cluster", lambda: browser.text("header .badge") == "Healthy")
    browser.go("brokers")
    wait_row(browser, State="Online", Replicas=str(broker["replicas"]), Leaders=str(broker["leaders"]))
    browser.go("topics")
    wait_row(browser, Topic="counted", Partitions="2", Replicas="1", Records="1,234")
    browser.go("topics", "counted", "partitions")
    wait_row(browser, Partition="1", Leader="Broker 1", Start_offset="0", End_offset="1,234")
    browser.go("groups")
    wait_row(browser, Group="counters", State="Empty", Members="0", Lag="234")
    browser.go("groups", "counters")
    wait_row(browser, Topic="counted", Partition="1", Committed="1,000", End_offset="1,234", Lag="234")
    browser.wait("the lag chart", lambda: browser.text(".legend strong") == "234")


def test_topic_is_created_configured_written_and_deleted_by_clicking(cluster, browser):
    def retention():
        return next(row for row in cluster.ask("topic", "config", "clicked") if row["name"] == "retention.ms")["value"]

    browser.go("topics")
    browser.click("Create topic")
    browser.type("topic", "not valid")
    browser.click("Create", within="//dialog")
    browser.wait("the server's reason", lambda: "not valid" in browser.text("dialog .notice").lower())
    browser.type("topic", "clicked")
    browser.type("partitions", "3")
    browser.type("retention", "2d")
    browser.click("Create", within="//dialog")
    browser.wait("the topic's page", lambda: browser.text("h1") == "clicked")
    assert (len(cluster.topic("clicked")["partitions"]), retention()) == (3, "172800000")

    browser.click("Produce record")
    browser.type("key", "k")
    browser.type("value", '{"id":12345678901234567890}')
    browser.submit("Produce")
    assert cluster.flotilla("consume", "clicked", "--key", "=") == 'k={"id":12345678901234567890}\n'
    wait_row(browser, Key="k")
    browser.click("Show the record")
    assert browser.text("dd:last-of-type .payload") == '{\n  "id": 12345678901234567890\n}'

    browser.click("Settings")
    browser.click("Edit", within="//tr[td='retention.ms']")
    browser.type("value", "7ms")
    browser.wait("the preview", lambda: "1 of the 1 records" in browser.text("dialog .notice.warn"))
    browser.type("value", "1h")
    browser.submit("Save")
    assert retention() == "3600000"

    browser.click("More actions")
    browser.click("Delete topic")
    browser.type("confirmation", "clicked")
    browser.submit("Delete")
    cluster.wait_settled()
    assert "clicked" not in [row["topic"] for row in cluster.ask("topic", "list") if row["state"] == "active"]


def test_hostile_names_and_payloads_stay_text(cluster, browser):
    def assert_no_markup():
        assert browser.run("return document.querySelectorAll('main img, .injected').length") == 0

    group = f"../{MARKUP}#%"
    value = json.dumps({MARKUP: MARKUP})
    cluster.flotilla("topic", "create", "hostile", "--wait")
    cluster.flotilla("produce", "hostile", "--key", "|", stdin=f"{MARKUP}|{value}\n")
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group, "client.id": MARKUP})
    try:
        consumer.subscribe(["hostile"])
        browser.wait("the consumer joins", lambda: (consumer.poll(0.2), consumer.assignment())[1])
        browser.go("groups")
        wait_row(browser, Group=group)
        assert_no_markup()
        browser.click_at("//td[@data-column='Group']/a[starts-with(., '../')]")
        wait_row(browser, Client=MARKUP)
        assert browser.text("h1") == group
        assert_no_markup()
    finally:
        consumer.close()
    browser.go("topics", "hostile")
    wait_row(browser, Key=MARKUP, Value=value)
    browser.click("Show the record")
    assert browser.text(".json-key") == json.dumps(MARKUP)
    assert_no_markup()
    browser.go("brokers")
    wait_row(browser, Rack=MARKUP)
    assert_no_markup()
    browser.go("topics", MARKUP)
    browser.wait("an error that quotes the name", lambda: MARKUP in browser.text(".notices"))
    assert_no_markup()


@pytest.mark.full
def test_records_are_browsed_by_offset_and_followed_live(cluster, browser):
    cluster.flotilla("topic", "create", "browsed", "--wait")
    cluster.flotilla("produce", "browsed", stdin="".join(f"{i}\n" for i in range(70)))
    browser.go("topics", "browsed")
    wait_column(browser, "Value", [str(i) for i in range(69, 19, -1)])
    browser.choose("position", "offset", within="//main")
    browser.type("offset", "5\n", within="main")
    wait_column(browser, "Value", [str(i) for i in range(5, 55)])
    browser.click("Load more")
    wait_column(browser, "Value", [str(i) for i in range(5, 70)])
    browser.click("Live tail")
    wait_column(browser, "Value", [str(i) for i in range(69, 19, -1)])
    cluster.flotilla("produce", "browsed", stdin="70\n")
    wait_column(browser, "Value", [str(i) for i in range(70, 19, -1)])
    browser.click("Traffic and partitions")
    browser.wait("a chart with traffic", lambda: cluster.flotilla("produce", "browsed", stdin="x\n") is not None
                 and browser.text(".legend strong")[:1] in tuple("123456789"))


def test_staged_messages_are_listed_and_decided_by_clicking(cluster, browser):
    cluster.flotilla("topic", "create", "due", "checks", "--partitions", 1, "--wait")
    cluster.flotilla("topic", "create", "held", "--deliver-to", "due", "--check-topic", "checks", "--wait")
    cluster.flotilla("produce", "held", "--delay", "1d", stdin="tomorrow\n")
    cluster.flotilla("produce", "held", "--half", "shop", stdin=MARKUP + "\n")
    browser.go("queues")
    wait_row(browser, Topic="held", Delayed="1", Half="1")
    browser.go("queues", "held")
    wait_row(browser, Id="0-1", State="Half")
    browser.click("Commit")
    browser.wait("the message", lambda: MARKUP in browser.text("dialog"))
    browser.submit("Commit")
    assert cluster.flotilla("consume", "due", "--follow", "--count", 1, "--timeout", "2m") == MARKUP + "\n"
    wait_column(browser, "Id", ["0-0"])
    browser.click("Discard")
    browser.wait("the message", lambda: "tomorrow" in browser.text("dialog"))
    browser.submit("Discard")
    assert cluster.ask("staged", "list", "held")["messages"] == []


def test_an_sqs_queue_is_one_row_by_its_own_name_and_is_created_purged_and_deleted_by_clicking(cluster, browser):
    def confirm(action):
        browser.click("More actions")
        browser.click(action)
        browser.type("confirmation", "reports")
        browser.submit(action)

    browser.go("queues")
    browser.click("Create queue")
    browser.type("queue", "reports")
    browser.type("target", "reports-failed")
    browser.submit("Create")
    cluster.flotilla("produce", "reports", stdin="job\n" * 25)
    cluster.flotilla("produce", "reports.sqs-delayed", "--delay", "15m", stdin="later\n")
    browser.go("queues")
    wait_row(browser, Queue="reports", Type="SQS queue", Waiting="25", Delayed="1", Dead_letters="0")
    wait_row(browser, Queue="reports-failed", Type="Dead-letter queue", Waiting="0", Oldest="None")
    browser.wait("the staging topics are listed", lambda: "Loading" not in browser.text("main"))
    assert ".sqs" not in browser.text("main")
    browser.click("reports")
    wait_figure(browser, "Waiting", "25")
    confirm("Purge")
    wait_figure(browser, "Waiting", "0")
    wait_figure(browser, "Delayed", "0")
    confirm("Delete")
    browser.wait("the queue is gone", lambda: "reports" not in [row["queue"] for row in cluster.ask("queue", "list")])


def test_a_fifo_queue_is_created_by_clicking_and_names_the_group_that_holds_it_up(cluster, browser):
    browser.go("queues")
    browser.click("Create queue")
    browser.type("queue", "orders.fifo")
    browser.submit("Create")
    cluster.flotilla("produce", "orders.fifo", "--key", ":", stdin="<b>ann:1\n" * 65536)
    cluster.flotilla("produce", "orders.fifo", "--key", ":", stdin="bob:1\n")

    def is_held_up():
        cluster.run("consume", "orders.fifo", "--share", "orders.fifo.sqs", "--count", 2, "--ack", "release")
        return cluster.ask("queue", "describe", "orders.fifo")["held_up_by"]

    eventually("one group fills the window", is_held_up, 90)
    browser.go("queues")
    wait_row(browser, Type="FIFO queue")
    browser.go("queues", "sqs", "orders.fifo")
    for words in ("The message group <b>ann holds up the others", "Deduplication scope"):
        browser.wait(words, lambda words=words: words in browser.text("main"))
    browser.click("More actions")
    browser.click("Purge")
    browser.wait("the dialog warns", lambda: "share groups have not read" in browser.text("dialog"))
    browser.type("confirmation", "orders.fifo")
    browser.submit("Purge")
    cluster.flotilla("queue", "delete", "orders.fifo", "--yes")


def test_a_redrive_is_started_shown_and_cancelled_by_clicking(cluster, browser):
    def fail(n, more=0):
        cluster.flotilla("produce", "scans", stdin="job\n" * more)
        cluster.flotilla("consume", "scans", "--share", "scans.sqs", "--follow", "--count", more or n,
                         "--ack", "reject", "--timeout", "2m")
        browser.go("queues", "sqs", "scans")
        wait_figure(browser, "Dead letters", str(n))

    def wait_text(selector, text):
        browser.wait(f"{selector} says {text}", lambda: text in browser.text(selector))

    for queue in ("scans", "faxes"):
        cluster.flotilla("queue", "create", queue, "--dead-letters", "failed")
    fail(3, more=3)
    browser.click("Show")
    wait_text("dialog", "job")
    browser.submit("Close")
    assert "Replay" not in browser.text("main")
    browser.go("queues", "sqs", "faxes")
    browser.click("Redrive")
    wait_text("dialog", "No dead letter in failed is from faxes.")

    for page, count in (("scans", "Dead letters"), ("failed", "Waiting")):
        browser.go("queues", "sqs", page)
        browser.click("Redrive")
        wait_text("dialog", "Up to 3 messages")
        browser.submit("Redrive")
        wait_figure(browser, count, "0")
        wait_text(".redrive", "Completed 3 moved.")
        fail(3)
    assert cluster.ask("queue", "describe", "faxes")["last_redrive"]["moved"] == 3  # that of the whole queue

    fail(500, more=497)
    cluster.flotilla("queue", "redrive", "scans", "--rate", 1, "--no-wait")
    wait_text(".redrive", "Running")
    browser.click("Cancel redrive")
    browser.submit("Cancel redrive")
    wait_text(".redrive", "Cancelled")
    assert cluster.ask("queue", "describe", "faxes")["last_redrive"]["status"] == "completed"


def test_a_chosen_message_and_a_chosen_dead_letter_are_deleted_by_clicking(cluster, browser):
    def values():
        return [row["Value"] for row in browser.rows() if "ID" in row]

    cluster.flotilla("queue", "create", "spam", "--dead-letters", "spam-dead")
    cluster.flotilla("produce", "spam", stdin="first\nsecond\n")
    browser.go("queues", "sqs", "spam")
    browser.wait("the waiting messages are listed", lambda: values() == ["first", "second"])
    browser.click("Delete this")
    assert "first" in browser.text("dialog")
    browser.submit("Delete")
    browser.wait("the other one stays", lambda: values() == ["second"])
    cluster.flotilla("consume", "spam", "--share", "spam.sqs", "--follow", "--count", 1, "--ack", "reject",
                     "--timeout", "2m")
    wait_figure(browser, "Dead letters", "1")
    browser.choose("state", "dead", "//main")
    browser.wait("the dead letter is listed", lambda: "Redrive this" in browser.text("main"))
    browser.click("Delete this")
    browser.submit("Delete")
    wait_figure(browser, "Dead letters", "0")
    cluster.flotilla("queue", "delete", "spam")
    cluster.flotilla("queue", "delete", "spam-dead")


def test_a_queue_is_changed_looked_into_and_redriven_in_part_by_clicking(cluster, browser):
    def values():
        return [row["Value"] for row in browser.rows() if "ID" in row]

    cluster.flotilla("queue", "create", "bills")
    cluster.flotilla("queue", "create", "unpaid", "--dead-letters", "parked")
    cluster.flotilla("produce", "bills", stdin=f"first\n{MARKUP}\n")
    browser.go("queues", "sqs", "bills")
    browser.wait("the waiting messages are listed", lambda: values() == ["first", MARKUP])
    browser.click("Edit settings")
    browser.type("dead-letters", "unpaid")
    browser.type("retention", "4d")
    browser.submit("Save")
    browser.wait("the settings show", lambda: "unpaid" in browser.text(".queue-settings"))
    assert cluster.ask("queue", "config", "bills")["retention_ms"] == 345600000
    cluster.flotilla("consume", "bills", "--share", "bills.sqs", "--follow", "--count", 2, "--ack", "reject",
                     "--timeout", "2m")
    wait_figure(browser, "Dead letters", "2")
    browser.choose("state", "dead", "//main")
    browser.click("Redrive this")
    assert ".sqs" not in browser.text("body")
    browser.submit("Redrive")
    browser.wait("the other one stays", lambda: values() == [MARKUP])

    browser.go("queues", "sqs", "unpaid")
    browser.click("More actions")
    browser.click("Delete")
    browser.wait("the dependent is named", lambda: "bills" in browser.text("dialog"))
    browser.submit("Cancel")
    browser.click("Return messages")
    browser.wait("the plan shows", lambda: "Up to 1 message" in browser.text("dialog"))
    browser.submit("Redrive")
    browser.go("queues", "sqs", "bills")
    wait_figure(browser, "Waiting", "2")


def test_a_queue_named_with_markup_is_shown_as_text(cluster, browser):
    cluster.flotilla("topic", "create", "marked", "--partitions", 1, "--wait")
    cluster.flotilla("group", "reset", MARKUP + "q", "marked", "--share")
    browser.go("queues")
    wait_row(browser, Queue=MARKUP + "q", Waiting="0")
    browser.go("queues", "share", MARKUP + "q")
    wait_figure(browser, "Waiting", "0")
    assert browser.text("h1") == MARKUP + "q"
    assert not browser.run("return document.querySelector('.injected')")
    cluster.flotilla("queue", "delete", MARKUP + "q")


def test_pending_and_dead_records_are_listed_and_replayed_by_clicking(cluster, browser):
    def work(outcome):
        words = ["--share", "workers", "--follow", "--count", 1, "--ack", outcome, "--timeout", "2m"]
        return cluster.flotilla("consume", "jobs", *words)

    cluster.flotilla("topic", "create", "jobs", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "jobs", stdin="<b class=injected>\nslow\n")
    settings = ["share.auto.offset.reset=earliest", "share.retry.backoff.ms=1h", "share.retry.backoff.max.ms=1h"]
    cluster.flotilla("group", "config", "workers", "--dead-letters", "dlq.jobs", *(f"--set={s}" for s in settings))
    work("reject")
    work("release")
    browser.go("queues")
    wait_row(browser, Queue="workers", Type="Share group", Waiting="0", In_flight="1", Dead_letters="1")
    browser.go("groups", "workers")
    wait_row(browser, Offset="1", Attempts="1", Status="Backing off")
    wait_row(browser, Offset="0", Reason="Rejected", Value="<b class=injected>")
    browser.click("Replay")
    browser.submit("Replay")
    assert work("accept") == "<b class=injected>\n"


@pytest.mark.full
def test_offsets_are_previewed_and_reset_by_clicking(cluster, browser):
    cluster.flotilla("topic", "create", "replayed", "--wait")
    cluster.flotilla("produce", "replayed", stdin="x\n" * 9)
    cluster.flotilla("group", "reset", "replayers", "replayed", "--to", "4")
    browser.go("groups", "replayers")
    wait_figure(browser, "Lag", "5")
    browser.click("Reset offsets")
    browser.choose("position", "end")
    preview = [{"Partition": "0", "Committed": "4", "New offset": "9", "New lag": "0"}]
    browser.wait("the preview", lambda: browser.rows("dialog") == preview)
    assert cluster.ask("group", "describe", "replayers")["lag"] == 5
    browser.submit("Reset offsets")
    assert cluster.ask("group", "describe", "replayers")["lag"] == 0


@pytest.mark.full
def test_users_acls_and_long_lists_are_shown(cluster, browser):
    cluster.flotilla("user", "create", MARKUP, stdin="a long password\n")
    cluster.flotilla("acl", "add", "alice", "--operation", "read", "--group", MARKUP)
    cluster.flotilla("topic", "create", "wide", "--partitions", 27)
    browser.go("access")
    wait_row(browser, User=MARKUP)
    browser.click("ACLs")
    wait_row(browser, Principal="User:alice", Permission="Allow", Operation="Read", Name=MARKUP)
    browser.go("topics", "wide", "partitions")
    wait_column(browser, "Partition", [str(i) for i in range(25)])
    browser.click_at("//section/div[@class='pager' and not(@hidden)]/button[@aria-label='Next page']")
    wait_column(browser, "Partition", ["25", "26"])


@pytest.mark.full
def test_operation_is_shown_with_the_state_that_the_cli_gives(cluster, browser):
    cluster.flotilla("broker", "maintenance", 1)
    browser.go("operations")
    wait_figure(browser, "In progress", "1")

    def rows_agree():
        (operation,) = cluster.ask("cluster", "operations")
        return any(row.get("State") == operation["state"].capitalize()
                   and row["Operation"].lower().startswith(operation["description"]) for row in browser.rows())

    browser.wait("the operation's row", rows_agree)
    browser.go("brokers")
    wait_row(browser, State="Maintenance")


def test_a_streams_group_shows_its_status_and_then_its_tasks(cluster, browser):
    with Connection(cluster.bootstrap) as c:
        member = Member(c, "job", "a", [subtopology("0", "job-in", logs=["job-log"])], process_id=MARKUP)
        member.beat()
        browser.go("groups", "job")
        browser.wait("the status", lambda: member.beat() and "job-in are missing" in browser.text("main"))
        create_topic(c, "job-in", 1)
        settle(member)
    wait_row(browser, Process=MARKUP, Task="0_0", Role="active", Lag="0")
    browser.go("topics", "job-in", "groups")
    wait_row(browser, Group="job")
    browser.click("More actions")
    browser.click("Add partitions")
    browser.wait("the warning", lambda: "streams group job may stop" in browser.text("dialog"))
    browser.click("Cancel", "//dialog")
