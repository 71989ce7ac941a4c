/* reconciler -- runs on the leading controller: compares what should be with what brokers report
 * (plan/reconcile decides), sends requests, proposes commands, and compares again. It keeps nothing
 * that another leader would need: whatever is lost is found by the next comparison.
 *
 * life    reconciler_new -> (reconciler_lead, reconciler_follow)* -> reconciler_free
 * owner   struct controller; loop thread */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_RECONCILER_H
#define FLOTILLA_CONTROLLER_RECONCILE_RECONCILER_H

#include "controller/reconcile/sessions.h"
#include "controller/state/metadata_group.h"
#include "proto/gen/metadata_commands.h"

struct balancer;
struct reconciler;

struct reconciler_opts {
    struct env *env;
    struct node *node;
    struct metadata_group *metadata;
    struct sessions *sessions;
    uint64_t request_timeout_ms;
    uint64_t replace_after_ms; /* 0 = never */
    bool auto_leader_rebalance;
    bool auto_rebalance;
    uint64_t evacuate_after_ms; /* 0 = never */
    uint64_t session_timeout_ms;
    /* A comparison was made: who waits for something may look. */
    void (*on_compared)(void *owner);
    /* Whether this controller and all connected brokers have the same bucket. */
    bool (*has_common_bucket)(void *owner);
    void *owner;
};

struct reconciler *reconciler_new(const struct reconciler_opts *opts);
void reconciler_free(struct reconciler *r);
void reconciler_lead(struct reconciler *r);
/* Requests in flight are forgotten: what they did, the next leader sees. */
void reconciler_follow(struct reconciler *r);

/* The metadata or a report has changed. The leader compares soon, once for all that changes meanwhile.
 * A follower reads the change at once. */
void reconciler_poke(struct reconciler *r);
void reconciler_on_peer_up(struct reconciler *r, struct process_id p);

/* What should be, as of now. After a change this copies every partition. Borrowed until the next call of anything here. */
const struct wanted *reconciler_wanted(struct reconciler *r);
/* One partition of what reconciler_wanted returned last; NULL if there is none. */
const struct wanted_partition *reconciler_partition(const struct reconciler *r,
                                                    uint64_t raft_group);
/* All partitions of a topic as of now, borrowed as above; NULL if there is no such topic. */
const struct wanted_partition *reconciler_topic_partitions(struct reconciler *r,
                                                           struct uuid topic_id);
/* Of all topics, as of now. A follower knows it too. */
size_t reconciler_partition_count(struct reconciler *r);
/* The broker has not reported to this new leader yet, and nothing says that it is down: its session
 * with the previous leader would not have expired, and its port has refused no connection. */
bool reconciler_awaits_broker(const struct reconciler *r, int32_t node_id);
size_t reconciler_awaited_brokers(const struct reconciler *r);
/* The first such broker that has a replica of the partition; -1 if there is none. */
int32_t reconciler_awaited_broker_of(const struct reconciler *r, const struct wanted_partition *p);
/* No leader is known, but a majority of the voters is on brokers that only other brokers reach. The
 * partition may then serve without any report of it. */
bool reconciler_has_unheard_quorum(const struct reconciler *r, const struct wanted_partition *p,
                                   const struct seen *seen);
/* Partitions that were known to have no leader when they were last compared. */
size_t reconciler_leaderless(const struct reconciler *r);
/* As reconcile_strangers, for the whole cluster. */
size_t reconciler_strangers(struct reconciler *r, struct stranger out[], size_t out_max);
const struct balancer *reconciler_balancer(const struct reconciler *r);
/* The registered brokers, their load and their sessions' state, without reading every replica. All
 * are usable unless they are being decommissioned. False if the arena is full. */
bool reconciler_placement(struct reconciler *r, struct arena *a, struct placement_broker **out,
                          size_t *n);
/* Sets `is_offline` and `is_disk_low` again from the sessions. Returns how many usable brokers have
 * not yet reported to this leader. */
size_t reconciler_refresh_placement(struct reconciler *r, struct placement_broker *brokers,
                                    size_t n);
/* `p` is a partition that reconciler_wanted returned, and `seen` has the reports about it. */
void reconciler_explain(struct reconciler *r, const struct wanted_partition *p,
                        const struct seen *seen, struct verdict *out);
/* A majority of each partition's replicas runs and a leader serves, from partition `from` on; where a
 * preferred leader was asked for and can lead, it does. False, too, if the last comparison
 * did not know partition `from`. */
bool reconciler_is_ready(struct reconciler *r, struct uuid topic_id, int32_t from);
/* The first partition of a topic that is not ready, or not closed: why. */
void reconciler_why_not(struct reconciler *r, struct uuid topic_id, char *out, size_t size);
/* The last try to found it anew, as a person told, failed. */
bool reconciler_refounding_failed(struct reconciler *r, const struct wanted_partition *p);
/* The preferred replica shall lead; tried for so long. */
void reconciler_elect(struct reconciler *r, uint64_t raft_group, uint64_t for_ms);
uint64_t reconciler_now_ms(const struct reconciler *r);

/* The command that frees the name of a topic that is being deleted. */
struct metadata_command_finish_delete reconciler_finish_delete(const struct reconciler *r,
                                                               struct uuid topic_id);

#endif
