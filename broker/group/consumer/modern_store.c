/* What outlives a coordinator: the members as they said they are, what each has and shall have, and the
 * epochs; in Kafka's own records.
 *
 * A store is what changed since the last one. If one fails, nobody knows whether it is in the log: what was
 * in it counts as changed again, and goes with the next store, which is behind it in the log. Not all there
 * is: that may be more than a batch can hold. One store at a time: what changes meanwhile goes together. */
#include <stdlib.h>

#include "broker/group/consumer/modern_group_impl.h"
#include "proto/gen/consumer_value.h"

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

struct packing {
    struct modern_group *g;
    struct arena *a;
    struct stored *records;
    uint32_t n;
    int64_t wall_ms;
};

static void *room(struct arena *a, size_t n, size_t size)
{
    void *at = arena_array(a, n, size);
    ASSERT(at != NULL); /* bounded by the members that there may be */
    return at;
}

static void put(struct packing *p, struct coordinator_key key, const void *value)
{
    p->records[p->n++] = (struct stored){ key, value };
}

static struct coordinator_key key_of(struct packing *p, enum coordinator_key_kind kind,
                                     struct slice member)
{
    struct coordinator_key key = { .kind = kind };
    struct slice group = buf_slice(p->g->name);
    if (kind == COORDINATOR_KEY_CONSUMER_MEMBER)
        key.consumer_member = (struct coordinator_key_consumer_member){ group, member };
    else if (kind == COORDINATOR_KEY_TARGET_MEMBER)
        key.target_member = (struct coordinator_key_target_member){ group, member };
    else
        key.current_assignment = (struct coordinator_key_current_assignment){ group, member };
    return key;
}

static void put_said(struct packing *p, const struct modern_member *m)
{
    struct consumer_member_value *v = room(p->a, 1, sizeof *v);
    modern_member_said(m, p->a, v);
    put(p, key_of(p, COORDINATOR_KEY_CONSUMER_MEMBER, m->id), v);
}

static void put_target(struct packing *p, const struct modern_member *m)
{
    struct target_member_value *v = room(p->a, 1, sizeof *v);
    const struct partition_set *set = &m->target;
    target_member_value_init(v);
    v->topic_partitions.at = room(p->a, partition_set_topics(set), sizeof *v->topic_partitions.at);
    for (uint32_t i = 0, n; i < set->n; i += n) {
        struct target_member_value_topic *t = &v->topic_partitions.at[v->topic_partitions.n++];
        n = partition_set_same_topic(set, i);
        t->topic_id = set->at[i].topic_id;
        t->partitions = (struct int32_array){ .at = room(p->a, n, sizeof(int32_t)), .n = n };
        for (uint32_t j = 0; j < n; j++) t->partitions.at[j] = set->at[i + j].partition;
    }
    put(p, key_of(p, COORDINATOR_KEY_TARGET_MEMBER, m->id), v);
}

static struct current_assignment_value_partitions_array pack(struct packing *p,
                                                             const struct partition_set *set)
{
    struct current_assignment_value_partitions_array out = {
        .at = room(p->a, partition_set_topics(set), sizeof *out.at)
    };
    for (uint32_t i = 0, n; i < set->n; i += n) {
        struct current_assignment_value_partitions *t = &out.at[out.n++];
        n = partition_set_same_topic(set, i);
        current_assignment_value_partitions_init(t);
        t->topic_id = set->at[i].topic_id;
        t->partitions = (struct int32_array){ .at = room(p->a, n, sizeof(int32_t)), .n = n };
        t->assignment_epochs = (struct int32_array){ .at = room(p->a, n, sizeof(int32_t)), .n = n };
        for (uint32_t j = 0; j < n; j++) {
            t->partitions.at[j] = set->at[i + j].partition;
            t->assignment_epochs.at[j] = set->at[i + j].since;
        }
    }
    return out;
}

static void put_assigned(struct packing *p, const struct modern_member *m)
{
    struct current_assignment_value *v = room(p->a, 1, sizeof *v);
    current_assignment_value_init(v);
    v->member_epoch = m->epoch;
    v->previous_member_epoch = m->previous_epoch;
    v->state = (int8_t)m->state;
    v->assigned_partitions = pack(p, &m->assigned);
    v->partitions_pending_revocation = pack(p, &m->revoking);
    put(p, key_of(p, COORDINATOR_KEY_CURRENT_ASSIGNMENT, m->id), v);
}

