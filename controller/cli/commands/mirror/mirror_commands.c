/* flotilla mirror ...: creates, shows, changes and ends mirrors. */
#include <stdlib.h>

#include "common/base/feature_level.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/commands/mirror/inventory_view.h"
#include "controller/cli/commands/mirror/mirror_change.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/cli/commands/mirror/mirror_view.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/resume_groups.h"
#include "controller/cli/commands/mirror/return_command.h"
#include "controller/cli/commands/mirror/source_options.h"
#include "controller/cli/commands/mirror/source_registry.h"
#include "controller/cli/commands/mirror/switch_commands.h"
#include "controller/cli/commands/mirror/verify.h"
#include "proto/mirror_selection.h"

static int show_summary(struct cli *cli, const char *sentence)
{
    struct describe_mirrors_mirror m;
    if (!cli->is_json) return cli_done(cli, NULL, "%s\n", sentence);
    int result = mirror_describe(cli, mirror_name_given(cli), MIRROR_TOPICS, &cli->arena, &m);
    return result != CLI_DONE ? result : cli_show(cli, mirror_view_summary(&m), NULL);
}

static int count_given(const struct args *args, const char *a, const char *b, const char *c)
{
    return args_has(args, a) + args_has(args, b) + args_has(args, c);
}

/* ---- create and update ---- */

/* Unlike migrate, these commands do not read the source, so they cannot name the groups. */
static void warn_of_shared_exclusions(struct cli *cli)
{
    struct string_array patterns = mirror_option_list(cli, "exclude");
    if (patterns.n > 0)
        cli_warn(
            cli,
            "--exclude leaves out both the topic and the group %.*s%s; --exclude-topic and --exclude-group leave out one kind",
            (int)patterns.at[0].n, (const char *)patterns.at[0].at,
            patterns.n > 1 ? ", and so on" : "");
}

static int run_create(struct cli *cli, const struct args *args)
{
    struct alter_mirror_request q;
    const char *name = mirror_name_given(cli);
    struct kafka_source *source = source_options_read(cli, args_positional(args, 1), NULL);
    if (source == NULL) return CLI_USAGE;
    int result = mirror_creation_read(cli, name, source, &q);
    warn_of_shared_exclusions(cli);
    q.is_reverse = args_has(args, "reverse");
    q.is_standby = args_has(args, "standby");
    if (result == CLI_DONE) result = source_registry_check(cli, &q, NULL);
    if (result == CLI_DONE) result = mirror_alter(cli, &q, NULL);
    kafka_source_free(source);
    if (result == CLI_DONE && args_has(args, "wait"))
        result = mirror_wait(cli, name, MIRROR_COMPLETE, &(struct progress){ 0 });
    if (result != CLI_DONE) return result;
    return show_summary(cli, args_has(args, "wait")
                                 ? arena_printf(&cli->arena,
                                                "created mirror %s, which has caught up", name)
                                 : arena_printf(&cli->arena,
                                                "created mirror %s; see flotilla mirror status %s",
                                                name, name));
}

/* The stored secrets cannot be read back, so a new source must be complete. */
static int check_nothing_dropped(struct cli *cli, const struct describe_mirrors_mirror *m,
                                 const struct kafka_source *source)
{
    const char *dropped =
        m->uses_tls && !source->uses_tls                                              ? "TLS"
        : m->user.n + m->mechanism.n > 0 && source->user.n + source->mechanism.n == 0 ? "a login"
        : m->has_client_certificate && source->certificate.n == 0 ? "a client certificate"
                                                                  : NULL;
    if (dropped == NULL || args_has(cli->args, "force")) return CLI_DONE;
    return cli_fail(cli, CLI_USAGE,
                    "mirror %s uses %s, but these options do not. They replace all of the source's "
                    "settings, so give those again (--force drops it)",
                    mirror_name_given(cli), dropped);
}

static int update_with_source(struct cli *cli, const struct describe_mirrors_mirror *m,
                              struct alter_mirror_request q)
{
    struct kafka_source *source = source_options_read(cli, args_text(cli->args, "source", NULL),
                                                      arena_text(&cli->arena, m->bootstrap));
    if (source == NULL) return CLI_USAGE;
    struct mirror_source stored = mirror_source_of(cli, source);
    q.source = &stored;
    int result = check_nothing_dropped(cli, m, source);
    if (result == CLI_DONE) result = mirror_alter(cli, &q, NULL);
    kafka_source_free(source);
    return result;
}

