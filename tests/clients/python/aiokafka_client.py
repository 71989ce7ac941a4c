"""aiokafka. Its consumer lives in an event loop, which runs while it reads or obeys."""
import asyncio
import contextlib
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.abc import AbstractTokenProvider
from aiokafka.admin import AIOKafkaAdminClient, NewTopic, RecordsToDelete
from aiokafka.errors import KafkaError
import lines


class FixedToken(AbstractTokenProvider):
    def __init__(self, secret: str) -> None:
        self.secret = secret

    async def token(self) -> str:
        return self.secret


SECURITY = lines.python_security(FixedToken)


class Client(lines.Client):
    writer = codec = None

    def __init__(self, bootstrap):
        super().__init__(bootstrap)
        self.loop = asyncio.new_event_loop()

    def __getattribute__(self, name):
        """Commands and `read` are coroutines here."""
        found = super().__getattribute__(name)
        if not asyncio.iscoroutinefunction(found):
            return found
        return lambda *words: self.loop.run_until_complete(found(*words))

    @contextlib.asynccontextmanager
    async def admin(self):
        client = AIOKafkaAdminClient(bootstrap_servers=self.bootstrap, **SECURITY)
        await client.start()
        yield client
        await client.close()

    async def create(self, topic, partitions, replicas):
        async with self.admin() as admin:
            await admin.create_topics([NewTopic(topic, partitions, replicas)])

    async def produce(self, topic, codec, first, count):
        if codec != self.codec:
            if self.writer:
                await self.writer.stop()
            self.writer = AIOKafkaProducer(bootstrap_servers=self.bootstrap, **SECURITY, enable_idempotence=True, linger_ms=5,
                                           compression_type=None if codec == "none" else codec)
            await self.writer.start()
            self.codec = codec
        sent = [await self.writer.send(topic, value, key, headers=headers) for key, value, headers in lines.records(first, count)]
        await asyncio.gather(*sent)

    async def consume(self, group, topic):
        self.member = AIOKafkaConsumer(topic, bootstrap_servers=self.bootstrap, **SECURITY, group_id=group, enable_auto_commit=False,
                                       auto_offset_reset="earliest", session_timeout_ms=6000, heartbeat_interval_ms=500)
        await self.member.start()

    async def read(self):
        places = {}
        for place, found in (await self.member.getmany(timeout_ms=100)).items():
            for r in found:
                lines.got(r.partition, r.offset, r.timestamp, r.key, r.value, r.headers)
            places[place] = found[-1].offset + 1
        if places:
            with contextlib.suppress(KafkaError):  # while the consumer group rebalances: its next reader gets them, too
                await self.member.commit(places)
                lines.committed({place.partition: offset for place, offset in places.items()})

    async def leave(self):
        await self.member.stop()
        self.member = None

    async def seek(self, topic, partition, time_ms):
        place = TopicPartition(topic, partition)
        reader = AIOKafkaConsumer(bootstrap_servers=self.bootstrap, **SECURITY)
        await reader.start()
        reader.assign([place])
        reader.seek(place, (await reader.offsets_for_times({place: time_ms}))[place].offset)
        first = await reader.getone()
        await reader.stop()
        return [first.offset]

    async def delete(self, topic, partition, offset):
        place = TopicPartition(topic, partition)
        async with self.admin() as admin:
            return [(await admin.delete_records({place: RecordsToDelete(offset)}))[place]]

    async def describe(self, topic, group):
        async with self.admin() as admin:
            cluster = await admin.describe_cluster()
            partitions = (await admin.describe_topics([topic]))[0]["partitions"]
            committed = await admin.list_consumer_group_offsets(group)
        return [f"brokers={len(cluster['brokers'])}", f"partitions={len(partitions)}", f"replicas={len(partitions[0]['replicas'])}",
                f"committed={sum(place.offset for place in committed.values())}"]


if __name__ == "__main__":
    lines.serve(Client)
