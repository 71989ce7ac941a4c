/* CreateQueue looks at the metadata, takes the first of these steps that is missing, and looks again:
 *
 * 1. Delete the staging topic of an earlier queue, which would deliver to the new one.
 * 2. Create the topic, with its attributes, its tags and the fingerprint of its redrive policy. Of
 *    concurrent requests only one succeeds, and so decides all attributes.
 * 3. Create the staging topic, unless it is a FIFO queue.
 * 4. Replace the group's settings with the redrive policy.
 * 5. Set flotilla.queue.group, which makes the queue visible.
 *
 * It then compares the attributes with the request's. Any request can therefore resume an interrupted
 * creation. Only a request with the same policy writes one in step 4, because the dead letters are
 * forwarded with its user's permissions. */
#include "broker/metadata/cluster_changes.h"
#include "broker/metadata/cluster_mirrors.h"
#include "broker/sqs/sqs_admin.h"
#include "broker/sqs/sqs_tags.h"
#include "broker/sqs/sqs_text.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "proto/queue_cause.h"

static_assert(SQS_RECORD_BATCH_BYTES_MAX == SQS_QUEUE_MAX_MESSAGE_BYTES,
              "flotilla export omits the value that every new queue has");

enum {
    TIMEOUT_MS = 20000,
    POLL_MS = 10,
    REPEAT_MS = 1000, /* how long the metadata may take to show a step before it is repeated */
};

enum step {
    STEP_NONE,
    STEP_DELETE_LEFTOVER,
    STEP_CREATE_TOPIC,
    STEP_CREATE_STAGING,
    STEP_AWAIT_OTHER_POLICY,
    STEP_RESET_GROUP,
    STEP_PUBLISH,
    STEP_DONE,
};

struct creation {
    struct sqs_attributes wanted;
    const char *tags;
    enum step step; /* the latest */
    uint64_t step_ms, deadline_ms;
    bool is_creator; /* this request has created the topic */
};

static const struct sqs_redrive no_redrive;

static bool fail_name(struct sqs_error *e)
{
    return sqs_fail(e, SQS_INVALID_PARAMETER,
                    "A queue's name can only include alphanumeric characters, hyphens, or "
                    "underscores. 1 to 80 in length.");
}

/* ---- choosing the step ---- */

/* The policy of the unfinished queue, or NULL if only another request knows it. */
static const struct sqs_redrive *claimed_redrive(const struct sqs_queue *q,
                                                 const struct creation *x)
{
    const struct sqs_redrive *known[] = { &no_redrive, &x->wanted.redrive, &q->attributes.redrive };
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (sqs_redrive_fingerprint(known[i]) == q->creating) return known[i];
    return NULL;
}

/* A topic that was made a queue has no staging topic at first. Workers also call CreateQueue just to
 * get the URL, which must not need the permissions of an administrator. */
static bool should_add_staging(struct sqs_request *r)
{
    struct slice name = slice_of_text(r->staging_name);
    return !r->queue.is_mirrored && topic_name_is_valid(name) &&
           exchange_may_quietly(r->exchange, ACL_OP_ALTER_CONFIGS, ACL_RESOURCE_TOPIC,
                                slice_of_text(r->name));
}

static enum step next_step(struct sqs_request *r, const struct creation *x)
{
    const struct sqs_queue *q = &r->queue;
    bool has_staging = !uuid_is_zero(q->staging_id);
    if (uuid_is_zero(q->topic_id)) return has_staging ? STEP_DELETE_LEFTOVER : STEP_CREATE_TOPIC;
    if (!has_staging && !sqs_request_is_fifo(r) && (!q->is_queue || should_add_staging(r)))
        return STEP_CREATE_STAGING;
    if (q->is_queue) return STEP_DONE;
    const struct sqs_redrive *redrive = claimed_redrive(q, x);
    if (redrive == NULL) return STEP_AWAIT_OTHER_POLICY;
    return sqs_admin_reset_group(r, redrive).n > 0 ? STEP_RESET_GROUP : STEP_PUBLISH;
}

