/* Reads what runs in a cluster: moves of replicas, a restore, mirrors and fences. */
#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/security/subject_topic.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/commands/cluster_file/live_reading.h"
#include "proto/gen/api.h"
#include "proto/gen/list_partition_reassignments.h"
#include "proto/mirror_fence.h"
#include "proto/mirror_selection.h"
#include "proto/status_code.h"

enum { PAUSE_MS = 200 };

#define NEEDS_DESCRIBE "seeing mirrors and restores needs Describe on the cluster"

/* ---- replication ---- */

static void note_target(json_t *targets, struct slice topic, int64_t replicas)
{
    json_object_setn_new_nocheck(targets, (const char *)topic.at, topic.n, json_integer(replicas));
}

/* A partition that moves has its old and its new replicas. */
static int read_moves(struct live_reading *r, json_t *targets)
{
    struct list_partition_reassignments_request request = { .topics.is_null = true,
                                                            .timeout_ms =
                                                                (int32_t)r->cli->timeout_ms };
    struct broker_request q = { API_LIST_PARTITION_REASSIGNMENTS, 0, BROKERS_ANY,
                                .request = &request };
    if (!live_offers(r, q.api_key, q.version)) return CLI_DONE;
    int failed = live_ask(r, &q, r->arena);
    if (failed != CLI_DONE) return failed;
    const struct list_partition_reassignments_response *moves = q.response;
    for (uint32_t i = 0; i < moves->topics.n; i++) {
        const struct list_partition_reassignments_topic_result *t = &moves->topics.at[i];
        if (t->partitions.n > 0)
            note_target(targets, t->name,
                        (int64_t)t->partitions.at->replicas.n - t->partitions.at->removing.n);
    }
    return CLI_DONE;
}

static void put_replication(struct live_reading *r, struct declaration *d, const json_t *targets)
{
    const struct metadata_topic_result *t = remote_topic(&r->remote, slice_of_text(d->name));
    uint64_t replicas = (uint64_t)tree_number(targets, d->name);
    bool has_target = replicas > 0;
    for (uint32_t i = 0; !has_target && i < t->partitions.n; i++)
        replicas = min_u64(i > 0 ? replicas : UINT64_MAX, t->partitions.at[i].replica_nodes.n);
    if (replicas > 0)
        live_put(r, &d->options, "replication", arena_printf(r->arena, "%u", (unsigned)replicas));
}

/* ---- fences ---- */

static bool has_topic(const struct live_cluster *live, enum declaration_kind kind, const char *name)
{
    return kind != DECLARED_SCHEMA &&
           (declarations_find(&live->set, DECLARED_TOPIC, name) != NULL ||
            declarations_find(&live->set, DECLARED_QUEUE, name) != NULL);
}

static int compare_fences(const void *a, const void *b)
{
    return slice_compare(((const struct live_fence *)a)->topic,
                         ((const struct live_fence *)b)->topic);
}

static void take_fences(struct live_reading *r, const struct cluster_status_response *status)
{
    struct live_fence_array *topics = &r->live->fenced_topics, *all = &r->live->fenced_selections;
    json_t *seen = json_object();
    size_t n = 0;
    for (uint32_t i = 0; i < status->partitions.n; i++) n += status->partitions.at[i].fence.n > 0;
    topics->at = arena_array(r->arena, n + 1, sizeof *topics->at);
    all->at = arena_array(r->arena, n + 1, sizeof *all->at);
    ASSERT(topics->at != NULL && all->at != NULL);
    for (uint32_t i = 0; i < status->partitions.n; i++) {
        struct slice value = status->partitions.at[i].fence;
        if (value.n == 0) continue;
        struct live_fence fence = { arena_text(r->arena, mirror_fence_owner(value)),
                                    .topic = status->partitions.at[i].topic };
        topics->at[topics->n++] = fence;
        if (json_object_getn(seen, (const char *)value.at, value.n) != NULL) continue;
        live_note(seen, value, "");
        if (mirror_fence_selection(value, r->arena, &fence.selection)) all->at[all->n++] = fence;
    }
    qsort(topics->at, topics->n, sizeof *topics->at, compare_fences);
    json_decref(seen);
}

