/* Compares the copies with the log of a source's leader, before they fetch from it.
 *
 * OffsetForLeaderEpoch says where the epoch of the last copied offset ends there. If that is below
 * the local log end, the source has truncated copied records. ListOffsets follows an
 * OFFSET_OUT_OF_RANGE, and tells whether the source's log starts above the local end or ends below it.
 * Both name the leader epoch that the Fetch will name, so a leader that changes in between rejects one
 * of them. ListOffsets also looks for a later record when the source's log seems to end with a hole, and
 * for records that a continued log has purged but the source still needs.
 *
 * Together with source_link.c and source_fetch.c, the leader checks these after any failure or
 * change of either leader:
 *
 * 1. The source's cluster id and topic id are those of the mirror.
 * 2. The epoch of the last copied offset ends at or above the local log end. For a compacted
 *    topic the source may name an earlier epoch.
 * 3. The source's batch at the offset of the last copied batch does not contradict it. Complete
 *    batches are compared by CRC, and others by producer, sequence and time. If the source has
 *    compacted or trimmed that batch away, the check passes.
 * 4. For a log that a reverse mirror continues, the source has no unexpired record below the
 *    local log start. That includes what retention.bytes or a queue has removed here.
 *
 * The partition is diverged if check 2, 3 or 4 fails twice in a row, or if the source's log ends
 * below the copy. */
#include <inttypes.h>

#include "broker/mirror/mirror_impl.h"
#include "broker/partition/partition_import.h"
#include "common/config/staging_topic.h"
#include "proto/gen/api.h"
#include "proto/gen/list_offsets.h"
#include "proto/gen/offset_for_leader_epoch.h"
#include "proto/kafka_error.h"

enum { CONSUMER_ID = -1, EARLIEST_TIMESTAMP = -2, CHECK_TIMEOUT_MS = 15000 };
/* A leader that does not know the epoch is usually deposed, and then soon learns of that. */
enum { UNKNOWN_EPOCH_PATIENCE_MS = 30000 };

static int32_t last_epoch(const struct copier *c)
{
    return mirror_state_last_epoch(&c->state, partition_import_end(c->partition));
}

static int64_t retention_ms_of(const struct copier *c)
{
    const struct partition_spec *spec = partition_spec(c->partition);
    const struct topic_config *config = &spec->config;
    bool keeps_all = is_staging_topic(spec->id.topic_id) ||
                     (config->has_queue_retention && !config->role.has_period);
    int64_t ms = config->role.has_period ? config->role.period_ms : config->retention_ms;
    return keeps_all || ms < 0 ? INT64_MAX : ms;
}

/* A reverse mirror continues a log that may have been purged further than the source's, whose groups
 * would then skip those records. A staging topic would lose its purged messages. The first check
 * may precede the copy of the source's settings, so a promotion repeats it for a longer retention. */
bool source_check_awaits_purge(const struct copier *c)
{
    const struct uuid topic_id = partition_spec(c->partition)->id.topic_id;
    if (c->state.begin_offset == 0 || c->state.resume_version != 0 || c->log_start_offset == 0 ||
        c->checked_retention_ms >= retention_ms_of(c))
        return false;
    const struct cluster_topic *t = cluster_topic_by_id(c->service->opts.cluster, topic_id);
    return mirror_state_is_unproven(&c->state) ||
           (t != NULL && t->mirror != NULL && t->mirror->phase == MIRROR_PHASE_PROMOTING);
}

void source_check_add(struct source_session *s, struct copier *c)
{
    c->needs_start |= source_check_awaits_purge(c);
    if (!c->needs_start && last_epoch(c) < 0) {
        source_fetch_add(s, c);
        return;
    }
    c->step = COPIER_CHECKING;
    c->session = s;
    c->is_asked = false;
    list_push_back(&s->unchecked, &c->node);
}

/* ---- responses ---- */

/* Takes the copier that asked about this partition out of the list. */
static struct copier *take_asker(struct source_session *s, struct slice topic, int32_t partition)
{
    const struct cluster *cluster = s->link->service->opts.cluster;
    struct copier *c = source_session_find(s, cluster_topic_by_name(cluster, topic), partition);
    if (c == NULL || c->step != COPIER_CHECKING || !c->is_asked) return NULL;
    list_remove(&c->node);
    return c;
}

