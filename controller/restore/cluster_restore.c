/* A restore begins with a committed command. From then on the cluster uploads no backup, and the
 * controller leader takes these steps:
 *
 * 1. Claim the bucket's prefix, so that the lost cluster, if it still runs, stops writing there.
 * 2. Read the backup and the listing (restore_source.h).
 * 3. Commit the settings, the access rules and the topics (restore_commands.h).
 * 4. Wait until the leader of every tiered partition reports that it has its records.
 * 5. Tell the group coordinators to load the offsets, and wait for their reports.
 * 6. Commit the end, which lets clients in.
 *
 * A step that fails is repeated. A new leader starts again at step 1. */
#include "controller/restore/cluster_restore.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/remote/bucket_node.h"
#include "controller/restore/metadata_uploader.h"
#include "controller/restore/restore_commands.h"
#include "controller/state/restore_state.h"

enum {
    IDLE_MS = 1000,
    LOOK_MS = 250,
    RETRY_MS = 3000,
    PREVIEW_KEPT_MS = 10 * 60 * 1000,
    COMMANDS_AT_ONCE = 32,
    ELECTION_MS = 2000,
    /* The lost cluster may have handed out so many producer ids after its last backup. */
    PRODUCER_ID_MARGIN = 1 << 30,
};

struct restore_command {
    struct cluster_restore *restore;
    struct command_op op;
    bool is_proposing;
};

struct cluster_restore {
    struct cluster_restore_opts opts;
    struct env *env;
    struct env_timer timer;
    struct metadata_uploader *uploader;
    struct restore_source *source; /* NULL until it is needed */
    uint64_t preview_token, preview_until_ms;
    /* Of a running restore. */
    bool is_claiming, has_claimed, is_created;
    uint64_t pause_until_ms;
    struct restore_cursor cursor;
    struct restore_command commands[COMMANDS_AT_ONCE];
    size_t proposing;
    struct err detail;
};

static void on_timer(struct env_timer *t);

static struct store *store_of(const struct cluster_restore *r)
{
    return metadata_group_store(r->opts.metadata);
}

/* Any broker may come to lead a partition, so the shortest retention counts. */
static int64_t shortest_default_retention_ms(const struct cluster_restore *r)
{
    const struct broker_buckets *all = r->opts.broker_buckets;
    int64_t shortest_ms = -1;
    for (size_t i = 0; i < all->brokers.n; i++) {
        int64_t retention_ms = all->brokers.at[i].default_retention_ms;
        if (retention_ms >= 0 && (shortest_ms < 0 || retention_ms < shortest_ms))
            shortest_ms = retention_ms;
    }
    return shortest_ms;
}

static struct restore_source *open_source(const struct cluster_restore *r)
{
    return restore_source_new(r->env, r->opts.node->bucket, r->opts.config,
                              shortest_default_retention_ms(r));
}

static void drop_source(struct cluster_restore *r)
{
    restore_source_free(r->source);
    r->source = NULL;
    r->cursor = (struct restore_cursor){ 0 };
    r->is_created = false;
}

struct cluster_restore *cluster_restore_new(const struct cluster_restore_opts *opts)
{
    struct cluster_restore *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->opts = *opts;
    r->env = opts->env;
    r->uploader = metadata_uploader_new(opts->env, opts->node, opts->metadata, opts->config);
    return r;
}

void cluster_restore_lead(struct cluster_restore *r)
{
    if (r != NULL) env_timer_start(r->env, &r->timer, LOOK_MS, on_timer);
}

void cluster_restore_follow(struct cluster_restore *r)
{
    if (r == NULL) return;
    for (struct restore_command *c = r->commands; c < r->commands + COMMANDS_AT_ONCE; c++) {
        if (c->is_proposing) command_forget(&c->op);
        c->is_proposing = false;
    }
    if (r->is_claiming) bucket_claim_cancel(r->opts.node->bucket);
    env_timer_stop(r->env, &r->timer);
    metadata_uploader_stop(r->uploader);
    drop_source(r);
    r->is_claiming = r->has_claimed = false;
    r->proposing = 0;
    r->detail.text[0] = '\0';
}

/* A follower would otherwise report for up to a minute that another cluster owns the bucket. */
void cluster_restore_on_change(struct cluster_restore *r)
{
    if (r != NULL && bucket_owner(r->opts.node->bucket).ownership == BUCKET_OWNER_OTHER &&
        restore_state_of(store_of(r)).restore_id != 0)
        (void)bucket_confirm_ownership(r->opts.node->bucket);
}

void cluster_restore_free(struct cluster_restore *r)
{
    if (r == NULL) return;
    ASSERT(r->source == NULL);
    metadata_uploader_free(r->uploader);
    free(r);
}

