#include "broker/metadata/auto_create.h"

#include <stdlib.h>

#include "broker/metadata/cluster_defaults.h"
#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/rpc/authorize.h"
#include "common/rpc/service.h"
#include "proto/gen/api.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/forward.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"

/* Before version 6, the controller does not reject a request over controller_mutation_rate. */
enum { VERSION = 6, TIMEOUT_MS = 15000 };

struct creation {
    struct auto_create *all;
    char name[LIMIT_TOPIC_NAME + 1];
    char client_address[ENV_PEER_TEXT_SIZE];
    struct principal principal;
    const struct group_table *groups; /* of that principal; NULL for the broker itself */
    struct authorizer_origin origin;
    struct uuid request_id;
    bool is_for_dead_letters, is_tiered;
    struct buf *client_id; /* for quotas; NULL if the broker creates the topic as itself */
    struct buf *body;      /* the CreateTopics request */
    void (*cb)(void *arg, const char *error, bool is_throttled); /* may be NULL */
    bool is_throttled; /* a quota has caused the failure */
    void *arg;
    struct ask ask;
    struct list node;
};

struct auto_create {
    struct env *env;
    const struct config_broker *config;
    const struct cluster *cluster;
    struct client *client;
    struct list creations;
    size_t n;
};

static struct buf *encode_create(const struct creation *c);
static void encode(struct ask *a, struct writer *w);
static bool is_not_leading(struct ask *a, struct reader body, int32_t *leader_id);
static void on_answer(struct ask *a, enum status result, struct reader *body);

struct auto_create *auto_create_new(struct env *env, const struct config_broker *config,
                                    const struct cluster *cluster, struct client *client)
{
    struct auto_create *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->env = env;
    a->config = config;
    a->cluster = cluster;
    a->client = client;
    list_init(&a->creations);
    return a;
}

void auto_create_free(struct auto_create *a)
{
    if (a == NULL) return;
    ASSERT(list_is_empty(&a->creations));
    free(a);
}

static int16_t replication(const struct auto_create *a, enum file_option which)
{
    return (int16_t)cluster_option_in_force(a->cluster, which,
                                            file_option_stated(a->config, which));
}

static bool is_running(const struct auto_create *a, struct slice name)
{
    LIST_FOR_EACH(node, &a->creations)
    {
        if (slice_equal_text(name, LIST_ENTRY(node, struct creation, node)->name)) return true;
    }
    return false;
}

/* A dead-letter topic has no `asked_by`, and an internal topic need not have one. */
static struct creation *creation_new(struct auto_create *a, struct slice name,
                                     const struct request *asked_by)
{
    struct creation *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->all = a;
    slice_to_text(name, c->name, sizeof c->name);
    c->is_for_dead_letters = asked_by == NULL && internal_topic_named(name) == INTERNAL_TOPIC_NONE;
    if (asked_by != NULL) memcpy(c->client_address, asked_by->address, sizeof c->client_address);
    if (asked_by != NULL && internal_topic_named(name) == INTERNAL_TOPIC_NONE) {
        c->principal = asked_by->principal;
        c->groups = authorizer_groups(service_authorizer(asked_by->service));
        c->origin = request_origin(asked_by);
        if (!slice_is_null(asked_by->header.client_id))
            c->client_id = buf_copy(NULL, asked_by->header.client_id);
    } else {
        principal_init_node(&c->principal,
                            (struct process_id){ a->config->node_id, PROCESS_BROKER });
    }
    env_random(a->env, &c->request_id, sizeof c->request_id);
    list_init(&c->node);
    list_push_back(&a->creations, &c->node);
    a->n++;
    TRACE_INFO(a->env->trace, "creating a topic automatically topic=%s client=%s", c->name,
               c->client_address);
    c->ask = (struct ask){
        .api_key = API_FORWARD,
        .timeout_ms = TIMEOUT_MS,
        .try_ms = TIMEOUT_MS,
        .is_idempotent = true, /* by its request_id */
        .encode = encode,
        .is_not_leading = is_not_leading,
        .cb = on_answer,
    };
    return c;
}

bool auto_create_is_busy(const struct auto_create *a)
{
    return a->n >= AUTO_CREATE_MAX;
}

