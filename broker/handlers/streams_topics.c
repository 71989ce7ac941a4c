#include "broker/handlers/streams_topics.h"

#include <stdlib.h>

#include "broker/context/context.h"
#include "broker/group/consumer_group.h"
#include "broker/handlers/handlers.h"
#include "broker/metadata/auto_create.h"

/* A later heartbeat creates the topics beyond these. */
enum { TOPICS_PER_REQUEST = 100, PARTITIONS_PER_REQUEST = LIMIT_PARTITIONS_PER_TOPIC };

/* It outlives the heartbeat, and possibly the group. */
struct creation {
    struct broker *broker;
    struct buf *group_id;
};

static bool may_describe(const void *request, struct slice name)
{
    return request_may_topic(request, ACL_OP_DESCRIBE, name);
}

bool streams_topics_may_describe(const struct request *r, const struct streams_topology *topology)
{
    return topology_all_names(topology, may_describe, r);
}

/* The controller checks each topic again. This check makes it all of them or none. */
static bool may_create(const struct request *r, const struct create_topics_topic_array *topics,
                       struct err *err)
{
    if (request_is_granted_on_cluster(r, ACL_OP_CREATE)) return true;
    for (uint32_t i = 0; i < topics->n; i++) {
        struct slice name = topics->at[i].name;
        if (request_may_topic(r, ACL_OP_CREATE, name)) continue;
        err_set(err, "%s lacks the permission Create on topic %.*s.", principal_text(&r->principal),
                (int)name.n, (const char *)name.at);
        return false;
    }
    return true;
}

static void on_created(void *arg, const char *error, bool is_throttled)
{
    struct creation *c = arg;
    struct streams_group *g =
        consumer_group_find_streams(c->broker->coordinator, buf_slice(c->group_id));
    if (g != NULL) streams_group_created(g, error, is_throttled, env_now_ms(c->broker->env));
    buf_unref(c->group_id);
    free(c);
}

static uint32_t first_batch(const struct create_topics_topic_array *topics)
{
    int64_t partitions = topics->at[0].num_partitions;
    uint32_t n = 1;
    for (; n < topics->n && n < TOPICS_PER_REQUEST; n++) {
        partitions += topics->at[n].num_partitions;
        if (partitions > PARTITIONS_PER_REQUEST) break;
    }
    return n;
}

void streams_topics_create(struct request *r, struct streams_group *g, struct slice group_id)
{
    struct broker *b = broker_of(r);
    struct create_topics_topic_array topics;
    struct err err;
    if (auto_create_is_busy(b->auto_create) ||
        !streams_group_take_missing(g, env_now_ms(b->env), &r->arena, &topics))
        return;
    if (!may_create(r, &topics, &err)) {
        streams_group_created(g, err.text, false, env_now_ms(b->env));
        return;
    }
    struct creation *c = malloc(sizeof *c);
    ASSERT(c != NULL);
    *c = (struct creation){ b, buf_copy(NULL, group_id) };
    topics.n = first_batch(&topics);
    auto_create_topics(b->auto_create, &topics, r, on_created, c);
}
