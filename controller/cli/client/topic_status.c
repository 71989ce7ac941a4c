#include "controller/cli/client/topic_status.h"

#include <stdlib.h>

#include "controller/cli/client/admin.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/client/gateway.h"
#include "proto/gen/api.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"

enum { CONTROLLERS_MS = 5000 }; /* longer than an election */

static const struct exchange metadata = {
    .api_key = API_METADATA,
    .version = 12,
    .is_idempotent = true,
};

/* ---- Metadata as a status ---- */

static bool contains(const struct int32_array *ids, int32_t id)
{
    for (uint32_t i = 0; i < ids->n; i++)
        if (ids->at[i] == id) return true;
    return false;
}

static bool convert_partition(const struct metadata_partition_result *from, struct arena *a,
                              struct cluster_status_partition *to)
{
    uint32_t n = from->replica_nodes.n, in_sync = 0;
    if (!cluster_status_replica_array_init(&to->replicas, a, n)) return false;
    for (uint32_t i = 0; i < n; i++) {
        int32_t id = from->replica_nodes.at[i];
        const char *state = contains(&from->offline_replicas, id) ? "offline"
                            : contains(&from->isr_nodes, id)      ? "in sync"
                                                                  : "out of sync";
        in_sync += strcmp(state, "in sync") == 0;
        to->replicas.at[i] = (struct cluster_status_replica){ .broker_id = id,
                                                              .role = GROUP_ROLE_VOTER,
                                                              .is_wanted = true,
                                                              .state = slice_of_text(state) };
    }
    to->partition = from->index;
    to->leader_broker_id = from->leader_id;
    to->leader_term = from->leader_epoch > 0 ? (uint32_t)from->leader_epoch : 0;
    to->next_try_ms = -1;
    to->actual = slice_of_text(arena_printf(a, "%u of %u replicas in sync", in_sync, n));
    if (from->leader_id < 0)
        to->blocked_by = slice_of_text("it has no leader");
    else if (from->offline_replicas.n > 0)
        to->blocked_by = slice_of_text("a replica is offline");
    to->verdict = to->blocked_by.n > 0 ? CLUSTER_STATUS_VERDICT_BLOCKED
                  : in_sync < n        ? CLUSTER_STATUS_VERDICT_WORKING
                                       : CLUSTER_STATUS_VERDICT_SETTLED;
    return true;
}

