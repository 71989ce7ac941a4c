#include "controller/cli/commands/cluster/deployment_files.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/env/small_file.h"

#define COMMON_HEADING "# From " DEPLOYMENT_COMMON_FILE ":\n"

/* Reads up to the line `end`, or the whole file if that is NULL or missing. */
static bool read_options(struct cli *cli, const char *path, const char *end,
                         struct option_file *out, struct err *err)
{
    struct small_file file;
    if (small_file_read(cli->opts->env, path, SMALL_FILE_PUBLIC, &file, err) != STATUS_OK)
        return false;
    const char *at = end != NULL ? strstr(file.text, end) : NULL;
    struct slice text =
        slice_of(file.text, at != NULL ? (size_t)(at - file.text) : file.size_bytes);
    bool is_valid = option_file_parse(path, text, &cli->arena, out, err);
    small_file_close(&file);
    return is_valid;
}

/* ---- the earlier run ---- */

static const struct option_file_value *values_of(const struct option_file *file, const char *key)
{
    const struct option_file_entry *entry = option_file_find(file, key);
    return entry != NULL ? entry->values : NULL;
}

static bool allows(const struct deployment *d, const struct config_network *network)
{
    for (size_t i = 0; i < d->allow_n; i++)
        if (memcmp(&d->allow[i], network, sizeof *network) == 0) return true;
    return false;
}

static void keep_allow(struct cli *cli, const struct option_file *earlier, struct deployment *d)
{
    for (const struct option_file_value *v = values_of(earlier, "allow"); v != NULL; v = v->next) {
        struct config_network network;
        const char *why;
        bool is_valid = config_network_parse(slice_of_text(v->text), &network, &why);
        if (is_valid && allows(d, &network)) continue;
        if (is_valid && !args_has(cli->args, "allow") && d->allow_n < CONFIG_NETWORKS_MAX)
            d->allow[d->allow_n++] = network;
        else
            cli_warn(cli, "%s is no longer in `allow`; give it with --allow to keep it", v->text);
    }
}

/* A single controller on three or more machines was chosen with --quorum. A larger quorum that
 * would shrink is refused by its certificates. */
static void keep_quorum(const struct cli *cli, const struct option_file *earlier,
                        size_t earlier_machines_n, struct deployment *d)
{
    const struct option_file_value *first = values_of(earlier, "controllers");
    bool was_chosen = first != NULL && first->next == NULL && earlier_machines_n >= 3;
    if (was_chosen && !args_has(cli->args, "quorum")) d->controllers_n = 1;
}

static int check_racks(struct cli *cli, const struct deployment *d)
{
    const struct deployment_machine *with = NULL, *without = NULL;
    for (const struct deployment_machine *m = d->machines; m < d->machines + d->machines_n; m++)
        *(m->rack != NULL ? &with : &without) = m;
    if (with == NULL || without == NULL) return CLI_DONE;
    return cli_fail(cli, CLI_USAGE,
                    "%s is in rack %s, but %s has none; give --rack once for each machine, in "
                    "their order",
                    with->hosts[0], with->rack, without->hosts[0]);
}

int deployment_keep_earlier(struct cli *cli, const char *root, size_t earlier_machines_n,
                            struct deployment *d)
{
    ASSERT(earlier_machines_n <= d->machines_n);
    struct err err;
    size_t files_n = 0;
    for (struct deployment_machine *m = d->machines; m < d->machines + earlier_machines_n; m++) {
        struct option_file earlier;
        const char *path = arena_printf(&cli->arena, "%s/%s/broker.yaml", root, m->hosts[0]);
        if (!read_options(cli, path, COMMON_HEADING, &earlier, &err)) continue;
        const struct option_file_value *rack = values_of(&earlier, "rack");
        if (m->rack == NULL && rack != NULL && deployment_rack_is_valid(rack->text))
            m->rack = rack->text;
        if (files_n++ > 0) continue;
        keep_allow(cli, &earlier, d);
        keep_quorum(cli, &earlier, earlier_machines_n, d);
    }
    if (files_n == 0 && earlier_machines_n > 0)
        cli_warn(cli, "%s; the earlier --allow and --rack are unknown, and apply only if repeated",
                 err.text);
    return check_racks(cli, d);
}

/* ---- common.yaml ---- */

static enum config_program program_of(const struct deployment_node *node)
{
    return node->is_broker ? CONFIG_BROKER : CONFIG_CONTROLLER;
}

