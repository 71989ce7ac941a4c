#include "broker/lag/lag_checkpoint.h"

#include "broker/lag/reader_notes.h"
#include "common/base/assert.h"
#include "proto/gen/lag_saved.h"

static void *allocate(struct arena *a, size_t n, size_t size_bytes)
{
    void *memory = arena_array(a, n + 1, size_bytes);
    ASSERT(memory != NULL);
    return memory;
}

static bool is_notable(const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    return h->waited_ms >= LAG_LONG_WAIT_MS || h->pace_ms >= LAG_LONG_WAIT_MS ||
           h->blocked_ms >= LAG_LONG_WAIT_MS || h->missing_records > 0 || h->skipped_records > 0 ||
           (p->committed_offset < 0 && h->has_first_offset && h->age_ms >= LAG_FIRST_FETCH_MS);
}

/* Timers that have no effect are left out, so that a quiet group's checkpoint does not change. */
static struct lag_saved_partition save_partition(const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    struct slice none = slice_of_text("");
    bool waits = h->waited_ms > 0;
    struct member_name name = { none, none, none };
    if (waits && h->last_owner != NULL) name = h->last_owner->name;
    return (struct lag_saved_partition){
        .index = p->index,
        .position = h->position,
        .next_offset = h->next_offset,
        .timestamp_ms = h->timestamp_ms,
        .has_commit = p->committed_offset >= 0,
        .has_record = h->has_record,
        .began_at_end = h->began_at_end,
        .has_first_offset = h->has_first_offset,
        .is_cut = h->is_cut,
        .fetches_on = h->fetches_on,
        .is_stuck = h->is_stuck,
        .member_id = name.id,
        .client_id = name.client_id,
        .host = name.host,
        .waited_ms = h->waited_ms,
        .waiting_since_wall_ms = h->waiting_since_wall_ms,
        .absent_ms = waits ? h->absent_ms : 0,
        .fetching_ms = waits ? h->fetching_ms : 0,
        .pace_ms = h->pace_ms,
        .blocked_ms = h->blocked_ms,
        .missing_records = h->missing_records,
        .skipped_records = h->skipped_records,
        .skipped_ago_ms = h->skipped_records > 0 ? h->skipped_ago_ms : 0,
    };
}

static void load_partition(const struct lag_saved_partition *s, struct arena *a,
                           struct lag_partition *p)
{
    p->index = s->index;
    p->committed_offset = s->has_commit ? s->position : -1;
    p->history = (struct lag_partition_history){
        .is_set = true,
        .age_ms = LAG_FIRST_FETCH_MS,
        .rewinds = UINT32_MAX,
        .position = s->position,
        .next_offset = s->next_offset,
        .timestamp_ms = s->timestamp_ms,
        .has_record = s->has_record,
        .began_at_end = s->began_at_end,
        .has_first_offset = s->has_first_offset,
        .is_cut = s->is_cut,
        .fetches_on = s->fetches_on,
        .is_stuck = s->is_stuck,
        .waited_ms = s->waited_ms,
        .waiting_since_wall_ms = s->waiting_since_wall_ms,
        .absent_ms = s->absent_ms,
        .fetching_ms = s->fetching_ms,
        .pace_ms = s->pace_ms,
        .blocked_ms = s->blocked_ms,
        .missing_records = s->missing_records,
        .skipped_records = s->skipped_records,
        .skipped_ago_ms = s->skipped_ago_ms,
    };
    if (s->member_id.n == 0) return;
    struct lag_member *m = allocate(a, 1, sizeof *m);
    m->name = (struct member_name){ s->member_id, s->client_id, s->host };
    m->client = reader_notes_client(s->client_id, member_name_address(m->name));
    p->history.last_owner = m;
}

static struct lag_saved_topic save_topic(const struct lag_group *g, const struct lag_topic *t,
                                         struct arena *a)
{
    const struct lag_topic_history *h = &t->history;
    struct lag_saved_topic s = { .id = t->id,
                                 .name = slice_of_text(t->name),
                                 .listed = h->listed,
                                 .is_falling_behind = h->is_falling_behind,
                                 .partition_count = h->partitions_n };
    if (h->listed & 1U << LAG_FALLING_BEHIND) s.samples.n = h->samples_n;
    s.samples.at = allocate(a, s.samples.n, sizeof *s.samples.at);
    for (uint32_t i = 0; i < s.samples.n; i++) {
        struct lag_sample x = h->samples[i];
        s.samples.at[i] = (struct lag_saved_sample){ x.at_ms - g->now_ms + g->wall_ms, x.written,
                                                     x.read, x.records };
    }
    s.partitions.at = allocate(a, t->partitions_n, sizeof *s.partitions.at);
    for (uint32_t i = 0; i < t->partitions_n; i++)
        if (is_notable(&t->partitions[i]))
            s.partitions.at[s.partitions.n++] = save_partition(&t->partitions[i]);
    return s;
}

