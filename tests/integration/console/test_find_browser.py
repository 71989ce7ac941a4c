"""The Records tab and the page of one record, in headless Chromium."""

import csv
import io
import json
import struct
import uuid

import pytest
from cluster import TestCluster
from servers.schema_registry import SchemaRegistry, configure_controller, framed, recorded_records
from txn_wire import RawProducer, find_coordinator
from web.accessibility import presentation_faults
from web.browser import DESKTOP, PHONE, Browser
from web.console_client import sign_in_link
from web.record_search import fill_topic

MARKUP = '<img src=x onerror="document.title=1"><b class=injected>'
UUID = uuid.UUID("123e4567-e89b-42d3-a456-426614174000")

READ_CELLS = """return [...document.querySelectorAll(`.record [data-column=${arguments[0]}] code`)]
    .map((code) => [code.dataset.format ?? null, code.textContent])"""


@pytest.fixture(scope="module")
def registry():
    with SchemaRegistry() as running:
        running.load_recording()
        yield running


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, registry):
    settings = ["broker:offsets.topic.num.partitions=1", "broker:transaction.state.log.num.partitions=1"]
    configured = TestCluster(tmp_path_factory.mktemp("find") / "cluster", 1, 1, settings)
    configure_controller(configured["controller1"], url=registry.url)
    with configured as started:
        started.wait_settled()
        yield started


class RecordsPage(Browser):
    def search(self, **fields):
        for name, text in fields.items():
            self.type(name, text, within=".query")
        self.click("Search")

    def show_more_options(self):
        self.click_at("//form//summary")

    def wait_text(self, selector, part):
        self.wait(f"{part!r} in {selector}", lambda: part in self.text(selector))

    def wait_values(self, values):
        self.wait(f"the values {values}", lambda: [row.get("Value") for row in self.rows()] == values)

    def wait_cells(self, column, cells):
        """Each cell is the label of its format, and its text."""
        self.wait(f"{column} is {cells}", lambda: list(map(tuple, self.run(READ_CELLS, column))) == cells)

    def clipboard(self):
        return self.driver.execute_async_script("navigator.clipboard.readText().then(arguments[0])")

    def download(self, form, within, scope=None):
        self.click("Export", within=within)
        if scope:
            self.choose("scope", scope)
        self.choose("form", form)
        self.submit("Download")
        # Chromium creates an empty file with the final name before it moves the download there.
        path = self.wait("the download", lambda: next(
            (path for path in self.downloads.iterdir()
             if path.suffix in (".jsonl", ".csv", ".bin") and path.stat().st_size > 0), None))
        content = path.read_bytes()
        path.unlink()
        return content


@pytest.fixture(scope="module")
def signed_in(cluster, tmp_path_factory):
    with RecordsPage(tmp_path_factory.mktemp("profile")) as page:
        page.open(sign_in_link(cluster["controller1"]))
        page.downloads = tmp_path_factory.mktemp("downloads")
        page.driver.execute_cdp_cmd("Page.setDownloadBehavior",
                                    {"behavior": "allow", "downloadPath": str(page.downloads)})
        page.driver.execute_cdp_cmd("Browser.grantPermissions",
                                    {"permissions": ["clipboardReadWrite", "clipboardSanitizedWrite"]})
        yield page


@pytest.fixture
def page(signed_in):
    yield signed_in
    assert signed_in.script_errors() == []


@pytest.mark.parametrize("count", [10_000, pytest.param(1_000_000, marks=pytest.mark.full)])
def test_one_record_is_found_among_many_and_its_link_leads_to_it(cluster, page, count):
    topic = f"hay-{count}"
    cluster.flotilla("topic", "create", topic, "--partitions", 4, "--wait")
    cluster.flotilla("produce", topic, "--key", "|", seconds=600,
                     stdin="".join(f"{i}|{'needle' if i == 1234 else 'hay'}\n" for i in range(count)))
    page.go("topics", topic)
    page.show_more_options()
    page.search(key="1234")
    page.wait_text(".found", "1 match · searched all")
    page.wait_values(["needle"])
    page.click("Show the record")
    page.click("Copy link")
    page.wait_text(".toast", "Copied")
    link = page.clipboard()
    page.click("Open")
    page.wait_text(".record-page [data-part=value]", "needle")
    assert page.driver.current_url == link
    page.driver.back()
    page.wait_values(["needle"])
    page.driver.get(link)
    page.driver.refresh()
    page.wait_text(".record-page [data-part=key]", "1234")
    page.go("topics", topic, "records", "0", "999999")
    page.wait_text(".record-page", "There is no record at this offset")


