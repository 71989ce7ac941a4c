/* Share groups without settings replace each other on one topic, while other groups look at it, the
 * topic is created again, and brokers restart. Each group stops permanently when the next one starts.
 *
 * SG1  Every job is finished by at least one group.
 * SG2  A group that replaces another one, under any name, repeats no finished job.
 * SG3  A group gets every job of a topic that is newer than its subscription.
 * SG4  Groups that start together get the same jobs. */
#include <stdio.h>

#include "broker/broker.h"
#include "broker/share/share_impl.h"
#include "common/base/feature_level.h"
#include "common/base/queue_names.h"
#include "controller/controller.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/share_fetch.h"
#include "proto/share_member.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/share_consumer.h"

#define TOPIC "jobs"

enum { BROKERS = 3, ROUNDS = 24, JOBS_MAX = 1000, SETTLE_MS = 30000, NAME_SIZE = 16 };

struct run {
    struct served_cluster at;
    char group[NAME_SIZE]; /* the one that works now */
    int names;
    uint32_t jobs; /* of the present topic */
    bool is_finished[JOBS_MAX];
    bool is_used;     /* by a share group */
    bool leaves_next; /* the next job is delivered, but not acknowledged */
};

static uint32_t draw(struct run *r, uint64_t below)
{
    return (uint32_t)sim_random(flotilla_sim(r->at.f), below);
}

static void choose_name(struct run *r, char out[NAME_SIZE])
{
    snprintf(out, NAME_SIZE, "group%d", ++r->names);
}

static struct share_consumer member_of(struct run *r, const char *group)
{
    return (struct share_consumer){ .at = &r->at, .group = group, .topic = TOPIC, .member = group };
}

static void add_jobs(struct run *r)
{
    uint32_t n = 2 + draw(r, 20);
    assert_true(r->jobs + n <= JOBS_MAX);
    int16_t error = blocking_produce_values(r->at.client, TOPIC, 0, r->jobs, n);
    if (error == KAFKA_NOT_LEADER_OR_FOLLOWER) { /* the preferred leader is taking over */
        flotilla_settle(r->at.f, SETTLE_MS);
        error = blocking_produce_values(r->at.client, TOPIC, 0, r->jobs, n);
    }
    assert_int_equal(error, 0);
    r->jobs += n;
}

/* ---- the workers ---- */

static void finish(void *arg, const char *value)
{
    struct run *r = arg;
    unsigned long job = strtoul(value + strlen("v/"), NULL, 10);
    if (r->is_finished[job]) kafka_fail(r->at.client, "SG2: %s repeats job %lu", r->group, job);
    r->is_finished[job] = !r->leaves_next;
    r->leaves_next = false;
}

static void work(struct run *r, int32_t jobs_max)
{
    struct share_consumer c = member_of(r, r->group);
    c.process = finish;
    c.arg = r;
    c.leaves_first = r->leaves_next = jobs_max < JOBS_MAX && draw(r, 2) == 0;
    share_consumer_join(&c);
    share_consumer_accept(&c, jobs_max);
    share_consumer_leave(&c);
    r->is_used = true;
}

static void replace_group(struct run *r)
{
    struct share_consumer old = member_of(r, r->group);
    bool deletes = r->is_used && draw(r, 2) == 0;
    if (deletes) share_consumer_delete_offsets(&old);
    if (!deletes || draw(r, 2) == 0) choose_name(r, r->group);
}

static void expect_all_finished(struct run *r, const char *invariant)
{
    for (uint32_t job = 0; job < r->jobs; job++)
        if (!r->is_finished[job])
            kafka_fail(r->at.client, "%s: %s skips job %u", invariant, r->group, job);
}

/* A new group has no back-offs to wait for. */
static void finish_all(struct run *r)
{
    replace_group(r);
    work(r, JOBS_MAX);
    expect_all_finished(r, "SG1");
}

/* ---- the others ---- */

