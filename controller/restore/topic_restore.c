#include "controller/restore/topic_restore.h"

#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "common/raft/host.h"
#include "common/remote/bucket_node.h"
#include "controller/restore/topic_choice.h"
#include "controller/state/kept_parts.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/remote_purges.h"

static void drop_preview(struct topic_preview *p)
{
    restore_source_free(p->source);
    *p = (struct topic_preview){ .source = NULL };
}

void topic_restore_stop(struct topic_restore *r)
{
    for (size_t i = 0; i < LIMIT_TOPIC_RESTORES; i++) drop_preview(&r->previews[i]);
    if (r->is_ending) command_forget(&r->ending);
    r->is_ending = false;
}

/* ---- steps 3 and 4 ---- */

/* A coordinator withdraws its mark when it learns of the restore, so an older report does not count. */
static bool has_loaded_offsets(const struct cluster_restore_opts *o,
                               const struct wanted_partition *p, uint64_t version)
{
    for (const struct wanted_replica *x = p->replicas; x < p->replicas + p->n; x++) {
        struct replica_report report;
        struct session_facts broker;
        if (sessions_report(o->sessions, x->broker, p->raft_group, x->replica_id, &report) &&
            report.is_restored && sessions_find(o->sessions, x->broker, &broker) &&
            broker.image_version >= version)
            return true;
    }
    return false;
}

static bool has_progress(const struct cluster_restore_opts *o, const struct topic_row *restored,
                         struct arena *arena, struct err *detail)
{
    struct topic_row offsets;
    if (query_topic_by_name(restore_store(o), arena, slice_of_text(CONSUMER_OFFSETS_TOPIC),
                            &offsets) != STATUS_OK)
        return true;
    const struct wanted_partition *all =
        reconciler_topic_partitions(o->reconciler, offsets.topic_id);
    for (int32_t i = 0; i < offsets.partitions; i++) {
        if (all != NULL && has_loaded_offsets(o, &all[i], restored->version)) continue;
        err_set(detail, "restoring the groups' offsets: waiting for %s-%d", offsets.name, (int)i);
        return false;
    }
    return true;
}

static bool has_staging_topics(const struct cluster_restore_opts *o, struct uuid topic_id,
                               struct err *detail)
{
    struct uuid id = { 0 };
    int64_t partitions;
    while (query_next_staging_topic(restore_store(o), topic_id, &id, &partitions)) {
        if (!restore_plan_fills(restore_store(o), id)) continue;
        err_set(detail, "restoring the pending messages of its staging topics");
        return false;
    }
    return true;
}

/* Sets `detail` unless the restore is complete or canceled. */
static bool is_over(const struct topic_restore *r, const struct topic_restore_plan *plan,
                    struct arena *arena, struct err *detail)
{
    struct restore_progress progress = { 0 };
    struct topic_row row;
    if (query_topic_by_id(restore_store(r->opts), arena, plan->topic_id, &row) != STATUS_OK)
        return true;
    const struct wanted_partition *all =
        reconciler_topic_partitions(r->opts->reconciler, plan->topic_id);
    if (all == NULL) return false;
    uint32_t n = plan->partitions.n > 0 ? plan->partitions.n : (uint32_t)row.partitions;
    for (uint32_t i = 0; i < n; i++) {
        int32_t partition = plan->partitions.n > 0 ? plan->partitions.at[i] : (int32_t)i;
        ASSERT(partition < row.partitions);
        restore_progress_add(&progress, r->opts, &all[partition]);
    }
    if (progress.waiting != NULL) restore_progress_describe(&progress, r->opts, "records", detail);
    return progress.waiting == NULL && has_staging_topics(r->opts, row.topic_id, detail) &&
           (plan->progress_since_ms == 0 || has_progress(r->opts, &row, arena, detail));
}

static void on_ended(struct command_op *op, enum status result)
{
    CONTAINER_OF(op, struct topic_restore, ending)->is_ending = false;
}