/* Brokers that are online are usable. The arena must have no limit. */
static struct restore_target target_of(struct cluster_restore *r, struct arena *arena)
{
    struct restore_target t = { .store = store_of(r) };
    if (!reconciler_placement(r->opts.reconciler, arena, &t.brokers, &t.brokers_n)) t.brokers_n = 0;
    for (size_t i = 0; i < t.brokers_n; i++)
        t.brokers[i].usable &= sessions_is_alive(r->opts.sessions, t.brokers[i].node_id);
    return t;
}

/* ---- a running restore ---- */

static void pause_after(struct cluster_restore *r, const char *step, const char *why)
{
    struct err before = r->detail;
    err_set(&r->detail, "%s: %s", step, why);
    if (strcmp(before.text, r->detail.text) != 0)
        TRACE_WARN(r->env->trace, "restore is delayed step=\"%s\" error=\"%s\"", step, why);
    r->pause_until_ms = env_now_ms(r->env) + RETRY_MS;
}

static void on_claimed(void *arg, enum bucket_outcome outcome, const char *message)
{
    struct cluster_restore *r = arg;
    r->is_claiming = false;
    r->has_claimed = outcome == BUCKET_OK;
    if (!r->has_claimed) {
        pause_after(r, "claiming the bucket", message);
        return;
    }
    drop_source(r); /* a preview is from before the claim */
    r->pause_until_ms = env_now_ms(r->env) + BUCKET_DELETE_FENCE_MS;
}

static void on_applied(struct command_op *op, enum status result)
{
    struct restore_command *c = CONTAINER_OF(op, struct restore_command, op);
    struct cluster_restore *r = c->restore;
    c->is_proposing = false;
    if (result != STATUS_OK || op->applied.status != STATUS_OK) {
        pause_after(r, "restoring the metadata",
                    result != STATUS_OK ? status_text(result) : op->applied.text);
        r->cursor = (struct restore_cursor){ 0 };
    }
    for (uint32_t i = 0; result == STATUS_OK && i < op->applied.partitions; i++)
        reconciler_elect(r->opts.reconciler, op->applied.raft_group_first + i, ELECTION_MS);
    if (--r->proposing == 0) env_timer_start(r->env, &r->timer, 0, on_timer);
}

static void propose(struct cluster_restore *r, const struct metadata_command *command)
{
    struct restore_command *c = &r->commands[r->proposing++];
    *c = (struct restore_command){ .restore = r, .op.cb = on_applied, .is_proposing = true };
    command_start(r->opts.metadata, &c->op, command);
}

static struct metadata_command step_command(const struct cluster_restore *r,
                                            enum command_restore_step step)
{
    struct metadata_command c = { .kind = METADATA_COMMAND_STEP_RESTORE };
    c.step_restore.step = step;
    c.step_restore.at_ms = env_wall_ms(r->env);
    c.step_restore.producer_ids = r->source->next_producer_id + PRODUCER_ID_MARGIN;
    if (r->source->consumer_offsets != NULL)
        c.step_restore.offsets_partitions = r->source->consumer_offsets->row.partitions;
    return c;
}

/* The commands of one round belong to one table, so a table begins only after the last has applied. */
static void create_some(struct cluster_restore *r)
{
    struct arena arena;
    struct err why;
    enum restore_next next = RESTORE_COMMAND;
    arena_init(&arena, SIZE_MAX);
    const struct restore_target target = target_of(r, &arena);
    err_set(&r->detail, "restoring the settings, users and topics");
    for (size_t table = 0; next == RESTORE_COMMAND && r->proposing < COMMANDS_AT_ONCE;) {
        struct restore_cursor cursor = r->cursor;
        struct metadata_command command;
        next = restore_next_command(r->source, &target, &cursor, &arena, &command, &why);
        if (next != RESTORE_COMMAND || (r->proposing > 0 && cursor.table != table)) break;
        r->cursor = cursor;
        table = cursor.table;
        propose(r, &command);
    }
    arena_close(&arena);
    if (r->proposing > 0) return;
    r->is_created = next == RESTORE_COMPLETE;
    if (next == RESTORE_BLOCKED) pause_after(r, "creating the topics", why.text);
}

static bool is_restored(const struct cluster_restore *r, const struct wanted_partition *p)
{
    for (const struct wanted_replica *x = p->replicas; x < p->replicas + p->n; x++) {
        struct replica_report report;
        if (sessions_report(r->opts.sessions, x->broker, p->raft_group, x->replica_id, &report) &&
            report.is_restored)
            return true;
    }
    return false;
}

static struct slice problem_of(const struct broker_bucket *b, const struct wanted_partition *p)
{
    for (const struct remote_problem *x = b->problems; x < b->problems + b->problems_n; x++)
        if (x->partition == p->partition && slice_compare(x->topic, slice_of_text(p->topic)) == 0)
            return x->detail;
    return b->report.message;
}