static int read_registry_change(struct cli *cli, struct mirror_registry **out)
{
    int result = source_registry_read(cli, out);
    if (result != CLI_DONE || !args_has(cli->args, "no-source-registry")) return result;
    if (*out != NULL)
        return cli_fail(cli, CLI_USAGE,
                        "--source-registry and --no-source-registry exclude each other");
    *out = arena_alloc(&cli->arena, sizeof **out);
    mirror_registry_init(*out);
    return CLI_DONE;
}

/* `m` has the new selection. */
static bool confirm_exclusions(struct cli *cli, const struct describe_mirrors_mirror *m)
{
    bool ends_copies = false;
    for (uint32_t i = 0; i < m->topics.n; i++) {
        const struct describe_mirrors_topic *t = &m->topics.at[i];
        if (uuid_is_zero(t->topic_id) || t->phase >= MIRROR_PHASE_ENDING ||
            !mirror_patterns_match(&m->selection.topic_excludes, t->name))
            continue;
        ends_copies = true;
        cli_warn(
            cli,
            "excluding topic %s ends its copying permanently, and makes it writable here. Group offsets no longer wait for it",
            arena_text(&cli->arena, t->name));
    }
    return !ends_copies || args_has(cli->args, "dry-run") || confirm(cli, "Exclude these topics?");
}

static int run_update(struct cli *cli, const struct args *args)
{
    struct alter_mirror_request q = mirror_request_given(cli, ALTER_MIRROR_ACTION_UPDATE);
    struct describe_mirrors_mirror m;
    bool has_source = args_has(args, "source") || source_options_are_given(args);
    int result = read_registry_change(cli, &q.registry);
    if (result != CLI_DONE) return result;
    q.is_standby = args_has(args, "standby");
    if (!has_source && q.registry == NULL && !mirror_selection_is_given(args) &&
        !args_has(args, "rate") && !args_has(args, "replication") && !q.is_standby)
        return cli_fail(cli, CLI_USAGE, "nothing to change; see flotilla mirror update --help");
    result = mirror_rate_read(cli, &q.bytes_per_second);
    if (result == CLI_DONE)
        result = mirror_describe(cli, mirror_name_given(cli), MIRROR_TOPICS, &cli->arena, &m);
    if (result == CLI_DONE) result = mirror_selection_read(cli, &m.selection);
    if (result == CLI_DONE) result = mirror_replication_read(cli, &q.replication_factor);
    if (result == CLI_DONE) result = source_registry_check(cli, &q, &m);
    if (result != CLI_DONE) return result;
    warn_of_shared_exclusions(cli);
    if (!confirm_exclusions(cli, &m)) return CLI_FAILED;
    if (mirror_selection_is_given(args)) q.selection = &m.selection;
    result = has_source ? update_with_source(cli, &m, q) : mirror_alter(cli, &q, NULL);
    if (result != CLI_DONE) return result;
    if (q.validate_only)
        return dry_run_done(cli, json_pack("{s:o}", "mirror", show_text(q.name)),
                            "update mirror %s", mirror_name_given(cli));
    return show_summary(cli,
                        arena_printf(&cli->arena, "updated mirror %s", mirror_name_given(cli)));
}

/* ---- list and status ---- */

static int run_list(struct cli *cli, const struct args *args)
{
    struct describe_mirrors_mirror_array all;
    struct err err;
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    int result = mirrors_describe_quietly(cli, NULL, MIRROR_TOPICS, &cli->arena, &all, &err);
    if (result != CLI_DONE) return cli_fail(cli, (enum cli_exit)result, "%s", err.text);
    json_t *rows = json_array();
    for (uint32_t i = 0; i < all.n; i++)
        json_array_append_new(rows, mirror_view_summary(&all.at[i]));
    if (cli->is_json) return cli_show(cli, rows, NULL);
    char *text = mirror_view_list_text(rows);
    json_decref(rows);
    return cli_print(cli, text);
}

