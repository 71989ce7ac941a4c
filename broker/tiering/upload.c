/* One upload turns a range of committed batches into an object:
 *
 * 1. Wait for a share of the upload memory, and for a while after the bucket has rejected an upload.
 * 2. Read about one block as a read_committed consumer would, and copy it in a job. Repeat until
 *    the object is full, or has reached the last stable offset.
 * 3. Send it with one PUT, which the bucket retries for a while.
 * 4. Read the footer back. Records leave the disks on the word of this upload, so a store that
 *    acknowledges a PUT and then lacks the object must not pass.
 *
 * Any failure ends the upload and frees its memory. The next one gets a new key.
 *
 * A broker builds at most six objects at a time, in the order of their requests and in half of
 * remote.memory. Partitions whose last upload failed share two places, and after a partition's
 * first rejected upload the queue rests for five seconds. During an outage a partition can wait
 * for hours. Its leader counts the other partitions' failures as its own meanwhile, and leaves
 * the queue to free a low disk, to close its chain, or because copying was disabled. */
#include <string.h>

#include "broker/partition/partition_arrivals.h"
#include "broker/tiering/tiering_impl.h"
#include "common/base/feature_level.h"

enum {
    PUTS_AT_ONCE = 4, /* that the bucket sends */
    RETRY_MS = 30000,
};

enum upload_state { UPLOAD_WAITING, UPLOAD_BUILDING, UPLOAD_SENDING };

struct upload {
    struct tiering_service *service;
    struct partition *partition;
    struct remote_partition id;
    struct upload_plan plan;
    void (*cb)(void *arg, const struct upload_result *r); /* NULL once it is canceled */
    void *arg;
    enum upload_state state;
    struct list node;
    size_t bytes_max;
    struct partition_read read;
    size_t taken_n; /* of the read's entries */
    bool is_complete;
    int64_t first_timestamp_ms;
    struct env_job job;
    struct object_writer writer;
    struct remote_object object;
    struct bucket_request request;
};

static void read_next(struct upload *u);

/* ---- step 1 ---- */

static void on_turn(struct env_deferred *d);

static void on_rested(struct env_timer *t)
{
    on_turn(&CONTAINER_OF(t, struct tiering_service, upload_timer)->upload_turn);
}

/* A store limits the rate of each request, so where the memory is too small for that many full objects,
 * a backlog goes in smaller ones. */
static size_t memory_for(const struct upload *u)
{
    const struct tiering_service *s = u->service;
    size_t share_bytes = s->upload_bytes_max / PUTS_AT_ONCE;
    bool must_share =
        u->plan.kind == UPLOAD_APPEND && s->uploads_n * u->bytes_max > s->upload_bytes_max;
    return must_share && share_bytes < u->bytes_max ? share_bytes : u->bytes_max;
}

/* Partitions that keep failing get at most half of the requests and of the memory. NULL if no upload
 * may start. */
static struct upload *next_upload(struct tiering_service *s)
{
    uint64_t now_ms = env_now_ms(s->opts.env);
    uint64_t rest_end_ms = now_ms < s->outage.rests_until_ms ? s->outage.rests_until_ms
                                                             : s->outage.retries_rest_until_ms;
    if (now_ms < rest_end_ms)
        env_timer_start(s->opts.env, &s->upload_timer, rest_end_ms - now_ms, on_rested);
    if (now_ms < s->outage.rests_until_ms || s->uploads_running == UPLOADS_RUNNING_MAX) return NULL;
    if (now_ms >= rest_end_ms && !list_is_empty(&s->retries_waiting)) {
        struct upload *u = LIST_ENTRY(s->retries_waiting.next, struct upload, node);
        if (s->retries_running < PUTS_AT_ONCE / 2 &&
            s->retry_bytes + memory_for(u) <= s->upload_bytes_max / 2)
            return u;
    }
    if (list_is_empty(&s->uploads_waiting)) return NULL;
    return LIST_ENTRY(s->uploads_waiting.next, struct upload, node);
}

static void on_turn(struct env_deferred *d)
{
    struct tiering_service *s = CONTAINER_OF(d, struct tiering_service, upload_turn);
    for (struct upload *u; (u = next_upload(s)) != NULL;) {
        if (s->upload_bytes + memory_for(u) > s->upload_bytes_max) return;
        list_remove(&u->node);
        u->bytes_max = memory_for(u);
        s->uploads_running++;
        s->upload_bytes += u->bytes_max;
        s->retries_running += u->plan.is_retry;
        s->retry_bytes += u->plan.is_retry ? u->bytes_max : 0;
        u->state = UPLOAD_BUILDING;
        read_next(u);
    }
}

