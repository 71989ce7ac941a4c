"""The console's pages about tiered storage, in headless Chromium."""

import pytest
from servers.buckets import BucketCluster, FakeStore, error
from test_console_browser import wait_row
from test_remote_commands import FAST, SETTINGS, fill_tiered
from web.accessibility import presentation_faults
from web.browser import Browser
from web.console_client import sign_in_link

STATUS = ("cluster", "status")


@pytest.mark.full
def test_sizes_and_the_stores_message_are_shown_as_text(tmp_path):
    with FakeStore(tmp_path / "store") as store, Browser(tmp_path / "profile") as browser, \
            BucketCluster(tmp_path / "cluster", store, remote=FAST, settings=SETTINGS) as cluster:
        fill_tiered(cluster, "events")
        browser.open(sign_in_link(cluster["controller1"]))
        browser.click("Tiered storage", within="//nav")
        wait_row(browser, Node="broker 1", State="Working")
        wait_row(browser, Topic="events", Partitions="1", **{"Upload lag": "0 s"})
        browser.wait("the ages are shown", lambda: "a restore returns 0 groups" in browser.text("main"))
        browser.click("events")
        wait_row(browser, Partition="0", **{"Uploaded to": "3,000"})
        assert presentation_faults(browser) == []

        store.intercept = lambda method, key: error(403, "AccessDenied", "<b>No</b>")
        cluster.flotilla("produce", "events", stdin="more\n")
        browser.click("Tiered storage", within="//nav")
        wait_row(browser, Node="broker 1", State="Rejected", Detail="HTTP 403 AccessDenied: <b>No</b>")
        browser.wait("the backup is too old", lambda: "a restore would lose the records" in browser.text("main"))
        assert presentation_faults(browser) == []
        browser.click("Overview", within="//nav")
        browser.wait("the overview has a notice", lambda: "<b>No</b>" in browser.text("main"))
        cluster.flotilla("topic", "create", "later", "--wait")
        browser.wait("the status has it", lambda: "metadata is not backed up" in cluster.run(*STATUS).stdout)
        browser.wait("the overview counts it", lambda: "(backup_late, and " in browser.text("main"))
        assert browser.script_errors() == []
