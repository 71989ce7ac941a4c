"""The console's pages about mirrors, in headless Chromium."""

import pytest
from servers.mirrors import PATIENCE, SMALL, fill, topic_status
from servers.secure_cluster import SecureCluster
from test_console_browser import MARKUP, wait_figure, wait_row
from web.accessibility import presentation_faults
from web.browser import Browser
from web.console_client import sign_in_link


@pytest.mark.full
def test_a_mirror_is_shown_paused_failed_over_and_deleted_by_clicking(start_cluster, tmp_path):
    source, target = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "orders", 10, "--config", "local.retention.ms=1000")
    source.flotilla("group", "reset", MARKUP, "orders", "--to", 4)
    target.flotilla("mirror", "create", "east", source.bootstrap, "--wait", *PATIENCE)

    with Browser(tmp_path / "profile") as browser:
        def wait_buttons(*labels):
            script = "return [...document.querySelectorAll('header.page button')].map((b) => b.textContent)"
            browser.wait(f"the buttons {labels}", lambda: browser.run(script) == list(labels))

        browser.open(sign_in_link(target["controller1"]))
        browser.click("Mirrors", within="//nav")
        wait_row(browser, Mirror="east", State="Mirroring", Topics="1", Lag="0")
        assert presentation_faults(browser) == []
        browser.click("east")
        wait_row(browser, Topic="orders", State="Mirroring", Lag="0")
        wait_row(browser, Group=MARKUP, State="Copying", Offsets="1")
        wait_row(browser, Subject="orders")
        wait_buttons("Fail over", "Pause", "Promote")
        assert presentation_faults(browser) == []

        browser.click("Pause")
        wait_row(browser, Topic="orders", State="Paused")
        wait_buttons("Fail over", "Resume")
        browser.click("Resume")
        target.flotilla("mirror", "promote", "east", "--hold")
        wait_row(browser, Topic="orders", State="Promoting, held")
        browser.click("Cancel promotion")
        wait_row(browser, Topic="orders", State="Mirroring")

        fill(target, "taken")
        fill(source, "taken")
        wait_row(browser, Topic="taken", State="Blocked")
        wait_figure(browser, "Topics", "2")
        assert "topic_exists" in browser.text(".notice.bad")
        assert presentation_faults(browser) == []
        browser.go("overview")
        browser.wait("the overview warns", lambda: "mirror east, topic taken" in browser.text("main").lower())
        browser.go("mirrors", "east")
        source.flotilla("topic", "delete", "taken")

        browser.click("Fail over")
        browser.type("confirmation", "east")
        assert presentation_faults(browser) == []
        browser.submit("Fail over")
        assert topic_status(target, "east", "orders")["state"] == "promoted"
        wait_buttons("Delete")
        browser.click("Delete")
        browser.type("confirmation", "east")
        browser.submit("Delete")
        browser.wait("the list is empty", lambda: "no mirrors" in browser.text(".empty"))
        assert target.ask("mirror", "list") == []
        assert browser.script_errors() == []


@pytest.mark.full
def test_buttons_are_disabled_with_the_reason_until_the_user_may_alter_the_cluster(start_cluster, tmp_path):
    source = start_cluster(settings=SMALL)
    fill(source, "orders")
    with SecureCluster(tmp_path / "target", settings=SMALL) as target, Browser(tmp_path / "profile") as browser:
        def buttons():
            return browser.run("return [...document.querySelectorAll('header.page button')]"
                               ".map((b) => [b.disabled, b.title.includes('Alter permission')])")

        target.flotilla("mirror", "create", "east", source.bootstrap, "--wait", *PATIENCE)
        target.flotilla("user", "create", "support", stdin="a long password\n")
        target.flotilla("acl", "add", "support", "--operation", "describe", "--cluster")
        browser.open(f"http://{target['controller1'].address('http')}/console/#/mirrors/east")
        browser.type("user", "support", within="form")
        browser.type("password", "a long password", within="form")
        browser.click("Sign in", within="//form")
        wait_row(browser, Topic="orders", State="Mirroring")
        browser.wait("the buttons are disabled", lambda: buttons() == [[True, True]] * 3)
        assert "Alter permission on the cluster" in browser.text(".notices")

        target.flotilla("acl", "add", "support", "--operation", "alter", "--cluster")
        browser.wait("the buttons are enabled", lambda: buttons() == [[False, False]] * 3)
        assert browser.text(".notices") == ""
        browser.click("Pause")
        wait_row(browser, Topic="orders", State="Paused")
        assert browser.script_errors() == []
