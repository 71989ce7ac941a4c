"""Batches of two records with correct checksums that no ordinary producer sends."""

import gzip
import struct

from wire import record, record_batch, uvarint, varint

GZIP, SNAPPY, LZ4, ZSTD = 1, 2, 3, 4
FIRST, SECOND = record(0, b"odd"), record(1, b"odd")
BOTH = FIRST + SECOND
LZ4_INDEPENDENT, LZ4_LINKED = b"\x60\x40\x82", b"\x40\x40\xc0"  # flags, block size, and their checksum


def zstd_raw(plain: bytes, window_log: int = 27) -> bytes:
    """One zstd frame without a content size that stores `plain` as it is and declares this window."""
    return b"\x28\xb5\x2f\xfd\x00" + bytes([window_log - 10 << 3]) + struct.pack("<I", len(plain) << 3 | 1)[:3] + plain


def lz4_raw(plain: bytes, descriptor: bytes = LZ4_INDEPENDENT) -> bytes:
    return b"\x04\x22\x4d\x18" + descriptor + struct.pack("<I", len(plain) | 1 << 31) + plain + bytes(4)


def snappy_raw(plain: bytes) -> bytes:
    """One literal of at most 60 bytes."""
    return bytes(uvarint(len(plain))) + bytes([len(plain) - 1 << 2]) + plain


def xerial(*blocks: bytes) -> bytes:
    framed = (struct.pack(">i", len(block)) + block for block in map(snappy_raw, blocks))
    return b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1) + b"".join(framed)


def _batch(records: bytes, codec: int = 0) -> bytes:
    return bytes(record_batch([b"", b""], squeeze=lambda _: records, attributes=codec))


def _with_second(body: bytes) -> bytes:
    return _batch(FIRST + varint(len(body)) + body)


MALFORMED = {
    "record cut short": _batch(BOTH[:-2]),
    "record cut short in lz4": _batch(lz4_raw(BOTH[:-2]), LZ4),
    "record cut short in snappy": _batch(snappy_raw(BOTH[:-2]), SNAPPY),
    "record cut short in zstd": _batch(zstd_raw(BOTH[:-2]), ZSTD),
    "record missing": _batch(record(0, b"long enough for two")),
    "record too many": _batch(BOTH + SECOND),
    "trailing byte": _batch(BOTH + b"\0"),
    "same offset": _batch(FIRST + FIRST),
    "byte after the headers": _with_second(b"\0\0\2\1\6odd\0\0"),
    "header missing": _with_second(b"\0\0\2\1\6odd\2"),
    "header without a name": _with_second(b"\0\0\2\1\6odd\2\1\1"),
    "negative header count": _with_second(b"\0\0\2\1\6odd\1"),
    "key of length -2": _with_second(b"\0\0\2\3\6odd\0"),
    "highest attribute bit": _with_second(b"\x80\0\2\1\6odd\0"),
    **{f"codec {codec} is false": _batch(BOTH, codec) for codec in (GZIP, SNAPPY, LZ4, ZSTD)},
    "codec gzip is cut short": _batch(gzip.compress(BOTH)[:-4], GZIP),
    "codec gzip has two members": _batch(gzip.compress(FIRST) + gzip.compress(SECOND), GZIP),
    "codec lz4 has linked blocks": _batch(lz4_raw(BOTH, LZ4_LINKED), LZ4),
    "codec lz4 has two frames": _batch(lz4_raw(FIRST) + lz4_raw(SECOND), LZ4),
    "codec zstd has a window of 256 MiB": _batch(zstd_raw(BOTH, 28), ZSTD),
    "two zstd frames": _batch(zstd_raw(BOTH[:3], 20) + zstd_raw(BOTH[3:], 20), ZSTD),
}
UNUSUAL = {
    "padded varint": _with_second(b"\0\x80\0\2\1\6odd\0"),
    "header with an empty name and no value": _with_second(b"\0\0\2\1\6odd\2\0\1"),
    "older second record": _batch(FIRST + record(1, b"odd", time_delta=-5)),
    "raw snappy": _batch(snappy_raw(BOTH), SNAPPY),
    "record across snappy blocks": _batch(xerial(BOTH[:3], BOTH[3:]), SNAPPY),
    "stored lz4 block": _batch(lz4_raw(BOTH), LZ4),
    "zstd window of 128 MiB": _batch(zstd_raw(BOTH), ZSTD),
}
