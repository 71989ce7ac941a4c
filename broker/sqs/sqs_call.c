/* A run has these steps:
 *
 * 1. Look up the queue. If it is missing, look once more after a pause, because another broker may
 *    just have created it.
 * 2. Run the plan, and start its calls.
 * 3. Start those calls again that a leader has rejected because it was not ready.
 *
 * A call whose outcome is unknown is never repeated here. The client gets 503 and decides. */
#include "broker/sqs/sqs_call.h"

#include "common/base/assert.h"
#include "common/config/sqs_queue.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/delete_records.h"
#include "proto/gen/delete_topics.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/gen/produce.h"
#include "proto/gen/redrive.h"
#include "proto/gen/staged_messages.h"

enum { TIMEOUT_MS = 10000, RETRY_PAUSE_MS = 50 };

/* ---- requests ---- */

static void *keep(struct sqs_request *r, const void *value, size_t size_bytes)
{
    return memcpy(arena_alloc(&r->arena, size_bytes), value, size_bytes);
}

/* A copy of a local variable that lasts as long as the request. */
#define KEEP(r, variable) keep(r, &(variable), sizeof(variable))

static struct sqs_call *add(struct sqs_request *r, const char *action, int16_t api_key,
                            int16_t api_version, const void *request)
{
    struct sqs_call *call = arena_alloc(&r->arena, sizeof *call);
    *call = (struct sqs_call){
        .sent = { .target = EXCHANGE_THIS_BROKER,
                  .api_key = api_key,
                  .api_version = api_version,
                  .request = request },
        .action = action,
        .is_due = true,
    };
    *(r->calls == NULL ? &r->calls : &r->last_call->next) = call;
    r->last_call = call;
    return call;
}

static struct sqs_call *to_leader(struct sqs_call *call, struct uuid topic_id, int32_t partition)
{
    call->sent.target = EXCHANGE_LEADER;
    call->sent.topic_id = topic_id;
    call->sent.partition = partition;
    return call;
}

struct sqs_call *sqs_call_queue(struct sqs_request *r, struct queue_request request)
{
    request.topic_id = r->queue.topic_id;
    const char *action = arena_printf(&r->arena, "work as %s", sqs_request_group_text(r));
    struct sqs_call *call = add(r, action, API_QUEUE, 0, KEEP(r, request));
    call->sent.wait_ms = (uint32_t)request.max_wait_ms;
    return to_leader(call, request.topic_id, request.partition);
}

static struct sqs_call *produce(struct sqs_request *r, struct uuid topic_id, struct slice batch,
                                bool deduplicates)
{
    struct piece piece = { .slice = batch };
    struct produce_partition partition = { .index = sqs_request_pick_partition(r, topic_id),
                                           .records = records_of(KEEP(r, piece)) };
    struct produce_topic topic = { .topic_id = topic_id,
                                   .partitions = { KEEP(r, partition), .n = 1 } };
    struct produce_request request = { .acks = -1,
                                       .timeout_ms = TIMEOUT_MS,
                                       .topics = { KEEP(r, topic), .n = 1 },
                                       .deduplicates = deduplicates };
    return to_leader(add(r, "write the message", API_PRODUCE, 13, KEEP(r, request)), topic_id,
                     partition.index);
}

struct sqs_call *sqs_call_produce(struct sqs_request *r, struct uuid topic_id, struct slice batch)
{
    return produce(r, topic_id, batch, false);
}

struct sqs_call *sqs_call_produce_deduplicated(struct sqs_request *r, struct slice batch)
{
    return produce(r, r->queue.topic_id, batch, true);
}

void sqs_call_count_delayed(struct sqs_request *r, int32_t partition)
{
    struct staged_messages_request request;
    staged_messages_request_init(&request);
    request.topic = slice_of_text(r->staging_name);
    request.partition = partition;
    request.action = STAGED_MESSAGES_STAGED_ACTION_LIST;
    to_leader(add(r, "count the delayed messages", API_STAGED_MESSAGES, 0, KEEP(r, request)),
              r->queue.staging_id, partition);
}