void topic_restore_step(struct topic_restore *r)
{
    struct arena arena;
    struct err detail;
    for (struct topic_preview *p = r->previews; p < r->previews + LIMIT_TOPIC_RESTORES; p++)
        if (env_now_ms(r->opts->env) >= p->asked_ms + RESTORE_PREVIEW_KEPT_MS) drop_preview(p);
    arena_init(&arena, SIZE_MAX);
    const struct topic_restore_plan_array topics =
        restore_plan_of(restore_store(r->opts), &arena).topics;
    for (uint32_t i = 0; i < topics.n && !r->is_ending; i++) {
        const struct topic_restore_plan *plan = &topics.at[i];
        if (plan->is_done || !is_over(r, plan, &arena, &detail)) continue;
        r->is_ending = true;
        r->ending = (struct command_op){ .cb = on_ended };
        command_start(r->opts->metadata, &r->ending,
                      &(struct metadata_command){
                          .kind = METADATA_COMMAND_UPDATE_RESTORE_PLAN,
                          .update_restore_plan = { .restored_topic_id = plan->topic_id,
                                                   .restored_nonce = plan->nonce } });
    }
    arena_close(&arena);
}

static void describe_progress(const struct topic_restore *r, const struct topic_restore_plan *plan,
                              struct restore_call *call)
{
    struct err detail = { "finishing" };
    call->response.state =
        plan->is_done ? RESTORE_CLUSTER_STATE_DONE : RESTORE_CLUSTER_STATE_RUNNING;
    if (plan->is_done) return;
    (void)is_over(r, plan, &call->arena, &detail);
    call->response.detail = arena_slice(&call->arena, slice_of_text(detail.text));
}

/* ---- step 2 ---- */

/* The partitions of a restore that still runs stay in the plan. */
static struct int32_array partitions_to_await(const struct topic_choice *choice,
                                              struct arena *arena)
{
    if (choice->earlier == NULL || choice->earlier->is_done) return choice->partitions;
    size_t n = (size_t)choice->topic.row.partitions;
    const struct int32_array *earlier = &choice->earlier->partitions;
    struct int32_array all = { .at = arena_array(arena, n, sizeof *all.at) };
    bool *is_awaited = memset(arena_array(arena, n, sizeof(bool)), 0, n * sizeof(bool));
    for (uint32_t i = 0; i < earlier->n; i++) is_awaited[earlier->at[i]] = true;
    for (uint32_t i = 0; i < choice->partitions.n; i++) is_awaited[choice->partitions.at[i]] = true;
    for (size_t i = 0; i < n; i++)
        if (is_awaited[i]) all.at[all.n++] = (int32_t)i;
    return all;
}

/* Brokers and clients ignore a leader whose term is below one that they have seen. The lost replicas
 * may have had terms that no broker has reported to this controller. */
static uint32_t term_above_lost_replicas(const struct cluster_restore_opts *o)
{
    uint32_t reported = sessions_highest_term(o->sessions),
             floor = query_term_floor(restore_store(o));
    return (reported > floor ? reported : floor) + 10 * REFOUND_TERMS_MISSED_MAX;
}

/* The offsets in a deleted topic were deleted with it. If that time is unknown, it was at most two
 * grace periods ago, because a new leader of the controllers begins the period again. */
static int64_t progress_since_ms(const struct cluster_restore_opts *o, struct uuid source_id,
                                 struct arena *arena)
{
    struct topic_row row;
    bool is_live = query_topic_by_id(restore_store(o), arena, source_id, &row) == STATUS_OK &&
                   row.state == TOPIC_ACTIVE;
    if (is_live) return env_wall_ms(o->env);
    int64_t deleted_ms = query_topic_deleted_ms(restore_store(o), source_id);
    return (deleted_ms != 0 ? deleted_ms : env_wall_ms(o->env)) -
           2 * o->config->remote.delete_after_ms;
}

static struct restored_copy_array staging_copies(const struct topic_restore *r,
                                                 const struct topic_choice *choice,
                                                 const struct restore_target *target,
                                                 struct restore_call *call)
{
    struct restored_copy_array copies = { .at = arena_array(&call->arena, choice->staging_n,
                                                            sizeof *copies.at) };
    for (const struct source_topic *t = choice->staging; copies.n < choice->staging_n; t++) {
        struct topic_restore_plan plan = { .source_topic_id = t->row.topic_id,
                                           .source_name = slice_of_text(t->row.name),
                                           .skips_gaps = call->request->skips_gaps };
        uint8_t random[sizeof(struct uuid)];
        env_random(r->opts->env, &plan.nonce, sizeof plan.nonce);
        env_random(r->opts->env, random, sizeof random);
        plan.topic_id = staging_topic_id(uuid_from_random(random));
        copies.at[copies.n++] =
            (struct restored_copy){ .plan = plan,
                                    .name = plan.source_name,
                                    .replication_wish = t->row.replication_wish,
                                    .configs = t->configs,
                                    .partitions = restore_place(target, &call->arena, &t->row) };
    }
    return copies;
}

