/* Derives the cluster's default retentions and replication factors from the brokers' files, and stores
 * them in the metadata (common/config/file_option.h). Each option is decided separately:
 *
 * 1. If a majority of the brokers is connected and all connected ones state one value, it applies.
 * 2. Until the cluster has a topic, and until feature level 8, the safest stated value applies.
 * 3. A safer value applies as soon as half of the brokers state at least that. Otherwise the first
 *    broker's file would decide for a cluster that got a topic before the others joined.
 *
 * One broker of three or more therefore neither endangers data nor fills the others' disks.
 *
 * It also makes tiering the default once the files name a bucket (FILE_TIERING_ROW).
 *
 * Part of struct reconciler, and used only by the leader on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_FILE_AGREEMENT_H
#define FLOTILLA_CONTROLLER_RECONCILE_FILE_AGREEMENT_H

#include "common/config/file_option.h"
#include "controller/state/metadata_group.h"
#include "controller/state/query.h"

struct reconciler;

struct file_agreement {
    struct command_op op;
    bool is_proposing;
    uint64_t retry_ms; /* after a failed proposal */
};

/* Proposes the values that the connected brokers' files call for, unless they are in force. */
void file_agreement_advance(struct reconciler *r);
void file_agreement_stop(struct file_agreement *a);
/* False if `settings`, which are the cluster's, have no value in force yet. */
bool file_agreement_stored(const struct config_rows *settings, enum file_option which,
                           int64_t *out);

#endif
