"""tests/sim/run and tests/fuzz/run count only what has passed, however a run ends. Scripts stand in for the builds."""

import json
import os
import signal
import subprocess
import sys

import pytest
from cluster import ROOT, eventually

# Runs a tool with the current directory as its build directory, its corpus and its directory of results.
DRIVER = """
import os, pathlib, runpy, signal, sys
signal.signal(signal.SIGINT, signal.default_int_handler)
main = runpy.run_path(sys.argv.pop(1))["main"]
tool, here = main.__globals__, pathlib.Path.cwd()
tool.update(build=lambda _: here / "program", BUILD=here, CORPUS=here / "corpus", ALL_SEEDS=100, excuses=set,
            hits_by_name=dict, shrink_failed=lambda *_: None)
vars(tool["results"]).update(FOLDER=here, DIGEST=os.environ["DIGEST"], write=lambda: None)
main()
"""
# The file `hang` or `fail` names a seed. Only the seed in `rare` has the event "crash".
SIMULATOR = """#!/bin/sh
cd "$TESTS_BUILD"
[ -z "$SIM_SCENARIO" ] || { echo crash; exit; }
for seed in $(seq "$SIM_SEED" $((SIM_SEED + ${SIM_SEEDS:-1} - 1))); do
    read -r hang < hang; read -r fail < fail; read -r rare < rare
    [ "$seed" != "$hang" ] || { touch hangs; exec sleep 600; }
    [ "$seed" != "$fail" ] || { echo "seed $seed did not end well" >&2; status=1; continue; }
    event=other
    [ "$seed" != "$rare" ] || event=crash
    echo "$seed" >> ran
    printf '{"seed": %s, "virtual_ms": 1, "acked": 300, "corners": {}, "deeds": {"rot bit": 5, "%s": 1}}\\n' \\
        "$seed" "$event"
done
exit "${status:-0}"
"""
# The file `bug` names the calls that find an input: those that fuzz, or those that merge. That input fails until the
# file `fixed` exists.
FUZZER = """#!/bin/sh
cd "$TESTS_BUILD"
case "$*" in
    *-max_total_time=*) call=fuzz; touch found/config/new 2> /dev/null ;;
    *-set_cover_merge=*) call=merge ;;
    *) exec test -e fixed ;;
esac
grep -qs $call bug || exit 0
rm bug
touch failures/config/crash-1
[ $call = merge ]
"""


def start(directory, tool, *words, digest="one"):
    return subprocess.Popen([sys.executable, "-B", "-c", DRIVER, ROOT / tool, *words], cwd=directory, process_group=0,
                            env={"PATH": os.defpath, "TESTS_BUILD": directory, "DIGEST": digest})


