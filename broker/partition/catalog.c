#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/catalog_activity.h"
#include "broker/partition/catalog_impl.h"
#include "common/base/assert.h"
#include "common/raft/health.h"
#include "common/raft/sleep.h"

static void on_quiet(struct env_deferred *d);

struct catalog *catalog_new(const struct catalog_opts *opts)
{
    struct catalog *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->opts = *opts;
    c->env = opts->env;
    c->shard = (struct partition_shard){
        .env = opts->env,
        .account = opts->account,
        .on_leadership = catalog_on_leadership,
        .on_state = catalog_on_state,
        .feature_level = opts->feature_level,
        .feature_level_arg = opts->owner,
        .owner = c,
    };
    ASSERT(strlen(opts->data_folder) < sizeof c->data_folder);
    snprintf(c->data_folder, sizeof c->data_folder, "%s", opts->data_folder);
    snprintf(c->partitions_folder, sizeof c->partitions_folder, "%s/partitions", c->data_folder);
    snprintf(c->trash_folder, sizeof c->trash_folder, "%s/trash", c->data_folder);
    snprintf(c->refound_folder, sizeof c->refound_folder, "%s/refound", c->data_folder);
    list_init(&c->trash);
    list_init(&c->to_rename);
    list_init(&c->renaming);
    list_init(&c->refounds);
    list_init(&c->creations);
    list_init(&c->creation_batches);
    list_init(&c->settling);
    list_init(&c->starting);
    list_init(&c->woken);
    host_allow_sleep(opts->host);
    host_allow_probes(opts->host);
    return c;
}

void catalog_set_cluster(struct catalog *c, struct uuid cluster_id)
{
    c->cluster_id = cluster_id;
}

struct partition_shard *catalog_shard(struct catalog *c)
{
    return &c->shard;
}

bool catalog_is_open(const struct catalog *c)
{
    return c->is_open;
}

/* ---- jobs ---- */

void catalog_spawn(struct catalog *c, struct env_job *job, void (*work)(struct env_job *job),
                   void (*done)(struct env_job *job))
{
    ASSERT(!c->is_quiet);
    c->jobs++;
    env_spawn(c->env, job, ENV_JOB_OTHER, work, done);
}

void catalog_job_done(struct catalog *c)
{
    ASSERT(c->jobs > 0);
    c->jobs--;
    if (c->is_quiet && c->jobs == 0) env_defer(c->env, &c->quiet, on_quiet);
}

void catalog_quiet(struct catalog *c, void (*on_quiet_cb)(void *arg), void *arg)
{
    c->is_quiet = true;
    c->on_quiet = on_quiet_cb;
    c->on_quiet_arg = arg;
    creations_cancel(c);
    watch_stop(c);
    LIST_FOR_EACH(node, &c->trash)
    {
        env_timer_stop(c->env, &LIST_ENTRY(node, struct trash, node)->grace);
    }
    if (c->jobs == 0) env_defer(c->env, &c->quiet, on_quiet);
}

static void on_quiet(struct env_deferred *d)
{
    struct catalog *c = CONTAINER_OF(d, struct catalog, quiet);
    c->on_quiet(c->on_quiet_arg);
}

/* ---- names ---- */

void folder_name(const struct rlog_id *id, char out[FOLDER_NAME_SIZE])
{
    char topic[UUID_TEXT_SIZE];
    uuid_to_text(id->topic_id, topic);
    snprintf(out, FOLDER_NAME_SIZE, "%s-%" PRId32 "-%" PRIu64, topic, id->partition,
             id->replica_id);
}

/* Digits without a leading zero, so that a name has one spelling. */
static const char *number_parse(const char *at, uint64_t max, uint64_t *out)
{
    *out = 0;
    const char *begin = at;
    for (; *at >= '0' && *at <= '9'; at++) {
        uint64_t digit = (uint64_t)(*at - '0');
        if (*out > (max - digit) / 10) return NULL;
        *out = *out * 10 + digit;
    }
    return at == begin || (*begin == '0' && at != begin + 1) ? NULL : at;
}

