/* ConsumerGroupHeartbeat, in a consumer group:
 * 1 who is it            a new member, a known one, a static one that is back; or it is refused, fenced
 * 2 what does it say     that it reads other topics: another epoch
 * 3 what shall it have   a target for the epoch, if there is none (modern_renew_target)
 * 4 reconcile            the member takes its next step towards it
 * 5 answer               once all of this is committed
 *
 * Step 4, from whatever state (the KIP's "reconciliation"):
 *   has something that it shall not have, and may still use it   -> UNREVOKED: it is told to let go
 *   is let go, and others still have some of what it shall have  -> UNRELEASED: it gets the rest
 *   has all of it                                                -> STABLE */
#include <stdlib.h>

#include "broker/group/consumer/modern_group_impl.h"
#include "broker/group/core/assignor.h"
#include "broker/group/core/subscription.h"
#include "broker/group/core/topic_pattern.h"

enum { JOINS = 0, LEAVES = -1 };

/* ---- what makes sense at all ------------------------------------------------------------------- */

static bool is_empty(struct slice s)
{
    return !slice_is_null(s) && s.n == 0;
}

static const char *check_join(const struct consumer_group_heartbeat_request *q)
{
    if (q->rebalance_timeout_ms == -1)
        return "RebalanceTimeoutMs must be provided in first request.";
    if (q->topic_partitions.is_null || q->topic_partitions.n > 0)
        return "TopicPartitions must be empty when (re-)joining.";
    if (q->subscribed_topic_names.is_null && slice_is_null(q->subscribed_topic_regex))
        return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when "
               "(re-)joining.";
    return NULL;
}

static const char *check_sense(const struct consumer_group_heartbeat_request *q, int16_t version)
{
    bool makes_id = version == 0 && q->member_epoch == JOINS; /* we do, for it */
    if (q->group_id.n == 0) return "GroupId can't be empty.";
    if (is_empty(q->instance_id)) return "InstanceId can't be empty.";
    if (is_empty(q->rack_id)) return "RackId can't be empty.";
    if (q->member_id.n == 0 && !makes_id) return "MemberId can't be empty.";
    if (q->member_epoch < MODERN_LEFT_FOR_A_WHILE) return "MemberEpoch is invalid.";
    if (q->member_epoch == MODERN_LEFT_FOR_A_WHILE && slice_is_null(q->instance_id))
        return "InstanceId can't be null.";
    return q->member_epoch == JOINS ? check_join(q) : NULL;
}

size_t modern_names_bytes(const struct string_array *names)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < names->n; i++) bytes += sizeof *names->at + names->at[i].n;
    return bytes;
}

static bool says_too_much(const struct consumer_group_heartbeat_request *q)
{
    return modern_names_bytes(&q->subscribed_topic_names) + q->member_id.n + q->instance_id.n +
               q->rack_id.n + q->subscribed_topic_regex.n >
           MODERN_SAID_BYTES_MAX;
}

static enum kafka_error check_pattern(struct slice regex, struct arena *a, const char **text)
{
    char shown[TRACE_ESCAPED_SIZE];
    struct err why = { { 0 } };
    struct topic_pattern *p = topic_pattern_new(regex, &why);
    topic_pattern_free(p);
    if (p != NULL) return KAFKA_NONE;
    *text = arena_printf(a, "SubscribedTopicRegex `%s` is not a valid RE2 regular expression: %s.",
                         trace_escape(regex, shown), why.text);
    return KAFKA_INVALID_REGULAR_EXPRESSION;
}

