/* The running nodes that report an outdated data directory. The verdict itself is in that
 * directory. Each such node repeats its report to every controller, so this list needs no disk.
 *
 * Part of struct controller and used only on the event loop. All zeros is empty. */
#ifndef FLOTILLA_CONTROLLER_CONTEXT_OUTDATED_NODES_H
#define FLOTILLA_CONTROLLER_CONTEXT_OUTDATED_NODES_H

#include "common/rpc/request.h"

enum {
    /* Further nodes are listed when others have left. */
    OUTDATED_NODES_MAX = LIMIT_BROKERS + LIMIT_CONTROLLERS,
    OUTDATED_NODE_KEPT_MS = 8000,
    /* For less than this, the link of a node that was replaced by its copy can seem to be up. */
    OUTDATED_NODE_CLONE_MS = 20000,
};

struct outdated_node {
    struct process_id process;
    struct uuid folder_id;
    uint64_t draw;
    uint64_t connection; /* serial of the caller */
    char ip[48];
    uint16_t port;                   /* of its control listener */
    char disputed_by[LIMIT_ADDRESS]; /* only for a node that is still a member */
    int64_t ran_until_ms;            /* wall clock when the copy was made; 0: unknown */
    uint64_t first_heard_ms, heard_ms;
    bool is_clone;    /* it has run beside its original, which may have stopped since */
    uint8_t decision; /* enum hello_decision, while the operator's command waits */
};

struct outdated_nodes {
    struct outdated_node *at;
    size_t n;
};

/* NULL if the list is full. Entries are valid until the next call that changes the list. */
struct outdated_node *outdated_nodes_note(struct outdated_nodes *all, const struct greeting *node,
                                          const struct caller *caller, uint64_t now_ms);
/* Drops the nodes that have fallen silent, and those that reported on `closed`, which may be NULL. */
void outdated_nodes_prune(struct outdated_nodes *all, const struct caller *closed, uint64_t now_ms);
/* The next process of that node after `after`, which is NULL at first. */
struct outdated_node *outdated_nodes_find(const struct outdated_nodes *all, struct process_id node,
                                          const struct outdated_node *after);
void outdated_nodes_close(struct outdated_nodes *all);

#endif
