"""The comparison benchmark: how it takes turns, what it reports, and that its workloads still run."""

import dataclasses
import itertools
import random
import sys
from argparse import Namespace
from collections import Counter
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest
import results
from cluster import ROOT, ClusterError, build_bin, eventually, let_http_cache_expire
from publishing import charts, result_views

sys.path += [str(ROOT / "tests/bench"), str(ROOT / "tests/faults"), str(ROOT / "tests/upgrade")]
import release  # noqa: E402
from suite import catalog, comparison, generators, machine, report, runner, systems, targets, traffic  # noqa: E402
from suite.interfaces import ranking, trial  # noqa: E402
from suite.interfaces import workload as interfaces  # noqa: E402
from suite.workload import CPU, RATE, Workload  # noqa: E402

OPTIONS = Namespace(rounds=3, seconds=1, warm_up=1000)


class FakeKafka(systems.Kafka):
    def __init__(self):
        super().__init__(systems.KAFKA, SimpleNamespace(bootstrap="", folder=ROOT, brokers=[]))

    def wait_until_quiet(self):
        pass


def fake_system(name):
    return SimpleNamespace(name=name, directory=ROOT, start=lambda _: None, clear=lambda: None,
                           wait_until_quiet=lambda: None)


def workload_of(take_sample):
    class Fake(Workload):
        name = "fake"
        metrics = (RATE,)

        def sample(self):
            return {RATE.key: take_sample(self.system.name)}

    return Fake


def rates(outcome, system):
    return report.values(outcome.samples[system], RATE)


def test_systems_take_turns_in_an_order_that_rotates():
    turns = itertools.count()
    outcome = runner.run(workload_of(lambda _: next(turns)), [fake_system("flotilla"), fake_system("release")], OPTIONS)
    assert (rates(outcome, "flotilla"), rates(outcome, "release")) == ([0, 3, 4], [1, 2, 5])


def test_samples_of_kafka_count_only_after_its_rate_has_stopped_rising():
    rising = iter([10, 50, 48, 90, 92, 91, 93, 94, 95])
    outcome = runner.run(workload_of(lambda _: next(rising)), [FakeKafka()], OPTIONS)
    assert outcome.is_steady
    assert rates(outcome, "kafka") == [93, 94, 95]


def test_a_system_that_fails_is_reported_and_the_others_continue():
    def sample(name):
        if name == "release":
            raise ClusterError("it did not come up")
        return 1

    outcome = runner.run(workload_of(sample), [fake_system("flotilla"), fake_system("release")], OPTIONS)
    assert outcome.errors == {"release": "it did not come up"}
    assert rates(outcome, "flotilla") == [1, 1, 1]


def test_the_table_shows_medians_and_spread_and_marks_every_loss():
    samples = {"flotilla": [{CPU.key: cpu, RATE.key: 500} for cpu in (30, 10, 20)],
               "release": [{CPU.key: 10, RATE.key: 250}], "kafka": [{CPU.key: 40, RATE.key: 1000}]}
    assert report.table([CPU, RATE], samples)[1:] == [
        [CPU.title, "20 (10–30)", "10", "40", "**2.00, worse**", "0.50"],
        [RATE.title, "500 (500–500)", "250", "1,000", "2.00", "**0.50, worse**"],
    ]


def test_targets_are_met_or_missed_by_their_limit_or_their_ratio():
    measured = {
        "gap": {"flotilla": [{"busy_ms": ms, "busy_worst_ms": ms} for ms in (100, 120, 900)]},
        "bulk": {"flotilla": [{"mb_per_s": 200, "disk_mb_per_s": 300}]},
    }
    rows = dict(zip(((t.workload, t.key) for t in targets.TARGETS), targets.table(measured)[1:], strict=True))
    assert rows["gap", "busy_ms"][1:] == ["120", "≤ 150", "met"]
    assert rows["gap", "busy_worst_ms"][1:] == ["900", "≤ 500", "**missed**"]
    assert rows["bulk", "mb_per_s"][1:] == ["200", "≥ 255", "**missed**"]
    assert rows["large", "stop_s"][1:] == ["-", "-", "not measured"]


def compared(seed, speed, noise):
    """The verdict on a machine that slows down steadily, favors a round's first sample, and has lucky clusters."""
    draw, turns, luck = random.Random(seed), itertools.count(), {}
    both = [fake_system(name) for name in systems.FLOTILLAS]
    for system in both:
        system.start = lambda _, name=system.name: luck.update({name: draw.lognormvariate(0, noise)})

    def rate(name):
        turn = next(turns)
        return luck[name] * 0.98 ** turn * (1.03, 1)[turn % 2] * (speed if name == systems.FLOTILLA else 1)

    kind = workload_of(rate)
    return comparison.rows(kind, comparison.run(kind, both, Namespace(**comparison.DEFAULTS)).samples)[0][-1]


@pytest.mark.parametrize(("noise", "usual"), [(0.01, "level"), (0.15, "undecided")])
def test_a_build_beside_itself_is_neither_better_nor_worse(noise, usual):
    verdicts = Counter(compared(seed, 1, noise) for seed in range(500))
    assert verdicts["better"] + verdicts["**worse**"] <= 5  # what a 99 % interval permits
    assert verdicts[usual] > 475


@pytest.mark.parametrize(("speed", "verdict"), [(0.8, "**worse**"), (1.25, "better")])
def test_a_comparison_finds_a_difference_of_a_fifth(speed, verdict):
    assert {compared(seed, speed, 0.05) for seed in range(100)} == {verdict}


