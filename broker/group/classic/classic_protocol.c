#include "broker/group/classic/classic_protocol.h"

#include "common/base/limits.h"

static const struct classic_member *member_at(const struct list *node)
{
    return LIST_ENTRY(node, const struct classic_member, node);
}

static bool all_know(const struct list *members, struct slice protocol,
                     const struct classic_member *but)
{
    LIST_FOR_EACH(node, members)
    {
        const struct classic_member *m = member_at(node);
        if (m != but && slice_is_null(classic_member_metadata(m, protocol))) return false;
    }
    return true;
}

bool classic_protocol_is_common(const struct list *members,
                                const struct join_group_protocol_array *wanted,
                                const struct classic_member *but)
{
    for (uint32_t i = 0; i < wanted->n; i++)
        if (all_know(members, wanted->at[i].name, but)) return true;
    return false;
}

/* Place in `ballot` of the first protocol that it likes among those that stand. */
static uint32_t vote_of(const struct classic_member *m,
                        const struct join_group_protocol_array *ballot, const bool *stands)
{
    for (uint32_t i = 0; i < m->protocols.n; i++)
        for (uint32_t k = 0; k < ballot->n; k++)
            if (stands[k] && slice_equal(m->protocols.at[i].name, ballot->at[k].name)) return k;
    UNREACHABLE();
}

struct slice classic_protocol_elect(const struct list *members)
{
    const struct join_group_protocol_array *ballot = &member_at(members->next)->protocols;
    uint32_t votes[LIMIT_GROUP_PROTOCOLS] = { 0 }, best = 0;
    bool stands[LIMIT_GROUP_PROTOCOLS];
    ASSERT(ballot->n <= LIMIT_GROUP_PROTOCOLS);
    for (uint32_t k = 0; k < ballot->n; k++)
        stands[k] = all_know(members, ballot->at[k].name, NULL);
    LIST_FOR_EACH(node, members)
    votes[vote_of(member_at(node), ballot, stands)]++;
    for (uint32_t k = 1; k < ballot->n; k++)
        if (votes[k] > votes[best]) best = k;
    return ballot->at[best].name;
}