static void upload_free(struct upload *u)
{
    struct tiering_service *s = u->service;
    if (u->state != UPLOAD_WAITING) {
        s->uploads_running--;
        s->upload_bytes -= u->bytes_max;
        s->retries_running -= u->plan.is_retry;
        s->retry_bytes -= u->plan.is_retry ? u->bytes_max : 0;
    }
    list_remove(&u->node);
    bucket_cancel(&u->request);
    partition_read_close(&u->read);
    object_writer_close(&u->writer);
    partition_release(u->partition);
    free(u);
    if (--s->uploads_n > s->uploads_running) env_defer(s->opts.env, &s->upload_turn, on_turn);
    tiering_service_end_operation(s);
}

static void finish(struct upload *u, struct upload_result result)
{
    result.object = u->state == UPLOAD_SENDING ? &u->object : NULL;
    if (u->cb != NULL) u->cb(u->arg, &result);
    upload_free(u);
}

static void fail_in_bucket(struct upload *u, enum bucket_outcome outcome, const char *message)
{
    finish(u,
           (struct upload_result){ .status = STATUS_IO, .outcome = outcome, .message = message });
}

/* ---- steps 3 and 4 ---- */

static struct slice tail_of(const struct upload *u)
{
    return u->writer.pieces.at[u->writer.pieces.n - 1].slice;
}

static bool is_unchanged(struct bucket_request *request, struct buf *body)
{
    return slice_equal(buf_slice(body), tail_of(CONTAINER_OF(request, struct upload, request)));
}

static void on_read_back(struct bucket_request *request, const struct bucket_result *result)
{
    struct upload *u = CONTAINER_OF(request, struct upload, request);
    if (result->outcome == BUCKET_OK)
        finish(u, (struct upload_result){ .status = STATUS_OK });
    else if (!bucket_is_damage(result->outcome))
        fail_in_bucket(u, result->outcome, result->message);
    else
        fail_in_bucket(u, BUCKET_UNAVAILABLE,
                       "the store acknowledged an object, but does not return it unchanged");
}

static void read_back(struct upload *u)
{
    struct remote_key_text key = remote_object_key(u->id, &u->object);
    u->request.cb = on_read_back;
    bucket_get(u->service->opts.bucket, &u->request,
               &(struct bucket_get){ .key = key.text,
                                     .position = u->object.size_bytes - tail_of(u).n,
                                     .size_bytes = tail_of(u).n,
                                     .is_intact = is_unchanged });
}

static void on_put(struct bucket_request *request, const struct bucket_result *result)
{
    struct upload *u = CONTAINER_OF(request, struct upload, request);
    if (result->outcome == BUCKET_OK)
        read_back(u);
    else
        fail_in_bucket(u, result->outcome, result->message);
}

static void send_object(struct upload *u)
{
    struct remote_object *o = &u->object;
    int64_t wall_ms = env_wall_ms(u->service->opts.env);
    o->end_offset = u->writer.end_offset;
    o->size_bytes = (uint32_t)u->writer.size_bytes;
    o->is_untimed = u->writer.max_timestamp_ms < 0;
    o->max_timestamp_ms = !o->is_untimed ? u->writer.max_timestamp_ms : wall_ms > 0 ? wall_ms : 0;
    if (cluster_feature_level(u->service->opts.cluster) >= FEATURE_LEVEL_8)
        o->arrived_ms = partition_arrived_ms(u->partition, o->end_offset, wall_ms);
    o->is_final |= o->size_bytes >= u->service->object_bytes / 2;
    struct remote_key_text key = remote_object_key(u->id, o);
    u->state = UPLOAD_SENDING;
    u->request = (struct bucket_request){ .cb = on_put, .retry_ms = RETRY_MS };
    bucket_put(u->service->opts.bucket, &u->request,
               &(struct bucket_put){ .key = key.text,
                                     .pieces = u->writer.pieces.at,
                                     .pieces_n = u->writer.pieces.n });
}

/* ---- step 2 ---- */

static void copy_work(struct env_job *job)
{
    struct upload *u = CONTAINER_OF(job, struct upload, job);
    ARRAY_OF(struct slice) batches = { 0 };
    for (size_t i = 0; i < u->taken_n; i++)
        ARRAY_APPEND(&batches, u->read.entries.entries[i].piece.slice);
    if (batches.n > 0) object_writer_add_block(&u->writer, batches.at, batches.n);
    ARRAY_FREE(&batches);
    for (size_t i = 0; i < u->read.aborted.n; i++) {
        const struct aborted_txn *row = &u->read.aborted.rows[i];
        object_writer_add_aborted(&u->writer,
                                  (struct remote_aborted){ row->producer_id, row->first_offset,
                                                           row->marker_offset });
    }
    bool is_full = u->writer.size_bytes >= u->bytes_max || object_writer_is_full(&u->writer);
    u->is_complete |= is_full && u->writer.end_offset >= u->plan.end_offset_min;
    if (u->is_complete) object_writer_finish(&u->writer, u->id, u->object.nonce);
}

