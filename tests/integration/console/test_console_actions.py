"""What an operator changes in the web console, and how its pages behave, in headless Chromium on a secured cluster."""

import base64
import contextlib
import json
import signal
import struct
import uuid

import pytest
from confluent_kafka import Consumer, Producer
from servers.secure_cluster import SecureCluster
from test_console_browser import MARKUP, wait_column, wait_figure, wait_row
from web.accessibility import presentation_faults
from web.browser import DESKTOP, PHONE, Browser
from web.console_client import ConsoleClient

PASSWORD = "a long password"
GROUP = f"readers of {MARKUP} {'and more ' * 8}"
ONE_REPLICA = ["offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
               "transaction.state.log.replication.factor=1", "transaction.state.log.num.partitions=1"]


def work(cluster, outcome, count):
    words = ["--share", "workers", "--follow", "--count", count, "--ack", outcome, "--timeout", "2m"]
    return cluster.flotilla("consume", "jobs", *words).splitlines()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["controllers:authentication=[mtls, PLAIN]", "super_users=User:root", "default.replication.factor=1",
                *(f"brokers:{setting}" for setting in ONE_REPLICA)]
    with SecureCluster(tmp_path_factory.mktemp("console") / "cluster", 1, 3, settings=settings) as c:
        for user in ("root", "viewer", "stranger"):
            c.flotilla("user", "create", user, "--iterations", 4096, stdin=PASSWORD)
        c.flotilla("acl", "add", "viewer", "--operation", "describe", "--operation", "describe-configs",
                   "--cluster", "--topic", "*", "--group", "*")
        c.flotilla("acl", "add", "viewer", "--operation", "read", "--topic", "*")
        c.flotilla("quota", "set", "--for-user", "viewer", "consumer_byte_rate=10MiB")
        c.flotilla("topic", "create", "orders", "jobs", "--partitions", 1, "--wait")
        c.flotilla("topic", "create", "later", "--deliver-to", "orders", "--partitions", 1, "--wait")
        c.flotilla("produce", "orders", stdin='{"id": 1}\n' * 5)
        c.flotilla("produce", "later", "--delay", "1d", stdin=MARKUP + "\n")
        c.flotilla("produce", "jobs", stdin="a\nb\nc\n")
        c.flotilla("group", "reset", GROUP, "orders", "--to", 2)
        c.flotilla("group", "config", "workers", "--dead-letters=dlq.jobs", "--set=share.auto.offset.reset=earliest")
        work(c, "reject", 3)
        yield c


@pytest.fixture(scope="module")
def opened(cluster, tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("profile")) as browser:
        browser.open(f"http://{cluster['controller1'].address('http')}/console/")
        yield browser


def sign_in(browser, user):
    if browser.text(".account strong") == user:
        return
    if browser.text(".account strong"):
        browser.go("nowhere")
        browser.click("Sign out", within="//aside")
    browser.type("user", user, within=".sign-in")
    browser.type("password", PASSWORD, within=".sign-in")
    browser.click("Sign in", within="//form")
    browser.wait(f"{user} is signed in", lambda: browser.text(".account strong") == user)


@pytest.fixture
def browser(opened):
    sign_in(opened, "root")
    opened.go("nowhere")
    yield opened
    assert opened.script_errors() == []
    assert opened.run("return document.querySelectorAll('img[src=x], .injected').length") == 0


def records(cluster, topic):
    def bytes_of(holder, name):
        if f"{name}_base64" in holder:
            return base64.b64decode(holder[f"{name}_base64"])
        return None if holder[name] is None else holder[name].encode()

    lines = map(json.loads, cluster.flotilla("consume", topic, "-o", "json").split("\n")[:-1])
    return [(bytes_of(r, "key"), bytes_of(r, "value"), [(h["key"], bytes_of(h, "value")) for h in r["headers"]])
            for r in lines]


def wait_dialog(browser, text):
    browser.wait(f"the dialog says {text}", lambda: text in browser.text("dialog"))


def wait_loaded(browser):
    browser.wait("the page has loaded", lambda: browser.text("h1") and "Loading" not in browser.text("main"))


