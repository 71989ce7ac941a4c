#include "tests/sim/cluster/growth_workload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/consumer_assignment.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/consumer_subscription.h"
#include "proto/gen/fetch.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/heartbeat.h"
#include "proto/gen/join_group.h"
#include "proto/gen/metadata.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/sync_group.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/blocking_client.h"

const char *const growth_topics[GROWTH_TOPICS] = { "grow-0", "grow-1", "grow-2" };

/* The partitions of the first topic, and then one for each further topic. */
enum {
    BUSY,
    EMPTY,
    OLD,
    FIRST_ADDED,
    FIRST_TOPIC_PARTITIONS = 5,
    SLOTS = FIRST_TOPIC_PARTITIONS + GROWTH_TOPICS - 1
};
enum {
    OLD_RECORDS = 3,
    PAUSE_MS = 40,
    ORDER_MS = 1500,
    CALM_MS = 120000,
    SESSION_MS = 6000,
    REBALANCE_MS = 1500,
    QUIET_MS = 25000, /* two surveys of the lag */
    LATEST = -1,
};

enum step {
    STEP_METADATA,
    STEP_FIND,
    STEP_JOIN,
    STEP_SYNC,
    STEP_HEARTBEAT,
    STEP_MODERN_HEARTBEAT,
    STEP_RESUME,
    STEP_READ,
    STEP_FETCH,
    STEP_COMMIT,
    STEPS
};

struct consumer {
    struct growth_workload *workload;
    struct kafka *k;
    const char *group;
    bool is_classic;
    struct kafka_request request;
    enum step step;
    int slot;                           /* of the last four steps */
    size_t coordinator, leaders[SLOTS]; /* the next broker is tried after each error */
    uint64_t down_until_ms;
    bool must_restart, has_start_in_old;
    int64_t processed[SLOTS]; /* the model: the group has processed every record below it */
    /* A restart loses these. */
    struct run {
        char member_id[128];
        int32_t epoch;
        unsigned known, subscribed, assigned, positioned, uncommitted; /* a bit for each slot */
        int64_t positions[SLOTS];
    } run;
    struct uuid topic_ids[GROWTH_TOPICS];
};

struct growth_workload {
    struct flotilla *f;
    struct kafka *k;
    struct kafka_writer *writers[SLOTS];
    struct consumer consumers[GROWTH_CONSUMERS];
    int partitions_n, topics_n; /* that were ordered */
    bool is_stopped;
};

static int topic_of(int slot)
{
    return slot < FIRST_TOPIC_PARTITIONS ? 0 : slot - FIRST_TOPIC_PARTITIONS + 1;
}

static const char *name_of(int slot)
{
    return growth_topics[topic_of(slot)];
}

static int32_t partition_of(int slot)
{
    return slot < FIRST_TOPIC_PARTITIONS ? slot : 0;
}

static unsigned bit_of(int topic, int32_t partition)
{
    return 1u << (topic == 0 ? partition : FIRST_TOPIC_PARTITIONS + topic - 1);
}

/* ---- requests ---- */

static void encode_metadata(struct consumer *c, struct writer *w, int16_t version)
{
    struct metadata_request q;
    metadata_request_init(&q);
    q.topics.is_null = true;
    metadata_request_encode(w, version, &q);
}

static void encode_find(struct consumer *c, struct writer *w, int16_t version)
{
    find_coordinator_request_encode(w, version,
                                    &(struct find_coordinator_request){
                                        .key = slice_of_text(c->group) });
}

