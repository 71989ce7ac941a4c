/* A mirror's connection to its source on this broker. It finds the leaders of the copiers' partitions.
 *
 * 1. Copiers wait for the next Metadata request, which names the topics of all of them.
 * 2. Each checks its topic id, and joins the session of its leader.
 * 3. Every few seconds the link asks about all its topics. That finds a leader which hangs or is cut
 *    off from its cluster, and therefore sends no error.
 * 4. In the first seconds of a leader's silence, it asks about that leader's topics more often.
 *
 * A link closes when its mirror's source changes, and when no copier has used it for a while. */
#include <stdlib.h>

#include "broker/mirror/mirror_impl.h"
#include "broker/mirror/mirror_source.h"
#include "common/base/order.h"
#include "proto/kafka_error.h"

enum {
    SURVEY_INTERVAL_MS = 5000,
    REFRESH_TIMEOUT_MS = 10000,
    WATCH_INTERVAL_MS = 400,
    IDLE_SYNC_INTERVAL_MIN_MS = 10 * 60 * 1000, /* each such entry wakes a sleeping Raft group */
};

/* ---- sessions ---- */

static struct source_session *session_get(struct source_link *link, int32_t node_id)
{
    LIST_FOR_EACH(node, &link->sessions)
    {
        struct source_session *s = LIST_ENTRY(node, struct source_session, node);
        if (s->node_id == node_id) return s;
    }
    struct source_session *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->link = link;
    s->node_id = node_id;
    s->needs_reset = true;
    list_init(&s->node);
    list_init(&s->unchecked);
    list_init(&s->checking);
    list_init(&s->members);
    list_init(&s->changed);
    list_push_back(&link->sessions, &s->node);
    link->service->sessions_n++;
    return s;
}

static bool session_is_unused(const struct source_session *s)
{
    return list_is_empty(&s->unchecked) && list_is_empty(&s->members) &&
           !kafka_call_is_running(&s->check) && !kafka_call_is_running(&s->fetch);
}

/* The surveys suffice for a longer silence, such as that of a read from the source's bucket. */
static bool session_is_overdue(const struct source_session *s)
{
    uint64_t silent_ms = kafka_call_silent_ms(&s->fetch);
    if (silent_ms == 0) silent_ms = kafka_call_silent_ms(&s->check);
    return silent_ms >= KAFKA_OVERDUE_MS && silent_ms < 2 * SURVEY_INTERVAL_MS;
}

static void session_free(struct source_session *s)
{
    ASSERT(session_is_unused(s));
    env_timer_stop(s->link->service->opts.env, &s->pause_timer);
    list_remove(&s->node);
    s->link->service->sessions_n--;
    free(s);
}

struct copier *source_session_find(const struct source_session *s,
                                   const struct cluster_topic *topic, int32_t partition)
{
    const struct mirror_partition *mp = mirror_service_find(s->link->service, topic, partition);
    return mp != NULL && mp->copier != NULL && mp->copier->session == s ? mp->copier : NULL;
}

/* ---- topic ids ---- */

static int by_source_id(const void *a, const void *b)
{
    return memcmp(&((const struct topic_ids *)a)->source, &((const struct topic_ids *)b)->source,
                  sizeof(struct uuid));
}

static void index_topic(void *arg, const struct cluster_topic *topic)
{
    struct source_link *link = arg;
    const struct stored_mirror_topic *goal = topic->mirror;
    if (goal == NULL || !slice_equal_text(goal->mirror, link->name)) return;
    link->lacks_topic_ids |= uuid_is_zero(goal->source_topic_id);
    ARRAY_APPEND(&link->topics, (struct topic_ids){ goal->source_topic_id, topic->topic_id });
}

static void index_topics(struct source_link *link)
{
    link->topics.n = 0;
    link->lacks_topic_ids = false;
    cluster_each_topic(link->service->opts.cluster, index_topic, link);
    if (link->topics.n > 0)
        qsort(link->topics.at, link->topics.n, sizeof *link->topics.at, by_source_id);
}

const struct cluster_topic *source_link_topic(const struct source_link *link, struct uuid source_id)
{
    const struct topic_ids key = { .source = source_id };
    const struct topic_ids *found =
        link->topics.n > 0
            ? bsearch(&key, link->topics.at, link->topics.n, sizeof key, by_source_id)
            : NULL;
    return found != NULL ? cluster_topic_by_id(link->service->opts.cluster, found->local) : NULL;
}

/* ---- finding leaders ---- */

static struct slice topic_name(const struct copier *c)
{
    return slice_of_text(partition_spec(c->partition)->topic);
}

