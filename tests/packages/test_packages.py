"""Each way to install Flotilla gives programs that work outside the checkout.

tests/parts/60-packages builds the packages and runs this file."""

import contextlib
import json
import re
import shutil
import socket
import subprocess

import pytest
import release
from cluster import ROOT, build_bin, eventually, free_ports
from hosts import bare_debian
from manual.doc_pages import dead_links
from servers.dev_cluster import assert_round_trip, dev_process, read_addresses, run_against
from servers.schema_registry import SchemaRegistry, produce, recorded_records

PACKAGES = build_bin("release").parent / "packages"
CODENAME = bare_debian.HOST_CODENAME
UNITS = ("flotilla-broker.service", "flotilla-controller.service")


def run(*command, **options):
    return subprocess.run(list(map(str, command)), check=True, text=True, stdout=subprocess.PIPE, **options).stdout


def assert_protobuf_is_decoded(flotilla, addresses):
    """That needs the helper program, libprotobuf and libcurl."""
    record = recorded_records()["protobuf"]
    run_against(flotilla, addresses, "topic", "create", "orders", "--wait")
    produce({"bootstrap.servers": addresses["bootstrap"]}, "orders", [record])
    with SchemaRegistry() as registry:
        registry.load_recording()
        decoded = run_against(flotilla, addresses, "consume", "orders", "--registry", registry.url)
    assert json.loads(decoded) == record["shown"]


def assert_dev_works(flotilla, directory):
    with dev_process(flotilla, "--port", 0, "--dir", directory) as dev:
        addresses = read_addresses(dev)
        assert_round_trip(flotilla, addresses)
        assert_protobuf_is_decoded(flotilla, addresses)
    assert dev.returncode == 0


def bootstrapped(root, codename, *options):
    if not bare_debian.is_possible():
        pytest.skip("a chroot needs root")
    return bare_debian.bootstrapped(root, codename, *options)


@pytest.fixture(scope="module")
def debian(tmp_path_factory):
    with bootstrapped(tmp_path_factory.mktemp("debian") / "root", CODENAME) as system:
        yield system


def assert_key_set_is_requested(debian, controller):
    port = free_ports()
    (debian.root / "tmp/oauth.yaml").write_text(
        f"data: /tmp/oauth\nlisten: 127.0.0.1:{port}\nhttp: 127.0.0.1:{port + 1}\nauthentication: [OAUTHBEARER]\n"
        f"oauth: {{jwks: 'https://127.0.0.1:{port + 2}/keys', issuer: test, audience: test}}\n")
    with socket.create_server(("127.0.0.1", port + 2)) as key_server:
        key_server.settimeout(120)
        node = subprocess.Popen([*debian.prefix, controller, "--config", "/tmp/oauth.yaml"])
        try:
            with key_server.accept()[0] as download:
                assert download.recv(1) == b"\x16"  # a TLS handshake
        finally:
            node.kill()
            node.wait()


def test_the_tarball_needs_only_the_c_and_cxx_runtimes_and_can_be_moved(debian):
    (tarball,) = PACKAGES.glob("*.tar.gz")
    (debian.root / "opt/some where").mkdir()
    run("tar", "-xzf", tarball, "--strip-components=1", "-C", debian.root / "opt/some where")
    for program in ("flotilla", "flotilla-broker", "flotilla-controller", "flotilla-schema-helper"):
        from_system = re.findall(r"(\S+) => /(?!opt/)", debian.run("ldd", f"/opt/some where/bin/{program}"))
        assert set(from_system) <= {"libc.so.6", "libm.so.6", "libstdc++.so.6", "libgcc_s.so.1"}
    assert (debian.root / "opt/some where/share/doc/flotilla/licences/libuv1").exists() or \
           (debian.root / "opt/some where/share/doc/flotilla/licences/libuv1t64").exists()
    assert_dev_works([*debian.prefix, "/opt/some where/bin/flotilla"], "/tmp/dev")
    assert dead_links(debian.root / "opt/some where/share/doc/flotilla") == []
    assert_key_set_is_requested(debian, "/opt/some where/bin/flotilla-controller")


