"""A mirror of a real Kafka is watched and promoted in the console, in headless Chromium."""

from confluent_kafka import Producer
from servers.mirrors import PATIENCE, SMALL
from sources import Source
from web.browser import Browser
from web.console_client import sign_in_link


def test_a_mirror_of_kafka_is_shown_read_and_promoted_by_clicking(tmp_path, start_cluster):
    def wait_row(**cells):
        browser.wait(f"a row with {cells}", lambda: any(cells.items() <= row.items() for row in browser.rows()))

    target = start_cluster(settings=SMALL)
    with Source(tmp_path / "kafka") as source, Browser(tmp_path / "profile") as browser:
        source.create_topic("orders")
        producer = Producer({"bootstrap.servers": source.bootstrap})
        producer.produce("orders", "from Kafka")
        assert producer.flush(120) == 0
        target.flotilla("mirror", "create", "old", source.bootstrap, "--wait", *PATIENCE)
        browser.open(sign_in_link(target["controller1"]))
        browser.click("Mirrors", within="//nav")
        wait_row(Mirror="old", State="Mirroring", Lag="0", Source=source.bootstrap)
        browser.click("old")
        browser.click("orders")
        wait_row(Value="from Kafka")
        browser.go("mirrors", "old")
        browser.click("Promote")
        browser.submit("Promote")
        wait_row(Topic="orders", State="Promoted")
        target.flotilla("produce", "orders", stdin="from Flotilla\n")
        assert browser.script_errors() == []