bool folder_name_parse(const char *name, struct rlog_id *out)
{
    char topic[UUID_TEXT_SIZE];
    uint64_t partition, replica_id;
    *out = (struct rlog_id){ .partition = -1 };
    if (strlen(name) < UUID_TEXT_SIZE || name[UUID_TEXT_SIZE - 1] != '-') return false;
    memcpy(topic, name, UUID_TEXT_SIZE - 1);
    topic[UUID_TEXT_SIZE - 1] = '\0';
    const char *at = number_parse(name + UUID_TEXT_SIZE, INT32_MAX, &partition);
    if (at == NULL || *at != '-') return false;
    at = number_parse(at + 1, UINT64_MAX, &replica_id);
    if (at == NULL || *at != '\0' || replica_id == 0) return false;
    out->partition = (int32_t)partition;
    out->replica_id = replica_id;
    return uuid_from_text(topic, &out->topic_id);
}

/* ---- topics and places ---- */

static struct topic_ref *topic_find(const struct catalog *c, struct uuid topic_id)
{
    struct topic_ref *t;
    HASH_FIND(hh, c->topics, &topic_id, sizeof topic_id, t);
    return t;
}

/* Until the cluster names it, a topic goes by its id. */
static struct topic_ref *topic_ref_of(struct catalog *c, struct uuid topic_id)
{
    struct topic_ref *t = topic_find(c, topic_id);
    if (t != NULL) return t;
    t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->topic_id = topic_id;
    t->config = c->opts.defaults;
    list_init(&t->places);
    uuid_to_text(topic_id, t->name);
    HASH_ADD(hh, c->topics, topic_id, sizeof t->topic_id, t);
    return t;
}

static void topic_drop_if_unused(struct catalog *c, struct topic_ref *t)
{
    if (!list_is_empty(&t->places) || t->is_named) return;
    HASH_DEL(c->topics, t);
    free(t);
}

static struct place *place_find(const struct catalog *c, struct uuid topic_id, int32_t partition)
{
    struct place_key key;
    memset(&key, 0, sizeof key);
    key.topic_id = topic_id;
    key.partition = partition;
    struct place *p;
    HASH_FIND(hh, c->places, &key, sizeof key, p);
    return p;
}

struct place *place_of(struct catalog *c, const struct rlog_id *id)
{
    struct place *p = place_find(c, id->topic_id, id->partition);
    if (p != NULL) return p;
    p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->key.topic_id = id->topic_id;
    p->key.partition = id->partition;
    p->topic = topic_ref_of(c, id->topic_id);
    list_init(&p->in_topic);
    list_push_back(&p->topic->places, &p->in_topic);
    list_init(&p->hostings);
    HASH_ADD(hh, c->places, key, sizeof p->key, p);
    return p;
}

void place_drop_if_unused(struct catalog *c, struct place *p)
{
    if (!list_is_empty(&p->hostings)) return;
    list_remove(&p->in_topic);
    topic_drop_if_unused(c, p->topic);
    HASH_DEL(c->places, p);
    free(p);
}

static struct hosted_group *hosted_group_find(const struct catalog *c, uint64_t raft_group)
{
    struct hosted_group *g;
    HASH_FIND(hh, c->groups, &raft_group, sizeof raft_group, g);
    return g;
}

void hosted_group_join(struct hosting *h)
{
    struct hosted_group *g = hosted_group_find(h->catalog, h->key.raft_group);
    if (g == NULL) {
        g = calloc(1, sizeof *g);
        ASSERT(g != NULL);
        g->raft_group = h->key.raft_group;
        list_init(&g->hostings);
        HASH_ADD(hh, h->catalog->groups, raft_group, sizeof g->raft_group, g);
    }
    h->group = g;
    list_init(&h->in_group);
    list_push_back(&g->hostings, &h->in_group);
}

void hosted_group_leave(struct hosting *h)
{
    list_remove(&h->in_group);
    if (!list_is_empty(&h->group->hostings)) return;
    HASH_DEL(h->catalog->groups, h->group);
    free(h->group);
}

static void topic_each(struct topic_ref *t, void (*each)(void *arg, struct partition *p), void *arg)
{
    LIST_FOR_EACH(place, &t->places)
    {
        LIST_FOR_EACH(it, &LIST_ENTRY(place, struct place, in_topic)->hostings)
        {
            struct hosting *h = LIST_ENTRY(it, struct hosting, in_place);
            if (h->partition != NULL) each(arg, h->partition);
        }
    }
}

static void tell_topic(void *topic, struct partition *p)
{
    const struct topic_ref *t = topic;
    partition_set_topic_name(p, t->name);
    partition_configure(p, &t->config);
}

