#!/usr/bin/env -S sh -c 'exec "$(dirname "$0")/../lib/python" "$0" "$@"'
"""Records a release's data and interface for the tests in this directory.

    tests/upgrade/record.py 0.7.0 data interface

Run it for a new release, or after extending release_data.py or release_interface.py, and commit the result.
Recording data needs the target `ailing` of the release build.
The version of this checkout is recorded from that build, which must be up to date.
Recording both parts of a release deletes the recording of its -dev version.
"""

import argparse
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import killed_cluster  # noqa: E402
import release_data  # noqa: E402
import release_interface  # noqa: E402
from release import PREVIOUS_LEVEL, RECORDED, V0_7_AT_LEVEL_6, Release, binaries  # noqa: E402

RECORDERS = {"data": release_data.record, "interface": release_interface.record}


def require_its_programs(release: Release) -> None:
    """An earlier release is built from its commit, but the release build may be left over from other sources."""
    if not release.commit:
        built = release_interface.run_program(binaries(release), "flotilla", "--version").stdout.strip()
        if release.version not in built.split():
            sys.exit(f"{binaries(release)} has {built}, not {release}. Set the version, and build the release preset.")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    releases = {release.version: release for release in RECORDED
                if release.feature_level >= PREVIOUS_LEVEL or release == V0_7_AT_LEVEL_6}
    parser.add_argument("version", choices=releases)
    parser.add_argument("parts", nargs="+", choices=RECORDERS)
    options = parser.parse_args()
    release = releases[options.version]
    require_its_programs(release)
    release.fixtures.mkdir(exist_ok=True)
    recorders = {"data": killed_cluster.record_fixture} if release == V0_7_AT_LEVEL_6 else RECORDERS
    for part in options.parts:
        with tempfile.TemporaryDirectory() as directory:
            recorders[part](Path(directory), release)
    if set(options.parts) == set(RECORDERS):
        shutil.rmtree(release.fixtures.with_name(f"{release}-dev"), ignore_errors=True)


if __name__ == "__main__":
    main()
