#include "tests/lib/c/history.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

enum { FIELDS_MAX = 8, PARTITIONS_MAX = 100000 };

/* What the numbers of one file mean in the history. */
struct names {
    uint32_t *at;
    size_t n;
};

struct source {
    struct history *h;
    struct names topics, producers, runs;
    char *why;
    size_t why_size;
};

static void *grown(void *at, size_t n, size_t *max, size_t size)
{
    if (n < *max) return at;
    *max = *max == 0 ? 64 : 2 * *max;
    at = reallocarray(at, *max, size);
    ASSERT(at != NULL);
    return at;
}

#define ADD(h, list)                                                                               \
    ((h)->list = grown((h)->list, (h)->list##_n, &(h)->list##_max, sizeof *(h)->list),             \
     &(h)->list[(h)->list##_n++])

void history_init(struct history *h)
{
    *h = (struct history){ 0 };
}

void history_close(struct history *h)
{
    for (size_t i = 0; i < h->topics_n; i++) {
        free(h->topics[i].name);
        free(h->topics[i].places);
    }
    free(h->topics);
    free(h->places);
    free(h->producers);
    free(h->sent);
    free(h->runs);
    free(h->reads);
    *h = (struct history){ 0 };
}

uint64_t history_hash(const void *key, size_t key_n, const void *value, size_t value_n)
{
    const uint8_t *parts[] = { key, (const uint8_t *)"\xff", value };
    size_t lengths[] = { key_n, 1, value_n };
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < 3; i++) {
        for (size_t at = 0; at < lengths[i]; at++)
            hash = (hash ^ parts[i][at]) * UINT64_C(0x100000001b3);
    }
    return hash;
}

/* ---- names ---- */

static uint32_t topic_named(struct history *h, const char *name)
{
    for (size_t i = 0; i < h->topics_n; i++) {
        if (strcmp(h->topics[i].name, name) == 0) return (uint32_t)i;
    }
    struct history_topic *topic = ADD(h, topics);
    *topic = (struct history_topic){ .name = strdup(name) };
    ASSERT(topic->name != NULL);
    return (uint32_t)(h->topics_n - 1);
}

static uint32_t place_of(struct history *h, uint32_t topic, int32_t partition)
{
    struct history_topic *t = &h->topics[topic];
    if ((size_t)partition >= t->n) {
        size_t n = (size_t)partition + 1;
        t->places = reallocarray(t->places, n, sizeof *t->places);
        ASSERT(t->places != NULL);
        while (t->n < n) t->places[t->n++] = UINT32_MAX;
    }
    if (t->places[partition] == UINT32_MAX) {
        *ADD(h, places) = (struct history_place){ topic, partition };
        t->places[partition] = (uint32_t)(h->places_n - 1);
    }
    return t->places[partition];
}

static void name_set(struct names *names, uint64_t number, uint32_t what)
{
    if (number >= names->n) {
        size_t n = (size_t)number + 1;
        names->at = reallocarray(names->at, n, sizeof *names->at);
        ASSERT(names->at != NULL);
        while (names->n < n) names->at[names->n++] = UINT32_MAX;
    }
    names->at[number] = what;
}

static bool name_get(const struct names *names, uint64_t number, uint32_t *out)
{
    if (number >= names->n || names->at[number] == UINT32_MAX) return false;
    *out = names->at[number];
    return true;
}

/* ---- lines ---- */

struct line {
    char *fields[FIELDS_MAX];
    size_t n;
    const char *wrong;
};

static uint64_t number(struct line *l, size_t field, int base, uint64_t max)
{
    char *end = NULL;
    uint64_t value = strtoull(l->fields[field], &end, base);
    if (l->fields[field][0] == '-' || *end != '\0' || end == l->fields[field] || value > max)
        l->wrong = "a number is out of range";
    return l->wrong == NULL ? value : 0;
}

static int64_t offset_in(struct line *l, size_t field)
{
    return (int64_t)number(l, field, 10, INT64_MAX);
}

static uint64_t hash_in(struct line *l, size_t field)
{
    return number(l, field, 16, UINT64_MAX);
}

static uint32_t place_in(struct source *s, struct line *l, size_t field)
{
    uint32_t topic;
    uint64_t partition = number(l, field + 1, 10, PARTITIONS_MAX);
    if (!name_get(&s->topics, number(l, field, 10, UINT32_MAX), &topic))
        l->wrong = "no topic has this number";
    return l->wrong == NULL ? place_of(s->h, topic, (int32_t)partition) : 0;
}

static void add_topic(struct source *s, struct line *l)
{
    uint64_t file_number = number(l, 1, 10, PARTITIONS_MAX);
    if (l->wrong == NULL) name_set(&s->topics, file_number, topic_named(s->h, l->fields[2]));
}

static void add_producer(struct source *s, struct line *l)
{
    uint64_t file_number = number(l, 1, 10, PARTITIONS_MAX);
    bool is_idempotent = strcmp(l->fields[2], "idempotent") == 0;
    if (!is_idempotent && strcmp(l->fields[2], "plain") != 0)
        l->wrong = "a producer is idempotent or plain";
    if (l->wrong != NULL) return;
    *ADD(s->h, producers) = is_idempotent;
    name_set(&s->producers, file_number, (uint32_t)(s->h->producers_n - 1));
}

static void add_sent(struct source *s, struct line *l, enum history_outcome outcome)
{
    struct history_sent sent = { .outcome = outcome, .offset = -1 };
    sent.place = place_in(s, l, 1);
    if (!name_get(&s->producers, number(l, 3, 10, UINT32_MAX), &sent.producer))
        l->wrong = "no producer has this number";
    sent.n = number(l, 4, 10, UINT64_MAX);
    sent.hash = hash_in(l, 5);
    if (outcome == HISTORY_ACKED && strcmp(l->fields[6], "-1") != 0) sent.offset = offset_in(l, 6);
    if (l->wrong == NULL) *ADD(s->h, sent) = sent;
}

static void add_acked(struct source *s, struct line *l)
{
    add_sent(s, l, HISTORY_ACKED);
}

static void add_unknown(struct source *s, struct line *l)
{
    add_sent(s, l, HISTORY_UNKNOWN);
}

static void add_refused(struct source *s, struct line *l)
{
    add_sent(s, l, HISTORY_REFUSED);
}

static void add_reader(struct source *s, struct line *l)
{
    struct history_run run = { .end = -1 };
    uint64_t file_number = number(l, 1, 10, PARTITIONS_MAX);
    run.place = place_in(s, l, 2);
    run.from = offset_in(l, 4);
    if (l->wrong != NULL) return;
    *ADD(s->h, runs) = run;
    name_set(&s->runs, file_number, (uint32_t)(s->h->runs_n - 1));
}

static void add_read(struct source *s, struct line *l)
{
    struct history_read read = { 0 };
    if (!name_get(&s->runs, number(l, 1, 10, UINT32_MAX), &read.run))
        l->wrong = "no reader has this number";
    read.offset = offset_in(l, 2);
    read.hash = hash_in(l, 3);
    if (l->wrong == NULL) *ADD(s->h, reads) = read;
}

static void add_end(struct source *s, struct line *l)
{
    uint32_t run = 0;
    if (!name_get(&s->runs, number(l, 1, 10, UINT32_MAX), &run))
        l->wrong = "no reader has this number";
    int64_t end = offset_in(l, 2);
    if (l->wrong == NULL) s->h->runs[run].end = end;
}

static const struct kind {
    const char *name;
    size_t fields;
    void (*add)(struct source *s, struct line *l);
} kinds[] = {
    { "read", 4, add_read },       { "acked", 7, add_acked },       { "unknown", 6, add_unknown },
    { "refused", 6, add_refused }, { "reader", 5, add_reader },     { "end", 3, add_end },
    { "topic", 3, add_topic },     { "producer", 3, add_producer },
};

static void add_line(struct source *s, char *text, struct line *l)
{
    *l = (struct line){ 0 };
    char *rest = NULL;
    for (char *at = strtok_r(text, " \t\n", &rest); at != NULL && l->n < FIELDS_MAX;
         at = strtok_r(NULL, " \t\n", &rest))
        l->fields[l->n++] = at;
    if (l->n == 0 || l->fields[0][0] == '#') return;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (strcmp(kinds[i].name, l->fields[0]) != 0) continue;
        if (l->n != kinds[i].fields)
            l->wrong = "too few or too many fields";
        else
            kinds[i].add(s, l);
        return;
    }
    l->wrong = "no event is called so";
}

bool history_add(struct history *h, FILE *file, char *why, size_t why_size)
{
    struct source s = { .h = h };
    struct line line = { 0 };
    char *text = NULL;
    size_t size = 0;
    uint64_t count = 0;
    while (line.wrong == NULL && getline(&text, &size, file) >= 0) {
        count++;
        add_line(&s, text, &line);
    }
    if (line.wrong == NULL && ferror(file)) line.wrong = "the file cannot be read";
    if (line.wrong != NULL) snprintf(why, why_size, "line %" PRIu64 ": %s", count, line.wrong);
    free(text);
    free(s.topics.at);
    free(s.producers.at);
    free(s.runs.at);
    return line.wrong == NULL;
}