static const struct kafka_partition *source_partition(const struct copier *c)
{
    return kafka_metadata_partition(kafka_client_metadata(c->link->client), topic_name(c),
                                    partition_spec(c->partition)->id.partition);
}

static int16_t metadata_error(const struct copier *c)
{
    const struct kafka_topic *topic =
        kafka_metadata_topic(kafka_client_metadata(c->link->client), topic_name(c));
    const struct kafka_partition *partition = source_partition(c);
    if (topic != NULL && topic->error_code != KAFKA_NONE) return topic->error_code;
    if (topic == NULL || partition == NULL) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (!uuid_is_zero(c->source_topic_id) && !uuid_equal(c->source_topic_id, topic->id))
        return KAFKA_UNKNOWN_TOPIC_ID;
    return partition->leader_id < 0 ? KAFKA_LEADER_NOT_AVAILABLE : KAFKA_NONE;
}

static void join_leader(struct copier *c)
{
    int16_t error = metadata_error(c);
    if (error != KAFKA_NONE) {
        copier_fail_code(c, "Metadata", error);
        return;
    }
    const struct kafka_partition *partition = source_partition(c);
    c->leader_epoch = partition->leader_epoch;
    source_check_add(session_get(c->link, partition->leader_id), c);
}

static bool has_new_leader(const struct copier *c)
{
    const struct kafka_partition *now = source_partition(c);
    if (c->session == NULL || now == NULL || now->leader_id < 0) return false;
    return now->leader_epoch > c->leader_epoch ||
           (now->leader_epoch < 0 && now->leader_id != c->session->node_id);
}

static void on_refreshed(struct kafka_refresh *refresh, enum status result)
{
    struct source_link *link = CONTAINER_OF(refresh, struct source_link, refresh);
    arena_close(&link->refresh_arena);
    for (struct list *node; (node = list_pop_front(&link->refreshing)) != NULL;) {
        struct copier *c = LIST_ENTRY(node, struct copier, node);
        if (result == STATUS_OK)
            join_leader(c);
        else
            copier_fail_call(c, result, &refresh->call);
    }
    LIST_FOR_EACH_SAFE(node, &link->copiers)
    {
        struct copier *c = LIST_ENTRY(node, struct copier, link_node);
        if (!has_new_leader(c)) continue;
        copier_stop(c);
        copier_wake(c);
    }
    mirror_service_wake(link->service);
}

static void refresh_start(struct source_link *link)
{
    struct arena *a = &link->refresh_arena;
    ARRAY_OF(struct slice) names = { 0 };
    LIST_FOR_EACH(node, &link->copiers)
    {
        const struct copier *c = LIST_ENTRY(node, struct copier, link_node);
        if (link->is_survey_due || c->step == COPIER_LOCATING ||
            (c->session != NULL && session_is_overdue(c->session)))
            ARRAY_APPEND(&names, topic_name(c));
    }
    link->is_survey_due = link->has_left_broker = false;
    if (names.n == 0) return;
    qsort(names.at, names.n, sizeof *names.at, order_slices);
    arena_init(a, SIZE_MAX);
    struct slice *topics = arena_array(a, names.n, sizeof *topics);
    size_t n = 0;
    for (size_t i = 0; i < names.n; i++)
        if (n == 0 || !slice_equal(topics[n - 1], names.at[i]))
            topics[n++] = arena_slice(a, names.at[i]);
    ARRAY_FREE(&names);
    list_splice_back(&link->refreshing, &link->unlocated);
    link->refresh = (struct kafka_refresh){
        .topics = topics, .topics_n = n, .timeout_ms = REFRESH_TIMEOUT_MS, .cb = on_refreshed
    };
    kafka_refresh_start(link->client, &link->refresh);
}

void source_link_locate(struct source_link *link, struct copier *c)
{
    ASSERT(c->step == COPIER_STOPPED);
    c->step = COPIER_LOCATING;
    c->link = link;
    list_push_back(&link->copiers, &c->link_node);
    list_push_back(&link->unlocated, &c->node);
    link->is_used = true;
    mirror_service_wake(link->service);
}

static void on_survey(struct env_timer *t)
{
    struct source_link *link = CONTAINER_OF(t, struct source_link, survey_timer);
    if (!link->is_used) {
        source_link_close(link);
        return;
    }
    link->is_used = !list_is_empty(&link->copiers);
    LIST_FOR_EACH(node, &link->copiers)
    {
        struct copier *c = LIST_ENTRY(node, struct copier, link_node);
        copier_update_lag(c);
        if (c->has_response) (void)copier_record_sync(c, IDLE_SYNC_INTERVAL_MIN_MS);
        source_fetch_check_hole(c);
    }
    link->is_survey_due = true;
    mirror_service_wake(link->service);
    env_timer_start_coarse(link->service->opts.env, t, SURVEY_INTERVAL_MS, on_survey);
}