static void tell_found(void *arg, struct partition *p)
{
    partition_found(p);
}

void catalog_name_topic(struct catalog *c, struct uuid topic_id, const char *name,
                        const struct topic_config *config)
{
    struct topic_ref *t = topic_ref_of(c, topic_id);
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison): other padding costs a walk, no more */
    bool is_same = t->is_named && memcmp(&t->config, config, sizeof *config) == 0;
    is_same = is_same && strcmp(t->name, name) == 0;
    snprintf(t->name, sizeof t->name, "%s", name);
    t->config = *config;
    t->is_named = true;
    if (!is_same) topic_each(t, tell_topic, t);
}

void catalog_list_topic(struct catalog *c, struct uuid topic_id)
{
    struct topic_ref *t = topic_find(c, topic_id);
    if (t == NULL || t->is_listed) return;
    t->is_listed = true;
    topic_each(t, tell_found, NULL);
}

void catalog_forget_topic(struct catalog *c, struct uuid topic_id)
{
    struct topic_ref *t = topic_find(c, topic_id);
    if (t == NULL) return;
    t->is_named = t->is_listed = false;
    topic_drop_if_unused(c, t);
}

void catalog_forget_topics(struct catalog *c, bool (*is_gone)(void *arg, struct uuid topic_id),
                           void *arg)
{
    struct topic_ref *t, *next;
    HASH_ITER(hh, c->topics, t, next)
    {
        if (!t->is_named || !is_gone(arg, t->topic_id)) continue;
        /* If a recovery of the controllers has missed it, only this line still has its name. */
        char id[UUID_TEXT_SIZE];
        uuid_to_text(t->topic_id, id);
        TRACE_INFO(c->env->trace, "topic is no longer in the metadata topic=%s topic_id=%s",
                   t->name, id);
        catalog_forget_topic(c, t->topic_id);
    }
}

/* ---- events ---- */

void catalog_on_leadership(void *owner, struct partition *p)
{
    struct catalog *c = owner;
    starting_wake(c, p);
    c->opts.on_leadership(c->opts.owner, p);
}

void catalog_on_state(void *owner, struct partition *p)
{
    struct catalog *c = owner;
    starting_wake(c, p);
    c->opts.on_state(c->opts.owner, p);
}

/* ---- look-ups ---- */

/* A leader first: while a replica is being replaced the old one may still lead. Then the newest. */
static bool is_better(const struct hosting *h, const struct hosting *than)
{
    if (than == NULL) return true;
    struct partition_facts a, b;
    partition_facts(h->partition, &a);
    partition_facts(than->partition, &b);
    bool leads = a.role == REPLICA_LEADER, than_leads = b.role == REPLICA_LEADER;
    return leads != than_leads ? leads : h->key.replica_id > than->key.replica_id;
}

struct partition *catalog_find(const struct catalog *c, struct uuid topic_id, int32_t partition,
                               uint64_t raft_group)
{
    const struct place *p = place_find(c, topic_id, partition);
    if (p == NULL || !p->topic->is_named) return NULL;
    const struct hosting *best = NULL;
    LIST_FOR_EACH(node, &p->hostings)
    {
        const struct hosting *h = LIST_ENTRY(node, struct hosting, in_place);
        if (raft_group != CATALOG_ANY_RAFT_GROUP && h->key.raft_group != raft_group) continue;
        if (h->partition != NULL && h->state != HOSTING_STOPPING && is_better(h, best)) best = h;
    }
    return best != NULL ? best->partition : NULL;
}

struct partition *catalog_replica(const struct catalog *c, uint64_t raft_group, uint64_t replica_id)
{
    const struct hosting *h = hosting_find(c, raft_group, replica_id);
    return h != NULL ? h->partition : NULL;
}

struct partition *catalog_leader(const struct catalog *c, uint64_t raft_group)
{
    const struct hosted_group *g = hosted_group_find(c, raft_group);
    if (g == NULL) return NULL;
    LIST_FOR_EACH(node, &g->hostings)
    {
        const struct hosting *h = LIST_ENTRY(node, struct hosting, in_group);
        struct partition_facts f;
        if (h->partition == NULL) continue;
        partition_facts(h->partition, &f);
        if (f.role == REPLICA_LEADER) return h->partition;
    }
    return NULL;
}

