/* apply -- committed entries of the metadata group become rows. Deterministic: no clock, no random
 * number, nothing of this process; times and uuids come in the command, ids are drawn from counters
 * here. Each command is one function and one transaction, with the applied index.
 *
 * A command that makes no sense any more when its turn comes (the topic exists since, another row is
 * gone) is rejected by every controller alike: only the applied index moves. */
#ifndef FLOTILLA_CONTROLLER_STATE_APPLY_H
#define FLOTILLA_CONTROLLER_STATE_APPLY_H

#include "common/base/slice.h"
#include "common/base/status.h"
#include "common/base/uuid.h"
#include "controller/state/store.h"

/* Of one block for a broker (Kafka's blocks have 1,000; ours last a restart without a controller). */
#define PRODUCER_IDS_MAX 1000000

/* What one command came to: for whoever waits for it. */
struct apply_result {
    /* OK, or why it was rejected: INVALID, NOT_FOUND, EXISTS, CONFLICT, FENCED, DENIED, BUSY,
     * DELETED. */
    enum status status;
    int16_t kafka_error; /* the code a Kafka client is told; 0 with OK */
    char text[256];      /* for people; "" with OK */
    uint64_t index;      /* of the entry */
    uint64_t version;    /* of the metadata after it */
    /* What it made; the rest is zero. */
    struct uuid topic_id;
    uint64_t raft_group_first; /* create_topic, create_partitions: ids are consecutive */
    uint32_t partitions;       /* how many were made */
    uint64_t replica_id;       /* the replica made by replace_replica, recover, add_controller */
    uint64_t operation_id;     /* that start_operation or end_operation started */
    int64_t producer_id_first; /* allocate_producer_ids */
    int32_t producer_ids;
    bool held; /* register_broker: its folder is new, it waits for replace_broker */
};

/* Applies the entry's command (the encoded struct metadata command, without its batch header).
 * OK: applied or rejected, see out; the index is durable with the next checkpoint. An index at or
 * below the applied one changes nothing and answers OK with an empty result.
 * DISK_FULL: nothing happened, ask again later.
 * MALFORMED, UNSUPPORTED_VERSION, TOO_BIG: unknown command or feature level; nothing happened. This
 * controller must stop: it cannot know what the others made of it. */
enum status apply_command(struct store *s, uint64_t index, uint32_t term, struct slice command,
                          struct apply_result *out);
/* What the command would come to as the next entry. It runs in a transaction that is rolled back, so
 * a dry run has the same checks as the real one. Returns OK or DISK_FULL. */
struct metadata_command;
enum status apply_preview(struct store *s, const struct metadata_command *command,
                          struct apply_result *out);
/* An entry without a command (barrier, configuration): moves the applied index. */
enum status apply_nothing(struct store *s, uint64_t index, uint32_t term);

#endif
