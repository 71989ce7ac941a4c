/* Members that speak the classic protocol among others that do not (KIP-848, "online migration").
 *
 *   JoinGroup   what it reads, and what it still uses; it gets its epoch as a generation, and no leader
 *   SyncGroup   what it may use in that epoch
 *   Heartbeat   all is well, or: come again, you are to let go of something, or there is more for you
 *
 * Who does not come again in its rebalance timeout is out, as one that does not let go. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/group/consumer/modern_group_impl.h"
#include "broker/group/core/subscription.h"
#include "common/base/utf8.h"
#include "proto/gen/consumer_assignment.h"
#include "proto/gen/consumer_subscription.h"

/* ---- what classic clients say to each other ---------------------------------------------------- */

static bool read_subscription(struct slice bytes, struct arena *a,
                              struct consumer_subscription *out)
{
    struct reader rd = reader_of(bytes);
    int16_t version = read_int16(&rd);
    consumer_subscription_decode(&rd, version > 3 ? 3 : version, a, out);
    return reader_ok(&rd) && version >= 0; /* later versions add fields behind */
}

static struct uuid id_of(const struct modern_group *g, struct slice topic)
{
    const struct cluster_topic *t = cluster_topic_by_name(g->all->cluster, topic);
    return t != NULL ? t->topic_id : (struct uuid){ { 0 } };
}

/* A null list would mean that it did not say. */
static bool owned_of(const struct modern_group *g, const struct consumer_subscription *said,
                     struct arena *a, modern_owned *out)
{
    if (!consumer_group_heartbeat_topic_partitions_array_init(out, a, said->owned_partitions.n))
        return false;
    for (uint32_t i = 0; i < said->owned_partitions.n; i++) {
        out->at[i].topic_id = id_of(g, said->owned_partitions.at[i].topic);
        out->at[i].partitions = said->owned_partitions.at[i].partitions;
    }
    return true;
}

/* As the leader of a classic one would have assigned it. */
static struct buf *show(const struct modern_group *g, const struct partition_set *set)
{
    struct consumer_assignment x;
    struct arena a;
    struct writer w;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    consumer_assignment_init(&x);
    x.user_data = SLICE_NULL;
    x.topics.at = arena_array(&a, partition_set_topics(set), sizeof *x.topics.at);
    for (uint32_t i = 0, n; x.topics.at != NULL && i < set->n; i += n) {
        const struct cluster_topic *t = cluster_topic_by_id(g->all->cluster, set->at[i].topic_id);
        struct consumer_assignment_topic *to = &x.topics.at[x.topics.n];
        n = partition_set_same_topic(set, i);
        if (t == NULL) continue; /* deleted meanwhile */
        to->name = slice_of_text(t->name);
        to->partitions.at = arena_array(&a, n, sizeof *to->partitions.at);
        ASSERT(to->partitions.at != NULL);
        for (; to->partitions.n < n; to->partitions.n++)
            to->partitions.at[to->partitions.n] = set->at[i + to->partitions.n].partition;
        x.topics.n++;
    }
    writer_init(&w, NULL);
    consumer_assignment_encode(&w, 0, &x);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    arena_close(&a);
    return bytes;
}

/* ---- who is it --------------------------------------------------------------------------------- */

