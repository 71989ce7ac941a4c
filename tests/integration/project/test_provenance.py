"""A saved result names the commit that it measured, and a release publishes only fair ones."""

import contextlib
import os
import re
import runpy
import sys

import pytest
import release
import release_data
import results
from cluster import ROOT
from publishing import result_summary


def test_a_commit_during_a_run_does_not_change_the_commit_of_its_results(tmp_path, monkeypatch):
    """Otherwise the summary of the benchmarks would seem to come from several runs."""
    monkeypatch.setattr(results, "FOLDER", tmp_path)
    monkeypatch.setattr(results, "write", lambda: None)
    results.save("earlier", "run", 0, [])
    monkeypatch.setattr(results, "git", lambda *_: "another")
    results.save("later", "run", 0, [])
    assert results.load("later")["commit"] == results.load("earlier")["commit"]


def test_a_summary_from_two_runs_or_beside_a_cold_kafka_is_refused():
    good = {"commit": "one", "machine": {"cores": 2}, "notes": ["Kafka was then steady."],
            "samples": {"kafka": [{"mb_per_s": 1}]}}
    assert result_summary.flaws({"write": good, "read": good}) == []
    for change, reason in (({"commit": "two"}, "mixes"), ({"machine": {"cores": 4}}, "mixes"),
                           ({"notes": [f"Kafka {result_summary.FAILED} 1 samples."]}, "failed in read"),
                           ({"notes": [], "samples": {}}, "no sample of Kafka"),
                           ({"notes": [f"Kafka {result_summary.UNSTEADY}."]}, "not steady in read")):
        [flaw] = result_summary.flaws({"write": good, "read": good | change})
        assert reason in flaw
    assert result_summary.flaws({"write": good | {"commit": "one-dirty"}}) == ["write names no exact commit"]


def test_saving_a_result_does_not_rewrite_a_page_that_stays_the_same(tmp_path, monkeypatch):
    """Other parts read the pages meanwhile, and a page is empty for a moment while it is rewritten."""
    same, changed = tmp_path / "same.md", tmp_path / "changed.md"
    for page in (same, changed):
        page.write_text("old")
        os.utime(page, (0, 0))
    monkeypatch.setattr(results, "generated_files", lambda: {same: "old", changed: "new"})
    results.write()
    assert (same.stat().st_mtime, changed.read_text()) == (0, "new")


def test_every_saved_benchmark_is_published_and_the_summary_by_one_command():
    commands = re.findall(r'^    measure ("[^"]*"|\S+)', (ROOT / "tests/bench/publish").read_text(), re.M)
    measured = [{f"bench-{name}" for name in re.findall(r"[\w-]+", command)} for command in commands]
    assert set().union(*measured) == {path.stem for path in results.FOLDER.glob("bench-*.json")}
    assert {row.result for row in result_summary.ROWS} <= measured[0] | {"bench-limited-java"}  # it needs its own disks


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
    assert runpy.run_path(str(ROOT / "tests/sim/run"))["still_failing"](program, scenarios).keys() == set(failing)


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
