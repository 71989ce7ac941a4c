/* Checks that consumers can read the records of a producer's batch and that the topic's settings
 * allow them, and converts the batch to the topic's compression.type.
 *
 * Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_PARTITION_BATCH_VALIDATOR_H
#define FLOTILLA_BROKER_PARTITION_BATCH_VALIDATOR_H

#include "common/config/topic.h"
#include "proto/record_batch.h"

struct decompressor;

/* One rejected record (KIP-467). */
struct record_fault {
    int32_t index;      /* in its batch */
    const char *reason; /* static, or in the allocation of the faults */
};

/* Further rejected records of a batch are not listed. */
enum { RECORD_FAULTS_MAX = 1000 };

struct batch_verdict {
    /* OK; INVALID (malformed, keyless or oversized records); BAD_TIMESTAMP; TOO_BIG; NO_MEMORY;
     * BUSY (there is no verdict, because the records exceed budget_bytes). */
    enum status result;
    const char *reason;          /* valid as long as the faults; NULL with OK */
    struct record_fault *faults; /* the caller frees them */
    uint32_t faults_n;
    bool has_unknown_schema; /* newer metadata may change the verdict */
    /* With OK: the largest timestamp of the records, and the batch in the topic's codec, which is
     * NULL if the batch already has that codec. The caller owns it, and it has no account. */
    int64_t max_timestamp_ms;
    struct buf *recompressed;
};

struct schema_rule {
    struct allowed_schemas *allowed; /* NULL: there is no rule */
    bool is_staging;                 /* also without a rule; commands are exempt from it */
};

struct batch_validation {
    const struct topic_config *config;
    struct schema_rule rule;
    int64_t now_ms;
    size_t budget_bytes;               /* of decompressed records; 0: only the limits apply */
    struct decompressor *decompressor; /* may be NULL if the batch is not compressed */
};

/* For these functions the batch must have passed record_batch_check. */
struct batch_verdict batch_validate(const struct record_batch *batch,
                                    const struct batch_validation *how);
/* Whether batch_validate is too slow for the event loop. */
bool batch_needs_job(const struct record_batch *batch, const struct topic_config *config);
/* Whether batch_validate makes a new batch in another codec. */
bool batch_needs_conversion(const struct record_batch *batch, const struct topic_config *config);

#endif
