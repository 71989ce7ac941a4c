/* The ACLs and quotas that a mirror copies, who may use mirrors, and where their secrets go. */
#include <stdlib.h>

#include "common/security/access.h"
#include "common/security/authorizer.h"
#include "common/security/scram.h"
#include "proto/config_resource.h"
#include "proto/gen/alter_client_quotas.h"
#include "proto/gen/alter_user_scram_credentials.h"
#include "proto/gen/backup.h"
#include "proto/gen/create_acls.h"
#include "proto/gen/delete_acls.h"
#include "proto/gen/incremental_alter_configs.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/sim_secure.h"

#define PASSWORD "correct-horse-battery"
#define ANONYMOUS "User:ANONYMOUS"

/* ---- rules ---- */

static struct create_acls_creation allow(const char *principal, enum acl_operation operation,
                                         const char *topic)
{
    return (struct create_acls_creation){
        .resource_type = topic != NULL ? ACL_RESOURCE_TOPIC : ACL_RESOURCE_CLUSTER,
        .resource_name = slice_of_text(topic != NULL ? topic : ACL_CLUSTER_NAME),
        .pattern_type = ACL_PATTERN_LITERAL,
        .principal = slice_of_text(principal),
        .host = slice_of_text(ACL_WILDCARD),
        .operation = (int8_t)operation,
        .permission = ACL_PERMISSION_ALLOW,
    };
}

static void add_acl(struct served_cluster *c, struct create_acls_creation acl)
{
    struct create_acls_request q = { .creations = { .at = &acl, .n = 1 } };
    struct create_acls_response a;
    CALL(c, VIA_CONTROLLER, API_CREATE_ACLS, create_acls, 3, &q, &a);
    assert_int_equal(a.results.at->error_code, 0);
}

static int16_t delete_acls(struct served_cluster *c, const char *principal,
                           enum acl_operation operation)
{
    struct delete_acls_filter filter = { .resource_type = ACL_RESOURCE_ANY,
                                         .pattern_type = ACL_PATTERN_ANY,
                                         .principal = slice_of_text(principal),
                                         .operation = (int8_t)operation,
                                         .permission = ACL_PERMISSION_ANY };
    struct delete_acls_request q = { .filters = { .at = &filter, .n = 1 } };
    struct delete_acls_response a;
    CALL(c, VIA_CONTROLLER, API_DELETE_ACLS, delete_acls, 3, &q, &a);
    return a.results.at->error_code;
}

/* A rate of 0 deletes the quota. */
static int16_t set_quota(struct served_cluster *c, const char *user, double rate)
{
    struct alter_client_quotas_entity entity = { slice_of_text("user"), slice_of_text(user) };
    struct alter_client_quotas_op op = { slice_of_text("producer_byte_rate"), rate, rate == 0 };
    struct alter_client_quotas_entry entry = { { .at = &entity, .n = 1 }, { .at = &op, .n = 1 } };
    struct alter_client_quotas_request q = { .entries = { .at = &entry, .n = 1 } };
    struct alter_client_quotas_response a;
    CALL(c, VIA_CONTROLLER, API_ALTER_CLIENT_QUOTAS, alter_client_quotas, 1, &q, &a);
    return a.entries.at->error_code;
}

/* What the target's broker enforces, like "ann:t* bob=100 ". A star is the mirror's mark. The rules
 * of the mirror's own user are left out. */
static const char *rules(void)
{
    const struct access_tables *rows =
        access_rows(cluster_access(flotilla_broker(t.target.f, 1)->cluster));
    const char *text = "";
    for (const struct stored_acl *r = rows->acls.at; r < rows->acls.at + rows->acls.n; r++)
        if (!slice_equal_text(r->principal, ANONYMOUS))
            text = arena_printf(&arena, "%s%s:%s%s ", text,
                                arena_text(&arena, r->principal) + strlen("User:"),
                                arena_text(&arena, r->resource_name), r->mirror.n > 0 ? "*" : "");
    for (const struct stored_quota *r = rows->quotas.at; r < rows->quotas.at + rows->quotas.n; r++)
        text = arena_printf(&arena, "%s%s=%g%s ", text, arena_text(&arena, r->user), r->value,
                            r->mirror.n > 0 ? "*" : "");
    return text;
}

