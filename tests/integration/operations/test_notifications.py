"""Alerts over real HTTP. Every receiver has a loopback URL, so no test uses a format's default one."""

import json
import re
import signal
import subprocess
import tarfile

import pytest
from cluster import HOST, TestCluster, build_bin, eventually, free_ports
from manual.doc_pages import code_blocks
from servers.receivers import ALERTMANAGER, SECRET, SERVICES, active_alerts, run_alertmanager, serve_mocks
from test_manual import Page

HOSTILE = '@everyone <!channel> [a](b) *"größe"* ```${secret}\\'


@pytest.fixture
def mocks():
    with serve_mocks() as started:
        yield started


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("notifications")
    (directory / "notify.yaml").touch(0o600)
    settings = [f"controllers:notify.file={directory}/notify.yaml", "brokers:offsets.topic.num.partitions=1",
                "controllers:log_level=debug"]
    with TestCluster(directory / "cluster", controllers=1, brokers=1, settings=settings) as started:
        yield started


def write(cluster, content):
    """Replaces the file at once, because the controller may read it at any time."""
    new = cluster.folder.parent / "new.yaml"
    new.touch(0o600)
    new.write_bytes(content if isinstance(content, bytes) else content.encode())
    return new.replace(cluster.folder.parent / "notify.yaml")


def all_services(mocks, more=""):
    lines = [f"  {name}: {{format: {name}, url: '{mocks.url(name)}', secret: {SECRET}}}\n" for name in SERVICES]
    return f"name: production\nheartbeat: {mocks.url('heartbeat')}\nreceivers:\n{''.join(lines)}{more}"


def notify_test(cluster):
    return cluster.run("notify", "test", "--hold", "0s")


def assert_no_secret(cluster, tmp_path, *outputs):
    cluster.flotilla("debug", "bundle", tmp_path / "bundle.tar.gz", "--timeout", "1m")
    with tarfile.open(tmp_path / "bundle.tar.gz") as bundle:
        files = [bundle.extractfile(member).read().decode() for member in bundle if member.isfile()]
    assert any("notify.file loaded" in text for text in files)
    for text in (*outputs, *files, cluster["controller1"].log.read_text(), cluster.flotilla("cluster", "events")):
        assert SECRET not in text


def test_the_page_leads_to_an_alert_that_opens_and_closes(cluster, mocks):
    (example,) = code_blocks("docs/operations/notifications.md", "yaml")
    example = re.sub(r"https://heartbeat\S+", mocks.url("heartbeat"), example)
    example = re.sub(r"https://hooks[^}]+", mocks.url("slack"), example)
    assert "secret: KEY" in example
    write(cluster, example.replace("secret: KEY", f"secret: {SECRET}, url: {mocks.url('pagerduty')}"))
    with Page("notifications", cluster) as page:
        page.run("notify test")
    opened, closed = mocks.texts("pagerduty", "test_of_controller_1")
    assert opened.startswith("production: ") and closed.endswith("has ended")


def test_every_service_accepts_the_test_alert_and_its_end(cluster, mocks):
    custom = (f"  custom:\n    format: webhook\n    url: {mocks.url('custom')}\n    secret: {SECRET}\n"
              "    header: 'Authorization: Key ${secret}'\n"
              """    open: '{"a": ["${state} ${priority}", "${priority}", "", 1]}'\n""")
    write(cluster, all_services(mocks, custom))
    done = notify_test(cluster)
    assert (done.returncode, done.stderr) == (0, "the test alert is open\n")
    for name in SERVICES:
        assert ["has ended" in text for text in mocks.texts(name, "test_of_controller_1")] == [False, True]
    assert {'{"a":["open 5",5,"",1]}', '{"a":["closed 3",3,"",1]}'} <= set(mocks.texts("custom"))
    authorizations = [mocks.authorizations[name] for name in ("custom", "webhook", "slack", "heartbeat")]
    assert authorizations == [f"Key {SECRET}", f"Bearer {SECRET}", "", ""]


@pytest.mark.ci
def test_the_controller_closes_the_alert_of_an_interrupted_test(cluster, mocks):
    write(cluster, all_services(mocks))
    command = [build_bin() / "flotilla", "notify", "test", "-c", cluster.controller_addresses]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as interrupted:
        assert interrupted.stderr.readline() == "the test alert is open\n"
        interrupted.send_signal(signal.SIGKILL)
    eventually("the alert is closed", lambda: mocks.texts("pagerduty", "test_of_controller_1 has ended"), 120)


