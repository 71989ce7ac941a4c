/* Ids come from                                        and when it fails
 * 1 ask_for_block   the controllers: a block for this  no controller: asked again, the rest of the
 *                   broker alone, kept as the spare    block lasts meanwhile
 * 2 write_work      the file: block, spare and mark,   no room: again in a second, waiters wait; a
 *   (job)           one step further                   failed sync ends the process
 * 3 on_written      what the file says counts: ids     -
 *                   below the mark are handed out,
 *                   waiters first
 * A block is asked for while half of the present one is left; a mark is moved while half a step is. */
#include "broker/agent/producer_ids.h"

#include <stdlib.h>

#include "broker/agent/producer_id_range.h"
#include "common/base/assert.h"
#include "common/storage/durable.h"
#include "proto/gen/allocate_producer_ids.h"
#include "proto/gen/api.h"
#include "proto/status_code.h"

enum {
    IDS_MAGIC = 0x464c5049 /* "FLPI" */,
    IDS_FORMAT = 1,
    FILE_BYTES_MAX = 4096,
    ASK_TIMEOUT_MS = 30000,
    AGAIN_MS = 1000,
};

/* Empty: first == end. No two blocks share an end, so it names one. */
struct id_block {
    int64_t first, end;
};

struct marked {
    struct id_block block, spare;
    int64_t mark; /* ids of the block below it may have been handed out */
};

struct producer_ids {
    struct env *env;
    struct client *client;
    char path[STORAGE_PATH_SIZE];
    int32_t broker_id;
    uint64_t boot;
    const struct identity *range_of;
    struct marked now;       /* as the file says */
    struct marked later;     /* being written */
    int64_t next;            /* of now.block */
    struct id_block fetched; /* not in the file yet */
    uint64_t restore_id;     /* the last one seen */
    bool are_blocks_stale;
    struct list waits;
    bool is_started, is_held, is_asking, is_writing, is_closed;
    struct ask ask;
    struct env_job job;
    struct buf *bytes;
    enum status result;
    struct env_timer again;
    struct env_deferred turn;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static void on_turn(struct env_deferred *d);
static void ask_encode(struct ask *a, struct writer *w);
static bool ask_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id);
static void on_block(struct ask *a, enum status result, struct reader *body);
static void write_work(struct env_job *job);
static void on_written(struct env_job *job);
static void on_again(struct env_timer *t);

/* ---- the file ---- */

static struct buf *marked_encode(const struct marked *m)
{
    struct writer w;
    writer_init(&w, NULL);
    write_int64(&w, m->block.first);
    write_int64(&w, m->block.end);
    write_int64(&w, m->mark);
    write_int64(&w, m->spare.first);
    write_int64(&w, m->spare.end);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    struct buf *file = durable_seal(IDS_MAGIC, IDS_FORMAT, buf_slice(body));
    buf_unref(body);
    return file;
}

static bool block_is_sane(const struct id_block *b)
{
    return b->first >= 0 && b->first <= b->end;
}

static enum status marked_decode(struct slice file, struct marked *out)
{
    struct slice body;
    enum status s = durable_unseal(IDS_MAGIC, IDS_FORMAT, file, &body);
    if (s != STATUS_OK) return s;
    struct reader r = reader_of(body);
    out->block.first = read_int64(&r);
    out->block.end = read_int64(&r);
    out->mark = read_int64(&r);
    out->spare.first = read_int64(&r);
    out->spare.end = read_int64(&r);
    bool is_sane = reader_done(&r) == STATUS_OK && block_is_sane(&out->block) &&
                   block_is_sane(&out->spare) && out->mark >= out->block.first &&
                   out->mark <= out->block.end;
    return is_sane ? STATUS_OK : STATUS_CORRUPT;
}

static enum status ids_load(struct producer_ids *ids)
{
    struct buf *file;
    enum status s = durable_read(ids->env, ids->path, FILE_BYTES_MAX, &file);
    if (s == STATUS_NOT_FOUND) return STATUS_OK;
    if (s == STATUS_IO || s == STATUS_TOO_BIG) return STATUS_CORRUPT;
    if (s != STATUS_OK) return s;
    s = marked_decode(buf_slice(file), &ids->now);
    buf_unref(file);
    /* the rest of the step may have been handed out */
    ids->next = ids->now.mark;
    return s;
}

enum status producer_ids_open(struct env *env, const char *data_folder, int32_t broker_id,
                              uint64_t boot, struct client *client, struct producer_ids **out,
                              struct err *err)
{
    struct producer_ids *ids = calloc(1, sizeof *ids);
    ASSERT(ids != NULL);
    ids->env = env;
    ids->client = client;
    ids->broker_id = broker_id;
    ids->boot = boot;
    list_init(&ids->waits);
    path_join(ids->path, data_folder, "producer-ids");
    enum status s = ids_load(ids);
    if (s ==
        STATUS_CORRUPT) { /* what is left of its blocks is nobody's; the next one is only ours */
        TRACE_ERROR(env->trace,
                    "producer id file is corrupt, requesting a new block of ids file=%s",
                    ids->path);
        ids->now = (struct marked){ .mark = 0 };
        ids->next = 0;
    } else if (s != STATUS_OK) {
        env_failure_explain(env, s, ids->path, err);
        producer_ids_free(ids);
        return s;
    }
    *out = ids;
    return STATUS_OK;
}

