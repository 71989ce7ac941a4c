/* The views that show parts of the cluster status. */
#include "common/base/assert.h"
#include "common/health/problems.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/views/status_view.h"
#include "controller/console/views.h"

enum { UNHEALTHY_MAX = 100, PAGE_MAX = 500 };

/* 0 for the partitions that matter most. */
static int urgency(const struct cluster_status_partition *p)
{
    if (p->leader_broker_id < 0) return 0;
    return p->verdict == CLUSTER_STATUS_VERDICT_BLOCKED ? 1 : 2;
}

static struct cluster_status_partition_array
most_urgent(const struct cluster_status_partition_array *all, struct arena *a)
{
    struct cluster_status_partition_array chosen = { 0 };
    chosen.at = arena_array(a, UNHEALTHY_MAX, sizeof *chosen.at);
    ASSERT(chosen.at != NULL);
    for (int level = 0; level <= 2; level++) {
        for (uint32_t i = 0; i < all->n && chosen.n < UNHEALTHY_MAX; i++)
            if (all->at[i].verdict != CLUSTER_STATUS_VERDICT_SETTLED &&
                urgency(&all->at[i]) == level)
                chosen.at[chosen.n++] = all->at[i];
    }
    return chosen;
}

int view_cluster(struct cli *cli, const json_t *parameters)
{
    struct cluster_status_response s;
    int failed = cli_status(cli, NULL, &s);
    if (failed != CLI_DONE) return failed;
    const struct problem *worst = problems_worst(&s.problems);
    struct status_counts counts = status_count(&s, NULL);
    size_t topics_n = 0;
    for (uint32_t i = 0; i < s.partitions.n; i++) topics_n += status_is_first_of_topic(&s, i);
    s.partitions = most_urgent(&s.partitions, &cli->arena);
    json_t *tree = status_tree(&s);
    json_object_set_new(tree, "problem", worst != NULL ? show_text(worst->message) : json_null());
    tree_put_number(tree, "topic_count", topics_n);
    tree_put_number(tree, "partitions_settled", counts.settled);
    tree_put_number(tree, "partitions_working", counts.working);
    tree_put_number(tree, "partitions_blocked", counts.blocked);
    tree_put_number(tree, "partitions_leaderless", counts.leaderless);
    return view_print(cli, tree);
}

int view_partitions(struct cli *cli, const json_t *parameters)
{
    struct cluster_status_response s;
    const char *topic = view_topic(cli, parameters);
    int failed = topic != NULL ? cli_status(cli, topic, &s) : CLI_USAGE;
    if (failed != CLI_DONE) return failed;
    if (s.partitions.n == 0) return cli_fail(cli, CLI_NOT_FOUND, "topic %s does not exist", topic);
    json_t *summary = status_topic_rows(&s);
    uint32_t first = (uint32_t)view_number(parameters, "first", 0, s.partitions.n);
    uint32_t count = (uint32_t)view_number(parameters, "count", PAGE_MAX, PAGE_MAX);
    s.partitions.at += first;
    s.partitions.n = s.partitions.n - first < count ? s.partitions.n - first : count;
    return view_print(cli,
                      json_pack("{s:o, s:o}", "summary", summary, "topics", status_topics(&s)));
}

int view_visible_topics(struct cli *cli, const json_t *parameters)
{
    struct cluster_status_response s;
    struct err err;
    bool has_topic = json_object_get(parameters, "topic") != NULL;
    const char *topic = has_topic ? view_topic(cli, parameters) : NULL;
    if (has_topic && topic == NULL) return CLI_USAGE;
    enum status status = topic_status_of_broker(cli, topic, cli->timeout_ms, &cli->arena, &s, &err);
    if (status != STATUS_OK) return cli_fail_unanswered(cli, status, &err);
    return view_print(cli, status_topic_rows(&s));
}