static void encode_join(struct consumer *c, struct writer *w, int16_t version)
{
    struct slice names[GROWTH_TOPICS];
    struct consumer_subscription subscription = { .topics.at = names };
    struct writer bytes;
    c->run.subscribed = c->run.known;
    for (int t = 0; t < GROWTH_TOPICS; t++)
        if (c->run.subscribed & bit_of(t, 0))
            names[subscription.topics.n++] = slice_of_text(growth_topics[t]);
    writer_init(&bytes, NULL);
    write_int16(&bytes, 0);
    consumer_subscription_encode(&bytes, 0, &subscription);
    struct buf *metadata = writer_finish_buf(&bytes);
    struct join_group_protocol protocol = { slice_of_text("range"), buf_slice(metadata) };
    join_group_request_encode(w, version,
                              &(struct join_group_request){
                                  .group_id = slice_of_text(c->group),
                                  .session_timeout_ms = SESSION_MS,
                                  .rebalance_timeout_ms = REBALANCE_MS,
                                  .member_id = slice_of_text(c->run.member_id),
                                  .protocol_type = slice_of_text("consumer"),
                                  .protocols = { .at = &protocol, .n = 1 } });
    buf_unref(metadata);
}

static void encode_sync(struct consumer *c, struct writer *w, int16_t version)
{
    struct consumer_assignment_topic topics[SLOTS];
    int32_t partitions[SLOTS];
    struct consumer_assignment assignment = { .topics.at = topics };
    struct writer bytes;
    for (int slot = 0; slot < SLOTS; slot++) {
        partitions[slot] = partition_of(slot);
        if (c->run.subscribed & 1u << slot)
            topics[assignment.topics.n++] =
                (struct consumer_assignment_topic){ slice_of_text(name_of(slot)),
                                                    { .at = &partitions[slot], .n = 1 } };
    }
    writer_init(&bytes, NULL);
    consumer_assignment_encode(&bytes, 0, &assignment);
    struct buf *encoded = writer_finish_buf(&bytes);
    struct sync_group_assignment own = { slice_of_text(c->run.member_id), buf_slice(encoded) };
    sync_group_request_encode(w, version,
                              &(struct sync_group_request){
                                  .group_id = slice_of_text(c->group),
                                  .generation_id = c->run.epoch,
                                  .member_id = own.member_id,
                                  .assignments = { .at = &own, .n = 1 } });
    buf_unref(encoded);
}

static void encode_heartbeat(struct consumer *c, struct writer *w, int16_t version)
{
    heartbeat_request_encode(w, version,
                             &(struct heartbeat_request){ .group_id = slice_of_text(c->group),
                                                          .generation_id = c->run.epoch,
                                                          .member_id =
                                                              slice_of_text(c->run.member_id) });
}

/* A full request, so that the response repeats the assignment. */
static void encode_modern_heartbeat(struct consumer *c, struct writer *w, int16_t version)
{
    struct consumer_group_heartbeat_request q;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = q.member_id = slice_of_text(c->group);
    q.member_epoch = c->run.epoch;
    q.rebalance_timeout_ms = REBALANCE_MS;
    q.subscribed_topic_regex = slice_of_text("grow-.*");
    q.topic_partitions.is_null = false;
    consumer_group_heartbeat_request_encode(w, version, &q);
}

static void encode_resume(struct consumer *c, struct writer *w, int16_t version)
{
    struct offset_fetch_topic t = { .name = slice_of_text(name_of(c->slot)),
                                    .partition_indexes = {
                                        .at = &(int32_t){ partition_of(c->slot) }, .n = 1 } };
    struct offset_fetch_group g = { .group_id = slice_of_text(c->group),
                                    .member_id =
                                        c->is_classic ? SLICE_NULL : slice_of_text(c->group),
                                    .member_epoch = c->is_classic ? -1 : c->run.epoch,
                                    .topics = { .at = &t, .n = 1 } };
    offset_fetch_request_encode(w, version,
                                &(struct offset_fetch_request){ .groups = { .at = &g, .n = 1 } });
}

/* The records' contents do not matter here, so the consumer reads by asking for the log end offset. */
static void encode_read(struct consumer *c, struct writer *w, int16_t version)
{
    kafka_list_offsets_encode(w, version, name_of(c->slot), partition_of(c->slot), LATEST);
}

