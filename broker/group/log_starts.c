#include "broker/group/log_starts.h"

#include "common/base/assert.h"
#include "common/base/hash_table.h"

struct log_start_key {
    struct uuid topic_id;
    int64_t partition; /* wide, so that the key has no padding */
};

struct log_start {
    struct log_start_key key;
    int64_t offset;
    struct log_starts *all;
    struct leader_call call;
    UT_hash_handle hh;
};

static struct log_start *find(const struct log_starts *s, struct uuid topic_id, int32_t partition)
{
    const struct log_start_key key = { topic_id, partition };
    struct log_start *found;
    HASH_FIND(hh, s->partitions, &key, sizeof key, found);
    return found;
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct log_start *p = CONTAINER_OF(call, struct log_start, call);
    struct reader r = reader_of(reply);
    (void)read_int64(&r); /* the high watermark */
    int64_t offset = read_int64(&r);
    if (error == KAFKA_NONE && reader_ok(&r)) p->offset = offset;
    if (--p->all->waiting == 0) p->all->cb(p->all);
}

void log_starts_ask(struct log_starts *s, struct uuid topic_id, int32_t partition)
{
    if (find(s, topic_id, partition) != NULL) return;
    struct log_start *p = arena_alloc(s->arena, sizeof *p);
    if (p == NULL) return;
    *p = (struct log_start){ .key = { topic_id, partition },
                             .offset = -1,
                             .all = s,
                             .call = { .kind = LEADER_CALL_HIGH_WATERMARK,
                                       .topic_id = topic_id,
                                       .partition = partition,
                                       .timeout_ms = s->timeout_ms,
                                       .cb = on_reply } };
    HASH_ADD(hh, s->partitions, key, sizeof p->key, p);
    s->waiting++;
    /* Any body makes the leader add the log start offset. */
    leader_call_start(s->channel, &p->call, buf_copy(NULL, slice_of("\1", 1)));
}

bool log_starts_await(const struct log_starts *s)
{
    return s->waiting > 0;
}

int64_t log_starts_get(const struct log_starts *s, struct uuid topic_id, int32_t partition)
{
    const struct log_start *p = find(s, topic_id, partition);
    return p != NULL ? p->offset : -1;
}

void log_starts_close(struct log_starts *s)
{
    ASSERT(s->waiting == 0);
    HASH_CLEAR(hh, s->partitions);
}
