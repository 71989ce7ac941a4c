#!/usr/bin/env python3
"""Writes a fixture for `flotilla user import`, from a real Kafka that runs for a moment.

    generate.py KAFKA_JARS OUT_DIRECTORY PORT

Before a snapshot, the users founder (from the storage tool), alice, bob and carol are created. After
it, bob gets a new password, carol is removed and dave is added. A password is NAME-secret.
"""
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from confluent_kafka import admin

SHA_256, SHA_512 = admin.ScramMechanism.SCRAM_SHA_256, admin.ScramMechanism.SCRAM_SHA_512


def upsert(user: str, mechanism: admin.ScramMechanism, password: str = "") -> object:
    info = admin.ScramCredentialInfo(mechanism, 4096)
    return admin.UserScramCredentialUpsertion(user, info, (password or f"{user}-secret").encode())


def change_users(port: int, log: Path) -> None:
    client = admin.AdminClient({"bootstrap.servers": f"127.0.0.1:{port}", "log_level": 0})

    def alter(*changes: object) -> None:
        for change in changes:
            for result in client.alter_user_scram_credentials([change], request_timeout=120).values():
                result.result()

    client.list_topics(timeout=180)
    alter(upsert("alice", SHA_256), upsert("alice", SHA_512), upsert("bob", SHA_512, "old"), upsert("carol", SHA_256))
    client.create_topics([admin.NewTopic("filler", 60, 1)])["filler"].result()
    while not any(int(path.name[:20]) > 60 for path in log.glob("*.checkpoint")):
        time.sleep(0.2)
    alter(upsert("bob", SHA_512), admin.UserScramCredentialDeletion("carol", SHA_256), upsert("dave", SHA_256))


def generate(jars: str, out: Path, port: int, scratch: Path) -> None:
    config, log = scratch / "server.properties", scratch / "data/__cluster_metadata-0"
    config.write_text(f"""process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{port + 1}
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port + 1}
advertised.listeners=PLAINTEXT://127.0.0.1:{port}
controller.listener.names=CONTROLLER
log.dirs={log.parent}
log.cleaner.dedupe.buffer.size=2000000
metadata.max.idle.interval.ms=0
metadata.log.max.record.bytes.between.snapshots=4096
""")
    java = ["java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{jars}/*"]
    subprocess.run([*java, "kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", config,
                    "--add-scram", "SCRAM-SHA-512=[name=founder,password=founder-secret]"], check=True)
    with subprocess.Popen([*java, "kafka.Kafka", config]) as kafka:
        try:
            change_users(port, log)
        finally:
            kafka.kill()
    out.mkdir(parents=True)
    for path in [*log.glob("*.log"), *log.glob("*.checkpoint")]:
        shutil.copy(path, out)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        generate(sys.argv[1], Path(sys.argv[2]), int(sys.argv[3]), Path(directory))