/* Only this request shows the leader where the consumer is. */
static void encode_fetch(struct consumer *c, struct writer *w, int16_t version)
{
    struct fetch_request q;
    struct fetch_partition p;
    fetch_request_init(&q);
    fetch_partition_init(&p);
    p.index = partition_of(c->slot);
    p.fetch_offset = c->run.positions[c->slot];
    struct fetch_topic t = { .name = slice_of_text(name_of(c->slot)),
                             .partitions = { .at = &p, .n = 1 } };
    q.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
    fetch_request_encode(w, version, &q);
}

static void encode_commit(struct consumer *c, struct writer *w, int16_t version)
{
    struct offset_commit_request q;
    struct offset_commit_partition p = { .partition_index = partition_of(c->slot),
                                         .committed_offset = c->run.positions[c->slot],
                                         .committed_leader_epoch = -1 };
    struct offset_commit_topic t = { .name = slice_of_text(name_of(c->slot)),
                                     .partitions = { .at = &p, .n = 1 } };
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(c->group);
    q.member_id = slice_of_text(c->is_classic ? c->run.member_id : c->group);
    q.generation_id_or_member_epoch = c->run.epoch;
    q.topics = (struct offset_commit_topic_array){ .at = &t, .n = 1 };
    offset_commit_request_encode(w, version, &q);
}

/* ---- responses; each function returns the next step ---- */

struct response {
    struct reader *body;
    int16_t version;
    struct arena arena;
};

static enum step next_slot(struct consumer *c)
{
    while (++c->slot < SLOTS)
        if (c->run.assigned & 1u << c->slot)
            return c->run.positioned & 1u << c->slot ? STEP_READ : STEP_RESUME;
    return STEP_METADATA;
}

static enum step first_slot(struct consumer *c)
{
    c->slot = -1;
    return next_slot(c);
}

static enum step rejoin(struct consumer *c)
{
    c->run.assigned = c->run.positioned = c->run.uncommitted = 0;
    c->run.epoch = 0;
    return STEP_FIND;
}

static enum step after_group_error(struct consumer *c, int16_t error)
{
    if (error == KAFKA_UNKNOWN_MEMBER_ID) c->run.member_id[0] = '\0';
    if (error == KAFKA_UNKNOWN_MEMBER_ID || error == KAFKA_FENCED_MEMBER_EPOCH ||
        error == KAFKA_GROUP_ID_NOT_FOUND || error == KAFKA_ILLEGAL_GENERATION ||
        error == KAFKA_REBALANCE_IN_PROGRESS)
        return rejoin(c);
    if (error == KAFKA_STALE_MEMBER_EPOCH) return STEP_MODERN_HEARTBEAT;
    c->coordinator++;
    return c->step == STEP_RESUME || c->step == STEP_COMMIT ? STEP_METADATA : c->step;
}

static enum step take_metadata(struct consumer *c, struct response *r)
{
    struct metadata_response a;
    metadata_response_decode(r->body, r->version, &r->arena, &a);
    for (uint32_t i = 0; i < a.topics.n; i++) {
        for (int t = 0; t < GROWTH_TOPICS; t++) {
            if (!slice_equal_text(a.topics.at[i].name, growth_topics[t])) continue;
            if (!uuid_is_zero(a.topics.at[i].topic_id)) c->topic_ids[t] = a.topics.at[i].topic_id;
            for (uint32_t p = 0; p < a.topics.at[i].partitions.n; p++)
                c->run.known |= bit_of(t, (int32_t)p);
        }
    }
    if (c->run.known == 0) return STEP_METADATA;
    if (c->run.epoch == 0 || (c->is_classic && c->run.known != c->run.subscribed)) return rejoin(c);
    return c->is_classic ? STEP_HEARTBEAT : STEP_MODERN_HEARTBEAT;
}

static enum step take_find(struct consumer *c, struct response *r)
{
    struct find_coordinator_response a;
    find_coordinator_response_decode(r->body, r->version, &r->arena, &a);
    if (a.error_code != KAFKA_NONE) return after_group_error(c, a.error_code);
    return c->is_classic ? STEP_JOIN : STEP_MODERN_HEARTBEAT;
}

