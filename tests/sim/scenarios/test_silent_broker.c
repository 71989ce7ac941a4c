/* A broker stops responding, and the others tell the clients. The invariants:
 *
 * B1  A broker closes a connection only after the silent one has been replaced as a leader.
 * B2  It closes none of a client that is not known to react well, or that has used acks=0.
 * B3  Closing loses no response, so a producer without idempotence writes each record once, in order.
 * B4  A broker closes at most RECONNECTS_MAX connections of a client in a round, and at most
 *     RECONNECTS_PER_STEP of all clients in a step. One broker causes a bounded number of rounds.
 * B5  Metadata never hides a broker that it names as a leader (patient_producer.c asserts it).
 * B6  A producer learns of a new leader only together with the loss of the old one, so no record
 *     overtakes another. That holds on a connection of any age.
 * B7  A broker that leads again executes no request that was sent to it during its silence,
 *     whatever the replication of its other partitions.
 * B8  Metadata hides no broker from an admin client that names no topic. One that was given a
 *     hidden broker is disconnected when that broker returns.
 * B9  Until the silent broker's session has ended, only a connection that is known to consume or to
 *     write with a producer id is closed or told. B6 and B8 begin then for the others. */
#include "broker/handlers/client_reconnects.h"
#include "broker/handlers/silent_brokers.h"
#include "common/net/listener.h"
#include "common/node/node.h"
#include "common/rpc/service.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/elect_leaders.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/cluster/patient_producer.h"
#include "tests/sim/cluster/sim_http.h"

#define TOPIC "t"
#define ROUND_LINE "telling clients to leave a silent broker"
enum { BROKERS = 3, PARTITIONS = PATIENT_PARTITIONS, SEEDS = 8, CLIENTS_MAX = 200 };
enum { PATIENCE_MS = 20000, STEP_MS = 100, SESSION_MS = 9000, SHORT_STALL_MS = 6000 };

struct client {
    struct world *world;
    struct patient_producer *producer;
    int closes[BROKERS + 1];
};

struct world {
    struct flotilla *f;
    struct kafka *k;
    int victim, survivor;
    int32_t lost; /* the partition that the victim leads */
    bool victim_may_lead;
    struct client clients[CLIENTS_MAX];
    size_t clients_n, closes_n;
    uint64_t closes_ms[BROKERS * RECONNECTS_MAX * CLIENTS_MAX]; /* by the survivor */
};

static struct sim_process *process_of(const struct world *w, int broker)
{
    return flotilla_process(w->f, BROKER(broker));
}

static uint64_t now_ms(const struct world *w)
{
    return sim_now_ms(flotilla_sim(w->f));
}

static void on_closed(void *arg, int broker)
{
    struct client *c = arg;
    struct world *w = c->world;
    if (broker == w->victim) return;
    c->closes[broker]++;
    if (broker == w->survivor) w->closes_ms[w->closes_n++] = now_ms(w);
    for (int32_t p = 0; p < PARTITIONS && !w->victim_may_lead; p++)
        assert_int_not_equal(flotilla_partition_leader(w->f, TOPIC, p), w->victim); /* B1 */
}

static struct client *add_client(struct world *w, struct patient_producer_opts opts)
{
    struct client *c = &w->clients[w->clients_n++];
    if (opts.topic == NULL) opts.topic = TOPIC;
    if (opts.software_name == NULL) opts.software_name = "librdkafka";
    if (opts.software_version == NULL) opts.software_version = "2.16.0";
    if (opts.pause_ms == 0) opts.pause_ms = 20;
    opts.on_closed = on_closed;
    opts.arg = c;
    c->world = w;
    c->producer = patient_producer_new(w->k, &opts);
    return c;
}

static int closes_of(const struct client *c)
{
    return c->closes[1] + c->closes[2] + c->closes[3];
}

static const struct patient_partition *partition_of(const struct client *c, int32_t partition)
{
    return patient_producer_partition(c->producer, partition);
}

static bool has_resumed(const struct world *w, const struct client *c)
{
    return now_ms(w) - partition_of(c, w->lost)->acked_ms < 1000;
}

