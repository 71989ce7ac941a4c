"""What `tests/run --changed` selects."""

import subprocess

import changed
import pytest
from cluster import ROOT

ROWS = changed.read_rows((ROOT / changed.TABLE).read_text())


def chosen_for(*files):
    return set(changed.tests_for(list(files), ROWS))


def test_a_page_needs_no_build_and_a_source_gets_the_checks_of_every_tier():
    assert not {"unit", "tidy", "mutants"} & chosen_for("docs/internals/storage.md")
    chosen = chosen_for("broker/sqs/sqs_send.c")
    assert {"format", "tidy", "unit", "mutants", "sim/sqs_queues", "tests/integration/sqs/test_sqs_tags.py"} <= chosen
    assert not any("mirror" in name for name in chosen)


def test_a_changed_test_or_part_runs_itself():
    assert {"sim/scrub", "tests/upgrade/test_rolling_upgrade.py", "arm64"} <= chosen_for(
        "tests/sim/scenarios/test_scrub.c", "tests/upgrade/test_rolling_upgrade.py", "tests/parts/61-arm64")


def test_a_new_directory_a_dead_path_and_an_unknown_test_fail_the_lint():
    rows = changed.read_rows("*: docs\nbroker/ gone/: # a comment\n    sim/no_such_test")
    directory, path, test = changed.problems(["broker/main.c", "broker/new/new.c"], rows)
    assert "no row for the directory broker/new/" in directory and "gone/" in path and "sim/no_such_test" in test


def test_edited_moved_and_untracked_files_count_and_an_unknown_commit_fails(tmp_path, monkeypatch):
    monkeypatch.setattr(changed, "ROOT", tmp_path)
    subprocess.run("git init -q && echo 1 | tee same edited old && git add . && git -c user.name=test "
                   "-c user.email=test@localhost commit -qm one && echo 2 | tee edited untracked && git mv old moved",
                   shell=True, cwd=tmp_path, check=True)
    assert changed.changed_files("HEAD") == ["edited", "moved", "old", "untracked"]
    with pytest.raises(SystemExit, match="unknown what has changed"):
        changed.changed_files("no-such-commit")


def test_the_linters_and_the_mutations_get_only_the_changed_files(tmp_path):
    (tmp_path / "changed").write_text("broker/tiering/janitor.c\ntests/search\n")

    def output(*command):
        words = ["env", f"TESTS_CHANGED={tmp_path}/changed", *command]
        return subprocess.check_output(words, cwd=ROOT, text=True).split()

    assert output("tests/lint/files.py", "c") == ["broker/tiering/janitor.c"]
    assert output("tests/lint/files.py", "python") == ["tests/search"]
    mutations = output("tests/mutants/pairs.py", "in", "broker/tiering/janitor.c")
    assert "WAITING_KEY_QUEUED_AGAIN" in mutations and "VOTE_FORGOTTEN" not in mutations
