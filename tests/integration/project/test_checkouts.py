"""The build works in other people's checkouts, and the shipped recipes have what their systems need."""

import re
import shutil
import subprocess

import yaml
from cluster import ROOT
from manual.doc_pages import code_blocks


def test_a_clone_with_the_defaults_of_git_for_windows_has_the_same_bytes(tmp_path):
    names = [".gitattributes", "Dockerfile", "tests/lib/deps", "configs/container/flotilla-start",
             "examples/testing/init.sh", "common/base/version.h", "tests/fuzz/corpus/sqs_form/markup"]
    for name in names:
        (tmp_path / "origin" / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / "origin" / name)
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "core.autocrlf=true"]
    for words in (["init"], ["add", "."], ["commit", "-m", "sources"], ["clone", ".", tmp_path / "clone"]):
        subprocess.run([*git, *words], cwd=tmp_path / "origin", check=True, capture_output=True)
    assert [name for name in names if (tmp_path / "clone" / name).read_bytes() != (ROOT / name).read_bytes()] == []


def test_a_change_of_the_version_configures_again(tmp_path):
    subprocess.run(["cmake", "-S", ROOT, "-B", tmp_path, "-GNinja", "-DFLOTILLA_TESTS=OFF"],
                   check=True, capture_output=True)
    inputs = subprocess.check_output(["ninja", "-C", tmp_path, "-t", "query", "build.ninja"], text=True)
    assert "common/base/version.h" in inputs


def test_the_release_workflow_builds_its_tarball_with_the_strict_glibc_check():
    workflow = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())
    commands = [line for job in workflow["jobs"].values() for step in job["steps"]
                for line in step.get("run", "").splitlines()]
    assert "configs/package/build-tarball" in commands
    assert [line for line in commands if line.startswith("cpack") and "-G DEB" not in line] == []


def test_compose_labels_every_mounted_file_for_selinux():
    texts = [code_blocks("docs/test-your-application.md", "yaml")[0],
             *(file.read_text() for file in ROOT.glob("docker-compose*.yml"))]
    mounts = [mount for text in texts for service in yaml.safe_load(text)["services"].values()
              for mount in service.get("volumes", []) if mount.startswith((".", "/"))]
    assert mounts
    assert all(re.search(r"[:,]z$", mount) for mount in mounts)


def test_the_proxies_name_their_host():
    """HAProxy 3.3 otherwise verifies the client's Host header, and nginx gives the requests to another site."""
    assert "verifyhost queues.example sni str(queues.example)" in (ROOT / "configs/proxy/haproxy.cfg").read_text()
    assert "server_name queues.example;" in (ROOT / "configs/proxy/nginx.conf").read_text()
