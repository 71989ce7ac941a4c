"""Says which sources of the product a saved result has measured."""

import hashlib
import re
from pathlib import Path

from publishing.result_views import Result

SOURCE_DIRECTORIES = ("broker", "common", "configs", "controller", "proto")
SOURCE_FILES = ("CMakeLists.txt", "CMakePresets.json", "Dockerfile", "docker-compose*.yml")
VERSION_FILES = ("common/base/version.h", "configs/helm/flotilla/Chart.yaml")
ARCHIVED_COMMIT = "archived-commit"  # git archive rewrites this file
MIXED, UNKNOWN = "mixed", "not recorded"


def digest(root: Path) -> str:
    """Covers what ships. Docs, tests, the history and the version's suffix -dev do not count."""
    paths = [path for name in SOURCE_DIRECTORIES for path in (root / name).rglob("*")]
    paths += [path for pattern in SOURCE_FILES for path in root.glob(pattern)]
    total = hashlib.sha256()
    for path in sorted(paths):
        if not path.is_file() or path.suffix in (".md", ".pyc") or path.name == ARCHIVED_COMMIT:
            continue
        name, content = str(path.relative_to(root)), path.read_bytes()
        if name in VERSION_FILES:
            content = re.sub(rb"(?<=\d)-dev\b", b"", content)
        total.update(f"{name} {len(content)}\n".encode() + content)
    return total.hexdigest()[:12]


def row_digests(saved: Result) -> set[str]:
    rows = saved["kinds"].values() if "kinds" in saved else [saved]
    return {str(row.get("digest", UNKNOWN)) for row in rows}


def digest_of(saved: Result) -> str:
    """The digest that all rows of a result share, or MIXED."""
    digests = row_digests(saved)
    return digests.pop() if len(digests) == 1 else MIXED


def report(found: dict[str, Result], current: str) -> str:
    """Lists the parts of tests/release and the results that have measured other sources.

    It does not name the current digest, so the text changes only when the list does."""
    parts = found["release"]["parts"] if "release" in found else {}
    others = {name: saved for name, saved in found.items() if name != "release"}
    paragraphs = [] if parts else ["No run of `tests/release` has been saved for this version."]
    for what, verb, rows in (("parts of `tests/release`", "passed", parts), ("saved results", "run", others)):
        if stale := [f"`{name}`" for name, row in sorted(rows.items()) if digest_of(row) != current]:
            paragraphs.append(f"These {what} have not {verb} on the present sources: {', '.join(stale)}.")
        elif rows:
            paragraphs.append(f"All {what} have {verb} on the present sources.")
    return "\n\n".join(paragraphs)