def test_the_tarball_uses_https_where_the_systems_libcurl_needs_a_newer_openssl(tmp_path):
    (tarball,) = PACKAGES.glob("*.tar.gz")
    with bootstrapped(tmp_path / "root", "trixie", "--include=libcurl4t64") as trixie:
        run("tar", "-xzf", tarball, "--strip-components=1", "-C", trixie.root / "opt")
        assert_key_set_is_requested(trixie, "/opt/bin/flotilla-controller")


def install(debian, deb):
    shutil.copy(deb, debian.root / "tmp/flotilla.deb")
    debian.run("apt-get", "update")
    return debian.run("apt-get", "install", "--yes", "--no-install-recommends", "/tmp/flotilla.deb")


@contextlib.contextmanager
def services(debian, port):
    """Runs the commands of the installed units as their user."""
    controller = f"127.0.0.1:{port}"
    settings = {UNITS[0]: [f"controllers={controller}", f"listeners.kafka.bind=127.0.0.1:{port + 1}",
                           f"listeners.control.bind=127.0.0.1:{port + 2}", f"http=127.0.0.1:{port + 3}"],
                UNITS[1]: [f"listen={controller}", f"http=127.0.0.1:{port + 4}"]}
    servers = []
    try:
        for unit in UNITS:
            text = (debian.root / "usr/lib/systemd/system" / unit).read_text()
            user, start = (re.search(rf"^{key}=(.*)", text, re.M)[1] for key in ("User", "ExecStart"))
            servers.append(subprocess.Popen([*debian.prefix, "setpriv", f"--reuid={user}", f"--regid={user}",
                                             "--clear-groups", *start.split(),
                                             *(word for s in settings[unit] for word in ("--set", s))]))
        check = ["flotilla", "cluster", "status", "--check", "-c", controller]
        eventually("a healthy cluster", lambda: debian.run(*check), seconds=120)
        yield {"controllers": controller}
    finally:
        for server in servers:
            server.terminate()
        assert [server.wait(120) for server in servers] == [0, 0]


def test_the_deb_installs_runs_as_its_units_say_and_keeps_the_data_when_purged(debian):
    (deb,) = PACKAGES.glob("*.deb")
    install(debian, deb)
    for path in ("man/man1/flotilla.1.gz", "man/man8/flotilla-broker.8.gz", "man/man8/flotilla-controller.8.gz"):
        assert subprocess.run(["man", "--warnings", "-l", debian.root / "usr/share" / path], check=True,
                              capture_output=True, text=True).stderr == ""
    for path in ("bash-completion/completions/flotilla", "zsh/vendor-completions/_flotilla",
                 "fish/vendor_completions.d/flotilla.fish", "doc/flotilla/operations/deployment.md",
                 "doc/flotilla/configs/prometheus/alerts.yaml", "doc/flotilla/configs/grafana/flotilla.json",
                 "doc/flotilla/examples/queues/outbox.py"):
        assert (debian.root / "usr/share" / path).is_file()
    assert dead_links(debian.root / "usr/share/doc/flotilla") == []

    assert "libprotobuf.so" in (libraries := debian.run("ldd", "/usr/bin/flotilla-schema-helper"))
    assert "not found" not in libraries

    _, version, _, commit = debian.run("flotilla", "--version").rstrip(")\n").split()
    status = debian.run("dpkg", "--status", "flotilla")
    assert f"\nVersion: {version.replace('-', '~')}" in status and f"commit {commit}." in status

    with services(debian, free_ports()) as addresses:
        assert_round_trip([*debian.prefix, "flotilla"], addresses)

    debian.run("apt-get", "purge", "--yes", "flotilla")
    assert not (debian.root / "usr/bin/flotilla").exists()
    assert any((debian.root / "var/lib/flotilla/broker").iterdir())


