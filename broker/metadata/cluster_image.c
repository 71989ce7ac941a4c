#include "broker/metadata/cluster_impl.h"

static bool put_configs(struct arena *a, const struct config_entry_text *from, size_t n,
                        struct config_entry_array *out)
{
    if (!config_entry_array_init(out, a, (uint32_t)n)) return false;
    for (size_t i = 0; i < n; i++) {
        out->at[i].name = slice_of_text(from[i].name);
        out->at[i].value = slice_of_text(from[i].value);
    }
    return true;
}

static bool put_broker(struct arena *a, const struct cluster_broker *from,
                       struct cluster_image_broker *out)
{
    out->node_id = from->node_id;
    out->rack = slice_of_text(from->rack);
    out->machine = slice_of_text(from->machine);
    out->folder_id = from->folder_id;
    out->boot = from->boot;
    out->draw = from->draw;
    out->state = from->state;
    if (!listener_address_array_init(&out->listeners, a, (uint32_t)from->listeners_n)) return false;
    for (size_t i = 0; i < from->listeners_n; i++) {
        out->listeners.at[i].name = slice_of_text(from->listeners[i].name);
        out->listeners.at[i].host = slice_of_text(from->listeners[i].host);
        out->listeners.at[i].port = from->listeners[i].port;
    }
    return true;
}

static bool put_brokers(const struct cluster *c, struct arena *a, struct cluster_image *out)
{
    if (!cluster_image_broker_array_init(&out->brokers, a, HASH_COUNT(c->brokers))) return false;
    uint32_t i = 0;
    for (const struct cluster_broker *b = c->brokers; b != NULL; b = b->hh.next)
        if (!put_broker(a, b, &out->brokers.at[i++])) return false;
    return put_configs(a, c->configs.at, c->configs.n, &out->cluster_configs);
}

static bool put_controllers(const struct cluster *c, struct arena *a, struct cluster_image *out)
{
    if (!controller_member_array_init(&out->controllers, a, (uint32_t)c->controllers_n))
        return false;
    for (size_t i = 0; i < c->controllers_n; i++) {
        const struct cluster_controller *from = &c->controllers[i];
        out->controllers.at[i] = (struct controller_member){
            .node_id = from->node_id,
            .replica_id = from->replica_id,
            .host = slice_of_text(from->host),
            .port = from->port,
            .role = from->role,
            .folder_id = from->folder_id,
        };
    }
    return true;
}

static bool put_partition(struct arena *a, const struct cluster_partition *from,
                          struct cluster_image_partition *out)
{
    out->partition = from->partition;
    out->raft_group = from->raft_group;
    out->is_founded = from->is_founded;
    out->preferred_broker_id = from->preferred_broker;
    out->leader_broker_id = from->leader_broker;
    out->leader_term = from->leader_term;
    if (!cluster_image_replica_array_init(&out->replicas, a, from->replicas_n)) return false;
    for (size_t i = 0; i < from->replicas_n; i++) {
        const struct cluster_replica *r = &from->replicas[i];
        out->replicas.at[i] = (struct cluster_image_replica){
            .broker_id = r->broker,
            .replica_id = r->replica_id,
            .role = r->is_voter ? GROUP_ROLE_VOTER : GROUP_ROLE_STANDBY,
            .is_leaving = r->is_leaving,
            .is_lost = r->is_lost,
        };
    }
    return true;
}

static bool put_topic(struct arena *a, const struct cluster_topic *from,
                      struct cluster_image_topic *out)
{
    out->topic_id = from->topic_id;
    out->name = slice_of_text(from->name);
    out->state =
        from->is_deleting ? CLUSTER_IMAGE_TOPIC_STATE_DELETING : CLUSTER_IMAGE_TOPIC_STATE_ACTIVE;
    out->is_internal = from->is_internal;
    out->mirror = (struct stored_mirror_topic *)from->mirror;
    if (!put_configs(a, from->configs, from->configs_n, &out->configs)) return false;
    if (!cluster_image_partition_array_init(&out->partitions, a, (uint32_t)from->partitions_n))
        return false;
    for (size_t i = 0; i < from->partitions_n; i++)
        if (!put_partition(a, &from->partitions[i], &out->partitions.at[i])) return false;
    return true;
}

static bool put_topics(const struct cluster *c, struct arena *a, struct cluster_image *out)
{
    if (!cluster_image_topic_array_init(&out->topics, a, HASH_CNT(by_id, c->topics_by_id)))
        return false;
    uint32_t i = 0;
    for (const struct cluster_topic *t = c->topics_by_id; t != NULL; t = t->by_id.next) {
        allowed_schemas_export(t->schemas, out, &out->topics.at[i]);
        if (!put_topic(a, t, &out->topics.at[i++])) return false;
    }
    return true;
}

static bool put_gone(const struct cluster *c, struct arena *a, struct cluster_image *out)
{
    if (!cluster_image_deleted_topic_array_init(&out->deleted_topics, a, HASH_COUNT(c->deleted)))
        return false;
    uint32_t i = 0;
    for (const struct deleted_topic *d = c->deleted; d != NULL; d = d->hh.next) {
        out->deleted_topics.at[i].topic_id = d->topic_id;
        out->deleted_topics.at[i++].name = slice_of_text(d->name);
    }
    return true;
}

static bool put_groups(const struct cluster *c, struct arena *a, struct cluster_image *out)
{
    if (c->groups == NULL) return true;
    if (!cluster_image_group_array_init(&out->group_configs, a, HASH_COUNT(c->groups)))
        return false;
    struct cluster_image_group *to = out->group_configs.at;
    for (const struct cluster_group *g = c->groups; g != NULL; g = g->hh.next, to++) {
        to->group_id = g->id;
        if (!put_configs(a, g->configs, g->configs_n, &to->configs)) return false;
    }
    return true;
}

enum status cluster_image(const struct cluster *c, struct arena *a, struct cluster_image *out)
{
    cluster_image_init(out);
    out->cluster_id = c->id;
    out->version = c->version;
    out->term = c->term;
    out->is_full = out->are_brokers_full = true;
    out->feature_level = c->feature_level;
    out->next_schema_id = c->next_schema_id;
    out->restore_id = c->restore_id;
    out->restore_plan = cluster_restore_plan_encoded(c);
    out->restore_offsets_partitions = c->restore_offsets_partitions;
    if (c->access != NULL && access_version(c->access) != 0)
        out->access = access_encoded(c->access);
    if (c->mirrors.n > 0) out->mirrors = c->mirrors;
    bool fits = put_brokers(c, a, out) && put_controllers(c, a, out) && put_topics(c, a, out) &&
                put_gone(c, a, out) && put_groups(c, a, out);
    return fits ? STATUS_OK : STATUS_NO_MEMORY;
}
