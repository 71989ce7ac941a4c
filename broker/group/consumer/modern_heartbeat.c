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

static struct modern_sender sender_of(const struct consumer_group_heartbeat_request *q,
                                      struct arena *a)
{
    return (struct modern_sender){ q->member_id, q->instance_id, q->member_epoch, .arena = a };
}

/* ---- what makes sense at all ------------------------------------------------------------------- */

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
    struct modern_sender s = sender_of(q, NULL);
    if (version == 0 && q->member_epoch == MODERN_JOINS) s.member_id = slice_of_text("generated");
    const char *text = modern_check_ids(&s, q->group_id, q->rack_id);
    if (text != NULL) return text;
    return q->member_epoch == MODERN_JOINS ? check_join(q) : NULL;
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

static void refuse(struct modern_group *g, struct modern_heartbeat *h, enum kafka_error why,
                   const char *text)
{
    consumer_group_heartbeat_response_init(&h->a);
    h->a.error_code = (int16_t)why;
    h->a.error_message = slice_of_text(text);
    modern_answer_now(g, &h->wait);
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

static struct step next_step(struct modern_group *g, const struct modern_member *m)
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
    modern_enter(g, m, MODERN_UNREVOKED, m->epoch);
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
        if (m->previous_epoch != m->epoch) modern_enter(g, m, m->state, m->epoch);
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
        modern_enter(g, m, MODERN_UNREVOKED, m->epoch);
    } else {
        for (uint32_t i = 0; i < s.gets.n; i++) {
            s.gets.at[i].since = g->target_epoch;
            partition_set_add(&m->assigned, s.gets.at[i]);
        }
        partition_set_sort(&m->assigned);
        partition_set_clear(&s.gets);
        partition_set_clear(&s.revokes);
        modern_enter(g, m, s.waits ? MODERN_UNRELEASED : MODERN_STABLE, g->target_epoch);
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

/* With far too little memory nobody says more than before. */
static bool says_more(const struct modern_group *g,
                      const struct consumer_group_heartbeat_request *q,
                      const struct modern_member *m)
{
    return g->all->account != NULL && account_is_flooded(g->all->account) &&
           modern_names_bytes(&q->subscribed_topic_names) + q->subscribed_topic_regex.n >
               m->said->size_bytes;
}

static bool may_continue(const struct modern_group *g, const struct modern_heartbeat *h,
                         struct modern_sender *s, const struct modern_member *m)
{
    bool may_retry = s->epoch != m->epoch && uses_only(&h->q->topic_partitions, &m->assigned);
    if (modern_check_epoch(s, m, may_retry) && says_more(g, h->q, m)) modern_reject_for_memory(s);
    return s->error == KAFKA_NONE;
}

/* ---- all of it --------------------------------------------------------------------------------- */

/* Everything that a request can say: its client has forgotten what it had heard. */
static bool is_whole(const struct consumer_group_heartbeat_request *q)
{
    return q->member_epoch == MODERN_JOINS ||
           (q->rebalance_timeout_ms != -1 && !q->topic_partitions.is_null &&
            (!q->subscribed_topic_names.is_null || !slice_is_null(q->subscribed_topic_regex)));
}

void modern_group_heartbeat(struct modern_group *g, struct modern_heartbeat *h, uint64_t now_ms)
{
    bool is_new = false;
    h->wait.kind = MODERN_WAIT_HEARTBEAT;
    consumer_group_heartbeat_response_init(&h->a);
    struct modern_sender s = sender_of(h->q, h->arena);
    struct modern_member *m = modern_admit(g, &s, &is_new);
    h->a.member_id = h->q->member_id;
    if (m != NULL && s.epoch < 0) {
        modern_depart(g, &s, m);
        h->a.member_epoch = s.epoch;
        modern_answer(g, &h->wait);
        return;
    }
    if (m == NULL || (!is_new && !may_continue(g, h, &s, m))) {
        refuse(g, h, s.error, s.message);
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