static void take_epoch_end(struct copier *c,
                           const struct offset_for_leader_epoch_partition_result *result)
{
    int64_t log_end = (int64_t)partition_import_end(c->partition);
    int32_t epoch = last_epoch(c);
    if (result->error_code != KAFKA_NONE) {
        copier_fail_code(c, "OffsetForLeaderEpoch", result->error_code);
    } else if (result->end_offset < 0 || result->leader_epoch < 0) {
        if (copier_failing_ms(c) >= UNKNOWN_EPOCH_PATIENCE_MS)
            copier_fail_diverged(c, -1);
        else
            copier_fail(c, MIRROR_REASON_SOURCE_UNREACHABLE,
                        "The source's leader does not know leader epoch %d, which was copied.",
                        epoch);
    } else if (result->leader_epoch < epoch && result->end_offset >= log_end &&
               topic_config_may_compact(&partition_spec(c->partition)->config)) {
        /* A new replica learns epochs from batches, and compaction may have left none of this one.
         * The comparison of the last batch tells that from a divergence. */
        c->has_forgotten_epoch = true;
        source_fetch_add(c->session, c);
    } else if (result->leader_epoch < epoch) {
        /* The source has nothing of that epoch, so all of it differs. */
        int64_t first = (int64_t)c->state.epoch_offset;
        copier_fail_diverged(c, result->end_offset < first ? result->end_offset : first);
    } else if (result->end_offset < log_end) {
        copier_fail_diverged(c, result->end_offset);
    } else {
        source_fetch_add(c->session, c);
    }
}

static int64_t time_after_copy_ms(const struct copier *c)
{
    const struct mirror_fingerprint *last = &c->state.last_batch;
    bool is_known =
        last->base_offset >= 0 && last->max_timestamp_ms >= 0 && last->max_timestamp_ms < INT64_MAX;
    return is_known ? last->max_timestamp_ms + 1 : 0;
}

/* Notes the retention, because the settings can change before the response. */
static int64_t timestamp_to_ask(struct copier *c)
{
    int64_t wall_ms = env_wall_ms(copier_env(c));
    c->asked_retention_ms = source_check_awaits_purge(c) ? retention_ms_of(c) : -1;
    if (c->asked_retention_ms >= 0)
        return c->asked_retention_ms < wall_ms ? wall_ms - c->asked_retention_ms
                                               : EARLIEST_TIMESTAMP;
    return c->is_checking_hole ? time_after_copy_ms(c) : EARLIEST_TIMESTAMP;
}

static void take_first_unexpired(struct copier *c, int64_t offset)
{
    if (offset >= 0 && (uint64_t)offset < c->log_start_offset) {
        copier_fail_diverged(c, offset);
        return;
    }
    c->checked_retention_ms = c->asked_retention_ms;
    source_check_add(c->session, c);
}

static void take_later_record(struct copier *c, int64_t offset)
{
    c->is_checking_hole = false;
    c->has_withheld_records = offset >= (int64_t)partition_import_end(c->partition) &&
                              offset < c->lag.source.stable_offset;
    if (!c->has_withheld_records) c->hole_end_offset = c->lag.source.stable_offset;
    source_fetch_add(c->session, c);
}

static void take_log_start(struct copier *c, const struct list_offsets_partition_result *result)
{
    uint64_t log_end = partition_import_end(c->partition);
    c->needs_start = false;
    if (c->asked_retention_ms >= 0 && result->error_code == KAFKA_NONE) {
        take_first_unexpired(c, result->offset);
    } else if (c->is_checking_hole && result->error_code == KAFKA_NONE) {
        take_later_record(c, result->offset);
    } else if (result->error_code != KAFKA_NONE || result->offset < 0) {
        copier_fail_code(c, "ListOffsets", result->error_code);
    } else if ((uint64_t)result->offset > log_end) {
        c->jump_offset = result->offset;
        source_fetch_add(c->session, c);
        copier_wake(c);
    } else if (c->state.may_be_ahead) {
        copier_fail(c, MIRROR_REASON_NONE,
                    "The copy continues when the source's log reaches offset %" PRIu64 ".",
                    log_end);
    } else {
        copier_fail_diverged(c, -1);
    }
}

static void take_epoch_ends(struct source_session *s,
                            const struct offset_for_leader_epoch_response *response)
{
    for (uint32_t i = 0; i < response->topics.n; i++) {
        const struct offset_for_leader_epoch_topic_result *topic = &response->topics.at[i];
        for (uint32_t k = 0; k < topic->partitions.n; k++) {
            struct copier *c = take_asker(s, topic->name, topic->partitions.at[k].index);
            if (c != NULL) take_epoch_end(c, &topic->partitions.at[k]);
        }
    }
}

static void take_log_starts(struct source_session *s, const struct list_offsets_response *response)
{
    for (uint32_t i = 0; i < response->topics.n; i++) {
        const struct list_offsets_topic_result *topic = &response->topics.at[i];
        for (uint32_t k = 0; k < topic->partitions.n; k++) {
            struct copier *c = take_asker(s, topic->name, topic->partitions.at[k].index);
            if (c != NULL) take_log_start(c, &topic->partitions.at[k]);
        }
    }
}

