/* The metrics of consumer groups' lag and findings. */
#ifndef FLOTILLA_BROKER_LAG_LAG_METRICS_H
#define FLOTILLA_BROKER_LAG_LAG_METRICS_H

#include "broker/lag/lag.h"
#include "common/base/metrics.h"

/* So many groups and so many topics have their own series. The rest is counted as "other". */
enum { LAG_NAMES_MAX = 1000 };

void lag_metrics_open(struct lag *l, struct metrics *m);

#endif
