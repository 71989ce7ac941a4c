#include "controller/cli/commands/mirror/findings.h"

#include <stdarg.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "controller/cli/format/escape.h"

enum { SUBJECTS_SHOWN = 10 };

static const char *const kind_names[FINDING_KINDS] = {
    [FINDING_DIFFERENCE] = "difference",
    [FINDING_UNCHECKED] = "unchecked",
    [FINDING_BLOCKER] = "blocker",
    [FINDING_WARNING] = "warning",
    [FINDING_NOTE] = "note",
};

struct findings findings_new(void)
{
    struct findings f;
    for (size_t kind = 0; kind < FINDING_KINDS; kind++) f.rows[kind] = json_array();
    return f;
}

void findings_free(struct findings *f)
{
    for (size_t kind = 0; kind < FINDING_KINDS; kind++) json_decref(f->rows[kind]);
}

void findings_add(struct findings *f, enum finding_kind kind, const char *area, const char *subject,
                  const char *format, ...)
{
    char *detail = NULL;
    va_list list;
    va_start(list, format);
    int n = vasprintf(&detail, format, list);
    va_end(list);
    ASSERT(n >= 0);
    char *escaped = escape_line(slice_of_text(detail));
    json_array_append_new(f->rows[kind],
                          json_pack("{s:s, s:s, s:o, s:s}", "kind", kind_names[kind], "area", area,
                                    "subject", show_text(slice_of_text(subject)), "detail",
                                    escaped));
    free(escaped);
    free(detail);
}

void findings_append(struct findings *f, const struct findings *more)
{
    for (size_t kind = 0; kind < FINDING_KINDS; kind++)
        json_array_extend(f->rows[kind], more->rows[kind]);
}

size_t findings_count(const struct findings *f, enum finding_kind kind)
{
    return json_array_size(f->rows[kind]);
}

json_t *findings_tree(const struct findings *f)
{
    json_t *all = json_array();
    for (size_t kind = 0; kind < FINDING_KINDS; kind++) json_array_extend(all, f->rows[kind]);
    return all;
}

/* Maps each detail to its rows, in the order of their first appearance. */
static json_t *grouped_by_detail(const json_t *rows)
{
    json_t *groups = json_object();
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const char *detail = tree_text(row, "detail");
        if (json_object_get(groups, detail) == NULL)
            json_object_set_new(groups, detail, json_array());
        json_array_append(json_object_get(groups, detail), row);
    }
    return groups;
}

static void add_line(struct text *t, const json_t *rows)
{
    const json_t *first = json_array_get(rows, 0);
    size_t n = tree_text(first, "subject") != NULL ? json_array_size(rows) : 0;
    text_add(t, "%s (%s): ", tree_text(first, "kind"), tree_text(first, "area"));
    for (size_t i = 0; i < n && i < SUBJECTS_SHOWN; i++) {
        char *subject =
            escape_line(show_string(json_object_get(json_array_get(rows, i), "subject")));
        text_add(t, "%s%s", i > 0 ? ", " : "", subject);
        free(subject);
    }
    if (n > SUBJECTS_SHOWN) text_add(t, " and %zu more (see -o json)", n - SUBJECTS_SHOWN);
    text_add(t, "%s%s\n", n > 0 ? ": " : "", tree_text(first, "detail"));
}

char *findings_text(const struct findings *f)
{
    struct text t = { 0 };
    for (size_t kind = 0; kind < FINDING_KINDS; kind++) {
        json_t *groups = grouped_by_detail(f->rows[kind]), *rows;
        const char *detail;
        json_object_foreach(groups, detail, rows) add_line(&t, rows);
        json_decref(groups);
    }
    return text_take(&t);
}
