/* Deletes the finished records of a topic with queue retention:
 *
 * 1. A retention check names the offset below which the partition needs no record, and a higher one
 *    below which it needs only some.
 * 2. The leader asks partition 0 for its groups. A group without members has no state in a
 *    partition that was added later, but will start at its beginning.
 * 3. If the partition was a mirror's copy, the leader asks each group's coordinator whether the
 *    group's progress is final. A switch does not wait for the coordinators to undo the drills.
 *    A partition that is still a copy skips this, and only discards what its source has discarded.
 * 4. The leader asks each partition of __consumer_offsets for the lowest committed offset. Consumer
 *    groups keep their unread records for as long as ordinary retention would.
 * 5. The leader proposes the log start offset, no higher than what all groups have finished by now. It
 *    discards the finished records between that and the higher offset (share_discard.h).
 *
 * If a call fails or leadership ends, nothing is deleted, and a later check starts again. A failure
 * in step 4 still deletes the finished records that ordinary retention would delete.
 *
 * In step 2, partition 0 confirms its leadership before it names the groups. A partition keeps
 * all its records while it has no state for one of them, or for the topic's
 * flotilla.queue.group.
 *
 * Deletions and rewinds exclude each other at the leader. A deletion stays below every share
 * change that is not applied yet, and a reset treats a proposed log start as final.
 * A new leader has applied all earlier entries before it does either. */
#include "broker/share/share_retention.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/coordinator/coordinator_shard.h"
#include "broker/coordinator/lowest_commit_call.h"
#include "broker/metadata/cluster_restore.h"
#include "broker/partition/partition_gap.h"
#include "broker/share/feed.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"
#include "common/base/order.h"
#include "common/base/queue_names.h"
#include "common/config/internal_topic.h"
#include "proto/gen/share_calls.h"

enum { CALL_TIMEOUT_MS = 10000, ABSENT_GROUP_POLL_MS = 5000 };

static bool is_absent(const struct share_partition *sp, struct slice group_id)
{
    return group_id.n > 0 && share_state_find(&sp->state, group_id) == NULL;
}

struct share_holder share_retention_holder(const struct share_partition *sp)
{
    uint64_t start = partition_next_log_start(sp->partition);
    struct slice queue_group = slice_of_text(partition_spec(sp->partition)->config.queue_group);
    struct buf *absent = sp->retention.absent_group;
    if (is_absent(sp, queue_group)) return (struct share_holder){ queue_group, start };
    if (absent != NULL && is_absent(sp, buf_slice(absent)))
        return (struct share_holder){ buf_slice(absent), start };
    struct share_holder holder = { slice_of_text(""), start };
    for (const struct share_group_state *g = NULL; (g = share_state_next(&sp->state, g)) != NULL;) {
        uint64_t offset = (uint64_t)(g->ranges.n > 0 ? g->ranges.at[0].first_offset : g->frontier);
        if (holder.group_id.n == 0 || offset < holder.offset)
            holder = (struct share_holder){ g->group_id, offset };
    }
    if (holder.group_id.n == 0 || redrive_alone_finishes(sp)) {
        uint64_t offset = (uint64_t)redrive_first_unfinished(sp, (int64_t)start);
        if (holder.group_id.n == 0 || offset <= holder.offset)
            holder = (struct share_holder){ slice_of_text(""), offset };
    }
    if (holder.offset < start) holder.offset = start;
    return holder;
}

static uint64_t first_unfinished_offset(const void *state)
{
    return share_retention_holder(state).offset;
}

/* ---- topics without queue retention ---- */

/* A topic's own setting is a decision about its jobs, which a default for all topics is not. */
static bool inherits_retention(const struct share_partition *sp)
{
    const struct cluster_topic *t =
        cluster_topic_by_id(sp->service->opts.cluster, partition_spec(sp->partition)->id.topic_id);
    for (size_t i = 0; t != NULL && i < t->configs_n; i++)
        if (strcmp(t->configs[i].name, "retention.ms") == 0 ||
            strcmp(t->configs[i].name, TOPIC_QUEUE_RETENTION) == 0)
            return false;
    return true;
}

