/* The records of a streams group, and its struct modern_protocol. */
#include "broker/group/streams/streams_group_impl.h"

enum { STORED_STATE_BASE = 1 }; /* the stored member states count from 1 */

static struct coordinator_key key_of(enum coordinator_key_kind kind, struct slice group,
                                     struct slice member)
{
    if (kind == COORDINATOR_KEY_STREAMS_GROUP)
        return (struct coordinator_key){ kind, .streams_group = { group } };
    if (kind == COORDINATOR_KEY_STREAMS_TOPOLOGY)
        return (struct coordinator_key){ kind, .streams_topology = { group } };
    if (kind == COORDINATOR_KEY_STREAMS_TARGET_EPOCH)
        return (struct coordinator_key){ kind, .streams_target_epoch = { group } };
    if (kind == COORDINATOR_KEY_STREAMS_MEMBER)
        return (struct coordinator_key){ kind, .streams_member = { group, member } };
    if (kind == COORDINATOR_KEY_STREAMS_TARGET)
        return (struct coordinator_key){ kind, .streams_target = { group, member } };
    ASSERT(kind == COORDINATOR_KEY_STREAMS_ASSIGNMENT);
    return (struct coordinator_key){ kind, .streams_assignment = { group, member } };
}

static struct streams_held_tasks_array *list_of(struct streams_assignment_value *v,
                                                enum task_stage stage, enum task_role role)
{
    struct streams_held_tasks_array *lists[][ROLES] = {
        [STAGE_ASSIGNED] = { &v->active_tasks, &v->standby_tasks, &v->warmup_tasks },
        [STAGE_REVOKING] = { &v->revoking_active_tasks, &v->revoking_standby_tasks,
                             &v->revoking_warmup_tasks },
    };
    return lists[stage][role];
}

/* ---- storing ---- */

static void put(struct modern_packing *p, enum coordinator_key_kind kind, struct slice member,
                const void *value)
{
    modern_put(p, key_of(kind, buf_slice(p->g->name), member), value);
}

static void put_group(struct modern_packing *p)
{
    struct streams_group *g = streams_group_of(p->g);
    if (g->topology_store > g->base.store_committed)
        put(p, COORDINATOR_KEY_STREAMS_TOPOLOGY, SLICE_NULL, &g->topology->declared);
    if (g->base.is_epoch_changed) {
        struct streams_group_value *v = modern_array(p->a, 1, sizeof *v);
        *v = (struct streams_group_value){
            .epoch = g->base.epoch,
            .metadata_hash = (int64_t)g->base.topics_hash,
            .validated_topology_epoch = g->was_ready ? g->topology->declared.epoch : -1,
            .empty_since_ms = g->base.by_id == NULL ? p->wall_ms : -1,
            .metadata_version = g->metadata_version,
            .settings_hash = g->settings_hash,
            .shutdowns = g->shutdowns,
            .shutdown_member_id = slice_of_text(g->shutdown_member),
        };
        put(p, COORDINATOR_KEY_STREAMS_GROUP, SLICE_NULL, v);
    }
    if (g->base.is_target_changed) {
        struct target_assignment_value *v = modern_array(p->a, 1, sizeof *v);
        v->assignment_epoch = g->base.target_epoch;
        put(p, COORDINATOR_KEY_STREAMS_TARGET_EPOCH, SLICE_NULL, v);
    }
}

static void pack(struct modern_packing *p, const struct partition_set *set, enum task_role role,
                 struct streams_held_tasks_array *out)
{
    struct streams_task_ids_array ids;
    bool fits = task_set_write(set, streams_group_of(p->g)->topology, p->a, &ids) &&
                streams_held_tasks_array_init(out, p->a, ids.n);
    ASSERT(fits);
    for (uint32_t i = 0, next = 0; i < ids.n; i++) {
        struct streams_held_tasks *row = &out->at[i];
        uint32_t n = ids.at[i].partitions.n;
        row->subtopology_id = ids.at[i].subtopology_id;
        row->partitions = ids.at[i].partitions;
        if (role != ROLE_ACTIVE) continue;
        row->assignment_epochs =
            (struct int32_array){ .at = modern_array(p->a, n, sizeof(int32_t)), .n = n };
        for (uint32_t k = 0; k < n; k++) row->assignment_epochs.at[k] = set->at[next++].since;
    }
}

