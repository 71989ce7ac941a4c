#include "controller/cli/client/decoding.h"

struct decoder *cli_decoder(struct cli *cli)
{
    return decoder_new(NULL);
}

void cli_decoder_free(struct cli *cli, struct decoder *d)
{
    decoder_free(d);
}
