/* Who shall have what: the topics that members read, in the newest metadata, and an assignor's word on
 * them. Whoever has a partition now is told to the assignor, so that little moves. */
#include <stdlib.h>

#include "broker/group/consumer/modern_group_impl.h"
#include "broker/group/core/assignor.h"
#include "common/base/array.h"
#include "common/base/crc32c.h"

enum {
    AT_ONCE = 20000, /* that many topics of members are looked at in a few ms */
    /* and of the rest of its time a broker spends a fiftieth with one consumer group. */
    LOOKED_AT_A_MS = 100,
    REST_MS_MAX = 5000, /* a heartbeat comes that often */
    /* Up to this size, every change gets its target at once. */
    SMALL_GROUP_MEMBERS = 32,
    TARGET_INTERVAL_MS = 1000, /* Kafka's group.consumer.assignment.interval.ms */
};

/* A topic that somebody reads. */
struct read_topic {
    struct uuid id;
    uint32_t partitions;
    uint32_t place; /* in order of ids */
    UT_hash_handle hh;
};

struct reader_of_topics {
    struct modern_member *member;
    struct read_topic **topics; /* that it reads, each once */
    uint32_t topics_n, capacity;
    uint32_t *places;
    struct partition_set unheard_of; /* that it was to have, and has not been heard of here */
};

struct reading {
    struct modern_group *g;
    struct read_topic *topics;
    struct reader_of_topics *readers; /* in the order of the assignors */
    uint32_t readers_n;
    bool is_old; /* some have such partitions */
};

/* ---- what they read ---------------------------------------------------------------------------- */

static void reads(struct reading *x, struct reader_of_topics *r, const struct cluster_topic *t)
{
    struct read_topic *known;
    HASH_FIND(hh, x->topics, &t->topic_id, sizeof t->topic_id, known);
    if (known == NULL) {
        known = calloc(1, sizeof *known);
        ASSERT(known != NULL);
        known->id = t->topic_id;
        known->partitions = (uint32_t)t->partitions_n;
        HASH_ADD(hh, x->topics, id, sizeof known->id, known);
    }
    ARRAY_GROW(r->topics, r->capacity, r->topics_n + 1);
    r->topics[r->topics_n++] = known;
}

static int by_id(const void *a, const void *b)
{
    const struct read_topic *const *x = a, *const *y = b;
    return memcmp((*x)->id.bytes, (*y)->id.bytes, sizeof(*x)->id.bytes);
}

/* A topic may be named and match, too. */
static void each_once(struct reader_of_topics *r)
{
    uint32_t kept = 0;
    if (r->topics_n == 0) return;
    qsort(r->topics, r->topics_n, sizeof(struct read_topic *), by_id);
    for (uint32_t i = 1; i < r->topics_n; i++)
        if (r->topics[i] != r->topics[kept]) r->topics[++kept] = r->topics[i];
    r->topics_n = kept + 1;
}

static bool is_enforcing(const struct modern_group *g)
{
    return g->all->authorizer != NULL && authorizer_mode(g->all->authorizer) == AUTHORIZER_ENFORCE;
}

static bool has_topic(const struct partition_set *set, struct uuid topic_id)
{
    for (uint32_t i = 0; i < set->n; i += partition_set_same_topic(set, i))
        if (uuid_equal(set->at[i].topic_id, topic_id)) return true;
    return false;
}

/* A pattern gives a member only the topics that its own principal may describe. A member that this
 * coordinator has not heard from yet keeps its topics and gets no others. */
static bool may_match(const struct reading *x, const struct modern_member *m,
                      const struct cluster_topic *t)
{
    if (!is_enforcing(x->g)) return true;
    if (m->identity == NULL) return has_topic(&m->target, t->topic_id);
    struct authorizer_client client = { .principal = &m->identity->principal,
                                        .ip = &m->identity->ip };
    struct authorizer_action describe = { .operation = ACL_OP_DESCRIBE,
                                          .resource_type = ACL_RESOURCE_TOPIC,
                                          .resource_name = slice_of_text(t->name) };
    return authorizer_decide(x->g->all->authorizer, &client, &describe).verdict !=
           AUTHORIZER_DENIED;
}

/* Whether the member's target has an existing topic that is not among those it reads. */
static bool keeps_unread_topic(const struct reading *x, const struct reader_of_topics *r)
{
    const struct partition_set *target = &r->member->target;
    for (uint32_t i = 0; i < target->n; i += partition_set_same_topic(target, i)) {
        struct read_topic *t;
        HASH_FIND(hh, x->topics, &target->at[i].topic_id, sizeof t->id, t);
        if (t != NULL && (r->topics_n == 0 ||
                          bsearch(&t, r->topics, r->topics_n, sizeof *r->topics, by_id) == NULL))
            return true;
    }
    return false;
}

