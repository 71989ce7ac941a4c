#include "broker/group/ends.h"

#include <stdlib.h>

#include "broker/group/log_cuts.h"
#include "broker/group/log_ranges.h"
#include "broker/mirror/mirror_partition.h"
#include "broker/partition/partition_gap.h"
#include "broker/partition/partition_remote.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/rpc/call.h"
#include "proto/gen/api.h"
#include "proto/gen/list_offsets.h"

enum {
    VERSION = 6,
    TIMESTAMP_LATEST = -1,
    ASK_MS = 5000,
    ASKED_MAX = 10000, /* in one question */
};

struct end_key {
    struct uuid topic_id;
    int32_t partition;
};

struct end {
    struct end_key key;
    int64_t offset; /* -1: not known */
    int32_t leader; /* -1: its replica is here, or nobody leads */
    uint64_t round; /* in which it was wanted last */
    UT_hash_handle hh;
};

struct ends {
    struct ends_opts opts;
    struct end *ends;
    uint64_t round;
    size_t asking;
    size_t relayed_calls;
};

/* What one leader is asked; the answer has the same order. */
struct question {
    struct ends *ends;
    struct call call;
    struct end_key keys[ASKED_MAX];
    uint32_t n;
};

/* A call for one partition through the leader channel, which can bypass a lost link. */
struct relayed_call {
    struct ends *ends;
    struct leader_call call;
};

static void on_answer(struct call *c, enum status result, struct reader *body);

static void serve_high_watermark(void *owner, struct partition *p, struct slice body,
                                 struct leader_caller caller)
{
    struct writer w;
    if (partition_is_restoring(p)) {
        leader_reply(caller, LEADER_REPLY_RETRY, NULL);
        return;
    }
    writer_init(&w, NULL);
    write_int64(&w, (int64_t)partition_high_watermark(p));
    if (body.n > 0) { /* a restore at feature level 4 also asks for the log start offset */
        struct partition_facts facts;
        partition_facts(p, &facts);
        write_int64(&w, (int64_t)facts.log_start_offset);
        struct mirror_facts mirror = mirror_partition_facts(p);
        write_uint64(&w, mirror.since_version);
        write_bool(&w, mirror.has_ended);
        write_uint64(&w, mirror.end_offset);
        if (body.at[0] == LOG_RANGE_WITH_GAP) {
            write_int64(&w, partition_gap(p).first_offset);
            write_int64(&w, partition_gap(p).end_offset);
        }
        log_cuts_write(&w, p);
    }
    leader_reply(caller, KAFKA_NONE, writer_finish_buf(&w));
}

struct ends *ends_new(const struct ends_opts *opts)
{
    struct ends *e = calloc(1, sizeof *e);
    ASSERT(e != NULL);
    e->opts = *opts;
    leader_channel_serve(opts->channel, LEADER_CALL_HIGH_WATERMARK, serve_high_watermark, NULL);
    return e;
}

void ends_free(struct ends *e)
{
    struct end *x, *next;
    if (e == NULL) return;
    ASSERT(e->asking == 0 && e->relayed_calls == 0);
    HASH_ITER(hh, e->ends, x, next)
    {
        HASH_DEL(e->ends, x);
        free(x);
    }
    free(e);
}

/* ---- one partition ---- */

static struct end *find(struct ends *e, const struct end_key *key)
{
    struct end *x;
    HASH_FIND(hh, e->ends, key, sizeof *key, x);
    return x;
}

static struct end_key key_of(struct uuid topic_id, int32_t partition)
{
    struct end_key key;
    memset(&key, 0, sizeof key);
    key.topic_id = topic_id;
    key.partition = partition;
    return key;
}

static void look(struct ends *e, struct end *x, const struct cluster_topic *t)
{
    const struct cluster_partition *known = cluster_partition(t, x->key.partition);
    struct partition *p = known == NULL ? NULL
                                        : catalog_find(e->opts.catalog, t->topic_id,
                                                       known->partition, known->raft_group);
    x->leader = known != NULL && p == NULL ? known->leader_broker : -1;
    if (p == NULL) return;
    struct partition_facts f;
    partition_facts(p, &f);
    x->offset = (int64_t)f.high_watermark;
}

int64_t ends_of(struct ends *e, const struct cluster_topic *t, int32_t partition)
{
    struct end_key key = key_of(t->topic_id, partition);
    struct end *x = find(e, &key);
    if (x == NULL) {
        x = calloc(1, sizeof *x);
        ASSERT(x != NULL);
        x->key = key;
        x->offset = -1;
        HASH_ADD(hh, e->ends, key, sizeof x->key, x);
    } else if (x->round == e->round) {
        return x->offset;
    }
    x->round = e->round;
    look(e, x, t);
    return x->offset;
}