/* The offset below which a purge works, or -1 for the high watermark. Only `flotilla queue purge`
 * sends FlotillaEnds, which holds the offsets of its preview by topic and partition. */
static int64_t purge_end(const struct sqs_request *r, const char *topic, int32_t partition)
{
    const json_t *ends = json_object_get(r->in, "FlotillaEnds");
    int64_t end =
        json_integer_value(json_array_get(json_object_get(ends, topic), (size_t)partition));
    return ends == NULL ? -1 : end < 0 ? 0 : end;
}

void sqs_call_purge(struct sqs_request *r, int32_t partition)
{
    struct queue_item end = { .lease.offset = purge_end(r, r->name, partition) };
    sqs_call_queue(r,
                   (struct queue_request){ .action = QUEUE_ACTION_PURGE,
                                           .partition = partition,
                                           .items = { KEEP(r, end), .n = end.lease.offset >= 0 } });
}

static void trim_all(struct sqs_request *r, const char *action, const char *name,
                     struct uuid topic_id, int32_t partition)
{
    struct delete_records_partition all = { .index = partition,
                                            .offset = purge_end(r, name, partition) };
    struct delete_records_topic topic = { .name = slice_of_text(name),
                                          .partitions = { KEEP(r, all), .n = 1 } };
    struct delete_records_request request = { .topics = { KEEP(r, topic), .n = 1 },
                                              .timeout_ms = TIMEOUT_MS };
    to_leader(add(r, action, API_DELETE_RECORDS, 2, KEEP(r, request)), topic_id, partition);
}

void sqs_call_purge_delayed(struct sqs_request *r, int32_t partition)
{
    trim_all(r, "purge the delayed messages", r->staging_name, r->queue.staging_id, partition);
}

void sqs_call_purge_ids(struct sqs_request *r, int32_t partition)
{
    trim_all(r, "purge the deduplication ids", r->name, r->queue.topic_id, partition);
}

void sqs_call_create_topic(struct sqs_request *r, const char *name, int32_t partitions,
                           const struct sqs_settings *settings)
{
    struct create_topics_config *configs = arena_array(&r->arena, settings->n, sizeof *configs);
    for (uint32_t i = 0; i < settings->n; i++)
        configs[i] = (struct create_topics_config){ settings->at[i].name, settings->at[i].value };
    struct create_topics_topic topic = { .name = slice_of_text(name),
                                         .num_partitions = partitions,
                                         .replication_factor = -1,
                                         .configs = { configs, .n = settings->n } };
    struct create_topics_request request = { .topics = { KEEP(r, topic), .n = 1 },
                                             .timeout_ms = TIMEOUT_MS };
    add(r, arena_printf(&r->arena, "create topic '%s'", name), API_CREATE_TOPICS, 7,
        KEEP(r, request));
}

void sqs_call_delete_topics(struct sqs_request *r, const char *group)
{
    struct delete_topics_topic *topics = arena_array(&r->arena, 2, sizeof *topics);
    uint32_t n = 0;
    if (!uuid_is_zero(r->queue.staging_id)) topics[n++].topic_id = r->queue.staging_id;
    if (!uuid_is_zero(r->queue.topic_id)) topics[n++].topic_id = r->queue.topic_id;
    struct delete_topics_request request = { .topics = { topics, .n = n },
                                             .timeout_ms = TIMEOUT_MS,
                                             .queue_group = slice_of_text(group) };
    add(r, r->service == SERVICE_SNS ? "delete the topic" : "delete the queue's topics",
        API_DELETE_TOPICS, 6, KEEP(r, request));
}

void sqs_call_catch_up(struct sqs_request *r)
{
    struct delete_topics_request nothing = { .timeout_ms = TIMEOUT_MS };
    add(r, "read the controllers' metadata", API_DELETE_TOPICS, 6, KEEP(r, nothing));
}