static void await_rules(const char *expected)
{
    uint64_t deadline_ms = now_ms() + PATIENCE_MS;
    while (strcmp(rules(), expected) != 0 && now_ms() < deadline_ms) flotilla_run(t.target.f, 200);
    assert_string_equal(rules(), expected);
}

TEST(rules_follow_the_source_and_local_ones_are_left_alone)
{
    mirror_story_begin(1, NULL, NULL);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "t"));
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "unselected"));
    add_acl(SOURCE, allow("User:both", ACL_OP_READ, "t"));
    add_acl(TARGET, allow("User:both", ACL_OP_READ, "t"));
    add_acl(TARGET, allow("User:here", ACL_OP_READ, "t"));
    assert_int_equal(set_quota(SOURCE, "ann", 100), 0);
    assert_int_equal(set_quota(SOURCE, "both", 200), 0);
    assert_int_equal(set_quota(TARGET, "both", 300), 0);
    start_mirror("t", "");
    await_rules("ann:t* both:t here:t ann=100* both=300 ");
    EVENTUALLY(has_text(&describe()->notes, "1 quotas that have another value here"));
    assert_true(describe()->acls == 1 && describe()->quotas == 1);

    assert_int_equal(delete_acls(SOURCE, "User:both", ACL_OP_ANY), 0);
    assert_int_equal(set_quota(SOURCE, "ann", 150), 0);
    add_acl(SOURCE, allow("User:bob", ACL_OP_WRITE, "t"));
    await_rules("ann:t* bob:t* both:t here:t ann=150* both=300 ");
    assert_int_equal(delete_acls(SOURCE, "User:ann", ACL_OP_ANY), 0);
    assert_int_equal(set_quota(SOURCE, "ann", 0), 0);
    assert_int_equal(set_quota(SOURCE, "both", 0), 0);
    await_rules("bob:t* both:t here:t both=300 ");
}

TEST(copied_rule_is_deleted_here_only_after_the_operator_has_taken_it_over)
{
    mirror_story_begin(2, NULL, NULL);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "t"));
    add_acl(SOURCE, allow("User:bob", ACL_OP_READ, "t"));
    assert_int_equal(set_quota(SOURCE, "ann", 100), 0);
    start_mirror("", "");
    await_rules("ann:t* bob:t* ann=100* ");
    assert_int_equal(delete_acls(TARGET, "User:ann", ACL_OP_ANY), KAFKA_POLICY_VIOLATION);
    assert_int_equal(set_quota(TARGET, "ann", 0), KAFKA_POLICY_VIOLATION);

    add_acl(TARGET, allow("User:ann", ACL_OP_READ, "t"));
    assert_int_equal(set_quota(TARGET, "ann", 500), 0);
    assert_int_equal(delete_acls(SOURCE, "User:ann", ACL_OP_ANY), 0);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_string_equal(rules(), "ann:t bob:t* ann=500 ");
    steer(ALTER_MIRROR_ACTION_DELETE, "");
    await_rules("ann:t bob:t ann=500 ");
}

TEST(promotion_takes_the_latest_rules_and_no_later_ones)
{
    mirror_story_begin(3, NULL, NULL);
    fill(SOURCE, "t", 1);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "t"));
    start_mirror("", "");
    await_rules("ann:t* ");
    add_acl(SOURCE, allow("User:bob", ACL_OP_READ, "t"));
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    assert_string_equal(rules(), "ann:t* bob:t* ");
    assert_int_equal(delete_acls(SOURCE, "User:bob", ACL_OP_ANY), 0);
    assert_int_equal(delete_acls(TARGET, "User:ann", ACL_OP_ANY), 0);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_string_equal(rules(), "bob:t* ");
}

TEST(excluding_a_promoted_topic_keeps_its_acls_and_a_namesake_loses_them)
{
    mirror_story_begin(4, NULL, NULL);
    fill(SOURCE, "moved", 1);
    fill(SOURCE, "namesake", 1);
    fill(TARGET, "namesake", 1);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "moved"));
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "namesake"));
    start_mirror("", "");
    await_rules("ann:moved* ann:namesake* ");
    steer(ALTER_MIRROR_ACTION_FAILOVER, "moved");
    reselect("", "moved namesake");
    await_rules("ann:moved ");
}

