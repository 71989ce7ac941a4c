"""tests/sim/run and tests/fuzz/run add up what has passed, and keep failures open. Scripts stand in for the builds."""

import json
import os
import runpy
import subprocess
import sys

import pytest
from cluster import ROOT

# Runs a tool with the current directory as its build directory, its corpus and its directory of results.
DRIVER = """
import os, pathlib, runpy, sys
main = runpy.run_path(sys.argv.pop(1))["main"]
tool, here = main.__globals__, pathlib.Path.cwd()
tool.update(build=lambda _: here / "program", BUILD=here, CORPUS=here / "corpus", ALL_SEEDS=100,
            excuses=lambda: {"guard rare"}, hits_by_name=dict, shrink_failed=lambda *_: None)
vars(tool["results"]).update(FOLDER=here, VERSION=os.environ["VERSION"], write=lambda: None)
main()
"""
# The file `fail` names a seed. Only the seed in `rare` has the event "crash".
SIMULATOR = """#!/bin/sh
cd "$TESTS_BUILD"
[ -z "$SIM_SCENARIO" ] || { echo crash; exit; }
for seed in $(seq "$SIM_SEED" $((SIM_SEED + ${SIM_SEEDS:-1} - 1))); do
    read -r fail < fail; read -r rare < rare
    [ "$seed" != "$fail" ] || { echo "seed $seed did not end well" >&2; status=1; continue; }
    event=other
    [ "$seed" != "$rare" ] || event=crash
    printf '{"seed": %s, "virtual_ms": 1, "acked": 300, "corners": {"guard rare": 0}, ' "$seed"
    printf '"deeds": {"rot bit": 5, "%s": 1}}\\n' "$event"
done
exit "${status:-0}"
"""
# It replays a corpus of 292 inputs, and then runs one new input unless -runs asks for more. The file `bug` names the
# calls that find an input: those that fuzz, or those that merge. That input fails until the file `fixed` exists.
FUZZER = """#!/bin/sh
cd "$TESTS_BUILD"
case "$*" in
    *-runs=-1*) call=fuzz runs=293 ;;
    *-runs=*) call=fuzz runs=$((292 + $(echo "$*" | sed 's/.*-runs=//; s/ .*//'))) ;;
    *-set_cover_merge=*) call=merge ;;
    *) exec test -e fixed ;;
esac
[ $call = merge ] || { touch found/config/new; printf '#292 INITED\\nstat::number_of_executed_units: %s\\n' $runs; }
grep -qs $call bug || exit 0
rm bug
found=$PWD/fuzz-failures/config/$(cat kind 2> /dev/null || echo crash)-1
touch "$found"
echo "Test unit written to $found"
[ $call = merge ]
"""


def run(directory, tool, *words, version="1.0.0"):
    return subprocess.call([sys.executable, "-B", "-c", DRIVER, ROOT / tool, *words], cwd=directory,
                           env={"PATH": os.defpath, "TESTS_BUILD": directory, "VERSION": version})


def write_program(path, text):
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


@pytest.fixture
def simulate(tmp_path):
    """Runs 50 seeds, and returns the exit code and the saved result."""
    write_program(tmp_path / "program", SIMULATOR)

    def simulate(fail=0, rare=1, **options):
        (tmp_path / "fail").write_text(f"{fail}\n")
        (tmp_path / "rare").write_text(f"{rare}\n")
        code = run(tmp_path, "tests/sim/run", "--seeds", "50", "--jobs", "1", **options)
        return code, json.loads((tmp_path / "sim.json").read_text())

    return simulate


def test_seeds_add_up_within_a_version_and_are_never_used_again(simulate):
    simulate()
    assert [one["first_seed"] for one in simulate()[1]["runs"]] == [1, 51]
    assert [one["first_seed"] for one in simulate(version="2.0.0")[1]["runs"]] == [101]


def test_a_corner_without_a_hit_is_not_forgotten(simulate):
    saved = simulate()[1]
    assert saved["corners"] == saved["recent"]["corners"] == {"guard rare": 0}


