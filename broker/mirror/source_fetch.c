/* The fetch session (KIP-227) with one broker of the source.
 *
 * 1. Wait for the mirror's rate limit, and reserve memory for the response.
 * 2. Send the members whose offsets have changed. Those that cannot take more leave the source's
 *    session until they can, and the request then waits only briefly, so that they soon return.
 * 3. Hand each partition's batches to its copier, and start again without waiting for their commit.
 *
 * A new member first fetches its last batch again. A source that was restored from a backup, or whose
 * topic has no id and was created again, can have other records there with the same leader epoch.
 *
 * Idle members cost nothing here. When a member leaves for good, the next request is a full one. If a
 * request fails, all members back off. If its response is too large, they are fetched one by one to
 * find the cause.
 *
 * A Fetch fails after 30 s without a byte, or after an hour in all, so a slow link can carry a
 * large batch. A partition that gets nothing for 30 s, although the source claims records,
 * reports source_unreachable. */
#include <inttypes.h>

#include "broker/mirror/mirror_impl.h"
#include "broker/partition/partition_import.h"
#include "common/config/staging_topic.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"

enum {
    RESPONSE_BYTES_MAX = 16 << 20,
    RESPONSE_BYTES_MIN = 16 << 10,
    PARTITION_BYTES_MAX = 4 << 20,
    COMPARED_BYTES_MAX = 1 << 20,
    HOLE_PATIENCE_MS = 10000,
    WAIT_MS = 500,
    BRIEF_WAIT_MS = 5,
    REMOTE_READ_WAIT_MS = 20000,
    STARVED_MS = 30000,
    FETCH_TIMEOUT_MS = 30000,
    MEMORY_RETRY_MS = 20,
    FRUITLESS_INTERVAL_MS = 5, /* between requests to a source that responds at once with nothing */
    THROTTLE_MAX_MS = 30000,
    READ_COMMITTED = 1,
    VERSION_ZSTD = 10,
    VERSION_TOPIC_IDS = 13,
    VERSION_KAFKA_4_1 = 18,
};

/* ---- members ---- */

static void mark_changed(struct source_session *s, struct copier *c)
{
    if (!list_is_linked(&c->changed_node)) list_push_back(&s->changed, &c->changed_node);
}

static uint64_t next_fetch_offset(const struct copier *c)
{
    return c->is_comparing ? (uint64_t)c->state.last_batch.base_offset
                           : partition_import_end(c->partition);
}

static void set_behind(struct source_session *s, struct copier *c, bool is_behind)
{
    s->behind_n = s->behind_n - c->is_behind + is_behind;
    c->is_behind = is_behind;
}

/* Before Kafka 4.0, compaction can remove a log's last batch. Kafka does not tier such topics. */
static bool may_end_with_hole(const struct copier *c)
{
    return partition_spec(c->partition)->config.is_compacted && !c->has_withheld_records &&
           kafka_client_version(c->link->client, API_FETCH) < VERSION_KAFKA_4_1;
}

static bool is_offered_batches(const struct copier *c)
{
    return c->offered_offset > (int64_t)c->fetch_offset && !may_end_with_hole(c);
}

bool source_fetch_is_starved(const struct copier *c)
{
    return c->is_behind && c->session->answered_ms - c->progress_ms >= STARVED_MS &&
           c->session->answered_ms - c->session->full_ms >= STARVED_MS;
}

static void forget(struct source_session *s, struct copier *c)
{
    if (!c->is_in_session) return;
    set_behind(s, c, false);
    copier_update_lag(c);
    c->is_in_session = c->has_response = false;
    s->in_session_n--;
}

void source_fetch_add(struct source_session *s, struct copier *c)
{
    c->step = COPIER_FETCHING;
    c->session = s;
    c->offered_offset = -1;
    c->is_comparing =
        c->jump_offset == 0 && c->state.last_batch.base_offset >= (int64_t)c->log_start_offset;
    s->has_suspects |= c->is_suspect;
    s->empty_since_ms = mirror_now_ms(c->service);
    list_push_back(&s->members, &c->node);
    mark_changed(s, c);
}

void source_fetch_remove(struct source_session *s, struct copier *c)
{
    s->needs_reset |= c->is_in_session;
    forget(s, c);
    list_remove(&c->changed_node);
    list_remove(&c->node);
}

/* Silence can have other causes, so the source is asked for a later record. Even if it names none, the
 * hole only counts for the lag, and is not filled before a promotion.
 *
 * The question is asked after ten seconds without a batch. If ListOffsets finds no record with a
 * later time, the partition counts as copied up to the last stable offset. */
