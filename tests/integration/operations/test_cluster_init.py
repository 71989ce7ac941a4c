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
        ((THREE[0], "d.example", "e.example", "--update"), 2, "position is its node id"),
        ((THREE[0], "d.example", THREE[2], THREE[1], "--update"), 2, "position is its node id"),
        ((*THREE, "--update", "--quorum", "1", "--allow", "10.0.0.0/8"), 2, "give their number with --quorum"),
    ):
        done = init(root, *words)
        assert (done.returncode, reason in done.stderr) == (status, True), done.stderr
        assert contents(root) == before

    (root / "certs/ca.pem").unlink()
    assert "restore the cluster's CA" in init(root, *THREE, "--update").stderr


def hosts_in_certificate(root, host, role):
    certificate = x509.load_pem_x509_certificate((root / host / "tls" / role / "cert.pem").read_bytes())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return names.get_values_for_type(x509.DNSName)


@pytest.mark.parametrize("edits_the_list", [False, True])
def test_update_replaces_one_machine_with_its_certificates(root, edits_the_list):
    machines = ("a.example", "d.example", "c.example")
    assert init(root, *THREE, "--allow", "10.0.0.0/24").returncode == 0
    kept = contents(root / "c.example/tls")
    if edits_the_list:
        (root / "machines.txt").write_text("\n".join(machines) + "\n")
    done = init(root, *machines, "--update")
    assert done.returncode == 0, done.stderr
    assert edits_the_list or "d.example replaces b.example" in done.stderr
    for role in ("broker", "controller"):
        assert hosts_in_certificate(root, "d.example", role) == ["d.example"]
        assert configuration(root, "d.example", role)["node_id"] == 2
    assert "2@d.example:9190" in configuration(root, "a.example", "broker")["controllers"]
    assert contents(root / "c.example/tls") == kept


def test_update_issues_no_certificate_again_for_another_spelling_of_a_host(root):
    machines = ("A.example", "fd00:0::1", "10.0.0.3")
    assert init(root, *machines).returncode == 0
    before = contents(root)
    assert init(root, *machines, "--update").returncode == 0
    assert contents(root) == before


RACKS = ("--rack", "east", "--rack", "zone #2", "--rack", "north")


def test_update_keeps_the_options_that_it_does_not_repeat(root):
    assert init(root, *THREE, *RACKS, "--allow", "10.0.0.0/24,fd00::/8", "--quorum", "1").returncode == 0
    before = contents(root)
    done = init(root, *THREE, "--update")
    assert (done.returncode, done.stderr) == (0, "")
    assert contents(root) == before

    done = init(root, *THREE, "d.example", "--update")
    assert (done.returncode, "d.example has none; give --rack" in done.stderr) == (2, True)
    assert contents(root) == before

    done = init(root, *THREE, "d.example", "--update", *RACKS, "--rack", "east", "--allow", "10.0.0.0/24")
    assert "fd00::/8 is no longer in `allow`" in done.stderr
    assert configuration(root, "d.example", "broker")["allow"] == ["10.0.0.0/24"]


def test_update_warns_if_the_earlier_options_are_gone(root):
    assert init(root, *THREE, *RACKS).returncode == 0
    for path in root.glob("*/broker.yaml"):
        path.unlink()
    assert "the earlier --allow and --rack are unknown" in init(root, *THREE, "--update").stderr