/* SQS reports retention.ms as the period of such a topic's queue, so its messages expire. */
static uint64_t first_offset_spared_for(const struct share_partition *sp,
                                        const struct share_group_state *g)
{
    return share_is_queue_group(sp->partition, g->group_id) ? UINT64_MAX
                                                            : (uint64_t)feed_start_offset(g);
}

static uint64_t first_spared_offset(const void *state)
{
    const struct share_partition *sp = state;
    if (!inherits_retention(sp)) return UINT64_MAX;
    if (cluster_restores_progress(sp->service->opts.cluster,
                                  partition_spec(sp->partition)->id.topic_id))
        return 0;
    uint64_t offset = feed_first_unforwarded_offset(sp); /* which includes uncommitted resets */
    for (const struct share_group_state *g = NULL; (g = share_state_next(&sp->state, g)) != NULL;)
        offset = min_u64(offset, first_offset_spared_for(sp, g));
    return offset;
}

bool share_retention_is_overdue(const struct share_partition *sp, const struct share_group_state *g)
{
    uint64_t offset =
        max_u64(first_offset_spared_for(sp, g), partition_next_log_start(sp->partition));
    return offset < sp->retention.overdue_offset && inherits_retention(sp);
}

/* ---- step 5 ---- */

/* A reset that has not committed yet precedes the new start in the log. */
static void delete_below(struct share_partition *sp, uint64_t offset)
{
    const struct topic_config *config = &partition_spec(sp->partition)->config;
    uint64_t discard_end_offset = offset;
    offset = min_u64(offset, sp->retention.start_offset_max);
    offset = min_u64(offset, first_unfinished_offset(sp));
    offset = min_u64(offset, share_writer_lowest_offset(&sp->writer));
    offset = min_u64(offset, forwarder_first_open_offset(sp->partition));
    if (!config->has_queue_retention || !config->is_deleted) return;
    if (sp->retention.skips_coordinators && partition_check_writable(sp->partition) == STATUS_OK)
        return;
    partition_retain_from(sp->partition, offset);
    share_discard_below(sp, discard_end_offset);
}

/* ---- step 4 ---- */

static const struct cluster_topic *offsets_topic(const struct share_partition *sp)
{
    return cluster_topic_by_name(sp->service->opts.cluster, slice_of_text(CONSUMER_OFFSETS_TOPIC));
}

static void ask_for_commits(struct share_partition *sp, int32_t offsets_partition);

static void on_lowest_commit(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct share_partition *sp = CONTAINER_OF(call, struct share_partition, retention.call);
    struct share_retention *r = &sp->retention;
    struct lowest_commit_reply reply = { .offset = 0 };
    struct reader bytes = reader_of(body);
    r->is_calling = false;
    if (error == KAFKA_NONE) lowest_commit_reply_decode(&bytes, 0, NULL, &reply);
    if (!reader_ok(&bytes)) reply.offset = 0;
    if (reply.offset >= 0)
        r->deletable_offset = min_u64(r->deletable_offset, (uint64_t)reply.offset);
    ask_for_commits(sp, call->partition + 1);
}

static void ask_for_commits(struct share_partition *sp, int32_t offsets_partition)
{
    struct share_retention *r = &sp->retention;
    const struct cluster_topic *offsets = offsets_topic(sp);
    bool may_miss_groups = offsets == NULL && cluster_is_incomplete(sp->service->opts.cluster);
    if (r->deletable_offset <= r->expired_offset || may_miss_groups) {
        delete_below(sp, r->expired_offset);
        return;
    }
    r->call = (struct leader_call){ .partition = offsets_partition,
                                    .timeout_ms = CALL_TIMEOUT_MS,
                                    .cb = on_lowest_commit };
    r->is_calling = lowest_commit_call_start(sp->service->opts.channel, sp->service->opts.cluster,
                                             partition_spec(sp->partition), &r->call);
    if (!r->is_calling) delete_below(sp, r->deletable_offset);
}

static void delete_if_read(struct share_partition *sp)
{
    struct share_retention *r = &sp->retention;
    r->expired_offset = min_u64(r->deletable_offset, partition_queue_expired_offset(sp->partition));
    if (partition_spec(sp->partition)->config.role.keeps_finished)
        r->deletable_offset = r->expired_offset;
    ask_for_commits(sp, 0);
}

