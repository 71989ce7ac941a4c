"""Fixtures for the pytest suites, which run real processes of the release build (or of $TESTS_PRESET)."""

import contextlib
import gc
import itertools
import os
import shutil
import subprocess
import time
from pathlib import Path

import pytest
from cluster import ROOT, TestCluster

HAS_FAILED = pytest.StashKey[bool]()


def adopt_clean_environment() -> None:
    """tests/run has done this already, but pytest may be started directly."""
    listing = subprocess.check_output([ROOT / "tests/lib/environment", "env", "-0"])
    os.environ.clear()
    os.environb.update(variable.split(b"=", 1) for variable in listing.split(b"\0")[:-1])
    time.tzset()


adopt_clean_environment()


def remove_directories_in(path):
    """Where a file system discards blocks at each unlink, removing the files of all tests at the end takes minutes.

    The path itself stays, so that no later test gets the same one."""
    for directory in path.glob("*/"):
        shutil.rmtree(directory, ignore_errors=True)


def fail_if_skipped_in_a_release(report):
    """A release must not count a test that could not run as passed; see tests/run --help."""
    if report.skipped and "TESTS_MAY_SKIP" in os.environ and not hasattr(report, "wasxfail"):
        report.outcome, report.longrepr = "failed", f"TESTS_MAY_SKIP is set. {report.longrepr[2]}"


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """With --dist loadgroup, a file stays on one worker unless it says that its tests share nothing."""
    for item in items:
        if not item.get_closest_marker("independent"):
            item.add_marker(pytest.mark.xdist_group(item.path.stem))


@pytest.hookimpl(hookwrapper=True)
def pytest_make_collect_report():
    fail_if_skipped_in_a_release((yield).get_result())


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    fail_if_skipped_in_a_release(report)
    if report.failed:
        item.stash[HAS_FAILED] = True
    elif report.when == "teardown" and HAS_FAILED not in item.stash and "tmp_path" in item.funcargs:
        remove_directories_in(item.funcargs["tmp_path"])


@pytest.fixture(scope="module", autouse=True)
def earlier_files_leave_no_directories(request, tmp_path_factory):
    """What the tests of a file have shared is removed when the next file begins, so a failed teardown keeps it."""
    if not request.session.testsfailed:
        for path in tmp_path_factory.getbasetemp().iterdir():
            remove_directories_in(path)


def librdkafka_clients():
    count = 0
    for name in Path("/proc/self/task").glob("*/comm"):
        with contextlib.suppress(OSError):  # The thread has just ended.
            count += name.read_text() == "rdk:main\n"
    return count


@pytest.fixture(scope="module", autouse=True)
def no_client_outlives_its_file():
    """A producer cannot be closed. Until it is freed, it connects to its brokers' ports, which later clusters reuse."""
    before = librdkafka_clients()
    yield
    if librdkafka_clients() > before:
        gc.collect()
    assert librdkafka_clients() <= before, "a client of confluent_kafka is still referenced"


@pytest.fixture(autouse=True)
def own_verification_checkpoints(request: pytest.FixtureRequest) -> None:
    """`migrate` and `mirror verify` write to the user's cache. The other suites keep it for their build tools."""
    if request.path.parent.name in ("mirroring", "migration"):
        request.getfixturevalue("monkeypatch").setenv("XDG_CACHE_HOME", str(request.getfixturevalue("tmp_path")))


@pytest.fixture
def start_cluster(tmp_path):
    """Starts a ready cluster that only this test uses. The arguments are those of TestCluster."""
    numbers = itertools.count(1)
    with contextlib.ExitStack() as stack:

        def start(controllers=1, brokers=1, **options):
            directory = tmp_path / f"cluster{next(numbers)}"
            return stack.enter_context(TestCluster(directory, controllers, brokers, **options))

        yield start


@pytest.fixture(scope="module")
def shared_cluster(tmp_path_factory):
    """One controller and one broker for all tests of a file. Each test uses its own topics."""
    with TestCluster(tmp_path_factory.mktemp("shared") / "cluster", controllers=1, brokers=1) as cluster:
        yield cluster
