"""The console's schema registry: its configuration, who sees which subjects, and the Schemas page."""

import json
import os
import subprocess
import tarfile
from types import SimpleNamespace

import pytest
from access.pki import write_secret
from cluster import TestCluster, build_bin, eventually
from servers.dev_cluster import dev_process, read_addresses
from servers.schema_registry import SchemaRegistry, configure_controller, framed, recorded_records
from servers.secure_cluster import SecureCluster
from web.accessibility import presentation_faults
from web.browser import Browser
from web.console_client import ConsoleClient, sign_in_link
from web.record_search import fill_topic, search

MARKUP = '<img src=x onerror="document.title=1"><b class=injected>/?#%'
TOKEN = "planted-registry-token"


@pytest.fixture(scope="module")
def registry():
    with SchemaRegistry() as running:
        running.load_recording()
        running.authorization = f"Bearer {TOKEN}"
        running.add(MARKUP, {"type": "string", "doc": MARKUP})
        running.add(MARKUP, f"// {MARKUP}</pre>", MARKUP, [{"name": MARKUP, "subject": MARKUP, "version": 1}])
        yield running


def with_registry(cluster, registry):
    credentials = write_secret(cluster.folder / "registry-credentials", f"Bearer {TOKEN}\n")
    configure_controller(cluster["controller1"], url=registry.url, credentials_file=credentials)
    return cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, registry):
    with with_registry(TestCluster(tmp_path_factory.mktemp("schemas") / "cluster", 1, 1), registry) as started:
        started.flotilla("topic", "create", "protobuf", "--wait")
        yield started


@pytest.fixture(scope="module")
def browser(cluster, tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("profile")) as running:
        running.open(sign_in_link(cluster["controller1"]))
        yield running
        assert running.script_errors() == []


