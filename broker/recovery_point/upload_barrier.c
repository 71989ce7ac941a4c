/* 1. Ask the leader of every tiered partition for its high watermark, which becomes its target.
 * 2. If a leader has newer metadata than this broker, a topic may have been overlooked. Wait for that
 *    metadata, and repeat step 1 once.
 * 3. Keep asking until each partition can be restored up to its target.
 * 4. Wait for a backup of the metadata in which all those topics are tiered.
 *
 * A leader that does not respond is asked again. A partition drops out when its topic is deleted or
 * stops uploading.
 *
 * When a compacted partition's interval ends, its barrier makes the other partitions upload at
 * once, so it takes seconds. A compacted partition's object that is only full waits for the
 * others' own intervals. The partition stops waiting an hour after its upload was due, or when a
 * disk is low. */
#include "broker/recovery_point/upload_barrier.h"

#include <stdlib.h>

#include "broker/coordinator/leader_channel.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "proto/gen/backup_health.h"

enum { CALL_TIMEOUT_MS = 5000 };

#define NO_TARGET UINT64_MAX

struct awaited_partition {
    struct list node;
    struct upload_barrier *barrier;
    struct leader_call call;
    bool is_calling;
    uint64_t target_offset;
};

struct upload_barrier {
    const struct coordinator_opts *opts;
    enum awaited_topics topics;
    void (*on_polled)(void *arg);
    void *arg;
    struct list awaited;
    ARRAY_OF(struct uploaded_end) ends;
    size_t calls_n;
    uint64_t polled_ms;
    uint64_t listed_version, leaders_version; /* of the metadata, for step 2 */
    bool has_restarted, is_urgent;
    uint64_t needed_version; /* for step 4 */
};

static bool is_awaited(const struct upload_barrier *b, const struct cluster_topic *t)
{
    return t != NULL && !t->is_deleting && t->config.is_tiered && !t->config.is_upload_disabled &&
           (b->topics == AWAIT_ALL_TOPICS || !t->config.is_compacted);
}

static void drop(struct awaited_partition *take_p)
{
    if (take_p->is_calling) leader_call_cancel(&take_p->call);
    list_remove(&take_p->node);
    free(take_p);
}

static void drop_all(struct upload_barrier *b)
{
    ARRAY_FREE(&b->ends);
    LIST_FOR_EACH_SAFE(node, &b->awaited)
    {
        drop(LIST_ENTRY(node, struct awaited_partition, node));
    }
}

static void note_progress(struct awaited_partition *p, const struct upload_progress *progress)
{
    struct upload_barrier *b = p->barrier;
    if (p->target_offset == NO_TARGET && !b->has_restarted &&
        progress->metadata_version > b->leaders_version)
        b->leaders_version = progress->metadata_version;
    /* A later high watermark is lower only after a forced recovery, which has lost the records. */
    if (progress->high_watermark < p->target_offset) p->target_offset = progress->high_watermark;
    if (progress->restorable_end_offset < p->target_offset) return;
    if (progress->needed_version > b->needed_version) b->needed_version = progress->needed_version;
    if (progress->generation != 0)
        ARRAY_APPEND(&b->ends,
                     (struct uploaded_end){ .topic_id = p->call.topic_id,
                                            .partition = p->call.partition,
                                            .generation = progress->generation,
                                            .end_offset = progress->restorable_end_offset });
    drop(p);
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct awaited_partition *p = CONTAINER_OF(call, struct awaited_partition, call);
    struct upload_barrier *b = p->barrier;
    struct reader r = reader_of(reply);
    struct upload_progress progress;
    p->is_calling = false;
    if (error == KAFKA_NONE) upload_progress_decode(&r, 0, NULL, &progress);
    if (error == KAFKA_NONE && reader_ok(&r)) note_progress(p, &progress);
    if (--b->calls_n == 0) b->on_polled(b->arg);
}

