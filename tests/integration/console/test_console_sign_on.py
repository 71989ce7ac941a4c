"""The console's page with single sign-on. The browser adds the header that a proxy would add."""

import time

import pytest
from cluster import eventually
from servers.identity_provider import GroupsCluster, IdentityProvider
from web.accessibility import presentation_faults
from web.browser import Browser

HOSTILE = "<img src=x onerror=alert(1)>"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("sign-on")
    with IdentityProvider(folder) as provider, GroupsCluster(folder / "cluster", provider) as running:
        running.flotilla("topic", "create", "payments.feed", "salaries", "--wait")
        running.flotilla("acl", "add", "Group:payments", "--operation", "all", "--topic", "payments.", "--prefixed")
        yield running


@pytest.fixture
def browser(tmp_path):
    with Browser(tmp_path / "profile") as running:
        running.driver.execute_cdp_cmd("Network.enable", {})
        yield running
        assert not running.script_errors()


def pass_token(browser, cluster, user, **claims):
    headers = {"X-Token": cluster.provider.token(user, **claims)}
    browser.driver.execute_cdp_cmd("Network.setExtraHTTPHeaders", {"headers": headers})


def open_console(browser, cluster):
    browser.open(f"http://{cluster['controller1'].address('http')}/console/")


def sign_ins(cluster):
    return (cluster["controller1"].folder / "audit.log").read_text().count('"console_login"')


def test_the_page_renews_its_session_and_follows_a_change_of_groups(cluster, browser):
    pass_token(browser, cluster, "ann", groups=["payments", HOSTILE], exp=int(time.time()) - 15)  # 15 s are left
    open_console(browser, cluster)
    browser.wait("the team's topic is listed", lambda: "payments.feed" in browser.text("main"))
    assert browser.text(".account strong") == "ann" and "salaries" not in browser.text("main")
    browser.click("2 groups", within="//aside")
    assert browser.text("dialog li") == HOSTILE
    before = sign_ins(cluster)
    pass_token(browser, cluster, "ann", groups=["payments", HOSTILE])
    eventually("the page signs in again", lambda: sign_ins(cluster) > before, 120)
    assert browser.text("dialog li") == HOSTILE
    assert not presentation_faults(browser)

    pass_token(browser, cluster, "ann", groups=["support"])
    browser.driver.refresh()
    browser.wait("the new group is shown", lambda: browser.text(".account .groups") == "support")


def test_a_user_who_signed_out_or_whose_token_is_rejected_gets_the_form(cluster, browser):
    pass_token(browser, cluster, "bob", groups=[1])
    open_console(browser, cluster)
    assert "was not accepted" in browser.text(".notice")
    pass_token(browser, cluster, "bob")
    browser.click("Continue with single sign-on")
    browser.wait("the user is shown", lambda: "bobNo groups" in browser.text(".account"))
    browser.click("Sign out", within="//aside")
    browser.wait("the form is shown", lambda: browser.text("h1") == "Sign in to Flotilla")
    assert not presentation_faults(browser)