bool catalog_runs_group(const struct catalog *c, uint64_t raft_group)
{
    const struct hosted_group *g = hosted_group_find(c, raft_group);
    if (g == NULL) return false;
    LIST_FOR_EACH(node, &g->hostings)
    {
        if (LIST_ENTRY(node, struct hosting, in_group)->partition != NULL) return true;
    }
    return false;
}

void catalog_each_of_topic(const struct catalog *c, struct uuid topic_id,
                           void (*each)(void *arg, struct partition *p), void *arg)
{
    struct topic_ref *t = topic_find(c, topic_id);
    if (t != NULL) topic_each(t, each, arg);
}

void catalog_each(const struct catalog *c, void (*each)(void *arg, struct partition *p), void *arg)
{
    for (const struct hosting *h = c->hostings; h != NULL; h = h->hh.next)
        if (h->partition != NULL) each(arg, h->partition);
}

static bool hosted_of(const struct hosting *h, struct catalog_hosted *out)
{
    *out = (struct catalog_hosted){
        .id = h->id,
        .partition = h->partition,
        .problem = h->problem,
        .is_closing_committed = h->is_closing_committed,
    };
    return h->state != HOSTING_CREATING || h->had_folder;
}

bool catalog_find_hosted(const struct catalog *c, uint64_t raft_group, uint64_t replica_id,
                         struct catalog_hosted *out)
{
    const struct hosting *h = hosting_find(c, raft_group, replica_id);
    return h != NULL && hosted_of(h, out);
}

void catalog_each_hosted(const struct catalog *c,
                         void (*each)(void *arg, const struct catalog_hosted *h), void *arg)
{
    struct catalog_hosted hosted;
    for (const struct hosting *h = c->hostings; h != NULL; h = h->hh.next)
        if (hosted_of(h, &hosted)) each(arg, &hosted);
}

uint64_t catalog_generation(const struct catalog *c)
{
    return c->generation;
}

bool catalog_each_changed(const struct catalog *c, uint64_t since_generation,
                          void (*each)(void *arg, uint64_t raft_group, uint64_t replica_id),
                          void *arg)
{
    if (c->generation - since_generation > CHANGES_KEPT) return false;
    for (uint64_t g = since_generation; g < c->generation; g++)
        if (c->changed[g % CHANGES_KEPT].raft_group == 0) return false;
    for (uint64_t g = since_generation; g < c->generation; g++)
        each(arg, c->changed[g % CHANGES_KEPT].raft_group, c->changed[g % CHANGES_KEPT].replica_id);
    return true;
}

void catalog_each_active(const struct catalog *c, uint64_t recent_ms,
                         void (*each)(void *arg, uint64_t raft_group, uint64_t replica_id),
                         void *arg)
{
    host_each_active(c->opts.host, recent_ms, each, arg);
}

size_t catalog_count(const struct catalog *c)
{
    size_t n = 0;
    for (const struct hosting *h = c->hostings; h != NULL; h = h->hh.next)
        n += h->partition != NULL;
    return n;
}

/* ---- the end ---- */

void catalog_end(struct catalog *c)
{
    c->shard.is_ended = c->is_ended = true;
    starting_stop(c);
    watch_stop(c);
    for (struct hosting *h = c->hostings; h != NULL; h = h->hh.next)
        if (h->partition != NULL) partition_end(h->partition);
}

static void topics_free(struct catalog *c)
{
    struct topic_ref *t, *next;
    HASH_ITER(hh, c->topics, t, next)
    {
        HASH_DEL(c->topics, t);
        free(t);
    }
}

void catalog_free(struct catalog *c)
{
    if (c == NULL) return;
    creations_free(c);
    struct hosting *h, *next;
    HASH_ITER(hh, c->hostings, h, next)
    {
        partition_free(h->partition);
        h->partition = NULL;
        list_init(&h->starts);
        hosting_free(h);
    }
    free_list_close(&c->shard.spare_inflight);
    producer_pool_close(&c->shard.producers);
    topics_free(c);
    trash_free_all(c);
    refounds_free(c);
    opening_free(c->opening);
    for (size_t i = 0; i < c->strangers_n; i++) free(c->strangers[i]);
    free(c->strangers);
    free(c->erased);
    starting_stop(c);
    env_defer_cancel(&c->quiet);
    watch_stop(c);
    free(c);
}
