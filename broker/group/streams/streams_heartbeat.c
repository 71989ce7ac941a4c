/* A StreamsGroupHeartbeat within its group:
 *
 * 1. Compare the topology of a join with the group's, and find or admit the member.
 * 2. Record its tasks, metadata and offsets. A change that concerns the assignor raises the epoch.
 * 3. Compute the epoch's target if there is none, and take the member a step towards it.
 * 4. Respond once all of this is committed.
 *
 * A heartbeat that changes nothing visits no task of the group and no other member.
 *
 * The coordinator repeats a member's assignment while its reported tasks differ. It accepts the
 * last epoch that the member sent, however many responses were lost. To keep an idle heartbeat
 * cheap, counts are derived once per metadata version, the endpoint table's hash is a sum over
 * the members, and repeated task lists are recognized by their hash. */
#include "broker/group/streams/streams_group_impl.h"

static void reject(struct streams_group *g, struct streams_heartbeat *h, enum kafka_error error,
                   const char *message)
{
    g->base.protocol->fail_heartbeat(&h->wait, error);
    h->a.error_message = slice_of_text(message);
    modern_answer_now(&g->base, &h->wait);
}

/* ---- the topology ---- */

static bool has_running_member(const struct streams_group *g)
{
    LIST_FOR_EACH(node, &g->base.members)
    {
        if (streams_member_at(node)->base.epoch != MODERN_LEFT_FOR_A_WHILE) return true;
    }
    return false;
}

/* The tasks that absent static members have kept mean nothing in another topology. */
static bool accepts_topology(struct streams_group *g, const struct topology *t)
{
    if (g->base.by_id == NULL || g->topology->fingerprint == t->fingerprint) return true;
    if (has_running_member(g)) return false;
    modern_group_remove_all(&g->base);
    return true;
}

/* The first member stores every record of the group, because a deletion may be in flight. */
static void start(struct streams_group *g, struct streams_heartbeat *h, uint64_t now_ms)
{
    g->was_ready &= g->topology != NULL && g->topology->fingerprint == h->topology->fingerprint;
    topology_free(g->topology);
    g->topology = h->topology;
    h->topology = NULL;
    g->topology_store = g->base.store_next;
    g->base.topics_version = g->base.rests_until_ms = g->creation_due_ms = 0;
    g->creation_error.text[0] = '\0';
    g->base.target_epoch = g->base.epoch; /* the empty target, until the first assignment */
    modern_group_store_all(&g->base);
    streams_refresh_layout(g);
    g->delayed_until_ms =
        g->layout.has_changelog ? now_ms + (uint64_t)streams_settings(g)->initial_delay_ms : 0;
}

/* ---- reports ---- */

static void compare_tasks(struct streams_member *m)
{
    m->is_in_sync = true;
    for (enum task_role role = 0; role < ROLES; role++)
        m->is_in_sync &= partition_set_equal(streams_tasks(m, STAGE_REPORTED, role),
                                             streams_tasks(m, STAGE_ASSIGNED, role));
}

static uint64_t hash_tasks(const struct streams_task_ids_array *const lists[ROLES])
{
    uint64_t hash = 0;
    for (enum task_role role = 0; role < ROLES; role++)
        for (uint32_t i = 0; i < lists[role]->n; i++) {
            const struct streams_task_ids *ids = &lists[role]->at[i];
            hash += streams_hash(streams_hash(role, ids->subtopology_id),
                                 slice_of(ids->partitions.at, ids->partitions.n * sizeof(int32_t)));
        }
    return hash | 1;
}

static bool uses_only_own(struct streams_member *m, const struct partition_set reported[ROLES])
{
    for (enum task_role role = 0; role < ROLES; role++)
        for (uint32_t i = 0; i < reported[role].n; i++) {
            enum task_role own = streams_role(m, STAGE_REVOKING, reported[role].at[i]);
            if (own == ROLES) own = streams_role(m, STAGE_ASSIGNED, reported[role].at[i]);
            if (own == ROLES || (role == ROLE_ACTIVE && own != ROLE_ACTIVE)) return false;
        }
    return true;
}

static bool is_out_of_memory(const struct streams_group *g)
{
    return g->base.all->account != NULL && account_is_flooded(g->base.all->account);
}

