/* The member `decoded` that the console's pages get with each record. */
#ifndef FLOTILLA_CLI_DECODED_TREE_H
#define FLOTILLA_CLI_DECODED_TREE_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/records/record_filter.h"

enum { DECODED_TREE_SHOWN_BYTES_MAX = 32 << 10, DECODED_TREE_PAGE_MS_MAX = 10000 };

struct decoded_tree_opts {
    const struct record_decoding *decoding;
    struct loop *loop;
    uint64_t until_ms; /* later records get a reason instead of their text */
    size_t bytes_max;  /* of each text */
};

/* {key, value}. Sets *is_shortened if a text was longer than the limit. */
json_t *decoded_tree(const struct decoded_tree_opts *opts, const char *topic,
                     const struct record *record, bool *is_shortened);

/* Does not split a UTF-8 sequence, so that text stays text. */
struct slice decoded_tree_shorten(struct slice bytes, size_t bytes_max, bool *is_shortened);

#endif
