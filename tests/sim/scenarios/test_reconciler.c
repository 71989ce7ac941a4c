/* What the controllers plan, carried out by real brokers: topics come, grow, move and go while processes
 * join, stop, die and lose their folders; and what a person tells the controllers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/rpc/client.h"
#include "controller/controller.h"
#include "controller/reconcile/reconciler_private.h"
#include "proto/gen/admin_command.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka.h"

struct scene {
    struct flotilla *f;
    struct kafka *k;
    struct sim_process *desk; /* where the person sits */
    struct client *client;
    bool is_closed;
};

/* What must be so; else everything that the nodes say of themselves. */
#define WANT(s, fact)                                                                              \
    do {                                                                                           \
        if (!(fact)) {                                                                             \
            flotilla_print((s)->f);                                                                \
            fail_msg("%s", #fact);                                                                 \
        }                                                                                          \
    } while (0)

static const struct sim_range brisk = { 5, 40 };

/* ---- the scene: controllers 1 to 3, and some of the brokers, run ---- */

static void begin(struct scene *s, uint64_t seed, const struct flotilla_opts *opts, int running)
{
    struct env_address controllers[3];
    *s = (struct scene){ .f = flotilla_new(seed, opts) };
    for (int i = 1; i <= 3; i++) {
        flotilla_start(s->f, CONTROLLER(i));
        flotilla_name(CONTROLLER(i), controllers[i - 1].host);
        controllers[i - 1].port = 9190;
    }
    for (int i = 1; i <= running; i++) flotilla_start(s->f, BROKER(i));
    flotilla_settle(s->f, 20000);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 0 });
    s->desk = sim_process_new(flotilla_sim(s->f), "desk", sim_disk_new(flotilla_sim(s->f), NULL));
    s->client = client_new(&(struct client_opts){
        .env = sim_process_env(s->desk), .controllers = controllers, .controllers_n = 3 });
}

/* Nobody needs to come: what is lost for so long is replaced. */
static void begin_unattended(struct scene *s, int brokers, const char *replace_after)
{
    struct flotilla_opts o = { .controllers = 3, .brokers = brokers };
    o.controller_sets[0] = replace_after;
    begin(s, 1, &o, brokers);
}

static void begin_with(struct scene *s, int brokers, int running)
{
    struct flotilla_opts o = { .controllers = 3, .brokers = brokers };
    begin(s, 1, &o, running);
}

static void on_closed(void *arg)
{
    ((struct scene *)arg)->is_closed = true;
}

static void end(struct scene *s)
{
    kafka_free(s->k);
    client_close(s->client, on_closed, s);
    flotilla_run(s->f, 100);
    assert_true(s->is_closed);
    client_free(s->client);
    flotilla_free(s->f);
}

static void create(struct scene *s, const char *topic, int32_t partitions, int16_t replication)
{
    char why[256] = "";
    int16_t error = kafka_create_topic(s->k, topic, partitions, replication, 20000, why);
    if (error != 0) fail_msg("CreateTopics: %d: %s", error, why);
}

/* ---- what a person says to the controllers ---- */

struct order {
    struct ask ask;
    const struct admin_command_request *q;
    bool is_answered;
    int16_t code;
    char text[512];
};

static void order_encode(struct ask *a, struct writer *w)
{
    admin_command_request_encode(w, 0, CONTAINER_OF(a, struct order, ask)->q);
}

static int16_t order_read(struct reader *body, int32_t *leader_id, char text[512])
{
    struct admin_command_response a;
    struct arena arena;
    arena_init(&arena, KIB(64));
    admin_command_response_decode(body, 0, &arena, &a);
    assert_int_equal(reader_done(body), STATUS_OK);
    arena_close(&arena);
    *leader_id = a.leader_id;
    slice_to_text(a.error_message, text, 512); /* lies in the body */
    return a.error_code;
}

static bool order_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    char text[512];
    return status_of_code(order_read(&body, leader_id, text)) == STATUS_NOT_LEADER;
}

static void on_answer(struct ask *a, enum status result, struct reader *body)
{
    struct order *o = CONTAINER_OF(a, struct order, ask);
    int32_t leader_id;
    o->code = result == STATUS_OK ? order_read(body, &leader_id, o->text) : status_code(result);
    o->is_answered = true;
}

static bool is_answered(void *arg)
{
    return ((struct order *)arg)->is_answered;
}

/* Its status; the words of a refusal are in text (may be NULL). */
static enum status order(struct scene *s, const struct admin_command_request *q, char text[512])
{
    struct order o = { .q = q,
                       .ask = { .api_key = API_ADMIN_COMMAND,
                                .is_idempotent = true,
                                .timeout_ms = 20000,
                                .encode = order_encode,
                                .is_not_leading = order_is_not_leading,
                                .cb = on_answer } };
    ask_start(s->client, &o.ask);
    WANT(s, flotilla_run_until(s->f, is_answered, &o, 30000));
    if (text != NULL) snprintf(text, 512, "%s", o.text);
    return status_of_code(o.code);
}

