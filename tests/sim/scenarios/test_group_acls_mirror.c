/* A Deny for a group, while the nodes' options change:
 *
 * A6  A mirror's check passes only if every copied Deny can match. `acl list` and the table
 *     of problems agree with it. With any ACL for a group, the nodes must read the source's claim. */
#include <stdlib.h>

#include "common/security/access.h"
#include "common/security/access_rows.h"
#include "common/security/mirror_access.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/token_story.h"

static struct sim_operator here;

static void restart_broker(int n, const char *option)
{
    flotilla_stop(t.target.f, BROKER(n));
    flotilla_reconfigure(t.target.f, BROKER(n), (const char *const[]){ option, NULL });
    flotilla_start(t.target.f, BROKER(n));
    flotilla_settle(t.target.f, 60000);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
}

static bool is_marked(const char *listing)
{
    json_t *rows = operator_reads(&here, listing);
    assert_int_equal(json_array_size(rows), 1);
    bool has_problem = json_object_get(json_array_get(rows, 0), "problem") != NULL;
    json_decref(rows);
    return has_problem;
}

static void expect_armed(bool is_armed)
{
    const struct access *access = cluster_access(flotilla_broker(t.target.f, 1)->cluster);
    assert_int_equal(stored_acls_count_group_denials(&access_rows(access)->acls), 1);
    if ((operator_runs(&here, "mirror status m --check") == 0) != is_armed)
        fail_msg("A6: the check %s: %s", is_armed ? "fails" : "passes", here.error);
    assert_int_equal(operator_sees(&here, PROBLEM_GROUP_DENY_DISARMED), !is_armed);
    assert_int_equal(is_marked("acl list Group:interns -o json"), !is_armed);
}

TEST(a_copied_deny_passes_the_check_only_while_the_groups_claim_is_in_force)
{
    mirror_story_begin(1, NULL,
                       &(struct flotilla_opts){ .controllers = 1,
                                                .brokers = 3,
                                                .broker_sets = { ACCEPTS_TOKENS },
                                                WITH_KEY_SET });
    struct sim_operator there = { .f = t.source.f, .admin = t.source.admin };
    here = (struct sim_operator){ .f = t.target.f, .admin = t.target.admin };
    assert_int_equal(operator_runs(&there,
                                   "acl add Group:staff --operation read --topic t --force"),
                     0);
    assert_int_equal(
        operator_runs(&there, "acl add Group:interns --deny --operation read --topic t --force"),
        0);
    start_mirror("", "");
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    expect_armed(false);
    assert_true(is_marked("acl list Group:staff -o json"));

    restart_broker(1, READS_GROUPS);
    expect_armed(false);
    assert_non_null(strstr(here.error, "accepts OAuth tokens without"));

    /* A broker that hears no controller goes on ignoring the claim that the others put in force. */
    sim_cut(flotilla_process(t.target.f, BROKER(3)), flotilla_process(t.target.f, CONTROLLER(1)),
            SIM_BOTH_WAYS);
    flotilla_stop(t.target.f, BROKER(2));
    flotilla_reconfigure(t.target.f, BROKER(2), (const char *const[]){ READS_GROUPS, NULL });
    flotilla_start(t.target.f, BROKER(2));
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_true(operator_sees(&here, PROBLEM_GROUP_DENY_DISARMED));
    sim_heal_all(flotilla_sim(t.target.f));
    restart_broker(2, READS_GROUPS);
    expect_armed(true);
    assert_false(is_marked("acl list Group:staff -o json"));
    restart_broker(3, "oauth.groups_claim=roles");
    expect_armed(true);
    restart_broker(3, READS_GROUPS);
    expect_armed(true);

    /* A broker that is down accepts no token, also for a controller that has never seen it. */
    flotilla_stop(t.target.f, BROKER(3));
    flotilla_stop(t.target.f, CONTROLLER(1));
    flotilla_start(t.target.f, CONTROLLER(1));
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_false(operator_sees(&here, PROBLEM_GROUP_DENY_DISARMED));
    flotilla_start(t.target.f, BROKER(3));
    flotilla_settle(t.target.f, 60000);
    restart_broker(2, NULL);
    expect_armed(true);
    restart_broker(3, NULL);
    expect_armed(false);
}

struct stored_earlier {
    struct command_op op;
    struct stored_acl row;
    struct metadata_command command;
};

