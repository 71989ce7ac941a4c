/* For one broker of the source after the other:
 *
 * 1. List its share groups. Every subscribed queue has a feed group, which is named after it.
 * 2. Ask for the subscriptions of those queues that the selection omits. */
#include "controller/mirror/omitted_subscribers.h"

#include "common/base/assert.h"
#include "common/config/subscriptions.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/mirror_selection.h"

static bool list_next_broker(struct omitted_subscribers *s);

static void go_on(struct omitted_subscribers *s)
{
    arena_close(&s->arena);
    if (s->watch->is_closing || !list_next_broker(s)) s->on_done(s);
}

static bool has_selected_topic(const struct mirror_watch *w, struct slice list)
{
    for (struct slice topic; subscriptions_next_topic(&list, &topic);)
        if (mirror_selects_topic(&w->row.stored.selection, topic)) return true;
    return false;
}

static void on_described(struct kafka_call *call, enum status result, void *response)
{
    struct omitted_subscribers *s = CONTAINER_OF(call, struct omitted_subscribers, call);
    const struct describe_configs_response *a = response;
    mirroring_load(s->watch->all);
    s->is_complete &= result == STATUS_OK;
    for (uint32_t i = 0; result == STATUS_OK && i < a->results.n; i++) {
        const struct describe_configs_result *r = &a->results.at[i];
        if (r->configs.n == 1 && topic_name_is_valid(r->name) &&
            has_selected_topic(s->watch, r->configs.at->value))
            text_list_add(&s->queues, "%.*s", (int)r->name.n, (const char *)r->name.at);
    }
    go_on(s);
}

static void on_listed(struct kafka_call *call, enum status result, void *response)
{
    struct omitted_subscribers *s = CONTAINER_OF(call, struct omitted_subscribers, call);
    const struct list_groups_response *a = response;
    mirroring_load(s->watch->all);
    const struct mirror_selection *selection = &s->watch->row.stored.selection;
    bool is_listed = result == STATUS_OK && a->error_code == 0 && !s->watch->is_closing;
    uint32_t groups_n = is_listed ? a->groups.n : 0;
    struct describe_configs_resource_array *asked = &s->description.resources;
    s->is_complete &= is_listed;
    *asked = (struct describe_configs_resource_array){ .at = arena_array(&s->arena, groups_n,
                                                                         sizeof *asked->at) };
    ASSERT(asked->at != NULL);
    for (uint32_t i = 0; i < groups_n; i++) {
        struct slice queue = queue_name_before(a->groups.at[i].group_id, FEED_GROUP_SUFFIX);
        if (topic_name_is_valid(queue) && !mirror_selects_topic(selection, queue) &&
            !mirror_excludes_topic(selection, queue))
            asked->at[asked->n++] = (struct describe_configs_resource){
                CONFIG_RESOURCE_TOPIC, arena_slice(&s->arena, queue), { .at = &s->key, .n = 1 }
            };
    }
    if (asked->n == 0) {
        go_on(s);
        return;
    }
    s->call =
        (struct kafka_call){ API_DESCRIBE_CONFIGS, .request = &s->description, .cb = on_described };
    kafka_call_start(s->watch->client, &s->call);
}

static bool list_next_broker(struct omitted_subscribers *s)
{
    const struct kafka_metadata *metadata = kafka_client_metadata(s->watch->client);
    size_t i = 0;
    while (i < metadata->brokers.n && metadata->brokers.at[i].node_id <= s->last_broker) i++;
    if (i == metadata->brokers.n) return false;
    s->last_broker = metadata->brokers.at[i].node_id;
    arena_init(&s->arena, SIZE_MAX); /* in proportion to one response */
    s->call = (struct kafka_call){ API_LIST_GROUPS, .to = kafka_broker(s->last_broker),
                                   .request = &s->listing, .cb = on_listed };
    kafka_call_start(s->watch->client, &s->call);
    return true;
}

bool omitted_subscribers_start(struct omitted_subscribers *s)
{
    text_list_clear(&s->queues);
    s->is_complete = true;
    s->last_broker = -1;
    s->type = slice_of_text("share");
    s->key = slice_of_text(TOPIC_QUEUE_SUBSCRIPTIONS);
    s->listing = (struct list_groups_request){ .types_filter = { .at = &s->type, .n = 1 } };
    bool is_flotilla = kafka_client_version(s->watch->client, API_DESCRIBE_MIRRORS) >= 0;
    return is_flotilla && list_next_broker(s);
}

void omitted_subscribers_close(struct omitted_subscribers *s)
{
    text_list_clear(&s->queues);
    arena_close(&s->arena);
}
