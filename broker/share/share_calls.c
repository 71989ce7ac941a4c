/* Serves the calls of the group coordinator and of ShareRecords at a partition's leader.
 *
 * 1. If the group is to start at a time, find that offset in the log. If it sets no start, find out
 *    what other groups have finished.
 * 2. Write the change, and wait until it is applied.
 * 3. Reply with the group's state.
 *
 * If leadership is lost at any step, the caller is told to send the call again. The state epoch makes
 * that harmless. */
#include <stdlib.h>

#include "broker/metadata/cluster_subscriptions.h"
#include "broker/partition/partition_find.h"
#include "broker/partition/partition_queue.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"
#include "broker/share/share_readers.h"
#include "common/base/feature_level.h"
#include "common/base/order.h"
#include "proto/gen/share_calls.h"

enum { START_LATEST = -1 };
enum { TIMESTAMP_EARLIEST_IF_UNREAD = -2 };

struct served_call {
    struct share_service *service;
    struct partition *partition;
    struct leader_caller caller;
    struct buf *body;
    struct arena arena;
    struct share_call request;
    struct share_reply reply;
    struct partition_find find;
    struct share_readers readers;
    struct offset_set history; /* which a group without a setting leaves out */
    struct share_commit commit;
};

static void call_end(struct served_call *take_c, enum kafka_error error)
{
    struct writer w;
    writer_init(&w, NULL);
    share_reply_encode(&w, 0, &take_c->reply);
    leader_reply(take_c->caller, error, writer_finish_buf(&w));
    offset_set_close(&take_c->history);
    arena_close(&take_c->arena);
    buf_unref(take_c->body);
    free(take_c);
}

static bool is_serving(const struct served_call *c, struct partition_facts *facts)
{
    partition_facts(c->partition, facts);
    return facts->is_serving && !facts->is_closing_committed;
}

/* ---- describing ---- */

static void describe(struct served_call *c, const struct share_delivery *d)
{
    struct partition_facts facts;
    partition_facts(c->partition, &facts);
    const struct share_record *first = share_window_from(&d->window, 0);
    c->reply.state_epoch = d->state->state_epoch;
    c->reply.start_offset = first != NULL ? first->offset : d->window.end_offset;
    /* Mirrors and backups copy the start offset, but not the forwarder's intents. */
    uint64_t unwritten = share_first_unwritten_dead_letter(d);
    if (unwritten < facts.log_start_offset) unwritten = facts.log_start_offset;
    if (unwritten < (uint64_t)c->reply.start_offset) c->reply.start_offset = (int64_t)unwritten;
    c->reply.leader_epoch = (int32_t)facts.term;
    struct share_counts counts = share_counts_of(d);
    c->reply.lag = counts.unfinished + counts.delayed;
    c->reply.unfinished = (int32_t)(counts.unfinished - counts.unreached);
    c->reply.leased = (int32_t)counts.leased;
    c->reply.has_work = share_delivery_has_work(d);
}

/* Only what has committed, and nothing from the first dead letter on that is not written yet. */
static void list_finished(struct served_call *c, const struct share_delivery *d)
{
    if (c->request.finished_bytes_max <= 0) return;
    struct offset_set finished = share_group_finished(d->state, (uint64_t)c->reply.start_offset);
    struct buf *bytes = offset_set_encode(&finished, share_first_unwritten_dead_letter(d),
                                          (size_t)c->request.finished_bytes_max);
    if (bytes != NULL) c->reply.finished = arena_slice(&c->arena, buf_slice(bytes));
    buf_unref(bytes);
    offset_set_close(&finished);
}

static void describe_redrives(struct served_call *c, const struct partition_facts *facts)
{
    const struct share_partition *sp = partition_extension(c->partition, EXTENSION_SHARE);
    c->reply.start_offset = redrive_first_unfinished(sp, (int64_t)facts->log_start_offset);
    c->reply.leader_epoch = (int32_t)facts->term;
    c->reply.lag = 0; /* it waits for no worker */
    if (c->request.finished_bytes_max <= 0) return;
    struct buf *bytes =
        offset_set_encode(redrive_finished(sp), UINT64_MAX, (size_t)c->request.finished_bytes_max);
    if (bytes != NULL) c->reply.finished = arena_slice(&c->arena, buf_slice(bytes));
    buf_unref(bytes);
}