TEST(mirror_can_leave_out_acls_and_quotas)
{
    mirror_story_begin(5, NULL, NULL);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "t"));
    assert_int_equal(set_quota(SOURCE, "ann", 100), 0);
    struct alter_mirror_request q = creation_from(SOURCE);
    q.skips_acls = q.skips_quotas = true;
    mirror_admin_require(TARGET, &q);
    EVENTUALLY(describe()->access_compared_ms_ago >= 0);
    flotilla_run(t.target.f, 1000);
    assert_string_equal(rules(), "");
}

/* ---- disasters and cancellations ---- */

static void copy_rules_of_two_topics(void)
{
    mirror_story_begin(1, NULL, NULL);
    fill(SOURCE, "t", 1);
    fill(SOURCE, "u", 1);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "t"));
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "u"));
    add_acl(SOURCE, allow("User:bob", ACL_OP_READ, "*"));
    add_acl(TARGET, allow("User:here", ACL_OP_READ, "t"));
    assert_int_equal(set_quota(SOURCE, "ann", 100), 0);
    start_mirror("", "");
    await_rules("bob:** ann:t* here:t ann:u* ann=100* ");
}

static void lose_topic_and_all_rules(const char *topic)
{
    assert_int_equal(kafka_delete_topic(t.source.client, topic, PATIENCE_MS, NULL), 0);
    assert_int_equal(delete_acls(SOURCE, NULL, ACL_OP_ANY), 0);
    assert_int_equal(set_quota(SOURCE, "ann", 0), 0);
}

TEST(source_that_returns_empty_erases_no_rule)
{
    copy_rules_of_two_topics();
    assert_int_equal(kafka_delete_topic(t.source.client, "t", PATIENCE_MS, NULL), 0);
    lose_topic_and_all_rules("u");
    EVENTUALLY(contains(findings(), "none of the copied topics"));
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    assert_string_equal(rules(), "bob:** ann:t* here:t ann:u* ann=100* ");
}

TEST(new_topic_at_a_source_that_returned_empty_erases_no_rule)
{
    enum { TWO_COMPARISONS_MS = 65000 };
    copy_rules_of_two_topics();
    assert_int_equal(kafka_delete_topic(t.source.client, "t", PATIENCE_MS, NULL), 0);
    lose_topic_and_all_rules("u");
    EVENTUALLY(contains(findings(), "none of the copied topics"));
    fill(SOURCE, "canary", 1);
    flotilla_run(t.target.f, TWO_COMPARISONS_MS);
    assert_string_equal(rules(), "bob:** ann:t* here:t ann:u* ann=100* ");
}

TEST(loss_of_the_first_topic_alone_does_not_stop_other_revocations)
{
    copy_rules_of_two_topics();
    lose_topic_and_all_rules("t");
    await_rules("here:t ");
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_int_equal(findings().n, 0);
}

/* With seed 1, the first topic is deleted after the second was created, and otherwise before. */
static void replace_the_first_topic(void *arg, uint64_t seed)
{
    mirror_story_begin(seed, NULL, NULL);
    fill(SOURCE, "hello", 1);
    start_mirror("", "");
    await_end(TARGET, "hello", 10);
    if (seed != 1)
        assert_int_equal(kafka_delete_topic(t.source.client, "hello", PATIENCE_MS, NULL), 0);
    flotilla_run(t.target.f, 6000);
    fill(SOURCE, "t", 1);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "t"));
    await_rules("ann:t* ");
    if (seed == 1)
        assert_int_equal(kafka_delete_topic(t.source.client, "hello", PATIENCE_MS, NULL), 0);
    flotilla_run(t.target.f, 6000);
    assert_int_equal(delete_acls(SOURCE, "User:ann", ACL_OP_ANY), 0);
    await_rules("");
    mirror_story_end(NULL);
}

TEST(deletion_of_the_oldest_topic_does_not_stop_later_revocations)
{
    sim_for_seeds(1, 2, replace_the_first_topic, NULL);
}

TEST(revocation_on_a_deleted_topic_holds_after_a_failover)
{
    copy_rules_of_two_topics();
    lose_topic_and_all_rules("u");
    await_rules("here:t ");
    steer(ALTER_MIRROR_ACTION_FAILOVER, "u");
    reselect("", "u");
    EVENTUALLY(findings().n == 0);
    assert_string_equal(rules(), "here:t ");
}

