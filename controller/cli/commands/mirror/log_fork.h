/* Finds where two clusters' logs of a topic's partitions part, by reading their records. Stored offsets and
 * epochs cannot show that, because either log may have been truncated and written again since. */
#ifndef FLOTILLA_CLI_MIRROR_LOG_FORK_H
#define FLOTILLA_CLI_MIRROR_LOG_FORK_H

#include "controller/cli/client/offsets.h"

struct log_pair {
    struct offsets *own, *other; /* both open, and read_committed */
    bool is_sparse;              /* the other log may have cleaned away a record that it had */
};

/* Each of `offsets` is where a partition's own log is thought to leave the other. This compares the
 * committed records below it, backwards, until both logs have the same one. If the other log lacks or has
 * replaced any on the way, the offset is lowered to behind that common record, or to the own log's start.
 * Otherwise it is lowered to the other log's last record there, if the own log has none that late.
 *
 * *is_evident says that an offset was lowered, and that a comparison of that own log's last batch shows
 * the difference too. It does not if that batch is the same in both logs, or a log start has cut it.
 *
 * Returns an enum cli_exit, and has printed the reason unless that is CLI_DONE. */
int log_fork_find(const struct log_pair *logs, int64_t *offsets, uint32_t n, bool *is_evident);

#endif
