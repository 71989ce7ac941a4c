#!/usr/bin/env python3
"""shapes.py OUT.c SCHEMA... -- the tables of shape.h: a new API or field is fuzzed without a word here.

It gets further with a row in SUBJECTS, though: what a field is about, and which values make sense there.
"""
import json
import re
import sys
from fnmatch import fnmatchcase
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "proto"))
import generate  # noqa: E402

OPTIONS = re.findall(r'\.option = \{ "([\w.]+)"', (ROOT / "common/config/topic.c").read_text(encoding="utf-8"))
assert OPTIONS, "common/config/topic.c has its table in another form"
HEARD, FIXED = True, False

# Of each type: patterns of struct.field, the first that fits; whether answers teach it; usual values, the likelier
# ones several times. "<name>" is such a message, inside the bytes.
SUBJECTS = {
    "TEXT": [
        ("*config*_config.name *topics_config.name config_entry.name *resource.keys", FIXED, [*OPTIONS, "log.retention.ms", "log.roll.ms"]),
        ("*config*.value", FIXED, [0, 1, 1, 2, -1, 200, 2**20, 2**31 - 1, 2**63 - 1, "compact", "delete", "compact,delete",
                                   "LogAppendTime", "0.01", "nan", "", None]),
        ("*resource.name", FIXED, ["t", "t", "t", "keys", "keys", "", 1, "__consumer_offsets"]),
        ("*.subscribed_topic_regex", FIXED, [None, None, None, "", "t.*", ".*", "(a*)*b"]),
        ("*create_topic*.name", FIXED, ["t", "t.2", "t_2", "new", "new", "__consumer_offsets"]),
        ("describe_quorum_topic.name", FIXED, ["__cluster_metadata"]),
        ("*topic.name *.topic *.topics *topic_name *topic_names", FIXED, [*"tttttt", "keys", "keys", "keys", "new", "__consumer_offsets"]),
        ("*.group_id *.group_ids *.groups *.groups_names *.key *.coordinator_keys", FIXED, [*"gggggggh"]),
        ("*.member_id", HEARD, ["", "", "m", "n"]),
        ("*instance_id", FIXED, [None, None, None, "i", "i", "j"]),
        ("*.protocol_type", FIXED, [*["consumer"] * 7, "connect"]),
        ("*protocol.name *.protocol_name", FIXED, [*["range"] * 5, "sticky"]),
        ("*.server_assignor", FIXED, [None, "range", "uniform"]),
        ("join_group_protocol.metadata", FIXED, ["<consumer_subscription>"]),
        ("sync_group_assignment.assignment", FIXED, ["<consumer_assignment>"]),
        ("*_filter", FIXED, ["Stable", "Empty", "classic", "consumer"]),
        ("*.rack *.rack_id", FIXED, [None, None, "r1", "r2"]),
        ("*.host", FIXED, ["broker1", "controller1", "client", "nowhere"]),
        ("listener_address.name *.listener", FIXED, ["control", "kafka"]),
        ("*software*", FIXED, ["fuzz"]),
    ],
    "UUID": [
        ("admin_command_request.topic_id", FIXED, [0]),
        ("*.topic_id", HEARD, [0, 1, 2]),
        ("*.cluster_id", HEARD, [0, 1]),
        ("*.folder_id", HEARD, [1, 1, 1, 2, 0]),
        ("*.request_id", FIXED, [0, 0, 1]),
    ],
    "NUMBER": [
        ("*.acks", FIXED, [-1, -1, -1, -1, 1, 1, 0]),
        ("*resource.type *.types", FIXED, [2, 2, 2, 2, 4, 8, 32]),
        ("*.operation", FIXED, [0, 0, 0, 1, 2, 3]),
        ("*.session_timeout_ms", FIXED, [1000, 4000]),
        ("*timeout_ms *.max_wait_ms", FIXED, [0, 100, 1000, 1000]),
        ("*.min_bytes", FIXED, [0, 1, 1, 1, 1000]),
        ("*.max_bytes *.bytes_max", FIXED, [1, 200, 2**20, 2**20]),
        ("*.index *.partition *.partitions *.partition_index", FIXED, [0, 0, 0, 0, 1, 1, 2]),
        ("*.num_partitions *.replication_factor *.replication_wish", FIXED, [-1, -1, 1, 1, 2, 3]),
        ("*.count *.partitions_before", FIXED, [1, 2, 3, 4]),
        ("*.generation_id* *.member_epoch", HEARD, [0, 0, 0, -1, -1, -2]),
        ("*.session_id", HEARD, [0]),
        ("*.session_epoch", FIXED, [-1, 0, 0, 1, 1, 2]),
        ("*.producer_id", FIXED, [-1, -1, 0]),
        ("*.timestamp", FIXED, [-1, -2, -3, -4, -5, -6, 0, 1, 2**41]),
        ("*offset *.high_watermark", HEARD, [0, 0, 1, -1]),
        ("fetch_*.replica_id list_offsets_*.replica_id offset_for_*.replica_id", FIXED, [-1]),
        ("*replica_id", FIXED, [1, 1, 2, 2, 3, 3, *range(1, 15)]),
        ("*.raft_group", FIXED, [1001, 1001, 1002, 1003, 1004, 1005, 1006]),
        ("broker_heartbeat_request.node_id", FIXED, [1]),
        ("*node_id *broker_id *.broker_ids *.brokers *.replicas", FIXED, [1, 1, 1, 2, 2, 3, 3, 4]),
        ("*.port", FIXED, [9092, 9093, 9190]),
        ("*.boot", HEARD, [1, 1, 2]),
        ("*.draw", HEARD, [1, 1, 2]),
        ("*level*", FIXED, [1, 1, 1, 2]),
        ("fence.term", FIXED, [9]),
        ("*.term", FIXED, [0, 2, 2, 3]),
        ("fence.applied_index", FIXED, [1000]),
        ("*.sequence", FIXED, [1000, 1000, 1001, 1002]),
        ("*_index", FIXED, [0, 0, 2, 3, 4, 5]),
    ],
}
ROWS = [(kind, *row) for kind, rows in SUBJECTS.items() for row in rows]
TYPES = {"bool": "BOOL", "uuid": "UUID", "string": "TEXT", "bytes": "TEXT", "records": "RECORDS"}


