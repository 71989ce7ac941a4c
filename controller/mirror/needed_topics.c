/* Every five seconds, and when the mirror's other comparisons have settled:
 *
 * 1. Take the omitted check topics of the copied staging topics, and the topics of the copied
 *    subscriptions. If the selection omits an internal
 *    topic of Kafka Streams, ask the coordinators whether they copy its application's group.
 * 2. Take the selected groups whose copied settings name an omitted dead-letter topic. Ask the source,
 *    one group at a time, whether it has state in a selected topic. An SQS queue's group is known by
 *    its name, even before it has any.
 * 3. Ask the source for the omitted queues that subscribe to a selected topic.
 * 4. On a standby, commit a selection that has the needed topics.
 *
 * A group about which the source does not respond leaves its dead-letter topic as it was found last. */
#include "controller/mirror/needed_topics.h"

#include "common/base/assert.h"
#include "common/base/queue_names.h"
#include "common/config/staging_topic.h"
#include "controller/mirror/group_status.h"
#include "controller/mirror/omitted_subscribers.h"
#include "controller/mirror/staging_check.h"
#include "controller/state/group_configs.h"
#include "controller/state/stored_subscriptions.h"
#include "proto/config_entries.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

struct needed_topics {
    struct mirror_watch *watch;
    struct text_list needed; /* as the last round has found them */
    struct text_list
        subscribed; /* likewise, the omitted queues that subscribe to a selected topic */
    uint64_t started_ms;
    uint64_t ticket; /* of the brokers' reports that the next round waits for; 0: none */
    bool is_running, is_proposing;
    /* Of the running round. */
    struct arena arena;
    struct cluster_image_group_array groups;
    uint32_t next_group;
    struct slice candidate; /* the dead-letter topic of the group that is asked about */
    struct text_list found;
    struct describe_share_group_offsets_group asked;
    struct describe_share_group_offsets_request request;
    struct kafka_call call;
    struct omitted_subscribers subscribers;
    struct command_op op;
};

static void ask_next(struct needed_topics *c);

struct needed_topics *needed_topics_new(struct mirror_watch *w)
{
    struct needed_topics *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->watch = w;
    arena_init(&c->arena, SIZE_MAX); /* LIMIT_CONFIGURED_GROUPS bounds it */
    return c;
}

void needed_topics_free(struct needed_topics *c)
{
    if (c->is_proposing) command_forget(&c->op);
    text_list_clear(&c->needed);
    text_list_clear(&c->found);
    text_list_clear(&c->subscribed);
    omitted_subscribers_close(&c->subscribers);
    arena_close(&c->arena);
    free(c);
}

static bool has_text(const struct text_list *list, struct slice text)
{
    for (size_t i = 0; i < list->texts.n; i++)
        if (slice_equal_text(text, list->texts.at[i])) return true;
    return false;
}

static bool is_omitted(const struct mirror_watch *w, struct slice topic)
{
    const struct mirror_selection *s = &w->row.stored.selection;
    return !mirror_selects_topic(s, topic) && !mirror_excludes_topic(s, topic);
}

static bool is_omitted_of_streams(const struct mirror_watch *w, const struct kafka_topic *source)
{
    static const char *const suffixes[] = { "-changelog", "-repartition",
                                            "-subscription-registration-topic",
                                            "-subscription-response-topic" };
    struct slice name = slice_of_text(source->name);
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
        if (queue_name_before(name, suffixes[i]).n > 0) return is_omitted(w, name);
    return false;
}

/* An application's id is its group's, and begins the names of its internal topics. The reports have
 * all groups only after a request for them, which `mirror status` makes too. */
static bool is_of_copied_application(const struct mirror_watch *w, const struct kafka_topic *source)
{
    size_t length = strlen(source->name);
    if (!is_omitted_of_streams(w, source)) return false;
    for (size_t i = 0; i < broker_reports_count(w->all->reports); i++) {
        const struct mirror_report_coordinator *c = group_status_of_broker(w, i);
        for (uint32_t k = 0; c != NULL && k < c->groups.n; k++) {
            const struct mirror_group_report *g = &c->groups.at[k];
            if (g->offsets > 0 && !g->is_share && g->group_id.n < length &&
                source->name[g->group_id.n] == '-' &&
                slice_equal(g->group_id, slice_of(source->name, g->group_id.n)) &&
                mirror_selects_group(&w->row.stored.selection, g->group_id))
                return true;
        }
    }
    return false;
}

static bool is_needed(const struct mirror_watch *w, const struct kafka_topic *source)
{
    struct slice name = slice_of_text(source->name);
    return source->error_code == 0 && is_omitted(w, name) &&
           (has_text(&w->needed_topics->needed, name) ||
            has_text(&w->needed_topics->subscribed, name) || staging_check_is_needed(w, source) ||
            is_of_copied_application(w, source));
}

static bool may_extend(const struct stored_mirror *m)
{
    return m->is_standby && m->phase == MIRROR_PHASE_MIRRORING && !m->is_paused &&
           m->selection.topics.n > 0 && m->selection.topics.n < MIRROR_PATTERNS_MAX;
}

