#include <stdlib.h>

#include "broker/metadata/cluster_defaults.h"
#include "broker/metadata/cluster_impl.h"
#include "common/base/assert.h"

struct cluster *cluster_new(const struct topic_config *defaults)
{
    struct cluster *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->defaults_local = *defaults;
    cluster_defaults_update(c);
    c->group_defaults = group_config_default();
    return c;
}

/* ---- memory ---- */

void config_texts_free(struct config_texts *t)
{
    for (size_t i = 0; i < t->n; i++) {
        free(t->at[i].name);
        free(t->at[i].value);
    }
    free(t->at);
    *t = (struct config_texts){ 0 };
}

void cluster_topic_free(struct cluster_topic *t)
{
    if (t == NULL) return;
    struct config_texts configs = { t->configs, t->configs_n };
    config_texts_free(&configs);
    for (size_t i = 0; i < t->partitions_n; i++) free(t->partitions[i].out_of_sync);
    free((void *)t->mirror);
    allowed_schemas_unref(t->schemas);
    free(t->missed_groups);
    free(t->replicas);
    free(t->partitions);
    free(t->name);
    free(t);
}

void cluster_brokers_free(struct cluster_broker *brokers)
{
    struct cluster_broker *b, *next;
    HASH_ITER(hh, brokers, b, next)
    {
        HASH_DEL(brokers, b);
        for (size_t i = 0; i < b->listeners_n; i++) {
            free(b->listeners[i].name);
            free(b->listeners[i].host);
        }
        free(b->listeners);
        free(b->rack);
        free(b->machine);
        free(b);
    }
}

void cluster_controllers_free(struct cluster_controller *controllers, size_t n)
{
    for (size_t i = 0; i < n; i++) free(controllers[i].host);
    free(controllers);
}

static void deleted_free(struct cluster *c)
{
    struct deleted_topic *d, *next;
    HASH_CLEAR(by_name, c->deleted_by_name);
    HASH_ITER(hh, c->deleted, d, next)
    {
        HASH_DEL(c->deleted, d);
        free(d->name);
        free(d);
    }
}

static void early_free(struct cluster *c)
{
    struct early_leader *e, *next;
    HASH_ITER(hh, c->early, e, next)
    {
        HASH_DEL(c->early, e);
        free(e);
    }
}

void cluster_free(struct cluster *c)
{
    if (c == NULL) return;
    cluster_changes_clear(c);
    partition_index_clear(&c->partitions);
    HASH_CLEAR(by_name, c->topics_by_name);
    struct cluster_topic *t, *next;
    HASH_ITER(by_id, c->topics_by_id, t, next)
    {
        HASH_DELETE(by_id, c->topics_by_id, t);
        cluster_topic_free(t);
    }
    cluster_brokers_free(c->brokers);
    cluster_controllers_free(c->controllers, c->controllers_n);
    config_texts_free(&c->configs);
    cluster_groups_free(c);
    cluster_mirrors_free(c);
    cluster_restore_plan_take(c, SLICE_NULL);
    deleted_free(c);
    early_free(c);
    access_unref(c->access);
    free(c);
}

/* ---- who leads ---- */

/* Two words about one leader, both the brokers' own. */
static bool is_news(uint32_t term_known, int32_t broker_known, bool is_announced, uint32_t term,
                    int32_t broker)
{
    if (term != term_known) return term > term_known;
    if (!is_announced) return broker != broker_known;
    return broker == -1 && broker_known != -1;
}

static void forget_earliest(struct cluster *c)
{
    struct early_leader *e = c->early;
    HASH_DEL(c->early, e);
    free(e);
}

static bool announce_early(struct cluster *c, uint64_t raft_group, uint32_t term, int32_t broker)
{
    struct early_leader *e;
    HASH_FIND(hh, c->early, &raft_group, sizeof raft_group, e);
    if (e == NULL) {
        if (broker == -1) return false; /* of a raft group that is gone, mostly */
        if (HASH_CNT(hh, c->early) >= EARLY_LEADERS_MAX) forget_earliest(c);
        e = calloc(1, sizeof *e);
        ASSERT(e != NULL);
        *e = (struct early_leader){ .raft_group = raft_group, .term = term, .broker = broker };
        HASH_ADD(hh, c->early, raft_group, sizeof e->raft_group, e);
        return true;
    }
    if (!is_news(e->term, e->broker, true, term, broker)) return false;
    e->term = term;
    e->broker = broker;
    return true;
}