/* The group's hash misses an ACL that hides or reveals a topic for one member but not for all. */
static bool sees_other_topics(const struct reading *x, const struct reader_of_topics *r)
{
    const struct modern_member *m = r->member;
    return m->pattern != NULL &&
           ((m->assignable_topics >= 0 && m->assignable_topics != (int32_t)r->topics_n) ||
            keeps_unread_topic(x, r));
}

/* Topics that do not exist are read as soon as they do. */
static void look_at_member(struct reading *x, struct reader_of_topics *r)
{
    const struct cluster *c = x->g->all->cluster;
    struct consumer_member_value said;
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    modern_member_said(r->member, &a, &said);
    for (uint32_t i = 0; i < said.subscribed_topic_names.n; i++) {
        const struct cluster_topic *t = cluster_topic_by_name(c, said.subscribed_topic_names.at[i]);
        if (t != NULL) reads(x, r, t);
    }
    if (r->member->pattern != NULL) {
        const struct uuid *matched;
        uint32_t n = modern_pattern_topics(r->member->pattern, &matched);
        for (uint32_t i = 0; i < n; i++) {
            const struct cluster_topic *t = cluster_topic_by_id(c, matched[i]);
            if (t != NULL && may_match(x, r->member, t)) reads(x, r, t);
        }
        x->g->looked_at += n;
    }
    x->g->looked_at += said.subscribed_topic_names.n;
    arena_close(&a);
    each_once(r);
}

/* Static members first, by the names that their people gave them: after a restart each is where it was. */
static int by_name(const void *x, const void *y)
{
    const struct modern_member *a = ((const struct reader_of_topics *)x)->member;
    const struct modern_member *b = ((const struct reader_of_topics *)y)->member;
    bool is_static = a->instance_id.n > 0;
    if (is_static != (b->instance_id.n > 0)) return is_static ? -1 : 1;
    struct slice s = is_static ? a->instance_id : a->id, t = is_static ? b->instance_id : b->id;
    int order = memcmp(s.at, t.at, s.n < t.n ? s.n : t.n);
    return order != 0 ? order : (s.n > t.n) - (s.n < t.n);
}

static int topics_by_id(struct read_topic *a, struct read_topic *b)
{
    return memcmp(a->id.bytes, b->id.bytes, sizeof a->id.bytes);
}

static void reading_open(struct reading *x, struct modern_group *g)
{
    uint32_t place = 0;
    *x = (struct reading){ .g = g };
    x->readers = calloc(HASH_COUNT(g->by_id) + 1, sizeof *x->readers);
    ASSERT(x->readers != NULL);
    LIST_FOR_EACH(node, &g->members)
    x->readers[x->readers_n++].member = LIST_ENTRY(node, struct modern_member, node);
    qsort(x->readers, x->readers_n, sizeof *x->readers, by_name);
    g->looked_at = 0;
    for (uint32_t i = 0; i < x->readers_n; i++) look_at_member(x, &x->readers[i]);
    HASH_SORT(x->topics, topics_by_id);
    for (struct read_topic *t = x->topics; t != NULL; t = t->hh.next) t->place = place++;
}

static void reading_close(struct reading *x)
{
    struct read_topic *t, *next;
    for (uint32_t i = 0; i < x->readers_n; i++) {
        free(x->readers[i].topics);
        free(x->readers[i].places);
        partition_set_clear(&x->readers[i].unheard_of);
    }
    free(x->readers);
    HASH_ITER(hh, x->topics, t, next)
    {
        HASH_DEL(x->topics, t);
        free(t);
    }
}

void modern_unread(struct modern_group *g, struct modern_member *m,
                   const struct partition_set *from, struct partition_set *to)
{
    struct reading x = { .g = g, .readers = calloc(1, sizeof *x.readers), .readers_n = 1 };
    ASSERT(x.readers != NULL);
    x.readers[0].member = m;
    look_at_member(&x, &x.readers[0]);
    for (uint32_t i = 0; i < from->n; i++) {
        struct uuid topic_id = from->at[i].topic_id;
        struct read_topic *t;
        HASH_FIND(hh, x.topics, &topic_id, sizeof topic_id, t);
        if (t == NULL && (m->pattern == NULL || !modern_pattern_may_match(m->pattern, topic_id)))
            partition_set_add(to, from->at[i]);
    }
    reading_close(&x);
}

/* ---- did the topics change? -------------------------------------------------------------------- */

