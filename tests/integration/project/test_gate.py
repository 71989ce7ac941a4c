"""tests/release goes on where it stopped, and repeats only what a fix affects. Shell commands stand in for checks."""

import json
import os
import runpy
import shutil
import signal
import subprocess
import sys

import pytest
import results
from cluster import ROOT, eventually

DRIVER = """
import runpy, sys
tool = runpy.run_path("tests/release")["main"].__globals__
tool["results"].write = lambda: None
tool["all_checks"] = lambda: [tool["Check"](one, "cpu", one, f"echo {one} >> build/ran && sh {one}") for one in "ab"]
sys.exit(tool["main"]())
"""


class Project:
    """Has the checks `a` and `b`, each of which runs and watches the file of its name."""

    def __init__(self, root):
        self.root = root
        shutil.copytree(ROOT / "tests/lib/publishing", root / "tests/lib/publishing")
        for name in ("tests/release", "tests/lib/gate-check", "tests/lib/results.py"):
            shutil.copy(ROOT / name, root / name)
        subprocess.run(["git", "init", "-q"], cwd=root, check=True)
        self.commit({"a": "true", "b": "true", ".gitignore": "build", "build/ran": "",
                     "common/base/version.h": 'FLOTILLA_VERSION "1.0.0"', "tests/lib/kinds.py": "KINDS = MUTANTS = {}",
                     "tests/lib/build": "build_preset() { :; }", "tests/search": "#!/bin/sh",
                     "tests/run": '#!/bin/sh\necho "$*" > build/changed'})

    def commit(self, files):
        for name, text in files.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
            (self.root / name).chmod(0o755)
        subprocess.run("git add . && git -c user.name=test -c user.email=test@localhost commit -qm change", shell=True,
                       cwd=self.root, check=True)

    def start(self, **variables):
        (self.root / "build/ran").write_text("")
        return subprocess.Popen([sys.executable, "-B", "-c", DRIVER], cwd=self.root, process_group=0,
                                env={"PATH": os.environ["PATH"], **variables})

    def run(self, **variables):
        """Whether the gate has passed, and the checks that ran."""
        return self.start(**variables).wait(120) == 0, "".join(sorted((self.root / "build/ran").read_text().split()))


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_after_a_fix_only_the_affected_check_and_the_changes_are_checked(project):
    first = subprocess.check_output(["git", "rev-parse", "--short=12", "HEAD"], cwd=project.root, text=True)
    assert project.run() == (True, "ab")
    project.commit({"b": "true # fixed"})
    shutil.rmtree(project.root / "build/gate")  # as in another checkout
    assert project.run() == (True, "b")
    assert (project.root / "build/changed").read_text() == f"--changed {first}"
    project.commit({"common/base/version.h": 'FLOTILLA_VERSION "1.1.0-dev"'})
    assert project.run() == (True, "ab")
    assert len(list(project.root.glob("tests/results/gate/*"))) == 2


def test_a_failed_check_stops_no_other_and_is_published_as_repeated(project):
    project.commit({"a": "test -e build/lucky"})
    assert project.run() == (False, "ab")
    (project.root / "build/lucky").touch()
    assert project.run() == (True, "a")
    table = json.loads((project.root / "tests/results/release.json").read_text())["table"]
    assert [row[:2] for row in table[1:]] == [["a", "passed after 1 failed"], ["b", "passed"]]


@pytest.mark.parametrize("files", [{"tests/search": "#!/bin/sh\nexit 1"}, {"tests/run": "#!/bin/sh\nexit 1"},
                                   {"b": "echo edited >> a"}])
def test_the_search_the_changes_and_an_edit_during_a_check_each_block_the_gate(project, files):
    project.commit(files)
    assert not project.run()[0]
    assert not (project.root / "tests/results/release.json").exists()


def test_the_gate_refuses_a_filter_and_uncommitted_sources(project):
    assert project.run(SIM_SEEDS_MAX="1") == (False, "")
    (project.root / "a").write_text("edited")
    assert project.run() == (False, "")


def test_an_interrupted_check_cleans_up_and_runs_again(project):
    project.commit({"a": "test -e build/cleaned && exit; trap 'touch build/cleaned; exit 1' INT; touch build/begun; "
                         "while sleep 0.1; do :; done"})
    gate = project.start()
    eventually("the check has begun", (project.root / "build/begun").exists, seconds=120)
    os.killpg(gate.pid, signal.SIGINT)
    assert gate.wait(120) != 0
    eventually("the check has cleaned up", (project.root / "build/cleaned").exists, seconds=120)
    passed, ran = project.run()
    assert passed and "a" in ran


def test_the_gate_has_every_part_and_every_watched_path_exists(monkeypatch):
    monkeypatch.setattr(sys, "path", sys.path.copy())
    gate = runpy.run_path(str(ROOT / "tests/release"))
    checks = gate["all_checks"]()
    parts = {path.name for path in (*ROOT.glob("tests/lint/[0-9]*"), *ROOT.glob("tests/parts/*"))}
    assert parts - {check.command.split()[-1] for check in checks} == {"21-mutants", "23-fresh-seeds"}
    assert {f"full-{name}" for name in gate["WATCHED_BY_PARTS"]} <= {check.name for check in checks}
    assert [path for check in checks for path in check.watched.split() if not any(ROOT.glob(path))] == []


@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="These sources are not a checkout of git.")
def test_checks_that_watch_different_files_of_one_directory_have_different_stamps(monkeypatch):
    monkeypatch.setattr(sys, "path", sys.path.copy())
    check = runpy.run_path(str(ROOT / "tests/release"))["Check"]
    assert check("a", "cpu", "tests/lint/07-docs", "").stamp != check("a", "cpu", "tests/lint/07-manual", "").stamp


@pytest.mark.parametrize(("name", "change", "reason"), [
    ("sim", {}, ""), ("sim", {"open_failures": {"7": []}}, "Seed 7"), ("sim", {"not_reached": ["crash"]}, "too mild"),
    ("sim", {"version": "0.0.1"}, "0 of 10,000"), ("fuzz", {"figures": {}}, "lack 1,000 new inputs"),
    ("endurance", {"failures": ["it leaks"]}, "endurance has failed")])
def test_the_search_is_content_only_with_its_totals_and_without_a_failure(tmp_path, monkeypatch, name, change, reason):
    monkeypatch.setattr(results, "FOLDER", tmp_path)
    monkeypatch.setattr(results, "write", lambda: None)
    fuzzed = {path.stem[5:]: {"new_inputs": 1000, "cpu_s": 120} for path in ROOT.glob("tests/fuzz/fuzz_*.c")}
    for one, saved in {"sim": {"runs": [{"seeds": 5000, "failed": {}}] * 2}, "fuzz": {"figures": fuzzed},
                       "endurance": {"failures": []}}.items():
        results.save(one, "run", 0, [], **saved | (change if one == name else {}))
    found = list(runpy.run_path(str(ROOT / "tests/search"))["shortfalls"]())
    assert len(found) == bool(reason) and reason in "".join(found)