static void world_begin(struct world *w, uint64_t seed, const char *setting)
{
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = BROKERS,
                                  .broker_sets = { setting } };
    *w = (struct world){ .f = flotilla_new(seed, &opts), .lost = (int32_t)(seed % PARTITIONS) };
    flotilla_start_all(w->f);
    flotilla_settle(w->f, PATIENCE_MS);
    w->k = kafka_new(w->f, "client", (const int[]){ 1, 2, 3, 0 });
    create(w->k, TOPIC, PARTITIONS, BROKERS);
    flotilla_run(w->f, 3000);
    w->victim = flotilla_partition_leader(w->f, TOPIC, w->lost);
    w->survivor = w->victim % BROKERS + 1;
}

static void world_end(struct world *w)
{
    for (size_t i = 0; i < w->clients_n; i++) patient_producer_free(w->clients[i].producer);
    end(w->f, w->k);
}

static void cut_from_brokers(const struct world *w)
{
    for (int n = 1; n <= BROKERS; n++)
        if (n != w->victim) sim_cut(process_of(w, w->victim), process_of(w, n), SIM_BOTH_WAYS);
}

/* The victim hangs, or its network drops all packets. */
static void go_silent(const struct world *w)
{
    struct sim_process *victim = process_of(w, w->victim);
    flotilla_run(w->f, 2000 + sim_random(flotilla_sim(w->f), 1000));
    if (flotilla_seed(w->f) % 2 == 0) {
        sim_process_pause(victim);
        return;
    }
    cut_from_brokers(w);
    sim_cut(victim, flotilla_process(w->f, CONTROLLER(1)), SIM_BOTH_WAYS);
    sim_cut(victim, kafka_process(w->k), SIM_BOTH_WAYS);
}

static void expect_exact_logs_on_survivors(struct world *w, const struct client *c)
{
    patient_producer_stop(c->producer);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        assert_int_equal(partition_of(c, p)->overtaking, 0); /* B6 */
        if (p == w->lost) continue;
        assert_int_equal(partition_of(c, p)->misplaced, 0); /* B3 */
        assert_int_equal(blocking_log_end(w->k, TOPIC, p), partition_of(c, p)->acked);
    }
}

/* With a long way to the client, requests and responses are always under way at a close. */
static void resume_without_duplicates(void *arg, uint64_t seed)
{
    static struct world w;
    world_begin(&w, seed, NULL);
    for (int n = 1; n <= BROKERS; n++)
        sim_link_delay(process_of(&w, n), kafka_process(w.k), SIM_BOTH_WAYS,
                       (struct sim_range){ 1000, 20000 });
    const struct patient_producer_opts *opts = arg;
    uint64_t untold_ms = opts->is_idempotent ? 0 : SESSION_MS;
    struct client *c = add_client(&w, *opts);
    go_silent(&w);
    flotilla_run(w.f, SHORT_STALL_MS);
    if (!opts->is_idempotent) assert_int_equal(closes_of(c), 0); /* B9 */
    flotilla_run(w.f, untold_ms + 6000);
    assert_true(has_resumed(&w, c));
    assert_in_range(partition_of(c, w.lost)->longest_gap_ms, 0, untold_ms + 7000);
    assert_true(closes_of(c) > 0);
    for (int n = 1; n <= BROKERS; n++) assert_in_range(c->closes[n], 0, RECONNECTS_MAX); /* B4 */
    expect_exact_logs_on_survivors(&w, c);
    world_end(&w);
}

TEST(librdkafka_resumes_and_the_healthy_partitions_get_each_record_once)
{
    struct patient_producer_opts omitted = { .software_version = "2.16.0", .pause_ms = 4 };
    struct patient_producer_opts moved = { .software_version = "2.0.2", .pause_ms = 4 };
    sim_for_seeds(1, SEEDS / 2, resume_without_duplicates, &omitted);
    sim_for_seeds(1, 2, resume_without_duplicates, &moved);
}

TEST(an_idempotent_producer_resumes_before_the_session_ends)
{
    struct patient_producer_opts opts = { .is_idempotent = true, .pause_ms = 4 };
    sim_for_seeds(1, SEEDS / 2, resume_without_duplicates, &opts);
}

