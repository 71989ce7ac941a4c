"""Each list of the console says what it leaves out, reaches every item, and has a bounded size."""

import json
import re
import struct
from pathlib import Path

import pytest
from cluster import TestCluster, eventually, is_sanitized
from confluent_kafka import Producer
from selenium.webdriver import ActionChains, Keys
from servers.mirrors import SMALL
from test_console_browser import wait_figure, wait_row
from web.accessibility import presentation_faults
from web.browser import DESKTOP, PHONE, Browser
from web.console_client import ConsoleClient, sign_in_link
from wire import Connection

MIB = 1 << 20


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("lists") / "cluster", 1, 1, SMALL) as started:
        started.wait_settled()
        yield started


@pytest.fixture(scope="module")
def signed_in(cluster, tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("profile")) as browser:
        browser.open(sign_in_link(cluster["controller1"]))
        yield browser


@pytest.fixture
def browser(signed_in):
    yield signed_in
    signed_in.resize(*DESKTOP)
    assert signed_in.script_errors() == []


def lines(numbers):
    return "".join(f"{number}\n" for number in numbers)


def reject(cluster, topic, group, count):
    cluster.flotilla("consume", topic, "--share", group, "--follow", "--count", count, "--ack", "reject",
                     "--timeout", "2m")


def wait_dead_letters(cluster, queue, count):
    eventually(f"{count} dead letters", lambda: cluster.ask("queue", "describe", queue)["dead_letters"] == count, 120)


def wait_text(browser, selector, words):
    browser.wait(f"{selector} says {words!r}", lambda: words in browser.text(selector))


def wait_messages(browser, numbers):
    values = [str(number) for number in numbers]
    browser.wait(f"the messages {values}", lambda: [row["Value"] for row in browser.rows() if "ID" in row] == values)


def pages(ask, name):
    """The messages of each page. `ask` gets the start of a page, or None."""
    page = ask(None)
    yield page[name]
    while page["next"]:
        page = ask(page["next"])
        yield page[name]


def values_by_cli(cluster, name, *words):
    def ask(start):
        return cluster.ask(*words, "--count", 3, *(["--start", start] if start else []))
    found = list(pages(ask, name))
    assert all(len(page) == 3 for page in found[:-1]) and 1 <= len(found[-1]) <= 3
    return [int(message["value"]) for page in found for message in page]


def test_pages_of_the_cli_hold_each_message_of_several_topics_and_partitions_once(cluster):
    cluster.flotilla("topic", "create", "left", "right", "dlq.both", "--partitions", 2, "--wait")
    for i, (topic, partition) in enumerate((topic, partition) for topic in ("left", "right") for partition in (0, 1)):
        cluster.flotilla("produce", topic, "--partition", partition, stdin=lines(range(4 * i, 4 * i + 4)))
    for topic in ("right", "left"):
        cluster.flotilla("group", "reset", "both", topic, "--share", "--to", "beginning")
    cluster.flotilla("group", "config", "both", "--dead-letters=dlq.both", "--set=share.retry.backoff.ms=1h",
                     "--set=share.retry.backoff.max.ms=1h")
    assert values_by_cli(cluster, "messages", "queue", "peek", "both") == list(range(16))
    assert "add --start left:0-3" in cluster.flotilla("queue", "peek", "both", "--count", 3)
    assert "invalid --start" in cluster.run("queue", "peek", "both", "--start", "17").stderr

    cluster.flotilla("consume", "right", "--share", "both", "--follow", "--count", 8, "--ack", "release",
                     "--timeout", "2m")
    assert values_by_cli(cluster, "messages", "queue", "peek", "both", "--state", "in-flight") == list(range(8, 16))
    pending = cluster.ask("group", "pending", "both", "--start", "right:0-3", "--count", 2)
    assert [(row["topic"], row["partition"], row["offset"]) for row in pending] == [("right", 0, 3), ("right", 1, 0)]

    reject(cluster, "left", "both", 8)
    wait_dead_letters(cluster, "both", 8)
    assert sorted(values_by_cli(cluster, "records", "dlq", "list", "both")) == list(range(8))
    assert sorted(values_by_cli(cluster, "messages", "queue", "peek", "both", "--state", "dead")) == list(range(8))