enum kafka_error modern_heartbeat_check(const struct consumer_group_heartbeat_request *q,
                                        int16_t version, struct arena *a, const char **text)
{
    char shown[TRACE_ESCAPED_SIZE];
    *text = check_sense(q, version);
    if (*text == NULL && says_too_much(q))
        *text =
            "The member's subscribed topic names and ids exceed 1 MiB. Subscribe to fewer topics, or "
            "use a pattern.";
    if (*text != NULL) return KAFKA_INVALID_REQUEST;
    if (!slice_is_null(q->server_assignor) && assignor_find(q->server_assignor) == NULL) {
        *text = arena_printf(a, "ServerAssignor %s is not supported. Supported assignors: %s, %s.",
                             trace_escape(q->server_assignor, shown), assignors[0].name,
                             assignors[1].name);
        return KAFKA_UNSUPPORTED_ASSIGNOR;
    }
    if (q->subscribed_topic_regex.n > 0) return check_pattern(q->subscribed_topic_regex, a, text);
    return KAFKA_NONE;
}

/* ---- answers ----------------------------------------------------------------------------------- */

/* Now, if all that it tells is committed; else with the store that is next, or the last one under way. */
void modern_answer(struct modern_group *g, struct classic_wait *w)
{
    bool is_stored = !g->wants_store && !g->is_storing;
    w->store = g->wants_store ? g->store_next : g->store_next - 1;
    w->member = NULL;
    list_init(&w->node);
    list_push_back(is_stored ? &g->answered : &g->waiting, &w->node);
}

static void refuse(struct modern_group *g, struct modern_heartbeat *h, enum kafka_error why,
                   const char *text)
{
    consumer_group_heartbeat_response_init(&h->a);
    h->a.error_code = (int16_t)why;
    h->a.error_message = slice_of_text(text);
    list_init(&h->wait.node);
    list_push_back(&g->answered, &h->wait.node);
}

/* What it can use now, in the request's memory. False: over its budget. */
static bool show_assignment(struct modern_heartbeat *h, const struct partition_set *set)
{
    struct consumer_group_heartbeat_assignment *to = arena_alloc(h->arena, sizeof *to);
    uint32_t topics = partition_set_topics(set);
    if (to == NULL || !consumer_group_heartbeat_topic_partitions_array_init(&to->topic_partitions,
                                                                            h->arena, topics))
        return false;
    for (uint32_t i = 0, t = 0, n; i < set->n; i += n, t++) {
        struct int32_array *partitions = &to->topic_partitions.at[t].partitions;
        n = partition_set_same_topic(set, i);
        to->topic_partitions.at[t].topic_id = set->at[i].topic_id;
        partitions->at = arena_array(h->arena, n, sizeof *partitions->at);
        if (partitions->at == NULL) return false;
        for (uint32_t j = 0; j < n; j++) partitions->at[j] = set->at[i + j].partition;
        partitions->n = n;
    }
    h->a.assignment = to;
    return true;
}

/* ---- 1 who is it ------------------------------------------------------------------------------- */

/* Does the client still use one of these? It does, unless it says otherwise. */
static bool uses_any(const modern_owned *owned, const struct partition_set *set)
{
    if (owned->is_null) return set->n > 0;
    for (uint32_t i = 0; i < owned->n; i++)
        for (uint32_t j = 0; j < owned->at[i].partitions.n; j++)
            if (partition_set_has(set, topic_partition_of(owned->at[i].topic_id,
                                                          owned->at[i].partitions.at[j])))
                return true;
    return false;
}

static bool uses_only(const modern_owned *owned, const struct partition_set *set)
{
    for (uint32_t i = 0; i < owned->n; i++)
        for (uint32_t j = 0; j < owned->at[i].partitions.n; j++)
            if (!partition_set_has(set, topic_partition_of(owned->at[i].topic_id,
                                                           owned->at[i].partitions.at[j])))
                return false;
    return !owned->is_null;
}

/* One that says its epoch of before may have missed the answer that told it the new one: no harm, if it
 * uses only what is its own. */
