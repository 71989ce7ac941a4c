/* A confirmed promotion ends in these steps:
 *
 * 1. Compare topics, settings, ACLs and quotas once more, until nothing is left to change. Wait for
 *    the coordinators to copy the progress of the source's groups once more.
 * 2. Wait until every topic that is being promoted is ready (promotion_plan.h), and then copy the
 *    schemas once more.
 * 3. Commit the phase `ending` for all of them at once, with the source's ends. A cancellation that is
 *    committed first makes this command fail.
 * 4. Wait until the leaders of a topic report their end entries, and commit `ended` with the offsets.
 *
 * A failover starts at step 4. A new controller leader starts again at step 1 or 4.
 *
 * In step 1, the wait for the groups takes at most ten seconds. In step 2, the time for which
 * the source's end offsets have not changed includes the phase `holding`. Only time between two
 * responses counts, so a silent source does not count as idle.
 *
 * The command of step 3 names the version of the mirror that was checked, so a new topic or
 * partition that commits first makes it fail too. The leader lists the source's topics every
 * second, and reports one that is created after the last listing as source_written.
 *
 * A staging topic that stayed a copy after its target's switch would follow the source's
 * deliveries, and drop those messages. No staging topic is therefore ever in an earlier phase
 * than a target that is still copied. Both ends of a subscription stay in the same phase. */
#include "controller/mirror/mirror_watch.h"

#include "common/base/assert.h"
#include "controller/mirror/group_status.h"
#include "controller/mirror/promotion_plan.h"
#include "controller/mirror/schema_sync.h"
#include "controller/mirror/staging_check.h"
#include "controller/mirror/user_check.h"
#include "controller/state/mirrored_subscriptions.h"
#include "proto/gen/api.h"

/* A group that cannot be copied must not prevent the promotion. */
enum { GROUPS_WAIT_MAX_MS = 10000 };

static const struct watched_topic *find_uncreated(const struct mirror_watch *w)
{
    for (const struct watched_topic *t = w->watched; t != NULL; t = t->hh.next)
        if (mirror_watch_lacks(w, t)) return t;
    return NULL;
}

/* Share groups stop following the source with the promotion, and would repeat what they had finished
 * since the last round. Only a Flotilla reports all of that, so other migrations are not delayed. */
static bool awaits_groups(const struct mirror_watch *w)
{
    int64_t waited_ms = mirror_watch_age_ms(w, w->confirmed_ms);
    if (waited_ms < 0 || waited_ms >= GROUPS_WAIT_MAX_MS || w->client == NULL ||
        kafka_client_version(w->client, API_DESCRIBE_MIRRORS) < 0)
        return false;
    for (size_t i = 0; i < broker_reports_count(w->all->reports); i++) {
        const struct mirror_report_coordinator *c = group_status_of_broker(w, i);
        if (c != NULL && c->partitions > 0 &&
            (c->offsets_age_ms < 0 ||
             c->offsets_age_ms + broker_reports_age_ms(w->all->reports, i) > waited_ms))
            return true;
    }
    return false;
}

bool promotion_is_held_back(const struct mirror_watch *w, struct err *why)
{
    bool is_whole = w->row.stored.phase == MIRROR_PHASE_PROMOTING;
    const struct watched_topic *uncreated = is_whole ? find_uncreated(w) : NULL;
    if (w->row.stored.is_paused)
        err_set(why, "the mirror is paused");
    else if (w->reason != MIRROR_REASON_NONE)
        err_set(why, "the source cannot be read: %.400s", w->detail.text);
    else if (uncreated != NULL && uncreated->is_recreated)
        err_set(why, "topic %s was created again at the source, and is not copied",
                uncreated->name);
    else if (uncreated != NULL && uncreated->reason == MIRROR_REASON_NONE)
        err_set(why, "topic %s is being created", uncreated->name);
    else if (uncreated != NULL)
        err_set(why, "topic %s is not copied (%s); resolve that or exclude it", uncreated->name,
                mirror_reason_text(uncreated->reason));
    else if (w->topics_settled_ms < w->confirmed_ms)
        err_set(why, "topics and settings are being compared once more");
    else if (is_whole && w->access_settled_ms < w->confirmed_ms)
        err_set(why, "ACLs and quotas are being compared once more");
    else if (is_whole && user_check_holds_back(w))
        err_set(why, "users and revoked certificates are being compared once more");
    else if (staging_check_holds_back(w, why) || schema_sync_holds_back(w->schema_sync, why) ||
             mirrored_subscriptions_are_split(mirror_watch_store(w), w->row.stored.name, NULL, why))
        return true;
    else if (awaits_groups(w))
        err_set(why, "the progress of groups is being copied once more");
    else
        return false;
    return true;
}

