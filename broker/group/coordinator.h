/* coordinator -- the consumer groups of this broker: those that fall into the partitions of
 * __consumer_offsets that it leads.
 *
 * desk    one such partition, from the moment at which this broker serves it until it does no longer.
 *         Its ledger is what is committed; whatever else a desk knows is gone with it.
 * write   the only way to change a ledger: records -> one batch a desk and loop turn -> raft -> applied
 *         -> the ledger has it -> callback. No uncommitted state is ever shown to anybody.
 * life    coordinator_new -> coordinator_on_change: desks come and go -> coordinator_end: all go, who
 *         waits is told -> coordinator_free, after the partitions have answered everything
 * owner   struct broker; loop thread */
#ifndef FLOTILLA_BROKER_GROUP_COORDINATOR_H
#define FLOTILLA_BROKER_GROUP_COORDINATOR_H

#include "broker/coordinator/coordinator_write.h"
#include "broker/group/core/ledger.h"
#include "broker/group/core/stored.h"
#include "proto/kafka_error_map.h"

struct coordinator;
struct classic_groups;
struct authorizer;
struct auto_create;
struct bucket;
struct config_remote;
struct desk;
struct modern_groups;
struct consumer_group;
struct leader_channel;
struct share_group;

struct coordinator_opts {
    struct env *env;
    struct account *account;
    const struct catalog *catalog;
    const struct cluster *cluster;
    const struct authorizer *authorizer; /* filters the topics that subscription patterns match */
    struct leader_channel *channel;      /* to the partitions of share groups */
    struct auto_create *auto_create;     /* creates __consumer_offsets for a mirror */
    struct bucket *bucket;               /* for backups of the offsets; may be NULL */
    const struct config_remote *remote;
    int32_t offsets_retention_minutes; /* in this broker's file */
    /* Of members of the classic protocol. */
    int32_t session_timeout_min_ms, session_timeout_max_ms;
    uint32_t initial_delay_ms;         /* see classic_groups */
    int32_t modern_session_timeout_ms; /* of members of KIP-848's */
    int32_t members_max;               /* of one consumer group */
    void *owner;
    /* Whether the group's offsets must not expire. */
    bool (*retains_group)(void *owner, const struct desk *d, struct slice group_id);
    void (*on_desk_close)(void *owner, const struct desk *d);
};

/* What the cluster's offsets.retention.minutes means. */
struct offsets_retention {
    int64_t ms;
    bool keeps_dormant; /* beyond that time, while their records exist */
};

struct offsets_retention coordinator_offsets_retention(const struct coordinator_opts *opts);

struct coordinator *coordinator_new(const struct coordinator_opts *opts);
/* Leadership or state of some partition changed. */
void coordinator_on_change(struct coordinator *c, struct partition *p);
/* How often members of the consumer protocol (KIP-848) are told to send heartbeats. */
int32_t coordinator_heartbeat_interval_ms(const struct coordinator *c);
void coordinator_end(struct coordinator *c);
void coordinator_free(struct coordinator *c);
/* How often its consumer groups rebalanced, and why. */
const struct classic_groups *coordinator_classic_groups(const struct coordinator *c);
const struct modern_groups *coordinator_modern_groups(const struct coordinator *c);
const struct modern_groups *coordinator_streams_groups(const struct coordinator *c);
/* The same for its share groups, by enum modern_reason. */
const uint64_t *coordinator_share_rebalances(const struct coordinator *c);

/* ---- desks ---- */

struct desk {
    struct coordinator_shard shard;
    struct coordinator *coordinator;
    const struct ledger *ledger; /* of the partition */
    int64_t opened_ms;
    /* private */
    struct consumer_group *groups;    /* that live, by id (consumer_group.h) */
    struct share_group *share_groups; /* in memory, by id (share_group.h) */
};

/* Where this consumer group is coordinated. NONE: at *out, valid in this turn. NOT_COORDINATOR: not
 * here. COORDINATOR_LOAD_IN_PROGRESS: here, in a moment or after a restore. COORDINATOR_NOT_AVAILABLE: there is no
 * __consumer_offsets yet. */
enum kafka_error coordinator_desk(struct coordinator *c, struct slice group_id, struct desk **out);
/* Whether this broker has won a coordinator partition that it does not serve yet. */
bool coordinator_is_loading(const struct coordinator *c);
/* NULL begins and ends. */
struct desk *coordinator_next_desk(const struct coordinator *c, const struct desk *after);

struct coordinator_facts {
    size_t groups, offsets; /* stored, at all desks */
    uint64_t offsets_expired;
    uint64_t records, batches; /* written: how many share one */
};
void coordinator_facts(const struct coordinator *c, struct coordinator_facts *out);

/* ---- writing ---- */

/* A key has two names of at most 32 KiB each, so this many always fit into one batch. */
enum { COORDINATOR_KEYS_PER_WRITE = 250 };

/* All of them or none, in this order; n > 0. They are encoded at once. Of one consumer group, unless they only
 * erase. A full ledger takes only records that do not enlarge it. */
void coordinator_write_start(struct desk *d, struct coordinator_write *w,
                             const struct stored *records, uint32_t n);
/* The same for offsets that stay pending until the transaction's marker arrives. txn may be NULL. */
void coordinator_write_pending(struct desk *d, struct coordinator_write *w,
                               const struct coordinator_write_txn *txn,
                               const struct stored *records, uint32_t n);

/* ---- waiting for a coordinator ---- */

struct coordinator_wait {
    void (*cb)(struct coordinator_wait *w);
    /* private */
    struct list node;
};
/* Called once, soon: look again. False: nothing comes any more, this broker stops. */
bool coordinator_wait(struct coordinator *c, struct coordinator_wait *w);

#endif
