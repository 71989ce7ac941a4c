"""The generator of the CLI's tables names the file and the line of a mistake."""

import subprocess
import sys

import pytest
from cluster import ROOT

GENERATOR = ROOT / "controller/cli/interface/generate_tables.py"
SHARED = "options yes\n    -y --yes: do not ask\n"


def generate(directory, text):
    (directory / "shared.commands").write_text(SHARED)
    (directory / "toy.commands").write_text(text)
    return subprocess.run([sys.executable, GENERATOR, "out", "shared.commands", "toy.commands"],
                          cwd=directory, text=True, capture_output=True, check=False)


@pytest.mark.parametrize(("line", "problem"), [
    ("    --count N {number 1}: how many", "cannot read {number 1}"),
    ("    --count {number 1 2}: how many", "cannot read {number 1 2}"),
    ("    --count N", "expected an option"),
    ("    use no", "is called no"),
    ("    -y --yield: give way", "-y is declared twice"),
    ("    is_readonly", "expected | help"),
    ("  | Help.", "indent"),
    ("command toy spin: Again", "toy spin is declared twice"),
    ("comand toy stop: Stop", "expected include"),
])
def test_mistake_is_reported_with_its_line(tmp_path, line, problem):
    done = generate(tmp_path, f"command toy spin: Spin\n    use yes\n{line}\n")
    assert done.returncode == 1
    assert done.stderr.startswith("toy.commands:3: ")
    assert problem in done.stderr
    assert not (tmp_path / "out").exists()


def test_change_of_help_leaves_the_header_untouched(tmp_path):
    assert generate(tmp_path, "command toy spin: Spin\n").returncode == 0
    header = tmp_path / "out/commands.h"
    written_ns = header.stat().st_mtime_ns
    assert generate(tmp_path, "command toy spin: Spin ${FAST}\n").returncode == 0
    assert header.stat().st_mtime_ns == written_ns
    assert "int run_toy_spin(" in header.read_text()
    assert '"Spin " FAST' in (tmp_path / "out/commands.c").read_text()
