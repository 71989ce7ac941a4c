"""`flotilla produce` with the schemas of a registry and of local files."""

import base64
import json
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from cluster import TestCluster, eventually
from servers.schema_registry import RECORDING, SchemaRegistry, framed, produce, recorded_records

RECORDS = recorded_records()
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}
Row = dict[str, Any]


class Topic:
    def __init__(self, cluster: Any, partitions: int = 1) -> None:
        self.cluster, self.name = cluster, f"encode-{uuid.uuid4().hex}"
        cluster.flotilla("topic", "create", self.name, "--partitions", partitions, "--replication", 1, "--wait")

    def fill(self, *records: Any) -> None:
        produce({"bootstrap.servers": self.cluster.bootstrap}, self.name, list(records))

    def produce(self, lines: str | list[Row], *options: Any, status: int = 0) -> str:
        """Returns what the command wrote to standard error."""
        if not isinstance(lines, str):
            lines, options = "".join(json.dumps(row) + "\n" for row in lines), (*options, "--input", "json")
        done = self.cluster.run("produce", self.name, *options, stdin=lines)
        assert done.returncode == status, done.stderr
        return str(done.stderr)

    def rows(self, *options: Any) -> list[Row]:
        lines = self.cluster.flotilla("consume", self.name, "-o", "json", *options)
        return [json.loads(line) for line in lines.splitlines()]

    def raw(self, part: str = "value") -> list[bytes | None]:
        return [base64.b64decode(row[f"{part}_base64"]) if part not in row
                else None if row[part] is None else row[part].encode() for row in self.rows()]


@pytest.fixture
def registry() -> Iterator[SchemaRegistry]:
    with SchemaRegistry() as running:
        running.load_recording()
        yield running


@pytest.fixture
def topic(shared_cluster: Any) -> Topic:
    return Topic(shared_cluster)


def without(rows: list[Row], *names: str) -> list[Row]:
    return [{name: value for name, value in row.items() if name not in names} for row in rows]


def test_decoded_records_of_real_serializers_are_encoded_to_the_same_bytes(registry: Any, topic: Topic) -> None:
    topic.fill(*RECORDS.values())
    rows = without(topic.rows("--registry", registry.url), "value", "value_base64", "topic")
    copy = Topic(topic.cluster)
    copy.produce(rows, "--registry", registry.url)
    assert without(copy.rows("--registry", registry.url), "value", "value_base64", "topic") == rows
    # Python writes JSON with spaces, and counts map entries in the indexes of a nested message.
    # A timestamp of MessagePack becomes a string.
    differing = {name for name, value in zip(RECORDS, copy.raw(), strict=True) if value != RECORDS[name]["value"]}
    assert differing <= {"json", "json_header", "protobuf_nested", "msgpack"}


def test_unedited_lines_keep_their_bytes_and_an_edit_needs_encode(registry: Any, topic: Topic) -> None:
    topic.fill(*RECORDS.values(), RECORDS["protobuf"]["value"] + b"\xf8\1\1", framed(999, b"\2a"), b"text", b"")
    rows, copy = topic.rows("--registry", registry.url), Topic(topic.cluster)
    copy.produce(rows, "--registry", registry.url)
    assert without(copy.rows(), "topic") == without(topic.rows(), "topic")
    assert "omit --decode" in copy.produce(rows, status=1)
    rows[0]["value_decoded"]["large"] -= 1
    assert "add --encode" in copy.produce(rows, "--registry", registry.url, status=1)
    copy.produce(rows, "--registry", registry.url, "--encode")
    assert copy.rows("--registry", registry.url)[len(rows)]["value_decoded"] == rows[0]["value_decoded"]
    assert copy.raw()[len(rows) + 1:] == topic.raw()[1:]


def test_an_edit_keeps_the_union_branches_of_the_other_fields(registry: Any, topic: Topic) -> None:
    number = ["null", "long", "double"]
    types = {"amount": number, "blob": ["bytes", "string"], "list": {"type": "array", "items": number},
             "table": ["null", {"type": "map", "values": number}], "note": number}
    registry.add("unions", ORDER | {"fields": [{"name": k, "type": v} for k, v in types.items()]})
    value = {"amount": {"double": 5}, "blob": {"string": "0x00ff"}, "list": [1, {"double": 2}],
             "table": {"a": {"double": 3}, "b": 4}, "note": {"double": 1.5}}
    edited = value | {"table": {"b": 4, "new": 6, "a": {"double": 3}}, "note": None}
    topic.produce(f"{json.dumps(value)}\n{json.dumps(edited)}\n", "--registry", registry.url, "--value-schema=unions")
    row = topic.rows("--registry", registry.url)[0]
    assert (row["value_decoded"]["amount"], row["value_decoded"]["blob"]) == (5, "0x00ff")
    row["value_decoded"] |= {"table": {"b": 4, "new": 6, "a": 3}, "note": None}
    topic.produce([row], "--registry", registry.url, "--encode")
    assert topic.raw()[2] == topic.raw()[1]


