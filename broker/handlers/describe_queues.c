/* DescribeQueues counts the messages in the partitions that this broker leads:
 *
 * 1. Start a survey (share_survey.h) for each share that the response will have.
 * 2. Wait until they have ended, or for SHARE_SURVEY_WAIT_MS.
 * 3. Respond with the shares that this broker leads by then.
 *
 * The leadership is not confirmed. A client that hears from two leaders takes the higher epoch. */
#include "proto/gen/describe_queues.h"

#include <stdlib.h>

#include "broker/handlers/handlers.h"
#include "broker/handlers/queue_staging.h"
#include "broker/handlers/target.h"
#include "broker/metadata/cluster_mirrors.h"
#include "broker/share/share_counts.h"
#include "broker/share/share_delay.h"
#include "broker/share/share_findings.h"
#include "broker/share/share_survey.h"
#include "broker/share/share_unattended.h"
#include "broker/share/subscription_findings.h"
#include "broker/staging/staging_query.h"
#include "common/base/order.h"

enum { RECHECK_MS = 20, LISTING_SURVEY_BYTES = 1 << 20 };

static_assert((int)DESCRIBE_QUEUES_LIMIT_OTHER_GROUPS == (int)SHARE_LIMIT_OTHER_GROUPS,
              "one numbering");

struct description {
    struct request *request;
    struct broker *broker;
    struct describe_queues_request q;
    struct describe_queues_response response;
    enum { STEP_START, STEP_WAIT, STEP_RESPOND } step;
    bool is_surveying, is_too_large;
    uint64_t deadline_ms;
    struct env_timer timer;
};

/* Returns the array with room for one more element. Its capacity is the next power of two. */
static void *grown(struct description *x, void *at, uint32_t n, size_t size_bytes)
{
    if ((n & (n - 1)) != 0) return at;
    void *larger = arena_array(&x->request->arena, n > 0 ? 2 * (size_t)n : 1, size_bytes);
    x->is_too_large |= larger == NULL;
    if (larger != NULL && n > 0) memcpy(larger, at, n * size_bytes);
    return larger != NULL ? larger : at;
}

#define APPEND(x, array, element)                                                                  \
    do {                                                                                           \
        (array).at = grown(x, (array).at, (array).n, sizeof *(array).at);                          \
        if (!(x)->is_too_large) (array).at[(array).n++] = (element);                               \
    } while (0)

static bool may(const struct description *x, enum acl_operation operation,
                enum acl_resource_type type, struct slice name)
{
    return request_may_quietly(x->request, operation, type, name);
}

static bool is_named(const struct description *x, struct slice name)
{
    return slice_is_null(x->q.name) || slice_equal(x->q.name, name);
}

/* NULL unless this broker serves the partition as its leader. */
static struct partition *led(const struct description *x, const struct cluster_topic *t, size_t i,
                             struct partition_facts *facts)
{
    struct target found;
    if (t->partitions[i].leader_broker != x->broker->config->node_id) return NULL;
    target_find(x->broker, SLICE_NULL, t->topic_id, (int32_t)i, -1, &found);
    *facts = found.facts;
    return found.error == KAFKA_NONE ? found.hosted : NULL;
}

/* ---- shares ---- */