/* 0: of none, as in a consumer group that is new. */
static uint64_t hash_of(const struct reading *x)
{
    uint32_t low = 0, high = 1;
    for (const struct read_topic *t = x->topics; t != NULL; t = t->hh.next) {
        uint8_t is[sizeof t->id.bytes + sizeof t->partitions];
        memcpy(is, t->id.bytes, sizeof t->id.bytes);
        memcpy(is + sizeof t->id.bytes, &t->partitions, sizeof t->partitions);
        low = crc32c(low, is, sizeof is);
        high = crc32c(high, is, sizeof is) + 1; /* not linear in the other */
    }
    return x->topics == NULL ? 0 : (uint64_t)high << 32 | low;
}

/* Who coordinated before knew of its topic, or of more of its partitions: with the next metadata, so do we. */
static bool is_unheard_of(const struct modern_group *g, const struct read_topic *t,
                          struct topic_partition p)
{
    return cluster_version(g->all->cluster) == g->first_version &&
           (t != NULL || cluster_is_news(g->all->cluster, p.topic_id));
}

/* Some are to have what we have not heard of: then what they read did not change, we know less of it. */
static bool knows_less(const struct reading *x)
{
    for (uint32_t i = 0; i < x->readers_n; i++) {
        const struct partition_set *had = &x->readers[i].member->target;
        for (uint32_t j = 0; j < had->n; j++) {
            struct read_topic *t;
            HASH_FIND(hh, x->topics, &had->at[j].topic_id, sizeof t->id, t);
            if ((t == NULL || (uint32_t)had->at[j].partition >= t->partitions) &&
                is_unheard_of(x->g, t, had->at[j]))
                return true;
        }
    }
    return false;
}

static void look_at_topics(struct modern_group *g)
{
    struct reading x;
    reading_open(&x, g);
    bool is_other = hash_of(&x) != g->topics_hash && !knows_less(&x);
    for (uint32_t i = 0; !is_other && is_enforcing(g) && i < x.readers_n; i++)
        is_other = sees_other_topics(&x, &x.readers[i]);
    reading_close(&x);
    if (is_other) modern_raise(g, MODERN_TOPICS_CHANGED, SLICE_NULL);
}

/* ---- the target -------------------------------------------------------------------------------- */

/* The one that most members name; nobody names any: the first there is. */
static const struct assignor *elect(const struct modern_group *g)
{
    const struct assignor *best = &assignors[0];
    uint32_t most = 0;
    for (size_t i = 0; i < assignors_n; i++) {
        uint32_t votes = name_counts_get(&g->assignor_votes, slice_of_text(assignors[i].name));
        if (votes > most) {
            most = votes;
            best = &assignors[i];
        }
    }
    return best;
}

bool modern_elects_other(const struct modern_group *g)
{
    return elect(g) != g->assignor;
}

static void put_topics(struct reading *x, struct assignment *a, struct assignor_topic *topics)
{
    a->topics = topics;
    for (const struct read_topic *t = x->topics; t != NULL; t = t->hh.next) {
        struct assignor_topic *to = &topics[a->topics_n++];
        to->partitions = t->partitions;
        to->owners = calloc(t->partitions + 1, sizeof *to->owners);
        ASSERT(to->owners != NULL);
        for (uint32_t p = 0; p < t->partitions; p++) to->owners[p] = ASSIGNOR_NOBODY;
    }
}

/* What each was to have until now. */
static void put_members(struct reading *x, struct assignment *a, struct assignor_member *members)
{
    a->members = members;
    for (uint32_t i = 0; i < x->readers_n; i++) {
        struct reader_of_topics *r = &x->readers[i];
        const struct partition_set *had = &r->member->target;
        r->places = calloc(r->topics_n + 1, sizeof *r->places);
        ASSERT(r->places != NULL);
        for (uint32_t j = 0; j < r->topics_n; j++) r->places[j] = r->topics[j]->place;
        members[a->members_n++] = (struct assignor_member){ r->places, r->topics_n };
        for (uint32_t j = 0; j < had->n; j++) {
            struct read_topic *t;
            HASH_FIND(hh, x->topics, &had->at[j].topic_id, sizeof t->id, t);
            if (t != NULL && (uint32_t)had->at[j].partition < t->partitions)
                a->topics[t->place].owners[had->at[j].partition] = (int32_t)i;
            else if (is_unheard_of(x->g, t, had->at[j]))
                partition_set_add(&r->unheard_of, had->at[j]);
        }
        x->is_old |= r->unheard_of.n > 0;
    }
}