/* ---- step 3 ---- */

/* The order is that of the ids, because groups can be deleted between two calls. */
static const struct share_group_state *group_after(const struct share_partition *sp,
                                                   struct slice id)
{
    const struct share_group_state *next = NULL;
    for (const struct share_group_state *g = NULL; (g = share_state_next(&sp->state, g)) != NULL;)
        if (slice_compare(g->group_id, id) > 0 &&
            (next == NULL || slice_compare(g->group_id, next->group_id) < 0))
            next = g;
    return next;
}

static void ask_coordinator(struct share_partition *sp, struct slice group_id);

static void on_final(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct share_partition *sp = CONTAINER_OF(call, struct share_partition, retention.call);
    struct share_retention *r = &sp->retention;
    r->is_calling = false;
    if (error != KAFKA_NONE) return;
    const struct share_group_state *next = group_after(sp, buf_slice(r->asked_group));
    if (next != NULL)
        ask_coordinator(sp, next->group_id);
    else
        delete_if_read(sp);
}

bool share_call_coordinator(const struct share_partition *sp, struct slice group_id,
                            struct leader_call *call)
{
    const struct rlog_id *id = &partition_spec(sp->partition)->id;
    const struct cluster_topic *offsets = offsets_topic(sp);
    if (offsets == NULL || offsets->partitions_n == 0) return false;
    struct queue_open_call body = { group_id, id->topic_id, id->partition };
    struct writer w;
    writer_init(&w, NULL);
    queue_open_call_encode(&w, 0, &body);
    call->topic_id = offsets->topic_id;
    call->partition = coordinator_partition(group_id, (int32_t)offsets->partitions_n);
    call->timeout_ms = CALL_TIMEOUT_MS;
    leader_call_start(sp->service->opts.channel, call, writer_finish_buf(&w));
    return true;
}

static void ask_coordinator(struct share_partition *sp, struct slice group_id)
{
    struct share_retention *r = &sp->retention;
    buf_unref(r->asked_group);
    r->asked_group = buf_copy(NULL, group_id);
    r->call = (struct leader_call){ .kind = LEADER_CALL_SHARE_FINAL, .cb = on_final };
    r->is_calling = share_call_coordinator(sp, group_id, &r->call);
}

static void delete_if_final(struct share_partition *sp, uint64_t offset)
{
    struct partition *p = sp->partition;
    /* A restore brings the groups back one by one, so the slowest may still be missing. */
    if (cluster_restores_progress(sp->service->opts.cluster, partition_spec(p)->id.topic_id))
        return;
    if (sp->retention.is_calling || offset <= partition_next_log_start(p)) return;
    sp->retention.deletable_offset = offset;
    sp->retention.skips_coordinators = partition_check_writable(p) != STATUS_OK;
    if (partition_extension(p, EXTENSION_MIRROR) == NULL) {
        delete_if_read(sp);
    } else if (sp->retention.skips_coordinators) {
        sp->retention.start_offset_max = 0; /* only the source moves the log start offset */
        delete_if_read(sp);
    } else {
        /* Without a group, only redrives finish records. */
        const struct share_group_state *first = group_after(sp, slice_of_text(""));
        char of_redrives[LIMIT_TOPIC_NAME + sizeof REDRIVE_GROUP_SUFFIX];
        snprintf(of_redrives, sizeof of_redrives, "%s" REDRIVE_GROUP_SUFFIX,
                 partition_spec(p)->topic);
        ask_coordinator(sp, first != NULL ? first->group_id : slice_of_text(of_redrives));
    }
}

/* ---- step 2 ---- */

struct groups_call {
    struct partition *partition;
    struct leader_caller caller;
    struct partition_confirm confirm;
};

static struct buf *encode_groups(const struct share_partition *sp)
{
    struct slice ids[SHARE_GROUPS_MAX];
    struct share_group_list list = { .group_ids.at = ids };
    for (const struct share_group_state *g = NULL;
         sp != NULL && (g = share_state_next(&sp->state, g)) != NULL;)
        ids[list.group_ids.n++] = g->group_id;
    struct writer w;
    writer_init(&w, NULL);
    share_group_list_encode(&w, 0, &list);
    return writer_finish_buf(&w);
}

