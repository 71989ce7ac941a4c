"""What clients of Confluent's registry send and expect. Each test uses its own subjects."""

import base64
import json
from urllib.parse import quote

import pytest
from cluster import TestCluster, eventually
from servers.builtin_registry import record, reference, registry_of, with_registry


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with with_registry(TestCluster(tmp_path_factory.mktemp("confluent"), controllers=1, brokers=1)) as running:
        yield running


@pytest.fixture
def rest(cluster):
    return registry_of(cluster)


def field(kind, **more):
    return {"schema": json.dumps({"type": "record", "name": "R", "fields": [{"name": "a", "type": kind, **more}]})}


def proto(text, syntax="proto3", **more):
    return {"schema": f'syntax = "{syntax}"; {text}', "schemaType": "PROTOBUF", **more}


def tagged(**properties):
    return {"schema": '"int"', "metadata": {"properties": properties}}


def described(**metadata):
    return {"schema": '"int"', "metadata": metadata}


def json_schema(**keywords):
    return {"schema": json.dumps(keywords), "schemaType": "JSON"}


def descriptor_of(rest, schema_id):
    return rest.get(f"/schemas/ids/{schema_id}?format=serialized") | {"guid": None}


ANY, EMPTY = 'import "google/protobuf/any.proto";', 'import public "google/protobuf/empty.proto";'
GROUP, PLAIN = "optional group G = 1 {}", "optional int32 a = 2;"
EXTENDED = "message A { extensions 1 to 9; } message B { extensions 1 to 9; } extend A { optional int32 x = 1; }"
Y, Z = "extend B { optional int32 y = 2; }", "extend A { optional int32 z = 3; }"
NUMBERED = {"confluent:version": "1"}
STORED_AND_SENT = {
    "array name": (field({"type": "array", "items": "int"}), field({"type": "array", "items": "int", "name": "n"})),
    "primitive doc": (field("string"), field({"type": "string", "doc": "text", "namespace": "n"})),
    "null doc": (field("int"), field("int", doc=None)),
    "aliases": (field("int", aliases=["x", "y"]), field("int", aliases=["y", "x", "y"])),
    "order": (field("int", order="ignore"), field("int", order="IGNORE")),
    "quoted float": (field("float", default=1.5), field("float", default="1.5")),
    "public import": (proto(ANY + EMPTY), proto(EMPTY + ANY)),
    "group": (proto(f"message M {{{PLAIN}{GROUP}}}", "proto2"), proto(f"message M {{{GROUP}{PLAIN}}}", "proto2")),
    "extend": (proto(EXTENDED + Z + Y, "proto2"), proto(EXTENDED + Y + Z, "proto2")),
    "owner": (tagged(owner="shop"), tagged()),
    "version added": (tagged(owner="shop", **NUMBERED), tagged(owner="shop")),
    "version sent": (tagged(), tagged(**NUMBERED)),
    "typed properties": (tagged(major="2", rate="0.1", on="true"), tagged(major=2, rate=0.1, on=True)),
    "tag order": (described(tags={"a": ["PII", "SECRET"]}), described(tags={"a": ["SECRET", "PII"]})),
    "sensitive order": (described(sensitive=["a", "b"]), described(sensitive=["b", "a", "b"])),
    "byte order mark": ({"schema": "{}", "schemaType": "JSON"}, {"schema": "\ufeff{}", "schemaType": "JSON"}),
}
FIXED = {"type": "fixed", "name": "F", "size": 1}
NORMALIZED_AND_SENT = {
    "empty doc": (field(FIXED), field(FIXED | {"doc": ""})),
    "long float": (field("float", default=3.1415927), field("float", default=3.14159265359)),
    "second branch": (field(["null", "string"]), field(["null", "string"], default="")),
    "unfit default": (field("long"), field("long", default="null")),
    "uint64": (json_schema(maximum=2**64 - 1, title='"1'), json_schema(title='"1', maximum=2**64 - 1)),
}
REAL_CHANGES = {
    "doc": (field("int"), field("int", doc="text")),
    "default": (field("int", default=1), field("int", default=2)),
    "logical type": (field("int"), field({"type": "int", "logicalType": "date"})),
    "message order": (proto("message A {} message B {}"), proto("message B {} message A {}")),
    "float default": (field("float", default=1.5), field("float", default=1.6)),
    "new default": (field(["null", "string"]), field(["null", "string"], default=None)),
    "large bound": (json_schema(maximum=2**64 - 2), json_schema(maximum=2**64 - 1)),
    "other tag": (described(tags={"a": ["PII"]}), described(tags={"a": ["PII", "SECRET"]})),
    "other owner": (tagged(owner="shop"), tagged(owner="bank")),
    "other version": (tagged(**NUMBERED), tagged(**{"confluent:version": "2"})),
}