static void put_member(struct modern_packing *p, struct modern_member *member)
{
    struct streams_member *m = streams_member_of(member);
    if (member->is_said_changed) put(p, COORDINATOR_KEY_STREAMS_MEMBER, member->id, &m->metadata);
    if (member->is_target_changed) {
        struct streams_tasks *v = modern_array(p->a, 1, sizeof *v);
        bool fits = streams_member_write(streams_group_of(p->g), m, STAGE_TARGET, p->a, v);
        ASSERT(fits);
        put(p, COORDINATOR_KEY_STREAMS_TARGET, member->id, v);
    }
    if (member->is_assigned_changed) {
        struct streams_assignment_value *v = modern_array(p->a, 1, sizeof *v);
        v->member_epoch = member->epoch;
        v->previous_member_epoch = member->previous_epoch;
        v->state = (int8_t)(STORED_STATE_BASE + (int)member->state);
        for (enum task_stage stage = STAGE_ASSIGNED; stage <= STAGE_REVOKING; stage++)
            for (enum task_role role = 0; role < ROLES; role++)
                pack(p, streams_tasks(m, stage, role), role, list_of(v, stage, role));
        put(p, COORDINATOR_KEY_STREAMS_ASSIGNMENT, member->id, v);
    }
}

static void put_tombstones(struct modern_packing *p, struct slice id)
{
    put(p, COORDINATOR_KEY_STREAMS_ASSIGNMENT, id, NULL);
    put(p, COORDINATOR_KEY_STREAMS_TARGET, id, NULL);
    put(p, COORDINATOR_KEY_STREAMS_MEMBER, id, NULL);
}

/* ---- loading ---- */

static bool unpack(const struct topology *t, const struct streams_held_tasks_array *from,
                   int32_t member_epoch, struct partition_set *to)
{
    uint32_t i = 0;
    for (; i < from->n; i++) {
        const struct streams_held_tasks *row = &from->at[i];
        int32_t subtopology = topology_find_subtopology(t, row->subtopology_id);
        if (subtopology < 0) break;
        for (uint32_t k = 0; k < row->partitions.n; k++) {
            struct topic_partition task = task_of((uint32_t)subtopology, row->partitions.at[k]);
            task.since = k < row->assignment_epochs.n ? row->assignment_epochs.at[k] : member_epoch;
            partition_set_add(to, task);
        }
    }
    partition_set_sort(to);
    return i == from->n;
}

/* A member that keeps epoch 0 is removed when the load ends. */
static bool load_assignment(struct streams_group *g, struct streams_member *m,
                            struct streams_assignment_value v)
{
    int state = v.state - STORED_STATE_BASE;
    bool is_valid = true;
    if (g->topology == NULL || state < MODERN_STABLE || state > MODERN_UNRELEASED) return false;
    streams_member_untrack(g, m);
    for (enum task_stage stage = STAGE_ASSIGNED; stage <= STAGE_REVOKING; stage++)
        for (enum task_role role = 0; role < ROLES; role++)
            is_valid &= unpack(g->topology, list_of(&v, stage, role), v.member_epoch,
                               streams_tasks(m, stage, role));
    m->base.epoch = is_valid ? v.member_epoch : 0;
    m->base.previous_epoch = v.previous_member_epoch;
    m->base.state = (enum modern_member_state)state;
    modern_load_holdings(&g->base, &m->base);
    streams_member_track(g, m);
    return is_valid;
}

static bool load_target(struct streams_group *g, struct streams_member *m,
                        const struct streams_tasks *v)
{
    g->has_warmups |= v->warmup_tasks.n > 0;
    return g->topology != NULL &&
           task_set_read(streams_tasks(m, STAGE_TARGET, ROLE_ACTIVE), g->topology,
                         &v->active_tasks) &&
           task_set_read(streams_tasks(m, STAGE_TARGET, ROLE_STANDBY), g->topology,
                         &v->standby_tasks) &&
           task_set_read(streams_tasks(m, STAGE_TARGET, ROLE_WARMUP), g->topology,
                         &v->warmup_tasks);
}

static void load_group(struct streams_group *g, const struct streams_group_value *v)
{
    g->base.epoch = v->epoch;
    g->base.topics_hash = (uint64_t)v->metadata_hash;
    g->was_ready = g->topology != NULL && v->validated_topology_epoch >= 0;
    g->metadata_version = v->metadata_version;
    g->settings_hash = v->settings_hash;
    g->shutdowns = v->shutdowns;
    slice_to_text(v->shutdown_member_id, g->shutdown_member, sizeof g->shutdown_member);
}