static void delete_mirror_and_topics(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_DELETE;
    mirror_admin_require(TARGET, &q);
}

TEST(cancelled_migration_leaves_only_local_rules)
{
    copy_rules_of_two_topics();
    delete_mirror_and_topics();
    await_rules("here:t ");
}

TEST(cancelled_migration_keeps_the_rules_that_a_promoted_topic_needs)
{
    copy_rules_of_two_topics();
    steer(ALTER_MIRROR_ACTION_FAILOVER, "u");
    delete_mirror_and_topics();
    await_rules("bob:* here:t ann:u ann=100 ");
}

TEST(grant_that_the_source_lacks_is_listed)
{
    copy_rules_of_two_topics();
    EVENTUALLY(has_text(&describe()->notes, "User:here"));
}

static void operate(const char *command)
{
    struct sim_operator op = { TARGET->f, .admin = TARGET->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static void start_standby(void)
{
    struct alter_mirror_request q = creation_from(SOURCE);
    q.is_standby = true;
    mirror_admin_require(TARGET, &q);
}

/* Cat's ACL is taken over between the two mirrors. */
static void revoke_between_two_mirrors(void)
{
    mirror_story_begin(1, NULL, NULL);
    fill(SOURCE, "t", 1);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "t"));
    add_acl(SOURCE, allow("User:bob", ACL_OP_ALTER, NULL));
    add_acl(SOURCE, allow("User:cat", ACL_OP_READ, "t"));
    assert_int_equal(set_quota(SOURCE, "ann", 100), 0);
    start_standby();
    await_rules("ann:t* cat:t* bob:kafka-cluster* ann=100* ");
    await_state("t", DESCRIBE_MIRRORS_STATE_MIRRORING);
    operate("mirror failover m --yes");
    assert_int_equal(delete_acls(SOURCE, "User:ann", ACL_OP_ANY), 0);
    assert_int_equal(delete_acls(SOURCE, "User:bob", ACL_OP_ANY), 0);
    assert_int_equal(delete_acls(SOURCE, "User:cat", ACL_OP_ANY), 0);
    assert_int_equal(set_quota(SOURCE, "ann", 0), 0);
    operate("mirror delete m --yes");
    add_acl(TARGET, allow("User:cat", ACL_OP_READ, "t"));
}

TEST(mirror_after_a_drill_deletes_what_was_revoked_meanwhile)
{
    revoke_between_two_mirrors();
    operate("topic delete t --yes --wait");
    start_standby();
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    if (strcmp(rules(), "cat:t ") != 0) fail_msg("A9: the standby has the rules %s", rules());
}

TEST(later_mirror_leaves_the_rules_of_a_topic_that_is_in_use_here)
{
    revoke_between_two_mirrors();
    start_mirror("other", "");
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_string_equal(rules(), "ann:t cat:t bob:kafka-cluster ann=100 ");
    operate("mirror delete m --yes");
    start_standby();
    await_rules("ann:t cat:t ");
}

/* ---- a source that denies ---- */

/* Only the broker enforces, so the test can change ACLs at the controller. */
static void begin_with_enforcing_source(uint64_t seed)
{
    mirror_story_begin(
        seed, &(struct flotilla_opts){ ONE_BROKER, .broker_sets = { "authorization=enforce" } },
        &(struct flotilla_opts){ ONE_BROKER, .broker_sets = { "authorization=audit" } });
    add_acl(SOURCE, allow(ANONYMOUS, ACL_OP_ALL, "*"));
    add_acl(SOURCE, allow(ANONYMOUS, ACL_OP_ALL, NULL));
}

TEST(denied_or_failed_listing_removes_nothing)
{
    begin_with_enforcing_source(6);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "t"));
    assert_int_equal(set_quota(SOURCE, "ann", 100), 0);
    start_mirror("", "");
    await_rules("ann:t* ann=100* ");
    clusters_cut(t.source.f, t.target.f);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_string_equal(rules(), "ann:t* ann=100* ");

    assert_int_equal(delete_acls(SOURCE, NULL, ACL_OP_ANY), 0);
    clusters_heal(t.source.f, t.target.f);
    EVENTUALLY(has_text(&describe()->notes, "ACLs are not copied: the source denies"));
    assert_true(has_text(&describe()->notes, "quotas are not copied: the source denies"));
    expect_words(findings(), "acls_not_copied");
    expect_words(describe()->access_problem, "ACLs cannot be copied");
    assert_string_equal(rules(), "ann:t* ann=100* ");

    add_acl(SOURCE, allow(ANONYMOUS, ACL_OP_ALL, NULL));
    await_rules("ann=100* ");
    assert_int_equal(findings().n, 0);
    EVENTUALLY(describe()->access_problem.n == 0);
}

