/* The replicated part of redrives. Everything here is deterministic, and runs on every replica. */
#include <stdlib.h>

#include "broker/forwarding/forward_state.h"
#include "broker/partition/partition_gap.h"
#include "broker/share/redrive.h"

static struct redrive *attach(struct share_partition *sp)
{
    if (sp->redrive == NULL) sp->redrive = calloc(1, sizeof *sp->redrive);
    ASSERT(sp->redrive != NULL);
    sp->redrive->owner = sp;
    return sp->redrive;
}

void redrive_free(struct redrive *take_rd)
{
    if (take_rd == NULL) return;
    ASSERT(take_rd->run == NULL);
    for (size_t i = 0; i < take_rd->tasks_n; i++) buf_unref(take_rd->task_bytes[i]);
    offset_set_close(&take_rd->chosen);
    offset_set_close(&take_rd->finished);
    free(take_rd);
}

/* ---- tasks ---- */

struct redrive_task *redrive_find(struct redrive *rd, struct uuid id)
{
    for (size_t i = 0; rd != NULL && i < rd->tasks_n; i++)
        if (uuid_equal(rd->tasks[i].id, id)) return &rd->tasks[i];
    return NULL;
}

struct redrive_task *redrive_running(struct redrive *rd)
{
    struct redrive_task *last = rd != NULL && rd->tasks_n > 0 ? &rd->tasks[rd->tasks_n - 1] : NULL;
    return last != NULL && last->status == REDRIVE_STATUS_RUNNING ? last : NULL;
}

static bool task_is_valid(const struct redrive_task *task)
{
    return task->max_per_second >= 0 && task->busy_partitions >= 0 && task->end_offset >= 0 &&
           task->moved >= 0;
}

static void add_task(struct redrive *rd, const struct redrive_task *task)
{
    if (rd->tasks_n == REDRIVE_TASKS_MAX) {
        buf_unref(rd->task_bytes[0]);
        rd->tasks_n--;
        for (size_t i = 0; i < rd->tasks_n; i++) {
            rd->tasks[i] = rd->tasks[i + 1];
            rd->task_bytes[i] = rd->task_bytes[i + 1];
        }
    }
    struct writer w;
    writer_init(&w, NULL);
    redrive_task_encode(&w, 0, task);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    struct reader r = reader_of(buf_slice(bytes));
    redrive_task_decode(&r, 0, NULL, &rd->tasks[rd->tasks_n]);
    rd->task_bytes[rd->tasks_n++] = bytes;
}

struct slice redrive_read_choice(struct reader *r)
{
    struct redrive_choice choice = { .offsets = SLICE_NULL };
    if (reader_ok(r) && reader_left(r) > 0) redrive_choice_decode(r, 0, NULL, &choice);
    return choice.offsets;
}

static void set_choice(struct redrive *rd, struct slice choice)
{
    offset_set_close(&rd->chosen);
    rd->has_choice = !slice_is_null(choice);
    if (choice.n > 0) rd->chosen = offset_set_decode(choice);
}

/* Calls are repeated, so an entry may be one of several, or outdated. */
enum status redrive_apply(struct share_partition *sp, struct slice payload)
{
    struct redrive_entry entry;
    struct reader r = reader_of(payload);
    redrive_entry_decode(&r, 0, NULL, &entry);
    struct slice choice = redrive_read_choice(&r);
    if (reader_done(&r) != STATUS_OK || !task_is_valid(&entry.task)) return STATUS_MALFORMED;
    struct redrive *rd = attach(sp);
    struct redrive_task *known = redrive_find(rd, entry.task.id), *running = redrive_running(rd);
    if (entry.task.status == REDRIVE_STATUS_RUNNING) {
        if (known != NULL || running != NULL) return STATUS_OK;
        add_task(rd, &entry.task);
        set_choice(rd, choice);
    } else if (known != NULL && known == running) {
        known->status = entry.task.status;
        known->failure = entry.task.failure;
        known->left = entry.task.left;
        set_choice(rd, SLICE_NULL);
    }
    return STATUS_OK;
}

/* ---- the finished offsets ---- */

/* No redrive moves the offsets of a gap, so they would hold the log start back for ever. */
static void add_gaps(struct redrive *rd)
{
    offset_set_add_all(&rd->finished, partition_skipped_offsets(rd->owner->partition));
}

