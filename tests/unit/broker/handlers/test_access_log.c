/* What a broker writes for one more ACL, and what it knows after a restart without controllers. */
#include <stdlib.h>

#include "broker/broker.h"
#include "common/security/access_responses.h"
#include "proto/gen/api.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/env_counts.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/unit/broker/handlers/question.h"

enum { SETTLE_MS = 20000, MANY = 5000 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    uint32_t acls;
};

static void create_acls(struct scene *s, uint32_t n)
{
    struct question x;
    struct create_acls_request q = { 0 };
    struct create_acls_response a;
    question_begin(&x, s->k, 0, API_CREATE_ACLS, 2);
    assert_true(create_acls_creation_array_init(&q.creations, &x.arena, n));
    for (uint32_t i = 0; i < n; i++)
        q.creations.at[i] = (struct create_acls_creation){
            .resource_type = ACL_RESOURCE_TOPIC,
            .resource_name = slice_of_text(arena_printf(&x.arena, "topic-%u", s->acls++)),
            .pattern_type = ACL_PATTERN_LITERAL,
            .principal = slice_of_text("User:alice"),
            .host = slice_of_text(ACL_WILDCARD),
            .operation = ACL_OP_READ,
            .permission = ACL_PERMISSION_ALLOW,
        };
    create_acls_request_encode(&x.w, 2, &q);
    question_ask(&x);
    create_acls_response_decode(&x.body, 2, &x.arena, &a);
    assert_int_equal(a.results.at[0].error_code, 0);
    question_end(&x);
}

static int setup(void **state)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1,
                                                    .brokers = 1,
                                                    .controller_sets = { "development=true" } });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 0 });
    create_acls(s, MANY);
    return 0;
}

static int teardown(void **state)
{
    struct scene *s = *state;
    kafka_free(s->k);
    flotilla_free(s->f);
    free(s);
    return 0;
}

static struct sim_disk *disk_of(const struct scene *s)
{
    return flotilla_disk(s->f, BROKER(1));
}

static const struct cluster *restart_alone(struct scene *s)
{
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_kill(s->f, BROKER(1), SIM_CRASH_LOSES_CACHE);
    flotilla_start(s->f, BROKER(1));
    return flotilla_broker(s->f, 1)->cluster;
}

static void expect_all_acls_after_power_loss(struct scene *s)
{
    assert_int_equal(access_totals(cluster_access(restart_alone(s))).acls, s->acls);
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
}

TEST(one_more_acl_writes_a_few_bytes_and_survives_a_power_loss)
{
    struct scene *s = *state;
    create_acls(s, 1);
    flotilla_run(s->f, 10000);
    create_acls(s, 1);
    const struct env_counts *counts = env_counts_start(flotilla_broker(s->f, 1)->env);
    for (int i = 0; i < 20; i++) create_acls(s, 1);
    flotilla_run(s->f, 10000);
    assert_in_range(counts->written_bytes, 20, 20 * 400);
    expect_all_acls_after_power_loss(s);
    create_acls(s, 1);
    expect_all_acls_after_power_loss(s);
}

TEST(the_log_also_has_the_topics_that_came_before_the_acl)
{
    struct scene *s = *state;
    create(s->k, "t", 1, 1);
    create_acls(s, 1);
    uint64_t version = cluster_version(flotilla_broker(s->f, 1)->cluster);
    const struct cluster *c = restart_alone(s);
    assert_int_equal(cluster_version(c), version);
    assert_non_null(cluster_topic_by_name(c, slice_of_text("t")));
}

TEST(a_log_that_outgrows_the_image_is_folded_into_it)
{
    struct scene *s = *state;
    size_t log_bytes = 0, image_bytes = 0;
    for (int i = 0; i < 8; i++) create_acls(s, MANY / 3);
    free(sim_disk_read(disk_of(s), "data/image.log", &log_bytes));
    free(sim_disk_read(disk_of(s), "data/image", &image_bytes));
    assert_true(log_bytes < image_bytes);
    expect_all_acls_after_power_loss(s);
}

TEST(a_corrupt_log_leaves_the_broker_without_rules_instead_of_with_old_ones)
{
    struct scene *s = *state;
    create_acls(s, 1);
    sim_disk_flip(disk_of(s), "data/image.log", 4096 + 60, 0);
    assert_null(cluster_access(restart_alone(s)));
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    create_acls(s, 1);
    expect_all_acls_after_power_loss(s);
}

TEST(a_failed_append_is_made_up_for_by_a_whole_image)
{
    struct scene *s = *state;
    create_acls(s, 1);
    sim_disk_fail_next(disk_of(s), SIM_OP_WRITE, "*image.log", 1, SIM_FAULT_FULL, 0);
    create_acls(s, 1);
    assert_int_equal(sim_disk_faults_met(disk_of(s)), 1);
    create_acls(s, 1);
    expect_all_acls_after_power_loss(s);
}

TEST_FIXTURE(setup, teardown)
