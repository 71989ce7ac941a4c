"""The console with the built-in schema registry: changing schemas, and writing records with them."""

import base64
import json
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from cluster import TestCluster, eventually
from servers.schema_registry import SchemaRegistry, configure_controller, framed
from servers.secure_cluster import SecureCluster
from web.accessibility import presentation_faults
from web.browser import DESKTOP, Browser
from web.console_client import ConsoleClient, sign_in_link

MARKUP = "<img src=x><b class=injected>/?#%"
NOTE = {"name": "note", "type": "string"}
PASSWORD = "a long password"
SIGN_IN = ["controllers:authentication=[mtls, SCRAM-SHA-256, PLAIN]"]


def order(*more: dict[str, Any]) -> str:
    return json.dumps({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, *more]})


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TestCluster]:
    with TestCluster(tmp_path_factory.mktemp("registry") / "cluster", 1, 1) as started:
        yield started


@pytest.fixture(scope="module")
def console(cluster: TestCluster) -> ConsoleClient:
    return ConsoleClient.with_token(cluster["controller1"])


@pytest.fixture(scope="module")
def browser(cluster: TestCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Browser]:
    with Browser(tmp_path_factory.mktemp("profile")) as running:
        running.open(sign_in_link(cluster["controller1"]))
        yield running
        assert running.script_errors() == []


def paste(browser: Browser, name: str, text: str) -> None:
    browser.wait(name, lambda: browser.run("""
        const field = document.querySelector(`dialog [name=${arguments[0]}]`);
        field.value = arguments[1];
        return field.dispatchEvent(new Event('input', { bubbles: true }));""", name, text))


def value_of(browser: Browser, name: str) -> str:
    return str(browser.run("return document.querySelector(`dialog [name=${arguments[0]}]`)?.value ?? ''", name))


def wait_for(browser: Browser, selector: str, text: str) -> None:
    browser.wait(f"{text} in {selector}", lambda: text in browser.text(selector))


def choose_from_menu(browser: Browser, label: str) -> None:
    wait_for(browser, ".menu-items", label)
    browser.click("More actions")
    browser.click(label)


def test_an_incompatibility_is_explained_before_a_version_is_registered(browser: Browser, tmp_path: Path) -> None:
    (tmp_path / "order.avsc").write_text(order(), encoding="utf-16")
    browser.go("schemas")
    browser.click("Register schema")
    paste(browser, "subject", "orders-value")
    paste(browser, "schema", '"Missing"')
    wait_for(browser, "dialog .notice.bad", "Missing")
    (tmp_path / "latin.avsc").write_text('"Größe"', encoding="latin-1")
    browser.driver.find_element("css selector", "dialog [type=file]").send_keys(str(tmp_path / "latin.avsc"))
    wait_for(browser, "dialog", "Save it as UTF-8")
    browser.driver.find_element("css selector", "dialog [type=file]").send_keys(str(tmp_path / "order.avsc"))
    browser.submit("Register")

    browser.click("New version")
    wait_for(browser, "dialog .notice", "version 1 already")
    paste(browser, "schema", order(NOTE))
    wait_for(browser, "dialog .problems code", "note")
    assert browser.text("dialog button:disabled") == "Register"
    assert presentation_faults(browser) == []
    paste(browser, "schema", order(NOTE | {"default": MARKUP}))
    browser.submit("Register")

    browser.choose("base", "1", within="//main")
    wait_for(browser, "main h2", "Changes from version 1 to 2")
    added = browser.run("return [...document.querySelectorAll('.diff ins')].map((e) => e.textContent).join('')")
    assert json.loads(added) == NOTE | {"default": MARKUP} and browser.text(".diff del") == ""
    assert presentation_faults(browser) == []