/* The consumer's earlier run may still be a member, but cannot have joined this generation. */
static enum step take_join(struct consumer *c, struct response *r)
{
    struct join_group_response a;
    join_group_response_decode(r->body, r->version, &r->arena, &a);
    if (a.error_code != KAFKA_NONE && a.error_code != KAFKA_MEMBER_ID_REQUIRED)
        return after_group_error(c, a.error_code);
    ASSERT(slice_to_text(a.member_id, c->run.member_id, sizeof c->run.member_id));
    if (a.error_code != KAFKA_NONE) return STEP_JOIN;
    c->run.epoch = a.generation_id;
    return STEP_SYNC;
}

static enum step take_sync(struct consumer *c, struct response *r)
{
    struct sync_group_response a;
    sync_group_response_decode(r->body, r->version, &r->arena, &a);
    if (a.error_code != KAFKA_NONE) return after_group_error(c, a.error_code);
    c->run.assigned = c->run.subscribed;
    return first_slot(c);
}

static enum step take_heartbeat(struct consumer *c, struct response *r)
{
    struct heartbeat_response a;
    heartbeat_response_decode(r->body, r->version, &r->arena, &a);
    return a.error_code != KAFKA_NONE ? after_group_error(c, a.error_code) : first_slot(c);
}

static enum step take_modern_heartbeat(struct consumer *c, struct response *r)
{
    struct consumer_group_heartbeat_response a;
    consumer_group_heartbeat_response_decode(r->body, r->version, &r->arena, &a);
    if (a.error_code != KAFKA_NONE) return after_group_error(c, a.error_code);
    c->run.epoch = a.member_epoch;
    if (a.assignment == NULL) return first_slot(c);
    c->run.assigned = 0;
    for (uint32_t i = 0; i < a.assignment->topic_partitions.n; i++) {
        const struct consumer_group_heartbeat_topic_partitions *given =
            &a.assignment->topic_partitions.at[i];
        for (int t = 0; t < GROWTH_TOPICS; t++)
            for (uint32_t p = 0;
                 uuid_equal(given->topic_id, c->topic_ids[t]) && p < given->partitions.n; p++)
                c->run.assigned |= bit_of(t, given->partitions.at[p]);
    }
    c->run.positioned &= c->run.assigned;
    return first_slot(c);
}

static enum step take_resume(struct consumer *c, struct response *r)
{
    struct offset_fetch_response a;
    offset_fetch_response_decode(r->body, r->version, &r->arena, &a);
    if (a.groups.at->error_code != KAFKA_NONE) return after_group_error(c, a.groups.at->error_code);
    const struct offset_fetch_partition_result *p = a.groups.at->topics.at->partitions.at;
    if (p->error_code != KAFKA_NONE) return next_slot(c);
    c->has_start_in_old |= c->slot == OLD && p->committed_offset >= 0;
    if (c->slot == OLD && p->committed_offset >= 0 && p->committed_offset < OLD_RECORDS)
        kafka_fail(c->k,
                   "N2: group %s starts at offset %" PRId64
                   " among records from before its subscription",
                   c->group, p->committed_offset);
    c->run.positions[c->slot] = p->committed_offset;
    c->run.positioned |= 1u << c->slot;
    return STEP_READ;
}

static enum step take_read(struct consumer *c, struct response *r)
{
    int64_t end, *position = &c->run.positions[c->slot], *processed = &c->processed[c->slot];
    if (kafka_list_offsets_read(c->k, r->body, r->version, &end) != KAFKA_NONE) {
        c->leaders[c->slot]++;
        return next_slot(c);
    }
    if (*position == LATEST) *position = end;
    if (end > *position) {
        if (*position <= *processed && end > *processed) *processed = end;
        *position = end;
        c->run.uncommitted |= 1u << c->slot;
    }
    if (c->run.uncommitted & 1u << c->slot) return STEP_COMMIT;
    return c->slot == OLD ? STEP_FETCH : next_slot(c);
}