def test_the_schema_is_the_latest_of_the_subject_unless_an_option_chooses(registry: Any, topic: Topic) -> None:
    old, new = (registry.add(f"{topic.name}-value", ORDER | {"doc": doc}) for doc in "ab")
    other = registry.add("a/b:c", ORDER)
    choices = {"latest": new, ":1": old, f"{topic.name}-value:1": old, "a/b:c": other, str(old): old}
    topic.produce('k={"id":1}\n\nk={"id":1}\n', "--registry", registry.url, "--key", "=")
    assert len(registry.requests) == len(set(registry.requests))
    for choice in choices:
        topic.produce('{"id":1}\n', "--registry", registry.url, "--value-schema", choice)
    assert topic.raw() == [framed(schema_id, b"\2") for schema_id in (new, new, *choices.values())]
    assert topic.raw("key")[0] == b"k"


def test_a_key_goes_to_the_partition_of_its_encoded_bytes(registry: Any, shared_cluster: Any) -> None:
    topic = Topic(shared_cluster, partitions=3)
    key_id = registry.add(f"{topic.name}-key", '"int"')
    topic.produce([{"key": n, "value": None} for n in range(20)], "--registry", registry.url, "--encode")
    topic.produce([{"key": framed(key_id, bytes([2 * n])).decode(), "value": None} for n in range(20)])
    assert len({(row["key"], row["partition"]) for row in topic.rows()}) == 20
    assert topic.raw() == [None] * 40


def test_a_schema_id_in_a_header_is_replaced(registry: Any, topic: Topic) -> None:
    topic.fill(RECORDS["avro_header"])
    new = registry.add("new", ["null", "string"])
    topic.produce(topic.rows("--registry", registry.url), "--registry", registry.url, "--value-schema", "new")
    row = topic.rows("--registry", registry.url)[1]
    assert (row["value_schema"], row["value_decoded"], len(row["headers"])) == (str(new), "plain", 1)


def test_a_mistake_names_its_line_and_field_and_ends_the_input(registry: Any, topic: Topic) -> None:
    def error(lines: str, *options: str) -> str:
        return topic.produce(lines, "--registry", registry.url, *options, status=1)

    assert f"subject {topic.name}-value: not found" in error("{}\n")
    schema_id = registry.add(f"{topic.name}-value", {"items": {"$ref": "event.json"}}, "JSON",
                             [{"name": "event.json", "subject": "json-value", "version": 1}])
    assert f"line 2: cannot encode the value: schema {schema_id}: field [0].n: expected" in error('[]\n[{"n":""}]\n[]')
    assert "its type is json-schema, not avro" in error("[]\n", "--value-format", "avro")
    assert "to write a tombstone" in error("k=\n", "--key", "=")
    registry.overrides[f"/subjects/{topic.name}-key/versions/latest"] = (500, b"")
    assert "cannot encode the key" in error("k=[]\n", "--key", "=")
    assert topic.raw() == [framed(schema_id, b"[]")]


def test_plain_formats_need_no_registry(topic: Topic) -> None:
    topic.produce("-2=00ff\n", "--key", "=", "--key-format", "int16", "--value-format", "hex")
    assert (topic.raw("key"), topic.raw()) == ([b"\xff\xfe"], [b"\0\xff"])
    assert "must be a string or null" in topic.produce([{"value": {"a": 1}}], status=1)


def test_a_proto_file_and_its_imports_encode_and_decode_without_an_id(topic: Topic, tmp_path: Path) -> None:
    record, alone = RECORDS["protobuf"], tmp_path / "order.proto"
    alone.write_text('// import "a.proto";\n' + (RECORDING.parent / "order.proto").read_text(), encoding="utf-8-sig")
    file, path = ("--value-schema-file", alone), ("--schema-path", RECORDING.parent)
    assert "the import customer.proto was not found" in topic.produce("", *file, status=2)
    assert "one of shop.Order, shop.Shipment" in topic.produce("", *file, *path, status=2)
    topic.produce(json.dumps(record["shown"]), *file, *path, "--value-type", "Order")
    assert topic.raw() == [record["value"][6:]]
    topic.fill(record)
    bare, with_id = topic.rows("--value-schema-file", RECORDING.parent / "order.proto", "--value-type", "shop.Order")
    assert (bare["value_decoded"], bare["value_type"]) == (record["shown"], "shop.Order")
    assert "may begin with the schema id 8" in with_id["value_error"]


