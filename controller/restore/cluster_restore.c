/* A restore begins with a committed command. From then on the cluster uploads no backup, and the
 * controller leader takes these steps:
 *
 * 1. Claim the bucket's prefix, so that the lost cluster, if it still runs, stops writing there.
 *    A rehearsal skips this.
 * 2. Read the backup and the listing (restore_source.h). Remove the deletion markers of the topics
 *    that an older backup brings back.
 * 3. Commit the settings, the access rules and the topics (restore_commands.h).
 * 4. Wait until the leader of every tiered partition reports that it has its records.
 * 5. Tell the group coordinators to load the offsets, and wait for their reports.
 * 6. Commit the end, which lets clients in.
 *
 * A step that fails is repeated. A new leader starts again at step 1. */
#include "controller/restore/cluster_restore.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/remote/bucket_node.h"
#include "controller/restore/cluster_preview.h"
#include "controller/restore/metadata_uploader.h"
#include "controller/restore/topic_restore.h"
#include "controller/state/remote_purges.h"

enum {
    IDLE_MS = 1000,
    LOOK_MS = 250,
    RETRY_MS = 3000,
    COMMANDS_AT_ONCE = 32,
    ELECTION_MS = 2000,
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
    struct cluster_preview preview;
    struct topic_restore topics;
    uint64_t untiered_version; /* of the metadata when it was last found to have no tiered topic */
    /* Of a running restore. */
    struct restore_source *source; /* NULL until it is needed */
    struct bucket_request unmark;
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

/* Its arrays have only their lengths. */
static struct restore_plan plan_of(const struct cluster_restore *r)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct restore_plan plan = restore_plan_of(store_of(r), &arena);
    arena_close(&arena);
    plan.topics.at = NULL;
    plan.cluster.lost_offsets_backups.at = NULL;
    return plan;
}

static void update_bucket_role(const struct cluster_restore *r)
{
    struct store *store = store_of(r);
    struct bucket *bucket = r->opts.node->bucket;
    const struct restore_plan plan = plan_of(r);
    bool is_served = store_feature_level(store) >= FEATURE_LEVEL_PREVIOUS;
    bool is_running = restore_state_of(store).restore_id != 0;
    bucket_set_role(bucket,
                    (struct bucket_role){
                        .has_objects =
                            (plan.has_used_bucket || !is_served) && query_has_tiered_topics(store),
                        .has_heartbeat = is_served && (is_running || query_topic_count(store) > 0),
                        .rehearsed_owner = plan.cluster.rehearsed_owner,
                        .claim_number_max =
                            plan.cluster.owner_number != 0 ? plan.cluster.owner_number + 1 : 0,
                    });
}

static struct restore_source *open_source(const struct cluster_restore *r)
{
    const struct cluster_restore_plan plan = plan_of(r).cluster;
    struct restore_source_opts opts = restore_source_opts_of(&r->opts, plan.skips_gaps);
    opts.backup_ms = plan.backup_ms;
    opts.narrows_access = !plan.revives_access;
    return restore_source_new(&opts);
}

static void drop_source(struct cluster_restore *r)
{
    bucket_cancel(&r->unmark);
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
    cluster_preview_init(&r->preview, &r->opts);
    r->topics.opts = &r->opts;
    update_bucket_role(r);
    return r;
}

struct metadata_uploader *cluster_restore_uploader(const struct cluster_restore *r)
{
    return r->uploader;
}

void cluster_restore_lead(struct cluster_restore *r)
{
    if (r == NULL) return;
    update_bucket_role(r);
    env_timer_start(r->env, &r->timer, LOOK_MS, on_timer);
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
    cluster_preview_stop(&r->preview);
    topic_restore_stop(&r->topics);
    drop_source(r);
    r->is_claiming = r->has_claimed = false;
    r->proposing = 0;
    r->detail.text[0] = '\0';
}