static struct metadata_command_changed_topic *
add_change(struct metadata_command_change_mirror_topics *x, const struct mirror_topic_row *row,
           enum command_mirror_change change, struct arena *a)
{
    struct metadata_command_changed_topic *to = &x->topics.at[x->topics.n++];
    to->topic_id = row->topic_id;
    to->change = change;
    to->offsets.n = (uint32_t)row->partitions;
    to->offsets.at = arena_array(a, to->offsets.n, sizeof *to->offsets.at);
    ASSERT(to->offsets.at != NULL);
    return to;
}

static void plan_ended(const struct mirror_watch *w, struct arena *a,
                       struct metadata_command_change_mirror_topics *x)
{
    for (size_t i = 0; i < w->topics.n; i++) {
        const struct mirror_topic_row *row = &w->topics.at[i];
        struct observed_topic t;
        if (row->stored.phase != MIRROR_PHASE_ENDING || !mirror_watch_observe(w, row, a, &t) ||
            !promotion_plan_has_ended(&t))
            continue;
        int64_t *offsets = add_change(x, row, COMMAND_MIRROR_CHANGE_ENDED, a)->offsets.at;
        for (int32_t p = 0; p < row->partitions; p++)
            offsets[p] = t.partitions[p].report->end_entry_offset;
    }
}

static bool plan_ending(const struct mirror_watch *w, struct arena *a,
                        struct metadata_command_change_mirror_topics *x)
{
    struct err why;
    if (promotion_is_held_back(w, &why)) return false;
    for (size_t i = 0; i < w->topics.n; i++) {
        const struct mirror_topic_row *row = &w->topics.at[i];
        struct observed_topic t;
        if (row->stored.phase != MIRROR_PHASE_PROMOTING) continue;
        if (!mirror_watch_observe(w, row, a, &t) ||
            !promotion_plan_is_ready(&t, w->confirmed_ms, env_now_ms(w->env), &why))
            return false;
        int64_t *offsets = add_change(x, row, COMMAND_MIRROR_CHANGE_ENDING, a)->offsets.at;
        for (int32_t p = 0; p < row->partitions; p++)
            offsets[p] = row->stored.is_source_deleted ? -1 : t.ends[p].offset;
    }
    x->ends_mirror = w->row.stored.phase == MIRROR_PHASE_PROMOTING;
    return true;
}

static void on_proposed(struct command_op *op, enum status result)
{
    struct mirror_watch *w = CONTAINER_OF(op, struct mirror_watch, promotion_op);
    w->is_proposing_promotion = false;
    if (result == STATUS_OK && op->applied.status == STATUS_OK) mirroring_step_soon(w->all);
}

static void on_ending(struct command_op *op, enum status result)
{
    struct mirror_watch *w = CONTAINER_OF(op, struct mirror_watch, promotion_op);
    if (result == STATUS_OK && op->applied.status == STATUS_OK) {
        TRACE_INFO(w->env->trace, "source is copied, making its topics writable mirror=%s",
                   w->name);
        mirror_watch_audit(w, "AlterMirror", ACL_RESOURCE_CLUSTER, slice_of_text(ACL_CLUSTER_NAME),
                           "promotion completed");
    }
    on_proposed(op, result);
}

void promotion_step(struct mirror_watch *w)
{
    bool is_promoting =
        w->topics_in[MIRROR_PHASE_PROMOTING] > 0 || w->row.stored.phase == MIRROR_PHASE_PROMOTING;
    if (w->is_proposing_promotion || (!is_promoting && w->topics_in[MIRROR_PHASE_ENDING] == 0))
        return;
    struct arena arena;
    struct metadata_command command = { .kind = METADATA_COMMAND_CHANGE_MIRROR_TOPICS };
    struct metadata_command_change_mirror_topics *x = &command.change_mirror_topics;
    arena_init(&arena, SIZE_MAX);
    metadata_command_change_mirror_topics_init(x);
    x->name = w->row.stored.name;
    x->checked_version = w->row.version;
    ASSERT(metadata_command_changed_topic_array_init(&x->topics, &arena, (uint32_t)w->topics.n));
    x->topics.n = 0;
    plan_ended(w, &arena, x);
    bool has_ended = x->topics.n > 0;
    if (has_ended ||
        (is_promoting && schema_sync_finish(w->schema_sync, plan_ending(w, &arena, x)))) {
        w->is_proposing_promotion = true;
        w->promotion_op = (struct command_op){ .cb = has_ended ? on_proposed : on_ending };
        mirror_watch_propose(w, &w->promotion_op, &command);
    }
    arena_close(&arena);
}
