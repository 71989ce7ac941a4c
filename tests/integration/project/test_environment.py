"""The tests get the same environment in every user's shell."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from cluster import ROOT, WITH_PROXY, build_bin

PROXY = "http://127.0.0.1:1"
STRAY = {"KAFKA_HOME": "/opt/kafka", "KAFKA_CFG_log.dirs": "/x", "FLOTILLA_PROFILE": "production",
         "AWS_PROFILE": "production", "AWS_ACCESS_KEY_ID": "stray", "http_proxy": PROXY, "HTTPS_PROXY": PROXY,
         "LC_ALL": "de_DE.UTF-8", "LANGUAGE": "de", "TZ": "Asia/Kathmandu", "NO_COLOR": "1"}


@pytest.fixture
def shell(tmp_path: Path) -> dict[str, str]:
    """The environment of a user of Kafka, Flotilla and AWS, who has a package mirror and a proxy."""
    for name in (".aws/credentials", ".config/kcat.conf", ".config/pip/pip.conf", ".npmrc"):
        (tmp_path / "user" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "user" / name).write_text(name)
    (tmp_path / "build").mkdir()
    variables = {"PATH": os.environ["PATH"], "HOME": str(tmp_path / "user"), "TESTS_BUILD": str(tmp_path / "build"),
                 "PIP_INDEX_URL": f"{PROXY}/simple", "SIM_SEED": "7"}
    subprocess.run([build_bin() / "flotilla", "profile", "create", "production", "--use", "--controllers",
                    "127.0.0.1:1"], env=variables, check=True)
    return variables | STRAY


def run_clean(shell: dict[str, str], *command: object) -> str:
    return subprocess.check_output([ROOT / "tests/lib/environment", *command], env=shell, text=True)


def variables_of(shell: dict[str, str], *prefix: object) -> dict[str, str]:
    return dict(entry.split("=", 1) for entry in run_clean(shell, *prefix, "env", "-0").split("\0")[:-1])


def test_only_listed_variables_reach_a_test(shell: dict[str, str]) -> None:
    variables = variables_of(shell)
    assert {name: variables[name] for name in STRAY if name in variables} == {"TZ": "UTC"}
    assert (variables["LANG"], variables["SIM_SEED"]) == ("C.UTF-8", "7")
    assert variables_of(variables) == variables


def test_download_gets_the_proxy_and_the_mirror(shell: dict[str, str]) -> None:
    variables = variables_of(shell, ROOT / "tests/lib/environment", WITH_PROXY)
    for name in ("http_proxy", "HTTPS_PROXY", "PIP_INDEX_URL"):
        assert variables[name] == shell[name]
    assert run_clean(shell, "sh", "-c", "cat ~/.npmrc ~/.config/pip/pip.conf") == ".npmrc.config/pip/pip.conf"


def test_profiles_and_credentials_of_the_user_are_hidden(shell: dict[str, str]) -> None:
    shell["XDG_CONFIG_HOME"] = f"{shell['HOME']}/.config"
    assert "production" not in run_clean(shell, build_bin() / "flotilla", "profile", "list", "--json")
    home = Path(variables_of(shell)["HOME"])
    assert not (home / ".aws").exists() and not (home / ".config/kcat.conf").exists()


def test_pytest_passes_in_that_shell_without_the_runner(shell: dict[str, str], tmp_path: Path) -> None:
    """A server warns of every KAFKA_ variable, and these tests compare all that it prints."""
    for directory in ("bin", "lib"):
        link = tmp_path / "build/release" / directory
        link.parent.mkdir(exist_ok=True)
        link.symlink_to(build_bin().parent / directory)
    subprocess.run(["tests/lib/pytest", "tests/integration/security/test_tls_files.py"], cwd=ROOT, check=True,
                   env=shell | {"TESTS_WORK": str(tmp_path), "XDG_CACHE_HOME": str(Path(sys.prefix).parent)})