static void on_confirmed(struct partition_confirm *confirm, enum status result)
{
    struct groups_call *c = CONTAINER_OF(confirm, struct groups_call, confirm);
    if (result == STATUS_OK && partition_replica(c->partition) != NULL)
        leader_reply(c->caller, KAFKA_NONE,
                     encode_groups(partition_extension(c->partition, EXTENSION_SHARE)));
    else
        leader_reply(c->caller, LEADER_REPLY_RETRY, NULL);
    partition_release(c->partition);
    free(c);
}

void share_retention_serve_groups(void *service, struct partition *p, struct slice body,
                                  struct leader_caller caller)
{
    struct groups_call *c = malloc(sizeof *c);
    ASSERT(c != NULL);
    *c = (struct groups_call){ .partition = p, .caller = caller, .confirm.cb = on_confirmed };
    partition_hold(p);
    partition_confirm_start(p, &c->confirm);
}

/* Returns false for a malformed reply. */
static bool find_absent_group(struct share_partition *sp, struct slice reply)
{
    struct share_retention *r = &sp->retention;
    struct arena arena;
    arena_init(&arena, LIMIT_COMMAND_BYTES);
    struct reader bytes = reader_of(reply);
    struct share_group_list list;
    share_group_list_decode(&bytes, 0, &arena, &list);
    if (reader_ok(&bytes)) {
        buf_unref(r->absent_group);
        r->absent_group = NULL;
        for (uint32_t i = 0; i < list.group_ids.n && r->absent_group == NULL; i++)
            if (is_absent(sp, list.group_ids.at[i]))
                r->absent_group = buf_copy(NULL, list.group_ids.at[i]);
    }
    arena_close(&arena);
    return reader_ok(&bytes);
}

static void ask_for_groups(struct share_partition *sp, uint64_t deletable_offset);

static void on_poll(struct env_timer *t)
{
    ask_for_groups(CONTAINER_OF(t, struct share_partition, retention.timer), 0);
}

static void on_groups(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct share_partition *sp = CONTAINER_OF(call, struct share_partition, retention.call);
    struct share_retention *r = &sp->retention;
    r->is_calling = false;
    if (error != KAFKA_NONE || !find_absent_group(sp, reply)) return;
    if (r->absent_group == NULL)
        delete_if_final(sp, r->deletable_offset);
    else if (partition_spec(sp->partition)->config.has_queue_retention)
        env_timer_start(sp->service->opts.env, &r->timer, ABSENT_GROUP_POLL_MS, on_poll);
}

static void ask_for_groups(struct share_partition *sp, uint64_t deletable_offset)
{
    struct share_retention *r = &sp->retention;
    if (r->is_calling) return;
    r->is_calling = true;
    r->deletable_offset = deletable_offset;
    r->call = (struct leader_call){ .kind = LEADER_CALL_SHARE_GROUPS,
                                    .topic_id = partition_spec(sp->partition)->id.topic_id,
                                    .partition = 0,
                                    .timeout_ms = CALL_TIMEOUT_MS,
                                    .cb = on_groups };
    leader_call_start(sp->service->opts.channel, &r->call, buf_copy(NULL, slice_of_text("")));
}

/* ---- leaders that have missed the setting ---- */

/* A broker that was down when the setting was turned on can lead without reaching a controller. It
 * has applied the log by then, so the log tells it.
 *
 * The mark is a share entry without changes, which a leader writes when the setting is turned
 * on, and at its first retention check. Replicas keep its metadata version as queue_version. A
 * leader with older metadata deletes nothing, and treats dead letters as moves. */
static void mark_queue(void *state)
{
    struct share_partition *sp = state;
    sp->retention.has_marked_queue = share_partition_leads(sp) &&
                                     partition_check_writable(sp->partition) == STATUS_OK &&
                                     cluster_restore_id(sp->service->opts.cluster) == 0;
    if (sp->retention.has_marked_queue) share_writer_mark_queue(&sp->writer);
}

