#include "controller/cli/client/broker_watch.h"

#include "proto/gen/api.h"

enum {
    INTERVAL_MS = 300,
    QUESTION_MS = 3000,
    METADATA_VERSION = 12,
    /* Gives the question a connection of its own, on which it waits behind no request. */
    QUESTION_NODE_ID = -2,
};

static bool is_overdue(const struct kafka_call *call)
{
    return kafka_call_silent_ms(call) >= KAFKA_OVERDUE_MS;
}

static bool is_listed(const struct metadata_response *r, int32_t node_id)
{
    for (uint32_t i = 0; i < r->brokers.n; i++)
        if (r->brokers.at[i].node_id == node_id) return true;
    return false;
}

static void on_metadata(struct kafka_call *question, enum status result, void *response)
{
    struct broker_watch *w = CONTAINER_OF(question, struct broker_watch, question);
    if (result != STATUS_OK) return;
    LIST_FOR_EACH_SAFE(it, &w->calls)
    {
        struct kafka_call *call = LIST_ENTRY(it, struct watched_call, node)->call;
        if (is_overdue(call) && !is_listed(response, call->to.node_id))
            kafka_call_leave_broker(call);
    }
}

static void ask_about(struct broker_watch *w, int32_t silent_id)
{
    const struct kafka_node *witness = w->next_witness(w->owner, silent_id);
    if (witness == NULL) return;
    w->question = (struct kafka_call){
        .api_key = API_METADATA,
        .version_max = METADATA_VERSION,
        .to = { KAFKA_TO_ADDRESS, QUESTION_NODE_ID, .address = &witness->address },
        .timeout_ms = QUESTION_MS,
        .request = &w->request,
        .cb = on_metadata,
    };
    kafka_call_start(w->client, &w->question);
}

static void on_timer(struct env_timer *t)
{
    struct broker_watch *w = CONTAINER_OF(t, struct broker_watch, timer);
    env_timer_start(w->env, t, INTERVAL_MS, on_timer);
    LIST_FOR_EACH(it, &w->calls)
    {
        const struct kafka_call *call = LIST_ENTRY(it, struct watched_call, node)->call;
        if (is_overdue(call) && !kafka_call_is_running(&w->question))
            ask_about(w, call->to.node_id);
    }
}

void broker_watch_init(struct broker_watch *w, struct env *env, struct kafka_client *client,
                       broker_watch_witness *next_witness, void *owner)
{
    *w = (struct broker_watch){
        .env = env, .client = client, .next_witness = next_witness, .owner = owner
    };
    list_init(&w->calls);
    metadata_request_init(&w->request); /* of no topic */
}

void broker_watch_add(struct broker_watch *w, struct watched_call *watched, struct kafka_call *call)
{
    if (list_is_empty(&w->calls)) env_timer_start(w->env, &w->timer, KAFKA_OVERDUE_MS, on_timer);
    watched->call = call;
    list_init(&watched->node);
    list_push_back(&w->calls, &watched->node);
}

void broker_watch_remove(struct broker_watch *w, struct watched_call *watched)
{
    if (watched->call == NULL) return;
    watched->call = NULL;
    list_remove(&watched->node);
    if (list_is_empty(&w->calls)) env_timer_stop(w->env, &w->timer);
}
