"""How examples/quickstart and tests/run install, build and use a container. All system tools are stand-ins."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from cluster import ROOT

SHELL_TOOLS = ("awk bash cat chmod cut dirname echo env find flock grep head ln mkdir mkfifo mktemp realpath rm rmdir "
               "sed sh sha256sum sleep sort tail tee timeout touch tr true uname xargs")
NO_LIBRARY = 'echo "CMake Error: libisal is missing"; exit 1'
# It configures as far as tests/lib/build looks: each -DNAME=VALUE goes to the cache.
CMAKE = """[ "$1" = --preset ] || exit 0
mkdir -p "$4"; touch "$4/build.ninja"; printf '%s\\n' "$@" | sed -n 's/^-D\\([^=]*\\)/\\1:BOOL/p' > "$4/CMakeCache.txt"
"""
# The quickstart and tests/run stop at the first command in the container.
ENGINE = 'case $1 in info) echo "{info}" ;; image) exit 1 ;; run) exit 42 ;; esac'
UBUNTU = {"dpkg-query": "true", "apt-cache": "echo 'libraft-dev | 0.18.1-1 | noble'", "apt-get": "true",
          "sudo": 'exec "$@"'}
DEBIAN = UBUNTU | {"apt-cache": "echo 'libraft-dev | 0.22.1-1 | trixie'"}
COMMANDS = pytest.mark.parametrize("command", ["examples/quickstart --dir $TESTS_BUILD/cluster", "tests/run unit"])


class System:
    """A PATH with the shell's tools, and with stand-ins that record their calls. The user is not root."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        for name in SHELL_TOOLS.split():
            (directory / name).symlink_to(shutil.which(name, path="/usr/bin:/bin"))
        for name in ("python3", "python3.15"):
            (directory / name).symlink_to(sys.executable)
        self.add({"id": "echo 1234", "nproc": "echo 1", "cc": "echo 16.1.0", "c++": "echo 16.1.0"})

    def add(self, scripts: dict[str, str]) -> None:
        for name, script in scripts.items():
            record = f'echo "{name} $*" >> "{self.directory}/calls"'
            version = '[ "$1" != --version ] || exec echo cmake version 4.4.0' if name == "cmake" else ""
            (self.directory / name).write_text(f"#!/bin/sh\n{record}\n{version}\n{script}\n")
            (self.directory / name).chmod(0o755)

    def run(self, command: str, status: int) -> str:
        (self.directory / "calls").write_text("")
        variables = dict.fromkeys(["PATH", "HOME", "TMPDIR"], str(self.directory))
        variables["CDPATH"] = "."  # cd then prints the directory
        variables["TESTS_BUILD"] = f"{self.directory}/build"
        done = subprocess.run(["bash", "-c", command], cwd=ROOT, env=variables, text=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        assert done.returncode == status, done.stdout
        return done.stdout

    def calls(self, prefix: str) -> list[str]:
        return [line for line in (self.directory / "calls").read_text().splitlines() if line.startswith(prefix)]


@pytest.fixture
def system(tmp_path: Path) -> System:
    return System(tmp_path)


@COMMANDS
@pytest.mark.parametrize("tools", [{}, UBUNTU, DEBIAN | {"sudo": "exit 1"}], ids=["no apt", "old libraft", "no root"])
def test_system_without_the_libraries_uses_a_container_and_installs_nothing(system, command, tools):
    system.add(tools | {"cmake": NO_LIBRARY, "docker": ENGINE.format(info="")})
    assert "Using a Debian container (docker)" in system.run(command, 42)
    (call,) = system.calls("docker run")
    assert "--user 1234:1234" in call and "label=disable" in call
    assert call.endswith(("tests/run --no-deps unit", f"tests/lib/build-for-host {system.directory}/build/release"))
    assert system.calls("apt-get -q") == []
    assert tools != UBUNTU or system.calls("sudo") == []


@pytest.mark.parametrize(("info", "user"), [("  rootless: true", "0:0"), ("  rootless: false", "1234:1234")])
def test_podman_is_used_where_docker_does_not_respond(system, info, user):
    system.add({"docker": "echo permission denied; exit 1", "podman": ENGINE.format(info=info)})
    assert "docker info fails: permission denied" in system.run("tests/lib/container git true", 42)
    assert f"--user {user} " in system.calls("podman run")[0]


@COMMANDS
def test_system_without_libraries_and_containers_is_told_what_is_missing(system, command):
    system.add({"cmake": NO_LIBRARY})
    output = system.run(command, 1)
    assert "libisal is missing" in output and "libraft-dev (0.22.1)" in output and "Docker or Podman" in output


@COMMANDS
def test_system_without_apt_that_has_the_libraries_builds_natively(system, command):
    system.add({"cmake": '[ "$1" = --preset ]', "docker": ENGINE.format(info="")})
    assert "build of preset release failed" in system.run(command, 1)
    assert len(system.calls("cmake --build")) == 1 and system.calls("docker") == []


@COMMANDS
def test_debian_with_old_tools_and_no_micromamba_names_them_and_uses_a_container(system, command):
    system.add(DEBIAN | {"cc": "echo 12", "docker": ENGINE.format(info="")})
    output = system.run(command, 42)
    assert "lacks GCC 16, CMake 4.4. " in output and "install micromamba" in output
    assert system.calls("sudo") == []


def test_only_missing_tools_come_from_conda_forge_and_only_once(system):
    create = 'mkdir -p "$5/bin"; printf "#!/bin/sh\\necho v26.1.0" > "$5/bin/node"; chmod +x "$5/bin/node"'
    system.add({"micromamba": create, "node": "echo v18.19.0"})
    assert system.run("tests/lib/deps --only gcc python node && . tests/lib/toolchain && node", 0).endswith("v26.1.0\n")
    (call,) = system.calls("micromamba")
    assert call.endswith("--override-channels -c conda-forge nodejs=26")
    assert system.run("tests/lib/deps --only node", 0) == "" and system.calls("micromamba") == []


def test_output_of_apt_is_shown_only_after_a_failure_but_that_of_sudo_always(system):
    apt = 'case "$*" in *update) echo lists ;; *) echo unmet dependencies; exit 100 ;; esac'
    system.add(DEBIAN | {"apt-get": apt, "sudo": '[ $1 = true ] || echo Password: >&2; exec "$@"'})
    output = system.run("tests/lib/deps --only jq", 1)
    assert output.count("Password:") == 2 and "unmet dependencies" in output and "lists" not in output


@pytest.mark.parametrize(("version", "status"), [("0.22.0-1", 1), ("0.22.1-1", 0), ("0.22.10-1", 0), ("0.23.1-1", 1)])
def test_deps_outside_the_tree_installs_only_with_a_usable_libraft(system, version, status):
    for name in ("deps", "install-tools", "toolchain"):
        shutil.copy(ROOT / "tests/lib" / name, system.directory)
    system.add(DEBIAN | {"cmake": "true", "apt-cache": f"echo 'libraft-dev | {version} | suite'",
                         "apt-get": '[ "$2" != "Origin: Debian" ] || echo main'})
    system.run("deps", status)
    assert any(" install " in call for call in system.calls("apt-get")) == (status == 0)


def test_only_the_quickstart_builds_quickly_and_it_keeps_an_existing_tree(system):
    def configured_with(option, variables=""):
        system.run(f". tests/lib/build && {variables} build_preset {option} release", 0)
        return [word for call in system.calls("cmake --preset") for word in call.split() if word.startswith("-D")]

    system.add({"cmake": CMAKE, "ccache": "true"})
    assert configured_with("--quick") == ["-DFLOTILLA_QUICK=ON"]
    assert configured_with("--quick") == []
    assert configured_with("", "TESTS_KEEPS_QUICK_BUILD=1 TESTS_STRICT=1") == []  # as tests/run does
    assert configured_with("") == ["-DFLOTILLA_QUICK=OFF", "-DCMAKE_C_COMPILER_LAUNCHER=ccache",
                                   "-DCMAKE_CXX_COMPILER_LAUNCHER=ccache"]
    assert configured_with("--quick") == []
    (system.directory / "build/release/build.ninja").unlink()
    assert configured_with("--quick") == ["-DFLOTILLA_QUICK=OFF"]