static bool has_reason(const char *topic, enum mirror_reason reason)
{
    const struct describe_mirrors_topic *found = mirror_admin_topic(TARGET, topic, &arena);
    return found != NULL && found->reason == reason;
}

TEST(denied_topic_is_neither_deleted_nor_created_with_local_defaults)
{
    struct create_acls_creation hiding = allow(ANONYMOUS, ACL_OP_DESCRIBE, "hidden");
    struct create_acls_creation muting = allow(ANONYMOUS, ACL_OP_DESCRIBE_CONFIGS, "mute");
    hiding.permission = muting.permission = ACL_PERMISSION_DENY;
    begin_with_enforcing_source(7);
    fill(SOURCE, "hidden", 1);
    fill(SOURCE, "mute", 1);
    add_acl(SOURCE, muting);
    start_mirror("", "");
    await_end(TARGET, "hidden", 10);
    await_blocked(TARGET, "mute", MIRROR_REASON_SOURCE_DENIED, "DescribeConfigs");
    add_acl(SOURCE, hiding);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_true(has_reason("hidden", MIRROR_REASON_SOURCE_DENIED));
    assert_null(local_topic("mute"));

    assert_int_equal(delete_acls(SOURCE, ANONYMOUS, ACL_OP_DESCRIBE), 0);
    assert_int_equal(delete_acls(SOURCE, ANONYMOUS, ACL_OP_DESCRIBE_CONFIGS), 0);
    await_state("hidden", DESCRIBE_MIRRORS_STATE_MIRRORING);
    await_end(TARGET, "mute", 10);
}

/* ---- permissions and the audit log ---- */

static struct slice audit_log(void)
{
    size_t n = 0;
    flotilla_run(t.target.f, 2000);
    uint8_t *bytes = sim_disk_read(flotilla_disk(t.target.f, CONTROLLER(1)), "data/audit.log", &n);
    struct slice text = arena_slice(&arena, slice_of(bytes, n));
    free(bytes);
    return text;
}

static struct describe_mirrors_response describe_via(int via)
{
    struct describe_mirrors_request q = { .wants_partitions = true };
    struct describe_mirrors_response a;
    CALL(TARGET, via, API_DESCRIBE_MIRRORS, describe_mirrors, 0, &q, &a);
    return a;
}

static struct sim_secure source_tls[FLOTILLA_NODES + 1], target_tls[FLOTILLA_NODES + 1];

static void install_tls(struct sim_secure *tls, int node, struct env *env)
{
    struct process_id process = { .node_id = node, .role = PROCESS_CONTROLLER };
    if (node >= BROKER(1)) process = (struct process_id){ node - BROKER(0), PROCESS_BROKER };
    *tls = (struct sim_secure){ .secure.mode = SECURE_DIAL,
                                .certificate.identity = secure_peer_of_process(process) };
    sim_secure_install(tls, env);
}

static void install_source_tls(int node, struct env *env)
{
    install_tls(&source_tls[node], node, env);
}

static void install_target_tls(int node, struct env *env)
{
    install_tls(&target_tls[node], node, env);
}

static void set_controller_mode(enum authorizer_mode mode)
{
    authorizer_set_mode(service_authorizer(flotilla_controller(t.target.f, 1)->node.service), mode);
}