static enum share_record_status status_of(const struct share_record *r)
{
    if (share_record_is_held(r)) return SHARE_RECORD_STATUS_ACQUIRED;
    if (r->phase == SHARE_BACKING_OFF) return SHARE_RECORD_STATUS_BACKING_OFF;
    if (r->phase == SHARE_ARCHIVING) return SHARE_RECORD_STATUS_ARCHIVING;
    return share_record_is_blocked(r) ? SHARE_RECORD_STATUS_BLOCKED : SHARE_RECORD_STATUS_AVAILABLE;
}

static void describe_record(const struct share_delivery *d, const struct share_record *r,
                            struct share_pending_record *out)
{
    uint64_t now_ms = env_now_ms(share_env(d));
    share_pending_record_init(out);
    out->offset = r->offset;
    out->status = status_of(r);
    out->delivery_count = r->failed_deliveries;
    out->is_leased = r->phase == SHARE_LEASED;
    if (r->phase == SHARE_ACQUIRED) {
        out->delivery_count = share_record_next_count(r);
        out->member_id = share_sessions_member_id(d->owner->service->sessions, r->holder_id);
    }
    if (share_record_is_held(r) || r->phase == SHARE_BACKING_OFF)
        out->due_in_ms = r->due_ms > now_ms ? (int64_t)(r->due_ms - now_ms) : 0;
}

/* A record whose transition is being written is left out. */
static void list_records(struct served_call *c, const struct share_delivery *d)
{
    const struct share_window *w = &d->window;
    struct share_pending_record_array *list = &c->reply.records;
    if (c->request.max_records <= 0) return;
    c->reply.unreached_offset = w->end_offset;
    if (share_delay_ms(d) > 0) c->reply.delayed_offset = share_delay_offset(d);
    uint32_t max = (uint32_t)c->request.max_records;
    if (max > SHARE_CALL_RECORDS_MAX) max = SHARE_CALL_RECORDS_MAX;
    list->at = arena_array(&c->arena, max, sizeof *list->at);
    ASSERT(list->at != NULL);
    for (size_t i = share_window_search(w, c->request.start_offset); i < w->n; i++) {
        const struct share_record *r = &w->records[i];
        if (r->phase == SHARE_FINISHED || r->phase == SHARE_WRITING) continue;
        if (list->n == max) {
            c->reply.next_offset = r->offset;
            return;
        }
        describe_record(d, r, &list->at[list->n++]);
    }
}

/* ---- step 3 ---- */

static enum kafka_error outcome_of(struct served_call *c)
{
    const struct share_partition *sp = partition_extension(c->partition, EXTENSION_SHARE);
    const struct share_delivery *d = share_partition_delivery(sp, c->request.group_id);
    c->reply.state_epoch = share_state_epoch(&sp->state, c->request.group_id);
    if (d != NULL) describe(c, d);
    if (c->reply.state_epoch > c->request.state_epoch) return KAFKA_FENCED_STATE_EPOCH;
    bool had_no_room = c->reply.state_epoch < 0 && c->request.action != SHARE_ACTION_DELETE;
    return had_no_room ? KAFKA_GROUP_MAX_SIZE_REACHED : KAFKA_NONE;
}

static void on_committed(struct share_commit *commit, enum status result)
{
    struct served_call *c = CONTAINER_OF(commit, struct served_call, commit);
    call_end(c, result == STATUS_OK ? outcome_of(c) : LEADER_REPLY_RETRY);
}

/* ---- initialising, resetting and deleting ---- */

static enum share_change_kind change_kind_of(enum share_action action)
{
    if (action == SHARE_ACTION_INITIALIZE) return SHARE_CHANGE_KIND_INITIALIZE;
    return action == SHARE_ACTION_RESET ? SHARE_CHANGE_KIND_RESET : SHARE_CHANGE_KIND_DELETE;
}

/* What the source of a mirror has finished within this log, and a queue's finished dead letters, as far
 * as a group's state can hold the records in between. */
static struct offset_set finished_at_start(const struct served_call *c, uint64_t start_offset,
                                           const struct offset_set *dead_letters)
{
    if (c->request.action == SHARE_ACTION_DELETE) return (struct offset_set){ 0 };
    struct offset_set named = offset_set_decode(c->request.finished);
    offset_set_add_all(&named, dead_letters);
    offset_set_add_all(&named, &c->history);
    uint64_t end = partition_high_watermark(c->partition);
    struct offset_set unfinished = offset_set_complement(&named, start_offset, end);
    uint64_t limit = offset_set_end_of_first(&unfinished, SHARE_UNFINISHED_MAX);
    struct offset_set finished =
        offset_set_complement(&unfinished, start_offset, limit < end ? limit : end);
    offset_set_close(&unfinished);
    offset_set_close(&named);
    return finished;
}