static struct admin_command_request about(enum admin_command_kind kind, const char *topic,
                                          int32_t broker)
{
    struct admin_command_request q;
    admin_command_request_init(&q);
    q.kind = kind;
    q.topic = slice_of_text(topic);
    q.partition = topic != NULL ? 0 : -1;
    q.broker_id = broker;
    return q;
}

static enum status reassign(struct scene *s, const char *topic, int32_t *brokers, uint32_t n)
{
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_PARTITION_REASSIGN, topic, -1);
    q.brokers = (struct int32_array){ .at = brokers, .n = n };
    return order(s, &q, NULL);
}

/* ---- what is ---- */

static struct reconciler *reconciler_of(struct flotilla *f)
{
    int leader = flotilla_leader(f);
    return leader == 0 ? NULL : flotilla_controller(f, leader)->reconciler;
}

static struct verdict verdict_of(struct reconciler *r, const struct wanted_partition *p)
{
    struct seen seen;
    struct verdict v;
    sessions_seen(r->opts.sessions, &seen);
    reconciler_explain(r, p, &seen, &v);
    return v;
}

/* Every partition is as it should be, and nothing is left to erase. */
static bool is_settled(void *arg)
{
    struct reconciler *r = reconciler_of(((struct scene *)arg)->f);
    if (r == NULL) return false;
    const struct wanted *w = reconciler_wanted(r);
    for (size_t i = 0; i < w->partitions_n; i++) {
        struct verdict v = verdict_of(r, &w->partitions[i]);
        if (v.kind != VERDICT_SETTLED) return false;
    }
    return w->tombstones_n == 0;
}

static void settle(struct scene *s)
{
    if (flotilla_run_until(s->f, is_settled, s, 60000)) return;
    struct reconciler *r = reconciler_of(s->f);
    const struct wanted *w = r != NULL ? reconciler_wanted(r) : NULL;
    flotilla_print(s->f);
    for (size_t i = 0; w != NULL && i < w->partitions_n; i++) {
        struct verdict v = verdict_of(r, &w->partitions[i]);
        fprintf(stderr, "%s-%d: %s: %s: %s\n", w->partitions[i].topic, w->partitions[i].partition,
                verdict_name(v.kind), v.is, v.blocked);
    }
    fail_msg("not settled, %zu tombstones", w != NULL ? w->tombstones_n : 0);
}

/* "1 2 3": the brokers whose replicas of partition 0 stay, voters all of them; a stand-by is "4s". */
static const char *members(struct scene *s, const char *topic)
{
    static char text[64];
    const struct wanted *w = reconciler_wanted(reconciler_of(s->f));
    size_t n = 0;
    text[0] = '\0';
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        if (strcmp(p->topic, topic) != 0 || p->partition != 0) continue;
        for (size_t j = 0; j < p->n; j++)
            if (p->replicas[j].fate == FATE_STAYS)
                n += (size_t)snprintf(text + n, sizeof text - n, "%s%d%s", n > 0 ? " " : "",
                                      p->replicas[j].broker, p->replicas[j].voter ? "" : "s");
    }
    return text;
}

static void check(struct scene *s, const char *topic, struct kafka_writer *w,
                  const struct kafka_reader *r)
{
    kafka_writer_stop(w);
    flotilla_run(s->f, 3000);
    WANT(s, kafka_writer_is_idle(w));
    struct kafka_log *log = kafka_read(s->k, topic, 0, 20000);
    WANT(s, log != NULL);
    kafka_check(log, &w, 1, r);
    kafka_log_free(log);
}

/* ---- joining and stopping ---- */

/* As /metrics does, and whoever asks while the logs are being closed, one after the other. */
static void look(void *arg)
{
    struct scene *s = arg;
    flotilla_partition_leader(s->f, "orders", 0);
    sim_at(flotilla_sim(s->f), 5, look, s);
}

static void stop(struct scene *s, int node)
{
    sim_disk_fail_next(flotilla_disk(s->f, node), SIM_OP_SYNC, "*.index", 2, SIM_FAULT_HANG, 300);
    flotilla_stop(s->f, node); /* asserts that nothing is left behind */
}

