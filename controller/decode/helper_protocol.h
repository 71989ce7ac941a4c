/* What a decoder and its helper process exchange over the helper's standard input, a socket.
 *
 * Each message is an int32 size and that many bytes. Numbers are big-endian, and a `field` is an
 * int32 size and that many bytes too. A request has a field for each of its calls. The response has a
 * field with the result of the first call, and of as many of the next as limits.h allows.
 *
 *     load      one of the int8 HELPER_LOAD_*, int32 slot, and for each file a field
 *               with its name and one with its text. A file follows those that it refers to. The
 *               result is HELPER_HAS_CHOICES if a value may fit several branches of an Avro union.
 *     decode    int8 HELPER_DECODE, int32 slot, the payload. A Protobuf payload begins with its
 *               message indexes.
 *     encode    int8 HELPER_ENCODE, int32 slot, a field with the name of a type or nothing, and JSON.
 *               The result holds a field with the message indexes, if any, and the payload.
 *     edit      int8 HELPER_ENCODE_EDIT, int32 slot, a field with the payload from which the JSON was
 *               decoded before it was edited, and the rest as for encode.
 *     select    int8 HELPER_SELECT_UNFRAMED, int32 slot, the name of a type or nothing. The slot's
 *               payloads then have that type, and neither a schema id nor message indexes.
 *     describe  int8 HELPER_DESCRIBE, int32 0, a schema. A `schema` is an int8 schema_language, an
 *               int8 count of references, these as files, and a field with its text. The result
 *               holds the fingerprints of struct schema_description, and a field for each text.
 *     compare   int8 HELPER_COMPARE, int32 0, the new and the old schema, int8 schema_direction.
 *               The result holds a line for each problem.
 *     result    int8 HELPER_OK and the JSON, if any; or int8 HELPER_REJECTED and the reason. If the
 *               record's type has a name, a line feed and that name follow the JSON. */
#ifndef FLOTILLA_DECODE_HELPER_PROTOCOL_H
#define FLOTILLA_DECODE_HELPER_PROTOCOL_H

#define HELPER_PROGRAM "flotilla-schema-helper"
/* Its only argument. A package upgrade can replace the helper under a running controller. */
#define HELPER_PROTOCOL "--protocol=4"

enum helper_request {
    HELPER_LOAD_AVRO = 1,
    HELPER_LOAD_PROTOBUF,
    HELPER_DECODE,
    HELPER_DESCRIBE,
    HELPER_COMPARE,
    HELPER_ENCODE,
    HELPER_LOAD_JSON,
    HELPER_SELECT_UNFRAMED,
    HELPER_ENCODE_EDIT,
};
#define HELPER_HAS_CHOICES "choices"
enum helper_response { HELPER_OK, HELPER_REJECTED };
enum helper_exit { HELPER_EXIT_USAGE = 2, HELPER_EXIT_NO_MEMORY = 3 };

#endif