/* ---- the steps ---- */

static bool check_staging(struct sqs_request *r)
{
    if (!sqs_admin_authorize(r, ACL_OP_CREATE, r->staging_name) ||
        !sqs_request_authorize(r, ACL_OP_READ, ACL_RESOURCE_TOPIC, r->staging_name) ||
        !sqs_request_authorize(r, ACL_OP_WRITE, ACL_RESOURCE_TOPIC, r->name))
        return false;
    bool is_leftover = !uuid_is_zero(r->queue.staging_id);
    return is_leftover || !cluster_is_name_taken(exchange_cluster(r->exchange), r->staging_name) ||
           sqs_fail(
               &r->error, SQS_QUEUE_EXISTS,
               "The queue needs the name '%s' for its delayed messages, but another topic has it, or one that differs only in '.' and '_'.",
               r->staging_name);
}

static bool check_fifo_name(struct sqs_request *r)
{
    struct slice name = slice_of_text(r->name);
    return (name.n <= SQS_NAME_MAX && sqs_text_strip_suffix(&name, ".fifo") &&
            sqs_text_is_name(name)) ||
           sqs_fail(
               &r->error, SQS_INVALID_PARAMETER,
               "The name of a FIFO queue can only include alphanumeric characters, hyphens, or "
               "underscores, must end with .fifo suffix and be 1 to 80 in length.");
}

static bool check_type(struct sqs_request *r, const struct sqs_attributes *wanted)
{
    struct slice name = slice_of_text(r->name);
    bool is_fifo = wanted->flags[SQS_IS_FIFO], has_suffix = topic_name_has_fifo_suffix(name);
    if (has_suffix && !is_fifo)
        return sqs_fail(&r->error, SQS_INVALID_PARAMETER,
                        "A name that ends with .fifo needs the attribute FifoQueue set to true.");
    return (is_fifo ? check_fifo_name(r) : sqs_text_is_name(name) || fail_name(&r->error)) &&
           sqs_attributes_check_flags(wanted, wanted->flags, &r->error);
}

static bool check_dead_letter_owner(struct sqs_request *r, const struct sqs_redrive *redrive)
{
    if (redrive->max_receives == 0) return true;
    const char *why = exchange_refuse_dead_letters(r->exchange, slice_of_text(r->queue.group),
                                                   slice_of_text(redrive->target), &r->arena);
    return why == NULL || sqs_fail(&r->error, SQS_ACCESS_DENIED, "%s", why);
}

/* Checks what would stop a later step, so that a rejected request leaves nothing behind. */
static bool check_creation(struct sqs_request *r, const struct creation *x)
{
    struct slice name = slice_of_text(r->name);
    if (!check_type(r, &x->wanted)) return false;
    if (sqs_text_strip_prefix(&name, "__"))
        return sqs_fail(&r->error, SQS_INVALID_PARAMETER,
                        "Names that begin with two underscores are reserved for internal topics.");
    return sqs_admin_authorize(r, ACL_OP_CREATE, r->name) &&
           sqs_request_authorize(r, ACL_OP_ALTER_CONFIGS, ACL_RESOURCE_TOPIC, r->name) &&
           sqs_request_authorize(r, ACL_OP_READ, ACL_RESOURCE_TOPIC, r->name) &&
           sqs_request_authorize(r, ACL_OP_READ, ACL_RESOURCE_GROUP, r->queue.group) &&
           (x->wanted.flags[SQS_IS_FIFO] || check_staging(r)) &&
           sqs_admin_check_group_unshared(r) && sqs_admin_check_redrive(r, &x->wanted.redrive) &&
           check_dead_letter_owner(r, &x->wanted.redrive) &&
           (sqs_admin_reset_group(r, &x->wanted.redrive).n == 0 ||
            sqs_request_authorize(r, ACL_OP_ALTER_CONFIGS, ACL_RESOURCE_GROUP, r->queue.group));
}

