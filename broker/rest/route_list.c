/* GET /topics */
#include "broker/rest/routes.h"

struct listing {
    struct exchange *exchange;
    struct writer names; /* each is a string of Kafka's protocol */
    bool is_incomplete;
};

static void add_topic(void *arg, const struct cluster_topic *t)
{
    struct listing *l = arg;
    struct slice name = slice_of_text(t->name);
    if (!t->is_internal &&
        exchange_may_quietly(l->exchange, ACL_OP_DESCRIBE, ACL_RESOURCE_TOPIC, name))
        write_string(&l->names, WIRE_COMPACT, name);
}

static void collect(struct exchange *x, void *arg)
{
    struct listing *l = arg;
    l->is_incomplete = cluster_is_incomplete(exchange_cluster(x));
    cluster_each_topic(exchange_cluster(x), add_topic, l);
}

static void respond(struct listing *l)
{
    struct buf *names = writer_finish_buf(&l->names);
    json_t *body = json_array();
    for (struct reader r = reader_of(buf_slice(names)); reader_left(&r) > 0;) {
        struct slice name = read_string(&r, WIRE_COMPACT);
        json_array_append_new(body, json_stringn((const char *)name.at, name.n));
    }
    buf_unref(names);
    route_respond(l->exchange, body);
}

void route_list_topics(struct exchange *x)
{
    enum { BYTES_PER_NAME_BYTE = 8 };
    struct listing l = { .exchange = x };
    writer_init(&l.names, NULL);
    bool is_collected = exchange_run(x, collect, &l) &&
                        exchange_reserve(x, BYTES_PER_NAME_BYTE * l.names.size_bytes);
    if (is_collected && l.is_incomplete)
        route_fail_kafka(x, KAFKA_LEADER_NOT_AVAILABLE);
    else if (is_collected)
        respond(&l);
    writer_close(&l.names);
}
