#!/usr/bin/env python3
"""Assembles the manual for installation, with the examples and the sample configuration that it links to.

    assemble_manual.py SOURCE_DIRECTORY OUTPUT_DIRECTORY

The output directory is replaced. The pages of docs/ go to its top, so their links are rewritten. A link
to a file that is not installed, such as source code, becomes plain text. A broken link stays, so that
docs/build-site fails on it.
"""

import os
import re
import shutil
import sys
from pathlib import Path

INSTALLED = (
    "docs/**/*.md",
    "docs/**/*.png",
    "docs/**/*.svg",
    "ARCHITECTURE.md",
    ".github/*.md",
    "tests/bench/figures.md",
    "tests/results/README.md",
    "examples/**/*",
    "configs/*.yaml",
    "configs/grafana/*",
    "configs/helm/flotilla/**/*",
    "configs/kubernetes/*",
    "configs/prometheus/*",
    "configs/proxy/*",
)
NOT_INSTALLED = ("examples/quickstart", "__pycache__/*", "*-test.yaml")  # these need a source tree
MAVEN_OUTPUT = Path("examples/testing/java/target")
LINK = re.compile(r"\[(?P<text>[^][]*)\]\((?!https?://)(?P<path>[^)#\s]+)(?P<anchor>#[^)]*)?\)")


def installed_name(name: Path) -> Path:
    return Path(*name.parts[1:]) if name.parts[0] in ("docs", ".github") else name


def relink(source: Path, page: Path, text: str, targets: set[Path]) -> str:
    def replace(link: re.Match[str]) -> str:
        target = Path(os.path.normpath(page.parent / link["path"]))
        if target not in targets and (source / target).exists():
            return link["text"]
        path = os.path.relpath(installed_name(target), installed_name(page).parent)
        return f"[{link['text']}]({path}{link['anchor'] or ''})"

    return LINK.sub(replace, text)


def main() -> None:
    source, destination = map(Path, sys.argv[1:])
    found = {path.relative_to(source) for pattern in INSTALLED for path in source.glob(pattern) if path.is_file()}
    names = {name for name in found if not any(map(name.match, NOT_INSTALLED)) and MAVEN_OUTPUT not in name.parents}
    targets = names.union(*(name.parents for name in names))
    shutil.rmtree(destination, ignore_errors=True)
    os.umask(0o022)
    for name in names:
        content = (source / name).read_bytes()
        if name.suffix == ".md":
            content = relink(source, name, content.decode(), targets).encode()
        copy = destination / installed_name(name)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(content)
        copy.chmod(0o755 if (source / name).stat().st_mode & 0o100 else 0o644)


if __name__ == "__main__":
    main()