static void take_target(struct reading *x, const struct assignment *a)
{
    struct partition_set *targets = calloc(x->readers_n + 1, sizeof *targets);
    ASSERT(targets != NULL);
    for (const struct read_topic *t = x->topics; t != NULL; t = t->hh.next)
        for (uint32_t p = 0; p < t->partitions; p++) {
            int32_t owner = a->topics[t->place].owners[p];
            if (owner != ASSIGNOR_NOBODY)
                partition_set_add(&targets[owner], topic_partition_of(t->id, (int32_t)p));
        }
    for (uint32_t i = 0; i < x->readers_n; i++) {
        struct modern_member *m = x->readers[i].member;
        const struct partition_set *stay = &x->readers[i].unheard_of;
        for (uint32_t j = 0; j < stay->n; j++) partition_set_add(&targets[i], stay->at[j]);
        partition_set_sort(&targets[i]);
        if (!partition_set_equal(&targets[i], &m->target)) {
            m->is_target_changed = true;
            modern_changed(x->g, m);
        }
        partition_set_move(&m->target, &targets[i]);
        m->assignable_topics = (int32_t)x->readers[i].topics_n;
    }
    free(targets);
}

static void assign(struct modern_group *g)
{
    struct reading x;
    struct assignment a = { .topics_n = 0 };
    reading_open(&x, g);
    struct assignor_topic *topics = calloc(HASH_COUNT(x.topics) + 1, sizeof *topics);
    struct assignor_member *members = calloc(x.readers_n + 1, sizeof *members);
    ASSERT(topics != NULL && members != NULL);
    put_topics(&x, &a, topics);
    put_members(&x, &a, members);
    g->assignor = elect(g);
    g->assignor->assign(&a);
    take_target(&x, &a);
    g->topics_hash = x.is_old ? ~hash_of(&x) : hash_of(&x); /* another one, whatever comes */
    g->target_epoch = g->epoch;
    g->is_target_changed = true;
    modern_want_store(g);
    for (uint32_t t = 0; t < a.topics_n; t++) free(topics[t].owners);
    free(topics);
    free(members);
    reading_close(&x);
}

/* Computing a target visits every member. A large group therefore pauses after each one, and all
 * changes during the pause share the next. Otherwise n joins would cost n * n. */
static uint64_t rest_ms(const struct modern_group *g)
{
    size_t pause_ms = g->looked_at < AT_ONCE ? 0 : g->looked_at / LOOKED_AT_A_MS;
    if (HASH_COUNT(g->by_id) > SMALL_GROUP_MEMBERS && pause_ms < TARGET_INTERVAL_MS)
        return TARGET_INTERVAL_MS;
    return pause_ms < REST_MS_MAX ? pause_ms : REST_MS_MAX;
}

/* A member takes its epoch from the target, and epoch 0 would mean that it has not joined. So a new
 * group whose patterns are still being matched starts with an empty target. */
static void begin_with_empty_target(struct modern_group *g)
{
    g->target_epoch = 1;
    g->is_target_changed = true;
    modern_want_store(g);
}

static bool have_permissions_changed(const struct modern_group *g)
{
    return g->patterns != NULL && g->all->authorizer != NULL &&
           (g->acl_generation != authorizer_generation(g->all->authorizer) ||
            (g->has_new_identity && is_enforcing(g)));
}

void modern_renew_target(struct modern_group *g, uint64_t now_ms)
{
    uint64_t version = cluster_version(g->all->cluster);
    bool is_current =
        g->target_epoch == g->epoch && g->topics_version == version && !have_permissions_changed(g);
    if (is_current || now_ms < g->rests_until_ms) return;
    if (!modern_patterns_resolve(g, now_ms, &version)) {
        if (g->target_epoch == 0) begin_with_empty_target(g);
        return;
    }
    if (g->target_epoch == g->epoch) look_at_topics(g);
    if (g->target_epoch != g->epoch) assign(g);
    g->topics_version = version;
    g->has_new_identity = false;
    if (g->all->authorizer != NULL) g->acl_generation = authorizer_generation(g->all->authorizer);
    g->rests_until_ms = now_ms + rest_ms(g);
}

/* ---- facts ------------------------------------------------------------------------------------- */

void modern_group_add_topics(const struct modern_group *g, struct name_counts *topics)
{
    LIST_FOR_EACH(node, &g->members)
    {
        struct consumer_member_value said;
        struct arena a;
        arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
        modern_member_said(LIST_ENTRY(node, struct modern_member, node), &a, &said);
        for (uint32_t i = 0; i < said.subscribed_topic_names.n; i++)
            name_counts_add(topics, said.subscribed_topic_names.at[i]);
        arena_close(&a);
    }
}
