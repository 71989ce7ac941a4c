/* The metrics of share groups. Each broker reports the partitions that it leads, by group and topic. */
#include <stdlib.h>

#include "broker/share/share_impl.h"
#include "common/base/metrics_drop.h"

enum family {
    ACKNOWLEDGEMENTS,
    LOCK_TIMEOUTS,
    EXPIRED,
    DISCARDED,
    DEAD_LETTERS,
    UNREADABLE,
    FAMILIES
};

static const struct {
    const char *name, *help;
    const char *labels[3]; /* the third may be NULL */
} families[FAMILIES] = {
    [ACKNOWLEDGEMENTS] = { "share_acknowledgements_total",
                           "Records that members of a share group acknowledged, by type: accept, "
                           "release, reject, renew or gap.",
                           { "group", "topic", "type" } },
    [LOCK_TIMEOUTS] = { "share_lock_timeouts_total",
                        "Records whose acquisition lock expired before they were acknowledged.",
                        { "group", "topic" } },
    [EXPIRED] = { "share_records_expired_total",
                  "Records that retention or DeleteRecords removed before a share group had "
                  "finished them.",
                  { "group", "topic" } },
    [DISCARDED] = { "share_records_discarded_total",
                    "Records that were rejected or reached the delivery limit in a share group "
                    "without a dead-letter topic, or in that topic itself.",
                    { "group", "topic" } },
    [DEAD_LETTERS] = { "dead_letters_total",
                       "Records that a share group sent to its dead-letter topic, by reason: "
                       "rejected or delivery_limit.",
                       { "group", "topic", "reason" } },
    [UNREADABLE] = { "subscription_records_unreadable_total",
                     "Records that a subscription's body filter passed over because their value is "
                     "no JSON object.",
                     { "group", "topic" } },
};

static const struct {
    enum family family;
    const char *label;
} counters[SHARE_COUNTERS] = {
    [SHARE_ACK_GAP] = { ACKNOWLEDGEMENTS, "gap" },
    [SHARE_ACK_ACCEPT] = { ACKNOWLEDGEMENTS, "accept" },
    [SHARE_ACK_RELEASE] = { ACKNOWLEDGEMENTS, "release" },
    [SHARE_ACK_REJECT] = { ACKNOWLEDGEMENTS, "reject" },
    [SHARE_ACK_RENEW] = { ACKNOWLEDGEMENTS, "renew" },
    [SHARE_COUNT_LOCK_TIMEOUTS] = { LOCK_TIMEOUTS, NULL },
    [SHARE_COUNT_EXPIRED] = { EXPIRED, NULL },
    [SHARE_COUNT_DISCARDED] = { DISCARDED, NULL },
    [SHARE_COUNT_DEAD_REJECTED] = { DEAD_LETTERS, "rejected" },
    [SHARE_COUNT_DEAD_EXHAUSTED] = { DEAD_LETTERS, "delivery_limit" },
    [SHARE_COUNT_UNREADABLE] = { UNREADABLE, NULL },
};

const char *share_group_text(const struct share_delivery *d, char out[GROUP_ID_LABEL_SIZE])
{
    group_id_label(d->state->group_id, out);
    return out;
}

static const char *topic_of(const struct share_delivery *d)
{
    return partition_spec(d->owner->partition)->topic;
}

static uint64_t *series_of(const struct share_delivery *d, enum share_counter counter)
{
    char group[GROUP_ID_LABEL_SIZE];
    return metric_counter(d->owner->service->counter_families[counter],
                          (const char *const[]){ share_group_text(d, group), topic_of(d),
                                                 counters[counter].label });
}

static bool is_of_deleted_topic(void *service, const char *const *labels)
{
    const struct share_service *s = service;
    return cluster_topic_by_name(s->opts.cluster, slice_of_text(labels[1])) == NULL;
}

/* Temporary queues and groups would otherwise use up the series of each family. */
static void end_counters(struct share_service *s,
                         bool (*has_ended)(void *arg, const char *const *labels), void *arg)
{
    size_t dropped = 0;
    for (size_t i = 0; i < SHARE_COUNTERS; i++)
        if (i == 0 || s->counter_families[i] != s->counter_families[i - 1])
            dropped += metrics_drop(s->counter_families[i], has_ended, arg);
    if (dropped == 0) return;
    /* A deleted topic's partition may still lead, and a group counted as "other" may now have room. */
    LIST_FOR_EACH(node, &s->led)
    {
        const struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
            memset((void *)d->counters, 0, sizeof d->counters);
    }
}

