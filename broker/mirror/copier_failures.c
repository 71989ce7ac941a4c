/* What a copier does when the source fails it: which reason it reports, and when it tries again. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/mirror/mirror_impl.h"
#include "broker/partition/partition_import.h"
#include "proto/kafka_error.h"

/* A new leader must be found soon. The client spaces out its own attempts to connect. */
enum { BACKOFF_MIN_MS = 25, BACKOFF_BRIEF_MAX_MS = 1000, BACKOFF_MAX_MS = 30000 };
/* A broker with outdated metadata can deny a topic that exists. */
enum { MISSING_TOPIC_PATIENCE_MS = 10000 };
enum { KAFKA_INCONSISTENT_TOPIC_ID = 103 };

int64_t copier_failing_ms(const struct copier *c)
{
    return c->failures_n > 0 ? mirror_now_ms(c->service) - c->failing_since_ms : 0;
}

void copier_clear_failures(struct copier *c)
{
    c->failures_n = 0;
    c->has_seen_divergence = false;
    c->reason = MIRROR_REASON_NONE;
    free(c->detail);
    c->detail = NULL;
}

static uint64_t backoff_ms(const struct copier *c)
{
    if (c->reason == MIRROR_REASON_UNREADABLE) return BACKOFF_MAX_MS;
    if (c->reason == MIRROR_REASON_NONE) return BACKOFF_BRIEF_MAX_MS;
    bool is_lasting =
        c->reason == MIRROR_REASON_SOURCE_DENIED || c->reason == MIRROR_REASON_SOURCE_DELETED;
    uint64_t max_ms = is_lasting ? BACKOFF_MAX_MS : BACKOFF_BRIEF_MAX_MS;
    uint64_t ms = (uint64_t)BACKOFF_MIN_MS << (c->failures_n < 16 ? c->failures_n - 1 : 15);
    return ms < max_ms ? ms : max_ms;
}

static void on_backoff_over(struct env_timer *t)
{
    struct copier *c = CONTAINER_OF(t, struct copier, backoff_timer);
    copier_stop(c);
    copier_wake(c);
}

static void trace_failure(const struct copier *c)
{
    const struct partition_spec *spec = partition_spec(c->partition);
    struct env *env = copier_env(c);
    char left_out[TRACE_LEFT_OUT_SIZE];
    if (!trace_ration_take(&c->service->failures_ration, env_now_us(env), left_out)) return;
    TRACE_WARN(env->trace, "mirroring interrupted partition=%s-%d reason=%s error=\"%s\"%s",
               spec->topic, spec->id.partition, mirror_reason_text(c->reason), c->detail, left_out);
}

void copier_fail(struct copier *c, enum mirror_reason reason, const char *format, ...)
{
    struct err detail;
    va_list args;
    va_start(args, format);
    vsnprintf(detail.text, sizeof detail.text, format, args);
    va_end(args);
    copier_stop(c);
    if (c->failures_n == 0) c->failing_since_ms = mirror_now_ms(c->service);
    if (c->failures_n < UINT32_MAX) c->failures_n++;
    bool is_news = reason != c->reason;
    c->reason = reason;
    free(c->detail);
    c->detail = strdup(detail.text);
    ASSERT(c->detail != NULL);
    /* A change of the source's leader causes a few failures, and is no event. */
    if (reason == MIRROR_REASON_SOURCE_UNREACHABLE ? c->failures_n == 8 : is_news) trace_failure(c);
    c->step = COPIER_BACKING_OFF;
    env_timer_start(copier_env(c), &c->backoff_timer, backoff_ms(c), on_backoff_over);
}

void copier_fail_call(struct copier *c, enum status result, const struct kafka_call *call)
{
    enum mirror_reason reason = MIRROR_REASON_SOURCE_UNREACHABLE;
    if (result == STATUS_DENIED) reason = MIRROR_REASON_LOGIN_REJECTED;
    if (result == STATUS_CONFLICT) reason = MIRROR_REASON_WRONG_CLUSTER;
    copier_fail(c, reason, "%s", call->err.text[0] != '\0' ? call->err.text : status_text(result));
}

void copier_fail_code(struct copier *c, const char *api, int16_t error_code)
{
    switch (error_code) {
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
        copier_fail(c, MIRROR_REASON_SOURCE_DENIED,
                    "The source denied %s (error %d). Grant the mirror's user Read on the topic.",
                    api, error_code);
        break;
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_INCONSISTENT_TOPIC_ID:
        copier_fail(c,
                    copier_failing_ms(c) < MISSING_TOPIC_PATIENCE_MS
                        ? MIRROR_REASON_SOURCE_UNREACHABLE
                        : MIRROR_REASON_SOURCE_DELETED,
                    "The source does not have this partition, or the topic has another id there.");
        break;
    case KAFKA_CORRUPT_MESSAGE:
        copier_fail(c, MIRROR_REASON_UNREADABLE,
                    "The source cannot read its log at offset %" PRIu64 " (CORRUPT_MESSAGE).",
                    partition_import_end(c->partition));
        break;
    case KAFKA_LEADER_NOT_AVAILABLE:
        copier_fail(c, MIRROR_REASON_SOURCE_UNREACHABLE,
                    "The partition has no leader at the source.");
        break;
    default:
        copier_fail(c, MIRROR_REASON_SOURCE_UNREACHABLE, "The source answered %s with error %d.",
                    api, error_code);
    }
}

enum status copier_block(struct copier *c, enum mirror_reason reason, int64_t source_offset)
{
    enum status s =
        copier_propose(c, (struct mirror_entry){
                              .kind = MIRROR_ENTRY_BLOCK,
                              .block = { .reason = reason, .source_offset = source_offset } });
    if (s != STATUS_OK) return s;
    const struct partition_spec *spec = partition_spec(c->partition);
    TRACE_WARN(copier_env(c)->trace,
               "mirroring blocked partition=%s-%d reason=%s offset=%" PRIu64
               " source_offset=%" PRId64,
               spec->topic, spec->id.partition, mirror_reason_text(reason),
               partition_import_end(c->partition), source_offset);
    copier_stop(c);
    copier_clear_failures(c);
    return STATUS_OK;
}

/* The checks name the topic, so their first result may be about a new topic of that name. Some Kafka
 * versions also answer OFFSET_OUT_OF_RANGE while they roll a segment (KAFKA-9543). The second result
 * follows a fresh check of the topic id. */
void copier_fail_diverged(struct copier *c, int64_t source_offset)
{
    if (c->has_seen_divergence &&
        copier_block(c, MIRROR_REASON_DIVERGED, source_offset) == STATUS_OK)
        return;
    copier_fail(c, MIRROR_REASON_SOURCE_UNREACHABLE,
                "The source's log seems to differ from the copy, and is being checked again.");
    c->has_seen_divergence = true;
}
