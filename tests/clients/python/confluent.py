"""confluent-kafka: the newest librdkafka."""
import contextlib
import os
import time
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
import lines

PATIENCE_S = 30
SECURITY = lines.rdkafka_security()
if os.environ.get("SECURITY_MECHANISM") == "OAUTHBEARER":
    SECURITY["oauth_cb"] = lambda _: (os.environ["SECURITY_SECRET"], time.time() + 3600)


class Client(lines.Client):
    writer = codec = None

    def __init__(self, bootstrap):
        super().__init__(bootstrap)
        self.admin = AdminClient({**SECURITY, "bootstrap.servers": bootstrap})

    def create(self, topic, partitions, replicas):
        self.admin.create_topics([NewTopic(topic, partitions, replicas)])[topic].result(PATIENCE_S)

    def produce(self, topic, codec, first, count):
        if codec != self.codec:
            self.writer = Producer({**SECURITY, "bootstrap.servers": self.bootstrap, "compression.type": codec, "linger.ms": 5,
                                    "enable.idempotence": True})
            self.codec = codec
        errors = []
        for key, value, headers in lines.records(first, count):
            self.writer.produce(topic, value, key, headers=headers, on_delivery=lambda error, _: error and errors.append(error))
        self.writer.flush()
        if errors:
            raise KafkaException(errors[0])

    def consume(self, group, topic):
        self.member = Consumer({**SECURITY, "bootstrap.servers": self.bootstrap, "group.id": group, "enable.auto.commit": False,
                                "auto.offset.reset": "earliest", **lines.protocol(
                                    {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500}, "group.protocol")})
        self.member.subscribe([topic])

    def read(self):
        found = [m for m in self.member.consume(100, 0.1) if not m.error()]
        for m in found:
            lines.got(m.partition(), m.offset(), m.timestamp()[1], m.key(), m.value(), m.headers())
        if found:
            places = {m.partition(): TopicPartition(m.topic(), m.partition(), m.offset() + 1) for m in found}
            with contextlib.suppress(KafkaException):  # while the consumer group rebalances: its next reader gets them, too
                done = self.member.commit(offsets=list(places.values()), asynchronous=False)
                lines.committed({place.partition: place.offset for place in done if not place.error})

    def leave(self):
        self.member.close()
        self.member = None

    def seek(self, topic, partition, time_ms):
        reader = Consumer({**SECURITY, "bootstrap.servers": self.bootstrap, "group.id": "nobody", "enable.auto.commit": False})
        reader.assign(reader.offsets_for_times([TopicPartition(topic, partition, time_ms)], PATIENCE_S))
        first = reader.poll(PATIENCE_S)
        reader.close()
        return [first.offset()]

    def delete(self, topic, partition, offset):
        place = TopicPartition(topic, partition, offset)
        return [self.admin.delete_records([place])[place].result(PATIENCE_S).low_watermark]

    def describe(self, topic, group):
        cluster = self.admin.list_topics(timeout=PATIENCE_S)
        partitions = cluster.topics[topic].partitions
        found = self.admin.describe_consumer_groups([group])[group].result(PATIENCE_S)
        return [f"brokers={len(cluster.brokers)}", f"partitions={len(partitions)}", f"replicas={len(partitions[0].replicas)}",
                f"state={found.state.name}", f"members={len(found.members)}"]


if __name__ == "__main__":
    lines.serve(Client)