/* `d` is NULL if the queue's own group has no state in the partition. */
static void add_share(struct description *x, struct describe_queues_topic *topic,
                      struct describe_queues_share share, const struct partition *p,
                      struct share_delivery *d)
{
    struct slice group = share.group_id;
    if (!may(x, ACL_OP_DESCRIBE, ACL_RESOURCE_GROUP, group)) {
        if (!share.is_queue_group || !may(x, ACL_OP_WRITE, ACL_RESOURCE_TOPIC, topic->name)) return;
        share.group_id = SLICE_NULL;
    }
    if (x->step != STEP_RESPOND) {
        int64_t bytes =
            slice_is_null(x->q.name) ? LISTING_SURVEY_BYTES : SHARE_SURVEY_REQUEST_BYTES;
        if (d != NULL && x->step == STEP_START) (void)share_survey_start(d, bytes, NULL);
        x->is_surveying |= d != NULL && (share_survey_is_running(d) || share_delay_is_searching(d));
        return;
    }
    struct share_counts counts = d != NULL ? share_counts_of(d) : share_counts_without_state(p);
    share.waiting = counts.waiting;
    share.in_flight = counts.in_flight;
    share.failed = counts.failed;
    share.delayed = counts.delayed;
    share.blocked = counts.blocked;
    share.backing_off = counts.backing_off;
    share.limit = (enum describe_queues_limit)counts.limit;
    share.oldest_age_ms = counts.oldest_age_ms;
    share.sent_per_second = counts.sent_per_second;
    share.finished_per_second = counts.finished_per_second;
    share.has_state = d != NULL;
    if (d != NULL) share.full_window = share_findings_full_window(d);
    if (d != NULL && counts.blocked > 0)
        share.crowding_records = share_counts_longest_key(d, &share.crowding_offset);
    struct problems ps = { .arena = &x->request->arena, .list = &share.findings };
    subscription_findings_describe(x->broker->shares, p, share.group_id, &ps);
    share.wait = slice_is_null(share.group_id) ? NULL : arena_alloc(ps.arena, sizeof *share.wait);
    if (share.wait != NULL)
        *share.wait =
            share_unattended_describe(x->broker->shares, x->broker->arrivals, p, group, d, &ps);
    if (ps.is_incomplete) share.findings.n = 0;
    if (may(x, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_GROUP, group)) {
        const struct group_config *config = cluster_group_config(x->broker->cluster, group);
        share.dead_letter_topic = slice_of_text(config->dead_letter_topic);
        share.delivery_limit = config->delivery_count_limit;
    }
    APPEND(x, topic->shares, share);
}

static void note_partial_group(struct description *x, struct slice group)
{
    const struct string_array *known = &x->response.partial_groups;
    if (x->step != STEP_RESPOND || !may(x, ACL_OP_DESCRIBE, ACL_RESOURCE_GROUP, group)) return;
    if (known->n == 0 || !slice_equal(known->at[known->n - 1], group))
        APPEND(x, x->response.partial_groups, group);
}

/* ---- topics ---- */

static bool has_lost_all_leaders(const struct cluster_topic *t)
{
    for (size_t i = 0; i < t->partitions_n; i++)
        if (t->partitions[i].leader_broker >= 0 || t->partitions[i].leader_term == 0) return false;
    return true;
}

static void visit_topic(void *arg, const struct cluster_topic *t)
{
    struct description *x = arg;
    struct slice name = slice_of_text(t->name), own = slice_of_text(t->config.queue_group);
    if (t->is_internal || t->config.role.kind == TOPIC_STAGING) return;
    struct describe_queues_topic topic = { .name = name,
                                           .topic_id = t->topic_id,
                                           .partitions = (int32_t)t->partitions_n,
                                           .is_queue = own.n > 0,
                                           .is_fifo = t->config.role.is_fifo };
    topic.is_mirrored = t->mirror != NULL && t->mirror->phase != MIRROR_PHASE_ENDED;
    bool is_visible = may(x, ACL_OP_DESCRIBE, ACL_RESOURCE_TOPIC, name);
    bool is_listed = x->q.topics.n > 0 && bsearch(&name, x->q.topics.at, x->q.topics.n, sizeof name,
                                                  order_slices) != NULL;
    bool is_wanted = is_listed || (topic.is_queue && is_named(x, name));
    x->response.has_offline_topic |= is_visible && has_lost_all_leaders(t);
    for (size_t i = 0; i < t->partitions_n; i++) {
        struct partition_facts facts;
        struct partition *p = led(x, t, i, &facts);
        if (p == NULL) continue;
        struct describe_queues_share share;
        describe_queues_share_init(&share);
        share.partition = (int32_t)i;
        share.leader_epoch = (int32_t)facts.term;
        for (struct share_delivery *d = NULL; (d = share_delivery_next(p, d)) != NULL;) {
            share.group_id = share_delivery_group(d);
            if (slice_equal(share.group_id, own) || !is_named(x, share.group_id)) continue;
            if (is_visible)
                add_share(x, &topic, share, p, d);
            else
                note_partial_group(x, share.group_id);
        }
        if (!is_visible || (!is_wanted && topic.shares.n == 0)) continue;
        share.group_id = own;
        share.is_queue_group = true;
        if (topic.is_queue && is_wanted)
            add_share(x, &topic, share, p, share_delivery_find(p, own));
        struct describe_queues_log log = {
            share.partition, share.leader_epoch, share_counts_without_state(p).waiting,
            is_listed && !topic.is_queue ? share_counts_dead_letters(p) : -1
        };
        if (x->step == STEP_RESPOND) APPEND(x, topic.logs, log);
    }
    if (x->step == STEP_RESPOND && is_visible && (is_wanted || topic.shares.n > 0))
        APPEND(x, x->response.topics, topic);
}

