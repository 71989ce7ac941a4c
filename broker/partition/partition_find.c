#include "broker/partition/partition_find.h"

#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"
#include "common/compress/decompress.h"
#include "proto/record.h"

static void on_batch(struct rlog_find *find, enum status result);
static void on_read(struct rlog_read *read, enum status result);
static void look_work(struct env_job *job);
static void on_looked(struct env_job *job);
static void on_answer(struct env_deferred *d);

/* At once, of all partitions: each holds a batch, and opens it. */
enum { FINDS_MAX = 8 };

static void begin(struct partition_find *f);
static struct rlog *log_of(const struct partition *p);

static void take_slot(struct partition_find *f)
{
    struct partition_shard *shard = f->partition->shard;
    if (shard->finds_running < FINDS_MAX)
        begin(f);
    else
        list_push_back(&shard->finds_waiting, &f->node);
}

static void leave_slot(struct partition_shard *shard)
{
    ASSERT(shard->finds_running > 0);
    shard->finds_running--;
    struct list *next = list_pop_front(&shard->finds_waiting);
    if (next != NULL) begin(LIST_ENTRY(next, struct partition_find, node));
}

static void finish(struct partition_find *f, enum status result)
{
    struct partition *p = f->partition;
    struct partition_shard *shard = p->shard;
    f->cb(f, result);
    partition_release(p);
    leave_slot(shard);
}

static void on_download_ended(struct remote_wait *wait)
{
    take_slot(CONTAINER_OF(wait, struct partition_find, wait));
}

static void fail_later(struct partition_find *f, enum status result)
{
    f->result = result;
    env_defer(f->partition->shard->env, &f->answer, on_answer);
}

static void on_answer(struct env_deferred *d)
{
    struct partition_find *f = CONTAINER_OF(d, struct partition_find, answer);
    struct partition *p = f->partition;
    if (f->result != STATUS_NOT_READY) {
        finish(f, f->result);
    } else if (log_of(p) == NULL || p->is_ended) {
        finish(f, STATUS_NOT_LEADER);
    } else if (env_now_ms(p->shard->env) >= f->deadline_ms) {
        finish(f, STATUS_IO);
    } else {
        remote_wait_start(p, &f->wait, on_download_ended);
        leave_slot(p->shard);
    }
}

static struct rlog *log_of(const struct partition *p)
{
    return p->replica != NULL ? replica_log(p->replica) : NULL;
}

/* False: the bucket has no such batch. */
static bool search_remote(struct partition_find *f, int64_t at_least_ms)
{
    void *state;
    const struct remote_log *remote = remote_log_of(f->partition, &state);
    if (f->from_offset >= f->local_start_offset || remote == NULL) return false;
    f->read = (struct rlog_read){ .n = 0 };
    struct remote_search search = { f->from_offset, f->timestamp_ms, at_least_ms };
    enum status s = remote->find(state, search, &f->read);
    if (s == STATUS_OK)
        on_read(&f->read, STATUS_OK);
    else if (s != STATUS_NOT_FOUND)
        fail_later(f, s);
    return s != STATUS_NOT_FOUND;
}

static void search(struct partition_find *f, struct rlog *log, uint64_t from_offset)
{
    const struct partition *p = f->partition;
    f->from_offset = from_offset > p->log_start_offset ? from_offset : p->log_start_offset;
    f->local_start_offset = partition_local_start_offset(p);
    if (f->timestamp_ms != INT64_MAX && search_remote(f, 0)) return;
    f->find = (struct rlog_find){
        .timestamp_ms = f->timestamp_ms,
        .from_offset = from_offset > f->local_start_offset ? from_offset : f->local_start_offset,
        .to_index = f->applied_index,
        .cb = on_batch,
    };
    rlog_find_start(log, &f->find);
}

void partition_find_start(struct partition *p, struct partition_find *f)
{
    struct list *waiting = &p->shard->finds_waiting;
    f->partition = p;
    partition_hold(p);
    f->answer = (struct env_deferred){ 0 };
    list_init(&f->node);
    if (waiting->next == NULL) list_init(waiting);
    f->from_offset = 0;
    if (f->deadline_ms == 0) f->deadline_ms = env_now_ms(p->shard->env) + PARTITION_FIND_WAIT_MS;
    take_slot(f);
}

/* True: records have left the local log during its search, which has therefore started again. */
static bool restart_if_overtaken(struct partition_find *f)
{
    const struct partition *p = f->partition;
    uint64_t offset = partition_local_start_offset(p);
    if (log_of(p) == NULL || offset == f->local_start_offset || offset == p->log_start_offset)
        return false;
    search(f, log_of(p), f->from_offset);
    return true;
}

