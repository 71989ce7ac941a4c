/* The preflight checks of whether this cluster accepts the topics, and lets the operator verify them. */
#include "controller/cli/commands/mirror/preflight_impl.h"
#include "proto/kafka_error.h"

enum { TOPICS_PER_REQUEST = 1000 };

/* The mirror creates topics without the operator's permissions, and other checks report the rest. */
static bool is_obstacle(int16_t code)
{
    return code == KAFKA_INVALID_TOPIC || code == KAFKA_INVALID_PARTITIONS ||
           code == KAFKA_POLICY_VIOLATION;
}

static void check_creation(struct inspection *x, const struct slice *names, size_t n)
{
    struct create_topics_request q = { .timeout_ms = (int32_t)x->cli->timeout_ms,
                                       .validate_only = true };
    struct create_topics_response r;
    struct err err;
    q.topics.at = arena_array(&x->arena, n, sizeof *q.topics.at);
    for (size_t i = 0; i < n; i++) {
        const struct metadata_topic_result *t = remote_topic(x->source, names[i]);
        if (t == NULL || t->partitions.n == 0 || t->partitions.n > LIMIT_PARTITIONS_PER_TOPIC ||
            remote_topic(x->local, names[i]) != NULL)
            continue;
        q.topics.at[q.topics.n++] =
            (struct create_topics_topic){ .name = names[i],
                                          .num_partitions = (int32_t)t->partitions.n,
                                          .replication_factor = (int16_t)x->out->replication };
    }
    if (q.topics.n == 0) return;
    if (admin_create_topics(cli_controllers(x->cli), &q, x->cli->timeout_ms, &x->arena, &r, &err) !=
        STATUS_OK) {
        findings_add(x->findings, FINDING_WARNING, "topics", NULL,
                     "cannot check whether they can be created here: %s", err.text);
        return;
    }
    for (uint32_t i = 0; i < r.topics.n; i++) {
        if (!is_obstacle(r.topics.at[i].error_code)) continue;
        remote_explain(x->local, r.topics.at[i].error_code, r.topics.at[i].error_message, &err);
        findings_add(x->findings, FINDING_BLOCKER, "topics", text_of(x, r.topics.at[i].name),
                     "cannot be created in %s", err.text);
    }
}

/* Only a warning, because the ACLs that the mirror copies may grant it. */
static void check_permissions(struct inspection *x, const struct slice *names, size_t n)
{
    struct err err;
    const struct metadata_response *r = inventory_topics_named(x->local, names, n, &x->arena, &err);
    if (r == NULL)
        findings_add(x->findings, FINDING_WARNING, "permissions", NULL,
                     "cannot check those of your user here: %s", err.text);
    for (uint32_t i = 0; r != NULL && i < r->topics.n; i++)
        if (r->topics.at[i].error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
            findings_add(
                x->findings, FINDING_WARNING, "permissions", text_of(x, r->topics.at[i].name),
                "the verification will stop the migration, unless your user here gets Read and DescribeConfigs on the topic");
}

void preflight_check_target(struct inspection *x)
{
    struct slice names[TOPICS_PER_REQUEST];
    for (size_t first = 0; first < x->topics_n; first += TOPICS_PER_REQUEST) {
        size_t n = 0;
        for (; n < TOPICS_PER_REQUEST && first + n < x->topics_n; n++)
            names[n] = x->topics[first + n].topic;
        check_creation(x, names, n);
        check_permissions(x, names, n);
    }
}
