"""The quick build keeps the broker's optimization, and never becomes a package."""

import json
import re
import subprocess

from cluster import ROOT


def configure(build, *options):
    """The last -O and -g option of each library's sources."""
    subprocess.run(["cmake", *options, "-S", ROOT, "-B", build, "-GNinja", "-DFLOTILLA_TESTS=OFF"],
                   check=True, capture_output=True)
    flags = {}
    for row in json.loads((build / "compile_commands.json").read_text()):
        if not row["file"].endswith(".c"):
            continue
        library = re.search(r"-o CMakeFiles/([\w-]+)\.dir", row["command"])[1]
        flags[library] = tuple(re.findall(rf" (-{letter}\w?)(?= )", row["command"])[-1] for letter in "Og")
    return flags


def test_quick_build_optimizes_the_broker_and_the_preset_restores_the_rest(tmp_path):
    quick = configure(tmp_path)
    link = subprocess.check_output(["ninja", "-C", tmp_path, "-t", "query", "bin/flotilla-broker"], text=True)
    of_broker = set(re.findall(r"libflotilla_(\w+)\.a", link))
    assert {"proto", "raft", "broker_handlers"} <= of_broker
    assert {quick[library] for library in of_broker} == {("-O2", "-g1")}
    assert quick["cli_client"] == ("-O0", "-g1")
    refused = subprocess.run(["cpack", "-G", "TGZ"], cwd=tmp_path, text=True, capture_output=True, check=False)
    assert refused.returncode != 0
    assert "This is a quick build" in refused.stderr

    release = configure(tmp_path, "--preset", "release")
    assert {release[library] for library in {*of_broker, "cli_client", "controller_state"}} == {("-O2", "-g")}