TEST(only_known_clients_are_disconnected)
{
    static const struct {
        const char *name, *version;
        bool is_known;
    } rows[] = {
        { "confluent-kafka-python", "2.16.2-rdkafka-2.16.0", true },
        { "confluent-kafka-go", "2.3.0", true },
        { "rdkafka-ruby", "0.22.2-librdkafka-2.8.0", true },
        { "librdkafka", "1.9.2", false },
        { "librdkafka", "unknown", false },
        { "apache-kafka-java", "4.4.0", false },
        { "kgo", "2.16.0", false },
    };
    static struct world w;
    world_begin(&w, 1, NULL);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        add_client(&w, (struct patient_producer_opts){ .software_name = rows[i].name,
                                                       .software_version = rows[i].version,
                                                       .is_idempotent = true });
    go_silent(&w);
    flotilla_run(w.f, 8000);
    for (size_t i = 0; i < w.clients_n; i++)
        assert_int_equal(closes_of(&w.clients[i]) > 0, rows[i].is_known); /* B2 */
    world_end(&w);
}

TEST(a_connection_that_has_used_acks_0_stays_open_and_loses_nothing)
{
    static struct world w;
    world_begin(&w, 1, NULL);
    struct client *c = add_client(&w, (struct patient_producer_opts){ .uses_acks_0 = true });
    go_silent(&w);
    flotilla_run(w.f, SESSION_MS + 8000);
    assert_int_equal(sim_process_trace_count(process_of(&w, w.survivor), ROUND_LINE), 1);
    assert_int_equal(closes_of(c), 0); /* B2 */
    expect_exact_logs_on_survivors(&w, c);
    world_end(&w);
}

static void on_versions(struct call *c, enum status result, struct reader *body)
{
    assert_int_equal(result, STATUS_OK);
}

static struct link *survivor_link(const struct world *w)
{
    return w->k->brokers[w->survivor - 1].fetch_link;
}

static void name_software(const struct world *w, const char *name)
{
    static struct call call;
    struct api_versions_request q;
    struct writer out;
    api_versions_request_init(&q);
    q.client_software_name = slice_of_text(name);
    q.client_software_version = slice_of_text("2.16.0");
    call_begin(&call, survivor_link(w), API_API_VERSIONS, 3, &out);
    api_versions_request_encode(&out, 3, &q);
    call_send(&call, &out, PATIENCE_MS, on_versions);
}

/* Of a consumer that never asks for Metadata. */
static int count_fetch_errors(const char *software_name)
{
    static struct world w;
    struct arena arena;
    int32_t kept = 0;
    int errors = 0;
    world_begin(&w, 1, NULL);
    while (flotilla_partition_leader(w.f, TOPIC, kept) != w.survivor) kept++;
    arena_init(&arena, MIB(16));
    name_software(&w, software_name);
    go_silent(&w);
    for (int i = 0; i < 100; i++, flotilla_run(w.f, 100)) {
        struct fetch_partition_result result;
        int16_t error = blocking_fetch(w.k, TOPIC, kept, 0, &arena, &result);
        if (error == KAFKA_NONE) continue;
        assert_int_equal(error, KAFKA_NOT_LEADER_OR_FOLLOWER);
        assert_int_not_equal(flotilla_partition_leader(w.f, TOPIC, w.lost), w.victim); /* B1 */
        errors++;
    }
    arena_close(&arena);
    world_end(&w);
    return errors;
}

TEST(a_known_consumer_keeps_its_connection_and_gets_few_retriable_errors)
{
    assert_int_equal(count_fetch_errors("librdkafka"), FETCH_ERRORS_MAX); /* B4 */
    assert_int_equal(count_fetch_errors("apache-kafka-java"), 0);         /* B2 */
}

TEST(a_client_that_connects_after_the_repeats_stays_connected)
{
    static struct world w;
    world_begin(&w, 1, NULL);
    go_silent(&w);
    flotilla_run(w.f, SESSION_MS + 3000 + RECONNECT_REPEATS_MS);
    struct client *c = add_client(&w, (struct patient_producer_opts){ 0 });
    flotilla_run(w.f, 8000);
    assert_true(has_resumed(&w, c));
    assert_int_equal(closes_of(c), 0);
    world_end(&w);
}