static void load_topic(const struct lag_group *g, const struct lag_saved_topic *s, struct arena *a,
                       struct lag_topic *t)
{
    struct lag_topic_history *h = &t->history;
    t->id = s->id;
    t->name = arena_text(a, s->name);
    h->listed = s->listed;
    h->is_falling_behind = s->is_falling_behind;
    h->partitions_n = s->partition_count;
    for (uint32_t i = 0; i < s->samples.n && i < LAG_TREND_SAMPLES; i++) {
        struct lag_saved_sample x = s->samples.at[i];
        h->samples[h->samples_n++] =
            (struct lag_sample){ x.wall_ms - g->wall_ms + g->now_ms, x.written, x.read, x.records };
    }
    t->partitions_n = s->partitions.n;
    t->partitions = allocate(a, t->partitions_n, sizeof *t->partitions);
    for (uint32_t i = 0; i < t->partitions_n; i++)
        load_partition(&s->partitions.at[i], a, &t->partitions[i]);
}

/* Returns the number of bytes written, which is 0 if the group does not fit. */
static size_t save_group(const struct lag_group *g, struct arena *a, uint8_t *out,
                         size_t free_bytes)
{
    struct lag_saved_group s = { .id = g->id,
                                 .stall_carried_ms = g->history.stall.left_ms,
                                 .repeats_carried_ms = g->history.repeating.left_ms };
    s.topics.at = allocate(a, g->topics_n, sizeof *s.topics.at);
    for (uint32_t i = 0; i < g->topics_n; i++) {
        struct lag_saved_topic t = save_topic(g, &g->topics[i], a);
        if (t.listed != 0 || t.partitions.n > 0) s.topics.at[s.topics.n++] = t;
    }
    if (s.topics.n == 0 && s.stall_carried_ms == 0 && s.repeats_carried_ms == 0) return 0;
    struct writer w;
    writer_init(&w, NULL);
    lag_saved_group_encode(&w, 0, &s);
    struct buf *encoded = writer_finish_buf(&w);
    size_t size_bytes = encoded->size_bytes <= free_bytes ? encoded->size_bytes : 0;
    memcpy(out, encoded->bytes, size_bytes);
    buf_unref(encoded);
    return size_bytes;
}

/* 0 is saved first. */
static int rank_of(const struct lag_group *g)
{
    if (g->has[LAG_STUCK]) return 0;
    return memchr(g->has, true, sizeof g->has) != NULL ? 1 : 2;
}

struct slice lag_checkpoint_encode(const struct lag_survey *s, struct arena *a)
{
    if (lag_survey_next(s, NULL) == NULL) return slice_of_text("");
    uint8_t *bytes = allocate(a, LAG_CHECKPOINT_BYTES_MAX, 1);
    size_t n = 0;
    for (int rank = 0; rank <= 2; rank++)
        for (const struct lag_group *g = NULL; (g = lag_survey_next(s, g)) != NULL;)
            if (rank_of(g) == rank) n += save_group(g, a, bytes + n, LAG_CHECKPOINT_BYTES_MAX - n);
    return slice_of(bytes, n);
}

bool lag_checkpoint_read(struct reader *r, struct arena *a, struct lag_group *g)
{
    struct lag_saved_group s;
    lag_saved_group_decode(r, 0, a, &s);
    if (!reader_ok(r)) return false;
    g->id = s.id;
    g->history.stall = (struct lag_carry){ true, s.stall_carried_ms };
    g->history.repeating = (struct lag_carry){ true, s.repeats_carried_ms };
    g->topics_n = s.topics.n;
    g->topics = allocate(a, g->topics_n, sizeof *g->topics);
    for (uint32_t i = 0; i < g->topics_n; i++) load_topic(g, &s.topics.at[i], a, &g->topics[i]);
    return true;
}
