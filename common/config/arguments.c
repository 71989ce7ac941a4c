#include "common/config/arguments.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "common/base/text.h"
#include "common/config/kafka_names.h"
#include "common/config/option.h"
#include "common/config/point_in_time.h"
#include "common/config/value.h"

/* ---- the command line ----------------------------------------------------------------------- */

struct word {
    const char *name;
    bool with_value;
    enum arguments_action action; /* of those without a value */
    const char *usage, *help;
};

static const struct word words[] = {
    { "--config", true, ARGUMENTS_RUN, "--config FILE",
      "Read the configuration from FILE (YAML). By default no file is read." },
    { "--set", true, ARGUMENTS_RUN, "--set KEY=VALUE", "Set one option. Can be repeated." },
    { "--check-config", false, ARGUMENTS_CHECK_CONFIG, "--check-config",
      "Validate the configuration and the files and data directory that it names, and exit: with 2 for a wrong option, and with 1 for an unusable file." },
    { "--print-config", false, ARGUMENTS_PRINT_CONFIG, "--print-config",
      "Print the effective configuration as YAML, with the source of each value, and exit." },
    { "--recover", false, ARGUMENTS_RECOVER, "--recover",
      "Rebuild the controller quorum from this data directory and exit. Use only when a "
      "majority of controller data directories is permanently lost." },
    { "--restore", true, ARGUMENTS_RECOVER, "--restore FILE",
      "Fill an empty data directory from a file of flotilla cluster backup and exit. Use only "
      "when the data of all controllers is lost. Keep the brokers running: changes made after the "
      "backup, such as new topics, are adopted from them." },
    { "--restore-from-bucket", false, ARGUMENTS_RECOVER, "--restore-from-bucket",
      "Like --restore, but with the backup that the cluster keeps in its bucket." },
    { "--restore-from-brokers", true, ARGUMENTS_RECOVER, "--restore-from-brokers ID@HOST:PORT",
      "Like --restore, but without a backup: fill an empty data directory from the metadata that "
      "the running brokers have cached, and exit. Give the node id and the control listener of any "
      "one broker. The schemas come from the bucket, if that has a backup." },
    { "--verify-bucket", false, ARGUMENTS_RECOVER, "--verify-bucket",
      "Read everything that flotilla cluster restore would use from the bucket, print what would "
      "return, and exit: with 1 if anything is missing or corrupt. This needs no running node, and "
      "only permission to read and list. For a running cluster, use flotilla remote verify." },
    { "--backup", true, ARGUMENTS_RECOVER, "--backup TIME",
      "With --restore-from-bucket or --verify-bucket, use the last backup of the metadata up to this "
      "time, such as 2026-01-31T12:00:00Z or -2h." },
    { "--force", false, ARGUMENTS_RECOVER, "--force",
      "With --recover or any restore, go on although half of the brokers or more do not respond. "
      "Changes that only they know are undone, which can lose records." },
    { "--version", false, ARGUMENTS_VERSION, "--version", "Print the version and exit." },
    { "--help", false, ARGUMENTS_HELP, "--help", "Print this help and exit." },
    { "-h", false, ARGUMENTS_HELP, NULL, NULL },
};

enum { WORDS = sizeof words / sizeof words[0] };

static bool refuse(struct err *err, const char *argument, const char *why)
{
    char escaped[TRACE_ESCAPED_SIZE];
    err_set(err, "%s: %s; see --help", trace_escape(slice_of_text(argument), escaped), why);
    return false;
}

/* "--name" or "--name=value" */
static const struct word *word_find(const char *argument, const char **value)
{
    size_t n = strcspn(argument, "=");
    *value = argument[n] == '=' ? argument + n + 1 : NULL;
    for (size_t i = 0; i < WORDS; i++)
        if (strlen(words[i].name) == n && strncmp(words[i].name, argument, n) == 0)
            return &words[i];
    return NULL;
}

static bool take_restore_broker(struct arguments *a, const struct word *w, const char *value,
                                struct err *err)
{
    const char *why = NULL;
    if (config_address_is_set(&a->restore_broker.address))
        return refuse(err, w->name, "given twice");
    if (config_controller_address_parse(slice_of_text(value), &a->restore_broker, &why) &&
        a->restore_broker.node_id >= 0)
        return true;
    return refuse(err, w->name,
                  "needs the node id and the control listener of one broker, as in "
                  "1@10.0.0.1:9093");
}

