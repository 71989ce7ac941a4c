"""tests/release goes on where it stopped, and keeps only the results that it wrote."""

import dataclasses
import fcntl
import json
import os
import runpy
import shutil
import signal
import subprocess
import sys
import types

import pytest
import results
import resumable
from cluster import ROOT, eventually
from publishing import provenance, result_summary
from resumable import BusyError, Part, Run, Sources


def shell(name, script, minutes=1, **more):
    return Part(name, minutes, [["sh", "-c", script]], **more)


def opened(parts, directory, version="1.0.0"):
    (directory / "results").mkdir(exist_ok=True)
    sources = Sources(version, provenance.digest(directory))
    return Run(parts, directory, directory / "logs", directory / "results", sources)


def test_a_later_call_runs_only_the_parts_that_have_not_passed(tmp_path):
    parts = [shell("good", "true"), shell("bad", "echo the reason; test -e fixed"), shell("untouched", "true")]
    first = opened(parts, tmp_path)
    assert [first.run(part, "one") for part in parts[:2]] == [True, False]
    assert "\nthe reason\n" in first.log_of(parts[1]).read_text()

    (tmp_path / "fixed").touch()
    second = opened(parts, tmp_path)
    assert second.remaining() == parts[1:]
    assert all(second.run(part, "two") for part in second.remaining())
    assert [outcome.commit for outcome in second.outcomes.values()] == ["one", "two", "two"]

    assert opened(parts, tmp_path, "1.1.0").remaining() == parts

    second.forget(["good"])
    assert opened(parts, tmp_path).remaining() == parts[:1]


def test_two_runs_at_once_keep_each_others_outcomes_outside_the_results(tmp_path):
    parts = [shell("one", "true"), shell("other", "true")]
    first, second = opened(parts, tmp_path), opened(parts, tmp_path)
    assert first.run(parts[0], "commit") and second.run(parts[1], "commit")
    assert opened(parts, tmp_path).remaining() == []
    assert not any((tmp_path / "results").iterdir())


