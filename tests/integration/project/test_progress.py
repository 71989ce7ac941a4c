"""What the long steps of examples/quickstart and tests/run show while they run."""

import os
import subprocess
from pathlib import Path

import pytest
from cluster import ROOT
from terminal import Terminal

PROGRESS = ROOT / "tests/lib/progress"


def start(*arguments, stdout):
    return subprocess.Popen([PROGRESS, *arguments], stdin=subprocess.PIPE, stdout=stdout, bufsize=0,
                            env=os.environ | {"TESTS_PROGRESS_SECONDS": "1", "TERM": "xterm"})


@pytest.mark.parametrize("line", ["[30/120] Building C object", " 30/120 Test  #7: a ...   Passed",
                                  "pmstatus:gcc:amd64:25.0000:Unpacking gcc", "#5 1.2     progress: Step, 25%, 0:30"])
def test_terminal_gets_a_bar_and_the_log_gets_the_output(tmp_path: Path, line: str) -> None:
    with Terminal() as terminal:
        with start("Step", tmp_path / "log", stdout=terminal.device) as progress:
            progress.stdin.write(f"{line}\n".encode())
            terminal.wait_for("[#####               ] 25%")
        assert "\n" not in terminal.screen() and terminal.screen().endswith("\r\033[K")
    assert (tmp_path / "log").read_text() == f"{line}\n"


def test_pipe_gets_plain_lines(tmp_path: Path) -> None:
    with start("Step", tmp_path / "log", stdout=subprocess.PIPE) as progress:
        progress.stdin.write(b"[1/2] Building\n")
        assert progress.stdout.readline().startswith(b"    progress: Step, 50%, 0:")


def test_shown_output_is_complete_and_silence_is_reported(tmp_path: Path) -> None:
    with start("--show", "Step", tmp_path / "log", stdout=subprocess.PIPE) as progress:
        progress.stdin.write(b"one\n\n \\two..")
        lines = (line for line in progress.stdout if not line.startswith(b"    progress: "))
        assert [next(lines) for _ in range(3)] == [b"one\n", b"\n", b" \\two..\n"]
        assert progress.stdout.readline().startswith(b"    progress: Step, 0:")
        progress.stdin.write(b"three")
        progress.stdin.close()
        assert b"".join(lines).strip() == b"three"
    assert (tmp_path / "log").read_text() == "one\n\n \\two..three"
