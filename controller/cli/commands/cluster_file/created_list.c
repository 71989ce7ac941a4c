#include "controller/cli/commands/cluster_file/created_list.h"

#include <errno.h>

#include "common/base/text.h"
#include "controller/cli/client/cli.h"
#include "controller/cli/files/output_file.h"
#include "controller/cli/format/escape.h"

const char *created_list_key(struct plan *plan, const char *kind, const char *name)
{
    char *escaped = escape_line(slice_of_text(name));
    const char *key = plan_printf(plan, "%s %s", kind, escaped);
    free(escaped);
    return key;
}

static bool add_entry(json_t *list, char *line)
{
    line[strcspn(line, "\r\n")] = '\0';
    char *tab = strchr(line, '\t');
    if (tab != NULL) *tab = '\0';
    json_object_set_new_nocheck(list, line, json_string_nocheck(tab != NULL ? tab + 1 : ""));
    struct slice entry = slice_of_text(line);
    return slice_has_prefix(entry, "user ") || slice_has_prefix(entry, "acl ") ||
           slice_has_prefix(entry, "password ");
}

int created_list_read(struct cli *cli, const char *path, json_t **out)
{
    FILE *file = fopen(path, "re");
    if (file == NULL && errno == ENOENT) return CLI_DONE;
    if (file == NULL) return cli_fail(cli, CLI_USAGE, "cannot read %s: %s", path, strerror(errno));
    char *line = NULL;
    size_t capacity = 0;
    int result = CLI_DONE;
    *out = json_object();
    /* The file will be replaced, so it must not be another one that was named by mistake. */
    for (size_t number = 1; result == CLI_DONE && getline(&line, &capacity, file) >= 0; number++)
        if (!add_entry(*out, line))
            result = cli_fail(cli, CLI_USAGE,
                              "%s:%zu: --created needs a file that flotilla apply has written, or "
                              "a new one",
                              path, number);
    if (result == CLI_DONE && ferror(file))
        result = cli_fail(cli, CLI_USAGE, "cannot read %s: %s", path, strerror(errno));
    free(line);
    fclose(file);
    return result;
}

int created_list_write(struct cli *cli, const char *path, json_t *list)
{
    struct text text = { 0 };
    struct err err;
    const char *key;
    json_t *value;
    json_object_foreach(list, key, value)
        text_add(&text, "%s%s%s\n", key, json_string_length(value) > 0 ? "\t" : "",
                 json_string_value(value));
    enum status s = output_file_replace(cli->opts->env, path, slice_of(text.at, text.n), &err);
    text_close(&text);
    return s == STATUS_OK ? CLI_DONE : cli_fail(cli, CLI_FAILED, "%s", err.text);
}