@pytest.mark.parametrize("name", STORED_AND_SENT)
def test_a_producer_finds_the_version_that_confluent_has_rewritten(rest, name):
    stored, sent = STORED_AND_SENT[name]
    schema_id = rest.register(name, **stored)
    assert rest.ok("POST", f"/subjects/{quote(name)}", sent)["id"] == rest.register(name, **sent) == schema_id


@pytest.mark.parametrize("name", NORMALIZED_AND_SENT)
def test_only_a_normalizing_producer_finds_the_version_that_confluent_has_normalized(rest, name):
    stored, sent = NORMALIZED_AND_SENT[name]
    assert rest.register(name, **stored) == rest.ok("POST", f"/subjects/{quote(name)}?normalize=true", sent)["id"]
    assert rest.error("POST", f"/subjects/{quote(name)}", sent) == 40403


@pytest.mark.parametrize("normalize", [False, True])
@pytest.mark.parametrize("name", REAL_CHANGES)
def test_a_real_change_is_a_new_version(rest, name, normalize):
    subject = f"{name} {normalize}"
    rest.ok("PUT", f"/config/{quote(subject)}", {"normalize": normalize, "compatibility": "NONE"})
    assert len({rest.register(subject, **schema) for schema in REAL_CHANGES[name]}) == 2


def test_the_registration_of_a_descriptor_responds_with_a_descriptor(rest):
    sent = descriptor_of(rest, rest.register("cached", **proto("message Cached {}")))
    for subject in ("cached", "not cached"):
        assert rest.ok("POST", f"/subjects/{quote(subject)}/versions", sent)["schema"] == sent["schema"]


def test_a_custom_option_counts_in_a_text_but_not_in_a_descriptor(rest):
    option = 'import "google/protobuf/descriptor.proto"; extend google.protobuf.FieldOptions { bool pii = 50000; }'
    plain, marked = (proto(f"{option} message M {{ string a = 1 {text}; }}") for text in ("", "[(pii) = true]"))
    marked_id, plain_id = rest.register("compiled", **marked), rest.register("option", **plain)
    assert rest.register("option", **descriptor_of(rest, marked_id)) == plain_id
    assert rest.register("option", **marked) == marked_id != plain_id


def test_a_resolved_schema_stands_alone_and_finds_its_version(rest):
    rest.register("part", record("lib.Part", "note"))
    text = record("shop.Whole", one="lib.Part", two="lib.Part")
    schema_id = rest.register(":.:whole", text, references=[reference("lib.Part", ":.:part")])
    resolved = rest.get(f"/schemas/ids/{schema_id}?format=resolved")["schema"]
    part = json.loads(record("Part", "note")) | {"namespace": "lib"}
    assert json.loads(resolved) == json.loads(record("Whole", one=part, two="lib.Part")) | {"namespace": "shop"}
    assert rest.register("whole", resolved) == schema_id


def test_the_default_context_and_a_byte_order_mark_are_accepted(rest):
    assert rest.get("/config/:.:") == rest.get("/contexts/:.:/config") == rest.get("/config")
    assert rest.ok("POST", "/subjects/marked/versions", json.dumps(tagged()).encode("utf-8-sig"))["version"] == 1


def test_the_latest_version_with_all_properties_is_found(rest):
    for major, minor in ("10", "11", "20"):
        rest.register("released", **tagged(major=major, minor=minor))
    path = "/subjects/released/metadata?key=major&value="
    assert [rest.get(path + query)["version"] for query in ("1", "1&key=minor&value=0", "2")] == [2, 1, 3]
    assert [rest.error("GET", path + query) for query in ("3", "1&key=a", "1" + "&key=a&value=b" * 40)] == [
        40403, 400, 400]


def test_the_server_names_its_cluster_and_release(cluster, rest):
    clusters = rest.get("/v1/metadata/id")["scope"]["clusters"]
    assert clusters["kafka-cluster"] == rest.get("/flotilla/next-id")["clusterId"]
    assert rest.get("/v1/metadata/version")["version"] in cluster.flotilla("--version")


