"""programs -- the clients of the matrix: their versions, what starts them, what they need.

Versions stand where each language keeps them: python/requirements.txt, java/pom.xml, go/go.mod,
node/package-lock.json; those of Debian's packages are Debian's.
"""
import json
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path
from results import locked
from servers.apache_kafka import jars
from cluster import WITH_PROXY, build_bin

HERE = Path(__file__).resolve().parent


class Missing(Exception):
    """Why a client cannot run on this machine."""


@dataclass
class Client:
    name: str
    title: str
    version: str
    command: list
    environment: dict = field(default_factory=dict)
    # After a rebalance it may commit what another member reads by then, so that records come again: seen
    # against an Apache Kafka, too. No broker can tell; nothing is written while its consumer group balances itself.
    commits_late: bool = False
    # A member asks a new leader whether its position is still there (KIP-320: OffsetForLeaderEpoch), and only then reads on.
    validates: bool = False


def run(*words, **more):
    done = subprocess.run([WITH_PROXY, *map(str, words)], text=True, capture_output=True, check=False, **more)
    if done.returncode:
        raise Missing(f"{' '.join(map(str, words[:3]))} failed: {(done.stderr or done.stdout).strip()[-300:]}")
    return done.stdout


def built(name):
    """Where the other languages' builds go, beside ours."""
    folder = build_bin().parent.parent / "clients" / name
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def need(program):
    if not shutil.which(program):
        raise Missing(f"there is no {program}")


# ---- Debian's own ----


def debian(package):
    return run("dpkg-query", "-W", "-f", "${Version}", package).split("-")[0]


def kcat():
    return Client("kcat", "kcat", debian("kcat"), [sys.executable, HERE / "python/kcat.py"])


def librdkafka():
    return Client("librdkafka", "librdkafka, in C", debian("librdkafka1"), [build_bin() / "clients_rdkafka"])


def python3_kafka():
    return Client("python3-kafka", "kafka-python of Debian", debian("python3-kafka"), ["/usr/bin/python3", HERE / "python/kafka_python.py"])


# ---- Python ----


def python(package, program, **environment):
    def make():
        wanted = (HERE / "python/requirements.txt").read_text()
        folder = built("python")
        if not (folder / "done").exists() or (folder / "done").read_text() != wanted:
            run(sys.executable, "-m", "venv", "--clear", folder)
            run(folder / "bin/pip", "install", "-q", "-r", HERE / "python/requirements.txt")
            (folder / "done").write_text(wanted)
        version = re.search(rf"^{package}==(.*)$", wanted, re.M)[1]
        return Client(package, package, version, [folder / "bin/python", HERE / "python" / program], environment)
    return make


# ---- Java ----


def debian_java():
    """The SASL of kafka-clients before 3.9.1 calls Subject.getSubject, which fails from Java 23 on."""
    for program in Path("/usr/lib/jvm").glob("java-*-openjdk-*/bin/java"):
        if program.parts[-3].split("-")[1] in ("17", "21"):
            return program
    raise Missing("this client needs Java 17 or 21: install Debian's default-jre-headless")


def java(line, **environment):
    """Kafka's own client; line is that of its version. The same source, compiled with each."""
    def make():
        need("mvn")
        try:
            libraries = jars(f"clients-{line}")
        except subprocess.CalledProcessError as error:
            raise Missing(f"Maven has not brought kafka-clients {line}") from error
        classes = built(f"java/classes-{line}")
        runtime, release = (debian_java(), 17) if line == "2.8" else ("java", 25)
        run("javac", "--release", release, "-nowarn", "-d", classes, "-cp", libraries, HERE / "java/Client.java")
        version = next(Path(libraries).parent.glob("kafka-clients-*.jar")).stem.removeprefix("kafka-clients-")
        return Client(f"java-{line}", "kafka-clients", version, [
            runtime, "-Xmx96m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
            "-cp", f"{classes}:{libraries}", "Client"], environment, validates=True)
    return make


# ---- Go ----


def go(program, module, **more):
    def make():
        need("go")
        run("go", "build", "-o", built("go") / program, f"./{program}", cwd=HERE / "go")
        version = re.search(rf"^\s{module} v(.*)$", (HERE / "go/go.mod").read_text(), re.M)[1]
        return Client(program, module.removeprefix("github.com/"), version, [built("go") / program], **more)
    return make


# ---- Node ----


def node(program, package, **more):
    def make():
        need("npm")
        folder, wanted = built("node"), json.loads((HERE / "node/package.json").read_text())["dependencies"]
        for file in (HERE / "node").iterdir():
            if not (folder / file.name).exists() or (folder / file.name).read_text() != file.read_text():
                shutil.copy(file, folder)
                (folder / "done").unlink(missing_ok=True)
        if not (folder / "done").exists():
            run("npm", "ci", "--engine-strict", "--ignore-scripts", "--no-audit", "--no-fund", cwd=folder)
            (folder / "done").touch()
        return Client(program, package, wanted[package], ["node", folder / f"{program}.js"], **more)
    return make


NEXT = {"GROUP_PROTOCOL": "consumer"}  # KIP-848
CLIENTS = {
    "kcat": kcat,
    "librdkafka": librdkafka,
    "python3-kafka": python3_kafka,
    "confluent-kafka": python("confluent-kafka", "confluent.py"),
    "confluent-kafka-next": python("confluent-kafka", "confluent.py", **NEXT),
    "kafka-python": python("kafka-python", "kafka_python.py"),
    "aiokafka": python("aiokafka", "aiokafka_client.py"),
    "java-4.4": java("4.4"),
    "java-4.4-next": java("4.4", **NEXT),
    "java-3.9": java("3.9"),
    "java-2.8": java("2.8"),
    "franz-go": go("franz-go", "github.com/twmb/franz-go"),
    "sarama": go("sarama", "github.com/IBM/sarama"),
    "kafka-go": go("kafka-go", "github.com/segmentio/kafka-go", commits_late=True),
    "kafkajs": node("kafkajs", "kafkajs"),
    "platformatic": node("platformatic", "@platformatic/kafka", commits_late=True),
}
ALWAYS = ("kcat", "librdkafka", "python3-kafka")  # Debian's own


def client(name):
    """Ready to run, or Missing."""
    with locked(built("")):  # the gate's checks install the same clients at the same time
        made = CLIENTS[name]()
    made.name = name
    made.title += ", KIP-848" if made.environment == NEXT else ""
    return made
