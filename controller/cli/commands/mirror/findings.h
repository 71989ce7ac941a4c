/* What `mirror verify` and the checks of `migrate` have to report. Start with findings_new. */
#ifndef FLOTILLA_CLI_MIRROR_FINDINGS_H
#define FLOTILLA_CLI_MIRROR_FINDINGS_H

#include "controller/cli/format/show.h"

/* The most serious come first. */
enum finding_kind {
    FINDING_DIFFERENCE,
    FINDING_UNCHECKED,
    FINDING_BLOCKER, /* the migration cannot succeed */
    FINDING_WARNING, /* something does not carry over, or needs the operator */
    FINDING_NOTE,
    FINDING_KINDS,
};

struct findings {
    json_t *rows[FINDING_KINDS];
};

struct findings findings_new(void);
void findings_free(struct findings *f);

/* `area` is "topics", "records" and so on. `subject` may be NULL. Findings that differ only in their
 * subjects are shown to people as one. */
__attribute__((format(printf, 5, 6))) void findings_add(struct findings *f, enum finding_kind kind,
                                                        const char *area, const char *subject,
                                                        const char *format, ...);
void findings_append(struct findings *f, const struct findings *more);
size_t findings_count(const struct findings *f, enum finding_kind kind);

/* An array of objects with the keys kind, area, subject and detail. */
json_t *findings_tree(const struct findings *f);
/* Lines for people, from malloc. */
char *findings_text(const struct findings *f);

#endif
