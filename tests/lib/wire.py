"""wire -- a raw client for tests: frames over a socket, messages by the schema files.

    with Connection("127.0.0.1:9092") as c:
        answer = c.ask("Metadata", 12, topics=None)           # decoded to the last byte, or an error
        c.send(golden_bytes); frame = c.receive()

Independent of the product's codec: it shares the schema files with it and nothing else. So what both
get wrong together is a schema that is wrong; that is what tests/golden/kafka is for, whose bytes come
from Kafka's own classes.
"""
import importlib.util
import re
import socket
import struct
import sys
import time
import uuid
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SCALARS = {"bool": ">?", "int8": ">b", "int16": ">h", "int32": ">i", "int64": ">q", "uint8": ">B", "uint16": ">H",
           "uint32": ">I", "uint64": ">Q", "float64": ">d"}
API_VERSIONS = 18


class WireError(Exception):
    pass


class Closed(WireError):
    """The other side ended the connection."""


class NoAnswer(WireError):
    """Nothing came in time."""


def _generator():
    spec = importlib.util.spec_from_file_location("generate", ROOT / "proto/generate.py")
    module = importlib.util.module_from_spec(spec)
    keep, sys.dont_write_bytecode = sys.dont_write_bytecode, True
    sys.path.append(str(ROOT / "proto"))  # for the generator's own modules
    try:
        spec.loader.exec_module(module)
    finally:
        sys.path.pop()
        sys.dont_write_bytecode = keep
    return module


generate = _generator()


# ---- bytes ----------------------------------------------------------------------------------------


class Reader:
    def __init__(self, data):
        self.data, self.at = memoryview(data), 0

    def take(self, count):
        if count < 0 or self.at + count > len(self.data):
            raise WireError(f"{count} bytes wanted at {self.at} of {len(self.data)}")
        self.at += count
        return bytes(self.data[self.at - count:self.at])

    def scalar(self, form):
        return struct.unpack(form, self.take(struct.calcsize(form)))[0]

    def uvarint(self):
        value = 0
        for shift in range(0, 35, 7):
            byte = self.take(1)[0]
            value |= (byte & 127) << shift
            if byte < 128:
                return value
        raise WireError("a varint of more than five bytes")

    def length(self, is_compact, form):
        return self.uvarint() - 1 if is_compact else self.scalar(form)

    def done(self):
        if self.at != len(self.data):
            raise WireError(f"{len(self.data) - self.at} bytes too many")


def uvarint(value):
    out = bytearray()
    while value >= 128:
        out.append(value & 127 | 128)
        value >>= 7
    out.append(value)
    return bytes(out)


def length(count, is_compact, form):
    return uvarint(count + 1) if is_compact else struct.pack(form, count)


# ---- messages, as their schema says ---------------------------------------------------------------


def holds(versions, version):
    return versions.lo <= version <= versions.hi


