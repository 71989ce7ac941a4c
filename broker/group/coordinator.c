#include "broker/group/coordinator_impl.h"

#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/group/log_ranges.h"
#include "broker/group/share_group.h"
#include "broker/metadata/cluster_defaults.h"
#include "broker/metadata/cluster_restore.h"
#include "common/base/assert.h"
#include "common/config/internal_topic.h"

/* Nobody tells when a partition somewhere gets its leader: who waits looks again so often, and so many at
 * once. All consumers of a cluster may wait, and some ask for many. */
enum { WAIT_MS = 10, WAITS_AT_ONCE = 500 };
/* Kafka's group.consumer.heartbeat.interval.ms; a short session wants shorter ones. */
enum { MODERN_HEARTBEAT_MS = 5000, HEARTBEATS_A_SESSION = 3 };

enum { COMMIT_TIMEOUT_MS = 5000 }; /* Kafka's offsets.commit.timeout.ms */

static void desk_open(struct coordinator_topic *t, struct partition *p);
static void desk_close(struct coordinator_shard *s);
static void on_wait(struct env_timer *t);

struct offsets_retention coordinator_offsets_retention(const struct coordinator_opts *opts)
{
    enum { KAFKA_DEFAULT_MINUTES = 7 * 24 * 60 };
    int64_t minutes = cluster_option_in_force(opts->cluster, FILE_OFFSETS_RETENTION_MINUTES,
                                              opts->offsets_retention_minutes);
    return (struct offsets_retention){ .ms =
                                           (minutes < 0 ? KAFKA_DEFAULT_MINUTES : minutes) * 60000,
                                       .keeps_dormant = minutes < 0 };
}

struct coordinator *coordinator_new(const struct coordinator_opts *opts)
{
    struct coordinator *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->opts = *opts;
    c->topic = (struct coordinator_topic){ .env = opts->env,
                                           .account = opts->account,
                                           .catalog = opts->catalog,
                                           .cluster = opts->cluster,
                                           .kind = INTERNAL_TOPIC_CONSUMER_OFFSETS,
                                           .write_timeout_ms = COMMIT_TIMEOUT_MS,
                                           .open = desk_open,
                                           .close = desk_close };
    account_init(&c->members, LIMIT_GROUP_MEMBERS_BYTES);
    c->classic = (struct classic_groups){ .session_timeout_min_ms = opts->session_timeout_min_ms,
                                          .session_timeout_max_ms = opts->session_timeout_max_ms,
                                          .initial_delay_ms = opts->initial_delay_ms,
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
    c->streams = c->modern;
    c->streams.session_timeout_ms = STREAMS_SESSION_TIMEOUT_MS;
    c->streams.heartbeat_interval_ms = STREAMS_HEARTBEAT_INTERVAL_MS;
    list_init(&c->waits);
    log_ranges_serve(opts->channel);
    sweep_begin(c);
    return c;
}

void coordinator_free(struct coordinator *c)
{
    if (c == NULL) return;
    ASSERT(coordinator_next_desk(c, NULL) == NULL);
    ASSERT(c->topic.batches == 0);
    failing_groups_close(&c->failing);
    past_runs_close(&c->past_runs);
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

const struct modern_groups *coordinator_streams_groups(const struct coordinator *c)
{
    return &c->streams;
}

const uint64_t *coordinator_share_rebalances(const struct coordinator *c)
{
    return c->share_rebalances;
}

int32_t coordinator_heartbeat_interval_ms(const struct coordinator *c)
{
    return c->modern.heartbeat_interval_ms;
}

/* ---- desks ---- */

static void desk_open(struct coordinator_topic *t, struct partition *p)
{
    struct desk *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    d->coordinator = CONTAINER_OF(t, struct coordinator, topic);
    d->opened_ms = (int64_t)env_now_ms(t->env);
    d->ledger = partition_content(p);
    coordinator_shard_add(t, &d->shard, p);
    TRACE_DEBUG(t->env->trace,
                "became group coordinator topic=" CONSUMER_OFFSETS_TOPIC
                " partition=%d groups=%zu offsets=%zu",
                d->shard.number, ledger_groups(d->ledger), ledger_offsets(d->ledger));
    consumer_groups_open(d);
    share_groups_open(d);
}

static void desk_close(struct coordinator_shard *s)
{
    struct desk *d = CONTAINER_OF(s, struct desk, shard);
    consumer_groups_close(d);
    share_groups_close(d);
    d->coordinator->opts.on_desk_close(d->coordinator->opts.owner, d);
    coordinator_shard_remove(s);
    TRACE_DEBUG(s->topic->env->trace,
                "resigned as group coordinator topic=" CONSUMER_OFFSETS_TOPIC " partition=%d",
                s->number);
    free(d);
}

void coordinator_on_change(struct coordinator *c, struct partition *p)
{
    coordinator_topic_on_change(&c->topic, p);
}

enum kafka_error coordinator_desk(struct coordinator *c, struct slice group_id, struct desk **out)
{
    struct coordinator_shard *s = NULL;
    enum kafka_error error = coordinator_shard_find(&c->topic, group_id, &s);
    if (error == KAFKA_NONE && cluster_restore_id(c->opts.cluster) != 0)
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (error == KAFKA_NONE) *out = CONTAINER_OF(s, struct desk, shard);
    return error;
}

struct desk *coordinator_desk_numbered(const struct coordinator *c, int32_t number)
{
    struct desk *d = coordinator_next_desk(c, NULL);
    while (d != NULL && d->shard.number != number) d = coordinator_next_desk(c, d);
    return d;
}

bool coordinator_is_loading(const struct coordinator *c)
{
    return coordinator_topic_is_loading(&c->topic) || cluster_restore_id(c->opts.cluster) != 0;
}

struct desk *coordinator_next_desk(const struct coordinator *c, const struct desk *after)
{
    struct coordinator_shard *s =
        coordinator_shard_next(&c->topic, after != NULL ? &after->shard : NULL);
    return s != NULL ? CONTAINER_OF(s, struct desk, shard) : NULL;
}

void coordinator_facts(const struct coordinator *c, struct coordinator_facts *out)
{
    *out = (struct coordinator_facts){ .offsets_expired = c->offsets_expired,
                                       .records = c->topic.records_written,
                                       .batches = c->topic.batches_written };
    for (const struct desk *d = NULL; (d = coordinator_next_desk(c, d)) != NULL;) {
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
    if (c->topic.is_ended) return false;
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
    coordinator_topic_end(&c->topic);
    env_timer_stop(c->opts.env, &c->wait_timer);
    sweep_end(c);
    waits_call(c, SIZE_MAX);
}
