/* The actions for which the CLI has no command. They use its clients and its JSON views, but return
 * only as much as one page shows. Each returns an enum cli_exit. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_VIEWS_H
#define FLOTILLA_CONTROLLER_CONSOLE_VIEWS_H

#include "controller/cli/client/cli.h"

/* `flotilla cluster status`, whose `topics` hold only the first partitions that are not healthy. */
int view_cluster(struct cli *cli, const json_t *parameters);
/* Whether the user has Describe on the cluster. */
int view_cluster_visible(struct cli *cli, const json_t *parameters);
/* {topic?}: the rows of `flotilla topic list` from a broker, which needs no right on the cluster. */
int view_visible_topics(struct cli *cli, const json_t *parameters);
/* {topic, first, count}: one page of `flotilla topic describe`. */
int view_partitions(struct cli *cli, const json_t *parameters);
/* {topic?, first?, count?}: sizes and traffic counters by broker, topic and partition. */
int view_stats(struct cli *cli, const json_t *parameters);
/* {topic?, search?}: the busiest clients and the refusals, and with a topic the rates of its partitions. */
int view_clients(struct cli *cli, const json_t *parameters);
/* {span_ms, until_ms?, topic?, broker?}: the traffic and the events of that time. */
int view_history(struct cli *cli, const json_t *parameters);
/* {topic, partition?, count, from | cursor, newest?}: records, and the cursor behind them. */
int view_records(struct cli *cli, const json_t *parameters);
/* {topic, partition?, key?, value?, headers?: [{key, value}]}: writes one record. */
int view_produce(struct cli *cli, const json_t *parameters);
/* {topic}: the groups that read it. */
int view_topic_groups(struct cli *cli, const json_t *parameters);
/* {topic?, group?, subject?, transactional_id?}: for each action that would be denied, a permission that is missing. */
int view_permissions(struct cli *cli, const json_t *parameters);
/* {topic}: for each action that the topic's state rules out, the reason. */
int view_topic_restrictions(struct cli *cli, const json_t *parameters);
/* {user, password}: both wipe the password in `parameters`. */
int view_user_create(struct cli *cli, const json_t *parameters);
int view_user_password(struct cli *cli, const json_t *parameters);

/* ---- for the views ---- */

int view_print(struct cli *cli, json_t *take_tree);
/* The parameter `name`, at most `max`. Returns `otherwise` if it is missing or negative. */
int64_t view_number(const json_t *parameters, const char *name, int64_t otherwise, int64_t max);
/* Reverses show_text, which writes a name that is not UTF-8 as $'a\xff'. NULL if `a` is full. */
const char *view_unquoted(struct arena *a, const char *shown);
/* The parameter `name`, unquoted. NULL unless it is a string. */
const char *view_name(struct cli *cli, const json_t *parameters, const char *name);
/* The parameter `topic`. Returns NULL after reporting that it is missing or too long. */
const char *view_topic(struct cli *cli, const json_t *parameters);
/* Fails unless the topic has this partition or it is negative. */
int view_check_partition(struct cli *cli, const char *topic, int32_t partition,
                         uint32_t partitions_n);

#endif
