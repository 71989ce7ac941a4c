#include "common/base/metrics.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/list.h"
#include "common/base/metrics_drop.h"

struct series {
    struct list node;
    char *labels[METRICS_LABELS_MAX];
    union {
        uint64_t counter;
        struct histogram histogram;
    } value;
};

struct metric_family {
    struct list node;
    enum metric_kind kind;
    const char *name, *help;
    const char *label_names[METRICS_LABELS_MAX];
    size_t label_count;
    const struct histogram_bounds *bounds;
    struct list series; /* in the order in which they were met */
    size_t series_count;
    struct series *other; /* beyond METRICS_SERIES_MAX; NULL = not needed yet */
    void (*read)(void *arg, struct metrics_reading *into); /* NULL: series are kept here */
    double (*value)(void *arg);                            /* a gauge of one series */
    void *arg;
};

struct metrics {
    struct list families; /* in the order in which they were made */
};

struct metrics_reading {
    const struct metric_family *family;
    struct text *out;
    size_t emitted;
};

/* ---- text ---- */

/* Backslash, quote and newline, as the format wants it (help texts have no quotes to escape). */
static void text_escaped(struct text *t, const char *text)
{
    for (; *text != '\0'; text++) {
        switch (*text) {
        case '\\': text_put(t, "\\\\"); break;
        case '"': text_put(t, "\\\""); break;
        case '\n': text_put(t, "\\n"); break;
        default: text_append(t, text, 1); break;
        }
    }
}

/* ---- families ---- */

static struct metric_family *family_find(const struct metrics *m, const char *name)
{
    LIST_FOR_EACH(it, &m->families)
    {
        struct metric_family *f = LIST_ENTRY(it, struct metric_family, node);
        if (strcmp(f->name, name) == 0) return f;
    }
    return NULL;
}

static void family_check(const struct metric_family *f, enum metric_kind kind,
                         const char *const *label_names, size_t label_count)
{
    ASSERT(f->kind == kind);
    ASSERT(f->label_count == label_count);
    for (size_t i = 0; i < label_count; i++) ASSERT(strcmp(f->label_names[i], label_names[i]) == 0);
}

static struct metric_family *family_get(struct metrics *m, enum metric_kind kind, const char *name,
                                        const char *help, const char *const *label_names,
                                        size_t label_count)
{
    ASSERT(label_count <= METRICS_LABELS_MAX);
    struct metric_family *f = family_find(m, name);
    if (f != NULL) {
        family_check(f, kind, label_names, label_count);
        return f;
    }
    f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    f->kind = kind;
    f->name = name;
    f->help = help;
    f->label_count = label_count;
    for (size_t i = 0; i < label_count; i++) f->label_names[i] = label_names[i];
    list_init(&f->series);
    list_init(&f->node);
    list_push_back(&m->families, &f->node);
    return f;
}

struct metric_family *metrics_counters(struct metrics *m, const char *name, const char *help,
                                       const char *const *label_names, size_t label_count)
{
    return family_get(m, METRIC_COUNTER, name, help, label_names, label_count);
}

struct metric_family *metrics_histograms(struct metrics *m, const char *name, const char *help,
                                         const char *const *label_names, size_t label_count,
                                         const struct histogram_bounds *bounds)
{
    struct metric_family *f = family_get(m, METRIC_HISTOGRAM, name, help, label_names, label_count);
    ASSERT(f->bounds == NULL || f->bounds == bounds);
    f->bounds = bounds;
    return f;
}

/* ---- series ---- */

static bool series_has(const struct metric_family *f, const struct series *s,
                       const char *const *label_values)
{
    for (size_t i = 0; i < f->label_count; i++) {
        if (strcmp(s->labels[i], label_values[i]) != 0) return false;
    }
    return true;
}

static struct series *series_find(const struct metric_family *f, const char *const *label_values)
{
    LIST_FOR_EACH(it, &f->series)
    {
        struct series *s = LIST_ENTRY(it, struct series, node);
        if (series_has(f, s, label_values)) return s;
    }
    return NULL;
}

static struct series *series_new(struct metric_family *f, const char *const *label_values)
{
    struct series *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    for (size_t i = 0; i < f->label_count; i++) {
        s->labels[i] = strdup(label_values[i]);
        ASSERT(s->labels[i] != NULL);
    }
    if (f->kind == METRIC_HISTOGRAM) histogram_init(&s->value.histogram, f->bounds);
    list_init(&s->node);
    list_push_back(&f->series, &s->node);
    f->series_count++;
    return s;
}

static struct series *series_get(struct metric_family *f, enum metric_kind kind,
                                 const char *const *label_values)
{
    static const char *const others[METRICS_LABELS_MAX] = { "other", "other", "other", "other" };
    ASSERT(f->kind == kind);
    struct series *s = series_find(f, label_values);
    if (s != NULL) return s;
    if (f->series_count < METRICS_SERIES_MAX) return series_new(f, label_values);
    if (f->other == NULL) f->other = series_new(f, others);
    return f->other;
}

uint64_t *metric_counter(struct metric_family *f, const char *const *label_values)
{
    return &series_get(f, METRIC_COUNTER, label_values)->value.counter;
}

struct histogram *metric_histogram(struct metric_family *f, const char *const *label_values)
{
    return &series_get(f, METRIC_HISTOGRAM, label_values)->value.histogram;
}

static void series_free(struct metric_family *f, struct series *s)
{
    for (size_t i = 0; i < f->label_count; i++) free(s->labels[i]);
    free(s);
}