/* The return would not replace a user that both clusters have created, nor would later revocations. */
static const char *fence_of_new_user(const struct live_cluster *live, const char *name)
{
    const struct live_fence_array *all = &live->fenced_selections;
    if (declarations_find(&live->set, DECLARED_USER, name) != NULL) return NULL;
    for (size_t i = 0; i < all->n; i++)
        if (mirror_patterns_match(&all->at[i].selection.topics, slice_of_text("")) &&
            all->at[i].selection.topics.n > 0)
            return all->at[i].owner;
    return NULL;
}

const char *live_cluster_fence_of(const struct live_cluster *live, enum declaration_kind kind,
                                  const char *name)
{
    const struct live_fence_array *topics = &live->fenced_topics, *all = &live->fenced_selections;
    if (kind == DECLARED_USER) return fence_of_new_user(live, name);
    if (topics->n == 0 || (kind != DECLARED_TOPIC && kind != DECLARED_QUEUE &&
                           kind != DECLARED_SUBSCRIPTION && kind != DECLARED_SCHEMA))
        return NULL;
    struct live_fence key = { .topic = slice_of_text(name) };
    if (kind == DECLARED_SCHEMA) key.topic = subject_topic(key.topic);
    const struct live_fence *own = bsearch(&key, topics->at, topics->n, sizeof key, compare_fences);
    if (own != NULL) return own->owner;
    for (size_t i = 0; !has_topic(live, kind, name) && i < all->n; i++)
        if (mirror_fence_covers(&all->at[i].selection, key.topic)) return all->at[i].owner;
    return NULL;
}

/* ---- operations, a restore and mirrors ---- */