TEST(a_rolling_restart_loses_nothing_and_leaves_nothing_open)
{
    struct scene s;
    begin_with(&s, 3, 3);
    create(&s, "orders", 6, 3);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    struct kafka_reader *r = kafka_reader_new(s.k, "orders", 0);
    struct kafka_reader *others[5];
    for (int i = 0; i < 5; i++) others[i] = kafka_reader_new(s.k, "orders", i + 1);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    look(&s);
    for (int i = 1; i <= 3; i++) {
        stop(&s, BROKER(i));
        WANT(&s, kafka_writer_run(w, 20, 5000));
        flotilla_start(s.f, BROKER(i));
        settle(&s);
        stop(&s, CONTROLLER(i));
        WANT(&s, kafka_writer_run(w, 20, 5000));
        flotilla_start(s.f, CONTROLLER(i));
        settle(&s);
    }
    check(&s, "orders", w, r);
    for (int i = 0; i < 5; i++) assert_int_equal(kafka_reader_offset(others[i]), 0);
    end(&s);
}

TEST(a_wish_is_raised_as_brokers_join)
{
    static const char *const expected[] = { "1", "1", "1 2 3", "1 2 3" };
    struct scene s;
    begin_with(&s, 4, 1);
    create(&s, "orders", 1, -1);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    for (int i = 1; i <= 4; i++) {
        if (i > 1) flotilla_start(s.f, BROKER(i));
        WANT(&s, kafka_writer_run(w, 50, 20000));
        flotilla_run(s.f, 5000);
        settle(&s);
        assert_string_equal(members(&s, "orders"), expected[i - 1]);
    }
    check(&s, "orders", w, NULL);
    end(&s);
}

/* Two have no majority without one of them, four have one without one, and none without two. */
TEST(even_replication_stands_still_without_a_majority_and_goes_on_with_one)
{
    struct scene s;
    begin_with(&s, 4, 4);
    create(&s, "two", 1, 2);
    create(&s, "four", 1, 4);
    struct kafka_writer *two = kafka_writer_new(s.k, "two", "two", 0, brisk);
    struct kafka_writer *four = kafka_writer_new(s.k, "four", "four", 0, brisk);
    WANT(&s, kafka_writer_run(two, 50, 20000) && kafka_writer_run(four, 50, 20000));
    int away = atoi(members(&s, "two")), other = away % 4 + 1;
    flotilla_kill(s.f, BROKER(away), SIM_KILL);
    WANT(&s, kafka_writer_run(four, 50, 10000));
    flotilla_run(s.f, 3000);
    WANT(&s, !kafka_writer_run(two, 1, 10000));
    flotilla_kill(s.f, BROKER(other), SIM_KILL);
    flotilla_run(s.f, 3000);
    WANT(&s, !kafka_writer_run(four, 1, 10000));
    flotilla_start(s.f, BROKER(away));
    flotilla_start(s.f, BROKER(other));
    WANT(&s, kafka_writer_run(two, 50, 20000) && kafka_writer_run(four, 50, 20000));
    settle(&s);
    check(&s, "two", two, NULL);
    check(&s, "four", four, NULL);
    end(&s);
}

static uint64_t newest_replica(struct scene *s)
{
    const struct wanted *w = reconciler_wanted(reconciler_of(s->f));
    uint64_t newest = 0;
    for (size_t i = 0; i < w->partitions_n; i++)
        for (size_t j = 0; j < w->partitions[i].n; j++)
            if (w->partitions[i].replicas[j].replica_id > newest)
                newest = w->partitions[i].replicas[j].replica_id;
    return newest;
}

/* The others have founded the raft group long before its folder is made. */
TEST(a_broker_with_a_slow_disk_is_waited_for_and_not_given_more_to_do)
{
    struct scene s;
    begin_with(&s, 3, 3);
    sim_disk_fail_next(flotilla_disk(s.f, BROKER(3)), SIM_OP_CREATE, "*partitions/*", 1,
                       SIM_FAULT_HANG, 8000);
    create(&s, "orders", 1, 3);
    flotilla_run(s.f, 10000);
    settle(&s);
    assert_int_equal(newest_replica(&s), 3);
    end(&s);
}

/* ---- a lost folder ---- */

TEST(a_wiped_broker_is_held_until_a_person_gives_its_folder_up)
{
    struct scene s;
    char text[512];
    begin_with(&s, 4, 4);
    create(&s, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    int32_t wiped = atoi(members(&s, "orders"));
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_BROKER_REPLACE, NULL, wiped);
    assert_int_equal(order(&s, &q, text), STATUS_CONFLICT);
    assert_non_null(strstr(text, "has not registered with a new data directory"));
    flotilla_kill(s.f, BROKER(wiped), SIM_KILL);
    flotilla_wipe(s.f, BROKER(wiped));
    flotilla_start(s.f, BROKER(wiped));
    flotilla_run(s.f, 20000);
    assert_int_equal(flotilla_hosted(s.f, wiped), 0); /* nothing acts alone */
    assert_false(is_settled(&s));
    WANT(&s, kafka_writer_run(w, 50, 20000));
    assert_int_equal(order(&s, &q, text), STATUS_OK);
    settle(&s);
    assert_int_equal(flotilla_hosted(s.f, wiped), 1);
    check(&s, "orders", w, NULL);
    end(&s);
}

