"""What the manual shows of the saved results."""

import results
from publishing import result_summary, result_views

CLIENTS_HEAD = ["client", "version", "codecs", "missing calls", "result"]
LOGINS_HEAD = ["client", "version", "PLAIN", "OAUTHBEARER"]


def test_a_benchmark_loses_its_targets_and_the_release_but_keeps_its_losses():
    bars = [{"label": label} for label in ("Flotilla", "Version 0.2.0", "Kafka")]
    shown = result_views.for_users({
        "table": [["", "Flotilla", "Version 0.2.0", "Kafka", "÷ Version 0.2.0", "÷ Kafka"],
                  ["Commit (KIP-890), ms (target 1.5 L)", "4 (3-5)", "8", "2", "0.50", "**2.00, worse**"]],
        "chart": [{"bars": bars}, {"bars": bars[:2]}]})
    assert shown["table"] == [["", "Flotilla", "Kafka", "÷ Kafka"],
                              ["Commit (KIP-890), ms", "4 (3-5)", "2", "**2.00, worse**"]]
    assert shown["chart"] == [{"bars": [bars[0], bars[2]]}]


def test_a_table_names_only_what_differs_from_the_origin_of_its_page():
    saved = results.load("bench-write") | {"command": "run"}
    usual = results.origin_of(saved)
    assert results.markdown(saved, usual=usual).startswith("`run`:\n")
    assert results.markdown(saved | {"commit": "other"}, usual=usual).startswith("`run`, commit other:\n")


def test_the_reference_keeps_the_note_on_an_unsteady_kafka():
    saved = {"table": [], "notes": [result_summary.STEADY, result_summary.UNSTEADY]}
    assert result_summary.remainder("bench-write", saved)["notes"] == [result_summary.UNSTEADY]


def test_multiples_become_a_column_only_if_every_figure_has_one():
    table = [["", "Flotilla"], ["CPU", "2"], [result_views.MULTIPLE, "11"], ["MiB", "0"]]
    assert result_views.with_multiples_beside(table[:3])[1:] == [["CPU", "2", "11"]]
    assert result_views.with_multiples_beside(table) == table


def test_the_client_table_claims_only_what_passed():
    table = result_views.client_table(
        [CLIENTS_HEAD, ["a", "1", result_views.CODECS, "delete", "passed"], ["b", "2", "none", "-", "timed out"],
         ["c", "3", "none, gzip", "create, delete", "passed"]],
        [LOGINS_HEAD, ["a", "1", "passed", "no: not in the client"], ["b", "2", "passed", "passed"]],
        [["application"]])
    assert table.splitlines()[2:] == [
        "| a | 1 | Basics, creating topics, all logins but OAUTHBEARER (not in the client) |",
        "| b | 2 | Failed its last test |",
        "| c | 3 | Basics, with only the codecs none, gzip |"]


def test_the_sizing_table_gives_the_rates_that_take_half_an_event_loop():
    def result(*times_ms):
        unreached = {f"{rate}_records_per_s": 0 for rate in result_views.REQUEST_RATES}
        return {"command": "run --only sizing",
                "samples": {"flotilla": [dict.fromkeys(result_views.SIZING_ROWS, ms) | unreached for ms in times_ms]}}

    shown = result_views.sizing(result(9, 0.25, 0.1), result(3))
    assert shown["table"][1][1:] == ["0.250", "3", "2,000", "170"]
    assert shown["command"] == "run --only sizing,tls-sizing"


def test_the_sizing_table_prices_a_request_at_the_highest_sustained_rate_within_half_a_loop() -> None:
    sample: dict[str, float] = dict.fromkeys(result_views.SIZING_ROWS, 1)
    for rate, loop_us in {500: 600, 2000: 400, 5000: 250, 10_000: 200, 20_000: 40}.items():
        sample |= {f"{rate}_records_per_s": min(rate, 12_000), f"{rate}_loop_cpu_s_per_million": loop_us,
                   f"{rate}_p50_ms": 2}
    saved = {"command": "", "samples": {"flotilla": [sample]}}
    assert result_views.sizing(saved, saved)["table"][1][1] == "0.250"
    assert [row[1] for row in result_views.sizing_curve(saved, saved)[-2:]] == ["0.200", "not reached"]


def test_the_readme_has_kafkas_medians_beside_flotillas():
    rows = [[row.label, "9 (8-10)", f"1,{number:03} (1-2,000)"] for number, row in enumerate(result_summary.ROWS)]
    saved = {"table": [["", "Kafka", "Flotilla"], *rows]}
    table = result_summary.readme_table({row.result: saved for row in result_summary.ROWS})
    assert table[:3] == [["", "Flotilla", "Kafka", "Kafka, syncing"], ["Produce, MB/s", "1,000", "9", "-"],
                         ["Consume, MB/s", "1,002", "9", "-"]]


def test_each_comparison_with_kafka_stands_once_in_the_manual():
    manual = "".join(page.read_text() for page in (results.ROOT / "docs").rglob("*.md"))
    manual += (results.ROOT / results.BENCHMARK_REFERENCE).read_text()
    for name in {row.result for row in result_summary.ROWS}:
        head, *rows = result_views.for_users(results.load(name))["table"]
        for label, ours, kafkas, *_ in rows if "Kafka" in head else ():
            assert manual.count(f"| {ours} | {kafkas} |") == 1, f"{name}: {label}"


def test_the_benchmark_page_stays_short():
    assert len((results.ROOT / results.BENCHMARKS).read_text().split()) <= 1500
