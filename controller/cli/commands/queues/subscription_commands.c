/* flotilla queue subscribe, unsubscribe and subscriptions. */
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/subscription_client.h"

int run_queue_subscribe(struct cli *cli, const struct args *args)
{
    const char *queue = args_positional(args, 0), *topic = args_positional(args, 1);
    struct subscriptions all;
    enum cli_exit exit;
    /* An unset shell variable must not remove a filter. */
    if (slice_trim(slice_of_text(args_text(args, "filter", "{}"))).n == 0)
        return cli_fail(cli, CLI_USAGE, "--filter is empty; write '{}' to receive every record");
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int failed = subscriptions_of_queue(cli, queue, &all);
    if (failed != CLI_DONE) return failed;
    const struct subscription *stored = subscriptions_find(&all, slice_of_text(topic));
    struct subscription_change change = subscription_change_of(args, stored);
    change.must_exist = stored != NULL;
    failed = subscription_apply(cli, queue, &change, args_is_dry_run(args));
    if (failed != CLI_DONE) return failed;

    bool is_changed = stored == NULL || subscription_differences(stored, &change.to) != 0;
    json_t *tree = subscription_tree(slice_of_text(queue), &change.to);
    json_object_del(tree, "owner"); /* only the controller knows it */
    tree_put(tree, "outcome",
             json_string(stored == NULL ? "subscribed" : (is_changed ? "changed" : "unchanged")));
    if (args_is_dry_run(args) && !is_changed) return dry_run_done(cli, tree, "change nothing");
    if (args_is_dry_run(args))
        return dry_run_done(cli, tree, "%s queue %s to topic %s",
                            stored == NULL ? "subscribe" : "change the subscription of", queue,
                            topic);
    if (!is_changed)
        return cli_done(cli, tree, "queue %s already subscribes to topic %s\n", queue, topic);
    if (stored != NULL)
        return cli_done(cli, tree, "changed the subscription of queue %s to topic %s\n", queue,
                        topic);
    return cli_done(cli, tree, "queue %s gets %s of topic %s from now on\n", queue,
                    change.to.filter.n > 0 ? "the matching records" : "every record", topic);
}

static void warn_of_backlog(struct cli *cli, struct brokers *b, const char *queue,
                            const char *topic)
{
    json_t *rows = subscription_rows(cli, b, queue, topic, cli->timeout_ms);
    json_int_t lag = tree_number(json_array_get(rows, 0), "lag");
    json_decref(rows);
    if (lag > 0)
        cli_warn(cli,
                 "the subscription is %" JSON_INTEGER_FORMAT
                 " record%s behind; the queue will not get those that match",
                 lag, lag == 1 ? "" : "s");
}

static bool has_earlier_period(const struct subscriptions *all, const char *topic)
{
    for (size_t i = 0; i < all->earlier_n; i++)
        if (slice_equal_text(all->earlier[i].topic, topic)) return true;
    return false;
}

int run_queue_unsubscribe(struct cli *cli, const struct args *args)
{
    const char *queue = args_positional(args, 0), *topic = args_positional(args, 1);
    struct subscriptions all;
    enum cli_exit exit;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int failed = subscriptions_of_queue(cli, queue, &all);
    if (failed != CLI_DONE) return failed;
    bool drops_backlog = args_has(args, "drop-backlog");
    if (subscriptions_find(&all, slice_of_text(topic)) == NULL &&
        !(drops_backlog && has_earlier_period(&all, topic)))
        return cli_fail(cli, CLI_NOT_FOUND,
                        "queue %s does not subscribe to topic %s; see flotilla queue subscriptions",
                        queue, cli_name(cli, topic));
    enum subscription_removal removal =
        drops_backlog ? SUBSCRIPTION_REMOVE_ALL : SUBSCRIPTION_REMOVE_CURRENT;
    failed = subscription_remove(cli, queue, topic, removal, true);
    if (failed != CLI_DONE) return failed;
    if (drops_backlog) warn_of_backlog(cli, b, queue, topic);
    if (!args_is_dry_run(args)) {
        if (!confirm_for_topics(cli, args->positionals, 2, "Unsubscribe queue %s from topic %s?",
                                queue, topic))
            return CLI_FAILED;
        failed = subscription_remove(cli, queue, topic, removal, false);
        if (failed != CLI_DONE) return failed;
    }
    json_t *tree = json_pack("{s:s, s:s}", "queue", queue, "topic", topic);
    if (args_is_dry_run(args))
        return dry_run_done(cli, tree, "unsubscribe queue %s from topic %s", queue, topic);
    return cli_done(cli, tree, "unsubscribed queue %s from topic %s\n", queue, topic);
}

int run_queue_subscriptions(struct cli *cli, const struct args *args)
{
    const char *queue = args_positional(args, 0);
    struct subscriptions all;
    enum cli_exit exit;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    json_t *rows =
        subscription_rows(cli, b, queue, args_text(args, "topic", NULL), cli->timeout_ms);
    if (rows == NULL) {
        int failed = queue != NULL ? subscriptions_of_queue(cli, queue, &all) : CLI_DONE;
        if (failed != CLI_DONE) return failed;
        return cli_fail(cli, CLI_TIMED_OUT,
                        "cannot list the subscriptions, because a broker or coordinator does not "
                        "respond; see flotilla cluster status");
    }
    if (cli->is_json) return cli_show(cli, rows, NULL);
    char *table = subscription_table(rows);
    json_decref(rows);
    return cli_print(cli, table);
}
