"""The REST API of the built-in schema registry. The tests share one controller, and each uses its own subjects."""

import contextlib
import json
import os
import resource
import signal
import socket
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest
from cluster import HOST, TestCluster, eventually, let_http_cache_expire
from servers.builtin_registry import Registry, record, reference, registry_of, with_registry

PROTO = 'syntax = "proto3";\n'


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TestCluster]:
    with with_registry(TestCluster(tmp_path_factory.mktemp("rest") / "cluster", controllers=1, brokers=1)) as running:
        yield running


@pytest.fixture
def rest(cluster: TestCluster) -> Registry:
    return registry_of(cluster)


def erase(rest: Registry, target: str) -> None:
    rest.ok("DELETE", target)
    rest.ok("DELETE", f"{target}?permanent=true")


# ---- identity ----


def test_a_registered_schema_is_found_by_every_route(rest: Registry) -> None:
    text = record("Found", id="long")
    added = rest.ok("POST", "/subjects/found/versions", {"schema": text})
    by_id = f"/schemas/ids/{added['id']}"
    assert (added["version"], json.loads(added["schema"])) == (1, json.loads(text))
    for version in ("1", "latest", "-1"):
        assert rest.get(f"/subjects/found/versions/{version}") == added
    assert rest.ok("POST", "/subjects/found", {"schema": text}) == added
    assert rest.get("/schemas?subjectPrefix=found") == [added]
    assert rest.get(by_id) == rest.get(f"/schemas/guids/{added['guid']}") == {k: added[k] for k in ("guid", "schema")}
    assert rest.get(f"{by_id}/schema") == rest.get("/subjects/found/versions/1/schema") == json.loads(text)
    assert rest.get(f"{by_id}/subjects") == ["found"]
    assert rest.get(f"{by_id}/versions") == [{"subject": "found", "version": 1}]
    assert (rest.get("/"), rest.get("/contexts"), len(rest.get("//schemas/types/"))) == ({}, ["."], 3)


def test_equal_schemas_share_an_id_however_they_are_spelled(rest: Registry) -> None:
    text = record("Spelled", "note")
    first = rest.register("spelled", text)
    for spelling in (json.dumps(json.loads(text), indent=4), rest.get(f"/schemas/ids/{first}")["schema"]):
        assert rest.ok("POST", "/subjects/spelled", {"schema": spelling})["id"] == first
        assert rest.register("spelled", spelling) == rest.register("spelled-too", spelling) == first
    unused = {"id": -1, "version": 0, "references": None, "metadata": {"tags": {}}, "ruleSet": None, "unknown": 1}
    assert rest.register("spelled", text, **unused) == first
    assert rest.get("/subjects/spelled/versions") == [1]
    assert rest.register("primitive", '"string"') == rest.register("primitive", '{"type": "string"}')


def test_metadata_and_references_belong_to_the_identity(rest: Registry) -> None:
    text, metadata = record("Owner", part="Part"), {"properties": {"owner": "sales"}}
    rest.register("part", record("Part"))
    rest.register("part", record("Part", "note"))
    ids = [rest.register("owner", text, references=[reference("Part", "part", version)]) for version in (1, 2, -1)]
    tagged = rest.register("owner", text, references=[reference("Part", "part", 2)], metadata=metadata)
    assert ids[0] < ids[1] == ids[2] < tagged
    assert rest.get(f"/schemas/ids/{tagged}")["metadata"] == metadata


def test_normalization_ignores_order(rest: Registry) -> None:
    first = rest.register("ordered", '{"type":"string","minLength":1}', schemaType="JSON")
    reordered = {"schema": '{"minLength":1,"type":"string"}', "schemaType": "JSON"}
    assert rest.ok("POST", "/subjects/ordered?normalize=True", reordered)["id"] == first
    assert rest.ok("PUT", "/config/ordered", {"normalize": True}) == {"normalize": True}
    assert rest.ok("POST", "/subjects/ordered/versions", reordered)["id"] == first


def test_protobuf_with_nested_references_is_found_as_text_and_as_a_descriptor(rest: Registry) -> None:
    files = {
        "lib/a.proto": 'import "google/protobuf/timestamp.proto"; message A { google.protobuf.Timestamp at = 1; }',
        "lib/b.proto": 'import "lib/a.proto"; message B { A a = 1; B next = 2; }',
        "lib/c.proto": 'import "lib/b.proto"; message C { B b = 1; }',
    }
    references: list[dict[str, Any]] = []
    for name, text in files.items():
        schema_id = rest.register(name, PROTO + text, schemaType="PROTOBUF", references=references)
        for form in ("", "?format=serialized"):
            returned = rest.get(f"/schemas/ids/{schema_id}{form}")
            assert returned.get("references", []) == references
            assert ("message" in returned["schema"]) == (form == "")
            assert rest.ok("POST", f"/subjects/{quote(name, safe='')}", returned)["id"] == schema_id
        assert "message" in rest.get(f"/schemas/ids/{schema_id}/schema")
        references = [reference(name, name)]


