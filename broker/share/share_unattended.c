/* Finds the queues whose jobs wait for too long.
 *
 * A broker looks for queues without workers at each heartbeat, and at an attended queue at most
 * once a second. */
#include "broker/share/share_unattended.h"

#include <inttypes.h>

#include "broker/group/core/name_counts.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "broker/partition/arrivals.h"
#include "broker/partition/partition_arrivals.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"
#include "common/base/order.h"
#include "common/config/config.h"

enum { RECENT_DELIVERY_MS = 60000 }; /* which shows that the queue has a worker */
enum { FAILING_DELIVERIES_MIN = 3 }; /* which show that more workers would not help */
enum { NEW_DEAD_LETTER_MS = 24 * 3600 * 1000 };

/* Every replica that starts or stops causes heartbeats, so not each of them can examine all queues. */
enum { UNPAUSED_PARTITIONS_MAX = 8, PAUSE_MS_PER_PARTITION = 10, PAUSE_MAX_MS = 30000 };

struct scan {
    struct share_service *service;
    const struct arrivals *arrivals;
    bool is_incomplete;
    bool knows_dead_letter_topics;
    struct name_counts dead_letter_topics;
};

static bool gets_dead_letters(struct scan *scan, const struct partition_spec *spec)
{
    const struct cluster *cluster = scan->service->opts.cluster;
    if (spec->config.is_dead_letter_topic) return true;
    for (const struct cluster_group *g = NULL;
         !scan->knows_dead_letter_topics && (g = cluster_next_group(cluster, g)) != NULL;)
        name_counts_add(&scan->dead_letter_topics, slice_of_text(g->config.dead_letter_topic));
    scan->knows_dead_letter_topics = true;
    return name_counts_get(&scan->dead_letter_topics, slice_of_text(spec->topic)) > 0;
}

static int64_t highest_limit_ms(const struct topic_config *topic)
{
    return group_lag_limit_ms(&(struct group_config){ 0 }, INT64_MAX, topic);
}

/* The settings whose retention caps the group's lag limit. An SNS topic keeps what a subscription needs. */
static const struct topic_config *retention_for(const struct partition *p, struct slice group)
{
    static const struct topic_config keeps_everything = { .is_deleted = false };
    const struct topic_config *config = &partition_spec(p)->config;
    return config->role.kind == TOPIC_SNS && is_feed_group(group) ? &keeps_everything : config;
}

/* A first attempt is work in progress however long it takes, unless its message is about to expire. */
static int64_t measured_offset(const struct scan *scan, const struct share_delivery *d)
{
    const struct partition *p = d->owner->partition;
    int64_t oldest = share_survey_oldest_offset(d);
    int64_t age_ms = arrivals_find(scan->arrivals, p, oldest).waited_ms;
    if (age_ms > highest_limit_ms(&partition_spec(p)->config)) return oldest;
    return share_survey_oldest_waiting_offset(d);
}

/* A subscription has the lag limit of its queue. State without one waits for nothing. */
static void measure_as_feed(const struct scan *scan, const struct share_delivery *d,
                            struct wait_facts *w)
{
    const struct share_service_opts *opts = &scan->service->opts;
    const struct partition_spec *spec = partition_spec(d->owner->partition);
    const struct cluster_topic *queue = cluster_queue_of_feed(opts->cluster, d->state->group_id);
    w->cause = WAIT_IN_PROGRESS;
    if (!cluster_has_feed(opts->cluster, d->state->group_id, slice_of_text(spec->topic))) {
        w->limit_ms = -1;
        return;
    }
    if (share_config(d)->lag_limit_ms == 0)
        w->limit_ms =
            group_lag_limit_ms(cluster_group_config(opts->cluster,
                                                    slice_of_text(queue->config.queue_group)),
                               opts->config->group_lag_limit_ms,
                               retention_for(d->owner->partition, d->state->group_id));
}

/* `d` is NULL if the group has no state in the partition yet. An empty group stands for the topic's
 * dead letters if it has any, and their limit is that of a group with the topic's name. */