/* The new state has a row for each record that is left before the last finished or discarded one. */
static bool has_room_for(const struct served_call *c, const struct share_partition *sp,
                         uint64_t start_offset, const struct offset_set *finished)
{
    const struct share_delivery *d = share_partition_delivery(sp, c->request.group_id);
    if (c->request.action == SHARE_ACTION_DELETE ||
        (c->request.action == SHARE_ACTION_INITIALIZE && d != NULL))
        return true;
    struct offset_set gone = { 0 };
    offset_set_add_all(&gone, finished);
    offset_set_add_all(&gone, &sp->state.discarded);
    uint64_t end = offset_set_end(&gone);
    uint64_t rows =
        end > start_offset ? end - start_offset - offset_set_count(&gone, start_offset, end) : 0;
    offset_set_close(&gone);
    size_t others = sp->unfinished - (d != NULL ? share_window_unfinished(&d->window) : 0);
    return rows == 0 || others + rows <= SHARE_PARTITION_UNFINISHED_MAX;
}

static void write_replacement(struct served_call *c, struct share_partition *sp, int64_t offset,
                              const struct offset_set *finished)
{
    struct share_ranges ranges = share_ranges_of_finished(finished);
    /* The progress of a subscription says nothing about where a share group should start. */
    bool has_history = cluster_feature_level(c->service->opts.cluster) >= FEATURE_LEVEL_8 &&
                       !is_feed_group(c->request.group_id);
    bool is_skip = c->request.action == SHARE_ACTION_INITIALIZE &&
                   c->request.start_timestamp_ms != TIMESTAMP_EARLIEST_IF_UNREAD &&
                   (uint64_t)offset > partition_next_log_start(c->partition);
    share_writer_replace(&sp->writer, &(struct share_change){
                                          .kind = change_kind_of(c->request.action),
                                          .group_id = c->request.group_id,
                                          .epoch = c->request.state_epoch,
                                          .start_offset = offset,
                                          .ranges = { .at = ranges.at, .n = (uint32_t)ranges.n },
                                          .is_skip = has_history && is_skip,
                                          .keeps_history = has_history &&
                                                           c->request.action == SHARE_ACTION_DELETE,
                                      });
    free(ranges.at);
    share_writer_wait(&sp->writer, &c->commit);
}

/* Writes what the call means for the partition's finished dead letters, and returns those that the group
 * must not get. A mirror's copy forgets its own, because the source may lack the jobs that they became. */
static struct offset_set update_dead_letters(struct served_call *c, struct share_partition *sp,
                                             int64_t offset)
{
    const struct share_call *q = &c->request;
    struct offset_set finished = { 0 };
    if (q->state_epoch <= share_state_epoch(&sp->state, q->group_id)) return finished;
    bool is_queue = share_is_queue_group(c->partition, q->group_id);
    bool is_own = redrive_is_own_group(c->partition, q->group_id);
    bool exists = share_partition_delivery(sp, q->group_id) != NULL;
    if (is_own && q->action == SHARE_ACTION_RESET && q->start_offset >= 0 &&
        q->start_timestamp_ms < 0) {
        struct offset_set below = { 0 };
        offset_set_append(&below, 0, (uint64_t)offset);
        finished = finished_at_start(c, 0, &below);
        offset_set_close(&below);
        redrive_write_finished(sp, SHARE_CHANGE_KIND_RESET, &finished);
    } else if (partition_check_writable(c->partition) == STATUS_DENIED) {
        if ((is_queue || (is_own && q->action == SHARE_ACTION_DELETE)) &&
            redrive_finished(sp)->n > 0)
            redrive_write_finished(sp, SHARE_CHANGE_KIND_RESET, &finished);
    } else if (!is_own) {
        if (exists == (q->action == SHARE_ACTION_DELETE)) finished = redrive_keep_progress(sp);
        offset_set_add_all(&finished, redrive_finished(sp));
    }
    if (!is_queue) offset_set_close(&finished);
    return finished;
}

