/* What outlives a coordinator: the members as they said they are, what each has and shall have, and the
 * epochs; in Kafka's own records.
 *
 * A store is what changed since the last one. If one fails, nobody knows whether it is in the log: what was
 * in it counts as changed again, and goes with the next store, which is behind it in the log. Not all there
 * is: that may be more than a batch can hold. One store at a time: what changes meanwhile goes together. */
#include <stdlib.h>

#include "broker/group/consumer/modern_group_impl.h"

enum { AGAIN_MS = 1000 };

void modern_want_store(struct modern_group *g)
{
    g->wants_store = true;
    g->is_behind = false;
}

void modern_changed(struct modern_group *g, struct modern_member *m)
{
    if (!list_is_linked(&m->changed_node)) list_push_back(&g->changed, &m->changed_node);
}

bool modern_group_wants_store(const struct modern_group *g)
{
    return g->wants_store && !g->is_storing;
}

/* ---- the records ------------------------------------------------------------------------------- */

void *modern_array(struct arena *a, size_t n, size_t size)
{
    void *at = arena_array(a, n, size);
    ASSERT(at != NULL); /* bounded by the members that there may be */
    return at;
}

void modern_put(struct modern_packing *p, struct coordinator_key key, const void *value)
{
    p->records[p->n++] = (struct stored){ key, value };
}

/* An id may come again: so those who went are first. */
uint64_t modern_group_store(struct modern_group *g, int64_t wall_ms, struct arena *a,
                            struct stored **records, uint32_t *n)
{
    struct modern_packing p = { .g = g, .a = a, .wall_ms = wall_ms };
    size_t members = g->gone_n;
    ASSERT(modern_group_wants_store(g));
    g->wants_store = false;
    g->is_storing = true;
    LIST_FOR_EACH(node, &g->changed) members++;
    p.records = modern_array(a, MODERN_RECORDS_EACH * (1 + members), sizeof *p.records);
    for (uint32_t i = 0; i < g->gone_n; i++) g->protocol->put_tombstones(&p, buf_slice(g->gone[i]));
    g->gone_stored = g->gone_n;
    g->protocol->put_group(&p);
    g->is_epoch_sent = g->is_epoch_changed;
    g->is_target_sent = g->is_target_changed;
    g->is_epoch_changed = g->is_target_changed = false;
    for (struct list *node; (node = list_pop_front(&g->changed)) != NULL;) {
        struct modern_member *m = LIST_ENTRY(node, struct modern_member, changed_node);
        list_push_back(&g->sent, &m->sent_node);
        g->protocol->put_member(&p, m);
        m->is_said_sent = m->is_said_changed;
        m->is_target_sent = m->is_target_changed;
        m->is_assigned_sent = m->is_assigned_changed;
        m->is_said_changed = m->is_target_changed = m->is_assigned_changed = false;
    }
    *records = p.records;
    *n = p.n;
    return g->store_next++;
}

void modern_group_store_all(struct modern_group *g)
{
    LIST_FOR_EACH(node, &g->members)
    {
        struct modern_member *m = LIST_ENTRY(node, struct modern_member, node);
        m->is_said_changed = m->is_target_changed = m->is_assigned_changed = true;
        modern_changed(g, m);
    }
    g->is_epoch_changed = g->is_target_changed = true;
    modern_want_store(g);
}

/* ---- stored ------------------------------------------------------------------------------------ */

static void forget_gone(struct modern_group *g)
{
    uint32_t n = g->gone_stored;
    for (uint32_t i = 0; i < n; i++) buf_unref(g->gone[i]);
    if (n > 0) memmove(g->gone, g->gone + n, (g->gone_n - n) * sizeof *g->gone);
    g->gone_n -= n;
}

/* Of those who came or went since it says nothing: they are new, or among the gone. */
static void change_again(struct modern_group *g)
{
    g->is_epoch_changed |= g->is_epoch_sent;
    g->is_target_changed |= g->is_target_sent;
    LIST_FOR_EACH(node, &g->sent)
    {
        struct modern_member *m = LIST_ENTRY(node, struct modern_member, sent_node);
        modern_changed(g, m);
        m->is_said_changed |= m->is_said_sent;
        m->is_target_changed |= m->is_target_sent;
        m->is_assigned_changed |= m->is_assigned_sent;
    }
}

static void fail(const struct modern_group *g, struct classic_wait *w, enum kafka_error error)
{
    switch (w->kind) {
    case MODERN_WAIT_HEARTBEAT: g->protocol->fail_heartbeat(w, error); return;
    case CLASSIC_WAIT_JOIN: {
        struct classic_join *j = CONTAINER_OF(w, struct classic_join, wait);
        join_group_response_init(&j->a);
        j->a.member_id = j->q->member_id;
        j->a.error_code = (int16_t)error;
        return;
    }
    case CLASSIC_WAIT_SYNC: {
        struct classic_sync *s = CONTAINER_OF(w, struct classic_sync, wait);
        sync_group_response_init(&s->a);
        s->a.error_code = (int16_t)error;
        return;
    }
    case CLASSIC_WAIT_LEAVE: CONTAINER_OF(w, struct classic_leave, wait)->error = error; return;
    }
    UNREACHABLE();
}