static bool is_epoch_right(struct modern_group *g, struct modern_heartbeat *h,
                           const struct modern_member *m)
{
    int32_t said = h->q->member_epoch;
    if (said == JOINS || said == m->epoch) return true;
    if (said == m->previous_epoch && said < m->epoch &&
        uses_only(&h->q->topic_partitions, &m->assigned))
        return true;
    refuse(
        g, h, KAFKA_FENCED_MEMBER_EPOCH,
        arena_printf(h->arena,
                     "The consumer group member has a %s member epoch (%d) than the one known by "
                     "the group coordinator (%d). The member must abandon all its partitions and "
                     "rejoin.",
                     said > m->epoch ? "greater" : "smaller", said, m->epoch));
    return false;
}

static void refuse_stranger(struct modern_group *g, struct modern_heartbeat *h)
{
    char id[TRACE_ESCAPED_SIZE], name[TRACE_ESCAPED_SIZE];
    refuse(g, h, KAFKA_UNKNOWN_MEMBER_ID,
           arena_printf(h->arena, "Member %s is not a member of group %s.",
                        trace_escape(h->q->member_id, id), trace_escape(buf_slice(g->name), name)));
}

static void refuse_for_memory(struct modern_group *g, struct modern_heartbeat *h)
{
    refuse(g, h, KAFKA_GROUP_MAX_SIZE_REACHED,
           "The coordinator has reached its memory limit for group members. Remove unused "
           "consumers, or subscribe to fewer topics.");
}

static struct modern_member *make(struct modern_group *g, struct modern_heartbeat *h)
{
    if (HASH_COUNT(g->by_id) >= g->all->members_max) {
        refuse(g, h, KAFKA_GROUP_MAX_SIZE_REACHED,
               arena_printf(h->arena,
                            "The group has reached its limit of %u members. Remove members, or "
                            "raise the brokers' group.max.size.",
                            g->all->members_max));
        return NULL;
    }
    if (g->all->account != NULL && account_is_full(g->all->account)) {
        refuse_for_memory(g, h);
        return NULL;
    }
    return modern_member_new(g->all->account, h->q->member_id);
}

/* The member that holds this instance id, or NULL, answered: somebody else has it, or nobody. */
static struct modern_member *find_static(struct modern_group *g, struct modern_heartbeat *h)
{
    char id[TRACE_ESCAPED_SIZE], instance[TRACE_ESCAPED_SIZE], other[TRACE_ESCAPED_SIZE];
    struct modern_member *m = modern_find_instance(g, h->q->instance_id);
    bool joins = h->q->member_epoch == JOINS;
    if (m == NULL) {
        refuse_stranger(g, h);
        return NULL;
    }
    if (slice_equal(m->id, h->q->member_id)) return m;
    /* A classic one does not say that it leaves: it is back with the new protocol. */
    bool has_left = m->epoch == MODERN_LEFT_FOR_A_WHILE || m->is_classic;
    if (joins && has_left && modern_find(g, h->q->member_id) == NULL) {
        modern_rename(g, m, h->q->member_id);
        return m;
    }
    trace_escape(h->q->member_id, id);
    trace_escape(h->q->instance_id, instance);
    trace_escape(m->id, other);
    if (joins)
        refuse(
            g, h, KAFKA_UNRELEASED_INSTANCE_ID,
            arena_printf(h->arena,
                         "Static member %s with instance id %s cannot join the group because the "
                         "instance id is owned by %s member.",
                         id, instance, other));
    else
        refuse(g, h, KAFKA_FENCED_INSTANCE_ID,
               arena_printf(h->arena,
                            "Static member %s with instance id %s was fenced by member %s.", id,
                            instance, other));
    return NULL;
}

/* *is_new: it is not in the group yet. NULL: answered. */
static struct modern_member *find(struct modern_group *g, struct modern_heartbeat *h, bool *is_new)
{
    bool joins = h->q->member_epoch == JOINS, is_static = !slice_is_null(h->q->instance_id);
    bool is_known = is_static && (!joins || modern_find_instance(g, h->q->instance_id) != NULL);
    struct modern_member *m = is_known ? find_static(g, h) : modern_find(g, h->q->member_id);
    *is_new = m == NULL;
    if (m != NULL) return m;
    if (is_known) return NULL;
    if (joins) return make(g, h);
    refuse_stranger(g, h);
    return NULL;
}