static struct wait_facts measure(const struct scan *scan, const struct partition *p,
                                 struct slice group, const struct share_delivery *d)
{
    const struct partition_spec *spec = partition_spec(p);
    struct env *env = scan->service->opts.env;
    struct share_counts c = d != NULL ? share_counts_of(d) : share_counts_without_state(p);
    int64_t first_offset = (int64_t)partition_high_watermark(p) - c.unfinished;
    if (group.n == 0 && spec->config.is_dead_letter_topic) {
        group = slice_of_text(spec->topic);
        first_offset =
            redrive_first_unfinished(partition_extension(p, EXTENSION_SHARE), first_offset);
        c.unfinished = share_counts_dead_letters(p);
    }
    struct wait_facts w;
    wait_facts_init(&w);
    w.limit_ms =
        group_lag_limit_ms(cluster_group_config(scan->service->opts.cluster, group),
                           scan->service->opts.config->group_lag_limit_ms, retention_for(p, group));
    w.partition = spec->id.partition;
    w.waited_ms = w.records = 0;
    if (c.unfinished == 0) return w;
    w.offset = d != NULL ? measured_offset(scan, d) : first_offset;
    struct arrival a = arrivals_find(scan->arrivals, p, w.offset);
    int64_t delay_ms = d != NULL ? share_delay_ms(d) : 0;
    if (delay_ms > 0) a.waited_ms = a.waited_ms > delay_ms ? a.waited_ms - delay_ms : 0;
    w.waited_ms = a.waited_ms;
    w.is_at_least = a.is_at_least;
    w.since_ms = env_wall_ms(env) - a.waited_ms;
    int64_t idle_ms =
        d != NULL && d->delivered_ms > 0 ? (int64_t)(env_now_ms(env) - d->delivered_ms) : -1;
    bool has_worker = c.in_flight > 0 || (idle_ms >= 0 && idle_ms < RECENT_DELIVERY_MS);
    w.cause = has_worker ? WAIT_IN_PROGRESS : WAIT_NO_WORKER;
    if (!has_worker && idle_ms >= 0) w.cause_since_ms = env_wall_ms(env) - idle_ms;
    w.records = c.unfinished;
    w.written_per_second = c.sent_per_second;
    w.read_per_second = c.finished_per_second;
    if (d != NULL && d->is_feed) measure_as_feed(scan, d, &w);
    return w;
}

/* Dead letters are expected to wait, so their wait is listed only before they expire. */
static int64_t dead_letter_limit_ms(const struct wait_facts *w, const struct topic_config *topic)
{
    if (w->limit_ms < 0 || topic_config_expiry_ms(topic) < 0) return -1;
    return highest_limit_ms(topic);
}

/* Returns whether it is listed. Otherwise only the wait is set. */
static bool examine(struct scan *scan, const struct partition *p, struct slice group,
                    struct share_delivery *d, struct unattended_queue *q)
{
    const struct partition_spec *spec = partition_spec(p);
    q->wait = measure(scan, p, group, d);
    if (!is_feed_group(group) && (spec->config.is_dead_letter_topic ||
                                  (wait_is_over_limit(&q->wait) && gets_dead_letters(scan, spec))))
        q->wait.limit_ms = dead_letter_limit_ms(&q->wait, &spec->config);
    if (!wait_is_over_limit(&q->wait)) return false;
    /* The offset may be that of a transaction marker. */
    if (d != NULL) (void)share_survey_start(d, SHARE_SURVEY_SCRAPE_BYTES, NULL);
    if (d != NULL && !share_survey_knows(d, measured_offset(scan, d))) {
        scan->is_incomplete = true;
        wait_facts_init(&q->wait);
        return false;
    }
    q->wait = measure(scan, p, group, d);
    slice_to_text(slice_of_text(spec->topic), q->topic, sizeof q->topic);
    group_id_label(group, q->group);
    q->is_group_exact = group.n > 0 && slice_equal_text(group, q->group);
    q->is_queue_group = share_is_queue_group(p, group);
    q->has_new_dead_letters = false;
    q->deletes = (struct share_delete_counts){ 0 };
    const struct share_record *r = d != NULL ? share_window_find(&d->window, q->wait.offset) : NULL;
    q->deliveries = r != NULL ? r->failed_deliveries : 0;
    q->blocked = d != NULL ? share_counts_of(d).blocked : 0;
    q->limit_max_ms = highest_limit_ms(retention_for(p, group));
    return wait_is_over_limit(&q->wait);
}

static void judge(struct scan *scan, const struct share_partition *sp, struct slice group,
                  struct share_delivery *d)
{
    struct unattended_queue q;
    if (examine(scan, sp->partition, group, d, &q))
        ARRAY_APPEND(&scan->service->unattended.queues, q);
}