static void add_moved(struct redrive *rd, const struct forward_intent *intent)
{
    struct offset_set moved = { 0 };
    for (uint32_t i = 0; i < intent->n; i++)
        offset_set_append(&moved, intent->items[i].offset, intent->items[i].offset + 1);
    offset_set_add_all(&rd->finished, &moved);
    offset_set_close(&moved);
    add_gaps(rd);
}

enum status redrive_apply_finished(struct share_partition *sp, struct share_change change)
{
    if (!share_ranges_are_valid(&change.ranges)) return STATUS_MALFORMED;
    struct offset_set *finished = &attach(sp)->finished, next = { 0 };
    for (uint32_t i = 0; i < change.ranges.n; i++)
        offset_set_append(&next, (uint64_t)change.ranges.at[i].first_offset,
                          (uint64_t)change.ranges.at[i].end_offset);
    if (change.kind != SHARE_CHANGE_KIND_RESET) offset_set_add_all(&next, finished);
    offset_set_close(finished);
    *finished = next;
    if (next.n > 0) add_gaps(sp->redrive);
    return STATUS_OK;
}

void redrive_forget_below(struct redrive *rd, int64_t offset)
{
    struct offset_set *s = &rd->finished;
    size_t kept = 0;
    for (size_t i = 0; i < s->n; i++)
        if ((int64_t)s->at[i].end > offset) s->at[kept++] = s->at[i];
    s->n = kept;
}

/* ---- intents ---- */

static bool decode_context(struct slice encoded, struct redrive_intent *out)
{
    struct reader r = reader_of(encoded);
    redrive_intent_decode(&r, 0, NULL, out);
    return reader_ok(&r); /* originals may follow */
}

/* For the context of an intent that was submitted or taken. */
static struct redrive_intent context_of(struct slice encoded)
{
    struct redrive_intent context;
    bool is_valid = decode_context(encoded, &context);
    ASSERT(is_valid);
    return context;
}

bool redrive_mover(struct slice encoded, struct slice *group_id, int64_t *generation)
{
    struct redrive_intent context;
    if (!decode_context(encoded, &context)) return false;
    *group_id = context.keeper;
    *generation = context.generation;
    return context.keeper.n > 0;
}

bool redrive_has_open_intent(const struct redrive *rd, const struct uuid *task_id)
{
    const struct partition *p = rd->owner->partition;
    for (const struct open_intent *o = NULL; (o = forwarder_next_open(p, o)) != NULL;)
        if (o->intent.source == EXTENSION_SHARE && redrive_has_format(o->intent.context) &&
            (task_id == NULL || uuid_equal(context_of(o->intent.context).task_id, *task_id)))
            return true;
    return false;
}

static enum status take(void *state, struct forward_intent *intent, int64_t time_ms)
{
    struct share_partition *sp = state;
    struct redrive_intent context;
    if (!decode_context(intent->context, &context)) return STATUS_MALFORMED;
    struct redrive *rd = attach(sp);
    redrive_note_taken(rd);
    if (context.keeper.n > 0) {
        const struct share_group_state *g = share_state_find(&sp->state, context.keeper);
        if (g == NULL || g->generation != context.generation) {
            intent->n = 0; /* a reset has come first, and may have finished them */
            return STATUS_OK;
        }
        if (!share_moves_set(sp, context.keeper, g->generation, intent, SHARE_OUTCOME_EXHAUSTED))
            return STATUS_MALFORMED;
        struct share_delivery *d = share_partition_delivery(sp, context.keeper);
        if (d != NULL) share_moves_mark(d, intent);
    }
    return STATUS_OK;
}

static void done(void *state, const struct forward_intent *intent)
{
    struct share_partition *sp = state;
    struct redrive_intent context = context_of(intent->context);
    struct redrive_task *task = redrive_find(sp->redrive, context.task_id);
    if (task != NULL) task->moved += intent->n;
    add_moved(sp->redrive, intent);
    if (context.keeper.n > 0) share_moves_finish(sp, context.keeper, context.generation, intent);
}

/* The task scans again, because it has passed these dead letters. */
static void undo(void *state, const struct forward_intent *intent)
{
    struct share_partition *sp = state;
    struct redrive_intent context = context_of(intent->context);
    if (context.keeper.n > 0) share_moves_undo(sp, context.keeper, context.generation, intent);
    redrive_stop(sp->redrive);
}

