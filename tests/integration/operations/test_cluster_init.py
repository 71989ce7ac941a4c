"""What `flotilla cluster init` writes and refuses. test_deployment.py runs the result."""

import json
import subprocess

import pytest
import yaml
from cluster import build_bin
from cryptography import x509

THREE = ("a.example", "b.example", "c.example")


@pytest.fixture
def root(tmp_path):
    return tmp_path / "cluster"


def init(root, *words):
    command = [build_bin() / "flotilla", "cluster", "init", root, *words, "--profile", ""]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def contents(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def configuration(root, host, role):
    return yaml.safe_load((root / host / f"{role}.yaml").read_text())


def test_each_machine_gets_a_valid_configuration_and_only_its_own_keys(root):
    hosts = ("a.example,10.0.0.1", "10.0.0.2", "fd00::3", "d.example")
    racks = [word for rack in ("no", "zone #2", "1", "a: b") for word in ("--rack", rack)]
    done = init(root, *hosts, *racks, "--allow", "10.0.0.0/24,fd00::/8", "-o", "json")
    rows = json.loads(done.stdout)
    assert [row["roles"] for row in rows] == ["controller,broker"] * 3 + ["broker"]

    for row, rack in zip(rows, racks[1::2], strict=True):
        machine, roles = root / row["host"], row["roles"].split(",")
        keys = {path for path, content in contents(machine).items() if b"PRIVATE KEY" in content}
        assert keys == {machine / f"tls/{role}/key.pem" for role in roles}
        assert {path.stat().st_mode & 0o777 for path in (*keys, machine / "metrics-token")} == {0o600}
        assert configuration(root, row["host"], "broker")["rack"] == rack
        for role in roles:
            assert configuration(root, row["host"], role)["node_id"] == row["node_id"]
            here = (machine / f"{role}.yaml").read_text().replace("/etc/flotilla", str(machine))
            (root / "here.yaml").write_text(here.replace("/var/log/flotilla", str(root)))
            subprocess.run(
                [build_bin() / f"flotilla-{role}", "--config", root / "here.yaml", "--check-config"], check=True
            )

    certificate = x509.load_pem_x509_certificate((root / "a.example/tls/broker/cert.pem").read_bytes())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert {str(name.value) for name in names} == {"spiffe://flotilla/broker/1", "a.example", "10.0.0.1"}
    assert configuration(root, "fd00::3", "broker")["listeners"]["kafka"]["advertised"] == "[fd00::3]:9092"


def test_common_options_reach_every_node_and_survive_an_update(root):
    remote = {"endpoint": "https://s3.example", "bucket": "records", "credentials_file": "/etc/flotilla/credentials"}
    root.mkdir()
    (root / "common.yaml").write_text(yaml.safe_dump({"remote": remote}))
    assert init(root, *THREE).returncode == 0
    assert init(root, "--update", *THREE, "d.example", "--allow", "10.0.0.0/24").returncode == 0
    assert [yaml.safe_load(path.read_text())["remote"] for path in root.glob("*/*.yaml")] == [remote] * 7


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ((), "missing argument"),
        (("a.example:9092",), "without ports"),
        (("../a",), "is not a machine"),
        (("0.0.0.0",), "is not a machine"),
        (("",), "is not a machine"),
        (("certs",), "has another use"),
        (("a.example", "A.example.", "c.example"), "given twice"),
        (("localhost", "b.example", "c.example"), "loopback"),
        ((*THREE, "d.example"), "d.example runs no controller"),
        ((*THREE, "--quorum", "2"), "1, 3 or 5"),
        ((*THREE, "--quorum", "5"), "at most the number of machines"),
        ((*THREE, "--rack", "one"), "once for each of the 3 machines"),
        (("a.example", "--rack", "two\nlines"), "printable"),
        ((*THREE, "--allow", "10.0.0.1/24"), "is not a network"),
    ],
)
def test_a_wrong_command_line_is_explained_and_writes_nothing(root, words, reason):
    done = init(root, *words)
    assert (done.returncode, reason in done.stderr, root.exists()) == (2, True, False), done.stderr


def test_update_adds_machines_and_keeps_every_certificate(root):
    assert init(root, THREE[0], "--update").returncode == 4
    assert init(root, THREE[0]).returncode == 0
    certificates = contents(root / "certs")

    assert init(root, *THREE, "--update").returncode == 0
    assert certificates.items() < contents(root / "certs").items()
    assert len(configuration(root, THREE[0], "controller")["controllers"]) == 3
    assert len({(root / host / "metrics-token").read_text() for host in THREE}) == 1


def test_an_existing_cluster_is_neither_replaced_nor_renumbered(root):
    assert init(root, *THREE).returncode == 0
    before = contents(root)
    for words, status, reason in (
        (THREE, 5, "use --update"),
        ((*reversed(THREE), "--update"), 2, "position is its node id"),
        ((THREE[0], "--update"), 2, "position is its node id"),
        ((*THREE, "--update", "--quorum", "1", "--allow", "10.0.0.0/8"), 2, "give their number with --quorum"),
    ):
        done = init(root, *words)
        assert (done.returncode, reason in done.stderr) == (status, True), done.stderr
        assert contents(root) == before

    (root / "certs/ca.pem").unlink()
    assert "restore the cluster's CA" in init(root, *THREE, "--update").stderr
