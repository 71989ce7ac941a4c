#include "broker/share/share_readers.h"

#include "common/config/internal_topic.h"
#include "proto/gen/share_calls.h"

enum { CALL_TIMEOUT_MS = 10000, LOOK_RECORDS_MAX = 500 /* the clients' max.poll.records */ };

static void note_reader(struct share_readers *r, int64_t offset)
{
    if (offset > r->read_offset) r->read_offset = offset;
}

static void note_share_groups(struct share_readers *r)
{
    const struct share_partition *sp = partition_extension(r->partition, EXTENSION_SHARE);
    for (const struct share_delivery *d = sp != NULL ? sp->deliveries : NULL; d != NULL;
         d = d->hh.next)
        note_reader(r, d->window.end_offset);
}

int64_t share_readers_start_offset(const struct share_readers *r)
{
    int64_t first = (int64_t)partition_next_log_start(r->partition), read = r->read_offset - first;
    int64_t records = (int64_t)partition_high_watermark(r->partition) - first;
    return read <= LOOK_RECORDS_MAX && 2 * read < records ? first : r->read_offset;
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body);

/* Returns false if __consumer_offsets has no such partition. */
static bool ask(struct share_readers *r, int32_t offsets_partition)
{
    const struct cluster_topic *offsets =
        cluster_topic_by_name(r->service->opts.cluster, slice_of_text(CONSUMER_OFFSETS_TOPIC));
    if (offsets == NULL || (size_t)offsets_partition >= offsets->partitions_n) return false;
    const struct partition_spec *spec = partition_spec(r->partition);
    struct lowest_commit_call body = { slice_of_text(spec->topic), spec->id.topic_id,
                                       spec->id.partition };
    struct writer w;
    writer_init(&w, NULL);
    lowest_commit_call_encode(&w, 0, &body);
    r->call = (struct leader_call){ .kind = LEADER_CALL_LOWEST_COMMIT,
                                    .topic_id = offsets->topic_id,
                                    .partition = offsets_partition,
                                    .timeout_ms = CALL_TIMEOUT_MS,
                                    .cb = on_reply };
    leader_call_start(r->service->opts.channel, &r->call, writer_finish_buf(&w));
    return true;
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct share_readers *r = CONTAINER_OF(call, struct share_readers, call);
    struct partition *p = r->partition;
    struct lowest_commit_reply reply;
    struct reader bytes = reader_of(body);
    lowest_commit_reply_decode(&bytes, 0, NULL, &reply);
    bool is_answered = error == KAFKA_NONE && reader_ok(&bytes) && partition_replica(p) != NULL;
    if (is_answered) {
        note_reader(r, reply.offset);
        note_reader(r, reply.highest_offset);
        if (ask(r, call->partition + 1)) return;
    }
    share_jobs_end(&r->service->jobs);
    r->cb(r, is_answered ? STATUS_OK : STATUS_UNREACHABLE);
    partition_release(p);
}

bool share_readers_start(struct share_readers *r)
{
    note_share_groups(r);
    if (!ask(r, 0)) return false;
    share_jobs_begin(&r->service->jobs);
    partition_hold(r->partition);
    return true;
}
