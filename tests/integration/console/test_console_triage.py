"""The table of findings, with twenty real incidents on one cluster."""

import threading

import pytest
from cluster import TestCluster, eventually
from confluent_kafka import Consumer, Producer
from web.accessibility import presentation_faults
from web.browser import DESKTOP, Browser
from web.console_client import sign_in_link

pytestmark = pytest.mark.full

STORE = "order-enrichment-KSTREAM-AGGREGATE-STATE-STORE-0000000003"
MARKUP = "<b class=injected>"
STOPPED = {
    "billing": "orders", "fraud-scoring": "payments", "search-indexer": "products", "warehouse-sync": "orders",
    "email-receipts": "payments", "nightly-export": "clicks", "recommendations": "clicks", MARKUP: "products",
    "order-enrichment-streams-production": f"{STORE}-repartition", "state-backup": f"{STORE}-changelog",
    "s3-sink": "clicks",
}
REJECTED = {"image-uploader": "thumbnails", "profile-service": "profiles", "sensor-gateway": "readings"}
FINDINGS = 20


def prepare(cluster):
    for topic in {*STOPPED.values(), "audit", "ledger"}:
        cluster.flotilla("topic", "create", topic, "-p", 1, "--wait")
    for topic, setting in (("thumbnails", "max.message.bytes=2000"), ("profiles", "cleanup.policy=compact"),
                           ("readings", "message.timestamp.before.max.ms=60000")):
        cluster.flotilla("topic", "create", topic, "-p", 1, "--config", setting, "--wait")
    cluster.flotilla("quota", "set", "--client-id", "bulk-importer", "producer_byte_rate=2000")
    for group in ("shipping", "dispatch", "ledger-reader"):
        cluster.flotilla("group", "config", group, "--lag-limit", "20s")
    for group in ("compliance", "archiver"):
        cluster.flotilla("group", "reset", group, "audit")
    cluster.flotilla("produce", "audit", stdin="x\n" * 2000)
    cluster.flotilla("topic", "trim", "audit", "--to", 1200, "--yes")
    for i, (group, topic) in enumerate(STOPPED.items()):
        cluster.flotilla("group", "config", group, "--lag-limit", "20s")
        cluster.flotilla("group", "reset", group, topic, "--to", "end")
        cluster.flotilla("produce", topic, stdin="waiting\n" * 137 * (i + 1))


def run_applications(cluster, done):
    def settings(client_id):
        return {"bootstrap.servers": cluster.bootstrap, "client.id": client_id, "log_level": 0}

    producers = {topic: Producer(settings(client)) for client, topic in REJECTED.items()}
    importer, tracker = Producer(settings("bulk-importer")), Producer(settings("tracker"))
    ledger = Producer(settings("ledger") | {"transactional.id": "ledger-1", "transaction.timeout.ms": 900_000})
    ledger.init_transactions(120)
    ledger.begin_transaction()
    ledger.produce("ledger", "open")
    ledger.flush(120)
    consumers = []
    for group, topic in (("shipping", "orders"), ("dispatch", "payments"), ("ledger-reader", "ledger")):
        cluster.flotilla("group", "reset", group, topic, "--to", "beginning")
        consumers.append(Consumer(settings(f"{group}-app") | {"group.id": group, "enable.auto.commit": False}))
        consumers[-1].subscribe([topic])
    while not done.wait(0.5):
        for topic, producer in producers.items():
            producer.produce(topic, "x" * 5000, timestamp=1000)
        importer.produce("products", "x" * 5000)
        tracker.produce("clicks", "x" * 1000)
        for client in (*producers.values(), importer, tracker, *consumers):
            client.poll(0)
    for consumer in consumers:
        consumer.close()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["broker:offsets.topic.num.partitions=1", "broker:transaction.state.log.num.partitions=1"]
    with TestCluster(tmp_path_factory.mktemp("triage") / "cluster", 1, 1, settings) as running:
        prepare(running)
        done = threading.Event()
        thread = threading.Thread(target=run_applications, args=[running, done])
        thread.start()
        try:
            eventually("all are listed", lambda: len(running.cluster_status()["findings"]) >= FINDINGS, 240, 2)
            yield running
        finally:
            done.set()
            thread.join()


@pytest.fixture(scope="module")
def browser(cluster, tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("profile")) as opened:
        opened.open(sign_in_link(cluster["controller1"]))
        yield opened
        assert opened.script_errors() == []


def open_finding(browser, name):
    browser.go("clients")
    browser.go("overview")
    browser.click_at("//button[starts-with(., 'Show all ')]")
    browser.click(name)
    browser.wait("the details", lambda: name in browser.text("dialog h2"))


