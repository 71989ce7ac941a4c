#include "controller/console/remedies.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/cli/cli_main.h"
#include "controller/cli/client/cli.h"

enum { WORDS_MAX = 32 };

/* NULL unless the words are a command of a group. */
static json_t *request_of(const json_t *arguments)
{
    char *words[WORDS_MAX];
    size_t n = json_array_size(arguments);
    struct args args;
    struct err ignored;
    if (n == 0 || n > WORDS_MAX) return NULL;
    for (size_t i = 0; i < n; i++)
        words[i] = (char *)json_string_value(json_array_get(arguments, i));
    if (args_parse(command_groups, (int)n, words, &args, &ignored) != STATUS_OK ||
        args.action != ARGS_RUN || args.command->group == NULL)
        return NULL;
    json_t *positionals = json_array(), *options = json_object();
    for (size_t i = 0; i < args.positionals_n; i++)
        json_array_append_new(positionals, json_string(args.positionals[i]));
    for (const struct args_option *o = args.options; o < args.options + args.options_n; o++)
        json_object_set_new(options, o->option->name,
                            o->option->kind == OPTION_FLAG ? json_true() : json_string(o->text));
    return json_pack("{s:s++, s:o, s:o}", "action", args.command->group, "/", args.command->name,
                     "args", positionals, "options", options);
}

char *remedies_add_requests(char *take_output)
{
    json_t *tree = json_loads(take_output, JSON_ALLOW_NUL, NULL);
    const json_t *findings = json_object_get(tree, "findings");
    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *remedies = json_object_get(json_array_get(findings, i), "remedies");
        for (size_t j = 0; j < json_array_size(remedies); j++) {
            json_t *remedy = json_array_get(remedies, j);
            json_t *request = request_of(json_object_get(remedy, "arguments"));
            if (request != NULL) json_object_set_new(remedy, "request", request);
        }
    }
    if (json_array_size(findings) > 0) {
        free(take_output);
        take_output = json_dumps(tree, JSON_COMPACT);
        ASSERT(take_output != NULL);
    }
    json_decref(tree);
    return take_output;
}
