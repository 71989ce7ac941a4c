/* The part of file_reader.h that reads the disk, standard input and the environment. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/config/tree.h"
#include "common/env/small_file.h"
#include "controller/cli/client/cli.h"
#include "controller/cli/commands/cluster_file/file_reader.h"

/* Returns 0 or an errno. small_file_read stops at 1 MiB, and a large cluster's file is longer. */
static int read_to_end(int fd, size_t bytes_max, struct text *out)
{
    char chunk[65536];
    for (ssize_t n; (n = read(fd, chunk, sizeof chunk)) != 0;) {
        if (n < 0 && errno != EINTR) return errno;
        if (n > 0) text_append(out, chunk, (size_t)n);
        if (out->n > bytes_max) return EFBIG;
    }
    return 0;
}

static bool read_file(struct cli *cli, const char *path, size_t *left_bytes, struct arena *arena,
                      struct cluster_file *out, struct err *err)
{
    struct text content = { 0 };
    bool is_input = strcmp(path, "-") == 0;
    int fd = is_input ? cli->opts->in : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    int error = fd < 0 ? errno : read_to_end(fd, *left_bytes, &content);
    if (!is_input && fd >= 0) close(fd);
    out->path = is_input ? "standard input" : path;
    /* A failed program before this one leaves such a file, and --prune would act on it. */
    bool is_blank = content.n == 0 || strspn(content.at, " \t\r\n") == content.n;
    if (error == 0 && is_blank) {
        err_set(err, "%s is empty; to declare nothing, write {}", out->path);
    } else if (error == 0) {
        out->bytes = arena_slice(arena, slice_of(content.at, content.n));
        *left_bytes -= content.n;
    } else if (error == EFBIG) {
        err_set(err, "%s: the files together are larger than the limit of %d MiB", out->path,
                CONFIG_TREE_BYTES_MAX >> 20);
    } else {
        err_set(err, "cannot read %s: %s", out->path, strerror(error));
    }
    text_close(&content);
    return error == 0 && !is_blank;
}

enum status cluster_files_read(struct cli *cli, const struct command_group *groups,
                               const char *const *paths, size_t paths_n, struct declarations *out,
                               struct err *err)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    struct cluster_file *files = arena_array(&arena, paths_n, sizeof *files);
    size_t left_bytes = CONFIG_TREE_BYTES_MAX, n = 0;
    while (n < paths_n && read_file(cli, paths[n], &left_bytes, &arena, &files[n], err)) n++;
    enum status s = n == paths_n ? cluster_files_parse(groups, files, n, out, err) : STATUS_INVALID;
    arena_close(&arena);
    return s;
}

/* Takes the first line, as flotilla user create does. */
static bool take_password(const char *secret, const char *source, char *out, size_t out_bytes,
                          struct err *err)
{
    struct slice line = slice_of(secret, strcspn(secret, "\n"));
    if (line.n > 0 && line.at[line.n - 1] == '\r') line.n--;
    if (line.n > 0 && slice_to_text(line, out, out_bytes)) return true;
    if (line.n == 0)
        err_set(err, "%s is empty", source);
    else
        err_set(err, "%s is longer than %zu bytes", source, out_bytes - 1);
    return false;
}

const struct declared_value *cluster_file_password_source(const struct declaration *user,
                                                          struct err *err)
{
    const struct declared_value *source = declared_find(&user->options, "password-env");
    if (source == NULL) source = declared_find(&user->options, "password-file");
    if (source == NULL)
        err_set(err, "%s:%u: user %s needs password-env or password-file", user->place.file,
                user->place.line, user->name);
    return source;
}

enum status cluster_file_password(struct cli *cli, const struct declaration *user, char *out,
                                  size_t out_bytes, struct err *err)
{
    const struct declared_value *variable = declared_find(&user->options, "password-env");
    const struct declared_value *source = cluster_file_password_source(user, err);
    if (source == NULL) return STATUS_NOT_FOUND;
    struct small_file file = { 0 };
    const char *secret = NULL;
    if (variable != NULL) {
        secret = cli_variable(cli, variable->text);
        err_set(err, "the environment variable %s is not set, or is empty", variable->text);
    } else if (small_file_read(cli->opts->env, source->text, SMALL_FILE_SECRET, &file, err) ==
               STATUS_OK) {
        secret = file.text;
    }
    bool is_read = secret != NULL && take_password(secret, source->text, out, out_bytes, err);
    small_file_close(&file);
    if (is_read) return STATUS_OK;
    err_wrap(err, "%s:%u: cannot read the password of user %s", source->place.file,
             source->place.line, user->name);
    return STATUS_INVALID;
}