static void on_copied(struct env_job *job)
{
    struct upload *u = CONTAINER_OF(job, struct upload, job);
    partition_read_close(&u->read);
    if (u->cb == NULL)
        upload_free(u);
    else if (u->is_complete)
        send_object(u);
    else
        read_next(u);
}

/* Retention deletes whole objects, so one object must not span too long a time. */
static bool is_beyond_span(const struct upload *u, const struct entry *e)
{
    return u->plan.span_ms != 0 && u->first_timestamp_ms >= 0 && e->timestamp_max_ms >= 0 &&
           e->timestamp_max_ms - u->first_timestamp_ms > u->plan.span_ms;
}

static void choose_batches(struct upload *u)
{
    const struct rlog_read *read = &u->read.entries;
    uint64_t end_offset = u->writer.end_offset;
    /* The object ends at the stable offset of its first read, or it would follow every commit. */
    if (u->plan.end_offset_max > u->read.last_stable_offset)
        u->plan.end_offset_max = u->read.last_stable_offset;
    for (u->taken_n = 0; u->taken_n < read->n && !u->is_complete; u->taken_n++) {
        const struct entry *e = &read->entries[u->taken_n];
        if (end_offset >= u->plan.end_offset_min && is_beyond_span(u, e)) {
            u->is_complete = u->object.is_final = true;
            return;
        }
        if (u->first_timestamp_ms < 0) u->first_timestamp_ms = e->timestamp_max_ms;
        end_offset = entry_offset_end(e);
        u->is_complete = end_offset >= u->plan.end_offset_max;
    }
}

static void on_read(struct partition_read *read, enum status result)
{
    struct upload *u = CONTAINER_OF(read, struct upload, read);
    /* A full disk has cost this replica the end of its log. */
    if (result == STATUS_OK && read->entries.n == 0) result = STATUS_NOT_LEADER;
    if (u->cb == NULL || result != STATUS_OK) {
        finish(u, (struct upload_result){ .status = result,
                                          .outcome = BUCKET_UNAVAILABLE,
                                          .message = status_text(result) });
        return;
    }
    choose_batches(u);
    env_spawn(u->service->opts.env, &u->job, ENV_JOB_READ, copy_work, on_copied);
}

static void read_next(struct upload *u)
{
    enum status result;
    u->read = (struct partition_read){ .offset = u->writer.end_offset,
                                       .bytes_max = u->service->block_bytes,
                                       .is_read_committed = true,
                                       .cb = on_read };
    if (partition_read_start(u->partition, &u->read, &result)) on_read(&u->read, result);
}

/* ---- the interface ---- */

struct upload *upload_start(struct tiered_partition *tp, const struct upload_plan *plan,
                            uint32_t term, void (*cb)(void *arg, const struct upload_result *r),
                            void *arg)
{
    struct tiering_service *s = tp->service;
    struct upload *u = malloc(sizeof *u);
    ASSERT(u != NULL);
    uint64_t room_bytes = 2 * plan->expected_bytes + s->block_bytes;
    *u = (struct upload){
        .service = s,
        .partition = tp->partition,
        .id = tiered_id(tp),
        .plan = *plan,
        .cb = cb,
        .arg = arg,
        .bytes_max = room_bytes < s->object_bytes ? (size_t)room_bytes : s->object_bytes,
        .first_timestamp_ms = -1,
        .object = { .generation = plan->generation,
                    .first_offset = plan->first_offset,
                    .term = term,
                    .is_final = plan->is_final },
    };
    env_random(s->opts.env, &u->object.nonce, sizeof u->object.nonce);
    /* Of two objects with the same offsets and term, a restore takes the one with the higher nonce. */
    if (plan->kind == UPLOAD_REPAIR)
        u->object.nonce = plan->damaged_nonce + 1 + (u->object.nonce >> 24);
    object_writer_init(&u->writer, plan->first_offset);
    partition_hold(u->partition);
    s->operations_n++;
    list_init(&u->node);
    s->uploads_n++;
    list_push_back(plan->is_retry ? &s->retries_waiting : &s->uploads_waiting, &u->node);
    env_defer(s->opts.env, &s->upload_turn, on_turn);
    return u;
}

void upload_cancel(struct upload *take_u)
{
    take_u->cb = NULL;
    if (take_u->state != UPLOAD_BUILDING) upload_free(take_u);
}

bool upload_is_queued(const struct upload *u)
{
    return u->state == UPLOAD_WAITING;
}

uint64_t upload_nonce(const struct upload *u)
{
    return u->object.nonce;
}

int64_t upload_first_timestamp_ms(const struct upload *u)
{
    return u->first_timestamp_ms;
}

const char *upload_failure(const struct upload *u)
{
    return bucket_request_is_running(&u->request) ? bucket_request_failure(&u->request) : "";
}