@pytest.mark.parametrize(
    ("text", "value", "roles"),
    [
        ("schema_registry.listen: 0.0.0.0:8081\n", "0.0.0.0:8081", {"controller"}),
        ("schema_registry:\n  url: https://registry.example:8081\n", "registry.example", {"controller"}),
        ("log.retention.hours: 31\n", "log.retention.ms: 31h", {"broker"}),
        ("\ufeff---\r\nlog_level: debug\r\n...\r\n", "debug", {"broker", "controller"}),
        ("  {super_users: ['User:zoë #1', 'User:b']}", "#1", {"broker", "controller"}),
        ("tls:\n  cluster: dial\ninsecure: true\n", "dial", {"broker", "controller"}),
        ("listeners:\n  local: {bind: '127.0.0.1:9099'}\n", "9099", {"broker"}),
    ],
)
def test_each_node_gets_the_common_options_that_it_has(root, text, value, roles):
    root.mkdir()
    (root / "common.yaml").write_text(text)
    done = init(root, *THREE)
    assert done.returncode == 0, done.stderr
    for role in ("broker", "controller"):
        command = [build_bin() / f"flotilla-{role}", "--config", f"{role}.yaml", "--print-config"]
        subprocess.run(command, cwd=root / THREE[0], check=True)
        assert (value in (root / THREE[0] / f"{role}.yaml").read_text()) == (role in roles)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("log_levle: info\n", "common.yaml:1:1: log_levle: unknown key; did you mean log_level?"),
        ("log_level: loud\n", "would reject it: log_level: 'loud'"),
        ("\nnode_id: 7\n", "common.yaml:2: node_id follows from the machine's position"),
        ("data: /mnt/flotilla\n", "write <node> for the node's name"),
        ("listeners.kafka.advertised: a.example:9092\n", "write <host> for the machine's host"),
        ("remote:\n\tbucket: records\n", "line 2 contains a tab"),
    ],
)
def test_common_options_that_a_node_would_reject_write_nothing(root, text, reason):
    root.mkdir()
    (root / "common.yaml").write_text(text)
    done = init(root, *THREE)
    assert (done.returncode, reason in done.stderr) == (1, True), done.stderr
    assert list(root.iterdir()) == [root / "common.yaml"]


@pytest.mark.parametrize(
    ("machines", "warning"),
    [
        ((",".join(THREE),), "separate machines with spaces"),
        (("10.0.0.1", "10.0.0.2", "10.0.0.9,10.0.0.10"), "separate machines with spaces"),
        (THREE[:2], "to survive a failure it needs three machines"),
    ],
)
def test_fewer_machines_than_were_probably_meant_cause_a_warning(root, machines, warning):
    assert warning in init(root, *machines, "--allow", "10.0.0.0/24").stderr


def test_a_forgotten_directory_is_refused(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    done = init(*(f"node{number}.example" for number in range(1, 5)))
    assert (done.returncode, "looks like a machine" in done.stderr, contents(tmp_path)) == (2, True, {})


def test_the_address_of_the_console_is_printed_unless_it_is_turned_off(root):
    assert "https://[fd00::1]:9645/console/" in init(root, "fd00::1").stdout
    (root / "common.yaml").write_text("console: false\n")
    output = init(root, "fd00::1", "--update").stdout
    assert ("flotilla user create" in output, "/console/" in output) == (True, False)


def test_the_http_api_is_offered_and_each_broker_of_a_machine_gets_its_own_port(root):
    words = (*THREE, "--brokers-per-machine", "2")
    assert "`http_api.listen: 0.0.0.0:8082`" in init(root, *words).stdout
    assert "http_api" not in (root / THREE[0] / "broker.yaml").read_text()
    (root / "common.yaml").write_text("http_api.listen: 0.0.0.0:8082\n")
    assert init(root, *words, "--update").returncode == 0
    for name, port in (("broker", 8082), ("broker-102", 8182)):
        assert f"0.0.0.0:{port}" in (root / THREE[1] / f"{name}.yaml").read_text()
    (root / "common.yaml").write_text("http_api.listen: 0.0.0.0:65500\n")
    assert "a broker would reject it" in init(root, *words, "--update").stderr


FOUR = (*THREE, "d.example")
ALLOW = ("--allow", "10.0.0.0/24")


def effective(root, host, node):
    """The options as the node reads them."""
    command = [build_bin() / f"flotilla-{node.split('-')[0]}", "--config", root / host / f"{node}.yaml",
               "--print-config"]
    return yaml.safe_load(subprocess.check_output(command, text=True))


def edit(path, old="", new="", appended=""):
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new) + appended)


def forget_generated(root):
    """Leaves the directory as 0.7.0 wrote it."""
    for path in root.glob("*/.*.generated"):
        path.unlink()


