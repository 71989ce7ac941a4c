"""Users, ACLs and quotas."""

import hashlib
import itertools
from collections.abc import Callable, Sequence

from suite.interfaces.site import Site
from suite.interfaces.trial import Feature, Side, changes, each, expect, listed_by, lists, reads, topped_up

ANY, TOPIC, LITERAL, READ, ALLOW = 1, 2, 3, 3, 3
SCRAM = {1: "sha256", 2: "sha512"}
ITERATIONS = 8192  # as the CLI and the console choose
PASSWORD = "correct-horse"
PER_REQUEST = 100


def add_acls(site: Site, names: Sequence[str]) -> None:
    for some in itertools.batched(names, PER_REQUEST, strict=False):
        site.ask("CreateAcls", 3, creations=[
            {"resource_type": TOPIC, "resource_name": name, "pattern_type": LITERAL, "principal": "User:reader",
             "host": "*", "operation": READ, "permission": ALLOW} for name in some])


def shows_acls(site: Site) -> object:
    return site.ask("DescribeAcls", 3, resource_type=ANY, pattern_type=ANY, operation=ANY, permission=ANY)


def set_quotas(site: Site, names: Sequence[str]) -> None:
    for some in itertools.batched(names, PER_REQUEST, strict=False):
        site.ask("AlterClientQuotas", 1, entries=[
            {"entity": [{"type": "client-id", "name": name}], "ops": [{"key": "producer_byte_rate", "value": 1 << 20}]}
            for name in some])


def shows_quotas(site: Site) -> object:
    return site.ask("DescribeClientQuotas", 1)


def create_users(site: Site, names: Sequence[str]) -> None:
    """The benchmark hashes the password, so that work is in the other rows but not in this floor."""
    for mechanism, digest in SCRAM.items():
        salted = hashlib.pbkdf2_hmac(digest, PASSWORD.encode(), b"salt" * 4, ITERATIONS)
        for some in itertools.batched(names, PER_REQUEST, strict=False):
            site.ask("AlterUserScramCredentials", 0, upsertions=[
                {"name": name, "mechanism": mechanism, "iterations": ITERATIONS, "salt": b"salt" * 4,
                 "salted_password": salted} for name in some])


def shows_users(site: Site) -> object:
    return site.ask("DescribeUserScramCredentials", 0)


def singly(listing: Callable[[Site], object], **steps: Callable[[Site, str], object]) -> dict[str, Side]:
    return {interface: changes(each(step), listed_by(listing)) for interface, step in steps.items()}


def listings(listing: Callable[[Site], object], group: str) -> dict[str, Side]:
    return {"kafka": lists(lambda t: listing(t.site)), "cli": lists(lambda t: t.site.cli(f"{group} list")),
            "console": lists(lambda t: t.site.call(f"{group}/list"))}


FEATURES = (
    Feature("add-acls", 5, "ACLs", singly(
        shows_acls, kafka=lambda site, name: add_acls(site, [name]),
        cli=lambda site, name: site.cli("acl add reader --operation read --topic", name),
        console=lambda site, name: site.call("acl/add", "reader", options={"topic": name, "operation": "read"}))),
    Feature("list-acls", 200, "ACLs", prepare=topped_up(add_acls), sides=listings(shows_acls, "acl") | {
        "cli-explain": reads(lambda t: t.site.cli("acl explain reader --operation read --topic", t.subject),
                             lambda t, result: expect("mention of the ACL", t.subject in str(result), True))}),
    Feature("set-quotas", 5, "quotas", singly(
        shows_quotas, kafka=lambda site, name: set_quotas(site, [name]),
        cli=lambda site, name: site.cli("quota set producer_byte_rate=1MiB --client-id", name),
        console=lambda site, name: site.call("quota/set", "producer_byte_rate=1MiB", options={"client-id": name}))),
    Feature("list-quotas", 100, "quotas", listings(shows_quotas, "quota"), prepare=topped_up(set_quotas)),
    Feature("create-users", 2, "users", singly(
        shows_users, kafka=lambda site, name: create_users(site, [name]),
        cli=lambda site, name: site.cli("user create", name, stdin=PASSWORD.encode()),
        console=lambda site, name: site.call("user/create", user=name, password=PASSWORD))),
    Feature("list-users", 100, "users", listings(shows_users, "user"), prepare=topped_up(create_users)),
)