static bool delete_leftover(struct sqs_request *r, const struct creation *x)
{
    if (!check_creation(r, x)) return false;
    sqs_call_delete_topics(r, "");
    return true;
}

static bool create_topic(struct sqs_request *r, const struct creation *x)
{
    struct sqs_settings s = { .n = 0 };
    if (!check_creation(r, x)) return false;
    sqs_attributes_store(&x->wanted, NULL, &r->arena, &s);
    sqs_admin_store_arn_prefix(r, &x->wanted, &s);
    if (x->tags[0] != '\0') sqs_settings_add(&s, SQS_SETTING_TAGS, x->tags);
    /* The cluster's defaults for logs must not cost a queue its messages. */
    sqs_settings_add(&s, "cleanup.policy", "delete");
    sqs_settings_add(&s, "retention.bytes", "-1");
    sqs_settings_add_number(&s, "max.message.bytes", SQS_RECORD_BATCH_BYTES_MAX, &r->arena);
    sqs_settings_add_number(&s, SQS_SETTING_CREATED, exchange_wall_ms(r->exchange), &r->arena);
    sqs_settings_add_number(&s, SQS_SETTING_MODIFIED, exchange_wall_ms(r->exchange), &r->arena);
    sqs_settings_add_number(&s, SQS_SETTING_CREATING, sqs_redrive_fingerprint(&x->wanted.redrive),
                            &r->arena);
    sqs_call_create_topic(r, r->name, 1, &s);
    return true;
}

static bool create_staging(struct sqs_request *r)
{
    struct sqs_settings s = { .n = 0 };
    if (!check_staging(r)) return false;
    sqs_settings_add(&s, STAGING_DELIVER_TO, r->name);
    sqs_settings_add_number(&s, STAGING_DELAY_MAX_MS, INT64_C(1000) * SQS_DELAY_MAX_S, &r->arena);
    sqs_settings_add_number(&s, "max.message.bytes", SQS_RECORD_BATCH_BYTES_MAX, &r->arena);
    sqs_call_create_topic(r, r->staging_name, r->queue.partitions, &s);
    return true;
}

static void reset_group(struct sqs_request *r, const struct creation *x)
{
    struct sqs_settings s = sqs_admin_reset_group(r, claimed_redrive(&r->queue, x));
    sqs_call_alter_group(r, &s);
}

static void publish(struct sqs_request *r)
{
    struct sqs_settings s = { .n = 0 };
    sqs_settings_add(&s, TOPIC_QUEUE_GROUP, r->queue.group);
    sqs_settings_add(&s, SQS_SETTING_CREATING, NULL);
    sqs_call_alter_topic(r, &s);
}

static bool compare_attributes(struct sqs_request *r, const struct creation *x)
{
    /* The result reveals settings, unless they are this request's own. */
    size_t public_n =
        x->wanted.flags[SQS_IS_FIFO]; /* every creation of a FIFO queue names its type */
    bool names_settings =
        json_object_size(json_object_get(r->in, "Attributes")) > public_n || x->tags[0] != '\0';
    if (!x->is_creator && names_settings &&
        !sqs_request_authorize(r, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_TOPIC, r->name))
        return false;
    if (!x->is_creator && x->wanted.has_redrive &&
        !sqs_request_authorize(r, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_GROUP, r->queue.group))
        return false;
    const char *difference = sqs_attributes_difference(&x->wanted, &r->queue.attributes);
    if (difference != NULL) {
        sqs_fail(&r->error, SQS_QUEUE_EXISTS,
                 "A queue already exists with the same name and a different value for attribute %s",
                 difference);
        r->error.cause = QUEUE_CAUSE_OTHER_ATTRIBUTES;
        return false;
    }
    return sqs_tags_are_shown(&r->queue, x->tags) ||
           sqs_fail(
               &r->error, SQS_QUEUE_EXISTS,
               "A queue already exists with the same name and different tags. Change them with TagQueue.");
}