TEST(changes_need_alter_and_the_status_needs_describe)
{
    mirror_story_begin(8, NULL,
                       &(struct flotilla_opts){ ONE_BROKER,
                                                .controller_sets = { "audit_file=data/audit.log" },
                                                .broker_sets = { "authorization=enforce" } });
    start_mirror("", "");
    assert_int_equal(describe_via(1).error_code, status_code(STATUS_DENIED));
    add_acl(TARGET, allow(ANONYMOUS, ACL_OP_DESCRIBE, NULL));
    assert_int_equal(describe_via(1).mirrors.n, 1);

    set_controller_mode(AUTHORIZER_ENFORCE);
    assert_int_equal(describe_via(VIA_CONTROLLER).mirrors.n, 1);
    for (int action = ALTER_MIRROR_ACTION_CREATE; action <= ALTER_MIRROR_ACTION_DELETE; action++)
        expect_refusal(mirror_admin_request((enum alter_mirror_action)action), STATUS_DENIED,
                       "no Alter permission");
    expect_words(audit_log(), "\"denied\"");

    set_controller_mode(AUTHORIZER_OFF);
    assert_int_equal(delete_acls(TARGET, ANONYMOUS, ACL_OP_ANY), 0);
    set_controller_mode(AUTHORIZER_ENFORCE);
    assert_int_equal(describe_via(VIA_CONTROLLER).error_code, status_code(STATUS_DENIED));
    set_controller_mode(AUTHORIZER_OFF);
    add_acl(TARGET, allow(ANONYMOUS, ACL_OP_ALTER, NULL));
    set_controller_mode(AUTHORIZER_ENFORCE);
    steer(ALTER_MIRROR_ACTION_DELETE, "");
}

static int16_t set_fence(const char *value)
{
    struct incremental_alter_configs_config config = { .name = slice_of_text(TOPIC_FENCED_BY),
                                                       .value = slice_of_text(value) };
    struct incremental_alter_configs_resource topic = { CONFIG_RESOURCE_TOPIC,
                                                        slice_of_text("t"),
                                                        { .at = &config, .n = 1 } };
    struct incremental_alter_configs_request q = { .resources = { .at = &topic, .n = 1 } };
    struct incremental_alter_configs_response a;
    CALL(SOURCE, 1, API_INCREMENTAL_ALTER_CONFIGS, incremental_alter_configs, 1, &q, &a);
    return a.responses.at->error_code;
}

TEST(fence_that_forbids_new_topics_needs_a_permission_on_the_cluster)
{
    begin_with_enforcing_source(8);
    fill(SOURCE, "t", 1);
    struct create_acls_creation denial = allow(ANONYMOUS, ACL_OP_ALTER_CONFIGS, NULL);
    denial.permission = ACL_PERMISSION_DENY;
    add_acl(SOURCE, denial);
    assert_int_equal(set_fence("west"), 0);
    assert_int_equal(set_fence("west *"), KAFKA_CLUSTER_AUTHORIZATION_FAILED);
    assert_int_equal(delete_acls(SOURCE, ANONYMOUS, ACL_OP_ALTER_CONFIGS), 0);
    assert_int_equal(set_fence("west *"), 0);
}

TEST(operators_and_the_mirrors_own_changes_are_audited)
{
    mirror_story_begin(9, NULL,
                       &(struct flotilla_opts){
                           ONE_BROKER, .controller_sets = { "audit_file=data/audit.log" } });
    fill(SOURCE, "t", 1);
    add_acl(SOURCE, allow("User:ann", ACL_OP_READ, "t"));
    assert_int_equal(set_quota(SOURCE, "ann", 100), 0);
    start_mirror("t", "");
    await_end(TARGET, "t", 10);
    expect_refusal(step_of(ALTER_MIRROR_ACTION_FAILOVER, "typo"), STATUS_NOT_FOUND, "typo");
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
    steer(ALTER_MIRROR_ACTION_DELETE, "");
    struct slice log = audit_log();
    expect_words(log, "create mirror=m source=source-broker1 topics=t");
    expect_words(log, "mirror=m new_partitions=1");
    expect_words(log, "User:ann");
    expect_words(log, "mirror=m set producer_byte_rate=100 for user=ann");
    expect_words(log, "failover mirror=m topics=typo");
    expect_words(log, "promote mirror=m");
    expect_words(log, "mirror=m promotion completed");
    expect_words(log, "delete mirror=m");
}

/* ---- secrets ---- */

