#include "broker/transactions/transaction_coordinator_impl.h"

#include <stdlib.h>

#include "broker/transactions/transaction_limits.h"
#include "broker/transactions/transaction_markers.h"
#include "common/base/assert.h"

enum {
    EXPIRY_CHECK_MS = 10000,
    /* Expiring many ids at once must not stall the event loop. */
    EXPIRY_IDS_AT_ONCE = 1000,
    EXPIRY_CONTINUE_MS = 50,
};

/* A write stays in flight until it is applied or the leadership ends. After a timeout its outcome
 * would be unknown, and the next decision for that id could contradict it. */
#define WRITE_TIMEOUT_MS (UINT64_C(100) * 365 * 24 * 3600 * 1000)

/* ---- shards ---- */

static struct transaction_shard *shard_of(struct coordinator_shard *s)
{
    return CONTAINER_OF(s, struct transaction_shard, shard);
}

static void shard_open(struct coordinator_topic *t, struct partition *p)
{
    struct transaction_shard *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->coordinator = CONTAINER_OF(t, struct transaction_coordinator, topic);
    s->store = partition_content(p);
    coordinator_shard_add(t, &s->shard, p);
    s->bytes_max = LIMIT_TRANSACTION_STORE_BYTES; /* until the metadata has the topic */
    size_t active = transaction_store_active(s->store);
    TRACE_DEBUG(t->env->trace,
                "became transaction coordinator topic=" TRANSACTION_STATE_TOPIC
                " partition=%d transactional_ids=%zu open=%zu",
                s->shard.number, transaction_store_ids(s->store), active);
    for (const struct stored_transaction *id = NULL; active > 0;) {
        id = transaction_store_next(s->store, id);
        if (!transaction_is_active(&id->value)) continue;
        transaction_driver_resume(s, id->transactional_id);
        active--;
    }
}

static void shard_close(struct coordinator_shard *shard)
{
    struct transaction_shard *s = shard_of(shard);
    transaction_drivers_close(s);
    coordinator_shard_remove(shard);
    TRACE_DEBUG(shard->topic->env->trace,
                "resigned as transaction coordinator topic=" TRANSACTION_STATE_TOPIC
                " partition=%d",
                shard->number);
    free(s);
}

size_t transaction_shard_bytes_max(struct transaction_shard *s)
{
    const struct cluster_topic *topic = coordinator_topic_metadata(s->shard.topic);
    uint64_t version = cluster_version(s->coordinator->opts.cluster);
    if (topic != NULL && s->bytes_max_version != version) {
        s->bytes_max = transaction_partition_bytes_max(topic, s->shard.number);
        s->bytes_max_version = version;
    }
    return s->bytes_max;
}

void transaction_coordinator_on_change(struct transaction_coordinator *c, struct partition *p)
{
    coordinator_topic_on_change(&c->topic, p);
}

struct coordinator_topic *transaction_coordinator_topic(struct transaction_coordinator *c)
{
    return &c->topic;
}

struct txn_verifier *transaction_coordinator_verifier(struct transaction_coordinator *c)
{
    return &c->verifier;
}

enum kafka_error transaction_coordinator_find(struct transaction_coordinator *c,
                                              struct slice transactional_id,
                                              struct coordinator_shard **out)
{
    if (transactional_id.n == 0) return KAFKA_INVALID_REQUEST;
    return coordinator_shard_find(&c->topic, transactional_id, out);
}

/* ---- requests ---- */

static bool has_valid_timeout(const struct transaction_coordinator *c,
                              const struct transaction_event *e)
{
    return e->kind != TRANSACTION_EVENT_INIT ||
           (e->timeout_ms > 0 && e->timeout_ms <= c->opts.timeout_max_ms);
}

void transaction_request_start(struct transaction_coordinator *c, struct transaction_request *r)
{
    struct coordinator_shard *shard = NULL;
    r->coordinator = c;
    r->driver = NULL;
    r->is_outdated = false;
    r->started_us = env_now_us(c->opts.env);
    r->deadline = (struct env_timer){ 0 };
    r->answer = (struct env_deferred){ 0 };
    list_init(&r->node);
    if (r->event.metadata_version < cluster_version(c->opts.cluster))
        r->event.metadata_version = cluster_version(c->opts.cluster);
    enum kafka_error error = transaction_coordinator_find(c, r->transactional_id, &shard);
    if (error != KAFKA_INVALID_REQUEST && !has_valid_timeout(c, &r->event))
        error = KAFKA_INVALID_TRANSACTION_TIMEOUT;
    if (error == KAFKA_NONE)
        transaction_driver_submit(shard_of(shard), r);
    else
        transaction_request_fail(r, error);
}

/* ---- expiry ---- */

/* Returns what is left of the budget. The store is ordered by age, so few ids are looked at. */
static size_t expire_ids(struct transaction_shard *s, int64_t written_before_ms, size_t budget)
{
    const struct stored_transaction *t = NULL;
    while (budget > 0 && (t = transaction_store_next(s->store, t)) != NULL &&
           t->value.update_time_ms < written_before_ms) {
        if (!transaction_is_active(&t->value))
            budget -= transaction_driver_expire(s, t->transactional_id);
    }
    return budget;
}

