/* Finds where two clusters' logs of topics part, by reading their records. Stored offsets and
 * epochs cannot show that, because either log may have been truncated and written again since. */
#ifndef FLOTILLA_CLI_MIRROR_LOG_FORK_H
#define FLOTILLA_CLI_MIRROR_LOG_FORK_H

#include "controller/cli/commands/mirror/remote.h"

struct log_pair {
    const char *topic;
    uint32_t partitions_n;
    int64_t *offsets; /* by partition; NULL: the topic is left out */
    bool is_sparse;   /* the other log may have cleaned away a record that it had */
    bool is_evident;  /* a result */
};

/* Each of `offsets` is where a partition's own log is thought to leave the other. This compares the
 * committed records below it, backwards, until both logs have the same one. If the other log lacks or has
 * replaced any on the way, the offset is lowered to behind that common record, or to the own log's start.
 * Otherwise it is lowered to the other log's last record there, if the own log has none that late.
 *
 * `is_evident` says that an offset was lowered, and that a comparison of that own log's last batch shows
 * the difference too. It does not if that batch is the same in both logs, or a log start has cut it.
 *
 * The topics are ordered by name, and share each round trip. Neither remote may be preloaded.
 * Returns an enum cli_exit, and has printed the reason unless that is CLI_DONE. */
int log_fork_find(struct remote *own, struct remote *other, struct log_pair *topics, size_t n);

#endif
