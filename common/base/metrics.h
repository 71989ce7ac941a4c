/* metrics -- named numbers of one process, shown in Prometheus' text format (version 0.0.4).
 *
 * life    metrics_new -> families and their series are made at start or when first met
 *         -> metrics_free
 * owner   the program; no global registry
 * thread  loop thread
 * bounds  a family has at most METRICS_SERIES_MAX label sets; what comes beyond is counted in one
 *         series whose labels are all "other". What is only read, METRICS_EMITTED_MAX */
#ifndef FLOTILLA_BASE_METRICS_H
#define FLOTILLA_BASE_METRICS_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/histogram.h"
#include "common/base/text.h"

enum {
    METRICS_LABELS_MAX = 4,
    METRICS_SERIES_MAX = 512,
    METRICS_EMITTED_MAX = 10000, /* of one family in one reading: kept nowhere */
};

struct metrics;
struct metric_family;

struct metrics *metrics_new(void);
void metrics_free(struct metrics *m);

/* A family: one name with up to METRICS_LABELS_MAX label names. Names and help are static texts.
 * Asked again with the same name: the same family (the kind and the labels must be the same). */
struct metric_family *metrics_counters(struct metrics *m, const char *name, const char *help,
                                       const char *const *label_names, size_t label_count);
struct metric_family *metrics_histograms(struct metrics *m, const char *name, const char *help,
                                         const char *const *label_names, size_t label_count,
                                         const struct histogram_bounds *bounds);

/* The series with these label values, made if it is not there. The pointers stay valid until
 * metrics_free: keep them where it is hot. */
uint64_t *metric_counter(struct metric_family *f, const char *const *label_values);
struct histogram *metric_histogram(struct metric_family *f, const char *const *label_values);

/* Counters and gauges that are kept elsewhere and asked for when somebody looks: `read` calls
 * metrics_emit once for each series. Label names as above. */
enum metric_kind { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM };
struct metrics_reading;
void metrics_read(struct metrics *m, enum metric_kind kind, const char *name, const char *help,
                  const char *const *label_names, size_t label_count,
                  void (*read)(void *arg, struct metrics_reading *into), void *arg);
void metrics_emit(struct metrics_reading *into, const char *const *label_values, double value);
/* A gauge of one series without labels. */
void metrics_gauge(struct metrics *m, const char *name, const char *help,
                   double (*value)(void *arg), void *arg);

/* Appends the exposition. */
void metrics_render(struct metrics *m, struct text *out);
/* That of one family alone; nothing if there is none of that name. */
void metrics_render_family(const struct metrics *m, const char *name, struct text *out);

#endif
