/* Shows a list of problems, and the table of their codes. Pure. */
#ifndef FLOTILLA_CLI_PROBLEM_VIEW_H
#define FLOTILLA_CLI_PROBLEM_VIEW_H

#include <jansson.h>

#include "common/base/text.h"
#include "common/health/problems.h"
#include "proto/gen/cluster_status.h"

/* Sets is_healthy, may_stop_node and problems in a JSON object. */
void problem_view_put(const struct problem_array *problems, bool may_stop_node, json_t *object);
/* Adds a paragraph with the remedies for each of the first few problems of a code. */
void problem_view_add(const struct problem_array *problems, struct text *text);
/* The same two for the findings about applications. */
void problem_view_put_findings(const struct cluster_status_response *s, json_t *object);
void problem_view_add_findings(const struct cluster_status_response *s, struct text *text);
/* Their parts for any list of findings. */
void problem_view_put_each_finding(const struct problem_array *findings, json_t *object);
void problem_view_add_each_finding(const struct problem_array *findings, struct text *text);
json_t *problem_view_remedies(const struct problem *p);
/* The nodes that cannot be counted on for a quorum, as in ["broker-3"]. */
json_t *problem_view_impaired_nodes(const struct cluster_status_response *s);
/* One object for each row of the table. */
json_t *problem_view_table(void);
/* Both are JSON's null for an unknown value, which is a NULL `w`. */
json_t *problem_view_wait(const struct wait_facts *w);
json_t *problem_view_rate(double per_second);

#endif
