/* A plan and a restore from the bucket. */
#include "tests/lib/c/test.h"

#include <sys/mman.h>
#include <unistd.h>

#include "controller/cli/format/failure.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/sim_operator.h"

TEST(apply_takes_no_name_of_a_topic_that_a_running_restore_brings_back)
{
    static const char file[] = "topics: {tiered: {}, fresh: {replication: 1}}";
    int fd = memfd_create("cluster-file", 0);
    assert_int_equal(write(fd, file, strlen(file)), strlen(file));
    restore_story_begin(1, 1, 3);
    struct sim_operator pipeline = { .f = HERE->f, .admin = HERE->admin };
    create_tiered("tiered", "delete");
    upload_objects("tiered", 1);
    flotilla_run(HERE->f, GRACE_MS);
    lose_all_disks();
    restore_admin_start(HERE);
    for (int n = 2; n <= 3; n++) flotilla_kill(HERE->f, BROKER(n), SIM_KILL); /* it now waits */

    assert_int_equal(operator_runs(&pipeline, "apply /proc/self/fd/%d", fd), CLI_FAILED);
    assert_non_null(strstr(pipeline.output, "a restore is running"));

    for (int n = 2; n <= 3; n++) flotilla_start(HERE->f, BROKER(n));
    restore_admin_await(HERE);
    assert_int_equal(operator_runs(&pipeline, "apply /proc/self/fd/%d", fd), CLI_DONE);
    assert_non_null(strstr(pipeline.output, "+ topic create fresh"));
    assert_null(strstr(pipeline.output, "+ topic create tiered"));
    assert_true(blocking_wait_for_end(HERE->client, "tiered", 0, 10, PATIENCE_MS));
    restore_story_end(NULL);
    close(fd);
}
