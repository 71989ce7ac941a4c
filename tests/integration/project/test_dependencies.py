"""CMake refuses the tools and libraries with which Flotilla cannot work. Stand-in .pc files report their versions."""

import os
import re
import subprocess

import pytest
from cluster import ROOT, build_bin

# The last release that is too old, and the first that is suitable.
BOUNDARIES = {"raft": ("0.22.0", "0.22.1"), "sqlite3": ("3.36.0", "3.37.0"), "jansson": ("2.13.1", "2.14"),
              "libmicrohttpd": ("0.9.70", "0.9.71"), "libcurl": ("7.84.0", "7.85.0"), "libssl": ("1.1.1", "3.0.0"),
              "libpcre2-8": ("10.32", "10.33"), "libzstd": ("1.3.8", "1.4.0")}


def configure(directory, versions, *options):
    """Returns what CMake refuses, and why. A version of None hides the library."""
    for name, version in versions.items():
        requires = "" if version else "Requires: a-library-that-is-not-installed\n"
        text = f"Name: {name}\nDescription: stand-in\nVersion: {version or ''}\n{requires}"
        (directory / f"{name}.pc").write_text(text)
    done = subprocess.run(["cmake", "-S", ROOT, "-B", directory / "build", "-GNinja", "-DFLOTILLA_TESTS=OFF", *options],
                          env=os.environ | {"PKG_CONFIG_PATH": str(directory)}, capture_output=True, text=True,
                          check=False)
    refused = dict(re.findall(r"^ +([^\s>=]+)\S*: (.*) \(Debian package: \S+\)$", done.stderr, re.M))
    has_advice = "run tests/lib/deps" in " ".join(done.stderr.split())
    assert (done.returncode != 0) == has_advice == bool(refused), done.stderr
    return refused


def test_all_old_libraries_are_named_at_once_and_accepted_after_an_upgrade(tmp_path):
    old = {name: versions[0] for name, versions in BOUNDARIES.items()}
    assert configure(tmp_path, old) == {name: f"found version {version}" for name, version in old.items()}
    assert configure(tmp_path, {name: versions[1] for name, versions in BOUNDARIES.items()}) == {}


def test_missing_libraries_and_headers_and_a_later_libraft_are_named(tmp_path):
    without_headers = (f"-DCMAKE_FIND_ROOT_PATH={tmp_path}", "-DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY")
    assert configure(tmp_path, {"raft": "0.22.2", "cjose": None, "snappy": None}, *without_headers) == {
        "raft": "found version 0.22.2", "cjose": "not found", "snappy": "not found", "uthash.h": "not found",
        "unistring": "not found", "google/protobuf/compiler/parser.h": "not found"}


@pytest.mark.parametrize(("option", "needed"), [("-DCMAKE_C_FLAGS=-U__GNUC__ -D__GNUC__=15", "GCC 16"),
                                                ("-DPython3_EXECUTABLE=/bin/false", "Python 3.15")])
def test_unsuitable_tool_is_refused_with_a_remedy(tmp_path, option, needed):
    done = subprocess.run(["cmake", "-S", ROOT, "-B", tmp_path, "-GNinja", "-DFLOTILLA_TESTS=OFF", option],
                          capture_output=True, text=True, check=False)
    assert done.returncode != 0
    assert re.search(f"needs {needed} or later.* run tests/lib/deps", " ".join(done.stderr.split()))


@pytest.mark.parametrize("program", ["flotilla", "flotilla-broker", "flotilla-controller", "flotilla-schema-helper"])
def test_program_needs_only_the_libstdcxx_of_debian_bookworm(program):
    """The compiler's own, newer libstdc++ may be installed on this machine, but not where the program will run."""
    listing = subprocess.check_output(["readelf", "--dynamic", "--version-info", build_bin() / program], text=True)
    if re.search(r"lib(a|t|ub)san", listing):
        pytest.skip("a sanitized program loads the compiler's libraries")
    newest = {"GLIBCXX": [3, 4, 30], "CXXABI": [1, 3, 13]}
    needs = re.findall(r"Name: (GLIBCXX|CXXABI)_(\S+)", listing)
    assert needs
    assert [(name, version) for name, version in needs if [*map(int, version.split("."))] > newest[name]] == []
