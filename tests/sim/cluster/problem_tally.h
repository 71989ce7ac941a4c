/* Records which problems each seed reaches, for tests/sim/problems. It appends lines "SEED CODE" to the
 * file that SIM_PROBLEM_TALLY names, and does nothing without that variable. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_PROBLEM_TALLY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_PROBLEM_TALLY_H

#include "common/health/problem_table.h"
#include "tests/sim/cluster/flotilla.h"

void problem_tally_note_code(struct flotilla *f, struct slice code);
void problem_tally_note(struct flotilla *f, const struct problem_array *problems);

#endif
