#include "broker/share/share_unattended.h"

#include "broker/group/core/name_counts.h"
#include "broker/share/share_impl.h"
#include "common/health/duration.h"
#include "common/health/problems.h"

enum {
    UNATTENDED_MS = 300000,
    OVERDUE_MS = 25 * 3600 * 1000, /* a nightly job has run by then */
};

/* Every replica that starts or stops causes heartbeats, so not each of them can examine all queues. */
enum { UNPAUSED_PARTITIONS_MAX = 8, PAUSE_MS_PER_PARTITION = 10, PAUSE_MAX_MS = 30000 };

/* The queue's own group, or else the one that is furthest behind. It may be empty. */
static struct slice group_of(const struct share_partition *sp)
{
    const char *own = partition_spec(sp->partition)->config.queue_group;
    return own[0] != '\0' ? slice_of_text(own) : share_retention_holder(sp).group_id;
}

static struct share_delivery *delivery_of(const struct share_partition *sp)
{
    struct slice group = group_of(sp);
    return group.n > 0 ? share_partition_delivery(sp, group) : NULL;
}

/* For a queue from which no worker has ever received. It is a lower bound, or -1. */
static int64_t first_segment_age_ms(const struct share_partition *sp)
{
    const struct rlog *log = replica_log(partition_replica(sp->partition));
    struct rlog_segment_facts first;
    struct partition_facts facts;
    partition_facts(sp->partition, &facts);
    if (log == NULL || rlog_segments(log, &first, 1) == 0 ||
        first.offset_end <= facts.log_start_offset || first.timestamp_max_ms <= 0)
        return -1;
    return env_wall_ms(sp->service->opts.env) - first.timestamp_max_ms;
}

/* Unlike attended_ms, it outlasts a change of leader. -1 while it is unknown. */
static int64_t oldest_age_ms(const struct share_partition *sp)
{
    struct share_delivery *d = delivery_of(sp);
    if (d == NULL) return first_segment_age_ms(sp);
    (void)share_survey_start(d, SHARE_SURVEY_SCRAPE_BYTES, NULL);
    return share_counts_of(d).oldest_age_ms;
}

/* As with a stopped consumer group, 80% of the retention leaves time to act. */
static bool is_overdue(const struct share_partition *sp, int64_t waited_ms)
{
    const struct topic_config *c = &partition_spec(sp->partition)->config;
    bool expires =
        c->is_deleted && c->retention_ms >= 0 && (!c->has_queue_retention || c->expires_unfinished);
    return waited_ms >= OVERDUE_MS || (expires && waited_ms >= c->retention_ms / 5 * 4);
}

/* An earlier leader may have listed such a queue. */
static bool has_inherited_overdue(const struct share_partition *sp)
{
    struct partition_facts facts;
    partition_facts(sp->partition, &facts);
    return partition_epoch_at(sp->partition, facts.log_start_offset) < facts.term &&
           is_overdue(sp, oldest_age_ms(sp));
}

static bool lacks_workers(const struct share_partition *sp)
{
    const struct topic_config *config = &partition_spec(sp->partition)->config;
    if ((config->queue_group[0] == '\0' && !config->has_queue_retention) ||
        config->is_dead_letter_topic || partition_check_writable(sp->partition) != STATUS_OK)
        return false;
    struct share_delivery *d = delivery_of(sp);
    struct share_counts c =
        d != NULL ? share_counts_of(d) : share_counts_without_state(sp->partition);
    return c.waiting > c.blocked && c.in_flight == 0 && c.finished_per_second <= 0 &&
           c.limit == SHARE_LIMIT_NONE;
}

static void add_dead_letter_topics(const struct cluster *cluster, struct name_counts *topics)
{
    for (const struct cluster_group *g = NULL; (g = cluster_next_group(cluster, g)) != NULL;) {
        struct slice name = slice_of_text(g->config.dead_letter_topic);
        if (name.n > 0) name_counts_add(topics, name);
    }
}

static void add_finding(const struct unattended_queue *q, struct problems *ps)
{
    if (problems_omit(ps, FINDING_QUEUE_UNATTENDED)) return;
    const char *topic = problems_text(ps, "%s", q->topic);
    if (!problems_add(ps, FINDING_QUEUE_UNATTENDED, topic,
                      "messages have waited in queue %s for %s, and no worker takes them", topic,
                      duration_of(q->waited_ms).text))
        return;
    problems_set_topic(ps, topic);
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE, "start the queue's workers");
    remedy_run(ps, &(struct remedy_command){ "see how many wait", .name = "queue list" });
}

/* Returns the number of partitions. */
static uint64_t scan(struct share_service *s, uint64_t now_ms)
{
    uint64_t n = 0;
    struct name_counts skipped = { 0 };
    bool knows_dead_letter_topics = false, is_complete = true;
    LIST_FOR_EACH(node, &s->led)
    {
        struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        n++;
        if (!lacks_workers(sp)) sp->attended_ms = now_ms;
        int64_t waited_ms = (int64_t)(now_ms - sp->attended_ms);
        bool is_watched = waited_ms >= UNATTENDED_MS;
        if (waited_ms == 0 || (!is_watched && !has_inherited_overdue(sp))) continue;
        if (!knows_dead_letter_topics) add_dead_letter_topics(s->opts.cluster, &skipped);
        knows_dead_letter_topics = true;
        struct slice topic = slice_of_text(partition_spec(sp->partition)->topic);
        if (name_counts_get(&skipped, topic) > 0) continue;
        int64_t age_ms = oldest_age_ms(sp);
        if (age_ms > waited_ms) waited_ms = age_ms;
        is_complete &= is_watched;
        if (!is_watched || !is_overdue(sp, waited_ms)) continue;
        name_counts_add(&skipped, topic);
        struct unattended_queue q = { .waited_ms = waited_ms };
        slice_to_text(topic, q.topic, sizeof q.topic);
        ARRAY_APPEND(&s->unattended.queues, q);
    }
    name_counts_close(&skipped);
    s->unattended.is_complete = is_complete;
    return n;
}

bool share_unattended_add_findings(struct share_service *s, struct problems *ps)
{
    struct share_unattended *u = &s->unattended;
    uint64_t now_ms = env_now_ms(s->opts.env);
    if (now_ms >= u->next_ms) {
        ARRAY_FREE(&u->queues);
        uint64_t n = scan(s, now_ms);
        uint64_t pause_ms = n > UNPAUSED_PARTITIONS_MAX ? n * PAUSE_MS_PER_PARTITION : 0;
        u->visits += n;
        u->next_ms = now_ms + (pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS);
    }
    for (size_t i = 0; i < u->queues.n; i++) add_finding(&u->queues.at[i], ps);
    return u->is_complete;
}