static enum step take_fetch(struct consumer *c, struct response *r)
{
    return next_slot(c);
}

/* A consumer that was fenced may skip records, but cannot commit that. */
static enum step take_commit(struct consumer *c, struct response *r)
{
    struct offset_commit_response a;
    offset_commit_response_decode(r->body, r->version, &r->arena, &a);
    int16_t error = a.topics.at->partitions.at->error_code;
    if (error != KAFKA_NONE) return after_group_error(c, error);
    if (c->run.positions[c->slot] > c->processed[c->slot])
        kafka_fail(c->k, "N1: group %s has skipped offset %" PRId64 " of %s-%d", c->group,
                   c->processed[c->slot], name_of(c->slot), partition_of(c->slot));
    c->run.uncommitted &= ~(1u << c->slot);
    return next_slot(c);
}

/* ---- the consumer's loop ---- */

static const struct {
    int16_t api_key, version;
    void (*encode)(struct consumer *c, struct writer *w, int16_t version);
    enum step (*take)(struct consumer *c, struct response *r);
} steps[STEPS] = {
    [STEP_METADATA] = { API_METADATA, 12, encode_metadata, take_metadata },
    [STEP_FIND] = { API_FIND_COORDINATOR, 3, encode_find, take_find },
    [STEP_JOIN] = { API_JOIN_GROUP, 5, encode_join, take_join },
    [STEP_SYNC] = { API_SYNC_GROUP, 3, encode_sync, take_sync },
    [STEP_HEARTBEAT] = { API_HEARTBEAT, 3, encode_heartbeat, take_heartbeat },
    [STEP_MODERN_HEARTBEAT] = { API_CONSUMER_GROUP_HEARTBEAT, 1, encode_modern_heartbeat,
                                take_modern_heartbeat },
    [STEP_RESUME] = { API_OFFSET_FETCH, 9, encode_resume, take_resume },
    [STEP_READ] = { API_LIST_OFFSETS, 6, encode_read, take_read },
    [STEP_FETCH] = { API_FETCH, 11, encode_fetch, take_fetch },
    [STEP_COMMIT] = { API_OFFSET_COMMIT, 9, encode_commit, take_commit },
};

static void send_step(void *consumer);

static void on_response(struct kafka_request *request, enum status result, struct reader *body)
{
    struct consumer *c = CONTAINER_OF(request, struct consumer, request);
    struct response r = { .body = body, .version = steps[c->step].version };
    if (c->workload->is_stopped) return;
    arena_init(&r.arena, MIB(16));
    if (result == STATUS_OK)
        c->step = steps[c->step].take(c, &r);
    else if (c->step == STEP_READ)
        c->leaders[c->slot]++;
    else if (c->step == STEP_FETCH)
        c->step = STEP_READ;
    else if (c->step != STEP_METADATA)
        c->step = after_group_error(c, KAFKA_NO_ANSWER);
    arena_close(&r.arena);
    sim_at(c->k->sim, PAUSE_MS, send_step, c);
}

static void send_step(void *consumer)
{
    struct consumer *c = consumer;
    struct writer w;
    if (c->workload->is_stopped) return;
    if (sim_now_ms(c->k->sim) < c->down_until_ms) {
        sim_at(c->k->sim, PAUSE_MS, send_step, c);
        return;
    }
    if (c->must_restart) {
        c->run = (struct run){ .epoch = 0 };
        c->step = STEP_METADATA;
        c->must_restart = false;
    }
    size_t broker =
        c->step == STEP_READ || c->step == STEP_FETCH ? c->leaders[c->slot] : c->coordinator;
    if (c->step == STEP_METADATA) broker = sim_random(c->k->sim, c->k->brokers_n);
    kafka_begin_as(c->k, &c->request, broker % c->k->brokers_n, steps[c->step].api_key,
                   steps[c->step].version, &w);
    steps[c->step].encode(c, &w, steps[c->step].version);
    kafka_send(&c->request, &w, KAFKA_ANSWER_MS, on_response);
}