/* A follower would otherwise report for up to a minute that another cluster owns the bucket. */
void cluster_restore_on_change(struct cluster_restore *r)
{
    if (r == NULL) return;
    update_bucket_role(r);
    if (bucket_owner(r->opts.node->bucket).ownership == BUCKET_OWNER_OTHER &&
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
        pause_after(
            r, "claiming the bucket",
            outcome != BUCKET_FENCED
                ? message
                : "another cluster has taken it since this restore began; to start over, empty this cluster's data directories");
        return;
    }
    r->pause_until_ms = env_now_ms(r->env) + BUCKET_DELETE_FENCE_MS;
}

static void on_unmarked(struct bucket_request *request, const struct bucket_result *result)
{
    struct cluster_restore *r = CONTAINER_OF(request, struct cluster_restore, unmark);
    if (result->outcome == BUCKET_OK)
        r->source->revived_topics.n--;
    else
        pause_after(r, "removing a deletion marker", result->message);
    env_timer_start(r->env, &r->timer, 0, on_timer);
}

/* The next restore would otherwise purge the topic. */
static void unmark_next(struct cluster_restore *r)
{
    char id[UUID_TEXT_SIZE], key[BUCKET_KEY_SIZE];
    uuid_to_text(r->source->revived_topics.at[r->source->revived_topics.n - 1], id);
    snprintf(key, sizeof key, "%s/" REMOTE_DELETION_MARKER, id);
    r->unmark.cb = on_unmarked;
    bucket_delete(r->opts.node->bucket, &r->unmark, key);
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
    c.step_restore.offsets_partitions = r->source->offsets_backups;
    return c;
}

