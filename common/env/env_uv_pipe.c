#include "common/env/env_uv_pipe.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/env/small_file.h"

enum { PIPES_MAX = 64 };

struct pipe_copy {
    dev_t device;
    ino_t inode;
    int fd;
};

static pthread_mutex_t copies_lock = PTHREAD_MUTEX_INITIALIZER;
static struct pipe_copy copies[PIPES_MAX];
static size_t copies_n;

bool env_uv_is_pipe(const char *path)
{
    struct stat about;
    return stat(path, &about) == 0 && (S_ISFIFO(about.st_mode) || S_ISCHR(about.st_mode));
}

/* Returns 0 or an errno. */
static int drain(int from, int to)
{
    char chunk[4096];
    size_t total_bytes = 0;
    int error = 0;
    for (ssize_t n; error == 0 && (n = read(from, chunk, sizeof chunk)) != 0;) {
        if (n < 0) {
            error = errno == EINTR ? 0 : errno;
            continue;
        }
        total_bytes += (size_t)n;
        if (total_bytes > SMALL_FILE_BYTES_MAX)
            error = EFBIG;
        else if (write(to, chunk, (size_t)n) != n)
            error = ENOMEM;
    }
    explicit_bzero(chunk, sizeof chunk);
    return error;
}

static int copy_to_memory(const char *path)
{
    int from;
    do from = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    while (from < 0 && errno == EINTR);
    if (from < 0) return -1;
    int to = memfd_create("pipe", MFD_CLOEXEC);
    int error = to < 0 || fchmod(to, 0600) != 0 ? errno : drain(from, to);
    close(from);
    if (error == 0) return to;
    if (to >= 0) close(to);
    errno = error;
    return -1;
}

static int find_or_copy(const char *path)
{
    struct stat about;
    if (stat(path, &about) != 0) return -1;
    for (size_t i = 0; i < copies_n; i++)
        if (copies[i].device == about.st_dev && copies[i].inode == about.st_ino)
            return copies[i].fd;
    errno = EMFILE;
    int fd = copies_n < PIPES_MAX ? copy_to_memory(path) : -1;
    if (fd >= 0) copies[copies_n++] = (struct pipe_copy){ about.st_dev, about.st_ino, fd };
    return fd;
}

int env_uv_pipe_open(const char *path)
{
    pthread_mutex_lock(&copies_lock);
    int fd = find_or_copy(path);
    int error = errno;
    pthread_mutex_unlock(&copies_lock);
    errno = error;
    return fd < 0 ? -1 : fcntl(fd, F_DUPFD_CLOEXEC, 0);
}
