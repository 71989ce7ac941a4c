"""What the image's default command starts, in a directory that has the image's files."""

import shutil
import subprocess

import pytest
from cluster import ROOT, build_bin, eventually

NODE = {"FLOTILLA_CONTROLLERS": "controller1:9190", "FLOTILLA_LISTENERS__CONTROL__ADVERTISED": "b:9093",
        "FLOTILLA_LISTENERS__INTERNAL__ADVERTISED": "b:9092", "FLOTILLA_LISTENERS__EXTERNAL__ADVERTISED": "b:19092"}
# The real servers judge the configuration, but one that would start only prints its command line.
SERVER = """#!/bin/sh
case "$*" in *--print-config) exec '{real}' "$@" ;; esac
'{real}' "$@" --print-config > /dev/null && echo "${{0##*/}} $*"
"""


class Image:
    def __init__(self, root):
        self.root, self.bin = root, root / "usr/local/bin"
        shutil.copytree(ROOT / "configs/container", self.bin)
        for directory in ("etc/flotilla", "usr/share/flotilla/etc", "var/lib/flotilla", "dev/shm"):
            (root / directory).mkdir(parents=True)
        for role in ("broker", "controller"):
            for directory in ("etc/flotilla", "usr/share/flotilla/etc"):
                shutil.copy(ROOT / f"configs/container-{role}.yaml", root / directory / f"{role}.yaml")
            self.add(f"usr/local/bin/flotilla-{role}", SERVER.format(real=build_bin() / f"flotilla-{role}"))
        self.add("usr/local/bin/flotilla", '#!/bin/sh\necho "flotilla $*"\n')

    def add(self, path, text=""):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        with (self.root / path).open("a") as file:
            file.write(text)
        (self.root / path).chmod(0o755)

    def start(self, variables):
        return subprocess.Popen([self.bin / "flotilla-start"], env={"PATH": f"{self.bin}:/usr/bin:/bin", **variables},
                                cwd=self.root, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def run(self, variables):
        with self.start(variables) as process:
            out, err = process.communicate()
        return process.returncode, out, err

    def is_ready(self):
        return subprocess.run([self.bin / "flotilla-ready"], check=False).returncode == 0


@pytest.fixture
def image(tmp_path):
    return Image(tmp_path)


@pytest.mark.parametrize(("variables", "file"), [
    ({}, None),
    ({}, "var/lib/flotilla/lost+found/1"),
    ({}, "var/lib/flotilla/lock"),
    ({}, "var/lib/flotilla/flotilla-data/dev/broker/identity"),
    ({"FLOTILLA_SERVICE_HOST": "10.0.0.1", "FLOTILLA_BROKER_SERVICE_PORT_KAFKA": "9092",
      "FLOTILLA_PORT": "tcp://10.0.0.1:9092", "FLOTILLA_PORT_9092_TCP_ADDR": "10.0.0.1",
      "KAFKA_PORT": "tcp://10.0.0.2:9092"}, None),
    ({"FLOTILLA_BOOTSTRAP": "flotilla:9092", "KAFKA_BOOTSTRAP_SERVERS": "flotilla:9092",
      "FLOTILLA_VERSION": "1"}, None),
    ({"FLOTILLA_DEV_INIT": "true", "FLOTILLA_DEV_OPTIONS": "--set rack=a"}, None),
    ({"KAFKA_LOG_CLEANUP_POLICY": "compact"}, None),
])
def test_a_container_without_signs_of_a_node_runs_dev(image, variables, file):
    if file:
        image.add(file)
    status, out, err = image.run(variables)
    assert status == 0, err
    assert out.startswith("flotilla dev --bind 0.0.0.0 ")


@pytest.mark.parametrize(("variables", "file", "sign"), [
    ({"FLOTILLA_NODE_ID": "1"}, None, "FLOTILLA_NODE_ID is set"),
    ({"FLOTILLA_NODE_ID": "one"}, None, "flotilla-broker rejects the environment"),
    ({"FLOTILLA_CONTROLLERS": "a:9190"}, None, "FLOTILLA_CONTROLLERS is set"),
    ({"FLOTILLA_CONTROLLERS": "a:9190,b:9190"}, None, "FLOTILLA_CONTROLLERS is set"),
    ({"FLOTILLA_CONTROLERS": "a:9190"}, None, "FLOTILLA_CONTROLERS is set"),
    ({"FLOTILLA_LISTENERS__KAFKA__AUTHENTICATION": "SCRAM-SHA-512"}, None, ""),
    ({"FLOTILLA_LISTEN": "127.0.0.1:9190"}, None, "FLOTILLA_LISTEN is set"),
    ({"KAFKA_LISTENERS": "SASL_SSL://:9092"}, None, "KAFKA_LISTENERS is set"),
    ({"KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN"}, None, "KAFKA_SASL_ENABLED_MECHANISMS is set"),
    ({"FLOTILLA_TLS__CERTIFICATE": "/a.pem"}, None, "FLOTILLA_TLS__CERTIFICATE is set"),
    ({}, "etc/flotilla/broker.yaml", "etc/flotilla differs"),
    ({}, "etc/flotilla/controller.yaml", "etc/flotilla differs"),
    ({}, "etc/flotilla/tls/key.pem", "etc/flotilla differs"),
    ({}, "var/lib/flotilla/identity", "the volume contains identity"),
    ({}, "var/lib/flotilla/flotilla-data/broker-1/identity", "the volume contains flotilla-data/broker-1"),
])
def test_a_container_with_a_part_of_a_node_fails_and_names_it(image, variables, file, sign):
    image.add("var/lib/flotilla/flotilla-data/dev/initialized")
    if file:
        image.add(file, "# changed\n")
    status, out, err = image.run(variables)
    assert (status, out) == (2, "")
    assert "starting a broker, not flotilla dev, because " in err.splitlines()[0]
    assert sign in err.splitlines()[0]
    assert "FLOTILLA_DEV_OPTIONS='--set KEY=VALUE'" in err


APPLICATION = {"KAFKA_SECURITY_PROTOCOL": "PLAINTEXT", "KAFKA_TOPIC_USERS": "users", "KAFKA_SASL_USERNAME": "",
               "KAFKA_COMPRESSION_TYPE": "lz4", "KAFKA_CFG_LISTENERS": "PLAINTEXT://:9092",
               "KAFKA_SSL_CA": "first line\nKAFKA_SSL_KEY=second line", "KAFKA_SSL.ENABLED": "false"}


@pytest.mark.parametrize("wish", [{"FLOTILLA_DEV_INIT": "true"}, {"FLOTILLA_DEV_OPTIONS": ""},
                                  {"FLOTILLA_DEV_ON": "1"}])
def test_a_variable_for_dev_outranks_those_of_an_application(image, wish):
    status, out, err = image.run(APPLICATION | wish)
    assert status == 0, err
    assert out.startswith("flotilla dev --bind 0.0.0.0 ")


@pytest.mark.parametrize(("variables", "file", "sign"), [
    ({"FLOTILLA_NODE_ID": "1"}, None, "FLOTILLA_NODE_ID is set"),
    ({"FLOTILLA_CONTROLERS": "a:9190"}, None, "FLOTILLA_CONTROLERS is set"),
    ({"FLOTILLA_TLS__CERTIFICATE": "/a.pem"}, None, "FLOTILLA_TLS__CERTIFICATE is set"),
    ({}, "etc/flotilla/broker.yaml", "etc/flotilla differs"),
    ({}, "var/lib/flotilla/identity", "the volume contains identity"),
])
def test_a_variable_for_dev_outranks_no_other_sign_of_a_node(image, variables, file, sign):
    if file:
        image.add(file, "# changed\n")
    status, out, err = image.run(APPLICATION | {"FLOTILLA_DEV_INIT": "true"} | variables)
    assert (status, out) == (2, "")
    assert sign in err.splitlines()[0]
    assert "because KAFKA_" not in err


def test_a_container_with_only_an_applications_variables_is_told_what_to_set(image):
    status, _, err = image.run(APPLICATION | {"NOTE": "text\nFLOTILLA_DEV_INIT=true",
                                              "FLOTILLA_DEV_SERVICE_HOST": "10.0.0.1"})
    assert status == 2
    assert "set FLOTILLA_DEV_INIT=true" in err


def test_a_new_node_starts_beside_the_data_of_dev(start_cluster):
    cluster = start_cluster()
    cluster.down(wipe=False)
    for node in cluster.nodes.values():
        shutil.rmtree(node.data)
        (node.data / "flotilla-data/dev").mkdir(parents=True)
    cluster.up()
    assert cluster.ask("topic", "create", "orders", "--wait")


def test_another_port_is_refused_with_the_way_that_works_and_another_directory_is_used(image):
    status, _, err = image.run({"FLOTILLA_DEV_OPTIONS": "--port 19092"})
    assert status == 2
    assert "--advertise localhost:PORT" in err
    assert image.run({"FLOTILLA_DEV_OPTIONS": "--dir=/data --http-port 1"})[1].count("--dir") == 1


def test_a_changed_script_from_windows_runs_again(image):
    (image.bin / "flotilla").unlink()
    (image.bin / "flotilla").symlink_to(build_bin() / "flotilla")
    for word in ("first", "first", "second"):
        script = f"\ufeff#!/bin/bash\r\nset -o pipefail\r\necho {word} >> runs\r\n"
        (image.root / "etc/flotilla-init.sh").write_bytes(script.encode())
        with image.start({"FLOTILLA_DEV_OPTIONS": "--bind 127.0.0.1 --port 0",
                          "FLOTILLA_DEV_INIT": "echo \"it's\" '$x' >> runs"}) as dev:
            assert "is ready" in dev.stdout.readline()
            dev.terminate()
    assert (image.root / "runs").read_text() == "first\nit's $x\nsecond\nit's $x\n"


@pytest.mark.parametrize("end", ["\r", "\r\n", "\r\r\n"])
def test_init_commands_run_with_any_line_ending(image, end):
    (image.bin / "flotilla").unlink()
    (image.bin / "flotilla").symlink_to(build_bin() / "flotilla")
    lines = "#!/bin/bash\necho {} \\\n ran >> runs\n".replace("\n", end)
    (image.root / "etc/flotilla-init.sh").write_bytes(lines.format("file").encode())
    with image.start({"FLOTILLA_DEV_OPTIONS": "--bind 127.0.0.1 --port 0",
                      "FLOTILLA_DEV_INIT": lines.format("variable")}) as dev:
        assert "is ready" in dev.stdout.readline()
        dev.terminate()
    assert (image.root / "runs").read_text() == "file ran\nvariable ran\n"


def test_an_init_script_that_cannot_be_examined_is_not_taken_for_a_missing_one(image):
    """SELinux lets a container list the name of a file that lacks its label, and nothing else."""
    (image.root / "etc/flotilla-init.sh").symlink_to("missing")
    status, out, err = image.run({})
    assert (status, out) == (2, "")
    assert "chmod a+r" in err
    assert ":ro,z" in err


def test_a_missing_volume_is_no_evidence_of_an_empty_one(image):
    (image.root / "var/lib/flotilla").rmdir()
    status, _, err = image.run({})
    assert status == 2
    assert "cannot be read" in err


def test_a_container_that_is_configured_as_a_broker_runs_it(image):
    broker = (0, f"flotilla-broker --config {image.root}/etc/flotilla/broker.yaml\n", "")
    status, _, err = image.run(NODE)
    assert (status, "insecure: true" in err) == (2, True)
    assert image.run(NODE | {"FLOTILLA_INSECURE": "true"}) == broker
    (image.root / "etc/flotilla/broker.yaml").write_text("node_id: 2\n")
    assert image.run({}) == broker


@pytest.mark.parametrize("name", ["flotilla-init.sh", "flotilla-cluster.yaml"])
def test_a_directory_in_place_of_a_mounted_file_is_named(image, name):
    (image.root / "etc" / name).mkdir()
    status, _, err = image.run({})
    assert status == 2
    assert f"{name} is not a file" in err


def test_the_mounted_cluster_file_is_applied_before_the_init_commands(image):
    (image.bin / "flotilla").unlink()
    (image.bin / "flotilla").symlink_to(build_bin() / "flotilla")
    image.add("etc/flotilla-cluster.yaml", "topics: {orders: {}}\n")
    with image.start({"FLOTILLA_DEV_OPTIONS": "--bind 127.0.0.1 --port 0",
                      "FLOTILLA_DEV_INIT": "flotilla topic list > topics"}) as dev:
        try:
            assert "is ready" in dev.stdout.readline()
        finally:
            dev.terminate()
    assert "orders" in (image.root / "topics").read_text()


def test_the_health_check_passes_after_the_init_script_and_until_the_stop(image):
    (image.bin / "flotilla").unlink()
    (image.bin / "flotilla").symlink_to(build_bin() / "flotilla")
    (image.root / "etc/flotilla-init.sh").write_text("flotilla-ready || flotilla topic create orders\n")
    image.add("dev/shm/flotilla-ready")
    with image.start({"FLOTILLA_DEV_OPTIONS": "--bind 127.0.0.1 --port 0",
                      "FLOTILLA_DEV_INIT": "flotilla topic list > topics"}) as dev:
        try:
            assert "is ready" in dev.stdout.readline()
            eventually("the health check passes", image.is_ready, 120)
        finally:
            dev.terminate()
    assert dev.returncode == 0
    assert "orders" in (image.root / "topics").read_text()
    assert not image.is_ready()


@pytest.mark.parametrize("is_in_file", [True, False])
def test_a_failing_line_of_the_init_script_fails_the_start(image, is_in_file):
    (image.bin / "flotilla").unlink()
    (image.bin / "flotilla").symlink_to(build_bin() / "flotilla")
    failing = "flotilla topic describe missing | cat\ntrue\n"
    (image.root / "etc/flotilla-init.sh").write_text(failing if is_in_file else "true")
    status, out, err = image.run({"FLOTILLA_DEV_OPTIONS": "--bind 127.0.0.1 --port 0",
                                  "FLOTILLA_DEV_INIT": "true" if is_in_file else failing})
    assert (status, out) == (1, "")
    assert "the command of --init exited with status 4" in err
