#include "controller/cli/commands/mirror/remote.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/topic.h"
#include "controller/cli/client/certs.h"
#include "controller/cli/client/token_options.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "proto/gen/api.h"

enum {
    PAUSE_MS = 200,
    OPERATIONS_VERSION = 8,
    METADATA_VERSION = 10, /* the only one with topic ids and the cluster's allowed operations */
};

/* ---- requests ---- */

void remote_start(struct remote *r, struct broker_request *q, struct arena *a)
{
    brokers_start(r->brokers, q, r->cli->timeout_ms, a);
}

static bool may_pass(enum status status)
{
    return status == STATUS_TIMED_OUT || status == STATUS_REFUSED || status == STATUS_UNREACHABLE ||
           status == STATUS_CLOSED || status == STATUS_NOT_FOUND;
}

enum status remote_ask(struct remote *r, struct broker_request *q, struct arena *a)
{
    struct loop *loop = &r->cli->loop;
    uint64_t until_ms = loop_now_ms(loop) + r->cli->timeout_ms;
    for (;; loop_pause(loop, PAUSE_MS)) {
        remote_start(r, q, a);
        brokers_wait(r->brokers);
        if (!may_pass(q->status) || loop_now_ms(loop) >= until_ms) break;
    }
    if (q->status != STATUS_OK) err_wrap(&q->err, "%s", r->name);
    return q->status;
}

const struct broker_request *remote_ask_each(struct remote *r, int16_t api_key, int16_t version,
                                             const void *request, struct arena *a)
{
    const struct metadata_broker_array *brokers = &r->metadata.brokers;
    struct broker_request *calls = arena_array(a, brokers->n, sizeof *calls);
    ASSERT(calls != NULL);
    for (uint32_t b = 0; b < brokers->n; b++) {
        calls[b] =
            (struct broker_request){ api_key, version, brokers->at[b].node_id, .request = request };
        remote_start(r, &calls[b], a);
    }
    brokers_wait(r->brokers);
    return calls;
}

void remote_explain(const struct remote *r, int16_t error_code, struct slice message,
                    struct err *err)
{
    char text[256];
    /* Kafka's denials quote the whole request. */
    bool is_helpful = message.n > 0 && message.n < sizeof text;
    err_set(err, "%s: %s", r->name,
            is_helpful ? kafka_source_text(message, text, sizeof text)
                       : failure_of_kafka(error_code).text);
}

/* ---- metadata ---- */

static int compare_topics(const void *a, const void *b)
{
    const struct metadata_topic_result *x = a, *y = b;
    return slice_compare(x->name, y->name);
}

static int compare_partitions(const void *a, const void *b)
{
    const struct metadata_partition_result *x = a, *y = b;
    return (x->index > y->index) - (x->index < y->index);
}

static bool put_in_order(struct metadata_response *m)
{
    if (m->topics.n > 1) qsort(m->topics.at, m->topics.n, sizeof *m->topics.at, compare_topics);
    for (uint32_t i = 0; i < m->topics.n; i++) {
        struct metadata_partition_result_array *partitions = &m->topics.at[i].partitions;
        if (!topic_name_is_valid(m->topics.at[i].name)) return false;
        if (partitions->n > 1)
            qsort(partitions->at, partitions->n, sizeof *partitions->at, compare_partitions);
        for (uint32_t j = 0; j < partitions->n; j++)
            if (partitions->at[j].index != (int32_t)j) return false;
    }
    return true;
}

enum status remote_refresh(struct remote *r, struct err *err)
{
    struct metadata_request request = { .topics.is_null = true,
                                        .allow_auto_topic_creation = false };
    struct broker_request q = { API_METADATA, METADATA_VERSION, BROKERS_ANY, .request = &request };
    struct arena arena;
    enum status s = r->source != NULL ? brokers_discover(r->brokers, err) : STATUS_OK;
    if (s != STATUS_OK) {
        err_wrap(err, "%s", r->name);
        return s;
    }
    request.include_topic_authorized_operations = request.include_cluster_authorized_operations =
        brokers_version(r->brokers, API_METADATA) >= OPERATIONS_VERSION;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    if (remote_ask(r, &q, &arena) == STATUS_OK && !put_in_order(q.response)) {
        err_set(&q.err, "%s lists an invalid topic name or partition number", r->name);
        q.status = STATUS_MALFORMED;
    }
    if (q.status != STATUS_OK) {
        *err = q.err;
        arena_close(&arena);
        return q.status;
    }
    arena_close(&r->metadata_arena);
    r->metadata_arena = arena;
    r->metadata = *(struct metadata_response *)q.response;
    for (uint32_t i = 0; r->source == NULL && i < r->metadata.brokers.n; i++) {
        const struct metadata_broker *b = &r->metadata.brokers.at[i];
        brokers_learn(r->brokers, b->node_id, b->host, b->port);
    }
    return STATUS_OK;
}

const struct metadata_topic_result *remote_topic(const struct remote *r, struct slice name)
{
    const struct metadata_topic_result key = { .name = name };
    if (r->metadata.topics.n == 0) return NULL;
    return bsearch(&key, r->metadata.topics.at, r->metadata.topics.n, sizeof key, compare_topics);
}

int32_t remote_leader(const struct remote *r, struct slice topic, int32_t partition)
{
    const struct metadata_topic_result *t = remote_topic(r, topic);
    if (t == NULL || (uint32_t)partition >= t->partitions.n) return -1;
    return t->partitions.at[partition].leader_id >= 0 ? t->partitions.at[partition].leader_id : -1;
}

/* ---- lifetime ---- */

static int list_first(struct remote *r)
{
    struct err err;
    enum status s = remote_refresh(r, &err);
    if (s == STATUS_OK) return CLI_DONE;
    return cli_fail(r->cli, may_pass(s) ? CLI_TIMED_OUT : CLI_FAILED, "cannot read %s", err.text);
}

int remote_open_source(struct remote *r, struct cli *cli, const struct kafka_source *source,
                       struct slice cluster_id)
{
    *r = (struct remote){ .cli = cli, .name = "the source" };
    if (source->uses_tls && !certs_open_for_source(cli)) return CLI_USAGE;
    if (!token_options_prepare(cli, source->mechanism)) return CLI_USAGE;
    r->source = kafka_source_copy(source);
    r->brokers = brokers_of_source(cli, source, cluster_id);
    return list_first(r);
}

int remote_open_local(struct remote *r, struct cli *cli)
{
    enum cli_exit exit = CLI_DONE;
    *r = (struct remote){ .cli = cli, .name = "this cluster", .brokers = cli_brokers(cli, &exit) };
    return r->brokers != NULL ? list_first(r) : (int)exit;
}

void remote_close(struct remote *r)
{
    if (r->source != NULL) brokers_free(r->brokers);
    kafka_source_free(r->source);
    arena_close(&r->metadata_arena);
    *r = (struct remote){ 0 };
}

bool remote_is_flotilla(const struct remote *r)
{
    return brokers_version(r->brokers, API_DESCRIBE_MIRRORS) >= 0;
}
