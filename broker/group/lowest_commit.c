#include "broker/group/lowest_commit.h"

#include "broker/group/coordinator_impl.h"
#include "broker/group/group_expiry.h"
#include "common/base/queue_names.h"
#include "proto/gen/share_calls.h"

static bool is_of_topic(const struct ledger_offset *o, struct uuid topic_id)
{
    return uuid_is_zero(o->topic_id) || uuid_equal(o->topic_id, topic_id);
}

enum counted_commits { COMMITS_IN_USE, COMMITS_KEPT /* the dormant ones too */ };

static bool reads_topic(const struct desk *d, const struct ledger_group *g,
                        const struct lowest_commit_call *q, enum counted_commits counted)
{
    const struct ledger_topic *t = ledger_topic(g, q->topic);
    struct group_expiry x;
    bool is_read = false;
    if (t == NULL) return false;
    group_expiry_open(&x, d, g);
    for (uint32_t i = 0; !is_read && i < t->offsets_n; i++)
        is_read =
            is_of_topic(&t->offsets[i], q->topic_id) &&
            (counted == COMMITS_KEPT || !group_expiry_is_dormant(&x, t->name, &t->offsets[i]));
    group_expiry_close(&x);
    return is_read;
}

/* -1 if the group has no commit in the topic that counts. One commit stands for all partitions, because
 * librdkafka commits nothing in a partition that was empty, and partitions can be added. */
static int64_t offset_of(const struct desk *d, const struct ledger_group *g,
                         const struct lowest_commit_call *q, enum counted_commits counted)
{
    const struct ledger_offset *o = ledger_offset(g, q->topic, q->partition);
    if (!reads_topic(d, g, q, counted)) return -1;
    if (o == NULL || !is_of_topic(o, q->topic_id)) return 0;
    /* The end of a drill returns the group to the source's offset. */
    return o->is_provisional && o->source_offset >= 0 && o->source_offset < o->offset
               ? o->source_offset
               : o->offset;
}

static bool is_from_cli(const struct ledger_group *g, const struct lowest_commit_call *q)
{
    const struct ledger_offset *o = ledger_offset(g, q->topic, q->partition);
    return o != NULL && slice_equal_text(o->metadata, CLI_COMMIT_METADATA);
}

/* -1 stands for no offset. */
static int64_t lower(int64_t a, int64_t b)
{
    return a < 0 || (b >= 0 && b < a) ? b : a;
}

/* Leadership is not confirmed, because that would wake every sleeping coordinator partition. A
 * deposed coordinator has older offsets, and lacks only the commits of the last moments. */
void lowest_commit_serve(void *coordinator, struct partition *p, struct slice body,
                         struct leader_caller caller)
{
    struct lowest_commit_call q;
    struct reader r = reader_of(body);
    lowest_commit_call_decode(&r, 0, NULL, &q);
    const struct desk *d = coordinator_desk_numbered(coordinator, partition_spec(p)->id.partition);
    if (!reader_ok(&r) || d == NULL) {
        leader_reply(caller, reader_ok(&r) ? LEADER_REPLY_RETRY : KAFKA_INVALID_REQUEST, NULL);
        return;
    }
    struct lowest_commit_reply reply = { .offset = -1, .highest_offset = -1, .kept_offset = -1 };
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;) {
        int64_t offset = offset_of(d, g, &q, COMMITS_IN_USE);
        reply.offset = lower(reply.offset, offset);
        reply.kept_offset = lower(reply.kept_offset, offset_of(d, g, &q, COMMITS_KEPT));
        if (offset > 0 && is_from_cli(g, &q)) offset = 0;
        if (offset > reply.highest_offset) reply.highest_offset = offset;
    }
    struct writer w;
    writer_init(&w, NULL);
    lowest_commit_reply_encode(&w, 0, &reply);
    leader_reply(caller, KAFKA_NONE, writer_finish_buf(&w));
}
