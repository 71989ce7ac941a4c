/* Turns the description of a mirror into JSON and into text for people. Pure. */
#ifndef FLOTILLA_CLI_MIRROR_VIEW_H
#define FLOTILLA_CLI_MIRROR_VIEW_H

#include "common/base/err.h"
#include "common/base/text.h"
#include "controller/cli/format/show.h"
#include "controller/inventory/mirror_inventory.h"

/* The state of the mirror as a whole. */
enum describe_mirrors_state mirror_view_state(const struct describe_mirrors_mirror *m);
/* Whether the mirror needs an operator, or is not known to work. If so, `why` names one cause. */
bool mirror_view_has_problem(const struct describe_mirrors_mirror *m, struct err *why);
/* Whether the inventory has a pending item that is worth waiting for. */
bool mirror_view_is_incomplete(const struct describe_mirrors_mirror *m, struct err *why);
/* What the operator can do, with the placeholders MIRROR and TOPIC. May be NULL. */
const char *mirror_view_remedy(const struct describe_mirrors_topic *t);
/* "topic orders is blocked (diverged): ...", or whatever else the topic has to say. */
void mirror_view_topic_line(const struct describe_mirrors_topic *t, struct err *out);

/* The mirror without its topics and groups. */
json_t *mirror_view_summary(const struct describe_mirrors_mirror *m);
json_t *mirror_view_tree(const struct describe_mirrors_mirror *m);
json_t *mirror_view_strings(const struct string_array *strings);

/* Text from malloc, made of an array of summaries and of a tree. */
char *mirror_view_list_text(const json_t *summaries);
char *mirror_view_text(const json_t *tree);

/* The line "records 2 s old, offsets 7 s old, metadata 20 s old", from the summary `m`. */
void mirror_view_add_ages(struct text *t, const json_t *m);

#endif