static void on_stored(struct command_op *op, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

/* As a release did that stored any Deny. */
static void store_at_source(void *arg)
{
    struct stored_earlier *x = arg;
    x->op.cb = on_stored;
    x->command.kind = METADATA_COMMAND_ALTER_ACLS;
    metadata_command_alter_acls_init(&x->command.alter_acls);
    x->command.alter_acls.creations = (struct stored_acl_array){ .at = &x->row, .n = 1 };
    command_start(flotilla_controller(t.source.f, 1)->metadata, &x->op, &x->command);
}

TEST(a_deny_that_never_matches_is_refused_and_a_copied_one_fails_the_check)
{
    static const char rule[] = "User:ann --deny --operation read --topic t*";
    const struct flotilla_opts opts = { .controllers = 1,
                                        .brokers = 3,
                                        .broker_sets = { "authorization=audit" } };
    mirror_story_begin(1, &opts, &opts);
    struct sim_operator there = { .f = t.source.f, .admin = t.source.admin };
    here = (struct sim_operator){ .f = t.target.f, .admin = t.target.admin };
    assert_int_equal(operator_runs(&there, "acl add %s --force", rule), 1);
    assert_non_null(strstr(there.error, "would never match"));
    assert_false(operator_sees(&here, PROBLEM_DENY_NEVER_MATCHES));

    struct acl_binding acl = { ACL_RESOURCE_TOPIC,        slice_of_text("t*"), ACL_PATTERN_LITERAL,
                               slice_of_text("User:ann"), slice_of_text("*"),  ACL_OP_READ,
                               ACL_PERMISSION_DENY };
    struct stored_earlier x = { .row = access_acl_to_row(&acl) };
    sim_process_call(flotilla_process(t.source.f, CONTROLLER(1)), store_at_source, &x);
    start_mirror("", "");
    assert_true(operator_awaits(&here, PROBLEM_DENY_NEVER_MATCHES));
    assert_true(is_marked("acl list User:ann -o json"));
    assert_int_equal(operator_runs(&here, "cluster status --check"), 1);

    assert_int_equal(operator_runs(&there, "acl delete %s --yes", rule), 0);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_false(operator_sees(&here, PROBLEM_DENY_NEVER_MATCHES));
}

static void expect_checks(bool should_pass)
{
    if ((operator_runs(&here, "mirror status m --check") == 0) != should_pass)
        fail_msg("A6: the check %s: %s", should_pass ? "fails" : "passes", here.error);
    assert_true(should_pass || strstr(here.error, "oauth.groups_claim") != NULL);
}

static bool dry_run_warns_of_claim(void)
{
    json_t *plan =
        operator_reads(&here, "migrate " SOURCE_PREFIX "broker1:9092 --name m --dry-run -o json");
    char *text = json_dumps(plan, 0);
    bool warns = strstr(text, "'groups' at the source, but 'roles' here") != NULL;
    assert_true(warns || strstr(text, "oauth.groups_claim") == NULL);
    free(text);
    json_decref(plan);
    return warns;
}

TEST(a_copied_allow_passes_the_check_only_with_the_claim_of_the_source)
{
    mirror_story_begin(1,
                       &(struct flotilla_opts){ .controllers = 1,
                                                .brokers = 3,
                                                .broker_sets = { ACCEPTS_TOKENS, READS_GROUPS },
                                                WITH_KEY_SET },
                       &(struct flotilla_opts){ .controllers = 1,
                                                .brokers = 3,
                                                .broker_sets = { ACCEPTS_TOKENS },
                                                WITH_KEY_SET });
    struct sim_operator there = { .f = t.source.f, .admin = t.source.admin };
    here = (struct sim_operator){ .f = t.target.f, .admin = t.target.admin };
    assert_int_equal(operator_runs(&there, "topic create t --partitions 1 --wait"), 0);
    start_mirror("", "");
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    expect_checks(true);
    assert_int_equal(operator_runs(&there, "acl add Group:staff --operation read --topic t"), 0);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    expect_checks(false);
    for (int n = 1; n <= 3; n++) restart_broker(n, "oauth.groups_claim=roles");
    expect_checks(false);
    assert_true(dry_run_warns_of_claim());
    for (int n = 1; n <= 3; n++) restart_broker(n, READS_GROUPS);
    expect_checks(true);
    assert_false(dry_run_warns_of_claim());
}

TEST_FIXTURE(NULL, mirror_story_end)