enum operation { OPERATION_SET, OPERATION_DELETE, OPERATION_APPEND, OPERATION_SUBTRACT };

/* `operation` applies to the settings whose value is not null. */
static struct incremental_alter_configs_request *alter(struct sqs_request *r,
                                                       enum config_resource_type type,
                                                       const char *name, enum operation operation,
                                                       const struct sqs_settings *settings)
{
    struct incremental_alter_configs_config *configs =
        arena_array(&r->arena, settings->n, sizeof *configs);
    for (uint32_t i = 0; i < settings->n; i++) {
        configs[i].name = settings->at[i].name;
        configs[i].value = settings->at[i].value;
        configs[i].operation =
            (int8_t)(slice_is_null(configs[i].value) ? OPERATION_DELETE : operation);
    }
    struct incremental_alter_configs_resource resource = {
        .type = (int8_t)type, .name = slice_of_text(name), .configs = { configs, .n = settings->n }
    };
    struct incremental_alter_configs_request request = { .resources = { KEEP(r, resource),
                                                                        .n = 1 } };
    struct incremental_alter_configs_request *kept = KEEP(r, request);
    add(r, arena_printf(&r->arena, "change the settings of '%s'", name),
        API_INCREMENTAL_ALTER_CONFIGS, 1, kept);
    return kept;
}

void sqs_call_alter_topic(struct sqs_request *r, const struct sqs_settings *settings)
{
    alter(r, CONFIG_RESOURCE_TOPIC, r->name, OPERATION_SET, settings);
}

void sqs_call_alter_group(struct sqs_request *r, const struct sqs_settings *settings)
{
    alter(r, CONFIG_RESOURCE_GROUP, r->queue.group, OPERATION_SET, settings);
}

static struct incremental_alter_configs_request *change_list(struct sqs_request *r,
                                                             const char *topic, const char *name,
                                                             enum topic_list_change change,
                                                             const char *items)
{
    struct sqs_settings settings = { .n = 0 };
    sqs_settings_add(&settings, name, items);
    return alter(r, CONFIG_RESOURCE_TOPIC, topic,
                 change == TOPIC_LIST_APPEND ? OPERATION_APPEND : OPERATION_SUBTRACT, &settings);
}

void sqs_call_change_tags(struct sqs_request *r, enum topic_list_change change, const char *items)
{
    change_list(r, r->name, SQS_SETTING_TAGS, change, items);
}

void sqs_call_change_subscriptions(struct sqs_request *r, const char *queue,
                                   enum topic_list_change change, const char *items,
                                   enum sqs_change_mode mode)
{
    change_list(r, queue, TOPIC_QUEUE_SUBSCRIPTIONS, change, items)->validate_only =
        mode == SQS_CHANGE_TRIAL;
}

static void to_coordinator(struct sqs_call *call, struct slice group_id)
{
    call->sent.target = EXCHANGE_COORDINATOR;
    call->sent.group_id = group_id;
}

void sqs_call_describe_group(struct sqs_request *r)
{
    struct describe_share_group_offsets_group group = { .group_id = slice_of_text(r->queue.group),
                                                        .topics.is_null = true };
    struct describe_share_group_offsets_request request = { .groups = { KEEP(r, group), .n = 1 } };
    to_coordinator(add(r, "describe the queue's group", API_DESCRIBE_SHARE_GROUP_OFFSETS, 0,
                       KEEP(r, request)),
                   group.group_id);
}

void sqs_call_delete_group(struct sqs_request *r)
{
    struct slice id = slice_of_text(r->queue.group);
    struct delete_groups_request request = { .groups_names = { KEEP(r, id), .n = 1 } };
    to_coordinator(add(r, "delete the queue's group", API_DELETE_GROUPS, 2, KEEP(r, request)), id);
}

void sqs_call_redrive(struct sqs_request *r, const struct redrive_request *request)
{
    add(r, "work on the queue's move tasks", API_REDRIVE, 0, request);
}