def test_pages_of_delayed_messages_follow_their_due_time(cluster):
    cluster.flotilla("queue", "create", "timed")
    for delay, numbers in (("14m", range(4, 8)), ("10m", range(4))):
        cluster.flotilla("produce", "timed.sqs-delayed", "--partition", 0, "--delay", delay, stdin=lines(numbers))
    assert values_by_cli(cluster, "messages", "queue", "peek", "timed", "--state", "delayed") == list(range(8))


def peak_mib(node):
    return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{node.pid()}/status").read_text())[1]) >> 10


@pytest.mark.ci
def test_large_messages_are_all_reached_in_small_responses_without_swelling_the_controller(start_cluster):
    cluster = start_cluster()
    cluster.flotilla("queue", "create", "reports", "--dead-letters", "failed")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    for _ in range(140):  # more than one action may read
        producer.produce("reports", b"x" * 990_000, partition=0)
    assert producer.flush(300) == 0
    console = ConsoleClient.with_token(cluster["controller1"])
    before = peak_mib(cluster["controller1"])

    def assert_all_are_listed(action, name, **options):
        def ask(start):
            page = console.call(action, args=["reports"], options={"count": 1000, "start": start, **options})
            assert len(json.dumps(page)) < 3 * MIB
            return page
        messages = [message for page in pages(ask, name) for message in page]
        assert len({message["id"] for message in messages}) == len(messages) == 140
        assert all(message["is_shortened"] and message["size_bytes"] == 990_000 for message in messages)

    assert_all_are_listed("queue/peek", "messages")
    cluster.flotilla("consume", "reports", "--share", "reports.sqs", "--follow", "--count", 140, "--ack", "reject",
                     "--format", "%o", "--timeout", "2m")
    wait_dead_letters(cluster, "reports", 140)
    assert_all_are_listed("queue/peek", "messages", state="dead")
    assert_all_are_listed("dlq/list", "records")
    assert console.call("dlq/list", args=["reports"], options={"count": 0})["is_total_partial"]
    quarantine_mib = 320 if is_sanitized() else 0  # ASan holds back 256 MiB of freed memory, and its shadow.
    assert peak_mib(cluster["controller1"]) - before < 64 + quarantine_mib


@pytest.mark.ci
def test_every_dead_letter_is_reached_by_paging_and_by_its_id(cluster, browser):
    cluster.flotilla("queue", "create", "mails", "--dead-letters", "bounced")
    cluster.flotilla("produce", "mails", "--partition", 0, stdin=lines(range(130)))
    reject(cluster, "mails", "mails.sqs", 130)
    wait_dead_letters(cluster, "mails", 130)
    letters = cluster.ask("dlq", "list", "mails")["records"]
    values = [letter["value"] for letter in letters]
    for address in (("queues", "sqs", "mails"), ("groups", "mails.sqs")):
        browser.go(*address)
        wait_messages(browser, values[:20])
        for first in range(20, 130, 20):
            browser.click_at("//div[@class='pager'][form]/button[@aria-label='Next page']")
            wait_messages(browser, values[first:first + 20])
        wait_text(browser, ".pager:has(form)", "Page 7, the last")
        browser.click_at("//div[@class='pager'][form]/button[@aria-label='Previous page']")
        wait_messages(browser, values[100:120])
        browser.type("id", letters[127]["id"] + "\n", within="main")
        wait_messages(browser, values[127:])
        browser.type("id", "0-999\n", within="main")
        wait_text(browser, ".pager:has(form)", "0-999 is not in this list")


@pytest.mark.full
def test_a_shortened_dead_letter_leads_to_its_whole_record(cluster, browser):
    cluster.flotilla("queue", "create", "scans", "--dead-letters", "unreadable")
    cluster.flotilla("produce", "scans", stdin="x" * 100_000 + "the end\n")
    reject(cluster, "scans", "scans.sqs", 1)
    wait_dead_letters(cluster, "scans", 1)
    browser.go("queues", "sqs", "scans")
    browser.click("Show")
    assert "the end" not in browser.text("dialog")
    assert presentation_faults(browser) == []
    browser.click("Show all of it", within="//dialog")
    wait_text(browser, ".record-page", "xthe end")
    assert "unreadable" in browser.driver.current_url