static bool has_missed_setting(const void *state)
{
    const struct share_partition *sp = state;
    return cluster_version(sp->service->opts.cluster) < sp->state.queue_version;
}

/* ---- step 1 ---- */

static void watch_progress(struct share_partition *sp)
{
    struct share_retention *r = &sp->retention;
    uint64_t offset = first_unfinished_offset(sp);
    bool is_overdue = offset < partition_high_watermark(sp->partition) &&
                      partition_queue_has_low_disk(sp->partition);
    r->is_stalled = is_overdue && r->was_overdue && offset == r->checked_offset;
    r->was_overdue = is_overdue;
    r->checked_offset = offset;
}

/* A marker behind the last job would otherwise count as an unfinished record until a worker fetches. */
static void advance_idle_groups(struct share_partition *sp)
{
    if (partition_check_writable(sp->partition) != STATUS_OK) return;
    for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
        if (d->is_feed) continue;
        if (d->window.end_offset == d->checked_end_offset) share_delivery_skip_markers(d);
        d->checked_end_offset = d->window.end_offset;
    }
}

static void on_retention_check(void *state, uint64_t deletable_offset)
{
    struct share_partition *sp = state;
    struct partition *p = sp->partition;
    if (!share_partition_leads(sp)) return;
    advance_idle_groups(sp);
    sp->retention.overdue_offset = partition_may_be_queue(p) ? 0 : deletable_offset;
    if (!partition_spec(p)->config.has_queue_retention) return;
    if (!sp->retention.has_marked_queue) mark_queue(sp);
    watch_progress(sp);
    struct partition_facts facts;
    partition_facts(p, &facts);
    sp->retention.log_start_offset = facts.log_start_offset;
    sp->retention.start_offset_max = deletable_offset;
    uint64_t discard_end_offset = share_discard_plan(sp);
    if (discard_end_offset > deletable_offset) deletable_offset = discard_end_offset;
    if (partition_spec(p)->id.partition == 0)
        delete_if_final(sp, deletable_offset);
    else if (partition_next_log_start(p) < partition_high_watermark(p))
        ask_for_groups(sp, deletable_offset);
}

/* A queue's group has no state before the first receive, and so cannot count what expires. */
void share_retention_note_log_start(struct share_partition *sp, uint64_t offset)
{
    const struct partition_spec *spec = partition_spec(sp->partition);
    struct slice group_id = slice_of_text(spec->config.queue_group);
    char group[GROUP_ID_LABEL_SIZE];
    uint64_t previous = sp->retention.log_start_offset;
    sp->retention.log_start_offset = offset;
    if (!spec->config.role.has_period || !is_absent(sp, group_id) ||
        !partition_starts_by_retention(sp->partition))
        return;
    uint64_t expired = partition_count_offsets(sp->partition, previous, offset);
    group_id_label(group_id, group);
    *metric_counter(sp->service->counter_families[SHARE_COUNT_EXPIRED],
                    (const char *const[]){ group, spec->topic }) += expired;
    share_findings_note_expired(sp, group_id, expired);
}

static void add_unfinished(const void *state, struct offset_set *out)
{
    share_discard_add_unfinished(state, out);
}

static const struct offset_set *discarded(const void *state)
{
    return &((const struct share_partition *)state)->state.discarded;
}

void share_retention_resign(struct share_partition *sp)
{
    struct share_retention *r = &sp->retention;
    if (r->is_calling) leader_call_cancel(&r->call);
    env_timer_stop(sp->service->opts.env, &r->timer);
    buf_unref(r->absent_group);
    buf_unref(r->asked_group);
    share_discard_close(&r->discard);
    *r = (struct share_retention){ 0 };
}

const struct queue_readers share_queue_readers = {
    .first_unfinished_offset = first_unfinished_offset,
    .first_spared_offset = first_spared_offset,
    .add_unfinished = add_unfinished,
    .discarded = discarded,
    .follow_source = share_discard_follow_source,
    .on_retention_check = on_retention_check,
    .on_enabled = mark_queue,
    .first_unforwarded_offset = feed_first_unforwarded_offset,
    .has_missed_setting = has_missed_setting,
};
