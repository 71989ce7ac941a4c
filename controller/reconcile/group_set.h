/* A set of Raft group ids that remembers the order in which they were added.
 *
 * A zeroed struct is an empty set. The owner calls group_set_clear before it frees the struct. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_GROUP_SET_H
#define FLOTILLA_CONTROLLER_RECONCILE_GROUP_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct group_set {
    struct group_set_member *members; /* private */
};

/* A member that is added again keeps its place. */
void group_set_add(struct group_set *s, uint64_t raft_group);
void group_set_remove(struct group_set *s, uint64_t raft_group);
bool group_set_has(const struct group_set *s, uint64_t raft_group);
size_t group_set_count(const struct group_set *s);
/* Removes the oldest member. False if the set is empty. */
bool group_set_pop(struct group_set *s, uint64_t *raft_group);
/* Moves at most `max` of the oldest members of `from` to `to`. */
void group_set_move(struct group_set *to, struct group_set *from, size_t max);
void group_set_clear(struct group_set *s);

static inline bool group_set_is_empty(const struct group_set *s)
{
    return s->members == NULL;
}

/* What has changed since it was last compared. */
struct group_changes {
    struct group_set groups;
    struct group_set brokers;    /* node ids; the change touches all groups on them */
    bool has_unknown_tombstones; /* of groups that are not listed */
};

void group_changes_clear(struct group_changes *c);

#endif