@pytest.mark.parametrize("subject", ["a/versions/1", "a b+c%2F?&#", "größe-€", "'\"<b>\\", "x" * 1024], ids=range(5))
def test_a_subject_keeps_its_name(rest: Registry, subject: str) -> None:
    rest.register(subject, '"int"')
    assert rest.get(f"/subjects?subjectPrefix={quote(subject, safe='')}") == [subject]


# ---- compatibility ----


def test_an_incompatible_schema_is_rejected_with_its_field(rest: Registry) -> None:
    rest.register("strict", record("Tree", child=["null", "Tree"]))
    body = {"schema": record("Tree", child=["null", "Tree"], weight="int")}
    status, rejection = rest.request("POST", "/subjects/strict/versions", body)
    assert (status, rejection["error_code"]) == (409, 409) and "weight" in rejection["message"]
    check = "/compatibility/subjects/strict/versions"
    assert rest.ok("POST", f"{check}?verbose=true", body) == {"is_compatible": False, "messages": rejection["messages"]}
    assert rest.error("POST", f"{check}/2", body) == 40402
    rest.ok("DELETE", "/subjects/strict/versions/1")
    assert rest.ok("POST", f"{check}/latest", body) == {"is_compatible": True}


@pytest.mark.parametrize(
    ("level", "accepted"),
    [
        ("NONE", "int long double string"),
        ("BACKWARD", "long double"),
        ("FORWARD", "int long"),
        ("FULL", "long"),
        ("BACKWARD_TRANSITIVE", "double"),
        ("FORWARD_TRANSITIVE", "int"),
        ("FULL_TRANSITIVE", ""),
    ],
)
def test_each_level_checks_its_direction_and_versions(rest: Registry, level: str, accepted: str) -> None:
    rest.ok("PUT", f"/config/{level}", {"compatibility": "none"})
    for kind in ("int", "double", "long"):
        rest.register(level, record("Number", n=kind))
    assert rest.ok("PUT", f"/config/{level}", {"compatibility": level}) == {"compatibility": level}
    for kind in ("int", "long", "double", "string"):
        body = {"schema": record("Number", "note", n=kind)}
        verdict = rest.ok("POST", f"/compatibility/subjects/{level}/versions", body)
        assert verdict["is_compatible"] == (kind in accepted), kind


def test_a_subject_without_settings_follows_the_global_ones(rest: Registry) -> None:
    assert (rest.error("GET", "/config/plain"), rest.error("GET", "/mode/plain")) == (40408, 40409)
    rest.ok("PUT", "/config", {"compatibility": "FULL"})
    rest.ok("PUT", "/config/plain", {"compatibility": "NONE"})
    assert rest.ok("DELETE", "/config/plain") == {"compatibilityLevel": "NONE"}
    assert (
        rest.get("/config/plain?defaultToGlobal=true") == rest.ok("DELETE", "/config") == {"compatibilityLevel": "FULL"}
    )
    assert rest.get("/config") == {"compatibilityLevel": "BACKWARD_TRANSITIVE"}
    assert rest.get("/mode") == {"mode": "READWRITE"}


def test_by_default_a_removed_field_cannot_return_with_another_type(rest: Registry) -> None:
    def version(*fields: dict[str, object]) -> str:
        return json.dumps({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}, *fields]})

    rest.register("returns", version({"name": "total", "type": "string"}))
    rest.register("returns", version())
    third = version({"name": "total", "type": "long", "default": 0})
    assert rest.error("POST", "/subjects/returns/versions", {"schema": third}) == 409


# ---- deletion and modes ----


