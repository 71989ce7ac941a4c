#include "controller/state/image.h"

#include "common/base/assert.h"
#include "controller/state/group_configs.h"
#include "controller/state/query.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/query_wanted.h"
#include "controller/state/restore_state.h"
#include "controller/state/schemas.h"
#include "controller/state/validated_topics.h"

struct building {
    struct store *s;
    struct arena *a;
    const struct image_live *live;
    struct cluster_image *out;
};

/* ---- nodes ---- */

static enum cluster_image_broker_state state_of(const struct building *b,
                                                const struct broker_row *row)
{
    switch (row->state) {
    case BROKER_HELD: return CLUSTER_IMAGE_BROKER_STATE_HELD;
    case BROKER_REMOVED: return CLUSTER_IMAGE_BROKER_STATE_REMOVED;
    case BROKER_ACTIVE: break;
    }
    bool is_silent = b->live->is_silent != NULL && b->live->is_silent(b->live->owner, row->node_id);
    return is_silent ? CLUSTER_IMAGE_BROKER_STATE_SILENT : CLUSTER_IMAGE_BROKER_STATE_ACTIVE;
}

static enum status add_listeners(const struct building *b, const struct broker_row *row,
                                 struct cluster_image_broker *to)
{
    if (!listener_address_array_init(&to->listeners, b->a, (uint32_t)row->listeners_n))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < row->listeners_n; i++) {
        to->listeners.at[i].name = slice_of_text(row->listeners[i].name);
        to->listeners.at[i].host = slice_of_text(row->listeners[i].host);
        to->listeners.at[i].port = row->listeners[i].port;
    }
    return STATUS_OK;
}

static enum status add_brokers(const struct building *b)
{
    struct broker_rows rows;
    enum status status = query_brokers(b->s, b->a, &rows);
    if (status != STATUS_OK) return status;
    if (!cluster_image_broker_array_init(&b->out->brokers, b->a, (uint32_t)rows.n))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < rows.n && status == STATUS_OK; i++) {
        const struct broker_row *row = &rows.at[i];
        struct cluster_image_broker *to = &b->out->brokers.at[i];
        to->node_id = row->node_id;
        to->rack = row->rack[0] != '\0' ? slice_of_text(row->rack) : SLICE_NULL;
        if (store_feature_level(b->s) >= FEATURE_LEVEL_4) to->machine = slice_of_text(row->machine);
        to->folder_id = row->state == BROKER_HELD ? row->folder_offered : row->folder_id;
        to->boot = row->boot;
        to->draw = row->draw;
        to->state = state_of(b, row);
        status = add_listeners(b, row, to);
    }
    return status;
}

static enum status add_controllers(const struct building *b)
{
    struct controller_rows rows;
    enum status status = query_controllers(b->s, b->a, &rows);
    if (status != STATUS_OK) return status;
    if (!controller_member_array_init(&b->out->controllers, b->a, (uint32_t)rows.n))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < rows.n; i++) {
        struct controller_member *to = &b->out->controllers.at[i];
        to->node_id = rows.at[i].node_id;
        to->replica_id = rows.at[i].replica_id;
        to->host = slice_of_text(rows.at[i].host);
        to->port = rows.at[i].port;
        to->role = rows.at[i].voter ? GROUP_ROLE_VOTER : GROUP_ROLE_STANDBY;
        to->folder_id = rows.at[i].folder_id;
    }
    return STATUS_OK;
}

static enum status add_configs(const struct building *b, const struct config_rows *rows,
                               struct config_entry_array *to)
{
    if (!config_entry_array_init(to, b->a, (uint32_t)rows->n)) return STATUS_NO_MEMORY;
    for (size_t i = 0; i < rows->n; i++) {
        to->at[i].name = slice_of_text(rows->at[i].name);
        to->at[i].value = slice_of_text(rows->at[i].value);
    }
    return STATUS_OK;
}

static enum status add_nodes(const struct building *b)
{
    struct config_rows configs;
    enum status status = add_brokers(b);
    if (status == STATUS_OK) status = add_controllers(b);
    if (status == STATUS_OK) status = query_cluster_configs(b->s, b->a, &configs);
    if (status == STATUS_OK) status = add_configs(b, &configs, &b->out->cluster_configs);
    b->out->are_brokers_full = true;
    return status;
}

/* ---- topics ---- */

static enum status add_replicas(const struct building *b, const struct wanted_partition *row,
                                struct cluster_image_partition *to)
{
    if (!cluster_image_replica_array_init(&to->replicas, b->a, (uint32_t)row->n))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < row->n; i++) {
        const struct wanted_replica *r = &row->replicas[i];
        struct cluster_image_replica *x = &to->replicas.at[i];
        x->broker_id = r->broker;
        x->replica_id = r->replica_id;
        x->role = r->voter ? GROUP_ROLE_VOTER : GROUP_ROLE_STANDBY;
        x->is_leaving = r->fate != FATE_STAYS;
        x->is_lost = r->fate == FATE_LOST;
    }
    return STATUS_OK;
}

static enum status add_partition(const struct building *b, const struct wanted_partition *row,
                                 struct cluster_image_partition *to)
{
    to->partition = row->partition;
    to->raft_group = row->raft_group;
    to->is_founded = row->founded;
    if (row->n > 0 && row->replicas[0].fate == FATE_STAYS)
        to->preferred_broker_id = row->replicas[0].broker;
    int32_t broker;
    uint32_t term;
    if (b->live->leader_of != NULL &&
        b->live->leader_of(b->live->owner, row->raft_group, &broker, &term)) {
        to->leader_broker_id = broker;
        to->leader_term = term;
    }
    return add_replicas(b, row, to);
}

