/* A workload of subscriptions for a simulated cluster, with the checkers of the invariants that
 * feed_workload.c lists. Its model is the sequence of values that each writer has sent.
 *
 * An ordinary topic and an SNS topic feed six queues with different filters. Two are full until the
 * judge makes room. One of those, and one with a delay, change their subscriptions through random
 * entrances. Meanwhile an application keeps subscribing again. Every function runs the world, and a
 * broken invariant ends the test. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FEED_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FEED_WORKLOAD_H

#include "tests/sim/cluster/flotilla_kafka.h"

#define FEED_EVENTS "feed-events"
#define FEED_NEWS "feed-news.sns"

enum { FEED_QUEUES = 7 }; /* with one staging topic */
extern const char *const feed_queue_names[FEED_QUEUES];

struct feed_workload;

/* Creates the topics and the queues, subscribes, and starts the writers. `topic_config` has further
 * options of `topic create`, each after a space. */
struct feed_workload *feed_workload_new(struct flotilla *f, const char *topic_config);
/* Gives two queues another filter, or unsubscribes them, while the writers go on. */
void feed_workload_shift(struct feed_workload *w);
/* Stops the clients, and waits until all their values are acknowledged. */
void feed_workload_pause(struct feed_workload *w);
/* After a pause: starts new clients in that cluster. */
enum feed_move { FEED_MOVE_PLANNED, FEED_MOVE_MAY_REPEAT /* a failover or a restore */ };
void feed_workload_resume(struct feed_workload *w, struct flotilla *at, enum feed_move how);
/* After the faults have ended: adds a partition, and compares the queues with the model, first beside
 * the full queue and then with it. Returns the number of messages in the queues. */
uint64_t feed_workload_judge(struct feed_workload *w);
/* After feed_workload_judge: deletes both topics while a queue has a backlog. */
void feed_workload_judge_deletion(struct feed_workload *w);
void feed_workload_free(struct feed_workload *w);

#endif
