/* Decides whether a staging partition takes a batch. Every replica relies on this check when it
 * applies the batch. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_STAGING_STAGING_ADMIT_H
#define FLOTILLA_BROKER_STAGING_STAGING_ADMIT_H

#include "broker/staging/staging_state.h"
#include "common/config/staging_topic.h"

/* The state of one partition. At the limit it refuses messages, but takes commands. */
#define STAGING_STATE_BYTES_MAX MIB(32)
enum {
    STAGING_BATCH_RECORDS_MAX = 65536,
    /* Timers that are buffered or not yet committed. Beyond it, batches wait for a spill. */
    STAGING_BACKLOG_MAX = 4 * RUN_TIMERS_MAX,
    /* A set of messages has one bit for all whose offsets are equal modulo this. */
    STAGING_MESSAGE_BITS = 64,
};

struct admission {
    const struct staging_state *state;
    const struct staging_config *config;
    const struct topic_config *target; /* NULL while the topic is missing */
    int32_t partition;
    int64_t now_ms;
    uint64_t uncommitted_records;
    bool reports_each_command; /* the batch is from StagedMessages, whose response does that */
    uint64_t endangered_bits;  /* the messages that an uncommitted entry may cancel or expire */
};

struct admission_verdict {
    /* OK; INVALID; QUEUE_FULL (the state is at its limit); BUSY (try again after a commit). */
    enum status result;
    const char *reason;          /* static */
    struct record_fault *faults; /* the caller frees them */
    uint32_t faults_n;
    bool has_message;       /* a record that is no command */
    bool has_half;          /* a half message */
    uint64_t canceled_bits; /* the messages that its cancellations name */
};

/* The batch has passed batch_validate, so it is uncompressed. */
struct admission_verdict staging_admit(const struct admission *a, const struct record_batch *b);
/* The same for a batch of a mirror's source or the bucket, other than a receipt. That cluster has
 * acknowledged it, so the topic's limits do not apply. */
enum import_verdict staging_admit_import(const struct staging_state *state,
                                         uint64_t uncommitted_records,
                                         const struct record_batch *b);

#endif
