#include "broker/handlers/share_final.h"

#include <stdlib.h>

#include "broker/handlers/queue_open.h"
#include "broker/handlers/share_requests.h"

struct final_call {
    struct partition *partition; /* of __consumer_offsets */
    struct leader_caller caller;
    struct partition_confirm confirm;
};

static bool is_final(const struct broker *b, const struct queue_open_call *q)
{
    struct desk *d = NULL;
    struct share_group *g = NULL;
    enum kafka_error error = coordinator_desk(b->coordinator, q->group_id, &d);
    if (error == KAFKA_NONE) error = share_group_open(d, q->group_id, &g);
    if (error != KAFKA_NONE) return error == KAFKA_GROUP_ID_NOT_FOUND;
    const struct share_topics *topics = share_group_topics(g);
    for (const struct share_topic *t = NULL; (t = share_topics_next(topics, t)) != NULL;)
        if (uuid_equal(t->topic_id, q->topic_id) && (uint32_t)q->partition < t->slots_n)
            return !t->is_provisional && t->slots[q->partition].state != SHARE_SLOT_PENDING;
    return true;
}

static void on_confirmed(struct partition_confirm *confirm, enum status result)
{
    struct final_call *c = CONTAINER_OF(confirm, struct final_call, confirm);
    leader_reply(c->caller, result == STATUS_OK ? KAFKA_NONE : LEADER_REPLY_RETRY, NULL);
    partition_release(c->partition);
    free(c);
}

void share_final_serve(void *broker, struct partition *p, struct slice body,
                       struct leader_caller caller)
{
    struct queue_open_call q;
    if (!queue_open_decode(body, &q)) {
        leader_reply(caller, KAFKA_INVALID_REQUEST, NULL);
        return;
    }
    if (!is_final(broker, &q)) {
        leader_reply(caller, LEADER_REPLY_RETRY, NULL);
        return;
    }
    /* A deposed coordinator may not know of the drill. */
    struct final_call *c = malloc(sizeof *c);
    ASSERT(c != NULL);
    *c = (struct final_call){ .partition = p, .caller = caller, .confirm.cb = on_confirmed };
    partition_hold(p);
    partition_confirm_start(p, &c->confirm);
}
