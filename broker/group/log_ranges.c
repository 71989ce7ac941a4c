#include "broker/group/log_ranges.h"

#include "broker/mirror/mirror_partition.h"
#include "broker/partition/partition_gap.h"
#include "broker/partition/partition_remote.h"
#include "common/base/feature_level.h"

struct range_lookup {
    struct offset_key key;
    struct log_range range;
    struct mirror_facts mirror;
    struct log_cuts cuts;
    uint8_t form; /* enum log_range_form */
    struct offset_gap gap;
    struct log_ranges *owner; /* NULL once the call has ended */
    struct leader_call call;
    UT_hash_handle hh;
};

/* A call without a body gets only the high watermark. */
static void serve(void *owner, struct partition *p, struct slice body, struct leader_caller caller)
{
    struct writer w;
    if (partition_is_restoring(p)) {
        leader_reply(caller, LEADER_REPLY_RETRY, NULL);
        return;
    }
    writer_init(&w, NULL);
    write_int64(&w, (int64_t)partition_high_watermark(p));
    if (body.n > 0) {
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

void log_ranges_serve(struct leader_channel *channel)
{
    leader_channel_serve(channel, LEADER_CALL_HIGH_WATERMARK, serve, NULL);
}

static struct range_lookup *find(const struct log_ranges *s, struct offset_key key)
{
    struct range_lookup *found;
    HASH_FIND(hh, s->lookups, &key, sizeof key, found);
    return found;
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct range_lookup *l = CONTAINER_OF(call, struct range_lookup, call);
    struct log_ranges *s = l->owner;
    struct reader r = reader_of(reply);
    int64_t end_offset = read_int64(&r);
    int64_t start_offset = read_int64(&r);
    l->mirror.since_version = read_uint64(&r);
    l->mirror.has_ended = read_bool(&r);
    l->mirror.end_offset = read_uint64(&r);
    if (l->form == LOG_RANGE_WITH_GAP) {
        l->gap.first_offset = read_int64(&r);
        l->gap.end_offset = read_int64(&r);
    }
    log_cuts_read(&r, &l->cuts);
    if (error == KAFKA_NONE && reader_ok(&r))
        l->range = (struct log_range){ start_offset, end_offset };
    l->owner = NULL;
    s->failures += l->range.end_offset < 0;
    if (--s->waiting == 0) s->cb(s);
}

void log_ranges_ask(struct log_ranges *s, struct offset_key key)
{
    struct range_lookup *l = find(s, key) == NULL ? arena_alloc(s->arena, sizeof *l) : NULL;
    if (l == NULL) return;
    *l = (struct range_lookup){ .key = key,
                                .range = { -1, -1 },
                                .owner = s,
                                .call = { .kind = LEADER_CALL_HIGH_WATERMARK,
                                          .topic_id = key.topic_id,
                                          .partition = key.partition,
                                          .timeout_ms = s->timeout_ms,
                                          .cb = on_reply } };
    HASH_ADD(hh, s->lookups, key, sizeof key, l);
    s->waiting++;
    l->form =
        cluster_feature_level(s->cluster) >= FEATURE_LEVEL_8 ? LOG_RANGE_WITH_GAP : LOG_RANGE_PLAIN;
    leader_call_start(s->channel, &l->call, buf_copy(NULL, slice_of(&l->form, 1)));
}

struct log_range log_ranges_get(const struct log_ranges *s, struct offset_key key)
{
    const struct range_lookup *l = find(s, key);
    return l != NULL ? l->range : (struct log_range){ -1, -1 };
}

int64_t log_ranges_copied_end(const struct log_ranges *s, const struct cluster_topic *t,
                              int32_t partition)
{
    const struct range_lookup *l = find(s, (struct offset_key){ t->topic_id, partition });
    if (l == NULL || l->range.end_offset < 0) return -1;
    bool has_ended = l->mirror.has_ended && l->mirror.since_version == t->mirror->since_version;
    return has_ended ? (int64_t)l->mirror.end_offset : l->range.end_offset;
}

void log_ranges_limit(const struct log_ranges *s, struct offset_key key, struct ledger_offset *o)
{
    const struct range_lookup *l = find(s, key);
    if (l == NULL || l->range.end_offset < 0) return;
    log_cuts_limit(&l->cuts, o);
    if (o->offset < l->gap.first_offset || o->offset >= l->gap.end_offset ||
        l->range.end_offset < l->gap.end_offset)
        return;
    o->offset = l->gap.end_offset;
    o->leader_epoch = -1;
}

void log_ranges_close(struct log_ranges *s)
{
    for (struct range_lookup *l = s->lookups; l != NULL; l = l->hh.next)
        if (l->owner != NULL) leader_call_cancel(&l->call);
    HASH_CLEAR(hh, s->lookups);
}
