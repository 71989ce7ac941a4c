#include "controller/cli/commands/records/staged_options.h"

#include <inttypes.h>

#include "controller/cli/arguments/start_at.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/client/configs.h"

static int count_given(const struct args *args)
{
    return args_has(args, "delay") + args_has(args, "at") + args_has(args, "half");
}

bool staged_options_are_given(const struct args *args)
{
    return count_given(args) > 0;
}

static int add_header(struct cli *cli, struct record_input *input, const char *key,
                      const char *value)
{
    record_input_add_header(input, cli,
                            (struct record_header){ slice_of_text(key), slice_of_text(value) });
    return CLI_DONE;
}

static int add_time(struct cli *cli, struct record_input *input, const char *text)
{
    struct start_at at;
    struct err err = { "" };
    bool is_time = start_at_parse(text, 0, &at, &err) && at.kind == START_AT_TIME && text[0] != '-';
    if (!is_time && text[0] == '@' && at.number > 0) /* it has another unit */
        return cli_fail(cli, CLI_USAGE, "invalid --at '%s': %s", text, err.text);
    if (!is_time)
        return cli_fail(cli, CLI_USAGE,
                        "invalid --at '%s': expected a date and time such as 2027-01-31T12:00:00Z, "
                        "or @MILLISECONDS since 1970",
                        text);
    if (at.warning != NULL) cli_warn(cli, "--at '%s' %s", text, at.warning);
    if (at.number < env_wall_ms(cli->opts->env))
        cli_warn(cli, "--at '%s' has passed, so the records are not delayed", text);
    return add_header(cli, input, HEADER_DELIVER_AT,
                      arena_printf(&cli->arena, "%" PRId64, at.number));
}

int staged_options_apply(struct cli *cli, struct record_input *input)
{
    const struct args *args = cli->args;
    if (count_given(args) > 1)
        return cli_fail(cli, CLI_USAGE, "give only one of --delay, --at and --half");
    if (args_has(args, "delay"))
        return add_header(cli, input, HEADER_DELAY_MS,
                          arena_printf(&cli->arena, "%" PRId64, args_number(args, "delay", 0)));
    if (args_has(args, "half"))
        return add_header(cli, input, HEADER_HALF, args_text(args, "half", NULL));
    return args_has(args, "at") ? add_time(cli, input, args_text(args, "at", NULL)) : CLI_DONE;
}

int staged_require_topic(struct cli *cli, const char *topic, struct uuid topic_id)
{
    if (is_staging_topic(topic_id)) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED,
                    "%s is not a staging topic; create one for it with flotilla topic create "
                    "%s.later --deliver-to %s",
                    topic, topic, topic);
}

int staged_find_target(struct cli *cli, struct brokers *brokers, const char *topic,
                       const char **target)
{
    struct configs_query query = { CONFIG_RESOURCE_TOPIC, slice_of_text(topic),
                                   .key = STAGING_DELIVER_TO };
    struct describe_configs_result_array results;
    struct err err;
    enum status s =
        configs_ask(brokers, BROKERS_ANY, query, cli->timeout_ms, &cli->arena, &results, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    struct slice value = configs_value(results.at, query.key);
    if (value.n == 0)
        return cli_fail(
            cli, CLI_FAILED,
            "cannot read the target of staging topic %s, which needs DescribeConfigs on it; "
            "give --value-schema and --key-schema instead of --encode",
            topic);
    *target = arena_text(&cli->arena, value);
    return CLI_DONE;
}