static void set_command(const struct topic_restore *r, const struct topic_choice *choice,
                        const struct restore_target *target, struct restore_call *call)
{
    struct topic_row row = choice->topic.row;
    struct topic_restore_plan plan = { .topic_id = row.topic_id,
                                       .source_topic_id = row.topic_id,
                                       .source_name = call->request->topic->name,
                                       .partitions = partitions_to_await(choice, &call->arena),
                                       .skips_gaps = call->request->skips_gaps };
    uint8_t random[sizeof(struct uuid)];
    env_random(r->opts->env, &plan.nonce, sizeof plan.nonce);
    if (choice->restores_progress)
        plan.progress_since_ms = progress_since_ms(r->opts, row.topic_id, &call->arena);
    if (choice->kind == TOPIC_CHOICE_IN_PLACE) {
        if (store_feature_level(restore_store(r->opts)) >= FEATURE_LEVEL_8)
            plan.restores_in_place =
                1 + (choice->earlier != NULL ? choice->earlier->restores_in_place : 0);
        row.partitions = (int32_t)choice->partitions.n;
        call->command = (struct metadata_command){
            .kind = METADATA_COMMAND_RESTORE_PARTITIONS,
            .restore_partitions = { .plan = plan,
                                    .checked_version = row.version,
                                    .highest_term = term_above_lost_replicas(r->opts),
                                    .partitions = choice->partitions,
                                    .placements = restore_place(target, &call->arena, &row) }
        };
        return;
    }
    env_random(r->opts->env, random, sizeof random);
    plan.topic_id = uuid_from_random(random);
    if (is_staging_topic(row.topic_id)) plan.topic_id = staging_topic_id(plan.topic_id);
    call->command =
        (struct metadata_command){ .kind = METADATA_COMMAND_RESTORE_TOPIC,
                                   .restore_topic = { .plan = plan,
                                                      .name = slice_of_text(row.name),
                                                      .created_ms = env_wall_ms(r->opts->env),
                                                      .replication_wish = row.replication_wish,
                                                      .configs = choice->topic.configs,
                                                      .partitions =
                                                          restore_place(target, &call->arena, &row),
                                                      .queue_group = choice->queue_group } };
    call->command.restore_topic.staging = staging_copies(r, choice, target, call);
}

/* ---- step 1 ---- */

static bool are_equal(struct int32_array a, struct int32_array b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.at, b.at, a.n * sizeof *a.at) == 0);
}

static bool is_listing_of(const struct restore_source *s, const struct topic_choice *choice)
{
    return uuid_equal(s->topics->row.topic_id, choice->topic.row.topic_id) &&
           are_equal(s->partitions, choice->partitions);
}

/* A new caller takes the slot that was not asked for longest. */
static const struct restore_source *list_source(struct topic_restore *r,
                                                const struct restore_cluster_request *q,
                                                const struct topic_choice *choice)
{
    struct topic_preview *slot = NULL, *oldest = r->previews;
    for (struct topic_preview *p = r->previews; p < r->previews + LIMIT_TOPIC_RESTORES; p++) {
        if (p->source != NULL && p->token == q->token && is_listing_of(p->source, choice)) slot = p;
        if (p->asked_ms < oldest->asked_ms) oldest = p;
    }
    if (slot == NULL) {
        const struct restore_source_opts opts = restore_source_opts_of(r->opts, q->skips_gaps);
        slot = oldest;
        drop_preview(slot);
        slot->source = restore_source_of_topic(&opts, restore_store(r->opts), &choice->topic,
                                               choice->partitions);
        slot->token = q->token;
    }
    slot->asked_ms = env_now_ms(r->opts->env);
    return slot->source;
}

