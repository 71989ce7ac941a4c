/* The records of the consumer protocol (KIP-848), and its struct modern_protocol. */
#include "broker/group/consumer/modern_group_impl.h"

static struct coordinator_key key_of(struct modern_packing *p, enum coordinator_key_kind kind,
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

static void put_said(struct modern_packing *p, const struct modern_member *m)
{
    struct consumer_member_value *v = modern_array(p->a, 1, sizeof *v);
    modern_member_said(m, p->a, v);
    modern_put(p, key_of(p, COORDINATOR_KEY_CONSUMER_MEMBER, m->id), v);
}

static void put_target(struct modern_packing *p, const struct modern_member *m)
{
    struct target_member_value *v = modern_array(p->a, 1, sizeof *v);
    const struct partition_set *set = &m->target;
    target_member_value_init(v);
    v->topic_partitions.at =
        modern_array(p->a, partition_set_topics(set), sizeof *v->topic_partitions.at);
    for (uint32_t i = 0, n; i < set->n; i += n) {
        struct target_member_value_topic *t = &v->topic_partitions.at[v->topic_partitions.n++];
        n = partition_set_same_topic(set, i);
        t->topic_id = set->at[i].topic_id;
        t->partitions =
            (struct int32_array){ .at = modern_array(p->a, n, sizeof(int32_t)), .n = n };
        for (uint32_t j = 0; j < n; j++) t->partitions.at[j] = set->at[i + j].partition;
    }
    modern_put(p, key_of(p, COORDINATOR_KEY_TARGET_MEMBER, m->id), v);
}

static struct current_assignment_value_partitions_array pack(struct modern_packing *p,
                                                             const struct partition_set *set)
{
    struct current_assignment_value_partitions_array out = {
        .at = modern_array(p->a, partition_set_topics(set), sizeof *out.at)
    };
    for (uint32_t i = 0, n; i < set->n; i += n) {
        struct current_assignment_value_partitions *t = &out.at[out.n++];
        n = partition_set_same_topic(set, i);
        current_assignment_value_partitions_init(t);
        t->topic_id = set->at[i].topic_id;
        t->partitions =
            (struct int32_array){ .at = modern_array(p->a, n, sizeof(int32_t)), .n = n };
        t->assignment_epochs =
            (struct int32_array){ .at = modern_array(p->a, n, sizeof(int32_t)), .n = n };
        for (uint32_t j = 0; j < n; j++) {
            t->partitions.at[j] = set->at[i + j].partition;
            t->assignment_epochs.at[j] = set->at[i + j].since;
        }
    }
    return out;
}

static void put_assigned(struct modern_packing *p, const struct modern_member *m)
{
    struct current_assignment_value *v = modern_array(p->a, 1, sizeof *v);
    current_assignment_value_init(v);
    v->member_epoch = m->epoch;
    v->previous_member_epoch = m->previous_epoch;
    v->state = (int8_t)m->state;
    v->assigned_partitions = pack(p, &m->assigned);
    v->partitions_pending_revocation = pack(p, &m->revoking);
    modern_put(p, key_of(p, COORDINATOR_KEY_CURRENT_ASSIGNMENT, m->id), v);
}

static void put_epochs(struct modern_packing *p)
{
    struct slice name = buf_slice(p->g->name);
    if (p->g->is_epoch_changed) {
        struct consumer_group_value *v = modern_array(p->a, 1, sizeof *v);
        consumer_group_value_init(v);
        v->epoch = p->g->epoch;
        v->metadata_hash = (int64_t)p->g->topics_hash;
        if (p->g->by_id == NULL) v->empty_since_ms = p->wall_ms;
        modern_put(p,
                   (struct coordinator_key){ .kind = COORDINATOR_KEY_CONSUMER_GROUP,
                                             .consumer_group = { name } },
                   v);
    }
    if (p->g->is_target_changed) {
        struct target_assignment_value *v = modern_array(p->a, 1, sizeof *v);
        target_assignment_value_init(v);
        v->assignment_epoch = p->g->target_epoch;
        modern_put(p,
                   (struct coordinator_key){ .kind = COORDINATOR_KEY_TARGET_ASSIGNMENT,
                                             .target_assignment = { name } },
                   v);
    }
}

static void put_member(struct modern_packing *p, struct modern_member *m)
{
    if (m->is_said_changed) put_said(p, m);
    if (m->is_target_changed) put_target(p, m);
    if (m->is_assigned_changed) put_assigned(p, m);
}

static void put_tombstones(struct modern_packing *p, struct slice id)
{
    modern_put(p, key_of(p, COORDINATOR_KEY_CURRENT_ASSIGNMENT, id), NULL);
    modern_put(p, key_of(p, COORDINATOR_KEY_TARGET_MEMBER, id), NULL);
    modern_put(p, key_of(p, COORDINATOR_KEY_CONSUMER_MEMBER, id), NULL);
}

/* ---- loading ---- */

bool modern_group_is_stored(const struct ledger_group *g)
{
    if (g == NULL) return false;
    struct coordinator_key key = { .kind = COORDINATOR_KEY_CONSUMER_GROUP,
                                   .consumer_group = { g->id } };
    return !slice_is_null(ledger_value(g, &key));
}

static void load_said(struct modern_group *g, struct slice id,
                      const struct consumer_member_value *v)
{
    modern_update(g, modern_load_member(g, id), v);
}

static void load_target(struct modern_group *g, struct slice id,
                        const struct target_member_value *v)
{
    struct modern_member *m = modern_load_member(g, id);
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

static void load_assigned(struct modern_group *g, struct slice id,
                          const struct current_assignment_value *v)
{
    struct modern_member *m = modern_load_member(g, id);
    m->epoch = v->member_epoch;
    m->previous_epoch = v->previous_member_epoch;
    m->state = (enum modern_member_state)v->state;
    unpack(&v->assigned_partitions, m->epoch, &m->assigned);
    unpack(&v->partitions_pending_revocation, m->epoch, &m->revoking);
    modern_load_holdings(g, m);
}

static bool load_value(struct modern_group *g, const struct coordinator_key *key,
                       const union stored_value *v)
{
    if (key->kind == COORDINATOR_KEY_CONSUMER_GROUP) {
        g->epoch = v->modern.epoch;
        g->topics_hash = (uint64_t)v->modern.metadata_hash;
    } else if (key->kind == COORDINATOR_KEY_TARGET_ASSIGNMENT) {
        g->target_epoch = v->target_epoch.assignment_epoch;
    } else if (key->kind == COORDINATOR_KEY_CONSUMER_MEMBER) {
        load_said(g, key->consumer_member.member_id, &v->said);
    } else if (key->kind == COORDINATOR_KEY_TARGET_MEMBER) {
        load_target(g, key->target_member.member_id, &v->target);
    } else if (key->kind == COORDINATOR_KEY_CURRENT_ASSIGNMENT) {
        if (v->assigned.state < MODERN_STABLE || v->assigned.state > MODERN_UNRELEASED)
            return false;
        load_assigned(g, key->current_assignment.member_id, &v->assigned);
    }
    return true;
}

struct modern_group *modern_group_load(struct modern_groups *all, const struct ledger_group *stored,
                                       uint64_t now_ms)
{
    struct modern_group *g = modern_group_new(all, stored->id);
    modern_load(g, stored, now_ms);
    modern_patterns_load(g);
    return g;
}

/* ---- the protocol ---- */

static struct modern_timing timing(const struct group_config *c)
{
    return (struct modern_timing){ c->consumer_session_timeout_ms,
                                   c->consumer_heartbeat_interval_ms };
}

static bool stores(enum coordinator_key_kind kind)
{
    return (kind >= COORDINATOR_KEY_CONSUMER_GROUP && kind <= COORDINATOR_KEY_CURRENT_ASSIGNMENT) ||
           kind == COORDINATOR_KEY_REGULAR_EXPRESSION;
}

static void fail_heartbeat(struct classic_wait *w, enum kafka_error error)
{
    struct modern_heartbeat *h = CONTAINER_OF(w, struct modern_heartbeat, wait);
    consumer_group_heartbeat_response_init(&h->a);
    h->a.error_code = (int16_t)error;
}

static void close_member(struct modern_group *g, struct modern_member *m)
{
    modern_pattern_unref(g, m->pattern);
}

const struct modern_protocol modern_consumer_protocol = {
    .group_bytes = sizeof(struct modern_group),
    .member_bytes = sizeof(struct modern_member),
    .timing = timing,
    .stores = stores,
    .put_group = put_epochs,
    .put_member = put_member,
    .put_tombstones = put_tombstones,
    .load_value = load_value,
    .fail_heartbeat = fail_heartbeat,
    .close_member = close_member,
    .close_group = modern_scan_free,
};
