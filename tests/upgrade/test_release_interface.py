"""Everything in the interface.json of each release is still there. A build may add to it, but not remove or rename."""

import time

import pytest
import release_interface
from cluster import build_bin
from release import RECORDED
from release_interface import SERVERS, environment_variable, recorded, run_program

CORRECTED = {
    # A release lacked the feature that this request names. It is still refused, but now for its missing attribute.
    'SQS CreateQueue {"QueueName": "ordered.fifo"}': {"error AWS.SimpleQueueService.UnsupportedOperation;Sender"},
    # The source has deleted this topic, so the standby's copy has another name now.
    "metrics of a broker": {f"topic_{name}{{topic=north.former}}" for name in (
        "fetched_bytes_total", "produced_bytes_total", "produced_records_total", "size_bytes")},
}

each_release = pytest.mark.parametrize("release", RECORDED, ids=str)


def assert_accepted(*words, **variables):
    done = run_program(build_bin(), *words, **variables)
    assert done.returncode == 0, f"{' '.join(words)}: {done.stderr}"
    assert not [name for name in variables if name in done.stderr], done.stderr


@each_release
def test_commands_and_flags_of_the_release_are_accepted(release):
    for line in recorded(release)["accepted"]["command_lines"]:
        assert_accepted(*line.split())


@each_release
@pytest.mark.parametrize("server", SERVERS)
def test_config_keys_of_the_release_are_accepted_from_a_file_the_environment_and_set(release, server, tmp_path):
    configuration = recorded(release)["accepted"]["configurations"][server]
    settings = configuration["settings"]
    file = tmp_path / "config.yaml"
    file.write_text("\n".join(configuration["file"]))

    assert_accepted(server, "--check-config", "--config", str(file))
    assert_accepted(server, "--check-config", **{environment_variable(key): settings[key] for key in settings})
    assert_accepted(
        server, "--check-config", *(word for key in settings for word in ("--set", f"{key}={settings[key]}"))
    )


@pytest.mark.parametrize("release", [release for release in RECORDED if release.feature_level >= 7], ids=str)
def test_chart_values_of_the_release_are_accepted(release):
    assert set(recorded(release)["accepted"]["chart_values"]) - release_interface.chart_values() == set()


@pytest.mark.parametrize("server", SERVERS)
def test_unknown_flags_and_config_keys_are_reported(server):
    """Otherwise the tests above would pass for any name."""
    assert run_program(build_bin(), "flotilla", "topic", "list", "--no-such-option", "--help").returncode == 2
    assert run_program(build_bin(), server, "--check-config", "--set", "no.such.key=1").returncode != 0
    assert (
        "FLOTILLA_NO__SUCH__KEY"
        in run_program(build_bin(), server, "--check-config", FLOTILLA_NO__SUCH__KEY="1").stderr
    )


def test_exit_codes_json_keys_metrics_routes_and_api_versions_of_the_releases_are_there(tmp_path):
    """One run serves all releases, because the probes of the latest include those of the earlier ones."""
    expected = {}
    for release in RECORDED:
        for name, facts in recorded(release)["facts"].items():
            expected.setdefault(name, set()).update(facts)

    with release_interface.new_cluster(tmp_path / "cluster", RECORDED[-1]) as cluster:
        for name, probe in release_interface.probes(cluster, RECORDED[-1]):
            facts, deadline = expected.pop(name) - CORRECTED.get(name, set()), time.monotonic() + 60
            while (missing := facts - probe()) and time.monotonic() < deadline:
                time.sleep(0.5)  # a partition may be between two leaders
            assert not missing, f"{name} no longer shows {sorted(missing)}"
    assert not expected