/* A refresh leaves only one broker, so that it also succeeds if all of them are slow. */
static void on_watch(struct env_timer *t)
{
    struct source_link *link = CONTAINER_OF(t, struct source_link, watch_timer);
    struct kafka_call *refresh = &link->refresh.call;
    bool has_overdue = false;
    LIST_FOR_EACH(node, &link->sessions)
    {
        has_overdue |= session_is_overdue(LIST_ENTRY(node, struct source_session, node));
    }
    if (!list_is_empty(&link->sessions))
        env_timer_start(link->service->opts.env, t, WATCH_INTERVAL_MS, on_watch);
    if (!has_overdue) return;
    if (!kafka_call_is_running(refresh)) {
        refresh_start(link);
    } else if (!link->has_left_broker && kafka_call_silent_ms(refresh) >= KAFKA_OVERDUE_MS) {
        link->has_left_broker = true;
        kafka_call_leave_broker(refresh);
    }
}

void source_link_advance(struct source_link *link)
{
    if (!list_is_empty(&link->sessions) && !env_timer_is_running(&link->watch_timer))
        env_timer_start(link->service->opts.env, &link->watch_timer, WATCH_INTERVAL_MS, on_watch);
    if ((link->is_survey_due || !list_is_empty(&link->unlocated)) &&
        !kafka_call_is_running(&link->refresh.call))
        refresh_start(link);
    LIST_FOR_EACH_SAFE(node, &link->sessions)
    {
        struct source_session *s = LIST_ENTRY(node, struct source_session, node);
        source_check_advance(s);
        source_fetch_advance(s);
        if (session_is_unused(s)) session_free(s);
    }
}

/* ---- lifetime ---- */

struct source_link *source_link_get(struct mirror_service *m, const struct stored_mirror *mirror)
{
    LIST_FOR_EACH(node, &m->links)
    {
        struct source_link *link = LIST_ENTRY(node, struct source_link, node);
        if (slice_equal_text(mirror->name, link->name)) return link;
    }
    struct kafka_client *client = mirror_source_connect(m->opts.env, m->opts.account, mirror);
    if (client == NULL) return NULL;
    struct source_link *link = calloc(1, sizeof *link);
    ASSERT(link != NULL);
    link->service = m;
    link->client = client;
    link->name = strndup((const char *)mirror->name.at, mirror->name.n);
    ASSERT(link->name != NULL);
    link->since_version = mirror->since_version;
    link->source_version = mirror->source_version;
    link->bytes_per_second = mirror->bytes_per_second;
    link->copied_bytes = metric_counter(m->copied_bytes, (const char *[]){ link->name });
    list_init(&link->node);
    list_init(&link->copiers);
    list_init(&link->unlocated);
    list_init(&link->refreshing);
    list_init(&link->sessions);
    list_push_back(&m->links, &link->node);
    index_topics(link);
    m->operations_n++;
    env_timer_start_coarse(m->opts.env, &link->survey_timer, SURVEY_INTERVAL_MS, on_survey);
    return link;
}

void source_link_follow(struct source_link *link)
{
    const struct stored_mirror *mirror =
        cluster_mirror(link->service->opts.cluster, slice_of_text(link->name));
    if (mirror == NULL || mirror->since_version != link->since_version ||
        mirror->source_version != link->source_version) {
        source_link_close(link);
        return;
    }
    index_topics(link);
    if (mirror->bytes_per_second == link->bytes_per_second) return;
    link->bytes_per_second = mirror->bytes_per_second;
    link->paid_until_us = 0;
    LIST_FOR_EACH(node, &link->sessions)
    {
        env_timer_stop(link->service->opts.env,
                       &LIST_ENTRY(node, struct source_session, node)->pause_timer);
    }
    mirror_service_wake(link->service);
}

static void on_client_closed(void *arg)
{
    struct source_link *link = arg;
    while (!list_is_empty(&link->sessions))
        session_free(LIST_ENTRY(link->sessions.next, struct source_session, node));
    mirror_service_end_operation(link->service);
    ARRAY_FREE(&link->topics);
    free(link->name);
    free(link);
}

void source_link_close(struct source_link *link)
{
    while (!list_is_empty(&link->copiers)) {
        struct copier *c = LIST_ENTRY(link->copiers.next, struct copier, link_node);
        copier_stop(c);
        copier_wake(c);
    }
    env_timer_stop(link->service->opts.env, &link->survey_timer);
    env_timer_stop(link->service->opts.env, &link->watch_timer);
    list_remove(&link->node);
    kafka_client_close(link->client, on_client_closed, link);
}