class Api:
    def __init__(self, schema):
        self.schema, self.key, self.name = schema, schema.key, schema.name
        self.versions, self.flexible = schema.versions, schema.flexible

    def is_flexible(self, version):
        return version >= self.flexible.lo

    def decode(self, which, version, data):
        """The fields as a dict; every byte must be used."""
        reader = Reader(data)
        fields = self._read_struct(reader, self.schema.scope[which], version)
        reader.done()
        return fields

    def encode(self, which, version, fields):
        return self._write_struct(self.schema.scope[which], version, fields)

    # -- reading --

    def _read_struct(self, reader, struct_, version):
        if isinstance(struct_, generate.Union):
            return self._read_union(reader, struct_, version)
        fields = [f for f in struct_.fields if holds(f.versions, version)]
        out = {f.name: self._read_field(reader, f, version) for f in fields if f.tag is None}
        if self.is_flexible(version):
            tags = {f.tag: f for f in fields if f.tag is not None}
            for _ in range(reader.uvarint()):
                tag, body = reader.uvarint(), Reader(reader.take(reader.uvarint()))
                if tag in tags:
                    out[tags[tag].name] = self._read_field(body, tags[tag], version)
                    body.done()
        return out

    def _read_union(self, reader, union, version):
        number = reader.scalar(SCALARS[union.kind.base])
        for (name, value, _), (_, member) in zip(union.kind.rows, union.members):
            if value == number:
                return {"kind": name, **(self._read_struct(reader, member, version) if member else {})}
        raise WireError(f"{union.cname}: no kind {number}")

    def _read_field(self, reader, f, version):
        compact = self.is_flexible(version)
        if f.is_array:
            count = reader.length(compact, ">i")
            if count < 0:
                return self._null(f, version)
            return [self._read_value(reader, f, version, compact) for _ in range(count)]
        if f.null and isinstance(f.type, generate.Struct):
            if reader.scalar(">b") < 0:
                return self._null(f, version)
        return self._read_value(reader, f, version, compact)

    def _read_value(self, reader, f, version, compact):
        if f.base in SCALARS:
            return reader.scalar(SCALARS[f.base])
        if f.base == "uuid":
            return uuid.UUID(bytes=reader.take(16))
        if f.base in ("string", "bytes", "records"):
            count = reader.length(compact, ">h" if f.base == "string" else ">i")
            if count < 0:
                return self._null(f, version)
            data = reader.take(count)
            return data.decode() if f.base == "string" else data
        if isinstance(f.type, generate.Enum):
            number = reader.scalar(SCALARS[f.type.base])
            return next((name for name, value, _ in f.type.rows if value == number), number)
        return self._read_struct(reader, f.type, version)

    def _null(self, f, version):
        if f.base != "records" and not (f.null and holds(f.null, version)):
            raise WireError(f"{self.name}: {f.name} is null")
        return None

    # -- writing --

    def _write_struct(self, struct_, version, values):
        unknown = set(values) - {f.name for f in struct_.fields}
        if unknown:
            raise WireError(f"{struct_.cname} has no {', '.join(unknown)}")
        fields = [f for f in struct_.fields if holds(f.versions, version)]
        out = b"".join(self._write_field(f, version, values) for f in fields if f.tag is None)
        if self.is_flexible(version):
            tagged = [(f.tag, self._write_field(f, version, values)) for f in fields if f.tag is not None and f.name in values]
            out += uvarint(len(tagged))
            out += b"".join(uvarint(tag) + uvarint(len(body)) + body for tag, body in sorted(tagged))
        return out

    def _default(self, f):
        if f.default == "null":
            return None
        if f.default is not None and f.base in SCALARS:
            return f.default == "true" if f.base == "bool" else float(f.default) if f.base == "float64" else int(f.default)
        if f.is_array:
            return []
        if f.base in SCALARS:
            return 0
        if f.null:
            return None
        return {"string": "", "bytes": b"", "records": b"", "uuid": uuid.UUID(int=0)}.get(f.base, {})

    def _write_field(self, f, version, values):
        value = values.get(f.name, self._default(f))
        compact = self.is_flexible(version)
        if f.is_array:
            if value is None:
                return length(-1, compact, ">i")
            return length(len(value), compact, ">i") + b"".join(self._write_value(f, version, v, compact) for v in value)
        if f.null and isinstance(f.type, generate.Struct):
            return b"\xff" if value is None else b"\x01" + self._write_struct(f.type, version, value)
        return self._write_value(f, version, value, compact)

    def _write_value(self, f, version, value, compact):
        if f.base in SCALARS:
            return struct.pack(SCALARS[f.base], value)
        if f.base == "uuid":
            return value.bytes
        if f.base in ("string", "bytes", "records"):
            form = ">h" if f.base == "string" else ">i"
            if value is None:
                return length(-1, compact, form)
            data = value.encode() if isinstance(value, str) else value
            return length(len(data), compact, form) + data
        if isinstance(f.type, generate.Enum):
            number = next(n for name, n, _ in f.type.rows if name == value) if isinstance(value, str) else value
            return struct.pack(SCALARS[f.type.base], number)
        return self._write_struct(f.type, version, value)


def _apis():
    schemas = [generate.parse_schema(str(p)) for p in sorted((ROOT / "proto/schema").rglob("*.schema"))]
    generate.resolve(schemas)
    return [Api(s) for s in schemas if s.key is not None]


APIS = {api.name: api for api in _apis()}
BY_KEY = {api.key: api for api in APIS.values()}


def request_header(api, version, correlation_id, client_id="wire.py"):
    text = client_id.encode()
    head = struct.pack(">hhih", api.key, version, correlation_id, len(text)) + text
    return head + (b"\0" if api.is_flexible(version) else b"")


def response_body(api, version, frame):
    """(correlation id, body) of a frame; the header's tags are read over."""
    reader = Reader(frame)
    correlation_id = reader.scalar(">i")
    if api.is_flexible(version) and api.key != API_VERSIONS:
        for _ in range(reader.uvarint()):
            reader.uvarint()
            reader.take(reader.uvarint())
    return correlation_id, frame[reader.at:]


# ---- connections ----------------------------------------------------------------------------------


class Connection:
    def __init__(self, address, seconds=30, source=None):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=seconds,
                                               source_address=(source, 0) if source else None)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.next_id = 1

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def send(self, frame):
        """A length in front, then the bytes as they are."""
        self.send_raw(struct.pack(">i", len(frame)) + frame)

    def send_raw(self, data):
        try:
            self.socket.sendall(data)
        except (BrokenPipeError, ConnectionResetError) as error:
            raise Closed(str(error)) from error

    def _exactly(self, count):
        data = bytearray()
        while len(data) < count:
            try:
                piece = self.socket.recv(count - len(data))
            except ConnectionResetError as error:
                raise Closed(str(error)) from error
            except socket.timeout as error:
                raise NoAnswer("no answer in time") from error
            if not piece:
                raise Closed(f"the connection ended after {len(data)} of {count} bytes")
            data += piece
        return bytes(data)

    def receive(self):
        count = struct.unpack(">i", self._exactly(4))[0]
        if not 0 <= count <= 200 << 20:
            raise WireError(f"a frame of {count} bytes")
        return self._exactly(count)

    def tell(self, name, version, /, **fields):
        """Sends; the correlation id that the answer will have."""
        api = APIS[name]
        self.next_id += 1
        self.send(request_header(api, version, self.next_id) + api.encode("request", version, fields))
        return self.next_id

    def ask(self, name, version, /, **fields):
        wanted = self.tell(name, version, **fields)
        correlation_id, body = response_body(APIS[name], version, self.receive())
        if correlation_id != wanted:
            raise WireError(f"answer {correlation_id} to request {wanted}")
        return APIS[name].decode("response", version, body)