def row_with(text):
    return f"//tr[td[normalize-space()='{text}']]"


@contextlib.contextmanager
def open_transaction(cluster, name, topic):
    producer = Producer(cluster.rdkafka(**cluster.mtls(cluster.admin), **{
        "transactional.id": name, "transaction.timeout.ms": 600000}))
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce(topic, "pending", partition=0)
    assert producer.flush(120) == 0
    yield
    producer.abort_transaction(120)


# ---- every page ----

DETAIL_PAGES = ["brokers/1", "topics/orders", "topics/orders/partitions", "topics/orders/groups",
                "topics/orders/settings", "groups/workers", "queues/later", "queues/share/workers", "access/acls",
                "access/quotas", "nowhere"]
DIALOGS = {
    "topics": ["Create topic"],
    "topics/orders": ["Produce record", "Delete records", "Add partitions", "Delete topic"],
    "groups/workers": ["Replay many", "Replay", "Reset offsets"],
    "queues": ["Create queue"],
    "queues/share/workers": ["Purge"],
    "queues/later": ["Read"],
    "operations": ["Rebalance", "Decommission a broker"],
    "access/users": ["Create user", "Change password"],
    "access/acls": ["Add ACLs", "Delete"],
    "access/quotas": ["Set quota"],
}


def faults_of_pages(browser, addresses):
    faults = {}
    for segments in addresses:
        browser.go(*segments)
        wait_loaded(browser)
        faults["/".join(segments)] = presentation_faults(browser)
    return {page: found for page, found in faults.items() if found}


def test_no_section_has_a_serious_violation_in_either_theme_or_overflows_a_phone(browser):
    sections = browser.run("return [...document.querySelectorAll('nav.sections a')].map((a) => [a.hash.slice(2)])")
    assert ["overview"] in sections
    assert faults_of_pages(browser, sections) == {}


@pytest.mark.full
def test_no_detail_page_has_a_serious_violation_in_either_theme_or_overflows_a_phone(browser):
    assert faults_of_pages(browser, [*(address.split("/") for address in DETAIL_PAGES), ["groups", GROUP]]) == {}


@pytest.mark.full
def test_no_dialog_has_a_serious_violation_in_either_theme_or_overflows_a_phone(cluster, browser):
    faults = {}
    for address, labels in DIALOGS.items():
        browser.go(*address.split("/"))
        wait_loaded(browser)
        for label in labels:
            if label in browser.text(".menu-items"):
                browser.click("More actions")
            browser.click(label)
            browser.wait("the dialog", lambda: browser.text("dialog h2") and "Preparing" not in browser.text("dialog"))
            if label == "Produce record":
                browser.click("Add header", within="//dialog")
            faults[label] = presentation_faults(browser)
            browser.click_at("//dialog//footer/button[1]")
    browser.click("Sign out", within="//aside")
    browser.wait("the form", lambda: browser.text(".sign-in h1"))
    faults["sign-in"] = presentation_faults(browser)
    assert {dialog: found for dialog, found in faults.items() if found} == {}


def test_the_checks_of_presentation_find_planted_faults(browser):
    browser.run("""const planted = Object.assign(document.createElement('p'), { textContent: 'pale and wide' });
        Object.assign(planted.style, { color: '#202020', width: '900px' });
        document.querySelector('main').append(planted, document.createElement('button'));""")
    found = "\n".join(presentation_faults(browser))
    assert all(fault in found for fault in ("dark: color-contrast", "button-name", "phone: beyond the screen"))


def test_a_phone_reaches_the_sections_through_the_menu(browser):
    browser.resize(*PHONE)
    try:
        browser.click("Menu", within="//aside")
        browser.click("Topics", within="//aside")
        wait_row(browser, Topic="orders")
        assert not browser.driver.find_element("css selector", "nav.sections").is_displayed()
    finally:
        browser.resize(*DESKTOP)


# ---- records ----