@pytest.mark.full
def test_search_shows_matches_as_they_come_and_is_stopped_and_continued(cluster, page):
    cluster.flotilla("topic", "create", "slow", "--wait")
    filler = ("x" * 1000 + "\n") * 4000
    cluster.flotilla("produce", "slow", stdin=f"needle 1\n{filler}needle 2\n")
    page.go("topics", "slow")
    page.choose("position", "beginning", within="//form")
    page.wait_text(".found", "50 records, oldest first")

    def search_is_throttled():
        page.search(text="needle")
        page.wait("the end or the quota", lambda: "searched all" in page.text(".found") or page.text(".remarks"))
        return "quota" in page.text(".remarks")

    cluster.flotilla("quota", "set", "consumer_byte_rate=1000", "--client-id", "flotilla-console")
    try:
        page.wait("the broker applies the quota", search_is_throttled)
        page.wait_text(".found", "1 match · searching")
        page.click("Stop")
        page.wait_text(".found", "1 match · stopped at")
    finally:
        cluster.flotilla("quota", "delete", "--client-id", "flotilla-console")
    page.click("Continue")
    page.wait_text(".found", "2 matches · searched all")
    page.wait_values(["needle 1", "needle 2"])


@pytest.mark.full
def test_header_field_pattern_and_range_narrow_the_search(cluster, page):
    values = [json.dumps({"n": i}) for i in range(60)]
    fill_topic(cluster, "narrowed",
               [{"value": value, "headers": {"odd": str(i % 2)}} for i, value in enumerate(values)])
    page.go("topics", "narrowed")
    page.wait_values(values[:9:-1])
    page.click("Load more")
    page.wait_values(values[::-1])
    page.show_more_options()
    page.search(header="odd=1", field="n>=54")
    page.wait_values([values[59], values[57], values[55]])
    page.choose("until", "offset", within="//form")
    page.search(until_offset="59")
    page.wait_values([values[57], values[55]])
    page.click_at("//input[@name='pattern']")
    page.search(text="5[0-5]")
    page.wait_values([values[55]])
    page.search(text="5[")
    page.wait_text(".notices", "missing ]")
    page.search(text="9")
    page.click("Live tail")
    page.wait_values([values[59]])
    cluster.flotilla("produce", "narrowed", "--header", "odd=1", stdin='{"n": 61}\n{"n": 69}\n')
    page.wait_values(['{"n": 69}', values[59]])


def test_one_box_searches_everything_and_the_address_keeps_the_search(cluster, page):
    text = "Köln & Co?#%"
    fill_topic(cluster, "anywhere", [
        {"key": text, "value": "by key"}, {"value": json.dumps([text, "\n\\u00f6"])}, {"value": "other"},
        {"value": "by header", "headers": {"firm": text}}])
    found = ["by header", rf'["{text}", "\n\\u00f6"]', "by key"]
    page.go("topics", "anywhere")
    page.search(text=text)
    page.wait_values(found)
    page.choose("position", "beginning", within="//form")
    page.driver.refresh()
    page.wait_values(found[::-1])
    page.driver.back()
    page.wait_values(found)
    page.run("location.hash = '#/topics/anywhere?position=time&time=2001-01-01T00:00:00Z&text=OTHER&ignore_case=on'")
    page.wait_values(["other"])
    page.run("location.hash = '#/topics/anywhere?position=time&time=never'")
    page.wait_text(".notices", "incomplete or invalid")
    page.go("topics", "anywhere", "records", "0", "1")
    page.wait_text(".json-string", text)