TEST(without_reconnect_clients_a_client_waits_for_its_own_timeout)
{
    static struct world w;
    world_begin(&w, 1, "reconnect_clients=false");
    struct client *c = add_client(&w, (struct patient_producer_opts){ 0 });
    go_silent(&w);
    flotilla_run(w.f, 15000);
    assert_false(has_resumed(&w, c));
    assert_int_equal(closes_of(c), 0);
    world_end(&w);
}

static void expect_no_round(struct world *w)
{
    flotilla_run(w->f, 15000);
    assert_int_equal(closes_of(&w->clients[0]), 0);
    for (int n = 1; n <= BROKERS; n++)
        if (n != w->victim)
            assert_int_equal(sim_process_trace_count(process_of(w, n), ROUND_LINE), 0);
    world_end(w);
}

static void begin_with_a_client(struct world *w)
{
    world_begin(w, 1, NULL);
    add_client(w, (struct patient_producer_opts){ .is_idempotent = true });
    flotilla_run(w->f, 2000);
}

TEST(a_crash_a_shutdown_and_a_short_pause_disconnect_no_client)
{
    static struct world w;
    begin_with_a_client(&w);
    flotilla_kill(w.f, BROKER(w.victim), SIM_KILL);
    expect_no_round(&w);
    begin_with_a_client(&w);
    flotilla_stop(w.f, BROKER(w.victim));
    expect_no_round(&w);
    begin_with_a_client(&w);
    sim_process_stall(process_of(&w, w.victim), 700);
    expect_no_round(&w);
}

static void elect_preferred_leaders(const struct world *w)
{
    struct elect_leaders_request q = { .topics.is_null = true, .timeout_ms = 3000 };
    struct blocking_call call;
    struct arena arena;
    arena_init(&arena, MIB(1));
    elect_leaders_request_encode(blocking_call_begin(&call, w->k, w->survivor, API_ELECT_LEADERS,
                                                     2),
                                 2, &q);
    assert_true(blocking_call_run(&call, &arena));
    arena_close(&arena);
}

static void lead_again(const struct world *w)
{
    for (int i = 0; flotilla_partition_leader(w->f, TOPIC, w->lost) != w->victim; i++) {
        assert_in_range(i, 0, 100);
        elect_preferred_leaders(w);
        flotilla_run(w->f, 200);
    }
    flotilla_run(w->f, 200);
}

/* The survivor sees one of the victim's partitions move to the third broker, and cannot reach the
 * victim, which leads on for the others. */
TEST(a_broker_that_only_one_other_cannot_reach_is_not_hidden)
{
    static struct world w;
    world_begin(&w, 1, NULL);
    int third = 1 + 2 + 3 - w.victim - w.survivor;
    struct sysadmin *admin = sysadmin_new(w.f, "admin");
    char text[512];
    create(w.k, "other", PARTITIONS, BROKERS);
    flotilla_run(w.f, 2000);
    sim_cut(process_of(&w, w.victim), process_of(&w, w.survivor), SIM_BOTH_WAYS);
    int32_t brokers[] = { third, w.victim, w.survivor };
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    q.topic = slice_of_text(TOPIC);
    q.partition = w.lost;
    q.brokers = (struct int32_array){ .at = brokers, .n = BROKERS };
    if (sysadmin_command(admin, &q, PATIENCE_MS, text) != 0) fail_msg("%s", text);
    q.kind = ADMIN_COMMAND_KIND_PARTITION_ELECT;
    if (sysadmin_command(admin, &q, PATIENCE_MS, text) != 0) fail_msg("%s", text);
    flotilla_run(w.f, 15000);
    assert_int_equal(flotilla_partition_leader(w.f, TOPIC, w.lost), third);
    assert_int_equal(sim_process_trace_count(process_of(&w, w.survivor), ROUND_LINE), 0);
    sysadmin_free(admin);
    world_end(&w);
}

