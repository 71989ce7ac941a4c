/* Redrive works on the redrives of a dead-letter topic, by calling the leaders of its partitions. A start
 * has these rounds of calls. The deletion of a dead letter has step 2 and its own, and other actions have one:
 *
 * 1. List the tasks and the end offsets, so that no dead letter counts that the task itself causes.
 * 2. In every partition, open the group through which mirrors and backups learn what has moved.
 * 3. Start the task in partition 0, which decides between concurrent requests.
 * 4. Start it in all partitions.
 *
 * If this broker fails before step 4 is over, a request with the same id completes the start. */
#include "proto/gen/redrive.h"

#include <inttypes.h>
#include <stdlib.h>

#include "broker/handlers/handlers.h"
#include "broker/handlers/queue_open.h"
#include "broker/handlers/target.h"
#include "broker/metadata/cluster_mirrors.h"
#include "broker/metadata/cluster_queues.h"
#include "common/base/feature_level.h"
#include "common/base/offset_set.h"
#include "common/base/queue_names.h"
#include "common/security/copy_path.h"
#include "proto/redrive_failure.h"

enum { TIMEOUT_MS = 8000 };

enum round { ROUND_LIST, ROUND_OPEN, ROUND_START_FIRST, ROUND_LAST };

struct redrive_part {
    struct redrive_rounds *rounds;
    struct leader_call call;
    struct redrive_reply reply;
    int64_t end_offset, unfinished; /* in step 1 */
};

struct redrive_rounds {
    struct request *request;
    struct redrive_request q;
    struct redrive_response response;
    struct uuid topic_id;
    struct slice group_id;    /* of step 2 */
    struct redrive_task task; /* what all partitions have in common */
    struct redrive_part *parts;
    int32_t parts_n, running;
    enum round round;
    enum kafka_error error; /* the first */
};

static bool is_start_or_check(const struct redrive_rounds *x)
{
    return x->q.action == REDRIVE_ACTION_START || x->q.action == REDRIVE_ACTION_CHECK;
}

static bool is_of_one_partition(const struct redrive_rounds *x)
{
    return x->q.action == REDRIVE_ACTION_FIND_FINISHED || x->q.action == REDRIVE_ACTION_DELETE;
}

static const char *text_of(enum kafka_error error)
{
    static const struct {
        enum kafka_error error;
        const char *text;
    } texts[] = {
        { KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
          "No queue or share group of that name has a dead-letter queue." },
        { KAFKA_INVALID_TOPIC,
          "No queue or share group sends its dead letters there. To empty a former dead-letter "
          "queue, first name it in the RedrivePolicy of any queue." },
        { KAFKA_CONCURRENT_TRANSACTIONS,
          "Another redrive of this dead-letter queue is running. Wait for it, or cancel it." },
        { KAFKA_POLICY_VIOLATION,
          "The dead-letter queue is a mirror's copy, or fenced by a switch. Promote or unfence it first." },
        { KAFKA_INVALID_RECORD_STATE,
          "It has no such dead letter any more: that is deleted, or a redrive has taken it." },
        { KAFKA_OFFSET_OUT_OF_RANGE,
          "The dead letter lies behind 65,536 others. Redrive or delete those first." },
        { KAFKA_REQUEST_TIMED_OUT, "A partition of the dead-letter queue has no leader." },
        { KAFKA_TOPIC_AUTHORIZATION_FAILED,
          "A redrive needs Read on the dead-letter topic, and Write on the topic that it writes to "
          "(TOPIC_AUTHORIZATION_FAILED)." },
        { KAFKA_GROUP_AUTHORIZATION_FAILED,
          "A redrive needs Read on the named group, and on that of the dead-letter queue. For a whole "
          "topic that is no SQS queue, that group is TOPIC.redriven (GROUP_AUTHORIZATION_FAILED)." },
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (texts[i].error == error) return texts[i].text;
    return NULL;
}

static void respond(struct redrive_rounds *take_x, enum kafka_error error)
{
    struct redrive_response *a = &take_x->response;
    a->error_code = (int16_t)error;
    if (slice_is_null(a->error_message)) a->error_message = slice_of_text(text_of(error));
    if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED || error == KAFKA_GROUP_AUTHORIZATION_FAILED)
        a->topic = a->group_id = a->source = slice_of_text("");
    REQUEST_RESPOND(take_x->request, redrive, a);
}