def test_after_a_fix_every_older_part_is_listed_and_the_full_tier_runs_again(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(sys, "path", sys.path.copy())
    release = runpy.run_path(str(ROOT / "tests/release"))
    assert {"full-pytest", "seeds-10000"} <= {part.name for part in release["PARTS"] if part.needs_final_sources}
    parts = [shell("full", "true", needs_final_sources=True), shell("soak", "true"), shell("untouched", "true")]
    assert all(opened(parts, tmp_path).run(part, "one") for part in parts[:2])

    (tmp_path / "CMakeLists.txt").write_text("a fix")
    run = opened(parts, tmp_path)
    assert run.remaining() == [parts[0], parts[2]]
    release["show"](run)
    assert f"other sources than the present {run.sources.digest}: full, soak." in capsys.readouterr().out

    assert run.run(parts[0], "two")
    monkeypatch.setattr(results, "FOLDER", tmp_path / "results")
    monkeypatch.setattr(results, "write", lambda: None)
    release["publish"](run)
    page = provenance.report({"release": results.load("release")}, run.sources.digest)
    assert page.endswith("have not passed on the present sources: `soak`, `untouched`.")

    assert not run.run(shell("soak", "false"), "two")
    release["publish"](run)
    assert provenance.report({"release": results.load("release")}, run.sources.digest) == page


def test_the_release_runs_each_part_of_the_full_tier_once(monkeypatch):
    monkeypatch.setattr(sys, "path", sys.path.copy())
    parts = runpy.run_path(str(ROOT / "tests/release"))["PARTS"]
    commands = [command for part in parts if part.needs_final_sources for command in part.commands]
    named = [name for command in commands if command[:3] == ["tests/run", "--full", "--only"] for name in command[3:]]
    listing = subprocess.run([ROOT / "tests/run", "--list"], capture_output=True, text=True, check=True).stdout
    assert sorted([*named, "65-kubernetes"]) == sorted(line.split()[0] for line in listing.splitlines())


def test_a_call_stops_when_the_sources_change(tmp_path, monkeypatch):
    monkeypatch.setattr(results, "commit", lambda: "one")
    monkeypatch.setattr(sys, "path", sys.path.copy())
    parts = [shell("edits", "touch Dockerfile"), shell("later", "true")]
    run = opened(parts, tmp_path)
    with pytest.raises(SystemExit, match="have changed"):
        runpy.run_path(str(ROOT / "tests/release"))["run_parts"](run, parts, minutes=10)
    assert "later" not in run.outcomes


def test_a_part_that_ran_on_a_change_does_not_count_for_the_sources_without_it(tmp_path):
    part = shell("full", "touch Dockerfile", needs_final_sources=True)
    opened([part], tmp_path).run(part, "one")
    (tmp_path / "Dockerfile").unlink()
    assert opened([part], tmp_path).remaining() == [part]


def test_the_result_of_a_part_that_had_nothing_left_to_do_is_kept_after_a_fix(tmp_path):
    part = shell("fuzz", "true")
    run = opened([part], tmp_path)
    (tmp_path / "results/fuzz.json").write_text(f'{{"digest": "{run.sources.digest}"}}')
    assert run.run(part, "one")
    (tmp_path / "CMakeLists.txt").write_text("a fix")
    assert opened([part], tmp_path).orphaned_results() == []


@pytest.fixture
def published(tmp_path, monkeypatch):
    """Publishes the outcomes of a run, and returns the outcome of each row in the table."""
    monkeypatch.setattr(sys, "path", sys.path.copy())
    monkeypatch.setattr(results, "FOLDER", tmp_path / "results")
    monkeypatch.setattr(results, "write", lambda: None)
    publish = runpy.run_path(str(ROOT / "tests/release"))["publish"]

    def rows(run):
        publish(run)
        return {row[0]: row[1] for row in results.load("release")["table"][1:]}

    return rows


def test_a_pass_after_a_failure_on_the_same_sources_keeps_its_log_and_is_published_as_such(tmp_path, published):
    failing, passing = shell("flaky", "echo lost a record; false"), shell("flaky", "true")
    run = opened([passing], tmp_path)
    assert not run.run(failing, "one")
    run.forget(["flaky"])
    assert run.run(passing, "two")
    assert published(run) == {"flaky": "passed after 1 failed"}
    assert "\nlost a record\n" in run.log_of(passing).read_text()

    (tmp_path / "CMakeLists.txt").write_text("a fix")
    run = opened([passing], tmp_path)
    assert run.run(passing, "three")
    assert published(run) == {"flaky": "passed"}
    assert "lost" not in run.log_of(passing).read_text()


def test_the_minutes_of_a_part_add_up_until_it_passes(tmp_path, monkeypatch):
    clock = types.SimpleNamespace(now=0, monotonic=lambda: clock.now)
    endings = iter([KeyboardInterrupt, False, True, True])

    def execute_for_a_minute(*_):
        clock.now += 60
        if (ending := next(endings)) is KeyboardInterrupt:
            raise ending
        return ending

    monkeypatch.setattr(resumable, "time", clock)
    monkeypatch.setattr(Run, "_execute", execute_for_a_minute)
    part = shell("seeds", "true")
    run = opened([part], tmp_path)
    with pytest.raises(KeyboardInterrupt):
        run.run(part, "one")
    assert run.outcomes == {}
    assert not run.run(part, "one") and run.run(part, "one")
    assert (run.outcomes["seeds"].minutes, run.outcomes["seeds"].failures) == (3, 1)

    run.forget(["seeds"])
    assert run.run(part, "one")
    assert run.outcomes["seeds"].minutes == 1


def test_another_build_directory_replaces_only_the_published_rows_of_its_parts(tmp_path, published):
    parts = [shell(name, "true") for name in ("kept", "broken", "redone")]
    first = opened(parts, tmp_path)
    assert all(first.run(part, "one") for part in parts)
    published(first)

    second = Run(parts, tmp_path, tmp_path / "other", first.results, first.sources)
    assert not second.run(shell("broken", "false"), "two") and second.run(parts[2], "two")
    second.forget(["redone"])
    assert published(second) == {"kept": "passed", "broken": "failed"}
    assert provenance.report({"release": results.load("release")}, first.sources.digest).endswith(
        "sources: `broken`, `redone`.")
    assert second.remaining() == parts

    next_release = Run(parts, tmp_path, tmp_path / "next", first.results, Sources("1.1.0", first.sources.digest))
    assert published(next_release) == {}


def test_a_part_stops_at_its_first_failing_command(tmp_path):
    part = Part("two", 1, [["false"], ["touch", "reached"]])
    assert not opened([part], tmp_path).run(part, "one")
    assert not (tmp_path / "reached").exists()


def test_a_part_that_hangs_is_stopped_and_fails(tmp_path):
    part = Part("hangs", 0.001, [["sleep", "600"]])
    run = opened([part], tmp_path)
    assert not run.run(part, "one")
    assert "was stopped" in run.log_of(part).read_text()


def test_results_of_earlier_runs_are_neither_added_to_nor_kept(tmp_path):
    part = shell("seeds", "echo new >> results/sums.json", writes=["sums"], adds_to=["sums"])
    run = opened([part], tmp_path)
    for name in ("sums", "old"):
        (tmp_path / f"results/{name}.json").write_text("{}")
    assert run.run(part, "one")
    assert (tmp_path / "results/sums.json").read_text() == "new\n"
    assert run.orphaned_results() == [tmp_path / "results/old.json"]


def test_a_part_that_does_not_pass_leaves_the_published_results(tmp_path):
    part = shell("seeds", "echo partial > results/sums.json; false", adds_to=["sums"])
    run = opened([part], tmp_path)
    (tmp_path / "results/sums.json").write_text("old\n")
    assert not run.run(part, "one")
    assert (tmp_path / "results/sums.json").read_text() == "old\n"


def test_a_part_that_still_runs_is_not_started_again(tmp_path):
    part = shell("once", "echo started | tee -a starts")
    run = opened([part], tmp_path)
    assert run.run(part, "one")
    with run.log_of(part).open() as log, pytest.raises(BusyError, match="still running"):
        fcntl.flock(log, fcntl.LOCK_EX)
        run.run(part, "two")
    assert (tmp_path / "starts").read_text() == "started\n"
    assert "started" in run.log_of(part).read_text()


def run_pytest(directory, source, **variables):
    shutil.copy(ROOT / "tests/conftest.py", directory)
    (directory / "test_one.py").write_text(f"import pytest\n{source}\n")
    (directory / "test_other.py").write_text("def test_other(): pass\n")
    return subprocess.run([sys.executable, "-B", "-m", "pytest", "-rfs", "--basetemp", directory / "work"],
                          cwd=directory, capture_output=True, text=True,
                          env={"PYTHONPATH": str(ROOT / "tests/lib"), **variables}, check=False)


@pytest.mark.parametrize("source", ["def test_one(): pytest.skip('it needs a disk')",
                                    "pytest.importorskip('missing', reason='it needs a disk')"])
@pytest.mark.parametrize(("variables", "passes"), [({}, True), ({"TESTS_MAY_SKIP": ""}, False)])
def test_a_skipped_test_or_file_fails_only_a_release(tmp_path, source, variables, passes):
    done = run_pytest(tmp_path, source, **variables)
    assert (done.returncode == 0) == passes and "it needs a disk" in done.stdout


FAILING_IN_EACH_PHASE = """
@pytest.fixture(params=["never", "setup", "call", "teardown"])
def failing(request, tmp_path):
    (tmp_path / "cluster").mkdir()
    (tmp_path / "cluster" / request.param).touch()
    assert request.param != "setup"
    yield request.param
    assert request.param != "teardown"

def test_one(failing):
    assert failing != "call"
"""


def test_only_a_test_that_passed_loses_its_directories(tmp_path):
    run_pytest(tmp_path, FAILING_IN_EACH_PHASE)
    assert {path.name for path in tmp_path.glob("work/*/cluster/*")} == {"setup", "call", "teardown"}


SHARED_BY_A_FILE = """
@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    cluster = tmp_path_factory.mktemp("shared") / "cluster"
    cluster.mkdir()
    yield cluster
    assert {stops_cleanly}

@pytest.mark.parametrize("turn", [1, 2])
def test_one(shared, turn):
    assert shared.exists()
"""


@pytest.mark.parametrize("stops_cleanly", [True, False])
def test_the_directories_of_a_file_stay_only_after_a_failure(tmp_path, stops_cleanly):
    done = run_pytest(tmp_path, SHARED_BY_A_FILE.format(stops_cleanly=stops_cleanly))
    assert "3 passed" in done.stdout
    assert (tmp_path / "work/shared0/cluster").exists() != stops_cleanly


def test_only_the_parts_that_fit_into_the_time_start(tmp_path, monkeypatch):
    monkeypatch.setattr(results, "commit", lambda: "one")
    monkeypatch.setattr(sys, "path", sys.path.copy())
    parts = [shell("long", "true", minutes=20), shell("short", "true", minutes=1)]
    run = opened(parts, tmp_path)
    runpy.run_path(str(ROOT / "tests/release"))["run_parts"](run, parts, minutes=10)
    assert run.remaining() == parts[:1]


ONE_SLOW_PART = """
import pathlib, runpy, sys
main = runpy.run_path(sys.argv.pop(1))["main"]
release = main.__globals__
release["ROOT"] = release["LOGS"] = release["results"].FOLDER = pathlib.Path.cwd()
release["results"].commit = release["release_number"] = lambda: "one"
release["results"].write = lambda: None
release["PARTS"] = [release["alone"]("slow", 5, "sh slow")]
main()
"""


@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGTERM])
def test_a_hangup_or_a_kill_lets_the_running_part_clean_up(tmp_path, number):
    (tmp_path / "slow").write_text("""trap 'touch cleaned; exit' INT
        touch started
        for _ in $(seq 300); do sleep 1; done""")
    in_the_background = ["env", "--default-signal", "--ignore-signal=INT"]
    command = [*in_the_background, sys.executable, "-B", "-c", ONE_SLOW_PART, ROOT / "tests/release"]
    with subprocess.Popen(command, cwd=tmp_path, env={"PATH": os.defpath}) as release:
        eventually("the part", (tmp_path / "started").exists, seconds=120)
        release.send_signal(number)
        assert release.wait(120) == 128 + number
    assert (tmp_path / "cleaned").exists()
    assert not json.loads((tmp_path / "slow.outcome").read_text())["has_passed"]


