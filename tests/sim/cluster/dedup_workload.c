/* The invariants of deduplication:
 *
 * D1  A record is dropped only if the log has committed its id within the window, and no purge
 *     has removed it.
 * D2  Without a purge or a clock step, no two records share an id within the window, also on a
 *     low disk and after a switch.
 * D3  A new leader responds as one that never changed.
 * D4  The log holds only the senders' records, at the offsets that were acknowledged.
 * D5  Each replica's table has exactly the ids of its log, except those that it knows it has
 *     omitted. Only a leader's has ids that have not committed. */
#include "tests/sim/cluster/dedup_workload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/partition/catalog.h"
#include "broker/partition/partition_dedup.h"
#include "common/base/array.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/sim_http.h"

enum { SENDERS = 3, CLIENTS = SENDERS + 3, BATCH_MAX = 5, STEP_MS = 10, PATIENCE_MS = 120000 };
/* The model states the window itself, so that it would notice a change of the product's. */
enum { WINDOW_MS = 300000, UNKNOWN = -1 };
/* A purge without a response may still take effect for this long. */
enum { LATE_PURGE_MS = 30000 };
enum { TABLE_CHECK_STEPS = 25 };

#define FAIL(w, format, ...)                                                                       \
    do {                                                                                           \
        fprintf(stderr, "seed %" PRIu64 ": " format "\n", flotilla_seed((w)->f), __VA_ARGS__);     \
        abort();                                                                                   \
    } while (0)

/* One record of one request. Its number is its value. */
struct attempt {
    int64_t id, requested_ms;
    int64_t offset; /* that was acknowledged, or UNKNOWN */
    bool is_duplicate;
};

struct logged {
    int64_t attempt; /* UNKNOWN if it was purged before any client saw it */
    int64_t seen_ms;
    struct dedup_digest digest;
};

struct purge {
    int64_t requested_ms, ended_ms;
    int64_t removed_offset; /* it has removed at least the offsets below; 0 unless acknowledged */
};

struct client {
    struct dedup_workload *workload;
    void (*act)(struct client *c);
    void (*on_response)(struct client *c, int status, const json_t *body);
    struct sim_http *request;
    int64_t resume_ms;
    size_t first_attempt; /* of a sender's request */
    size_t log_n;         /* when the operator's request began */
    json_t *handles;      /* that the worker will delete */
    int64_t position;     /* of the reader */
    bool has_lost_place;
};

struct dedup_workload {
    struct flotilla *f;
    struct sim *sim;
    struct dedup_workload_opts opts;
    struct client clients[CLIENTS];
    bool is_pausing, is_paused;
    int64_t ids_n, steps_n;
    int64_t clock_min_ms, clock_max_ms; /* of all brokers, relative to the simulated time */
    ARRAY_OF(struct attempt) attempts;
    ARRAY_OF(struct logged) log; /* by offset */
    ARRAY_OF(struct purge) purges;
    struct dedup_tally tally, tally_before_judge;
};

static int64_t now_ms(const struct dedup_workload *w)
{
    return (int64_t)sim_now_ms(w->sim);
}

static int64_t dice(const struct dedup_workload *w, int64_t below)
{
    return (int64_t)sim_random(w->sim, (uint64_t)below);
}

static int64_t number_of(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    return json_is_integer(value) ? json_integer_value(value) : UNKNOWN;
}

/* ---- the model ---- */

static struct dedup_digest digest_of(int64_t id)
{
    char text[32];
    snprintf(text, sizeof text, "id-%" PRId64, id);
    return dedup_digest_of(slice_of_text(text));
}

static void note_logged(struct dedup_workload *w, int64_t offset, int64_t attempt)
{
    const struct logged unseen = { .attempt = UNKNOWN };
    while ((int64_t)w->log.n <= offset) ARRAY_APPEND(&w->log, unseen);
    struct logged *l = &w->log.at[offset];
    if (l->attempt == UNKNOWN)
        *l = (struct logged){ attempt, now_ms(w), digest_of(w->attempts.at[attempt].id) };
    if (l->attempt != attempt)
        FAIL(w, "D4: offset %" PRId64 " holds both the records %" PRId64 " and %" PRId64, offset,
             l->attempt, attempt);
}