def test_topic_opens_with_wide_values_and_without_its_delete_buttons(cluster, page):
    fill_topic(cluster, "opened", [{"key": "k", "value": "v"}])
    page.go("topics", "opened")
    page.wait_values(["v"])
    for width, height in (PHONE, DESKTOP):
        page.resize(width, height)
        value, table = (page.driver.find_element("css selector", s).rect for s in ("[data-column=Value]", ".records"))
        assert value["width"] > 0.6 * table["width"] and value["y"] < 0.7 * height
    deleter = page.driver.find_element("xpath", "//button[.='Delete topic']")
    assert not deleter.is_displayed()
    page.click("More actions")
    assert deleter.is_displayed()
    page.click_at("//h1")
    assert not deleter.is_displayed()


def test_each_format_is_detected_and_can_be_overridden(cluster, page):
    recorded = recorded_records()
    cases = [
        ({"value": "grüß"}, None, "grüß"),
        ({"value": '{"id": 12345678901234567890}'}, None, '{"id": 12345678901234567890}'),
        ({"value": b"\xff\x00\xfe"}, "Hex", "ff 00 fe"),
        ({"value": struct.pack(">h", 7)}, "Int16", "7"),
        ({"value": struct.pack(">i", -42)}, "Int32", "-42"),
        ({"value": struct.pack(">q", 299)}, "Int64", "299"),
        ({"value": struct.pack(">f", 1.1)}, "Float32", "1.1"),
        ({"value": struct.pack(">d", 19.99)}, "Float64", "19.99"),
        ({"value": UUID.bytes}, "UUID", str(UUID)),
        ({"value": b"\x81\xa1n\x07"}, "MessagePack", '{"n":7}'),
        (recorded["avro_references"], "Avro", '{"home":{"city":{"name":"Oslo"}}}'),
        (recorded["protobuf_header"], "Protobuf", '{"sku":"A-1","is_fragile":true}'),
        (recorded["json"], "JSON Schema", '{"n":4611686018427387905,"tags":["é"]}'),
        ({"value": framed(999, b"\x02")}, "Not decoded", "00 00 00 03 e7 02"),
    ]
    fill_topic(cluster, "formats", [
        {"key": b"\xff\xff\xff\xff", "value": record["value"], "headers": record.get("headers", [])}
        for record, *_ in reversed(cases)])
    page.go("topics", "formats")
    page.wait_cells("Value", [(label, text) for _, label, text in cases])
    page.wait_cells("Key", [("Int32", "-1")] * len(cases))
    page.choose("key_format", "uint32", within="//main")
    page.wait_cells("Key", [("Uint32", "4294967295")] * len(cases))
    page.show_more_options()
    page.search(field="home.city.name=Oslo")
    page.wait_cells("Value", [cases[10][1:]])
    page.wait_text(".remarks", "records could not be decoded")

    page.go("topics", "formats", "records", "0", "0")
    page.wait_text("[data-part=value] .reason", "999")
    assert page.text("[data-part=key] .payload") == "4294967295"
    page.choose("value_format", "int64", within="//main")
    page.wait_text("[data-part=value] .reason", "int64 needs 8 bytes, not 6")

    cluster.flotilla("group", "reset", "readers", "formats", "--to", "3")
    page.go("topics", "__consumer_offsets")
    page.wait("a decoded commit", lambda: any(
        label == "Consumer offsets" and '"offset":3' in text for label, text in page.run(READ_CELLS, "Value")))


def test_the_label_of_an_avro_key_leaves_room_for_the_key_on_its_line(cluster, page):
    fill_topic(cluster, "keyed", [{"key": recorded_records()["avro_references"]["value"]}])
    page.go("topics", "keyed")
    page.wait_text(".record", "Oslo")
    page.resize(1280, DESKTOP[1])
    try:
        assert page.run("""
            const code = document.querySelector('.record [data-column=Key] code'), text = new Range();
            text.selectNodeContents(code);
            return text.getClientRects()[0].top - code.getClientRects()[0].top""") < 5
    finally:
        page.resize(*DESKTOP)


