"""The tarball of configs/package/build-tarball runs on glibc 2.34, with the C++ runtime of GCC 11.

Both come from conda-forge. They are put into a root directory that has nothing else."""

import json
import re
import shutil
import subprocess

import pytest
from cluster import ROOT, WITH_PROXY, build_bin
from hosts import bare_debian
from servers.dev_cluster import assert_round_trip, dev_process, read_addresses, run_against
from servers.identity_provider import write_certificate
from servers.schema_registry import SchemaRegistry, produce, recorded_records

pytestmark = [pytest.mark.skipif(bare_debian.HOST_CODENAME != "bookworm", reason="this tarball is built on bookworm"),
              pytest.mark.timeout(1500)]

NEWEST = {"GLIBC": [2, 34], "GLIBCXX": [3, 4, 29], "CXXABI": [1, 3, 13], "GCC": [11, 0]}
FROM_SYSTEM = {"libc.so.6", "libm.so.6", "libresolv.so.2", "libstdc++.so.6", "libgcc_s.so.1"}
ENTER = 'mount --rbind /dev "$0/dev" && mount -t proc proc "$0/proc" && exec chroot "$0" "$@"'


def run(*command):
    return subprocess.run(list(map(str, command)), check=True, text=True, stdout=subprocess.PIPE).stdout


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory):
    directory, build = tmp_path_factory.mktemp("tarball"), build_bin("release").parent
    tarball = re.search(r"package: (.*) generated", run(ROOT / "configs/package/build-tarball", build))[1]
    run("tar", "-xzf", tarball, "--strip-components=1", "-C", directory)
    return directory


@pytest.fixture
def old_system(tmp_path):
    if not bare_debian.is_possible() or not shutil.which("micromamba"):
        pytest.skip("this needs root for a chroot, and micromamba")
    conda, root = tmp_path / "conda", tmp_path / "root"
    run(WITH_PROXY, "micromamba", "create", "-q", "-y", "-p", conda, "--override-channels", "-c", "conda-forge",
        "--no-deps", "sysroot_linux-64=2.34", "libstdcxx-ng=11.2.0", "libgcc-ng=11.2.0")
    shutil.copytree(conda / "x86_64-conda-linux-gnu/sysroot/lib64", root / "lib64")
    for library in ("libstdc++.so.6", "libgcc_s.so.1"):
        shutil.copy(conda / "lib" / library, root / "lib64")
    for directory in ("dev", "proc", "tmp", "etc/pki/tls/certs"):
        (root / directory).mkdir(parents=True)
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
    return root


def test_no_file_needs_a_newer_symbol_version_or_another_library_of_the_system(unpacked):
    files = [file for file in unpacked.rglob("*") if file.is_file() and file.read_bytes().startswith(b"\x7fELF")]
    carried = {file.name for file in files}
    assert {"flotilla-broker", "flotilla-schema-helper", "libcurl.so.4", "libexpat.so.1"} <= carried
    for file in files:
        headers = run("objdump", "--private-headers", file)
        assert set(re.findall(r"NEEDED +(lib\S+)", headers)) <= carried | FROM_SYSTEM, file.name
        versions = re.findall(rf" ({'|'.join(NEWEST)})_(\S+)$", headers, re.M)
        assert versions, file.name
        for library, version in versions:
            assert list(map(int, version.split("."))) <= NEWEST[library], f"{file.name} needs {library}_{version}"


def test_a_cluster_runs_and_a_registry_is_trusted_through_red_hats_ca_bundle(unpacked, old_system, tmp_path):
    shutil.copytree(unpacked, old_system / "opt")
    enter = ["unshare", "--mount", "sh", "-c", ENTER, old_system]
    assert "version 2.34" in run(*enter, "/lib64/libc.so.6")
    flotilla, record = [*enter, "/opt/bin/flotilla"], recorded_records()["protobuf"]
    certificate = write_certificate(tmp_path)
    shutil.copy(certificate[0], old_system / "etc/pki/tls/certs/ca-bundle.crt")
    with dev_process(flotilla, "--port", 0, "--dir", "/tmp/dev") as dev, SchemaRegistry(certificate) as registry:
        addresses = read_addresses(dev)
        assert_round_trip(flotilla, addresses)
        registry.load_recording()
        run_against(flotilla, addresses, "topic", "create", "orders", "--wait")
        produce({"bootstrap.servers": addresses["bootstrap"]}, "orders", [record])
        # That needs libcurl, OpenSSL, the helper program and libprotobuf.
        decoded = run_against(flotilla, addresses, "consume", "orders", "--registry", registry.url)
        assert json.loads(decoded) == record["shown"]
    assert dev.returncode == 0


def test_the_relinked_expat_parses_a_document(unpacked):
    script = ("import ctypes, sys; expat = ctypes.CDLL(sys.argv[1]); expat.XML_ParserCreate.restype = ctypes.c_void_p;"
              "print(*(expat.XML_Parse(ctypes.c_void_p(expat.XML_ParserCreate(None)), text, 4, 1)"
              "        for text in (b'<a/>', b'<a/<')))")
    assert run("python3", "-c", script, unpacked / "lib/flotilla/libexpat.so.1") == "1 0\n"