static struct classic_wait *wait_at(struct list *node)
{
    return LIST_ENTRY(node, struct classic_wait, node);
}

static void on_again(struct modern_group *g, struct modern_alarm *a, uint64_t now_ms)
{
    if (g->is_behind) modern_want_store(g);
}

void modern_group_stored(struct modern_group *g, uint64_t number, enum kafka_error error,
                         uint64_t now_ms)
{
    ASSERT(g->is_storing && number + 1 == g->store_next);
    g->is_storing = false;
    if (error == KAFKA_NONE) {
        g->store_committed = number;
        forget_gone(g);
    } else {
        change_again(g);
        g->is_behind = !g->wants_store;
        modern_arm(g, &g->again, now_ms + AGAIN_MS, on_again);
    }
    while (!list_is_empty(&g->sent)) list_pop_front(&g->sent);
    while (!list_is_empty(&g->waiting) && wait_at(g->waiting.next)->store <= number) {
        struct classic_wait *w = wait_at(list_pop_front(&g->waiting));
        if (error != KAFKA_NONE) fail(g, w, error);
        list_push_back(&g->answered, &w->node);
    }
}

struct classic_wait *modern_group_next_answer(struct modern_group *g)
{
    struct list *node = list_pop_front(&g->answered);
    return node == NULL ? NULL : wait_at(node);
}

void modern_group_forget(struct modern_group *g, struct classic_wait *w)
{
    list_remove(&w->node);
}

void modern_group_end(struct modern_group *g, enum kafka_error why)
{
    while (!list_is_empty(&g->waiting)) {
        struct classic_wait *w = wait_at(list_pop_front(&g->waiting));
        fail(g, w, why);
        list_push_back(&g->answered, &w->node);
    }
}

/* ---- a new coordinator goes on ----------------------------------------------------------------- */

bool modern_group_stores(const struct modern_group *g, enum coordinator_key_kind kind)
{
    return g->protocol->stores(kind);
}

struct modern_member *modern_load_member(struct modern_group *g, struct slice id)
{
    struct modern_member *m = modern_find(g, id);
    if (m != NULL) return m;
    m = modern_member_new_extended(g->all->account, id, g->protocol->member_bytes);
    m->is_loaded = true;
    modern_insert(g, m);
    return m;
}

static bool is_held(struct modern_group *g, const struct partition_set *set)
{
    for (uint32_t i = 0; i < set->n; i++)
        if (modern_holder(g, set->at[i]) != NULL) return true;
    return false;
}

static bool keeps_what_it_revokes(const struct modern_member *m)
{
    for (uint32_t i = 0; i < m->revoking.n; i++)
        if (partition_set_has(&m->assigned, m->revoking.at[i])) return true;
    return false;
}

/* Without an epoch it is as one that was erased: two of whom only one may have a partition are too many. */
void modern_load_holdings(struct modern_group *g, struct modern_member *m)
{
    if (is_held(g, &m->assigned) || is_held(g, &m->revoking) || keeps_what_it_revokes(m)) {
        partition_set_clear(&m->assigned);
        partition_set_clear(&m->revoking);
        m->epoch = 0;
    }
    modern_hold(g, m);
}

/* False: it cannot be read, and is as one that was erased. */
static bool load_record(struct modern_group *g, const struct ledger_record *r)
{
    struct coordinator_key key;
    union stored_value v;
    struct reader rd = reader_of(r->key);
    struct arena a;
    coordinator_key_decode(&rd, 0, NULL, &key);
    ASSERT(reader_done(&rd) == STATUS_OK); /* the ledger has looked */
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    enum status s = stored_value_decode(key.kind, r->value, &a, &v);
    if (s == STATUS_OK && !g->protocol->load_value(g, &key, &v)) s = STATUS_MALFORMED;
    if (s != STATUS_OK) stored_say_unread(g->all->trace, &key, s);
    arena_close(&a);
    return s == STATUS_OK;
}

void modern_load(struct modern_group *g, const struct ledger_group *stored, uint64_t now_ms)
{
    bool is_whole = true;
    g->is_epoch_changed = false;
    for (const struct ledger_record *r = NULL; (r = ledger_next_record(stored, r)) != NULL;)
        is_whole &= load_record(g, r);
    /* An epoch that cannot be read was no less than those that can. */
    if (!is_whole && g->epoch < g->target_epoch) g->epoch = g->target_epoch;
    LIST_FOR_EACH_SAFE(node, &g->members)
    {
        struct modern_member *m = LIST_ENTRY(node, struct modern_member, node);
        if (!is_whole && g->epoch < m->epoch) g->epoch = m->epoch;
        if (m->said == NULL || m->epoch == 0) { /* half of it was erased: the rest goes, too */
            modern_remove(g, m);
            is_whole = false;
            continue;
        }
        modern_expect(g, m, now_ms);
        if (m->state == MODERN_UNREVOKED) modern_expect_revocation(g, m, now_ms);
    }
    if (!is_whole)
        modern_raise(g, MODERN_MEMBER_LEFT, SLICE_NULL); /* what it had is for the others */
}
