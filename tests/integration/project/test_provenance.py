"""A saved result names the sources that it measured."""

import contextlib
import runpy
import sys

import pytest
import release
import release_data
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


def test_a_commit_during_a_run_does_not_change_the_commit_of_its_results(tmp_path, monkeypatch):
    """Otherwise the summary of the benchmarks would seem to come from several runs."""
    monkeypatch.setattr(results, "FOLDER", tmp_path)
    monkeypatch.setattr(results, "write", lambda: None)
    results.save("earlier", "run", 0, [])
    monkeypatch.setattr(results, "git", lambda *_: "another")
    results.save("later", "run", 0, [])
    assert results.load("later")["commit"] == results.load("earlier")["commit"]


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
    scenarios = {"7": ["9 lose-broker 3"]}
    assert runpy.run_path(str(ROOT / "tests/sim/run"))["still_failing"](program, scenarios) == failing


@pytest.mark.parametrize(("built", "is_accepted"), [("1.2.0", True), ("1.2.0-dev", False), ("1.1.0", False)])
def test_a_fixture_is_recorded_only_from_a_build_of_its_version(tmp_path, monkeypatch, built, is_accepted):
    program = tmp_path / "release/bin/flotilla"
    program.parent.mkdir(parents=True)
    program.write_text(f"#!/bin/sh\necho 'flotilla {built} (commit 1a2b3c4d)'\n")
    program.chmod(0o755)
    monkeypatch.setenv("TESTS_BUILD", str(tmp_path))
    monkeypatch.setattr(sys, "path", sys.path.copy())
    monkeypatch.setattr(sys, "argv", ["record.py", "1.2.0", "data"])
    monkeypatch.setattr(release, "RECORDED", [release.Release("1.2.0", "", feature_level=9)])
    monkeypatch.setattr(release.Release, "fixtures", tmp_path / "fixture")
    monkeypatch.setattr(release_data, "record", lambda *_: None)
    with contextlib.suppress(SystemExit):
        runpy.run_path(str(ROOT / "tests/upgrade/record.py"))["main"]()
    assert (tmp_path / "fixture").exists() == is_accepted
