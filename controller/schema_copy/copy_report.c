#include "controller/schema_copy/copy_report.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { SUBJECT_SHOWN_BYTES = 200 };

void copy_report_add(struct copy_report *r, enum schema_finding_kind kind, struct slice subject,
                     int32_t version, const char *format, ...)
{
    struct copy_finding finding = { .kind = kind };
    char name[SUBJECT_SHOWN_BYTES + 1];
    if (++r->counts[kind] > COPY_FINDINGS_MAX) return;
    va_list args;
    va_start(args, format);
    vsnprintf(finding.detail.text, sizeof finding.detail.text, format, args);
    va_end(args);
    slice_to_text(subject, name, sizeof name);
    if (version > 0)
        err_wrap(&finding.detail, "subject %s, version %d", name, version);
    else if (subject.n > 0)
        err_wrap(&finding.detail, "subject %s", name);
    /* The source's texts end up in log lines and on terminals. */
    for (char *c = finding.detail.text; *c != '\0'; c++)
        if ((uint8_t)*c < ' ') *c = '?';
    ARRAY_APPEND(&r->findings, finding);
}

void copy_report_add_record_subject(struct copy_report *r, struct slice subject)
{
    if (r->record_subjects.n == COPY_RECORD_SUBJECTS_MAX) return;
    char *name = strndup((const char *)subject.at, subject.n);
    ASSERT(name != NULL);
    ARRAY_APPEND(&r->record_subjects, slice_of_text(name));
}

const char *copy_report_first(const struct copy_report *r, enum schema_finding_kind kind)
{
    for (size_t i = 0; i < r->findings.n; i++)
        if (r->findings.at[i].kind == kind) return r->findings.at[i].detail.text;
    return NULL;
}

struct schema_comparison *copy_report_describe(const struct copy_report *r, struct arena *a)
{
    const size_t kinds = sizeof r->counts / sizeof *r->counts;
    struct schema_comparison *out = arena_alloc(a, sizeof *out);
    struct schema_finding *rows = arena_array(a, r->findings.n + kinds, sizeof *rows);
    uint32_t n = 0;
    if (out == NULL || rows == NULL) return NULL;
    for (; n < r->findings.n; n++)
        rows[n] = (struct schema_finding){ r->findings.at[n].kind,
                                           slice_of_text(r->findings.at[n].detail.text) };
    for (enum schema_finding_kind kind = 0; kind < kinds; kind++) {
        if (r->counts[kind] <= COPY_FINDINGS_MAX) continue;
        char *more =
            arena_printf(a, "%zu more are not listed", r->counts[kind] - COPY_FINDINGS_MAX);
        if (more == NULL) return NULL;
        rows[n++] = (struct schema_finding){ kind, slice_of_text(more) };
    }
    *out = (struct schema_comparison){ .error = slice_of_text(r->error.text),
                                       .subjects = r->subjects,
                                       .versions = r->versions,
                                       .findings = { .at = rows, .n = n } };
    out->record_subjects =
        (struct string_array){ .at = r->record_subjects.at, .n = (uint32_t)r->record_subjects.n };
    return out;
}

void copy_report_clear(struct copy_report *r)
{
    for (size_t i = 0; i < r->record_subjects.n; i++) free((void *)r->record_subjects.at[i].at);
    ARRAY_FREE(&r->record_subjects);
    ARRAY_FREE(&r->findings);
    *r = (struct copy_report){ 0 };
}