static void end_counters_of_deleted_topics(struct share_service *s)
{
    if (cluster_is_incomplete(s->opts.cluster)) return;
    s->counters_version = cluster_version(s->opts.cluster);
    end_counters(s, is_of_deleted_topic, s);
}

static bool has_group_and_topic(void *arg, const char *const *labels)
{
    const char *const *wanted = (const char *const *)arg;
    return strcmp(labels[0], wanted[0]) == 0 && strcmp(labels[1], wanted[1]) == 0;
}

void share_metrics_end(const struct share_partition *sp, struct slice group_id)
{
    const char *topic = partition_spec(sp->partition)->topic;
    /* A follower may apply an old deletion after the group has been created again. */
    LIST_FOR_EACH(node, &sp->service->led)
    {
        const struct share_partition *led = LIST_ENTRY(node, struct share_partition, led_node);
        if (share_state_find(&led->state, group_id) != NULL &&
            strcmp(partition_spec(led->partition)->topic, topic) == 0)
            return;
    }
    char group[GROUP_ID_LABEL_SIZE];
    group_id_label(group_id, group);
    end_counters(sp->service, has_group_and_topic, (void *)(const char *[]){ group, topic });
}

/* A rate misses the first increase of a series that did not exist before. */
void share_metrics_begin(const struct share_delivery *d)
{
    struct share_service *s = d->owner->service;
    if (s->counters_version != cluster_version(s->opts.cluster)) end_counters_of_deleted_topics(s);
    for (int each = SHARE_ACK_TYPES; each < SHARE_COUNTERS; each++)
        if (each != SHARE_COUNT_UNREADABLE || d->is_feed)
            (void)series_of(d, (enum share_counter)each);
}

void share_count(struct share_delivery *d, enum share_counter counter, uint64_t n)
{
    if (n == 0) return;
    if (d->counters[counter] == NULL) d->counters[counter] = series_of(d, counter);
    *d->counters[counter] += n;
    if (counter == (enum share_counter)SHARE_ACK_ACCEPT || counter == SHARE_COUNT_DISCARDED ||
        counters[counter].family == DEAD_LETTERS)
        share_rate_add(&d->finished, env_now_ms(share_env(d)), n);
}

/* ---- gauges ---- */

struct series {
    struct {
        char group[GROUP_ID_LABEL_SIZE];
        char topic[LIMIT_TOPIC_NAME + 1];
    } labels;
    struct share_counts sum; /* with the highest known age; -1 instead of 0 if one is unknown */
    UT_hash_handle hh;
};

static void add_to_series(struct series **all, const struct partition *p, struct slice group,
                          struct share_counts c)
{
    struct series key, *found;
    memset(&key, 0, sizeof key);
    group_id_label(group, key.labels.group);
    slice_to_text(slice_of_text(partition_spec(p)->topic), key.labels.topic,
                  sizeof key.labels.topic);
    HASH_FIND(hh, *all, &key.labels, sizeof key.labels, found);
    if (found == NULL) {
        if (HASH_COUNT(*all) >= METRICS_EMITTED_MAX) return;
        found = malloc(sizeof *found);
        ASSERT(found != NULL);
        *found = key;
        HASH_ADD(hh, *all, labels, sizeof found->labels, found);
    }
    struct share_counts *sum = &found->sum;
    sum->waiting += c.waiting;
    sum->in_flight += c.in_flight;
    sum->failed += c.failed;
    sum->unfinished += c.unfinished;
    sum->unreached += c.unreached;
    if (c.oldest_age_ms > sum->oldest_age_ms || (c.oldest_age_ms < 0 && sum->oldest_age_ms == 0))
        sum->oldest_age_ms = c.oldest_age_ms;
}

/* A queue's group has no state in a partition before the first receive. */
static void add_if_unread_queue(void *all, struct partition *p)
{
    struct slice own = slice_of_text(partition_spec(p)->config.queue_group);
    if (own.n == 0 || share_delivery_find(p, own) != NULL) return;
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (facts.is_serving && !facts.is_closing_committed)
        add_to_series((struct series **)all, p, own, share_counts_without_state(p));
}

typedef void emit_fn(struct metrics_reading *into, const struct series *s);

