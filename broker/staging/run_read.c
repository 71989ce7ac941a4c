#include "broker/staging/staging_impl.h"

static void on_read(struct rlog_read *read, enum status result)
{
    struct run_read *op = CONTAINER_OF(read, struct run_read, read);
    struct partition *p = op->partition;
    struct internal_batch b;
    struct staging_entry entry;
    struct arena arena;
    arena_init(&arena, LIMIT_COMMAND_BYTES);
    bool is_run = result == STATUS_OK && read->n == 1 && read->entries->index == op->index &&
                  internal_batch_parse(read->entries->piece.slice, &b) == STATUS_OK &&
                  b.type == INTERNAL_TIMERS;
    if (is_run) {
        struct reader r = reader_of(b.payload);
        staging_entry_decode(&r, 0, &arena, &entry);
        is_run = reader_done(&r) == STATUS_OK && entry.kind == STAGING_ENTRY_SPILL;
    }
    rlog_read_close(read);
    op->cb(op, is_run ? &entry.spill.timers : NULL);
    arena_close(&arena);
    partition_release(p);
}

static void on_done_at_once(struct env_deferred *d)
{
    on_read(&CONTAINER_OF(d, struct run_read, done)->read, STATUS_OK);
}

void run_read_start(struct run_read *op, const struct staging_partition *x, uint64_t index)
{
    struct replica *replica = partition_replica(x->partition);
    struct rlog *log = replica != NULL ? replica_log(replica) : NULL;
    *op = (struct run_read){ .cb = op->cb,
                             .index = index,
                             .partition = x->partition,
                             .read = { .from_index = index, .to_index = index, .cb = on_read } };
    partition_hold(x->partition);
    if (log == NULL || rlog_read_start(log, &op->read))
        env_defer(x->staging->opts.env, &op->done, on_done_at_once);
}