# ---- record batches -------------------------------------------------------------------------------

BATCH = struct.Struct(">qiibIhiqqqhii")
BATCH_FIELDS = ("base_offset", "length", "leader_epoch", "magic", "crc", "attributes", "last_offset_delta", "base_timestamp",
                "max_timestamp", "producer_id", "producer_epoch", "base_sequence", "count")
CODECS = {0: "none", 1: "gzip", 2: "snappy", 3: "lz4", 4: "zstd"}
CRC_BEGIN = 21  # of a batch: what its CRC covers


def _crc32c_table():
    for value in range(256):
        for _ in range(8):
            value = value >> 1 ^ (0x82F63B78 if value & 1 else 0)
        yield value


CRC32C = list(_crc32c_table())


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC32C[(crc ^ byte) & 255] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def varint(value):
    return uvarint((value << 1 ^ value >> 63) & 0xFFFFFFFFFFFFFFFF)


def record(delta, value, time_delta=0, key=None):
    """One record without headers, at `delta` of its batch."""
    def part(data):
        return varint(-1) if data is None else varint(len(data)) + data
    body = b"\0" + varint(time_delta) + varint(delta) + part(key) + part(value) + varint(0)
    return varint(len(body)) + body


def record_batch(values=(b"v",), times=None, squeeze=None, crc=None, **header):
    """A batch of these values, written at `times` (ms). squeeze compresses the records; its codec's bits
    belong into attributes. Any field of the header can be given, also a wrong one."""
    times = list(times or [1_600_000_000_000] * len(values))
    first = times[0] if times else 0
    records = b"".join(record(i, value, time - first) for i, (value, time) in enumerate(zip(values, times)))
    records = squeeze(records) if squeeze else records
    fields = {"base_offset": 0, "length": BATCH.size - 12 + len(records), "leader_epoch": -1, "magic": 2, "crc": 0,
              "attributes": 0, "last_offset_delta": len(values) - 1, "base_timestamp": first,
              "max_timestamp": max(times, default=-1), "producer_id": -1, "producer_epoch": -1, "base_sequence": -1,
              "count": len(values), **header}
    data = BATCH.pack(*(fields[name] for name in BATCH_FIELDS)) + records
    crc = crc32c(data[CRC_BEGIN:]) if crc is None else crc
    return data[:CRC_BEGIN - 4] + struct.pack(">I", crc) + data[CRC_BEGIN:]


def recent_batch(values=(b"v",), **header):
    """A batch with the current time. The default time of record_batch is old enough for retention to delete it."""
    return record_batch(values, times=[int(time.time() * 1000)] * len(values), **header)


def batches(data):
    """The header of each whole batch in the bytes of a Fetch or of a segment, with codec and position."""
    at = 0
    while at + BATCH.size <= len(data):
        header = dict(zip(BATCH_FIELDS, BATCH.unpack_from(data, at)))
        if header["length"] < BATCH.size - 12 or at + 12 + header["length"] > len(data):
            return
        yield {**header, "codec": CODECS.get(header["attributes"] & 7, "?"), "position": at}
        at += 12 + header["length"]


# ---- what Kafka's own classes wrote ---------------------------------------------------------------

GOLDEN = ROOT / "tests/golden/kafka"
GOLDEN_LINE = re.compile(r"(\w+)_(request|response) v(\d+) (\w+) ([0-9a-f]*)")
HEADER_LINE = re.compile(r"request_header (\d+) v(\d+) ([0-9a-f]+)")


def snake(name):
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", name).lower()


def golden_headers():
    """{(key, version): bytes} of the request headers."""
    found = (HEADER_LINE.fullmatch(line) for line in (GOLDEN / "header.txt").read_text().splitlines())
    return {(int(m[1]), int(m[2])): bytes.fromhex(m[3]) for m in found if m}


def golden_requests(api):
    """(version, variant, bytes) of each request of one API."""
    for line in (GOLDEN / f"{snake(api.name)}.txt").read_text().splitlines():
        if (m := GOLDEN_LINE.fullmatch(line)) and m[1] == snake(api.name) and m[2] == "request":
            yield int(m[3]), m[4], bytes.fromhex(m[5])
