/* Clients of the schema registry during all faults. The invariants are in registry_workload.h. */
#include "tests/sim/cluster/registry_workload.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

static void begin(struct storm *s)
{
    s->schemas = registry_workload_start(s->f);
}

static void judge(struct storm *s)
{
    const char *violation = registry_workload_check(s->schemas);
    if (violation != NULL) storm_fail(s, "%s", violation);
    tally_corner(s->tally, "schemas registered", registry_workload_registrations(s->schemas));
}

static void calm(struct storm *s)
{
    registry_workload_stop(s->schemas);
}

static void release(struct storm *s)
{
    registry_workload_free(s->schemas);
}

const struct storm_part schemas_part = {
    .verbs = { .part = "schemas" },
    .begin = begin,
    .calm = calm,
    .judge = judge,
    .release = release,
};