void source_fetch_check_hole(struct copier *c)
{
    struct source_session *s = c->session;
    if (!c->is_in_session || c->is_comparing ||
        c->lag.source.stable_offset <= copier_copied_offset(c) || !may_end_with_hole(c) ||
        s->answered_ms - s->empty_since_ms < HOLE_PATIENCE_MS ||
        c->fetch_offset != partition_high_watermark(c->partition) || c->fetched.buf != NULL)
        return;
    source_fetch_remove(s, c);
    c->needs_start = c->is_checking_hole = true;
    source_check_add(s, c);
}

/* ---- step 3 ---- */

static void on_pause_over(struct env_timer *t)
{
    mirror_service_wake(CONTAINER_OF(t, struct source_session, pause_timer)->link->service);
}

static void pause_for(struct source_session *s, uint64_t ms)
{
    env_timer_start(s->link->service->opts.env, &s->pause_timer, ms, on_pause_over);
}

static bool has_valid_ends(const struct fetch_partition_result *r)
{
    return r->last_stable_offset >= 0 && r->high_watermark >= 0 &&
           r->high_watermark <= MIRROR_OFFSET_MAX && r->log_start_offset <= r->high_watermark;
}

/* If compaction has only emptied the copied epoch, no batch of an earlier one can follow. */
static bool continues_earlier_epoch(const struct copier *c, struct slice records)
{
    struct source_batches rest = { .rest = records,
                                   .next_offset = (int64_t)c->fetch_offset,
                                   .stable_offset = c->offered_offset };
    struct source_batch first = source_batches_next(&rest);
    return first.action == SOURCE_BATCH_COPY &&
           first.view.base_offset >= (int64_t)c->state.epoch_offset &&
           first.view.leader_epoch <
               mirror_state_last_epoch(&c->state, partition_import_end(c->partition));
}

static enum source_match match_last_batch(const struct copier *c,
                                          const struct fetch_partition_result *result)
{
    const struct partition_spec *spec = partition_spec(c->partition);
    const struct mirror_fingerprint *last = &c->state.last_batch;
    struct slice records = records_piece(&result->records).slice;
    int64_t start = (int64_t)c->log_start_offset;
    if (last->end_offset > result->gap_first_offset && last->base_offset < result->gap_end_offset)
        return SOURCE_MATCH_DIFFERS; /* the source has lost it, and skipped its offsets */
    if (!mirror_state_is_unproven(&c->state)) return source_batches_match(records, last);
    if (result->last_stable_offset < last->end_offset) return SOURCE_MATCH_DIFFERS;
    return source_batches_match_original(
        records, last, result->log_start_offset > start ? result->log_start_offset : start,
        topic_config_may_compact(&spec->config) || is_staging_topic(spec->id.topic_id));
}

static bool take_comparison(struct source_session *s, struct copier *c,
                            const struct fetch_partition_result *result)
{
    enum source_match match = SOURCE_MATCH_PLAUSIBLE; /* if the source cannot read it any more */
    if (result->error_code == KAFKA_NONE) match = match_last_batch(c, result);
    if (c->has_forgotten_epoch && continues_earlier_epoch(c, records_piece(&result->records).slice))
        match = SOURCE_MATCH_DIFFERS;
    if (match == SOURCE_MATCH_DIFFERS) {
        copier_fail_diverged(c, -1);
        return false;
    }
    if (match == SOURCE_MATCH_PENDING && (s->was_crowded || c->is_behind)) {
        s->needs_reset = true; /* only a full response is sure to mention it again */
        return false;
    }
    c->is_comparing = false;
    s->needs_reset = true; /* an incremental response would omit an idle partition and its ends */
    mark_changed(s, c);
    return true;
}

/* Returns whether it got the copier further. */
static bool take_partition(struct source_session *s, struct copier *c,
                           const struct fetch_partition_result *result)
{
    if (!c->is_behind || records_size_bytes(&result->records) > 0)
        c->progress_ms = mirror_now_ms(c->service);
    c->offered_offset = result->last_stable_offset;
    set_behind(s, c, is_offered_batches(c));
    if (c->is_comparing &&
        (result->error_code == KAFKA_NONE || result->error_code == KAFKA_OFFSET_OUT_OF_RANGE ||
         result->error_code == KAFKA_CORRUPT_MESSAGE))
        return take_comparison(s, c, result);
    if (result->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
        source_fetch_remove(s, c);
        c->needs_start = true;
        source_check_add(s, c);
        return false;
    }
    if (result->error_code != KAFKA_NONE) {
        copier_fail_code(c, "Fetch", result->error_code);
        return false;
    }
    if (!has_valid_ends(result)) {
        copier_fail(c, MIRROR_REASON_SOURCE_UNREACHABLE,
                    "The source's Fetch response has impossible log offsets.");
        return false;
    }
    if (!copier_take(c, result)) return false;
    if (c->step != COPIER_FETCHING) return true;
    /* Full requests list the members in this order, and the first ones fill the response. */
    list_remove(&c->node);
    list_push_back(&s->members, &c->node);
    mark_changed(s, c);
    return true;
}