/* The time begins anew with another leading controller. */
TEST(a_wiped_broker_is_replaced_after_a_while_if_nobody_comes)
{
    struct scene s;
    begin_unattended(&s, 4, "replace_after=30s");
    create(&s, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    int32_t wiped = atoi(members(&s, "orders"));
    flotilla_kill(s.f, BROKER(wiped), SIM_KILL);
    flotilla_wipe(s.f, BROKER(wiped));
    flotilla_start(s.f, BROKER(wiped));
    flotilla_run(s.f, 25000);
    int leader = flotilla_leader(s.f);
    flotilla_kill(s.f, CONTROLLER(leader), SIM_KILL);
    flotilla_run(s.f, 25000);
    assert_int_equal(flotilla_hosted(s.f, wiped), 0);
    flotilla_start(s.f, CONTROLLER(leader));
    settle(&s);
    assert_int_equal(flotilla_hosted(s.f, wiped), 1);
    assert_int_equal(sim_process_trace_count(flotilla_process(s.f,
                                                              CONTROLLER(flotilla_leader(s.f))),
                                             "replacing all replicas of a broker"),
                     1);
    check(&s, "orders", w, NULL);
    end(&s);
}

static void find_log(void *arg, const char *path, size_t n)
{
    if (strncmp(path, "data/partitions/", 16) == 0 && strstr(path, ".log") != NULL)
        snprintf(arg, 256, "%.*s", (int)(strrchr(path, '/') - path), path);
}

TEST(a_replica_whose_folder_is_gone_is_replaced_after_a_while)
{
    struct scene s;
    char folder[256] = "";
    begin_unattended(&s, 3, "replace_after=30s");
    create(&s, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    flotilla_stop(s.f, BROKER(2));
    sim_disk_walk(flotilla_disk(s.f, BROKER(2)), find_log, folder);
    sim_disk_remove(flotilla_disk(s.f, BROKER(2)), folder);
    flotilla_start(s.f, BROKER(2));
    flotilla_run(s.f, 20000);
    assert_int_equal(newest_replica(&s), 3);
    flotilla_run(s.f, 20000);
    settle(&s);
    assert_int_equal(newest_replica(&s), 4);
    check(&s, "orders", w, NULL);
    end(&s);
}

/* With two replicas every acknowledged record is on both: nobody mends it alone, however long it takes,
 * and nothing is lost. */
TEST(a_lost_majority_is_recovered_on_command)
{
    struct scene s;
    char text[512];
    begin_unattended(&s, 3, "replace_after=1s");
    create(&s, "orders", 1, 2);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    int32_t survivor = 0, lost = 0;
    assert_int_equal(sscanf(members(&s, "orders"), "%d %d", &survivor, &lost), 2);
    flotilla_kill(s.f, BROKER(lost), SIM_KILL);
    flotilla_wipe(s.f, BROKER(lost));
    flotilla_start(s.f, BROKER(lost));
    flotilla_run(s.f, 20000);
    assert_int_equal(flotilla_partition_leader(s.f, "orders", 0), 0);
    struct admin_command_request q =
        about(ADMIN_COMMAND_KIND_PARTITION_RECOVER, "orders", survivor);
    assert_int_equal(order(&s, &q, text), STATUS_DENIED);
    assert_non_null(strstr(text, "nothing acknowledged is lost"));
    q.is_forced = true;
    assert_int_equal(order(&s, &q, text), STATUS_OK);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    settle(&s); /* now that nobody needs its old folder, the other one is replaced */
    check(&s, "orders", w, NULL);
    end(&s);
}

/* It was to be moved to brokers that never came; then one of the two that have it is lost. */
TEST(who_was_on_its_way_out_may_be_the_survivor)
{
    struct scene s;
    char text[512] = "";
    begin_with(&s, 4, 4);
    create(&s, "orders", 1, 2);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    int32_t survivor = 0, lost = 0, to[2];
    assert_int_equal(sscanf(members(&s, "orders"), "%d %d", &survivor, &lost), 2);
    for (int32_t i = 1, n = 0; i <= 4; i++)
        if (i != survivor && i != lost) to[n++] = i;
    for (int i = 0; i < 2; i++) flotilla_kill(s.f, BROKER(to[i]), SIM_KILL);
    assert_int_equal(reassign(&s, "orders", to, 2), STATUS_OK);
    flotilla_run(s.f, 5000);
    flotilla_kill(s.f, BROKER(lost), SIM_KILL);
    flotilla_run(s.f, 20000);
    struct admin_command_request q =
        about(ADMIN_COMMAND_KIND_PARTITION_RECOVER, "orders", survivor);
    q.is_forced = true;
    if (order(&s, &q, text) != STATUS_OK) fail_msg("%s", text);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    for (int i = 0; i < 2; i++) flotilla_start(s.f, BROKER(to[i]));
    flotilla_start(s.f, BROKER(lost));
    settle(&s);
    check(&s, "orders", w, NULL);
    end(&s);
}

/* The only replica is lost with its folder, and the new one that came for it has nothing: a recovery from
 * that could never end, and the topic could not be deleted any more. */
TEST(a_log_that_nobody_has_is_not_recovered_and_its_topic_can_be_deleted)
{
    struct scene s;
    char text[512];
    begin_with(&s, 2, 2);
    create(&s, "orders", 1, 1);
    int32_t lost = 0;
    assert_int_equal(sscanf(members(&s, "orders"), "%d", &lost), 1);
    flotilla_kill(s.f, BROKER(lost), SIM_KILL);
    flotilla_wipe(s.f, BROKER(lost));
    flotilla_start(s.f, BROKER(lost));
    flotilla_run(s.f, 10000);
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_BROKER_REPLACE, NULL, lost);
    assert_int_equal(order(&s, &q, text), STATUS_CONFLICT);
    assert_non_null(strstr(text, "Its old data directory is needed for orders-0."));
    q.is_forced = true;
    assert_int_equal(order(&s, &q, text), STATUS_OK);
    flotilla_run(s.f, 10000);
    q = about(ADMIN_COMMAND_KIND_PARTITION_RECOVER, "orders", lost);
    q.is_forced = true;
    assert_int_equal(order(&s, &q, text), STATUS_NOT_FOUND);
    assert_non_null(strstr(text, "has no log yet"));
    assert_int_equal(kafka_delete_topic(s.k, "orders", 20000, text), 0);
    flotilla_run(s.f, 20000);
    create(&s, "orders", 1, 1);
    settle(&s);
    end(&s);
}

TEST(the_only_log_is_not_given_up_by_mistake)
{
    struct scene s;
    char text[512];
    begin_with(&s, 2, 2);
    create(&s, "orders", 1, 1);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    int32_t only = 0;
    assert_int_equal(sscanf(members(&s, "orders"), "%d", &only), 1);
    flotilla_kill(s.f, BROKER(only), SIM_KILL);
    flotilla_run(s.f, 20000);
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_PARTITION_REPLACE, "orders", only);
    assert_int_equal(order(&s, &q, text), STATUS_DENIED);
    assert_non_null(strstr(text, "would be lost"));
    flotilla_start(s.f, BROKER(only));
    WANT(&s, kafka_writer_run(w, 50, 20000));
    settle(&s);
    check(&s, "orders", w, NULL);
    end(&s);
}

