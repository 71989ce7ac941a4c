#include "controller/context/outdated_nodes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"

struct outdated_node *outdated_nodes_find(const struct outdated_nodes *all, struct process_id node,
                                          const struct outdated_node *after)
{
    for (size_t i = after != NULL ? (size_t)(after - all->at) + 1 : 0; i < all->n; i++)
        if (all->at[i].process.role == node.role && all->at[i].process.node_id == node.node_id)
            return &all->at[i];
    return NULL;
}

struct outdated_node *outdated_nodes_note(struct outdated_nodes *all, const struct greeting *node,
                                          const struct caller *caller, uint64_t now_ms)
{
    outdated_nodes_prune(all, NULL, now_ms);
    struct outdated_node *o = outdated_nodes_find(all, node->process, NULL);
    while (o != NULL && o->draw != node->draw) o = outdated_nodes_find(all, node->process, o);
    if (o == NULL) {
        if (all->n == OUTDATED_NODES_MAX) return NULL;
        ARRAY_RESIZE(all->at, all->n + 1);
        o = &all->at[all->n++];
        *o = (struct outdated_node){ .process = node->process,
                                     .folder_id = node->folder_id,
                                     .draw = node->draw,
                                     .first_heard_ms = now_ms };
    }
    snprintf(o->ip, sizeof o->ip, "%.*s", (int)(strrchr(caller->address, ':') - caller->address),
             caller->address);
    o->connection = caller->serial;
    o->heard_ms = now_ms;
    return o;
}

void outdated_nodes_prune(struct outdated_nodes *all, const struct caller *closed, uint64_t now_ms)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->n; i++)
        if (now_ms - all->at[i].heard_ms < OUTDATED_NODE_KEPT_MS &&
            (closed == NULL || closed->serial != all->at[i].connection))
            all->at[kept++] = all->at[i];
    all->n = kept;
}

void outdated_nodes_close(struct outdated_nodes *all)
{
    free(all->at);
    *all = (struct outdated_nodes){ 0 };
}