ID = uuid.UUID("01234567-89ab-cdef-0123-456789abcdef")
ENCODINGS = {
    "text": ("é", "é".encode()), "json": ('{"a": 1}', b'{"a": 1}'), "hex": ("00 ff", b"\x00\xff"),
    "int8": ("-1", b"\xff"), "int16": ("-2", struct.pack(">h", -2)), "int32": ("-3", struct.pack(">i", -3)),
    "int64": (str(-2**63), struct.pack(">q", -2**63)), "uint8": ("255", b"\xff"), "uint16": ("258", b"\x01\x02"),
    "uint32": ("4", struct.pack(">I", 4)), "uint64": (str(2**64 - 1), b"\xff" * 8),
    "float32": ("1.5", struct.pack(">f", 1.5)), "float64": ("0.1", struct.pack(">d", 0.1)),
    "uuid": (str(ID), ID.bytes), "msgpack": ('{"a": [1, null]}', b"\x81\xa1a\x92\x01\xc0"),
}


def test_a_record_is_produced_in_each_format_that_the_dialog_offers(cluster, browser):
    cluster.flotilla("topic", "create", "typed", "--partitions", 1, "--wait")
    browser.go("topics", "typed")
    browser.click("Produce record")
    offered = browser.run("return [...document.querySelectorAll('dialog [name=value_format] *')].map((o) => o.value)")
    assert offered == ["registry", *ENCODINGS, "null"]
    browser.choose("key_format", "int64")
    browser.type("key", "twelve")
    browser.choose("value_format", "null")
    browser.click("Add header", within="//dialog")
    browser.type("header_name", MARKUP)
    browser.type("header_value", "7")
    browser.choose("header_value_format", "int16")
    browser.click("Produce", within="//dialog")
    wait_dialog(browser, "cannot encode the key")
    browser.type("key", "9007199254740993")
    browser.submit("Produce")

    console = ConsoleClient(cluster["controller1"])
    console.login(user="root", password=PASSWORD)
    for name, (text, _) in ENCODINGS.items():
        console.call("record/produce", topic="typed", value=text, value_format=name)
    for wrong in ({"value_format": "avro"}, {"value_format": "?"}, {"value_format": "json"}, {"key_base64": "!"}):
        assert console.post("record/produce", {"topic": "typed", "value": "{", **wrong}).status == 400
    assert records(cluster, "typed") == [(struct.pack(">q", 2**53 + 1), None, [(MARKUP, b"\x00\x07")]),
                                         *((None, encoded, []) for _, encoded in ENCODINGS.values())]


def test_an_edited_copy_keeps_the_exact_bytes_of_what_was_not_edited(cluster, browser):
    headers = [{"key": "trace", "value_base64": "/wA="}, {"key": "none", "value": None},
               {"key": "crlf", "value": "a\r\n"}]
    cluster.flotilla("topic", "create", "copied", "--partitions", 2, "--wait")
    cluster.flotilla("produce", "copied", "--input", "json", "--partition", 1,
                     stdin=json.dumps({"key": "", "value": MARKUP, "headers": headers}))
    browser.go("topics", "copied")
    browser.run("import('./topic/produce.js').then((m) => m.produceRecord('copied', null, JSON.parse(arguments[0])))",
                cluster.flotilla("consume", "copied", "-o", "json"))
    wait_dialog(browser, "Produce a copy of offset 0")
    assert browser.run("return document.querySelector('dialog [name=value]').value") == MARKUP
    browser.type("value", "fixed")
    browser.submit("Produce")
    kept = [("trace", b"\xff\x00"), ("none", None), ("crlf", b"a\r\n")]
    assert records(cluster, "copied") == [(b"", MARKUP.encode(), kept), (b"", b"fixed", kept)]
    assert cluster.flotilla("consume", "copied", "--partition", 1).endswith("fixed\n")