def test_avsc_files_encode_decode_and_search_keys_and_values(topic: Topic, tmp_path: Path) -> None:
    options: list[Any] = []
    for n, (part, schema) in enumerate([("key", "bytes"), ("value", ORDER), ("value", ["null", "Order"])]):
        (tmp_path / f"{n}.avsc").write_text(json.dumps(schema))
        options += [f"--{part}-schema-file", tmp_path / f"{n}.avsc"]
    lines = '"0xff"={"id":1}\n={"id":2}\n'
    topic.produce(lines, "--key", "=", *options)
    assert (topic.raw("key"), topic.raw()) == ([b"\2\xff", None], [b"\2\2", b"\2\4"])
    assert topic.cluster.flotilla("consume", topic.name, "--key", "=", *options) == lines
    assert [row["offset"] for row in topic.rows("--grep-field", "id=2", *options)] == [1]
    assert "gone.avsc" in topic.produce("", "--value-schema-file", tmp_path / "gone.avsc", status=2)


def test_an_edit_of_every_line_replaces_no_tombstone_and_no_undecoded_value(registry: Any, topic: Topic) -> None:
    registry.add(f"{topic.name}-value", ORDER)
    topic.fill({"value": None, "headers": []}, framed(999, b"\2a"))
    options = ("--registry", registry.url)
    for row, reason in zip(topic.rows(*options), ("is null", "could not be decoded"), strict=True):
        assert reason in topic.produce([row | {"value_decoded": {"id": 1}}], *options, "--encode", status=1)
    assert len(topic.raw()) == 2


def test_json_over_several_lines_is_explained(registry: Any, topic: Topic) -> None:
    registry.add(f"{topic.name}-value", ORDER)
    assert "on one line" in topic.produce(json.dumps({"id": 1}, indent=2), "--registry", registry.url, status=1)


def schema_files(root: Path, texts: dict[str, str]) -> list[str]:
    """Writes the files, and returns an option for each."""
    for name, text in texts.items():
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_text(text)
    return [f"--value-schema-file={root / name}" for name in texts]


def test_json_schema_files_are_found_by_their_directories(topic: Topic, tmp_path: Path) -> None:
    pair = json.dumps({"prefixItems": [{"$ref": "../a/id.json"}, {"$ref": "../b/id.json#"}]})
    a, b, root = schema_files(tmp_path, {"a/id.json": '{"const": 1}', "b/id.json": '{"const": 2}', "c/p.json": pair})
    assert "field [1]: expected the value 2" in topic.produce("[1,2]\n[1,1]\n", a, b, root, status=1)
    assert "../b/id.json" in topic.produce("[1,1]\n", a, root, status=2)
    assert topic.raw() == [b"[1,2]"]


def test_a_proto_import_is_found_above_the_file(topic: Topic, tmp_path: Path) -> None:
    texts = {"a/n.proto": "message N {}", "b/M.PROTO": 'import "a/n.proto"; message M { optional N n = 1; }'}
    topic.produce('{"n": {}}', schema_files(tmp_path, texts)[1])
    assert topic.raw() == [b"\n\0"]


def test_a_malformed_json_schema_file_lets_nothing_pass(topic: Topic, tmp_path: Path) -> None:
    for option in schema_files(tmp_path, {"typo.json": '{"required": "id"}', "avro.json": json.dumps([ORDER])}):
        assert "must be" in topic.produce("{}", option, status=2)


@pytest.mark.full
def test_decoding_without_controllers_warns_that_schemas_are_missing(tmp_path: Path) -> None:
    with TestCluster(tmp_path / "cluster", controllers=1, brokers=1) as cluster:
        topic = Topic(cluster)
        topic.fill(framed(1, b"\0\0\0"))
        cluster["controller1"].kill()
        done = cluster.run("consume", topic.name, "--decode", "--bootstrap", cluster.bootstrap)
        assert done.stdout == f"{1 << 24}\n" and "schemas cannot be looked up" in done.stderr, done
        cluster["controller1"].start()


def test_a_staging_topic_uses_the_subjects_of_its_target(registry: Any, topic: Topic) -> None:
    key_id, value_id = (registry.add(f"{topic.name}-{part}", '"int"') for part in ("key", "value"))
    staging = f"{topic.name}.later"
    topic.cluster.flotilla("topic", "create", staging, "--deliver-to", topic.name, "--replication", 1, "--wait")
    topic.cluster.flotilla("produce", staging, "--registry", registry.url, "--encode", "--key", "=", stdin="1=2\n")
    eventually("the record is delivered", topic.rows)
    assert (topic.raw("key"), topic.raw()) == ([framed(key_id, b"\2")], [framed(value_id, b"\4")])


def test_a_schema_id_in_a_header_is_dropped_with_the_schema(registry: Any, topic: Topic) -> None:
    topic.fill(RECORDS["avro_header"])
    topic.produce(topic.rows("--registry", registry.url), "--value-format", "json")
    assert [len(row.get("headers", [])) for row in topic.rows()] == [1, 0]


def test_a_quoted_long_is_not_rounded_to_a_double(registry: Any, topic: Topic) -> None:
    registry.add(f"{topic.name}-value", ["null", "long", "double"])
    topic.produce('"9007199254740993"\n"1.5"\n', "--registry", registry.url)
    assert [row["value_decoded"] for row in topic.rows("--registry", registry.url)] == [9007199254740993, 1.5]
