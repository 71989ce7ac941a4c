#!/usr/bin/env python3
"""Writes the gzipped man pages of the three programs, from their --help.

    man_pages.py BIN_DIRECTORY OUTPUT_DIRECTORY
"""

import gzip
import re
import subprocess
import sys
from pathlib import Path

PAGES = {
    "flotilla": (1, "manage a Flotilla cluster, and write and read records"),
    "flotilla-broker": (8, "store partitions and serve Kafka clients"),
    "flotilla-controller": (8, "keep the metadata of a Flotilla cluster"),
}


def output_of(program: Path, *words: str) -> str:
    return subprocess.run([program, *words], check=True, capture_output=True, text=True).stdout


def escape(text: str) -> str:
    for plain, roff in (("\\", r"\e"), ("-", r"\-"), ("'", r"\(aq"), ("~", r"\(ti"), ("^", r"\(ha")):
        text = text.replace(plain, roff)
    return re.sub(r"^\.", r"\\&.", text, flags=re.M)


def as_roff(help_text: str) -> str:
    """Keeps the layout of the help, and makes its headings bold."""
    lines = [rf"\fB{escape(line)}\fP" if re.fullmatch(r"[A-Za-z ]{3,24}:?", line) and line[0] != " " else escape(line)
             for line in help_text.splitlines()]
    return "\n".join([".nf", *lines, ".fi"])


def commands(cli: Path, *words: str) -> list[tuple[str, ...]]:
    if words and "\nusage:" in output_of(cli, *words, "--help"):
        return [words]  # completing its arguments would ask a cluster for names
    below = [line.split("\t")[0] for line in output_of(cli, "complete", "--", *words, "").splitlines()]
    return [command for word in below for command in commands(cli, *words, word)]


def page(program: Path) -> str:
    section, purpose = PAGES[program.name]
    version = output_of(program, "--version").split()[1]
    parts = [f'.TH {escape(program.name.upper())} {section} "" "Flotilla {version}" "Flotilla manual"',
             ".SH NAME", escape(f"{program.name} - {purpose}"),
             ".SH DESCRIPTION", as_roff(output_of(program, "--help"))]
    if program.name == "flotilla":
        parts.append(".SH COMMANDS")
        for words in commands(program):
            text = re.sub(r"\nRun flotilla --help for .*\n", "", output_of(program, *words, "--help"), flags=re.M)
            parts += [f".SS flotilla {escape(' '.join(words))}", as_roff(text)]
    others = [rf"\fB{escape(name)}\fP({number})" for name, (number, _) in PAGES.items() if name != program.name]
    return "\n".join([*parts, ".SH SEE ALSO", ", ".join(others), ""])


def main() -> None:
    binaries, output = map(Path, sys.argv[1:])
    for name, (section, _) in PAGES.items():
        path = output / f"man{section}/{name}.{section}.gz"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(gzip.compress(page(binaries / name).encode(), mtime=0))


if __name__ == "__main__":
    main()