def test_a_rate_limit_and_a_query_without_a_path_do_not_fail_the_test(cluster, mocks):
    mocks.errors = {"slack": [429]}
    write(cluster, all_services(mocks, f"  query: {{format: slack, url: 'http://{HOST}:{mocks.server_port}?a=b'}}\n"))
    assert notify_test(cluster).returncode == 0
    assert len(mocks.texts("slack", "test_of_controller_1")) == len(mocks.texts("?a=b", "test_of_controller_1")) == 2


def test_errors_are_reported_without_a_url_a_key_or_a_response(cluster, mocks, tmp_path):
    errors = {"slack": 410, "discord": 429, "teams": 413, "pagerduty": 400, "ntfy": 403, "webhook": 307}
    mocks.errors = {name: [status] * 100 for name, status in errors.items()}
    unreachable = (f"  closed: {{format: slack, url: 'http://{HOST}:{free_ports()}/{SECRET}'}}\n"
                   f"  not-tls: {{format: slack, url: '{mocks.url('slack').replace('http', 'https')}'}}\n")
    write(cluster, all_services(mocks, unreachable))
    done = cluster.run("notify", "test", "--hold", "0s", "-o", "json")
    outcomes = {row["receiver"]: row["outcome"] for row in json.loads(done.stdout)}
    assert done.returncode == 1 and "16 requests have failed" in done.stderr
    assert {name: outcomes[name] for name in errors} == {name: f"HTTP {status}" for name, status in errors.items()}
    assert "connect" in outcomes["closed"] and "SSL" in outcomes["not-tls"] and HOST not in done.stdout
    assert not mocks.texts("redirected")
    assert_no_secret(cluster, tmp_path, done.stdout, done.stderr)


def test_a_finding_reaches_every_service_once_and_a_hostile_name_stays_text(cluster, mocks, tmp_path):
    mocks.errors = {"discord": [429]}
    write(cluster, all_services(mocks))
    eventually("the new file is in use", lambda: mocks.texts("heartbeat"), 120)
    cluster.flotilla("topic", "create", "trimmed", "--wait")
    cluster.flotilla("produce", "trimmed", stdin="x\ny\n")
    cluster.flotilla("group", "reset", HOSTILE, "trimmed")
    cluster.flotilla("topic", "trim", "trimmed", "--to", "end", "--yes")
    eventually("all have the alert", lambda: all(mocks.texts(name, "group_overtaken") for name in SERVICES), 180)
    for name in SERVICES:
        (text,) = mocks.texts(name, "group_overtaken")
        assert "?everyone ??channel? ?a?(b) ?" in text and "größe" in text
        assert not set(text) & set("@<>[]*`$\\") and SECRET not in text
    assert cluster.metrics("controller1")['cluster_alerts{code="group_overtaken",urgency="ticket"}'] == 1
    cluster.wait_line("controller1", 'alert not delivered receiver=discord code=group_overtaken error="HTTP 429"')
    eventually("the event", lambda: "group_overtaken sent to discord" in cluster.flotilla("cluster", "events"), 120)
    assert_no_secret(cluster, tmp_path)


@pytest.mark.skipif(not ALERTMANAGER.exists(), reason="Alertmanager is not installed")
def test_alertmanager_receives_and_resolves_an_alert(cluster, mocks, tmp_path):
    def test_alerts():
        return [alert for alert in active_alerts(url) if alert["labels"]["alertname"] == "test_of_controller_1"]

    def forwarded(status):
        return [text for text in mocks.texts("routed", "test_of_controller_1") if json.loads(text)["status"] == status]

    with run_alertmanager(tmp_path, mocks.url("routed")) as url:
        write(cluster, f"name: production\nreceivers:\n  manager: {{format: alertmanager, url: '{url}'}}\n")
        command = [build_bin() / "flotilla", "notify", "test", "--hold", "1h", "-c", cluster.controller_addresses]
        with subprocess.Popen(command) as holding:
            try:
                (alert,) = eventually("the alert is active", test_alerts, 120)
            finally:
                holding.kill()
        assert (alert["labels"]["severity"], alert["labels"]["cluster"]) == ("page", "production")
        eventually("it is routed", lambda: forwarded("firing"), 120)
        done = notify_test(cluster)
        assert done.returncode == 0 and "has no heartbeat" in done.stderr
        eventually("its end is routed", lambda: forwarded("resolved"), 120)
        assert not test_alerts()


