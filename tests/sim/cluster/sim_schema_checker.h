/* The simulator's stand-in for the schema helper. It accepts any text, with these rules:
 *
 * - Spaces do not count.
 * - The loose fingerprint ignores everything from "dropped=" on.
 * - A text with the word "invalid" is rejected, and one with "crash" makes the helper die.
 * - Two texts are incompatible if both have "family=", followed by different characters. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SIM_SCHEMA_CHECKER_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SIM_SCHEMA_CHECKER_H

#include "controller/registry/checker.h"

extern const struct schema_checker sim_schema_checker;

/* 0 if the text names none. */
uint8_t sim_schema_family(struct slice text);

#endif