/* Checks the epoch and the task lists, and records those. Returns false if it rejects the sender. */
static bool accept_report(struct streams_group *g, struct streams_member *m,
                          const struct streams_group_heartbeat_request *q, struct modern_sender *s)
{
    const struct streams_task_ids_array *lists[ROLES] = { &q->active_tasks, &q->standby_tasks,
                                                          &q->warmup_tasks };
    struct partition_set reported[ROLES] = { 0 };
    bool is_valid = true;
    if (q->active_tasks.is_null) return modern_check_epoch(s, &m->base, false);
    uint64_t hash = hash_tasks(lists);
    if (hash == m->tasks_hash && s->epoch == m->base.epoch) return true;
    for (enum task_role role = 0; role < ROLES; role++)
        is_valid &= task_set_read(&reported[role], g->topology, lists[role]);
    bool is_own = is_valid && uses_only_own(m, reported);
    if (modern_check_epoch(s, &m->base, is_own) && !is_valid) {
        s->error = KAFKA_INVALID_REQUEST;
        s->message = "The member reports a task that is not in the group's topology.";
    }
    if (s->error == KAFKA_NONE && !is_own && is_out_of_memory(g)) modern_reject_for_memory(s);
    for (enum task_role role = 0; role < ROLES; role++) {
        if (s->error == KAFKA_NONE)
            partition_set_move(streams_tasks(m, STAGE_REPORTED, role), &reported[role]);
        partition_set_clear(&reported[role]);
    }
    if (s->error != KAFKA_NONE) return false;
    m->tasks_hash = hash;
    compare_tasks(m);
    return true;
}

/* Offsets are only hints, so a coordinator without memory does not take more of them. */
static void record_offsets(const struct streams_group *g,
                           const struct streams_task_offset_array *reported,
                           struct task_offsets *list)
{
    if (!reported->is_null && (reported->n <= list->n || !is_out_of_memory(g)))
        task_offsets_read(list, g->topology, reported);
}

/* ---- metadata ---- */

/* Of the metadata that the assignor uses. */
static uint64_t hash_placement(const struct streams_member *m)
{
    const struct streams_key_value_array *tags = &m->metadata.client_tags;
    uint64_t hash = streams_hash(m->process + m->metadata.reports_offsets, m->metadata.rack_id);
    for (uint32_t i = 0; i < tags->n; i++)
        hash += streams_hash(streams_hash(0, tags->at[i].key), tags->at[i].value);
    return hash;
}

/* Returns whether the change concerns the assignor. */
static bool record_metadata(struct streams_group *g, struct streams_member *m,
                            const struct streams_heartbeat *h)
{
    const struct streams_group_heartbeat_request *q = h->q;
    struct streams_member_value v = m->metadata;
    uint64_t placement = hash_placement(m);
    v.client_id = slice_is_null(h->client_id) ? slice_of("", 0) : h->client_id;
    v.client_host = h->client_host;
    v.topology_epoch = g->topology->declared.epoch;
    v.reports_offsets = h->version >= 1;
    if (m->base.epoch <= 0) v.shutdowns_at_join = g->shutdowns;
    if (!slice_is_null(q->instance_id)) v.instance_id = q->instance_id;
    if (!slice_is_null(q->rack_id)) v.rack_id = q->rack_id;
    if (!slice_is_null(q->process_id)) v.process_id = q->process_id;
    if (slice_is_null(v.process_id)) v.process_id = q->member_id;
    if (q->rebalance_timeout_ms != -1) v.rebalance_timeout_ms = q->rebalance_timeout_ms;
    if (q->user_endpoint != NULL || q->member_epoch == MODERN_JOINS)
        v.user_endpoint = q->user_endpoint;
    if (!q->client_tags.is_null) v.client_tags = q->client_tags;
    if (!streams_member_update(g, m, &v)) return false;
    m->base.is_said_changed = true;
    modern_changed(&g->base, &m->base);
    modern_want_store(&g->base);
    return hash_placement(m) != placement;
}

/* ---- shutdown and leaving ---- */

/* The request lasts until the present members have left, so that a restarted application can run. */
static void request_shutdown(struct streams_group *g, const struct streams_member *requester)
{
    char name[TRACE_ESCAPED_SIZE];
    if (g->members_to_stop > 0) return;
    g->shutdowns++;
    LIST_FOR_EACH(node, &g->base.members)
    {
        struct streams_member *m = streams_member_at(node);
        streams_member_set_must_stop(g, m, m->base.epoch != MODERN_LEFT_FOR_A_WHILE);
    }
    trace_escape(requester->base.id, g->shutdown_member);
    TRACE_INFO(g->base.all->trace, "application shutdown requested consumer_group=%s member=%s",
               trace_escape(buf_slice(g->base.name), name), g->shutdown_member);
    g->base.is_epoch_changed = true;
    modern_want_store(&g->base);
}

