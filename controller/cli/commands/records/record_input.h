/* Turns a line of produce's input into a record, as --key, --format, --input and --header say. */
#ifndef FLOTILLA_CLI_RECORD_INPUT_H
#define FLOTILLA_CLI_RECORD_INPUT_H

#include "controller/cli/client/cli.h"
#include "controller/cli/records/record_format.h"
#include "controller/decode/decode.h"
#include "controller/decode/json_tree.h"

/* Lives in the command's arena. */
struct record_input {
    const char *topic;
    bool is_json, skips_blank_lines;
    struct slice separator; /* null without --key */
    struct record_format format;
    struct record_header *headers; /* of every record */
    uint32_t headers_n;
};

/* What a JSON line says about its key or value, besides the bytes. All zeros for other lines. */
struct input_part {
    bool has_bytes;      /* value or value_base64 */
    bool is_undecodable; /* value_error */
    /* value_decoded, or a value that is neither a string nor null. Without it, the rest is zero. */
    const struct json_node *decoded;
    enum data_format format;
    const char *schema, *message; /* value_schema, and value_type for Protobuf; may be NULL */
};

struct input_line {
    struct record record;
    int32_t partition;
    int64_t offset; /* in that partition, of the record that a JSON line was exported from */
    struct input_part parts[2]; /* by enum record_part */
};

/* CLI_DONE, or CLI_USAGE after an error. */
int record_input_init(struct record_input *in, struct cli *cli);
/* Adds a header to every record, for an option that stands for one. The bytes are borrowed. */
void record_input_add_header(struct record_input *in, struct cli *cli, struct record_header header);

/* The result points into the line and into `a`. Its timestamp, partition and offset keep their values
 * unless the line has them. A JSON line has a partition only if it names the same topic.
 * NOT_FOUND: the line holds no record. INVALID: err says why. */
enum status record_input_parse(const struct record_input *in, struct slice line, struct arena *a,
                               struct input_line *out, struct err *err);

#endif
