"""`flotilla consume --decode` with a schema registry: records of real serializers, and hostile input."""

import json
import os
import re
import shutil
import socket
import subprocess
import uuid
from pathlib import Path

import pytest
from access.pki import write_secret
from cluster import build_bin, eventually, is_sanitized
from manual.doc_pages import code_blocks
from servers.identity_provider import write_certificate
from servers.schema_registry import SchemaRegistry, framed, produce, recorded_records
from web.record_search import fill_topic

RECORDS = recorded_records()
HELPER = "flotilla-schema-helper"
PROTO3 = 'syntax = "proto3";'
GOOD = RECORDS["avro_references"]
TIME_LIMITS = ("limit of 2 s of CPU time", "did not respond within 20 s")  # the second on an overloaded machine


@pytest.fixture
def registry():
    with SchemaRegistry() as running:
        running.load_recording()
        yield running


@pytest.fixture
def topic(shared_cluster):
    """Returns a function that creates a topic with these records."""
    def create(*records):
        name = f"decode-{uuid.uuid4().hex}"
        shared_cluster.flotilla("topic", "create", name, "--partitions", 1, "--replication", 1, "--wait")
        produce({"bootstrap.servers": shared_cluster.bootstrap}, name, records)
        return name
    return create


@pytest.fixture
def consume(shared_cluster):
    def run(name, *options):
        lines = shared_cluster.flotilla("consume", name, "--decode", "-o", "json", *options)
        return [json.loads(line) for line in lines.splitlines()]
    return run


@pytest.fixture
def consume_with_helper(shared_cluster, registry, tmp_path):
    """Runs a copy of the CLI, with a shell script in the helper's place, or with nothing there."""
    def run(name, script):
        program = shutil.copy(build_bin() / "flotilla", tmp_path)
        if script is not None:
            (tmp_path / HELPER).write_text(f"#!/bin/sh\n{script}\n")
            (tmp_path / HELPER).chmod(0o755)
        done = subprocess.run([program, "consume", name, "--decode", "-o", "json",
                               "-c", shared_cluster.controller_addresses], check=True, capture_output=True, timeout=400,
                              env={**os.environ, "FLOTILLA_REGISTRY": registry.url})
        return outcomes(map(json.loads, done.stdout.splitlines()))
    return run


def outcomes(rows):
    return [row.get("value_error") or row["value_decoded"] for row in rows]


def test_records_of_real_serializers_are_decoded_with_one_request_for_each_schema(registry, topic, consume):
    rows = consume(topic(*RECORDS.values(), *RECORDS.values()), "--registry", registry.url + "/")
    for (name, record), row in zip([*RECORDS.items()] * 2, rows, strict=True):
        assert (row.get("value_error"), row.get("value_format"), row.get("value_decoded")) == \
               (None, record["format"], record["shown"]), name
    lookups = [path for path in registry.requests if path.startswith("/schemas/")]
    assert len(lookups) == len(set(lookups))


def test_a_record_that_cannot_be_decoded_gets_the_reason_and_spoils_no_other(registry, topic, consume):
    def reference(subject):
        return [{"name": subject, "subject": subject, "version": 1}]

    avro, protobuf = RECORDS["avro"]["value"], RECORDS["protobuf"]["value"]
    registry.overrides["/schemas/ids/900"] = (200, b"<html>")
    registry.overrides["/schemas/ids/901"] = (200, json.dumps({"schema": "x" * 3_000_000}).encode())
    registry.overrides["/schemas/ids/902"] = (302, b"")
    cases = [
        (framed(999, b"\2a"), "schema 999: not found in the schema registry"),
        (framed(900, b""), "not that of a schema registry"),
        (framed(901, b""), "larger than 2 MiB"),
        (framed(902, b""), "redirects are not followed"),
        (avro[:30], "ends too early, or a number is too large, at the field wide"),
        (avro + b"\0\0", "2 bytes are left over"),
        (protobuf[:-1], "the record is not a valid shop.Order"),
        (protobuf[:5] + b"\2\x12", "no message with the record's message indexes"),
        (RECORDS["json"]["value"][:-1], "not valid JSON"),
        ({"value": b"x", "headers": [("__value_schema_id", b"\1short")]}, "header is malformed"),
        (framed(registry.add("a", '"Missing"'), b""), "the type Missing is not defined"),
        (framed(registry.add("b", "message {", "PROTOBUF"), b"\0"), "line 1: Expected message name"),
        (framed(registry.add("c", '"int"', references=reference("gone")), b"\0"), "gone, version 1: not found"),
        (framed(registry.add("d", '"int"', references=reference("..")), b"\0"), "cannot be . or .."),
        (framed(registry.add("e", '"e"', references=reference("e")), b"\0"), "the type e is not defined"),
        (framed(registry.add("f", "<a/>", "XML"), b""), "its type XML is not supported"),
    ]
    *failures, last = outcomes(consume(topic(*(record for record, _ in cases), GOOD), "--registry", registry.url))
    for (_, expected), reason in zip(cases, failures, strict=True):
        assert expected in reason
    assert last == GOOD["shown"]