def test_a_soft_deleted_version_leaves_the_listings_but_its_id_resolves(rest: Registry) -> None:
    first = rest.register("soft", record("Soft"))
    rest.register("soft", record("Soft", "note"))
    assert rest.error("DELETE", "/subjects/soft/versions/1?permanent=true") == 40407
    assert rest.ok("DELETE", "/subjects/soft/versions/1") == 1
    assert rest.error("DELETE", "/subjects/soft/versions/1") == 40406
    assert rest.error("GET", "/subjects/soft/versions/1") == 40402
    assert rest.error("POST", "/subjects/soft", {"schema": record("Soft")}) == 40403
    assert rest.ok("POST", "/subjects/soft?deleted=true", {"schema": record("Soft")})["id"] == first
    assert [rest.get(f"/subjects/soft/versions?{key}=true") for key in ("x", "deleted", "deletedOnly")] == [
        [2],
        [1, 2],
        [1],
    ]
    assert rest.error("DELETE", "/subjects/soft?permanent=true") == 40405
    assert rest.ok("DELETE", "/subjects/soft") == [2]
    assert rest.error("DELETE", "/subjects/soft") == 40404
    assert "soft" in set(rest.get("/subjects?deleted=true")) - set(rest.get("/subjects"))
    assert "Soft" in rest.get(f"/schemas/ids/{first}")["schema"]
    assert rest.register("soft", record("Soft")) == first
    assert rest.get("/subjects/soft/versions") == [3]


def test_ids_and_versions_are_not_reused_after_a_deletion_and_a_restart(cluster: TestCluster, rest: Registry) -> None:
    erased = rest.register("erased", record("Erased"))
    erase(rest, "/subjects/erased")
    cluster["controller1"].stop()
    assert cluster["controller1"].child.wait() == 0
    cluster.up()
    eventually("the controller leads", lambda: rest.error("GET", f"/schemas/ids/{erased}") == 40403)
    assert rest.register("erased", record("Another")) > erased
    assert rest.get("/subjects/erased/versions?deleted=true") == [2]


def test_a_referenced_version_outlives_the_schemas_that_need_it(rest: Registry) -> None:
    rest.register("needed", record("Needed"))
    body = {"schema": record("Needy", it="Needed"), "references": [reference("Needed", "needed")]}
    referrer = rest.register("needy", **body)
    assert rest.get("/subjects/needed/versions/1/referencedby") == [referrer]
    assert rest.error("DELETE", "/subjects/needed") == rest.error("DELETE", "/subjects/needed/versions/1") == 42206
    rest.ok("DELETE", "/subjects/needy")
    rest.ok("DELETE", "/subjects/needed")
    assert rest.error("POST", "/subjects/needy/versions", body) == 42201
    assert rest.error("DELETE", "/subjects/needed?permanent=true") == 42206
    assert rest.ok("DELETE", "/subjects/needy?permanent=true") == rest.ok("DELETE", "/subjects/needed?permanent=true")


def test_a_read_only_subject_returns_known_ids_and_rejects_changes(rest: Registry) -> None:
    known = rest.register("frozen", record("Frozen"))
    rest.ok("PUT", "/mode/frozen", {"mode": "READONLY"})
    assert rest.register("frozen", " " + record("Frozen")) == known
    assert rest.error("POST", "/subjects/frozen/versions", {"schema": record("Frozen", "note")}) == 42205
    assert rest.error("PUT", "/config/frozen", {"compatibility": "NONE"}) == 42205
    assert rest.error("DELETE", "/subjects/frozen") == 42205
    assert rest.ok("DELETE", "/mode/frozen") == {"mode": "READONLY"}
    assert rest.ok("DELETE", "/subjects/frozen") == [1]


def test_an_import_keeps_ids_and_never_gives_one_a_second_meaning(rest: Registry) -> None:
    guid, target = "00112233-4455-6677-8899-aabbccddeeff", "/subjects/imported/versions"
    body = {"schema": record("Imported"), "id": 5000, "version": 7, "guid": guid}
    rest.register("imported", '"int"')
    assert rest.error("POST", target, body) == rest.error("PUT", "/mode/imported", {"mode": "IMPORT"}) == 42205
    rest.ok("PUT", "/mode/imported?force=true", {"mode": "IMPORT"})
    assert rest.register("imported", **body) == rest.register("imported", **body) == 5000
    assert rest.get(f"{target}/7")["guid"] == guid
    for clash in ({"id": 5000}, {"id": 5001, "version": 7}, {"id": 5001, "guid": guid}, {}):
        assert rest.error("POST", target, {"schema": record("Other"), **clash}) == 42205
    erase(rest, f"{target}/7")
    assert rest.error("POST", target, {"schema": record("Other"), "id": 5000}) == 42205
    assert rest.register("imported", **body) == 5000
    assert rest.get("/flotilla/next-id")["nextId"] == rest.register("after-import", record("AfterImport")) > 5000