static void note_clocks(struct dedup_workload *w)
{
    for (int n = 1; n <= flotilla_brokers(w->f); n++) {
        if (!flotilla_is_alive(w->f, BROKER(n))) continue;
        int64_t ms = env_wall_ms(sim_process_env(flotilla_process(w->f, BROKER(n)))) - now_ms(w);
        if (ms < w->clock_min_ms) w->clock_min_ms = ms;
        if (ms > w->clock_max_ms) w->clock_max_ms = ms;
    }
}

static int64_t clock_spread_ms(const struct dedup_workload *w)
{
    return w->clock_max_ms - w->clock_min_ms + STEP_MS;
}

static bool may_have_purged(const struct dedup_workload *w, int64_t from_ms, int64_t to_ms)
{
    for (const struct purge *p = w->purges.at; p < w->purges.at + w->purges.n; p++)
        if (p->requested_ms <= to_ms && p->ended_ms >= from_ms) return true;
    return false;
}

static void check_duplicate(const struct dedup_workload *w, const struct attempt *a)
{
    for (const struct purge *p = w->purges.at; p < w->purges.at + w->purges.n; p++)
        if (p->ended_ms < a->requested_ms && a->offset < p->removed_offset)
            FAIL(w, "D1: id %" PRId64 " is dropped for the purged offset %" PRId64, a->id,
                 a->offset);
    const struct logged *original = a->offset < (int64_t)w->log.n ? &w->log.at[a->offset] : NULL;
    if (original == NULL || original->attempt == UNKNOWN) {
        if (w->purges.n > 0) return;
        FAIL(w, "D1: id %" PRId64 " is dropped for offset %" PRId64 ", which the log lacks", a->id,
             a->offset);
    }
    if (w->attempts.at[original->attempt].id != a->id)
        FAIL(w, "D1: id %" PRId64 " is dropped for offset %" PRId64 ", which has another id", a->id,
             a->offset);
    if (a->requested_ms - original->seen_ms > WINDOW_MS + clock_spread_ms(w))
        FAIL(w, "D1: id %" PRId64 " is dropped for offset %" PRId64 ", which has left the window",
             a->id, a->offset);
}

/* The model knows nothing of leaders, so this check and the one above also make D3. */
static void check_log(struct dedup_workload *w)
{
    const struct logged **latest = calloc((size_t)w->ids_n, sizeof *latest);
    ASSERT(latest != NULL);
    for (const struct logged *l = w->log.at; l < w->log.at + w->log.n; l++) {
        if (l->attempt == UNKNOWN) continue;
        int64_t id = w->attempts.at[l->attempt].id;
        const struct logged *earlier = latest[id];
        latest[id] = l;
        if (earlier == NULL) continue;
        int64_t from_ms = w->attempts.at[earlier->attempt].requested_ms;
        if (l->seen_ms - from_ms + clock_spread_ms(w) < WINDOW_MS &&
            !may_have_purged(w, from_ms, l->seen_ms))
            FAIL(w, "D2, D3: the offsets %td and %td share id %" PRId64 " within the window",
                 earlier - w->log.at, l - w->log.at, id);
        w->tally.stored_again++;
    }
    free(latest);
}

/* ---- the replicas' tables ---- */

static void each_replica(struct dedup_workload *w, void (*each)(void *arg, struct partition *p))
{
    for (int n = 1; n <= flotilla_brokers(w->f); n++)
        if (flotilla_is_member(w->f, BROKER(n)))
            catalog_each(flotilla_broker(w->f, n)->catalog, each, w);
}