/* ---- summing up ---- */

static int urgency_of(enum redrive_status status)
{
    static const int urgencies[] = { [REDRIVE_STATUS_FAILED] = 1,
                                     [REDRIVE_STATUS_CANCELLED] = 2,
                                     [REDRIVE_STATUS_CANCELLING] = 3,
                                     [REDRIVE_STATUS_RUNNING] = 4 };
    return urgencies[status];
}

static void add_part(struct redrive_task *sum, const struct redrive_task_array *tasks)
{
    struct redrive_task part = { .status = REDRIVE_STATUS_FAILED,
                                 .failure = REDRIVE_FAILURE_INTERRUPTED };
    for (uint32_t i = 0; i < tasks->n; i++)
        if (uuid_equal(tasks->at[i].id, sum->id)) part = tasks->at[i];
    if (urgency_of(part.status) > urgency_of(sum->status)) sum->status = part.status;
    if (sum->failure == REDRIVE_FAILURE_NONE) sum->failure = part.failure;
    sum->to_move += part.to_move;
    sum->moved += part.moved;
    sum->left += part.left;
}

/* Partition 0 has every task. */
static void sum_up(struct redrive_rounds *x)
{
    struct redrive_task_array *tasks = &x->response.tasks;
    *tasks = x->parts[0].reply.tasks;
    for (uint32_t i = 0; i < tasks->n / 2; i++) {
        struct redrive_task newer = tasks->at[tasks->n - 1 - i];
        tasks->at[tasks->n - 1 - i] = tasks->at[i];
        tasks->at[i] = newer;
    }
    for (int32_t p = 0; p < x->parts_n; p++) {
        x->response.unfinished += x->parts[p].reply.unfinished;
        for (uint32_t i = 0; p > 0 && i < tasks->n; i++)
            if (p < tasks->at[i].partitions) add_part(&tasks->at[i], &x->parts[p].reply.tasks);
    }
    x->response.finished = x->parts[0].reply.finished;
}

/* ---- rounds ---- */

static void start_round(struct redrive_rounds *x, enum round round);

static void note_ends(struct redrive_rounds *x)
{
    for (struct redrive_part *p = x->parts; p < x->parts + x->parts_n; p++) {
        p->end_offset = p->reply.end_offset;
        p->unfinished = p->reply.unfinished;
        if (x->q.end_offsets.n > 0) {
            int64_t bound =
                p - x->parts < x->q.end_offsets.n ? x->q.end_offsets.at[p - x->parts] : 0;
            if (bound < p->end_offset) p->end_offset = bound > 0 ? bound : 0;
        }
        x->task.busy_partitions += p->unfinished > 0;
        for (uint32_t i = 0; i < p->reply.tasks.n; i++)
            if (p->reply.tasks.at[i].status == REDRIVE_STATUS_RUNNING &&
                !uuid_equal(p->reply.tasks.at[i].id, x->q.task_id))
                x->error = KAFKA_CONCURRENT_TRANSACTIONS;
    }
}

