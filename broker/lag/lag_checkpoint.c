#include "broker/lag/lag_checkpoint.h"

#include "common/base/assert.h"
#include "proto/gen/lag_saved.h"

enum { NOTABLE_WAIT_MS = 25000 }; /* several times the usual pause between commits */

/* Of struct lag_partition_history. */
/* clang-format off */
#define SAVED_FIELDS(X) \
    X(position) X(next_offset) X(has_record) X(is_cut) X(is_fetched) X(moved_wall_ms) \
    X(sampled_offset) X(sampled_wall_ms) X(is_at_least) \
    X(lost_wall_ms) X(missing_records) X(skipped_records) X(skipped_ago_ms)
/* clang-format on */

static void *allocate(struct arena *a, size_t n, size_t size_bytes)
{
    void *memory = arena_array(a, n + 1, size_bytes);
    ASSERT(memory != NULL);
    return memory;
}

/* The next coordinator can work out the others from the commits and the leaders' replies. */
static bool is_notable(const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    return h->is_set && (p->wait.waited_ms >= NOTABLE_WAIT_MS || p->wait.waited_ms < 0 ||
                         h->missing_records > 0 || h->skipped_records > 0 ||
                         (p->committed_offset < 0 && (p->owner == NULL || !h->is_fetched)));
}

/* A timer that has no effect is left out, so that a quiet group's checkpoint does not change. */
static struct lag_saved_partition save_partition(const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    struct lag_saved_partition s;
    lag_saved_partition_init(&s);
    s.index = p->index;
    s.has_commit = p->committed_offset >= 0;
#define SAVE(field) s.field = h->field;
    SAVED_FIELDS(SAVE)
    if (h->skipped_records == 0) s.skipped_ago_ms = 0;
    return s;
}

static void load_partition(const struct lag_group *g, const struct lag_saved_partition *s,
                           struct lag_partition *p)
{
    p->index = s->index;
    p->committed_offset = s->has_commit ? s->position : -1;
    p->history.is_set = true;
#define LOAD(field) p->history.field = s->field;
    SAVED_FIELDS(LOAD)
    p->history.first_position = s->position;
    if (s->moved_wall_ms == 0) p->history.moved_wall_ms = s->waiting_since_wall_ms; /* by 0.6.0 */
    if (p->history.moved_wall_ms == 0) p->history.moved_wall_ms = g->wall_ms;
}

static struct lag_saved_topic save_topic(const struct lag_topic *t, struct arena *a)
{
    struct lag_saved_topic s = { .id = t->id,
                                 .name = slice_of_text(t->name),
                                 .listed = t->history.listed };
    s.partitions.at = allocate(a, t->partitions_n, sizeof *s.partitions.at);
    for (uint32_t i = 0; i < t->partitions_n; i++)
        if (is_notable(&t->partitions[i]))
            s.partitions.at[s.partitions.n++] = save_partition(&t->partitions[i]);
    return s;
}

static void load_topic(const struct lag_group *g, const struct lag_saved_topic *s, struct arena *a,
                       struct lag_topic *t)
{
    t->id = s->id;
    t->name = arena_text(a, s->name);
    t->history.listed = s->listed;
    t->partitions_n = s->partitions.n;
    t->partitions = allocate(a, t->partitions_n, sizeof *t->partitions);
    for (uint32_t i = 0; i < t->partitions_n; i++)
        load_partition(g, &s->partitions.at[i], &t->partitions[i]);
}

/* Returns the number of bytes written, which is 0 if the group does not fit. */
static size_t save_group(const struct lag_group *g, struct arena *a, uint8_t *out,
                         size_t free_bytes)
{
    struct lag_saved_group s = { .id = g->id,
                                 .emptied_wall_ms = g->history.emptied_wall_ms,
                                 .reset_wall_ms = g->history.reset_wall_ms,
                                 .stall_carried_ms = g->history.rebalances.stall.left_ms,
                                 .repeats_carried_ms = g->history.rebalances.repeating.left_ms };
    s.topics.at = allocate(a, g->topics_n, sizeof *s.topics.at);
    for (uint32_t i = 0; i < g->topics_n; i++) {
        struct lag_saved_topic t = save_topic(&g->topics[i], a);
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
    g->history.emptied_wall_ms = s.emptied_wall_ms;
    g->history.reset_wall_ms = s.reset_wall_ms;
    g->history.rebalances.stall = (struct lag_carry){ true, s.stall_carried_ms };
    g->history.rebalances.repeating = (struct lag_carry){ true, s.repeats_carried_ms };
    g->topics_n = s.topics.n;
    g->topics = allocate(a, g->topics_n, sizeof *g->topics);
    for (uint32_t i = 0; i < g->topics_n; i++) load_topic(g, &s.topics.at[i], a, &g->topics[i]);
    return true;
}
