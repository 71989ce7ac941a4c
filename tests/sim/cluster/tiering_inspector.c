#include "tests/sim/cluster/tiering_inspector.h"

#include <inttypes.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/partition/partition_remote.h"
#include "broker/tiering/tiering_service.h"
#include "common/base/crc32c.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

enum { LOOK_MS = 20 };

/* The last value that was seen under a key. */
struct memo {
    uint64_t key[3];
    uint64_t value;
    UT_hash_handle hh;
};
enum memo_kind { MEMO_STATE, MEMO_APPLIED_INDEX };

struct tiering_inspector {
    struct kafka *k;
    struct sim_bucket *bucket;
    bool allows_missing_objects;
    struct env_timer timer;
    struct memo *memos;
    ARRAY_OF(struct remote_key_text) orphans;
};

/* A new value is 0. */
static uint64_t *memo_at(struct tiering_inspector *in, enum memo_kind kind, uint64_t raft_group,
                         uint64_t index)
{
    struct memo *m, wanted = { .key = { kind, raft_group, index } };
    HASH_FIND(hh, in->memos, wanted.key, sizeof wanted.key, m);
    if (m != NULL) return &m->value;
    m = malloc(sizeof *m);
    ASSERT(m != NULL);
    *m = wanted;
    HASH_ADD(hh, in->memos, key, sizeof m->key, m);
    return &m->value;
}

static void each_replica(struct tiering_inspector *in, void (*each)(void *in, struct partition *p))
{
    for (int n = 1; n <= flotilla_brokers(in->k->f); n++) {
        const struct broker *b = flotilla_broker(in->k->f, n);
        if (b != NULL) catalog_each(b->catalog, each, in);
    }
}

static bool is_running(const struct partition *p, struct replica_facts *out)
{
    if (partition_replica(p) == NULL) return false;
    replica_facts(partition_replica(p), out);
    return out->state == REPLICA_RUNNING;
}

static struct remote_partition id_of(const struct partition *p)
{
    return (struct remote_partition){ partition_spec(p)->id.topic_id,
                                      partition_spec(p)->id.partition };
}

#define FAIL(in, p, format, ...)                                                                   \
    kafka_fail((in)->k, "%s-%d: " format, partition_spec(p)->topic,                                \
               partition_spec(p)->id.partition, __VA_ARGS__)

/* ---- TS3 ---- */

static void check_state(void *arg, struct partition *p)
{
    struct tiering_inspector *in = arg;
    struct replica_facts f;
    if (!is_running(p, &f)) return;
    struct buf *bytes = tiering_manifest(p) != NULL ? manifest_save(tiering_manifest(p)) : NULL;
    uint64_t hash = 1 + (bytes != NULL ? (uint64_t)crc32c(0, bytes->bytes, bytes->size_bytes) : 0);
    buf_unref(bytes);
    uint64_t *seen = memo_at(in, MEMO_STATE, f.id.raft_group, f.applied_index);
    if (*seen != 0 && *seen != hash)
        FAIL(in, p, "TS3: replicas have different manifests at index %" PRIu64, f.applied_index);
    *seen = hash;
    uint64_t *applied_index = memo_at(in, MEMO_APPLIED_INDEX, f.id.raft_group, 0);
    if (f.applied_index > *applied_index) *applied_index = f.applied_index;
}

/* ---- TS1 ---- */

static void check_chain(struct tiering_inspector *in, const struct partition *p,
                        const struct object_chain *chain, uint64_t from_offset,
                        uint64_t needed_end_offset)
{
    uint64_t offset = from_offset;
    for (size_t i = 0; i < chain->objects.n; i++) {
        const struct remote_object *o = &chain->objects.at[i];
        struct remote_key_text key = remote_object_key(id_of(p), o);
        const struct buf *stored = sim_bucket_find(in->bucket, key.text);
        if (!in->allows_missing_objects && (stored == NULL || stored->size_bytes != o->size_bytes))
            FAIL(in, p, "TS1: the bucket lacks an object of the manifest: %s", key.text);
        if (o->first_offset <= offset && o->end_offset > offset) offset = o->end_offset;
    }
    if (offset < needed_end_offset)
        FAIL(in, p, "TS1: offset %" PRIu64 " has left the disks, and is in no object", offset);
}

static void check_records(void *arg, struct partition *p)
{
    struct tiering_inspector *in = arg;
    struct replica_facts f;
    struct rlog_facts log;
    struct partition_facts facts;
    if (!is_running(p, &f) || tiering_manifest(p) == NULL) return;
    rlog_facts(replica_log(partition_replica(p)), &log);
    partition_facts(p, &facts);
    /* A replica that lags may still name objects that have been deleted. */
    if (f.applied_index < *memo_at(in, MEMO_APPLIED_INDEX, f.id.raft_group, 0) ||
        !facts.is_serving || facts.is_closing_committed)
        return;
    uint64_t local_start = partition_local_start_offset(p);
    if (log.offset_base > local_start)
        FAIL(in, p, "TS1: the log begins at %" PRIu64 ", above the local start offset %" PRIu64,
             log.offset_base, local_start);
    check_chain(in, p, &tiering_manifest(p)->chain, facts.log_start_offset, local_start);
    check_chain(in, p, &tiering_manifest(p)->rebuild, facts.log_start_offset, 0);
}