def subject(name, number, is_heard, usual):
    values = ", ".join("NULL" if value is None else json.dumps(str(value)) for value in usual)
    return f"const struct subject {name} = {{ {number}, {int(is_heard)}, (const char *const[]){{ {values} }}, {len(usual)} }};"


def row(struct, name, kind, size, versions, null=None, is_array=False, member=0, about="NULL", shape="NULL"):
    return (f"    {{ FIELD_{kind}, offsetof(struct {struct.cname}, {name}), sizeof({size}), {versions.lo}, {versions.hi}, "
            f"{null.lo if null else 'WIRE_NEVER'}, {int(is_array)}, {member}, {about}, {shape} }},")


def field(struct, f):
    if isinstance(f.type, generate.Enum):
        return row(struct, f.name, "ENUM", f"enum {f.type.cname}", f.versions, about=f"&values_{f.type.cname}")
    if f.type:
        kind = "POINTER" if f.null and not f.is_array else "STRUCT"
        return row(struct, f.name, kind, f"struct {f.type.cname}", f.versions, f.null, f.is_array, shape=f"&shape_{f.type.cname}")
    kind = TYPES.get(f.base, "NUMBER")
    fits = (f"&subject_{i}" for i, (of, patterns, *_) in enumerate(ROWS)
            if of == kind and any(fnmatchcase(f"{struct.cname}.{f.name}", p) for p in patterns.split()))
    return row(struct, f.name, kind, (generate.SCALARS | generate.SIZED)[f.base][0], f.versions, f.null, f.is_array, about=next(fits, "NULL"))


def fields(struct):
    if not isinstance(struct, generate.Union):
        return [field(struct, f) for f in struct.fields if not f.fixed]
    numbers = {name: number for name, number, _ in struct.kind.rows}
    return [row(struct, "kind", "ENUM", f"enum {struct.kind.cname}", struct.versions, about=f"&values_{struct.kind.cname}"),
            *(row(struct, name, "STRUCT", f"struct {body.cname}", struct.versions, member=numbers[name], shape=f"&shape_{body.cname}")
              for name, body in struct.members if body)]


def source(schemas):
    types = [t for s in schemas for t in s.types]
    structs = [t for t in types if isinstance(t, generate.Struct)]
    yield '#include <assert.h>\n#include "tests/fuzz/shape.h"'
    yield from (f'#include "proto/gen/{s.stem}.h"' for s in schemas)
    yield f'static_assert({len(ROWS)} <= SUBJECTS_MAX, "room for what is heard of each");'
    # static: the compiler names a row that no field fits
    yield from ("static " + subject(f"subject_{i}", i, is_heard, usual) for i, (_, _, is_heard, usual) in enumerate(ROWS))
    yield from (subject(f"values_{t.cname}", 0, FIXED, [r[1] for r in t.rows]) for t in types if t not in structs)
    yield from (f"static const struct shape shape_{t.cname};" for t in structs)
    for t in structs:
        rows = fields(t)
        table = "\n".join(["(const struct field[]){", *rows, "}"]) if rows else "NULL"
        yield f"static void init_{t.cname}(void *x) {{ {t.cname}_init(x); }}"
        yield f'static const struct shape shape_{t.cname} = {{ "{t.cname}", sizeof(struct {t.cname}), init_{t.cname}, {table}, {len(rows)} }};'
    roots = [t for t in structs if t.is_message or t.cname.endswith("_file")]  # an API's schema may define a file
    yield f"const struct shape *const shapes[] = {{ {', '.join(f'&shape_{t.cname}' for t in roots)}, NULL }};"


def main(out, *paths):
    schemas = [generate.parse_schema(path) for path in sorted(paths)]
    generate.resolve(schemas)
    Path(out).write_text("\n".join(source(schemas)) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
