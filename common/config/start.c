#include "common/config/start.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "common/base/text.h"
#include "common/base/version.h"
#include "common/config/state.h"

static enum config_start refuse(enum config_program program, const struct err *err, char **text)
{
    struct text t = { 0 };
    text_add(&t, "%s: %s\n", config_program_name(program), err->text);
    *text = text_take(&t);
    return CONFIG_START_REFUSED;
}

static enum config_start answer_version(enum config_program program, char **text)
{
    struct text t = { 0 };
    text_add(&t, "%s " FLOTILLA_VERSION " (commit %s)\n", config_program_name(program),
             version_commit());
    *text = text_take(&t);
    return CONFIG_START_DONE;
}

static enum config_start answer_check(const struct arguments *a, char **text)
{
    struct text t = { 0 };
    text_add(&t, "%s: the configuration is valid\n",
             a->config_file != NULL ? a->config_file : "no configuration file");
    *text = text_take(&t);
    return CONFIG_START_DONE;
}

static bool is_directory(const char *path)
{
    struct stat status;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

static enum status load(enum config_program program, const struct arguments *a,
                        char *const *environment, config_read_file read_file,
                        struct config **config, struct err *err)
{
    size_t size_bytes = 0;
    char *file = NULL;
    if (a->config_file != NULL) {
        file = read_file(a->config_file, &size_bytes, err);
        if (file == NULL) return STATUS_INVALID;
    }
    struct config_sources from = {
        .program = program,
        .file_name = a->config_file,
        .file_text = slice_of(file, size_bytes),
        .environment = environment,
        .sets = a->sets,
        .sets_count = a->sets_count,
        .is_directory = is_directory,
    };
    enum status s = config_load(&from, config, err);
    free(file);
    /* --print-config deletes nothing, and the image uses it to choose between a node and flotilla dev. */
    if (s != STATUS_OK || a->action == ARGUMENTS_PRINT_CONFIG ||
        config_check_kafka_variables(*config, environment, err))
        return s;
    config_free(*config);
    *config = NULL;
    return STATUS_INVALID;
}

enum config_start config_start(enum config_program program, int argc, char *const *argv,
                               char *const *environment, config_read_file read_file,
                               struct config **config, char **text)
{
    struct arguments a;
    struct err err = { { 0 } };
    *config = NULL;
    *text = NULL;
    if (arguments_parse(argc, argv, &a, &err) != STATUS_OK) return refuse(program, &err, text);
    if (a.action == ARGUMENTS_VERSION) return answer_version(program, text);
    if (a.action == ARGUMENTS_HELP) {
        *text = arguments_help(program);
        return CONFIG_START_DONE;
    }
    if (a.action == ARGUMENTS_RECOVER && program != CONFIG_CONTROLLER) {
        err_set(&err, "%s: only flotilla-controller has this option; see --help",
                a.backup_file != NULL                              ? "--restore"
                : a.verifies_bucket                                ? "--verify-bucket"
                : a.is_backup_in_bucket                            ? "--restore-from-bucket"
                : config_address_is_set(&a.restore_broker.address) ? "--restore-from-brokers"
                                                                   : "--recover");
        return refuse(program, &err, text);
    }
    if (load(program, &a, environment, read_file, config, &err) != STATUS_OK)
        return refuse(program, &err, text);
    if (a.action == ARGUMENTS_RUN) return CONFIG_START_RUN;
    if (a.action == ARGUMENTS_RECOVER) return CONFIG_START_RECOVER;
    if (a.action == ARGUMENTS_PRINT_CONFIG)
        *text = config_print(*config);
    else
        answer_check(&a, text);
    return CONFIG_START_DONE;
}
