#include <stdio.h>
#include <string.h>

#include "common/base/feature_level.h"
#include "common/base/limits.h"
#include "common/health/health.h"
#include "common/health/wait.h"
#include "tests/lib/c/test.h"

struct found {
    size_t count, listed;
    bool is_healthy, is_lossy;
    char command[512]; /* of the first problem's last remedy */
    char text[512];    /* likewise */
};

static struct found evaluate(struct cluster_status_response s, enum problem_code code)
{
    struct cluster_status_broker active = { .node_id = 1, .state = slice_of_text("active") };
    struct arena arena;
    if (s.brokers.n == 0) s.brokers = (struct cluster_status_broker_array){ .at = &active, .n = 1 };
    s.later_metadata_broker = -1;
    arena_init(&arena, SIZE_MAX);
    assert_true(health_evaluate(&s, HEALTH_FIRST_PAGE, &arena));
    struct found f = { .count = problems_count(&s.problems, slice_of_text(problem_row(code)->code)),
                       .is_healthy = problems_worst(&s.problems) == NULL };
    for (uint32_t i = 0; i < s.problems.n; i++) {
        const struct problem *p = &s.problems.at[i];
        if (problem_code_of(p->code) != code || f.listed++ > 0) continue;
        const struct remedy *r = &p->remedies.at[p->remedies.n - 1];
        f.is_lossy = r->is_lossy;
        slice_to_text(r->description, f.text, sizeof f.text);
        for (size_t j = 0, n = 0; j < r->command.n; j++)
            n += (size_t)snprintf(f.command + n, sizeof f.command - n, "%s%s", j > 0 ? " " : "",
                                  arena_text(&arena, r->command.at[j]));
    }
    arena_close(&arena);
    return f;
}

TEST(every_row_has_a_unique_code_and_its_texts)
{
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
        const struct problem_row *row = problem_row(code);
        assert_int_equal(problem_code_of(slice_of_text(row->code)), code);
        assert_int_equal(strspn(row->code, "abcdefghijklmnopqrstuvwxyz_"), strlen(row->code));
        assert_true(row->object_kind != NULL && row->meaning != NULL && row->remedy != NULL);
    }
}

TEST(a_problem_that_forbids_a_stop_fails_the_check_at_every_feature_level)
{
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++)
        if (problem_row(code)->forbids_stop &&
            code != PROBLEM_TOPIC_TWO_REPLICAS) /* it never passes */
            assert_true(problem_severity_at(code, FEATURE_LEVEL_7) > PROBLEM_SEVERITY_WARNING);
}

TEST(a_row_has_the_alerting_of_its_severity_unless_it_states_its_own)
{
    assert_int_equal(problem_alerting_of(PROBLEM_NO_ACTIVE_BROKER).urgency, PROBLEM_URGENCY_PAGE);
    assert_int_equal(problem_alerting_of(PROBLEM_PARTITION_DEGRADED).urgency,
                     PROBLEM_URGENCY_TICKET);
    assert_int_equal(problem_alerting_of(PROBLEM_TOPIC_DELETING).hold_down_minutes, 60);
    assert_int_equal(problem_alerting_of(PROBLEM_BACKUP_UNUSABLE).urgency, PROBLEM_URGENCY_PAGE);
    assert_int_equal(problem_alerting_of(PROBLEM_PARTITION_CHANGING).urgency, PROBLEM_URGENCY_NONE);
    assert_int_equal(problem_alerting_of(FINDING_GROUP_OVERTAKEN).hold_down_minutes, 0);
}

static size_t filling_disks(uint64_t total_gib, uint64_t free_gib, uint64_t logs_gib)
{
    struct cluster_status_broker b = { .state = slice_of_text("active"),
                                       .disk_total_bytes = total_gib << 30,
                                       .disk_free_bytes = free_gib << 30,
                                       .size_bytes = logs_gib << 30 };
    const struct cluster_status_response s = { .brokers = { .at = &b, .n = 1 } };
    return evaluate(s, PROBLEM_BROKER_DISK_FILLING).count;
}

TEST(a_disk_at_85_percent_is_listed_unless_it_has_ample_space_for_a_small_broker)
{
    assert_int_equal(filling_disks(1000, 150, 800), 1);
    assert_int_equal(filling_disks(1000, 151, 800), 0);
    assert_int_equal(filling_disks(1000, 100, 1), 0);
    assert_int_equal(filling_disks(1000, 9, 1), 1);
    assert_int_equal(filling_disks(10, 9, 1), 0);
    assert_int_equal(filling_disks(0, 0, 1), 0);
}