static void end_round(struct redrive_rounds *x)
{
    if (x->error == KAFKA_NONE && x->round == ROUND_LIST) note_ends(x);
    if (x->error == KAFKA_NONE && x->round != ROUND_LAST && x->q.action != REDRIVE_ACTION_CHECK) {
        start_round(x, is_of_one_partition(x) ? ROUND_LAST : (enum round)(x->round + 1));
        return;
    }
    if (x->error == KAFKA_NONE) sum_up(x);
    if (x->q.action == REDRIVE_ACTION_START || x->q.action == REDRIVE_ACTION_CANCEL)
        request_audit_change(x->request, ACL_RESOURCE_TOPIC, x->response.topic,
                             x->q.action == REDRIVE_ACTION_START ? "redrive" : "cancel a redrive",
                             (int16_t)x->error);
    if (x->q.action == REDRIVE_ACTION_DELETE)
        request_audit_change(x->request, ACL_RESOURCE_TOPIC, x->response.topic,
                             arena_printf(&x->request->arena, "delete dead letter %d-%" PRId64,
                                          x->q.partition, x->q.from_offset),
                             (int16_t)x->error);
    respond(x, x->error);
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct redrive_part *part = CONTAINER_OF(call, struct redrive_part, call);
    struct redrive_rounds *x = part->rounds;
    if (error == KAFKA_NONE && x->round != ROUND_OPEN) {
        struct reader r = reader_of(arena_slice(&x->request->arena, reply));
        redrive_reply_decode(&r, 0, &x->request->arena, &part->reply);
        if (!reader_ok(&r)) error = KAFKA_UNKNOWN_SERVER_ERROR;
    }
    if (error == KAFKA_UNKNOWN_TOPIC_ID) error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (x->error == KAFKA_NONE) x->error = error;
    if (--x->running == 0) end_round(x);
}

/* The caller closes the result. */
static struct offset_set chosen_in(const struct redrive_rounds *x, int32_t partition)
{
    struct offset_set offsets = { 0 };
    for (uint32_t i = 0; i < x->q.chosen.n; i++) {
        uint64_t offset = (uint64_t)x->q.chosen.at[i].offset;
        if (x->q.chosen.at[i].partition == partition)
            offset_set_append(&offsets, offset, offset + 1);
    }
    return offsets;
}

static void encode_chosen_start(const struct redrive_rounds *x, int32_t partition,
                                struct redrive_call *body, struct writer *w)
{
    struct offset_set offsets = chosen_in(x, partition);
    struct buf *bytes = offset_set_encode(&offsets, UINT64_MAX, SIZE_MAX);
    int64_t end_offset = (int64_t)offset_set_end(&offsets);
    if (end_offset < body->task.end_offset) body->task.end_offset = end_offset;
    body->task.to_move = (int64_t)offset_set_count(&offsets, 0, (uint64_t)body->task.end_offset);
    redrive_call_encode(w, 0, body);
    struct redrive_choice choice = { bytes != NULL ? buf_slice(bytes) : slice_of_text("") };
    redrive_choice_encode(w, 0, &choice);
    buf_unref(bytes);
    offset_set_close(&offsets);
}

static void call_leader(struct redrive_rounds *x, struct redrive_part *part)
{
    struct redrive_call body = { .action =
                                     x->round == ROUND_LIST ? REDRIVE_ACTION_LIST : x->q.action,
                                 .task = x->task,
                                 .from_offset = x->q.from_offset };
    body.task.end_offset = part->end_offset;
    body.task.to_move = part->unfinished;
    struct writer w;
    writer_init(&w, NULL);
    if (body.action == REDRIVE_ACTION_START && x->q.chosen.n > 0)
        encode_chosen_start(x, part->call.partition, &body, &w);
    else
        redrive_call_encode(&w, 0, &body);
    leader_call_start(broker_of(x->request)->leader_channel, &part->call, writer_finish_buf(&w));
}

static void start_round(struct redrive_rounds *x, enum round round)
{
    x->round = round;
    for (int32_t i = 0; i < (x->round == ROUND_START_FIRST ? 1 : x->parts_n); i++) {
        struct redrive_part *part = &x->parts[i];
        int32_t partition = is_of_one_partition(x) ? x->q.partition : i;
        part->rounds = x;
        part->call = (struct leader_call){
            .kind = LEADER_CALL_REDRIVE,
            .topic_id = x->topic_id,
            .partition = partition,
            .timeout_ms = TIMEOUT_MS,
            .cb = on_reply,
        };
        if (x->round != ROUND_OPEN) {
            call_leader(x, part);
        } else if (!queue_open_start(x->request, &part->call,
                                     &(struct queue_open_call){ x->group_id, x->topic_id,
                                                                partition })) {
            x->error = KAFKA_COORDINATOR_NOT_AVAILABLE;
            break;
        }
        x->running++;
    }
    if (x->running == 0) respond(x, x->error);
}

