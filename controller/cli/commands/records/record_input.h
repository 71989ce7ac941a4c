/* Turns a line of produce's input into a record, as --key, --format, --input and --header say. */
#ifndef FLOTILLA_CLI_RECORD_INPUT_H
#define FLOTILLA_CLI_RECORD_INPUT_H

#include "controller/cli/client/cli.h"
#include "controller/cli/records/record_format.h"

/* Lives in the command's arena. */
struct record_input {
    const char *topic;
    bool is_json;
    struct slice separator; /* null without --key */
    struct record_format format;
    struct record_header *headers; /* of every record */
    uint32_t headers_n;
};

/* CLI_DONE, or CLI_USAGE after an error. */
int record_input_init(struct record_input *in, struct cli *cli);
/* Adds a header to every record, for an option that stands for one. The bytes are borrowed. */
void record_input_add_header(struct record_input *in, struct cli *cli, struct record_header header);

/* The record points into the line and into `a`. Its timestamp and *partition keep their values
 * unless the line has them. A JSON line has a partition only if it names the same topic.
 * NOT_FOUND: the line holds no record. INVALID: err says why. */
enum status record_input_parse(const struct record_input *in, struct slice line, struct arena *a,
                               struct record *record, int32_t *partition, struct err *err);

#endif