static struct uuid target_id_of(struct slice encoded, uint64_t *metadata_version)
{
    struct redrive_intent context = context_of(encoded);
    *metadata_version = context.metadata_version;
    return context.target_id;
}

bool redrive_find_original(struct slice originals, int64_t offset, struct redrive_original *out)
{
    for (struct reader r = reader_of(originals); reader_ok(&r) && reader_left(&r) > 0;) {
        redrive_original_decode(&r, 0, NULL, out);
        if (reader_ok(&r) && out->offset == offset) return true;
    }
    return false;
}

static bool compose(struct forward_copy *copy)
{
    struct redrive_intent context;
    struct redrive_original carried;
    struct record original;
    struct reader r = reader_of(copy->context);
    redrive_intent_decode(&r, 0, NULL, &context);
    size_t n = reader_left(&r);
    const struct record *letter = copy->original;
    if (letter != NULL && redrive_find_original(slice_of(copy->context.at + copy->context.n - n, n),
                                                (int64_t)copy->item.offset, &carried)) {
        original = (struct record){ .key = carried.key,
                                    .value = carried.value,
                                    .headers = carried.headers };
        copy->original = &original;
        copy->is_original_forwarded = false;
    }
    bool has_copy = dead_letter_compose_return(copy, context.addressee);
    copy->original = letter;
    return has_copy;
}

/* In a compacted topic, an old record would replace the newest value of its key. */
static bool accepts_target(const struct cluster_topic *target)
{
    return !target->config.is_compacted;
}

static struct slice owner_of(struct slice context)
{
    return context_of(context).owner;
}

const struct forward_source redrive_source = {
    .take = take,
    .done = done,
    .undo = undo,
    .is_withdrawn = share_moves_is_withdrawn,
    .target_id_of = target_id_of,
    .compose = compose,
    .accepts_target = accepts_target,
    .owner_of = owner_of,
    .pins_log = true,
    .is_redrive = true,
};

/* ---- the state file ---- */

struct buf *redrive_save(const struct redrive *rd, struct buf *take_share_snapshot)
{
    struct buf *finished = offset_set_encode(&rd->finished, UINT64_MAX, SIZE_MAX);
    struct redrive_task tasks[REDRIVE_TASKS_MAX];
    memcpy(tasks, rd->tasks, sizeof tasks);
    struct redrive_snapshot snapshot = {
        .share_snapshot =
            take_share_snapshot != NULL ? buf_slice(take_share_snapshot) : slice_of_text(""),
        .tasks = { .at = tasks, .n = (uint32_t)rd->tasks_n },
        .finished = finished != NULL ? buf_slice(finished) : slice_of_text(""),
    };
    struct writer w;
    writer_init(&w, NULL);
    redrive_snapshot_encode(&w, 0, &snapshot);
    if (rd->has_choice) {
        struct buf *chosen = offset_set_encode(&rd->chosen, UINT64_MAX, SIZE_MAX);
        struct redrive_choice choice = { chosen != NULL ? buf_slice(chosen) : slice_of_text("") };
        redrive_choice_encode(&w, 0, &choice);
        buf_unref(chosen);
    }
    buf_unref(finished);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    buf_unref(take_share_snapshot);
    return bytes;
}

enum status redrive_load(struct share_partition *sp, struct slice bytes,
                         struct slice *share_snapshot)
{
    struct redrive *rd = attach(sp);
    struct redrive_snapshot snapshot;
    struct reader r = reader_of(bytes);
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    redrive_snapshot_decode(&r, 0, &arena, &snapshot);
    set_choice(rd, redrive_read_choice(&r));
    bool is_valid = reader_done(&r) == STATUS_OK;
    for (uint32_t i = 0; is_valid && i < snapshot.tasks.n; i++) {
        is_valid = task_is_valid(&snapshot.tasks.at[i]) && redrive_running(rd) == NULL;
        if (is_valid) add_task(rd, &snapshot.tasks.at[i]);
    }
    if (is_valid) rd->finished = offset_set_decode(snapshot.finished);
    *share_snapshot = snapshot.share_snapshot;
    arena_close(&arena);
    return is_valid ? STATUS_OK : STATUS_MALFORMED;
}