static void replace_state(struct served_call *c, int64_t offset)
{
    struct partition_facts facts;
    if (!is_serving(c, &facts)) {
        call_end(c, LEADER_REPLY_RETRY);
        return;
    }
    struct share_partition *sp = partition_extension_attach(c->partition, EXTENSION_SHARE);
    /* With queue retention, the jobs that a first group skipped would be deleted undone. */
    if (c->request.action == SHARE_ACTION_INITIALIZE && partition_may_be_queue(c->partition)) {
        int64_t needed = (int64_t)share_retention_holder(sp).offset;
        if (offset == START_LATEST || offset > needed) offset = needed;
    }
    if (offset == START_LATEST || offset > (int64_t)facts.high_watermark)
        offset = (int64_t)facts.high_watermark;
    int64_t start_offset = (int64_t)partition_next_log_start(c->partition);
    if (offset < start_offset) offset = start_offset;
    struct offset_set dead_letters = update_dead_letters(c, sp, offset);
    /* A deleted group keeps its epoch, which is all the state that the group of redrives needs. */
    if (redrive_is_own_group(c->partition, c->request.group_id))
        c->request.action = SHARE_ACTION_DELETE;
    /* A leader of 0.7.0 gives other groups what was redriven to this one from that offset on. */
    if (c->request.action == SHARE_ACTION_DELETE) offset = (int64_t)facts.high_watermark;
    struct offset_set finished = finished_at_start(c, (uint64_t)offset, &dead_letters);
    offset_set_close(&dead_letters);
    if (has_room_for(c, sp, (uint64_t)offset, &finished))
        write_replacement(c, sp, offset, &finished);
    else
        call_end(c, KAFKA_GROUP_MAX_SIZE_REACHED);
    offset_set_close(&finished);
}

static void on_found(struct partition_find *find, enum status result)
{
    struct served_call *c = CONTAINER_OF(find, struct served_call, find);
    share_jobs_end(&c->service->jobs);
    if (result == STATUS_OK)
        replace_state(c, (int64_t)find->offset);
    else if (result == STATUS_NOT_FOUND)
        replace_state(c, c->request.start_offset);
    else
        call_end(c, LEADER_REPLY_RETRY);
}

static void on_readers(struct share_readers *readers, enum status result)
{
    struct served_call *c = CONTAINER_OF(readers, struct served_call, readers);
    if (result == STATUS_OK)
        replace_state(c, readers->read_offset);
    else
        call_end(c, LEADER_REPLY_RETRY);
}

/* A job that keeps failing holds its group's start offset back, so the new group also leaves out the
 * finished records behind the first unfinished one, if the partition has room for that. */
static void start_behind_share_groups(struct served_call *c, const struct share_partition *sp)
{
    uint64_t offset = partition_next_log_start(c->partition);
    for (size_t i = 0; i < c->history.n && c->history.at[i].first <= offset; i++)
        if (c->history.at[i].end > offset) offset = c->history.at[i].end;
    if (!has_room_for(c, sp, offset, &c->history)) offset_set_close(&c->history);
    replace_state(c, (int64_t)offset);
}

static void start_behind_history(struct served_call *c)
{
    const struct share_partition *sp = partition_extension_attach(c->partition, EXTENSION_SHARE);
    c->readers = (struct share_readers){ .service = c->service,
                                         .partition = c->partition,
                                         .cb = on_readers };
    /* Below feature level 8, nothing else is left of a deleted group. */
    int64_t deleted_offset = cluster_feature_level(c->service->opts.cluster) < FEATURE_LEVEL_8
                                 ? share_state_deleted_offset(&sp->state, c->request.group_id)
                                 : -1;
    if (partition_high_watermark(c->partition) <= partition_next_log_start(c->partition)) {
        replace_state(c, START_LATEST);
    } else if (partition_may_be_queue(c->partition)) {
        share_readers_add_queue_history(sp, &c->history);
        replace_state(c, START_LATEST);
    } else if (deleted_offset >= 0) {
        replace_state(c, deleted_offset);
    } else if (share_readers_add_history(sp, &c->history)) {
        start_behind_share_groups(c, sp);
    } else if (!share_readers_start(&c->readers)) {
        call_end(c, LEADER_REPLY_RETRY);
    }
}

/* The log start also serves, because the leader forwards nothing below the subscription's periods. */
static int64_t start_of_feed(const struct served_call *c)
{
    const struct partition_spec *spec = partition_spec(c->partition);
    const struct cluster_topic *queue =
        cluster_queue_of_feed(c->service->opts.cluster, c->request.group_id);
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX); /* in proportion to the setting */
    struct subscription_periods all = subscriptions_periods(cluster_subscriptions_text(queue),
                                                            slice_of_text(spec->topic), &scratch);
    int64_t offset = all.n > 0 ? subscription_first_offset(all.at, spec->id.partition) : 0;
    arena_close(&scratch);
    return offset;
}