def write_program(path, text):
    path.parent.mkdir(exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


class Simulation:
    def __init__(self, directory):
        self.directory = directory
        write_program(directory / "program", SIMULATOR)
        self.set(hang=0, fail=0, rare=1)

    def set(self, **seeds):
        for name, seed in seeds.items():
            (self.directory / name).write_text(f"{seed}\n")

    def start(self, *words, **options):
        (self.directory / "ran").write_text("")
        return start(self.directory, "tests/sim/run", "--until", "100", "--jobs", "1", *words, **options)

    def run(self, *words, **options):
        return self.start(*words, **options).wait(120)

    def interrupt_at(self, seed, number=signal.SIGINT):
        self.set(hang=seed)
        process = self.start()
        try:
            eventually("the seed hangs", (self.directory / "hangs").exists, seconds=120)
        finally:
            os.killpg(process.pid, number)
        assert process.wait(120) != 0
        self.set(hang=0)

    def seeds_of_last_call(self):
        return set(map(int, (self.directory / "ran").read_text().split()))

    def saved_runs(self):
        runs = json.loads((self.directory / "sim.json").read_text())["runs"]
        return [(run["first_seed"], run["seeds"], list(run["failed"])) for run in runs]


@pytest.fixture
def simulation(tmp_path):
    return Simulation(tmp_path)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_an_interrupted_simulation_repeats_only_its_unfinished_chunk(simulation, number):
    simulation.interrupt_at(60, number)
    assert simulation.run() == 0
    assert simulation.seeds_of_last_call() == set(range(51, 101))
    assert simulation.saved_runs() == [(1, 100, [])]


def test_a_resumed_simulation_still_fails_if_an_event_is_too_rare(simulation):
    simulation.set(rare=0)
    simulation.interrupt_at(60)
    assert simulation.run() == 1


def test_a_seed_that_failed_before_an_interruption_fails_the_resumed_simulation(simulation):
    simulation.set(fail=7)
    simulation.interrupt_at(60)
    assert simulation.run() == 1
    assert simulation.saved_runs() == [(1, 100, ["7"])]


def test_seeds_of_an_interrupted_simulation_neither_count_nor_run_on_other_sources(simulation):
    simulation.interrupt_at(60)
    simulation.set(rare=76)
    assert simulation.run(digest="two") == 0
    assert simulation.seeds_of_last_call() == set(range(76, 176))
    assert simulation.saved_runs() == [(76, 100, [])]


def test_a_failed_seed_fails_the_simulation_of_other_sources_until_it_passes(simulation):
    simulation.set(fail=7)
    assert simulation.run() == 1
    for digest, rare in (("two", 101), ("two", 101), ("three", 201)):
        simulation.set(rare=rare)
        assert simulation.run(digest=digest) == 1
    simulation.set(fail=0)
    assert simulation.run(digest="three") == 0


def test_a_seed_that_failed_before_an_interruption_runs_again_on_other_sources(simulation):
    simulation.set(fail=7)
    simulation.interrupt_at(60)
    simulation.set(rare=76)
    assert simulation.run(digest="two") == 1
    assert simulation.saved_runs() == [(76, 101, ["7"])]


def test_the_first_seed_can_be_raised_but_not_lowered(simulation):
    simulation.set(rare=501)
    assert simulation.run("--first", "501") == 0
    simulation.set(rare=601)
    assert simulation.run("--first", "501", digest="two") == 0
    assert simulation.saved_runs() == [(601, 100, [])]


@pytest.fixture
def fuzz(tmp_path):
    write_program(tmp_path / "tests/fuzz_config", FUZZER)
    (tmp_path / "corpus/config").mkdir(parents=True)
    (tmp_path / "corpus/config/named").touch()

    def run(minutes=None, digest="one"):
        duration = ["--quick"] if minutes is None else ["--enough", "1e-9", "--minutes", str(minutes)]
        words = ["--target", "config", *duration]
        return start(tmp_path, "tests/fuzz/run", *words, digest=digest).wait(120)

    return run


def save_fuzzing_time(directory):
    (directory / "fuzz.json").write_text(json.dumps({"digest": "one", "figures": {"config": {"cpu_s": 120}}}))


def test_fuzzing_fails_if_it_ends_before_a_target_has_had_its_time_on_these_sources(fuzz, tmp_path, capfd):
    assert fuzz(minutes=0) == 1
    assert "have not had the time that --enough demands: config." in capfd.readouterr().out
    save_fuzzing_time(tmp_path)
    assert fuzz(minutes=0) == 0
    assert fuzz(minutes=0, digest="two") == 1


@pytest.mark.parametrize("call", ["fuzz", "merge"])
def test_fuzzing_fails_until_the_input_that_it_found_passes(fuzz, tmp_path, call):
    (tmp_path / "bug").write_text(call)
    assert fuzz(minutes=5) == 1
    assert fuzz(minutes=5) == 1
    (tmp_path / "fixed").touch()
    assert fuzz(minutes=5) == 0


def test_quick_fuzzing_fails_until_the_input_that_it_found_passes(fuzz, tmp_path):
    (tmp_path / "bug").write_text("fuzz")
    assert fuzz() == 1
    assert fuzz() == 1
    (tmp_path / "fixed").touch()
    assert fuzz() == 0