def test_hostile_schemas_and_records_stop_at_the_limits(registry, topic, consume):
    nested = PROTO3 + "message M{" * 20_000 + "}" * 20_000  # 220 kB, for which libprotobuf takes over 1 GB
    long_names = PROTO3 + f"message {'M' * 200_000}{{" + "".join(f"int32 f{i}={i};" for i in range(1, 9000)) + "}"
    nulls = registry.add("nulls", {"type": "array", "items": {
        "type": "record", "name": "R", "fields": [{"name": "n" * 1000, "type": "null"}]}})
    name = topic(GOOD, framed(registry.add("nested", nested, "PROTOBUF"), b"\0"),
                 *[framed(registry.add("long", long_names, "PROTOBUF"), b"\0")] * 5,
                 framed(nulls, b"\xfe" + b"\xff" * 8 + b"\1"), GOOD)
    first, deep, *large, endless, last = outcomes(consume(name, "--registry", registry.url))
    assert "cannot be parsed: it nests deeper than 100 levels" in deep
    # AddressSanitizer makes allocating slow.
    expected = ("limit of 256 MiB of memory", *(TIME_LIMITS if is_sanitized() else ()))
    assert [reason for reason in large if not reason.endswith(expected)] == []
    assert "larger than 16 MiB" in endless
    assert first == last == GOOD["shown"]


def test_a_schema_that_takes_long_to_parse_stops_at_the_cpu_limit(registry, topic, consume):
    # libprotobuf compares every reserved range with every other.
    ranges = ",".join(str(i) for i in range(20_000, 170_000))
    slow = registry.add("slow", f"{PROTO3} message M {{ reserved {ranges}; }}", "PROTOBUF")
    reason, last = outcomes(consume(topic(framed(slow, b"\0"), GOOD), "--registry", registry.url))
    assert reason.endswith(TIME_LIMITS)
    assert last == GOOD["shown"]


def test_protobuf_tolerates_unknown_options_and_fields_and_either_way_of_counting(registry, topic, consume):
    text = PROTO3 + '''import "confluent/meta.proto";
        message A { map<string, int32> m = 1; message B { int32 n = 1 [(confluent.field_meta).doc = "x"]; } }'''
    schema_id = registry.add("options", text, "PROTOBUF")
    name = topic(framed(schema_id, b"\4\0\2\x08\7"), framed(schema_id, b"\4\0\0\x08\7\x10\1"))
    assert outcomes(consume(name, "--registry", registry.url)) == [{"n": 7}, {"n": 7, "@unknown_bytes": 2}]


def test_protobuf_any_proto2_and_missing_imports(registry, topic, consume):
    def holding(name):
        url = f"type.googleapis.com/{name}".encode()
        packed = b"\n" + bytes([len(url)]) + url + b"\x12\2\x08\7"
        return framed(holder, b"\0\n" + bytes([len(packed)]) + packed)

    holder = registry.add("any", PROTO3 + """import "google/protobuf/any.proto";
        message A { google.protobuf.Any any = 1; } message B { int32 n = 1; }""", "PROTOBUF")
    old = registry.add("old", "message A { required int32 n = 1; optional int32 m = 2 [default = 5]; }", "PROTOBUF")
    lacking = registry.add("lacking", PROTO3 + 'import "gone.proto"; message A { Gone g = 1; }', "PROTOBUF")
    name = topic(holding("B"), framed(old, b"\0\x08\7"), holding("C"), framed(lacking, b"\0\n\2\x08\7"))
    known, proto2, unknown, undefined = outcomes(consume(name, "--registry", registry.url))
    assert (known, proto2) == ({"any": {"@type": "type.googleapis.com/B", "n": 7}}, {"n": 7})
    assert "cannot be shown as JSON" in unknown
    assert "the type Gone is not defined" in undefined


