"""faulty_members BOOTSTRAP CASE... -- runs cases of tests/clients/faulty-members side by side, on one broker.

A case is KIND/FAULT/STEP, and has its own group of librdkafka consumers. The healthy member talks to the broker. The
faulty one talks to a proxy, which injects the fault at the step. A member that dies or hangs is restarted more often
than the session timeout, and fails at that step again.
Prints {case: {"pause": s, "stall": s, "faults": count}}:

    pause   the longest time for which the healthy member got no record
    stall   the longest time after the last restart for which no member got a record of some partition
"""

import asyncio
import itertools
import json
import logging
import os
import struct
import sys
import time
from dataclasses import dataclass

from confluent_kafka import Consumer, KafkaException, Producer

TOPIC, PARTITIONS = "ticks", 4
SESSION_S, RESTART_S, LIVES, RECOVERY_S = 6, 4, 6, 18
METADATA, OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR = 3, 8, 9, 10
JOIN_GROUP, SYNC_GROUP, CONSUMER_GROUP_HEARTBEAT = 11, 14, 68
LOGGER = logging.getLogger("librdkafka")
LOGGER.disabled = True

CLASSIC = {
    "session.timeout.ms": SESSION_S * 1000,
    "heartbeat.interval.ms": 1000,
    "partition.assignment.strategy": "range",
}
SETTINGS = {
    "classic": CLASSIC,
    "static": CLASSIC,
    "cooperative": CLASSIC | {"partition.assignment.strategy": "cooperative-sticky"},
    "consumer": {"group.protocol": "consumer"},
    "consumer-static": {"group.protocol": "consumer"},
}


@dataclass(frozen=True)
class Step:
    """The fault comes with the member's `count`th request of an API."""

    api: int
    count: int = 1
    arrives: bool = True  # the broker gets the request, and the member no response
    is_first: bool = False  # the faulty member starts the group, and the count begins when the healthy one joins


def step_of(kind: str, name: str) -> Step:
    joins = 1 if kind == "static" else 2  # a dynamic member first gets its id
    return {
        "get-id": Step(JOIN_GROUP),
        "join": Step(JOIN_GROUP, joins),
        "before-sync": Step(SYNC_GROUP, arrives=False),
        "sync": Step(SYNC_GROUP),
        "fetch-offsets": Step(OFFSET_FETCH),
        "commit": Step(OFFSET_COMMIT),
        "leader-before-rejoin": Step(JOIN_GROUP, arrives=False, is_first=True),
        "leader-rejoin": Step(JOIN_GROUP, is_first=True),
        "leader-before-sync": Step(SYNC_GROUP, arrives=False, is_first=True),
        "leader-sync": Step(SYNC_GROUP, is_first=True),
        "first-heartbeat": Step(CONSUMER_GROUP_HEARTBEAT),
        "second-heartbeat": Step(CONSUMER_GROUP_HEARTBEAT, 2),
        "revoke": Step(CONSUMER_GROUP_HEARTBEAT, 2, is_first=True),
    }[name]


async def read_frame(reader: asyncio.StreamReader) -> bytes:
    size = await reader.readexactly(4)
    return size + await reader.readexactly(int.from_bytes(size, "big"))


class Proxy:
    """The network of one life of the faulty member."""

    def __init__(self, bootstrap: str, fault: str, step: Step | None) -> None:
        self.host, port = bootstrap.split(":")
        self.broker_port, self.port = int(port), 0
        self.fault, self.step, self.seen = fault, step, 0
        self.has_struck = self.is_down = False
        self.writers: list[asyncio.StreamWriter] = []

    async def start(self) -> str:
        self.server = await asyncio.start_server(self.serve, self.host, 0)
        self.port = self.server.sockets[0].getsockname()[1]
        return f"{self.host}:{self.port}"

    def stop(self) -> None:
        self.is_down = True
        if self.fault != "hangs":
            self.server.close()
            for writer in self.writers:
                writer.close()

    def is_due(self, api: int) -> bool:
        if self.step is None or self.has_struck or api != self.step.api:
            return False
        self.seen += 1
        return self.seen == self.step.count

    async def respond(self, broker: asyncio.StreamReader, member: asyncio.StreamWriter, apis: dict[bytes, int]) -> None:
        """Also puts the proxy in the place of the broker's advertised address."""
        theirs, ours = (self.host.encode() + struct.pack(">i", port) for port in (self.broker_port, self.port))
        try:
            while True:
                frame = await read_frame(broker)
                api = apis.pop(frame[4:8], None)
                if api is not None and not self.is_down:
                    member.write(frame.replace(theirs, ours) if api in (METADATA, FIND_COORDINATOR) else frame)
        except (asyncio.IncompleteReadError, OSError):
            return

    async def serve(self, requests: asyncio.StreamReader, member: asyncio.StreamWriter) -> None:
        responses, broker = await asyncio.open_connection(self.host, self.broker_port)
        self.writers += [member, broker]
        apis: dict[bytes, int] = {}  # by correlation id
        responding = asyncio.create_task(self.respond(responses, member, apis))
        try:
            while True:
                frame = await read_frame(requests)
                api = int.from_bytes(frame[4:6], "big")
                if self.is_down:
                    continue
                if not self.is_due(api):
                    apis[frame[8:12]] = api
                    broker.write(frame)
                    continue
                self.has_struck = True
                if self.step and self.step.arrives:
                    broker.write(frame)
                    await asyncio.sleep(0.1)  # so that the broker reads the request before the connection ends
                if self.fault == "reconnects":
                    break
                self.stop()
        except (asyncio.IncompleteReadError, OSError):
            pass
        responding.cancel()
        member.close()
        if not self.is_down:
            broker.close()


