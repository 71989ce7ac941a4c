#include "broker/group/consumer/modern_member.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/limits.h"

enum { VERSION = 0 };

struct modern_member *modern_member_new(struct account *account, struct slice id)
{
    return modern_member_new_extended(account, id, sizeof(struct modern_member));
}

struct modern_member *modern_member_new_extended(struct account *account, struct slice id,
                                                 size_t size_bytes)
{
    struct modern_member *m = calloc(1, size_bytes);
    ASSERT(m != NULL);
    m->size_bytes = size_bytes;
    m->account = account;
    if (account != NULL) account_add(account, m->size_bytes);
    m->instance_id = m->assignor = m->regex = SLICE_NULL;
    m->assignable_topics = -1;
    list_init(&m->node);
    list_init(&m->changed_node);
    list_init(&m->sent_node);
    modern_member_rename(m, id);
    return m;
}

void modern_member_free(struct modern_member *m)
{
    if (m->account != NULL) account_subtract(m->account, m->size_bytes);
    if (m->account != NULL && m->identity != NULL)
        account_subtract(m->account, sizeof *m->identity);
    free(m->identity);
    partition_set_clear(&m->assigned);
    partition_set_clear(&m->revoking);
    partition_set_clear(&m->target);
    buf_unref(m->id_bytes);
    buf_unref(m->said);
    buf_unref(m->shown);
    free(m);
}

bool modern_member_identify(struct modern_member *m, const struct modern_identity *identity)
{
    if (m->identity == NULL) {
        m->identity = malloc(sizeof *m->identity);
        ASSERT(m->identity != NULL);
        if (m->account != NULL) account_add(m->account, sizeof *m->identity);
    } else if (principal_equal(&m->identity->principal, &identity->principal) &&
               m->identity->principal.groups == identity->principal.groups &&
               memcmp(&m->identity->ip, &identity->ip, sizeof identity->ip) == 0) {
        return false;
    }
    *m->identity = *identity;
    return true;
}

void modern_member_rename(struct modern_member *m, struct slice id)
{
    struct buf *before = m->id_bytes;
    m->id_bytes = buf_copy(m->account, id);
    m->id = buf_slice(m->id_bytes);
    buf_unref(before);
}

bool modern_member_try_said(const struct modern_member *m, struct arena *a,
                            struct consumer_member_value *out)
{
    struct reader rd = reader_of(buf_slice(m->said));
    consumer_member_value_decode(&rd, VERSION, a, out);
    return reader_done(&rd) == STATUS_OK;
}

void modern_member_said(const struct modern_member *m, struct arena *a,
                        struct consumer_member_value *out)
{
    bool fits = modern_member_try_said(m, a, out);
    ASSERT(fits); /* our own bytes */
}

bool modern_member_say(struct modern_member *m, const struct consumer_member_value *said)
{
    struct consumer_member_value own;
    struct arena a;
    struct writer w;
    writer_init(&w, m->account);
    consumer_member_value_encode(&w, VERSION, said);
    struct buf *bytes = writer_finish_buf(&w), *before = m->said;
    ASSERT(bytes != NULL);
    if (before != NULL && slice_equal(buf_slice(before), buf_slice(bytes))) {
        buf_unref(bytes);
        return false;
    }
    m->said = bytes;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    modern_member_said(m, &a, &own); /* strings point into the bytes */
    m->instance_id = own.instance_id;
    m->client_id = own.client_id;
    m->client_host = own.client_host;
    m->assignor = own.server_assignor;
    m->regex = own.subscribed_topic_regex;
    m->rebalance_timeout_ms = own.rebalance_timeout_ms;
    m->is_classic = own.classic_member_metadata != NULL;
    m->session_timeout_ms = m->is_classic ? own.classic_member_metadata->session_timeout_ms : 0;
    arena_close(&a);
    buf_unref(before); /* `said` may point into it */
    return true;
}
