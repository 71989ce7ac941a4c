#include "broker/group/coordinator_impl.h"

#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/group/core/group_id.h"
#include "common/base/assert.h"
#include "common/config/internal_topic.h"

/* Nobody tells when a partition somewhere gets its leader: who waits looks again so often, and so many at
 * once. All consumers of a cluster may wait, and some ask for many. */
enum { WAIT_MS = 10, WAITS_AT_ONCE = 500 };
/* Kafka's group.consumer.heartbeat.interval.ms; a short session wants shorter ones. */
enum { MODERN_HEARTBEAT_MS = 5000, HEARTBEATS_A_SESSION = 3 };

static void on_wait(struct env_timer *t);

struct coordinator *coordinator_new(const struct coordinator_opts *opts)
{
    struct coordinator *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->opts = *opts;
    account_init(&c->members, LIMIT_GROUP_MEMBERS_BYTES);
    c->classic = (struct classic_groups){ .session_timeout_min_ms = opts->session_timeout_min_ms,
                                          .session_timeout_max_ms = opts->session_timeout_max_ms,
                                          .members_max = (uint32_t)opts->members_max,
                                          .account = &c->members,
                                          .trace = opts->env->trace };
    int32_t session_ms = opts->modern_session_timeout_ms;
    int32_t heartbeat_ms = session_ms / HEARTBEATS_A_SESSION;
    if (heartbeat_ms > MODERN_HEARTBEAT_MS) heartbeat_ms = MODERN_HEARTBEAT_MS;
    if (heartbeat_ms < 1) heartbeat_ms = 1;
    c->modern = (struct modern_groups){ .session_timeout_ms = session_ms,
                                        .heartbeat_interval_ms = heartbeat_ms,
                                        .members_max = (uint32_t)opts->members_max,
                                        .cluster = opts->cluster,
                                        .authorizer = opts->authorizer,
                                        .classic = &c->classic,
                                        .account = &c->members,
                                        .trace = opts->env->trace };
    list_init(&c->waits);
    sweep_begin(c);
    return c;
}

void coordinator_free(struct coordinator *c)
{
    if (c == NULL) return;
    ASSERT(c->desks == NULL);
    ASSERT(c->batches == 0);
    free(c);
}

const struct classic_groups *coordinator_classic_groups(const struct coordinator *c)
{
    return &c->classic;
}

const struct modern_groups *coordinator_modern_groups(const struct coordinator *c)
{
    return &c->modern;
}

/* ---- where a consumer group falls ---- */

int32_t coordinator_partition(struct slice group_id, int32_t partitions)
{
    uint32_t hash = group_id_java_hash(group_id);
    uint32_t positive = hash <= INT32_MAX ? hash : 0 - hash;
    if (positive > INT32_MAX) positive = 0; /* of the one number that has no positive twin */
    return (int32_t)(positive % (uint32_t)partitions);
}

/* ---- desks ---- */

static struct desk *desk_at(const struct coordinator *c, int32_t number)
{
    struct desk *d;
    HASH_FIND(hh, c->desks, &number, sizeof number, d);
    return d;
}

static struct desk *desk_open(struct coordinator *c, struct partition *p)
{
    struct desk *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    d->coordinator = c;
    d->partition = p;
    d->ledger = partition_content(p);
    d->number = partition_spec(p)->id.partition;
    list_init(&d->sent);
    HASH_ADD(hh, c->desks, number, sizeof d->number, d);
    TRACE_DEBUG(c->opts.env->trace,
                "became group coordinator topic=" CONSUMER_OFFSETS_TOPIC
                " partition=%d groups=%zu offsets=%zu",
                d->number, ledger_groups(d->ledger), ledger_offsets(d->ledger));
    consumer_groups_open(d);
    return d;
}

static void desk_close(struct desk *d)
{
    struct coordinator *c = d->coordinator;
    consumer_groups_close(d);
    writes_end(d);
    HASH_DEL(c->desks, d);
    TRACE_DEBUG(c->opts.env->trace,
                "resigned as group coordinator topic=" CONSUMER_OFFSETS_TOPIC " partition=%d",
                d->number);
    free(d);
}

/* It keeps its desk while it leads, also when it may not answer for a moment. */
static bool has_lost(const struct partition *p, const struct partition_facts *f)
{
    return f->role != REPLICA_LEADER || f->stopped_why != NULL || partition_replica(p) == NULL;
}

