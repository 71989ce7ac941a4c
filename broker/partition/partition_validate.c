/* Runs batch_validate for the append at the head of a partition's line:
 *
 * 1. An uncompressed batch of ordinary size is validated at once.
 * 2. Any other batch joins the shard's queue. It stays at the head of its partition's line, so
 *    later batches cannot overtake it, and a partition has at most one place in the queue.
 * 3. At the end of the event-loop iteration, a job takes several batches from the queue, and small
 *    ones that wait behind them in their lines. They share one change of thread and one
 *    decompressor, and are then appended together. Each has a copy of its topic's settings.
 * 4. A verdict is applied when its append is at the head of the line, and the line moves on.
 * 5. A batch that exceeds ORDINARY_BYTES_MAX when decompressed instead starts again in the queue
 *    of large batches. Only one of those runs at a time, so that they can take neither all threads
 *    nor much memory.
 * 6. A batch with an unknown schema id instead stays at the head until the metadata is refreshed,
 *    and starts again at step 1. Its second verdict is final.
 *
 * If the append fails while its job runs (a timeout, or lost leadership), it leaves the line at
 * once, but its callback waits for the job, which still reads the batch. */
#include "broker/partition/partition_impl.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/compress/decompressor.h"
#include "common/config/staging_topic.h"
#include "proto/allowed_schemas.h"

enum {
    JOBS_MAX = 4, /* This leaves half of the ENV_JOB_READ threads to fetches. */
    /* A job takes no further batch once it has this many, or this many bytes as they were sent. */
    JOB_BATCHES_MAX = 64,
    JOB_BYTES_MAX = 256 << 10,
    ORDINARY_BYTES_MAX = 8 << 20,
};

enum validation_state { VALIDATION_QUEUED, VALIDATION_RUNNING, VALIDATION_FINISHED };

struct append_validation {
    struct partition_append *append;
    enum validation_state state;
    struct list node;          /* in one of the shard's queues while it is queued */
    struct env_deferred start; /* of step 3 */
    struct record_batch batch;
    struct topic_config config;
    struct batch_validation how; /* Its rule holds a reference. */
    struct batch_verdict verdict;
};

struct validation_job {
    struct env_job job;
    struct partition_shard *shard;
    bool is_large;
    size_t size_bytes, n;
    struct append_validation *validations[JOB_BATCHES_MAX];
};

static void on_validated(struct env_job *job);

static struct schema_rule schema_rule_of(const struct partition_append *a)
{
    struct schema_directory *d = a->schemas.directory;
    struct uuid topic_id = a->partition->spec.id.topic_id;
    return (struct schema_rule){ .allowed = d != NULL ? d->find(d, topic_id) : NULL,
                                 .is_staging = is_staging_topic(topic_id) };
}

static enum status await_schemas(struct partition_append *a)
{
    if (a->schemas.state != SCHEMAS_REFRESHING) return STATUS_OK;
    enum status s = a->schemas.directory->refresh(a->schemas.directory, a->schemas.ticket);
    if (s == STATUS_OK) a->schemas.state = SCHEMAS_CURRENT;
    if (s == STATUS_UNAVAILABLE)
        a->reason = "A record names a schema that this broker does not know, and no controller "
                    "responds to say whether it is registered.";
    return s;
}

static void use_recompressed(struct partition_append *a, struct buf *take_batch)
{
    struct partition_shard *shard = a->partition->shard;
    take_batch->account = shard->account; /* a job must not touch an account */
    account_add(shard->account, take_batch->size_bytes);
    buf_unref(a->batch.buf);
    a->batch = (struct piece){ take_batch, buf_slice(take_batch) };
    a->recompressed_bytes = take_batch->size_bytes;
    shard->recompressed_bytes += a->recompressed_bytes;
}