@pytest.mark.parametrize(("text", "more", "error"), [
    ("", ["--set", "schema_registry.url=http://a"], "only in the configuration file"),
    ("schema_registry: {url: 'http://a'}", ["--set", "schema_registry.ca=/a"], "only in the configuration file"),
    ("schema_registry: {url: 'http://ada:planted@a'}", [], "must not contain credentials"),
    ("schema_registry: {url: 'file:///planted'}", [], "must be one URL"),
    ("schema_registry: {credentials_file: /planted}", [], "needs schema_registry.url"),
])
def test_a_wrong_configuration_is_rejected_without_quoting_it(tmp_path, text, more, error):
    (tmp_path / "controller.yaml").write_text(text)
    done = subprocess.run([build_bin() / "flotilla-controller", "--config", tmp_path / "controller.yaml",
                           "--check-config", *more], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2 and error in done.stderr and "planted" not in done.stderr


def test_the_environment_cannot_name_the_registry():
    done = subprocess.run([build_bin() / "flotilla-controller", "--check-config"], capture_output=True, text=True,
                          env=os.environ | {"FLOTILLA_SCHEMA_REGISTRY__URL": "http://a"}, timeout=60, check=False)
    assert done.returncode == 2 and "only in the configuration file" in done.stderr


def test_flotilla_dev_takes_the_registry_from_a_file(tmp_path):
    with SchemaRegistry() as registry:
        registry.load_recording()
        (tmp_path / "controller.yaml").write_text(f"schema_registry:\n  url: {registry.url}\n")
        with dev_process([build_bin() / "flotilla"], "--port", 0, "--dir", tmp_path,
                         "--controller-config", tmp_path / "controller.yaml") as dev:
            address, _, token = read_addresses(dev)["console"].removeprefix("http://").partition("/console/#token=")
            console = ConsoleClient(SimpleNamespace(address=lambda _: address))
            assert console.login(token=token).status == 200
            assert {"name": "avro-value", "topic": None} in console.call("schema/subjects")["subjects"]


def test_a_request_cannot_name_another_registry_and_leaves_no_helper(cluster, registry):
    record = recorded_records()["protobuf"]
    fill_topic(cluster, "elsewhere", [{"value": record["value"]}])
    with SchemaRegistry() as other:
        (found,) = search(ConsoleClient.with_token(cluster["controller1"]), topic="elsewhere", registry=other.url)
    assert json.loads(found["decoded"]["value"]["text"]) == record["shown"] and other.requests == []
    eventually("the controller has no child", lambda: subprocess.run(
        ["pgrep", "--parent", str(cluster["controller1"].pid())], check=False).returncode == 1)


def test_without_a_registry_the_page_is_told_so(shared_cluster):
    console = ConsoleClient.with_token(shared_cluster["controller1"])
    assert console.call("schema/subjects") == {"is_configured": False}
    assert "no schema registry is configured" in console.post("schema/version", {"subject": "a"}).text


def test_address_and_credentials_reach_no_page_log_or_bundle(cluster, registry, tmp_path):
    console = ConsoleClient.with_token(cluster["controller1"])
    registry.overrides["/subjects/echo/versions/latest"] = (500, f'{{"message": "{registry.url} {TOKEN}"}}'.encode())
    replies = [console.post("schema/subjects", {"url": "http://127.0.0.1:1"}),
               *(console.post("schema/version", {"subject": subject}) for subject in ("echo", "..", "../config"))]
    assert [reply.status for reply in replies] == [200, 422, 404, 404]
    assert registry.requests[-1] == "/subjects/..%2Fconfig/versions/latest"
    cluster.flotilla("debug", "bundle", tmp_path / "bundle.tar.gz")
    with tarfile.open(tmp_path / "bundle.tar.gz") as bundle:
        bundled = "".join(bundle.extractfile(member).read().decode() for member in bundle if member.isfile())
    assert "# schema_registry.url is set, but not shown" in bundled
    for text in (bundled, cluster["controller1"].log.read_text(), *(reply.text for reply in replies)):
        assert TOKEN not in text and registry.url not in text and "registry-credentials" not in text


def test_a_user_sees_only_the_subjects_of_readable_topics(tmp_path, registry):
    settings = ["controllers:authentication=[mtls, SCRAM-SHA-256, PLAIN]"]
    with with_registry(SecureCluster(tmp_path / "cluster", settings=settings), registry) as cluster:
        for topic in ("protobuf", "avro"):
            cluster.flotilla("topic", "create", topic, "--wait")
        cluster.flotilla("user", "create", "ada", stdin="a long password\n")

        def allow(operation, *resource):
            cluster.flotilla("acl", "add", "ada", "--operation", operation, *resource)

        def wait_for_subjects(names):
            eventually(f"the subjects {names}", lambda: names == [
                subject["name"] for subject in console.call("schema/subjects")["subjects"]])

        allow("describe", "--topic", "avro")
        allow("describe", "--cluster")
        allow("read", "--topic", "protobuf")
        console = ConsoleClient(cluster["controller1"])
        eventually("ada signs in", lambda: console.login(user="ada", password="a long password").status == 200)
        wait_for_subjects(["protobuf-value"])
        (reference,) = console.call("schema/version", subject="protobuf-value")["references"]
        assert not reference["is_visible"]
        registry.requests.clear()
        for subject in ("avro-value", "customer.proto", "missing", "protobuf-x-value", "protobuf"):
            assert "not authorized" in console.post("schema/version", {"subject": subject, "version": 1}).text
        assert registry.requests == []

        allow("describe-configs", "--cluster")
        wait_for_subjects(sorted({schema["subject"] for schema in registry.schemas}))


def test_the_page_leads_from_subjects_to_a_schema_and_its_references(browser):
    browser.go("schemas")
    browser.wait("the subjects", lambda: {"Subject": "protobuf-value", "Topic": "protobuf"} in browser.rows())
    assert presentation_faults(browser) == []
    browser.click("protobuf-value")
    browser.wait("the schema", lambda: "message Shipment" in browser.text("pre.schema"))
    assert (browser.figure("Type"), browser.figure("Schema id")) == ("Protobuf", "8")
    assert presentation_faults(browser) == []
    browser.click("customer.proto")
    browser.wait("the reference", lambda: "message Customer" in browser.text("pre.schema"))
    browser.go("schemas", "missing")
    browser.wait("the error", lambda: "has no such subject" in browser.text(".notice.bad"))


def test_hostile_subjects_and_schemas_stay_text_in_every_version(browser):
    browser.go("schemas")
    browser.click_at("//main//a[starts-with(., '<img')]")
    browser.wait("the latest version", lambda: browser.text("pre.schema") == f"// {MARKUP}</pre>")
    assert browser.text("h1") == browser.figure("Type") == MARKUP
    assert browser.rows() == [{"Name": MARKUP, "Subject": MARKUP, "Version": "1"}]
    assert browser.run("return document.querySelector('main img, .injected')") is None
    browser.click_at("//main//option[@value='1']")
    browser.wait("the first version", lambda: "<b class" in browser.text("pre.schema .json-string:last-of-type"))
    assert browser.run("return document.querySelector('main img, .injected')") is None
    assert presentation_faults(browser) == []


def test_hostile_schemas_and_payloads_of_each_type_stay_text_among_the_records(cluster, registry, browser):
    text, proto3 = MARKUP.encode(), 'syntax = "proto3";'
    avro = registry.add("shown", {"type": "record", "name": "R", "fields": [{"name": MARKUP, "type": "string"}]})
    protobuf = registry.add("shown", proto3 + "message M { string s = 1; }", "PROTOBUF")
    json_schema = registry.add("shown", {"title": MARKUP}, "JSON")
    invalid = registry.add("shown", f"syntax = '{MARKUP}';", "PROTOBUF")
    nested = registry.add("shown", proto3 + "message M{" * 20_000 + "}" * 20_000, "PROTOBUF")
    fill_topic(cluster, "hostile", [{"value": value} for value in (
        framed(avro, bytes([2 * len(text)]) + text), framed(protobuf, b"\0\n" + bytes([len(text)]) + text),
        framed(json_schema, json.dumps({MARKUP: MARKUP}).encode()), framed(invalid, b"\0"), framed(nested, b"\0"))])

    def shown(offset, facts, selector):
        browser.go("topics", "hostile", "records", "0", str(offset))
        browser.wait(facts, lambda: browser.text("[data-part=value] .facts").startswith(facts))
        assert browser.run("return document.querySelector('main img, .injected')") is None
        return browser.text(f"[data-part=value] {selector}")

    assert json.loads(shown(0, f"Avro · schema {avro}", ".payload")) == {MARKUP: MARKUP}
    assert json.loads(shown(1, f"Protobuf · schema {protobuf}", ".payload")) == {"s": MARKUP}
    assert json.loads(shown(2, f"JSON Schema · schema {json_schema}", ".payload")) == {MARKUP: MARKUP}
    assert MARKUP in shown(3, f"Hex · schema {invalid}", ".reason")
    assert "nests deeper than 100 levels" in shown(4, f"Hex · schema {nested}", ".reason")