/* The queue has subscribed again since the coordinator decided to delete the state. Without it, the
 * records that were forwarded since would be repeated. The coordinator will take its decision back. */
static bool is_feed_in_use(const struct served_call *c)
{
    const struct cluster *cluster = c->service->opts.cluster;
    const struct share_partition *sp = partition_extension(c->partition, EXTENSION_SHARE);
    struct slice group = c->request.group_id;
    if (sp == NULL || !is_feed_group(group) || partition_check_writable(c->partition) != STATUS_OK)
        return false;
    return cluster_version(cluster) < sp->state.metadata_version ||
           (cluster_has_feed(cluster, group, slice_of_text(partition_spec(c->partition)->topic)) &&
            !cluster_queue_is_fed_elsewhere(cluster_queue_of_feed(cluster, group)));
}

static void serve_replacement(struct served_call *c)
{
    int64_t timestamp_ms = c->request.start_timestamp_ms;
    if (c->request.state_epoch < 0) {
        call_end(c, KAFKA_INVALID_REQUEST);
    } else if (c->request.action == SHARE_ACTION_DELETE && is_feed_in_use(c)) {
        call_end(c, LEADER_REPLY_RETRY);
    } else if (c->request.action == SHARE_ACTION_INITIALIZE &&
               share_is_queue_group(c->partition, c->request.group_id)) {
        replace_state(c,
                      0); /* a share consumer that comes first must not skip the queue's messages */
    } else if (c->request.action == SHARE_ACTION_INITIALIZE && is_feed_group(c->request.group_id)) {
        replace_state(c, start_of_feed(c));
    } else if (timestamp_ms == TIMESTAMP_EARLIEST_IF_UNREAD) {
        start_behind_history(c);
    } else if (timestamp_ms < 0 || c->request.action == SHARE_ACTION_DELETE) {
        replace_state(c, c->request.start_offset);
    } else {
        /* The search does not see what is appended while it runs. */
        c->request.start_offset = (int64_t)partition_high_watermark(c->partition);
        c->find = (struct partition_find){ .timestamp_ms = timestamp_ms, .cb = on_found };
        share_jobs_begin(&c->service->jobs);
        partition_find_start(c->partition, &c->find);
    }
}

/* ---- dispatch ---- */

static void serve(struct served_call *c, const struct partition_facts *facts)
{
    const struct share_partition *sp = partition_extension(c->partition, EXTENSION_SHARE);
    struct share_delivery *d =
        sp != NULL ? share_partition_delivery(sp, c->request.group_id) : NULL;
    c->reply.discarded_end_offset = (int64_t)offset_set_end(partition_discarded(c->partition));
    switch (c->request.action) {
    case SHARE_ACTION_INITIALIZE:
    case SHARE_ACTION_RESET:
    case SHARE_ACTION_DELETE: serve_replacement(c); return;
    case SHARE_ACTION_REPLAY: call_end(c, KAFKA_INVALID_REQUEST); return;
    case SHARE_ACTION_DESCRIBE:
        /* The backup of the offsets would take the missing state for a deletion. */
        if (share_awaits_progress(c->service, c->partition)) {
            call_end(c, LEADER_REPLY_RETRY);
            return;
        }
        if (redrive_is_own_group(c->partition, c->request.group_id)) describe_redrives(c, facts);
        if (d == NULL) break;
        describe(c, d);
        list_records(c, d);
        list_finished(c, d);
        break;
    }
    call_end(c, KAFKA_NONE);
}

void share_serve_call(void *service, struct partition *p, struct slice body,
                      struct leader_caller caller)
{
    struct served_call *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->service = service;
    c->partition = p;
    c->caller = caller;
    c->body = buf_copy(NULL, body);
    c->commit.cb = on_committed;
    arena_init(&c->arena, LIMIT_COMMAND_BYTES);
    share_reply_init(&c->reply);
    struct reader r = reader_of(buf_slice(c->body));
    share_call_decode(&r, 0, &c->arena, &c->request);
    struct partition_facts facts;
    if (!reader_ok(&r) || c->request.group_id.n == 0 || c->request.group_id.n > INT16_MAX)
        call_end(c, KAFKA_INVALID_REQUEST);
    else if (!is_serving(c, &facts) ||
             cluster_version(c->service->opts.cluster) < max_u64(c->request.metadata_version, 1))
        call_end(c, LEADER_REPLY_RETRY);
    else
        serve(c, &facts);
}
