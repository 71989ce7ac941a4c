/* Replays the SCRAM records of Kafka's metadata log (KRaft). Snapshots and segments both consist of
 * record batches. The functions have no effects, and treat the bytes as untrusted. */
#ifndef FLOTILLA_CLI_KRAFT_LOG_H
#define FLOTILLA_CLI_KRAFT_LOG_H

#include "common/base/array.h"
#include "common/base/err.h"
#include "proto/gen/access_tables.h"
#include "proto/record_batch.h"

struct kraft_change {
    struct stored_credential credential; /* a removal has only the user and the mechanism */
    bool is_removal;
    size_t sequence;
};

struct kraft_log {
    int64_t next_offset; /* of the log; records below it are in the snapshot */
    bool has_snapshot_footer;
    ARRAY_OF(struct kraft_change) changes;
    /* private */
    struct arena arena;
    bool is_in_transaction;
    size_t transaction_start; /* in `changes` */
};

enum kraft_file { KRAFT_SNAPSHOT, KRAFT_SEGMENT };

void kraft_log_init(struct kraft_log *log);
void kraft_log_close(struct kraft_log *log);
/* The caller has checked the batch's CRC. Returns false with the cause. */
bool kraft_log_apply(struct kraft_log *log, enum kraft_file file, const struct record_batch *batch,
                     struct err *err);
/* Drops an unfinished transaction, and reduces `changes` to the credentials that exist at the end,
 * ordered by user and then by age. */
void kraft_log_finish(struct kraft_log *log);

#endif