/* ---- asking ---- */

static void encode(struct question *q, struct writer *w)
{
    struct list_offsets_request request;
    struct list_offsets_topic *topics = calloc(q->n, sizeof *topics);
    struct list_offsets_partition *parts = calloc(q->n, sizeof *parts);
    ASSERT(topics != NULL && parts != NULL);
    list_offsets_request_init(&request);
    request.replica_id = -1;
    request.topics.at = topics;
    for (uint32_t i = 0; i < q->n; i++) {
        const struct cluster_topic *t =
            cluster_topic_by_id(q->ends->opts.cluster, q->keys[i].topic_id);
        list_offsets_topic_init(&topics[i]);
        list_offsets_partition_init(&parts[i]);
        topics[i].name = slice_of_text(t != NULL ? t->name : "");
        topics[i].partitions = (struct list_offsets_partition_array){ .at = &parts[i], .n = 1 };
        parts[i].index = q->keys[i].partition;
        parts[i].timestamp = TIMESTAMP_LATEST;
    }
    request.topics.n = q->n;
    list_offsets_request_encode(w, VERSION, &request);
    free(parts);
    free(topics);
}

static void ask(struct ends *e, int32_t leader)
{
    struct link *link = mesh_link(e->opts.mesh, (struct process_id){ leader, PROCESS_BROKER });
    struct question *q;
    struct writer w;
    if (link == NULL) return;
    q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    q->ends = e;
    for (struct end *x = e->ends; x != NULL && q->n < ASKED_MAX; x = x->hh.next) {
        if (x->leader != leader) continue;
        x->leader = -1;
        q->keys[q->n++] = x->key;
    }
    e->asking++;
    call_begin(&q->call, link, API_LIST_OFFSETS, VERSION, &w);
    encode(q, &w);
    call_send(&q->call, &w, ASK_MS, on_answer);
}

static void take(struct question *q, const struct list_offsets_response *a)
{
    for (uint32_t i = 0; i < a->topics.n && i < q->n; i++) {
        const struct list_offsets_partition_result_array *parts = &a->topics.at[i].partitions;
        struct end *x = find(q->ends, &q->keys[i]);
        if (x != NULL && parts->n == 1 && parts->at[0].error_code == 0)
            x->offset = parts->at[0].offset;
    }
}

static void on_answer(struct call *c, enum status result, struct reader *body)
{
    struct question *q = CONTAINER_OF(c, struct question, call);
    struct list_offsets_response a;
    struct arena arena;
    q->ends->asking--;
    if (result == STATUS_OK) {
        arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
        list_offsets_response_decode(body, VERSION, &arena, &a);
        if (reader_done(body) == STATUS_OK) take(q, &a);
        arena_close(&arena);
    }
    free(q);
}

static void on_relayed_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct relayed_call *c = CONTAINER_OF(call, struct relayed_call, call);
    struct end_key key = key_of(call->topic_id, call->partition);
    struct end *x = find(c->ends, &key);
    struct reader r = reader_of(reply);
    int64_t offset = error == KAFKA_NONE ? read_int64(&r) : -1;
    if (x != NULL && reader_ok(&r) && offset >= 0) x->offset = offset;
    c->ends->relayed_calls--;
    free(c);
}

static void call_unlinked_leaders(struct ends *e)
{
    if (e->relayed_calls > 0 || cluster_feature_level(e->opts.cluster) < FEATURE_LEVEL_3) return;
    for (struct end *x = e->ends; x != NULL && e->relayed_calls < ASKED_MAX; x = x->hh.next) {
        if (x->leader < 0 ||
            mesh_is_up(e->opts.mesh, (struct process_id){ x->leader, PROCESS_BROKER }))
            continue;
        struct relayed_call *c = calloc(1, sizeof *c);
        ASSERT(c != NULL);
        c->ends = e;
        c->call = (struct leader_call){ .kind = LEADER_CALL_HIGH_WATERMARK,
                                        .topic_id = x->key.topic_id,
                                        .partition = x->key.partition,
                                        .timeout_ms = ASK_MS,
                                        .cb = on_relayed_reply };
        x->leader = -1;
        e->relayed_calls++;
        leader_call_start(e->opts.channel, &c->call, buf_copy(NULL, slice_of("", 0)));
    }
}

void ends_ask(struct ends *e)
{
    struct end *x, *next;
    HASH_ITER(hh, e->ends, x, next)
    {
        if (x->round == e->round) continue;
        HASH_DEL(e->ends, x);
        free(x);
    }
    e->round++;
    call_unlinked_leaders(e);
    if (e->asking > 0) return; /* somebody is slow: not twice */
    for (x = e->ends; x != NULL; x = x->hh.next)
        if (x->leader >= 0) ask(e, x->leader);
}
