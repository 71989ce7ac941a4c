/* The part of a mirror's status that is about its schema registry. Pure. */
#ifndef FLOTILLA_CLI_MIRROR_SCHEMAS_VIEW_H
#define FLOTILLA_CLI_MIRROR_SCHEMAS_VIEW_H

#include "common/base/err.h"
#include "common/base/text.h"
#include "controller/cli/format/show.h"
#include "proto/gen/describe_mirrors.h"

/* Whether the mirror copies schemas, and its latest attempt has not got to the end. */
bool schemas_view_is_pending(const struct describe_mirrors_mirror *m, struct err *why);

/* JSON null, or an object with the keys registry, subjects, versions, error and findings. */
json_t *schemas_view_tree(const struct describe_mirrors_mirror *m);
/* These two take that tree. */
void schemas_view_add_heading(struct text *t, const json_t *schemas);
void schemas_view_add_findings(struct text *t, const json_t *schemas);

#endif
