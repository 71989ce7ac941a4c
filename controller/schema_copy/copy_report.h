/* What one comparison of two registries has found. Plain data, used by one thread at a time. */
#ifndef FLOTILLA_CONTROLLER_SCHEMA_COPY_COPY_REPORT_H
#define FLOTILLA_CONTROLLER_SCHEMA_COPY_COPY_REPORT_H

#include "common/base/array.h"
#include "common/base/err.h"
#include "proto/gen/mirror_common.h"

/* Of each kind. Further findings are only counted. */
enum { COPY_FINDINGS_MAX = 50 };
enum { COPY_RECORD_SUBJECTS_MAX = 5000 };

struct copy_finding {
    enum schema_finding_kind kind;
    struct err detail;
};

/* All zeros is an empty report. */
struct copy_report {
    struct err error; /* why the comparison did not finish, or "" */
    int32_t subjects, versions;
    size_t counts[SCHEMA_FINDING_KIND_NOTE + 1];
    ARRAY_OF(struct copy_finding) findings;
    /* Subjects of another product that may belong to no topic, so that a dry run can check their
     * ACLs. The report owns the bytes. */
    ARRAY_OF(struct slice) record_subjects;
};

/* `subject` is empty for the registry as a whole, and `version` is 0 for a whole subject. */
__attribute__((format(printf, 5, 6))) void copy_report_add(struct copy_report *r,
                                                           enum schema_finding_kind kind,
                                                           struct slice subject, int32_t version,
                                                           const char *format, ...);
void copy_report_add_record_subject(struct copy_report *r, struct slice subject);
/* NULL if there is no finding of that kind. */
const char *copy_report_first(const struct copy_report *r, enum schema_finding_kind kind);
/* The result borrows from the report. NULL if the arena is full. */
struct schema_comparison *copy_report_describe(const struct copy_report *r, struct arena *a);
void copy_report_clear(struct copy_report *r);

#endif