def is_clipped(browser):
    return browser.run("""return [...document.querySelectorAll('main .scroll')]
        .some((e) => e.scrollWidth > e.clientWidth)""")


def test_findings_take_one_line_each_with_lost_records_first_and_the_charts_stay_in_view(cluster, browser):
    browser.go("overview")
    browser.wait("the findings and their beginnings", lambda: len(browser.rows(".findings")) == FINDINGS
                 and all(":" in row["Since"] for row in browser.rows(".findings")))
    rows = browser.rows(".findings")
    assert [(row["Finding"], row["Impact"]) for row in rows[:2]] == [("Lost records", "1,200 records lost")] * 2
    assert [row["Finding"] for row in rows[-4:]] == ["Refused"] * 3 + ["Throttled"]
    assert {row["Cause"] for row in rows[-4:-1]} == {"MESSAGE_TOO_LARGE", "INVALID_RECORD", "INVALID_TIMESTAMP"}
    began = {f["object"]: f["wait"]["since_ms"] for f in cluster.cluster_status()["findings"] if f["wait"]}
    assert began[rows[2]["What"]] <= began[rows[-5]["What"]]
    assert max(browser.run("return [...document.querySelectorAll('.findings tr')].map((e) => e.offsetHeight)")) < 40
    bottoms = browser.run("return [...document.querySelectorAll('.plot')].map((e) => e.getBoundingClientRect().bottom)")
    assert len(bottoms) == 4 and max(bottoms) <= DESKTOP[1]
    assert browser.run("return document.querySelector('.injected')") is None
    assert presentation_faults(browser) == []


def test_a_listed_group_is_never_green_and_its_page_shows_the_facts(browser):
    browser.go("groups")
    browser.wait("the groups", lambda: ("Stable", "Stuck") in [(r["State"], r["Findings"]) for r in browser.rows()])
    assert browser.rows()[0]["Findings"] == "Lost records"
    assert not browser.text("main .badge.good") and not is_clipped(browser)
    browser.go("groups", "shipping")
    browser.wait("the limit", lambda: "limit: 20 s" in browser.text("main"))
    assert browser.rows()[-1]["Measured from"] == "Its commit"
    assert not browser.text("main .badge.good") and not is_clipped(browser)
    assert presentation_faults(browser) == []


def test_details_lead_to_the_oldest_unread_record(browser):
    open_finding(browser, "billing")
    assert presentation_faults(browser) == []
    browser.click("Partition 0, offset 0", "//dialog")
    browser.wait("the record", lambda: "waiting" in browser.text(".record-page"))


def test_details_lead_to_the_client_and_its_errors(browser):
    open_finding(browser, "image-uploader")
    browser.click("image-uploader", "//dialog")
    browser.wait("its error", lambda: any(
        (row.get("Error"), row.get("Topic")) == ("MESSAGE_TOO_LARGE", "thumbnails") for row in browser.rows()))
    assert presentation_faults(browser) == []
    browser.go("clients")
    browser.wait("a client's group", lambda: any(row.get("Groups") == "shipping" for row in browser.rows()))
    assert not is_clipped(browser)


def test_buttons_apply_the_remedies(cluster, browser):
    def confirm(label):
        browser.click_at(f"//dialog[last()]//footer/button[normalize-space()='{label}']")

    open_finding(browser, "nightly-export")
    browser.click("Set the lag limit", "//dialog")
    browser.type("limit", "3h")
    confirm("Set the limit")
    eventually("the limit",
               lambda: cluster.ask("group", "describe", "nightly-export")["wait"]["limit_ms"] == 10_800_000)

    open_finding(browser, "bulk-importer")
    browser.click("Set the quota", "//dialog")
    confirm("Set the quota")
    eventually("the quota", lambda: "4000" in cluster.flotilla("quota", "list", "-o", "json"))

    open_finding(browser, "ledger-reader")
    browser.wait("the transactional id", lambda: "ledger-1" in browser.text("dialog"))
    browser.click("Abort the transaction", "//dialog")
    confirm("Abort")
    eventually("the abort", lambda: cluster.ask("transaction", "list", "--open") == [])


def test_a_listed_queue_shows_its_finding_in_the_list_and_on_its_page(cluster, browser):
    cluster.flotilla("queue", "create", "jobs")
    cluster.flotilla("group", "config", "jobs.sqs", "--lag-limit", "20s")
    cluster.flotilla("produce", "jobs", stdin="waiting\n")
    eventually("it is listed", lambda: "jobs" in [row["topic"] for row in cluster.cluster_status()["findings"]], 120, 2)
    for page in (["queues"], ["queues", "sqs", "jobs"]):
        browser.go("groups")
        browser.go(*page)
        browser.wait("the finding", lambda: "Queue waiting" in browser.text("main .findings"))