def test_records_are_deleted_only_after_a_preview_and_the_topics_name(cluster, browser):
    cluster.flotilla("topic", "create", "trimmed", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "trimmed", stdin="0\n1\n2\n3\n")
    browser.go("topics", "trimmed")
    browser.click("More actions")
    browser.click("Delete records")
    assert browser.run("return document.querySelector('dialog [type=submit]').disabled")
    browser.type("offset", "3")
    wait_dialog(browser, "up to 3 records")
    browser.type("confirmation", "another")
    browser.click("Delete records", within="//dialog")
    wait_dialog(browser, "does not match")
    assert cluster.flotilla("consume", "trimmed") == "0\n1\n2\n3\n"
    browser.type("confirmation", "trimmed")
    browser.submit("Delete records")
    assert cluster.flotilla("consume", "trimmed") == "3\n"


# ---- access ----


def test_a_user_is_created_changed_and_deleted_and_its_passwords_reach_no_file(cluster, browser):
    def opens(password):
        return ConsoleClient(cluster["controller1"]).login(user=f"-{MARKUP}", password=password).status == 200

    def type_passwords(first, second):
        browser.type("password", first)
        browser.type("repeated", second)

    first, second = "--first secret é", "second secret "
    browser.go("access", "users")
    browser.click("Create user")
    browser.type("user", f"-{MARKUP}")
    type_passwords(first, second)
    browser.click("Create", within="//dialog")
    wait_dialog(browser, "differ")
    type_passwords(first, first)
    browser.submit("Create")
    assert opens(first)
    row = "//tr[td[starts-with(., '-<img')]]"
    browser.click("Change password", within=row)
    type_passwords(second, second)
    browser.submit("Change password")
    assert (opens(second), opens(first)) == (True, False)
    browser.click("Delete", within=row)
    browser.type("confirmation", f"-{MARKUP}")
    browser.submit("Delete")
    wait_column(browser, "User", ["root", "stranger", "viewer"])

    console = ConsoleClient(cluster["controller1"])
    console.login(user="root", password=PASSWORD)
    rejected = [("root", first, 409), ("a\nb", first, 400), ("new", first * 100, 400), ("new", "", 400)]
    for user, password, status in rejected:
        reply = console.post("user/create", {"user": user, "password": password})
        assert (reply.status, "secret" in reply.text) == (status, False)
    for path in (path for path in cluster.folder.rglob("*") if path.is_file()):
        with contextlib.suppress(FileNotFoundError):
            content = path.read_bytes()
            assert b"first secret" not in content and b"second secret" not in content, path


def test_acls_are_added_edited_and_deleted(cluster, browser):
    def stored():
        return {(a["permission"], a["operation"], a["resource_type"], a["resource_name"], a["pattern_type"], a["host"])
                for a in cluster.ask("acl", "list", "carol")}

    browser.go("access", "acls")
    browser.click("Add ACLs")
    browser.type("principal", "carol")
    browser.choose("resource_type", "Group")
    browser.choose("pattern_type", "Prefixed")
    browser.type("resource_name", MARKUP)
    for operation in ("Read", "DescribeConfigs"):
        browser.click_at(f"//dialog//input[@value='{operation}']")
    browser.submit("Add")
    reading = ("Allow", "Read", "Group", MARKUP, "Prefixed", "*")
    assert stored() == {reading, ("Allow", "DescribeConfigs", "Group", MARKUP, "Prefixed", "*")}

    row = "//tr[td='User:carol' and td='DescribeConfigs']"
    browser.click("Edit", within=row)
    browser.submit("Save")
    assert len(stored()) == 2
    browser.click("Edit", within=row)
    browser.choose("permission", "Deny")
    browser.choose("resource_type", "Cluster")
    browser.type("host", "10.0.0.7")
    browser.submit("Save")
    assert stored() == {reading, ("Deny", "DescribeConfigs", "Cluster", "kafka-cluster", "Literal", "10.0.0.7")}
    wait_row(browser, Principal="User:carol", Permission="Deny")
    browser.click("Delete", within=row)
    browser.submit("Delete")
    assert stored() == {reading}