static const struct cluster_topic *topic_of(const struct source_session *s,
                                            const struct fetch_topic_result *result)
{
    if (s->fetch.version >= VERSION_TOPIC_IDS) return source_link_topic(s->link, result->topic_id);
    return cluster_topic_by_name(s->link->service->opts.cluster, result->name);
}

static void charge_rate(struct source_link *link, size_t bytes, uint64_t sent_us)
{
    if (link->bytes_per_second == 0) return;
    if (link->paid_until_us < sent_us) link->paid_until_us = sent_us;
    link->paid_until_us += (uint64_t)bytes * 1000000 / link->bytes_per_second;
}

static size_t record_bytes(const struct fetch_response *response)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < response->topics.n; i++)
        for (uint32_t k = 0; k < response->topics.at[i].partitions.n; k++)
            bytes += records_size_bytes(&response->topics.at[i].partitions.at[k].records);
    return bytes;
}

static bool take_partitions(struct source_session *s, const struct fetch_response *response)
{
    bool has_progress = false;
    size_t bytes = record_bytes(response);
    s->was_crowded = bytes > 0 || response->throttle_time_ms > 0;
    if (s->was_crowded) s->empty_since_ms = mirror_now_ms(s->link->service);
    if (bytes >= s->reserved_bytes / 2 || response->throttle_time_ms > 0)
        s->full_ms = s->empty_since_ms;
    for (uint32_t i = 0; i < response->topics.n; i++) {
        const struct cluster_topic *topic = topic_of(s, &response->topics.at[i]);
        const struct fetch_partition_result_array *results = &response->topics.at[i].partitions;
        for (uint32_t k = 0; k < results->n; k++) {
            struct copier *c = source_session_find(s, topic, results->at[k].index);
            if (c != NULL && c->is_in_session && c->fetched.buf == NULL &&
                c->fetch_offset == next_fetch_offset(c))
                has_progress |= take_partition(s, c, &results->at[k]);
        }
    }
    charge_rate(s->link, bytes, (uint64_t)s->sent_ms * 1000);
    return has_progress;
}

static bool is_session_error(int16_t error_code)
{
    return error_code == KAFKA_FETCH_SESSION_ID_NOT_FOUND ||
           error_code == KAFKA_INVALID_FETCH_SESSION_EPOCH ||
           error_code == KAFKA_FETCH_SESSION_TOPIC_ID_ERROR;
}

static void take_response(struct source_session *s, const struct fetch_response *response)
{
    int64_t now_ms = mirror_now_ms(s->link->service);
    if (response->error_code != KAFKA_NONE) {
        s->needs_reset = true;
        if (s->epoch != 0 && is_session_error(response->error_code)) return;
        while (!list_is_empty(&s->members))
            copier_fail_code(LIST_ENTRY(s->members.next, struct copier, node), "Fetch",
                             response->error_code);
        return;
    }
    s->id = response->session_id;
    s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
    s->needs_reset |= s->id == 0;
    bool has_progress = take_partitions(s, response);
    int32_t throttle_ms = response->throttle_time_ms;
    if (throttle_ms > 0) { /* a throttled response omits partitions that have changed */
        pause_for(s, throttle_ms < THROTTLE_MAX_MS ? (uint64_t)throttle_ms : THROTTLE_MAX_MS);
        return;
    }
    s->answered_ms = now_ms;
    s->answered_sent_ms = s->sent_ms;
    if (!has_progress && now_ms - s->sent_ms < FRUITLESS_INTERVAL_MS)
        pause_for(s, FRUITLESS_INTERVAL_MS);
}

/* The members of a probe are cleared by any other result. */
static void judge_suspects(struct source_session *s, enum status result)
{
    LIST_FOR_EACH_SAFE(node, &s->members)
    {
        struct copier *c = LIST_ENTRY(node, struct copier, node);
        if (!c->is_in_session) continue;
        c->is_suspect = result == STATUS_TOO_BIG;
        if (c->is_suspect && s->is_probing)
            copier_fail(c, MIRROR_REASON_UNREADABLE,
                        "The source's batch at offset %" PRIu64
                        " cannot be copied: it is larger than 64 MiB. "
                        "`flotilla mirror resume --from OFFSET` skips it.",
                        c->fetch_offset);
    }
    s->has_suspects = s->needs_reset = true;
    s->empty_since_ms = mirror_now_ms(s->link->service);
}