def test_common_options_override_the_generated_ones(root):
    root.mkdir()
    (root / "common.yaml").write_text("""
listeners:
  kafka: {authentication: [SCRAM-SHA-512]}
  outside: {bind: "0.0.0.0:9094", advertised: "<host>:9094", authentication: [mtls]}
data: /mnt/<node>
http: 127.0.0.1:7000
allow: [10.1.0.0/16]
broker.rack: <host>
""")
    words = (*THREE, "fd00::4", "--brokers-per-machine", "2")
    for more in ((), ("--update",)):
        done = init(root, *words, *more)
        assert (done.returncode, done.stderr) == (0, "")
    broker, controller = effective(root, "fd00::4", "broker-104"), effective(root, "a.example", "controller")
    assert broker["listeners"]["kafka"]["authentication"] == ["SCRAM-SHA-512"]
    assert broker["listeners"]["outside"]["advertised"] == "[fd00::4]:9194"
    assert (broker["data"], broker["http"], broker["rack"]) == ("/mnt/broker-104", "127.0.0.1:7100", "fd00::4")
    assert (controller["data"], controller["http"]) == ("/mnt/controller", "127.0.0.1:7001")
    assert broker["allow"] == controller["allow"] == ["10.1.0.0/16"]
    assert "also given on the command line" in init(root, *words, "--update", *ALLOW).stderr


@pytest.mark.parametrize("is_of_0_7", [False, True])
def test_update_keeps_edits_and_gives_a_new_machine_those_that_all_others_have(root, is_of_0_7):
    assert init(root, *THREE, *ALLOW).returncode == 0
    for host in THREE:
        edit(root / host / "broker.yaml", "[mtls, ", "[PLAIN, mtls, ", "log.retention.ms: -1 # the ledger\n"
             f"deny_principals: [User:mallory]\nlisteners.kafka.tls.cert: /a.pem\nlisteners.kafka.tls.key: /a.key\n"
             f"listeners.b: {{bind: '{host}:9094', authentication: [mtls]}}\n")
        edit(root / host / "broker.yaml", "audit_file: /var/log/flotilla/broker-audit.log\n")
    edit(root / "b.example/broker.yaml", "/var/lib/flotilla/broker", "/mnt/big")
    edited = {path: path.read_text() for path in root.glob("*/*.yaml")}
    if is_of_0_7:
        forget_generated(root)

    done = init(root, *FOUR, "--update")
    assert done.returncode == 0, done.stderr
    assert {path: path.read_text() for path in edited} == edited
    (warning,) = done.stderr.splitlines()
    assert f"d.example/broker.yaml does not get the edit of data in {root}/b.example/broker.yaml" in warning
    added = effective(root, "d.example", "broker")
    assert "PLAIN" in added["listeners"]["kafka"]["authentication"]
    assert added["listeners"]["b"]["bind"] == "d.example:9094"
    assert (added["log.retention.ms"], added["deny_principals"], added["audit_file"]) == (-1, ["User:mallory"], "")

    before = {host: effective(root, host, "broker") for host in FOUR}
    (root / "common.yaml").write_text("num.partitions: 9\n")
    assert init(root, *FOUR, "--update").stderr == ""
    assert all(effective(root, host, "broker") == before[host] | {"num.partitions": 9} for host in FOUR)


def test_a_cluster_that_was_edited_to_run_without_tls_stays_so_when_it_grows(root):
    assert init(root, THREE[0]).returncode == 0
    for path in root.glob("*/*.yaml"):
        options = yaml.safe_load(path.read_text())
        options.get("listeners", {}).get("kafka", {}).pop("authentication", None)
        kept = {key: value for key, value in options.items() if key not in ("tls", "http_tls", "http_token_file")}
        path.write_text(yaml.safe_dump(kept | {"insecure": True}))
    assert init(root, *THREE, "--update").stderr == ""
    for host in THREE:
        for role in ("broker", "controller"):
            options = effective(root, host, role)
            assert (options["insecure"], options["tls.cert"], len(options["controllers"])) == (True, "", 3)


def test_a_replacement_gets_the_edits_of_the_machine_that_it_replaces(root):
    assert init(root, "a.example").returncode == 0
    edit(root / "a.example/broker.yaml", appended="log.retention.ms: -1\n")
    assert init(root, "b.example", "--update").returncode == 0
    options = effective(root, "b.example", "broker")
    assert (options["log.retention.ms"], options["controllers"]) == (-1, ["1@b.example:9190"])


