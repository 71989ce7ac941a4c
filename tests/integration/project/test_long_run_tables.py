"""The shortened tables of the test results hide no failure."""

import pytest
import results
from publishing import long_runs, totals


@pytest.mark.parametrize(("name", "column"), [("release", "outcome"), ("faults", "violations"), ("clients", "result"),
                                              ("client-security", "PLAIN"), ("kafka-tools", "result")])
def test_a_failure_gets_a_row_of_its_own(name, column):
    head, first, *rest = results.load(name)["table"]
    first[head.index(column)] = "FAILED"
    table, _ = long_runs.view(name, [head, first, *rest])
    [label] = [row[0] for row in table if "FAILED" in row]
    assert label.startswith(first[0]) and ";" not in label


def test_a_constant_column_becomes_a_sentence():
    table, notes = long_runs.view("clients", [["client", "result"], *([name, "failed"] for name in "abcde")])
    assert (table[0], notes) == (["client"], ["The same in every row: *result* failed."])


def test_fuzz_targets_with_few_executions_keep_their_rows():
    rows = [["target", "executions", "minutes"], ["a", "962", "7.0"], ["b", "100,000", "10.0"], ["c", "200,000", "2.1"]]
    assert long_runs.view("fuzz", rows) == (
        rows[:2], ["The other 2 targets had at least 100,000 executions and 2.1 CPU minutes each."])


@pytest.mark.parametrize(("name", "column"), [("release", "outcome"), ("faults", "violations"), ("clients", "result")])
def test_a_failure_shows_in_the_totals(name, column):
    saved = results.load(name)
    head, first, *_ = saved["table"]
    first[head.index(column)] = "FAILED"
    assert "FAILED (1)" in totals.table({name: saved})


def test_every_total_finds_figures_in_its_saved_result():
    for name, _, labels in totals.TOTALS:
        assert totals.figures(results.load(name)["table"], labels), name


def test_the_totals_add_up_columns_without_the_builds_with_deliberate_bugs():
    table = [["fault", "rounds", "violations"], ["a", 3, "none"], ["b", "1,000", "none"], ["mutant-c", 1, "7 lost"]]
    assert totals.figures(table, ("rounds", "violations")) == "rounds: 1,003; violations: none (2)"
