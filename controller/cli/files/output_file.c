#include "controller/cli/files/output_file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LINKS_MAX = 40, NAME_BYTES_MAX = STORAGE_PATH_SIZE - sizeof ".tmp" };

/* False if the name gets too long. Unlike realpath, this follows a link whose target is missing. */
static bool follow_links(char name[STORAGE_PATH_SIZE])
{
    char link[PATH_MAX];
    for (int i = 0; i < LINKS_MAX; i++) {
        ssize_t n = readlink(name, link, sizeof link);
        if (n <= 0) return true;
        const char *slash = strrchr(name, '/');
        size_t kept = link[0] == '/' || slash == NULL ? 0 : (size_t)(slash + 1 - name);
        if (kept + (size_t)n > NAME_BYTES_MAX) return false;
        memcpy(name + kept, link, (size_t)n);
        name[kept + (size_t)n] = '\0';
    }
    return false;
}

enum status output_file_resolve(const char *path, char target[STORAGE_PATH_SIZE], struct err *err)
{
    struct stat about;
    char parent[STORAGE_PATH_SIZE];
    if (path[0] == '\0' || strlen(path) > NAME_BYTES_MAX) {
        err_set(err, "the file name must have 1 to %d bytes", NAME_BYTES_MAX);
        return STATUS_INVALID;
    }
    /* The kernel follows the links first, so that fs.protected_symlinks still applies. */
    int failure = stat(path, &about) == 0 ? 0 : errno;
    path_copy(target, path);
    if (failure != 0 && failure != ENOENT && failure != ENOTDIR) {
        err_set(err, "cannot write %s: %s", path, strerror(failure));
    } else if (failure == 0 && !S_ISREG(about.st_mode)) {
        err_set(err, "cannot write %s: it is not a regular file", path);
    } else if (!follow_links(target)) {
        err_set(err, "cannot write %s: it links to a name of more than %d bytes", path,
                NAME_BYTES_MAX);
    } else {
        path_parent(parent, target);
        if (stat(parent, &about) == 0 && S_ISDIR(about.st_mode)) return STATUS_OK;
        err_set(err, "cannot write %s: %s is not a directory", path, parent);
    }
    return STATUS_IO;
}

enum status output_file_replace(struct env *env, const char *path, struct slice content,
                                struct err *err)
{
    char target[STORAGE_PATH_SIZE];
    enum status s = output_file_resolve(path, target, err);
    if (s != STATUS_OK) return s;
    s = durable_replace_private(env, target, content);
    if (s != STATUS_OK) err_set(err, "cannot write %s: %s", path, status_text(s));
    return s;
}
