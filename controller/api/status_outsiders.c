#include "controller/api/status_outsiders.h"

#include "controller/reconcile/missed_changes.h"

enum { MISSED_TOPICS_MAX = 64 };

static bool add_missing_controllers(struct controller *c, struct arena *arena,
                                    struct string_array *out)
{
    struct controller_rows members;
    const struct config_controller_address *missing[LIMIT_CONTROLLERS];
    if (query_controllers(metadata_group_store(c->metadata), arena, &members) != STATUS_OK)
        return false;
    size_t n =
        outsiders_missing_controllers(&c->outsiders, &c->config->controllers, &members, missing);
    out->at = arena_array(arena, n, sizeof *out->at);
    if (out->at == NULL) return false;
    out->n = (uint32_t)n;
    for (size_t i = 0; i < n; i++) {
        char text[LIMIT_ADDRESS];
        config_controller_address_text(missing[i], text);
        out->at[i] = arena_slice(arena, slice_of_text(text));
        if (slice_is_null(out->at[i])) return false;
    }
    return true;
}

static bool add_rejected_brokers(struct controller *c, struct arena *arena,
                                 struct cluster_status_rejected_broker_array *out)
{
    if (!cluster_status_rejected_broker_array_init(out, arena, REJECTED_BROKERS_MAX)) return false;
    out->n = 0;
    for (size_t i = 0; i < REJECTED_BROKERS_MAX; i++) {
        const struct rejected_broker *b = &c->outsiders.brokers[i];
        if (env_now_ms(c->env) >= b->until_ms) continue;
        struct cluster_status_rejected_broker *to = &out->at[out->n++];
        to->node_id = b->node_id;
        to->address = slice_of_text(b->address);
        to->cluster_id = b->cluster_id;
        to->reason = slice_of_text(b->reason);
    }
    return true;
}

static bool add_missed_topics(struct controller *c, struct arena *arena,
                              struct cluster_status_missed_topic_array *out)
{
    if (!cluster_status_missed_topic_array_init(out, arena, MISSED_TOPICS_MAX)) return false;
    out->n = 0;
    for (const struct orphan *o = NULL;
         out->n < MISSED_TOPICS_MAX && (o = missed_changes_next(c->reconciler, o)) != NULL;) {
        uint32_t i = 0;
        while (i < out->n && !uuid_equal(out->at[i].topic_id, o->replica.topic_id)) i++;
        if (i < out->n || !missed_changes_is_adoptable(c->reconciler, o)) continue;
        out->at[out->n].topic_id = o->replica.topic_id;
        out->at[out->n++].topic = slice_of_text(o->topic);
    }
    return true;
}

static bool lists_topic(const struct cluster_status_response *s, struct uuid topic_id)
{
    for (uint32_t i = 0; i < s->missed_topics.n; i++)
        if (uuid_equal(s->missed_topics.at[i].topic_id, topic_id)) return true;
    for (uint32_t i = 0; i < s->leftover_topics.n; i++)
        if (uuid_equal(s->leftover_topics.at[i].topic_id, topic_id)) return true;
    return false;
}

static bool add_leftover_topics(struct controller *c, struct arena *arena,
                                struct cluster_status_response *s)
{
    struct cluster_status_leftover_topic_array *out = &s->leftover_topics;
    if (s->missed_topics.n == MISSED_TOPICS_MAX) return true; /* others may be adoptable too */
    out->at = arena_array(arena, MISSED_TOPICS_MAX, sizeof *out->at);
    if (out->at == NULL) return false;
    for (const struct orphan *o = NULL;
         out->n < MISSED_TOPICS_MAX &&
         (o = missed_changes_next_leftover(c->reconciler, o)) != NULL;) {
        if (lists_topic(s, o->replica.topic_id) || !sessions_is_alive(c->sessions, o->view.node_id))
            continue;
        out->at[out->n++] =
            (struct cluster_status_leftover_topic){ .topic_id = o->replica.topic_id,
                                                    .topic = slice_of_text(o->topic),
                                                    .broker_id = o->view.node_id };
    }
    return true;
}

bool status_add_outsiders(struct controller *c, struct arena *arena,
                          struct cluster_status_response *out)
{
    out->later_metadata_broker = missed_changes_witness(c->reconciler);
    return add_missing_controllers(c, arena, &out->missing_controllers) &&
           add_missed_topics(c, arena, &out->missed_topics) && add_leftover_topics(c, arena, out) &&
           add_rejected_brokers(c, arena, &out->rejected_brokers);
}
