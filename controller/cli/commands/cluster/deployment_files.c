#include "controller/cli/commands/cluster/deployment_files.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/config/kafka_names.h"
#include "common/config/list.h"
#include "common/env/small_file.h"
#include "controller/cli/commands/cluster/deployment_options.h"

/* Renames Kafka's aliases, so that one option has one key. The names rank as they do in a node. */
static void use_own_keys(struct cli *cli, const char *path, struct option_file *file)
{
    for (const struct config_alias *a = config_aliases; a < config_aliases + config_aliases_count;
         a++) {
        struct option_file_entry *e = file->entries;
        while (e != NULL && strcmp(e->key, a->key) != 0) e = e->next;
        if (e == NULL) continue;
        if (option_file_find(file, a->option_key) != NULL) {
            cli_warn(cli,
                     "%s:%d: %s has no effect, because the option is also set under another name",
                     path, e->line, a->key);
            deployment_options_set(file, a->key, NULL, &cli->arena);
            continue;
        }
        e->key = a->option_key;
        struct slice value = config_text_unwrap(slice_of_text(e->is_list ? "" : e->values->text));
        if (config_alias_adds_unit(a, value))
            e->values->text =
                arena_printf(&cli->arena, "%s%s", arena_text(&cli->arena, value), a->unit);
        const char *section = e->section; /* the new key may lie outside it */
        for (e = file->entries; e != NULL; e = e->next)
            if (e->section == section) e->section = NULL;
    }
}

bool deployment_read_options(struct cli *cli, const char *path, struct option_file *out,
                             struct err *err)
{
    struct small_file file;
    if (small_file_read(cli->opts->env, path, SMALL_FILE_PUBLIC, &file, err) != STATUS_OK)
        return false;
    bool is_valid =
        option_file_parse(path, slice_of(file.text, file.size_bytes), &cli->arena, out, err);
    small_file_close(&file);
    if (is_valid) use_own_keys(cli, path, out);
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
                            const struct option_file *common, struct deployment *d)
{
    ASSERT(earlier_machines_n <= d->machines_n);
    struct err err;
    size_t files_n = 0;
    for (struct deployment_machine *m = d->machines; m < d->machines + earlier_machines_n; m++) {
        struct option_file earlier;
        const char *path = arena_printf(&cli->arena, "%s/%s/broker.yaml", root, m->hosts[0]);
        if (!deployment_read_options(cli, path, &earlier, &err)) continue;
        const struct option_file_value *rack =
            option_file_find(common, "rack") == NULL ? values_of(&earlier, "rack") : NULL;
        if (m->rack == NULL && rack != NULL && deployment_rack_is_valid(rack->text))
            m->rack = rack->text;
        if (files_n++ > 0) continue;
        if (option_file_find(common, "allow") == NULL) keep_allow(cli, &earlier, d);
        keep_quorum(cli, &earlier, earlier_machines_n, d);
    }
    if (files_n == 0 && earlier_machines_n > 0)
        cli_warn(cli, "%s; the earlier --allow and --rack are unknown, and apply only if repeated",
                 err.text);
    return check_racks(cli, d);
}

/* ---- common.yaml ---- */

/* Returns why the entry cannot apply to all nodes, or NULL. */
static const char *objection_to(const struct cli *cli, const struct deployment *d,
                                const struct config_option *o, const struct option_file_entry *e)
{
    const char *value = e->values != NULL ? e->values->text : "";
    if (strcmp(o->key, "node_id") == 0) return "follows from the machine's position; remove it";
    if ((strcmp(o->key, "allow") == 0 || strcmp(o->key, "rack") == 0) &&
        args_has(cli->args, o->key))
        return "is also given on the command line; remove one of them";
    if ((strcmp(o->key, "data") == 0 || strcmp(o->key, "audit_file") == 0) &&
        strstr(value, DEPLOYMENT_NODE_WORD) == NULL)
        return "must differ between the nodes of a machine; write " DEPLOYMENT_NODE_WORD
               " for the node's name";
    if (o->type == CONFIG_ADDRESS && strstr(o->key, "advertised") != NULL && d->machines_n > 1 &&
        strstr(value, DEPLOYMENT_HOST_WORD) == NULL)
        return "must differ between the machines; write " DEPLOYMENT_HOST_WORD
               " for the machine's host";
    return NULL;
}

static int check_node(struct cli *cli, const struct deployment *d, struct deployment_node node,
                      struct deployment_common *common)
{
    for (const struct option_file_entry *e = common->options.entries; e != NULL; e = e->next) {
        const struct config_option *o = deployment_option(&node, e->key);
        const char *objection = o != NULL ? objection_to(cli, d, o, e) : NULL;
        if (objection != NULL)
            return cli_fail(cli, CLI_FAILED, "%s:%d: %s %s", common->path, e->line, e->key,
                            objection);
    }
    struct err err;
    struct option_file options = deployment_options(d, &node, &common->options, &cli->arena);
    struct config *config =
        deployment_options_load(&node, deployment_options_text(d, &node, &options, &cli->arena),
                                &err);
    if (config == NULL)
        return cli_fail(cli, CLI_FAILED, "%s: a %s would reject it: %s", common->path,
                        node.is_broker ? "broker" : "controller", err.text);
    if (!node.is_broker) common->has_console = config_controller(config)->console;
    config_free(config);
    return CLI_DONE;
}

int deployment_read_common(struct cli *cli, const char *root, struct deployment_common *out)
{
    struct err err;
    const char *path = arena_printf(&cli->arena, "%s/" DEPLOYMENT_COMMON_FILE, root);
    *out = (struct deployment_common){ .path = path, .has_console = true };
    if (env_path_exists(cli->opts->env, arena_printf(&cli->arena, "%s/common.yml", root)) ==
        STATUS_OK)
        return cli_fail(cli, CLI_FAILED, "%s/common.yml would not be read; move its options to %s",
                        root, path);
    if (env_path_exists(cli->opts->env, path) == STATUS_NOT_FOUND ||
        deployment_read_options(cli, path, &out->options, &err))
        return CLI_DONE;
    return cli_fail(cli, CLI_FAILED, "%s", err.text);
}

int deployment_check_common(struct cli *cli, const struct deployment *d,
                            struct deployment_common *common)
{
    if (common->options.entries == NULL) return CLI_DONE;
    /* The other machines differ only in their ids and hosts. */
    int failed = check_node(cli, d, deployment_controller(0), common);
    for (size_t slot = 0; slot < d->slots_n && failed == CLI_DONE; slot++)
        failed = check_node(cli, d, deployment_broker(0, slot), common);
    return failed;
}
