#include "common/env/small_file.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

static enum status read_all(struct env_file *file, struct small_file *out)
{
    uint64_t size_bytes = 0;
    enum status s = env_file_size(file, &size_bytes);
    if (s != STATUS_OK) return s;
    if (size_bytes > SMALL_FILE_BYTES_MAX) return STATUS_TOO_BIG;
    out->text = calloc(1, size_bytes + 1);
    ASSERT(out->text != NULL);
    return env_file_read(file, out->text, size_bytes, 0, &out->size_bytes);
}

enum status small_file_read(struct env *env, const char *path, enum small_file_kind kind,
                            struct small_file *out, struct err *err)
{
    struct env_file *file = NULL;
    unsigned flags = ENV_OPEN_READ | (kind == SMALL_FILE_SECRET ? ENV_OPEN_SECRET : 0);
    *out = (struct small_file){ 0 };
    enum status s = env_file_open(env, path, flags, &file);
    if (s == STATUS_OK) s = read_all(file, out);
    env_file_close(file);
    if (s == STATUS_OK) return s;
    small_file_close(out);
    if (s == STATUS_NOT_FOUND)
        err_set(err, "%s does not exist", path);
    else if (s == STATUS_INVALID)
        err_set(err, "%s holds a secret, but every user can read it; run chmod o-rwx on it", path);
    else if (s == STATUS_TOO_BIG)
        err_set(err, "%s is larger than the limit of 1 MiB", path);
    else
        err_set(err, "cannot read %s: %s", path, env_failure_reason(env, s));
    return s;
}

void small_file_close(struct small_file *file)
{
    if (file->text != NULL) explicit_bzero(file->text, file->size_bytes);
    free(file->text);
    *file = (struct small_file){ 0 };
}