TEST(a_broker_that_clients_still_use_as_a_sole_replica_is_listed_to_them)
{
    static struct world w;
    world_begin(&w, 1, NULL);
    create(w.k, "single", PARTITIONS, 1);
    struct client *c = add_client(&w, (struct patient_producer_opts){ .topic = "single" });
    add_client(&w, (struct patient_producer_opts){
                       .topic = "single", .software_name = "", .is_admin = true }); /* B5 */
    flotilla_run(w.f, 2000);
    cut_from_brokers(&w);
    flotilla_run(w.f, 12000);
    assert_int_equal(sim_process_trace_count(process_of(&w, w.survivor), ROUND_LINE), 1);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        assert_int_equal(partition_of(c, p)->misplaced, 0);
        assert_in_range(now_ms(&w) - partition_of(c, p)->acked_ms, 0, 1000);
    }
    for (int n = 1; n <= BROKERS; n++) assert_in_range(c->closes[n], 0, RECONNECTS_MAX); /* B4 */
    world_end(&w);
}

static void write_beside_a_small_topic(void *replicas, uint64_t seed)
{
    static struct world w;
    world_begin(&w, seed, NULL);
    create(w.k, "small", PARTITIONS, *(int16_t *)replicas);
    flotilla_run(w.f, 3000);
    while (w.clients_n < 4)
        add_client(&w, (struct patient_producer_opts){ .other_topic = "small",
                                                       .is_idempotent = w.clients_n % 2 == 0 });
    go_silent(&w);
    flotilla_run(w.f, SESSION_MS + 6000);
    for (size_t i = 0; i < w.clients_n; i++) {
        assert_int_equal(partition_of(&w.clients[i], w.lost)->overtaking, 0); /* B6 */
        assert_int_equal(closes_of(&w.clients[i]), 0);
    }
    world_end(&w);
}

TEST(a_producer_that_also_uses_a_topic_with_fewer_than_three_replicas_keeps_its_order)
{
    for (int16_t replicas = 1; replicas <= 2; replicas++)
        sim_for_seeds(1, 2, write_beside_a_small_topic, &replicas);
}

struct listing {
    struct call call;
    int32_t node_id, port; /* -1: the broker is omitted */
    bool is_done;
};

static void on_listing(struct call *c, enum status result, struct reader *body)
{
    struct listing *l = CONTAINER_OF(c, struct listing, call);
    struct metadata_response a;
    struct arena arena;
    assert_int_equal(result, STATUS_OK);
    arena_init(&arena, MIB(1));
    metadata_response_decode(body, 12, &arena, &a);
    for (uint32_t i = 0; i < a.brokers.n; i++)
        if (a.brokers.at[i].node_id == l->node_id) l->port = a.brokers.at[i].port;
    arena_close(&arena);
    l->is_done = true;
}

/* Asks the survivor for the topic, with "" for all topics, or with NULL for the brokers alone. */
static int32_t victim_port(const struct world *w, const char *topic)
{
    struct listing l = { .node_id = w->victim, .port = -1 };
    struct metadata_topic asked = { .name = slice_of_text(topic) };
    struct metadata_request q = { .topics = { .at = &asked, .n = topic != NULL } };
    if (topic != NULL && topic[0] == '\0') q = (struct metadata_request){ .topics.is_null = true };
    struct writer out;
    call_begin(&l.call, survivor_link(w), API_METADATA, 12, &out);
    metadata_request_encode(&out, 12, &q);
    call_send(&l.call, &out, PATIENCE_MS, on_listing);
    while (!l.is_done) flotilla_run(w->f, 1);
    return l.port;
}

TEST(metadata_hides_the_broker_with_a_topic_and_lists_it_without_one)
{
    static struct world w;
    begin_with_a_client(&w);
    go_silent(&w);
    flotilla_run(w.f, 4000);
    name_software(&w, "librdkafka");
    assert_true(victim_port(&w, TOPIC) > 0); /* B9 */
    flotilla_run(w.f, SESSION_MS - 3000);
    assert_true(victim_port(&w, NULL) > 0);      /* B8 */
    assert_int_equal(victim_port(&w, TOPIC), 0); /* B6 */
    assert_true(victim_port(&w, "") > 0);        /* B8 */
    world_end(&w);
}

TEST(a_producer_that_connects_during_a_round_never_gets_the_silent_broker)
{
    static struct world w;
    begin_with_a_client(&w);
    go_silent(&w);
    flotilla_run(w.f, SESSION_MS + 1000);
    struct client *c = add_client(&w, (struct patient_producer_opts){ 0 });
    flotilla_run(w.f, 8000);
    struct patient_listings listings = patient_producer_listings(c->producer);
    assert_true(has_resumed(&w, c));
    assert_int_equal(listings.incomplete, listings.all); /* B6 */
    world_end(&w);
}