/* The brokers of a lost partition are probably lost too, although they are still registered. */
static void omit_offline_brokers(const struct restore_target *target)
{
    for (size_t i = 0; i < target->brokers_n; i++)
        target->brokers[i].usable &= !target->brokers[i].is_offline;
}

static bool can_place(const struct topic_choice *choice, const struct restore_target *target,
                      struct err *why)
{
    for (size_t i = 0; i < choice->staging_n; i++)
        if (!restore_can_place(&choice->staging[i], target, why)) return false;
    return restore_can_place(&choice->topic, target, why);
}

static void describe_preview(const struct topic_restore *r, struct topic_choice *choice,
                             const struct restore_source *source, struct restore_call *call)
{
    const struct restore_target target = restore_target_of(r->opts, &call->arena);
    struct restore_cluster_preview *p = call->response.preview =
        arena_alloc(&call->arena, sizeof *p);
    struct restore_cluster_topic *summary = &source->topics->summary;
    bool is_copy = choice->kind == TOPIC_CHOICE_COPY;
    struct err why;
    *p = (struct restore_cluster_preview){ .topics = { .at = summary, .n = 1 } };
    call->response.state = RESTORE_CLUSTER_STATE_READY;
    if (is_copy) {
        choice->topic.row.partitions = summary->partitions;
        summary->unuploaded_offsets = kept_parts_unuploaded_offsets(&choice->topic.configs);
        p->former_sources = choice->former_sources;
        p->former_subscribers = choice->former_subscribers;
        p->staging_topics.at =
            arena_array(&call->arena, choice->staging_n, sizeof *p->staging_topics.at);
        for (size_t i = 0; i < choice->staging_n; i++)
            p->staging_topics.at[p->staging_topics.n++] =
                slice_of_text(choice->staging[i].row.name);
    } else {
        omit_offline_brokers(&target);
        p->lost_partitions = choice->partitions;
        p->restored_end_offsets = source->preview.restored_end_offsets;
    }
    if (summary->kind == RESTORE_CLUSTER_TOPIC_KIND_STAGING)
        p->obstacle = slice_of_text(
            "a staging topic's lost partition returns only with `flotilla cluster restore`");
    else if (summary->kind != RESTORE_CLUSTER_TOPIC_KIND_TIERED)
        p->obstacle = slice_of_text("the topic is not tiered");
    else if (is_copy && ((summary->offsets == 0 && choice->staging_n == 0) ||
                         call->request->topic->partition >= summary->partitions))
        p->obstacle = slice_of_text("no record would return from the bucket");
    else if (call->request->action == RESTORE_CLUSTER_ACTION_START_TOPIC &&
             !are_equal(p->lost_partitions, call->request->topic->confirmed_partitions))
        p->obstacle =
            slice_of_text("other partitions are lost than in the preview; run the command again");
    else if (!can_place(choice, &target, &why))
        p->obstacle = arena_slice(&call->arena, slice_of_text(why.text));
    else
        set_command(r, choice, &target, call);
}

enum status topic_restore_describe(struct topic_restore *r, struct restore_call *call)
{
    struct topic_choice choice;
    enum bucket_ownership ownership = bucket_owner(r->opts->node->bucket).ownership;
    err_set(&call->err, "the whole cluster is being restored; see `flotilla cluster restore`");
    if (restore_state_of(restore_store(r->opts)).restore_id != 0) return STATUS_CONFLICT;
    err_set(&call->err,
            "this cluster is not known to own its bucket; see `flotilla remote status`");
    if (ownership != BUCKET_OWNER_SELF)
        return ownership == BUCKET_OWNER_OTHER ? STATUS_CONFLICT : STATUS_NOT_READY;
    enum status s = topic_choice_make(r->opts, call, &choice);
    if (s != STATUS_OK) return s;
    if (choice.kind == TOPIC_CHOICE_FOLLOW) {
        describe_progress(r, choice.earlier, call);
        return STATUS_OK;
    }
    const struct restore_source *source = list_source(r, call->request, &choice);
    call->err = source->detail;
    call->response.state = RESTORE_CLUSTER_STATE_READING;
    call->response.detail = slice_of_text(source->detail.text);
    if (source->state == SOURCE_READY) describe_preview(r, &choice, source, call);
    return source->state == SOURCE_FAILED ? STATUS_IO : STATUS_OK;
}