/* Adds what a broker of the partition has reported about its bucket, if anything. */
static void explain_delay(struct cluster_restore *r, const struct wanted_partition *p)
{
    for (const struct wanted_replica *x = p->replicas; x < p->replicas + p->n; x++) {
        const struct broker_bucket *b = broker_buckets_find(r->opts.broker_buckets, x->broker);
        if (b == NULL && !sessions_is_alive(r->opts.sessions, x->broker)) continue;
        struct slice why = b == NULL ? slice_of_text("it has no bucket") : problem_of(b, p);
        if (why.n == 0) continue;
        const struct err step = r->detail;
        err_set(&r->detail, "%s (broker %d: %.*s)", step.text, (int)x->broker, (int)why.n,
                (const char *)why.at);
        return;
    }
}

/* Whether all tiered partitions, or all of __consumer_offsets, have reported. */
static bool have_reported(struct cluster_restore *r, enum internal_topic internal)
{
    const struct wanted *w = reconciler_wanted(r->opts.reconciler);
    const struct wanted_partition *waiting = NULL;
    size_t total = 0, done = 0;
    if (w->brokers == NULL) return false; /* the metadata could not be read */
    for (const struct wanted_partition *p = w->partitions; p < w->partitions + w->partitions_n;
         p++) {
        const struct source_topic *t = restore_source_topic(r->source, p->topic_id);
        bool is_tiered = t != NULL && t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_TIERED;
        if (internal == INTERNAL_TOPIC_NONE ? !is_tiered
                                            : internal_topic_of(p->topic_id) != internal)
            continue;
        total++;
        if (is_restored(r, p))
            done++;
        else if (waiting == NULL)
            waiting = p;
    }
    if (waiting == NULL) return true;
    err_set(&r->detail, "restoring %s: %zu of %zu partitions are done, and %s-%d is not",
            internal == INTERNAL_TOPIC_NONE ? "records" : "the groups' offsets", done, total,
            waiting->topic, (int)waiting->partition);
    explain_delay(r, waiting);
    return false;
}

static void await_brokers(struct cluster_restore *r, struct restore_state state)
{
    bool is_loading = state.offsets_partitions > 0;
    if (!have_reported(r, is_loading ? INTERNAL_TOPIC_CONSUMER_OFFSETS : INTERNAL_TOPIC_NONE))
        return;
    bool is_finished = is_loading || r->source->consumer_offsets == NULL;
    const struct metadata_command command =
        step_command(r, is_finished ? COMMAND_RESTORE_STEP_END : COMMAND_RESTORE_STEP_LOAD_OFFSETS);
    if (is_finished) TRACE_INFO(r->env->trace, "restore from the bucket is complete");
    propose(r, &command);
}

static void advance(struct cluster_restore *r, struct restore_state state)
{
    if (r->is_claiming || r->proposing > 0 || env_now_ms(r->env) < r->pause_until_ms) return;
    if (!r->has_claimed) {
        r->is_claiming = true;
        bucket_claim(r->opts.node->bucket, on_claimed, r);
    } else if (r->source == NULL) {
        r->source = open_source(r);
    } else if (r->source->state == SOURCE_READING) {
        r->detail = r->source->detail;
    } else if (r->source->state == SOURCE_FAILED) {
        pause_after(r, "reading the bucket", r->source->detail.text);
        drop_source(r);
    } else if (!r->is_created) {
        create_some(r);
    } else {
        await_brokers(r, state);
    }
}

static void forget_restore(struct cluster_restore *r)
{
    if (r->has_claimed) drop_source(r);
    r->has_claimed = false;
    r->detail.text[0] = '\0';
}

static void on_timer(struct env_timer *t)
{
    struct cluster_restore *r = CONTAINER_OF(t, struct cluster_restore, timer);
    const struct restore_state state = restore_state_of(store_of(r));
    if (state.restore_id != 0) {
        env_timer_start(r->env, t, LOOK_MS, on_timer);
        advance(r, state);
        return;
    }
    env_timer_start_coarse(r->env, t, IDLE_MS, on_timer);
    forget_restore(r);
    if (env_now_ms(r->env) >= r->preview_until_ms) drop_source(r);
    metadata_uploader_step(r->uploader);
}

/* ---- requests ---- */

const char *cluster_restore_detail(const struct cluster_restore *r)
{
    if (restore_state_of(store_of(r)).restore_id == 0) return "";
    return r->detail.text[0] != '\0' ? r->detail.text : "claiming the bucket";
}

const char *cluster_restore_backup_error(const struct cluster_restore *r)
{
    return metadata_uploader_error(r->uploader);
}

