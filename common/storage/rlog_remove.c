/* Blocking, for jobs: the end of a log's folder. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/storage/rlog_inside.h"

struct doomed {
    struct env *env;
    const char *folder;
    char (*names)[256];
    bool *is_folder;
    size_t n;
};

static void doom(void *arg, const char *name, bool is_folder)
{
    struct doomed *d = arg;
    ARRAY_RESIZE(d->names, d->n + 1);
    ARRAY_RESIZE(d->is_folder, d->n + 1);
    snprintf(d->names[d->n], sizeof d->names[d->n], "%s", name);
    d->is_folder[d->n++] = is_folder;
}

/* A replica's folder holds files and one level of folders (incoming). partition.meta goes last: as
 * long as it is there, a restart can tell whose folder it was. */
static enum status remove_files(struct env *env, const char *folder, bool is_inner, size_t *left)
{
    struct doomed d = { .env = env, .folder = folder };
    enum status s = env_path_list(env, folder, doom, &d);
    bool has_meta = false;
    char path[STORAGE_PATH_SIZE];
    for (size_t i = 0; i < d.n && s == STATUS_OK; i++) {
        path_join(path, folder, d.names[i]);
        if (strcmp(d.names[i], META_NAME) == 0)
            has_meta = true;
        else if (d.is_folder[i])
            s = is_inner ? STATUS_IO : remove_files(env, path, true, left);
        else
            s = (*left)-- > 0 ? env_path_unlink(env, path) : STATUS_BUSY;
    }
    if (has_meta && s == STATUS_OK) {
        path_join(path, folder, META_NAME);
        s = env_path_unlink(env, path);
    }
    free(d.names);
    free(d.is_folder);
    return s == STATUS_OK ? env_path_remove_folder(env, folder) : s;
}

enum status rlog_remove(struct env *env, const char *folder)
{
    return rlog_remove_some(env, folder, SIZE_MAX);
}

enum status rlog_remove_some(struct env *env, const char *folder, size_t files_max)
{
    return remove_files(env, folder, false, &files_max);
}