static void set_password(const char *password)
{
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct alter_user_scram_credentials_upsertion user = {
        .name = slice_of_text("mover"),
        .mechanism = SCRAM_SHA_256,
        .iterations = SCRAM_ITERATIONS_MIN,
        .salt = slice_of_text("salt"),
        .salted_password = slice_of(salted, scram_key_bytes(SCRAM_SHA_256)),
    };
    scram_salt_password(SCRAM_SHA_256, slice_of_text(password), user.salt, SCRAM_ITERATIONS_MIN,
                        salted);
    struct alter_user_scram_credentials_request q = { .upsertions = { .at = &user, .n = 1 } };
    struct alter_user_scram_credentials_response a;
    CALL(SOURCE, VIA_CONTROLLER, API_ALTER_USER_SCRAM_CREDENTIALS, alter_user_scram_credentials, 0,
         &q, &a);
    assert_int_equal(a.results.at->error_code, 0);
}

static void begin_with_scram_source(uint64_t seed, const struct flotilla_opts *target)
{
    mirror_story_begin(seed,
                       &(struct flotilla_opts){
                           ONE_BROKER, .controller_sets = { "authorization=off" },
                           .broker_sets = { "authorization=off", "listeners.sasl.kind=kafka",
                                            "listeners.sasl.bind=0.0.0.0:9094",
                                            "listeners.sasl.advertised=source-broker1:9094",
                                            "listeners.sasl.authentication=SCRAM-SHA-256" },
                           .before_open = install_source_tls },
                       target);
    fill(SOURCE, "t", 1);
    set_password(PASSWORD);
}

static struct alter_mirror_request with_password(enum alter_mirror_action action,
                                                 const char *password)
{
    struct alter_mirror_request q = creation_from(SOURCE);
    q.action = action;
    q.timeout_ms = 8000;
    q.source->bootstrap = slice_of_text("source-broker1:9094");
    q.source->mechanism = slice_of_text("SCRAM-SHA-256");
    q.source->user = slice_of_text("mover");
    q.source->password = slice_of_text(password);
    return q;
}

static void require(struct alter_mirror_request q)
{
    mirror_admin_require(TARGET, &q);
}

static void create_user(struct served_cluster *c, const char *name)
{
    const uint8_t salted[SCRAM_KEY_BYTES_MAX] = { 1 };
    struct alter_user_scram_credentials_upsertion user = {
        .name = slice_of_text(name),
        .mechanism = SCRAM_SHA_256,
        .iterations = SCRAM_ITERATIONS_MIN,
        .salt = slice_of_text("salt"),
        .salted_password = slice_of(salted, scram_key_bytes(SCRAM_SHA_256)),
    };
    struct alter_user_scram_credentials_request q = { .upsertions = { .at = &user, .n = 1 } };
    struct alter_user_scram_credentials_response a;
    CALL(c, VIA_CONTROLLER, API_ALTER_USER_SCRAM_CREDENTIALS, alter_user_scram_credentials, 0, &q,
         &a);
    assert_int_equal(a.results.at->error_code, 0);
}

TEST(user_that_the_primary_deleted_fails_the_check_and_a_user_of_the_standby_does_not)
{
    begin_with_scram_source(9, NULL);
    struct sim_operator there = { .f = t.source.f, .admin = t.source.admin };
    struct sim_operator here = { .f = t.target.f, .admin = t.target.admin };
    create_user(SOURCE, "partner");
    create_user(TARGET, "partner");
    create_user(TARGET, "own");
    start_mirror("", "");
    assert_int_equal(operator_runs(&here, "mirror update m --standby --exclude-user mover"), 0);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_true(operator_runs(&here, "mirror status m --check") == 0);

    flotilla_stop(t.target.f, CONTROLLER(1));
    assert_int_equal(operator_runs(&there, "user delete partner --yes"), 0);
    flotilla_start(t.target.f, CONTROLLER(1));
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    expect_words(findings(), "user partner: the source has deleted it");
    assert_false(operator_runs(&here, "mirror status m --check") == 0);

    assert_int_equal(operator_runs(&here, "user delete partner --yes"), 0);
    EVENTUALLY(operator_runs(&here, "mirror status m --check") == 0);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    create_user(TARGET, "partner"); /* now it is the standby's own */
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_true(operator_runs(&here, "mirror status m --check") == 0);
}

static void count_password(void *count, const struct sim_sent *x)
{
    *(size_t *)count += contains(x->bytes, PASSWORD);
}