static void on_expiry(struct env_timer *t)
{
    struct transaction_coordinator *c =
        CONTAINER_OF(t, struct transaction_coordinator, expiry_timer);
    int64_t written_before_ms = env_wall_ms(c->opts.env) - c->opts.id_expiration_ms;
    size_t budget = EXPIRY_IDS_AT_ONCE;
    for (struct coordinator_shard *s = NULL; (s = coordinator_shard_next(&c->topic, s)) != NULL;)
        budget = expire_ids(shard_of(s), written_before_ms, budget);
    env_timer_start(c->opts.env, t, budget == 0 ? EXPIRY_CONTINUE_MS : EXPIRY_CHECK_MS, on_expiry);
}

/* ---- metrics ---- */

static double sum_of_stores(struct transaction_coordinator *c,
                            size_t (*count)(const struct transaction_store *store))
{
    size_t sum = 0;
    for (struct coordinator_shard *s = NULL; (s = coordinator_shard_next(&c->topic, s)) != NULL;)
        sum += count(shard_of(s)->store);
    return (double)sum;
}

static double read_open(void *arg)
{
    return sum_of_stores(arg, transaction_store_active);
}

static double read_ids(void *arg)
{
    return sum_of_stores(arg, transaction_store_ids);
}

static double read_ids_used(void *arg)
{
    struct transaction_coordinator *c = arg;
    double fullest = 0;
    for (struct coordinator_shard *s = NULL; (s = coordinator_shard_next(&c->topic, s)) != NULL;) {
        double used = (double)transaction_store_bytes(shard_of(s)->store) /
                      (double)transaction_shard_bytes_max(shard_of(s));
        if (used > fullest) fullest = used;
    }
    return fullest;
}

static double read_markers_pending(void *arg)
{
    return (double)((struct transaction_coordinator *)arg)->markers_pending;
}

static void open_metrics(struct transaction_coordinator *c)
{
    static const char *const outcomes[TRANSACTION_OUTCOMES] = { "commit", "abort", "timeout",
                                                                "fenced" };
    struct metrics *m = c->opts.metrics;
    metrics_gauge(m, "transactions_open",
                  "Transactions that this broker coordinates and that are ongoing or waiting for "
                  "their markers.",
                  read_open, c);
    metrics_gauge(m, "transactional_ids", "Transactional ids that this broker coordinates.",
                  read_ids, c);
    metrics_gauge(m, "transactional_ids_used_ratio",
                  "The part of its memory for transactional ids that the fullest partition of this "
                  "coordinator uses. From 1 on, that partition refuses new ids.",
                  read_ids_used, c);
    metrics_gauge(m, "transaction_markers_pending",
                  "Markers that this coordinator has sent and that have not committed yet.",
                  read_markers_pending, c);
    struct metric_family *ended = metrics_counters(
        m, "transactions_total",
        "Transactions that this coordinator ended, by outcome: commit, abort (by the producer), "
        "timeout, or fenced (aborted by InitProducerId).",
        (const char *[]){ "outcome" }, 1);
    for (int i = 0; i < TRANSACTION_OUTCOMES; i++)
        c->outcomes[i] = metric_counter(ended, &outcomes[i]);
    c->ids_expired = metric_counter(
        metrics_counters(m, "transactional_ids_expired_total",
                         "Transactional ids deleted after transactional.id.expiration.ms.", NULL,
                         0),
        NULL);
    c->commit_latency = metric_histogram(
        metrics_histograms(m, "transaction_commit_seconds",
                           "Time from the arrival of a committing EndTxn request until all its "
                           "markers have committed.",
                           NULL, 0, &histogram_latency_us),
        NULL);
}

/* ---- life cycle ---- */

struct transaction_coordinator *
transaction_coordinator_new(const struct transaction_coordinator_opts *opts)
{
    struct transaction_coordinator *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->opts = *opts;
    c->topic = (struct coordinator_topic){ .env = opts->env,
                                           .account = opts->account,
                                           .catalog = opts->catalog,
                                           .cluster = opts->cluster,
                                           .kind = INTERNAL_TOPIC_TRANSACTION_STATE,
                                           .write_timeout_ms = WRITE_TIMEOUT_MS,
                                           .open = shard_open,
                                           .close = shard_close };
    open_metrics(c);
    transaction_verifier_open(c);
    transaction_markers_serve(opts->channel);
    env_timer_start(opts->env, &c->expiry_timer, EXPIRY_CHECK_MS, on_expiry);
    return c;
}

void transaction_coordinator_end(struct transaction_coordinator *c)
{
    env_timer_stop(c->opts.env, &c->expiry_timer);
    coordinator_topic_end(&c->topic);
}

void transaction_coordinator_free(struct transaction_coordinator *c)
{
    if (c == NULL) return;
    ASSERT(c->topic.is_ended && c->topic.batches == 0 && c->markers_pending == 0);
    free(c);
}
