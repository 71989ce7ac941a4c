/* ledger -- what the records of one partition of __consumer_offsets amount to: for each consumer group
 * how far it has read, and what else was stored of it. A key's last record counts, one without a value
 * ends it. Offsets that a transaction commits are pending until its marker applies or discards them.
 *
 * life    the partition's content (broker/partition/partition_extension.h): fed with committed batches in the order
 *         of the log, on every replica alike, and part of its checkpoint: a new coordinator has all
 * pure    no clock, no effects; a coordinator changes nothing here but by writing records
 * owner   struct partition; loop thread. Pointers are valid until the next batch is applied. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_LEDGER_H
#define FLOTILLA_BROKER_GROUP_CORE_LEDGER_H

#include "broker/group/core/mirror_marks.h"
#include "broker/group/core/pending_offsets.h"
#include "broker/partition/partition_extension.h"
#include "common/base/hash_table.h"
#include "common/base/uuid.h"
#include "proto/gen/coordinator_key.h"

struct ledger_offset {
    int32_t partition;
    int32_t leader_epoch; /* of the last record that was read; -1 = not said */
    int64_t offset;       /* of the next record to be read */
    int64_t commit_ms;
    int64_t expire_ms;    /* -1: by the broker's rule */
    struct uuid topic_id; /* that was meant; zero = not said */
    struct slice metadata;
    bool is_copy; /* a mirror or a restore wrote it; never set below feature level 4 */
    /* A client committed it on a standby, whose copy of the source's offset is then beside it. */
    bool is_provisional;
    uint32_t partition_term; /* when a client committed it; 0: unknown */
    int64_t source_offset;
};

struct ledger_topic {
    struct slice name;
    struct ledger_offset *offsets; /* in order of partition */
    uint32_t offsets_n;
    /* private */
    uint32_t capacity;
    UT_hash_handle hh;
};

/* Whatever is no offset: as it stands in the log. */
struct ledger_record {
    struct slice key, value;
    /* private */
    UT_hash_handle hh;
};

struct ledger_group {
    struct slice id;
    uint32_t offsets_n;
    struct pending_key *pending; /* NULL if no transaction has pending offsets of the group */
    /* private */
    struct ledger_topic *topics;
    struct ledger_record *records;
    struct ledger_record *starts; /* apart, because they outlive a change of the protocol */
    UT_hash_handle hh;
};

struct ledger;

struct ledger *ledger_new(void);
void ledger_free(struct ledger *l);
/* UNSUPPORTED_VERSION: of a newer Flotilla. MALFORMED. */
enum status ledger_apply(struct ledger *l, const struct record_batch *b);
extern const struct extension_type ledger_content;

size_t ledger_groups(const struct ledger *l);
size_t ledger_offsets(const struct ledger *l);
size_t ledger_bytes(const struct ledger *l); /* about what a checkpoint takes */

size_t ledger_offset_bytes(const struct ledger_group *g, const struct ledger_topic *t,
                           const struct ledger_offset *o);

const struct mirror_marks *ledger_marks(const struct ledger *l);

/* NULL: nothing is stored of it. */
const struct ledger_group *ledger_group(const struct ledger *l, struct slice group_id);
uint32_t ledger_topics(const struct ledger_group *g);
const struct ledger_topic *ledger_topic(const struct ledger_group *g, struct slice name);
/* NULL: none was committed. g may be NULL. */
const struct ledger_offset *ledger_offset(const struct ledger_group *g, struct slice topic,
                                          int32_t partition);
/* Whether an open transaction has committed an offset for the partition. g may be NULL. */
bool ledger_is_pending(const struct ledger_group *g, struct slice topic, int32_t partition);
/* The value under the key, version first; null if there is none. g may be NULL. */
struct slice ledger_value(const struct ledger_group *g, const struct coordinator_key *key);

/* In the order in which they came to be: NULL begins and ends. */
const struct ledger_group *ledger_next_group(const struct ledger *l,
                                             const struct ledger_group *after);
const struct ledger_topic *ledger_next_topic(const struct ledger_group *g,
                                             const struct ledger_topic *after);
const struct ledger_record *ledger_next_record(const struct ledger_group *g,
                                               const struct ledger_record *after);
/* The records of start_rule.h, which ledger_next_record leaves out. */
const struct ledger_record *ledger_next_start(const struct ledger_group *g,
                                              const struct ledger_record *after);
/* Its texts point into the record. */
struct coordinator_key ledger_record_key(const struct ledger_record *r);

#endif