static void begin(struct partition_find *f)
{
    struct partition *p = f->partition;
    p->shard->finds_running++;
    if (log_of(p) == NULL || !partition_answers(p)) {
        fail_later(f, STATUS_NOT_LEADER);
        return;
    }
    struct replica_facts rf;
    replica_facts(p->replica, &rf);
    f->log_start_offset = p->log_start_offset;
    f->applied_index = rf.applied_index;
    search(f, log_of(p), f->from_offset);
}

static void on_batch(struct rlog_find *find, enum status result)
{
    struct partition_find *f = CONTAINER_OF(find, struct partition_find, find);
    struct rlog *log = log_of(f->partition);
    if (restart_if_overtaken(f)) return;
    if (log == NULL && (result == STATUS_OK || result == STATUS_NOT_FOUND))
        result = STATUS_NOT_LEADER;
    if (f->timestamp_ms == INT64_MAX && (result == STATUS_OK || result == STATUS_NOT_FOUND) &&
        search_remote(f, result == STATUS_OK ? find->entry.timestamp_max_ms : 0))
        return;
    if (result != STATUS_OK) {
        finish(f, result);
        return;
    }
    /* by offset: what was compacted has no index, or has one no more */
    f->read = (struct rlog_read){ .from_offset = find->entry.offset,
                                  .to_index = f->applied_index,
                                  .bytes_max = 1,
                                  .skip_internal = true,
                                  .cb = on_read };
    if (rlog_read_start(log, &f->read)) on_read(&f->read, STATUS_OK);
}

static void on_read(struct rlog_read *read, enum status result)
{
    struct partition_find *f = CONTAINER_OF(read, struct partition_find, read);
    if (result != STATUS_OK || read->n == 0) {
        rlog_read_close(read);
        if (!restart_if_overtaken(f)) finish(f, result == STATUS_OK ? STATUS_NOT_FOUND : result);
        return;
    }
    env_spawn(f->partition->shard->env, &f->job, ENV_JOB_READ, look_work, on_looked);
}

/* Of the records that a reader can still see: the first one late enough, or the latest. */
static enum status look_inside(struct partition_find *f, const struct record_batch *batch,
                               struct slice plain)
{
    bool wants_latest = f->timestamp_ms == INT64_MAX, found = false;
    struct record_iterator it;
    struct record r;
    record_iterator_init(&it, batch, plain);
    while (record_next(&it, &r) && (wants_latest || !found)) {
        int64_t above_ms = !wants_latest ? f->timestamp_ms - 1 : found ? f->found_ms : INT64_MIN;
        if (r.offset < (int64_t)f->log_start_offset || r.timestamp_ms <= above_ms) continue;
        f->offset = (uint64_t)r.offset;
        f->found_ms = r.timestamp_ms;
        found = true;
    }
    if (it.status != STATUS_OK) return STATUS_CORRUPT;
    return found ? STATUS_OK : STATUS_NOT_FOUND;
}

/* What nobody here can open may hold the record: who begins there misses nothing. */
static void take_whole(struct partition_find *f, const struct entry *e)
{
    f->offset = e->offset > f->log_start_offset ? e->offset : f->log_start_offset;
    f->found_ms = e->timestamp_max_ms;
    f->result = STATUS_OK;
}

static void look_work(struct env_job *job)
{
    struct partition_find *f = CONTAINER_OF(job, struct partition_find, job);
    struct record_batch batch;
    struct decompressed plain;
    f->result = record_batch_view(f->read.entries[0].piece.slice, &batch);
    if (f->result != STATUS_OK) return;
    f->result = decompress(record_batch_codec(&batch), batch.records, DECOMPRESS_BYTES_MAX, &plain);
    if (f->result == STATUS_OK) {
        f->result = look_inside(f, &batch, plain.bytes);
        decompressed_close(&plain);
    }
    if (f->result == STATUS_CORRUPT || f->result == STATUS_TOO_BIG)
        take_whole(f, &f->read.entries[0]);
}

static void on_looked(struct env_job *job)
{
    struct partition_find *f = CONTAINER_OF(job, struct partition_find, job);
    struct rlog *log = log_of(f->partition);
    uint64_t next_offset = entry_offset_end(&f->read.entries[0]);
    rlog_read_close(&f->read);
    if (f->result == STATUS_NOT_FOUND && log != NULL)
        search(f, log, next_offset);
    else
        finish(f, f->result);
}
