"""A pytest fixture that runs `flotilla dev` from the PATH, on free ports and in a new directory."""

import json
import subprocess
from collections.abc import Iterator

import pytest
from confluent_kafka import Consumer, Producer


@pytest.fixture(scope="session")
def bootstrap(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    command = ["flotilla", "dev", "--port", "0", "--dir", str(tmp_path_factory.mktemp("flotilla")), "-o", "json",
               "--init", "flotilla topic create orders"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as dev:
        try:
            # It prints one object when it is ready, which also has http_api and schema_registry.
            printed = ""
            for line in dev.stdout or ():
                printed += line
                if line.rstrip().endswith("}"):
                    break
            assert printed, "flotilla dev did not start; see its standard error"
            yield json.loads(printed)["bootstrap"]
        finally:
            dev.terminate()


def test_an_order_comes_back(bootstrap: str) -> None:
    producer = Producer({"bootstrap.servers": bootstrap})
    producer.produce("orders", b"first order")
    assert producer.flush(60) == 0

    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    message = consumer.poll(60)
    consumer.close()
    assert message is not None
    assert message.value() == b"first order"
