#!/usr/bin/env python3
"""Runs the authorization matrix against Apache Kafka with its StandardAuthorizer, and records the answers in
tests/golden/kafka/authorization.answers. tests/integration/security/test_authorization.py compares Flotilla's
with them.

    acl_answers.py      needs Java and Maven, and takes about a minute
"""

import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from access import acl_matrix  # noqa: E402
from access.acl_cases import CASES, LONG_MS  # noqa: E402
from api_tables import FIRST_CONTROL_KEY  # noqa: E402
from cluster import HOST  # noqa: E402
from servers.apache_kafka import CONTROLLER_PORTS, ApacheKafka  # noqa: E402
from wire import APIS, Connection  # noqa: E402

PLAIN = (
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="root" user_root="root";'
)


def settings(anonymous: str, sasl: str, controller: str) -> dict[str, object]:
    return {
        "listeners": f"PLAINTEXT://{anonymous},SASL://{sasl},CONTROLLER://{controller}",
        "advertised.listeners": f"PLAINTEXT://{anonymous},SASL://{sasl}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "inter.broker.listener.name": "SASL",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "listener.name.controller.plain.sasl.jaas.config": PLAIN,
        "listener.name.sasl.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
        "listener.name.sasl.plain.sasl.jaas.config": PLAIN,
        "listener.name.sasl.scram-sha-256.sasl.jaas.config": (
            "org.apache.kafka.common.security.scram.ScramLoginModule required;"
        ),
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:root",
        "auto.create.topics.enable": "true",
        "offsets.topic.num.partitions": 1,
        "transaction.state.log.num.partitions": 1,
        "group.consumer.session.timeout.ms": LONG_MS,
        "group.consumer.max.session.timeout.ms": LONG_MS,
        "group.share.max.session.timeout.ms": LONG_MS,
        "log.cleaner.enable": "false",
    }


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        kafka = ApacheKafka(directory)
        port = kafka["broker1"].port
        anonymous, sasl, controller = (f"{HOST}:{p}" for p in (port, port + 1, port + CONTROLLER_PORTS))
        kafka.settings.update(settings(anonymous, sasl, controller))
        with kafka, Connection(sasl, seconds=120) as admin:
            admin.ask("SaslHandshake", 1, mechanism="PLAIN")
            admin.ask("SaslAuthenticate", 2, auth_bytes=b"\0root\0root")
            chosen = [case for case in CASES if APIS[case.api].key < FIRST_CONTROL_KEY and case.is_like_kafka]
            results = acl_matrix.Matrix(admin).run(chosen, sasl, anonymous)
    acl_matrix.write_answers(
        acl_matrix.answers_of(results),
        "Apache Kafka 4.4.0, StandardAuthorizer. Written by tests/clients/acl_answers.py.",
    )
    print(f"{len(results)} answers recorded")
    for violation in acl_matrix.violations(results):
        print(f"Kafka contradicts the case: {violation}")


if __name__ == "__main__":
    main()
