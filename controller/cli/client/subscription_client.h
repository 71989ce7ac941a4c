/* Reads and changes the subscriptions of queues (common/config/subscriptions.h), for every command.
 * Results are in the command's arena. A function that returns an int returns CLI_DONE or has reported
 * what failed. */
#ifndef FLOTILLA_CLI_SUBSCRIPTION_CLIENT_H
#define FLOTILLA_CLI_SUBSCRIPTION_CLIENT_H

#include "common/config/subscriptions.h"
#include "controller/cli/client/brokers.h"

/* As the controllers have them. */
int subscriptions_of_queue(struct cli *cli, const char *queue, struct subscriptions *out);
/* Whether two filters are the same JSON. An absent one equals {}. */
bool subscription_filters_equal(struct slice a, struct slice b);

/* What a line of `queue subscribe` asks for. An option that it lacks keeps its value in `stored`, which
 * is NULL for a new subscription. It sends no request. */
struct subscription_change subscription_change_of(const struct args *args,
                                                  const struct subscription *stored);
/* The controllers check all that subscription_apply would do, and change nothing. */
int subscription_check(struct cli *cli, const char *queue,
                       const struct subscription_change *change);
/* Subscribes from the topic's end, or changes the named attributes. It is safe to repeat. */
int subscription_apply(struct cli *cli, struct brokers *b, const char *queue,
                       const struct subscription_change *change);
/* Before a removal: waits until the queue has what the topic holds now, and fails if the subscription is
 * stalled. */
int subscription_await(struct cli *cli, struct brokers *b, const char *queue, const char *topic);
/* The same before a change of SUBSCRIPTION_CONTENT, except that a stalled backlog can keep its filter. */
int subscription_prepare(struct cli *cli, struct brokers *b, const char *queue,
                         const struct subscription *stored, struct subscription_change *change);
/* Also forgets the subscription's progress. It is safe to repeat. */
int subscription_remove(struct cli *cli, struct brokers *b, const char *queue, struct slice topic,
                        bool validate_only);

/* One subscription as JSON, without its lag. */
json_t *subscription_tree(struct slice queue, const struct subscription *s);
/* Such objects with "lag", for a display: of one queue, or with NULL of all queues, and of one topic
 * or of all. It reports nothing, and leaves out what the user may not describe. NULL if the brokers
 * do not tell. */
json_t *subscription_rows(struct cli *cli, struct brokers *b, const char *queue, const char *topic,
                          uint64_t timeout_ms);
/* The same with the topic at either end, for a command that has its status, and maybe no brokers. */
json_t *subscription_rows_of_topic(struct cli *cli, const struct cluster_status_response *status,
                                   const char *topic, uint64_t timeout_ms);
/* The rows as a table, from malloc. */
char *subscription_table(const json_t *rows);

#endif