static enum kafka_error find(const struct modern_group *g, struct slice id, struct slice instance,
                             struct modern_member **out)
{
    if (!slice_is_null(instance)) {
        const struct modern_member *holder = modern_find_instance(g, instance);
        if (holder == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
        if (!slice_equal(holder->id, id)) return KAFKA_FENCED_INSTANCE_ID;
    }
    *out = modern_find(g, id);
    return *out == NULL || !(*out)->is_classic ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
}

/* ---- JoinGroup --------------------------------------------------------------------------------- */

static void refuse_join(struct modern_group *g, struct classic_join *j, enum kafka_error why,
                        struct slice id)
{
    join_group_response_init(&j->a);
    j->a.error_code = (int16_t)why;
    j->a.member_id = id;
    list_push_back(&g->answered, &j->wait.node);
}

/* In the request's memory, as long as that. */
static struct slice make_id(struct classic_join *j)
{
    char random[UUID_TEXT_SIZE];
    size_t n = utf8_shorten(j->client_id, 200).n;
    uuid_to_text(j->random, random);
    snprintf(j->id_before, sizeof j->id_before, "%.*s-%s", (int)n,
             n > 0 ? (const char *)j->client_id.at : "", random);
    return slice_of_text(j->id_before);
}

/* What a member says under this protocol; null: it does not know it. */
static struct slice metadata_of(const struct consumer_member_value *said, struct slice protocol)
{
    const struct consumer_member_value_protocol_array *known =
        &said->classic_member_metadata->supported_protocols;
    for (uint32_t i = 0; i < known->n; i++)
        if (slice_equal(known->at[i].name, protocol)) return known->at[i].metadata;
    return SLICE_NULL;
}

/* Is there a protocol that all classic members know, too? They may be left to themselves one day. */
static bool is_agreeable(const struct modern_group *g, const struct join_group_request *q)
{
    const struct modern_member *itself = modern_find_instance(g, q->group_instance_id);
    if (itself == NULL) itself = modern_find(g, q->member_id);
    bool is_counted = itself != NULL && itself->is_classic, any = false;
    struct consumer_member_value said;
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    if (is_counted) modern_member_said(itself, &a, &said);
    for (uint32_t i = 0; i < q->protocols.n && !any; i++) {
        struct slice name = q->protocols.at[i].name;
        bool has_offered = is_counted && !slice_is_null(metadata_of(&said, name));
        any = name_counts_get(&g->protocols, name) - has_offered == g->classic_n - is_counted;
    }
    arena_close(&a);
    return any;
}

static enum kafka_error check_join(const struct modern_group *g, const struct classic_join *j,
                                   struct arena *a, struct consumer_subscription *said)
{
    const struct join_group_request *q = j->q;
    const struct classic_groups *rules = g->all->classic;
    if (q->session_timeout_ms < rules->session_timeout_min_ms ||
        q->session_timeout_ms > rules->session_timeout_max_ms)
        return KAFKA_INVALID_SESSION_TIMEOUT;
    if (!slice_equal_text(q->protocol_type, SUBSCRIPTION_PROTOCOL_TYPE) || q->protocols.n == 0 ||
        !read_subscription(q->protocols.at[0].metadata, a, said))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    size_t bytes = modern_names_bytes(&said->topics) + q->member_id.n + q->group_instance_id.n;
    for (uint32_t i = 0; i < q->protocols.n; i++)
        bytes += q->protocols.at[i].name.n + q->protocols.at[i].metadata.n;
    if (q->protocols.n > LIMIT_GROUP_PROTOCOLS || bytes > MODERN_SAID_BYTES_MAX)
        return KAFKA_INVALID_REQUEST;
    return is_agreeable(g, q) ? KAFKA_NONE : KAFKA_INCONSISTENT_GROUP_PROTOCOL;
}

/* The member that asks, made if it is new; a static one that is back without its id takes its own place.
 * NULL: answered. */
static struct modern_member *come(struct modern_group *g, struct classic_join *j, bool *is_new)
{
    const struct join_group_request *q = j->q;
    struct modern_member *m = modern_find_instance(g, q->group_instance_id);
    *is_new = false;
    if (m != NULL && q->member_id.n > 0 && !slice_equal(m->id, q->member_id)) {
        refuse_join(g, j, KAFKA_FENCED_INSTANCE_ID, q->member_id);
        return NULL;
    }
    if (m != NULL) {
        if (q->member_id.n == 0) modern_rename(g, m, make_id(j));
        return m;
    }
    if (q->member_id.n == 0 && j->version >= 4 && slice_is_null(q->group_instance_id)) {
        refuse_join(g, j, KAFKA_MEMBER_ID_REQUIRED, make_id(j)); /* KIP-394 */
        return NULL;
    }
    m = modern_find(g, q->member_id);
    if (m != NULL) return m;
    if (HASH_COUNT(g->by_id) >= g->all->members_max ||
        (g->all->account != NULL && account_is_full(g->all->account))) {
        refuse_join(g, j, KAFKA_GROUP_MAX_SIZE_REACHED, q->member_id);
        return NULL;
    }
    *is_new = true;
    return modern_member_new(g->all->account, q->member_id.n > 0 ? q->member_id : make_id(j));
}

/* What it says, in the words of the others. */
static void translate(const struct classic_join *j, const struct consumer_subscription *said,
                      struct consumer_member_value_classic *classic,
                      struct consumer_member_value *out)
{
    const struct join_group_request *q = j->q;
    consumer_member_value_init(out);
    out->instance_id = q->group_instance_id;
    out->rack_id = said->rack_id;
    out->subscribed_topic_regex = out->server_assignor = SLICE_NULL;
    out->client_id = slice_is_null(j->client_id) ? slice_of("", 0) : j->client_id;
    out->client_host = j->client_host;
    out->subscribed_topic_names = subscription_in_order(said->topics);
    out->rebalance_timeout_ms =
        q->rebalance_timeout_ms > 0 ? q->rebalance_timeout_ms : q->session_timeout_ms;
    classic->session_timeout_ms = q->session_timeout_ms;
    out->classic_member_metadata = classic;
}

static bool put_protocols(const struct join_group_protocol_array *from, struct arena *a,
                          struct consumer_member_value_classic *to)
{
    if (!consumer_member_value_protocol_array_init(&to->supported_protocols, a, from->n))
        return false;
    for (uint32_t i = 0; i < from->n; i++)
        to->supported_protocols.at[i] =
            (struct consumer_member_value_protocol){ from->at[i].name, from->at[i].metadata };
    return true;
}

static void join(struct modern_group *g, struct classic_join *j, struct arena *a,
                 const struct consumer_subscription *said, uint64_t now_ms)
{
    struct consumer_member_value before, now;
    struct consumer_member_value_classic classic;
    modern_owned owned;
    struct arena b; /* the other may be full */
    bool is_new;
    consumer_member_value_classic_init(&classic);
    if (!put_protocols(&j->q->protocols, a, &classic) || !owned_of(g, said, a, &owned)) {
        refuse_join(g, j, KAFKA_UNKNOWN_SERVER_ERROR, j->q->member_id);
        return;
    }
    struct modern_member *m = come(g, j, &is_new);
    if (m == NULL) return;
    if (g->is_behind) modern_want_store(g); /* nothing is told that may not be stored */
    arena_init(&b, LIMIT_REQUEST_ARENA_BYTES);
    consumer_member_value_init(&before);
    before.subscribed_topic_regex = before.server_assignor = SLICE_NULL;
    if (!is_new) modern_member_said(m, &b, &before);
    translate(j, said, &classic, &now);
    bool wants_other = modern_listen(g, m, is_new, &before, &now);
    arena_close(&b);
    modern_advance(g, m, is_new, wants_other, &owned, now_ms);
    if (m->state != MODERN_UNREVOKED) modern_forget_revocation(g, m); /* it has come */
    join_group_response_init(&j->a);
    j->a.generation_id = m->epoch;
    j->a.protocol_type = j->q->protocol_type;
    j->a.protocol_name = j->q->protocols.at[0].name;
    j->a.member_id = j->q->member_id.n > 0 ? j->q->member_id : slice_of_text(j->id_before);
    modern_answer(g, &j->wait);
}

void modern_group_join(struct modern_group *g, struct classic_join *j, uint64_t now_ms)
{
    struct consumer_subscription said;
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    j->wait.kind = CLASSIC_WAIT_JOIN;
    j->wait.member = NULL;
    list_init(&j->wait.node);
    enum kafka_error why = check_join(g, j, &a, &said);
    if (why == KAFKA_NONE)
        join(g, j, &a, &said, now_ms);
    else
        refuse_join(g, j, why, j->q->member_id);
    arena_close(&a);
}

/* ---- SyncGroup, Heartbeat, LeaveGroup ---------------------------------------------------------- */

void modern_group_sync(struct modern_group *g, struct classic_sync *s, uint64_t now_ms)
{
    struct modern_member *m = NULL;
    enum kafka_error why = find(g, s->q->member_id, s->q->group_instance_id, &m);
    if (why == KAFKA_NONE && s->q->generation_id != m->epoch) why = KAFKA_ILLEGAL_GENERATION;
    sync_group_response_init(&s->a);
    s->wait.kind = CLASSIC_WAIT_SYNC;
    s->a.error_code = (int16_t)why;
    if (why == KAFKA_NONE) {
        buf_unref(m->shown);
        m->shown = show(g, &m->assigned);
        s->a.protocol_type = s->q->protocol_type;
        s->a.protocol_name = s->q->protocol_name;
        s->a.assignment = buf_slice(m->shown);
        modern_expect(g, m, now_ms);
    }
    s->wait.member = NULL;
    list_init(&s->wait.node);
    list_push_back(&g->answered, &s->wait.node); /* its epoch was told: so it is committed */
}

/* Something that it waited for is free now. */
static bool has_more(struct modern_group *g, const struct modern_member *m)
{
    for (uint32_t i = 0; i < m->target.n; i++)
        if (!partition_set_has(&m->assigned, m->target.at[i]) &&
            modern_holder(g, m->target.at[i]) == NULL)
            return true;
    return false;
}

static bool is_to_come(struct modern_group *g, const struct modern_member *m)
{
    return m->epoch != g->target_epoch || m->state == MODERN_UNREVOKED ||
           (m->state == MODERN_UNRELEASED && has_more(g, m));
}

enum kafka_error modern_group_hear(struct modern_group *g, const struct heartbeat_request *q,
                                   uint64_t now_ms)
{
    struct modern_member *m = NULL;
    enum kafka_error why = find(g, q->member_id, q->group_instance_id, &m);
    if (why != KAFKA_NONE) return why;
    if (q->generation_id != m->epoch) return KAFKA_ILLEGAL_GENERATION;
    modern_expect(g, m, now_ms);
    modern_renew_target(g, now_ms);
    if (!is_to_come(g, m)) return KAFKA_NONE;
    if (!deadline_is_armed(&m->revocation.deadline)) modern_expect_revocation(g, m, now_ms);
    return KAFKA_REBALANCE_IN_PROGRESS;
}

static enum kafka_error leave_one(struct modern_group *g, const struct leave_group_member *who)
{
    struct modern_member *m = NULL;
    if (who->member_id.n == 0) /* an admin sends it away by its instance's name */
        m = modern_find_instance(g, who->group_instance_id);
    else if (slice_is_null(who->group_instance_id))
        m = modern_find(g, who->member_id); /* or by its id, whatever it speaks */
    else
        (void)find(g, who->member_id, who->group_instance_id, &m);
    if (m == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    struct buf *id = buf_copy(NULL, m->id);
    modern_remove(g, m);
    modern_raise(g, MODERN_MEMBER_LEFT, buf_slice(id));
    buf_unref(id);
    return KAFKA_NONE;
}

void modern_group_leave(struct modern_group *g, struct classic_leave *l)
{
    l->wait.kind = CLASSIC_WAIT_LEAVE;
    l->error = KAFKA_NONE;
    for (uint32_t i = 0; i < l->members->n; i++) {
        const struct leave_group_member *who = &l->members->at[i];
        l->results.at[i].member_id = who->member_id;
        l->results.at[i].group_instance_id = who->group_instance_id;
        l->results.at[i].error_code = (int16_t)leave_one(g, who);
    }
    modern_answer(g, &l->wait);
}

/* ---- from one protocol to the other ------------------------------------------------------------ */

static void assigned_to(struct modern_group *g, struct slice assignment, struct arena *a,
                        struct partition_set *out)
{
    struct consumer_assignment x;
    struct reader rd = reader_of(assignment);
    if (assignment.n == 0) return;
    consumer_assignment_decode(&rd, 0, a, &x);
    for (uint32_t i = 0; reader_ok(&rd) && i < x.topics.n; i++) {
        struct uuid id = id_of(g, x.topics.at[i].name);
        for (uint32_t j = 0; !uuid_is_zero(id) && j < x.topics.at[i].partitions.n; j++) {
            struct topic_partition p = topic_partition_of(id, x.topics.at[i].partitions.at[j]);
            if (modern_holder(g, p) == NULL) partition_set_add(out, p); /* a leader can err */
        }
    }
    partition_set_sort(out);
}

static bool adopt(struct modern_group *g, const struct group_metadata_value *stored,
                  const struct group_metadata_value_member *from, struct arena *a, uint64_t now_ms)
{
    struct consumer_subscription said;
    struct consumer_member_value value;
    struct join_group_protocol protocol = { stored->protocol, from->subscription };
    const struct join_group_request q = { .session_timeout_ms = from->session_timeout_ms,
                                          .rebalance_timeout_ms = from->rebalance_timeout_ms,
                                          .group_instance_id = from->group_instance_id };
    const struct classic_join j = { .q = &q,
                                    .client_id = from->client_id,
                                    .client_host = from->client_host };
    struct consumer_member_value_classic classic;
    consumer_member_value_classic_init(&classic);
    if (!read_subscription(from->subscription, a, &said) ||
        !put_protocols(&(struct join_group_protocol_array){ .at = &protocol, .n = 1 }, a, &classic))
        return false;
    translate(&j, &said, &classic, &value);
    struct modern_member *m = modern_member_new(g->all->account, from->member_id);
    modern_member_say(m, &value);
    m->is_loaded = true;
    m->epoch = m->previous_epoch = stored->generation;
    assigned_to(g, from->assignment, a, &m->assigned);
    for (uint32_t i = 0; i < m->assigned.n; i++) {
        m->assigned.at[i].since = m->epoch;
        partition_set_add(&m->target, m->assigned.at[i]);
    }
    modern_insert(g, m);
    modern_hold(g, m);
    modern_expect(g, m, now_ms);
    return true;
}

struct modern_group *modern_group_adopt(struct modern_groups *all, struct slice name,
                                        const struct group_metadata_value *stored, uint64_t now_ms)
{
    struct modern_group *g = modern_group_new(all, name);
    struct arena a;
    bool is_fine = stored->members.n == 0 ||
                   slice_equal_text(stored->protocol_type, SUBSCRIPTION_PROTOCOL_TYPE);
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    if (stored->generation > g->epoch) g->epoch = stored->generation;
    g->target_epoch = g->epoch;
    for (uint32_t i = 0; is_fine && i < stored->members.n; i++)
        is_fine = adopt(g, stored, &stored->members.at[i], &a, now_ms);
    arena_close(&a);
    modern_group_store_all(g);
    if (is_fine) return g;
    modern_group_free(g);
    return NULL;
}

void modern_group_part(struct modern_group *g, const struct classic_group *from)
{
    uint32_t before = HASH_COUNT(g->by_id);
    LIST_FOR_EACH_SAFE(node, &g->members)
    {
        struct modern_member *m = LIST_ENTRY(node, struct modern_member, node);
        if (!classic_group_has(from, m->id)) modern_remove(g, m);
    }
    if (HASH_COUNT(g->by_id) < before) modern_raise(g, MODERN_MEMBER_LEFT, SLICE_NULL);
}

static struct consumer_member_value *all_said(const struct modern_group *g, struct arena *a)
{
    struct consumer_member_value *said = arena_array(a, HASH_COUNT(g->by_id), sizeof *said);
    uint32_t i = 0;
    ASSERT(said != NULL);
    LIST_FOR_EACH(node, &g->members)
    modern_member_said(LIST_ENTRY(node, struct modern_member, node), a, &said[i++]);
    return said;
}

/* Null: none. Nobody joins so (is_agreeable), but what was stored may say anything. */
static struct slice agreed_protocol(const struct consumer_member_value *said, uint32_t n)
{
    const struct consumer_member_value_protocol_array *first =
        &said[0].classic_member_metadata->supported_protocols;
    for (uint32_t i = 0; i < first->n; i++) {
        uint32_t know = 1;
        while (know < n && !slice_is_null(metadata_of(&said[know], first->at[i].name))) know++;
        if (know == n) return first->at[i].name;
    }
    return SLICE_NULL;
}

bool modern_group_is_all_classic(const struct modern_group *g)
{
    if (g->by_id == NULL || g->wants_store || g->is_storing || g->is_behind ||
        !list_is_empty(&g->waiting) || !list_is_empty(&g->answered))
        return false;
    if (g->classic_n < HASH_COUNT(g->by_id)) return false;
    struct arena a;
    arena_init(&a, SIZE_MAX); /* bounded by the members that there may be */
    bool agree = !slice_is_null(agreed_protocol(all_said(g, &a), HASH_COUNT(g->by_id)));
    arena_close(&a);
    return agree;
}

void modern_group_as_classic(const struct modern_group *g, struct arena *a,
                             struct group_metadata_value *out)
{
    uint32_t n = HASH_COUNT(g->by_id);
    struct consumer_member_value *said = all_said(g, a);
    group_metadata_value_init(out);
    out->protocol_type = slice_of_text(SUBSCRIPTION_PROTOCOL_TYPE);
    out->generation = n == 0 ? g->epoch : 0;
    out->members.at = arena_array(a, n, sizeof *out->members.at);
    ASSERT(out->members.at != NULL);
    if (n == 0) return;
    out->protocol = agreed_protocol(said, n);
    out->leader = LIST_ENTRY(g->members.next, struct modern_member, node)->id;
    LIST_FOR_EACH(node, &g->members)
    {
        struct modern_member *m = LIST_ENTRY(node, struct modern_member, node);
        const struct consumer_member_value *its = &said[out->members.n];
        struct group_metadata_value_member *to = &out->members.at[out->members.n++];
        if (m->epoch > out->generation) out->generation = m->epoch;
        buf_unref(m->shown);
        m->shown = show(g, &m->assigned);
        *to = (struct group_metadata_value_member){ .member_id = m->id,
                                                    .group_instance_id = m->instance_id,
                                                    .client_id = its->client_id,
                                                    .client_host = its->client_host,
                                                    .rebalance_timeout_ms = m->rebalance_timeout_ms,
                                                    .session_timeout_ms = m->session_timeout_ms,
                                                    .subscription = metadata_of(its, out->protocol),
                                                    .assignment = buf_slice(m->shown) };
    }
}