static int by_topic_and_partition(const void *left, const void *right)
{
    const struct cluster_status_partition *a = left, *b = right;
    int order = slice_compare(a->topic, b->topic);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static bool convert(const struct metadata_response *r, struct arena *a,
                    struct cluster_status_partition_array *out)
{
    size_t n = 0;
    for (uint32_t i = 0; i < r->topics.n; i++) n += r->topics.at[i].partitions.n;
    out->at = arena_array(a, n, sizeof *out->at);
    if (out->at == NULL) return false;
    for (const struct metadata_topic_result *t = r->topics.at; out->n < n; t++) {
        for (uint32_t i = 0; i < t->partitions.n; i++) {
            struct cluster_status_partition *p = &out->at[out->n++];
            *p = (struct cluster_status_partition){ .topic = t->name, .topic_id = t->topic_id };
            if (!convert_partition(&t->partitions.at[i], a, p)) return false;
        }
    }
    qsort(out->at, n, sizeof *out->at, by_topic_and_partition);
    return true;
}

enum status topic_status_of_broker(struct cli *cli, const char *topic, uint64_t timeout_ms,
                                   struct arena *a, struct cluster_status_response *out,
                                   struct err *err)
{
    struct metadata_topic one = { .name = slice_of_text(topic) };
    struct metadata_request q = { .topics = { &one, topic != NULL, .is_null = topic == NULL } };
    struct metadata_response r;
    enum cli_exit exit;
    *out = (struct cluster_status_response){ .leader_id = -1, .next_partition = -1 };
    err_set(err, "without Describe on the cluster, this command needs a broker");
    if (cli_brokers(cli, &exit) == NULL) return STATUS_UNREACHABLE;
    enum status s = gateway_ask(cli, &metadata, &q, timeout_ms, a, &r, err);
    if (s != STATUS_OK) return s;
    if (topic != NULL && r.topics.n == 1 &&
        r.topics.at[0].error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        err_set(err, "%s: %s", topic, failure_of_kafka(KAFKA_TOPIC_AUTHORIZATION_FAILED).text);
        return STATUS_DENIED;
    }
    err_set(err, "the list of topics is too large");
    return convert(&r, a, &out->partitions) ? STATUS_OK : STATUS_TOO_BIG;
}

/* ---- choosing the source ---- */

bool topic_status_is_restricted(const struct cli *cli)
{
    return cli->brokers != NULL && brokers_deny_cluster(cli->brokers);
}

bool topic_status_of_controllers(struct cli *cli, const struct string_array *topics,
                                 struct cluster_status_response *out)
{
    struct err err;
    return cli_controllers(cli) != NULL && !topic_status_is_restricted(cli) &&
           admin_cluster_status(cli_controllers(cli), topics, CONTROLLERS_MS, &cli->arena, out,
                                &err) == STATUS_OK &&
           out->error_code == 0;
}

int topic_status_id(struct cli *cli, const char *topic, struct uuid *out)
{
    struct slice name = slice_of_text(topic);
    struct cluster_status_response r;
    struct err err = { { 0 } };
    enum status s = topic_status_of_broker(cli, topic, CONTROLLERS_MS, &cli->arena, &r, &err);
    *out = (struct uuid){ { 0 } };
    if (s == STATUS_DENIED) return CLI_DONE;
    if (s != STATUS_OK && cli_controllers(cli) != NULL)
        s = admin_cluster_status(cli_controllers(cli),
                                 &(struct string_array){ .at = &name, .n = 1 }, cli->timeout_ms,
                                 &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    for (uint32_t i = 0; i < r.partitions.n; i++)
        if (!r.partitions.at[i].is_deleting) *out = r.partitions.at[i].topic_id;
    return CLI_DONE;
}

int topic_status_get(struct cli *cli, const char *topic, struct topic_status *out)
{
    struct slice name = slice_of_text(topic);
    struct string_array one = { .at = &name, .n = 1 };
    struct cluster_status_response *r = &out->cluster;
    struct err err, unavailable = { { 0 } };
    struct controllers *controllers = cli_controllers(cli);
    out->is_from_broker = false;
    if (controllers == NULL) return CLI_USAGE;
    if (!topic_status_is_restricted(cli)) {
        bool has_broker = cli->brokers != NULL && brokers_have_responded(cli->brokers);
        uint64_t timeout_ms = cli->timeout_ms;
        if (has_broker)
            timeout_ms = timeout_ms / 2 < CONTROLLERS_MS ? timeout_ms / 2 : CONTROLLERS_MS;
        enum status s = admin_cluster_status(controllers, topic != NULL ? &one : NULL, timeout_ms,
                                             &cli->arena, r, &unavailable);
        if (s != STATUS_OK && !has_broker) return cli_fail_unanswered(cli, s, &unavailable);
        if (s == STATUS_OK && r->error_code == 0) return CLI_DONE;
        if (s == STATUS_OK && status_of_code(r->error_code) != STATUS_DENIED)
            return cli_fail_with(cli, failure_of_code(r->error_code),
                                 topic != NULL ? topic : "cannot list the topics",
                                 r->error_message);
        if (s != STATUS_OK && s != STATUS_UNSUPPORTED_VERSION)
            cli_warn(cli, "no controller responds, so this is what one broker knows (%s)",
                     unavailable.text);
    }
    out->is_from_broker = true;
    enum status s = topic_status_of_broker(cli, topic, cli->timeout_ms, &cli->arena, r, &err);
    return s == STATUS_OK ? CLI_DONE : cli_fail_unanswered(cli, s, &err);
}