/* ---- handing out ---- */

/* Ids that can be handed out now. */
static int64_t at_hand(const struct producer_ids *ids)
{
    return ids->now.mark - ids->next;
}

void producer_ids_use_range_of(struct producer_ids *ids, const struct identity *broker)
{
    ids->range_of = broker;
}

static int64_t take_next(struct producer_ids *ids)
{
    int64_t number = ids->next++;
    return ids->range_of != NULL ? producer_id_range_map(ids->range_of, number) : number;
}

enum status producer_ids_next(struct producer_ids *ids, int64_t *producer_id)
{
    if (ids->on_closed != NULL) return STATUS_CLOSED;
    env_defer(ids->env, &ids->turn, on_turn);
    if (ids->is_held || at_hand(ids) == 0 || !list_is_empty(&ids->waits)) return STATUS_BUSY;
    *producer_id = take_next(ids);
    return STATUS_OK;
}

void producer_ids_hold(struct producer_ids *ids, bool is_held)
{
    ids->is_held = is_held;
    if (!list_is_empty(&ids->waits)) env_defer(ids->env, &ids->turn, on_turn);
}

void producer_ids_follow_restore(struct producer_ids *ids, uint64_t restore_id)
{
    if (restore_id == 0 || restore_id == ids->restore_id) return;
    ids->restore_id = restore_id;
    ids->are_blocks_stale = true;
    env_defer(ids->env, &ids->turn, on_turn);
}

static void on_timeout(struct env_timer *t)
{
    struct producer_id_wait *w = CONTAINER_OF(t, struct producer_id_wait, timer);
    list_remove(&w->node);
    w->cb(w, STATUS_TIMED_OUT, -1);
}

void producer_ids_wait(struct producer_ids *ids, struct producer_id_wait *w)
{
    w->ids = ids;
    w->timer = (struct env_timer){ 0 };
    list_init(&w->node);
    list_push_back(&ids->waits, &w->node);
    env_timer_start(ids->env, &w->timer, w->timeout_ms, on_timeout);
    env_defer(ids->env, &ids->turn, on_turn);
}

void producer_ids_forget(struct producer_id_wait *w)
{
    env_timer_stop(w->ids->env, &w->timer);
    list_remove(&w->node);
}

static void serve_waits(struct producer_ids *ids)
{
    bool is_closing = ids->on_closed != NULL;
    while (!list_is_empty(&ids->waits) && (is_closing || (!ids->is_held && at_hand(ids) > 0))) {
        struct producer_id_wait *w =
            LIST_ENTRY(list_pop_front(&ids->waits), struct producer_id_wait, node);
        env_timer_stop(ids->env, &w->timer);
        if (is_closing)
            w->cb(w, STATUS_CLOSED, -1);
        else
            w->cb(w, STATUS_OK, take_next(ids));
    }
}

/* ---- 1: a block ---- */

static bool needs_block(const struct producer_ids *ids)
{
    const struct marked *m = ids->is_writing ? &ids->later : &ids->now;
    bool has_spare = m->spare.first < m->spare.end || ids->fetched.first < ids->fetched.end;
    return !has_spare && m->mark >= m->block.first + (m->block.end - m->block.first) / 2;
}

static void ask_for_block(struct producer_ids *ids)
{
    ids->is_asking = true;
    ids->ask = (struct ask){
        .api_key = API_ALLOCATE_PRODUCER_IDS,
        .is_idempotent = true, /* asked twice, one block is nobody's */
        .timeout_ms = ASK_TIMEOUT_MS,
        .encode = ask_encode,
        .is_not_leading = ask_is_not_leading,
        .cb = on_block,
    };
    ask_start(ids->client, &ids->ask);
}

static void ask_encode(struct ask *a, struct writer *w)
{
    const struct producer_ids *ids = CONTAINER_OF(a, struct producer_ids, ask);
    struct allocate_producer_ids_request q = { .broker_id = ids->broker_id, .boot = ids->boot };
    allocate_producer_ids_request_encode(w, 0, &q);
}

static enum status block_decode(struct reader *body, struct allocate_producer_ids_response *out)
{
    struct arena arena;
    arena_init(&arena, KIB(4));
    allocate_producer_ids_response_decode(body, 0, &arena, out);
    enum status s = reader_done(body);
    arena_close(&arena);
    return s;
}

static bool ask_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    struct allocate_producer_ids_response answer;
    if (block_decode(&body, &answer) != STATUS_OK) return false;
    *leader_id = answer.leader_id;
    return status_of_code(answer.error_code) == STATUS_NOT_LEADER;
}