/* ---- the operator and the producers ---- */

static void start_writer(struct growth_workload *w, int slot)
{
    char name[16];
    snprintf(name, sizeof name, "g%d", slot);
    if (w->writers[slot] == NULL)
        w->writers[slot] = kafka_writer_new(w->k, name, name_of(slot), partition_of(slot),
                                            (struct sim_range){ 500, 2000 });
}

/* The run's default retention may be very short. */
static int16_t create(struct growth_workload *w, int topic, uint64_t timeout_ms)
{
    static const char *const settings[] = { "retention.bytes", "-1", NULL };
    return kafka_create_configured(w->k, growth_topics[topic], topic == 0 ? FIRST_ADDED : 1,
                                   settings, timeout_ms, NULL);
}

bool growth_workload_add_partition(struct growth_workload *w)
{
    if (w->partitions_n == FIRST_TOPIC_PARTITIONS) return false;
    start_writer(w, w->partitions_n++);
    (void)kafka_grow_topic(w->k, growth_topics[0], w->partitions_n, ORDER_MS, NULL);
    return true;
}

bool growth_workload_add_topic(struct growth_workload *w)
{
    if (w->topics_n == GROWTH_TOPICS) return false;
    start_writer(w, FIRST_TOPIC_PARTITIONS + w->topics_n - 1);
    (void)create(w, w->topics_n++, ORDER_MS);
    return true;
}

void growth_workload_restart(struct growth_workload *w, int consumer, uint64_t down_ms)
{
    w->consumers[consumer].must_restart = true;
    w->consumers[consumer].down_until_ms = sim_now_ms(w->k->sim) + down_ms;
    start_writer(w, EMPTY);
    start_writer(w, OLD);
}

/* ---- beginning and end ---- */

static bool have_positions(void *arg)
{
    const struct growth_workload *w = arg;
    for (const struct consumer *c = w->consumers; c < w->consumers + GROWTH_CONSUMERS; c++)
        for (int slot = 0; slot < FIRST_ADDED; slot++)
            if ((c->run.positioned & 1u << slot) == 0 || c->run.positions[slot] < 0) return false;
    return true;
}

static bool have_committed(void *arg)
{
    const struct growth_workload *w = arg;
    for (const struct consumer *c = w->consumers; c < w->consumers + GROWTH_CONSUMERS; c++)
        if (c->processed[BUSY] == 0 || c->run.uncommitted != 0 || c->run.positioned == 0)
            return false;
    return true;
}

/* A change of the leader in a member's first seconds leaves the start to the next member. */
static void await_starts_in_old(struct growth_workload *w)
{
    for (int tries = 0; !w->consumers[0].has_start_in_old || !w->consumers[1].has_start_in_old;
         tries++) {
        if (tries == 4) kafka_fail(w->k, "N1: a group gets no start in its quiet partition");
        flotilla_run(w->f, QUIET_MS);
        for (int i = 0; i < GROWTH_CONSUMERS; i++) w->consumers[i].must_restart = true;
        flotilla_run(w->f, KAFKA_ANSWER_MS);
        if (!flotilla_run_until(w->f, have_positions, w, CALM_MS))
            kafka_fail(w->k, "the consumers do not restart");
    }
}

