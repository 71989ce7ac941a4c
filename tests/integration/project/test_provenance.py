"""A saved result names the sources that it measured."""

import runpy
import sys

import pytest
import results
from cluster import ROOT
from publishing import provenance


@pytest.mark.parametrize(("name", "content", "differs"), [
    ("common/raft/guard.c", "new", True),
    ("controller/console/web/app.js", "new", True),
    ("configs/helm/flotilla/values.yaml", "new", True),
    ("docker-compose.secure.yml", "new", True),
    ("common/base/version.h", '"1.3.0-dev"', True),
    ("common/base/version.h", '"1.2.0"', False),
    ("common/README.md", "new", False),
    ("proto/__pycache__/gen.pyc", "new", False),
    ("tests/results/sim.json", "new", False),
])
def test_the_digest_covers_what_ships(tmp_path, name, content, differs):
    def write(name, content):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(content)
        return provenance.digest(tmp_path)

    assert (write("common/base/version.h", '"1.2.0-dev"') != write(name, content)) == differs


def test_one_older_or_unnamed_row_makes_a_result_stale():
    new = {"digest": "new"}
    found = {"soak": new, "churn": {}, "faults": new | {"kinds": {"kill": new, "pause": {"digest": "old"}}}}
    assert provenance.report(found, "new").endswith("on the present sources: `churn`, `faults`.")
    assert "All saved results" in provenance.report({"soak": new}, "new")


def test_seeds_count_only_on_the_same_sources_and_if_they_passed(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "path", [str(ROOT / "tests/sim"), *sys.path])
    monkeypatch.setattr(results, "FOLDER", tmp_path)
    monkeypatch.setattr(results, "write", lambda: None)
    sim = runpy.run_path(str(ROOT / "tests/sim/run"))
    runs = [{"seeds": 100, "failed": {}}, {"seeds": 20, "failed": {"7": "lost"}}, {"seeds": 3, "failed": {}}]
    results.save("sim", "run", 0, [], runs=runs, next_seed=124)
    assert sim["seeds_passed"](sim["earlier_runs"]()["runs"]) == 122
    assert results.digest_with_rows_of("sim") == provenance.digest(ROOT)

    monkeypatch.setattr(results, "DIGEST", "after a fix")
    earlier = sim["earlier_runs"]()
    assert (earlier["runs"], earlier["next_seed"]) == ([], 124)
    assert results.digest_with_rows_of("sim") == provenance.MIXED


@pytest.mark.parametrize(("check", "failing"), [
    ("true", []),
    ('[ "$SIM_SEED" != 7 ]', ["7"]),
    ('! grep -qs lose-broker "$SIM_SCENARIO"', ["7"]),
])
def test_a_failed_seed_must_pass_as_a_seed_and_as_its_saved_scenario(tmp_path, monkeypatch, check, failing):
    monkeypatch.setattr(sys, "path", [str(ROOT / "tests/sim"), *sys.path])
    program = tmp_path / "simulator"
    program.write_text(f"#!/bin/sh\n{check}\n")
    program.chmod(0o755)
    runs = [{"seeds": 5, "failed": {}}, {"seeds": 5, "failed": {"7": "lost"}, "scenarios": {"7": ["9 lose-broker 3"]}}]
    assert runpy.run_path(str(ROOT / "tests/sim/run"))["still_failing"](program, runs) == failing
