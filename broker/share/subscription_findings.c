#include "broker/share/subscription_findings.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/forwarding/forwarder.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "broker/share/share_impl.h"
#include "common/health/problems.h"
#include "common/security/copy_path.h"

enum { UNREADABLE_LISTED_MS = 24 * 3600 * 1000 };

/* The finding that was just listed is shown to those who may describe the topic and the feed group. */
static void set_subscription(struct problems *ps, const char *queue, const char *topic)
{
    problems_set_topic(ps, topic);
    problems_set_group(ps, problems_text(ps, "%s" FEED_GROUP_SUFFIX, queue));
}

/* ---- bodies that a filter cannot read ---- */

/* A new entry replaces the oldest one. */
static struct unreadable_body *entry_of(struct unreadable_bodies *all,
                                        const struct unreadable_body *key, uint64_t now_ms)
{
    struct unreadable_body *oldest = all->at;
    for (struct unreadable_body *u = all->at; u < all->at + UNREADABLE_BODIES_KEPT; u++) {
        if (u->listed_until_ms > now_ms && uuid_equal(u->topic_id, key->topic_id) &&
            uuid_equal(u->queue_id, key->queue_id))
            return u;
        if (u->listed_until_ms < oldest->listed_until_ms) oldest = u;
    }
    *oldest = *key;
    return oldest;
}

void subscription_findings_note_unreadable(struct share_partition *sp, struct slice queue,
                                           uint64_t records, int64_t first_offset)
{
    if (records == 0) return;
    const struct share_service_opts *opts = &sp->service->opts;
    const struct partition_spec *spec = partition_spec(sp->partition);
    const struct cluster_topic *q = cluster_topic_by_name(opts->cluster, queue);
    if (q == NULL) return;
    char group[LIMIT_TOPIC_NAME + sizeof FEED_GROUP_SUFFIX];
    snprintf(group, sizeof group, "%s" FEED_GROUP_SUFFIX, q->name);
    struct share_delivery *d = share_partition_delivery(sp, slice_of_text(group));
    if (d != NULL) share_count(d, SHARE_COUNT_UNREADABLE, records);
    /* At Amazon, plain text beside JSON is normal, and is only counted too. */
    if (spec->config.role.kind == TOPIC_SNS) return;
    uint64_t now_ms = env_now_ms(opts->env);
    struct unreadable_body key = { spec->id.topic_id, q->topic_id, .partition = spec->id.partition,
                                   .offset = first_offset };
    struct unreadable_body *u = entry_of(&sp->service->unreadable, &key, now_ms);
    u->records += records;
    u->listed_until_ms = now_ms + UNREADABLE_LISTED_MS;
}

static bool has_body_filter(const struct cluster_topic *queue, const char *topic)
{
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX); /* in proportion to the setting */
    const struct subscription *s = cluster_subscription(queue, topic, &scratch);
    bool has = s != NULL && s->filters_body && s->filter.n > 0;
    arena_close(&scratch);
    return has;
}

static void add_unreadable(const struct share_service *s, const struct unreadable_body *u,
                           struct problems *ps)
{
    if (u->listed_until_ms <= env_now_ms(s->opts.env)) return;
    const struct cluster *cluster = s->opts.cluster;
    const struct cluster_topic *t = cluster_topic_by_id(cluster, u->topic_id),
                               *q = cluster_topic_by_id(cluster, u->queue_id);
    if (t == NULL || !has_body_filter(q, t->name)) return;
    const char *topic = problems_text(ps, "%s", t->name), *queue = problems_text(ps, "%s", q->name);
    if (!problems_add(ps, FINDING_SUBSCRIPTION_UNREADABLE, queue,
                      "the body filter of queue %s has passed over at least %" PRIu64
                      " record%s of topic %s whose value is no JSON object, first at partition %d "
                      "offset %" PRId64,
                      queue, u->records, u->records == 1 ? "" : "s", topic, u->partition,
                      u->offset))
        return;
    set_subscription(ps, queue, topic);
    remedy_act(
        ps, REMEDY_REPAIR, REMEDY_NO_NODE,
        "produce JSON. For Avro or Protobuf, subscribe with --filter-on headers and a filter "
        "for them, and send the records again with flotilla group reset %s" FEED_GROUP_SUFFIX
        " %s --share",
        queue, topic);
}

void subscription_findings_count(const struct share_service *s, struct arena *a,
                                 struct queue_finding_array *out)
{
    for (const struct unreadable_body *u = s->unreadable.at;
         u < s->unreadable.at + UNREADABLE_BODIES_KEPT; u++) {
        if (u->listed_until_ms <= env_now_ms(s->opts.env)) continue;
        const struct cluster_topic *t = cluster_topic_by_id(s->opts.cluster, u->topic_id),
                                   *q = cluster_topic_by_id(s->opts.cluster, u->queue_id);
        if (t == NULL || q == NULL) continue;
        char group[LIMIT_TOPIC_NAME + sizeof FEED_GROUP_SUFFIX];
        snprintf(group, sizeof group, "%s" FEED_GROUP_SUFFIX, q->name);
        (void)queue_findings_add(out, a,
                                 &(struct queue_finding){ .kind = QUEUE_FINDING_FEED_UNREADABLE,
                                                          .topic = slice_of_text(t->name),
                                                          .group_id = slice_of_text(group),
                                                          .records = (int64_t)u->records });
    }
}