static int show_status(struct cli *cli, const struct describe_mirrors_mirror *m)
{
    json_t *tree = mirror_view_tree(m);
    if (cli->is_json) return cli_show(cli, tree, NULL);
    char *text = mirror_view_text(tree);
    json_decref(tree);
    return cli_print(cli, text);
}

static int check_inventory(struct cli *cli, const struct describe_mirrors_mirror *m)
{
    struct mirror_inventory inv;
    mirror_inventory_take(&inv, m);
    const struct mirror_item *worst =
        mirror_inventory_worst(&inv, args_number(cli->args, "max-age", MIRROR_MAX_AGE_MS));
    int result = CLI_DONE;
    if (worst != NULL) result = cli_fail(cli, CLI_FAILED, "%s", inventory_view_advice(&inv, worst));
    mirror_inventory_close(&inv);
    return result;
}

static int run_status(struct cli *cli, const struct args *args)
{
    struct describe_mirrors_mirror m;
    struct arena arena;
    unsigned details = MIRROR_GROUPS | (args_has(args, "partitions") ? MIRROR_PARTITIONS : 0);
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    int result = args_has(args, "wait") ? mirror_wait(cli, mirror_name_given(cli), MIRROR_COMPLETE,
                                                      &(struct progress){ 0 })
                                        : CLI_DONE;
    if (result != CLI_DONE) return result;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    result = mirror_describe(cli, mirror_name_given(cli), details, &arena, &m);
    if (result == CLI_DONE) result = show_status(cli, &m);
    if (result == CLI_DONE && (args_has(args, "check") || args_has(args, "max-age")))
        result = check_inventory(cli, &m);
    arena_close(&arena);
    return result;
}

/* ---- pause and resume ---- */

static int run_pause(struct cli *cli, const struct args *args)
{
    struct alter_mirror_request q = mirror_request_given(cli, ALTER_MIRROR_ACTION_PAUSE);
    int result = mirror_change_run(cli, &q, "paused");
    if (result == CLI_DONE && q.topics.n > 0)
        cli_warn(
            cli,
            "once a paused topic gets records at the source, no group of this mirror advances here, because those may be its results");
    return result;
}

static int run_resume(struct cli *cli, const struct args *args)
{
    struct alter_mirror_request q = mirror_request_given(cli, ALTER_MIRROR_ACTION_RESUME);
    if (count_given(args, "keep", "recopy", "from") > 1)
        return cli_fail(cli, CLI_USAGE, "--keep, --recopy and --from exclude each other");
    if (args_has(args, "from") && q.topics.n != 1)
        return cli_fail(cli, CLI_USAGE, "--from needs exactly one TOPIC");
    if (args_has(args, "partition") && !args_has(args, "from"))
        return cli_fail(cli, CLI_USAGE, "--partition needs --from");
    if (args_has(args, "group") &&
        (q.topics.n > 0 || count_given(args, "keep", "recopy", "from") > 0))
        return cli_fail(cli, CLI_USAGE, "--group excludes a TOPIC, --keep, --recopy and --from");
    if (args_has(args, "group")) return resume_groups_run(cli, mirror_name_given(cli));
    q.repair = args_has(args, "keep")     ? ALTER_MIRROR_REPAIR_KEEP
               : args_has(args, "recopy") ? ALTER_MIRROR_REPAIR_RECOPY
               : args_has(args, "from")   ? ALTER_MIRROR_REPAIR_SKIP
                                          : ALTER_MIRROR_REPAIR_NONE;
    q.partition = (int32_t)args_number(args, "partition", -1);
    q.offset = args_number(args, "from", -1);
    if (args_has(args, "recopy") && mirror_is_below_level(cli, FEATURE_LEVEL_5))
        cli_warn(
            cli,
            "below feature level 5, a new copy loses the topic's local settings, such as tiering; set them again");
    if (q.validate_only)
        return mirror_change_preview(cli, &q,
                                     args_has(args, "recopy") ? "delete and copy again" : "resume",
                                     NULL);
    if (args_has(args, "recopy") &&
        !confirm(cli, "Delete the blocked topics' records here, and copy them again?"))
        return CLI_FAILED;
    return mirror_change_run(cli, &q,
                             args_has(args, "recopy") ? "will be copied again" : "resumed");
}

/* ---- delete ---- */