static enum status add_partitions(const struct building *b, const struct topic_row *topic,
                                  struct cluster_image_topic *to)
{
    struct wanted w = { .partitions_n = (size_t)topic->partitions };
    struct arena scratch; /* rows take several times what the image keeps of them */
    enum status status = STATUS_OK;
    arena_init(&scratch, b->a->limit_bytes);
    if (b->live->partitions_of != NULL)
        w.partitions = b->live->partitions_of(b->live->owner, topic->topic_id);
    if (w.partitions == NULL) status = query_wanted_topic(b->s, &scratch, topic, 0, SIZE_MAX, &w);
    if (status == STATUS_OK &&
        !cluster_image_partition_array_init(&to->partitions, b->a, (uint32_t)w.partitions_n))
        status = STATUS_NO_MEMORY;
    for (size_t i = 0; status == STATUS_OK && i < w.partitions_n; i++)
        status = add_partition(b, &w.partitions[i], &to->partitions.at[i]);
    arena_close(&scratch);
    return status;
}

static enum status add_topic(const struct building *b, const struct topic_row *row,
                             struct cluster_image_topic *to)
{
    struct config_rows configs;
    to->topic_id = row->topic_id;
    to->name = slice_of_text(row->name);
    to->state = row->state == TOPIC_ACTIVE ? CLUSTER_IMAGE_TOPIC_STATE_ACTIVE
                                           : CLUSTER_IMAGE_TOPIC_STATE_DELETING;
    to->is_internal = row->is_internal;
    enum status status = query_topic_configs(b->s, b->a, row->topic_id, &configs);
    if (status == STATUS_OK) status = add_configs(b, &configs, &to->configs);
    if (status == STATUS_OK) status = validated_topic_add_schemas(b->s, b->a, b->out, to);
    if (status == STATUS_OK) status = add_partitions(b, row, to);
    if (status == STATUS_OK) status = query_mirror_topic(b->s, b->a, row->topic_id, &to->mirror);
    return status;
}

static bool is_asked_for(const struct string_array *topics, const char *name)
{
    if (topics == NULL || topics->is_null) return true;
    for (uint32_t i = 0; i < topics->n; i++)
        if (slice_equal_text(topics->at[i], name)) return true;
    return false;
}

static enum status add_topics(const struct building *b, const struct topic_rows *rows,
                              const struct string_array *asked)
{
    uint32_t n = 0;
    for (size_t i = 0; i < rows->n; i++) n += is_asked_for(asked, rows->at[i].name);
    if (!cluster_image_topic_array_init(&b->out->topics, b->a, n)) return STATUS_NO_MEMORY;
    enum status status = STATUS_OK;
    uint32_t at = 0;
    for (size_t i = 0; i < rows->n && status == STATUS_OK; i++)
        if (is_asked_for(asked, rows->at[i].name))
            status = add_topic(b, &rows->at[i], &b->out->topics.at[at++]);
    return status;
}

/* ---- what is gone ---- */

static enum status add_deleted(const struct building *b, const struct deleted_topic_rows *rows)
{
    if (!cluster_image_deleted_topic_array_init(&b->out->deleted_topics, b->a, (uint32_t)rows->n))
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < rows->n; i++) {
        b->out->deleted_topics.at[i].topic_id = rows->at[i].topic_id;
        b->out->deleted_topics.at[i].name = slice_of_text(rows->at[i].name);
    }
    return STATUS_OK;
}

enum status image_add_nodes(struct store *s, struct arena *a, const struct image_live *live,
                            struct cluster_image *out)
{
    return add_nodes(&(struct building){ s, a, live, out });
}

enum status image_build(struct store *s, struct arena *a, int64_t since,
                        const struct string_array *topics, const struct image_live *live,
                        struct cluster_image *out)
{
    struct building b = { s, a, live, out };
    struct changes changes;
    cluster_image_init(out);
    if (since < 0 || !group_configs_reach_back(s, (uint64_t)since)) since = 0;
    enum status status = query_changes(s, a, (uint64_t)since, &changes);
    if (status != STATUS_OK) return status;
    out->cluster_id = store_facts(s)->cluster_id;
    out->feature_level = store_facts(s)->feature_level;
    out->version = changes.version;
    out->term = live->term;
    out->is_full = changes.is_full;
    if (out->feature_level >= FEATURE_LEVEL_8) out->next_schema_id = schemas_state(s).next_id;
    const struct restore_state restore = restore_state_of(s);
    out->restore_id = restore.restore_id;
    out->restore_offsets_partitions = restore.offsets_partitions;
    status = restore_plan_encoded(s, a, &out->restore_plan);
    if (status == STATUS_OK && changes.nodes_changed) status = add_nodes(&b);
    if (status == STATUS_OK) status = add_topics(&b, &changes.topics, topics);
    if (status == STATUS_OK) status = add_deleted(&b, &changes.deleted);
    if (status == STATUS_OK && group_configs_version(s) > (changes.is_full ? 0 : (uint64_t)since))
        status = changes.is_full ? group_configs_all(s, a, &out->group_configs)
                                 : group_configs_since(s, a, (uint64_t)since, &out->group_configs);
    return status;
}