/* ---- responses ---- */

static void set_error(struct sqs_call *call, int16_t error_code, struct slice detail)
{
    call->error = (enum kafka_error)error_code;
    call->detail = detail;
}

static void read_queue(struct sqs_call *call, const struct queue_response *a)
{
    const struct queue_request *request = call->sent.request;
    if (a->error_code != KAFKA_NONE || a->results.n == request->items.n)
        set_error(call, a->error_code, a->error_message);
}

static void read_produce(struct sqs_call *call, const struct produce_response *a)
{
    if (a->topics.n != 1 || a->topics.at->partitions.n != 1) return;
    const struct produce_partition_result *p = a->topics.at->partitions.at;
    set_error(call, p->error_code,
              p->record_errors.n > 0 ? p->record_errors.at->message : p->error_message);
}

static void read_staged(struct sqs_call *call, const struct staged_messages_response *a)
{
    set_error(call, a->error_code, a->error_message);
}

static void read_redrive(struct sqs_call *call, const struct redrive_response *a)
{
    set_error(call, a->error_code, a->error_message);
}

static void read_delete_records(struct sqs_call *call, const struct delete_records_response *a)
{
    if (a->topics.n == 1 && a->topics.at->partitions.n == 1)
        set_error(call, a->topics.at->partitions.at->error_code, SLICE_NULL);
}

static void read_create_topics(struct sqs_call *call, const struct create_topics_response *a)
{
    if (a->topics.n == 1) set_error(call, a->topics.at->error_code, a->topics.at->error_message);
}

