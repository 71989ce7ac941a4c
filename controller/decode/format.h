/* The formats in which a record's key or value can be read, and their names. Pure. */
#ifndef FLOTILLA_DECODE_FORMAT_H
#define FLOTILLA_DECODE_FORMAT_H

#include <stdbool.h>

/* Numbers are big-endian, as Kafka's serializers write them. */
enum data_format {
    FORMAT_AUTO,
    /* The plain formats, which need nothing but the bytes. */
    FORMAT_TEXT,
    FORMAT_JSON,
    FORMAT_HEX,
    FORMAT_INT8,
    FORMAT_INT16,
    FORMAT_INT32,
    FORMAT_INT64,
    FORMAT_UINT8,
    FORMAT_UINT16,
    FORMAT_UINT32,
    FORMAT_UINT64,
    FORMAT_FLOAT32,
    FORMAT_FLOAT64,
    FORMAT_UUID,
    FORMAT_MSGPACK,
    /* Kafka's internal topics. */
    FORMAT_CONSUMER_OFFSETS,
    FORMAT_TRANSACTION_STATE,
    /* Formats that need a schema. FORMAT_REGISTRY asks for whichever the schema has. */
    FORMAT_REGISTRY,
    FORMAT_AVRO,
    FORMAT_PROTOBUF,
    FORMAT_JSON_SCHEMA,
};

/* The names, in the order of the enum, as the choices of a command-line option. */
#define FORMAT_PLAIN_CHOICES                                                                       \
    "text|json|hex|int8|int16|int32|int64|uint8|uint16|uint32|uint64|float32|float64|uuid|msgpack"
#define FORMAT_SCHEMA_CHOICES "registry|avro|protobuf|json-schema"
#define FORMAT_CHOICES                                                                             \
    "auto|" FORMAT_PLAIN_CHOICES "|consumer-offsets|transaction-state|" FORMAT_SCHEMA_CHOICES

const char *data_format_name(enum data_format format);
/* Returns false if no format has this name. */
bool data_format_parse(const char *name, enum data_format *out);
/* The size in bytes of a number or a UUID, and 0 for the other formats. */
unsigned data_format_width(enum data_format format);

static inline bool data_format_is_signed(enum data_format format)
{
    return format >= FORMAT_INT8 && format <= FORMAT_INT64;
}

static inline bool data_format_is_plain(enum data_format format)
{
    return format >= FORMAT_TEXT && format <= FORMAT_MSGPACK;
}

static inline bool data_format_has_schema(enum data_format format)
{
    return format >= FORMAT_REGISTRY;
}

#endif