@pytest.mark.timeout(1500)  # It builds the release.
def test_the_deb_replaces_that_of_the_last_release_and_keeps_its_data_and_configuration(tmp_path):
    (deb,), port = PACKAGES.glob("*.deb"), free_ports()
    with bootstrapped(tmp_path / "root", CODENAME) as debian:
        flotilla = [*debian.prefix, "flotilla"]
        install(debian, release.debian_package(release.RELEASES[-1]))
        configuration = debian.root / "etc/flotilla/broker.yaml"
        configuration.write_text(edited := configuration.read_text() + "rack: edited\n")
        with services(debian, port) as addresses:
            assert_round_trip(flotilla, addresses)
            run_against(flotilla, addresses, "group", "reset", "readers", "greetings", "--to", "end")
            assert "keep the old version until they are restarted" in install(debian, deb)
            run_against(flotilla, addresses, "produce", "greetings", stdin="during\n")
        assert configuration.read_text() == edited

        with services(debian, port) as addresses:
            finalize = ("cluster", "upgrade", "--finalize", "-o", "json")
            levels = json.loads(eventually("finalizing", lambda: run_against(flotilla, addresses, *finalize), 120))
            history = [change["level"] for change in levels["history"]]
            assert history == sorted({release.RELEASES[-1].feature_level, release.NEWEST_LEVEL})
            run_against(flotilla, addresses, "produce", "greetings", stdin="after\n")
            assert run_against(flotilla, addresses, "consume", "greetings") == "hello\nduring\nafter\n"
            group = json.loads(run_against(flotilla, addresses, "group", "describe", "readers", "-o", "json"))
            assert [row["committed"] for row in group["partitions"]] == [1]


@pytest.mark.parametrize("unit", [*UNITS, "flotilla-broker@.service"])
def test_systemd_accepts_the_unit_and_rates_it_as_hardened(unit, tmp_path):
    text = (ROOT / "configs/package" / unit).read_text().replace("/usr/bin/", f"{build_bin('release')}/")
    (tmp_path / unit).write_text(text)
    assert run("systemd-analyze", "verify", "--man=no", tmp_path / unit, stderr=subprocess.STDOUT) == ""
    run("systemd-analyze", "security", "--offline=true", "--threshold=20", tmp_path / unit)  # 2.0 of 10


def system_calls_in(group):
    names = [line.strip() for line in run("systemd-analyze", "syscall-filter", group).splitlines()[1:]]
    return {call for name in names if name and name[0] != "#"
            for call in (system_calls_in(name) if name[0] == "@" else [name])}


def test_the_units_allow_every_system_call_that_the_servers_make(tmp_path):
    flotilla, trace = build_bin("release") / "flotilla", tmp_path / "trace"
    # The commands are traced too, because the console runs their code, and starts the helper as they do.
    assert_dev_works(["strace", "--daemonize", "--follow-forks", "--output-separately", "--output", trace, flotilla],
                     tmp_path / "dev")
    used = {call for file in tmp_path.glob("trace.*") for call in re.findall(r"^(\w+)\(", file.read_text(), re.M)}
    assert {"fdatasync", "accept4", "setitimer"} <= used
    assert used - (system_calls_in("@system-service") - system_calls_in("@privileged")) == set()


@pytest.mark.timeout(1500)
def test_a_source_archive_builds_and_installs(tmp_path):
    source, prefix = tmp_path / "source", tmp_path / "prefix"
    run("git", "-C", ROOT, "archive", "--prefix", "source/", "--output", tmp_path / "source.tar", "HEAD")
    run("tar", "-xf", tmp_path / "source.tar", "-C", tmp_path)
    # Without optimization the build takes a fraction of the time.
    run("cmake", "--preset", "release", "-DFLOTILLA_TESTS=OFF", "-DCMAKE_BUILD_TYPE=None", cwd=source)
    run("cmake", "--build", "--preset", "release", cwd=source)
    run("cmake", "--install", "build/release", "--prefix", prefix, cwd=source)
    shutil.rmtree(source)
    assert (prefix / "share/man/man1/flotilla.1.gz").is_file()
    assert run("git", "-C", ROOT, "rev-parse", "HEAD")[:8] in run(prefix / "bin/flotilla", "--version")
    assert_dev_works([prefix / "bin/flotilla"], tmp_path / "dev")