size_t metrics_drop(struct metric_family *f,
                    bool (*has_ended)(void *arg, const char *const *label_values), void *arg)
{
    size_t dropped = 0;
    for (struct list *it = f->series.next, *next; it != &f->series; it = next) {
        struct series *s = LIST_ENTRY(it, struct series, node);
        next = it->next;
        if (s == f->other || !has_ended(arg, (const char *const *)s->labels)) continue;
        list_remove(it);
        series_free(f, s);
        dropped++;
    }
    f->series_count -= dropped;
    return dropped;
}

/* ---- asked when somebody looks ---- */

void metrics_read(struct metrics *m, enum metric_kind kind, const char *name, const char *help,
                  const char *const *label_names, size_t label_count,
                  void (*read)(void *arg, struct metrics_reading *into), void *arg)
{
    ASSERT(family_find(m, name) == NULL);
    struct metric_family *f = family_get(m, kind, name, help, label_names, label_count);
    f->read = read;
    f->arg = arg;
}

static void read_one_gauge(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, into->family->value(arg));
}

void metrics_gauge(struct metrics *m, const char *name, const char *help,
                   double (*value)(void *arg), void *arg)
{
    metrics_read(m, METRIC_GAUGE, name, help, NULL, 0, read_one_gauge, arg);
    family_find(m, name)->value = value;
}

/* ---- exposition ---- */

/* {name="value",...,le="0.5"}; nothing without labels. */
static void put_labels(struct text *out, const struct metric_family *f,
                       const char *const *label_values, const char *le)
{
    if (f->label_count == 0 && le == NULL) return;
    text_put(out, "{");
    for (size_t i = 0; i < f->label_count; i++) {
        text_put(out, i == 0 ? "" : ",");
        text_put(out, f->label_names[i]);
        text_put(out, "=\"");
        text_escaped(out, label_values[i]);
        text_put(out, "\"");
    }
    if (le != NULL) {
        text_put(out, f->label_count == 0 ? "le=\"" : ",le=\"");
        text_put(out, le);
        text_put(out, "\"");
    }
    text_put(out, "}");
}

static void put_name(struct text *out, const struct metric_family *f, const char *suffix,
                     const char *const *label_values, const char *le)
{
    text_put(out, f->name);
    text_put(out, suffix);
    put_labels(out, f, label_values, le);
}

static void put_histogram(struct text *out, const struct metric_family *f,
                          const char *const *label_values, const struct histogram *h)
{
    const struct histogram_bounds *bounds = h->bounds;
    uint64_t below = 0;
    for (size_t i = 0; i <= bounds->count; i++) {
        char le[32] = "+Inf";
        if (i < bounds->count)
            snprintf(le, sizeof le, "%.12g", (double)bounds->upper[i] * bounds->scale);
        below += h->in[i];
        put_name(out, f, "_bucket", label_values, le);
        text_add(out, " %" PRIu64 "\n", below);
    }
    put_name(out, f, "_sum", label_values, NULL);
    text_add(out, " %.15g\n", (double)h->sum * bounds->scale);
    put_name(out, f, "_count", label_values, NULL);
    text_add(out, " %" PRIu64 "\n", h->count);
}

void metrics_emit(struct metrics_reading *into, const char *const *label_values, double value)
{
    ASSERT(into->family->kind != METRIC_HISTOGRAM);
    if (into->emitted++ >= METRICS_EMITTED_MAX) return;
    put_name(into->out, into->family, "", label_values, NULL);
    text_add(into->out, " %.15g\n", value);
}

static void put_series(struct text *out, const struct metric_family *f, const struct series *s)
{
    const char *const *labels = (const char *const *)s->labels;
    switch (f->kind) {
    case METRIC_COUNTER:
        put_name(out, f, "", labels, NULL);
        text_add(out, " %" PRIu64 "\n", s->value.counter);
        break;
    case METRIC_GAUGE: UNREACHABLE(); /* always read */
    case METRIC_HISTOGRAM: put_histogram(out, f, labels, &s->value.histogram); break;
    }
}

static void put_family(struct text *out, const struct metric_family *f)
{
    static const char *const kinds[] = {
        [METRIC_COUNTER] = "counter",
        [METRIC_GAUGE] = "gauge",
        [METRIC_HISTOGRAM] = "histogram",
    };
    text_put(out, "# HELP ");
    text_put(out, f->name);
    text_put(out, " ");
    text_escaped(out, f->help);
    text_put(out, "\n# TYPE ");
    text_put(out, f->name);
    text_put(out, " ");
    text_put(out, kinds[f->kind]);
    text_put(out, "\n");
    if (f->read != NULL) {
        struct metrics_reading into = { .family = f, .out = out };
        f->read(f->arg, &into);
    }
    LIST_FOR_EACH(it, &f->series)
    put_series(out, f, LIST_ENTRY(it, struct series, node));
}

void metrics_render(struct metrics *m, struct text *out)
{
    LIST_FOR_EACH(it, &m->families)
    put_family(out, LIST_ENTRY(it, struct metric_family, node));
}

void metrics_render_family(const struct metrics *m, const char *name, struct text *out)
{
    const struct metric_family *f = family_find(m, name);
    if (f != NULL) put_family(out, f);
}

/* ---- life ---- */

struct metrics *metrics_new(void)
{
    struct metrics *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    list_init(&m->families);
    return m;
}

void metrics_free(struct metrics *m)
{
    if (m == NULL) return;
    LIST_FOR_EACH_SAFE(it, &m->families)
    {
        struct metric_family *f = LIST_ENTRY(it, struct metric_family, node);
        LIST_FOR_EACH_SAFE(s, &f->series)
        series_free(f, LIST_ENTRY(s, struct series, node));
        free(f);
    }
    free(m);
}
