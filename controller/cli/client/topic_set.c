#include "controller/cli/client/topic_set.h"

#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/base/text.h"
#include "controller/cli/client/gateway.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/views/status_view.h"
#include "proto/gen/api.h"
#include "proto/gen/metadata.h"

static const struct exchange metadata = {
    .api_key = API_METADATA,
    .version = 12,
    .is_idempotent = true,
};

static struct topic_set set_new(struct cli *cli, size_t capacity)
{
    struct topic_set set = { .names = arena_array(&cli->arena, capacity, sizeof(char *)) };
    ASSERT(set.names != NULL);
    return set;
}

bool topic_set_has(const struct topic_set *set, struct slice name)
{
    for (size_t i = 0; i < set->n; i++)
        if (slice_equal_text(name, set->names[i])) return true;
    return false;
}

struct topic_set topic_set_of_arguments(struct cli *cli)
{
    struct topic_set set = set_new(cli, cli->args->positionals_n);
    for (size_t i = 0; i < cli->args->positionals_n; i++)
        if (!topic_set_has(&set, slice_of_text(cli->args->positionals[i])))
            set.names[set.n++] = cli->args->positionals[i];
    return set;
}

bool topic_set_is_internal(const char *name)
{
    return strncmp(name, "__", 2) == 0;
}

static int mark_matches(struct cli *cli, const char *pattern, const struct topic_set *all,
                        bool *is_chosen)
{
    regex_t regex;
    regmatch_t match;
    char why[128];
    int error = regcomp(&regex, pattern, REG_EXTENDED);
    if (error != 0) {
        regerror(error, &regex, why, sizeof why);
        return cli_fail(cli, CLI_USAGE, "invalid regular expression '%s': %s; any text is .*",
                        pattern, why);
    }
    for (size_t i = 0; i < all->n; i++) {
        const char *name = all->names[i];
        if (topic_set_is_internal(name) && !topic_set_is_internal(pattern + (pattern[0] == '^')))
            continue;
        /* POSIX prefers the longest match, so it is the whole name if that can match. */
        is_chosen[i] |= regexec(&regex, name, 1, &match, 0) == 0 && match.rm_so == 0 &&
                        name[match.rm_eo] == '\0';
    }
    regfree(&regex);
    return CLI_DONE;
}

static int keep_matches(struct cli *cli, struct topic_set *set)
{
    bool *is_chosen = arena_array(&cli->arena, set->n, sizeof *is_chosen);
    size_t n = 0;
    ASSERT(is_chosen != NULL);
    for (size_t i = 0; i < cli->args->positionals_n; i++)
        if (mark_matches(cli, cli->args->positionals[i], set, is_chosen) != CLI_DONE)
            return CLI_USAGE;
    for (size_t i = 0; i < set->n; i++)
        if (is_chosen[i]) set->names[n++] = set->names[i];
    set->n = n;
    qsort(set->names, n, sizeof(char *), order_texts);
    if (n > 0) return CLI_DONE;
    return cli_fail(cli, CLI_NOT_FOUND,
                    "no topic matches; a regular expression must match a whole name, as in "
                    "'orders-.*'");
}

static bool has_patterns(const struct cli *cli)
{
    return args_has(cli->args, "regex") && cli->args->positionals_n > 0;
}

int topic_set_of_controllers(struct cli *cli, struct topic_set *out)
{
    struct topic_status status;
    const struct cluster_status_response *s = &status.cluster;
    *out = topic_set_of_arguments(cli);
    if (!has_patterns(cli)) return CLI_DONE;
    int failed = topic_status_get(cli, NULL, &status);
    if (failed != CLI_DONE) return failed;
    *out = set_new(cli, s->partitions.n);
    for (uint32_t i = 0; i < s->partitions.n; i++)
        if (status_is_first_of_topic(s, i) && !s->partitions.at[i].is_deleting)
            out->names[out->n++] = arena_text(&cli->arena, s->partitions.at[i].topic);
    return keep_matches(cli, out);
}

int topic_set_of_brokers(struct cli *cli, struct topic_set *out)
{
    struct metadata_request q;
    struct metadata_response r;
    struct err err;
    *out = topic_set_of_arguments(cli);
    if (!has_patterns(cli)) return CLI_DONE;
    metadata_request_init(&q);
    q.topics.is_null = true;
    q.allow_auto_topic_creation = false;
    enum status s = gateway_ask(cli, &metadata, &q, cli->timeout_ms, &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    *out = set_new(cli, r.topics.n);
    for (uint32_t i = 0; i < r.topics.n; i++)
        if (r.topics.at[i].name.n > 0)
            out->names[out->n++] = arena_text(&cli->arena, r.topics.at[i].name);
    return keep_matches(cli, out);
}

const char *topic_set_text(struct cli *cli, const struct topic_set *set)
{
    struct text list = { 0 };
    if (set->n == 1) return arena_printf(&cli->arena, "topic %s", set->names[0]);
    for (size_t i = 0; i < set->n; i++) text_add(&list, "%s%s", i > 0 ? ", " : "", set->names[i]);
    char *names = text_take(&list);
    const char *text = arena_printf(&cli->arena, "%zu topics (%s)", set->n, names);
    free(names);
    return text;
}

struct string_array topic_set_slices(const struct topic_set *set, struct arena *a)
{
    struct string_array names = { .at = arena_array(a, set->n + 1, sizeof *names.at) };
    ASSERT(names.at != NULL);
    for (; names.n < set->n; names.n++) names.at[names.n] = slice_of_text(set->names[names.n]);
    return names;
}

int topic_set_exit(int so_far, int result)
{
    return so_far == CLI_TIMED_OUT || result == CLI_DONE ? so_far : result;
}

int topic_set_each_batch(struct cli *cli, const struct topic_set *set, size_t size,
                         int (*run)(struct cli *cli, struct topic_set *batch, const void *arg),
                         const void *arg)
{
    int failed = CLI_DONE;
    size_t i = 0;
    while (i < set->n && failed != CLI_TIMED_OUT && failed != CLI_USAGE) {
        struct topic_set batch = { set->names + i, min_u64(size, set->n - i) };
        struct arena outer = scratch_begin(cli);
        failed = topic_set_exit(failed, run(cli, &batch, arg));
        scratch_end(cli, outer);
        ASSERT(batch.n > 0);
        i += batch.n;
    }
    if (i < set->n && failed == CLI_TIMED_OUT)
        cli_warn(cli, "nothing was requested for %s",
                 topic_set_text(cli, &(struct topic_set){ set->names + i, set->n - i }));
    return failed;
}