@pytest.mark.parametrize("save", [
    lambda text: b"\xef\xbb\xbf" + text.encode(),
    lambda text: text.replace("\n", "\r\n").encode(),
    lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    lambda text: text.replace("\n", "  \n").replace(": ", ":\t").rstrip().encode(),
    lambda text: ("---\n# alerts\n" + text.replace("slack\n", "Slack\n")).encode(),
], ids=["bom", "crlf", "utf-16", "tabs-and-trailing-spaces", "comment-and-case"])
def test_a_file_works_however_it_was_saved(cluster, mocks, save):
    write(cluster, save(f"name: größe\nreceivers:\n  chat:\n    format: slack\n    url: {mocks.url('slack')}\n"))
    assert notify_test(cluster).returncode == 0
    assert len(mocks.texts("slack", "größe: test_of_controller_1")) == 2


@pytest.mark.parametrize(("receiver", "message"), [
    ("\n\tformat: slack", "line 3 contains a tab"),
    ("{format: slack, ulr: URL}", ":2:25: unknown key; did you mean `url`?"),
    ("{format: slack, URL}", "unknown key"),
    ("{format: pagerduty, url: URL, secret:KEY}", "no space after its colon"),
    ("URL", "expected a section"),
    ("{format: KEY}", "must be one of slack, discord, teams, pagerduty, ntfy, alertmanager, webhook"),
    ("{url: URL}", "receiver chat needs `format`"),
    ("{format: slack, secret: URL}", "receiver chat needs `url`"),
    ("{format: ntfy, url: URL}", "receiver chat needs `secret`"),
    ("{format: slack, url: <URL>}", "`url` must be http[s]://"),
    ("{format: slack, url: URL, urgency: high}", "must be page or ticket"),
    ("{format: slack, url: URL, except: [group_stuk]}", "codes of flotilla cluster problem-codes"),
    ("{format: slack, url: URL, header: KEY}", "`header` must be"),
    ('{format: slack, url: URL, header: "A: KEY\\nB: c"}', "must be one line"),
    ("{format: slack, url: URL, open: '{KEY}'}", "invalid JSON in `open`"),
    ("""{format: slack, url: URL, close: '["${KEY}"]'}""", "unknown ${placeholder}"),
    ("{format: slack, url: URL, open: {text: KEY}}", "are JSON in quotes"),
    ("{format: slack, url: 'URL/${secret}', secret: KEY}", "`url` takes no ${placeholder}"),
    ("{format: ntfy, url: URL, secret: '${TOPIC}'}", "`secret` takes no ${placeholder} or environment variable"),
    ("{}\n  ops.eu: {}", "a receiver's name cannot contain a dot"),
    ("{format: slack, url: URL, proxy: KEY}", "`proxy` must be"),
    ("{format: slack, url: URL, ca: KEY}", "cannot read the file that `ca` names"),
    ("{}\n" + "".join(f"  r{i}: {{}}\n" for i in range(8)), "at most 8 receivers"),
])
def test_a_mistake_in_the_file_is_named_without_quoting_a_secret(cluster, mocks, receiver, message):
    write(cluster, "receivers:\n  chat: " + receiver.replace("URL", mocks.url("slack")).replace("KEY", SECRET))
    done = notify_test(cluster)
    assert done.returncode == 1 and message in done.stderr and SECRET not in done.stderr


def test_check_config_rejects_a_file_that_everyone_can_read(cluster):
    path = write(cluster, "")
    check = [*cluster["controller1"].command(), "--check-config"]
    assert subprocess.run(check, check=False).returncode == 0
    path.chmod(0o644)
    done = subprocess.run(check, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and str(path) in done.stderr


def test_cluster_init_gives_the_file_to_the_controllers_only(tmp_path):
    hosts = [f"node{number}.example" for number in (1, 2, 3, 4)]
    init = [build_bin() / "flotilla", "cluster", "init", tmp_path, *hosts, "--allow", "192.0.2.0/24"]
    assert "notify.yaml" in subprocess.run(init, capture_output=True, text=True, check=True).stdout
    (tmp_path / "notify.yaml").touch(0o600)
    (tmp_path / "notify.yaml").write_text("receivers: {chat: {format: slak}}")
    done = subprocess.run([*init, "--update"], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "`format` must be one of" in done.stderr
    assert not list(tmp_path.glob("*/notify.yaml"))
    for content in ("name: first\n", "ca: /only/on/the/controllers.pem\n"):
        (tmp_path / "notify.yaml").write_text(content)
        subprocess.run([*init, "--update"], check=True)
        copies = sorted(tmp_path.glob("*/notify.yaml"))
        assert [(copy.parent.name, copy.read_text()) for copy in copies] == [(host, content) for host in hosts[:3]]
        assert all(copy.stat().st_mode & 0o077 == 0 for copy in copies)
        options = (tmp_path / hosts[0] / "controller.yaml").read_text()
        assert options.count("notify.file: /etc/flotilla/notify.yaml") == 1