def test_queues_that_share_a_dead_letter_queue_show_their_own_counts(cluster, browser):
    counts = {"prints": 3, "faxes": 2}
    for queue, count in counts.items():
        cluster.flotilla("queue", "create", queue, "--dead-letters", "jammed")
        cluster.flotilla("produce", queue, stdin="job\n" * count)
        reject(cluster, queue, f"{queue}.sqs", count)
    wait_dead_letters(cluster, "faxes", 5)
    assert cluster.flotilla("queue", "list").count("5 (shared)") == 2
    browser.go("queues")
    wait_row(browser, Queue="faxes", Dead_letters="up to 5")
    for queue, count in counts.items():
        browser.go("queues", "sqs", queue)
        wait_figure(browser, "Dead letters", str(count))
        assert "of 5 in jammed" in browser.text('[data-figure="Dead letters"]')


def test_a_fifo_queue_shows_the_groups_and_names_the_one_with_the_most_blocked_messages(cluster, browser):
    cluster.flotilla("queue", "create", "carts.fifo", "--visibility-timeout", "1h")
    cluster.flotilla("produce", "carts.fifo", "--key", ":", stdin="ann:1\n" * 30 + "bob:1\n")
    cluster.flotilla("consume", "carts.fifo", "--share", "carts.fifo.sqs", "--follow", "--count", 2, "--ack", "release",
                     "--timeout", "2m")
    assert "Most blocked  message group ann" in cluster.flotilla("queue", "describe", "carts.fifo")
    assert cluster.ask("queue", "describe", "carts.fifo")["held_up_by"] is None
    browser.go("queues", "sqs", "carts.fifo")
    wait_row(browser, Message_group="ann")
    wait_text(browser, '[data-figure="Waiting"]', "most in ann")
    assert browser.text(".notices") == ""


@pytest.mark.parametrize("search", ["", "7"])
def test_live_tail_shows_a_burst_without_a_gap_or_says_that_it_left_records_out(cluster, browser, search):
    topic = f"bursts{search}"

    def burst(first, end):
        """One batch, so that a refresh sees all of it or nothing. Returns the numbers that the list then has."""
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "linger.ms": 60000})
        producer.list_topics(topic, 60)
        for number in range(first, end):
            producer.produce(topic, f"7 {number}", partition=0)
        assert producer.flush(120) == 0
        browser.wait("the newest record", lambda: browser.text('.record [data-column="Value"]') == f"7 {end - 1}")
        return [int(row["Value"].split()[1]) for row in browser.rows()]

    cluster.flotilla("topic", "create", topic, "--partitions", 1, "--wait")
    browser.go("topics", topic)
    browser.type("text", search, within=".query")
    browser.click("Live tail")
    wait_text(browser, ".table > .empty", "Waiting for records")
    assert burst(0, 200) == list(range(199, -1, -1))
    assert browser.text(".remarks") == ""
    assert burst(200, 1000) == list(range(999, 499, -1))
    assert "left out the older ones" in browser.text(".remarks")
    browser.click("Export")
    assert "The whole result" in browser.text("dialog")


@pytest.mark.full
def test_a_client_that_is_not_among_the_busiest_is_found_by_the_filter(cluster, browser):
    def introduce(client_id):
        with Connection(cluster.bootstrap) as connection:
            connection.send(struct.pack(">hhih", 3, 1, 1, len(client_id)) + client_id.encode() + bytes(4))  # Metadata
            connection.receive()

    introduce("quiet-one")
    for number in range(1100):
        introduce(f"crowd-{number}")
        introduce(f"crowd-{number}")
    browser.go("clients")
    wait_text(browser, ".notices", "only their busiest clients")
    browser.driver.find_element("css selector", ".toolbar input").send_keys("quiet-one")
    browser.click("quiet-one")
    wait_row(browser, Connections="0")


def test_a_queues_page_fits_a_phone_and_a_laptop(cluster, browser):
    cluster.flotilla("queue", "create", "fitted", "--dead-letters", "unfit")
    browser.go("queues", "sqs", "fitted")
    wait_figure(browser, "Dead letters", "0")
    browser.resize(1280, 800)
    assert len(set(browser.run("return [...document.querySelectorAll('.figures > div')].map((e) => e.offsetTop)"))) == 1
    browser.resize(*PHONE)
    sizes = "return [...document.querySelectorAll('header.page .actions > button:not([hidden])')]" \
            ".map((e) => parseInt(getComputedStyle(e).fontSize))"
    assert browser.run(sizes) == [14, 14]