/* ---- 4 ---- */

static void on_extended(struct command_op *op, enum status result)
{
    struct needed_topics *c = CONTAINER_OF(op, struct needed_topics, op);
    c->is_proposing = false;
    mirroring_step_soon(c->watch->all);
}

static void extend_selection(struct needed_topics *c)
{
    struct mirror_watch *w = c->watch;
    const struct stored_mirror *m = &w->row.stored;
    const struct kafka_metadata *metadata = kafka_client_metadata(w->client);
    struct mirror_selection selection = m->selection;
    struct string_array *topics = &selection.topics;
    topics->at = arena_array(&c->arena, MIRROR_PATTERNS_MAX, sizeof *topics->at);
    memcpy(topics->at, m->selection.topics.at, topics->n * sizeof *topics->at);
    for (size_t i = 0; i < metadata->topics.n && topics->n < MIRROR_PATTERNS_MAX; i++) {
        if (!is_needed(w, metadata->topics.at[i])) continue;
        TRACE_INFO(w->env->trace, "adding a needed topic to the selection mirror=%s topic=%s",
                   w->name, metadata->topics.at[i]->name);
        topics->at[topics->n++] = slice_of_text(metadata->topics.at[i]->name);
    }
    if (topics->n == m->selection.topics.n) return;
    struct metadata_command command = { .kind = METADATA_COMMAND_UPDATE_MIRROR };
    metadata_command_update_mirror_init(&command.update_mirror);
    command.update_mirror.name = m->name;
    command.update_mirror.since_version = m->since_version;
    command.update_mirror.selection = &selection;
    c->is_proposing = true;
    c->op = (struct command_op){ .cb = on_extended };
    mirror_watch_propose(w, &c->op, &command);
}

static void finish(struct needed_topics *c)
{
    text_list_clear(&c->needed);
    c->needed = c->found;
    c->found = (struct text_list){ 0 };
    if (!c->watch->is_closing && may_extend(&c->watch->row.stored)) extend_selection(c);
    arena_close(&c->arena);
    c->is_running = false;
}

/* ---- 3 ---- */

/* While a broker does not respond, the queues that were found before still count. */
static void on_subscribers(struct omitted_subscribers *search)
{
    struct needed_topics *c = CONTAINER_OF(search, struct needed_topics, subscribers);
    if (search->is_complete) text_list_clear(&c->subscribed);
    for (size_t i = 0; i < search->queues.texts.n; i++)
        if (!has_text(&c->subscribed, slice_of_text(search->queues.texts.at[i])))
            text_list_add(&c->subscribed, "%s", search->queues.texts.at[i]);
    finish(c);
}

static void find_subscribers(struct needed_topics *c)
{
    c->subscribers.watch = c->watch;
    c->subscribers.on_done = on_subscribers;
    if (c->watch->is_closing || !omitted_subscribers_start(&c->subscribers)) finish(c);
}

/* ---- 2 ---- */

static void add_candidate(struct needed_topics *c)
{
    text_list_add(&c->found, "%.*s", (int)c->candidate.n, (const char *)c->candidate.at);
}

static void on_described(struct kafka_call *call, enum status result, void *response)
{
    struct needed_topics *c = CONTAINER_OF(call, struct needed_topics, call);
    const struct describe_share_group_offsets_response *a = response;
    mirroring_load(c->watch->all);
    bool is_known =
        result == STATUS_OK && a->groups.n == 1 &&
        (a->groups.at->error_code == 0 || a->groups.at->error_code == KAFKA_GROUP_ID_NOT_FOUND);
    bool is_used = !is_known && has_text(&c->needed, c->candidate);
    for (uint32_t i = 0; is_known && i < a->groups.at->topics.n; i++)
        is_used |=
            mirror_selects_topic(&c->watch->row.stored.selection, a->groups.at->topics.at[i].name);
    if (is_used) add_candidate(c);
    ask_next(c);
}

static void ask(struct needed_topics *c, struct slice group_id)
{
    c->asked =
        (struct describe_share_group_offsets_group){ .group_id = group_id, .topics.is_null = true };
    c->request =
        (struct describe_share_group_offsets_request){ .groups = { .at = &c->asked, .n = 1 } };
    c->call = (struct kafka_call){ .api_key = API_DESCRIBE_SHARE_GROUP_OFFSETS,
                                   .to = kafka_coordinator(group_id),
                                   .request = &c->request,
                                   .cb = on_described };
    kafka_call_start(c->watch->client, &c->call);
}

static bool is_of_selected_queue(const struct mirror_watch *w, struct slice group_id)
{
    size_t n = strlen(SQS_GROUP_SUFFIX);
    const struct mirror_topic_row *queue =
        group_id.n > n ? mirror_watch_row(w, slice_of(group_id.at, group_id.n - n)) : NULL;
    return queue != NULL && queue_name_is(group_id, queue->name, SQS_GROUP_SUFFIX);
}

