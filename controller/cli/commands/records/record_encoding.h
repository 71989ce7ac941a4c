/* Encodes the keys and values of flotilla produce, as its options and its JSON lines say. A subject
 * is looked up once, for the first record that needs it. Owned by the command. */
#ifndef FLOTILLA_CLI_RECORD_ENCODING_H
#define FLOTILLA_CLI_RECORD_ENCODING_H

#include "controller/cli/client/decoding.h"
#include "controller/cli/commands/records/copied_ids.h"
#include "controller/cli/commands/records/record_input.h"
#include "controller/cli/files/lines.h"
#include "controller/decode/schema_choice.h"

struct part_encoding {
    enum data_format format; /* FORMAT_AUTO unless an option for this part asks for one */
    bool has_file;
    struct schema_choice schema;
    const char *type;
    bool lacks_subject; /* the registry has said so */
    struct copied_ids copied_ids;
};

/* All zeros can be closed. */
struct record_encoding {
    const struct lines *lines; /* those after the current one, for the look-ahead; may be NULL */
    /* private */
    struct cli *cli;
    const struct record_input *input;
    const char *topic;
    struct decoder *decoder; /* NULL until it is needed */
    bool has_encode_option;
    struct part_encoding parts[2]; /* by enum record_part */
};

/* Returns CLI_DONE, or CLI_USAGE after reporting a mistake in the options. */
int record_encoding_open(struct record_encoding *e, struct cli *cli, const struct record_input *in);
/* For a staging topic, whose records have the subjects of its target. Returns an enum cli_exit. */
int record_encoding_use_target(struct record_encoding *e, struct brokers *brokers);
void record_encoding_close(struct record_encoding *e);

/* Whether each value is JSON for a schema, so that a blank line cannot be a record. */
bool record_encoding_needs_json(const struct record_encoding *e);
/* Replaces the text in the line's record with bytes in `a`. */
bool record_encoding_apply(struct record_encoding *e, struct input_line *line, struct arena *a,
                           struct err *err);

#endif
