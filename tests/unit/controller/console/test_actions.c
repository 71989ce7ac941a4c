#include <stdio.h>
#include <stdlib.h>

#include "controller/cli/cli_main.h"
#include "controller/console/actions.h"
#include "tests/lib/c/test.h"

struct parsed {
    struct arena arena;
    struct args args;
    struct err err;
};

static enum status parse(struct parsed *p, const struct console_action *action,
                         json_t *take_parameters)
{
    arena_init(&p->arena, MIB(1));
    enum status s = console_action_args(action, take_parameters, &p->arena, &p->args, &p->err);
    json_decref(take_parameters);
    return s;
}

static const struct command *command_of(const struct console_action *action)
{
    return command_find(command_group_find(command_groups, action->group), action->command);
}

static bool names_a_file_or_server(const char *placeholder)
{
    const char *words[] = { "FILE", "DIR", "PATH", "HOST", "ADDRESSES", "URL" };
    for (size_t i = 0; placeholder != NULL && i < sizeof words / sizeof *words; i++)
        if (strstr(placeholder, words[i]) != NULL) return true;
    return false;
}

TEST(every_listed_option_exists_and_nothing_names_a_file_or_server)
{
    const struct console_action *action;
    for (size_t i = 0; (action = console_action_at(i)) != NULL; i++) {
        if (action->view != NULL) continue;
        assert_non_null(command_of(action));
        if (names_a_file_or_server(command_of(action)->positionals))
            fail_msg("an argument of %s", action->name);
        char names[256], *rest = NULL;
        snprintf(names, sizeof names, "%s", action->options != NULL ? action->options : "");
        for (char *name = strtok_r(names, " ", &rest); name != NULL;
             name = strtok_r(NULL, " ", &rest)) {
            const struct option *option = console_action_option(action, name);
            if (option == NULL || names_a_file_or_server(option->value))
                fail_msg("--%s of %s", name, action->name);
        }
    }
}

TEST(no_value_of_an_option_turns_an_argument_into_an_option)
{
    const char *values[] = { "true", "[true]", "\"\"", "\"--\"", "1", "null", "\"--certs=/etc\"" };
    const struct console_action *action;
    for (size_t i = 0; (action = console_action_at(i)) != NULL; i++) {
        const struct option *o = action->view == NULL ? command_of(action)->options : NULL;
        for (; o != NULL && o->name != NULL; o++) {
            for (size_t v = 0; v < sizeof values / sizeof *values; v++) {
                struct parsed p;
                json_t *parameters =
                    json_pack("{s:[s, s], s:{s:o}}", "args", "name", "--certs=/etc", "options",
                              o->name, json_loads(values[v], JSON_DECODE_ANY, NULL));
                if (parse(&p, action, parameters) == STATUS_OK && args_has(&p.args, "certs"))
                    fail_msg("%s with %s = %s", action->name, o->name, values[v]);
                arena_close(&p.arena);
            }
        }
    }
}

TEST(a_quoted_name_in_an_option_becomes_its_bytes)
{
    struct parsed p;
    json_t *parameters =
        json_pack("{s:[s], s:{s:s}}", "args", "alice", "options", "group", "$'caf\\xe9'");
    assert_int_equal(parse(&p, console_action_find("acl/delete"), parameters), STATUS_OK);
    assert_string_equal(args_repeated(&p.args, "group", 0), "caf\xe9");
    arena_close(&p.arena);
}

TEST(showing_a_brokers_settings_cannot_change_one)
{
    struct parsed p;
    json_t *parameters = json_pack("{s:[s, s]}", "args", "set", "log.retention.ms=1");
    assert_int_equal(parse(&p, console_action_find("broker/settings"), parameters), STATUS_INVALID);
    arena_close(&p.arena);
}

TEST(the_field_name_is_the_argument_of_a_redrive)
{
    struct parsed p;
    json_t *parameters = json_pack("{s:s}", "name", "--cancel");
    assert_int_equal(parse(&p, console_action_find("queue-redrive"), json_incref(parameters)),
                     STATUS_OK);
    assert_string_equal(args_positional(&p.args, 0), "--cancel");
    assert_false(args_has(&p.args, "cancel"));
    json_decref(parameters);
    arena_close(&p.arena);
}