TEST(an_admin_client_that_got_a_hidden_broker_is_disconnected_once_when_it_returns)
{
    static struct world w;
    world_begin(&w, 2, NULL);
    struct client *c =
        add_client(&w, (struct patient_producer_opts){ .is_admin = true, .pause_ms = 600000 });
    go_silent(&w);
    flotilla_run(w.f, SESSION_MS + 1000);
    for (int i = 0; i < 20; i++, flotilla_run(w.f, 100)) patient_producer_refresh(c->producer);
    assert_true(patient_producer_listings(c->producer).incomplete > 0);
    assert_int_equal(closes_of(c), 0);
    w.victim_may_lead = true;
    sim_process_resume(process_of(&w, w.victim));
    flotilla_run(w.f, 10000);
    assert_int_equal(c->closes[w.survivor], 1); /* B8 */
    world_end(&w);
}

TEST(many_clients_are_disconnected_at_a_bounded_pace)
{
    static struct world w;
    world_begin(&w, 1, NULL);
    while (w.clients_n < CLIENTS_MAX)
        add_client(&w, (struct patient_producer_opts){ .pause_ms = 500, .is_idempotent = true });
    go_silent(&w);
    flotilla_run(w.f, 15000);
    size_t resumed = 0;
    for (size_t i = 0; i < w.clients_n; i++) resumed += has_resumed(&w, &w.clients[i]);
    assert_in_range(resumed, CLIENTS_MAX * 90 / 100, CLIENTS_MAX);
    assert_in_range(w.closes_n, CLIENTS_MAX / 4, CLIENTS_MAX * RECONNECTS_MAX);
    for (size_t i = 2 * RECONNECTS_PER_STEP; i < w.closes_n; i++) /* B4 */
        assert_true(w.closes_ms[i] - w.closes_ms[i - 2 * RECONNECTS_PER_STEP] >= STEP_MS);
    world_end(&w);
}

TEST(a_broker_that_pauses_again_and_again_causes_few_rounds)
{
    static struct world w;
    begin_with_a_client(&w);
    w.victim_may_lead = true;
    uint64_t began_ms = now_ms(&w);
    size_t pauses = 0;
    for (; now_ms(&w) - began_ms < 2 * SILENT_BROKER_INTERVAL_MS; pauses++) {
        lead_again(&w);
        sim_process_stall(process_of(&w, w.victim), 3500);
        flotilla_run(w.f, 4000);
    }
    assert_in_range(pauses, 6, 100);
    assert_in_range(sim_process_trace_count(process_of(&w, w.survivor), ROUND_LINE), 2, 4); /* B4 */
    world_end(&w);
}

static struct sim_http *start_http(const struct world *w, const char *sqs_operation,
                                   const char *target, const char *body)
{
    return sim_http_start(w->f, &(struct sim_http_request){ .broker = w->survivor,
                                                            .sqs_operation = sqs_operation,
                                                            .target = target,
                                                            .body = slice_of_text(body) });
}

static void expect_ok(struct sim_http *take_call)
{
    assert_int_equal(sim_http_wait(take_call), 200);
    sim_http_free(take_call);
}

static void expect_no_old_link(void *healed_us, struct connection *c)
{
    const struct caller *caller = connection_user(c);
    if (caller != NULL && caller->said_hello && caller->greeting.process.role == PROCESS_BROKER)
        assert_true(connection_active_us(c) >= *(uint64_t *)healed_us); /* B7 */
}

/* A late write of the HTTP API is idempotent and leaves no trace, but a late receive would not be. */
static void expect_no_old_links(void *healed_us, struct listener *l)
{
    if (listener_is_internal(l)) listener_each(l, expect_no_old_link, healed_us);
}