static void leave(struct streams_group *g, struct streams_member *m, struct streams_heartbeat *h,
                  const struct modern_sender *s)
{
    if (h->q->shutdown_application) request_shutdown(g, m);
    streams_member_set_must_stop(g, m, false);
    streams_member_untrack(g, m);
    partition_set_clear(streams_tasks(m, STAGE_REVOKING, ROLE_STANDBY));
    partition_set_clear(streams_tasks(m, STAGE_REVOKING, ROLE_WARMUP));
    g->releases++;
    modern_depart(&g->base, s, &m->base);
    if (s->epoch == MODERN_LEFT_FOR_A_WHILE) streams_member_track(g, m);
    h->a.member_epoch = s->epoch;
    modern_answer(&g->base, &h->wait);
}

/* ---- all steps ---- */

/* Returns whether the response must carry the assignment. */
static bool advance(struct streams_group *g, struct streams_member *m,
                    const struct streams_heartbeat *h, uint64_t now_ms)
{
    const struct streams_group_heartbeat_request *q = h->q;
    bool is_new = m->base.said == NULL, joins = q->member_epoch == MODERN_JOINS;
    bool has_moved = record_metadata(g, m, h);
    if (joins) {
        task_offsets_clear(&m->offsets);
        task_offsets_clear(&m->end_offsets);
    }
    record_offsets(g, &q->task_offsets, &m->offsets);
    record_offsets(g, &q->task_end_offsets, &m->end_offsets);
    streams_member_charge(m);
    if (is_new || has_moved)
        modern_raise(&g->base, is_new ? MODERN_MEMBER_JOINED : MODERN_MEMBER_CHANGED, m->base.id);
    else if (g->base.epoch == g->base.target_epoch && streams_member_has_warmed_up(g, m))
        modern_raise(&g->base, MODERN_TASK_WARMED_UP, m->base.id);
    streams_renew_target(g, now_ms);
    modern_expect(&g->base, &m->base, now_ms);

    struct streams_progress progress = { .epoch = q->member_epoch,
                                         .has_report = !q->active_tasks.is_null,
                                         .is_forced = joins || has_moved };
    bool is_changed = streams_reconcile(g, m, &progress, now_ms);
    if (is_changed) compare_tasks(m);
    if (joins || is_changed || !q->task_end_offsets.is_null) streams_member_note_restores(m);
    if (q->shutdown_application) request_shutdown(g, m);
    bool sends_tasks = joins || is_changed || !m->is_in_sync;
    /* A member that has not reported to this coordinator gets its tasks once. If that response is
     * lost, its retry has task lists. */
    if (m->tasks_hash == 0) m->is_in_sync = true;
    return sends_tasks;
}

void streams_group_heartbeat(struct streams_group *g, struct streams_heartbeat *h, uint64_t now_ms)
{
    struct modern_sender s = { h->q->member_id, h->q->instance_id, h->q->member_epoch,
                               .arena = h->arena };
    bool is_new = false;
    h->wait.kind = MODERN_WAIT_HEARTBEAT;
    streams_group_heartbeat_response_init(&h->a);
    h->a.member_id = s.member_id;
    if (s.epoch == MODERN_JOINS && !accepts_topology(g, h->topology)) {
        reject(
            g, h, KAFKA_STREAMS_INVALID_TOPOLOGY_EPOCH,
            "The topology differs from that of the group's members. Stop all of them, or wait until their sessions have ended, and start the application again.");
        return;
    }
    struct modern_member *member = modern_admit(&g->base, &s, &is_new);
    if (member == NULL) {
        reject(g, h, s.error, s.message);
        return;
    }
    struct streams_member *m = streams_member_of(member);
    if (s.epoch < 0) {
        leave(g, m, h, &s);
        return;
    }
    if (g->base.by_id == NULL) start(g, h, now_ms);
    if (is_new) modern_insert(&g->base, member);
    if (!accept_report(g, m, h->q, &s)) {
        ASSERT(!is_new); /* a join reports no tasks */
        reject(g, h, s.error, s.message);
        return;
    }
    if (g->base.is_behind) modern_want_store(&g->base);
    bool sends_tasks = advance(g, m, h, now_ms);
    if (streams_respond(g, m, h, sends_tasks, now_ms))
        modern_answer(&g->base, &h->wait);
    else
        reject(
            g, h, KAFKA_COORDINATOR_NOT_AVAILABLE,
            "The coordinator has too little memory to send the assignment. Retry the heartbeat.");
}

bool streams_group_may_repeat_join(const struct streams_group *g, const struct streams_heartbeat *h)
{
    return modern_group_check(&g->base, h->q->member_id, h->a.member_epoch) == KAFKA_NONE;
}
