#include "common/remote/owner_heartbeat.h"

#include <string.h>

#include "common/remote/bucket_private.h"

enum { HEARTBEAT_BYTES_MAX = 1024 };

static void on_timer(struct env_timer *t);

static bool is_intact(struct bucket_request *request, struct buf *body)
{
    return owner_heartbeat_parse(body, &(struct owner_heartbeat){ 0 });
}

void owner_heartbeat_get(struct bucket *b, struct bucket_request *request)
{
    bucket_get(b, request,
               &(struct bucket_get){ .key = OWNER_HEARTBEAT_KEY,
                                     .size_bytes = HEARTBEAT_BYTES_MAX,
                                     .is_whole = true,
                                     .is_intact = is_intact });
}

bool owner_heartbeat_parse(const struct buf *body, struct owner_heartbeat *out)
{
    size_t half = body->size_bytes / 2;
    struct reader r = reader_of(slice_of(body->bytes, half));
    owner_heartbeat_decode(&r, 0, NULL, out);
    return reader_done(&r) == STATUS_OK && memcmp(body->bytes, body->bytes + half, half) == 0 &&
           out->owner_number > 0 && out->interval_ms <= OWNER_HEARTBEAT_MAX_MS;
}

static uint32_t interval_ms(const struct bucket *b)
{
    int64_t ms = b->opts.config->upload_every_ms;
    if (ms < OWNER_HEARTBEAT_MIN_MS) return OWNER_HEARTBEAT_MIN_MS;
    return ms < OWNER_HEARTBEAT_MAX_MS ? (uint32_t)ms : OWNER_HEARTBEAT_MAX_MS;
}

static void on_written(struct bucket_request *request, const struct bucket_result *result)
{
    struct bucket *b = CONTAINER_OF(request, struct bucket, heartbeat.request);
    env_timer_start(b->opts.env, &b->heartbeat.timer,
                    result->outcome == BUCKET_OK ? interval_ms(b) : OWNER_HEARTBEAT_MIN_MS,
                    on_timer);
}

static void write_heartbeat(struct bucket *b)
{
    struct owner_heartbeat beat = { .cluster_id = *b->opts.cluster_id,
                                    .owner_number = b->owner.known.number,
                                    .interval_ms = interval_ms(b) };
    struct writer w;
    env_random(b->opts.env, &beat.nonce, sizeof beat.nonce);
    if (b->opts.name_writer != NULL) b->opts.name_writer(b->opts.arg, &beat);
    writer_init(&w, NULL);
    owner_heartbeat_encode(&w, 0, &beat);
    struct buf *half = writer_finish_buf(&w);
    const struct piece twice[] = { { half, buf_slice(half) }, { half, buf_slice(half) } };
    b->heartbeat.request.cb = on_written;
    bucket_put(b, &b->heartbeat.request,
               &(struct bucket_put){
                   .key = OWNER_HEARTBEAT_KEY, .pieces = twice, .pieces_n = 2, .is_marker = true });
    buf_unref(half);
}

static void on_timer(struct env_timer *t)
{
    struct bucket *b = CONTAINER_OF(t, struct bucket, heartbeat.timer);
    const struct bucket_role *role = &b->role;
    bool is_writer =
        b->is_leading || (role->lacks_controllers != NULL && role->lacks_controllers(role->arg));
    if (role->has_heartbeat && is_writer && b->owner.known.ownership == BUCKET_OWNER_SELF) {
        write_heartbeat(b);
        return;
    }
    b->failures[FAILURE_OF_HEARTBEAT].outcome = BUCKET_OK;
    if (role->has_heartbeat)
        env_timer_start_coarse(b->opts.env, t, OWNER_HEARTBEAT_MIN_MS, on_timer);
}

void owner_heartbeat_start(struct bucket *b)
{
    if (!b->is_closing && !env_timer_is_running(&b->heartbeat.timer) &&
        !bucket_request_is_running(&b->heartbeat.request))
        env_timer_start(b->opts.env, &b->heartbeat.timer, 0, on_timer);
}

void owner_heartbeat_stop(struct bucket *b)
{
    env_timer_stop(b->opts.env, &b->heartbeat.timer);
    bucket_cancel(&b->heartbeat.request);
}
