#include "controller/decode/format.h"

#include <string.h>

static const char *const names[] = {
    [FORMAT_AUTO] = "auto",
    [FORMAT_TEXT] = "text",
    [FORMAT_JSON] = "json",
    [FORMAT_HEX] = "hex",
    [FORMAT_INT8] = "int8",
    [FORMAT_INT16] = "int16",
    [FORMAT_INT32] = "int32",
    [FORMAT_INT64] = "int64",
    [FORMAT_UINT8] = "uint8",
    [FORMAT_UINT16] = "uint16",
    [FORMAT_UINT32] = "uint32",
    [FORMAT_UINT64] = "uint64",
    [FORMAT_FLOAT32] = "float32",
    [FORMAT_FLOAT64] = "float64",
    [FORMAT_UUID] = "uuid",
    [FORMAT_MSGPACK] = "msgpack",
    [FORMAT_CONSUMER_OFFSETS] = "consumer-offsets",
    [FORMAT_TRANSACTION_STATE] = "transaction-state",
    [FORMAT_REGISTRY] = "registry",
    [FORMAT_AVRO] = "avro",
    [FORMAT_PROTOBUF] = "protobuf",
    [FORMAT_JSON_SCHEMA] = "json-schema",
};

const char *data_format_name(enum data_format format)
{
    return names[format];
}

bool data_format_parse(const char *name, enum data_format *out)
{
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(names[i], name) != 0) continue;
        *out = (enum data_format)i;
        return true;
    }
    return false;
}

unsigned data_format_width(enum data_format format)
{
    switch (format) {
    case FORMAT_INT8:
    case FORMAT_UINT8: return 1;
    case FORMAT_INT16:
    case FORMAT_UINT16: return 2;
    case FORMAT_INT32:
    case FORMAT_UINT32:
    case FORMAT_FLOAT32: return 4;
    case FORMAT_INT64:
    case FORMAT_UINT64:
    case FORMAT_FLOAT64: return 8;
    case FORMAT_UUID: return 16;
    default: return 0;
    }
}