def test_an_alias_leads_to_its_target_except_for_a_deletion(cluster, rest):
    assert cluster.ask("schema", "config", "former", "--alias", "current")["alias"] == "current"
    assert rest.register("former", '"int"') == rest.get("/subjects/current/versions/1")["id"]
    assert not rest.ok("POST", "/compatibility/subjects/former/versions", {"schema": '"string"'})["is_compatible"]
    assert rest.error("DELETE", "/subjects/former") == 40401
    cluster.flotilla("schema", "config", "former", "--reset")
    assert rest.error("GET", "/subjects/former/versions") == 40401


def test_a_hyphenated_package_with_repeated_enum_values_works_everywhere(cluster, rest):
    def table(kind):
        return proto("package prod-db.2024; enum A { NONE = 0; ON = 1; } enum B { NONE = 0; ON = 2; } message Row {"
                     f" optional .prod-db.2024.B b = 1 [default = ON]; optional {kind} n = 2; }}", "proto2")

    schema_id = rest.register("rows-value", **table("int32"))
    descriptor = descriptor_of(rest, schema_id)
    serialized = base64.b64decode(descriptor["schema"])
    assert b".prod-db.2024.B" in serialized and b"Flotilla" not in serialized
    assert rest.register("rows-copy", **descriptor) == schema_id
    assert "prod-db.2024.Row.n" in rest.request("POST", "/subjects/rows-value/versions", table("string"))[1]["message"]
    cluster.flotilla("topic", "create", "rows", "--wait")
    cluster.flotilla("produce", "rows", "--encode", "--value-type", "prod-db.2024.Row", stdin='{"b": "ON"}\n')
    row = json.loads(cluster.flotilla("consume", "rows", "--decode", "-o", "json"))
    assert (row["value_type"], row["value_decoded"]["b"]) == ("prod-db.2024.Row", "ON")
    for invalid in ("message M { int32 a-b = 1; }", "enum A { X = 0; X = 1; }"):
        assert rest.error("POST", "/subjects/invalid/versions", proto(invalid)) == 42201


def test_a_schema_with_many_imports_is_served_as_a_descriptor(rest):
    rest.register("empty", **proto(""))
    names = [f"{n}.proto" for n in range(250)]
    schema = proto("".join(f'import "{name}";' for name in names), references=[reference(n, "empty") for n in names])
    assert b"249.proto" in base64.b64decode(descriptor_of(rest, rest.register("imports", **schema))["schema"])


@pytest.mark.parametrize(("topic", "null"), [("typed", {"type": "null"}), ("listed", {"enum": [None]})])
def test_a_wrong_value_of_an_optional_field_is_explained_with_its_type(cluster, rest, topic, null):
    rest.register(f"{topic}-value", json.dumps({"oneOf": [null, {"type": "string"}]}), schemaType="JSON")
    cluster.flotilla("topic", "create", topic, "--wait")
    assert 'the type "string"' in cluster.run("produce", topic, "--encode", stdin="5\n").stderr


def test_an_event_type_can_be_added_to_hundreds_within_the_helpers_limits(rest):
    def event(n):
        properties = {name: {"type": "string"} for name in "abcde"} | {"kind": {"const": f"event{n}"}}
        return {"type": "object", "required": list(properties), "properties": properties}

    for count in (300, 301):
        rest.register("events", json.dumps({"oneOf": [event(n) for n in range(count)]}), schemaType="JSON")
    assert rest.get("/subjects/events/versions") == [1, 2]


def test_the_dry_run_of_a_deletion_meets_the_same_obstacles(cluster, rest):
    rest.register("base", record("Base"))
    rest.register("top", record("Top", it="Base"), references=[reference("Base", "base")])
    for words in (["base"], ["base", 1], ["top", 2], ["top", "--permanent", "--yes"], ["top", 1], ["top"], ["base"]):
        dry = cluster.run("schema", "delete", *words, "--dry-run")
        assert dry.returncode == cluster.run("schema", "delete", *words).returncode, dry
    assert "would delete subject base" in dry.stdout


def test_the_status_reports_a_topic_once_all_subjects_of_its_strategy_are_gone(cluster, rest):
    settings = ("schema.validation=true", "subject.name.strategy=TopicRecordNameStrategy")
    cluster.flotilla("topic", "create", "mixed", "--wait", *(f"--config=confluent.value.{s}" for s in settings))
    for name in ("value", "Paid", "Sent"):
        rest.register(f"mixed-{name}", record(name))
    for name in ("value", "Paid", "Sent"):
        assert "rejects every record" not in cluster.flotilla("cluster", "status")
        rest.ok("DELETE", f"/subjects/mixed-{name}")
    eventually("the topic is reported", lambda: "mixed-RECORD_NAME" in cluster.run("cluster", "status").stdout)