static void commit_end(struct run *r, const char *metadata)
{
    struct offset_commit_partition p = { .committed_offset = r->jobs,
                                         .committed_metadata = slice_of_text(metadata) };
    struct offset_commit_topic t = { .name = slice_of_text(TOPIC),
                                     .partitions = { .at = &p, .n = 1 } };
    struct offset_commit_request q;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text("readers");
    q.topics = (struct offset_commit_topic_array){ .at = &t, .n = 1 };
    for (int attempt = 0, code = -1; code != 0; attempt++, flotilla_run(r->at.f, 100)) {
        struct offset_commit_response a;
        struct blocking_call call;
        struct arena arena;
        assert_true(attempt < SETTLE_MS / 100);
        arena_init(&arena, SIZE_MAX);
        offset_commit_request_encode(blocking_call_begin(&call, r->at.client, 1 + attempt % BROKERS,
                                                         API_OFFSET_COMMIT, 9),
                                     9, &q);
        if (blocking_call_run(&call, &arena)) {
            offset_commit_response_decode(&call.body, 9, &arena, &a);
            code = a.topics.at->partitions.at->error_code;
        }
        arena_close(&arena);
    }
}

static void subscribe_at_the_end(struct run *r)
{
    char name[NAME_SIZE];
    choose_name(r, name);
    struct share_consumer c = member_of(r, name);
    share_admin_configure_group(r->at.client, name,
                                (const char *[]){ "share.auto.offset.reset", "latest", NULL });
    share_consumer_join(&c);
    share_consumer_leave(&c);
    if (draw(r, 2) == 0) share_consumer_delete_offsets(&c);
}

static void try_with_the_cli(struct run *r)
{
    char name[NAME_SIZE];
    choose_name(r, name);
    struct share_consumer c = member_of(r, name);
    c.member = CLI_MEMBER_PREFIX "1";
    share_consumer_join(&c);
    share_consumer_accept(&c, JOBS_MAX);
    share_consumer_leave(&c);
    if (draw(r, 2) == 0) share_consumer_delete_offsets(&c);
}

/* A clean stop writes a checkpoint, and after a kill the log is replayed. */
static void restart_brokers(struct run *r)
{
    for (int n = 1; n <= BROKERS; n++) {
        if (draw(r, 3) == 0)
            flotilla_kill(r->at.f, BROKER(n), SIM_KILL);
        else
            flotilla_stop(r->at.f, BROKER(n));
        flotilla_start(r->at.f, BROKER(n));
        flotilla_settle(r->at.f, SETTLE_MS);
    }
    flotilla_run(r->at.f, 3000);
}

static void create_topic(struct run *r)
{
    assert_int_equal(kafka_create_topic(r->at.client, TOPIC, 1, BROKERS, SETTLE_MS, NULL), 0);
    flotilla_settle(r->at.f, SETTLE_MS);
    memset(r->is_finished, 0, sizeof r->is_finished);
    r->jobs = 0;
    add_jobs(r);
}

static void create_topic_again(struct run *r)
{
    char name[NAME_SIZE];
    finish_all(r);
    assert_int_equal(kafka_delete_topic(r->at.client, TOPIC, SETTLE_MS, NULL), 0);
    flotilla_settle(r->at.f, SETTLE_MS);
    if (draw(r, 2) == 0) restart_brokers(r);
    create_topic(r);
    choose_name(r, name);
    struct share_consumer archiver = member_of(r, name);
    share_consumer_join(&archiver);
    assert_int_equal(share_consumer_accept(&archiver, JOBS_MAX), r->jobs);
    share_consumer_leave(&archiver);
    work(r, JOBS_MAX);
    expect_all_finished(r, "SG3");
}

/* Opens or closes a share session without any partition. */
static void send_session_epoch(struct run *r, int32_t epoch)
{
    struct share_fetch_request q = { .group_id = slice_of_text(r->group),
                                     .member_id = slice_of_text("idle"),
                                     .session_epoch = epoch };
    struct share_fetch_response a;
    struct blocking_call call;
    struct arena arena;
    int leader = flotilla_partition_leader(r->at.f, TOPIC, 0);
    arena_init(&arena, SIZE_MAX);
    share_fetch_request_encode(blocking_call_begin(&call, r->at.client, leader, API_SHARE_FETCH, 2),
                               2, &q);
    assert_true(blocking_call_run(&call, &arena));
    share_fetch_response_decode(&call.body, 2, &arena, &a);
    assert_int_equal(a.error_code, 0);
    arena_close(&arena);
}