@pytest.mark.parametrize("name", ["PYTEST_ADDOPTS", "TESTS_CYCLES", "ASAN_OPTIONS"])
def test_a_release_refuses_a_variable_that_weakens_tests(tmp_path, name):
    done = subprocess.run([sys.executable, "-B", "-c", ONE_SLOW_PART, ROOT / "tests/release"], cwd=tmp_path,
                          env={name: "0"}, capture_output=True, text=True, check=False)
    assert done.returncode == 2 and f"unset {name}" in done.stderr


def test_the_fresh_seeds_of_a_release_change_only_with_the_product(tmp_path):
    (tmp_path / "slow").write_text('echo "$TESTS_SEED" >> seeds; false')
    for dockerfile in ("one", "one", "two"):
        (tmp_path / "Dockerfile").write_text(dockerfile)
        subprocess.run([sys.executable, "-B", "-c", ONE_SLOW_PART, ROOT / "tests/release"], cwd=tmp_path,
                       env={"PATH": os.defpath}, check=True)
    first, repeated, changed = map(int, (tmp_path / "seeds").read_text().splitlines())
    assert first == repeated != changed


def test_the_parts_of_the_clients_build_the_programs_first(monkeypatch):
    """Most of those scripts take the programs as they are."""
    monkeypatch.setattr(sys, "path", sys.path.copy())
    parts = runpy.run_path(str(ROOT / "tests/release"))["PARTS"]
    clients = [part for part in parts if any(command[0].startswith("tests/clients/") for command in part.commands)]
    assert clients and all("build_preset release programs" in part.commands[0][-1] for part in clients)