static void check_table(void *arg, struct partition *p)
{
    struct dedup_workload *w = arg;
    const struct dedup_table *t = partition_dedup_table(p);
    if (t == NULL || strcmp(partition_spec(p)->topic, DEDUP_QUEUE) != 0) return;
    struct partition_facts f;
    partition_facts(p, &f);
    if (f.role != REPLICA_LEADER && t->end_offset > f.high_watermark)
        FAIL(w, "D5: a follower's table ends at %" PRIu64 ", beyond its high watermark",
             t->end_offset);
    for (uint64_t at = f.log_start_offset;
         at < f.high_watermark && at < t->end_offset && at < w->log.n; at++) {
        const struct logged *l = &w->log.at[at];
        const struct dedup_row *row = dedup_table_at(t, at);
        if (l->attempt == UNKNOWN) continue;
        if (row != NULL && memcmp(&row->digest, &l->digest, sizeof l->digest) != 0)
            FAIL(w, "D5: a table has another id at offset %" PRIu64 " than the log", at);
        int64_t earliest_ms = w->attempts.at[l->attempt].requested_ms + w->clock_min_ms - STEP_MS;
        if (row == NULL && t->omitted_ms < earliest_ms && t->omitted_future_ms == 0)
            FAIL(w, "D5: a table lacks the id at offset %" PRIu64 ", and does not know that", at);
        w->tally.followers_rows += row != NULL && f.role != REPLICA_LEADER;
    }
}

static void lose_table(void *arg, struct partition *p)
{
    dedup_forget(p);
}

void dedup_workload_lose_tables(struct dedup_workload *w)
{
    each_replica(w, lose_table);
}

/* ---- the clients ---- */

static void start(struct client *c, struct sim_http_request q, json_t *take_body,
                  void (*on_response)(struct client *c, int status, const json_t *body))
{
    char *text = take_body != NULL ? json_dumps(take_body, JSON_COMPACT) : NULL;
    q.broker = 1 + (int)dice(c->workload, flotilla_brokers(c->workload->f));
    q.body = slice_of_text(text);
    c->on_response = on_response;
    c->request = sim_http_start(c->workload->f, &q);
    json_decref(take_body);
    free(text);
}

static void call_sqs(struct client *c, const char *operation, json_t *take_body,
                     void (*on_response)(struct client *c, int status, const json_t *body))
{
    json_object_set_new(take_body, "QueueUrl", json_string(DEDUP_QUEUE));
    start(c, (struct sim_http_request){ .sqs_operation = operation }, take_body, on_response);
}

/* The newest ids race with their originals, and older ones meet purges and the end of the window. */
static int64_t draw_id(struct dedup_workload *w)
{
    if (w->ids_n == 0 || dice(w, 2) == 0) return w->ids_n++;
    return w->ids_n - 1 - dice(w, dice(w, 2) == 0 && w->ids_n > 4 ? 4 : w->ids_n);
}

static void on_sent(struct client *c, int status, const json_t *body)
{
    struct dedup_workload *w = c->workload;
    const json_t *results = json_object_get(body, "offsets");
    if (status == 422) FAIL(w, "a valid send is rejected: %s", json_dumps(body, 0));
    for (size_t i = 0; i < json_array_size(results); i++) {
        struct attempt *a = &w->attempts.at[c->first_attempt + i];
        a->offset = number_of(json_array_get(results, i), "offset");
        a->is_duplicate = json_is_true(json_object_get(json_array_get(results, i), "duplicate"));
        if (a->offset == UNKNOWN && status == 200)
            FAIL(w, "an acknowledged record has no offset: %s", json_dumps(body, 0));
        if (a->offset == UNKNOWN) continue;
        if (!a->is_duplicate) note_logged(w, a->offset, a - w->attempts.at);
        ++*(a->is_duplicate ? &w->tally.duplicates : &w->tally.stored);
    }
}

static void send_batch(struct client *c)
{
    struct dedup_workload *w = c->workload;
    json_t *records = json_array();
    c->first_attempt = w->attempts.n;
    for (int64_t n = 1 + dice(w, BATCH_MAX); n > 0; n--) {
        struct attempt a = { draw_id(w), now_ms(w), .offset = UNKNOWN };
        json_array_append_new(records,
                              json_pack("{s:{s:I,s:o},s:{s:o}}", "value", "attempt",
                                        (json_int_t)w->attempts.n, "padding",
                                        json_sprintf("%*s", w->opts.padding_bytes, ""), "headers",
                                        HEADER_DEDUP_ID, json_sprintf("id-%" PRId64, a.id)));
        ARRAY_APPEND(&w->attempts, a);
    }
    start(c, (struct sim_http_request){ .target = "/topics/" DEDUP_QUEUE },
          json_pack("{s:o}", "records", records), on_sent);
}

