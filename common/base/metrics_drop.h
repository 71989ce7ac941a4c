/* Ends the series of objects that no longer exist. It is part of metrics.h's module, and used only on
 * the event loop. */
#ifndef FLOTILLA_BASE_METRICS_DROP_H
#define FLOTILLA_BASE_METRICS_DROP_H

#include <stdbool.h>

#include "common/base/metrics.h"

/* Frees each series for which `has_ended` returns true, except the one named "other", and returns their
 * number. The pointers that metric_counter or metric_histogram gave for them become invalid. */
size_t metrics_drop(struct metric_family *f,
                    bool (*has_ended)(void *arg, const char *const *label_values), void *arg);

#endif