def test_dead_letters_and_staged_messages_are_decoded(cluster, registry, page):
    record = recorded_records()["avro_references"]
    fill_topic(cluster, "jobs", [{"value": record["value"]}] * 2)
    cluster.flotilla("group", "config", "workers", "--dead-letters=dlq.jobs", "--set=share.auto.offset.reset=earliest")
    lines = cluster.flotilla("consume", "jobs", "--share", "workers", "--ack", "reject", "--follow", "--count", 2,
                             "--timeout", "2m", "-o", "json")
    cluster.flotilla("topic", "create", "later", "--deliver-to", "jobs", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "later", "--delay", "1d", "--input", "json", stdin=lines)
    page.go("groups", "workers")
    page.wait("two decoded dead letters", lambda: sum("Oslo" in row.get("Value", "") for row in page.rows()) == 2)
    page.go("queues", "later")
    page.click("Read")
    page.wait_text("dialog .facts", "Avro · schema 6 · Person")
    listing, showing = (("dlq", "list", "workers", "--registry", registry.url),
                        ("staged", "show", "later", "0-0", "--registry", registry.url))
    assert "city" in cluster.flotilla(*listing) and "city" in cluster.flotilla(*showing)
    rows = [*cluster.ask(*listing)["records"], cluster.ask(*showing)["record"]]
    assert [row["value_decoded"] for row in rows] == [record["shown"]] * 3


def test_aborted_records_are_hidden_until_they_are_asked_for(cluster, page):
    fill_topic(cluster, "ledger", [])
    find_coordinator(cluster.bootstrap, "writer")
    producer = RawProducer(cluster.bootstrap, "writer")
    assert (producer.init(), producer.produce("ledger", b"undone"), producer.end(commit=False)) == (0, 0, 0)
    assert producer.produce("ledger", b"open") == 0
    page.go("topics", "ledger")
    page.wait_values(["Pending open"])
    page.wait_text(".remarks", "aborted transactions are hidden")
    exported = page.download("json", "//div[@class='results']").decode()
    page.wait_text(".toast", "includes 1 record of open or aborted transactions")
    fill_topic(cluster, "ledger-copy", [])
    cluster.flotilla("produce", "ledger-copy", "--input", "json", stdin=exported)
    assert cluster.flotilla("consume", "ledger-copy") == "open\n"
    page.show_more_options()
    page.click_at("//input[@name='aborted']")
    page.wait_values(["Pending open", "Aborted undone"])
    page.go("topics", "__transaction_state")
    page.wait("a decoded transaction", lambda: any(
        label == "Transaction state" and "writer" in text for label, text in page.run(READ_CELLS, "Key")))


def test_records_are_copied_and_downloaded_whole(cluster, page):
    large, binary = "é" * 50_000, b"\xff\x00\n\xfe\x01"
    texts = ["=1+1", "@SUM(A1)", "\t-2", "007", "12345678901234567890", "1-2", "SEPT2", "true", "'a"]
    plain = ['a,"b"\r\nc', '{"id":\n12345678901234567890}', large]
    fill_topic(cluster, "exported", [{"key": "-k", "value": value, "headers": {"h": b"\xff"}}
                                     for value in [*texts, *plain, binary, None]])
    page.go("topics", "exported")
    page.choose("position", "beginning", within="//form")
    page.wait_text(".found", "14 records, oldest first")

    def printed(*words):
        return list(map(json.loads, cluster.flotilla("consume", "exported", "-o", "json", *words).splitlines()))

    results = "//div[@class='results']"
    assert list(map(json.loads, page.download("json", results).splitlines())) == printed()
    assert list(map(json.loads, page.download("decoded", results).splitlines())) == printed("--decode")
    table = list(csv.DictReader(io.StringIO(page.download("csv", results).decode("utf-8-sig"), newline="")))
    assert [row["value"] for row in table] == [*(f"'{text}" for text in texts), *plain, binary.hex(), ""]
    assert {row["key"] for row in table} == {"'-k"}
    assert page.download("key", results) == b"-k\n" * 14

    page.click_at("(//button[@aria-label='Show the record'])[12]")
    page.click("Copy value")
    page.wait("the whole value in the clipboard", lambda: page.clipboard() == large)
    page.go("topics", "exported", "records", "0", "12")
    assert page.download("value", "//header") == binary
    page.click("Export")
    page.choose("form", "value")
    page.click("Copy", within="//dialog")
    page.wait_text("dialog .notice", "not text")
    page.choose("form", "json")
    page.click("Copy", within="//dialog")
    page.wait_text(".toast", "Copied 1 record")
    assert json.loads(page.clipboard()) == printed()[12]