struct rot {
    struct sim_disk *disk;
    size_t files;
};

static void rot_log(void *arg, const char *path, size_t n)
{
    struct rot *r = arg;
    if (strncmp(path, "data/partitions/", 16) != 0 || strstr(path, ".log") == NULL || n < 400)
        return;
    sim_disk_flip(r->disk, path, 300, 3);
    r->files++;
}

/* The person points at a log that is damaged in its middle, which nobody knows before it is read; then
 * the brokers come back that were gone for good. */
TEST(a_recovery_from_a_damaged_log_gives_nobody_up)
{
    struct scene s;
    char text[512];
    begin_with(&s, 3, 3);
    create(&s, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    flotilla_stop(s.f, BROKER(1)); /* all of its log is sealed */
    struct rot r = { .disk = flotilla_disk(s.f, BROKER(1)) };
    sim_disk_walk(r.disk, rot_log, &r);
    assert_true(r.files > 0);
    WANT(&s, kafka_writer_run(w, 50, 20000)); /* what 1 never had */
    for (int i = 2; i <= 3; i++) flotilla_kill(s.f, BROKER(i), SIM_KILL);
    flotilla_start(s.f, BROKER(1));
    flotilla_run(s.f, 15000);
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_PARTITION_RECOVER, "orders", 1);
    q.is_forced = true;
    assert_int_equal(order(&s, &q, text), STATUS_OK);
    flotilla_run(s.f, 5000);
    assert_int_equal(flotilla_partition_leader(s.f, "orders", 0), 0);
    for (int i = 2; i <= 3; i++) flotilla_start(s.f, BROKER(i));
    flotilla_run(s.f, 100000); /* the grace of what is erased is over */
    q.broker_id = 2;
    assert_int_equal(order(&s, &q, text), STATUS_OK);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    settle(&s);
    check(&s, "orders", w, NULL);
    end(&s);
}

/* A large log takes longer to copy than anybody waits for, and the person points at another one. Of the two
 * that are being made only one may ever be the raft group. */