bool cluster_announce(struct cluster *c, uint64_t raft_group, uint32_t term, int32_t broker)
{
    struct cluster_partition *p = cluster_group_find(c, raft_group);
    c->has_heard_unknown_leader |= p == NULL && broker >= 0;
    if (p == NULL) return announce_early(c, raft_group, term, broker);
    bool was_announced = p->is_announced && p->leader_term == term;
    bool news = is_news(p->leader_term, p->leader_broker, was_announced, term, broker);
    if (term < p->leader_term) return false;
    if (news && broker >= 0 && p->leader_broker >= 0 && p->leader_broker != broker &&
        c->on_replaced != NULL)
        c->on_replaced(c->on_replaced_arg, p->leader_broker);
    if (news) {
        p->leader_term = term;
        p->leader_broker = broker;
    }
    p->is_announced = true;
    return news;
}

void cluster_partition_set_sync(struct cluster_partition *p, const struct cluster_out_of_sync *from)
{
    p->is_sync_known = from->is_known;
    free(p->out_of_sync);
    p->out_of_sync = NULL;
    if (from->n == 0) return;
    p->out_of_sync = malloc(sizeof *from);
    ASSERT(p->out_of_sync != NULL);
    *p->out_of_sync = *from;
}

void cluster_announce_sync(struct cluster *c, uint64_t raft_group, uint32_t term,
                           const struct cluster_out_of_sync *out_of_sync)
{
    struct cluster_partition *p = cluster_group_find(c, raft_group);
    struct early_leader *e;
    HASH_FIND(hh, c->early, &raft_group, sizeof raft_group, e);
    if (p != NULL && term >= p->leader_term) cluster_partition_set_sync(p, out_of_sync);
    if (e != NULL && term >= e->term) e->out_of_sync = *out_of_sync;
}

static struct cluster_broker *broker_find(const struct cluster *c, int32_t node_id)
{
    struct cluster_broker *b;
    HASH_FIND(hh, c->brokers, &node_id, sizeof node_id, b);
    return b;
}

static void witness_remove(struct cluster_hearsay *h, int32_t witness)
{
    for (uint32_t i = 0; i < h->witnesses_n; i++)
        if (h->witnesses[i] == witness) h->witnesses[i] = h->witnesses[--h->witnesses_n];
}

void cluster_witness(struct cluster *c, uint64_t raft_group, int32_t witness, uint32_t term,
                     int32_t leader)
{
    struct cluster_partition *p = cluster_group_find(c, raft_group);
    if (p == NULL || term < p->hearsay.term) return;
    struct cluster_hearsay *h = &p->hearsay;
    if (term > h->term) *h = (struct cluster_hearsay){ .term = term };
    witness_remove(h, witness);
    if (leader < 0 || h->witnesses_n == LIMIT_REPLICATION) return;
    h->leader = leader;
    h->witnesses[h->witnesses_n++] = witness;
    struct cluster_broker *b = broker_find(c, leader);
    if (b != NULL) b->has_no_followers = false;
}

void cluster_forget_witness(struct cluster *c, int32_t witness)
{
    for (const struct cluster_topic *t = c->topics_by_id; t != NULL; t = t->by_id.next)
        for (size_t i = 0; i < t->partitions_n; i++)
            witness_remove(&t->partitions[i].hearsay, witness);
}

bool cluster_is_followed(struct cluster *c, int32_t leader,
                         bool (*counts)(const void *arg, const struct cluster_hearsay *word),
                         const void *arg)
{
    struct cluster_broker *b = broker_find(c, leader);
    if (b == NULL || b->has_no_followers) return false;
    b->has_no_followers = true;
    for (const struct cluster_topic *t = c->topics_by_id; t != NULL; t = t->by_id.next) {
        for (size_t i = 0; i < t->partitions_n; i++) {
            const struct cluster_hearsay *h = &t->partitions[i].hearsay;
            if (h->leader != leader || h->witnesses_n == 0) continue;
            b->has_no_followers = false;
            if (counts(arg, h)) return true;
        }
    }
    return false;
}

/* ---- freshness ---- */

void cluster_set_freshness(struct cluster *c, enum cluster_freshness freshness)
{
    c->freshness = freshness;
    if (freshness == CLUSTER_CURRENT) c->has_heard_unknown_leader = false;
}

enum cluster_freshness cluster_freshness(const struct cluster *c)
{
    return c->freshness;
}

bool cluster_is_incomplete(const struct cluster *c)
{
    return c->version == 0 || c->freshness == CLUSTER_BEHIND ||
           (c->freshness == CLUSTER_CUT_OFF && c->has_heard_unknown_leader);
}

/* ---- facts and look-ups ---- */

const struct topic_config *cluster_topic_defaults(const struct cluster *c)
{
    return &c->defaults;
}

uint64_t cluster_version(const struct cluster *c)
{
    return c->version;
}

int32_t cluster_feature_level(const struct cluster *c)
{
    return c->feature_level;
}

struct access *cluster_access(const struct cluster *c)
{
    return c->access;
}

