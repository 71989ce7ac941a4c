#include "controller/cli/commands/topic/topic_wait.h"

#include "common/base/assert.h"
#include "common/base/order.h"
#include "controller/cli/client/topic_set.h"

static void add(struct topic_wait *w, const struct cli *cli, const char *topic, struct await goal)
{
    if (!args_has(cli->args, "wait") || args_is_dry_run(cli->args)) return;
    goal.topic = strdup(topic);
    ASSERT(goal.topic != NULL);
    ARRAY_APPEND(&w->goals, goal);
}

void topic_wait_add_created(struct topic_wait *w, const struct cli *cli, const char *topic)
{
    add(w, cli, topic, AWAIT_ALL);
}

void topic_wait_add_deleted(struct topic_wait *w, const struct cli *cli, const char *topic,
                            struct uuid id)
{
    struct await goal = AWAIT_ALL;
    goal.until_gone = true;
    goal.deleted_id = id;
    add(w, cli, topic, goal);
}

static int wait_for_batch(struct cli *cli, const struct await *goals, size_t n)
{
    struct awaited *all = calloc(n, sizeof *all);
    ASSERT(all != NULL);
    for (size_t i = 0; i < n; i++) all[i].goal = goals[i];
    int failed = await_all(cli, all, n, loop_now_ms(&cli->loop) + cli->timeout_ms);
    free(all);
    return failed;
}

int topic_wait_finish(struct topic_wait *w, struct cli *cli, int so_far)
{
    int failed = CLI_DONE;
    size_t awaited = 0;
    while (awaited < w->goals.n && failed == CLI_DONE) {
        size_t n = min_u64(TOPIC_BATCH_MAX, w->goals.n - awaited);
        failed = wait_for_batch(cli, w->goals.at + awaited, n);
        awaited += n;
    }
    if (awaited < w->goals.n)
        cli_warn(cli, "did not wait for the other %zu topics, whose changes go on too",
                 w->goals.n - awaited);
    for (size_t i = 0; i < w->goals.n; i++) free((char *)w->goals.at[i].topic);
    ARRAY_FREE(&w->goals);
    return topic_set_exit(so_far, failed);
}
