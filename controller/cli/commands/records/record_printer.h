/* Prints the records of flotilla consume, as its options --key, --format, --output and --decode
 * say. */
#ifndef FLOTILLA_CLI_RECORD_PRINTER_H
#define FLOTILLA_CLI_RECORD_PRINTER_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/records/record_filter.h"
#include "controller/cli/records/record_format.h"

struct record_printer {
    struct record_decoding decoding; /* its decoder is NULL unless an option needs one */
    /* private */
    struct cli *cli;
    struct slice separator; /* null if keys are not printed */
    struct record_format format;
    bool is_decoding;
    int64_t undecoded_n;
};

/* Returns CLI_DONE, or CLI_USAGE after reporting a mistake in the options. Close it in any case. */
int record_printer_open(struct record_printer *p, struct cli *cli);
void record_printer_close(struct record_printer *p);

void record_printer_print(struct record_printer *p, const char *topic, int32_t partition,
                          const struct record *record);

#endif
