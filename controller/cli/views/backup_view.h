/* What a restore would bring back, for people and for JSON. Pure. */
#ifndef FLOTILLA_CONTROLLER_CLI_VIEWS_BACKUP_VIEW_H
#define FLOTILLA_CONTROLLER_CLI_VIEWS_BACKUP_VIEW_H

#include "common/base/text.h"
#include "controller/cli/format/show.h"
#include "proto/gen/backup_health.h"

/* An array of sentences: the faults, the parts that are older than h->age_max_ms, and those of which
 * too little is known. */
json_t *backup_view_problems(const struct backup_health *h);
/* The three parts and the problems. `h` may be NULL, which gives null. */
json_t *backup_view_tree(const struct backup_health *h);
json_t *backup_view_topics(const struct backup_health *h);

void backup_view_add_topics(struct text *text, const struct backup_health *h);
void backup_view_add_parts(struct text *text, const struct backup_health *h);
void backup_view_add_problems(struct text *text, const json_t *problems);

/* "90 s" or "2 h 5 min"; null if it is negative. */
json_t *backup_view_duration(int64_t ms);

#endif
