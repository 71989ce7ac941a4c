"""The schema registry, and records that have a schema."""

import json
from collections.abc import Callable, Sequence
from pathlib import Path

from servers.builtin_registry import record

from suite.interfaces.access import set_quotas, shows_quotas
from suite.interfaces.records import cli_write, console_read, values
from suite.interfaces.site import Site
from suite.interfaces.trial import Feature, Side, Trial, changes, each, expect, listed_by, lists, reads, topped_up

PLAIN, AVRO, PROTOBUF, JSON = "plain", "avro", "protobuf", "json"
ENCODED = (AVRO, PROTOBUF)


def schema(kind: str, name: str) -> dict[str, str]:
    """Of the orders, with one more field of that name, so that any two are different but compatible."""
    if kind == AVRO:
        text = record("Order", name, id="long", customer="string", amount="double", note="string")
    elif kind == PROTOBUF:
        text = ('syntax = "proto3"; message Order { int64 id = 1; string customer = 2; double amount = 3; '
                f"string note = 4; string {name} = 5; }}")
    else:
        text = json.dumps({"type": "object", "title": name, "properties": {"id": {"type": "integer"}}})
    return {"schemaType": kind.upper(), "schema": text}


def register(site: Site, subject: str, name: str, kind: str = AVRO) -> None:
    site.registry("POST", f"/subjects/{subject}/versions", schema(kind, name))


def schema_file(site: Site, name: str) -> Path:
    path = site.folder / f"{name}-value.avsc"
    path.write_text(schema(AVRO, name)["schema"])
    return path


def register_subjects(site: Site, names: Sequence[str]) -> None:
    for name in names:
        register(site, name, name)


def registers(step: Callable[[Site, str], object]) -> Side:
    return changes(each(step), listed_by(lambda site: site.registry("GET", "/subjects")))


def versions(trial: Trial) -> list[str]:
    """One subject whose new versions are checked against all earlier ones."""
    for name in trial.names:
        register(trial.site, trial.name, name)
    trial.site.registry("PUT", f"/config/{trial.name}", {"compatibility": "FULL_TRANSITIVE"})
    return [trial.name]


def expect_compatible(_: Trial, result: object) -> None:
    assert isinstance(result, dict)
    expect("verdict", result["is_compatible"], True)


def typed_topic(trial: Trial, topic: str, kind: str) -> None:
    trial.site.create_topics([topic])
    if kind != PLAIN:
        register(trial.site, f"{topic}-value", "extra", kind)


def encode(trial: Trial, topic: str, kind: str) -> None:
    cli_write(trial, topic, "" if kind == PLAIN else "--encode")


def expect_notes(found: Sequence[bytes], wanted: Sequence[bytes]) -> None:
    expect("records", *(sorted(json.loads(line)["note"] for line in some) for some in (found, wanted)))


def encodes(kind: str, is_validated: bool = False) -> Side:
    def side(trial: Trial) -> None:
        typed_topic(trial, trial.name, kind)
        if is_validated:
            trial.site.cli("topic config --set flotilla.value.schema.validation=true", trial.name)
        with trial.timed():
            encode(trial, trial.name, kind)
        expect_notes(trial.site.cli("consume --decode", trial.name).splitlines(), values(trial))

    return side


def encoded_topics(trial: Trial) -> list[str]:
    for kind in (PLAIN, *ENCODED):
        typed_topic(trial, f"{trial.name}-{kind}", kind)
        encode(trial, f"{trial.name}-{kind}", kind)
    return [trial.name]


def decodes(kind: str, read: Callable[[Trial, str], list[bytes]], text: bytes = b"") -> Side:
    def side(trial: Trial) -> None:
        with trial.timed():
            found = read(trial, f"{trial.subject}-{kind}")
        expect_notes(found, [value for value in values(trial) if text in value])

    return side


FEATURES = (
    Feature("encode", 3000, "records", {f"cli-{kind}": encodes(kind) for kind in (PLAIN, *ENCODED, JSON)}
            | {"cli-validated": encodes(AVRO, is_validated=True)}),
    Feature("decode", 3000, "records", prepare=encoded_topics, sides={
        f"cli-{kind}": decodes(kind, lambda t, topic: t.site.cli("consume --decode", topic).splitlines())
        for kind in (PLAIN, *ENCODED)}),
    Feature("search-decoded", 3000, "records", prepare=encoded_topics, sides={
        f"cli-{kind}": decodes(kind, lambda t, topic: t.site.cli("consume --decode --grep wanted", topic).splitlines(),
                               b"wanted") for kind in (PLAIN, *ENCODED)} | {
        f"console-{kind}": decodes(kind, lambda t, topic: console_read(t, topic, filter={"grep": "wanted"}), b"wanted")
        for kind in ENCODED}),
    Feature("register-schemas", 5, "subjects", {
        "kafka-quotas": changes(each(lambda site, name: set_quotas(site, [name])), listed_by(shows_quotas)),
        "registry": registers(lambda site, name: register(site, name, name)),
        "registry-protobuf": registers(lambda site, name: register(site, name, name, PROTOBUF)),
        "registry-json": registers(lambda site, name: register(site, name, name, JSON)),
        "cli": registers(lambda site, name: site.cli("schema register", schema_file(site, name))),
        "console": registers(lambda site, name: site.call("schema/register", subject=name,
                                                          schema=schema(AVRO, name)["schema"]))}),
    Feature("check-schema", 10, "versions", prepare=versions, sides={
        "registry": reads(lambda t: t.site.registry("POST", f"/compatibility/subjects/{t.subject}/versions",
                                                    schema(AVRO, t.name)), expect_compatible),
        "cli": reads(lambda t: json.loads(t.site.cli("schema check -o json --subject", t.subject,
                                                     schema_file(t.site, t.name)))[0]["result"],
                     lambda _, verdict: expect("verdict", verdict, "compatible")),
        "console": reads(lambda t: t.site.call("schema/check", subject=t.subject,
                                               schema=schema(AVRO, t.name)["schema"]), expect_compatible)}),
    Feature("list-schemas", 50, "subjects", prepare=topped_up(register_subjects), sides={
        "registry": lists(lambda t: t.site.registry("GET", "/schemas")),
        "cli": lists(lambda t: t.site.cli("schema list")),
        "console": lists(lambda t: t.site.call("schema/subjects"))}),
)
