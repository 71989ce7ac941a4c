"""What tests/conftest.py does with skipped tests, and with the directories of those that pass."""

import shutil
import subprocess
import sys

import pytest
from cluster import ROOT


def run_pytest(directory, source, **variables):
    shutil.copy(ROOT / "tests/conftest.py", directory)
    (directory / "test_one.py").write_text(f"import pytest\n{source}\n")
    (directory / "test_other.py").write_text("def test_other(): pass\n")
    return subprocess.run([sys.executable, "-B", "-m", "pytest", "-rfs", "--basetemp", directory / "work"],
                          cwd=directory, capture_output=True, text=True,
                          env={"PYTHONPATH": str(ROOT / "tests/lib"), **variables}, check=False)


@pytest.mark.parametrize("source", ["def test_one(): pytest.skip('it needs a disk')",
                                    "pytest.importorskip('missing', reason='it needs a disk')"])
@pytest.mark.parametrize(("variables", "passes"), [({}, True), ({"TESTS_MAY_SKIP": ""}, False)])
def test_a_skipped_test_or_file_fails_only_a_release(tmp_path, source, variables, passes):
    done = run_pytest(tmp_path, source, **variables)
    assert (done.returncode == 0) == passes and "it needs a disk" in done.stdout


FAILING_IN_EACH_PHASE = """
@pytest.fixture(params=["never", "setup", "call", "teardown"])
def failing(request, tmp_path):
    (tmp_path / "cluster").mkdir()
    (tmp_path / "cluster" / request.param).touch()
    assert request.param != "setup"
    yield request.param
    assert request.param != "teardown"

def test_one(failing):
    assert failing != "call"
"""


def test_only_a_test_that_passed_loses_its_directories(tmp_path):
    run_pytest(tmp_path, FAILING_IN_EACH_PHASE)
    assert {path.name for path in tmp_path.glob("work/*/cluster/*")} == {"setup", "call", "teardown"}


SHARED_BY_A_FILE = """
@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    cluster = tmp_path_factory.mktemp("shared") / "cluster"
    cluster.mkdir()
    yield cluster
    assert {stops_cleanly}

@pytest.mark.parametrize("turn", [1, 2])
def test_one(shared, turn):
    assert shared.exists()
"""


@pytest.mark.parametrize("stops_cleanly", [True, False])
def test_the_directories_of_a_file_stay_only_after_a_failure(tmp_path, stops_cleanly):
    done = run_pytest(tmp_path, SHARED_BY_A_FILE.format(stops_cleanly=stops_cleanly))
    assert "3 passed" in done.stdout
    assert (tmp_path / "work/shared0/cluster").exists() != stops_cleanly