def test_whole_result_is_exported_in_the_order_of_the_offsets(cluster, page):
    values = [f"{i} {'odd' if i % 2 else 'even'}" for i in range(1300)]
    fill_topic(cluster, "halved", [{"value": value} for value in values])
    page.go("topics", "halved")
    page.search(text="odd")
    page.wait_text(".found", "50 matches · stopped")
    results = "//div[@class='results']"
    assert page.download("value", results).decode().splitlines() == values[1::2][-50:]
    assert page.download("value", results, scope="all").decode().splitlines() == values[1::2]


@pytest.mark.full
def test_an_export_says_which_records_it_could_not_decode(cluster, registry, page):
    schema = {"type": "record", "name": "R", "fields": [{"name": "who", "type": "string"}]}
    known = registry.add("undecoded-value", json.dumps(schema))
    registry.overrides["/schemas/ids/9999"] = (503, b"{}")
    ids = [9999] * 3 + [known] * 300
    fill_topic(cluster, "undecoded", [{"value": framed(schema_id, b"\x0aalice")} for schema_id in ids])
    results = "//div[@class='results']"
    page.go("topics", "undecoded")
    page.wait_text(".found", "50 records")
    page.download("csv", results, scope="all")
    page.wait_text(".toast", "Exported 303 records.\n3 records could not be decoded")
    page.show_more_options()
    page.search(field="who=alice")
    page.wait_text(".found", "50 matches")
    assert len(page.download("json", results, scope="all").splitlines()) == 300
    page.wait_text(".toast", "Exported 300 records.\nMatches may be missing, because 3 records")


@pytest.mark.full
def test_an_export_takes_no_record_from_a_topic_that_was_created_again(cluster, page):
    fill_topic(cluster, "reborn", [{"value": "old" * 100_000}])
    page.go("topics", "reborn")
    page.wait_text(".found", "1 record")
    cluster.flotilla("topic", "delete", "reborn", "--wait")
    fill_topic(cluster, "reborn", [{"value": "new" * 100_000}])
    page.click("Export", within="//div[@class='results']")
    page.click("Download", within="//dialog")
    page.wait_text("dialog .notice", "deleted and created again")
    assert list(page.downloads.iterdir()) == []


@pytest.mark.full
def test_export_beyond_the_limit_fails_instead_of_being_cut_short(cluster, page):
    cluster.flotilla("topic", "create", "endless", "--wait")
    cluster.flotilla("produce", "endless", stdin="x\n" * 100_001)
    page.go("topics", "endless")
    page.wait_text(".found", "50 records")
    page.click("Export")
    page.choose("scope", "all")
    assert presentation_faults(page) == []
    page.click("Download", within="//dialog")
    page.wait_text("dialog .notice", "at most 100,000 records")
    assert list(page.downloads.iterdir()) == []


def test_edited_copy_keeps_the_format_of_its_original(cluster, page):
    headers = {"h": "1", "flotilla-dedup-id": "a"}
    fill_topic(cluster, "edited", [{"key": struct.pack(">q", 299), "value": "old", "headers": headers}])
    page.go("topics", "edited")
    page.click("Show the record")
    page.click("Edit a copy")
    page.type("key", "300")
    page.type("value", "new")
    page.submit("Produce")
    page.wait_cells("Key", [("Int64", "300"), ("Int64", "299")])
    assert cluster.flotilla("consume", "edited", "--format", "%v %h\\n") == "old h=1,flotilla-dedup-id=a\nnew h=1\n"