static void judge_new_dead_letters(struct scan *scan, const struct partition *p)
{
    const struct share_service_opts *opts = &scan->service->opts;
    const struct partition_spec *spec = partition_spec(p);
    const char *own = spec->config.queue_group;
    struct slice group = slice_of_text(own[0] != '\0' ? own : spec->topic);
    int64_t wall_ms = env_wall_ms(opts->env);
    uint64_t offset = partition_arrived_before(p, wall_ms - NEW_DEAD_LETTER_MS);
    if (offset >= partition_high_watermark(p) || !gets_dead_letters(scan, spec) ||
        cluster_group_config(opts->cluster, group)->lag_limit_ms < 0)
        return;
    struct unattended_queue q = { .has_new_dead_letters = true };
    wait_facts_init(&q.wait);
    q.wait.records = share_counts_dead_letters_from(p, offset);
    if (q.wait.records == 0) return;
    q.wait.partition = spec->id.partition;
    q.wait.waited_ms = arrivals_find(scan->arrivals, p, (int64_t)offset).waited_ms;
    q.wait.since_ms = wall_ms - q.wait.waited_ms;
    q.is_queue_group = own[0] != '\0';
    slice_to_text(slice_of_text(spec->topic), q.topic, sizeof q.topic);
    ARRAY_APPEND(&scan->service->unattended.queues, q);
}

static void judge_deletes(struct scan *scan, const struct share_delivery *d)
{
    const struct partition *p = d->owner->partition;
    struct share_delete_counts deletes =
        share_late_deletes_lasting(&d->late_deletes, env_now_ms(share_env(d)));
    if (deletes.late == 0 || share_config(d)->lag_limit_ms < 0) return;
    struct unattended_queue q = { .deletes = deletes,
                                  .is_queue_group = share_is_queue_group(p, d->state->group_id) };
    wait_facts_init(&q.wait);
    q.wait.partition = partition_spec(p)->id.partition;
    slice_to_text(slice_of_text(partition_spec(p)->topic), q.topic, sizeof q.topic);
    group_id_label(d->state->group_id, q.group);
    ARRAY_APPEND(&scan->service->unattended.queues, q);
}

/* 0 for the partitions of one finding. */
static int compare_findings(const struct unattended_queue *x, const struct unattended_queue *y)
{
    int order = strcmp(x->topic, y->topic);
    if (order == 0) order = strcmp(x->group, y->group);
    if (order == 0) order = (x->deletes.late > 0) - (y->deletes.late > 0);
    return order != 0 ? order : x->has_new_dead_letters - y->has_new_dead_letters;
}

/* The longest wait of each finding comes first. */
static int compare_queues(const void *a, const void *b)
{
    const struct unattended_queue *x = a, *y = b;
    int order = compare_findings(x, y);
    if (order == 0) order = wait_is_worse(&y->wait, &x->wait) - wait_is_worse(&x->wait, &y->wait);
    return order != 0 ? order : x->wait.partition - y->wait.partition;
}

/* Returns the number of partitions. */
static uint64_t scan_partitions(struct share_service *s, const struct arrivals *arrivals)
{
    struct scan scan = { s, .arrivals = arrivals };
    struct share_unattended *u = &s->unattended;
    uint64_t n = 0;
    ARRAY_FREE(&u->queues);
    LIST_FOR_EACH(node, &s->led)
    {
        struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        const struct topic_config *config = &partition_spec(sp->partition)->config;
        struct slice own = slice_of_text(config->queue_group);
        n++;
        if (partition_check_writable(sp->partition) != STATUS_OK) continue; /* a mirror's copy */
        judge_new_dead_letters(&scan, sp->partition);
        for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
            judge(&scan, sp, d->state->group_id, d);
            judge_deletes(&scan, d);
        }
        if (redrive_alone_finishes(sp)) {
            if (topic_config_expiry_ms(config) >= 0) judge(&scan, sp, own, NULL);
            continue;
        }
        if (own.n == 0 && config->has_queue_retention) own = share_retention_holder(sp).group_id;
        if (own.n > 0 ? share_partition_delivery(sp, own) == NULL : config->has_queue_retention)
            judge(&scan, sp, own, NULL);
    }
    name_counts_close(&scan.dead_letter_topics);
    u->is_complete = !scan.is_incomplete;
    if (u->queues.n > 0) qsort(u->queues.at, u->queues.n, sizeof *u->queues.at, compare_queues);
    return n;
}

