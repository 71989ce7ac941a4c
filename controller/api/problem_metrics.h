/* The metric cluster_problems, which counts the problems of the status by code.
 *
 * Owned by struct controller and used only on the event loop. It does nothing unless it is scraped. */
#ifndef FLOTILLA_CONTROLLER_API_PROBLEM_METRICS_H
#define FLOTILLA_CONTROLLER_API_PROBLEM_METRICS_H

struct controller;
struct problem_metrics;

struct problem_metrics *problem_metrics_new(struct controller *c);
/* The controller no longer leads, or is stopping. */
void problem_metrics_reset(struct problem_metrics *m);
void problem_metrics_free(struct problem_metrics *m);

#endif