static struct backup_response back_up(void)
{
    struct backup_request q = { .timeout_ms = PATIENCE_MS };
    struct backup_response a;
    CALL(TARGET, VIA_CONTROLLER, API_BACKUP, backup, 0, &q, &a);
    return a;
}

TEST(password_never_leaves_a_controller_over_plaintext)
{
    static size_t sent;
    char text[2048];
    begin_with_scram_source(10, &(struct flotilla_opts){
                                    ONE_BROKER, .controller_sets = { "audit_file=data/audit.log",
                                                                     "log_level=debug" } });
    sim_on_sent(flotilla_sim(t.target.f), count_password, &sent);
    require(with_password(ALTER_MIRROR_ACTION_CREATE, PASSWORD));
    EVENTUALLY(has_reason("t", MIRROR_REASON_SECRETS_WITHHELD));
    assert_true(slice_equal_text(describe_via(1).mirrors.at->user, "mover"));
    expect_words(findings(), "t secrets_withheld");
    expect_words(back_up().error_message, "only over TLS or loopback");
    assert_false(contains(audit_log(), PASSWORD));
    assert_int_equal(sim_process_trace_count(flotilla_process(t.target.f, CONTROLLER(1)), PASSWORD),
                     0);

    flotilla_kill(t.target.f, CONTROLLER(1), SIM_KILL);
    flotilla_wipe(t.target.f, CONTROLLER(1));
    if (!flotilla_restore_from_brokers(t.target.f, CONTROLLER(1), 1, text)) fail_msg("%s", text);
    flotilla_start(t.target.f, CONTROLLER(1));
    flotilla_settle(t.target.f, PATIENCE_MS);
    EVENTUALLY(contains(findings(), "login_rejected: give the source's settings again"));
    assert_int_equal(sent, 1); /* the operator's request */

    require(with_password(ALTER_MIRROR_ACTION_UPDATE, PASSWORD));
    EVENTUALLY(describe()->reason == MIRROR_REASON_NONE);
    struct alter_mirror_request deletion = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    deletion.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_DELETE;
    require(deletion);
    struct backup_response backup = back_up();
    assert_true(backup.file.n > 0 && !contains(backup.file, PASSWORD));
}

TEST(controllers_that_replicate_in_plaintext_accept_no_password)
{
    begin_with_scram_source(11, &(struct flotilla_opts){ .controllers = 3, .brokers = 1 });
    expect_refusal(with_password(ALTER_MIRROR_ACTION_CREATE, PASSWORD), STATUS_INVALID,
                   "between the controllers unencrypted");
    start_mirror("", "");
    expect_refusal(with_password(ALTER_MIRROR_ACTION_UPDATE, PASSWORD), STATUS_INVALID,
                   "between the controllers unencrypted");
}

TEST(new_address_or_password_must_be_complete_and_reach_the_same_cluster)
{
    begin_with_scram_source(12, &(struct flotilla_opts){ .controllers = 3,
                                                         .brokers = 1,
                                                         .before_open = install_target_tls });
    expect_refusal(with_password(ALTER_MIRROR_ACTION_CREATE, "wrong"), STATUS_INVALID,
                   "cannot read the source");
    require(with_password(ALTER_MIRROR_ACTION_CREATE, PASSWORD));
    await_end(TARGET, "t", 10);
    expect_refusal(with_password(ALTER_MIRROR_ACTION_UPDATE, ""), STATUS_INVALID, "password");

    struct served_cluster third = served_cluster_start(
        flotilla_new_beside(t.target.f, "third-", &(struct flotilla_opts){ ONE_BROKER }));
    struct alter_mirror_request elsewhere = creation_from(&third);
    elsewhere.action = ALTER_MIRROR_ACTION_UPDATE;
    expect_refusal(elsewhere, STATUS_CONFLICT, "create another mirror");
    served_cluster_free(&third);

    set_password("rotated");
    flotilla_stop(t.source.f, BROKER(1));
    flotilla_start(t.source.f, BROKER(1));
    EVENTUALLY(describe()->reason == MIRROR_REASON_LOGIN_REJECTED);
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    require(with_password(ALTER_MIRROR_ACTION_UPDATE, "rotated"));
    await_end(TARGET, "t", 11);
    EVENTUALLY(findings().n == 0);
}

TEST_FIXTURE(NULL, mirror_story_end)
