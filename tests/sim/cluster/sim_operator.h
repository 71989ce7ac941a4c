/* An operator who knows only what `flotilla cluster status -o json` says. The real CLI runs inside the
 * simulation, so every remedy that is a command is followed without any code here.
 *
 * It lives on the test's stack. All functions run the world. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SIM_OPERATOR_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SIM_OPERATOR_H

#include <jansson.h>

#include "common/health/problems.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

struct sim_operator {
    struct flotilla *f;
    struct sysadmin *admin;
    bool may_lose_records; /* it follows a lossy remedy when no other is left */
    /* It takes the first remedy that does anything, lossy or not. It only skips those that begin
     * with "only if", because it knows of no such condition. */
    bool follows_printed_order;
    bool only_restores_redundancy; /* it ignores the problems that do not forbid a stop */
    bool ignores_restarts;         /* node_restarting, which only 20 quiet minutes end */
    uint32_t lost_nodes;           /* that it cannot start: bit 1 << node */
    /* Starting a node needs no help. This does any other action, and returns whether that changed
     * anything. `node` is 0 if the remedy names none. May be NULL. */
    bool (*act)(void *arg, enum remedy_action action, int node);
    void *arg;
    /* Results. */
    char problem[512];  /* the first one of the last status */
    char output[4096];  /* the beginning of what the last command printed */
    char warnings[512]; /* likewise, on standard error */
    char error[512];    /* of the last command that failed */
};

/* Runs the words after "flotilla", which are separated by spaces, and returns the exit status. */
__attribute__((format(printf, 2, 3))) int operator_runs(struct sim_operator *o, const char *format,
                                                        ...);
/* The JSON of `cluster status --check`. The caller releases it. */
json_t *operator_status(struct sim_operator *o);
/* Likewise of any command line, which must succeed. */
json_t *operator_reads(struct sim_operator *o, const char *command);
bool operator_sees(struct sim_operator *o, enum problem_code code);
/* False if the problem does not appear within two minutes. */
bool operator_awaits(struct sim_operator *o, enum problem_code code);
/* Reads the status, and follows at most one remedy. Returns whether no problem was listed. */
bool operator_step(struct sim_operator *o);
/* Repeats that, and returns at the first status without a problem. False if there is none in time. */
bool operator_resolves(struct sim_operator *o, uint64_t max_ms);

#endif