static void emit_each(const struct share_service *s, struct metrics_reading *into, emit_fn *emit)
{
    struct series *all = NULL;
    LIST_FOR_EACH(node, &s->led)
    {
        const struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
            (void)share_survey_start(d, SHARE_SURVEY_SCRAPE_BYTES, NULL);
            add_to_series(&all, sp->partition, d->state->group_id, share_counts_of(d));
        }
    }
    catalog_each(s->opts.catalog, add_if_unread_queue, (void *)&all);
    struct series *each = all;
    HASH_CLEAR(hh, all);
    while (each != NULL) {
        struct series *next = each->hh.next;
        emit(into, each);
        free(each);
        each = next;
    }
}

static void emit_value(struct metrics_reading *into, const struct series *s, const char *state,
                       double value)
{
    metrics_emit(into, (const char *[]){ s->labels.group, s->labels.topic, state }, value);
}

static void emit_lag(struct metrics_reading *into, const struct series *s)
{
    emit_value(into, s, NULL, (double)s->sum.unfinished);
}

static void emit_reached(struct metrics_reading *into, const struct series *s)
{
    emit_value(into, s, NULL, (double)(s->sum.unfinished - s->sum.unreached));
}

static void emit_states(struct metrics_reading *into, const struct series *s)
{
    emit_value(into, s, "waiting", (double)s->sum.waiting);
    emit_value(into, s, "in_flight", (double)s->sum.in_flight);
    emit_value(into, s, "failed", (double)s->sum.failed);
}

static void emit_age(struct metrics_reading *into, const struct series *s)
{
    if (s->sum.oldest_age_ms >= 0) emit_value(into, s, NULL, (double)s->sum.oldest_age_ms / 1000);
}

static void read_lag(void *arg, struct metrics_reading *into)
{
    end_counters_of_deleted_topics(arg); /* once in each scrape */
    emit_each(arg, into, emit_lag);
}

static void read_unfinished(void *arg, struct metrics_reading *into)
{
    emit_each(arg, into, emit_reached);
}

static void read_states(void *arg, struct metrics_reading *into)
{
    emit_each(arg, into, emit_states);
}

static void read_age(void *arg, struct metrics_reading *into)
{
    emit_each(arg, into, emit_age);
}

static void read_dead_letter_topics(void *arg, struct metrics_reading *into)
{
    const struct cluster *cluster = ((struct share_service *)arg)->opts.cluster;
    char group[GROUP_ID_LABEL_SIZE];
    for (const struct cluster_group *g = NULL; (g = cluster_next_group(cluster, g)) != NULL;) {
        if (g->config.dead_letter_topic[0] == '\0') continue;
        group_id_label(g->id, group);
        metrics_emit(into, (const char *[]){ group, g->config.dead_letter_topic }, 1);
    }
}

static double sessions(void *arg)
{
    return (double)share_sessions_count(((struct share_service *)arg)->sessions);
}

void share_metrics_open(struct share_service *s)
{
    struct metrics *m = s->opts.metrics;
    for (size_t i = 0; i < SHARE_COUNTERS; i++) {
        enum family f = counters[i].family;
        s->counter_families[i] =
            metrics_counters(m, families[f].name, families[f].help, families[f].labels,
                             families[f].labels[2] != NULL ? 3 : 2);
    }
    metrics_read(m, METRIC_GAUGE, "share_group_lag",
                 "Records that a share group has not finished, in the partitions that this broker "
                 "leads. Sum it over the brokers.",
                 (const char *[]){ "group", "topic" }, 2, read_lag, s);
    metrics_read(m, METRIC_GAUGE, "share_records_unfinished",
                 "Records of a share group that are acquired, or wait for a retry, for an earlier "
                 "record with their key or for the dead-letter topic.",
                 (const char *[]){ "group", "topic" }, 2, read_unfinished, s);
    metrics_read(m, METRIC_GAUGE, "queue_messages",
                 "Unfinished messages of an SQS queue or a share group in the partitions that this "
                 "broker leads, by state: waiting, in_flight or failed. Sum it over the brokers.",
                 (const char *[]){ "group", "topic", "state" }, 3, read_states, s);
    metrics_read(m, METRIC_GAUGE, "queue_oldest_message_age_seconds",
                 "Age of the oldest unfinished message of an SQS queue or a share group, by its "
                 "timestamp. Take the maximum over the brokers. It is absent while it is unknown.",
                 (const char *[]){ "group", "topic" }, 2, read_age, s);
    metrics_read(m, METRIC_GAUGE, "dead_letter_topic_info",
                 "1 for each share group and the topic or queue that gets its dead letters.",
                 (const char *[]){ "group", "topic" }, 2, read_dead_letter_topics, s);
    metrics_gauge(m, "share_sessions", "Open share sessions (KIP-932).", sessions, s);
}
