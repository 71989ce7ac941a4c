#include "common/security/quota_meter.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

enum { SWEPT_PER_NEW_BUCKET = 4 };

/* Names are kept as keyed hashes, because a client id can have 32 KiB. */
struct bucket_key {
    uint64_t kind, user, client_id;
};

struct bucket {
    struct bucket_key key;
    double tokens; /* at updated_us; negative in debt */
    double rate;
    uint64_t updated_us;
    struct list node;
    UT_hash_handle hh;
};

struct quota_meter {
    struct env *env;
    struct bucket *buckets;
    struct list sweep_order;
    struct siphash_secret secret;
    bool has_secret;
};

struct quota_meter *quota_meter_new(struct env *env)
{
    struct quota_meter *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->env = env;
    list_init(&m->sweep_order);
    return m;
}

void quota_meter_free(struct quota_meter *m)
{
    HASH_CLEAR(hh, m->buckets);
    LIST_FOR_EACH_SAFE(it, &m->sweep_order)
    free(LIST_ENTRY(it, struct bucket, node));
    free(m);
}

size_t quota_meter_buckets(const struct quota_meter *m)
{
    return HASH_COUNT(m->buckets);
}

static double capacity_of(const struct bucket *b)
{
    return b->rate * QUOTA_BURST_S;
}

static void refill(struct bucket *b, uint64_t now_us)
{
    b->tokens += b->rate * (double)(now_us - b->updated_us) / 1e6;
    if (b->tokens > capacity_of(b)) b->tokens = capacity_of(b);
    b->updated_us = now_us;
}

/* Looks at a few buckets in turn, and frees those that are full. */
static void sweep(struct quota_meter *m)
{
    for (int i = 0; i < SWEPT_PER_NEW_BUCKET && m->buckets != NULL; i++) {
        struct bucket *b = LIST_ENTRY(list_pop_front(&m->sweep_order), struct bucket, node);
        refill(b, env_now_us(m->env));
        if (b->tokens < capacity_of(b)) {
            list_push_back(&m->sweep_order, &b->node);
            continue;
        }
        HASH_DELETE(hh, m->buckets, b);
        free(b);
    }
}

static uint64_t hash_of(struct quota_meter *m, struct slice name)
{
    if (!m->has_secret) env_random(m->env, &m->secret, sizeof m->secret);
    m->has_secret = true;
    return slice_is_null(name) ? 0 : siphash13(&m->secret, name);
}

static struct bucket *find(const struct quota_meter *m, const struct bucket_key *key)
{
    struct bucket *b;
    HASH_FIND(hh, m->buckets, key, sizeof *key, b);
    return b;
}

static struct bucket *find_or_add(struct quota_meter *m, struct bucket_key key, double rate)
{
    struct bucket *b = find(m, &key);
    if (b != NULL) return b;
    sweep(m);
    size_t n = quota_meter_buckets(m);
    if (n >= QUOTA_BUCKETS_MAX) {
        key.client_id = 0;
        b = find(m, &key);
    }
    if (b == NULL && n >= QUOTA_BUCKETS_MAX + QUOTA_BUCKETS_MAX / 10) {
        key.user = 0;
        b = find(m, &key);
    }
    if (b != NULL) return b;
    b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->key = key;
    b->rate = rate;
    b->tokens = capacity_of(b);
    b->updated_us = env_now_us(m->env);
    list_init(&b->node);
    list_push_back(&m->sweep_order, &b->node);
    HASH_ADD(hh, m->buckets, key, sizeof b->key, b);
    return b;
}

static struct bucket *bucket_of(struct quota_meter *m, const struct quota_usage *usage)
{
    struct bucket_key key = { usage->kind, hash_of(m, usage->user), hash_of(m, usage->client_id) };
    struct bucket *b = find_or_add(m, key, usage->rate);
    b->rate = usage->rate;
    refill(b, env_now_us(m->env));
    return b;
}

uint64_t quota_meter_charge_us(struct quota_meter *m, const struct quota_usage *usage,
                               double amount)
{
    struct bucket *b = bucket_of(m, usage);
    b->tokens -= amount;
    if (b->tokens >= 0) return 0;
    double delay_s = -b->tokens / b->rate;
    /* Rounded up, so that the debt is paid when the wait ends. */
    return (uint64_t)((delay_s < QUOTA_DELAY_MAX_S ? delay_s : QUOTA_DELAY_MAX_S) * 1e6) + 1;
}

bool quota_meter_take(struct quota_meter *m, const struct quota_usage *usage, double amount)
{
    struct bucket *b = bucket_of(m, usage);
    if (b->tokens < amount) return false;
    b->tokens -= amount;
    return true;
}