def test_presets_add_the_same_acls_as_the_cli(cluster, browser):
    def stored(user):
        return [{**acl, "principal": None} for acl in cluster.ask("acl", "list", user)]

    browser.go("access", "acls")
    for preset, option in (("consumer", "group"), ("producer", "transactional-id")):
        cluster.flotilla("acl", "add", "typed", f"--{preset}", "--topic", "shop.", f"--{option}", "app.", "--prefixed")
        browser.click("Add ACLs")
        browser.choose("preset", preset)
        browser.choose("match", "Prefixed")
        for name, text in (("principal", "clicked"), ("topic", "shop."), (option.replace("-", "_"), "app.")):
            browser.type(name, text)
        browser.submit("Add")
        assert stored("clicked") == stored("typed")


def test_quotas_are_set_edited_and_deleted(cluster, browser):
    def stored():
        return [(q["defaults"], q["quota"], q["value"]) for q in cluster.ask("quota", "list", "--client-id", MARKUP)]

    browser.go("access", "quotas")
    browser.click("Set quota")
    browser.click_at("//dialog//option[contains(., 's client id')]")
    browser.type("client_id", MARKUP)
    browser.type("limit", "2MiB")
    browser.submit("Set quota")
    assert stored() == [(["user"], "producer_byte_rate", 2 << 20)]
    wait_row(browser, User="Default", Client_id=MARKUP, Limit="2.0 MiB/s")
    browser.click("Edit", within=row_with("producer_byte_rate"))
    browser.type("limit", "1000")
    browser.submit("Save")
    assert stored() == [(["user"], "producer_byte_rate", 1000)]
    browser.click("Delete", within=row_with("producer_byte_rate"))
    browser.submit("Delete")
    assert stored() == []


# ---- what is shown ----


def test_a_topics_groups_are_those_with_an_offset_or_an_assignment(cluster, browser):
    cluster.flotilla("topic", "create", "watched", "--partitions", 1, "--wait")
    consumer = Consumer(cluster.rdkafka(**cluster.mtls(cluster.admin), **{
        "group.id": "never commits", "enable.auto.commit": False}))
    try:
        consumer.subscribe(["watched"])
        browser.go("topics", "orders", "groups")
        wait_row(browser, Group=GROUP, Lag_in_this_topic="3")
        assert len(browser.rows()) == 1
        browser.go("topics", "jobs", "groups")
        wait_column(browser, "Group", ["workers"])
        browser.wait("the consumer joins", lambda: (consumer.poll(0.2), consumer.assignment())[1])
        browser.go("topics", "watched", "groups")
        wait_row(browser, Group="never commits", Members="1")
    finally:
        consumer.close()


def test_a_brokers_settings_are_shown(cluster, browser):
    browser.go("brokers")
    browser.click("Broker 2")
    wait_row(browser, Setting="node.id", Value="2")
    assert len(browser.rows()) == min(len(cluster.ask("cluster", "config", "--broker", 2)), 100)


def test_a_transaction_is_shown_while_it_is_open(cluster, browser):
    cluster.flotilla("topic", "create", "ledger-2", "--partitions", 1, "--wait")
    with open_transaction(cluster, MARKUP, "ledger-2"):
        browser.go("transactions")
        wait_row(browser, Transactional_id=MARKUP, State="Ongoing", Timeout="10 min", Partitions="ledger-2-0")
        assert presentation_faults(browser) == []
        browser.click("ledger-2-0")
        browser.wait("the topic's page", lambda: browser.text("h1") == "ledger-2")
    browser.go("transactions")
    browser.wait("the list is empty", lambda: "No transaction" in browser.text(".empty"))


def test_a_delayed_message_is_read_and_stays_pending(cluster, browser):
    browser.go("queues", "later")
    browser.click("Read")
    wait_dialog(browser, MARKUP)
    browser.submit("Close")
    assert cluster.ask("staged", "list", "later")["delayed"] == 1


def test_dead_letters_are_counted_and_replayed_at_once(cluster, browser):
    browser.go("queues")
    wait_row(browser, Queue="workers", Dead_letters="3")
    browser.click("3")
    browser.click("Members and offsets")
    browser.click("Replay many")
    browser.choose("reason", "delivery_limit")
    wait_dialog(browser, "0 records would be replayed")
    browser.choose("reason", "rejected")
    wait_dialog(browser, "3 records would be replayed")
    browser.submit("Replay")
    assert sorted(work(cluster, "accept", 3)) == ["a", "b", "c"]