TEST(a_recovery_that_takes_long_ends_when_another_log_is_chosen)
{
    struct scene s;
    char text[512];
    begin_with(&s, 3, 3);
    create(&s, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    for (int i = 2; i <= 3; i++) flotilla_kill(s.f, BROKER(i), SIM_KILL);
    flotilla_run(s.f, 15000);
    sim_disk_fail_next(flotilla_disk(s.f, BROKER(1)), SIM_OP_WRITE, "*refound*", 1, SIM_FAULT_HANG,
                       90000);
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_PARTITION_RECOVER, "orders", 1);
    q.is_forced = true;
    assert_int_equal(order(&s, &q, text), STATUS_OK);
    flotilla_start(s.f, BROKER(2));
    flotilla_run(s.f, 70000);
    q.broker_id = 2;
    if (order(&s, &q, text) != STATUS_OK) fail_msg("%s", text);
    flotilla_run(s.f, 1000);
    for (int i = 1; i <= 3; i++) /* nobody is left who could stop the other one again */
        sim_cut(flotilla_process(s.f, BROKER(1)), flotilla_process(s.f, CONTROLLER(i)),
                SIM_BOTH_WAYS);
    flotilla_run(s.f, 60000);
    const char *line = "partition recovered from one replica";
    assert_int_equal(sim_process_trace_count(flotilla_process(s.f, BROKER(2)), line), 1);
    assert_int_equal(sim_process_trace_count(flotilla_process(s.f, BROKER(1)), line), 0);
    sim_heal_all(flotilla_sim(s.f));
    flotilla_start(s.f, BROKER(3));
    WANT(&s, kafka_writer_run(w, 50, 60000));
    settle(&s);
    end(&s);
}

/* The broker whose log it was to be died before it was done, and another leading controller knows of no try. */
TEST(a_recovery_whose_broker_is_lost_is_begun_from_another_log)
{
    struct scene s;
    char text[512];
    begin_with(&s, 3, 3);
    create(&s, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    for (int i = 2; i <= 3; i++) flotilla_kill(s.f, BROKER(i), SIM_KILL);
    flotilla_run(s.f, 15000);
    sim_disk_fail_next(flotilla_disk(s.f, BROKER(1)), SIM_OP_WRITE, "*refound*", 1, SIM_FAULT_HANG,
                       5000);
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_PARTITION_RECOVER, "orders", 1);
    q.is_forced = true;
    assert_int_equal(order(&s, &q, text), STATUS_OK);
    flotilla_run(s.f, 1000);
    flotilla_kill(s.f, BROKER(1), SIM_KILL);
    flotilla_start(s.f, BROKER(2));
    flotilla_kill(s.f, CONTROLLER(flotilla_leader(s.f)), SIM_KILL);
    flotilla_run(s.f, 30000);
    q.broker_id = 2;
    if (order(&s, &q, text) != STATUS_OK) fail_msg("%s", text);
    for (int i = 1; i <= 3; i++)
        if (!flotilla_is_alive(s.f, CONTROLLER(i))) flotilla_start(s.f, CONTROLLER(i));
    flotilla_start(s.f, BROKER(3));
    WANT(&s, kafka_writer_run(w, 50, 60000));
    end(&s);
}

/* It died before it was done, and came back with an empty folder; a person gave the old one up. */
TEST(a_recovery_whose_log_is_lost_is_begun_from_another_log)
{
    for (int is_replaced = 0; is_replaced <= 1; is_replaced++) {
        struct scene s;
        char text[512];
        begin_with(&s, 3, 3);
        create(&s, "orders", 1, 3);
        struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
        WANT(&s, kafka_writer_run(w, 50, 20000));
        for (int i = 2; i <= 3; i++) flotilla_kill(s.f, BROKER(i), SIM_KILL);
        flotilla_run(s.f, 15000);
        sim_disk_fail_next(flotilla_disk(s.f, BROKER(1)), SIM_OP_WRITE, "*refound*", 1,
                           SIM_FAULT_HANG, 5000);
        struct admin_command_request q = about(ADMIN_COMMAND_KIND_PARTITION_RECOVER, "orders", 1);
        q.is_forced = true;
        assert_int_equal(order(&s, &q, text), STATUS_OK);
        flotilla_run(s.f, 1000);
        flotilla_kill(s.f, BROKER(1), SIM_KILL);
        flotilla_wipe(s.f, BROKER(1));
        for (int i = 1; i <= 3; i++) flotilla_start(s.f, BROKER(i));
        flotilla_run(s.f, 15000);
        struct admin_command_request replace = about(ADMIN_COMMAND_KIND_BROKER_REPLACE, NULL, 1);
        replace.is_forced = true;
        if (is_replaced) assert_int_equal(order(&s, &replace, text), STATUS_OK);
        flotilla_run(s.f, 700000); /* no try is remembered */
        q.broker_id = 2;
        if (order(&s, &q, text) != STATUS_OK) fail_msg("%s", text);
        WANT(&s, kafka_writer_run(w, 50, 60000));
        settle(&s);
        check(&s, "orders", w, NULL);
        end(&s);
    }
}