TEST(a_broker_in_an_unknown_state_or_without_a_recent_heartbeat_is_a_problem)
{
    struct cluster_status_broker b = { .state = slice_of_text("of a later release") };
    const struct cluster_status_response s = { .brokers = { .at = &b, .n = 1 } };
    assert_int_equal(evaluate(s, PROBLEM_BROKER_OFFLINE).count, 1);
    b.state = slice_of_text("active");
    assert_true(evaluate(s, PROBLEM_BROKER_UNREPORTED).is_healthy);
    b.is_heartbeat_overdue = true;
    assert_false(evaluate(s, PROBLEM_BROKER_UNREPORTED).is_healthy);
}

TEST(replacing_a_broker_is_lossy_unless_it_is_known_to_be_spare)
{
    struct cluster_status_broker b = { .state = slice_of_text("held") };
    const struct cluster_status_response s = { .brokers = { .at = &b, .n = 1 } };
    assert_true(evaluate(s, PROBLEM_BROKER_DATA_LOST).is_lossy);
    b.is_spare = true;
    assert_false(evaluate(s, PROBLEM_BROKER_DATA_LOST).is_lossy);
}

TEST(an_outage_names_each_applications_topic_before_further_and_internal_partitions)
{
    static const char *const topics[] = { "__consumer_offsets", "clicks", "clicks", "orders" };
    static const char *const order[] = { "clicks-1", "orders-3", "clicks-2",
                                         "__consumer_offsets-0" };
    struct cluster_status_partition all[4];
    struct cluster_status_response s = { .partitions = { .at = all, .n = 4 } };
    struct arena arena;
    for (int i = 0; i < 4; i++)
        all[i] = (struct cluster_status_partition){ .topic = slice_of_text(topics[i]),
                                                    .partition = i,
                                                    .leader_broker_id = -1,
                                                    .verdict = CLUSTER_STATUS_VERDICT_BLOCKED };
    arena_init(&arena, SIZE_MAX);
    assert_true(health_evaluate(&s, HEALTH_LATER_PAGE, &arena));
    assert_int_equal(s.problems.n, 4);
    for (int i = 0; i < 4; i++)
        assert_string_equal(arena_text(&arena, s.problems.at[i].object), order[i]);
    arena_close(&arena);
}

TEST(a_mirror_that_is_behind_suggests_a_failover_only_if_its_source_is_unreadable)
{
    struct cluster_status_mirror_finding all[] = {
        { .mirror = slice_of_text("east"), .kind = slice_of_text("behind") },
        { .mirror = slice_of_text("west"), .kind = slice_of_text("source_unreachable") },
    };
    const struct cluster_status_response s = { .mirror_findings = { .at = all, .n = 2 } };
    assert_non_null(strstr(evaluate(s, PROBLEM_MIRROR_BEHIND).text, "mirror status east"));
    all[1].mirror = all[0].mirror;
    assert_non_null(strstr(evaluate(s, PROBLEM_MIRROR_BEHIND).text, "mirror failover east"));
}

TEST(a_leftover_replica_fails_the_check)
{
    struct cluster_status_leftover_topic t = { .topic_id = { { 1 } } };
    struct cluster_status_response s = { .leftover_topics = { .at = &t, .n = 1 } };
    struct found f = evaluate(s, PROBLEM_REPLICA_LEFTOVER);
    assert_true(f.count == 1 && !f.is_healthy);
}

TEST(many_problems_are_counted_and_a_name_like_an_option_stays_an_operand)
{
    enum { PARTITIONS = PROBLEMS_LISTED_PER_CODE + 7 };
    struct cluster_status_last_resort survivor = { .recover_from = 2 };
    struct cluster_status_partition all[PARTITIONS];
    for (int32_t i = 0; i < PARTITIONS; i++)
        all[i] = (struct cluster_status_partition){ .topic = slice_of_text("-y"),
                                                    .partition = i,
                                                    .leader_broker_id = -1,
                                                    .verdict = CLUSTER_STATUS_VERDICT_BLOCKED,
                                                    .last_resort = &survivor };
    struct found f =
        evaluate((struct cluster_status_response){ .partitions = { .at = all, .n = PARTITIONS } },
                 PROBLEM_PARTITION_UNAVAILABLE);
    assert_true(f.count == PARTITIONS && f.listed == PROBLEMS_LISTED_PER_CODE && f.is_lossy);
    assert_string_equal(f.command, "flotilla partition recover --from 2 --force -- -y-0");
}

