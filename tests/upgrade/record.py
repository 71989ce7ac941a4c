#!/usr/bin/python3 -B
"""Records the release's data and interface for the tests in this directory.

    tests/upgrade/record.py data interface

Run it after extending release_data.py or release_interface.py, and commit the result.
"""

import argparse
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import release  # noqa: E402
import release_data  # noqa: E402
import release_interface  # noqa: E402

RECORDERS = {"data": release_data.record, "interface": release_interface.record}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="+", choices=RECORDERS)
    for part in parser.parse_args().parts:
        with tempfile.TemporaryDirectory() as directory:
            RECORDERS[part](Path(directory), release.binaries())


if __name__ == "__main__":
    main()
