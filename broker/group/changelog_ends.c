/* Measures the changelogs of a streams group when a member cannot.
 *
 * The 4.4 client reports an unknown end offset for a task with an empty changelog, so its
 * warm-up would never end. The coordinator then asks the leaders of the changelogs itself. */
#include "broker/group/changelog_ends.h"

#include <stdlib.h>

#include "broker/coordinator/leader_channel.h"
#include "broker/group/coordinator_impl.h"

enum {
    TIMEOUT_MS = 3000,
    /* A member reports the offset of its last record, which a transaction marker may follow. */
    TRAILING_OFFSETS = 2,
};

struct subject {
    struct coordinator *coordinator;
    struct slice group_id, member_id;
};

/* It may outlive the member and the group. */
struct measurement {
    struct coordinator *coordinator;
    struct buf *group_id, *member_id;
    struct topic_partition task;
    int64_t sum;
    uint32_t pending;
    bool has_failed;
    struct changelog_call {
        struct leader_call call;
        struct measurement *measurement;
    } calls[];
};

static void finish(struct measurement *m)
{
    struct streams_group *g = consumer_group_find_streams(m->coordinator, buf_slice(m->group_id));
    if (g != NULL && !m->has_failed)
        streams_group_measured(g, buf_slice(m->member_id), m->task, m->sum);
    buf_unref(m->group_id);
    buf_unref(m->member_id);
    free(m);
}

/* A changelog that retention has emptied adds nothing to the member's sum either. */
static void on_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct measurement *m = CONTAINER_OF(call, struct changelog_call, call)->measurement;
    struct reader r = reader_of(reply);
    int64_t end = read_int64(&r), start = read_int64(&r);
    m->has_failed |= error != KAFKA_NONE || !reader_ok(&r) || start < 0 || end < start;
    if (!m->has_failed && end - start > TRAILING_OFFSETS)
        m->has_failed = __builtin_add_overflow(m->sum, end - TRAILING_OFFSETS, &m->sum);
    if (--m->pending == 0) finish(m);
}

static void measure(void *arg, struct topic_partition task, const struct topology_edges *changelogs)
{
    static const uint8_t wants_log_start = 1;
    const struct subject *s = arg;
    const struct coordinator_opts *opts = &s->coordinator->opts;
    struct measurement *m = calloc(1, sizeof *m + changelogs->n * sizeof *m->calls);
    ASSERT(m != NULL);
    *m = (struct measurement){ s->coordinator, buf_copy(NULL, s->group_id),
                               buf_copy(NULL, s->member_id), task, .pending = 1 };
    for (uint32_t i = 0; i < changelogs->n; i++) {
        const struct cluster_topic *t =
            cluster_topic_by_name(opts->cluster, changelogs->at[i].topic->name);
        m->has_failed |= t == NULL;
        if (t == NULL || cluster_partition(t, task.partition) == NULL) continue;
        m->calls[i].measurement = m;
        m->calls[i].call = (struct leader_call){ .kind = LEADER_CALL_HIGH_WATERMARK,
                                                 .topic_id = t->topic_id,
                                                 .partition = task.partition,
                                                 .timeout_ms = TIMEOUT_MS,
                                                 .cb = on_reply };
        m->pending++;
        leader_call_start(opts->channel, &m->calls[i].call,
                          buf_copy(NULL, slice_of(&wants_log_start, 1)));
    }
    if (--m->pending == 0) finish(m);
}

void changelog_ends_measure(struct coordinator *c, struct streams_group *g, struct slice group_id,
                            struct slice member_id)
{
    struct subject s = { c, group_id, member_id };
    streams_group_each_unmeasured(g, member_id, env_now_ms(c->opts.env), measure, &s);
}