/* ---- 2 what does it say ------------------------------------------------------------------------ */

static bool is_same_text(struct slice a, struct slice b)
{
    return slice_is_null(a) == slice_is_null(b) && slice_equal(a, b);
}

static bool is_same_list(const struct string_array *a, const struct string_array *b)
{
    if (a->n != b->n) return false;
    for (uint32_t i = 0; i < a->n; i++)
        if (!slice_equal(a->at[i], b->at[i])) return false;
    return true;
}

bool modern_listen(struct modern_group *g, struct modern_member *m, bool is_new,
                   const struct consumer_member_value *before,
                   const struct consumer_member_value *now)
{
    bool wants_other =
        !is_same_list(&before->subscribed_topic_names, &now->subscribed_topic_names) ||
        !is_same_text(before->subscribed_topic_regex, now->subscribed_topic_regex);
    if (is_new ? modern_member_say(m, now) : modern_update(g, m, now)) {
        m->is_said_changed = true;
        modern_changed(g, m);
        modern_want_store(g);
    }
    return wants_other;
}

/* What it does not say is as it was. */
static bool listen_to(struct modern_group *g, struct modern_heartbeat *h, struct modern_member *m,
                      bool is_new)
{
    const struct consumer_group_heartbeat_request *q = h->q;
    struct consumer_member_value before, now;
    struct arena a; /* the request's may be full */
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    consumer_member_value_init(&before);
    before.instance_id = before.rack_id = before.subscribed_topic_regex = before.server_assignor =
        SLICE_NULL;
    if (!is_new) modern_member_said(m, &a, &before);
    now = before;
    now.classic_member_metadata = NULL;
    now.client_id = slice_is_null(h->client_id) ? slice_of("", 0) : h->client_id;
    now.client_host = h->client_host;
    if (!slice_is_null(q->instance_id)) now.instance_id = q->instance_id;
    if (!slice_is_null(q->rack_id)) now.rack_id = q->rack_id;
    if (q->rebalance_timeout_ms != -1) now.rebalance_timeout_ms = q->rebalance_timeout_ms;
    if (!slice_is_null(q->server_assignor)) now.server_assignor = q->server_assignor;
    if (!q->subscribed_topic_names.is_null)
        now.subscribed_topic_names = subscription_in_order(q->subscribed_topic_names);
    if (!slice_is_null(q->subscribed_topic_regex))
        now.subscribed_topic_regex =
            q->subscribed_topic_regex.n > 0 ? q->subscribed_topic_regex : SLICE_NULL; /* no more */
    bool wants_other = modern_listen(g, m, is_new, &before, &now);
    arena_close(&a);
    return wants_other;
}

/* ---- 4 its next step --------------------------------------------------------------------------- */

struct step {
    struct partition_set keeps, revokes, gets;
    bool waits; /* others still have some of it */
};

static struct step next_step(const struct modern_group *g, const struct modern_member *m)
{
    struct step s = { .waits = false };
    for (uint32_t i = 0; i < m->assigned.n; i++)
        partition_set_add(partition_set_has(&m->target, m->assigned.at[i]) ? &s.keeps : &s.revokes,
                          m->assigned.at[i]);
    for (uint32_t i = 0; i < m->target.n; i++) {
        const struct modern_member *holder = modern_holder(g, m->target.at[i]);
        if (partition_set_has(&m->assigned, m->target.at[i])) continue;
        if (holder == NULL || holder == m)
            partition_set_add(&s.gets, m->target.at[i]);
        else
            s.waits = true;
    }
    return s;
}

static void enter(struct modern_group *g, struct modern_member *m, enum modern_member_state state,
                  int32_t epoch)
{
    m->previous_epoch = m->epoch; /* also if that stays: it has said it, so it had been told */
    m->epoch = epoch;
    m->state = state;
    m->is_assigned_changed = true;
    modern_changed(g, m);
    modern_want_store(g);
}

