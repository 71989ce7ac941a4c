#include "broker/group/classic/classic_protocol.h"

#include "common/base/limits.h"

static const struct classic_member *member_at(const struct list *node)
{
    return LIST_ENTRY(node, const struct classic_member, node);
}

static bool is_repeated(const struct join_group_protocol_array *protocols, uint32_t i)
{
    for (uint32_t k = 0; k < i; k++)
        if (slice_equal(protocols->at[k].name, protocols->at[i].name)) return true;
    return false;
}

void classic_protocols_add(struct classic_protocols *p, const struct classic_member *m)
{
    p->members++;
    for (uint32_t i = 0; i < m->protocols.n; i++)
        if (!is_repeated(&m->protocols, i)) name_counts_add(&p->offers, m->protocols.at[i].name);
}

void classic_protocols_remove(struct classic_protocols *p, const struct classic_member *m)
{
    p->members--;
    for (uint32_t i = 0; i < m->protocols.n; i++)
        if (!is_repeated(&m->protocols, i)) name_counts_remove(&p->offers, m->protocols.at[i].name);
}

static bool all_know(const struct classic_protocols *p, struct slice protocol,
                     const struct classic_member *but)
{
    bool is_excused = but != NULL && slice_is_null(classic_member_metadata(but, protocol));
    return name_counts_get(&p->offers, protocol) + is_excused == p->members;
}

bool classic_protocol_is_common(const struct classic_protocols *p,
                                const struct join_group_protocol_array *wanted,
                                const struct classic_member *but)
{
    for (uint32_t i = 0; i < wanted->n; i++)
        if (all_know(p, wanted->at[i].name, but)) return true;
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

struct slice classic_protocol_elect(const struct classic_protocols *p, const struct list *members)
{
    const struct join_group_protocol_array *ballot = &member_at(members->next)->protocols;
    uint32_t votes[LIMIT_GROUP_PROTOCOLS] = { 0 }, best = 0;
    bool stands[LIMIT_GROUP_PROTOCOLS];
    ASSERT(ballot->n <= LIMIT_GROUP_PROTOCOLS);
    for (uint32_t k = 0; k < ballot->n; k++) stands[k] = all_know(p, ballot->at[k].name, NULL);
    LIST_FOR_EACH(node, members)
    votes[vote_of(member_at(node), ballot, stands)]++;
    for (uint32_t k = 1; k < ballot->n; k++)
        if (votes[k] > votes[best]) best = k;
    return ballot->at[best].name;
}