static bool take_value(struct arguments *a, const struct word *w, const char *value,
                       struct err *err)
{
    if (strcmp(w->name, "--config") == 0) {
        if (a->config_file != NULL) return refuse(err, w->name, "given twice");
        if (value[0] == '\0') return refuse(err, w->name, "needs a file name");
        a->config_file = value;
        return true;
    }
    if (strcmp(w->name, "--restore") == 0) {
        if (a->backup_file != NULL) return refuse(err, w->name, "given twice");
        if (value[0] == '\0') return refuse(err, w->name, "needs a file name");
        a->backup_file = value;
        return true;
    }
    if (strcmp(w->name, "--backup") == 0) {
        if (a->backup_time != NULL) return refuse(err, w->name, "given twice");
        a->backup_time = value;
        return point_in_time_upper_bound(value, 0) != 0 ||
               refuse(err, w->name, "needs " POINT_IN_TIME_FORMS);
    }
    if (strcmp(w->name, "--restore-from-brokers") == 0)
        return take_restore_broker(a, w, value, err);
    if (a->sets_count == ARGUMENTS_SETS_MAX)
        return refuse(err, w->name, "given too many times; use a configuration file");
    a->sets[a->sets_count++] = value;
    return true;
}

/* --help beats --version beats the others; of --check-config and --print-config the last counts, and
 * --recover only by itself: who checks wants nothing changed. */
static void take_action(struct arguments *a, enum arguments_action action)
{
    bool is_one_of_two = action == ARGUMENTS_CHECK_CONFIG || action == ARGUMENTS_PRINT_CONFIG;
    if (is_one_of_two ? a->action < ARGUMENTS_VERSION : action > a->action) a->action = action;
}

static bool check_recovery(const struct arguments *a, bool has_recover, struct err *err)
{
    bool has_broker = config_address_is_set(&a->restore_broker.address);
    bool rebuilds = has_recover || has_broker || a->backup_file != NULL || a->is_backup_in_bucket;
    if (has_broker && a->backup_file != NULL)
        return refuse(err, "--restore-from-brokers", "cannot be combined with --restore");
    if (a->is_backup_in_bucket && (has_broker || a->backup_file != NULL))
        return refuse(err, "--restore-from-bucket", "cannot be combined with another restore");
    if (a->verifies_bucket && rebuilds)
        return refuse(err, "--verify-bucket", "cannot be combined with --recover or a restore");
    if (a->backup_time != NULL && !a->is_backup_in_bucket && !a->verifies_bucket)
        return refuse(err, "--backup", "needs --restore-from-bucket or --verify-bucket");
    if (a->is_forced && !rebuilds) return refuse(err, "--force", "needs --restore or --recover");
    return true;
}

static bool parse(int argc, char *const *argv, struct arguments *a, struct err *err)
{
    bool has_recover = false;
    for (int i = 1; i < argc; i++) {
        const char *value;
        const struct word *w = word_find(argv[i], &value);
        if (w == NULL)
            return refuse(
                err, argv[i],
                argv[i][0] == '-'
                    ? "unknown option"
                    : "unexpected argument (a configuration file is given with --config FILE)");
        if (!w->with_value && value != NULL) return refuse(err, w->name, "takes no value");
        if (w->with_value && value == NULL && i + 1 == argc)
            return refuse(err, w->name, "needs a value");
        if (w->with_value && !take_value(a, w, value != NULL ? value : argv[++i], err))
            return false;
        a->is_forced |= strcmp(w->name, "--force") == 0;
        a->is_backup_in_bucket |= strcmp(w->name, "--restore-from-bucket") == 0;
        a->verifies_bucket |= strcmp(w->name, "--verify-bucket") == 0;
        has_recover |= strcmp(w->name, "--recover") == 0;
        take_action(a, w->action);
    }
    return check_recovery(a, has_recover, err);
}

enum status arguments_parse(int argc, char *const *argv, struct arguments *out, struct err *err)
{
    memset(out, 0, sizeof *out);
    return parse(argc, argv, out, err) ? STATUS_OK : STATUS_INVALID;
}

/* ---- --help --------------------------------------------------------------------------------- */

enum { HELP_WIDTH = 96 };