def test_the_list_forgets_no_outcome(tmp_path):
    (tmp_path / "slow.outcome").touch()
    command = [sys.executable, "-B", "-c", ONE_SLOW_PART, ROOT / "tests/release", "--list", "--redo", "slow"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "cannot be combined" in done.stderr
    assert (tmp_path / "slow.outcome").exists()


def test_the_list_has_the_faults_and_the_benchmarks():
    listed = subprocess.run([ROOT / "tests/release", "--list"], text=True, capture_output=True, check=True).stdout
    names = {row.split()[0] for row in listed.splitlines()}
    assert {"full-arm64", "faults-features", "bench-summary", "bench-features"} <= names


def test_every_saved_benchmark_is_measured_again(monkeypatch):
    """A finished run deletes the results that no part wrote."""
    monkeypatch.setattr(sys, "path", sys.path.copy())
    measured = set()
    for part in runpy.run_path(str(ROOT / "tests/release"))["PARTS"]:
        for command in (words for words in part.commands if words[0] == "tests/bench/run" and "--only" in words):
            measured |= {f"bench-{name}" for name in command[command.index("--only") + 1].split(",")}
    assert measured == {path.stem for path in results.FOLDER.glob("bench-*.json")}


def test_the_parts_name_every_saved_result(monkeypatch):
    monkeypatch.setattr(sys, "path", sys.path.copy())
    named = {name for part in runpy.run_path(str(ROOT / "tests/release"))["PARTS"] for name in part.writes}
    assert named == {path.stem for path in results.FOLDER.glob("*.json")} - {"release"} | {"comparison", "endurance"}


def test_one_command_measures_the_whole_summary(monkeypatch):
    monkeypatch.setattr(sys, "path", sys.path.copy())
    parts = {part.name: part for part in runpy.run_path(str(ROOT / "tests/release"))["PARTS"]}
    [command] = parts["bench-summary"].commands
    assert {row.result for row in result_summary.ROWS} <= {f"bench-{name}" for name in command[-1].split(",")}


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


@pytest.fixture
def release(tmp_path, monkeypatch):
    """The names in tests/release. Each part only appends its name to the file `ran`."""
    monkeypatch.setattr(sys, "path", sys.path.copy())
    monkeypatch.setattr(os, "environ", {"PATH": os.defpath})
    names = runpy.run_path(str(ROOT / "tests/release"))["main"].__globals__
    parts = [dataclasses.replace(part, commands=[["sh", "-c", f"echo {part.name} >> ran"]]) for part in names["PARTS"]]
    run = opened(parts, tmp_path)
    run.logs.mkdir()
    (tmp_path / "ran").touch()
    names.update(ROOT=tmp_path, LOGS=run.logs, PARTS=parts, release_number=lambda: run.sources.version,
                 handle_signals=lambda: None)
    for name, value in {"FOLDER": run.results, "DIGEST": run.sources.digest, "commit": lambda: "one",
                        "write": lambda: None, "check_release": lambda: None}.items():
        monkeypatch.setattr(results, name, value)

    def call(*words):
        monkeypatch.setattr(sys, "argv", ["tests/release", *words])
        return names["main"]()

    return types.SimpleNamespace(call=call, run=run, parts={part.name: part for part in parts},
                                 run_parts=names["run_parts"], ran=lambda: (tmp_path / "ran").read_text().split())


@pytest.mark.parametrize(("running", "wanted", "started"), [
    ("faults-storm", ["faults-features", "churn"], ["churn"]),
    ("seeds-2000", ["seeds-4000", "crashes"], ["crashes"]),
    ("kubernetes", ["kubernetes", "churn"], ["churn"]),
    ("fuzz", ["bench-summary"], []),
    ("bench-summary", ["fuzz"], []),
])
def test_a_call_leaves_out_the_parts_that_conflict_with_a_running_one(release, capsys, running, wanted, started):
    with release.run.log_of(release.parts[running]).open("a") as log:
        fcntl.flock(log, fcntl.LOCK_EX)
        assert release.call("--only", *wanted) == 1
    assert release.ran() == started
    assert f"{running} is still running" in capsys.readouterr().out
    assert release.call("--only", *wanted) == 0


def test_a_part_that_another_call_has_passed_meanwhile_is_not_repeated(release):
    planned = [release.parts["churn"]]
    assert release.call("--only", "churn") == 0
    release.run_parts(release.run, planned, minutes=10)
    assert release.ran() == ["churn"]


@pytest.mark.parametrize("redo", ["stale", "all"])
def test_redo_keeps_the_outcomes_of_the_parts_that_only_leaves_out(release, tmp_path, redo):
    assert release.call("--only", "kubernetes", "churn") == 0
    (tmp_path / "CMakeLists.txt").write_text("a fix")
    assert release.call("--redo", redo, "--only", "churn") == 0
    assert release.ran() == ["kubernetes", "churn", "churn"]
    assert release.run.outcomes.keys() == {"kubernetes", "churn"}


def test_redo_refuses_a_part_that_only_leaves_out(release):
    assert release.call("--only", "kubernetes") == 0
    with pytest.raises(SystemExit):
        release.call("--redo", "kubernetes", "--only", "churn")
    assert release.run.outcomes.keys() == {"kubernetes"}


@pytest.fixture
def finished(release):
    """Every part has passed, and every result is of the present sources."""
    assert all(release.run.run(part, "one") for part in release.parts.values())
    for name in {name for part in release.parts.values() for name in part.writes}:
        (release.run.results / f"{name}.json").write_text(json.dumps({"digest": release.run.sources.digest}))
    assert release.call() == 0
    return release


@pytest.mark.parametrize("damage", ["deleted", "older", "older row"])
def test_a_release_fails_if_the_result_of_a_passed_part_was_lost(finished, damage):
    """A checkout by git reverts the results, but not the outcomes in the build directory."""
    path, present = finished.run.results / "faults.json", {"digest": finished.run.sources.digest}
    older = {"digest": "older"}
    path.write_text(json.dumps(older if damage == "older" else present | {"kinds": {"kill": older, "pause": present}}))
    if damage == "deleted":
        path.unlink()
    with pytest.raises(SystemExit, match="faults.json .* --redo faults-processes faults-machines"):
        finished.call()
    assert path.exists() == (damage != "deleted")


def test_only_a_release_that_passes_deletes_older_results(finished, monkeypatch):
    orphan = finished.run.results / "bench-tiny.json"
    orphan.write_text('{"digest": "older"}')
    with monkeypatch.context() as patch, pytest.raises(SystemExit, match="not steady"):
        patch.setattr(results, "check_release", lambda: sys.exit("not steady"))
        finished.call()
    assert orphan.exists()
    assert finished.call() == 0 and not orphan.exists()


def test_a_finished_release_accepts_a_stale_part_and_keeps_its_results(finished, tmp_path):
    before = set(finished.run.results.iterdir())
    (tmp_path / "CMakeLists.txt").write_text("a fix")
    run = opened(finished.run.parts, tmp_path)
    assert all(run.run(part, "two") for part in run.remaining())
    (run.results / "sim.json").write_text(json.dumps({"digest": run.sources.digest}))
    assert finished.call() == 0
    assert set(run.results.iterdir()) == before


def test_saving_a_result_does_not_rewrite_a_page_that_stays_the_same(tmp_path, monkeypatch):
    """Other parts read the pages meanwhile, and a page is empty for a moment while it is rewritten."""
    same, changed = tmp_path / "same.md", tmp_path / "changed.md"
    for page in (same, changed):
        page.write_text("old")
        os.utime(page, (0, 0))
    monkeypatch.setattr(results, "generated_files", lambda: {same: "old", changed: "new"})
    results.write()
    assert (same.stat().st_mtime, changed.read_text()) == (0, "new")
