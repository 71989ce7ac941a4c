/* Turns the latest failed file operation into text for operators. */
#include <errno.h>
#include <string.h>

#include "common/env/env.h"

struct env_failure env_last_failure(struct env *env, enum status status)
{
    const struct env_failure *last =
        env->ops->last_failure != NULL ? env->ops->last_failure(env) : NULL;
    return last != NULL && last->status == status ? *last
                                                  : (struct env_failure){ .status = status };
}

static const char *reason_of(const struct env_failure *failure)
{
    return failure->error != 0 ? strerror(failure->error) : status_text(failure->status);
}

const char *env_failure_reason(struct env *env, enum status status)
{
    struct env_failure failure = env_last_failure(env, status);
    return reason_of(&failure);
}

static const char *remedy_of(int error)
{
    switch (error) {
    case EACCES:
    case EPERM: return "; check its owner and permissions";
    case EROFS: return "; check the kernel log for disk errors, then remount it read-write";
    case EMFILE: return "; raise the file descriptor limit (ulimit -n, LimitNOFILE=)";
    case ENFILE: return "; raise the system's file descriptor limit (fs.file-max)";
    case EDQUOT: return "; raise the quota";
    case EFBIG: return "; raise the file size limit (ulimit -f, LimitFSIZE=)";
    default: return "";
    }
}

/* The system reports a lack of inodes as ENOSPC too, while `df` shows free space. The file itself
 * does not exist then, so its directory is examined. */
static bool lacks_inodes(struct env *env, struct env_failure failure)
{
    struct env_disk disk;
    char *slash = strrchr(failure.path, '/');
    if (failure.error != ENOSPC || slash == NULL) return false;
    slash[1] = '\0';
    return env_path_disk(env, failure.path, &disk) == STATUS_OK && disk.lacks_inodes;
}

void env_failure_explain(struct env *env, enum status status, const char *path, struct err *err)
{
    struct env_failure failure = env_last_failure(env, status);
    if (failure.operation == NULL)
        err_set(err, "%s: %s", path, reason_of(&failure));
    else
        err_set(err, "cannot %s %s: %s%s", failure.operation, failure.path, reason_of(&failure),
                lacks_inodes(env, failure) ? "; the file system has no free inodes (df -i)"
                                           : remedy_of(failure.error));
}
