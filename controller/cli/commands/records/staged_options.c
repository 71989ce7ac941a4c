#include "controller/cli/commands/records/staged_options.h"

#include <inttypes.h>

#include "controller/cli/arguments/start_at.h"
#include "controller/cli/client/brokers.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_configs.h"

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
    static const struct exchange describe = EXCHANGE(API_DESCRIBE_CONFIGS, 4);
    struct slice key = slice_of_text(STAGING_DELIVER_TO);
    struct describe_configs_resource resource = { .type = CONFIG_RESOURCE_TOPIC,
                                                  .name = slice_of_text(topic),
                                                  .keys = { .at = &key, .n = 1 } };
    struct describe_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    struct describe_configs_response r;
    struct err err;
    enum status s =
        brokers_ask(brokers, BROKERS_ANY, &describe, &q, cli->timeout_ms, &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    if (r.results.n != 1 || r.results.at->configs.n != 1 || r.results.at->configs.at->value.n == 0)
        return cli_fail(
            cli, CLI_FAILED,
            "cannot read the target of staging topic %s, which needs DescribeConfigs on it; "
            "give --value-schema and --key-schema instead of --encode",
            topic);
    *target = arena_text(&cli->arena, r.results.at->configs.at->value);
    return CLI_DONE;
}