static void on_fetched(struct kafka_call *call, enum status result, void *response)
{
    struct source_session *s = CONTAINER_OF(call, struct source_session, fetch);
    struct mirror_service *m = s->link->service;
    m->held_bytes -= s->reserved_bytes;
    arena_close(&s->fetch_arena);
    if (s->is_probing || result == STATUS_TOO_BIG) judge_suspects(s, result);
    if (result == STATUS_OK) {
        take_response(s, response);
    } else if (result != STATUS_TOO_BIG) {
        s->needs_reset = true;
        while (!list_is_empty(&s->members))
            copier_fail_call(LIST_ENTRY(s->members.next, struct copier, node), result, call);
    }
    mirror_service_wake(m);
}

/* ---- step 2 ---- */

/* The member that the next request fetches alone, or NULL. */
static const struct copier *choose_suspect(struct source_session *s)
{
    if (!s->has_suspects) return NULL;
    s->has_suspects = false;
    LIST_FOR_EACH(node, &s->members)
    {
        const struct copier *c = LIST_ENTRY(node, struct copier, node);
        s->has_suspects |= c->is_suspect;
        if (c->is_suspect && copier_can_fetch(c)) return c;
    }
    return NULL;
}

static void reset(struct source_session *s)
{
    LIST_FOR_EACH(node, &s->members)
    {
        struct copier *c = LIST_ENTRY(node, struct copier, node);
        forget(s, c);
        list_remove(&c->changed_node);
        mark_changed(s, c);
    }
    s->needs_reset = false;
    s->epoch = 0; /* with the old id, this also closes the old session */
}

/* Whether the source's session would have any partition after the next request. */
static bool has_work(const struct source_session *s)
{
    size_t leaving_n = 0;
    LIST_FOR_EACH(node, &s->changed)
    {
        const struct copier *c = LIST_ENTRY(node, struct copier, changed_node);
        if (copier_can_fetch(c)) return true;
        leaving_n += c->is_in_session;
    }
    return s->in_session_n > leaving_n;
}

static void add_partition(struct source_session *s, struct copier *c, struct fetch_request *q,
                          struct fetch_partition *row)
{
    const struct partition_spec *spec = partition_spec(c->partition);
    if (q->topics.n == 0 || !slice_equal_text(q->topics.at[q->topics.n - 1].name, spec->topic))
        q->topics.at[q->topics.n++] =
            (struct fetch_topic){ .name = arena_slice(&s->fetch_arena, slice_of_text(spec->topic)),
                                  .topic_id = c->source_topic_id,
                                  .partitions.at = row };
    q->topics.at[q->topics.n - 1].partitions.n++;
    c->fetch_offset = next_fetch_offset(c);
    fetch_partition_init(row);
    row->index = spec->id.partition;
    row->current_leader_epoch = c->leader_epoch;
    row->fetch_offset = (int64_t)c->fetch_offset;
    row->max_bytes = c->is_comparing ? COMPARED_BYTES_MAX : PARTITION_BYTES_MAX;
    set_behind(s, c, is_offered_batches(c));
    s->in_session_n += !c->is_in_session;
    c->is_in_session = true;
    list_remove(&c->changed_node);
}

static void forget_partition(struct source_session *s, struct copier *c, struct fetch_request *q)
{
    const struct partition_spec *spec = partition_spec(c->partition);
    int32_t *index = arena_alloc(&s->fetch_arena, sizeof *index);
    *index = spec->id.partition;
    q->forgotten_topics.at[q->forgotten_topics.n++] = (struct fetch_forgotten_topic){
        .name = arena_slice(&s->fetch_arena, slice_of_text(spec->topic)),
        .topic_id = c->source_topic_id,
        .partitions = { .at = index, .n = 1 },
    };
    forget(s, c);
}