def test_the_manuals_command_decodes_keys_and_values_and_warns_about_the_rest(shared_cluster, registry):
    header = RECORDS["avro_header"]
    fill_topic(shared_cluster, "orders", [
        {"key": header["value"], "headers": {"__key_schema_id": header["headers"][0][1]}, "value": GOOD["value"]},
        {"key": RECORDS["protobuf_nested"]["value"], "value": framed(999, b"\2")}])
    command, _ = code_blocks("docs/operations/external-schema-registry.md", "sh")
    _, *words = command.replace("http://localhost:8081", registry.url).split()
    done = shared_cluster.run(*words, "--key", "|")
    assert (done.returncode, done.stdout.splitlines()) == \
           (0, ['"plain"|{"home":{"city":{"name":"Oslo"}}}', '{"sku":"A-1","is_fragile":true}|00000003e702'])
    assert "orders-0, at offset 1: cannot decode the value: schema 999: not found" in done.stderr


def test_too_many_or_too_large_references_are_rejected(registry, topic, consume):
    def referring_to(subject, count):
        references = [{"name": str(i), "subject": subject, "version": 1} for i in range(count)]
        return framed(registry.add("referring", '"int"', references=references), b"\2")

    registry.add("small", '"int"')
    registry.add("large", {"type": "int", "doc": "x" * 1_500_000})
    name = topic(referring_to("small", 250), referring_to("small", 251), referring_to("large", 3))
    decoded, many, large = outcomes(consume(name, "--registry", registry.url))
    assert decoded == 1 and many.endswith("more than 250 references") and large.endswith("larger than 4 MiB")


@pytest.mark.parametrize("count", [260, pytest.param(4200, marks=pytest.mark.full)])
def test_many_schemas_are_served_by_one_helper(registry, topic, consume_with_helper, tmp_path, count):
    ids = [registry.add("many", {"type": "enum", "name": "E", "symbols": [f"S{i}"]}) for i in range(count)]
    name = topic(*(framed(schema_id, b"\0") for schema_id in ids * 2))
    shown = consume_with_helper(name, f"echo started >> '{tmp_path}/starts'; exec '{build_bin() / HELPER}' \"$1\"")
    assert shown == [f"S{i}" for i in range(count)] * 2
    assert (tmp_path / "starts").read_text() == "started\n"


@pytest.mark.full
def test_schemas_that_fill_the_helpers_memory_only_together_are_all_used(registry, topic, consume):
    large = f"message {'M' * 10_000}{{" + "".join(f"optional int32 f{i}={i};" for i in range(1, 500)) + "}"  # 5 MB
    records = [framed(registry.add("large", large, "PROTOBUF"), b"\0\x08\7") for _ in range(70)]
    assert outcomes(consume(topic(*records * 2), "--registry", registry.url)) == [{"f1": 7}] * 140


def test_events_with_the_same_fields_are_told_apart_and_found_by_their_type(registry, topic, consume):
    avro = registry.add("a", [{"type": "record", "name": f"door.{name}", "fields": []} for name in ("Open", "Shut")])
    protobuf = registry.add("p", PROTO3 + "package door; message Open {} message Shut {}", "PROTOBUF")
    name = topic(framed(avro, b"\0"), framed(avro, b"\2"), framed(protobuf, b"\0"), framed(protobuf, b"\2\2"))
    assert [row["value_type"] for row in consume(name, "--registry", registry.url)] == ["door.Open", "door.Shut"] * 2
    for condition in ("--grep-field=@type=door.Shut", "--grep-any=Shut"):
        assert [row["offset"] for row in consume(name, "--registry", registry.url, condition)] == [1, 3]