def test_a_subject_is_configured_and_deleted_in_two_steps(browser: Browser, console: ConsoleClient) -> None:
    def configure(level: str, mode: str) -> None:
        choose_from_menu(browser, "Settings")
        browser.choose("compatibility", level)
        browser.choose("mode", mode)
        browser.submit("Save")

    def delete(label: str) -> None:
        choose_from_menu(browser, label)
        paste(browser, "confirmation", MARKUP)
        browser.submit("Delete")

    for schema in ('"int"', '"long"'):
        console.call("schema/register", subject=MARKUP, schema=schema)
    browser.go("schemas", MARKUP)
    inherited = ("Backward transitive", "Read and write")
    for chosen, shown in ((("FULL", "READONLY"), ("Full", "Read-only")), (("", ""), inherited)):
        configure(*chosen)
        browser.wait("the settings", lambda s=shown: (browser.figure("Compatibility"), browser.figure("Mode")) == s)
    delete("Delete version")
    wait_for(browser, "[name=version]", "Version 2 (deleted)")
    delete("Delete subject")
    browser.click_at("//input[@name='deleted']")
    browser.click(MARKUP)
    delete("Delete subject permanently")
    assert console.post("schema/version", {"subject": MARKUP}).status == 404


def test_a_record_is_typed_copied_and_shown_as_a_dead_letter_in_json(
        cluster: TestCluster, console: ConsoleClient, browser: Browser) -> None:
    cluster.flotilla("topic", "create", "typed", "--partitions", 1, "--wait")
    console.call("schema/register", subject="typed-value", schema=order())
    console.call("schema/register", subject="typed-key", type="PROTOBUF",
                 schema='syntax = "proto3"; message A {} message B { int32 n = 1; }')
    browser.go("topics", "typed")
    browser.click("Produce record")
    browser.wait("the formats", lambda: value_of(browser, "key_format") == value_of(browser, "value_format") != "text")
    for name, text in {"key": '{"n": 1}', "key_type": "B", "value": '{"id": "x"}'}.items():
        paste(browser, name, text)
    browser.click("Produce", within="//dialog")
    wait_for(browser, "dialog .notice.bad", "field id: expected a whole number")
    assert browser.run("""
        const bottom = (selector) => document.querySelector(selector).getBoundingClientRect().bottom;
        return bottom('dialog footer') <= bottom('dialog');""")
    assert presentation_faults(browser) == []
    paste(browser, "value", '{"id": 9223372036854775807}')
    browser.submit("Produce")

    console.call("schema/register", subject="typed-value", schema=order(NOTE | {"default": ""}))
    browser.go("topics", "typed", "records", "0", "0")
    browser.click("Edit a copy")
    paste(browser, "value", browser.wait("the copy", lambda: value_of(browser, "value")).replace("807", "806"))
    paste(browser, "key", value_of(browser, "key").replace("1", "2"))
    browser.submit("Produce")
    cluster.flotilla("produce", "typed", "--encode", stdin='{"id": 3}\n')
    assert cluster.flotilla("consume", "typed", "--decode", "--key", "=").splitlines() == [
        '{"n":1}={"id":9223372036854775807}', '{"n":2}={"id":9223372036854775806}', '={"id":3,"note":""}']

    cluster.flotilla("group", "config", "workers", "--dead-letters=dlq.typed", "--set=share.auto.offset.reset=earliest")
    cluster.flotilla("consume", "typed", "--share", "workers", "--follow", "--count", 1, "--ack", "reject", "--decode")
    eventually("the dead letter", lambda: '{"id":92233' in cluster.flotilla("dlq", "list", "workers", "--decode"))
    browser.go("groups", "workers")
    wait_for(browser, ".letter", '{"id":9223372036854775807}')
    browser.go("topics", "dlq.typed", "records", "0", "0")
    browser.click("Edit a copy")
    assert json.loads(browser.wait("the copy", lambda: value_of(browser, "value"))) == {"id": 2**63 - 1}