struct growth_workload *growth_workload_new(struct flotilla *f)
{
    static const char *const groups[GROWTH_CONSUMERS] = { "grow-classic", "grow-modern" };
    int brokers[FLOTILLA_BROKERS + 1] = { 0 };
    for (int n = 1; n <= flotilla_brokers(f); n++) brokers[n - 1] = n;
    struct growth_workload *w = malloc(sizeof *w);
    ASSERT(w != NULL);
    *w = (struct growth_workload){ f, kafka_new(f, "grow-writer", brokers),
                                   .partitions_n = FIRST_ADDED, .topics_n = 1 };
    if (create(w, 0, CALM_MS) != KAFKA_NONE) kafka_fail(w->k, "the growing topic is not created");
    for (int tries = 0;
         blocking_produce_values(w->k, growth_topics[0], OLD, 0, OLD_RECORDS) != KAFKA_NONE;
         tries++) {
        if (tries == 100) kafka_fail(w->k, "the growing topic takes no records");
        flotilla_run(f, KAFKA_RETRY_MS);
    }
    for (int i = 0; i < GROWTH_CONSUMERS; i++) {
        w->consumers[i] = (struct consumer){ w, kafka_new(f, groups[i], brokers), groups[i],
                                             .is_classic = i == 0, .processed[OLD] = OLD_RECORDS };
        sim_at(w->k->sim, PAUSE_MS, send_step, &w->consumers[i]);
    }
    if (!flotilla_run_until(f, have_positions, w, CALM_MS))
        kafka_fail(w->k, "the consumers do not start");
    start_writer(w, BUSY);
    if (!flotilla_run_until(f, have_committed, w, CALM_MS))
        kafka_fail(w->k, "the consumers do not commit");
    await_starts_in_old(w);
    return w;
}

static bool are_writers_idle(void *arg)
{
    const struct growth_workload *w = arg;
    for (int slot = 0; slot < SLOTS; slot++)
        if (!kafka_writer_is_idle(w->writers[slot])) return false;
    return true;
}

/* NULL if there is none. */
static const struct consumer *find_behind(const struct growth_workload *w, int *slot)
{
    for (const struct consumer *c = w->consumers; c < w->consumers + GROWTH_CONSUMERS; c++)
        for (*slot = 0; *slot < SLOTS; ++*slot)
            if (c->processed[*slot] < kafka_writer_end(w->writers[*slot])) return c;
    return NULL;
}

static bool is_all_processed(void *arg)
{
    int slot;
    return find_behind(arg, &slot) == NULL;
}

/* An order during the faults may have failed, and one that has succeeded is now rejected. */
static void add_the_rest(struct growth_workload *w)
{
    for (int i = 0; i < GROWTH_CONSUMERS; i++)
        growth_workload_restart(w, i, sim_random(w->k->sim, ORDER_MS) + ORDER_MS);
    for (int slot = FIRST_ADDED; slot < SLOTS; slot++) start_writer(w, slot);
    for (int slot = 0; slot < SLOTS; slot++) {
        for (int tries = 0; kafka_writer_acked(w->writers[slot]) == 0; tries++) {
            if (tries == CALM_MS / ORDER_MS)
                kafka_fail(w->k, "%s-%d takes no records", name_of(slot), partition_of(slot));
            if (topic_of(slot) == 0)
                (void)kafka_grow_topic(w->k, growth_topics[0], FIRST_TOPIC_PARTITIONS, CALM_MS,
                                       NULL);
            else
                (void)create(w, topic_of(slot), CALM_MS);
            (void)kafka_writer_run(w->writers[slot], 1, ORDER_MS);
        }
    }
}

void growth_workload_judge(struct growth_workload *w)
{
    int slot;
    add_the_rest(w);
    for (slot = 0; slot < SLOTS; slot++) kafka_writer_stop(w->writers[slot]);
    if (!flotilla_run_until(w->f, are_writers_idle, w, CALM_MS))
        kafka_fail(w->k, "a producer of the growing topics waits for ever");
    (void)flotilla_run_until(w->f, is_all_processed, w, CALM_MS);
    const struct consumer *c = find_behind(w, &slot);
    if (c != NULL)
        kafka_fail(w->k, "N1: group %s never processes offset %" PRId64 " of %s-%d", c->group,
                   c->processed[slot], name_of(slot), partition_of(slot));
    w->is_stopped = true;
}

void growth_workload_free(struct growth_workload *w)
{
    w->is_stopped = true;
    sim_run_for(w->k->sim, PAUSE_MS + 1); /* a pause cannot be canceled */
    for (int i = 0; i < GROWTH_CONSUMERS; i++) kafka_free(w->consumers[i].k);
    kafka_free(w->k);
    free(w);
}