/* `source` has the settings of the topic whose dead letters it takes, or is NULL. */
static void create(struct auto_create *a, struct slice name, const struct request *asked_by,
                   const struct topic_config *source)
{
    if (is_running(a, name) || auto_create_is_busy(a)) return;
    struct creation *c = creation_new(a, name, asked_by);
    c->is_tiered = source != NULL && source->is_tiered;
    c->body = encode_create(c);
    ask_start(a->client, &c->ask);
}

static struct buf *encode_topics(struct create_topics_topic_array topics)
{
    struct create_topics_request q;
    struct writer w;
    create_topics_request_init(&q);
    q.topics = topics;
    q.timeout_ms = TIMEOUT_MS;
    writer_init(&w, NULL);
    create_topics_request_encode(&w, VERSION, &q);
    return writer_finish_buf(&w);
}

void auto_create_topics(struct auto_create *a, struct create_topics_topic_array *topics,
                        const struct request *asked_by,
                        void (*cb)(void *arg, const char *error, bool is_throttled), void *arg)
{
    ASSERT(!auto_create_is_busy(a) && topics->n > 0);
    for (uint32_t i = 0; i < topics->n; i++) {
        struct create_topics_topic *topic = &topics->at[i];
        ASSERT(internal_topic_named(topic->name) == INTERNAL_TOPIC_NONE);
        if (topic->replication_factor == -1)
            topic->replication_factor = replication(a, FILE_REPLICATION);
    }
    struct creation *c = creation_new(a, topics->at[0].name, asked_by);
    c->body = encode_topics(*topics);
    c->cb = cb;
    c->arg = arg;
    ask_start(a->client, &c->ask);
}

void auto_create_topic(struct auto_create *a, struct slice name, const struct request *asked_by)
{
    create(a, name, asked_by, NULL);
}

void auto_create_dead_letter_topic(struct auto_create *a, struct slice name,
                                   const struct topic_config *source)
{
    if (internal_topic_named(name) == INTERNAL_TOPIC_NONE) create(a, name, NULL, source);
}

static void configure_dead_letters(const struct creation *c, struct create_topics_topic *topic,
                                   struct create_topics_config configs[3])
{
    struct slice on = slice_of_text("true");
    configs[0] =
        (struct create_topics_config){ .name = slice_of_text("errors.deadletterqueue.group.enable"),
                                       .value = on };
    configs[1] =
        (struct create_topics_config){ .name = slice_of_text(TOPIC_QUEUE_RETENTION), .value = on };
    uint32_t n = 2;
    if (c->is_tiered)
        configs[n++] =
            (struct create_topics_config){ .name = slice_of_text("remote.storage.enable"),
                                           .value = on };
    topic->configs = (struct create_topics_config_array){ .at = configs, .n = n };
}

/* As Kafka has __consumer_offsets: small files, so that what was replaced goes soon. */
static void configure_internal(struct create_topics_topic *topic,
                               struct create_topics_config configs[2])
{
    create_topics_config_init(&configs[0]);
    configs[0].name = slice_of_text("cleanup.policy");
    configs[0].value = slice_of_text("compact");
    create_topics_config_init(&configs[1]);
    configs[1].name = slice_of_text("segment.bytes");
    configs[1].value = slice_of_text("104857600");
    topic->configs = (struct create_topics_config_array){ .at = configs, .n = 2 };
}

static struct buf *encode_create(const struct creation *c)
{
    struct create_topics_config configs[3];
    struct create_topics_topic topic;
    const struct config_broker *config = c->all->config;
    create_topics_topic_init(&topic);
    topic.name = slice_of_text(c->name);
    enum internal_topic internal = internal_topic_named(topic.name);
    topic.num_partitions = config->default_partitions;
    topic.replication_factor = replication(c->all, FILE_REPLICATION);
    if (internal == INTERNAL_TOPIC_CONSUMER_OFFSETS) {
        topic.num_partitions = config->offsets_partitions;
        topic.replication_factor = replication(c->all, FILE_OFFSETS_REPLICATION);
    } else if (internal == INTERNAL_TOPIC_TRANSACTION_STATE) {
        topic.num_partitions = config->transaction_partitions;
        topic.replication_factor = replication(c->all, FILE_TRANSACTION_REPLICATION);
    }
    if (internal != INTERNAL_TOPIC_NONE) configure_internal(&topic, configs);
    if (c->is_for_dead_letters) configure_dead_letters(c, &topic, configs);
    return encode_topics((struct create_topics_topic_array){ .at = &topic, .n = 1 });
}