def test_the_overview_has_room_for_the_disk_beside_a_long_state(browser: Browser) -> None:
    browser.go("overview")
    wait_for(browser, "[data-column=Disk]", "free")
    browser.resize(1200, 800)
    hidden = browser.run("""
        const box = document.querySelector('[data-column=Disk]').closest('.scroll');
        return ['Slow (network)', 'Awaiting replacement'].map((state) => {
            box.querySelector('.badge').textContent = state;
            box.querySelector('.meter span').textContent = '999.9 GiB free';
            return box.scrollWidth - box.clientWidth;
        });""")
    browser.resize(*DESKTOP)
    assert hidden == [0, 0]


def test_a_malformed_target_never_widens_a_change(console: ConsoleClient) -> None:
    console.call("schema/register", subject="kept", schema='"int"')
    for version in (None, "1", -1, 0):
        assert console.post("schema/delete", {"subject": "kept", "version": version}).status == 400
    for subject in (None, "", 1):
        assert console.post("schema/configure", {"subject": subject, "setting": "mode", "value": ""}).status == 400


def signed_in(cluster: SecureCluster, user: str, *operations: str) -> ConsoleClient:
    """A new user with these operations on the topic orders."""
    for operation in operations:
        cluster.flotilla("acl", "add", user, "--operation", operation, "--topic", "orders")
    cluster.flotilla("user", "create", user, stdin=PASSWORD + "\n")
    console = ConsoleClient(cluster["controller1"])
    eventually(f"{user} signs in", lambda: console.login(user=user, password=PASSWORD).status == 200)
    eventually("the broker has the ACLs", lambda: console.call("topic/visible"))
    return console


def test_changes_are_foretold_as_denied_exactly_if_they_are_denied(tmp_path: Path) -> None:
    changes = {"schema/register": {"schema": order()}, "schema/delete": {},
               "schema/configure": {"setting": "compatibility", "value": "FULL"}, "topic/create": {"args": ["orders"]}}
    with SecureCluster(tmp_path / "cluster", settings=SIGN_IN) as cluster:
        cluster.flotilla("topic", "create", "orders", "--wait")
        for operation, allowed in {"read": set(), "write": {"schema/register"}, "all": set(changes)}.items():
            console = signed_in(cluster, operation, operation)
            assert changes.keys() - console.call("permissions", subject="orders-value") == allowed
            statuses = {action: console.post(action, {"subject": "orders-value"} | more).status
                        for action, more in changes.items()}
            assert {action for action, status in statuses.items() if status in (200, 409)} == allowed
            assert "schema/configure" in console.call("permissions")


def test_an_outside_registry_encodes_only_with_permitted_schemas_and_is_never_changed(tmp_path: Path) -> None:
    cluster = SecureCluster(tmp_path / "cluster", settings=SIGN_IN)
    with SchemaRegistry() as registry:
        configure_controller(cluster["controller1"], url=registry.url)
        registry.add("orders-value", order())
        secret = registry.add("secret-value", order(NOTE))
        with cluster:
            cluster.flotilla("topic", "create", "orders", "--wait")
            writer, reader = signed_in(cluster, "writer", "write"), signed_in(cluster, "reader", "read")
            record = {"topic": "orders", "value": '{"id": 1}', "value_format": "registry"}
            for console, schema in ((writer, "secret-value"), (writer, secret), (reader, secret)):
                assert "not authorized" in console.post("record/produce", record | {"value_schema": schema}).text
            assert "only reads" in writer.post("schema/register", {"subject": "orders-key", "schema": '"int"'}).text
            assert registry.requests == []
            writer.call("record/produce", **record)
            assert cluster.flotilla("consume", "orders", "--registry", registry.url) == '{"id":1}\n'

            double = framed(registry.add("orders-value", ["long", "double"]), b"\2" + struct.pack("<d", 5))
            edit = {"value": "5", "value_original_base64": base64.b64encode(double).decode()}
            writer.call("record/produce", **record | edit)
            assert cluster.ask("consume", "orders", "--from", 1)["value"].encode() == double