static void ask(struct awaited_partition *p)
{
    struct writer w;
    bool is_urgent = p->barrier->is_urgent && p->target_offset != NO_TARGET;
    writer_init(&w, NULL);
    upload_progress_call_encode(&w, 0,
                                &(struct upload_progress_call){
                                    .urgent_end_offset = is_urgent ? p->target_offset : 0 });
    leader_call_start(p->barrier->opts->channel, &p->call, writer_finish_buf(&w));
}

static void add_topic(void *barrier, const struct cluster_topic *t)
{
    struct upload_barrier *b = barrier;
    for (size_t i = 0; is_awaited(b, t) && i < t->partitions_n; i++) {
        struct awaited_partition *p = malloc(sizeof *p);
        ASSERT(p != NULL);
        *p = (struct awaited_partition){ .barrier = b,
                                         .call = { .kind = LEADER_CALL_UPLOAD_PROGRESS,
                                                   .topic_id = t->topic_id,
                                                   .partition = (int32_t)i,
                                                   .timeout_ms = CALL_TIMEOUT_MS,
                                                   .cb = on_reply },
                                         .target_offset = NO_TARGET };
        list_init(&p->node);
        list_push_back(&b->awaited, &p->node);
    }
}

static void list_partitions(struct upload_barrier *b)
{
    drop_all(b);
    b->listed_version = cluster_version(b->opts->cluster);
    cluster_each_topic(b->opts->cluster, add_topic, b);
}

void upload_barrier_poll(struct upload_barrier *b, uint64_t pause_ms)
{
    const struct cluster *cluster = b->opts->cluster;
    if (b->calls_n > 0 || env_now_ms(b->opts->env) < b->polled_ms + pause_ms) return;
    b->polled_ms = env_now_ms(b->opts->env);
    if (b->listed_version < b->leaders_version && cluster_version(cluster) >= b->leaders_version) {
        b->has_restarted = true;
        list_partitions(b);
    }
    LIST_FOR_EACH_SAFE(node, &b->awaited)
    {
        struct awaited_partition *p = LIST_ENTRY(node, struct awaited_partition, node);
        p->is_calling = is_awaited(b, cluster_topic_by_id(cluster, p->call.topic_id));
        b->calls_n += p->is_calling;
        if (p->is_calling)
            ask(p);
        else
            drop(p);
    }
}

struct upload_barrier *upload_barrier_start(const struct coordinator_opts *opts,
                                            enum awaited_topics topics,
                                            void (*on_polled)(void *arg), void *arg)
{
    struct upload_barrier *b = malloc(sizeof *b);
    ASSERT(b != NULL);
    *b = (struct upload_barrier){
        .opts = opts, .topics = topics, .on_polled = on_polled, .arg = arg
    };
    list_init(&b->awaited);
    list_partitions(b);
    upload_barrier_poll(b, 0);
    return b;
}

void upload_barrier_hurry(struct upload_barrier *b, uint64_t pause_ms)
{
    b->is_urgent = true;
    upload_barrier_poll(b, pause_ms);
}

void upload_barrier_free(struct upload_barrier *b)
{
    if (b == NULL) return;
    drop_all(b);
    free(b);
}

bool upload_barrier_is_passed(const struct upload_barrier *b, uint64_t backup_version,
                              struct err *why)
{
    if (!list_is_empty(&b->awaited)) {
        const struct leader_call *first =
            &LIST_ENTRY(b->awaited.next, struct awaited_partition, node)->call;
        const struct cluster_topic *t = cluster_topic_by_id(b->opts->cluster, first->topic_id);
        err_set(why, "newer offsets wait for the upload of %s-%d",
                t != NULL ? t->name : "(deleted)", first->partition);
    } else if (b->listed_version < b->leaders_version) {
        err_set(why, "newer offsets wait until their coordinator has the current metadata");
    } else if (backup_version < b->needed_version) {
        err_set(why, "newer offsets wait for the backup of the metadata");
    } else {
        return true;
    }
    return false;
}

struct uploaded_end_array upload_barrier_ends(const struct upload_barrier *b)
{
    return (struct uploaded_end_array){ .at = b->ends.at, .n = (uint32_t)b->ends.n };
}
