#include "controller/context/context.h"

enum { TICK_MS = 100, SEGMENT_BYTES = 64 << 20 };

struct node_opts controller_node_opts(struct env *env, const struct config_controller *o)
{
    return (struct node_opts){
        .env = env,
        .self = { .node_id = o->node_id, .role = PROCESS_CONTROLLER },
        .data_folder = o->data,
        .memory_bytes = (size_t)o->memory_bytes,
        .tail_bytes = (size_t)o->memory_bytes / 4,
        .sync_mode = (enum sync_mode)o->sync,
        .segment_bytes = SEGMENT_BYTES,
        .election_timeout_ms = (uint32_t)o->election_timeout_ms,
        .tick_ms = TICK_MS,
        .scrub_every_ms = (uint64_t)o->scrub_every_ms,
        .host = o->advertised.host,
        .port = o->advertised.port,
    };
}

struct controller *controller_of(const struct request *r)
{
    return node_of(r)->owner;
}

bool controller_leads(const struct controller *c)
{
    return metadata_group_leads(c->metadata) &&
           !uuid_is_zero(store_facts(metadata_group_store(c->metadata))->cluster_id);
}

int32_t controller_leader(const struct controller *c)
{
    return metadata_group_leader(c->metadata);
}

bool controller_table_is_current(const struct controller *c, const struct controller_rows *rows)
{
    bool has_leader = false;
    for (size_t i = 0; i < rows->n; i++)
        has_leader |= rows->at[i].node_id == metadata_group_leader(c->metadata);
    return has_leader && metadata_group_is_current(c->metadata);
}
