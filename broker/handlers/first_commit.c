#include "broker/handlers/first_commit.h"

#include "broker/context/context.h"
#include "broker/group/group_starts.h"
#include "broker/group/log_ranges.h"

enum { LOG_RANGES_WAIT_MS = 1000 };

struct first_commit {
    struct commit *commit;
    struct uuid *topic_ids; /* to which no member subscribes */
    uint32_t topics_n;
    struct log_ranges ranges;
    struct coordinator_write write;
    void (*done)(struct commit *c);
};

/* Returns NULL if the arena is full. `f` may be NULL. */
static struct first_commit *add_topic(struct first_commit *f, struct commit *c,
                                      struct uuid topic_id)
{
    struct arena *a = &c->request->arena;
    if (f == NULL) {
        f = arena_alloc(a, sizeof *f);
        struct uuid *ids = arena_array(a, c->q.topics.n, sizeof *ids);
        if (f == NULL || ids == NULL) return NULL;
        *f = (struct first_commit){ .commit = c, .topic_ids = ids };
    }
    f->topic_ids[f->topics_n++] = topic_id;
    return f;
}

struct first_commit *first_commit_note_topics(struct commit *c, struct desk *desk)
{
    const struct ledger_group *g = ledger_group(desk->ledger, c->q.group_id);
    const struct cluster_topic *noted = NULL;
    struct first_commit *f = NULL;
    struct group_starts starts;
    for (uint32_t i = 0; i < c->n; i++) {
        const struct coordinator_key_offset_commit *key = &c->records[i].key.offset_commit;
        const struct ledger_offset *o = ledger_offset(g, key->topic, key->partition);
        if (o != NULL && uuid_equal(o->topic_id, c->values[i].topic_id)) continue;
        const struct cluster_topic *t = cluster_topic_by_name(c->broker->cluster, key->topic);
        if (t == NULL || t == noted) continue;
        if (noted == NULL) group_starts_open(&starts, desk, c->q.group_id);
        if (group_starts_note_topic(&starts, t) && !group_starts_is_subscribed(&starts, key->topic))
            f = add_topic(f, c, t->topic_id);
        noted = t;
    }
    if (noted != NULL) group_starts_close(&starts, NULL);
    return f;
}

static void note_empty(struct first_commit *f, struct group_starts *starts,
                       const struct cluster_topic *t)
{
    for (int32_t i = 0; t != NULL && (size_t)i < t->partitions_n; i++) {
        struct log_range range = log_ranges_get(&f->ranges, (struct offset_key){ t->topic_id, i });
        if (range.start_offset >= 0 && range.start_offset == range.end_offset)
            group_starts_note_empty(starts, t, i, range.start_offset);
    }
}

/* The commit is durable already, so it succeeds even if this write has failed. */
static void on_written(struct coordinator_write *w, enum kafka_error result)
{
    (void)result;
    struct first_commit *f = CONTAINER_OF(w, struct first_commit, write);
    f->done(f->commit);
}

static void on_log_ranges(struct log_ranges *ranges)
{
    struct first_commit *f = CONTAINER_OF(ranges, struct first_commit, ranges);
    struct commit *c = f->commit;
    struct group_starts starts;
    struct desk *desk;
    bool is_writing = false;
    if (coordinator_desk(c->broker->coordinator, c->q.group_id, &desk) == KAFKA_NONE) {
        group_starts_open(&starts, desk, c->q.group_id);
        for (uint32_t i = 0; i < f->topics_n; i++)
            note_empty(f, &starts, cluster_topic_by_id(c->broker->cluster, f->topic_ids[i]));
        f->write.cb = on_written;
        is_writing = group_starts_close(&starts, &f->write);
    }
    log_ranges_close(ranges);
    if (!is_writing) f->done(c);
}

static void ask_others(struct first_commit *f, const struct ledger_group *g,
                       const struct cluster_topic *t)
{
    for (int32_t i = 0; t != NULL && (size_t)i < t->partitions_n; i++)
        if (ledger_offset(g, slice_of_text(t->name), i) == NULL)
            log_ranges_ask(&f->ranges, (struct offset_key){ t->topic_id, i });
}

void first_commit_note_empty_partitions(struct first_commit *f, void (*done)(struct commit *c))
{
    struct commit *c = f->commit;
    struct desk *desk;
    f->done = done;
    f->ranges = (struct log_ranges){ .channel = c->broker->leader_channel,
                                     .cluster = c->broker->cluster,
                                     .arena = &c->request->arena,
                                     .timeout_ms = LOG_RANGES_WAIT_MS,
                                     .cb = on_log_ranges };
    if (coordinator_desk(c->broker->coordinator, c->q.group_id, &desk) == KAFKA_NONE)
        for (uint32_t i = 0; i < f->topics_n; i++)
            ask_others(f, ledger_group(desk->ledger, c->q.group_id),
                       cluster_topic_by_id(c->broker->cluster, f->topic_ids[i]));
    if (f->ranges.waiting == 0) done(c);
}