static void ask_next(struct needed_topics *c)
{
    const struct mirror_watch *w = c->watch;
    while (c->next_group < c->groups.n && !w->is_closing) {
        const struct cluster_image_group *g = &c->groups.at[c->next_group++];
        c->candidate = config_entries_value(&g->configs, "errors.deadletterqueue.topic.name");
        if (c->candidate.n == 0 || !is_omitted(w, c->candidate) ||
            has_text(&c->found, c->candidate) ||
            !mirror_selects_group(&w->row.stored.selection, g->group_id))
            continue;
        if (!is_of_selected_queue(w, g->group_id)) {
            ask(c, g->group_id);
            return;
        }
        add_candidate(c);
    }
    find_subscribers(c);
}

/* ---- 1 ---- */

static void find_check_topics(struct needed_topics *c)
{
    const struct mirror_watch *w = c->watch;
    for (const struct mirror_topic_row *t = w->topics.at; t < w->topics.at + w->topics.n; t++) {
        struct config_rows settings;
        if (!is_staging_topic(t->topic_id) || !mirror_phase_is_copying(t->stored.phase)) continue;
        ASSERT(query_topic_configs(mirror_watch_store(w), &c->arena, t->topic_id, &settings) ==
               STATUS_OK);
        for (size_t i = 0; i < settings.n; i++)
            if (strcmp(settings.at[i].name, STAGING_CHECK_TOPIC) == 0)
                text_list_add(&c->found, "%s", settings.at[i].value);
    }
}

static void find_subscribed_topics(struct needed_topics *c)
{
    const struct mirror_watch *w = c->watch;
    struct subscribing_queues all =
        stored_subscribers(mirror_watch_store(w), SLICE_NULL, &c->arena);
    for (size_t i = 0; i < all.n; i++) {
        const struct mirror_topic_row *copy = mirror_watch_row(w, all.at[i].name);
        if (copy == NULL || !mirror_phase_is_copying(copy->stored.phase)) continue;
        for (struct slice rest = all.at[i].list, topic; subscriptions_next_topic(&rest, &topic);)
            if (is_omitted(w, topic) && !has_text(&c->found, topic))
                text_list_add(&c->found, "%.*s", (int)topic.n, (const char *)topic.at);
    }
}

static void find_streams_topics(struct needed_topics *c)
{
    const struct kafka_metadata *metadata = kafka_client_metadata(c->watch->client);
    for (size_t i = 0; i < metadata->topics.n; i++)
        if (is_of_copied_application(c->watch, metadata->topics.at[i]))
            text_list_add(&c->found, "%s", metadata->topics.at[i]->name);
}

static bool awaits_groups(struct needed_topics *c)
{
    const struct mirror_watch *w = c->watch;
    const struct kafka_metadata *metadata = kafka_client_metadata(w->client);
    for (size_t i = 0; c->ticket == 0 && i < metadata->topics.n; i++)
        if (is_omitted_of_streams(w, metadata->topics.at[i]))
            c->ticket = broker_reports_request(w->all->reports, true);
    return !broker_reports_has(w->all->reports, c->ticket);
}

void needed_topics_step(struct needed_topics *c)
{
    struct mirror_watch *w = c->watch;
    const struct stored_mirror *m = &w->row.stored;
    uint64_t now_ms = env_now_ms(w->env);
    bool is_due = now_ms >= c->started_ms + TOPICS_EVERY_MS ||
                  c->started_ms <= w->access_compared_ms || c->started_ms <= w->topics_compared_ms;
    if (c->is_running || c->is_proposing || !is_due || m->is_paused || m->selection.topics.n == 0 ||
        !mirror_phase_is_copying(m->phase) || awaits_groups(c))
        return;
    c->is_running = true;
    c->ticket = 0;
    c->started_ms = now_ms;
    c->next_group = 0;
    find_check_topics(c);
    find_subscribed_topics(c);
    find_streams_topics(c);
    ASSERT(group_configs_all(mirror_watch_store(w), &c->arena, &c->groups) == STATUS_OK);
    ask_next(c);
}

bool needed_topics_list(const struct mirror_watch *w, const struct kafka_topic *source,
                        struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_TOPIC;
    struct slice name = slice_of_text(source->name);
    if (!is_needed(w, source)) return false;
    if (may_extend(&w->row.stored)) {
        mirror_inventory_pending(inv, kind, name,
                                 "a selected topic needs it, so it is being added");
        return true;
    }
    if (staging_check_list(w, source, inv)) return true;
    mirror_inventory_not_copied(
        inv, kind, name, "topic_refused",
        "%s, but is not selected. Add it with `flotilla mirror update --topic`, or exclude it",
        has_text(&w->needed_topics->subscribed, name) ? "it subscribes to a selected topic"
        : stored_subscribers_count(mirror_watch_store(w), name) > 0
            ? "a selected queue subscribes to it"
            : "it takes the dead letters or check requests of a selected topic, or the state of a copied Streams application");
    mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "mirror", "update", w->name,
                            "--exclude-topic", source->name, NULL);
    return true;
}
