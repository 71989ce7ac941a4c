"""The console's page with single sign-on. The browser adds the header that a proxy would add."""

import http.server
import threading
import time

import pytest
from cluster import HOST, eventually
from servers.identity_provider import GroupsCluster, IdentityProvider
from test_console_confirmations import INTERCEPT
from web.accessibility import presentation_faults
from web.browser import Browser
from web.console_client import http_request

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


def test_a_lost_change_is_repeated_once_in_a_renewed_session_and_a_closed_dialog_is_reported(cluster, browser):
    def renew_session(*groups):
        token = browser.run("return localStorage['csrf-token']")
        pass_token(browser, cluster, "ann", groups=list(groups))
        browser.driver.execute_cdp_cmd("Network.clearBrowserCookies", {})
        browser.wait("the new session", lambda: browser.run("return localStorage['csrf-token']") != token)

    pass_token(browser, cluster, "ann", groups=["payments"])
    open_console(browser, cluster)
    browser.click("payments.feed")
    browser.click("Produce record")
    browser.type("value", "once")
    browser.run(INTERCEPT, "lose")
    browser.click("Produce", within="//dialog")
    browser.wait("the unknown outcome", lambda: "It is unknown" in browser.text("dialog"))
    renew_session("payments")
    browser.click("Produce", within="//dialog")
    browser.wait("the dialog closes", lambda: not browser.text("dialog"))
    assert cluster.flotilla("consume", "payments.feed") == "once\n"
    browser.click("Produce record")
    renew_session("payments", "support")
    browser.wait("the reason", lambda: '"Produce record" was closed' in browser.text(".toast"))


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


class ProxyHandler(http.server.BaseHTTPRequestHandler):
    """As oauth2-proxy does, it passes `token` until a browser signs in again, and redirects if it has none."""

    def do_GET(self):
        proxy, body = self.server, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path == "/oauth2/auth":
            self.respond(202, {})
        elif self.path.startswith("/oauth2/start") or proxy.token is None:
            if self.headers["Sec-Fetch-Mode"] == "navigate":
                proxy.token, proxy.sign_ins = proxy.next_token, proxy.sign_ins + 1
                self.respond(302, {"Location": "/console/"})
            else:
                self.respond(302, {"Location": f"http://localhost:{proxy.server_port}/provider"})
        else:
            reply = http_request(proxy.upstream, self.command, self.path, body or None,
                                 {**self.headers, "X-Token": proxy.token})
            self.respond(reply.status, reply.headers, reply.text.encode())

    def do_POST(self):
        self.do_GET()

    def respond(self, status, headers, body=b""):
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def proxy(cluster):
    with http.server.ThreadingHTTPServer((HOST, 0), ProxyHandler) as server:
        server.upstream, server.sign_ins = cluster["controller1"].address("http"), 0
        server.url = f"http://{HOST}:{server.server_port}/console/"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_the_page_asks_once_for_a_new_token_in_place_of_an_expired_one(cluster, browser, proxy):
    proxy.token = proxy.next_token = cluster.provider.token("ann", exp=1000)
    browser.open(proxy.url)
    assert "was not accepted" in browser.text(".notice") and proxy.sign_ins == 1
    proxy.next_token = cluster.provider.token("ann", groups=["payments"])
    browser.click("Continue with single sign-on")
    browser.wait("the user is shown", lambda: browser.text(".account strong") == "ann")


def test_a_redirect_of_the_proxy_leads_to_a_new_sign_in(cluster, browser, proxy):
    proxy.token, proxy.next_token = (cluster.provider.token(user, groups=["payments"]) for user in ("ann", "bob"))
    browser.open(proxy.url)
    browser.wait("the team's topic is listed", lambda: "payments.feed" in browser.text("main"))
    proxy.token = None
    browser.wait("the page has been to the provider", lambda: browser.text(".account strong") == "bob")
