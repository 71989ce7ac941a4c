/* Registers the metrics of a Raft host, which must outlive their last scrape. */
#ifndef FLOTILLA_RAFT_HOST_METRICS_H
#define FLOTILLA_RAFT_HOST_METRICS_H

struct host;
struct metrics;

/* Does nothing if `m` is NULL. */
void host_metrics(struct host *h, struct metrics *m);

#endif