static int read_status(struct live_reading *r, json_t *targets)
{
    struct controllers *controllers = cli_controllers(r->cli);
    struct cluster_status_response status;
    struct err err = { { 0 } };
    if (controllers == NULL) return CLI_USAGE;
    /* The fence of any topic may cover a name of the files. */
    struct string_array topics = { .is_null = r->files != NULL };
    enum status s =
        admin_cluster_status(controllers, &topics, r->cli->timeout_ms, r->arena, &status, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(r->cli, s, &err);
    if (status_of_code(status.error_code) == STATUS_DENIED) {
        r->live->unknown_activity = NEEDS_DESCRIBE;
        return CLI_DONE;
    }
    if (status.error_code != 0)
        return cli_fail_with(r->cli, failure_of_code(status.error_code),
                             "cannot get the cluster status", status.error_message);
    take_fences(r, &status);
    if (status.restore.n > 0) r->live->restore = arena_text(r->arena, status.restore);
    for (uint32_t i = 0; i < status.operations.n; i++) {
        const struct cluster_status_operation *o = &status.operations.at[i];
        if (o->kind == OPERATION_KIND_REPLICATION && o->state < CLUSTER_STATUS_OPERATION_STATE_DONE)
            note_target(targets, o->topic, o->replication);
    }
    return CLI_DONE;
}

/* A broker passes the request on, so a pipeline need not reach the controllers. */
static int read_mirrors(struct live_reading *r)
{
    static const struct exchange describe = EXCHANGE(API_DESCRIBE_MIRRORS, 0);
    struct describe_mirrors_request request = { .name = SLICE_NULL };
    struct broker_request q = { describe.api_key, describe.version, BROKERS_ANY,
                                .request = &request };
    struct loop *loop = &r->cli->loop;
    for (uint64_t until_ms = loop_now_ms(loop) + r->cli->timeout_ms;; loop_pause(loop, PAUSE_MS)) {
        int failed = live_ask(r, &q, r->arena);
        if (failed != CLI_DONE) return failed;
        if (!exchange_is_not_leading(&describe, q.response) || loop_now_ms(loop) >= until_ms) break;
    }
    const struct describe_mirrors_response *response = q.response;
    if (response->error_code != 0)
        return cli_fail_with(r->cli, failure_of_code(response->error_code),
                             "cannot read the mirrors", response->error_message);
    r->live->mirrors = response->mirrors;
    for (uint32_t i = 0; i < response->mirrors.n; i++) {
        struct slice *name = &response->mirrors.at[i].name;
        *name = slice_of_text(arena_text(r->arena, *name));
    }
    return CLI_DONE;
}

int live_read_activity(struct live_reading *r)
{
    struct live_cluster *live = r->live;
    json_t *targets = json_object();
    int result = read_moves(r, targets);
    if (result == CLI_DONE && live->is_flotilla) result = read_status(r, targets);
    if (result == CLI_DONE && live->is_flotilla && r->files != NULL &&
        live->unknown_activity == NULL)
        result = read_mirrors(r);
    for (size_t i = 0; i < live->set.of[DECLARED_TOPIC].n; i++)
        put_replication(r, live->set.of[DECLARED_TOPIC].at[i], targets);
    json_decref(targets);
    return result;
}

/* ---- what mirrors decide ---- */

static int compare_to_topic(const void *name, const void *topic)
{
    return slice_compare(*(const struct slice *)name,
                         ((const struct describe_mirrors_topic *)topic)->name);
}

bool live_mirror_copies(const struct describe_mirrors_mirror *m, enum declaration_kind kind)
{
    if (m->phase >= MIRROR_PHASE_ENDING) return false;
    if (kind == DECLARED_SCHEMA) return m->registry_url.n > 0;
    if (kind == DECLARED_QUOTA) return !m->skips_quotas;
    if (kind == DECLARED_ACL) return !m->skips_acls;
    /* Passwords are copied only between Flotillas, and only over TLS. */
    if (kind == DECLARED_USER)
        return !m->skips_acls && m->is_standby && m->may_have_flotilla_source && m->uses_tls;
    return kind != DECLARED_CLUSTER;
}

/* A mirror never takes over a topic that this cluster has of its own. */
static bool decides_topic(const struct describe_mirrors_mirror *m, struct slice name, bool exists)
{
    const struct describe_mirrors_topic *copy =
        m->topics.n > 0 ? bsearch(&name, m->topics.at, m->topics.n, sizeof *copy, compare_to_topic)
                        : NULL;
    if (copy != NULL && !uuid_is_zero(copy->topic_id)) return copy->phase != MIRROR_PHASE_ENDED;
    return !exists && live_mirror_copies(m, DECLARED_TOPIC) &&
           mirror_selects_topic(&m->selection, name);
}

static bool decides(const struct live_cluster *live, const struct describe_mirrors_mirror *m,
                    enum declaration_kind kind, const char *name)
{
    struct slice text = slice_of_text(name);
    switch (kind) {
    case DECLARED_TOPIC:
    case DECLARED_QUEUE:
    case DECLARED_SUBSCRIPTION: return decides_topic(m, text, has_topic(live, kind, name));
    case DECLARED_SCHEMA: /* Copied records carry the source's ids, which a registration lacks. */
        return live_mirror_copies(m, kind) || decides_topic(m, subject_topic(text), false);
    case DECLARED_USER: {
        const struct declaration *user = declarations_find(&live->set, kind, name);
        if (user != NULL)
            return slice_equal_text(m->name, declared_text(&user->options, "mirror", ""));
        return live_mirror_copies(m, kind) &&
               !mirror_patterns_match(&m->selection.user_excludes, text);
    }
    default: return false;
    }
}

const char *live_cluster_mirror_of(const struct live_cluster *live, enum declaration_kind kind,
                                   const char *name)
{
    for (uint32_t i = 0; i < live->mirrors.n; i++)
        if (decides(live, &live->mirrors.at[i], kind, name))
            return (const char *)live->mirrors.at[i].name.at;
    return NULL;
}