static bool plan_step(struct sqs_request *r, void *arg)
{
    struct creation *x = arg;
    uint64_t now_ms = exchange_now_ms(r->exchange);
    if (x->step == STEP_NONE) x->deadline_ms = now_ms + TIMEOUT_MS;
    if (!sqs_request_observe(r)) return false;
    if (!uuid_is_zero(r->queue.topic_id) && !r->queue.is_queue && r->queue.creating == 0)
        return sqs_fail(
            &r->error, SQS_QUEUE_EXISTS,
            "A topic with this name exists, and is not a queue. To make it one, set its " TOPIC_QUEUE_GROUP
            ".");
    enum step step = next_step(r, x);
    if (step == x->step && now_ms < x->step_ms + REPEAT_MS) return true;
    x->step = step;
    x->step_ms = now_ms;
    switch (step) {
    case STEP_DELETE_LEFTOVER: return delete_leftover(r, x);
    case STEP_CREATE_TOPIC: return create_topic(r, x);
    case STEP_CREATE_STAGING: return create_staging(r);
    case STEP_RESET_GROUP: reset_group(r, x); break;
    case STEP_PUBLISH: publish(r); break;
    case STEP_DONE: return compare_attributes(r, x);
    case STEP_NONE:
    case STEP_AWAIT_OTHER_POLICY: break;
    }
    return true;
}

/* ---- the loop ---- */

/* A concurrent request has created or deleted a topic, and the next look will show it. */
static bool is_overtaken(const struct sqs_call *call, enum step step)
{
    bool has_lost_target = step == STEP_CREATE_STAGING && call->error == KAFKA_INVALID_CONFIG;
    return has_lost_target || call->error == KAFKA_TOPIC_ALREADY_EXISTS ||
           call->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

static bool fail_timeout(struct sqs_request *r, enum step step, const struct sqs_call *latest)
{
    if (step == STEP_AWAIT_OTHER_POLICY)
        return sqs_fail(&r->error, SQS_QUEUE_EXISTS,
                        "An interrupted request began to create this queue with another "
                        "RedrivePolicy. Repeat that request, or call DeleteQueue with the name.");
    if (latest != NULL && !sqs_call_check(latest, &r->error)) return false;
    return sqs_fail(&r->error, SQS_UNAVAILABLE,
                    "The queue is not complete yet. Repeat the request to resume.");
}

static bool plan_count(struct sqs_request *r, void *arg)
{
    sqs_call_queue(r, (struct queue_request){ .action = QUEUE_ACTION_COUNT });
    return true;
}

/* The first call creates the group, which can need the controllers. If another client has already
 * deleted the queue, its creation has succeeded all the same. */
static bool open_group(struct sqs_request *r)
{
    if (sqs_call_run(r, plan_count, NULL)) return sqs_call_check_all(r);
    if (r->error.code == SQS_NO_QUEUE) r->error.code = SQS_OK;
    return r->error.code == SQS_OK;
}

bool sqs_create_queue(struct sqs_request *r)
{
    struct creation x = { .step = STEP_NONE };
    const struct sqs_call *latest = NULL;
    struct slice name;
    if (!sqs_json_required_text(r->in, "QueueName", &name, &r->error) ||
        !sqs_admin_parse_attributes(r, &x.wanted) || !sqs_tags_parse(r, &x.tags))
        return false;
    if (!topic_name_is_valid(name)) return fail_name(&r->error);
    sqs_request_set_name(r, name);
    for (;;) {
        if (!sqs_call_run_unchecked(r, plan_step, &x)) return false;
        if (x.step == STEP_DONE) break;
        if (r->calls != NULL) {
            latest = r->calls;
            if (x.step == STEP_CREATE_TOPIC) x.is_creator = latest->error == KAFKA_NONE;
            if (!is_overtaken(latest, x.step) && !sqs_call_check_all(r)) return false;
        } else if (!sqs_request_sleep(r, POLL_MS)) {
            return false;
        }
        if (exchange_now_ms(r->exchange) >= x.deadline_ms) return fail_timeout(r, x.step, latest);
    }
    sqs_request_print_url(r);
    return latest == NULL || open_group(r);
}