static void encode(struct ask *a, struct writer *w)
{
    struct creation *c = CONTAINER_OF(a, struct creation, ask);
    struct forward_request q;
    struct piece piece = { .buf = c->body, .slice = buf_slice(c->body) };
    forward_request_init(&q);
    forward_set_client(&q, c->groups, &c->principal);
    q.authorization_mode = (int8_t)c->origin.mode;
    q.is_super_user = c->origin.is_super_user;
    q.client_address = slice_of_text(c->client_address);
    if (c->client_id != NULL) q.client_id = buf_slice(c->client_id);
    q.listener = slice_of_text("");
    q.api_key = API_CREATE_TOPICS;
    q.api_version = VERSION;
    q.timeout_ms = TIMEOUT_MS;
    q.request_id = c->request_id;
    q.body = records_of(&piece);
    forward_request_encode(w, 0, &q);
}

static bool is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    struct arena arena;
    struct forward_response answer;
    arena_init(&arena, KIB(64));
    forward_response_decode(&body, 0, &arena, &answer);
    bool decoded = reader_done(&body) == STATUS_OK;
    arena_close(&arena);
    if (!decoded) return false;
    *leader_id = answer.leader_id;
    return status_of_code(answer.error_code) == STATUS_NOT_LEADER;
}

/* Another broker may have been asked, too; or one of that name is still being deleted. */
static void note_refusal(struct creation *c, const struct create_topics_topic_result *result,
                         struct err *err)
{
    struct trace *t = c->all->env->trace;
    char name[LIMIT_TOPIC_NAME + 1], text[256];
    slice_to_text(result->name, name, sizeof name);
    slice_to_text(result->error_message, text, sizeof text);
    if (result->error_code == KAFKA_TOPIC_ALREADY_EXISTS) {
        TRACE_INFO(t, "automatic topic creation skipped topic=%s reason=\"%s\"", name, text);
        return;
    }
    TRACE_WARN(t, "automatic topic creation failed topic=%s error_code=%d error=\"%s\"", name,
               result->error_code, text);
    err_set(err, "Creating %s failed: %s", name, text);
    c->is_throttled = result->error_code == KAFKA_THROTTLING_QUOTA_EXCEEDED;
}

/* Sets `err` to the first failure. The topics themselves reach clients through the metadata. */
static void read_outcome(struct creation *c, struct reader *body, struct err *err)
{
    struct arena arena;
    struct forward_response outer;
    struct create_topics_response inner;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    forward_response_decode(body, 0, &arena, &outer);
    struct reader rd = reader_of(records_piece(&outer.body).slice);
    create_topics_response_decode(&rd, VERSION, &arena, &inner);
    if (reader_done(body) != STATUS_OK || outer.error_code != 0 || reader_done(&rd) != STATUS_OK)
        err_set(err, "Creating %s failed: the controllers did not accept the request.", c->name);
    for (uint32_t i = 0; err->text[0] == '\0' && i < inner.topics.n; i++)
        if (inner.topics.at[i].error_code != KAFKA_NONE) note_refusal(c, &inner.topics.at[i], err);
    arena_close(&arena);
}

static void on_answer(struct ask *a, enum status result, struct reader *body)
{
    struct creation *c = CONTAINER_OF(a, struct creation, ask);
    struct err err = { "" };
    if (result == STATUS_OK) {
        read_outcome(c, body, &err);
    } else {
        TRACE_WARN(c->all->env->trace, "automatic topic creation failed topic=%s error=\"%s\"",
                   c->name, a->err.text);
        err_set(&err, "Creating %s failed: %s", c->name, a->err.text);
    }
    if (c->cb != NULL) c->cb(c->arg, err.text[0] != '\0' ? err.text : NULL, c->is_throttled);
    buf_unref(c->body);
    buf_unref(c->client_id);
    list_remove(&c->node);
    c->all->n--;
    free(c);
}