/* The options that cluster init itself gives the node. */
static struct option_file own_options(const struct deployment *d,
                                      const struct deployment_node *node, struct arena *arena)
{
    struct option_file own;
    struct err err;
    char *text = deployment_node_yaml(d, node);
    bool is_valid = option_file_parse(node->name, slice_of_text(text), arena, &own, &err);
    ASSERT(is_valid);
    free(text);
    return own;
}

/* The node's own check reports a value that is no address, or a port that has become too high. */
static struct option_file_value *with_port_of_slot(const struct option_file_value *value,
                                                   size_t slot, struct arena *arena)
{
    struct option_file_value *copy = arena_alloc(arena, sizeof *copy);
    struct config_address address;
    const char *why;
    ASSERT(copy != NULL);
    *copy = *value;
    if (config_address_parse(slice_of_text(value->text), &address, &why))
        copy->text = arena_printf(arena, "%.*s:%zu", (int)(strrchr(value->text, ':') - value->text),
                                  value->text, address.port + (slot * DEPLOYMENT_SLOT_STEP));
    return copy;
}

/* The brokers of one machine cannot share the port of the HTTP API. */
static struct option_file options_of_slot(struct option_file options, size_t slot,
                                          struct arena *arena)
{
    for (struct option_file_entry **at = &options.entries; *at != NULL; at = &(*at)->next) {
        struct option_file_entry *copy = arena_alloc(arena, sizeof *copy);
        ASSERT(copy != NULL);
        *copy = **at;
        if (strcmp(copy->key, "http_api.listen") == 0 && copy->values != NULL)
            copy->values = with_port_of_slot(copy->values, slot, arena);
        *at = copy;
    }
    return options;
}

char *deployment_file_text(const struct deployment *d, const struct deployment_node *node,
                           const struct deployment_common *common, struct arena *arena)
{
    char *own_text = deployment_node_yaml(d, node);
    if (common->options.entries == NULL) return own_text;
    struct config_text text = { 0 };
    struct option_file own = own_options(d, node, arena);
    config_text_add(&text, "%s" COMMON_HEADING, own_text);
    struct option_file options = options_of_slot(common->options, node->slot, arena);
    option_file_append(&options, program_of(node), &own, &text);
    free(own_text);
    return config_text_take(&text);
}

static int check_node(struct cli *cli, const char *path, const struct deployment *d,
                      struct deployment_node node, struct deployment_common *common)
{
    struct option_file own = own_options(d, &node, &cli->arena);
    for (const struct option_file_entry *e = common->options.entries; e != NULL; e = e->next)
        if (option_file_find(&own, e->key) != NULL)
            return cli_fail(cli, CLI_FAILED, "%s:%d: cluster init sets %s itself; remove it", path,
                            e->line, e->key);
    struct config *config;
    struct err err;
    char *text = deployment_file_text(d, &node, common, &cli->arena);
    struct config_sources sources = { .program = program_of(&node),
                                      .file_name = node.name,
                                      .file_text = slice_of_text(text) };
    enum status s = config_load(&sources, &config, &err);
    free(text);
    if (s != STATUS_OK) { /* The message begins with a place in a file that is never written. */
        const char *cause = strstr(err.text, ": ");
        return cli_fail(cli, CLI_FAILED, "%s: a %s would reject it: %s", path,
                        node.is_broker ? "broker" : "controller",
                        cause != NULL ? cause + 2 : err.text);
    }
    if (!node.is_broker) common->has_console = config_controller(config)->console;
    config_free(config);
    return CLI_DONE;
}

int deployment_read_common(struct cli *cli, const char *root, const struct deployment *d,
                           struct deployment_common *out)
{
    struct err err;
    const char *path = arena_printf(&cli->arena, "%s/" DEPLOYMENT_COMMON_FILE, root);
    *out = (struct deployment_common){ .has_console = true };
    if (env_path_exists(cli->opts->env, path) != STATUS_OK) return CLI_DONE;
    if (!read_options(cli, path, NULL, &out->options, &err))
        return cli_fail(cli, CLI_FAILED, "%s", err.text);
    /* The other machines differ only in their ids and hosts. */
    int failed = check_node(cli, path, d, deployment_controller(0), out);
    for (size_t slot = 0; slot < d->slots_n && failed == CLI_DONE; slot++)
        failed = check_node(cli, path, d, deployment_broker(0, slot), out);
    return failed;
}
