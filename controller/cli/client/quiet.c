#include "controller/cli/client/quiet.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/cli/client/brokers.h"

void quiet_begin(struct quiet *q, struct cli *cli)
{
    *q = (struct quiet){ .outer_opts = cli->opts, .opts = *cli->opts };
    q->opts.out = q->opts.err = open_memstream(&q->text, &q->size_bytes);
    ASSERT(q->opts.err != NULL);
    cli->opts = &q->opts;
}

void quiet_end(struct quiet *q, struct cli *cli)
{
    cli->opts = q->outer_opts;
    fclose(q->opts.err);
    free(q->text);
}

struct brokers *quiet_find_brokers(struct cli *cli, struct int32_array *ids)
{
    struct quiet quiet;
    enum cli_exit exit;
    quiet_begin(&quiet, cli);
    struct brokers *b = cli_brokers(cli, &exit);
    bool is_found =
        b != NULL && brokers_all(b, loop_now_ms(&cli->loop), &cli->arena, ids) == CLI_DONE;
    quiet_end(&quiet, cli);
    return is_found ? b : NULL;
}