/* The victim leads again before the kernels of the clients and of the relaying broker retransmit. */
static void return_before_the_retransmissions(void *small_topic, uint64_t seed)
{
    static struct world w;
    char body[64];
    world_begin(&w, seed, NULL);
    if (small_topic != NULL) {
        create(w.k, small_topic, PARTITIONS, 1);
        flotilla_run(w.f, 3000);
    }
    struct sim_process *victim = process_of(&w, w.victim);
    struct client *c = add_client(&w, (struct patient_producer_opts){ 0 });
    go_silent(&w);
    if (sim_process_is_paused(victim)) { /* as a whole virtual machine is */
        sim_cut(victim, kafka_process(w.k), SIM_BOTH_WAYS);
        cut_from_brokers(&w);
    }
    snprintf(body, sizeof body, "{\"records\":[{\"partition\":%d,\"value\":1}]}", w.lost);
    struct sim_http *call = start_http(&w, NULL, "/topics/" TOPIC, body);
    w.survivor = 1 + 2 + 3 - w.victim - w.survivor; /* either may become the successor */
    expect_ok(start_http(&w, NULL, "/topics/" TOPIC, body));
    expect_ok(call);
    flotilla_run(w.f, SESSION_MS);
    for (int i = 0; small_topic != NULL && i < 20; i++, flotilla_run(w.f, 50))
        patient_producer_refresh(c->producer); /* no round covers it */
    flotilla_run(w.f, small_topic != NULL ? 6000 : 7000);
    assert_true(has_resumed(&w, c));
    patient_producer_stop(c->producer);
    int64_t end_offset = blocking_log_end(w.k, TOPIC, w.lost);
    w.victim_may_lead = true;
    sim_heal(victim, process_of(&w, flotilla_partition_leader(w.f, TOPIC, w.lost)), SIM_BOTH_WAYS);
    sim_heal(victim, flotilla_process(w.f, CONTROLLER(1)), SIM_BOTH_WAYS);
    if (sim_process_is_paused(victim)) sim_process_resume(victim);
    const struct node *node = flotilla_node(w.f, BROKER(w.victim));
    uint64_t healed_us = env_now_us(node->env);
    lead_again(&w);
    service_each_listener(node->service, expect_no_old_links, &healed_us);
    sim_heal_all(flotilla_sim(w.f));
    flotilla_run(w.f, 10000);
    assert_int_equal(blocking_log_end(w.k, TOPIC, w.lost), end_offset); /* B7 */
    world_end(&w);
}

TEST(a_broker_that_leads_again_writes_no_late_copy_of_a_repeated_request)
{
    sim_for_seeds(1, 4, return_before_the_retransmissions, NULL);
}

TEST(a_broker_with_a_sole_replica_writes_no_late_copy_either)
{
    char small_topic[] = "small";
    sim_for_seeds(1, 4, return_before_the_retransmissions, small_topic);
}

static void call_across_the_silence(void *arg, uint64_t seed)
{
    static struct world w;
    world_begin(&w, seed, NULL);
    expect_ok(start_http(&w, "CreateQueue", NULL, "{\"QueueName\":\"q\"}"));
    flotilla_run(w.f, 1000);
    w.victim = flotilla_partition_leader(w.f, "q", 0);
    w.survivor = w.victim % BROKERS + 1;
    struct sim_http *poll =
        start_http(&w, "ReceiveMessage", NULL, "{\"QueueUrl\":\"q\",\"WaitTimeSeconds\":20}");
    go_silent(&w);
    uint64_t silent_ms = now_ms(&w);
    flotilla_run(w.f, seed % SEEDS * 200);
    struct sim_http *calls[PARTITIONS + 1];
    calls[PARTITIONS] =
        start_http(&w, "SendMessage", NULL, "{\"QueueUrl\":\"q\",\"MessageBody\":\"job\"}");
    for (int p = 0; p < PARTITIONS; p++) {
        char body[64];
        snprintf(body, sizeof body, "{\"records\":[{\"partition\":%d,\"value\":1}]}", p);
        calls[p] = start_http(&w, NULL, "/topics/" TOPIC, body);
    }
    for (int i = 0; i <= PARTITIONS; i++) expect_ok(calls[i]);
    assert_int_equal(sim_http_wait(poll), 200);
    assert_int_equal(json_array_size(json_object_get(sim_http_json(poll), "Messages")), 1);
    sim_http_free(poll);
    assert_in_range(now_ms(&w) - silent_ms, 0, 5000);
    world_end(&w);
}

TEST(sqs_and_rest_calls_of_a_survivor_are_through_in_five_seconds)
{
    sim_for_seeds(1, SEEDS, call_across_the_silence, NULL);
}