/* BUSY: the batch must be validated again. */
static enum status apply_verdict(struct partition_append *a, const struct batch_verdict *v)
{
    if (v->has_unknown_schema && a->schemas.state != SCHEMAS_CURRENT) {
        a->schemas.state = SCHEMAS_REFRESHING;
        free(v->faults);
        return STATUS_BUSY;
    }
    a->is_validated = true;
    a->reason = v->reason;
    a->faults = v->faults;
    a->faults_n = v->faults_n;
    if (v->result != STATUS_OK) return v->result;
    bool is_header_wrong = a->view.max_timestamp_ms != v->max_timestamp_ms ||
                           (a->view.attributes & BATCH_LOG_APPEND_TIME) != 0;
    if (v->recompressed != NULL)
        use_recompressed(a, v->recompressed);
    else if (is_header_wrong)
        record_batch_stamp_create_time(a->batch.buf, a->batch.slice, v->max_timestamp_ms);
    enum status s = record_batch_view(a->batch.slice, &a->view);
    ASSERT(s == STATUS_OK);
    return STATUS_OK;
}

/* `config` gets a copy of the topic's settings, and the result points to it. */
static struct batch_validation validation_of(const struct partition_append *a,
                                             struct topic_config *config)
{
    *config = a->partition->spec.config;
    if (a->deduplicates) config->role.deduplicates = false; /* partition_dedup.c checks the ids */
    return (struct batch_validation){ .config = config,
                                      .rule = schema_rule_of(a),
                                      .now_ms = env_wall_ms(a->partition->shard->env) };
}

static struct append_validation *validation_new(struct partition_append *a)
{
    struct append_validation *v = malloc(sizeof *v);
    ASSERT(v != NULL && a->validation == NULL);
    *v = (struct append_validation){ .append = a, .state = VALIDATION_QUEUED, .batch = a->view };
    v->how = validation_of(a, &v->config);
    allowed_schemas_ref(v->how.rule.allowed);
    list_init(&v->node);
    a->validation = v;
    return v;
}

/* The caller owns what the verdict refers to. */
static struct batch_verdict validation_end(struct partition_append *a)
{
    struct append_validation *v = a->validation;
    struct batch_verdict verdict = v->verdict;
    ASSERT(v->state != VALIDATION_RUNNING);
    list_remove(&v->node);
    env_defer_cancel(&v->start);
    allowed_schemas_unref(v->how.rule.allowed);
    free(v);
    a->validation = NULL;
    return verdict;
}

/* ---- jobs ---- */

static void validate_work(struct env_job *job)
{
    struct validation_job *j = CONTAINER_OF(job, struct validation_job, job);
    struct decompressor *decompressor = decompressor_new();
    for (size_t i = 0; i < j->n; i++) {
        struct append_validation *v = j->validations[i];
        v->how.decompressor = decompressor;
        v->how.budget_bytes = j->is_large ? 0 : ORDINARY_BYTES_MAX;
        v->verdict = batch_validate(&v->batch, &v->how);
    }
    decompressor_free(decompressor);
}

static bool job_is_full(const struct validation_job *j)
{
    return j->n == JOB_BATCHES_MAX || j->size_bytes >= JOB_BYTES_MAX;
}

static void job_add(struct validation_job *j, struct append_validation *v)
{
    ASSERT(v->state == VALIDATION_QUEUED && !job_is_full(j));
    list_remove(&v->node);
    v->state = VALIDATION_RUNNING;
    partition_hold(v->append->partition);
    j->validations[j->n++] = v;
    /* A conversion takes long and its result takes memory, so it ends the job. */
    bool is_last = j->is_large || batch_needs_conversion(&v->batch, &v->config);
    j->size_bytes += is_last ? JOB_BYTES_MAX : v->batch.bytes.n;
}

/* It leaves no gap, because a departed client's appends are dropped unless they are running. */
static void job_add_followers(struct validation_job *j, const struct partition_append *head)
{
    struct partition *p = head->partition;
    for (struct list *node = head->node.next; node != &p->waiting && !job_is_full(j);
         node = node->next) {
        struct partition_append *a = LIST_ENTRY(node, struct partition_append, node);
        if (!a->needs_validation || a->is_validated || a->validation != NULL ||
            a->view.bytes.n > JOB_BYTES_MAX || batch_needs_conversion(&a->view, &p->spec.config))
            return;
        job_add(j, validation_new(a));
    }
}

static void job_start(struct partition_shard *shard, struct list *queue)
{
    struct validation_job *j = calloc(1, sizeof *j);
    ASSERT(j != NULL);
    j->shard = shard;
    j->is_large = queue == &shard->large_validations_waiting;
    while (!list_is_empty(queue) && !job_is_full(j))
        job_add(j, LIST_ENTRY(queue->next, struct append_validation, node));
    for (size_t i = 0, heads_n = j->n; i < heads_n; i++)
        job_add_followers(j, j->validations[i]->append);
    shard->validations_running++;
    shard->is_large_validation_running |= j->is_large;
    env_spawn(shard->env, &j->job, ENV_JOB_READ, validate_work, on_validated);
}

