/* A record as the console's pages get it: shortened, and with the member `decoded`. */
#ifndef FLOTILLA_CLI_DECODED_TREE_H
#define FLOTILLA_CLI_DECODED_TREE_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/records/record_filter.h"

enum { DECODED_TREE_PAGE_MS_MAX = 10000 };

struct decoded_tree_opts {
    const struct record_decoding *decoding;
    struct loop *loop;
    uint64_t until_ms; /* later records get a reason instead of their text */
    bool is_whole;     /* the limits are those of one record's page, and not of a list */
};

json_t *decoded_tree(const struct decoded_tree_opts *opts, const char *topic, int32_t partition,
                     const struct record *record);

#endif
