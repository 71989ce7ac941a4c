/* Checks the records of a producer's batch against the topic's settings, and converts the batch to
 * the topic's compression.type.
 *
 * Most batches are never opened: batch_validation_plan says whether the settings depend on the
 * records. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_PARTITION_BATCH_VALIDATOR_H
#define FLOTILLA_BROKER_PARTITION_BATCH_VALIDATOR_H

#include "common/config/topic.h"
#include "proto/record_batch.h"

enum batch_validation_plan {
    BATCH_VALIDATION_NONE,   /* the header is enough, and it is acceptable */
    BATCH_VALIDATION_INLINE, /* a short walk over uncompressed records */
    BATCH_VALIDATION_JOB,    /* too slow for the event loop */
};

/* One rejected record (KIP-467). */
struct record_fault {
    int32_t index;      /* in its batch */
    const char *reason; /* static, or in the allocation of the faults */
};

/* Further rejected records of a batch are not listed. */
enum { RECORD_FAULTS_MAX = 1000 };

struct batch_verdict {
    /* OK; INVALID (malformed, keyless or oversized records); BAD_TIMESTAMP; TOO_BIG; NO_MEMORY. */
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

/* For both functions the batch must have passed record_batch_check. */
enum batch_validation_plan batch_validation_plan(const struct record_batch *batch,
                                                 const struct topic_config *config, int64_t now_ms);
struct batch_verdict batch_validate(const struct record_batch *batch,
                                    const struct topic_config *config, int64_t now_ms);

struct schema_rule {
    struct allowed_schemas *allowed; /* NULL: there is no rule */
    bool is_staging;                 /* commands are exempt, because they are not delivered */
};

/* The same two for a topic that may validate schemas. */
enum batch_validation_plan batch_validation_plan_with(const struct record_batch *batch,
                                                      const struct topic_config *config,
                                                      struct schema_rule rule, int64_t now_ms);
struct batch_verdict batch_validate_with(const struct record_batch *batch,
                                         const struct topic_config *config, struct schema_rule rule,
                                         int64_t now_ms);

#endif