static const char *const abouts[CONFIG_PROGRAMS] = {
    "Runs a broker, which stores partition replicas and serves Kafka clients. The controllers "
    "decide which replicas it stores.",
    "Runs a controller. A quorum of 1, 3 or 5 controllers stores the cluster metadata: which "
    "topics exist and which brokers hold their replicas.",
};

static const char *const examples[CONFIG_PROGRAMS] = {
    "  # A single broker for a local controller needs no configuration.\n"
    "  flotilla-broker\n"
    "\n"
    "  # Start a second broker on the same machine.\n"
    "  flotilla-broker --set node_id=2 --set listeners.kafka.bind=127.0.0.1:9094 \\\n      --set "
    "listeners.control.bind=127.0.0.1:9095 --set http=127.0.0.1:9646\n"
    "\n"
    "  # Accept clients from other machines, without encryption or authentication.\n"
    "  flotilla-broker --config broker.yaml --set insecure=true \\\n      --set "
    "'listeners.kafka.bind=[::]:9092' --set listeners.kafka.advertised=broker1:9092\n"
    "\n"
    "  # Show the effective configuration without starting.\n"
    "  FLOTILLA_RACK=zone-a flotilla-broker --config broker.yaml --print-config\n",
    "  # A single controller for a local broker needs no configuration.\n"
    "  flotilla-controller\n"
    "\n"
    "  # Start the first of three controllers. Each has the same list and its own node id.\n"
    "  flotilla-controller --set node_id=1 --set listen=10.0.0.1:9190 --set insecure=true \\\n      "
    "--set controllers=1@10.0.0.1:9190,2@10.0.0.2:9190,3@10.0.0.3:9190 \\\n      --set "
    "allow=10.0.0.0/24\n"
    "\n"
    "  # Show the effective configuration without starting.\n"
    "  FLOTILLA_NODE_ID=2 flotilla-controller --config controller.yaml --print-config\n",
};

static void help_words(enum config_program program, struct text *t)
{
    for (size_t i = 0; i < WORDS; i++) {
        bool is_foreign = words[i].action == ARGUMENTS_RECOVER && program != CONFIG_CONTROLLER;
        if (words[i].usage == NULL || is_foreign) continue;
        text_add(t, "  %s\n", words[i].usage);
        text_wrap(t, "      ", HELP_WIDTH, words[i].help);
    }
}

static void help_aliases(const struct config_option *o, struct text *t)
{
    size_t count = 0;
    for (size_t i = 0; i < config_aliases_count; i++)
        if (strcmp(config_aliases[i].option_key, o->key) == 0)
            text_add(t, "%s%s", count++ == 0 ? "      Also accepted: " : ", ",
                     config_aliases[i].key);
    if (count > 0) text_add(t, ".\n");
}

static void help_options(enum config_program program, struct text *t)
{
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        const char *preset = o->preset != NULL ? o->preset : o->preset_help;
        char allowed[160];
        if (!config_option_is_of(o, program)) continue;
        text_add(t, "\n  %s", o->key);
        if (preset != NULL && preset[0] != '\0') text_add(t, " (default: %s)", preset);
        text_add(t, "\n");
        text_wrap(t, "      ", HELP_WIDTH, o->help);
        text_add(t, "      Allowed: %s.\n", config_value_allowed(o, allowed, sizeof allowed));
        help_aliases(o, t);
    }
}

char *arguments_help(enum config_program program)
{
    const char *name = config_program_name(program);
    struct text t = { 0 };
    text_add(&t, "Usage: %s [--config FILE] [--set KEY=VALUE]...\n\n", name);
    text_wrap(&t, "", HELP_WIDTH, abouts[program]);
    text_add(&t, "\n");
    help_words(program, &t);
    text_add(
        &t,
        "\n"
        "Options are read from the defaults, the file, the environment and --set, in that order, and\n"
        "later sources win. In the environment, write a key in upper case with two underscores for each\n"
        "dot: log.segment.bytes is FLOTILLA_LOG__SEGMENT__BYTES. Lists are comma-separated. An unknown\n"
        "key is an error. So is a variable that misspells an option, or a KAFKA_* variable without which\n"
        "the broker would lose records. Other FLOTILLA_* and KAFKA_* variables cause a warning.\n"
        "\n"
        "Examples\n"
        "\n"
        "%s\n"
        "Options\n",
        examples[program]);
    help_options(program, &t);
    return text_take(&t);
}
