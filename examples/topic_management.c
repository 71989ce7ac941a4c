/* links: cli */
/* topic_management -- how a C program manages topics: creates one, lists all, describes it, deletes it.
 *
 *   topic_management [--controllers host:port,...] [TOPIC [create|list|describe|delete]...]
 *
 * Without steps it does all four. What happens meanwhile is in the logs of the leading controller
 * ("Sending StartPartitionRaftGroup request to ...") and of the brokers ("Received ...").
 *
 * The client is three things: an event loop (common/env/env_uv), the controllers
 * (controller/cli/client/controllers.h: finds their leader, tries again, keeps the deadline), and typed questions
 * (controller/cli/client/admin.h). Requests and answers are plain structs, generated from proto/schema.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/env/env_uv.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/format/failure.h"

enum { TIMEOUT_MS = 30000, ARENA_BYTES = 64 << 20, PARTITIONS = 3, REPLICATION = 3 };

struct example {
    struct controllers *controllers;
    struct arena arena; /* everything that is asked and answered lives here */
    const char *topic;
    struct err err;
};

/* ---- what can go wrong: no answer, or an answer that says no ---- */

static bool is_answered(struct example *e, const char *step, enum status status)
{
    if (status != STATUS_OK)
        fprintf(stderr, "%s: %s: %s\n", step, status_text(status), e->err.text);
    return status == STATUS_OK;
}

static bool is_accepted(const char *step, int16_t kafka_code, struct slice message)
{
    if (kafka_code == 0) return true;
    fprintf(stderr, "%s: %s (%.*s)\n", step, failure_of_kafka(kafka_code).text, (int)message.n,
            (const char *)message.at);
    return false;
}

/* ---- the four steps ---- */

static bool create(struct example *e)
{
    struct create_topics_request q;
    struct create_topics_response r;
    create_topics_request_init(&q);
    create_topics_topic_array_init(&q.topics, &e->arena, 1);
    q.topics.at[0].name = slice_of_text(e->topic);
    q.topics.at[0].num_partitions = PARTITIONS;
    q.topics.at[0].replication_factor = REPLICATION;
    q.timeout_ms = TIMEOUT_MS;
    enum status s =
        admin_create_topics(e->controllers, &q, TIMEOUT_MS + 1000, &e->arena, &r, &e->err);
    if (!is_answered(e, "create", s) || r.topics.n != 1) return false;
    if (!is_accepted("create", r.topics.at[0].error_code, r.topics.at[0].error_message))
        return false;
    char id[UUID_TEXT_SIZE];
    uuid_to_text(r.topics.at[0].topic_id, id);
    printf("created %s, id %s: %d partitions, %d replicas each\n", e->topic, id,
           r.topics.at[0].num_partitions, r.topics.at[0].replication_factor);
    return true;
}

static bool list(struct example *e)
{
    struct cluster_status_response r;
    enum status s = admin_cluster_status(e->controllers, NULL, TIMEOUT_MS, &e->arena, &r, &e->err);
    if (!is_answered(e, "list", s)) return false;
    for (uint32_t i = 0; i < r.partitions.n; i++) { /* a topic's partitions stand together */
        const struct cluster_status_partition *p = &r.partitions.at[i];
        if (p->partition == 0)
            printf("topic %.*s%s\n", (int)p->topic.n, (const char *)p->topic.at,
                   p->is_deleting ? " (being deleted)" : "");
    }
    return true;
}

static void print_partition(const struct cluster_status_partition *p)
{
    printf("partition %d: raft group %" PRIu64 ", leader %d, replicas", p->partition, p->raft_group,
           p->leader_broker_id);
    for (uint32_t i = 0; i < p->replicas.n; i++)
        printf("%s broker %d (replica %" PRIu64 ")", i > 0 ? "," : "", p->replicas.at[i].broker_id,
               p->replicas.at[i].replica_id);
    printf("\n");
}