/* A topic that a concurrent request has deleted is no failure. */
static void read_delete_topics(struct sqs_call *call, const struct delete_topics_response *a)
{
    const struct delete_topics_request *q = call->sent.request;
    if (a->topics.n == q->topics.n) call->error = KAFKA_NONE;
    for (uint32_t i = 0; i < a->topics.n && call->error == KAFKA_NONE; i++) {
        int16_t code = a->topics.at[i].error_code;
        if (code != KAFKA_UNKNOWN_TOPIC_ID && code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
            set_error(call, code, a->topics.at[i].error_message);
    }
}

static void read_alter(struct sqs_call *call, const struct incremental_alter_configs_response *a)
{
    if (a->responses.n == 1)
        set_error(call, a->responses.at->error_code, a->responses.at->error_message);
}

static void read_delete_groups(struct sqs_call *call, const struct delete_groups_response *a)
{
    if (a->results.n == 1) set_error(call, a->results.at->error_code, SLICE_NULL);
}

static void read_group(struct sqs_call *call, const struct describe_share_group_offsets_response *a)
{
    if (a->groups.n == 1) set_error(call, a->groups.at->error_code, a->groups.at->error_message);
}

static void read_result(struct sqs_call *call)
{
    const void *response = call->sent.response;
    set_error(call, (int16_t)call->sent.error, SLICE_NULL);
    if (call->error != KAFKA_NONE) return;
    call->error = KAFKA_UNKNOWN_SERVER_ERROR; /* if the response does not match the request */
    switch (call->sent.api_key) {
    case API_QUEUE: read_queue(call, response); break;
    case API_PRODUCE: read_produce(call, response); break;
    case API_STAGED_MESSAGES: read_staged(call, response); break;
    case API_REDRIVE: read_redrive(call, response); break;
    case API_DELETE_RECORDS: read_delete_records(call, response); break;
    case API_CREATE_TOPICS: read_create_topics(call, response); break;
    case API_DELETE_TOPICS: read_delete_topics(call, response); break;
    case API_INCREMENTAL_ALTER_CONFIGS: read_alter(call, response); break;
    case API_DELETE_GROUPS: read_delete_groups(call, response); break;
    case API_DESCRIBE_SHARE_GROUP_OFFSETS: read_group(call, response); break;
    default: ASSERT(false);
    }
}

bool sqs_call_check(const struct sqs_call *call, struct sqs_error *e)
{
    return call->error == KAFKA_NONE || sqs_fail_kafka(e, call->error, call->action, call->detail);
}

bool sqs_call_check_all(struct sqs_request *r)
{
    for (const struct sqs_call *call = r->calls; call != NULL; call = call->next)
        if (!sqs_call_check(call, &r->error)) return false;
    return true;
}

/* ---- runs ---- */

struct run {
    struct sqs_request *request;
    sqs_plan *plan; /* NULL once it has run */
    void *arg;
    bool needs_queue, repeats;
};

static bool find_queue(struct sqs_request *r)
{
    bool was_found = r->queue.is_queue;
    struct uuid earlier_id = r->queue.topic_id;
    if (!sqs_request_observe(r)) return false;
    if (!r->queue.is_queue || (was_found && !uuid_equal(earlier_id, r->queue.topic_id)))
        return sqs_request_fail_missing(r);
    /* A grant is audited where the request is carried out. */
    return r->permission == ACL_OP_DESCRIBE ||
           exchange_may_quietly(r->exchange, r->permission, ACL_RESOURCE_TOPIC,
                                slice_of_text(r->name)) ||
           sqs_request_authorize(r, r->permission, ACL_RESOURCE_TOPIC, r->name);
}

static void step(struct exchange *x, void *arg)
{
    struct run *run = arg;
    struct sqs_request *r = run->request;
    if (run->needs_queue && !find_queue(r)) return;
    if (run->plan != NULL && !run->plan(r, run->arg)) return;
    run->plan = NULL;
    for (struct sqs_call *call = r->calls; call != NULL; call = call->next)
        if (call->is_due) exchange_start(x, &call->sent);
}

static bool run_step(struct run *run)
{
    struct sqs_request *r = run->request;
    return exchange_run(r->exchange, step, run) ? r->error.code == SQS_OK : sqs_request_abandon(r);
}

/* A failed wait has canceled the others of its run, so the long poll must start them all again. */
static bool should_repeat(const struct sqs_call *call)
{
    if (call->sent.target != EXCHANGE_LEADER || call->sent.wait_ms > 0) return false;
    switch (call->error) {
    case KAFKA_NOT_LEADER_OR_FOLLOWER:
    case KAFKA_LEADER_NOT_AVAILABLE:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION: return true;
    case KAFKA_INVALID_TOPIC: return call->sent.api_key == API_QUEUE;
    default: return false;
    }
}

/* Returns whether any call is due again. */
static bool read_results(struct sqs_request *r)
{
    bool is_any_due = false;
    for (struct sqs_call *call = r->calls; call != NULL; call = call->next) {
        read_result(call);
        call->is_due = should_repeat(call);
        is_any_due |= call->is_due;
    }
    return is_any_due;
}

static bool complete(struct run run)
{
    struct sqs_request *r = run.request;
    r->calls = NULL;
    if (!run_step(&run)) return false;
    uint64_t deadline_ms = exchange_now_ms(r->exchange) + TIMEOUT_MS;
    while (read_results(r) && run.repeats && exchange_now_ms(r->exchange) < deadline_ms)
        if (!sqs_request_sleep(r, RETRY_PAUSE_MS) || !run_step(&run)) return false;
    return true;
}

bool sqs_call_run(struct sqs_request *r, sqs_plan *plan, void *arg)
{
    struct run run = { r, plan, arg, .needs_queue = true, .repeats = true };
    bool was_found = r->queue.is_queue;
    if (complete(run)) return true;
    if (r->error.code != SQS_NO_QUEUE || was_found || r->calls != NULL) return false;
    r->error.code = SQS_OK;
    return sqs_request_sleep(r, SQS_METADATA_LAG_MS) && complete(run);
}

bool sqs_call_run_unchecked(struct sqs_request *r, sqs_plan *plan, void *arg)
{
    return complete((struct run){ r, plan, arg, .needs_queue = false });
}
