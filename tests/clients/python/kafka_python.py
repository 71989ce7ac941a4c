"""kafka-python, 2.0.2 (Debian's python3-kafka) and newer."""
import contextlib
import importlib
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import NewTopic
from kafka.errors import KafkaError
from kafka.structs import OffsetAndMetadata
import lines

IS_OLD = hasattr(KafkaAdminClient, "describe_consumer_groups")  # 2.x


def token_provider(secret: str) -> object:
    base = object if IS_OLD else importlib.import_module("kafka.net.sasl.oauth").AbstractTokenProvider
    return type("FixedToken", (base,), {"token": lambda _: secret})()


SECURITY = lines.python_security(token_provider)


class Client(lines.Client):
    writer = codec = None

    def create(self, topic, partitions, replicas):
        admin = KafkaAdminClient(bootstrap_servers=self.bootstrap, **SECURITY)
        admin.create_topics([NewTopic(topic, partitions, replicas)])
        admin.close()

    def produce(self, topic, codec, first, count):
        if codec != self.codec:
            self.writer = KafkaProducer(bootstrap_servers=self.bootstrap, **SECURITY, acks="all", linger_ms=5, retries=100,
                                        compression_type=None if codec == "none" else codec)
            self.codec = codec
        sent = [self.writer.send(topic, value, key, headers) for key, value, headers in lines.records(first, count)]
        self.writer.flush(60)
        for answer in sent:
            answer.get(60)

    def consume(self, group, topic):
        self.member = KafkaConsumer(topic, bootstrap_servers=self.bootstrap, **SECURITY, group_id=group, enable_auto_commit=False,
                                    auto_offset_reset="earliest", session_timeout_ms=6000, heartbeat_interval_ms=500)
        self.member.partitions_for_topic(topic)  # else it joins without knowing them, and once more when it does: docs/reference/clients.md

    def read(self):
        places = {}
        try:
            polled = self.member.poll(100)
        except KafkaError as error:
            if not error.retriable:  # 3.0 also tells of a broker that has just died
                raise
            return
        for place, found in polled.items():
            for r in found:
                lines.got(r.partition, r.offset, r.timestamp, r.key, r.value, r.headers)
            places[place] = found[-1].offset + 1
        if places:
            with contextlib.suppress(KafkaError):  # while the consumer group rebalances: its next reader gets them, too
                self.member.commit({place: offset_and_metadata(offset) for place, offset in places.items()})
                lines.committed({place.partition: offset for place, offset in places.items()})

    def leave(self):
        self.member.close()
        self.member = None

    def seek(self, topic, partition, time_ms):
        place = TopicPartition(topic, partition)
        reader = KafkaConsumer(bootstrap_servers=self.bootstrap, **SECURITY)
        reader.assign([place])
        reader.seek(place, reader.offsets_for_times({place: time_ms})[place].offset)
        first = next(reader)
        reader.close()
        return [first.offset]

    def describe(self, topic, group):
        admin = KafkaAdminClient(bootstrap_servers=self.bootstrap, **SECURITY)
        partitions = admin.describe_topics([topic])[0]["partitions"]
        state, members, committed = (told if IS_OLD else told_anew)(admin, group)
        brokers = len(admin.describe_cluster()["brokers"])
        admin.close()
        return [f"brokers={brokers}", f"partitions={len(partitions)}", f"state={state}", f"members={len(members)}",
                f"committed={sum(place.offset for place in committed.values())}"]

    if not IS_OLD:
        def delete(self, topic, partition, offset):
            admin = KafkaAdminClient(bootstrap_servers=self.bootstrap, **SECURITY)
            place = TopicPartition(topic, partition)
            low = admin.delete_records({place: offset})[place]["low_watermark"]
            admin.close()
            return [low]


def told(admin, group):
    found = admin.describe_consumer_groups([group])[0]
    return found.state, found.members, admin.list_consumer_group_offsets(group)


def told_anew(admin, group):
    found = admin.describe_groups([group])[group]
    return found["group_state"], found["members"], admin.list_group_offsets(group)[group]


def offset_and_metadata(offset):
    """Newer ones have a leader epoch, too."""
    return OffsetAndMetadata(offset, "", *[-1] * (len(OffsetAndMetadata._fields) - 2))


if __name__ == "__main__":
    lines.serve(Client)