static int run_delete(struct cli *cli, const struct args *args)
{
    struct alter_mirror_request q = mirror_request_given(cli, ALTER_MIRROR_ACTION_DELETE);
    struct string_array changed = { 0 };
    struct err err;
    bool keeps = args_has(args, "keep-topics"), deletes = args_has(args, "delete-topics");
    if (keeps && deletes)
        return cli_fail(cli, CLI_USAGE, "--keep-topics and --delete-topics exclude each other");
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    if (keeps) q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_KEEP;
    if (deletes) q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_DELETE;
    struct describe_mirrors_mirror_array found;
    bool ends_copy = keeps && mirrors_describe_quietly(cli, mirror_name_given(cli), MIRROR_TOPICS,
                                                       &cli->arena, &found, &err) == CLI_DONE;
    if (ends_copy) failover_show_losses(cli, &q, NULL);
    if (!q.validate_only && !confirm(cli, "Delete mirror %s%s?", mirror_name_given(cli),
                                     deletes ? ", and its unpromoted topics with all their records"
                                     : keeps ? ", and make its topics writable as they are"
                                             : ""))
        return CLI_FAILED;
    int result = mirror_alter_quietly(cli, &q, &changed, &err);
    bool is_absent = result == CLI_NOT_FOUND && args_has(args, "if-exists");
    if (result != CLI_DONE && !is_absent)
        return cli_fail(cli, (enum cli_exit)result, "%s", err.text);
    json_t *tree = json_pack("{s:o, s:o}", "mirror", show_text(q.name), "topics",
                             mirror_view_strings(&changed));
    if (is_absent) return cli_done(cli, tree, "mirror %s does not exist\n", mirror_name_given(cli));
    if (q.validate_only)
        return dry_run_done(cli, tree, "delete mirror %s, and %s its %u unpromoted topics",
                            mirror_name_given(cli), deletes ? "delete" : "keep", changed.n);
    return cli_done(cli, tree, "deleted mirror %s%s\n", mirror_name_given(cli),
                    deletes ? " and its unpromoted topics" : "; its topics remain");
}

/* ---- the table ---- */

#define WAIT_OPTION(what) { .name = "wait", .letter = 'w', .kind = OPTION_FLAG, .help = what }
#define WAIT_FOR_COPY WAIT_OPTION("wait until the copy has caught up; only --timeout limits that")
#define STANDBY_OPTION                                                                                                                                                            \
    {                                                                                                                                                                             \
        .name = "standby",                                                                                                                                                        \
        .kind = OPTION_FLAG,                                                                                                                                                      \
        .help =                                                                                                                                                                   \
            "treat commits in this cluster as provisional, so that a trial consumer cannot make its group skip records after a switch. promote --group moves a group permanently" \
    }

static const struct option create_options[] = {
    SOURCE_OPTIONS,
    SOURCE_REGISTRY_OPTIONS,
    MIRROR_COPY_OPTIONS,
    MIRROR_ACCESS_OPTIONS,
    STANDBY_OPTION,
    { .name = "reverse",
      .kind = OPTION_FLAG,
      .help = "continue the topics that the source once mirrored from this cluster" },
    WAIT_FOR_COPY,
    { 0 },
};

static const struct option update_options[] = {
    { .name = "source",
      .kind = OPTION_TEXT,
      .value = "ADDRESSES",
      .help = "new addresses of the same source, as HOST:PORT,..." },
    SOURCE_OPTIONS,
    SOURCE_REGISTRY_OPTIONS,
    { .name = "no-source-registry",
      .kind = OPTION_FLAG,
      .help = "stop copying schemas. Those that are here stay, and the registry becomes writable" },
    MIRROR_COPY_OPTIONS,
    STANDBY_OPTION,
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "stop using TLS, a login or a client certificate that is not given again" },
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    { 0 },
};

static const struct option status_options[] = {
    { .name = "partitions", .kind = OPTION_FLAG, .help = "also show each partition" },
    { .name = "check",
      .kind = OPTION_FLAG,
      .help =
          "exit with 1 unless everything that the source has is known to be copied, or is left out" },
    { .name = "max-age",
      .kind = OPTION_DURATION,
      .value = "DURATION",
      .max = INT64_MAX,
      .help =
          "how old the copy of records and offsets may be; metadata may be 30 s older. Implies --check. Default: 5m" },
    WAIT_FOR_COPY,
    { 0 },
};