static void start_two_services(struct run *r)
{
    char name[NAME_SIZE];
    uint32_t waiting = 0;
    add_jobs(r);
    for (uint32_t job = 0; job < r->jobs; job++) waiting += !r->is_finished[job];
    finish_all(r);
    send_session_epoch(r, 0);
    choose_name(r, name);
    struct share_consumer second = member_of(r, name);
    share_consumer_join(&second);
    uint32_t got = share_consumer_accept(&second, JOBS_MAX);
    if (got != waiting) kafka_fail(r->at.client, "SG4: %s gets %u of %u jobs", name, got, waiting);
    share_consumer_leave(&second);
    send_session_epoch(r, -1);
}

/* ---- a run ---- */

static void create_offsets_topic(struct run *r)
{
    struct find_coordinator_request q = { .key = slice_of_text("readers") };
    struct blocking_call call;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    find_coordinator_request_encode(blocking_call_begin(&call, r->at.client, 1,
                                                        API_FIND_COORDINATOR, 3),
                                    3, &q);
    assert_true(blocking_call_run(&call, &arena));
    arena_close(&arena);
}

static void begin(struct run *r, uint64_t seed, int32_t level)
{
    struct flotilla_opts opts = { .controllers = 3,
                                  .brokers = BROKERS,
                                  .broker_sets = { "offsets.topic.num.partitions=2" } };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_controller(f, 3)->node.identity.feature_level_max = level;
    flotilla_settle(f, SETTLE_MS);
    *r = (struct run){ .at = { f, kafka_new(f, "client", (int[]){ 1, 2, 3, 0 }),
                               sysadmin_new(f, "admin") } };
    assert_int_equal(cluster_feature_level(flotilla_broker(f, 1)->cluster), level);
    create_offsets_topic(r);
    create_topic(r);
}

static void run_seed(void *arg, uint64_t seed)
{
    struct run r;
    begin(&r, seed, FEATURE_LEVEL_NEWEST);
    commit_end(&r, CLI_COMMIT_METADATA);
    for (int round = 0; round < ROUNDS; round++) {
        if (round == 0 || draw(&r, 2) == 0) replace_group(&r);
        if (round > 0 && draw(&r, 2) == 0) add_jobs(&r);
        if (round > 0 && draw(&r, 3) == 0) commit_end(&r, "");
        if (draw(&r, 4) == 0) subscribe_at_the_end(&r);
        if (draw(&r, 4) == 0) try_with_the_cli(&r);
        if (draw(&r, 5) == 0) restart_brokers(&r);
        work(&r, 1 + (int32_t)draw(&r, 12));
        if (draw(&r, 12) == 0) start_two_services(&r);
        if (draw(&r, 12) == 0) create_topic_again(&r);
    }
    finish_all(&r);
    served_cluster_free(&r.at);
}

TEST(groups_that_replace_each_other_finish_every_job_once)
{
    sim_for_seeds(1, 4, run_seed, NULL);
}

TEST(before_level_8_a_deleted_group_repeats_nothing_and_the_state_keeps_its_format)
{
    struct run r;
    begin(&r, 1, FEATURE_LEVEL_7);
    finish_all(&r);
    struct share_consumer deleted = member_of(&r, r.group);
    share_consumer_delete_offsets(&deleted);
    add_jobs(&r);
    work(&r, JOBS_MAX);
    expect_all_finished(&r, "SG1");
    subscribe_at_the_end(&r);
    struct broker *b = flotilla_broker(r.at.f, flotilla_partition_leader(r.at.f, TOPIC, 0));
    const struct share_partition *sp =
        LIST_ENTRY(b->shares->led.next, struct share_partition, led_node);
    struct buf *saved = share_state_save(&sp->state);
    assert_int_equal(saved->bytes[0], 0);
    buf_unref(saved);
    served_cluster_free(&r.at);
}