/* It still uses what it is to let go of, and does not read all of the rest any more. */
static bool revoke_unread(struct modern_group *g, struct modern_member *m, uint64_t now_ms)
{
    struct partition_set unread = { 0 }, keeps = { 0 };
    modern_unread(g, m, &m->assigned, &unread);
    if (unread.n == 0) return false;
    for (uint32_t i = 0; i < m->assigned.n; i++)
        if (!partition_set_has(&unread, m->assigned.at[i]))
            partition_set_add(&keeps, m->assigned.at[i]);
    for (uint32_t i = 0; i < unread.n; i++) partition_set_add(&m->revoking, unread.at[i]);
    partition_set_sort(&m->revoking);
    partition_set_clear(&unread);
    partition_set_move(&m->assigned, &keeps);
    modern_forget_revocation(g, m);
    modern_expect_revocation(g, m, now_ms);
    enter(g, m, MODERN_UNREVOKED, m->epoch);
    return true;
}

/* True: what it can use is not what it was. */
static bool reconcile(struct modern_group *g, struct modern_member *m, bool wants_other,
                      const modern_owned *owned, uint64_t now_ms)
{
    if (m->state == MODERN_UNREVOKED && uses_any(owned, &m->revoking))
        return wants_other && revoke_unread(g, m, now_ms);
    bool is_current = m->epoch == g->target_epoch && !wants_other;
    if (m->state == MODERN_STABLE && is_current) return false;
    struct step s = next_step(g, m);
    if (m->state == MODERN_UNRELEASED && is_current && s.gets.n == 0 && s.waits) {
        partition_set_clear(&s.keeps); /* nothing is new, but that it knows its epoch */
        partition_set_clear(&s.revokes);
        if (m->previous_epoch != m->epoch) enter(g, m, m->state, m->epoch);
        return false;
    }
    bool lets_go = uses_any(owned, &s.revokes);
    bool is_other = s.revokes.n > 0 || (!lets_go && s.gets.n > 0);
    modern_release(g, m);
    modern_forget_revocation(g, m);
    partition_set_move(&m->assigned, &s.keeps);
    partition_set_clear(&m->revoking);
    if (lets_go) {
        partition_set_move(&m->revoking, &s.revokes);
        partition_set_clear(&s.gets);
        modern_expect_revocation(g, m, now_ms);
        enter(g, m, MODERN_UNREVOKED, m->epoch);
    } else {
        for (uint32_t i = 0; i < s.gets.n; i++) {
            s.gets.at[i].since = g->target_epoch;
            partition_set_add(&m->assigned, s.gets.at[i]);
        }
        partition_set_sort(&m->assigned);
        partition_set_clear(&s.gets);
        partition_set_clear(&s.revokes);
        enter(g, m, s.waits ? MODERN_UNRELEASED : MODERN_STABLE, g->target_epoch);
    }
    modern_hold(g, m);
    return is_other;
}

/* While the next target is pending, a member must not get topics that it has unsubscribed from. */
static void trim_target(struct modern_group *g, struct modern_member *m, uint64_t now_ms)
{
    struct partition_set unread = { 0 }, keeps = { 0 };
    uint64_t version;
    if (m->target.n == 0) return;
    (void)modern_patterns_resolve(g, now_ms, &version);
    modern_unread(g, m, &m->target, &unread);
    if (unread.n == 0) return;
    for (uint32_t i = 0; i < m->target.n; i++)
        if (!partition_set_has(&unread, m->target.at[i]))
            partition_set_add(&keeps, m->target.at[i]);
    partition_set_clear(&unread);
    partition_set_move(&m->target, &keeps);
    m->is_target_changed = true;
    modern_changed(g, m);
}