def test_listings_are_paged(rest: Registry) -> None:
    for subject in ("page-a", "page-b", "page-c"):
        rest.register(subject, '"int"')
        rest.register(subject, '"long"')
    assert rest.get("/subjects?subjectPrefix=page-&offset=1&limit=1") == ["page-b"]
    assert rest.get("/subjects?subjectPrefix=page-&offset=2&limit=-1") == ["page-c"]
    assert rest.get("/subjects?limit=0") == []
    assert rest.get("/schemas?fromSubject=page-b&fromVersion=2&limit=3") == rest.get("/schemas?subjectPrefix=page-")[3:]
    assert [row["version"] for row in rest.get("/schemas?subjectPrefix=page-&offset=3")] == [2, 1, 2]
    assert [row["version"] for row in rest.get("/schemas?subjectPrefix=page-&latestOnly=true")] == [2, 2, 2]


# ---- bad input and overload ----

BAD = "/subjects/bad/versions"
BAD_REQUESTS = {
    "unknown path": ("GET", "/associations/resources/-/orders?resourceType=topic", None, 404),
    "probe": ("GET", "/metrics", None, 404),
    "method": ("PUT", "/subjects", {}, 405),
    "id": ("GET", "/schemas/ids/4294967297", None, 40403),
    "guid": ("GET", "/schemas/guids/x", None, 40403),
    "version": ("GET", f"{BAD}/0", None, 42202),
    "offset": ("GET", "/subjects?offset=x", None, 400),
    "empty subject": ("PUT", "/config//", {"compatibility": "NONE"}, 42208),
    "control character": ("POST", "/subjects/bad%00x/versions", {"schema": '"int"'}, 42208),
    "not UTF-8": ("GET", "/subjects/%ff/versions", None, 42208),
    "context": ("POST", "/subjects/:.other:bad/versions", {"schema": '"int"'}, 42208),
    "no body": ("POST", BAD, None, 400),
    "not JSON": ("POST", BAD, b"{\xff", 400),
    "schema as object": ("POST", BAD, {"schema": {"type": "int"}}, 42201),
    "malformed schema": ("POST", BAD, {"schema": "{"}, 42201),
    "deep schema": ("POST", BAD, {"schema": '{"type":"array","items":' * 5000 + '"int"' + "}" * 5000}, 42201),
    "type": ("POST", BAD, {"schema": '"int"', "schemaType": "XML"}, 42201),
    "missing reference": ("POST", BAD, {"schema": '"A"', "references": [reference("A", "absent")]}, 42201),
    "many references": ("POST", BAD, {"schema": '"A"', "references": [reference("A", "a")] * 251}, 42209),
    "rule set": ("POST", BAD, {"schema": '"int"', "ruleSet": {"domainRules": [{"type": "ENCRYPT"}]}}, 42205),
    "large schema": ("POST", BAD, {"schema": '"int"' + " " * 2**20}, 42209),
    "large body": ("POST", BAD, {"schema": " " * 2**23}, 42209),
    "many values": ("POST", BAD, {"schema": '"int"', "unknown": [{}] * 100_000}, 42209),
    "level": ("PUT", "/config/bad", {"compatibility": "SIDEWAYS"}, 42203),
    "alias": ("PUT", "/config/bad", {"alias": ":.context:other"}, 42208),
    "mode": ("PUT", "/mode/bad", {"mode": 1}, 42204),
}


@pytest.mark.parametrize("name", BAD_REQUESTS)
def test_a_bad_request_gets_its_error_code_and_changes_nothing(rest: Registry, name: str) -> None:
    method, target, body, code = BAD_REQUESTS[name]
    assert rest.error(method, target, body) == code
    assert rest.error("GET", BAD) == 40401


def test_a_web_page_cannot_register(rest: Registry) -> None:
    assert rest.with_header("Origin", "https://example.com").error("POST", BAD, {"schema": '"int"'}) == 40301


def test_a_large_schema_can_arrive_in_chunks(rest: Registry) -> None:
    schema = {"type": "record", "name": "Large", "doc": os.urandom(500_000).hex(), "fields": []}
    body = json.dumps({"schema": json.dumps(schema)}).encode()
    added = rest.ok("POST", "/subjects/large/versions", (body[i : i + 5000] for i in range(0, len(body), 5000)))
    assert rest.get(f"/schemas/ids/{added['id']}/schema") == schema
    assert added in rest.get("/schemas")


def test_concurrent_registrations_of_one_schema_make_one_version(rest: Registry) -> None:
    with ThreadPoolExecutor(16) as pool:
        assert len(set(pool.map(lambda n: rest.register("raced", record("Raced") + " " * n), range(32)))) == 1
    assert rest.get("/subjects/raced/versions") == [1]