int32_t coordinator_heartbeat_interval_ms(const struct coordinator *c)
{
    return c->modern.heartbeat_interval_ms;
}

void coordinator_on_change(struct coordinator *c, struct partition *p)
{
    if (partition_content(p) == NULL || c->is_ended) return;
    struct partition_facts f;
    partition_facts(p, &f);
    struct desk *d = desk_at(c, partition_spec(p)->id.partition);
    if (d != NULL && (d->partition == p ? has_lost(p, &f) : f.is_serving)) {
        desk_close(d);
        d = NULL;
    }
    if (d == NULL && f.is_serving) desk_open(c, p);
}

enum kafka_error coordinator_desk(struct coordinator *c, struct slice group_id, struct desk **out)
{
    const struct cluster_topic *t =
        cluster_topic_by_name(c->opts.cluster, slice_of_text(CONSUMER_OFFSETS_TOPIC));
    if (t == NULL || t->partitions_n == 0) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    int32_t number = coordinator_partition(group_id, (int32_t)t->partitions_n);
    struct partition *p =
        catalog_find(c->opts.catalog, t->topic_id, number, t->partitions[number].raft_group);
    if (p == NULL || partition_content(p) == NULL || c->is_ended) return KAFKA_NOT_COORDINATOR;
    struct partition_facts f;
    partition_facts(p, &f);
    if (partition_is_about_to_serve(p)) return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (!f.is_serving) return KAFKA_NOT_COORDINATOR;
    coordinator_on_change(c, p); /* it could not answer when it began to lead */
    *out = desk_at(c, number);
    ASSERT(*out != NULL);
    return KAFKA_NONE;
}

bool coordinator_is_loading(const struct coordinator *c)
{
    const struct cluster_topic *t =
        cluster_topic_by_name(c->opts.cluster, slice_of_text(CONSUMER_OFFSETS_TOPIC));
    for (size_t i = 0; t != NULL && i < t->partitions_n; i++) {
        const struct partition *p =
            catalog_find(c->opts.catalog, t->topic_id, (int32_t)i, t->partitions[i].raft_group);
        if (p != NULL && partition_is_about_to_serve(p)) return true;
    }
    return false;
}

struct desk *coordinator_next_desk(const struct coordinator *c, const struct desk *after)
{
    return after == NULL ? c->desks : after->hh.next;
}

void coordinator_facts(const struct coordinator *c, struct coordinator_facts *out)
{
    *out = (struct coordinator_facts){ .offsets_expired = c->offsets_expired,
                                       .records = c->records_written,
                                       .batches = c->batches_written };
    for (const struct desk *d = c->desks; d != NULL; d = d->hh.next) {
        out->groups += ledger_groups(d->ledger);
        out->offsets += ledger_offsets(d->ledger);
    }
}

/* ---- waiting ---- */

static void waits_expect(struct coordinator *c)
{
    if (!list_is_empty(&c->waits) && !env_timer_is_running(&c->wait_timer))
        env_timer_start(c->opts.env, &c->wait_timer, WAIT_MS, on_wait);
}

bool coordinator_wait(struct coordinator *c, struct coordinator_wait *w)
{
    if (c->is_ended) return false;
    list_init(&w->node);
    list_push_back(&c->waits, &w->node);
    waits_expect(c);
    return true;
}

/* Who waits again inside its call waits for the next time. */
static void waits_call(struct coordinator *c, size_t most)
{
    const struct list *last = c->waits.prev;
    for (struct list *node = NULL; most > 0 && node != last; most--) {
        node = list_pop_front(&c->waits);
        if (node == NULL) return;
        struct coordinator_wait *w = LIST_ENTRY(node, struct coordinator_wait, node);
        w->cb(w);
    }
}

static void on_wait(struct env_timer *t)
{
    struct coordinator *c = CONTAINER_OF(t, struct coordinator, wait_timer);
    waits_call(c, WAITS_AT_ONCE);
    waits_expect(c);
}

void coordinator_end(struct coordinator *c)
{
    c->is_ended = true;
    env_timer_stop(c->opts.env, &c->wait_timer);
    sweep_end(c);
    waits_call(c, SIZE_MAX);
    while (c->desks != NULL) desk_close(c->desks);
}
