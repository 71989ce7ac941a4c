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
/* Subscribes from the topic's end, or changes the named attributes. Both are safe to repeat. */
int subscription_apply(struct cli *cli, const char *queue, const struct subscription_change *change,
                       bool validate_only);
int subscription_remove(struct cli *cli, const char *queue, const char *topic,
                        enum subscription_removal removal, bool validate_only);
/* Before a reset of a share group. A feed group's replay then gets the current filter, except for a
 * backlog that still waits under an earlier one. */
int subscription_prepare_replay(struct cli *cli, struct brokers *b, const char *group,
                                struct slice topic);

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