static void add_expiring_dead_letters(const struct unattended_queue *q,
                                      const struct topic_config *config, struct problems *ps)
{
    const char *topic = problems_text(ps, "%s", q->topic);
    if (!problems_add(ps, FINDING_QUEUE_UNATTENDED, topic,
                      "a dead letter in topic %s has waited %s, and will expire", topic,
                      wait_measure_text(&q->wait).text))
        return;
    problems_set_topic(ps, topic);
    problems_set_wait(ps, &q->wait);
    bool has_period = config->has_queue_retention;
    remedy_run(ps, &(struct remedy_command){
                       "keep the dead letters", "topic config", .operands = { topic },
                       .options = { has_period ? "--unset" : "--set",
                                    has_period ? TOPIC_QUEUE_PERIOD : "retention.ms=-1" } });
    remedy_run(ps, &(struct remedy_command){ "if they may expire, end this warning", "group config",
                                             .operands = { topic },
                                             .options = { "--lag-limit", "off" } });
}

/* Other partitions may have further ones. */
static void add_new_dead_letters(const struct unattended_queue *q, struct problems *ps)
{
    if (problems_omit_least_urgent(ps, FINDING_QUEUE_DEAD_LETTERS, &q->wait)) return;
    const char *topic = problems_text(ps, "%s", q->topic);
    if (!problems_add(ps, FINDING_QUEUE_DEAD_LETTERS, topic,
                      "%s %s holds at least %" PRId64 " dead letter%s from the last day",
                      q->is_queue_group ? "queue" : "topic", topic, q->wait.records,
                      q->wait.records == 1 ? "" : "s"))
        return;
    problems_set_topic(ps, topic);
    problems_set_wait(ps, &q->wait);
    remedy_run(ps, &(struct remedy_command){
                       "find their queue, see why they failed with flotilla dlq list QUEUE, and "
                       "redrive or delete them",
                       .name = "queue list" });
    remedy_run(ps, &(struct remedy_command){
                       "if dead letters are normal here, end this warning",
                       q->is_queue_group ? "queue config" : "group config", .operands = { topic },
                       .options = { "--lag-limit", "off", q->is_queue_group ? "--sqs" : NULL } });
}

static void add_late_deletes(const struct unattended_queue *q, struct problems *ps)
{
    const char *topic = problems_text(ps, "%s", q->topic),
               *group = problems_text(ps, "%s", q->group);
    if (!problems_add(ps, FINDING_QUEUE_JOBS_REPEATED, topic,
                      "jobs of queue %s outlast its visibility timeout and run twice: %" PRId64
                      " of %" PRId64
                      " recent messages were delivered again before their worker deleted them",
                      q->is_queue_group ? topic : group, q->deletes.late, q->deletes.all))
        return;
    problems_set_topic(ps, topic);
    problems_set_group(ps, group);
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "raise the timeout with flotilla queue config --visibility-timeout or in the "
               "workers' requests, or make the workers extend it");
}

static const char *unfinished_text(const struct unattended_queue *q, struct problems *ps)
{
    if (q->wait.cause == WAIT_NO_WORKER || q->deliveries < FAILING_DELIVERIES_MIN)
        return problems_text(ps, "%s", wait_cause_text(&q->wait).text);
    return problems_text(ps, "it has been delivered at least %d times without being finished%s",
                         q->deliveries,
                         q->blocked > 0
                             ? ", and blocks the later ones with its key or message group"
                             : "");
}

static void remedy_stuck_message(const struct unattended_queue *q, const char *name,
                                 struct problems *ps)
{
    remedy_act(
        ps, REMEDY_REPAIR, REMEDY_NO_NODE,
        "%s remove it with flotilla queue "
        "delete-message, or set a dead-letter queue with flotilla queue config --dead-letters",
        q->deliveries < FAILING_DELIVERIES_MIN ? "add workers. If a message keeps failing,"
                                               : "fix what makes that message fail,");
    if (!q->is_queue_group && !q->is_group_exact) return;
    remedy_run(ps, &(struct remedy_command){
                       "look for such a message", "queue peek", .operands = { name },
                       .options = { q->is_queue_group ? "--sqs" : "--share-group", "--state",
                                    "in-flight" } });
}

