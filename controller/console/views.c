#include "controller/console/views.h"

#include "controller/cli/format/escape.h"
#include "controller/cli/records/partitioner.h"

int view_print(struct cli *cli, json_t *take_tree)
{
    json_dumpf(take_tree, cli->opts->out, JSON_COMPACT);
    json_decref(take_tree);
    return cli_flush(cli);
}

int64_t view_number(const json_t *parameters, const char *name, int64_t otherwise, int64_t max)
{
    const json_t *value = json_object_get(parameters, name);
    if (!json_is_integer(value) || json_integer_value(value) < 0) return otherwise;
    return json_integer_value(value) < max ? json_integer_value(value) : max;
}

const char *view_unquoted(struct arena *a, const char *shown)
{
    struct slice name = slice_of_text(shown);
    if (!escape_looks_quoted(name)) return shown;
    const char *inside = arena_text(a, slice_of(shown + 2, name.n - 3));
    uint8_t *bytes = arena_alloc(a, name.n);
    if (inside == NULL || bytes == NULL) return NULL;
    size_t n = separator_unescape(inside, bytes);
    return memchr(bytes, '\0', n) == NULL ? (const char *)bytes : shown;
}

const char *view_name(struct cli *cli, const json_t *parameters, const char *name)
{
    const char *shown = json_string_value(json_object_get(parameters, name));
    return shown != NULL ? view_unquoted(&cli->arena, shown) : NULL;
}

const char *view_topic(struct cli *cli, const json_t *parameters)
{
    const char *topic = json_string_value(json_object_get(parameters, "topic"));
    if (topic != NULL && topic[0] != '\0' && strlen(topic) <= LIMIT_TOPIC_NAME) return topic;
    cli_fail(cli, CLI_USAGE, "the topic must be a name of 1 to %d characters", LIMIT_TOPIC_NAME);
    return NULL;
}

int view_check_partition(struct cli *cli, const char *topic, int32_t partition,
                         uint32_t partitions_n)
{
    if (partition < (int32_t)partitions_n) return CLI_DONE;
    return cli_fail(cli, CLI_NOT_FOUND, "topic %s has no partition %d; its last one is %u", topic,
                    partition, partitions_n - 1);
}