def test_a_refresh_that_reorders_the_rows_keeps_the_focus_on_its_link(cluster, browser):
    cluster.flotilla("topic", "create", "rising", "--partitions", 1, "--wait")
    browser.go("topics")
    wait_row(browser, Topic="rising", Records="0")
    browser.click("Records")
    browser.run("(window.focused = document.querySelector('main a[href$=rising]')).focus()")
    cluster.flotilla("produce", "rising", stdin="x\n" * 999)
    browser.wait("the topic is the first", lambda: browser.rows()[0]["Topic"] == "rising")
    assert browser.run("return document.activeElement === window.focused && focused.textContent") == "rising"


# ---- operations ----


def running_operations(cluster):
    return [o["kind"] for o in cluster.ask("cluster", "operations") if o["state"] not in ("done", "cancelled")]


@pytest.mark.full
def test_a_decommission_and_a_rebalance_are_previewed_started_and_cancelled(cluster, browser):
    def cancel(kind):
        assert running_operations(cluster) == [kind]
        browser.click("Cancel")
        browser.submit("Cancel the operation")
        browser.wait("it has ended", lambda: running_operations(cluster) == [])
        cluster.wait_settled()

    # The throttle keeps both operations running until they are cancelled.
    cluster.flotilla("topic", "create", "heavy", "--partitions", 6, "--wait")
    for partition in range(6):
        cluster.flotilla("partition", "reassign", f"heavy-{partition}", "--brokers", 3, "--wait")
        cluster.flotilla("produce", "heavy", "--partition", partition, stdin=("x" * 500000 + "\n") * 8)
    cluster.flotilla("cluster", "throttle", "10KiB")
    try:
        browser.go("operations")
        wait_loaded(browser)
        browser.click("Decommission a broker")
        browser.choose("broker", "3")
        wait_dialog(browser, "would change")
        assert running_operations(cluster) == []
        browser.submit("Decommission")
        wait_figure(browser, "In progress", "1")
        assert presentation_faults(browser) == []
        cancel("decommission")

        browser.click("Rebalance")
        wait_dialog(browser, "would change")
        browser.submit("Start")
        cancel("rebalance")
    finally:
        cluster.flotilla("cluster", "throttle", "off")
        cluster.flotilla("topic", "delete", "heavy")


@pytest.mark.full
def test_a_partition_that_serves_without_one_replica_is_degraded(cluster, browser):
    cluster.flotilla("topic", "create", "tripled", "--replication", 3, "--partitions", 1, "--wait")
    cluster["broker3"].stop()
    try:
        browser.go("topics", "tripled", "partitions")
        browser.wait("the badge", lambda: browser.text("td[data-column=State] .badge") == "Degraded")
        assert browser.text("header .badge") == "1 degraded"
        cluster.flotilla("produce", "tripled", stdin="it serves\n")
        browser.go("overview")
        browser.wait("the cause", lambda: any("Cause" in row for row in browser.rows()))
        assert presentation_faults(browser) == []
    finally:
        cluster["broker3"].start()
        cluster.wait_settled()


# ---- denials and failures ----


@pytest.mark.full
def test_figures_show_their_age_while_the_controller_does_not_respond(cluster, browser):
    browser.go("topics")
    wait_row(browser, Topic="orders")
    assert browser.text(".age") == ""
    cluster["controller1"].signal(signal.SIGSTOP)
    try:
        browser.wait("the age", lambda: browser.text(".age:not([hidden])").endswith(" ago"))
    finally:
        cluster["controller1"].signal(signal.SIGCONT)
    browser.wait("the figures are fresh", lambda: browser.text(".age") == "")


def test_a_failed_refresh_shows_the_age_and_a_failed_page_stops_loading(browser):
    def set_offline(is_offline):
        browser.driver.execute_cdp_cmd("Network.enable", {})
        browser.driver.execute_cdp_cmd("Network.setBlockedURLs", {"urls": ["*/api/*"] if is_offline else []})

    browser.go("brokers")
    wait_row(browser, State="Online")
    set_offline(True)
    try:
        browser.wait("the age", lambda: browser.text(".age:not([hidden])").endswith(" ago"))
        assert presentation_faults(browser) == []
        browser.go("topics")
        browser.wait("the failure", lambda: "does not respond" in browser.text(".notices"))
        wait_loaded(browser)
    finally:
        set_offline(False)
    wait_row(browser, Topic="orders")