static void add_late_subscription(const struct unattended_queue *q, struct problems *ps)
{
    struct slice name = queue_name_before(slice_of_text(q->group), FEED_GROUP_SUFFIX);
    const char *topic = problems_text(ps, "%s", q->topic),
               *group = problems_text(ps, "%s", q->group);
    const char *queue = problems_text(ps, "%.*s", (int)name.n, (const char *)name.at);
    if (!problems_add(
            ps, FINDING_QUEUE_UNATTENDED, topic,
            "a message of topic %s has waited %s to be forwarded to its subscriber, queue %s",
            topic, wait_measure_text(&q->wait).text, queue))
        return;
    problems_set_topic(ps, topic);
    problems_set_group(ps, group);
    problems_set_wait(ps, &q->wait);
    remedy_run(ps, &(struct remedy_command){ "look for a full queue, stalled forwarding or an open "
                                             "transaction",
                                             .name = "cluster status" });
    remedy_run(ps, &(struct remedy_command){ "if the queue needs neither the topic nor its backlog",
                                             "queue unsubscribe", .operands = { queue, topic },
                                             .options = { "--drop-backlog" }, .is_lossy = true });
    remedy_raise_limit(ps, group, q->wait.waited_ms, q->limit_max_ms);
}

static void add_finding(const struct share_service *s, const struct unattended_queue *q,
                        struct problems *ps)
{
    if (q->has_new_dead_letters) {
        add_new_dead_letters(q, ps);
        return;
    }
    if (q->deletes.late > 0) {
        add_late_deletes(q, ps);
        return;
    }
    if (problems_omit_least_urgent(ps, FINDING_QUEUE_UNATTENDED, &q->wait)) return;
    if (q->is_group_exact && is_feed_group(slice_of_text(q->group))) {
        add_late_subscription(q, ps);
        return;
    }
    const struct cluster_topic *t = cluster_topic_by_name(s->opts.cluster, slice_of_text(q->topic));
    if (q->group[0] == '\0' && t != NULL && t->config.is_dead_letter_topic) {
        add_expiring_dead_letters(q, &t->config, ps);
        return;
    }
    const char *topic = problems_text(ps, "%s", q->topic),
               *group = problems_text(ps, "%s", q->group);
    const char *reader = q->is_queue_group || group[0] == '\0'
                             ? problems_text(ps, "queue %s", topic)
                             : problems_text(ps, "share group %s in topic %s", group, topic);
    if (!problems_add(ps, FINDING_QUEUE_UNATTENDED, topic, "a message of %s has waited %s; %s",
                      reader, wait_measure_text(&q->wait).text, unfinished_text(q, ps)))
        return;
    problems_set_topic(ps, topic);
    if (group[0] != '\0') problems_set_group(ps, group);
    problems_set_wait(ps, &q->wait);
    if (q->wait.cause == WAIT_NO_WORKER)
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE, "start its workers");
    else
        remedy_stuck_message(q, q->is_queue_group ? topic : group, ps);
    remedy_run(ps, &(struct remedy_command){ "see how many wait", .name = "queue list" });
    if (q->is_group_exact) remedy_raise_limit(ps, group, q->wait.waited_ms, q->limit_max_ms);
}

struct wait_facts share_unattended_describe(struct share_service *s,
                                            const struct arrivals *arrivals,
                                            const struct partition *p, struct slice group,
                                            struct share_delivery *d, struct problems *ps)
{
    struct scan scan = { s, .arrivals = arrivals };
    struct unattended_queue q;
    if (partition_check_writable(p) != STATUS_OK) {
        q.wait = measure(&scan, p, group, d);
        q.wait.limit_ms = -1;
    } else if (examine(&scan, p, group, d, &q)) {
        add_finding(s, &q, ps);
    }
    name_counts_close(&scan.dead_letter_topics);
    return q.wait;
}

bool share_unattended_add_findings(struct share_service *s, const struct arrivals *arrivals,
                                   struct problems *ps)
{
    struct share_unattended *u = &s->unattended;
    uint64_t now_ms = env_now_ms(s->opts.env);
    if (now_ms >= u->next_ms) {
        uint64_t n = scan_partitions(s, arrivals);
        uint64_t pause_ms = n > UNPAUSED_PARTITIONS_MAX ? n * PAUSE_MS_PER_PARTITION : 0;
        u->visits += n;
        u->next_ms = now_ms + (pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS);
    }
    for (const struct unattended_queue *q = u->queues.at;
         u->queues.n > 0 && q < u->queues.at + u->queues.n; q++)
        if (q == u->queues.at || compare_findings(q, q - 1) != 0) add_finding(s, q, ps);
    return u->is_complete;
}