def helpers_of(cluster: TestCluster) -> list[int]:
    children = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            state, parent = stat.read_text().rpartition(")")[2].split()[:2]
            if int(parent) == cluster["controller1"].pid() and state != "Z":
                children.append(int(stat.parent.name))
    return children


def test_a_helper_that_hangs_and_dies_affects_only_new_schemas(cluster: TestCluster, rest: Registry) -> None:
    known = rest.register("helped", record("Helped"))
    (helper,) = helpers_of(cluster)
    os.kill(helper, signal.SIGSTOP)
    with ThreadPoolExecutor(2) as pool:
        bodies = [{"schema": record("Helped", name)} for name in "ab"]
        waiting = [pool.submit(rest.request, "POST", "/subjects/helped/versions", body) for body in bodies]
        eventually("a request waits", lambda: cluster.metrics("controller1")["schema_registry_waiting_requests"] == 1)
        assert rest.register("helped", record("Helped")) == known
        rest.ok("PUT", "/config/helped", {"compatibility": "FULL"})
        os.kill(helper, signal.SIGKILL)
        assert [request.result()[0] for request in waiting].count(200) == 1


@pytest.mark.full
def test_a_flood_of_connections_affects_neither_raft_nor_the_probes(cluster: TestCluster, rest: Registry) -> None:
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    let_http_cache_expire()  # The probe must not get a verdict from before the flood.
    with contextlib.ExitStack() as stack:
        idle = [stack.enter_context(socket.create_connection((HOST, rest.port), 120, (f"127.0.0.{2 + n % 3}", 0)))
                for n in range(1100)]
        assert idle[0].recv(1) == b""
        eventually("the registry responds", lambda: rest.get("/contexts"))
        eventually("the probe responds", lambda: cluster["controller1"].not_ready() is None)
        cluster.flotilla("topic", "create", "during-flood")


def test_a_backup_of_a_large_registry_restores_it(tmp_path: Path) -> None:
    with with_registry(TestCluster(tmp_path / "cluster", controllers=1, brokers=1)) as cluster:
        rest, controller = registry_of(cluster), cluster["controller1"]
        for n in range(9):
            rest.register(f"s{n}", json.dumps({"description": os.urandom(500_000).hex()}), schemaType="JSON")
        before = rest.get("/schemas/ids/9")
        cluster.flotilla("cluster", "backup", tmp_path / "backup")
        assert (tmp_path / "backup").stat().st_size > 4 * 2**20
        lost = rest.register("lost", '"int"')
        cluster.flotilla("topic", "create", "after-backup", "--wait")
        controller.stop()
        controller.wipe()
        command = [*controller.command(), "--restore", tmp_path / "backup"]
        report = subprocess.check_output(command, stderr=subprocess.STDOUT, text=True, timeout=300)
        assert "Brokers keep no schemas" in report
        cluster.up()
        eventually("the controller leads", lambda: rest.error("GET", f"/schemas/ids/{lost}") == 40403)
        assert rest.get("/schemas/ids/9") == before
        assert rest.register("later", '"long"') > lost


def test_references_that_give_one_name_two_schemas_are_refused(rest: Registry) -> None:
    for version, name in enumerate(("Left", "Right"), start=1):
        rest.register("diamond.base", record("Base", f"field{version}"))
        rest.register(f"diamond.{name}", record(name, base="Base"),
                      references=[reference("Base", "diamond.base", version)])
    text = record("Top", left="Left", right="Right")
    references = [reference(name, f"diamond.{name}") for name in ("Left", "Right")]
    for prefix in ("", "/compatibility"):
        for order in (references, references[::-1]):
            body = {"schema": text, "references": order}
            assert rest.error("POST", f"{prefix}/subjects/diamond.top/versions", body) == 42201
    rest.register("diamond.top", record("Top", left="Left", base="Base"),
                  references=[references[0], reference("Base", "diamond.base")])


def test_a_compatibility_check_rejects_a_deleted_reference_as_registering_does(rest: Registry) -> None:
    rest.register("withdrawn", record("Withdrawn", "note"))
    rest.ok("DELETE", "/subjects/withdrawn")
    body = {"schema": record("Late", part="Withdrawn"), "references": [reference("Withdrawn", "withdrawn")]}
    for prefix in ("", "/compatibility"):
        assert rest.error("POST", f"{prefix}/subjects/late.user/versions", body) == 42201


def test_a_web_page_cannot_read_a_loopback_registry_under_its_own_host_name(rest: Registry) -> None:
    assert rest.with_header("Host", "rebound.example").error("GET", "/subjects") == 40301
    assert rest.with_header("Host", "localhost:1").request("GET", "/subjects")[0] == 200
