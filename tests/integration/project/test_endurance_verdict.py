"""The verdict of tests/faults/endurance fails on growth, and on a run that proves too little."""

import runpy
from collections import Counter

import pytest
from cluster import ROOT


@pytest.fixture
def judge(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "tests/faults")
    script = runpy.run_path(str(ROOT / "tests/faults/endurance"))

    def verdict(mib=(20, 30, 36, 36, 37, 37), descriptors=(40,) * 6, leading=1, bursts=([0],) * 6, **steps):
        samples = [[{"leading": leading, "broker MiB": memory + more, "controller descriptors": count}
                    for more in burst]
                   for memory, count, burst in zip(mib, descriptors, bursts, strict=True)]
        counts = {kind: 1200 // interval_s for kind, interval_s in script["INTERVALS_S"].items()} | steps
        return script["verdict"](samples, [Counter(counts)] * 6, 120)

    return verdict


def test_only_growth_in_the_second_half_fails(judge):
    assert judge() == []
    assert judge(mib=(30, 32, 34, 36, 38, 40)) == [f"broker MiB (p{n}) grew from 34 to 40" for n in (10, 90)]
    assert judge(descriptors=(40, 50, 60, 70, 80, 90)) == [
        f"controller descriptors (p{n}) grew from 60 to 90" for n in (10, 90)]


def test_both_levels_of_alternating_memory_are_judged(judge):
    early = [[0, 0, 4]] * 5
    assert judge(bursts=[*early, [0, 4, 4]]) == []
    assert judge(bursts=[*early, [0, 0, 8]]) == ["broker MiB (p90) grew from 40 to 45"]
    assert judge(bursts=[*early, [4, 4, 4]]) == ["broker MiB (p10) grew from 36 to 41"]


def test_a_run_with_little_churn_or_another_leader_fails(judge):
    assert judge(queue=10) == ["only 30 queue steps ran in the second half"]
    assert judge(abandoned=30) == ["90 steps were abandoned in the second half"]
    assert judge(leading=0.5) == ["the controller led for only 50% of the second half"]
