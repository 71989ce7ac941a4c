"""A pytest fixture that runs the image `flotilla` with Testcontainers."""

from collections.abc import Iterator

import pytest
from confluent_kafka import Consumer, Producer
from testcontainers.core.container import DockerContainer


@pytest.fixture(scope="session")
def bootstrap() -> Iterator[str]:
    container = DockerContainer("flotilla").with_exposed_ports(9092)
    container.with_env("FLOTILLA_DEV_OPTIONS", "--advertise-file /dev/shm/address")
    container.with_env("FLOTILLA_DEV_INIT", "flotilla topic create orders")
    with container:
        address = f"{container.get_container_host_ip()}:{container.get_exposed_port(9092)}"
        # This also ends if the container exits. After a restart, write the new address again.
        wait = f"echo {address} > /dev/shm/address; until flotilla-ready; do sleep 0.1; done"
        assert container.exec(["timeout", "120", "sh", "-c", wait]).exit_code == 0, container.get_logs()
        yield address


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
