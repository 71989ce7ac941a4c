"""Installs the libraries that the requirements.txt and package-lock.json of a directory of tests pin."""

import shutil
import sys
from pathlib import Path

from programs import built, run


def is_installed(directory: Path, pins: Path) -> bool:
    return (directory / "done").exists() and (directory / "done").read_text() == pins.read_text()


def python(tests: Path) -> Path:
    directory, pins = built(f"{tests.name}/python"), tests / "requirements.txt"
    if not is_installed(directory, pins):
        run(sys.executable, "-m", "venv", directory)
        run(directory / "bin/pip", "install", "-q", "--no-compile", "-r", pins)
        shutil.copy(pins, directory / "done")
    return directory / "bin/python"


def node(tests: Path, program: str) -> list[str | Path]:
    directory, pins = built(f"{tests.name}/node"), tests / "package-lock.json"
    for name in ("package.json", pins.name, program):
        shutil.copy(tests / name, directory)
    if not is_installed(directory, pins):
        run("npm", "ci", "--engine-strict", "--ignore-scripts", "--no-audit", "--no-fund", cwd=directory)
        shutil.copy(pins, directory / "done")
    return ["node", directory / program]
