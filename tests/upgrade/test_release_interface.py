"""Everything in release_interface.json is still there. A build may add to it, but not remove or rename."""

import json
import time

import pytest
import release_interface
from cluster import build_bin
from release_interface import SERVERS, environment_variable, run_program

RECORDED = json.loads(release_interface.RECORDED.read_text())
ACCEPTED = RECORDED["accepted"]


def assert_accepted(*words, **variables):
    done = run_program(build_bin(), *words, **variables)
    assert done.returncode == 0, f"{' '.join(words)}: {done.stderr}"
    assert not [name for name in variables if name in done.stderr], done.stderr


def test_commands_and_flags_of_the_release_are_accepted():
    for line in ACCEPTED["command_lines"]:
        assert_accepted(*line.split())


@pytest.mark.parametrize("server", SERVERS)
def test_config_keys_of_the_release_are_accepted_from_a_file_the_environment_and_set(server, tmp_path):
    configuration = ACCEPTED["configurations"][server]
    settings = configuration["settings"]
    file = tmp_path / "config.yaml"
    file.write_text("\n".join(configuration["file"]))

    assert_accepted(server, "--check-config", "--config", str(file))
    assert_accepted(server, "--check-config", **{environment_variable(key): settings[key] for key in settings})
    assert_accepted(
        server, "--check-config", *(word for key in settings for word in ("--set", f"{key}={settings[key]}"))
    )


@pytest.mark.parametrize("server", SERVERS)
def test_unknown_flags_and_config_keys_are_reported(server):
    """Otherwise the tests above would pass for any name."""
    assert run_program(build_bin(), "flotilla", "topic", "list", "--no-such-option", "--help").returncode == 2
    assert run_program(build_bin(), server, "--check-config", "--set", "no.such.key=1").returncode != 0
    assert (
        "FLOTILLA_NO__SUCH__KEY"
        in run_program(build_bin(), server, "--check-config", FLOTILLA_NO__SUCH__KEY="1").stderr
    )


def test_exit_codes_json_keys_metrics_routes_and_api_versions_of_the_release_are_there(tmp_path):
    probed = []
    with release_interface.new_cluster(tmp_path / "cluster") as cluster:
        for name, probe in release_interface.probes(cluster):
            deadline = time.monotonic() + 60
            while (missing := set(RECORDED["facts"][name]) - probe()) and time.monotonic() < deadline:
                time.sleep(0.5)  # a partition may be between two leaders
            assert not missing, f"{name} no longer shows {sorted(missing)}"
            probed.append(name)
    assert probed == list(RECORDED["facts"])
