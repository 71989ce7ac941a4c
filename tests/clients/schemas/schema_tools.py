"""Installs the libraries that this directory's requirements.txt and package-lock.json pin."""

import functools
from pathlib import Path

import pinned

HERE = Path(__file__).resolve().parent

python = functools.partial(pinned.python, HERE)
node = functools.partial(pinned.node, HERE)