def test_a_verdict_needs_four_complete_rounds_and_follows_the_metrics_direction():
    assert comparison.judge(CPU, [19, 21, 19, 21], [10] * 4) == ["2.00", "1.69–2.36", "**worse**"]
    for ours, theirs in (([20] * 3, [10] * 3), ([20] * 5, [10] * 4), ([0] * 4, [10] * 4)):
        assert comparison.judge(CPU, ours, theirs)[-1] == "undecided"


def test_the_compared_release_is_the_latest():
    assert release.RELEASES[-1].version == systems.RELEASE_VERSION


def test_sizing_derives_the_rate_at_which_an_event_loop_is_half_busy() -> None:
    def saved(microseconds: float) -> result_views.Result:
        sample = {metric.key: microseconds for metric in catalog.WORKLOADS["event-loop"].metrics}
        return {"command": "--only event-loop", "samples": {systems.FLOTILLA: [sample]}}

    assert result_views.sizing_with_threads(saved(1), saved(2))["table"][1][1:] == ["1.02", "2.05", "490", "240"]


def test_bars_are_proportional_to_their_values():
    panels = report.chart([CPU], {"flotilla": [{CPU.key: 10}], "kafka": [{CPU.key: 50}]})
    _, ours, theirs = ElementTree.fromstring(charts.svg(panels)).findall("{*}rect")
    assert float(theirs.get("width")) == pytest.approx(5 * float(ours.get("width")))


def test_every_workload_has_a_section_on_a_benchmark_page():
    shown = {name for sections in results.sections().values() for _, names in sections for name in names}
    assert {f"bench-{name}" for name in [machine.NAME, *catalog.WORKLOADS]} <= shown


def test_every_workload_that_scales_has_a_place_for_its_larger_result():
    shown = {name for _, names in results.sections()[results.BENCHMARK_OUTPUT] for name in names}
    assert {f"bench-{name}-x10" for name, kind in catalog.WORKLOADS.items() if kind.scales} <= shown


def cost(wall, cpu, starting=0):
    return trial.Cost(wall=wall, client=starting, brokers=cpu - starting, controllers=0, starting=starting)


def test_interfaces_are_ranked_by_their_worse_ratio_and_steep_growth_is_marked():
    feature = trial.Feature("fake", 10, "records", dict.fromkeys(["floor", "waits", "works", "starts", "failed"]))
    head, *rows = ranking.table(list(ranking.rows_of(feature, {
        "fake/floor": [cost(0.1, 0.1), cost(1, 1)], "fake/waits": [cost(0.4, 0.1), cost(4, 1)],
        "fake/works": [cost(0.3, 0.1), cost(3, 6)], "fake/starts": [cost(1, 1, 0.8), cost(10, 10, 8)]})))
    columns = [head.index(name) for name in ("", "Wall ÷", "CPU ÷", "CPU growth", "Notes")]
    assert [[row[column] for column in columns] for row in rows] == [
        ["fake/works", "3.00", "6.00", "60.0", "**CPU time grows over 12-fold**"],
        ["fake/waits", "4.00", "1.00", "10.0", ""],
        ["fake/starts", "2.00", "2.00", "10.0", ""],
        ["fake/floor", "1.00", "1.00", "10.0", ""],
    ]


def test_every_target_of_the_interfaces_has_a_row_that_can_be_chosen():
    assert set(interfaces.chosen_rows(["targets"])) == set(ranking.TARGETS)
    assert interfaces.chosen_rows(["write-z*", "read/rest"]) == ["write-zstd/kcat", "write-zstd/cli", "read/rest"]


def test_the_same_seed_draws_the_same_records():
    first, again, other = (trial.draw_records.__wrapped__(seed, 50, trial.Shape(keys=9)) for seed in (1, 1, 2))
    assert first == again != other


def test_a_row_without_its_result_fails_the_workload_and_the_other_rows_are_measured(tmp_path, monkeypatch):
    [listing] = [feature for feature in interfaces.FEATURES if feature.name == "list-quotas"]
    sides = {**listing.sides, "cli": trial.lists(lambda t: t.site.cli("acl list"))}
    monkeypatch.setattr(interfaces, "FEATURES", [dataclasses.replace(listing, sides=sides)])
    system = systems.Flotilla(systems.FLOTILLA, tmp_path, build_bin(), controllers=1, brokers=1)
    outcome = runner.run(interfaces.Interfaces, [system], Namespace(rows=[listing.name], seed=1, smoke=True))
    assert outcome.errors == {systems.FLOTILLA: "list-quotas/cli failed"}
    _, *rows = interfaces.Interfaces.own_table(outcome.samples[systems.FLOTILLA])
    assert {row[0] for row in rows} == {"list-quotas/kafka", "list-quotas/console"}


@pytest.mark.full
def test_the_load_generators_measure_a_real_cluster(tmp_path, monkeypatch):
    monkeypatch.setattr(generators, "PRESET", build_bin().parent.name)
    system = systems.Flotilla(systems.FLOTILLA, tmp_path / "cluster", build_bin())
    try:
        system.start()
        topic = system.create_topic("measured", traffic.PARTITIONS)

        def fill_and_read():
            for action in ("fill", "read"):
                assert generators.run("bench_load", system, do=action, topic=topic, records=1000)["records"] >= 1000
            let_http_cache_expire()
            before = system.metric("log_written_entries_total")
            eventually("more records", lambda: system.metric("log_written_entries_total") > before + 300, 120)

        figures = generators.run("bench_paced", system, fill_and_read, topic=topic, rate=200, producers=2, keyed=True,
                                 follow=True, groups=2)
    finally:
        system.clear()
    assert 0 < figures["end_to_end_p50_ms"] <= figures["end_to_end_p99_ms"]
    assert 0 < figures["p50_ms"] <= figures["p99_ms"]
    assert figures["cpu_percent"] > 0
