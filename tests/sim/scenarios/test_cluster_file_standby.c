/* One pipeline for a primary and its standby. */
#include "tests/lib/c/test.h"

#include <sys/mman.h>
#include <unistd.h>

#include "controller/cli/format/failure.h"
#include "tests/sim/cluster/sim_queue_admin.h"
#include "tests/sim/cluster/standby_story.h"

TEST_FIXTURE(NULL, mirror_story_end)

#define BASE_FILE "owns: ['t*']\ntopics: {t: {}}\n"
#define READER_ACL "acls: [{principal: ann, operation: [read], topic: [t]}]\n"

static void expect_run(struct served_cluster *c, const char *command, const char *file, int status,
                       const char *words)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    int fd = memfd_create("cluster-file", 0);
    assert_int_equal(write(fd, file, strlen(file)), strlen(file));
    if (operator_runs(&op, "%s --prune /proc/self/fd/%d", command, fd) != status ||
        strstr(op.output, words) == NULL)
        fail_msg("%s: %s%s", command, op.output, op.error);
    close(fd);
}

static void begin_with_reader(void)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    expect_run(PRIMARY, "apply", BASE_FILE READER_ACL, CLI_DONE, "+ acl add ann");
    require(STANDBY, CREATE_STANDBY);
    await_passed_check();
}

TEST(a_standby_prunes_its_own_acls_and_fails_the_check_until_the_copies_have_left)
{
    begin_with_reader();
    expect_run(STANDBY, "diff --check", BASE_FILE READER_ACL, CLI_DONE,
               "= topic t is left to mirror m");
    require(STANDBY, "acl add drill --operation read --topic t");
    expect_run(STANDBY, "apply", BASE_FILE, CLI_DONE, "- acl delete User:drill");
    expect_run(STANDBY, "diff --check", BASE_FILE, CLI_FAILED, "x 'Allow User:ann Read");
    expect_run(PRIMARY, "apply", BASE_FILE, CLI_DONE, "- acl delete User:ann");
    flotilla_run(STANDBY->f, 45000);
    expect_run(STANDBY, "diff --check", BASE_FILE, CLI_DONE, "No steps");
}

TEST(a_fenced_primary_revokes_access_and_creates_no_topic)
{
    const char *file = "owns: ['t*']\ntopics: {t: {}, t2: {}}\nqueues: {tasks: {}}\n";
    begin_with_reader();
    require(STANDBY, PROMOTE);
    sim_queue_admin_install(STANDBY->f);
    expect_run(STANDBY, "apply", file, CLI_DONE, "+ topic create t2");
    expect_run(PRIMARY, "apply", file, CLI_DONE, "- acl delete User:ann");
    expect_run(PRIMARY, "diff --check", file, CLI_FAILED, "x topic create t2  # left to cluster ");
    expect_run(PRIMARY, "diff --check", "users: {app: {password-env: UNSET}}", CLI_FAILED,
               "x user create app  # left to cluster ");
    assert_false(has_topic(PRIMARY, "t2") || has_topic(PRIMARY, "tasks"));
    require(STANDBY, RETURN);
    expect_run(PRIMARY, "diff --check", file, CLI_DONE, "No steps");
}

TEST(a_return_names_the_empty_namesakes_that_the_old_primary_has_created)
{
    const char *file = "topics: {t2: {}}\n";
    begin_with_reader();
    require(STANDBY, "mirror failover m --yes");
    expect_run(STANDBY, "apply", file, CLI_DONE, "+ topic create t2");
    expect_run(PRIMARY, "apply --wait", file, CLI_DONE, "+ topic create t2");
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    assert_int_not_equal(operator_runs(&op, RETURN), 0);
    assert_non_null(
        strstr(TEXT("%s%s", op.output, op.error), "run there: flotilla topic delete t2"));
    require(PRIMARY, "topic delete t2 --yes --wait");
    require(STANDBY, RETURN);
}

TEST(a_longer_default_is_blocked_if_it_replaces_a_still_longer_inherited_one)
{
    mirror_story_begin(1, NULL, NULL);
    fill(PRIMARY, "t", 1);
    require(PRIMARY, "cluster config --set log.retention.ms=30d");
    require(STANDBY, CREATE_STANDBY);
    await_passed_check();
    require(STANDBY, "mirror failover m --yes");
    expect_run(STANDBY, "apply", "cluster: {config: {log.retention.ms: 14d}}", CLI_FAILED,
               "the retention of topic t falls from 30d to 14d");
    expect_run(STANDBY, "apply", "cluster: {config: {log.retention.ms: 40d}}", CLI_DONE, "Applied");
}

TEST(a_standby_sets_and_prunes_the_settings_that_its_mirror_does_not_copy)
{
    const char *file =
        "topics: {t: {config: {local.retention.ms: 1d, segment.ms: 1h}}}\n" READER_ACL;
    begin_with_reader();
    expect_run(STANDBY, "apply", file, CLI_DONE, "~ topic config t --set local.retention.ms=1d  #");
    expect_run(STANDBY, "diff --check", file, CLI_FAILED,
               "x topic config t --set segment.ms=1h  #");
    expect_run(STANDBY, "apply", BASE_FILE READER_ACL, CLI_DONE,
               "- topic config t --unset local.retention.ms");
}