TEST(a_full_arena_gives_no_verdict)
{
    struct cluster_status_response s = { 0 };
    struct arena arena;
    arena_init(&arena, 16);
    assert_false(health_evaluate(&s, HEALTH_FIRST_PAGE, &arena));
    arena_close(&arena);
}

static bool advises(struct uuid namesake_id, int32_t leader, const char *words)
{
    struct cluster_status_missed_topic missed = { .topic = slice_of_text("orders"),
                                                  .topic_id = { { 1 } } };
    struct cluster_status_partition namesake = { .topic = missed.topic,
                                                 .topic_id = namesake_id,
                                                 .leader_broker_id = leader };
    const struct cluster_status_response s = { .missed_topics = { .at = &missed, .n = 1 },
                                               .partitions = { .at = &namesake, .n = 1 } };
    struct found f = evaluate(s, PROBLEM_TOPIC_NOT_ADOPTED);
    return strstr(f.command, words) != NULL;
}

TEST(a_missed_topic_gets_another_name_only_if_a_working_topic_has_taken_its_own)
{
    const struct uuid same = { { 1 } }, other = { { 2 } };
    assert_true(advises(other, 1, "adopt orders-recovered --id "));
    assert_true(advises(other, 1, " --force"));
    assert_true(advises(other, -1, "adopt orders --id "));
    assert_true(advises(same, 1, "adopt orders --id "));
}

TEST(an_outdated_controller_is_replaced_only_while_it_is_a_member)
{
    struct cluster_status_outdated_node copy = { .role = NODE_ROLE_CONTROLLER, .node_id = 2 };
    struct cluster_status_controller member = { .node_id = 2 };
    const struct cluster_status_response s = { .outdated_nodes = { .at = &copy, .n = 1 },
                                               .controllers = { .at = &member, .n = 1 } };
    assert_non_null(strstr(evaluate(s, PROBLEM_CONTROLLER_OUTDATED).command, "replace 2"));
    member.node_id = 3;
    assert_string_equal(evaluate(s, PROBLEM_CONTROLLER_OUTDATED).command, "");
}

TEST(findings_of_several_brokers_are_listed_once_and_counted_beyond_the_limit)
{
    struct arena kept;
    struct problem_array all = { 0 };
    struct problems merged = { .arena = &kept, .list = &all };
    arena_init(&kept, MIB(1));
    for (int broker = 0; broker < 2; broker++) {
        struct arena heartbeat;
        struct problem_array reported = { 0 };
        struct problems ps = { .arena = &heartbeat, .list = &reported };
        arena_init(&heartbeat, MIB(1));
        for (int i = 0; i < 15; i++) {
            const char *group = problems_text(&ps, "g%d", 10 * broker + i);
            assert_true(problems_add(&ps, FINDING_GROUP_STUCK, group, "%s is stuck", group));
            remedy_run(&ps,
                       &(struct remedy_command){ "look", "group describe", .operands = { group } });
        }
        assert_true(problems_add(&ps, PROBLEM_BROKER_OFFLINE, "1", "this is no finding"));
        for (uint32_t i = 0; i < reported.n; i++) problems_merge(&merged, &reported.at[i]);
        arena_close(&heartbeat);
    }
    assert_int_equal(all.n, FINDINGS_LISTED_PER_CODE);
    assert_int_equal(problems_count(&all, slice_of_text("group_stuck")), 25);
    assert_true(slice_equal_text(all.at[19].group, "g19") && all.at[19].topic.at == NULL);
    assert_true(slice_equal_text(all.at[19].remedies.at[0].command.at[3], "g19"));
    arena_close(&kept);
}