static struct streams_member *member_named(struct streams_group *g, struct slice id)
{
    return streams_member_of(modern_load_member(&g->base, id));
}

static bool load_value(struct modern_group *group, const struct coordinator_key *key,
                       const union stored_value *v)
{
    struct streams_group *g = streams_group_of(group);
    if (key->kind == COORDINATOR_KEY_STREAMS_ASSIGNMENT)
        return load_assignment(g, member_named(g, key->streams_assignment.member_id),
                               v->streams_assignment);
    if (key->kind == COORDINATOR_KEY_STREAMS_TARGET)
        return load_target(g, member_named(g, key->streams_target.member_id), &v->streams_target);
    if (key->kind == COORDINATOR_KEY_STREAMS_MEMBER)
        streams_member_update(g, member_named(g, key->streams_member.member_id),
                              &v->streams_member);
    if (key->kind == COORDINATOR_KEY_STREAMS_GROUP) load_group(g, &v->streams_group);
    if (key->kind == COORDINATOR_KEY_STREAMS_TARGET_EPOCH)
        group->target_epoch = v->target_epoch.assignment_epoch;
    return true;
}

/* The other records refer to the topology, and compaction leaves them in any order. */
static void load_topology(struct streams_group *g, const struct ledger_group *stored)
{
    struct coordinator_key key = key_of(COORDINATOR_KEY_STREAMS_TOPOLOGY, stored->id, SLICE_NULL);
    union stored_value v;
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    if (stored_value_decode(key.kind, ledger_value(stored, &key), &a, &v) == STATUS_OK)
        g->topology = topology_new(&v.streams_topology, g->base.all->account, NULL);
    arena_close(&a);
}

struct modern_group *streams_group_load(struct modern_groups *all,
                                        const struct ledger_group *stored, uint64_t now_ms)
{
    struct streams_group *g = streams_group_of(streams_group_new(all, stored->id));
    load_topology(g, stored);
    modern_load(&g->base, stored, now_ms);
    if (g->base.target_epoch == 0) g->base.target_epoch = 1; /* members take their epoch from it */
    LIST_FOR_EACH(node, &g->base.members)
    {
        struct streams_member *m = streams_member_at(node);
        streams_member_set_must_stop(g, m,
                                     m->base.epoch > 0 &&
                                         m->metadata.shutdowns_at_join != g->shutdowns);
    }
    streams_refresh_layout(g);
    return &g->base;
}

bool streams_group_is_stored(const struct ledger_group *stored)
{
    if (stored == NULL) return false;
    struct coordinator_key key = key_of(COORDINATOR_KEY_STREAMS_GROUP, stored->id, SLICE_NULL);
    return !slice_is_null(ledger_value(stored, &key));
}

/* ---- the protocol ---- */

static struct modern_timing timing(const struct group_config *c)
{
    return (struct modern_timing){ c->streams.session_timeout_ms,
                                   c->streams.heartbeat_interval_ms };
}

static bool stores(enum coordinator_key_kind kind)
{
    return kind >= COORDINATOR_KEY_STREAMS_GROUP && kind <= COORDINATOR_KEY_STREAMS_TOPOLOGY;
}

static void fail_heartbeat(struct classic_wait *w, enum kafka_error error)
{
    struct streams_heartbeat *h = CONTAINER_OF(w, struct streams_heartbeat, wait);
    streams_group_heartbeat_response_init(&h->a);
    h->a.error_code = (int16_t)error;
}

static void close_group(struct modern_group *group)
{
    struct streams_group *g = streams_group_of(group);
    ASSERT(g->endpoints_hash == 0 && g->members_to_stop == 0);
    topology_free(g->topology);
}

static const struct modern_protocol protocol = {
    .group_bytes = sizeof(struct streams_group),
    .member_bytes = sizeof(struct streams_member),
    .timing = timing,
    .stores = stores,
    .put_group = put_group,
    .put_member = put_member,
    .put_tombstones = put_tombstones,
    .load_value = load_value,
    .fail_heartbeat = fail_heartbeat,
    .close_member = streams_member_close,
    .close_group = close_group,
};

struct modern_group *streams_group_new(struct modern_groups *all, struct slice name)
{
    struct modern_group *g = modern_create(all, &protocol, name);
    streams_group_of(g)->copies.account = all->account;
    return g;
}

struct streams_group *streams_group_of(struct modern_group *g)
{
    return g != NULL && g->protocol == &protocol ? CONTAINER_OF(g, struct streams_group, base)
                                                 : NULL;
}