static const struct option resume_options[] = {
    { .name = "recopy",
      .kind = OPTION_FLAG,
      .help = "delete the blocked topics here, and copy them again" },
    { .name = "keep",
      .kind = OPTION_FLAG,
      .help =
          "accept that diverged topics differ, or have missed tombstones or records, and go on" },
    { .name = "group",
      .kind = OPTION_TEXT,
      .value = "PATTERN,...",
      .is_repeatable = true,
      .help = "copy these groups again after they were used here, as in a drill. The source's "
              "offsets replace theirs" },
    { .name = "from",
      .kind = OPTION_NUMBER,
      .value = "OFFSET",
      .max = INT64_MAX,
      .help = "skip what is unreadable, and go on at this offset; the skipped records are lost" },
    { .name = "partition",
      .letter = 'p',
      .kind = OPTION_NUMBER,
      .value = "N",
      .max = INT32_MAX,
      .help = "the partition of --from. Default: the topic's only unreadable one" },
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    { 0 },
};

static const struct option promote_options[] = {
    ALLOW_EXPIRY_OPTION,
    { .name = "hold",
      .kind = OPTION_FLAG,
      .help =
          "only make producers retry instead of fail, so that they can move first. Those with acks=0 lose their records until the promotion" },
    { .name = "cancel", .kind = OPTION_FLAG, .help = "return to mirroring" },
    { .name = "group",
      .kind = OPTION_TEXT,
      .value = "PATTERN,...",
      .is_repeatable = true,
      .help = "instead of promoting topics, move these groups here permanently, without asking the "
              "source. Their consumers may repeat records" },
    { .name = "force",
      .kind = OPTION_FLAG,
      .help =
          "promote although a group, an ACL or another item is not copied; a diverged group may skip records" },
    WAIT_OPTION(
        "wait until the topics are writable, and cancel the promotion if that fails; only --timeout limits the wait"),
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    { 0 },
};

static const struct option failover_options[] = { DRY_RUN_OPTION, CONFIRM_OPTION, { 0 } };

static const struct option delete_options[] = {
    { .name = "keep-topics",
      .kind = OPTION_FLAG,
      .help = "make unpromoted topics writable, as a failover does" },
    { .name = "delete-topics",
      .kind = OPTION_FLAG,
      .help =
          "delete unpromoted topics, and the copied ACLs and quotas that no promoted topic needs" },
    { .name = "if-exists", .kind = OPTION_FLAG, .help = "succeed if there is no such mirror" },
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    { 0 },
};

