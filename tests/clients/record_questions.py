"""Questions for answers.py about what Produce checks and changes inside a batch. Case names begin with "record_"."""

import gzip
import random
import time
from collections.abc import Callable, Sequence
from typing import Any

from odd_batches import MALFORMED, UNUSUAL, zstd_raw
from questions import T0, Kafka, case, pick
from wire import record, record_batch

GZIP, ZSTD = 1, 4
HOUR_MS = 3600000


CODECS: dict[str, tuple[int, Callable[[bytes], bytes]]] = {
    "plain": (0, bytes),
    "gzip": (GZIP, gzip.compress),
    "zstd": (ZSTD, zstd_raw),
}


def batch(
    codec: str, keys: Sequence[bytes | None], times: Sequence[int] = (), value: bytes = b"v", **header: int
) -> bytes:
    times = times or [T0] * len(keys)
    records = b"".join(record(i, value, t - times[0], key) for i, (key, t) in enumerate(zip(keys, times, strict=True)))
    return of_records(codec, records, times, **header)


def of_records(codec: str, records: bytes, times: Sequence[int], **header: int) -> bytes:
    bits, squeeze = CODECS[codec]
    return bytes(
        record_batch([b""] * len(times), times=times, squeeze=lambda _: squeeze(records), attributes=bits, **header)
    )


def outcome(answer: dict[str, Any]) -> list[Any]:
    """The error, and the positions in the batch of the records that it names."""
    return [answer["error_code"], [error["batch_index"] for error in answer["record_errors"]]]


@case
def record_keys_in_a_compacted_topic(k: Kafka) -> dict[str, Any]:
    k.create("keyed", configs={"cleanup.policy": "compact"})
    now = int(time.time() * 1000)
    out = {}
    for codec in CODECS:
        out[f"{codec}, all keys"] = outcome(k.produce("keyed", batch(codec, [b"a", b""])))
        out[f"{codec}, two missing"] = outcome(k.produce("keyed", batch(codec, [b"a", None, b"c", None])))
        out[f"{codec}, missing key and wrong time"] = outcome(
            k.produce("keyed", batch(codec, [None, b"b"], [now, now + 2 * HOUR_MS]))
        )
    out["not gzip"] = outcome(k.produce("keyed", record_batch(attributes=GZIP)))
    out["end"] = pick(k.offsets("keyed", -1), "offset")
    return out


@case
def record_times(k: Kafka) -> dict[str, Any]:
    k.create("bounded", configs={"message.timestamp.before.max.ms": str(HOUR_MS)})
    k.create("unbounded")
    now = int(time.time() * 1000)
    out = {}
    for codec in CODECS:
        for what, times in {
            "old": [now, now - 2 * HOUR_MS, now],
            "new": [now, now, now + 2 * HOUR_MS],
            "none": [now, -1],
        }.items():
            out[f"{codec}, {what}"] = outcome(k.produce("bounded", batch(codec, [b"k"] * len(times), times)))
        out[f"{codec}, new by default"] = outcome(
            k.produce("unbounded", batch(codec, [b"k"] * 2, [now, now + 2 * HOUR_MS]))
        )
    return out


@case
def record_largest_time_left_out(k: Kafka) -> dict[str, Any]:
    """Sarama before 1.45.1 leaves the largest timestamp of a batch at -1."""
    out = {}
    for codec in CODECS:
        k.produce(f"sarama-{codec}", batch(codec, [b"k"] * 3, [T0, T0 + 20, T0 + 10], max_timestamp=-1))
        out[codec] = [k.fetch(f"sarama-{codec}", 0)["records"], k.offsets(f"sarama-{codec}", T0 + 15)]
    return out


@case
def record_malformed(k: Kafka) -> dict[str, Any]:
    k.create("malformed", configs={"cleanup.policy": "compact"})
    first, second = record(0, b"v", key=b"k"), record(1, b"v", key=b"k")
    wanted = {
        "cut short": first + second[:-2],
        "one missing": first,
        "one more": first + second + second,
        "same offset": first + first,
    }
    return {
        f"{codec}, {what}": outcome(k.produce("malformed", of_records(codec, records, [T0, T0])))
        for codec in ("plain", "gzip")
        for what, records in wanted.items()
    }


@case
def record_odd_batches_in_a_default_topic(k: Kafka) -> dict[str, Any]:
    return {what: pick(k.produce("odd", odd), "error_code") for what, odd in (MALFORMED | UNUSUAL).items()}


@case
def record_zstd_windows(k: Kafka) -> dict[str, Any]:
    """zstd levels 20 to 22 declare windows of 32 to 128 MiB."""
    k.produce("windows", batch("zstd", [b"k"] * 3, [T0, T0 + 10, T0 + 20]))
    return {str(t): k.offsets("windows", T0 + t) for t in (5, 20)}


@case
def record_compression_types(k: Kafka) -> dict[str, Any]:
    """Each topic gets one batch per codec from an idempotent producer, and then the last batch again."""
    out = {}
    for stored in ("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"):
        topic = f"stored-{stored}"
        k.create(topic, configs={"compression.type": stored})
        sent = [
            batch(codec, [b"a", b"b"], [T0, T0 + 5], producer_id=9, producer_epoch=0, base_sequence=2 * i)
            for i, codec in enumerate(CODECS)
        ]
        out[f"{stored}, offsets"] = [
            pick(k.produce(topic, records), "error_code", "base_offset") for records in (*sent, sent[-1])
        ]
        out[f"{stored}, fetched"] = k.fetch(topic, 0)["records"]
    out["zstd for an old consumer"] = pick(k.fetch("stored-zstd", 0, 9), "error_code")
    out["zstd from an old producer"] = pick(k.produce("stored-zstd", record_batch(), 6), "error_code")
    return out


@case
def record_sizes(k: Kafka) -> dict[str, Any]:
    """max.message.bytes applies to the batch as it is sent, and again as it is stored."""
    k.create("inflated", configs={"compression.type": "uncompressed", "max.message.bytes": "1000"})
    k.create("deflated", configs={"compression.type": "gzip", "max.message.bytes": "1000"})
    k.create("opened", configs={"max.decompressed.message.bytes": "1000"})
    noise = random.Random(1).randbytes
    out = {
        "too large when stored": outcome(k.produce("inflated", batch("gzip", [b"k"], value=b"x" * 2000))),
        "too large as sent": outcome(k.produce("deflated", batch("plain", [b"k"], value=b"x" * 2000))),
    }
    for codec in ("plain", "gzip"):
        for count, size in ((1, 900), (1, 992), (1, 993), (1, 2000), (3, 900)):
            out[f"{codec}, {count} of {size} bytes"] = outcome(
                k.produce("opened", batch(codec, [b"k"] * count, value=noise(size)))
            )
    return out


@case
def record_in_sync_replicas(k: Kafka) -> dict[str, Any]:
    """The topic has one replica."""
    k.create("demanding", configs={"min.insync.replicas": "2"})
    return {
        **{f"acks {acks}": pick(k.produce("demanding", record_batch(), acks=acks), "error_code") for acks in (-1, 1)},
        "end": pick(k.offsets("demanding", -1), "offset"),
    }
