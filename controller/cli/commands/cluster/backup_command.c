#include "controller/cli/commands/cluster/backup_command.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "common/storage/backup_file.h"
#include "common/storage/durable.h"
#include "proto/gen/api.h"
#include "proto/gen/backup.h"
#include "proto/status_code.h"

const char backup_command_help[] =
    "The backup is consistent and has a checksum. It holds the topics, their replicas and settings,\n"
    "the brokers, and the users, ACLs and quotas, but no records and no consumer offsets. Only its\n"
    "owner can read the file, because it contains the users' credentials. An existing FILE is\n"
    "replaced once the new one is complete. To use it, see flotilla-controller --restore.\n";

static bool is_not_leading(const void *response)
{
    return status_of_code(((const struct backup_response *)response)->error_code) ==
           STATUS_NOT_LEADER;
}

static const struct exchange backup_exchange = {
    .api_key = API_BACKUP,
    .request = "backup_request",
    .response = "backup_response",
    .is_idempotent = true,
    .is_awaited = true,
    .is_not_leading = is_not_leading,
};

static int check_path(struct cli *cli, const char *path)
{
    struct stat about;
    char parent[STORAGE_PATH_SIZE];
    if (path[0] == '\0' || strlen(path) + sizeof ".tmp" > STORAGE_PATH_SIZE)
        return cli_fail(cli, CLI_USAGE, "the file name must have 1 to %zu bytes",
                        STORAGE_PATH_SIZE - sizeof ".tmp");
    path_parent(parent, path);
    if (stat(parent, &about) != 0 || !S_ISDIR(about.st_mode))
        return cli_fail(cli, CLI_FAILED, "cannot write %s: %s is not a directory", path, parent);
    if (stat(path, &about) == 0 && !S_ISREG(about.st_mode))
        return cli_fail(cli, CLI_FAILED, "cannot write %s: it is not a regular file", path);
    return CLI_DONE;
}

int backup_command_run(struct cli *cli, const struct args *args)
{
    const char *path = args_positional(args, 0);
    struct backup_request q = { .timeout_ms = (int32_t)cli->timeout_ms };
    struct backup_response a;
    struct backup_body body;
    struct err err = { { 0 } };
    int failed = check_path(cli, path);
    if (failed != CLI_DONE) return failed;
    struct controllers *controllers = cli_controllers(cli);
    if (controllers == NULL) return CLI_USAGE;

    enum status s =
        controllers_ask(controllers, &backup_exchange, &q, cli->timeout_ms, &cli->arena, &a, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    if (a.error_code != 0)
        return cli_fail_with(cli, failure_of_code(a.error_code), "cannot make a backup",
                             a.error_message);
    if (backup_file_decode(a.file, &body, &err) != STATUS_OK)
        return cli_fail(cli, CLI_FAILED, "the controller's response is unusable: %s", err.text);
    s = durable_replace_private(cli->opts->env, path, a.file);
    if (s != STATUS_OK)
        return cli_fail(cli, CLI_FAILED, "cannot write %s: %s", path, status_text(s));

    char cluster[UUID_TEXT_SIZE];
    uuid_to_text(body.cluster_id, cluster);
    return cli_done(cli,
                    json_pack("{s:s, s:I, s:I}", "cluster_id", cluster, "version",
                              (json_int_t)body.version, "size_bytes", (json_int_t)a.file.n),
                    "Wrote %s: cluster %s, metadata version %" PRIu64 ", %zu bytes.\n",
                    cli_name(cli, path), cluster, body.version, a.file.n);
}
