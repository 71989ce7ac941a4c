/* A streams group (KIP-1071). Its members are the threads of a Kafka Streams application, and the
 * coordinator assigns them the tasks of the application's topology.
 *
 * It extends struct modern_group, and the owner drives it with the same functions: it takes the
 * responses, stores the records and calls back at the deadline. Nothing here has other effects.
 * Owned by struct consumer_group and used only on the event loop. */
#ifndef FLOTILLA_BROKER_GROUP_STREAMS_STREAMS_GROUP_H
#define FLOTILLA_BROKER_GROUP_STREAMS_STREAMS_GROUP_H

#include "broker/group/consumer/modern_group.h"
#include "broker/group/streams/topology.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/streams_group_describe.h"
#include "proto/gen/streams_group_heartbeat.h"

#define STREAMS_PROTOCOL_TYPE "streams"

struct streams_group;

struct modern_group *streams_group_new(struct modern_groups *all, struct slice name);
struct modern_group *streams_group_load(struct modern_groups *all,
                                        const struct ledger_group *stored, uint64_t now_ms);
bool streams_group_is_stored(const struct ledger_group *stored);
/* NULL if `g` is NULL or uses the consumer protocol. */
struct streams_group *streams_group_of(struct modern_group *g);

/* It lives in the request's memory until it is answered or forgotten. */
struct streams_heartbeat {
    struct classic_wait wait;
    const struct streams_group_heartbeat_request *q;
    int16_t version;
    struct slice client_id, client_host;
    struct arena *arena; /* holds the whole response */
    /* Of a join, from streams_heartbeat_check. The caller frees it unless the group has taken it. */
    struct topology *topology;
    struct streams_group_heartbeat_response a;
};
/* The checks that need no group. */
enum kafka_error streams_heartbeat_check(struct streams_heartbeat *h,
                                         const struct modern_groups *all, struct err *err);
void streams_group_heartbeat(struct streams_group *g, struct streams_heartbeat *h, uint64_t now_ms);
/* For an answered join: the member has neither left nor advanced since then. */
bool streams_group_may_repeat_join(const struct streams_group *g,
                                   const struct streams_heartbeat *h);

/* Returns true with the internal topics that the caller must now create. They point into the group.
 * The caller reports the outcome to streams_group_created, with a NULL `error` for success. */
bool streams_group_take_missing(struct streams_group *g, uint64_t now_ms, struct arena *a,
                                struct create_topics_topic_array *out);
void streams_group_created(struct streams_group *g, const char *error, bool is_throttled,
                           uint64_t now_ms);
/* Internal topics are missing, and no attempt to create them has failed. */
bool streams_group_awaits_topics(struct streams_group *g);
/* Returns true with the reason if the application cannot run until an operator acts. */
bool streams_group_is_blocked(const struct streams_group *g, struct err *reason);
/* Why the state of an application that can run is at risk, or NULL. */
const char *streams_group_risk(const struct streams_group *g);

/* A client never learns the end offset of a task of which one changelog gives it no record, so the
 * coordinator measures it. This calls `measure` for the member's warm-up tasks for which that is due.
 * The caller passes each sum of end offsets to streams_group_measured. */
void streams_group_each_unmeasured(struct streams_group *g, struct slice member_id, uint64_t now_ms,
                                   void (*measure)(void *arg, struct topic_partition task,
                                                   const struct topology_edges *changelogs),
                                   void *arg);
void streams_group_measured(struct streams_group *g, struct slice member_id,
                            struct topic_partition task, int64_t end_offset);

/* Whether the member has had the active task of this partition since that epoch. */
bool streams_group_had(const struct streams_group *g, struct slice member_id, int32_t epoch,
                       struct slice topic, int32_t partition);
bool streams_group_reads(const struct streams_group *g, struct slice topic);
/* The state can also be "NotReady". */
void streams_group_facts(const struct streams_group *g, struct modern_facts *out);
/* NULL if no member has joined yet. */
const struct topology *streams_group_topology(const struct streams_group *g);
/* The result points into the group. Returns false if the arena is full. */
bool streams_group_describe(struct streams_group *g, struct arena *a,
                            struct streams_group_describe_group *out);

#endif
