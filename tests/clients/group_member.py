#!/usr/bin/python3
"""group_member BOOTSTRAP GROUP TOPIC [--instance NAME] -- a consumer of Debian's python3-kafka that says what
happens to it, a line of JSON each: {"assigned": [0, 1]}, {"revoked": [0]}, {"read": {"0": [first, last]}}.

What it has read it commits at once. SIGTERM: it leaves; SIGKILL: it does not. Its packages belong to
/usr/bin/python3. test_group_members.py starts several of them.
"""
import argparse
import json
import signal
import sys

from kafka import ConsumerRebalanceListener, KafkaConsumer

SESSION_MS = 10000


def say(**what):
    print(json.dumps(what), flush=True)


class Listener(ConsumerRebalanceListener):
    def on_partitions_assigned(self, assigned):
        say(assigned=sorted(p.partition for p in assigned))

    def on_partitions_revoked(self, revoked):
        say(revoked=sorted(p.partition for p in revoked))


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("bootstrap")
    p.add_argument("group")
    p.add_argument("topic")
    args = p.parse_args()
    stopped = []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    consumer = KafkaConsumer(bootstrap_servers=args.bootstrap, group_id=args.group, auto_offset_reset="earliest",
                             enable_auto_commit=False, session_timeout_ms=SESSION_MS, heartbeat_interval_ms=500,
                             metadata_max_age_ms=5000, retry_backoff_ms=50)
    consumer.subscribe([args.topic], listener=Listener())
    while not stopped:
        found = consumer.poll(timeout_ms=100)
        if not found:
            continue
        say(read={p.partition: [records[0].offset, records[-1].offset] for p, records in found.items()})
        consumer.commit()
    consumer.close(autocommit=False)
    say(left=True)


if __name__ == "__main__":
    sys.exit(main())
