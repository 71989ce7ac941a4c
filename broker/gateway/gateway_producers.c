#include "broker/gateway/gateway_producers.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "proto/gateway_producer_id.h"
#include "proto/record.h"

/* During a longer pause, the partition may have forgotten the producer, or lost its last batches in a
 * forced recovery. The leader would then reject the next sequence, but it accepts any new epoch. */
enum { SEQUENCE_IDLE_MS_MAX = 2000 };

struct partition_key {
    struct uuid topic_id;
    int32_t partition;
};

struct gateway_producer {
    struct partition_key key;
    int64_t id;
    int16_t epoch;
    int32_t next_sequence;
    uint64_t released_ms;
    struct gateway_producer *next_idle;
};

struct idle_producers {
    struct partition_key key;
    struct gateway_producer *latest; /* may be NULL */
    UT_hash_handle hh;
};

static void draw_id(struct gateway_producer *p, struct env *env)
{
    uint64_t random;
    env_random(env, &random, sizeof random);
    p->id = GATEWAY_PRODUCER_ID_MIN + (int64_t)(random % GATEWAY_PRODUCER_ID_MIN);
    p->epoch = 0;
    ASSERT(producer_id_is_gateway(p->id));
}

static void begin_epoch(struct gateway_producer *p, struct env *env)
{
    p->next_sequence = 0;
    if (++p->epoch == INT16_MAX) draw_id(p, env);
}

static struct idle_producers *find_idle(const struct gateway_producers *all,
                                        const struct partition_key *key)
{
    struct idle_producers *idle;
    HASH_FIND(hh, all->partitions, key, sizeof *key, idle);
    return idle;
}

static struct gateway_producer *pop_idle(struct gateway_producers *all, struct idle_producers *idle)
{
    struct gateway_producer *p = idle->latest;
    if (p == NULL) return NULL;
    idle->latest = p->next_idle;
    all->idle_n--;
    return p;
}

static void drop_oldest(struct gateway_producers *all)
{
    struct idle_producers *idle = all->partitions;
    while (idle->latest != NULL) free(pop_idle(all, idle));
    HASH_DEL(all->partitions, idle);
    free(idle);
}

void gateway_producers_close(struct gateway_producers *all)
{
    while (all->partitions != NULL) drop_oldest(all);
    ASSERT(all->idle_n == 0);
}

struct gateway_producer *gateway_producer_acquire(struct gateway_producers *all, struct env *env,
                                                  struct uuid topic_id, int32_t partition)
{
    struct partition_key key = { topic_id, partition };
    static_assert(sizeof key == sizeof topic_id + sizeof partition, "the key has no padding");
    struct idle_producers *idle = find_idle(all, &key);
    struct gateway_producer *p = idle != NULL ? pop_idle(all, idle) : NULL;
    if (p == NULL) {
        p = calloc(1, sizeof *p);
        ASSERT(p != NULL);
        p->key = key;
        draw_id(p, env);
    } else if (env_now_ms(env) - p->released_ms > SEQUENCE_IDLE_MS_MAX) {
        begin_epoch(p, env);
    }
    return p;
}

struct buf *gateway_producer_stamp(struct gateway_producer *p, struct slice batch)
{
    struct record_batch b;
    enum status s = record_batch_view(batch, &b);
    ASSERT(s == STATUS_OK && b.producer_id < 0);
    struct record_batch_options options = { p->id, p->epoch, p->next_sequence, b.attributes };
    p->next_sequence = (int32_t)(((int64_t)p->next_sequence + b.count) & INT32_MAX);
    return record_batch_around(NULL, b.records, (uint32_t)b.count, b.base_timestamp_ms,
                               b.max_timestamp_ms, options);
}

/* A copy of an unconfirmed batch may still arrive, so its sequence can be neither used again nor
 * skipped. The first batch of the new epoch also fences that copy. */
void gateway_producer_release(struct gateway_producers *all, struct env *env,
                              struct gateway_producer *take_p, enum gateway_write_outcome outcome)
{
    if (outcome != GATEWAY_WRITE_STORED) begin_epoch(take_p, env);
    struct idle_producers *idle = find_idle(all, &take_p->key);
    if (idle == NULL) {
        idle = calloc(1, sizeof *idle);
        ASSERT(idle != NULL);
        idle->key = take_p->key;
        HASH_ADD(hh, all->partitions, key, sizeof idle->key, idle);
    } else if (idle->hh.next != NULL) {
        HASH_DEL(all->partitions, idle);
        HASH_ADD(hh, all->partitions, key, sizeof idle->key, idle);
    }
    take_p->released_ms = env_now_ms(env);
    take_p->next_idle = idle->latest;
    idle->latest = take_p;
    all->idle_n++;
    while (all->idle_n > GATEWAY_IDLE_PRODUCERS_MAX) drop_oldest(all);
}
