#include "common/env/env.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/assert.h"

void env_init(struct env *env, const struct env_ops *ops, struct trace *trace)
{
    env->ops = ops;
    env->trace = trace;
    env->secure = NULL;
    env->coarse_phase_us = 0;
    deadlines_init(&env->timers);
    list_init(&env->deferred);
}

void env_close(struct env *env)
{
    deadlines_close(&env->timers);
    while (list_pop_front(&env->deferred) != NULL);
}

uint64_t env_now_us(struct env *env)
{
    return env->ops->now_us(env);
}

uint64_t env_clock_us(struct env *env)
{
    return env->ops->clock_us(env);
}

int64_t env_wall_ms(struct env *env)
{
    return env->ops->wall_ms(env);
}

void env_random(struct env *env, void *out, size_t n)
{
    env->ops->random(env, out, n);
}

_Noreturn void env_fatal(struct env *env, const char *format, ...)
{
    char line[TRACE_LINE_SIZE];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    env->ops->fatal(env, line);
    UNREACHABLE();
}

/* ---- timers ---- */

void env_timer_start_us(struct env *env, struct env_timer *t, uint64_t delay_us,
                        void (*cb)(struct env_timer *t))
{
    t->cb = cb;
    deadlines_arm(&env->timers, &t->deadline, env_now_us(env) + delay_us);
    env->ops->timers_changed(env);
}

void env_timer_start_coarse(struct env *env, struct env_timer *t, uint64_t delay_ms,
                            void (*cb)(struct env_timer *t))
{
    const uint64_t step_us = (uint64_t)ENV_COARSE_STEP_MS * 1000;
    uint64_t delay_us = delay_ms * 1000;
    ASSERT(env->coarse_phase_us < step_us);
    if (delay_us >= step_us) {
        uint64_t latest_us = delay_us + step_us / 2;
        delay_us = latest_us - (env_now_us(env) + latest_us - env->coarse_phase_us) % step_us;
    }
    env_timer_start_us(env, t, delay_us, cb);
}

void env_timer_stop(struct env *env, struct env_timer *t)
{
    if (!deadline_is_armed(&t->deadline)) return;
    deadlines_disarm(&env->timers, &t->deadline);
    env->ops->timers_changed(env);
}

void env_run_timers(struct env *env)
{
    uint64_t now_us = env_now_us(env);
    /* armed meanwhile = next turn, also with delay 0: a timer that re-arms itself starves nobody */
    uint64_t order_end = env->timers.order_next;
    for (struct deadline *d; (d = deadlines_first(&env->timers)) != NULL;) {
        if (d->at > now_us || d->order >= order_end) break;
        struct env_timer *t = CONTAINER_OF(d, struct env_timer, deadline);
        deadlines_disarm(&env->timers, d);
        t->cb(t);
    }
    env->ops->timers_changed(env);
}

/* ---- deferred ---- */

void env_defer(struct env *env, struct env_deferred *d, void (*cb)(struct env_deferred *d))
{
    d->cb = cb;
    if (d->node.next == NULL) list_init(&d->node);
    if (list_is_linked(&d->node)) return;
    bool first = list_is_empty(&env->deferred);
    list_push_back(&env->deferred, &d->node);
    if (first) env->ops->deferred_waiting(env);
}

void env_defer_cancel(struct env_deferred *d)
{
    if (d->node.next != NULL) list_remove(&d->node);
}

void env_run_deferred(struct env *env)
{
    for (struct list *node; (node = list_pop_front(&env->deferred)) != NULL;) {
        struct env_deferred *d = LIST_ENTRY(node, struct env_deferred, node);
        d->cb(d);
    }
}

/* ---- jobs ---- */

void env_spawn(struct env *env, struct env_job *job, enum env_job_class job_class,
               void (*work)(struct env_job *job), void (*done)(struct env_job *job))
{
    ASSERT(job_class < ENV_JOB_CLASSES);
    job->env = env;
    job->job_class = job_class;
    job->work = work;
    job->done = done;
    job->queued_us = env_now_us(env);
    list_init(&job->node);
    env->ops->spawn(env, job);
}

/* ---- files and paths ---- */

enum status env_file_open(struct env *env, const char *path, unsigned flags, struct env_file **out)
{
    return env->ops->file_open(env, path, flags, out);
}

uint64_t env_descriptor_limit(struct env *env)
{
    return env->ops->descriptor_limit(env);
}

void env_file_close(struct env_file *file)
{
    if (file != NULL) file->ops->close(file);
}

enum status env_file_read(struct env_file *file, void *at, size_t n, uint64_t position, size_t *got)
{
    return file->ops->read(file, at, n, position, got);
}

enum status env_file_write(struct env_file *file, const void *at, size_t n, uint64_t position)
{
    struct slice piece = slice_of(at, n);
    return file->ops->writev(file, &piece, 1, position);
}