static void put_epochs(struct packing *p)
{
    struct slice name = buf_slice(p->g->name);
    p->g->is_epoch_sent = p->g->is_epoch_changed;
    p->g->is_target_sent = p->g->is_target_changed;
    if (p->g->is_epoch_changed) {
        struct consumer_group_value *v = room(p->a, 1, sizeof *v);
        consumer_group_value_init(v);
        v->epoch = p->g->epoch;
        v->metadata_hash = (int64_t)p->g->topics_hash;
        if (p->g->by_id == NULL) v->empty_since_ms = p->wall_ms;
        put(p,
            (struct coordinator_key){ .kind = COORDINATOR_KEY_CONSUMER_GROUP,
                                      .consumer_group = { name } },
            v);
    }
    if (p->g->is_target_changed) {
        struct target_assignment_value *v = room(p->a, 1, sizeof *v);
        target_assignment_value_init(v);
        v->assignment_epoch = p->g->target_epoch;
        put(p,
            (struct coordinator_key){ .kind = COORDINATOR_KEY_TARGET_ASSIGNMENT,
                                      .target_assignment = { name } },
            v);
    }
    p->g->is_epoch_changed = p->g->is_target_changed = false;
}

/* An id may come again: so those who went are first. */
uint64_t modern_group_store(struct modern_group *g, int64_t wall_ms, struct arena *a,
                            struct stored **records, uint32_t *n)
{
    struct packing p = { .g = g, .a = a, .wall_ms = wall_ms };
    size_t members = g->gone_n;
    ASSERT(modern_group_wants_store(g));
    g->wants_store = false;
    g->is_storing = true;
    LIST_FOR_EACH(node, &g->changed) members++;
    p.records = room(a, 2 + 3 * members, sizeof *p.records);
    for (uint32_t i = 0; i < g->gone_n; i++) {
        struct slice id = buf_slice(g->gone[i]);
        put(&p, key_of(&p, COORDINATOR_KEY_CURRENT_ASSIGNMENT, id), NULL);
        put(&p, key_of(&p, COORDINATOR_KEY_TARGET_MEMBER, id), NULL);
        put(&p, key_of(&p, COORDINATOR_KEY_CONSUMER_MEMBER, id), NULL);
    }
    g->gone_stored = g->gone_n;
    put_epochs(&p);
    for (struct list *node; (node = list_pop_front(&g->changed)) != NULL;) {
        struct modern_member *m = LIST_ENTRY(node, struct modern_member, changed_node);
        list_push_back(&g->sent, &m->sent_node);
        if (m->is_said_changed) put_said(&p, m);
        if (m->is_target_changed) put_target(&p, m);
        if (m->is_assigned_changed) put_assigned(&p, m);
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

static void fail(struct classic_wait *w, enum kafka_error error)
{
    switch (w->kind) {
    case MODERN_WAIT_HEARTBEAT: {
        struct modern_heartbeat *h = CONTAINER_OF(w, struct modern_heartbeat, wait);
        consumer_group_heartbeat_response_init(&h->a);
        h->a.error_code = (int16_t)error;
        return;
    }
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
        forget_gone(g);
    } else {
        change_again(g);
        g->is_behind = !g->wants_store;
        modern_arm(g, &g->again, now_ms + AGAIN_MS, on_again);
    }
    while (!list_is_empty(&g->sent)) list_pop_front(&g->sent);
    while (!list_is_empty(&g->waiting) && wait_at(g->waiting.next)->store <= number) {
        struct classic_wait *w = wait_at(list_pop_front(&g->waiting));
        if (error != KAFKA_NONE) fail(w, error);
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
        fail(w, why);
        list_push_back(&g->answered, &w->node);
    }
}

/* ---- a new coordinator goes on ----------------------------------------------------------------- */

bool modern_group_is_stored(const struct ledger_group *g)
{
    if (g == NULL) return false;
    struct coordinator_key key = { .kind = COORDINATOR_KEY_CONSUMER_GROUP,
                                   .consumer_group = { g->id } };
    return !slice_is_null(ledger_value(g, &key));
}

static struct modern_member *member_of(struct modern_group *g, struct slice id)
{
    struct modern_member *m = modern_find(g, id);
    if (m != NULL) return m;
    m = modern_member_new(g->all->account, id);
    modern_insert(g, m);
    return m;
}

static void load_said(struct modern_group *g, struct slice id,
                      const struct consumer_member_value *v)
{
    modern_update(g, member_of(g, id), v);
}

static void load_target(struct modern_group *g, struct slice id,
                        const struct target_member_value *v)
{
    struct modern_member *m = member_of(g, id);
    for (uint32_t i = 0; i < v->topic_partitions.n; i++)
        for (uint32_t j = 0; j < v->topic_partitions.at[i].partitions.n; j++)
            partition_set_add(&m->target,
                              topic_partition_of(v->topic_partitions.at[i].topic_id,
                                                 v->topic_partitions.at[i].partitions.at[j]));
    partition_set_sort(&m->target);
}

/* Who wrote no epochs meant that of the member: nothing older is taken. */
static void unpack(const struct current_assignment_value_partitions_array *from,
                   int32_t member_epoch, struct partition_set *to)
{
    for (uint32_t i = 0; i < from->n; i++) {
        const struct current_assignment_value_partitions *t = &from->at[i];
        bool has_epochs = t->assignment_epochs.n == t->partitions.n;
        for (uint32_t j = 0; j < t->partitions.n; j++) {
            struct topic_partition p = topic_partition_of(t->topic_id, t->partitions.at[j]);
            p.since = has_epochs ? t->assignment_epochs.at[j] : member_epoch;
            partition_set_add(to, p);
        }
    }
    partition_set_sort(to);
}

static bool is_held(const struct modern_group *g, const struct partition_set *set)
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
static void load_assigned(struct modern_group *g, struct slice id,
                          const struct current_assignment_value *v)
{
    struct modern_member *m = member_of(g, id);
    m->epoch = v->member_epoch;
    m->previous_epoch = v->previous_member_epoch;
    m->state = (enum modern_member_state)v->state;
    unpack(&v->assigned_partitions, m->epoch, &m->assigned);
    unpack(&v->partitions_pending_revocation, m->epoch, &m->revoking);
    if (is_held(g, &m->assigned) || is_held(g, &m->revoking) || keeps_what_it_revokes(m)) {
        partition_set_clear(&m->assigned);
        partition_set_clear(&m->revoking);
        m->epoch = 0;
    }
    modern_hold(g, m);
}

static void load_value(struct modern_group *g, const struct coordinator_key *key,
                       const union stored_value *v)
{
    switch (key->kind) {
    case COORDINATOR_KEY_CONSUMER_GROUP:
        g->epoch = v->modern.epoch;
        g->topics_hash = (uint64_t)v->modern.metadata_hash;
        return;
    case COORDINATOR_KEY_TARGET_ASSIGNMENT:
        g->target_epoch = v->target_epoch.assignment_epoch;
        return;
    case COORDINATOR_KEY_CONSUMER_MEMBER:
        load_said(g, key->consumer_member.member_id, &v->said);
        return;
    case COORDINATOR_KEY_TARGET_MEMBER:
        load_target(g, key->target_member.member_id, &v->target);
        return;
    case COORDINATOR_KEY_CURRENT_ASSIGNMENT:
        load_assigned(g, key->current_assignment.member_id, &v->assigned);
        return;
    case COORDINATOR_KEY_OFFSET_COMMIT:
    case COORDINATOR_KEY_GROUP_METADATA:
    case COORDINATOR_KEY_SHARE_MEMBER:
    case COORDINATOR_KEY_SHARE_GROUP:
    case COORDINATOR_KEY_SHARE_ASSIGNMENT:
    case COORDINATOR_KEY_SHARE_TOPICS:
    case COORDINATOR_KEY_MIRROR_MARK:
    case COORDINATOR_KEY_REGULAR_EXPRESSION: return; /* not ours, or looked at anew */
    }
    UNREACHABLE();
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
    if (s == STATUS_OK && key.kind == COORDINATOR_KEY_CURRENT_ASSIGNMENT &&
        (v.assigned.state < MODERN_STABLE || v.assigned.state > MODERN_UNRELEASED))
        s = STATUS_MALFORMED;
    if (s == STATUS_OK)
        load_value(g, &key, &v);
    else
        stored_say_unread(g->all->trace, &key, s);
    arena_close(&a);
    return s == STATUS_OK;
}

struct modern_group *modern_group_load(struct modern_groups *all, const struct ledger_group *stored,
                                       uint64_t now_ms)
{
    struct modern_group *g = modern_group_new(all, stored->id);
    bool is_whole = true;
    g->is_epoch_changed = false;
    for (const struct ledger_record *r = NULL; (r = ledger_next_record(stored, r)) != NULL;)
        is_whole &= load_record(g, r);
    modern_patterns_load(g);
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
    return g;
}
