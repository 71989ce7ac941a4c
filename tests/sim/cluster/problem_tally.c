#include "tests/sim/cluster/problem_tally.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"

void problem_tally_note_code(struct flotilla *f, struct slice code)
{
    const char *path = getenv("SIM_PROBLEM_TALLY");
    if (path == NULL) return;
    FILE *file = fopen(path, "ae");
    ASSERT(file != NULL);
    fprintf(file, "%" PRIu64 " %.*s\n", flotilla_seed(f), (int)code.n, (const char *)code.at);
    fclose(file);
}

void problem_tally_note(struct flotilla *f, const struct problem_array *problems)
{
    for (uint32_t i = 0; i < problems->n; i++) problem_tally_note_code(f, problems->at[i].code);
}