static void on_read(struct client *c, int status, const json_t *body)
{
    struct dedup_workload *w = c->workload;
    for (size_t i = 0; i < json_array_size(body); i++) {
        const json_t *record = json_array_get(body, i);
        int64_t offset = number_of(record, "offset");
        int64_t attempt = number_of(json_object_get(record, "value"), "attempt");
        if (attempt == UNKNOWN || (offset > c->position && w->purges.n == 0))
            FAIL(w, "D4: offset %" PRId64 " is not a sender's record", c->position);
        note_logged(w, offset, attempt);
        if (offset >= c->position) c->position = offset + 1;
    }
    c->has_lost_place = status >= 400 && status < 500;
}

static void read_log(struct client *c)
{
    char target[128] = "/topics/" DEDUP_QUEUE "/partitions/0/records";
    size_t n = strlen(target);
    if (!c->has_lost_place)
        snprintf(target + n, sizeof target - n, "?offset=%" PRId64, c->position);
    start(c, (struct sim_http_request){ .target = target }, NULL, on_read);
}

static void on_received(struct client *c, int status, const json_t *body)
{
    const struct dedup_workload *w = c->workload;
    const json_t *messages = json_object_get(body, "Messages");
    for (size_t i = 0; i < json_array_size(messages); i++) {
        const json_t *m = json_array_get(messages, i);
        json_t *value = json_loads(json_string_value(json_object_get(m, "Body")), 0, NULL);
        bool is_first = w->log.n == 0 || w->log.at[0].attempt == number_of(value, "attempt");
        json_decref(value);
        if (w->opts.keeps_first && is_first) continue;
        json_array_append_new(c->handles,
                              json_pack("{s:o,s:O}", "Id", json_sprintf("%zu", i), "ReceiptHandle",
                                        json_object_get(m, "ReceiptHandle")));
    }
    if (json_array_size(messages) > 0) c->resume_ms = 0;
}

static void on_deleted(struct client *c, int status, const json_t *body)
{
    c->workload->tally.deleted += json_array_size(json_object_get(body, "Successful"));
    c->resume_ms = 0;
}

static void work(struct client *c)
{
    if (json_array_size(c->handles) == 0)
        call_sqs(c, "ReceiveMessage", json_pack("{s:i}", "MaxNumberOfMessages", 10), on_received);
    else
        call_sqs(c, "DeleteMessageBatch", json_pack("{s:O}", "Entries", c->handles), on_deleted);
    json_array_clear(c->handles);
}

static void on_purged(struct client *c, int status, const json_t *body)
{
    struct dedup_workload *w = c->workload;
    struct purge *p = &w->purges.at[w->purges.n - 1];
    p->ended_ms = now_ms(w) + (status == 200 ? 0 : LATE_PURGE_MS);
    if (status == 200) p->removed_offset = (int64_t)c->log_n;
    w->tally.purges += status == 200;
    c->resume_ms = now_ms(w) + dice(w, w->opts.purge_pause_ms);
}

static void purge(struct client *c)
{
    struct dedup_workload *w = c->workload;
    if (w->opts.purge_pause_ms == 0) return;
    const struct purge p = { now_ms(w), .ended_ms = INT64_MAX };
    ARRAY_APPEND(&w->purges, p);
    c->log_n = w->log.n;
    call_sqs(c, "PurgeQueue", json_object(), on_purged);
}

/* Returns whether a request is in flight. */
static bool client_step(struct client *c)
{
    struct dedup_workload *w = c->workload;
    if (c->request != NULL) {
        int status = sim_http_poll(c->request);
        if (status == 0) return true;
        c->resume_ms = now_ms(w) + dice(w, w->opts.pause_ms);
        c->on_response(c, status, status > 0 ? sim_http_json(c->request) : NULL);
        sim_http_free(c->request);
        c->request = NULL;
    }
    if (!w->is_pausing && now_ms(w) >= c->resume_ms) c->act(c);
    return c->request != NULL;
}

