/* The metrics that describe a process rather than its work: those that Prometheus' client libraries
 * export under the same names, the version, and the space on the data directory's disk. */
#ifndef FLOTILLA_PROGRAM_PROCESS_METRICS_H
#define FLOTILLA_PROGRAM_PROCESS_METRICS_H

#include "common/base/metrics.h"
#include "common/env/env_uv.h"

/* Stays in place as long as the metrics. */
struct process_metrics {
    struct env *env;
    struct env_uv *uv;
    const char *role; /* "broker" or "controller" */
    const char *data_folder;
    /* private */
    int64_t start_ms;
};

void process_metrics_open(struct process_metrics *p, struct metrics *m);

#endif
