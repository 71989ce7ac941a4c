#include "broker/group/classic/classic_member.h"

#include <stdlib.h>

#include "common/base/assert.h"

/* Copies pieces one after the other into a buf that was made for their sum. */
struct packer {
    uint8_t *at;
};

static struct slice pack(struct packer *p, struct slice s)
{
    if (slice_is_null(s)) return SLICE_NULL;
    struct slice copy = slice_of(p->at, s.n);
    if (s.n > 0) memcpy(p->at, s.at, s.n);
    p->at += s.n;
    return copy;
}

void classic_member_rename(struct classic_member *m, const struct classic_identity *who)
{
    struct buf *before = m->is_bytes;
    m->is_bytes =
        buf_new(m->account, who->id.n + who->instance_id.n + who->client_id.n + who->client_host.n);
    struct packer p = { m->is_bytes->bytes };
    m->is = (struct classic_identity){ .id = pack(&p, who->id),
                                       .instance_id = pack(&p, who->instance_id),
                                       .client_id = pack(&p, who->client_id),
                                       .client_host = pack(&p, who->client_host) };
    buf_unref(before); /* `who` may lie in it */
}

struct classic_member *classic_member_new(struct account *account,
                                          const struct classic_identity *who)
{
    struct classic_member *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->account = account;
    if (account != NULL) account_add(account, sizeof *m);
    list_init(&m->node);
    classic_member_rename(m, who);
    classic_member_assign(m, slice_of("", 0));
    return m;
}

void classic_member_free(struct classic_member *m)
{
    if (m->account != NULL) account_subtract(m->account, sizeof *m);
    buf_unref(m->is_bytes);
    buf_unref(m->protocols_bytes);
    buf_unref(m->assignment_bytes);
    free(m->protocols.at);
    free(m);
}

void classic_member_want(struct classic_member *m, const struct join_group_protocol_array *wanted)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < wanted->n; i++)
        bytes += wanted->at[i].name.n + wanted->at[i].metadata.n;
    buf_unref(m->protocols_bytes);
    m->protocols_bytes = buf_new(m->account, bytes);
    struct packer p = { m->protocols_bytes->bytes };
    free(m->protocols.at);
    m->protocols = (struct join_group_protocol_array){ .n = wanted->n };
    m->protocols.at = calloc(wanted->n + 1, sizeof *m->protocols.at);
    ASSERT(m->protocols.at != NULL);
    for (uint32_t i = 0; i < wanted->n; i++)
        m->protocols.at[i] =
            (struct join_group_protocol){ .name = pack(&p, wanted->at[i].name),
                                          .metadata = pack(&p, wanted->at[i].metadata) };
}

void classic_member_assign(struct classic_member *m, struct slice assignment)
{
    buf_unref(m->assignment_bytes);
    m->assignment_bytes = buf_copy(m->account, assignment);
    m->assignment = buf_slice(m->assignment_bytes);
}

bool classic_member_wants(const struct classic_member *m,
                          const struct join_group_protocol_array *wanted)
{
    if (m->protocols.n != wanted->n) return false;
    for (uint32_t i = 0; i < wanted->n; i++)
        if (!slice_equal(m->protocols.at[i].name, wanted->at[i].name) ||
            !slice_equal(m->protocols.at[i].metadata, wanted->at[i].metadata))
            return false;
    return true;
}

struct slice classic_member_metadata(const struct classic_member *m, struct slice protocol)
{
    for (uint32_t i = 0; i < m->protocols.n; i++)
        if (slice_equal(m->protocols.at[i].name, protocol)) return m->protocols.at[i].metadata;
    return SLICE_NULL;
}