def test_an_event_that_is_too_rare_in_several_runs_stays_open_until_later_seeds_have_it(simulate):
    outcomes = [simulate(rare=160) for _ in range(4)]
    assert [(code, len(saved["not_reached"])) for code, saved in outcomes] == [(0, 0), (1, 1), (0, 1), (0, 0)]


def test_a_failed_seed_fails_later_runs_and_versions_until_it_passes(simulate):
    outcomes = [simulate(fail=7), simulate(fail=7, version="2.0.0"), simulate(version="2.0.0", rare=101)]
    assert [(code, list(saved["open_failures"])) for code, saved in outcomes] == [(1, ["7"]), (1, ["7"]), (0, [])]


@pytest.fixture
def fuzz(tmp_path):
    write_program(tmp_path / "tests/fuzz_config", FUZZER)
    (tmp_path / "corpus/config").mkdir(parents=True)
    (tmp_path / "corpus/config/named").touch()
    return lambda *words, **options: run(tmp_path, "tests/fuzz/run", "--target", "config", *words, **options)


def test_the_replayed_corpus_does_not_count_as_fuzzing(fuzz, capfd):
    assert fuzz("--quick") == 0
    assert "config: 106 new inputs" in capfd.readouterr().out  # one in its seconds, and then enough by number


def test_new_inputs_add_up_within_a_version(fuzz, tmp_path):
    def total_after_a_run(version):
        (tmp_path / "fixed").touch()
        (tmp_path / "bug").write_text("fuzz")  # which ends the run after one slice
        fuzz("--inputs", "1000", version=version)
        return json.loads((tmp_path / "fuzz.json").read_text())["figures"]["config"]["new_inputs"]

    first = total_after_a_run("1.0.0")
    assert first >= 1000
    assert total_after_a_run("1.0.0") == first + 1
    assert 1000 <= total_after_a_run("2.0.0") < 2000


def test_fuzzing_ends_once_every_target_has_its_inputs_and_its_time(fuzz, tmp_path):
    assert fuzz("--minutes", "600", "--inputs", "1000", "--cpu-seconds", "0.1") == 0
    assert json.loads((tmp_path / "fuzz.json").read_text())["figures"]["config"]["new_inputs"] >= 1000


@pytest.mark.parametrize(("passes_again", "exit_code"), [(True, 0), (False, 1)])
def test_a_timeout_counts_only_if_its_input_fails_again(fuzz, tmp_path, passes_again, exit_code):
    (tmp_path / "bug").write_text("fuzz")
    (tmp_path / "kind").write_text("timeout")
    if passes_again:
        (tmp_path / "fixed").touch()
    assert fuzz("--quick") == exit_code
    assert any(tmp_path.rglob("timeout-1")) != passes_again


@pytest.mark.parametrize(("call", "words"), [("fuzz", ["--quick"]), ("fuzz", []), ("merge", ["--minutes", "0"])])
def test_fuzzing_fails_until_the_input_that_it_found_passes_and_joins_the_corpus(fuzz, tmp_path, call, words):
    (tmp_path / "bug").write_text(call)
    (tmp_path / "found/config").mkdir(parents=True)
    (tmp_path / "found/config/new").touch()
    assert fuzz(*words) == 1
    assert fuzz("--quick") == 1
    (tmp_path / "fixed").touch()
    assert fuzz("--quick") == 0
    assert [path.parent for path in tmp_path.rglob("crash-1")] == [tmp_path / "corpus/config"]


def test_the_quick_run_leaves_out_the_targets_that_start_a_cluster():
    is_small = runpy.run_path(str(ROOT / "tests/fuzz/run"))["is_small"]
    whole = [path.stem.removeprefix("fuzz_") for path in ROOT.glob("tests/fuzz/fuzz_*.c")
             if "tests/sim/cluster/" in path.read_text()]
    assert "cluster" in whole and not list(filter(is_small, whole))
    assert is_small("avro")
