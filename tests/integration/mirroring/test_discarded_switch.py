"""Follows the page on discarding a switch, and the remedy for a schema that the drill has left behind."""

import re
from pathlib import Path

import pytest
from cluster import ROOT, TestCluster, eventually
from servers.builtin_registry import record, registry_of, with_registry
from servers.mirrors import PATIENCE, SMALL, fill

pytestmark = pytest.mark.full


def commands_of_page() -> list[str]:
    section = (ROOT / "docs/reference/mirroring.md").read_text().split("### Discarding a switch")[1].split("\n#")[0]
    return re.findall(r"`flotilla ([^`]+)`", section)


@pytest.mark.parametrize("skips_a_step", [False, True])
def test_after_a_discarded_drill_the_standby_copies_the_next_schema(tmp_path: Path, skips_a_step: bool) -> None:
    east, west = (with_registry(TestCluster(tmp_path / name, 1, 1, SMALL)) for name in ("east", "west"))
    with east, west:
        registry = ("--source-registry", registry_of(east).url)
        original = ("east", east.bootstrap, "--standby", "--wait", *registry, *PATIENCE)
        fill(east, "orders")
        registry_of(east).register("orders-value", record("Order"))
        west.flotilla("mirror", "create", *original)
        west.flotilla("mirror", "failover", "east")
        registry_of(west).register("orders-value", record("Order", "drill"))

        names = {"MIRROR": "east", "SUBJECT": "orders-value", "VERSION": "2"}
        arguments = {"topic delete": ("orders", "--wait"), "mirror create": original, "mirror verify": ("east",),
                     "schema delete SUBJECT VERSION --permanent": ("--yes",)}
        for command in commands_of_page():
            if not (skips_a_step and "--permanent" in command):
                west.flotilla(*(names.get(word, word) for word in command.split()), *arguments.get(command, ()))
        registry_of(east).register("orders-value", record("Order", "release"))

        if skips_a_step:
            eventually("the status has the remedy",
                       lambda: "--no-source-registry" in west.run("mirror", "status", "east").stdout, 120, pause=1)
            west.flotilla("mirror", "update", "east", "--no-source-registry")
            west.flotilla("schema", "delete", "orders-value", 2, "--permanent", "--yes")
            west.flotilla("mirror", "update", "east", *registry)
        path = "/subjects/orders-value/versions/2"
        eventually("the schema is copied",
                   lambda: "release" in west.run("schema", "show", "orders-value", 2).stdout, 120, pause=1)
        assert registry_of(west).get(path) == registry_of(east).get(path)
        eventually("the check passes", lambda: west.flotilla("mirror", "status", "east", "--check"), 120, pause=1)
