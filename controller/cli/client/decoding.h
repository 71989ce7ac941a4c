/* Gives a command or a console view its decoder. */
#ifndef FLOTILLA_CLI_DECODING_H
#define FLOTILLA_CLI_DECODING_H

#include "controller/cli/client/cli.h"
#include "controller/decode/decode.h"

/* In the console the decoder uses the controller's schema registry, and otherwise the one that
 * the set `registry` names; by default the built-in one. Returns NULL after reporting a mistake in
 * them (CLI_USAGE). Release it with cli_decoder_free, which accepts NULL. */
struct decoder *cli_decoder(struct cli *cli);
void cli_decoder_free(struct cli *cli, struct decoder *d);
/* Gives the decoder the files that the set `schema-files` names. Returns an enum cli_exit. */
int cli_decoder_use_files(struct cli *cli, struct decoder *d);

/* The value of --key-NAME or --value-NAME, or NULL. */
const char *cli_part_option(struct cli *cli, enum record_part part, const char *name);

#endif