static void step(void *arg)
{
    struct dedup_workload *w = arg;
    bool is_busy = false;
    note_clocks(w);
    if (++w->steps_n % TABLE_CHECK_STEPS == 0) each_replica(w, check_table);
    for (size_t i = 0; i < CLIENTS; i++) is_busy |= client_step(&w->clients[i]);
    w->is_paused = w->is_pausing && !is_busy;
    if (!w->is_paused) sim_at(w->sim, STEP_MS, step, w);
}

/* ---- lifetime ---- */

static void create_queue(struct flotilla *f)
{
    static const char *const settings[] = { TOPIC_QUEUE_DEDUPLICATE,
                                            "true",
                                            TOPIC_QUEUE_RETENTION,
                                            "true",
                                            TOPIC_QUEUE_GROUP,
                                            "dedup-workers",
                                            "retention.bytes",
                                            "-1",
                                            NULL };
    struct kafka *admin = kafka_new(f, "dedup-admin", (const int[]){ 1, 0 });
    int16_t error = kafka_create_configured(admin, DEDUP_QUEUE, 1, settings, PATIENCE_MS, NULL);
    ASSERT(error == 0);
    kafka_free(admin);
}

struct dedup_workload *dedup_workload_new(struct flotilla *f, struct dedup_workload_opts opts)
{
    struct dedup_workload *w = malloc(sizeof *w);
    ASSERT(w != NULL);
    *w = (struct dedup_workload){ f, flotilla_sim(f), opts, .clock_min_ms = INT64_MAX,
                                  .clock_max_ms = INT64_MIN };
    create_queue(f);
    for (size_t i = 0; i < CLIENTS; i++)
        w->clients[i] = (struct client){ w, send_batch, .handles = json_array() };
    w->clients[SENDERS].act = read_log;
    w->clients[SENDERS + 1].act = work;
    w->clients[SENDERS + 2].act = purge;
    w->clients[SENDERS + 2].resume_ms = now_ms(w) + dice(w, opts.purge_pause_ms + 1);
    step(w);
    return w;
}

static bool is_paused(void *arg)
{
    return ((const struct dedup_workload *)arg)->is_paused;
}

void dedup_workload_pause(struct dedup_workload *w)
{
    w->is_pausing = true;
    if (!flotilla_run_until(w->f, is_paused, w, PATIENCE_MS))
        FAIL(w, "a request to %s never ends", DEDUP_QUEUE);
}

void dedup_workload_resume(struct dedup_workload *w, struct flotilla *f)
{
    ASSERT(w->is_paused);
    w->f = f;
    w->is_pausing = false;
    step(w);
}

static bool has_progressed(void *arg)
{
    const struct dedup_workload *w = arg;
    return w->tally.stored > w->tally_before_judge.stored + 10 &&
           w->tally.duplicates > w->tally_before_judge.duplicates + 10;
}

struct dedup_tally dedup_workload_judge(struct dedup_workload *w)
{
    w->tally_before_judge = w->tally;
    if (!flotilla_run_until(w->f, has_progressed, w, PATIENCE_MS))
        FAIL(w, "%s takes no sends after the faults have ended", DEDUP_QUEUE);
    dedup_workload_pause(w);
    for (int i = 0; i < 3; i++) { /* the originals whose own responses were lost */
        struct client *reader = &w->clients[SENDERS];
        read_log(reader);
        sim_http_wait(reader->request);
        client_step(reader);
    }
    for (const struct attempt *a = w->attempts.at; a < w->attempts.at + w->attempts.n; a++)
        if (a->is_duplicate) check_duplicate(w, a);
    check_log(w);
    return w->tally;
}

void dedup_workload_free(struct dedup_workload *w)
{
    ASSERT(w->is_paused);
    for (size_t i = 0; i < CLIENTS; i++) json_decref(w->clients[i].handles);
    ARRAY_FREE(&w->attempts);
    ARRAY_FREE(&w->log);
    ARRAY_FREE(&w->purges);
    free(w);
}