uint32_t cluster_term(const struct cluster *c)
{
    return c->term;
}

struct uuid cluster_id(const struct cluster *c)
{
    return c->id;
}

const struct cluster_topic *cluster_topic_by_name(const struct cluster *c, struct slice name)
{
    struct cluster_topic *t;
    HASH_FIND(by_name, c->topics_by_name, name.at, name.n, t);
    return t;
}

const struct cluster_topic *cluster_topic_by_id(const struct cluster *c, struct uuid id)
{
    struct cluster_topic *t;
    HASH_FIND(by_id, c->topics_by_id, &id, sizeof id, t);
    return t;
}

static int by_name_order(const struct cluster_topic *a, const struct cluster_topic *b)
{
    return strcmp(a->name, b->name);
}

static void sort_names(struct cluster *c)
{
    HASH_SRT(by_name, c->topics_by_name, by_name_order);
    c->are_names_sorted = true;
}

void cluster_each_topic(const struct cluster *c,
                        void (*each)(void *arg, const struct cluster_topic *t), void *arg)
{
    ((struct cluster *)c)->visits += cluster_topics(c);
    if (!c->are_names_sorted)
        sort_names((struct cluster *)c); /* only this function sees the order */
    for (const struct cluster_topic *t = c->topics_by_name; t != NULL; t = t->by_name.next)
        each(arg, t);
}

void cluster_each_known_topic(const struct cluster *c,
                              void (*each)(void *arg, const struct cluster_topic *t), void *arg)
{
    ((struct cluster *)c)->visits += HASH_CNT(by_id, c->topics_by_id);
    for (const struct cluster_topic *t = c->topics_by_id; t != NULL; t = t->by_id.next)
        each(arg, t);
}

size_t cluster_topics(const struct cluster *c)
{
    return HASH_CNT(by_name, c->topics_by_name);
}

bool cluster_topic_awaits_leaders(const struct cluster_topic *t)
{
    for (size_t i = 0; i < t->initial_partitions_n && i < t->partitions_n; i++)
        if (!t->partitions[i].is_founded && t->partitions[i].leader_term == 0) return true;
    return false;
}

const struct cluster_partition *cluster_partition(const struct cluster_topic *t, int32_t partition)
{
    if (partition < 0 || (size_t)partition >= t->partitions_n) return NULL;
    return &t->partitions[partition];
}

struct cluster_partition *cluster_group_find(const struct cluster *c, uint64_t raft_group)
{
    return partition_index_find(&c->partitions, raft_group);
}

const struct cluster_partition *cluster_raft_group(const struct cluster *c, uint64_t raft_group,
                                                   const struct cluster_topic **topic)
{
    const struct cluster_partition *p = cluster_group_find(c, raft_group);
    if (topic != NULL) *topic = p != NULL ? p->topic : NULL;
    return p;
}

bool cluster_has_deleted_name(const struct cluster *c, struct slice name)
{
    struct deleted_topic *d = NULL;
    if (name.n > 0) HASH_FIND(by_name, c->deleted_by_name, name.at, name.n, d);
    return d != NULL;
}

bool cluster_is_deleted(const struct cluster *c, struct uuid topic_id)
{
    struct deleted_topic *d;
    HASH_FIND(hh, c->deleted, &topic_id, sizeof topic_id, d);
    return d != NULL;
}

const char *cluster_last_topic_name(const struct cluster *c, struct uuid topic_id)
{
    const struct cluster_topic *t = cluster_topic_by_id(c, topic_id);
    if (t != NULL) return t->name;
    struct deleted_topic *d = NULL;
    HASH_FIND(hh, c->deleted, &topic_id, sizeof topic_id, d);
    return d != NULL ? d->name : "";
}

bool cluster_is_news(const struct cluster *c, struct uuid topic_id)
{
    return cluster_topic_by_id(c, topic_id) == NULL && !cluster_is_deleted(c, topic_id);
}

const struct cluster_broker *cluster_broker(const struct cluster *c, int32_t node_id)
{
    return broker_find(c, node_id);
}

void cluster_each_broker(const struct cluster *c,
                         void (*each)(void *arg, const struct cluster_broker *b), void *arg)
{
    for (const struct cluster_broker *b = c->brokers; b != NULL; b = b->hh.next) each(arg, b);
}

const struct cluster_listener *cluster_listener(const struct cluster_broker *b, const char *name)
{
    for (size_t i = 0; i < b->listeners_n; i++)
        if (strcmp(b->listeners[i].name, name) == 0) return &b->listeners[i];
    return NULL;
}

size_t cluster_controllers(const struct cluster *c, const struct cluster_controller **out)
{
    *out = c->controllers;
    return c->controllers_n;
}