TEST(a_full_list_of_findings_keeps_the_longest_waits_and_counts_the_others)
{
    struct arena arena;
    struct problem_array all = { 0 };
    struct problems merged = { .arena = &arena, .list = &all };
    arena_init(&arena, MIB(4));
    for (int broker = 0; broker < 2; broker++) {
        struct problem_array reported = { 0 };
        struct problems ps = { .arena = &arena, .list = &reported };
        for (int i = 0; i < 50; i++) {
            struct wait_facts wait = { .waited_ms = 2 * (i * 7 % 50) + broker };
            const char *group = problems_text(&ps, "g%d", (int)wait.waited_ms);
            (void)problems_add(&ps, FINDING_GROUP_REBALANCE_STALLED, group, "it is stalled");
            if (problems_omit_least_urgent(&ps, FINDING_GROUP_STUCK, &wait)) continue;
            assert_true(problems_add(&ps, FINDING_GROUP_STUCK, group, "it is stuck"));
            problems_set_wait(&ps, &wait);
        }
        for (uint32_t i = 0; i < reported.n; i++) problems_merge(&merged, &reported.at[i]);
    }
    assert_int_equal(all.n, 2 * FINDINGS_LISTED_PER_CODE);
    assert_int_equal(problems_count(&all, slice_of_text("group_stuck")), 100);
    assert_int_equal(problems_count(&all, slice_of_text("group_rebalance_stalled")), 100);
    for (uint32_t i = 0; i < all.n; i++)
        assert_true(all.at[i].wait == NULL || all.at[i].wait->waited_ms >= 80);
    arena_close(&arena);
}

TEST(the_remedy_names_no_limit_that_the_retention_would_lower)
{
    struct arena arena;
    struct problem_array all = { 0 };
    struct problems ps = { .arena = &arena, .list = &all };
    arena_init(&arena, MIB(1));
    assert_true(problems_add(&ps, FINDING_GROUP_STUCK, "g", "it is stuck"));
    remedy_raise_limit(&ps, "g", 3600000, INT64_MAX);
    remedy_raise_limit(&ps, "g", 3600000, INT64_C(19) * 3600000);
    assert_true(slice_equal_text(all.at[0].remedies.at[0].command.at[5], "25h"));
    assert_true(slice_equal_text(all.at[0].remedies.at[1].command.at[5], "off"));
    arena_close(&arena);
}

TEST(an_overlong_text_is_shortened_between_characters)
{
    struct arena arena;
    struct problems ps = { .arena = &arena };
    arena_init(&arena, MIB(1));
    assert_int_equal(strlen(problems_text(&ps, "%*s€€", INT16_MAX - 3, "")), INT16_MAX);
    assert_int_equal(strlen(problems_text(&ps, "%*s€€", INT16_MAX - 2, "")), INT16_MAX - 2);
    arena_close(&arena);
}

TEST(remedy_for_a_bucket_that_needs_a_claim_does_not_blame_the_store)
{
    struct cluster_status_remote_finding finding = {
        .code = slice_of_text("bucket_failing"),
        .detail = slice_of_text("if the cluster has moved here, run `flotilla remote claim`"),
        .needs_claim = true,
    };
    const struct cluster_status_response s = { .remote_findings = { .at = &finding, .n = 1 } };
    assert_non_null(strstr(evaluate(s, PROBLEM_BUCKET_FAILING).text, "do what the message says"));
    finding.needs_claim = false;
    assert_non_null(strstr(evaluate(s, PROBLEM_BUCKET_FAILING).text, "repair the store"));
}

TEST(a_missing_mechanism_becomes_an_error_when_no_broker_has_restarted_for_an_hour)
{
    struct slice token = slice_of_text("OAUTHBEARER"), kafka = slice_of_text("kafka");
    struct cluster_status_listener_login with = { kafka, { .at = &token, .n = 1 } };
    struct cluster_status_listener_login without = { .listener = kafka };
    struct cluster_status_broker brokers[2];
    for (int i = 0; i < 2; i++)
        brokers[i] = (struct cluster_status_broker){
            .node_id = i + 1,
            .state = slice_of_text("active"),
            .is_connected = true,
            .registered_ms = 1000 * (int64_t)i,
            .is_first_start = i == 0,
            .logins = { .at = i == 0 ? &without : &with, .n = 1 },
        };
    struct cluster_status_response s = { .brokers = { .at = brokers, .n = 2 },
                                         .feature_level = FEATURE_LEVEL_8,
                                         .wall_ms = 3600000 };
    struct found f = evaluate(s, PROBLEM_LISTENER_MECHANISMS_DIFFER);
    assert_true(f.count == 1 && f.is_healthy);
    s.wall_ms += 1000;
    f = evaluate(s, PROBLEM_LISTENER_MECHANISM_MISSING);
    assert_true(f.count == 1 && !f.is_healthy);
    s.feature_level = FEATURE_LEVEL_7;
    assert_true(evaluate(s, PROBLEM_LISTENER_MECHANISM_MISSING).is_healthy);
}
