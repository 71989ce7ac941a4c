/* What a simulated cluster holds of the things that cluster files declare. It is read from the nodes'
 * metadata, so it shares no code with the commands that it judges.
 *
 * The state is a set of lines, as the keys of an object that the caller releases:
 *
 *     topic NAME partitions 3          group NAME SETTING=VALUE      user NAME
 *     topic NAME replicas 1            cluster SETTING=VALUE         quota USER/CLIENT KEY=VALUE
 *     topic NAME SETTING=VALUE         acl TEXT (acl_binding_text)
 *
 * It leaves out internal topics, times of creation, and queue attributes that have their default. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_DECLARED_STATE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_DECLARED_STATE_H

#include <jansson.h>

#include "tests/sim/cluster/flotilla.h"

json_t *declared_state_of(struct flotilla *f);
__attribute__((format(printf, 2, 3))) void declared_state_add(json_t *state, const char *format,
                                                              ...);
/* A line of `part` that `whole` lacks, or NULL. */
const char *declared_state_missing(json_t *part, const json_t *whole);

#endif