/* ---- names and permissions ---- */

static struct slice keep_text(const struct redrive_rounds *x, const char *text)
{
    return arena_slice(&x->request->arena, slice_of_text(text));
}

static const char *dead_letter_topic_of(const struct cluster *cluster, struct slice group_id)
{
    return group_id.n > 0 ? cluster_group_config(cluster, group_id)->dead_letter_topic : "";
}

static void find_queue(void *arg, const struct cluster_topic *t)
{
    struct redrive_rounds *x = arg;
    if (slice_equal_text(x->response.group_id, t->config.queue_group))
        x->response.source = keep_text(x, t->name);
}

/* Returns whether the name is that of a group. */
static bool resolve_name(struct redrive_rounds *x)
{
    const struct cluster *cluster = broker_of(x->request)->cluster;
    struct redrive_response *a = &x->response;
    const struct cluster_topic *t = cluster_topic_by_name(cluster, x->q.name);
    struct slice queue_group = slice_of_text(t != NULL ? t->config.queue_group : "");
    const char *of_queue = dead_letter_topic_of(cluster, queue_group);
    const char *of_group = dead_letter_topic_of(cluster, x->q.name);
    bool prefers_group = x->q.name_kind == REDRIVE_NAME_KIND_GROUP_OR_QUEUE || of_queue[0] == '\0';
    if (x->q.name_kind == REDRIVE_NAME_KIND_DEAD_LETTER_TOPIC) {
        a->topic = x->q.name;
    } else if (prefers_group && of_group[0] != '\0') {
        a->topic = keep_text(x, of_group);
        a->group_id = x->task.group_id = x->q.name;
        cluster_each_topic(cluster, find_queue, x);
        return true;
    } else if (of_queue[0] != '\0') {
        a->topic = keep_text(x, of_queue);
        a->group_id = x->task.group_id = keep_text(x, t->config.queue_group);
        a->source = x->task.source = x->q.name;
    } else if (x->q.name_kind == REDRIVE_NAME_KIND_ANY) {
        a->topic = x->q.name;
    }
    return false;
}

/* The name is that of an SQS queue, and of another share group that has dead letters. */
static bool is_ambiguous(const struct redrive_rounds *x)
{
    const struct cluster *cluster = broker_of(x->request)->cluster;
    const struct cluster_topic *t = cluster_topic_by_name(cluster, x->q.name);
    return x->q.name_kind == REDRIVE_NAME_KIND_ANY && t != NULL &&
           t->config.queue_group[0] != '\0' &&
           !slice_equal_text(x->q.name, t->config.queue_group) &&
           dead_letter_topic_of(cluster, x->q.name)[0] != '\0';
}

static enum kafka_error refuse(struct redrive_rounds *x, enum kafka_error error, const char *text)
{
    x->response.error_message = slice_of_text(text);
    return error;
}