struct metadata_uploader *cluster_restore_uploader(const struct cluster_restore *r)
{
    return r->uploader;
}

static bool is_own_backup(const struct cluster_restore *r)
{
    return uuid_equal(r->source->preview.cluster_id, store_facts(store_of(r))->cluster_id);
}

static bool find_obstacle(struct cluster_restore *r, struct err *why)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    const struct restore_target target = target_of(r, &arena);
    size_t usable = placement_usable(target.brokers, target.brokers_n);
    size_t topics = restore_topics_in_the_way(store_of(r));
    arena_close(&arena);
    if (is_own_backup(r)) {
        err_set(why, "the backup is this cluster's own, and a restore needs a new cluster");
        return true;
    }
    if (topics > 0) {
        err_set(
            why,
            "this cluster has %zu topic%s, and a restore needs none. Keep clients away, because "
            "they can create topics, and delete those that exist",
            topics, topics == 1 ? "" : "s");
        return true;
    }
    for (size_t i = 0; i < r->source->topics_n; i++)
        if (!restore_can_place(&r->source->topics[i], usable, why)) return true;
    return false;
}

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const struct restore_cluster_topic *)a)->name,
                         ((const struct restore_cluster_topic *)b)->name);
}

/* NULL if the arena is full. */
static struct restore_cluster_preview *preview_of(struct cluster_restore *r, struct arena *arena)
{
    const struct restore_source *s = r->source;
    struct restore_cluster_preview *p = arena_alloc(arena, sizeof *p);
    struct restore_cluster_topic *topics = arena_array(arena, s->topics_n, sizeof *topics);
    struct err why;
    if (p == NULL || topics == NULL) return NULL;
    *p = s->preview;
    p->topics.at = topics;
    for (size_t i = 0; i < s->topics_n; i++)
        if (!s->topics[i].row.is_internal) topics[p->topics.n++] = s->topics[i].summary;
    qsort(topics, p->topics.n, sizeof *topics, by_name);
    p->is_own = is_own_backup(r);
    p->obstacle = SLICE_NULL;
    if (!find_obstacle(r, &why)) return p;
    p->obstacle = arena_slice(arena, slice_of_text(why.text));
    return slice_is_null(p->obstacle) ? NULL : p;
}

static enum status read_for_preview(struct cluster_restore *r, uint64_t token, struct arena *arena,
                                    struct restore_cluster_response *out, struct err *err)
{
    forget_restore(r);
    /* Two callers share a reading that is under way, or they would restart each other's for ever. */
    if (r->source != NULL && r->source->state != SOURCE_READING && token != r->preview_token)
        drop_source(r);
    if (r->source == NULL) {
        r->source = open_source(r);
        r->preview_token = token;
    }
    r->preview_until_ms = env_now_ms(r->env) + PREVIEW_KEPT_MS;
    *err = r->source->detail;
    switch (r->source->state) {
    case SOURCE_READING:
        out->state = RESTORE_CLUSTER_STATE_READING;
        out->detail = slice_of_text(r->source->detail.text);
        return STATUS_OK;
    case SOURCE_FAILED: return STATUS_IO;
    case SOURCE_READY: break;
    }
    out->state = RESTORE_CLUSTER_STATE_READY;
    out->preview = preview_of(r, arena);
    err_set(err, "the list of topics exceeds the memory limit of one request");
    return out->preview != NULL ? STATUS_OK : STATUS_NO_MEMORY;
}

enum status cluster_restore_describe(struct cluster_restore *r,
                                     const struct restore_cluster_request *q, struct arena *arena,
                                     struct restore_cluster_response *out, struct err *err)
{
    const struct restore_state state = restore_state_of(store_of(r));
    out->detail = slice_of_text(cluster_restore_detail(r));
    out->ended_ms = state.ended_ms;
    out->state = state.restore_id != 0 ? RESTORE_CLUSTER_STATE_RUNNING
                 : state.ended_ms != 0 ? RESTORE_CLUSTER_STATE_DONE
                                       : RESTORE_CLUSTER_STATE_NONE;
    bool reads =
        q->action == RESTORE_CLUSTER_ACTION_PREVIEW
            ? out->state != RESTORE_CLUSTER_STATE_RUNNING
            : q->action == RESTORE_CLUSTER_ACTION_START && out->state == RESTORE_CLUSTER_STATE_NONE;
    return reads ? read_for_preview(r, q->token, arena, out, err) : STATUS_OK;
}

struct metadata_command cluster_restore_begin_command(const struct cluster_restore *r)
{
    ASSERT(r->source != NULL && r->source->state == SOURCE_READY);
    return step_command(r, COMMAND_RESTORE_STEP_BEGIN);
}