enum status env_file_writev(struct env_file *file, const struct slice *pieces, size_t count,
                            uint64_t position)
{
    return file->ops->writev(file, pieces, count, position);
}

enum status env_file_write_direct(struct env_file *file, const void *at, size_t n,
                                  uint64_t position)
{
    ASSERT(((uintptr_t)at | n | position) % ENV_DIRECT_ALIGNMENT == 0);
    if (file->ops->write_direct == NULL) return env_file_write(file, at, n, position);
    return file->ops->write_direct(file, at, n, position);
}

enum status env_file_size(struct env_file *file, uint64_t *out)
{
    return file->ops->size(file, out);
}

enum status env_file_truncate(struct env_file *file, uint64_t size_bytes)
{
    return file->ops->truncate(file, size_bytes);
}

enum status env_file_datasync(struct env_file *file)
{
    return file->ops->datasync(file);
}

enum status env_file_syncfs(struct env_file *file)
{
    return file->ops->syncfs(file);
}

enum status env_file_writeback(struct env_file *file, enum env_writeback step)
{
    return file->ops->writeback(file, step);
}

void env_file_prefetch(struct env_file *file, uint64_t position, size_t size_bytes)
{
    if (file->ops->prefetch != NULL) file->ops->prefetch(file, position, size_bytes);
}

void env_file_uncache(struct env_file *file)
{
    if (file->ops->uncache != NULL) file->ops->uncache(file);
}

enum status env_file_lock(struct env_file *file)
{
    return file->ops->lock(file);
}

enum status env_path_make_folder(struct env *env, const char *path)
{
    return env->ops->make_folder(env, path);
}

enum status env_path_rename(struct env *env, const char *from, const char *to)
{
    return env->ops->rename(env, from, to);
}

enum status env_path_unlink(struct env *env, const char *path)
{
    return env->ops->unlink(env, path);
}

enum status env_path_remove_folder(struct env *env, const char *path)
{
    return env->ops->remove_folder(env, path);
}

enum status env_path_sync_folder(struct env *env, const char *path)
{
    return env->ops->sync_folder(env, path);
}

enum status env_path_list(struct env *env, const char *path,
                          void (*each)(void *arg, const char *name, bool is_folder), void *arg)
{
    return env->ops->list(env, path, each, arg);
}

enum status env_path_exists(struct env *env, const char *path)
{
    return env->ops->exists(env, path);
}

enum status env_path_disk(struct env *env, const char *path, struct env_disk *out)
{
    return env->ops->disk(env, path, out);
}

/* ---- streams ---- */

enum status env_listen(struct env *env, const struct env_address *at, struct env_listen_op op,
                       struct env_listener **out)
{
    return env->ops->listen(env, at, op, out);
}

uint16_t env_listener_port(const struct env_listener *l)
{
    return l->ops->port(l);
}

void env_listener_close(struct env_listener *l)
{
    if (l != NULL) l->ops->close(l);
}

void env_dial_start(struct env *env, struct env_dial *d)
{
    env->ops->dial_start(env, d);
}

void env_dial_cancel(struct env *env, struct env_dial *d)
{
    env->ops->dial_cancel(env, d);
}

void env_stream_own(struct env_stream *s, const struct env_stream_events *events, void *owner)
{
    s->ops->own(s, events, owner);
}

void env_stream_allow_lending(struct env_stream *s, struct env_room (*on_lend_room)(void *owner),
                              void (*on_lent_read)(void *owner, size_t n))
{
    s->on_lend_room = on_lend_room;
    s->on_lent_read = on_lent_read;
}

void env_stream_read_start(struct env_stream *s)
{
    s->ops->read_start(s);
}

void env_stream_read_stop(struct env_stream *s)
{
    s->ops->read_stop(s);
}

void env_stream_write(struct env_stream *s, struct env_write *w, const struct slice *pieces,
                      size_t count, void (*cb)(struct env_write *w, enum status result))
{
    w->cb = cb;
    s->ops->write(s, w, pieces, count);
}

bool env_stream_moves(struct env_stream *s)
{
    enum { ENOUGH_BYTES = 64 << 10 };
    size_t untaken = s->ops->untaken(s);
    if (untaken + ENOUGH_BYTES > s->untaken_bytes) return false;
    s->untaken_bytes = untaken;
    return true;
}

void env_stream_shutdown(struct env_stream *s)
{
    s->ops->shutdown(s);
}

void env_stream_close(struct env_stream *s)
{
    if (s != NULL) s->ops->close(s);
}

void env_stream_peer(const struct env_stream *s, char text[ENV_PEER_TEXT_SIZE], struct env_ip *ip)
{
    s->ops->peer(s, text, ip);
}

void env_resolve_start(struct env *env, struct env_resolve *r)
{
    env->ops->resolve_start(env, r);
}

void env_resolve_cancel(struct env *env, struct env_resolve *r)
{
    env->ops->resolve_cancel(env, r);
}