/* ---- stalls ---- */

struct stall_report {
    const struct cluster *cluster;
    const char *topic;
    const char *only_queue; /* may be NULL */
    struct problems *ps;
};

/* Each partition of the topic has the same stall. */
static bool is_stall_listed(const struct stall_report *r, struct slice queue)
{
    const struct problem_array *list = r->ps->list;
    for (uint32_t i = 0; i < list->n; i++)
        if (slice_equal(list->at[i].object, queue) &&
            slice_equal_text(list->at[i].topic, r->topic) &&
            problem_code_of(list->at[i].code) == FINDING_SUBSCRIPTION_STALLED)
            return true;
    return false;
}

static const char *denial_text(const struct stall_report *r, const char *queue)
{
    struct arena scratch;
    struct copy_owner owner;
    arena_init(&scratch, SIZE_MAX); /* in proportion to the setting */
    const struct subscription *s =
        cluster_subscription(cluster_topic_by_name(r->cluster, slice_of_text(queue)), r->topic,
                             &scratch);
    bool is_known = s != NULL && copy_owner_parse(s->owner, &owner);
    const char *text = problems_text(
        r->ps, "the subscription's owner%s%s may no longer read the topic or write to the queue",
        is_known ? " " : "", is_known ? principal_text(&owner.principal) : "");
    arena_close(&scratch);
    return text;
}

static void remedy_stall(struct problems *ps, const char *queue, const char *topic,
                         enum forward_wait why)
{
    if (why == FORWARD_WAIT_OWNER_DENIED) {
        remedy_run(ps, &(struct remedy_command){ "see which permission the owner lacks",
                                                 .name = "acl paths" });
        remedy_run(ps,
                   &(struct remedy_command){ "become the owner, which keeps the waiting records",
                                             "queue subscribe", .operands = { queue, topic } });
    } else if (why == FORWARD_WAIT_FILTER_INVALID) {
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "set the filter again with flotilla queue subscribe --filter");
    } else {
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "repair that cause, and the subscription continues by itself");
    }
    remedy_run(ps, &(struct remedy_command){ "if the queue needs neither the topic nor its backlog",
                                             "queue unsubscribe", .operands = { queue, topic },
                                             .options = { "--drop-backlog" }, .is_lossy = true });
}

static void add_stall(void *report, const char *target, enum forward_wait why)
{
    const struct stall_report *r = report;
    struct problems *ps = r->ps;
    struct slice name = queue_name_before(slice_of_text(target), SQS_STAGING_SUFFIX);
    if (name.n == 0) name = slice_of_text(target);
    if (r->only_queue != NULL && !slice_equal_text(name, r->only_queue)) return;
    if (is_stall_listed(r, name) || problems_omit(ps, FINDING_SUBSCRIPTION_STALLED)) return;
    const char *topic = problems_text(ps, "%s", r->topic), *queue = problems_copy(ps, name);
    const char *cause =
        why == FORWARD_WAIT_OWNER_DENIED ? denial_text(r, queue) : forward_wait_text(why);
    if (!problems_add(ps, FINDING_SUBSCRIPTION_STALLED, queue,
                      "queue %s gets no records from topic %s, because %s", queue, topic, cause))
        return;
    set_subscription(ps, queue, topic);
    remedy_stall(ps, queue, topic, why);
}

/* ---- listing ---- */

/* `queue` is NULL for all queues. */
static void add_stalls(const struct share_service *s, const struct partition *p, const char *queue,
                       struct problems *ps)
{
    struct stall_report report = { s->opts.cluster, partition_spec(p)->topic, queue, ps };
    forwarder_each_stalled_feed(p, add_stall, &report);
}

void subscription_findings_add(struct share_service *s, struct problems *ps)
{
    LIST_FOR_EACH(node, &s->feeding)
    {
        add_stalls(s, LIST_ENTRY(node, struct share_partition, feeding_node)->partition, NULL, ps);
    }
    for (size_t i = 0; i < UNREADABLE_BODIES_KEPT; i++) add_unreadable(s, &s->unreadable.at[i], ps);
}

void subscription_findings_describe(struct share_service *s, const struct partition *p,
                                    struct slice group_id, struct problems *ps)
{
    const struct cluster_topic *queue = cluster_queue_of_feed(s->opts.cluster, group_id);
    if (queue == NULL) return;
    add_stalls(s, p, queue->name, ps);
    for (const struct unreadable_body *u = s->unreadable.at;
         u < s->unreadable.at + UNREADABLE_BODIES_KEPT; u++)
        if (uuid_equal(u->queue_id, queue->topic_id) &&
            uuid_equal(u->topic_id, partition_spec(p)->id.topic_id))
            add_unreadable(s, u, ps);
}