/* The commands of one round belong to one table, so a table begins only after the last has applied. */
static void create_some(struct cluster_restore *r)
{
    struct arena arena;
    struct err why;
    enum restore_next next = RESTORE_COMMAND;
    arena_init(&arena, SIZE_MAX);
    const struct restore_target target = restore_target_of(&r->opts, &arena);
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

/* Whether all tiered partitions, or all of __consumer_offsets, have reported. */
static bool have_reported(struct cluster_restore *r, enum internal_topic internal)
{
    const struct wanted *w = reconciler_wanted(r->opts.reconciler);
    struct restore_progress progress = { 0 };
    if (w->brokers == NULL) return false; /* the metadata could not be read */
    for (const struct wanted_partition *p = w->partitions; p < w->partitions + w->partitions_n;
         p++) {
        const struct source_topic *t = restore_source_topic(r->source, p->topic_id);
        bool is_tiered = t != NULL && t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_TIERED;
        if (internal == INTERNAL_TOPIC_NONE ? !is_tiered
                                            : internal_topic_of(p->topic_id) != internal)
            continue;
        restore_progress_add(&progress, &r->opts, p);
    }
    if (progress.waiting == NULL) return true;
    restore_progress_describe(&progress, &r->opts,
                              internal == INTERNAL_TOPIC_NONE ? "records" : "the groups' offsets",
                              &r->detail);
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
    if (r->is_claiming || r->proposing > 0 || bucket_request_is_running(&r->unmark) ||
        env_now_ms(r->env) < r->pause_until_ms)
        return;
    bool is_rehearsal = !uuid_is_zero(plan_of(r).cluster.rehearsed_owner);
    if (!r->has_claimed && !is_rehearsal) {
        r->is_claiming = true;
        bucket_claim(r->opts.node->bucket, on_claimed, r);
    } else if (r->source == NULL) {
        r->source = open_source(r);
    } else if (r->source->state == SOURCE_READING) {
        r->detail = r->source->detail;
    } else if (r->source->state == SOURCE_FAILED) {
        pause_after(r, "reading the bucket", r->source->detail.text);
        drop_source(r);
    } else if (r->source->revived_topics.n > 0 && !is_rehearsal) {
        unmark_next(r);
    } else if (!r->is_created) {
        create_some(r);
    } else {
        await_brokers(r, state);
    }
}

static void forget_restore(struct cluster_restore *r)
{
    drop_source(r);
    r->has_claimed = false;
    r->detail.text[0] = '\0';
}

/* From then on, an empty prefix is not taken for this cluster's. */
static void note_use_of_bucket(struct cluster_restore *r)
{
    struct store *store = store_of(r);
    if (store_facts(store)->version == r->untiered_version || r->proposing > 0 ||
        env_now_ms(r->env) < r->pause_until_ms || plan_of(r).has_used_bucket ||
        bucket_owner(r->opts.node->bucket).ownership != BUCKET_OWNER_SELF)
        return;
    if (query_has_tiered_topics(store))
        propose(r, &(struct metadata_command){ .kind = METADATA_COMMAND_UPDATE_RESTORE_PLAN,
                                               .update_restore_plan.has_used_bucket = true });
    else
        r->untiered_version = store_facts(store)->version;
}

static void on_timer(struct env_timer *t)
{
    struct cluster_restore *r = CONTAINER_OF(t, struct cluster_restore, timer);
    const struct restore_state state = restore_state_of(store_of(r));
    if (state.restore_id != 0) {
        env_timer_start(r->env, t, LOOK_MS, on_timer);
        cluster_preview_stop(&r->preview);
        advance(r, state);
        return;
    }
    env_timer_start_coarse(r->env, t, IDLE_MS, on_timer);
    forget_restore(r);
    note_use_of_bucket(r);
    cluster_preview_step(&r->preview);
    topic_restore_step(&r->topics);
    if (!bucket_is_rehearsal(r->opts.node->bucket)) metadata_uploader_step(r->uploader);
}

/* ---- requests ---- */

const char *cluster_restore_detail(const struct cluster_restore *r)
{
    if (restore_state_of(store_of(r)).restore_id == 0) return "";
    return r->detail.text[0] != '\0' ? r->detail.text : "opening the bucket";
}

const char *cluster_restore_backup_error(const struct cluster_restore *r)
{
    return metadata_uploader_error(r->uploader);
}

static enum status adopt_prefix(struct bucket *bucket, struct restore_call *call)
{
    enum bucket_ownership ownership = bucket_owner(bucket).ownership;
    err_set(&call->err, "another cluster owns the prefix, and only a restore can take it over");
    if (ownership == BUCKET_OWNER_OTHER || bucket_is_rehearsal(bucket)) return STATUS_CONFLICT;
    call->response.state = RESTORE_CLUSTER_STATE_DONE;
    if (ownership == BUCKET_OWNER_SELF || call->request->action != RESTORE_CLUSTER_ACTION_CLAIM)
        return STATUS_OK;
    bucket_adopt(bucket);
    err_set(&call->err, "this cluster does not own the prefix yet; see `flotilla remote status`");
    return STATUS_NOT_READY;
}

enum status cluster_restore_describe(struct cluster_restore *r, struct restore_call *call)
{
    enum restore_cluster_action action = call->request->action;
    if (action == RESTORE_CLUSTER_ACTION_CLAIM || action == RESTORE_CLUSTER_ACTION_PREVIEW_CLAIM)
        return adopt_prefix(r->opts.node->bucket, call);
    if (action == RESTORE_CLUSTER_ACTION_PREVIEW_TOPIC ||
        action == RESTORE_CLUSTER_ACTION_START_TOPIC)
        return topic_restore_describe(&r->topics, call);
    const struct restore_state state = restore_state_of(store_of(r));
    const struct cluster_restore_plan plan = plan_of(r).cluster;
    struct restore_cluster_response *out = &call->response;
    out->detail = slice_of_text(cluster_restore_detail(r));
    out->ended_ms = state.ended_ms;
    out->is_rehearsal = !uuid_is_zero(plan.rehearsed_owner);
    out->unknown_topics = plan.unknown_topics;
    out->lost_offsets_backups = (int32_t)plan.lost_offsets_backups.n;
    out->state = state.restore_id != 0 ? RESTORE_CLUSTER_STATE_RUNNING
                 : state.ended_ms != 0 ? RESTORE_CLUSTER_STATE_DONE
                                       : RESTORE_CLUSTER_STATE_NONE;
    bool reads =
        action == RESTORE_CLUSTER_ACTION_PREVIEW
            ? out->state != RESTORE_CLUSTER_STATE_RUNNING
            : action != RESTORE_CLUSTER_ACTION_STATUS && out->state == RESTORE_CLUSTER_STATE_NONE;
    return reads ? cluster_preview_describe(&r->preview, call) : STATUS_OK;
}
