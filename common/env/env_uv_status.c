/* Where the system's error codes become statuses: once, here. */
#include <errno.h>
#include <stdio.h>

#include "common/env/env_uv_loop.h"

enum status env_uv_status_of_errno(int error)
{
    switch (error) {
    case 0: return STATUS_OK;
    case ENOENT:
    case ENOTDIR: return STATUS_NOT_FOUND;
    case EEXIST:
    case ENOTEMPTY: return STATUS_EXISTS;
    case ENOSPC:
    case EDQUOT: return STATUS_DISK_FULL;
    case EAGAIN: return STATUS_BUSY; /* a lock; our files are never non-blocking */
    case EACCES:
    case EPERM:
    case EROFS:
    case EMFILE:
    case ENFILE: return STATUS_DENIED;
    default: return STATUS_IO;
    }
}

struct env_failure *env_uv_thread_failure(void)
{
    static _Thread_local struct env_failure failure;
    return &failure;
}

enum status env_uv_fail(int error, const char *operation, const char *path)
{
    enum status status = env_uv_status_of_errno(error);
    if (status == STATUS_OK || status == STATUS_NOT_FOUND || status == STATUS_EXISTS) return status;
    struct env_failure *failure = env_uv_thread_failure();
    failure->status = status;
    failure->error = error;
    failure->operation = operation;
    snprintf(failure->path, sizeof failure->path, "%s", path);
    return status;
}

enum status env_uv_status_of_stream(int error)
{
    switch (error) {
    case 0: return STATUS_OK;
    case UV_EOF:
    case UV_ECONNRESET:
    case UV_ECONNABORTED:
    case UV_ENOTCONN:
    case UV_EPIPE:
    case UV_ECANCELED: return STATUS_CLOSED;
    case UV_ETIMEDOUT:
    case UV_EHOSTUNREACH:
    case UV_EHOSTDOWN:
    case UV_ENETUNREACH:
    case UV_ENETDOWN: return STATUS_UNREACHABLE;
    default: return STATUS_IO;
    }
}

enum status env_uv_status_of_dial(int error)
{
    switch (error) {
    case 0: return STATUS_OK;
    case UV_ECONNREFUSED: return STATUS_REFUSED;
    case UV_ECONNRESET: return STATUS_CLOSED;
    case UV_ECANCELED: return STATUS_CANCELED;
    case UV_ETIMEDOUT: return STATUS_TIMED_OUT;
    case UV_EAI_NONAME:
    case UV_EAI_NODATA: return STATUS_NOT_FOUND;
    default: return STATUS_UNREACHABLE; /* no route, no name server, no descriptor left */
    }
}