static void on_look(struct env_timer *t)
{
    struct tiering_inspector *in = CONTAINER_OF(t, struct tiering_inspector, timer);
    each_replica(in, check_state);
    each_replica(in, check_records);
    if (sim_bucket_counts(in->bucket).overwrites > 0)
        kafka_fail(in->k, "a key has received different bytes");
    env_timer_start(in->k->env, t, LOOK_MS, on_look);
}

/* ---- TS5 ---- */

static bool is_in_chain(const struct object_chain *chain, const struct remote_object *key)
{
    for (size_t i = 0; i < chain->objects.n; i++)
        if (chain->objects.at[i].nonce == key->nonce) return true;
    return false;
}

static bool is_needed(const struct partition *p, const struct remote_key *key)
{
    const struct manifest *m = tiering_manifest(p);
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (key->kind == REMOTE_KEY_PROBE) return false;
    if (key->kind == REMOTE_KEY_GAP) return key->gap_end_offset > m->chain.end_offset;
    uint64_t generation =
        key->kind == REMOTE_KEY_MARKER ? key->marker.generation : key->object.generation;
    const struct tiering_fence *fence = &m->fences[m->fences_n - 1];
    if (generation < fence->generation && fence->offset != UINT64_MAX) return true;
    if (key->kind == REMOTE_KEY_OBJECT)
        return is_in_chain(&m->chain, &key->object) || is_in_chain(&m->rebuild, &key->object);
    if (generation == m->chain.generation)
        return key->marker.log_start_offset == facts.log_start_offset;
    return m->chain.objects.n > 0 && generation < m->chain.generation &&
           generation >= m->chain.objects.at[0].generation;
}

static void collect_orphans(void *arg, struct partition *p)
{
    struct tiering_inspector *in = arg;
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (!facts.is_serving || tiering_manifest(p) == NULL || tiering_manifest(p)->fences_n == 0)
        return;
    const struct sim_object *objects;
    struct remote_key_text prefix = remote_key_prefix(id_of(p));
    size_t n = sim_bucket_objects(in->bucket, prefix.text, &objects);
    for (size_t i = 0; i < n; i++) {
        struct remote_key key;
        if (!remote_key_parse(id_of(p), objects[i].key, &key))
            FAIL(in, p, "the bucket has a malformed key: %s", objects[i].key);
        if (!is_needed(p, &key)) ARRAY_APPEND(&in->orphans, remote_key_text(id_of(p), &key));
    }
}

static bool is_orphan(const struct tiering_inspector *in, const char *key)
{
    for (size_t i = 0; i < in->orphans.n; i++)
        if (strcmp(in->orphans.at[i].text, key) == 0) return true;
    return false;
}

/* Uploads go on, so there are always new keys that the manifest does not have yet. */
size_t tiering_inspector_await_cleanup(struct tiering_inspector *in, uint64_t max_ms)
{
    uint64_t end_ms = sim_now_ms(in->k->sim) + max_ms;
    in->orphans.n = 0;
    each_replica(in, collect_orphans);
    size_t n = in->orphans.n;
    struct remote_key_text *first = calloc(n + 1, sizeof *first);
    ASSERT(first != NULL);
    for (size_t i = 0; i < n; i++) first[i] = in->orphans.at[i];
    for (size_t i = 0; i < n; i++) {
        while (is_orphan(in, first[i].text)) {
            if (sim_now_ms(in->k->sim) > end_ms)
                kafka_fail(in->k, "TS5: an orphan stays in the bucket: %s", first[i].text);
            flotilla_run(in->k->f, 200);
            in->orphans.n = 0;
            each_replica(in, collect_orphans);
        }
    }
    free(first);
    return n;
}

/* ---- lifetime ---- */

struct tiering_inspector *tiering_inspector_new(struct kafka *k, struct sim_bucket *bucket)
{
    struct tiering_inspector *in = calloc(1, sizeof *in);
    ASSERT(in != NULL);
    *in = (struct tiering_inspector){ .k = k, .bucket = bucket };
    env_timer_start(k->env, &in->timer, LOOK_MS, on_look);
    return in;
}

void tiering_inspector_allow_missing_objects(struct tiering_inspector *in)
{
    in->allows_missing_objects = true;
}

void tiering_inspector_free(struct tiering_inspector *in)
{
    struct memo *m = in->memos;
    env_timer_stop(in->k->env, &in->timer);
    HASH_CLEAR(hh, in->memos);
    while (m != NULL) {
        struct memo *next = m->hh.next;
        free(m);
        m = next;
    }
    ARRAY_FREE(&in->orphans);
    free(in);
}
