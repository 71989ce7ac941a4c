#include "controller/cli/views/machine_view.h"

#include <stdio.h>

#include "common/base/feature_level.h"

static bool describe(const struct cluster_status_response *s, char *line, size_t size)
{
    const struct cluster_status_partition *first = NULL;
    size_t n = 0;
    for (uint32_t i = 0; i < s->partitions.n; i++)
        if (s->partitions.at[i].shares_machine && n++ == 0) first = &s->partitions.at[i];
    if (first == NULL) return false;
    snprintf(line, size,
             "%zu partition%s several replicas on one machine and none on another (%.*s-%d%s); "
             "run flotilla cluster rebalance",
             n, n == 1 ? " has" : "s have", (int)first->topic.n, (const char *)first->topic.at,
             first->partition, n == 1 ? "" : " is the first");
    return true;
}

static bool describe_quorum(const struct cluster_status_response *s, char *line, size_t size)
{
    const struct cluster_status_partition *first = NULL;
    size_t n = 0;
    for (uint32_t i = 0; i < s->partitions.n; i++)
        if (s->partitions.at[i].quorum_domain.n > 0 && n++ == 0) first = &s->partitions.at[i];
    if (first == NULL) return false;
    snprintf(line, size,
             "%zu partition%s would not survive the loss of one %.*s (%.*s-%d%s); "
             "run flotilla cluster rebalance",
             n, n == 1 ? "" : "s", (int)first->quorum_domain.n,
             (const char *)first->quorum_domain.at, (int)first->topic.n,
             (const char *)first->topic.at, first->partition, n == 1 ? "" : " is the first");
    return true;
}

void machine_view_add(const struct cluster_status_response *s, struct config_text *text)
{
    char line[512];
    if (describe(s, line, sizeof line) || describe_quorum(s, line, sizeof line))
        config_text_add(text, "\n%s\n", line);
}

bool machine_view_is_clear(const struct cluster_status_response *s, char *line, size_t size)
{
    if (s->feature_level >= FEATURE_LEVEL_3 && describe(s, line, size)) return false;
    return s->feature_level < FEATURE_LEVEL_4 || !describe_quorum(s, line, size);
}
