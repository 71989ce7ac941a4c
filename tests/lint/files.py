#!/usr/bin/env python3
"""Prints the files that a linter must check, one per line, leaving out those in exempt.txt.

    files.py python    Python files, for ruff
    files.py typed     Python files that are not tests or their helpers, for mypy
    files.py shell     shell scripts, for shellcheck
    files.py c         C sources, for clang-tidy
    files.py format    C sources and headers, also exempt ones, for clang-format
    files.py exempt    prints nothing; fails if a list of exempt files has grown or names a missing file

Under `tests/run --changed`, it prints only the changed files, except for mypy.
"""

import os
import subprocess
import sys
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
EXEMPT = "tests/lint/exempt.txt"
UNTYPED_JAVASCRIPT = "tests/lint/javascript/untyped.txt"
SOURCE_DIRECTORIES = (".ci", "broker", "common", "configs", "controller", "docs", "examples", "proto", "tests")
SKIPPED_DIRECTORIES = {"corpus", "golden", "node_modules", "target", "__pycache__"}
TESTS = ("tests/", "examples/testing/test_")
TYPED_TEST_TOOLS = ("tests/lint/", "tests/mutants/", "tests/lib/named_tests.py", "tests/lib/changed.py",
                    "tests/release", "tests/search")


def entries(text: str) -> list[str]:
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def all_files() -> list[str]:
    found: list[str] = []
    for top in SOURCE_DIRECTORIES:
        for directory, below, names in os.walk(ROOT / top):
            below[:] = [name for name in below if name not in SKIPPED_DIRECTORIES]
            found += (str(Path(directory, name).relative_to(ROOT)) for name in names)
    return sorted(found)


def language(name: str) -> str | None:
    path = ROOT / name
    if path.suffix:
        return {".py": "python", ".sh": "shell", ".c": "c"}.get(path.suffix)
    with path.open("rb") as file:
        first_line = file.readline(100)
    if not first_line.startswith(b"#!"):
        return None
    return "python" if b"python" in first_line else "shell"


def only_changed(names: list[str]) -> list[str]:
    if "TESTS_CHANGED" not in os.environ:
        return names
    changed = set(Path(os.environ["TESTS_CHANGED"]).read_text(encoding="utf-8").splitlines())
    # clang-tidy checks a header through a source that includes it.
    for header in [name for name in changed if name.endswith(".h")]:
        users = git("grep", "--untracked", "-lF", f'#include "{header}"', "--", "*.c").split()
        changed |= set([name for name in (header.removesuffix(".h") + ".c", *users) if name in names][:1])
    return [name for name in names if name in changed]


def git(*arguments: str) -> str:
    """The command's output, or nothing where git or the history is missing."""
    try:
        return subprocess.run(["git", *arguments], cwd=ROOT, text=True, capture_output=True, check=False).stdout
    except FileNotFoundError:
        return ""


def exempt_problems(listing: str) -> list[str]:
    """Compares base names with every committed version of the list, so that a file may move."""
    exempt = entries((ROOT / listing).read_text(encoding="utf-8"))
    problems = {f"{listing}: {name} does not exist" for name in exempt if not (ROOT / name).exists()}
    now = Counter(Path(name).name for name in exempt)
    for commit in git("log", "--format=%h", "--", listing).split():
        then = Counter(Path(name).name for name in entries(git("show", f"{commit}:{listing}")))
        problems |= {f"{listing}: {name} was added, but the list only shrinks" for name in now - then}
    return sorted(problems)


def main(arguments: list[str]) -> str | None:
    exempt = entries((ROOT / EXEMPT).read_text(encoding="utf-8"))
    checked = [name for name in all_files() if name not in exempt]
    match arguments:
        case ["exempt"]:
            return "\n".join(exempt_problems(EXEMPT) + exempt_problems(UNTYPED_JAVASCRIPT)) or None
        case ["typed"]:
            sources = [name for name in checked if not name.startswith(TESTS) or name.startswith(TYPED_TEST_TOOLS)]
            print(*(name for name in sources if language(name) == "python"), sep="\n")
        case ["python" | "shell" | "c" as wanted]:
            print(*(name for name in only_changed(checked) if language(name) == wanted), sep="\n")
        case ["format"]:
            print(*(name for name in only_changed(all_files()) if name.endswith((".c", ".h"))), sep="\n")
        case _:
            return __doc__
    return None


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
