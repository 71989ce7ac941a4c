#include "controller/cli/commands/security/acl_options.h"

#include <ctype.h>

#include "common/base/assert.h"
#include "common/security/dead_rule.h"

#define OP(name) (1U << ACL_OP_##name)

/* The roles grant what kafka-acls.sh grants for --producer and --consumer. */
static const struct resource_option {
    const char *name;
    enum acl_resource_type type;
    uint32_t producer, consumer;
} resource_options[] = {
    { "topic", ACL_RESOURCE_TOPIC, OP(WRITE) | OP(DESCRIBE) | OP(CREATE), OP(READ) | OP(DESCRIBE) },
    { "group", ACL_RESOURCE_GROUP, 0, OP(READ) },
    { "transactional-id", ACL_RESOURCE_TRANSACTIONAL_ID, OP(WRITE) | OP(DESCRIBE), 0 },
    { "cluster", ACL_RESOURCE_CLUSTER, 0, 0 },
};
enum { RESOURCE_OPTIONS = sizeof resource_options / sizeof *resource_options };

const char *acl_options_resource_option(enum acl_resource_type type)
{
    for (size_t i = 0; i < RESOURCE_OPTIONS; i++)
        if (resource_options[i].type == type) return resource_options[i].name;
    return NULL;
}

const char *acl_options_operation_word(enum acl_operation operation, struct arena *a)
{
    const char *name = acl_operation_name(operation);
    char *word = arena_alloc(a, 2 * strlen(name) + 1), *end = word;
    ASSERT(word != NULL);
    for (const char *c = name; *c != '\0'; c++) {
        if (c > name && isupper((unsigned char)*c)) *end++ = '-';
        *end++ = (char)tolower((unsigned char)*c);
    }
    return word;
}

static struct acl_list list_new(struct cli *cli, size_t capacity)
{
    struct acl_list list = { arena_array(&cli->arena, capacity, sizeof *list.at), 0 };
    ASSERT(list.at != NULL); /* ARGS_OPTIONS_MAX keeps it small */
    return list;
}

struct slice acl_options_principal(struct cli *cli)
{
    const char *text = args_positional(cli->args, 0);
    if (text == NULL || strchr(text, ':') != NULL) return slice_of_text(text);
    return slice_of_text(arena_printf(&cli->arena, "User:%s", text));
}

struct slice acl_options_client(struct cli *cli)
{
    const char *text = args_positional(cli->args, 0);
    if (text == NULL || principal_has_known_type(slice_of_text(text))) return slice_of_text(text);
    return slice_of_text(arena_printf(&cli->arena, "User:%s", text));
}

struct acl_list acl_options_resources(struct cli *cli)
{
    struct acl_list list = list_new(cli, cli->args->options_n);
    for (const struct resource_option *o = resource_options;
         o < resource_options + RESOURCE_OPTIONS; o++) {
        const char *name;
        for (size_t i = 0; (name = args_repeated(cli->args, o->name, i)) != NULL; i++)
            list.at[list.n++] = (struct acl_binding){
                .resource_type = o->type,
                .resource_name =
                    slice_of_text(o->type == ACL_RESOURCE_CLUSTER ? ACL_CLUSTER_NAME : name),
            };
    }
    return list;
}

static int parse_operations(struct cli *cli, uint32_t *out)
{
    const char *text;
    *out = 0;
    for (size_t i = 0; (text = args_repeated(cli->args, "operation", i)) != NULL; i++) {
        enum acl_operation operation;
        if (!acl_operation_parse(text, &operation) || operation == ACL_OP_ANY)
            return cli_fail(cli, CLI_USAGE, "unknown operation '%s'; see flotilla acl add --help",
                            text);
        *out |= 1U << operation;
    }
    return CLI_DONE;
}

/* An operation that does not apply to a resource is more likely a mistake than intended. */
static int operations_for(struct cli *cli, const struct resource_option *o, uint32_t named,
                          uint32_t *out)
{
    bool is_delete = strcmp(cli->args->command->name, "delete") == 0; /* Kafka's API stores them */
    for (enum acl_operation op = ACL_OP_READ; op < ACL_OP_END; op++)
        if (named & ~acl_operations_of(o->type) & 1U << op && !is_delete)
            return cli_fail(cli, CLI_USAGE, "the operation %s does not apply to --%s",
                            acl_operation_name(op), o->name);
    *out = named | (args_has(cli->args, "producer") ? o->producer : 0) |
           (args_has(cli->args, "consumer") ? o->consumer : 0);
    if (*out != 0) return CLI_DONE;
    return cli_fail(cli, CLI_USAGE, "--%s needs an --operation%s%s", o->name,
                    o->producer != 0 ? " or --producer" : "",
                    o->consumer != 0 ? " or --consumer" : "");
}

static int check_resources(struct cli *cli, const struct acl_list *resources)
{
    const struct args *args = cli->args;
    if (args_has(args, "producer") && !args_has(args, "topic"))
        return cli_fail(cli, CLI_USAGE, "--producer needs a --topic");
    if (args_has(args, "consumer") && !(args_has(args, "topic") && args_has(args, "group")))
        return cli_fail(cli, CLI_USAGE, "--consumer needs a --topic and a --group");
    if (resources->n == 0)
        return cli_fail(cli, CLI_USAGE,
                        "name a resource with --topic, --group, --transactional-id or --cluster");
    return CLI_DONE;
}

static void add_bindings(struct acl_list *out, struct acl_binding acl, uint32_t operations)
{
    if (acl.resource_type == ACL_RESOURCE_CLUSTER) acl.pattern_type = ACL_PATTERN_LITERAL;
    for (acl.operation = ACL_OP_ALL; acl.operation < ACL_OP_END; acl.operation++)
        if (operations & 1U << acl.operation) out->at[out->n++] = acl;
}

int acl_options_bindings(struct cli *cli, const struct acl_binding *model, struct acl_list *out)
{
    struct acl_list resources = acl_options_resources(cli);
    uint32_t named = 0;
    *out = list_new(cli, (size_t)resources.n * ACL_OP_END);
    int result = check_resources(cli, &resources);
    if (result == CLI_DONE) result = parse_operations(cli, &named);
    for (uint32_t i = 0; i < resources.n && result == CLI_DONE; i++) {
        const struct resource_option *o = resource_options;
        while (o->type != resources.at[i].resource_type) o++;
        struct acl_binding acl = *model;
        acl.resource_type = o->type;
        acl.resource_name = resources.at[i].resource_name;
        uint32_t operations = 0;
        result = operations_for(cli, o, named, &operations);
        add_bindings(out, acl, operations);
    }
    for (uint32_t i = 0; i < out->n && result == CLI_DONE; i++) {
        struct err err;
        if (acl_binding_check(&out->at[i], &err) != STATUS_OK)
            result = cli_fail(cli, CLI_USAGE, "%s", err.text);
    }
    return result;
}