static bool describe(struct example *e)
{
    struct cluster_status_response r;
    struct slice name = slice_of_text(e->topic);
    struct string_array only = { .at = &name, .n = 1 };
    enum status s = admin_cluster_status(e->controllers, &only, TIMEOUT_MS, &e->arena, &r, &e->err);
    if (!is_answered(e, "describe", s)) return false;
    for (uint32_t i = 0; i < r.partitions.n; i++) print_partition(&r.partitions.at[i]);
    if (r.partitions.n == 0) fprintf(stderr, "describe: topic %s does not exist\n", e->topic);
    return r.partitions.n > 0;
}

static bool delete(struct example *e)
{
    struct delete_topics_request q;
    struct delete_topics_response r;
    delete_topics_request_init(&q);
    delete_topics_topic_array_init(&q.topics, &e->arena, 1);
    q.topics.at[0].name = slice_of_text(e->topic);
    q.timeout_ms = TIMEOUT_MS;
    enum status s = controllers_ask(e->controllers, &admin_delete_topics_api, &q, TIMEOUT_MS + 1000,
                                    &e->arena, &r, &e->err);
    if (!is_answered(e, "delete", s) || r.topics.n != 1) return false;
    if (!is_accepted("delete", r.topics.at[0].error_code, r.topics.at[0].error_message))
        return false;
    printf("deleted %s\n", e->topic);
    return true;
}

static bool run_step(struct example *e, const char *step)
{
    static const struct {
        const char *name;
        bool (*run)(struct example *e);
    } steps[] = {
        { "create", create }, { "list", list }, { "describe", describe }, { "delete", delete }
    };
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++)
        if (strcmp(steps[i].name, step) == 0) return steps[i].run(e);
    fprintf(stderr, "unknown step %s; expected create, list, describe or delete\n", step);
    return false;
}

/* ---- around them: addresses, the loop, the controllers ---- */

static size_t parse_addresses(const char *text, struct config_controller_address *out)
{
    size_t n = 0;
    while (*text != '\0' && n < LIMIT_CONTROLLERS) {
        size_t length = strcspn(text, ",");
        const char *why;
        if (!config_controller_address_parse(slice_of(text, length), &out[n++], &why)) {
            fprintf(stderr, "invalid controller address: '%.*s' %s\n", (int)length, text, why);
            return 0;
        }
        text += length + (text[length] == ',');
    }
    return n;
}

static void run(void *arg)
{
    env_uv_run(arg);
}

static void stop(void *arg)
{
    env_uv_stop(arg);
}

int main(int argc, char **argv)
{
    const char *controllers = "127.0.0.1:9190";
    const char *const all_steps[] = { "create", "list", "describe", "delete" };
    int first = 1;
    bool is_told = argc > 2 && strcmp(argv[1], "--controllers") == 0;
    if (argc > 1 && argv[1][0] == '-' && !is_told) {
        puts("usage: topic_management [--controllers HOST:PORT,...] [TOPIC "
             "[create|list|describe|delete]...]");
        return strcmp(argv[1], "--help") == 0 ? EXIT_SUCCESS : 2;
    }
    if (is_told) {
        controllers = argv[2];
        first = 3;
    }
    struct config_controller_address addresses[LIMIT_CONTROLLERS];
    size_t addresses_n = parse_addresses(controllers, addresses);
    if (addresses_n == 0) return 2;

    struct env_uv *uv = env_uv_new(&(struct env_uv_opts){ .trace_level_min = TRACE_ERROR });
    struct loop loop = { .env = env_uv_env(uv), .run = run, .stop = stop, .arg = uv };
    struct example e = { .topic = first < argc ? argv[first] : "test-topic" };
    arena_init(&e.arena, ARENA_BYTES);
    e.controllers = controllers_new(&(struct controllers_opts){
        .loop = &loop, .controllers = addresses, .controllers_n = addresses_n });

    bool is_well = true;
    if (first + 1 >= argc)
        for (size_t i = 0; i < 4 && is_well; i++) is_well = run_step(&e, all_steps[i]);
    for (int i = first + 1; i < argc && is_well; i++) is_well = run_step(&e, argv[i]);

    controllers_free(e.controllers);
    arena_close(&e.arena);
    return env_uv_end(uv, is_well ? EXIT_SUCCESS : EXIT_FAILURE);
}
