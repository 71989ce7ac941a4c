#include "broker/lag/lag_metrics.h"

#include <stdlib.h>

#include "broker/group/core/group_id.h"
#include "broker/lag/lag_findings.h"
#include "common/base/assert.h"

enum { LINES_MAX = METRICS_EMITTED_MAX - 1 }; /* and one for the rest */

static const char other[] = "other";

/* A name that has a line of its own. */
struct name {
    UT_hash_handle hh;
    char text[];
};

struct line_key {
    const char *group, *topic; /* of struct name, or `other` */
    const char *code;          /* of a finding; NULL in the other metrics */
};

struct line {
    struct line_key key;
    struct lag_summary sum;
    UT_hash_handle hh;
};

struct count {
    struct name *groups, *topics;
    struct line *lines;
};

static void names_free(struct name **names)
{
    struct name *x = *names;
    HASH_CLEAR(hh, *names);
    for (struct name *next; x != NULL; x = next) {
        next = x->hh.next;
        free(x);
    }
}

static void count_free(struct count *c)
{
    struct line *x = c->lines;
    HASH_CLEAR(hh, c->lines);
    for (struct line *next; x != NULL; x = next) {
        next = x->hh.next;
        free(x);
    }
    names_free(&c->groups);
    names_free(&c->topics);
}

static const char *name_of(struct name **names, const char *plain)
{
    struct name *x;
    if (strcmp(plain, other) == 0) return other; /* a group may have that name too */
    HASH_FIND_STR(*names, plain, x);
    if (x != NULL) return x->text;
    if (HASH_COUNT(*names) >= LAG_NAMES_MAX) return other;
    x = calloc(1, sizeof *x + strlen(plain) + 1);
    ASSERT(x != NULL);
    memcpy(x->text, plain, strlen(plain) + 1);
    HASH_ADD_STR(*names, text, x);
    return x->text;
}

static void add(struct count *c, struct slice group, const char *topic, const char *code,
                const struct lag_summary *part)
{
    char label[GROUP_ID_LABEL_SIZE];
    group_id_label(group, label);
    struct line_key key = { name_of(&c->groups, label), name_of(&c->topics, topic), code };
    struct line *x;
    HASH_FIND(hh, c->lines, &key, sizeof key, x);
    if (x == NULL && HASH_COUNT(c->lines) >= LINES_MAX) {
        key = (struct line_key){ other, other, other };
        HASH_FIND(hh, c->lines, &key, sizeof key, x);
    }
    if (x == NULL) {
        x = calloc(1, sizeof *x);
        ASSERT(x != NULL);
        x->key = key;
        x->sum = LAG_SUMMARY_EMPTY;
        HASH_ADD(hh, c->lines, key, sizeof x->key, x);
    }
    lag_summary_add(&x->sum, part);
}

static void count_topics(void *arg, const struct lag_group *g)
{
    for (uint32_t i = 0; i < g->topics_n; i++)
        add(arg, g->id, g->topics[i].name, NULL, &g->topics[i].summary);
}

static void count_findings(void *arg, const struct lag_group *g)
{
    static const struct lag_summary one = { .records = 1 };
    for (enum lag_finding f = 0; f < LAG_FINDINGS; f++) {
        if (!g->has[f]) continue;
        const char *code = problem_row(lag_findings_code(f))->code;
        if (f == LAG_REBALANCE_STALLED || f == LAG_REBALANCE_REPEATING)
            add(arg, g->id, "", code, &one);
        for (uint32_t i = 0; i < g->topics_n; i++)
            if (g->topics[i].has[f]) add(arg, g->id, g->topics[i].name, code, &one);
    }
}

/* Both are negative if the value is unknown. */
static double known_records(const struct lag_summary *s)
{
    return s->is_complete || s->records > 0 ? (double)s->records : -1;
}

static double known_seconds(const struct lag_summary *s)
{
    return (double)s->age_ms / 1000;
}

static void emit(const struct lag *l, void (*count)(void *arg, const struct lag_group *g),
                 double (*value_of)(const struct lag_summary *s), struct metrics_reading *into)
{
    struct count c = { 0 };
    lag_each(l, count, &c);
    for (const struct line *x = c.lines; x != NULL; x = x->hh.next)
        if (value_of(&x->sum) >= 0)
            metrics_emit(into, (const char *[]){ x->key.group, x->key.topic, x->key.code },
                         value_of(&x->sum));
    count_free(&c);
}

static void read_lag(void *arg, struct metrics_reading *into)
{
    emit(arg, count_topics, known_records, into);
}

static void read_lag_seconds(void *arg, struct metrics_reading *into)
{
    emit(arg, count_topics, known_seconds, into);
}

static void read_findings(void *arg, struct metrics_reading *into)
{
    emit(arg, count_findings, known_records, into);
}

void lag_metrics_open(struct lag *l, struct metrics *m)
{
    metrics_read(m, METRIC_GAUGE, "consumer_group_lag",
                 "Records that a consumer group has not yet consumed from a topic. "
                 "Reported by the group's coordinator.",
                 (const char *[]){ "consumer_group", "topic" }, 2, read_lag, l);
    metrics_read(m, METRIC_GAUGE, "consumer_group_lag_seconds",
                 "How long the oldest record that a consumer group has not yet consumed from a "
                 "topic has waited, by the brokers' clocks. It is absent while it is unknown.",
                 (const char *[]){ "consumer_group", "topic" }, 2, read_lag_seconds, l);
    metrics_read(m, METRIC_GAUGE, "consumer_group_findings",
                 "1 while a consumer group has a finding with this code, such as group_stuck. "
                 "The topic is empty for findings about rebalances.",
                 (const char *[]){ "consumer_group", "topic", "code" }, 3, read_findings, l);
}