bool modern_advance(struct modern_group *g, struct modern_member *m, bool is_new, bool wants_other,
                    const modern_owned *owned, uint64_t now_ms)
{
    if (is_new) modern_insert(g, m);
    /* Who is new and reads nothing changes nothing for the others. */
    if (wants_other || (m->is_said_changed && modern_elects_other(g)))
        modern_raise(g, is_new ? MODERN_MEMBER_JOINED : MODERN_MEMBER_CHANGED, m->id);
    modern_renew_target(g, now_ms);
    if (wants_other && g->target_epoch != g->epoch) trim_target(g, m, now_ms);
    modern_expect(g, m, now_ms);
    return reconcile(g, m, wants_other, owned, now_ms);
}

/* ---- leaving ----------------------------------------------------------------------------------- */

/* Its partitions stay its own for the rest of its session. */
static void leave_for_a_while(struct modern_group *g, struct modern_member *m)
{
    modern_release(g, m);
    partition_set_clear(&m->revoking);
    modern_hold(g, m);
    modern_forget_revocation(g, m);
    enter(g, m, MODERN_STABLE, MODERN_LEFT_FOR_A_WHILE);
}

static void leave(struct modern_group *g, struct modern_heartbeat *h, struct modern_member *m)
{
    if (h->q->member_epoch == MODERN_LEFT_FOR_A_WHILE) {
        leave_for_a_while(g, m);
    } else {
        modern_remove(g, m);
        modern_raise(g, MODERN_MEMBER_LEFT, h->q->member_id);
    }
    h->a.member_epoch = h->q->member_epoch;
    modern_answer(g, &h->wait);
}

/* With far too little memory nobody says more than before. */
static bool says_more(const struct modern_group *g,
                      const struct consumer_group_heartbeat_request *q,
                      const struct modern_member *m)
{
    return g->all->account != NULL && account_is_flooded(g->all->account) &&
           modern_names_bytes(&q->subscribed_topic_names) + q->subscribed_topic_regex.n >
               m->said->size_bytes;
}

/* ---- all of it --------------------------------------------------------------------------------- */

/* Everything that a request can say: its client has forgotten what it had heard. */
static bool is_whole(const struct consumer_group_heartbeat_request *q)
{
    return q->member_epoch == JOINS ||
           (q->rebalance_timeout_ms != -1 && !q->topic_partitions.is_null &&
            (!q->subscribed_topic_names.is_null || !slice_is_null(q->subscribed_topic_regex)));
}

void modern_group_heartbeat(struct modern_group *g, struct modern_heartbeat *h, uint64_t now_ms)
{
    bool is_new = false;
    h->wait.kind = MODERN_WAIT_HEARTBEAT;
    consumer_group_heartbeat_response_init(&h->a);
    struct modern_member *m = find(g, h, &is_new);
    if (m == NULL) return;
    h->a.member_id = h->q->member_id;
    if (h->q->member_epoch < 0) {
        leave(g, h, m);
        return;
    }
    if (!is_new && !is_epoch_right(g, h, m)) return;
    if (!is_new && says_more(g, h->q, m)) {
        refuse_for_memory(g, h);
        return;
    }
    if (g->is_behind) modern_want_store(g); /* nothing is told that may not be stored */
    bool wants_other = listen_to(g, h, m, is_new);
    if (m->regex.n > 0 && modern_member_identify(m, &h->identity)) g->has_new_identity = true;
    bool is_other = modern_advance(g, m, is_new, wants_other, &h->q->topic_partitions, now_ms);
    h->a.member_epoch = m->epoch;
    h->a.heartbeat_interval_ms = modern_heartbeat_interval_ms(g);
    if ((is_other || is_whole(h->q)) && !show_assignment(h, &m->assigned)) {
        refuse(
            g, h, KAFKA_COORDINATOR_NOT_AVAILABLE, /* it asks again, for all of it */
            "The coordinator has too little memory to send the assignment. Retry the heartbeat.");
        return;
    }
    modern_answer(g, &h->wait);
}
