/* What a person reads in `flotilla cluster status`.
 *
 * T1  The verdict is the first line, and the cause is the first problem.
 * T2  One dead broker fits on one screen, however many partitions it degrades.
 * T3  A summary hides no partition that its cause does not explain. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_operator.h"

enum { SCREEN_LINES = 30 };

static struct flotilla *f;
static struct sim_operator op;

#define RUN(...) WANT(f, operator_runs(&op, __VA_ARGS__) == 0)

static void start_cluster(int brokers)
{
    f = begin(1, 3, brokers);
    op = (struct sim_operator){ .f = f, .admin = sysadmin_new(f, "operator") };
}

static void finish(void)
{
    sysadmin_free(op.admin);
    flotilla_free(f);
}

static void expect(const char *words, bool is_wanted)
{
    if ((strstr(op.output, words) != NULL) != is_wanted)
        fail_msg("'%s' is %s:\n%s", words, is_wanted ? "missing" : "printed", op.output);
}

TEST(one_dead_broker_fits_on_one_screen_that_begins_with_the_verdict_and_the_cause)
{
    static const char beginning[] = "The cluster is not healthy. Do not stop another node.\n\n"
                                    "error broker_offline: broker 2 is not active\n";
    start_cluster(3);
    for (int i = 0; i < 5; i++) RUN("topic create t%d --partitions 8 --replication 3 --wait", i);
    flotilla_kill(f, BROKER(2), SIM_KILL);
    flotilla_run(f, 30000);
    RUN("cluster status");
    if (strncmp(op.output, beginning, strlen(beginning)) != 0) fail_msg("T1:\n%s", op.output);
    expect("  effect  40 partitions are degraded, in t0, t1, t2 and 2 more\n", true);
    int lines = 0;
    for (const char *c = op.output; *c != '\0'; c++) lines += *c == '\n';
    if (lines > SCREEN_LINES) fail_msg("T2:\n%s", op.output);
    RUN("cluster status --all");
    expect("error partition_degraded: t0-0", true);
    finish();
}

TEST(a_partition_with_another_cause_or_without_a_leader_keeps_its_own_problem)
{
    start_cluster(5);
    RUN("topic create lone --place 1 --wait");
    RUN("topic create near --place 1,2,3 --wait");
    RUN("topic create other --place 3,4,5 --wait");
    flotilla_kill(f, BROKER(1), SIM_KILL);
    sim_cut(flotilla_process(f, BROKER(5)), flotilla_process(f, BROKER(3)), SIM_BOTH_WAYS);
    sim_cut(flotilla_process(f, BROKER(5)), flotilla_process(f, BROKER(4)), SIM_BOTH_WAYS);
    flotilla_run(f, 90000);
    RUN("cluster status");
    expect("  effect  1 partition is unavailable, in lone\n", true);
    expect("critical partition_unavailable: lone-0", true);
    expect("error partition_degraded: other-0", true);
    finish();
}