static int by_offset(const void *left, const void *right)
{
    const struct redrive_chosen_letter *a = left, *b = right;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

/* Also sorts them. */
static enum kafka_error check_chosen(struct redrive_rounds *x)
{
    struct redrive_chosen_letter_array *all = &x->q.chosen;
    if (all->n == 0) return KAFKA_NONE;
    if (all->n > REDRIVE_CHOSEN_MAX)
        return refuse(x, KAFKA_INVALID_REQUEST, "A redrive can choose at most 1,000 dead letters.");
    for (const struct redrive_chosen_letter *l = all->at; l < all->at + all->n; l++)
        if (l->partition < 0 || l->partition >= x->task.partitions || l->offset < 0 ||
            l->offset >= INT64_MAX / 2)
            return refuse(
                x, KAFKA_INVALID_REQUEST,
                "The dead-letter queue has no such partition or offset as a chosen id names.");
    qsort(all->at, all->n, sizeof *all->at, by_offset);
    return KAFKA_NONE;
}

static enum kafka_error check_start(struct redrive_rounds *x)
{
    const struct broker *b = broker_of(x->request);
    struct slice target = x->q.destination.n > 0 ? x->q.destination : x->task.source;
    if (target.n > 0 && !request_may_topic(x->request, ACL_OP_WRITE, target))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (!cluster_gets_dead_letters(b->cluster, x->response.topic)) return KAFKA_INVALID_TOPIC;
    if (x->q.max_per_second < 0 || uuid_is_zero(x->q.task_id))
        return refuse(x, KAFKA_INVALID_REQUEST, "A redrive needs an id, and no negative rate.");
    if (x->q.destination.n == 0) return KAFKA_NONE;
    const struct cluster_topic *t = cluster_topic_by_name(b->cluster, target);
    if (t == NULL)
        return refuse(x, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "The destination does not exist.");
    if (t->is_internal || t->config.role.kind == TOPIC_STAGING ||
        (t->mirror != NULL && t->mirror->phase != MIRROR_PHASE_ENDED))
        return refuse(x, KAFKA_INVALID_REQUEST,
                      "The destination is an internal topic, a staging topic or a mirror's copy.");
    if (slice_equal(target, x->response.topic) || t->config.is_compacted || t->schemas != NULL)
        return refuse(x, KAFKA_INVALID_REQUEST,
                      "The destination must be another topic, without compaction and without "
                      "validation of schemas.");
    const struct topic_config *source = &cluster_topic_by_id(b->cluster, x->topic_id)->config;
    if (source->queue_group[0] != '\0' && t->config.queue_group[0] != '\0' &&
        source->role.is_fifo != t->config.role.is_fifo)
        return refuse(
            x, KAFKA_INVALID_REQUEST,
            "The source and the destination must both be FIFO queues, or both standard queues.");
    return KAFKA_NONE;
}

static enum kafka_error check_deletion(struct redrive_rounds *x)
{
    if (cluster_feature_level(broker_of(x->request)->cluster) < FEATURE_LEVEL_8)
        return refuse(
            x, KAFKA_UNSUPPORTED_VERSION,
            "Deleting a dead letter needs feature level 8. Run `flotilla cluster upgrade --finalize`.");
    return uuid_equal(x->q.task_id, x->topic_id) ? KAFKA_NONE : KAFKA_INVALID_RECORD_STATE;
}

static enum kafka_error check(struct redrive_rounds *x)
{
    const struct request *r = x->request;
    const struct broker *b = broker_of(r);
    bool deletes = x->q.action == REDRIVE_ACTION_DELETE;
    bool is_change = is_start_or_check(x) || deletes || x->q.action == REDRIVE_ACTION_CANCEL;
    enum acl_operation operation = is_change ? ACL_OP_READ : ACL_OP_DESCRIBE;
    if (x->q.action == REDRIVE_ACTION_OFFER || x->q.action == REDRIVE_ACTION_OFFER_WITHOUT_COPIES)
        return KAFKA_INVALID_REQUEST;
    bool is_group = resolve_name(x);
    if (is_group && !request_may_group(r, operation, x->q.name))
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    struct slice topic = x->response.topic.n > 0 ? x->response.topic : x->q.name;
    if (!request_may_topic(r, operation, topic) ||
        (!is_group && !request_may_topic(r, ACL_OP_DESCRIBE, x->q.name)))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (cluster_is_incomplete(b->cluster)) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    const struct cluster_topic *t = cluster_topic_by_name(b->cluster, x->response.topic);
    if (t == NULL && x->response.group_id.n > 0)
        return refuse(x, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "Its dead-letter topic does not exist.");
    if (t == NULL || t->is_internal || t->partitions_n == 0)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    x->topic_id = t->topic_id;
    x->group_id = keep_text(x, t->config.queue_group);
    x->task.partitions = (int32_t)t->partitions_n;
    /* A redrive finishes dead letters. As for a worker, that always needs Read on a group. */
    struct slice worker = x->group_id.n > 0 ? x->group_id : x->task.group_id;
    if (x->group_id.n == 0)
        x->group_id =
            slice_of_text(arena_printf(&x->request->arena, "%s" REDRIVE_GROUP_SUFFIX, t->name));
    if (is_change && !request_may_group(r, ACL_OP_READ, worker.n > 0 ? worker : x->group_id))
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (is_change && !deletes && is_ambiguous(x))
        return refuse(
            x, KAFKA_INVALID_REQUEST,
            "An SQS queue and a share group have that name. Name the dead-letter queue with --from instead.");
    if ((is_start_or_check(x) || deletes) && t->mirror != NULL &&
        t->mirror->phase != MIRROR_PHASE_ENDED)
        return KAFKA_POLICY_VIOLATION;
    if (is_of_one_partition(x) && cluster_partition(t, x->q.partition) == NULL)
        return refuse(x, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "The partition does not exist.");
    enum kafka_error error = deletes ? check_deletion(x) : check_chosen(x);
    return error == KAFKA_NONE && is_start_or_check(x) ? check_start(x) : error;
}

/* Without a destination, each message returns to the topic that it came from. */
static enum kafka_error choose_owner(struct redrive_rounds *x)
{
    const struct cluster_topic *t =
        cluster_topic_by_id(broker_of(x->request)->cluster, x->topic_id);
    struct slice target = x->q.destination.n > 0 ? x->q.destination : x->task.source;
    struct slice keeper = slice_of_text(t->config.queue_group);
    struct copy_needs needs = {
        .at = { { ACL_OP_READ, ACL_RESOURCE_TOPIC, .resource_name = x->response.topic } }, .n = 1
    };
    if (keeper.n > 0)
        needs.at[needs.n++] =
            (struct authorizer_action){ ACL_OP_READ, ACL_RESOURCE_GROUP, .resource_name = keeper };
    needs.required_n = needs.n + (target.n > 0);
    needs.at[needs.n++] = (struct authorizer_action){ ACL_OP_WRITE, ACL_RESOURCE_TOPIC, target,
                                                      .is_any_resource = target.n == 0 };
    struct copy_refusal why;
    struct authorizer_client caller = request_client(x->request);
    char text[COPY_OWNER_TEXT_SIZE];
    if (!copy_owner_choose(service_authorizer(x->request->service), &caller, &needs,
                           cluster_feature_level(broker_of(x->request)->cluster), text, &why) &&
        is_start_or_check(x))
        return refuse(x, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                      arena_printf(&x->request->arena, "%s", why.text));
    x->task.owner = keep_text(x, text);
    return KAFKA_NONE;
}

void handle_redrive(struct request *take_r)
{
    struct redrive_rounds *x = arena_alloc(&take_r->arena, sizeof *x);
    *x = (struct redrive_rounds){ .request = take_r, .q = *REQUEST_DECODED(take_r, redrive) };
    redrive_response_init(&x->response);
    redrive_task_init(&x->task);
    enum kafka_error error = check(x);
    if (error == KAFKA_NONE) error = choose_owner(x);
    if (error != KAFKA_NONE) {
        respond(x, error);
        return;
    }
    x->task.id = x->q.task_id;
    x->task.started_ms = env_wall_ms(broker_of(take_r)->env);
    x->task.destination = x->q.destination;
    x->task.max_per_second = x->q.max_per_second;
    x->parts_n = is_of_one_partition(x) ? 1 : x->task.partitions;
    x->parts = arena_array(&take_r->arena, (size_t)x->parts_n, sizeof *x->parts);
    if (x->parts == NULL) {
        request_hang_up(take_r, "Redrive request exceeds the memory limit of one request");
        return;
    }
    memset(x->parts, 0, (size_t)x->parts_n * sizeof *x->parts);
    if (x->q.action == REDRIVE_ACTION_DELETE)
        start_round(x, ROUND_OPEN);
    else
        start_round(x, is_start_or_check(x) ? ROUND_LIST : ROUND_LAST);
}