def test_schema_and_its_references_come_from_the_context_of_the_topic(registry, topic, consume):
    def enum(symbol):
        return {"type": "enum", "name": "E", "symbols": [symbol]}

    schema_id = registry.add("shared", enum("DEFAULT"))
    registry.add(":.east:shared", enum("EAST"))
    record = framed(schema_id, b"\0")
    east, older, other_strategy = topic(record), topic(record), topic(record)
    dead_letters = topic({"value": record, "headers": [("__dlq.errors.topic", east)]})
    referring = {"schema": '"E"', "references": [{"name": "E", "subject": "shared", "version": 1}]}
    for query, status, body in [(f"?subject={east}", 200, {**referring, "subject": f":.east:{east}-value"}),
                                (f"?subject={older}", 200, referring),
                                (f"/versions?deleted=true&subject={older}", 200,
                                 [{"subject": f":.east:{older}-value"}]),
                                (f"?subject={other_strategy}", 404, {})]:
        registry.overrides[f"/schemas/ids/{schema_id}{query}-value"] = (status, json.dumps(body).encode())
    rows = consume(east, older, other_strategy, dead_letters, "--registry", registry.url)
    assert {row["topic"]: row.get("value_decoded") for row in rows} == \
           {east: "EAST", older: "EAST", other_strategy: "DEFAULT", dead_letters: "EAST"}


def test_integers_that_look_like_schema_ids_stay_integers_and_cause_few_requests(registry, topic, consume):
    numbers = [1 << 24, *(n << 32 for n in range(10, 210))]
    name = topic(*(n.to_bytes(8, "big") for n in numbers))
    assert outcomes(consume(name, "--registry", registry.url)) == numbers == outcomes(consume(name))
    assert len(registry.requests) == 51


def test_a_chosen_format_overrides_detection(registry, topic, consume):
    name = topic(GOOD, b"text")
    assert outcomes(consume(name, "--value-format", "hex"))[0] == GOOD["value"].hex()
    assert outcomes(consume(name, "--value-format", "protobuf", "--registry", registry.url)) == \
           ["schema 6: its type is avro, not protobuf", "there is no schema id before the payload or in a header"]


def test_without_a_reachable_registry_the_reason_says_so(topic, consume):
    name = topic(GOOD, RECORDS["json_header"])
    assert outcomes(consume(name)) == ["schema 6: no schema registry is configured", RECORDS["json_header"]["shown"]]
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        reason, _ = outcomes(consume(name, "--registry", f"http://127.0.0.1:{unused.getsockname()[1]}"))
    assert "cannot reach the schema registry" in reason


def test_tls_and_credentials(shared_cluster, topic, consume, tmp_path):
    certificate, credentials, name = write_certificate(tmp_path), tmp_path / "credentials", topic(GOOD)
    with SchemaRegistry(certificate) as registry:
        registry.load_recording()
        options = ["--registry", registry.url, "--registry-ca", certificate[0], "--registry-credentials", credentials]
        for line, registry.authorization in (("ada:p:%40\r\n", "Basic YWRhOnA6JTQw"), ("Bearer abc\n", "Bearer abc")):
            credentials.write_text(line)
            assert outcomes(consume(name, *options)) == [GOOD["shown"]]
        assert "HTTP status 401; check the credentials" in outcomes(consume(name, *options[:4]))[0]
        assert "certificate" in outcomes(consume(name, *options[:2]))[0]
    credentials.write_text("only-a-password")
    for wrong, error in ((options, "USER:PASSWORD or Bearer TOKEN"), (["--registry", "localhost:8081"], "http://HOST"),
                         ([*options[:3], tmp_path / "missing"], "CA file: No such file")):
        done = shared_cluster.run("consume", name, *wrong)
        assert done.returncode == 2 and error in done.stderr


def test_credentials_file_is_read_like_other_secrets(shared_cluster, registry, topic, tmp_path):
    name, credentials, registry.authorization = topic(GOOD), tmp_path / "credentials", "Bearer abc"
    for encoding, mode in (("utf-8-sig", 0o600), ("utf-16", 0o644)):
        credentials.write_text("Bearer abc\r\n", encoding=encoding)
        credentials.chmod(mode)
        done = shared_cluster.run("consume", name, "--registry", registry.url, "--registry-credentials", credentials)
        assert json.loads(done.stdout) == GOOD["shown"]
        assert ("every user can read it" in done.stderr) == (mode == 0o644)


def run_at_home(home, *words):
    return subprocess.run([build_bin() / "flotilla", *words], env={"HOME": str(home)}, capture_output=True, text=True,
                          timeout=120, check=False)