static void on_checked(struct kafka_call *call, enum status result, void *response)
{
    struct source_session *s = CONTAINER_OF(call, struct source_session, check);
    if (result == STATUS_OK && call->api_key == API_LIST_OFFSETS)
        take_log_starts(s, response);
    else if (result == STATUS_OK)
        take_epoch_ends(s, response);
    while (!list_is_empty(&s->checking)) {
        struct copier *c = LIST_ENTRY(s->checking.next, struct copier, node);
        if (result != STATUS_OK)
            copier_fail_call(c, result, call);
        else
            copier_fail(c, MIRROR_REASON_SOURCE_UNREACHABLE,
                        "The source's response does not mention the partition.");
    }
    arena_close(&s->check_arena);
    mirror_service_wake(s->link->service);
}

/* ---- requests ---- */

/* A topic may be named only once, so the askers are ordered by topic. */
static int by_topic_and_partition(const void *left, const void *right)
{
    const struct partition_spec *a = partition_spec((*(struct copier *const *)left)->partition);
    const struct partition_spec *b = partition_spec((*(struct copier *const *)right)->partition);
    int order = strcmp(a->topic, b->topic);
    return order != 0 ? order : a->id.partition - b->id.partition;
}

static bool begins_topic(struct copier *const *askers, uint32_t i)
{
    return i == 0 || strcmp(partition_spec(askers[i - 1]->partition)->topic,
                            partition_spec(askers[i]->partition)->topic) != 0;
}

static const void *epoch_request(struct copier *const *askers, uint32_t n, struct arena *a)
{
    struct offset_for_leader_epoch_request *q = arena_alloc(a, sizeof *q);
    struct offset_for_leader_epoch_partition *rows = arena_array(a, n, sizeof *rows);
    offset_for_leader_epoch_request_init(q);
    q->replica_id = CONSUMER_ID;
    q->topics.at = arena_array(a, n, sizeof *q->topics.at);
    for (uint32_t i = 0; i < n; i++) {
        const struct partition_spec *spec = partition_spec(askers[i]->partition);
        if (begins_topic(askers, i))
            q->topics.at[q->topics.n++] = (struct offset_for_leader_epoch_topic){
                .name = arena_slice(a, slice_of_text(spec->topic)), .partitions.at = &rows[i]
            };
        q->topics.at[q->topics.n - 1].partitions.n++;
        rows[i].index = spec->id.partition;
        rows[i].current_leader_epoch = askers[i]->leader_epoch;
        rows[i].leader_epoch = last_epoch(askers[i]);
    }
    return q;
}

static const void *start_request(struct copier *const *askers, uint32_t n, struct arena *a)
{
    struct list_offsets_request *q = arena_alloc(a, sizeof *q);
    struct list_offsets_partition *rows = arena_array(a, n, sizeof *rows);
    list_offsets_request_init(q);
    q->replica_id = CONSUMER_ID;
    q->timeout_ms = CHECK_TIMEOUT_MS;
    q->topics.at = arena_array(a, n, sizeof *q->topics.at);
    for (uint32_t i = 0; i < n; i++) {
        const struct partition_spec *spec = partition_spec(askers[i]->partition);
        if (begins_topic(askers, i))
            q->topics.at[q->topics.n++] =
                (struct list_offsets_topic){ .name = arena_slice(a, slice_of_text(spec->topic)),
                                             .partitions.at = &rows[i] };
        q->topics.at[q->topics.n - 1].partitions.n++;
        rows[i].index = spec->id.partition;
        rows[i].current_leader_epoch = askers[i]->leader_epoch;
        rows[i].timestamp = timestamp_to_ask(askers[i]);
    }
    return q;
}

void source_check_advance(struct source_session *s)
{
    if (list_is_empty(&s->unchecked) || kafka_call_is_running(&s->check)) return;
    bool needs_start = LIST_ENTRY(s->unchecked.next, struct copier, node)->needs_start;
    ARRAY_OF(struct copier *) askers = { 0 };
    LIST_FOR_EACH_SAFE(node, &s->unchecked)
    {
        struct copier *c = LIST_ENTRY(node, struct copier, node);
        if (c->needs_start != needs_start) continue;
        list_remove(node);
        list_push_back(&s->checking, node);
        c->is_asked = true;
        ARRAY_APPEND(&askers, c);
    }
    ASSERT(askers.n > 0);
    qsort((void *)askers.at, askers.n, sizeof(struct copier *), by_topic_and_partition);
    arena_init(&s->check_arena, SIZE_MAX);
    s->check = (struct kafka_call){
        .api_key = needs_start ? API_LIST_OFFSETS : API_OFFSET_FOR_LEADER_EPOCH,
        .version_min = 3, /* the first that a consumer may use (KIP-320) */
        .to = kafka_broker(s->node_id),
        .timeout_ms = CHECK_TIMEOUT_MS,
        .request = (needs_start ? start_request : epoch_request)(askers.at, (uint32_t)askers.n,
                                                                 &s->check_arena),
        .cb = on_checked,
    };
    ARRAY_FREE(&askers);
    kafka_call_start(s->link->client, &s->check);
}
