#include "controller/api/default_replication.h"

#include "common/config/file_option.h"
#include "controller/state/query.h"

int32_t default_replication_stated(const struct controller *c, int32_t node_id)
{
    if (node_id == c->config->node_id) return c->config->default_replication;
    const struct greeting *g =
        acquaintances_find(c->node.known, (struct process_id){ node_id, PROCESS_CONTROLLER });
    return g != NULL ? g->default_replication : 0;
}

int32_t default_replication_in_force(const struct controller *c)
{
    struct controller_rows rows;
    struct arena arena;
    int64_t values[LIMIT_CONTROLLERS];
    size_t n = 0;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    if (query_controllers(metadata_group_store(c->metadata), &arena, &rows) != STATUS_OK)
        rows.n = 0;
    for (size_t i = 0; i < rows.n && n < LIMIT_CONTROLLERS; i++) {
        int32_t stated = default_replication_stated(c, rows.at[i].node_id);
        if (stated != 0 && !rows.at[i].leaving)
            file_option_insert(FILE_REPLICATION, values, n++, stated);
    }
    arena_close(&arena);
    return n > 0 ? (int32_t)values[(n - 1) / 2] : c->config->default_replication;
}