const struct command mirror_commands[] = {
    { .group = "mirror",
      .name = "create",
      .positionals = "MIRROR [SOURCE]",
      .summary = "Start copying from Kafka or another Flotilla",
      .help =
          "SOURCE is HOST:PORT,... of the source's brokers. Records keep their offsets, and topic\n"
          "settings, group offsets, ACLs and quotas come along. The topics can be read here, but not\n"
          "written, until they are promoted. Nothing is written to the source.\n",
      .examples =
          "flotilla mirror create east kafka1:9092\n"
          "flotilla mirror create east --source-config client.properties --topic orders\n"
          "flotilla mirror create east kafka1:9093 --source-ca ca.pem --source-user mover \\\n"
          "    --source-password-file password --rate 50MiB\n",
      .options = create_options,
      .run = run_create },
    { .group = "mirror",
      .name = "list",
      .is_read_only = true,
      .summary = "List the mirrors",
      .help =
          "LAG counts offsets. BEHIND is the longest time since a partition last had caught up.\n",
      .examples = "flotilla mirror list\n",
      .run = run_list },
    { .group = "mirror",
      .name = "status",
      .is_read_only = true,
      .positionals = "MIRROR",
      .summary = "Show the state and lag of a mirror's topics and groups",
      .help =
          "LAG counts offsets. BEHIND is the longest time since a partition last had caught up, so\n"
          "it also grows while the source is unreachable. A dash means unknown.\n",
      .examples = "flotilla mirror status east\n"
                  "flotilla mirror status east --partitions -o json\n",
      .options = status_options,
      .run = run_status },
    { .group = "mirror",
      .name = "verify",
      .is_read_only = true,
      .positionals = "MIRROR",
      .summary = "Compare the copy with its source",
      .help =
          "Compares topics, settings, ACLs, quotas, users, schemas, offsets and every committed record.\n"
          "The source may still be in use. This machine reads both clusters, so it needs the\n"
          "--source options. Exits with 1 for any difference, and if something cannot be compared.\n"
          "After an interruption, the same command resumes.\n",
      .examples = "flotilla mirror verify east --source-config client.properties\n"
                  "flotilla mirror verify east --last 10000 --skip users\n",
      .options = verify_command_options,
      .run = verify_command_run },
    { .group = "mirror",
      .name = "update",
      .positionals = "MIRROR",
      .summary = "Change a mirror's source, selection or rate",
      .help =
          "--topic, --group and --exclude each replace their list. --exclude-topic and --exclude-group\n"
          "add to theirs. The value '' empties a list of exclusions. The --source options replace all\n"
          "of the source's settings, so give the CA and the secrets again.\n",
      .examples = "flotilla mirror update east --rate 100MiB\n"
                  "flotilla mirror update east --source-config client.properties\n",
      .options = update_options,
      .run = run_update },
    { .group = "mirror",
      .name = "pause",
      .positionals = "MIRROR [TOPIC...]",
      .summary = "Stop copying for a while",
      .help = "The source's retention goes on, and may delete records before they are copied.\n",
      .examples = "flotilla mirror pause east\n",
      .run = run_pause },
    { .group = "mirror",
      .name = "resume",
      .positionals = "MIRROR [TOPIC...]",
      .summary = "Go on copying paused or blocked topics",
      .help = "A blocked topic needs a decision, which flotilla mirror status names.\n",
      .examples = "flotilla mirror resume east\n"
                  "flotilla mirror resume east orders --recopy\n",
      .options = resume_options,
      .run = run_resume },
    { .group = "mirror",
      .name = "promote",
      .positionals = "MIRROR [TOPIC...]",
      .summary = "Make the topics writable once everything is copied",
      .help =
          "For a planned move. The promotion waits until the source has received no records for\n"
          "ten seconds, no transaction is open there, and every partition is copied. Until then,\n"
          "producers here retry, and --cancel returns to mirroring.\n",
      .examples = "flotilla mirror promote east --wait\n"
                  "flotilla mirror promote east orders payments\n",
      .options = promote_options,
      .run = promote_command_run },
    { .group = "mirror",
      .name = "failover",
      .positionals = "MIRROR [TOPIC...]",
      .summary = "Make the topics writable now, without the source",
      .help =
          "For a source that is lost. Records that were not copied yet stay behind, and consumers\n"
          "may repeat a few seconds of work. Waits until the topics are writable, and prints each\n"
          "partition's last known lag, and under BEHIND the time since it last had everything. A\n"
          "dash means unknown. Before it asks, it prints the age of the copy and what that lacks.\n",
      .examples = "flotilla mirror failover east\n",
      .options = failover_options,
      .run = failover_command_run },
    { .group = "mirror",
      .name = "return",
      .positionals = "MIRROR",
      .summary = "Go back to the primary after a failover or promotion",
      .help =
          "Run it against the standby, which has MIRROR. The command copies the standby to the primary,\n"
          "asks you to stop the applications, makes the primary writable, and lets MIRROR follow it\n"
          "again. Records that only the primary has are saved in files first. The --source options say\n"
          "how the primary logs in to the standby. Both clusters must be Flotilla. The command may be\n"
          "interrupted, and resumes when it is run again. Only --timeout limits its waits.\n",
      .examples =
          "flotilla mirror return east --to east1:9190 --dry-run\n"
          "flotilla mirror return east --profile west --to east --source-config west.properties\n",
      .options = return_command_options,
      .run = return_command_run },
    { .group = "mirror",
      .name = "delete",
      .positionals = "MIRROR",
      .summary = "Delete a mirror",
      .help =
          "Promoted topics remain. If others are left, say what happens to them. The source is no\n"
          "longer watched for forgotten producers, and its secrets are removed.\n",
      .examples = "flotilla mirror delete east\n"
                  "flotilla mirror delete east --delete-topics\n",
      .options = delete_options,
      .run = run_delete },
    { 0 },
};