static void visit_staging_topic(void *arg, const struct cluster_topic *t)
{
    struct description *x = arg;
    if (t->staging_target == NULL) return;
    struct slice name = slice_of_text(t->staging_target);
    struct describe_queues_topic *target =
        bsearch(&name, x->response.topics.at, x->response.topics.n, sizeof *target, order_slices);
    if (target == NULL) return;
    target->staging_partitions += (int32_t)t->partitions_n;
    struct staged_messages_request count = { .topic = slice_of_text(t->name) };
    if (!queue_staging_may_count(x->request, &count) &&
        !may(x, ACL_OP_READ, ACL_RESOURCE_TOPIC, count.topic))
        return;
    for (size_t i = 0; i < t->partitions_n; i++) {
        struct partition_facts facts;
        const struct partition *p = led(x, t, i, &facts);
        int64_t delayed = p != NULL ? staged_query_count_delayed(p) : -1;
        if (delayed < 0) continue;
        target->counted_staging_partitions++;
        target->delayed += delayed;
    }
}

/* ---- the steps ---- */

static_assert(offsetof(struct describe_queues_topic, name) == 0, "by_name compares topics too");

static void respond(struct description *take_x)
{
    struct describe_queues_response *a = &take_x->response;
    take_x->step = STEP_RESPOND;
    cluster_each_topic(take_x->broker->cluster, visit_topic, take_x);
    if (a->topics.n > 0) {
        qsort(a->topics.at, a->topics.n, sizeof *a->topics.at, order_slices);
        cluster_each_topic(take_x->broker->cluster, visit_staging_topic, take_x);
    }
    if (take_x->is_too_large)
        request_hang_up(take_x->request, "DescribeQueues exceeds the memory limit of one request");
    else
        REQUEST_RESPOND(take_x->request, describe_queues, a);
}

static void proceed(struct env_timer *t)
{
    struct description *x = CONTAINER_OF(t, struct description, timer);
    x->is_surveying = false;
    cluster_each_topic(x->broker->cluster, visit_topic, x);
    x->step = STEP_WAIT;
    if (x->is_surveying && env_now_ms(x->broker->env) < x->deadline_ms)
        env_timer_start(x->broker->env, t, RECHECK_MS, proceed);
    else
        respond(x);
}

static void on_gone(struct request *r)
{
    struct description *x = r->user;
    env_timer_stop(x->broker->env, &x->timer);
    request_drop(r);
}

void handle_describe_queues(struct request *take_r)
{
    struct description *x = arena_alloc(&take_r->arena, sizeof *x);
    struct broker *b = broker_of(take_r);
    if (x == NULL) {
        request_hang_up(take_r, "DescribeQueues exceeds the memory limit of one request");
        return;
    }
    *x = (struct description){ .request = take_r,
                               .broker = b,
                               .q = *REQUEST_DECODED(take_r, describe_queues),
                               .deadline_ms = env_now_ms(b->env) + SHARE_SURVEY_WAIT_MS };
    describe_queues_response_init(&x->response);
    if (cluster_is_incomplete(b->cluster)) {
        x->response.error_code = KAFKA_LEADER_NOT_AVAILABLE;
        REQUEST_RESPOND(take_r, describe_queues, &x->response);
        return;
    }
    if (x->q.topics.n > 0)
        qsort(x->q.topics.at, x->q.topics.n, sizeof *x->q.topics.at, order_slices);
    take_r->user = x;
    take_r->on_gone = on_gone;
    proceed(&x->timer);
}