class Case:
    def __init__(self, bootstrap: str, name: str) -> None:
        self.bootstrap, self.name = bootstrap, name
        self.kind, self.fault, step = name.split("/")
        self.step = step_of(self.kind, step)
        self.members: list[tuple[Consumer, Proxy | None]] = []
        self.healthy_reads: list[float] = []
        self.reads: list[list[float]] = [[] for _ in range(PARTITIONS)]

    def add_member(self, address: str, proxy: Proxy | None) -> None:
        settings = {
            "bootstrap.servers": address,
            "group.id": f"{self.name}.{os.getpid()}".replace("/", "."),
            "log_level": 0,
            "auto.offset.reset": "earliest",
            "auto.commit.interval.ms": 1000,
            "fetch.wait.max.ms": 1000,
        } | SETTINGS[self.kind]
        if "static" in self.kind:
            settings["group.instance.id"] = "faulty" if proxy else "healthy"
        consumer = Consumer(settings, logger=LOGGER)
        consumer.subscribe([TOPIC])
        self.members.append((consumer, proxy))

    async def add_faulty(self, step: Step | None) -> Proxy:
        proxy = Proxy(self.bootstrap, self.fault, step)
        self.add_member(await proxy.start(), proxy)
        return proxy

    def poll(self) -> None:
        for consumer, proxy in self.members:
            if proxy and proxy.is_down:
                continue
            try:
                records = [record for record in consumer.consume(1000, 0) if not record.error()]
            except KafkaException:
                if not proxy:
                    raise
                continue  # a restarted static member of a consumer group is refused while its session lasts
            for partition in {record.partition() for record in records}:
                self.reads[partition].append(time.monotonic())
            if records and not proxy:
                self.healthy_reads.append(time.monotonic())

    async def run(self) -> dict[str, float]:
        if self.step.is_first:
            proxy = await self.add_faulty(None)
        else:
            self.add_member(self.bootstrap, None)
        while not all(self.reads):
            await asyncio.sleep(0.2)
        start = restarted = time.monotonic()
        if self.step.is_first:
            proxy.step = self.step
            self.add_member(self.bootstrap, None)
        elif self.fault == "reconnects":
            await self.add_faulty(self.step)
        else:
            for life in range(LIVES):
                restarted = time.monotonic()
                proxy = await self.add_faulty(self.step)
                await asyncio.sleep(RESTART_S)
                while life == 0 and not proxy.has_struck and time.monotonic() < start + RECOVERY_S:
                    await asyncio.sleep(0.2)
                proxy.stop()  # a later life may still wait for the rebalance
        await asyncio.sleep(RECOVERY_S)
        return {
            "pause": longest_gap(start, self.healthy_reads),
            "stall": max(longest_gap(restarted, reads) for reads in self.reads),
            "faults": sum(proxy.has_struck for _, proxy in self.members if proxy),
        }


def longest_gap(start: float, times: list[float]) -> float:
    return round(
        max(b - a for a, b in itertools.pairwise([start, *(t for t in times if t > start), time.monotonic()])), 1
    )


async def main(bootstrap: str, names: list[str]) -> None:
    cases = [Case(bootstrap, name) for name in names]
    producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0})
    results = asyncio.gather(*(case.run() for case in cases))
    for tick in itertools.count():
        if results.done():
            break
        for partition in range(PARTITIONS if tick % 4 == 0 else 0):
            producer.produce(TOPIC, b"tick", partition=partition)
        for case in cases:
            case.poll()
        await asyncio.sleep(0.1)
    print(json.dumps(dict(zip(names, results.result(), strict=True))), flush=True)
    os._exit(0)  # consumers without a network cannot be closed


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], sys.argv[2:]))