static void list_changes(struct source_session *s, const struct copier *suspect,
                         struct fetch_request *q)
{
    struct arena *a = &s->fetch_arena;
    size_t n = 0;
    LIST_FOR_EACH(node, &s->changed)
    {
        n++;
    }
    struct fetch_partition *rows = arena_array(a, n, sizeof *rows);
    q->topics.at = arena_array(a, n, sizeof *q->topics.at);
    q->forgotten_topics.at = arena_array(a, n, sizeof *q->forgotten_topics.at);
    LIST_FOR_EACH_SAFE(node, &s->changed)
    {
        struct copier *c = LIST_ENTRY(node, struct copier, changed_node);
        if (copier_can_fetch(c) && (suspect == NULL || c == suspect))
            add_partition(s, c, q, rows++);
        else if (c->is_in_session)
            forget_partition(s, c, q);
    }
}

static bool has_new_member(const struct source_session *s)
{
    LIST_FOR_EACH(node, &s->changed)
    {
        const struct copier *c = LIST_ENTRY(node, struct copier, changed_node);
        if (c->offered_offset < 0 && copier_can_fetch(c)) return true;
    }
    return false;
}

/* Kafka 3.6 and 3.7 interrupt a read from their bucket after max_wait_ms, which can break the broker
 * (KAFKA-15776, KAFKA-15931). A request that may cause such a read therefore allows a long wait. A
 * new member may as well be idle; with min_bytes 0, Kafka waits for nothing but a remote read. */
static void choose_wait(const struct source_session *s, bool is_any_new, struct fetch_request *q)
{
    bool is_any_waiting = !list_is_empty(&s->changed) || !list_is_empty(&s->unchecked) ||
                          !list_is_empty(&s->checking);
    q->min_bytes = is_any_new ? 0 : 1;
    if (is_any_new || s->behind_n > 0)
        q->max_wait_ms = REMOTE_READ_WAIT_MS;
    else
        q->max_wait_ms = is_any_waiting || s->is_probing ? BRIEF_WAIT_MS : WAIT_MS;
}

static void send_fetch(struct source_session *s, size_t max_bytes)
{
    struct source_link *link = s->link;
    const struct copier *suspect = choose_suspect(s);
    s->is_probing = suspect != NULL;
    if (s->needs_reset || s->is_probing) reset(s);
    arena_init(&s->fetch_arena, SIZE_MAX);
    struct fetch_request *q = arena_alloc(&s->fetch_arena, sizeof *q);
    fetch_request_init(q);
    bool is_any_new = has_new_member(s);
    list_changes(s, suspect, q);
    choose_wait(s, is_any_new, q);
    q->max_bytes = (int32_t)max_bytes;
    q->isolation_level = READ_COMMITTED;
    q->wants_arrivals = true;
    q->session_id = s->id;
    q->session_epoch = s->epoch;
    s->fetch =
        (struct kafka_call){ .api_key = API_FETCH,
                             .version_min = VERSION_ZSTD,
                             .version_max = link->lacks_topic_ids ? VERSION_TOPIC_IDS - 1 : 0,
                             .to = kafka_broker(s->node_id),
                             .is_long_poll = true,
                             .timeout_ms = FETCH_TIMEOUT_MS,
                             .request = q,
                             .cb = on_fetched };
    s->sent_ms = mirror_now_ms(link->service);
    s->reserved_bytes = max_bytes;
    link->service->held_bytes += max_bytes;
    kafka_call_start(link->client, &s->fetch);
}

/* ---- step 1 ---- */

/* Sessions that only wait for new records reserve at most half of the budget together. */
static size_t response_bytes(const struct source_session *s)
{
    const struct mirror_service *m = s->link->service;
    size_t bytes = mirror_budget_bytes(m) / 2 / m->sessions_n;
    uint64_t burst_bytes = s->link->bytes_per_second / 8;
    if (s->link->bytes_per_second != 0 && burst_bytes < bytes) bytes = (size_t)burst_bytes;
    if (bytes > RESPONSE_BYTES_MAX) return RESPONSE_BYTES_MAX;
    return bytes < RESPONSE_BYTES_MIN ? RESPONSE_BYTES_MIN : bytes;
}

void source_fetch_advance(struct source_session *s)
{
    if (kafka_call_is_running(&s->fetch) || env_timer_is_running(&s->pause_timer) || !has_work(s))
        return;
    const struct mirror_service *m = s->link->service;
    uint64_t now_us = env_now_us(m->opts.env);
    size_t bytes = response_bytes(s);
    if (s->link->paid_until_us > now_us)
        pause_for(s, (s->link->paid_until_us - now_us + 999) / 1000);
    else if (account_is_full(m->opts.account))
        pause_for(s, MEMORY_RETRY_MS);
    else if (m->held_bytes == 0 || m->held_bytes + bytes <= mirror_budget_bytes(m))
        send_fetch(s, bytes); /* otherwise the next commit or response wakes the service */
}