/* Small requests can expand to large batches, so the limit on reading sockets does not bound them.
 * No job starts while a quarter of the memory budget is taken by results that are not committed. */
static void start_jobs(struct partition_shard *shard)
{
    while (shard->validations_running < JOBS_MAX &&
           shard->recompressed_bytes <= shard->account->limit_bytes / 4) {
        if (!shard->is_large_validation_running &&
            !list_is_empty(&shard->large_validations_waiting))
            job_start(shard, &shard->large_validations_waiting);
        else if (!list_is_empty(&shard->validations_waiting))
            job_start(shard, &shard->validations_waiting);
        else
            return;
    }
}

static void on_iteration_end(struct env_deferred *d)
{
    start_jobs(CONTAINER_OF(d, struct append_validation, start)->append->partition->shard);
}

static void enqueue(struct partition_append *a, bool is_large)
{
    struct partition_shard *shard = a->partition->shard;
    struct append_validation *v = validation_new(a);
    if (shard->validations_waiting.next == NULL) {
        list_init(&shard->validations_waiting);
        list_init(&shard->large_validations_waiting);
    }
    list_push_back(is_large ? &shard->large_validations_waiting : &shard->validations_waiting,
                   &v->node);
    env_defer(shard->env, &v->start, on_iteration_end);
}

/* Each append is finished just before its line is drained, so the later ones still count as running,
 * and no callback can free them. */
static void on_validated(struct env_job *job)
{
    struct validation_job *j = CONTAINER_OF(job, struct validation_job, job);
    struct partition_shard *shard = j->shard;
    shard->validations_running--;
    if (j->is_large) shard->is_large_validation_running = false;
    for (size_t i = 0; i < j->n; i++) {
        struct partition_append *a = j->validations[i]->append;
        struct partition *p = a->partition;
        a->validation->state = VALIDATION_FINISHED;
        bool has_failed_meanwhile = !list_is_linked(&a->node);
        if (has_failed_meanwhile) append_answer_later(a, a->result);
        appends_drain(p);
        if (i + 1 == j->n) start_jobs(shard); /* The shard may end with its last partition. */
        partition_release(p);
    }
    free(j);
}

/* ---- the head of the line ---- */

static enum status validate(struct partition_append *a)
{
    struct batch_verdict verdict;
    if (a->validation != NULL) {
        verdict = validation_end(a);
    } else if (batch_needs_job(&a->view, &a->partition->spec.config)) {
        enqueue(a, a->view.bytes.n > ORDINARY_BYTES_MAX);
        return STATUS_BUSY;
    } else {
        struct topic_config config;
        struct batch_validation how = validation_of(a, &config);
        verdict = batch_validate(&a->view, &how);
    }
    if (verdict.result != STATUS_BUSY) return apply_verdict(a, &verdict);
    enqueue(a, true);
    return STATUS_BUSY;
}

enum status append_validate(struct partition_append *a)
{
    if (!a->needs_validation || a->is_validated) return STATUS_OK;
    if (a->validation != NULL && a->validation->state != VALIDATION_FINISHED) return STATUS_BUSY;
    if (a->schemas.state == SCHEMAS_UNCONFIRMED) {
        enum status first = validate(a);
        if (a->schemas.state == SCHEMAS_UNCONFIRMED) return first;
    }
    enum status s = await_schemas(a);
    return s == STATUS_OK ? validate(a) : s;
}

bool partition_append_is_validating(const struct partition_append *a)
{
    return a->validation != NULL && a->validation->state == VALIDATION_RUNNING;
}

void append_validation_close(struct partition_append *a)
{
    if (a->validation != NULL) {
        struct batch_verdict unused = validation_end(a);
        buf_unref(unused.recompressed);
        free(unused.faults);
    }
    if (a->recompressed_bytes == 0) return;
    struct partition_shard *shard = a->partition->shard;
    shard->recompressed_bytes -= a->recompressed_bytes;
    a->recompressed_bytes = 0;
    start_jobs(shard);
}
