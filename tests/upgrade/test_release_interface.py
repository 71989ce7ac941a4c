"""The previous release's interface.json still holds. A build may add to it, but not remove or rename."""

import re
import time

import pytest
import release_interface
from cluster import build_bin
from release import PREVIOUS_LEVEL, RECORDED
from release_interface import SERVERS, environment_variable, recorded, run_program

SERVED = [release for release in RECORDED if release.feature_level >= PREVIOUS_LEVEL]
# The changelog has an upgrade step for each removal.
REMOVED_CHART_VALUES = re.compile(r"\.readinessPath.*|\.tls\.sharedSecrets.*")
# The source has deleted north.former, so the standby's copy has another name now.
REMOVED_FACTS = re.compile(r".*undecided.*|topic_\w+\{topic=north\.former}")

each_release = pytest.mark.parametrize("release", SERVED, ids=str)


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


@each_release
def test_chart_values_of_the_release_are_accepted(release):
    missing = set(recorded(release)["accepted"]["chart_values"]) - release_interface.chart_values()
    assert [value for value in missing if not REMOVED_CHART_VALUES.fullmatch(value)] == []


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
    for release in SERVED:
        for name, facts in recorded(release)["facts"].items():
            expected.setdefault(name, set()).update(fact for fact in facts if not REMOVED_FACTS.fullmatch(fact))

    with release_interface.new_cluster(tmp_path / "cluster", SERVED[-1]) as cluster:
        for name, probe in release_interface.probes(cluster):
            facts, deadline = expected.pop(name), time.monotonic() + 60
            while (missing := facts - probe()) and time.monotonic() < deadline:
                time.sleep(0.5)  # a partition may be between two leaders
            assert not missing, f"{name} no longer shows {sorted(missing)}"
    assert not expected
