"""Extracts the fenced code blocks of the manual, so that tests run exactly what a reader copies."""

import contextlib
import os
import re
import signal
import subprocess
import textwrap
from collections.abc import Sequence
from pathlib import Path

from cluster import ROOT, ClusterError, eventually

QUICKSTART_BOOTSTRAP = "127.0.0.1:19501"


def code_blocks(page: str, language: str) -> list[str]:
    """Returns the blocks of one language in their order. The page is relative to the repository."""
    text = (ROOT / page).read_text(encoding="utf-8")
    return [textwrap.dedent(block) for block in re.findall(rf"^ *```{language}\n(.*?)^ *```$", text, re.M | re.S)]


def local_links(page: Path) -> list[str]:
    """Returns the paths of the links and images of a Markdown file, without their anchors."""
    return re.findall(r"\]\((?!https?://)([^)#\s]+)", page.read_text(encoding="utf-8"))


def dead_links(directory: Path) -> list[str]:
    """Returns the links of a directory's pages that lead to nothing inside that directory."""

    def is_inside(target: Path) -> bool:
        return target.exists() and target.resolve().is_relative_to(directory.resolve())

    pages = sorted(directory.rglob("*.md"))
    assert pages, f"{directory} has no manual"
    return [f"{page}: {link}" for page in pages for link in local_links(page) if not is_inside(page.parent / link)]


def write_snippet(language: str, path: Path, bootstrap: str) -> None:
    """Saves a client program of the manual, pointed at another cluster."""
    page = "docs/getting-started.md" if language == "python" else "docs/reference/client-examples.md"
    (source,) = code_blocks(page, language)
    assert QUICKSTART_BOOTSTRAP in source
    path.write_text(source.replace(QUICKSTART_BOOTSTRAP, bootstrap), encoding="utf-8")


def run_snippet(command: Sequence[str | Path], directory: Path, expected_line: str) -> None:
    """Runs a client program, which never exits by itself, until it has printed the line."""
    output = directory / "snippet.out"
    with output.open("w") as file:
        process = subprocess.Popen(command, cwd=directory, stdout=file, stderr=file, start_new_session=True)

    def has_printed() -> bool:
        return expected_line in output.read_text().splitlines()

    try:
        with contextlib.suppress(ClusterError):
            eventually(expected_line, lambda: has_printed() or process.poll() is not None, seconds=300)
        assert has_printed(), f"the program did not print {expected_line!r}:\n{output.read_text()}"
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