def test_two_badges_fit_the_header_on_a_phone(browser):
    browser.go("overview")
    wait_text(browser, "header .line .line", "Healthy")
    browser.resize(*PHONE)
    assert browser.run("""
        const badges = document.querySelector('header .line .line'), first = badges.firstChild;
        first.textContent = 'Partly unavailable';
        badges.append(Object.assign(first.cloneNode(), { textContent: 'Applications need attention' }));
        badges.style.fontSize = first.style.fontSize = badges.lastChild.style.fontSize = '15px';
        return badges.lastChild.getBoundingClientRect().right""") <= PHONE[0]


@pytest.mark.full
def test_a_dead_letter_is_found_and_redriven_with_the_keyboard_alone(cluster, browser):
    def press(*keys):
        ActionChains(browser.driver).send_keys(*keys).perform()

    def focused():
        return browser.run("const e = document.activeElement; return e.ariaLabel ?? e.textContent")

    def tab_to(label, is_backwards=False):
        for _ in range(200):
            if focused() == label:
                assert browser.run("return getComputedStyle(document.activeElement).outlineStyle") != "none"
                return
            keys = ActionChains(browser.driver)
            if is_backwards:
                keys.key_down(Keys.SHIFT)
            keys.send_keys(Keys.TAB).key_up(Keys.SHIFT).perform()
        pytest.fail(f"Tab does not reach {label}")

    cluster.flotilla("queue", "create", "typed", "--dead-letters", "mistyped")
    cluster.flotilla("produce", "typed", "--partition", 0, stdin=lines(range(21)))
    reject(cluster, "typed", "typed.sqs", 21)
    wait_dead_letters(cluster, "typed", 21)
    values = [letter["value"] for letter in cluster.ask("dlq", "list", "typed")["records"]]
    browser.go("topics")
    browser.driver.refresh()
    browser.wait("the page", lambda: browser.text("h1") == "Topics")
    tab_to("Queues")
    press(Keys.ENTER)
    wait_row(browser, Queue="typed")
    tab_to("typed")
    press(Keys.ENTER)
    wait_messages(browser, values[:20])
    tab_to("Next page")
    press(Keys.ENTER)
    wait_messages(browser, values[20:])
    assert focused() == "Next page"
    tab_to("Redrive this", is_backwards=True)
    press(Keys.ENTER)
    browser.wait("the dialog", lambda: browser.text("dialog footer [type=submit]:enabled"))
    tab_to("Redrive")
    press(Keys.ENTER)
    wait_figure(browser, "Dead letters", "20")
    assert [message["value"] for message in cluster.ask("queue", "peek", "typed")["messages"]] == values[20:]


@pytest.mark.full
def test_pending_records_are_paged(cluster, browser):
    def wait_offsets(offsets):
        browser.wait("the page", lambda: [int(row["Offset"]) for row in browser.rows() if "Status" in row] == offsets)

    cluster.flotilla("topic", "create", "slow", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "slow", stdin=lines(range(23)))
    cluster.flotilla("group", "config", "idlers", "--set=share.auto.offset.reset=earliest",
                     "--set=share.retry.backoff.ms=1h", "--set=share.retry.backoff.max.ms=1h")
    cluster.flotilla("consume", "slow", "--share", "idlers", "--follow", "--count", 23, "--ack", "release",
                     "--timeout", "2m")
    browser.go("groups", "idlers")
    wait_offsets(list(range(20)))
    browser.click_at("//div[@class='pager' and not(@hidden)][form]/button[@aria-label='Next page']")
    wait_offsets([20, 21, 22])


def test_every_staged_message_is_reached_by_paging_and_by_its_id(cluster, browser):
    cluster.flotilla("topic", "create", "due", "--wait")
    cluster.flotilla("topic", "create", "held", "--deliver-to", "due", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "held", "--delay", "1d", stdin=lines(range(600)))
    browser.go("queues", "held")
    wait_row(browser, Id="0-19")
    browser.click_at("//div[@class='pager'][form]/button[@aria-label='Next page']")
    wait_row(browser, Id="0-20")
    browser.type("id", "0-577\n", within="main")
    wait_row(browser, Id="0-577", State="Delayed")
    browser.click_at("//div[@class='pager'][form]/button[@aria-label='Next page']")
    wait_row(browser, Id="0-578")
    browser.type("id", "0-999\n", within="main")
    wait_text(browser, "main", "0-999 of held is not pending")