def test_dialogs_explain_hex_and_rejected_rules_in_their_own_terms(cluster, page):
    page.go("access", "acls")
    page.click("Add ACLs")
    page.type("principal", "alice")
    page.type("resource_name", "orders*")
    page.click_at("//dialog//input[@value='Read']")
    page.click("Add", within="//dialog")
    page.wait_text("dialog .notice", 'set Name to orders and Match to "A prefix"')
    assert "--" not in page.text("dialog .notice")
    page.click("Cancel", within="//dialog")

    page.go("access", "quotas")
    page.click("Set quota")
    page.type("user", "*")
    page.type("limit", "10MB")
    page.click("Set quota", within="//dialog")
    page.wait_text("dialog .notice", "for the default, leave the field empty")
    page.click("Cancel", within="//dialog")

    fill_topic(cluster, "crlf", [{"value": "line one\r\nline two"}])
    page.go("topics", "crlf")
    page.click("Show the record")
    page.click("Edit a copy")
    page.wait_text("dialog .notice", "Text with carriage returns")


def test_copy_with_another_key_goes_to_the_partition_of_that_key(cluster, page):
    fill_topic(cluster, "rekeyed", [], partitions=3)
    cluster.flotilla("produce", "rekeyed", "--key", "=", stdin="b=sibling\n")
    cluster.flotilla("produce", "rekeyed", "--key", "=", stdin=f"a={'x' * 50_000}\n")
    page.go("topics", "rekeyed")
    page.click("Show the record", within="//tr[td='a']")
    page.click("Edit a copy")
    page.wait_text("dialog .notice", "this record is larger")
    page.type("key", "b")
    page.type("value", "copy")
    page.submit("Produce")
    partitions = {record["value"][:7]: record["partition"] for record in map(
        json.loads, cluster.flotilla("consume", "rekeyed", "-o", "json").splitlines())}
    assert partitions["copy"] == partitions["sibling"] != partitions["xxxxxxx"]


def test_hostile_records_stay_text_and_the_pages_stay_usable(cluster, registry, page):
    def assert_only_text():
        assert page.run("return document.querySelectorAll('main img, .injected').length") == 0
        assert not any(c < " " and c not in "\t\n" for c in page.text("main"))
        assert presentation_faults(page) == []

    symbols = registry.add("hostile", {"type": "string"})
    broken = registry.add("broken", {"type": MARKUP})
    packed = b"\x81\xd9" + bytes([len(MARKUP)]) + MARKUP.encode() + b"\x01"
    values = [MARKUP, f"\x1b[31m{MARKUP}\u202e", json.dumps({MARKUP: "x" * 300}), packed,
              framed(symbols, bytes([2 * len(MARKUP)]) + MARKUP.encode()), framed(broken, b"\x02")]
    fill_topic(cluster, "hostile", [{"key": MARKUP, "value": value, "headers": {MARKUP: MARKUP}} for value in values])
    page.go("topics", "hostile")
    page.show_more_options()
    page.search(key=MARKUP)
    page.wait_text(".found", "6 matches")
    page.run("for (const row of document.querySelectorAll('.record')) row.click()")
    assert page.text(".headers") == MARKUP * 2
    assert "<img" in page.text(".reason")
    assert_only_text()
    page.go("topics", "hostile", "records", "0", "3")
    page.wait_text(".json-key", "<img")
    assert_only_text()


@pytest.mark.full
def test_pages_of_the_schema_registry_have_no_serious_violation(page):
    page.go("schemas")
    page.wait("the subjects", page.rows)
    assert presentation_faults(page) == []
    for subject in ("protobuf-value", "avro-value"):
        page.go("schemas", subject)
        page.wait("the schema", lambda: page.text("pre.schema"))
        assert presentation_faults(page) == []
