/* Runs batch_validate for the append at the head of a partition's line:
 *
 * 1. A batch that needs no validation, or only a short walk, is finished at once.
 * 2. Any other batch joins the shard's queue. It stays at the head of its partition's line, so
 *    later batches cannot overtake it, and a partition has at most one place in the queue.
 * 3. A job validates it against a copy of the topic's settings.
 * 4. The result is applied to the append, and the line moves on.
 * 5. A batch with an unknown schema id instead stays at the head until the metadata is refreshed,
 *    and starts again at step 1. Its second verdict is final.
 *
 * If the append fails while its job runs (a timeout, or lost leadership), it leaves the line at
 * once, but its callback waits for the job, which still reads the batch. */
#include "broker/partition/partition_impl.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "proto/allowed_schemas.h"

/* Each job holds up to DECOMPRESS_BYTES_MAX of records and as much output. This leaves half of the
 * ENV_JOB_READ threads to fetches. */
enum { JOBS_MAX = 4 };

struct append_validation {
    struct partition_append *append;
    struct list node; /* in partition_shard.validations_waiting until the job starts */
    bool is_running;
    struct env_job job;
    struct record_batch batch;
    struct topic_config config;
    struct schema_rule rule; /* holds a reference */
    int64_t now_ms;
    struct batch_verdict verdict;
};

static void on_validated(struct env_job *job);

static void validation_free(struct append_validation *v)
{
    if (v != NULL) allowed_schemas_unref(v->rule.allowed);
    free(v);
}

static struct schema_rule schema_rule_of(const struct partition_append *a)
{
    struct schema_directory *d = a->schemas.directory;
    if (d == NULL) return (struct schema_rule){ 0 };
    struct uuid topic_id = a->partition->spec.id.topic_id;
    return (struct schema_rule){ .allowed = d->find(d, topic_id),
                                 .is_staging = is_staging_topic(topic_id) };
}

static enum status await_schemas(struct partition_append *a)
{
    if (a->schemas.state != SCHEMAS_REFRESHING) return STATUS_OK;
    enum status s = a->schemas.directory->refresh(a->schemas.directory, a->schemas.ticket);
    if (s == STATUS_OK) a->schemas.state = SCHEMAS_CURRENT;
    if (s == STATUS_UNREACHABLE)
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
    a->needs_validation = false;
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

static void validate_work(struct env_job *job)
{
    struct append_validation *v = CONTAINER_OF(job, struct append_validation, job);
    v->verdict = batch_validate_with(&v->batch, &v->config, v->rule, v->now_ms);
}

/* Small requests can expand to large batches, so the limit on reading sockets does not bound them.
 * No job starts while a quarter of the memory budget is taken by results that are not committed. */
static void start_jobs(struct partition_shard *shard)
{
    while (shard->validations_running < JOBS_MAX && !list_is_empty(&shard->validations_waiting) &&
           shard->recompressed_bytes <= shard->account->limit_bytes / 4) {
        struct append_validation *v =
            LIST_ENTRY(list_pop_front(&shard->validations_waiting), struct append_validation, node);
        v->is_running = true;
        shard->validations_running++;
        partition_hold(v->append->partition);
        env_spawn(shard->env, &v->job, ENV_JOB_READ, validate_work, on_validated);
    }
}

static void enqueue(struct partition_append *a, const struct topic_config *config,
                    struct schema_rule rule, int64_t now_ms)
{
    struct partition_shard *shard = a->partition->shard;
    struct append_validation *v = malloc(sizeof *v);
    ASSERT(v != NULL);
    *v = (struct append_validation){
        .append = a, .batch = a->view, .config = *config, .rule = rule, .now_ms = now_ms
    };
    allowed_schemas_ref(rule.allowed);
    a->validation = v;
    if (shard->validations_waiting.next == NULL) list_init(&shard->validations_waiting);
    list_init(&v->node);
    list_push_back(&shard->validations_waiting, &v->node);
    start_jobs(shard);
}

static enum status validate(struct partition_append *a)
{
    struct schema_rule rule = schema_rule_of(a);
    const struct topic_config *config = &a->partition->spec.config;
    struct topic_config allowing_ids;
    if (a->deduplicates) { /* partition_dedup.c checks them instead */
        allowing_ids = *config;
        allowing_ids.role.deduplicates = false;
        config = &allowing_ids;
    }
    int64_t now_ms = env_wall_ms(a->partition->shard->env);
    enum batch_validation_plan plan = batch_validation_plan_with(&a->view, config, rule, now_ms);
    if (plan == BATCH_VALIDATION_NONE) return STATUS_OK;
    if (plan == BATCH_VALIDATION_JOB) {
        enqueue(a, config, rule, now_ms);
        return STATUS_BUSY;
    }
    struct batch_verdict verdict = batch_validate_with(&a->view, config, rule, now_ms);
    return apply_verdict(a, &verdict);
}

enum status append_validate(struct partition_append *a)
{
    if (!a->needs_validation) return STATUS_OK;
    if (a->validation != NULL) return STATUS_BUSY;
    if (a->schemas.state == SCHEMAS_UNCONFIRMED) {
        enum status first = validate(a);
        if (a->schemas.state == SCHEMAS_UNCONFIRMED) return first;
    }
    enum status s = await_schemas(a);
    return s == STATUS_OK ? validate(a) : s;
}

static void on_validated(struct env_job *job)
{
    struct append_validation *v = CONTAINER_OF(job, struct append_validation, job);
    struct partition_append *a = v->append;
    struct partition *p = a->partition;
    a->validation = NULL;
    p->shard->validations_running--;
    bool has_failed_meanwhile = !list_is_linked(&a->node);
    enum status s = has_failed_meanwhile ? a->result : apply_verdict(a, &v->verdict);
    if (has_failed_meanwhile) {
        buf_unref(v->verdict.recompressed);
        free(v->verdict.faults);
    }
    validation_free(v);
    if (s != STATUS_OK && (s != STATUS_BUSY || has_failed_meanwhile)) append_answer_later(a, s);
    start_jobs(p->shard);
    appends_drain(p);
    partition_release(p);
}

bool partition_append_is_validating(const struct partition_append *a)
{
    return a->validation != NULL && a->validation->is_running;
}

void append_validation_close(struct partition_append *a)
{
    ASSERT(!partition_append_is_validating(a));
    if (a->validation != NULL) list_remove(&a->validation->node);
    validation_free(a->validation);
    a->validation = NULL;
    if (a->recompressed_bytes == 0) return;
    struct partition_shard *shard = a->partition->shard;
    shard->recompressed_bytes -= a->recompressed_bytes;
    a->recompressed_bytes = 0;
    start_jobs(shard);
}
