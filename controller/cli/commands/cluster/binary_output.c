#include "controller/cli/commands/cluster/binary_output.h"

#include <string.h>
#include <unistd.h>

#include "controller/cli/files/output_file.h"

bool binary_output_is_stdout(const char *path)
{
    return strcmp(path, "-") == 0;
}

static int check_stdout(struct cli *cli)
{
    if (cli->is_json)
        return cli_fail(cli, CLI_USAGE, "the file - and JSON output both need standard output");
    if (isatty(fileno(cli->opts->out)))
        return cli_fail(cli, CLI_USAGE,
                        "standard output is a terminal; redirect it, or name a file");
    return CLI_DONE;
}

int binary_output_check(struct cli *cli, const char *path)
{
    char target[STORAGE_PATH_SIZE];
    struct err err;
    if (binary_output_is_stdout(path)) return check_stdout(cli);
    enum status s = output_file_resolve(path, target, &err);
    if (s == STATUS_OK) return CLI_DONE;
    return cli_fail(cli, s == STATUS_INVALID ? CLI_USAGE : CLI_FAILED, "%s", err.text);
}

int binary_output_write(struct cli *cli, const char *path, struct slice content)
{
    struct err err;
    if (binary_output_is_stdout(path)) {
        fwrite(content.at, 1, content.n, cli->opts->out);
        return cli_flush(cli);
    }
    if (output_file_replace(cli->opts->env, path, content, &err) == STATUS_OK) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED, "%s", err.text);
}
