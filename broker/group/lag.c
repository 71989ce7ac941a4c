#include "broker/group/lag.h"

#include <stdlib.h>

#include "broker/group/core/group_id.h"
#include "broker/group/ends.h"
#include "common/base/assert.h"
#include "common/base/metrics.h"

enum {
    COUNT_MS = 10000, /* about, for all desks */
    STEP_MS_MIN = 100,
    LINES_MAX = METRICS_EMITTED_MAX - 1, /* and one for what comes beyond */
};

static const char other[] = "other";

/* A name that has a line of its own. */
struct name {
    UT_hash_handle hh;
    char text[];
};

struct line_key {
    const char *group, *topic; /* of struct name, or `other` */
};

struct line {
    struct line_key key;
    int64_t records;
    UT_hash_handle hh;
};

struct count {
    struct name *groups, *topics;
    struct line *lines;
};

struct lag {
    struct lag_opts opts;
    struct ends *ends;
    struct count shown, counting;
    int32_t done; /* the desk that was counted last */
    struct env_timer timer;
};

static void on_step(struct env_timer *t);

/* ---- what is counted ---- */

static void names_free(struct name **names)
{
    struct name *x, *next;
    HASH_ITER(hh, *names, x, next)
    {
        HASH_DEL(*names, x);
        free(x);
    }
}

static void count_free(struct count *c)
{
    struct line *x, *next;
    HASH_ITER(hh, c->lines, x, next)
    {
        HASH_DEL(c->lines, x);
        free(x);
    }
    names_free(&c->groups);
    names_free(&c->topics);
}

static const char *name_of(struct name **names, const char *plain)
{
    struct name *x;
    if (strcmp(plain, other) == 0) return other; /* a client's word, too: one line for both */
    HASH_FIND_STR(*names, plain, x);
    if (x != NULL) return x->text;
    if (HASH_COUNT(*names) >= LAG_NAMES_MAX) return other;
    x = calloc(1, sizeof *x + strlen(plain) + 1);
    ASSERT(x != NULL);
    memcpy(x->text, plain, strlen(plain) + 1);
    HASH_ADD_STR(*names, text, x);
    return x->text;
}

static void add(struct count *c, struct slice group, const char *topic, int64_t records)
{
    char label[GROUP_ID_LABEL_SIZE];
    group_id_label(group, label);
    struct line_key key = { name_of(&c->groups, label), name_of(&c->topics, topic) };
    struct line *x;
    HASH_FIND(hh, c->lines, &key, sizeof key, x);
    if (x == NULL && HASH_COUNT(c->lines) >= LINES_MAX) {
        key = (struct line_key){ other, other };
        HASH_FIND(hh, c->lines, &key, sizeof key, x);
    }
    if (x == NULL) {
        x = calloc(1, sizeof *x);
        ASSERT(x != NULL);
        x->key = key;
        HASH_ADD(hh, c->lines, key, sizeof x->key, x);
    }
    x->records += records;
}

/* ---- counting ---- */

static void count_topic(struct lag *l, const struct ledger_group *g, const struct ledger_topic *t)
{
    const struct cluster_topic *known = cluster_topic_by_name(l->opts.cluster, t->name);
    int64_t records = 0;
    bool is_known = false;
    if (known == NULL) return; /* deleted */
    for (uint32_t i = 0; i < t->offsets_n; i++) {
        const struct ledger_offset *o = &t->offsets[i];
        if (!uuid_is_zero(o->topic_id) && !uuid_equal(o->topic_id, known->topic_id)) continue;
        if (o->offset < 0) continue; /* clients may commit anything; that is no position */
        int64_t end = ends_of(l->ends, known, o->partition);
        is_known |= end >= 0;
        if (end > o->offset) records += end - o->offset;
    }
    if (is_known) add(&l->counting, g->id, known->name, records);
}

static void count_desk(struct lag *l, const struct desk *d)
{
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;)
        for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;)
            count_topic(l, g, t);
}

/* The one behind the last that was counted, by number; NULL: that was all. */
static const struct desk *next_desk(const struct lag *l, size_t *desks)
{
    const struct desk *next = NULL;
    *desks = 0;
    for (struct desk *d = NULL; (d = coordinator_next_desk(l->opts.coordinator, d)) != NULL;) {
        *desks += 1;
        if (d->shard.number > l->done && (next == NULL || d->shard.number < next->shard.number))
            next = d;
    }
    return next;
}

static void finish(struct lag *l)
{
    count_free(&l->shown);
    l->shown = l->counting;
    l->counting = (struct count){ 0 };
    l->done = -1;
    ends_ask(l->ends);
}

static void on_step(struct env_timer *t)
{
    struct lag *l = CONTAINER_OF(t, struct lag, timer);
    size_t desks;
    const struct desk *d = next_desk(l, &desks);
    if (d != NULL) {
        count_desk(l, d);
        l->done = d->shard.number;
    } else {
        finish(l);
    }
    uint64_t step_ms = COUNT_MS / (desks + 1);
    env_timer_start(l->opts.env, &l->timer, step_ms > STEP_MS_MIN ? step_ms : STEP_MS_MIN, on_step);
}

/* ---- life ---- */

struct lag *lag_new(const struct lag_opts *opts)
{
    struct lag *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->opts = *opts;
    l->done = -1;
    l->ends = ends_new(&(struct ends_opts){ .env = opts->env,
                                            .catalog = opts->catalog,
                                            .cluster = opts->cluster,
                                            .mesh = opts->mesh,
                                            .channel = opts->channel });
    env_timer_start(opts->env, &l->timer, STEP_MS_MIN, on_step);
    return l;
}

void lag_end(struct lag *l)
{
    env_timer_stop(l->opts.env, &l->timer);
}

void lag_free(struct lag *l)
{
    if (l == NULL) return;
    count_free(&l->shown);
    count_free(&l->counting);
    ends_free(l->ends);
    free(l);
}

void lag_each(const struct lag *l,
              void (*each)(void *arg, const char *group, const char *topic, int64_t records),
              void *arg)
{
    for (const struct line *x = l->shown.lines; x != NULL; x = x->hh.next)
        each(arg, x->key.group, x->key.topic, x->records);
}