def test_profile_names_the_registry_and_its_credentials_go_to_no_other(shared_cluster, registry, topic, tmp_path):
    name, credentials = topic(GOOD), write_secret(tmp_path / "credentials", "Bearer abc\n")
    registry.authorization = "Bearer abc"
    run_at_home(tmp_path, "profile", "create", "p", "--bootstrap", shared_cluster.bootstrap,
                "--registry", registry.url, "--registry-credentials", credentials).check_returncode()
    assert json.loads(run_at_home(tmp_path, "consume", name, "--decode").stdout) == GOOD["shown"]
    assert "HTTP status 401" in run_at_home(tmp_path, "consume", name, "--registry", f"{registry.url}/other").stderr
    for url, error in ((registry.url.replace("//", "//a:b@"), "holds no password"), ("registry", "http://HOST")):
        assert error in run_at_home(tmp_path, "profile", "set", "p", "--registry", url).stderr


def test_client_properties_name_the_registry_with_its_login_and_cas(shared_cluster, topic, tmp_path):
    certificate, name = write_certificate(tmp_path), topic(GOOD)
    with SchemaRegistry(certificate) as registry:
        registry.load_recording()
        for login, registry.authorization in (("basic.auth.user.info=ada:p:%40", "Basic YWRhOnA6JTQw"),
                                              ("schema.registry.bearer.auth.token=abc", "Bearer abc")):
            properties = write_secret(tmp_path / "client.properties", "\n".join([
                f"bootstrap.servers={shared_cluster.bootstrap}", f"schema.registry.url={registry.url},{registry.url}",
                f"schema.registry.ssl.truststore.location={certificate[0]}", login]))
            done = run_at_home(tmp_path, "consume", name, "--decode", "--command-config", properties)
            assert (done.stderr, json.loads(done.stdout)) == ("", GOOD["shown"])


def test_a_missing_or_unfit_helper_is_named(topic, consume_with_helper):
    name = topic(GOOD, RECORDS["json"])
    for script, expected in ((None, "cannot start flotilla-schema-helper (No such file or directory)"),
                             ("exit 127", "cannot load its libraries"),
                             (f"exec '{build_bin() / HELPER}' --protocol=0", "belongs to another version")):
        reason, decoded = consume_with_helper(name, script)
        assert expected in reason
        assert decoded == RECORDS["json"]["shown"]


def test_a_helper_that_keeps_dying_is_started_three_times_and_inherits_nothing(registry, topic, consume_with_helper,
                                                                             tmp_path):
    name = topic(*(framed(registry.add("dying", '"int"'), b"\2") for _ in range(5)))
    reasons = consume_with_helper(name, f"echo \"started$FLOTILLA_REGISTRY\" >> '{tmp_path}/starts'; kill -SEGV $$")
    assert [reason.rpartition(f"{HELPER} ")[2] for reason in reasons] == \
           ["was ended by signal 11"] * 3 + ["failed on 3 earlier records"] * 2
    assert (tmp_path / "starts").read_text() == "started\n" * 3


@pytest.mark.full
def test_a_helper_that_does_not_respond_is_killed(topic, consume_with_helper):
    (reason,) = consume_with_helper(topic(GOOD), "exec /bin/sleep 600")
    assert reason.endswith("did not respond within 20 s")


def test_the_helper_confines_itself_and_ends_with_its_input():
    def is_confined():
        return re.search(r"Max core file size +0 +0 .*Max processes +0 +0 .*Max open files +0 +0 .*"
                         r"Max address space +\d+ ", Path(f"/proc/{helper.pid}/limits").read_text(), re.S)

    ours, theirs = socket.socketpair()
    with theirs, subprocess.Popen([build_bin() / HELPER, "--protocol=4"], stdin=theirs) as helper, ours:
        eventually("the helper has set its limits", is_confined, seconds=120)
        assert Path(f"/proc/{helper.pid}/oom_score_adj").read_text() == "1000\n"
    assert helper.returncode == 0


def test_only_the_helper_links_libprotobuf():
    for program in ("flotilla", "flotilla-broker", "flotilla-controller", HELPER):
        libraries = subprocess.run(["ldd", build_bin() / program], check=True, capture_output=True, text=True).stdout
        assert ("libprotobuf" in libraries) == (program == HELPER)
