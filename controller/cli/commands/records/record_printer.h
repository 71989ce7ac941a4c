/* Prints the records of flotilla consume, as its options --key, --format, --output and --decode
 * say. The commands for dead letters and staged messages decode their records with it too. */
#ifndef FLOTILLA_CLI_RECORD_PRINTER_H
#define FLOTILLA_CLI_RECORD_PRINTER_H

#include "common/base/text.h"
#include "controller/cli/client/cli.h"
#include "controller/cli/client/decoding.h"
#include "controller/cli/commands/records/record_filter.h"
#include "controller/cli/records/record_format.h"

struct record_printer {
    struct record_decoding decoding; /* its decoder is NULL unless an option needs one */
    bool is_decoding; /* an option asks for it, or the command runs for the console */
    /* private */
    struct cli *cli;
    struct slice separator; /* null if keys are not printed */
    struct record_format format;
    uint64_t page_until_ms; /* in the console; 0 before the first record */
    int64_t undecoded_n;
    struct text line; /* the JSON that is being printed */
};

/* Returns CLI_DONE, or CLI_USAGE after reporting a mistake in the options. Close it in any case. */
int record_printer_open(struct record_printer *p, struct cli *cli);
void record_printer_close(struct record_printer *p);

void record_printer_print(struct record_printer *p, const char *topic, int32_t partition,
                          const struct record *record, FILE *out);

/* ---- for commands that print more than the record ---- */

/* As record_printer_open, for a command that has only the set `decoding`. */
int record_printer_open_decoding(struct record_printer *p, struct cli *cli);
/* The record with its key and value as they are printed. Valid until the next call. */
struct record record_printer_decode(struct record_printer *p, const char *topic, int32_t partition,
                                    const struct record *record);
/* As record_tree, or in the console as decoded_tree. */
json_t *record_printer_tree(struct record_printer *p, const char *topic, int32_t partition,
                            const struct record *record);
/* Prints one JSON object with the members of `take_tree`, and those that decoding the record adds. */
void record_printer_print_tree(struct record_printer *p, json_t *take_tree, const char *topic,
                               const struct record *record, FILE *out);
/* Prints the command's result: `take_tree` and a last member that is JSON already. Returns an enum
 * cli_exit. */
int record_printer_show(struct record_printer *p, json_t *take_tree, const char *name,
                        const char *json);

#endif
