#include "broker/handlers/queue_open.h"

#include <stdlib.h>

#include "broker/handlers/share_requests.h"
#include "broker/metadata/auto_create.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "common/base/queue_names.h"
#include "common/config/internal_topic.h"

bool queue_open_start(const struct request *r, struct leader_call *call,
                      const struct queue_open_call *body)
{
    const struct broker *b = broker_of(r);
    struct slice name = slice_of_text(CONSUMER_OFFSETS_TOPIC);
    const struct cluster_topic *offsets = cluster_topic_by_name(b->cluster, name);
    if (offsets == NULL) auto_create_topic(b->auto_create, name, r);
    if (offsets == NULL || offsets->partitions_n == 0) return false;
    struct writer w;
    writer_init(&w, NULL);
    queue_open_call_encode(&w, 0, body);
    call->kind = LEADER_CALL_QUEUE_OPEN;
    call->topic_id = offsets->topic_id;
    call->partition = coordinator_partition(body->group_id, (int32_t)offsets->partitions_n);
    leader_call_start(b->leader_channel, call, writer_finish_buf(&w));
    return true;
}

bool queue_open_decode(struct slice body, struct queue_open_call *out)
{
    struct reader r = reader_of(body);
    queue_open_call_decode(&r, 0, NULL, out);
    return reader_ok(&r) && out->group_id.n > 0;
}

static_assert(sizeof FEED_GROUP_SUFFIX <= sizeof REDRIVE_GROUP_SUFFIX, "both fit group_id");

struct opening {
    struct leader_caller caller;
    struct share_offsets_change change;
    struct share_offsets_item item;
    char group_id[LIMIT_TOPIC_NAME + sizeof REDRIVE_GROUP_SUFFIX], topic[LIMIT_TOPIC_NAME + 1];
};

static void on_opened(struct share_wait *w, enum kafka_error result)
{
    struct opening *o = CONTAINER_OF(w, struct opening, change.wait);
    if (result == KAFKA_NONE) result = o->item.error;
    if (result == KAFKA_MESSAGE_TOO_LARGE) result = KAFKA_GROUP_MAX_SIZE_REACHED;
    bool is_final = result == KAFKA_NONE || result == KAFKA_GROUP_ID_NOT_FOUND ||
                    result == KAFKA_GROUP_MAX_SIZE_REACHED;
    leader_reply(o->caller, is_final ? result : LEADER_REPLY_RETRY, NULL);
    free(o);
}

static enum kafka_error start(struct broker *b, struct opening *o, const struct queue_open_call *q)
{
    const struct cluster_topic *t = cluster_topic_by_id(b->cluster, q->topic_id);
    if (t == NULL || t->is_deleting ||
        !(slice_equal_text(q->group_id, t->config.queue_group) ||
          queue_name_is(q->group_id, t->name, REDRIVE_GROUP_SUFFIX) ||
          (cluster_has_feed(b->cluster, q->group_id, slice_of_text(t->name)) &&
           !share_feed_is_mirrored(b->cluster, q->group_id))))
        return KAFKA_UNKNOWN_TOPIC_ID;
    slice_to_text(q->group_id, o->group_id, sizeof o->group_id);
    slice_to_text(slice_of_text(t->name), o->topic, sizeof o->topic);
    o->item =
        (struct share_offsets_item){ .topic = slice_of_text(o->topic), .partition = q->partition };
    o->change = (struct share_offsets_change){
        .wait.cb = on_opened, .group_id = slice_of_text(o->group_id), .items = &o->item, .n = 1
    };
    struct desk *d = NULL;
    enum kafka_error error = coordinator_desk(b->coordinator, q->group_id, &d);
    if (error == KAFKA_NONE) error = share_requests_admit(b, d, q->group_id);
    return error == KAFKA_NONE ? share_group_open_queue(d, &o->change) : error;
}

void queue_open_serve(void *broker, struct partition *p, struct slice body,
                      struct leader_caller caller)
{
    struct queue_open_call q;
    if (!queue_open_decode(body, &q)) {
        leader_reply(caller, KAFKA_INVALID_REQUEST, NULL);
        return;
    }
    struct opening *o = calloc(1, sizeof *o);
    ASSERT(o != NULL);
    o->caller = caller;
    enum kafka_error error = start(broker, o, &q);
    if (error != KAFKA_NONE) on_opened(&o->change.wait, error);
}