/* ---- moving ---- */

TEST(a_partition_moves_to_other_brokers_while_it_is_written)
{
    struct scene s;
    begin_with(&s, 6, 6);
    create(&s, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(s.k, "w", "orders", 0, brisk);
    struct kafka_reader *r = kafka_reader_new(s.k, "orders", 0);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    assert_int_equal(reassign(&s, "orders", (int32_t[]){ 4, 5, 6 }, 3), STATUS_OK);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    settle(&s);
    assert_string_equal(members(&s, "orders"), "4 5 6");
    assert_int_equal(reassign(&s, "orders", (int32_t[]){ 1 }, 1), STATUS_OK);
    settle(&s);
    assert_string_equal(members(&s, "orders"), "1");
    assert_int_equal(reassign(&s, "orders", (int32_t[]){ 2, 1, 4 }, 3), STATUS_OK);
    settle(&s);
    struct admin_command_request q = about(ADMIN_COMMAND_KIND_PARTITION_ELECT, "orders", -1);
    assert_int_equal(order(&s, &q, NULL), STATUS_OK);
    flotilla_run(s.f, 3000);
    assert_int_equal(flotilla_partition_leader(s.f, "orders", 0), 2);
    WANT(&s, kafka_writer_run(w, 50, 20000));
    check(&s, "orders", w, r);
    for (int i = 1; i <= 6; i++)
        assert_int_equal(flotilla_hosted(s.f, i), i == 1 || i == 2 || i == 4);
    end(&s);
}

/* Controllers 2 and 3 were added since; the brokers' files know nothing of them. */
TEST(brokers_follow_controllers_that_their_files_do_not_name)
{
    struct scene s;
    struct flotilla_opts o = { .controllers = 3, .brokers = 3 };
    o.broker_sets[0] = "controllers=1@controller1:9190";
    o.broker_sets[1] = "allow=";
    begin(&s, 1, &o, 3);
    create(&s, "orders", 1, 3);
    flotilla_kill(s.f, CONTROLLER(1), SIM_KILL);
    flotilla_run(s.f, 15000);
    create(&s, "second", 1, 3);
    flotilla_stop(s.f, BROKER(2));
    flotilla_start(s.f, BROKER(2)); /* from what it knew */
    flotilla_run(s.f, 15000);
    create(&s, "third", 1, 3);
    settle(&s);
    end(&s);
}

/* A firewall forgot all streams between them, and each side waits for the other. */
TEST(brokers_hear_of_a_topic_though_their_streams_were_lost)
{
    struct scene s;
    begin_with(&s, 3, 3);
    create(&s, "orders", 1, 3);
    settle(&s);
    for (int controller = 1; controller <= 3; controller++)
        for (int broker = 1; broker <= 3; broker++)
            sim_lose_streams(flotilla_process(s.f, CONTROLLER(controller)),
                             flotilla_process(s.f, BROKER(broker)));
    create(&s, "second", 6, 3);
    for (int32_t p = 0; p < 6; p++) {
        struct kafka_log *log = kafka_read(s.k, "second", p, 5000);
        assert_non_null(log);
        kafka_log_free(log);
    }
    end(&s);
}

/* The commonest slip of who sets up a second machine. */
TEST(a_broker_that_tells_a_wrong_address_is_told_which)
{
    struct scene s;
    struct flotilla_opts o = { .controllers = 3, .brokers = 1 };
    char why[256] = "";
    o.broker_sets[0] = "listeners.control.advertised=broker9:9093";
    begin(&s, 1, &o, 1);
    assert_int_equal(kafka_create_topic(s.k, "orders", 1, 1, 40000, why), KAFKA_REQUEST_TIMED_OUT);
    if (strstr(why, "broker9:9093") == NULL) fail_msg("%s", why);
    end(&s);
}

/* Its file was copied from the other's: it lives, and nobody can give it any of the many partitions that it
 * was to have. */
TEST(a_broker_that_is_not_reached_holds_up_nobody_else)
{
    struct scene s;
    struct flotilla_opts o = { .controllers = 3, .brokers = 2 };
    char why[256] = "";
    o.broker_sets[0] = "listeners.control.advertised=broker2:9093";
    begin(&s, 1, &o, 1);
    assert_int_equal(kafka_create_topic(s.k, "many", 5000, 1, 1000, why), KAFKA_REQUEST_TIMED_OUT);
    flotilla_start(s.f, BROKER(2));
    flotilla_settle(s.f, 20000);
    create(&s, "orders", 1, 1);
    end(&s);
}

/* ---- deleting ---- */

/* Two of three replicas behind a cut are a majority, and know nothing of the deletion: as long as they
 * could acknowledge writes, nobody else gets the name. */
TEST(a_name_is_not_given_away_while_an_old_majority_could_acknowledge)
{
    struct scene s;
    char why[256];
    begin_with(&s, 3, 3);
    create(&s, "orders", 1, 3);
    struct kafka_writer *old = kafka_writer_new(s.k, "old", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(old, 50, 20000));
    for (int i = 2; i <= 3; i++) flotilla_kill(s.f, BROKER(i), SIM_KILL);
    assert_int_equal(kafka_delete_topic(s.k, "orders", 10000, why), 0);
    assert_int_equal(kafka_create_topic(s.k, "orders", 1, 1, 3000, why), 36);
    for (int i = 2; i <= 3; i++) {
        for (int c = 1; c <= 3; c++)
            sim_cut(flotilla_process(s.f, BROKER(i)), flotilla_process(s.f, CONTROLLER(c)),
                    SIM_BOTH_WAYS);
        sim_cut(flotilla_process(s.f, BROKER(i)), flotilla_process(s.f, BROKER(1)), SIM_BOTH_WAYS);
        flotilla_start(s.f, BROKER(i));
    }
    flotilla_run(s.f, 10000);
    assert_int_equal(kafka_create_topic(s.k, "orders", 1, 1, 3000, why), 36);
    assert_non_null(strstr(why, "is still being deleted"));
    sim_heal_all(flotilla_sim(s.f));
    flotilla_run(s.f, 10000);
    uint64_t before = kafka_writer_acked(old);
    create(&s, "orders", 1, 3);
    struct kafka_writer *new = kafka_writer_new(s.k, "new", "orders", 0, brisk);
    WANT(&s, kafka_writer_run(new, 50, 20000));
    kafka_writer_stop(old);
    kafka_writer_stop(new);
    flotilla_run(s.f, 3000);
    struct kafka_log *log = kafka_read(s.k, "orders", 0, 20000);
    WANT(&s, log != NULL);
    /* every acknowledgement since then is of the new topic */
    assert_int_equal(kafka_log_end(log),
                     kafka_writer_acked(old) - before + kafka_writer_acked(new));
    kafka_log_free(log);
    settle(&s);
    for (int i = 1; i <= 3; i++) assert_int_equal(flotilla_hosted(s.f, i), 1);
    end(&s);
}

/* ---- a controller that dies on the way ---- */

static void revive(void *arg)
{
    struct scene *s = arg;
    for (int i = 1; i <= 3; i++)
        if (!flotilla_is_alive(s->f, CONTROLLER(i))) flotilla_start(s->f, CONTROLLER(i));
    sim_at(flotilla_sim(s->f), 1000, revive, s);
}

static void keep_on(struct scene *s, int16_t (*ask)(struct scene *s), int16_t done)
{
    int16_t error = KAFKA_NO_ANSWER;
    for (int i = 0; i < 20 && error != 0 && error != done; i++) error = ask(s);
    WANT(s, error == 0 || error == done);
}

static int16_t ask_create(struct scene *s)
{
    return kafka_create_topic(s->k, "orders", 3, 3, 5000, NULL);
}

static int16_t ask_delete(struct scene *s)
{
    return kafka_delete_topic(s->k, "orders", 5000, NULL);
}

/* The leading controller dies before its nth change of its disk from here on. */
static void die_at(struct scene *s, uint64_t n)
{
    int leader = flotilla_leader(s->f);
    if (leader != 0)
        sim_disk_crash_at(flotilla_disk(s->f, CONTROLLER(leader)), n,
                          n % 2 == 0 ? SIM_KILL : SIM_POWER_LOSS);
}

static void create_move_delete(void *arg, uint64_t seed)
{
    struct flotilla_opts o = {
        .controllers = 3, .brokers = 4, .may_die = true, .broker_sets = { "erase_grace=1s" }
    };
    struct scene s;
    begin(&s, seed, &o, 4);
    sim_at(flotilla_sim(s.f), 1000, revive, &s);
    die_at(&s, seed);
    keep_on(&s, ask_create, 36);
    settle(&s);
    die_at(&s, seed);
    while (reassign(&s, "orders", (int32_t[]){ 2, 3, 4 }, 3) != STATUS_OK) flotilla_run(s.f, 100);
    settle(&s);
    assert_string_equal(members(&s, "orders"), "2 3 4");
    die_at(&s, seed);
    keep_on(&s, ask_delete, 3);
    settle(&s);
    flotilla_run(s.f, 5000);
    for (int i = 1; i <= 4; i++) {
        assert_int_equal(flotilla_hosted(s.f, i), 0);
        assert_int_equal(flotilla_folders(s.f, i), 0);
    }
    end(&s);
}

TEST(whatever_was_begun_is_done_though_the_controller_dies_between_two_steps)
{
    sim_for_seeds(1, 12, create_move_delete, NULL);
}
