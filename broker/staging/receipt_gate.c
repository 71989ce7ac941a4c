/* A receipt names the end offset of its target after the delivery. The gate decides in these steps:
 *
 * 1. Ask the leader of the target's partition where its copy ends, unless an earlier reply suffices.
 * 2. Append the receipt once the copy has reached that offset.
 * 3. Omit it if the copy has ended below that offset. The messages are then delivered here.
 *
 * A failed call is repeated when the importer asks again.
 *
 * The receipt is appended all the same if the target has no copy here, or if that copy has
 * caught up with its source without reaching the deliveries. The barrier that holds back offsets
 * and log starts cannot replace this gate, because it opens only when every partition is copied,
 * including the one that waits. */
#include "broker/staging/receipt_gate.h"

#include <stdlib.h>

#include "broker/metadata/cluster_restore.h"
#include "broker/mirror/mirror_partition.h"
#include "broker/partition/partition_restored.h"
#include "broker/staging/receipts.h"
#include "common/base/assert.h"
#include "proto/gen/mirror_tables.h"

enum { CALL_TIMEOUT_MS = 3000 };

/* The last reply of one target. */
struct target_copy {
    struct uuid topic_id;
    uint64_t end_offset;
    int64_t complete_ms; /* it has all that the mirror's source had at this time */
    bool has_ended;
};

struct receipt_gate {
    const struct staging_opts *opts;
    struct partition *partition;
    struct target_copy targets[2]; /* of deliveries and of expiries; the latest comes first */
    struct leader_call call;
    uint64_t asked_ms;
    bool is_asking;
    /* From this broker's metadata. The target's leader may not know of a reverse mirror yet. */
    bool expects_end;
};

static void serve_copy_end(void *owner, struct partition *p, struct slice body,
                           struct leader_caller caller)
{
    struct mirror_facts mirror = mirror_partition_facts(p);
    struct staging_copy_end reply = {
        .end_offset = mirror.has_ended ? mirror.end_offset : partition_high_watermark(p),
        .age_ms = mirror_partition_age_ms(p),
        .has_ended = mirror.has_ended || partition_is_restored(p),
    };
    struct writer w;
    writer_init(&w, NULL);
    staging_copy_end_encode(&w, 0, &reply);
    leader_reply(caller, KAFKA_NONE, writer_finish_buf(&w));
}

void receipt_gate_serve(struct leader_channel *channel)
{
    leader_channel_serve(channel, LEADER_CALL_COPY_END, serve_copy_end, NULL);
}

struct receipt_gate *receipt_gate_new(const struct staging_opts *opts, struct partition *p)
{
    struct receipt_gate *g = calloc(1, sizeof *g);
    ASSERT(g != NULL);
    g->opts = opts;
    g->partition = p;
    return g;
}

void receipt_gate_free(struct receipt_gate *g)
{
    if (g->is_asking) leader_call_cancel(&g->call);
    free(g);
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct receipt_gate *g = CONTAINER_OF(call, struct receipt_gate, call);
    struct staging_copy_end reply;
    struct reader r = reader_of(body);
    g->is_asking = false;
    if (error != KAFKA_NONE) return;
    staging_copy_end_decode(&r, 0, NULL, &reply);
    if (!reader_ok(&r)) return;
    if (!uuid_equal(g->targets[0].topic_id, call->topic_id)) g->targets[1] = g->targets[0];
    g->targets[0] = (struct target_copy){
        .topic_id = call->topic_id,
        .end_offset = reply.end_offset,
        .complete_ms = reply.age_ms >= 0 ? (int64_t)g->asked_ms - reply.age_ms : -1,
        .has_ended = g->expects_end && reply.has_ended,
    };
}

static bool is_mirroring(const struct cluster_topic *t)
{
    return t->mirror != NULL && t->mirror->phase != MIRROR_PHASE_ENDED;
}

static void ask(struct receipt_gate *g, const struct cluster_topic *target)
{
    g->is_asking = true;
    g->expects_end = !is_mirroring(target);
    g->asked_ms = env_now_ms(g->opts->env);
    g->call = (struct leader_call){
        .kind = LEADER_CALL_COPY_END,
        .topic_id = target->topic_id,
        .partition = partition_spec(g->partition)->id.partition % (int32_t)target->partitions_n,
        .timeout_ms = CALL_TIMEOUT_MS,
        .cb = on_reply,
    };
    leader_call_start(g->opts->channel, &g->call, buf_new(NULL, 0));
}

/* `flotilla topic restore --as` gives the target another name than the receipts have. */
static struct slice name_of_target(const struct receipt_gate *g, const struct staging_receipt *r)
{
    const struct cluster *cluster = g->opts->cluster;
    const struct rlog_id *id = &partition_spec(g->partition)->id;
    const struct cluster_topic *own = cluster_topic_by_id(cluster, id->topic_id);
    const struct cluster_topic *target =
        own != NULL && own->staging_target != NULL
            ? cluster_topic_by_name(cluster, slice_of_text(own->staging_target))
            : NULL;
    const struct topic_restore_plan *plan =
        target != NULL ? cluster_restore_of_partition(cluster, target->topic_id, id->partition)
                       : NULL;
    return plan != NULL && slice_equal(plan->source_name, r->target) ? slice_of_text(target->name)
                                                                     : r->target;
}

/* NULL if the target's records do not come to this cluster. */
static const struct cluster_topic *find_target(const struct receipt_gate *g,
                                               const struct staging_receipt *r)
{
    const struct cluster_topic *t = cluster_topic_by_name(g->opts->cluster, name_of_target(g, r));
    if (t == NULL || t->partitions_n == 0) return NULL;
    if (cluster_restore_id(g->opts->cluster) != 0) return t->config.is_tiered ? t : NULL;
    int32_t partition = partition_spec(g->partition)->id.partition % (int32_t)t->partitions_n;
    if (cluster_restore_of_partition(g->opts->cluster, t->topic_id, partition) != NULL) return t;
    return t->mirror != NULL && !t->mirror->is_source_deleted ? t : NULL;
}

static enum import_verdict decide(struct receipt_gate *g, const struct staging_receipt *r,
                                  uint64_t read_ms)
{
    const struct cluster_topic *target = find_target(g, r);
    if (target == NULL) return IMPORT_APPEND;
    const struct target_copy *copy =
        &g->targets[uuid_equal(g->targets[0].topic_id, target->topic_id) ? 0 : 1];
    if (uuid_equal(copy->topic_id, target->topic_id)) {
        if (copy->end_offset >= r->target_end_offset) return IMPORT_APPEND;
        /* The source itself lacks that offset, because it has truncated or re-created the target. */
        if (copy->complete_ms > (int64_t)read_ms) return IMPORT_APPEND;
        if (copy->has_ended && !is_mirroring(target)) return IMPORT_OMIT;
    }
    if (!g->is_asking) ask(g, target);
    return IMPORT_AWAITS_TARGET;
}

enum import_verdict receipt_gate_check(struct receipt_gate *g, const struct record_batch *b,
                                       uint64_t read_ms)
{
    struct staging_receipt r;
    struct arena arena;
    arena_init(&arena, LIMIT_COMMAND_BYTES);
    enum import_verdict verdict =
        receipt_parse(b, &arena, &r) ? decide(g, &r, read_ms) : IMPORT_INVALID;
    arena_close(&arena);
    return verdict;
}
