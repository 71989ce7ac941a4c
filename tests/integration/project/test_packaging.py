"""The parts of packaging that need no package: the commit, the version numbers and the installed manual."""

import os
import re
import shutil
import subprocess

import pytest
from cluster import ROOT
from manual.doc_pages import dead_links, local_links
from web.console_client import ConsoleClient, sign_in_token

PACKAGE = ROOT / "configs/package"
COMMIT_TIME = "2027-01-31T12:00:00Z"


def run(*command, **options):
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE, **options).stdout.strip()


def git(repository, *words):
    environment = {**os.environ, "GIT_COMMITTER_DATE": COMMIT_TIME, "GIT_CONFIG_GLOBAL": os.devnull}
    return run("git", "-C", repository, "-c", "user.name=test", "-c", "user.email=", *words, env=environment)


@pytest.fixture
def repository(tmp_path):
    source = tmp_path / "source"
    (source / "configs/package").mkdir(parents=True)
    (source / "configs/package/archived-commit").write_text("$Format:%H %ct$\n")
    shutil.copy(ROOT / ".gitattributes", source)
    git(source, "init", "--quiet")
    git(source, "add", ".")
    git(source, "commit", "--message", "First")
    return source


def find_commit(source, build, *options):
    run("cmake", f"-DSOURCE={source}", f"-DOUTPUT={build}/gen", *options, "-P", PACKAGE / "find_commit.cmake")
    return re.search(r'return "(.*)";', (build / "gen/commit.c").read_text())[1]


def test_the_commit_comes_from_git_and_is_rewritten_only_when_it_changes(repository, tmp_path):
    commit = git(repository, "rev-parse", "HEAD")[:8]
    assert find_commit(repository, tmp_path) == commit
    os.utime(tmp_path / "gen/commit.c", (1, 1))
    assert find_commit(repository, tmp_path) == commit
    assert (tmp_path / "gen/commit.c").stat().st_mtime == 1

    (repository / ".gitattributes").write_text("")
    assert find_commit(repository, tmp_path) == f"{commit}.dirty"


def test_a_saved_result_and_its_page_leave_the_commit_unchanged(repository, tmp_path):
    (repository / "tests/results").mkdir(parents=True)
    for name in ("tests/results/soak.json", "tests/README.md"):
        (repository / name).write_text("")
    git(repository, "add", ".")
    assert find_commit(repository, tmp_path) == git(repository, "rev-parse", "HEAD")[:8]


def test_sources_without_git_name_the_archived_or_given_commit_or_none(repository, tmp_path):
    commit, unpacked = git(repository, "rev-parse", "HEAD")[:8], repository / "unpacked"
    git(repository, "archive", "--prefix", "unpacked/", "--output", tmp_path / "source.tar", "HEAD")
    git(repository, "commit", "--allow-empty", "--message", "The surrounding repository moves on")
    run("tar", "-xf", tmp_path / "source.tar", "-C", repository)
    assert find_commit(unpacked, tmp_path) == commit

    shutil.rmtree(repository / ".git")
    assert find_commit(repository, tmp_path) == "unknown"
    assert find_commit(repository, tmp_path, "-DGIVEN=0123456789abcdef") == "01234567"


def test_debian_versions_sort_by_release_and_then_by_commit_time(tmp_path):
    def debian_version(version, commit, seconds):
        (tmp_path / "gen").mkdir(exist_ok=True)
        (tmp_path / "gen/commit.cmake").write_text(f"set(commit {commit})\nset(commit_seconds {seconds})\n")
        script = tmp_path / "print.cmake"
        script.write_text(f"include({PACKAGE}/per_generator.cmake)\nmessage(STATUS ${{CPACK_DEBIAN_PACKAGE_VERSION}})")
        options = (f"-DCPACK_FLOTILLA_BUILD_DIRECTORY={tmp_path}", f"-DCPACK_FLOTILLA_VERSION={version}")
        return run("cmake", *options, "-P", script).split()[-1]

    earlier = debian_version("0.3.0-dev", "ffffffff", 1801396800)
    later = debian_version("0.3.0-dev", "00000000", 1801396801)
    release = debian_version("0.3.0", "11111111", 1801396802)
    assert (earlier, release) == ("0.3.0~dev+20270131120000.ffffffff", "0.3.0")
    for lower, higher in (("0.2.0", earlier), (earlier, later), (later, release)):
        run("dpkg", "--compare-versions", lower, "lt", higher)


def test_the_programs_the_status_and_the_console_show_one_version_and_commit(shared_cluster):
    version, commit = re.fullmatch(r"flotilla (\S+) \(commit (\S+)\)\n", shared_cluster.flotilla("--version")).groups()
    if (ROOT / ".git").exists():
        assert git(ROOT, "cat-file", "-t", commit.removesuffix(".dirty")) == "commit"
    for server in ("flotilla-broker", "flotilla-controller"):
        assert run(shared_cluster.binary(server), "--version") == f"{server} {version} (commit {commit})"
    assert [row["software_version"] for row in shared_cluster.ask("broker", "list")] == [f"{version}+{commit}"]
    controller = shared_cluster["controller1"]
    session = ConsoleClient(controller).login(token=sign_in_token(controller)).json()
    assert (session["version"], session["commit"]) == (version, commit)


def test_the_installed_manual_has_no_dead_link_and_its_user_pages_keep_all_of_theirs(tmp_path):
    manual = tmp_path / "manual"
    run(PACKAGE / "assemble_manual.py", ROOT, manual)
    assert dead_links(manual) == []
    for page in (*ROOT.glob("docs/operations/*.md"), *ROOT.glob("docs/queues/*.md"), ROOT / "docs/transactions.md"):
        installed = manual / page.relative_to(ROOT / "docs")
        assert len(local_links(installed)) == len(local_links(page)), page
    assert os.access(manual / "examples/queues/outbox.py", os.X_OK)


@pytest.mark.parametrize(("version", "is_too_new"), [("GLIBC_2.34", False), ("GLIBC_2.4", False), ("GLIBC_2.35", True),
                                                     ("GLIBC_ABI_DT_RELR", True), ("GLIBCXX_3.4.30", True)])
def test_packaging_names_a_symbol_version_that_is_too_new_and_can_refuse_it(tmp_path, version, is_too_new):
    (tmp_path / "bin").mkdir()
    (tmp_path / "versions").write_text(f"{version} {{ global: *; }};")
    compile_c = ("cc", "-shared", "-fPIC", "-nostdlib", "-xc", "-", "-xnone", "-o")
    run(*compile_c, "libsystem.so", "-Wl,--version-script=versions", input="void f(void) {}", cwd=tmp_path)
    run(*compile_c, "bin/program", "libsystem.so", input="void f(void); void g(void) { f(); }", cwd=tmp_path)
    for portable in ("OFF", "ON"):
        options = (f"-DCPACK_TEMPORARY_DIRECTORY={tmp_path}", f"-DCPACK_FLOTILLA_PORTABLE={portable}")
        done = subprocess.run(["cmake", *options, "-P", PACKAGE / "check_symbol_versions.cmake"],
                              capture_output=True, text=True, check=False)
        assert (f"bin/program needs {version}" in done.stderr) == is_too_new
        assert (done.returncode != 0) == (is_too_new and portable == "ON")
