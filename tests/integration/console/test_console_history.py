"""The console's charts, over a made-up day in the controller's history file."""

import math
import struct
import time

import pytest
from cluster import TestCluster
from selenium.webdriver import ActionChains
from web.browser import Browser
from web.console_client import sign_in_link
from wire import APIS, crc32c

MARKUP = "<img src=x onerror=alert(1)>"


def frame(time_ms, **entry):
    """An entry has the same encoding in a response, where it follows 24 bytes and precedes 2."""
    body = APIS["DescribeHistory"].encode("response", 0, {"events": [{"time_ms": time_ms, **entry}]})[24:-2]
    head = b"FLHY" + struct.pack(">II", 1, len(body))
    return head + struct.pack(">I", crc32c(head + body)) + body


def day(now_ms):
    for age in range(2800):
        records = int(60000 + 25000 * math.sin(age / 130) + 3000 * math.sin(age / 3) * math.sin(age / 11))
        traffic = {"produced_bytes": records * 900, "produced_records": records,
                   "fetched_bytes": records * (4000 if 100 < age < 130 else 1700), "writes": 1000,
                   "write_us": 4_000_000, "slowest_write_us": 25_000, "errors": 90, "rejections": 30}
        backlog = {"lag": records, "waiting": records, "in_flight": 9000, "sent_per_second": records / 30,
                   "finished_per_second": 2000}
        if not 500 < age < 540:
            yield frame(now_ms - age * 30000, entry_class="sample", sample={
                "duration_ms": 30000, "is_partial": 300 < age < 360, "brokers": [{"node_id": 1, "traffic": traffic}],
                "topics": [{"name": "orders", "traffic": traffic}],
                "groups": [{"id": group, "topic": "orders", "backlog": backlog} for group in ("billing", "workers")]})
    for minutes, kind, name, message in (
        (600, "reload", "broker 1", "ten hours ago"),
        (180, "problem", "broker 2", "broker 2 is offline"),
        (150, "problem_ended", "broker 2", "broker_offline ended after 30 min"),
        (65, "reset", "group billing", MARKUP),
    ):
        yield frame(now_ms - minutes * 60000, entry_class="health",
                    event={"kind": kind, "object": name, "message": message, "permission": "describe"})


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["broker:offsets.topic.num.partitions=1"]
    with TestCluster(tmp_path_factory.mktemp("history") / "cluster", 1, 1, settings) as running:
        running.flotilla("topic", "create", "orders", "--partitions", 1, "--wait")
        running.flotilla("group", "reset", "billing", "orders")
        running.flotilla("group", "reset", "workers", "orders", "--share")
        running["controller1"].stop()
        (running["controller1"].data / "history").write_bytes(b"".join(day(int(time.time() * 1000))))
        running.up()
        yield running


@pytest.fixture(scope="module")
def browser(cluster, tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("profile")) as opened:
        opened.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Kolkata"})
        opened.open(sign_in_link(cluster["controller1"]))
        yield opened
        assert opened.script_errors() == []


def spans(browser, selector):
    """The left and right edge of these parts of the first chart."""
    return browser.run("""return [...document.querySelector('.plot')?.querySelectorAll(arguments[0]) ?? []]
        .map((part) => part.getBBox()).map(({x, width}) => [x, x + width])""", selector)


def point_at(browser, x):
    plot = browser.driver.find_element("css selector", ".plot")
    return ActionChains(browser.driver).move_to_element_with_offset(plot, round(x - plot.size["width"] / 2), 0)


@pytest.mark.parametrize("page", [
    ("brokers", "1"), ("topics", "orders", "partitions"), ("groups", "billing"), ("queues", "share", "workers"),
    ("overview",),
])
def test_chart_opens_filled_and_no_line_crosses_the_gap(browser, page):
    browser.go(*page)
    browser.wait("the history", lambda: spans(browser, ".gap") and len(spans(browser, ".line")) >= 4)
    middle = sum(spans(browser, ".gap")[0]) / 2
    sides = {(left < middle, right < middle) for left, right in spans(browser, ".line")}
    assert sides == {(True, True), (False, False)}
    point_at(browser, middle).perform()
    browser.wait("the tooltip", lambda: "Nothing was measured" in browser.text(".tip"))
    assert browser.text(".legend strong") == "\N{EN DASH}"


def test_event_is_marked_and_zoomed_into_and_the_cli_reads_its_time(cluster, browser):
    browser.go("overview")
    browser.wait("the marks", lambda: spans(browser, ".mark.info"))
    assert spans(browser, ".period.bad")
    assert spans(browser, ".partial")
    x = spans(browser, ".mark.info")[0][0] + 5
    point_at(browser, x).perform()
    browser.wait("the tooltip", lambda: MARKUP in browser.text(".tip"))
    point_at(browser, x - 20).click_and_hold().move_by_offset(40, 0).release().perform()
    browser.wait("only that event", lambda: [row["What"] for row in browser.rows(".events")] == [MARKUP])
    shown = browser.rows(".events")[0]["Time"]
    assert shown.endswith(" +05:30")
    events = cluster.ask("cluster", "events", "--from", shown, "--until", shown)
    assert [event["message"] for event in events] == [MARKUP]
    browser.click("24 h")
    browser.click("Time")
    browser.wait("the whole day", lambda: browser.rows(".events")[0]["What"] == "ten hours ago")


def test_latency_and_errors_are_charted_and_a_filter_chooses_the_events(browser):
    def legends():
        return browser.run("return [...document.querySelectorAll('.legend')].slice(2).map((e) => e.textContent)")

    browser.go("brokers", "1")
    browser.go("overview")
    browser.click("6 h")
    browser.wait("the marks", lambda: spans(browser, ".mark.info"))
    assert spans(browser, ".mark line") == []
    plots = browser.driver.find_elements("css selector", ".plot")
    for i, wanted in enumerate(["Mean4 msSlowest25 ms", "Ordinary2/sRejections1/s"]):
        ActionChains(browser.driver).move_to_element(plots[2 + i]).perform()
        browser.wait(wanted, lambda i=i, wanted=wanted: legends()[i] == wanted)
    browser.choose("kind", "problem", "//main")
    browser.type("events", "broker 2", "main")
    browser.wait("two events", lambda: [row["Kind"] for row in browser.rows(".events")] == ["Problem ended", "Problem"])
    assert spans(browser, ".mark.info") == []


@pytest.mark.full
def test_show_earlier_reaches_the_events_that_one_response_leaves_out(tmp_path):
    first_ms = int(time.time() * 1000) - 3600000
    burst = (frame(first_ms + i * 1000, entry_class="health",
                   event={"kind": "reload", "object": "broker 1", "message": f"burst {i}.", "permission": "describe"})
             for i in range(1100))
    with TestCluster(tmp_path / "cluster", 1, 1) as busy, Browser(tmp_path / "profile") as browser:
        busy["controller1"].stop()
        (busy["controller1"].data / "history").write_bytes(b"".join(burst))
        busy.up()
        browser.open(sign_in_link(busy["controller1"]))
        browser.go("overview")
        browser.wait("the remark", lambda: "earlier events not listed" in browser.text("main"))
        browser.type("events", "burst 0.", "main")
        browser.wait("no such event", lambda: browser.rows(".events") == [])
        browser.click("Show earlier")
        browser.wait("the first event", lambda: [row["What"] for row in browser.rows(".events")] == ["burst 0."])
        assert "not listed" not in browser.text("main")
        assert browser.script_errors() == []