static void on_block(struct ask *a, enum status result, struct reader *body)
{
    struct producer_ids *ids = CONTAINER_OF(a, struct producer_ids, ask);
    struct allocate_producer_ids_response answer = { 0 };
    ids->is_asking = false;
    if (result == STATUS_OK) result = block_decode(body, &answer);
    if (result == STATUS_OK) result = status_of_code(answer.error_code);
    if (result == STATUS_OK &&
        (answer.first < 0 || answer.count <= 0 || answer.first > INT64_MAX - answer.count))
        result = STATUS_MALFORMED;
    if (result == STATUS_OK)
        ids->fetched = (struct id_block){ answer.first, answer.first + answer.count };
    else if (ids->on_closed == NULL)
        env_timer_start(ids->env, &ids->again, AGAIN_MS, on_again);
    env_defer(ids->env, &ids->turn, on_turn);
}

/* ---- 2, 3: the mark ---- */

/* One step further, and what was fetched as the spare. */
static struct marked one_further(const struct producer_ids *ids)
{
    struct marked m = ids->now;
    if (m.spare.first == m.spare.end) m.spare = ids->fetched;
    if (at_hand(ids) > PRODUCER_IDS_STEP / 2) return m;
    if (m.mark == m.block.end && ids->next == m.mark && m.spare.first < m.spare.end) {
        m.block = m.spare;
        m.mark = m.block.first;
        m.spare = (struct id_block){ 0, 0 };
    }
    m.mark = m.block.end - m.mark < PRODUCER_IDS_STEP ? m.block.end : m.mark + PRODUCER_IDS_STEP;
    return m;
}

static void write_start(struct producer_ids *ids, const struct marked *later)
{
    ids->is_writing = true;
    ids->later = *later;
    ids->bytes = marked_encode(later);
    env_spawn(ids->env, &ids->job, ENV_JOB_OTHER, write_work, on_written);
}

static void write_work(struct env_job *job)
{
    struct producer_ids *ids = CONTAINER_OF(job, struct producer_ids, job);
    ids->result = durable_replace(ids->env, ids->path, buf_slice(ids->bytes));
}

static void on_written(struct env_job *job)
{
    struct producer_ids *ids = CONTAINER_OF(job, struct producer_ids, job);
    ids->is_writing = false;
    buf_unref(ids->bytes);
    ids->bytes = NULL;
    if (ids->result == STATUS_OK) {
        if (ids->later.block.end != ids->now.block.end) ids->next = ids->later.block.first;
        bool took_fetched =
            ids->later.spare.end == ids->fetched.end || ids->later.block.end == ids->fetched.end;
        if (took_fetched) ids->fetched = (struct id_block){ 0, 0 };
        ids->now = ids->later;
    } else {
        TRACE_WARN(ids->env->trace,
                   "cannot write the producer id file, will retry file=%s error=\"%s\"", ids->path,
                   env_failure_reason(ids->env, ids->result));
        if (ids->on_closed == NULL) env_timer_start(ids->env, &ids->again, AGAIN_MS, on_again);
    }
    env_defer(ids->env, &ids->turn, on_turn);
}

static void on_again(struct env_timer *t)
{
    struct producer_ids *ids = CONTAINER_OF(t, struct producer_ids, again);
    env_defer(ids->env, &ids->turn, on_turn);
}

/* ---- what is due ---- */

static void on_turn(struct env_deferred *d)
{
    struct producer_ids *ids = CONTAINER_OF(d, struct producer_ids, turn);
    if (ids->are_blocks_stale && !ids->is_writing && !ids->is_asking) {
        ids->now = (struct marked){ .mark = 0 };
        ids->fetched = (struct id_block){ 0, 0 };
        ids->next = 0;
        ids->are_blocks_stale = false;
    }
    serve_waits(ids);
    if (ids->on_closed != NULL) {
        if (ids->is_writing || ids->is_asking || ids->is_closed) return;
        ids->is_closed = true;
        ids->on_closed(ids->on_closed_arg);
        return;
    }
    if (env_timer_is_running(&ids->again)) return;
    struct marked later = one_further(ids);
    bool is_change = later.mark != ids->now.mark || later.block.end != ids->now.block.end ||
                     later.spare.end != ids->now.spare.end;
    if (is_change && !ids->is_writing) write_start(ids, &later);
    if (ids->is_started && !ids->is_asking && needs_block(ids)) ask_for_block(ids);
}

void producer_ids_start(struct producer_ids *ids)
{
    ids->is_started = true;
    env_defer(ids->env, &ids->turn, on_turn);
}

/* ---- the end ---- */

void producer_ids_close(struct producer_ids *ids, void (*on_closed)(void *arg), void *arg)
{
    ASSERT(ids->on_closed == NULL);
    ids->on_closed = on_closed;
    ids->on_closed_arg = arg;
    env_timer_stop(ids->env, &ids->again);
    if (ids->is_asking) ask_cancel(&ids->ask);
    env_defer(ids->env, &ids->turn, on_turn);
}

void producer_ids_free(struct producer_ids *ids)
{
    if (ids == NULL) return;
    env_timer_stop(ids->env, &ids->again);
    env_defer_cancel(&ids->turn);
    buf_unref(ids->bytes);
    free(ids);
}
