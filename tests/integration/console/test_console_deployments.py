"""The console in headless Chromium over HTTPS, on tiered records, on a standby, and during outages."""

import re

import pytest
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore
from servers.https_cluster import HttpsApiCluster
from servers.mirrors import PATIENCE, SMALL, fill
from test_console_browser import wait_column, wait_row
from test_console_lists import wait_text
from test_remote_commands import FAST, SETTINGS, fill_tiered
from web.browser import Browser
from web.console_client import sign_in_link

pytestmark = [pytest.mark.full, pytest.mark.independent]

VISIBLE_BADGES = """return [...document.querySelectorAll('header.page .badge')]
    .filter((badge) => badge.checkVisibility()).map((badge) => badge.textContent)"""


@pytest.fixture
def browser(tmp_path):
    with Browser(tmp_path / "profile") as running:
        yield running
        assert running.script_errors() == []


def test_a_user_signs_in_and_produces_over_https(tmp_path, browser):
    settings = ["controllers:authentication=[mtls, SCRAM-SHA-256]"]
    with HttpsApiCluster(tmp_path / "cluster", settings=settings) as cluster:
        cluster.flotilla("topic", "create", "orders", "--wait")
        cluster.flotilla("user", "create", "ada", stdin="a long password\n")
        cluster.flotilla("acl", "add", "ada", "--operation", "all", "--topic", "orders")
        assert cluster.probe("controller1", "/console/").status == 200  # this verifies the certificate
        browser.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})
        browser.open(f"https://{cluster['controller1'].address('http')}/console/")
        browser.type("user", "ada", within="main")
        browser.type("password", "a long password\n", within="main")
        browser.click("orders")
        browser.click("Produce record")
        browser.type("value", "over TLS")
        browser.submit("Produce")
        wait_row(browser, Value="over TLS")
        (cookie,) = browser.driver.execute_cdp_cmd("Storage.getCookies", {})["cookies"]
        assert (cookie["secure"], cookie["httpOnly"], cookie["sameSite"]) == (True, True, "Strict")


def test_records_that_are_only_in_the_bucket_are_browsed_searched_and_opened(tmp_path, browser):
    with FakeStore(tmp_path / "store") as store, \
            BucketCluster(tmp_path / "cluster", store, remote=FAST, settings=SETTINGS) as cluster:
        assert fill_tiered(cluster, "events")["partitions"][0]["local_start_offset"] > 77
        browser.open(sign_in_link(cluster["controller1"]))
        browser.go("topics", "events")
        browser.choose("position", "beginning", within="//main")
        wait_column(browser, "Offset", [str(offset) for offset in range(50)])
        browser.type("text", "0" * 998 + "77\n", within=".query")
        wait_text(browser, ".found", "1 match · searched all")
        browser.click("77")
        wait_text(browser, ".record-page", "0" * 998 + "77")


def test_previews_count_the_bytes_in_the_bucket_and_name_it_when_it_fails(tmp_path):
    with FakeStore(tmp_path / "store") as store, \
            BucketCluster(tmp_path / "cluster", store, remote=FAST, settings=SETTINGS) as cluster:
        fill_tiered(cluster, "events")

        def preview(limit):
            return cluster.run("topic", "config", "events", "--set", f"retention.bytes={limit}", "--dry-run").stderr

        assert "deletes" not in preview("100GiB")
        assert re.search(r"deletes about (19|2\d)\d\d of the 3000 records", preview(1_000_000))
        store.intercept = lambda method, key: (503, {}, b"") if method == "GET" else None
        cluster["broker1"].stop()
        cluster["broker1"].start()
        for words in (("topic", "trim", "events", "--to", "-2d", "--dry-run"), ("consume", "events")):
            eventually("the bucket is named",
                       lambda words=words: "bucket" in cluster.run(*words, "--timeout", "5s").stderr)


def test_a_standbys_copy_of_a_deleted_topic_is_linked_by_its_new_name(start_cluster, browser):
    primary, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(primary, "orders")
    fill(primary, "salaries", 3)
    standby.flotilla("mirror", "create", "east", primary.bootstrap, "--standby", "--wait", *PATIENCE)
    primary.flotilla("topic", "delete", "salaries", "--wait")
    browser.open(sign_in_link(standby["controller1"]))
    browser.go("mirrors", "east")
    wait_text(browser, "main", "kept as __deleted.")
    browser.click("salaries")
    wait_text(browser, ".found", "3 records")
    assert browser.text("h1").startswith("__deleted.")


def test_without_a_broker_the_cluster_is_unavailable(start_cluster, browser):
    cluster = start_cluster()
    cluster.flotilla("topic", "create", "orders", "--wait")
    browser.open(sign_in_link(cluster["controller1"]))
    wait_text(browser, "header .badge", "Healthy")
    cluster["broker1"].kill()
    browser.wait("the badge", lambda: browser.run(VISIBLE_BADGES)[:1] == ["Unavailable"])


def test_without_a_controller_quorum_the_brokers_are_not_blamed_and_nothing_is_called_healthy(start_cluster, browser):
    cluster = start_cluster(controllers=3)
    eventually("a link", lambda: sign_in_link(cluster["controller1"]))
    browser.open(sign_in_link(cluster["controller1"]))
    browser.wait("the badge", lambda: browser.run(VISIBLE_BADGES) == ["Healthy"])
    cluster["controller2"].kill()
    cluster["controller3"].kill()
    wait_text(browser, ".notices", "the console cannot reach the brokers: no controller is leader")
    assert "no broker responds" not in browser.text("main").lower()
    assert "Healthy" not in browser.run(VISIBLE_BADGES)