@pytest.mark.parametrize("is_of_0_7", [False, True])
def test_an_edit_overrides_common_yaml_until_that_changes(root, is_of_0_7):
    root.mkdir()
    (root / "common.yaml").write_text("num.partitions: 2\n")
    assert init(root, *THREE).returncode == 0
    edit(root / "a.example/broker.yaml", "num.partitions: 2", "num.partitions: 3")
    if is_of_0_7:
        forget_generated(root)
    assert init(root, *THREE, "--update").stderr == ""
    assert [effective(root, host, "broker")["num.partitions"] for host in THREE] == [3, 2, 2]

    (root / "common.yaml").write_text("num.partitions: 4\n")
    assert "a.example/broker.yaml: num.partitions was 3, and becomes 4" in init(root, *THREE, "--update").stderr
    assert [effective(root, host, "broker")["num.partitions"] for host in THREE] == [4, 4, 4]


@pytest.mark.parametrize(("file", "text", "reason"), [
    ("b.example/broker.yaml", "log.retenton.ms: -1\n", "so that its edits can be kept"),
    ("b.example/broker.yaml", "console: false\n", "console is not an option of this node"),
    ("common.yml", "log.retention.ms: -1\n", "common.yml would not be read"),
])
def test_update_writes_nothing_if_it_would_lose_an_option(root, file, text, reason):
    assert init(root, *THREE, *ALLOW).returncode == 0
    with (root / file).open("a") as edited:
        edited.write(text)
    before = contents(root)
    done = init(root, *FOUR, "--update")
    assert (done.returncode, reason in done.stderr, contents(root)) == (1, True, before), done.stderr


def test_update_writes_an_emptied_file_again(root):
    assert init(root, THREE[0]).returncode == 0
    (root / THREE[0] / "broker.yaml").write_text("")
    assert init(root, *THREE, "--update").stderr == ""
    assert [effective(root, host, "broker")["node_id"] for host in THREE] == [1, 2, 3]


@pytest.mark.parametrize(("edited", "common", "key", "value", "warns"), [
    ("log.retention.ms: 1d", "log.retention.hours: 2400", "log.retention.ms", "100d", True),
    ("log.retention.minutes: 60", "log: {retention.hours: -1, segment.bytes: 1GiB}", "log.retention.ms", -1, True),
    ("log.retention.hours: 24", "log.retention.ms: 86400000", "log.retention.ms", "1d", False),
    ("log.retention.ms: 2d", "log.retention.hours: 1\nlog.retention.minutes: 2880", "log.retention.ms", "2d", False),
    ("broker.rack: old", "rack: new", "rack", "new", True),
])
def test_update_compares_options_whatever_their_spelling(root, edited, common, key, value, warns):
    assert init(root, THREE[0]).returncode == 0
    edit(root / THREE[0] / "broker.yaml", appended=edited + "\n")
    (root / "common.yaml").write_text(common + "\n")
    done = init(root, THREE[0], "--update")
    assert (done.returncode, f"{key} was" in done.stderr) == (0, warns), done.stderr
    assert effective(root, THREE[0], "broker")[key] == value


def test_a_new_machine_gets_an_edit_that_the_others_spell_differently(root):
    assert init(root, *THREE, *ALLOW).returncode == 0
    for host, line in zip(THREE, ("ms: 30d", "hours: 720", "ms: 2592000000"), strict=True):
        edit(root / host / "broker.yaml", appended=f"log.retention.{line}\n")
    assert init(root, *FOUR, "--update").stderr == ""
    assert effective(root, "d.example", "broker")["log.retention.ms"] == "30d"


def test_every_host_and_node_in_a_common_value_is_replaced(root):
    root.mkdir()
    (root / "common.yaml").write_text("data: /mnt/<host>/<node>/<host>-<node>\n"
                                      "deny_principals: [User:<host>, User:<node>.<node>]\n")
    assert init(root, *THREE).returncode == 0
    options = effective(root, "b.example", "broker")
    assert options["data"] == "/mnt/b.example/broker/b.example-broker"
    assert options["deny_principals"] == ["User:b.example", "User:broker.broker"]