def test_a_message_that_begins_with_a_name_keeps_its_case(browser):
    browser.go("topics", "missing", "settings")
    browser.wait("a message about the topic", lambda: "missing" in browser.text(".notices"))
    wait_loaded(browser)
    messages = browser.run("return [...document.querySelectorAll('.notice')].map((n) => n.textContent)")
    assert any(message.startswith("missing") for message in messages), messages


CONTROLS_OF_A_VIEWER = {
    "topics": {"Create topic": "Create"},
    "topics/orders/settings": {"Delete topic": "Delete", "Delete records": "Delete", "Add partitions": "Alter",
                               "Produce record": "Write", "Edit": "AlterConfigs"},
    "groups/workers": {"Delete": "Delete", "Reset offsets": "Read", "Replay many": "Read", "Replay": "Read"},
    "queues/later": {"Read": None, "Discard": "Write"},
    "brokers/1": {"Decommission": "Alter"},
    "operations": {"Decommission a broker": "Alter", "Rebalance": "Alter"},
    "access/users": {"Create user": "Alter", "Change password": "Alter", "Delete": "Alter"},
    "access/acls": {"Add ACLs": "Alter", "Edit": "Alter", "Delete": "Alter"},
    "access/quotas": {"Set quota": "AlterConfigs", "Edit": "AlterConfigs", "Delete": "AlterConfigs"},
}


def test_controls_that_the_user_may_not_use_are_disabled_with_the_reason(cluster, browser):
    script = """return Object.fromEntries([...document.querySelectorAll('main button')].map((button) =>
        [button.textContent, button.disabled ? /needs the (\\w+) permission/.exec(button.title)?.[1] ?? '?' : null]))"""
    cluster.flotilla("produce", "jobs", stdin="a dead letter, whatever the tests before have replayed\n")
    work(cluster, "reject", 1)
    sign_in(browser, "viewer")
    for address, controls in CONTROLS_OF_A_VIEWER.items():
        browser.go(*address.split("/"))
        browser.wait(f"{address} has {controls}", lambda wanted=controls: wanted.items() <= browser.run(script).items())
        assert "Some controls are disabled, because you lack" in browser.text(".notices")
    assert presentation_faults(browser) == []


def test_user_who_may_only_consume_reaches_the_records_without_an_error(cluster, browser):
    cluster.flotilla("user", "create", "reader", "--iterations", 4096, stdin=PASSWORD)
    cluster.flotilla("acl", "add", "reader", "--consumer", "--topic", "orders", "--group", "billing")
    sign_in(browser, "reader")
    browser.go("overview")
    browser.driver.refresh()
    wait_column(browser, "Topic", ["orders"])
    browser.wait("the button is disabled", lambda: browser.text("header.page button:disabled") == "Create topic")
    assert browser.text(".notice.bad") == ""
    browser.click("orders")
    wait_row(browser, Value='{"id": 1}')
    wait_figure(browser, "Partitions", "1")
    browser.wait("the menu explains itself", lambda: "you lack" in browser.text(".menu-items"))
    assert browser.text(".notices") == ""
    for section in browser.run("return [...document.querySelectorAll('nav.sections a')].map((a) => a.hash.slice(2))"):
        browser.go(section)
        wait_loaded(browser)
        assert browser.text(".notice.bad") == "", section


def test_no_page_stays_at_loading_for_a_user_without_permissions(browser):
    sign_in(browser, "stranger")
    for address in ["overview", "brokers", "topics", "clients", "operations", "mirrors", "access", *DETAIL_PAGES[:-1]]:
        browser.go(*address.split("/"))
        browser.wait(f"{address} shows the denial", lambda: browser.text(".notice.bad"))
        wait_loaded(browser)
