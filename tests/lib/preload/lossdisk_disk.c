/* The disks and their journals. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/lib/preload/lossdisk_private.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct disk *disks;
static char root[PATH_MAX]; /* without the star; "" until the first use, or if there is none */
static char journal[PATH_MAX];
static size_t root_n;
static bool is_many, is_configured;

void lossdisk_die(const char *what, const char *path)
{
    char line[PATH_MAX + 200];
    int n = snprintf(line, sizeof line, "lossdisk: %s: %s (%s)\n", path, what, strerror(errno));
    syscall(SYS_write, STDERR_FILENO, line, (size_t)n);
    abort();
}

void lossdisk_lock(void)
{
    pthread_mutex_lock(&mutex);
}

void lossdisk_unlock(void)
{
    pthread_mutex_unlock(&mutex);
}

static void configure(void)
{
    is_configured = true;
    const char *from = getenv("LOSSDISK_ROOT"), *to = getenv("LOSSDISK_JOURNAL");
    if (from == NULL || to == NULL) return;
    char folder[PATH_MAX];
    size_t n = strlen(from);
    is_many = n > 2 && strcmp(from + n - 2, "/*") == 0;
    snprintf(folder, sizeof folder, "%.*s", (int)(is_many ? n - 2 : n), from);
    if (realpath(to, journal) == NULL) lossdisk_die("no such journal folder", to);
    if (realpath(folder, root) == NULL) lossdisk_die("no such root", folder);
    root_n = strlen(root);
}

/* ---- journals ---- */

/* A record that the kill cut short was never acted on: the next process writes over it. */
static uint64_t valid_end(int fd)
{
    struct lossdisk_record r;
    struct stat st;
    if (fstat(fd, &st) != 0) lossdisk_die("the journal has no size", journal);
    uint64_t at = 0, size = (uint64_t)st.st_size;
    while (at + sizeof r <= size) {
        if (syscall(SYS_pread64, fd, &r, sizeof r, at) != sizeof r || r.magic != LOSSDISK_MAGIC)
            lossdisk_die("the journal is damaged", journal);
        if (at + lossdisk_record_bytes(&r) > size) break;
        at += lossdisk_record_bytes(&r);
    }
    if (at < size && syscall(SYS_ftruncate, fd, at) != 0)
        lossdisk_die("the journal cannot be cut", journal);
    return at;
}

/* One process a disk: the journal is locked as long as it lives. One that was just killed may need
 * a moment to go. */
static void lock_journal(const struct disk *d)
{
    struct flock all = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
    for (int i = 0; fcntl(d->journal, F_OFD_SETLK, &all) != 0; i++) {
        if (i == 100) lossdisk_die("another process has this disk", d->root);
        usleep(50000);
    }
}

static struct disk *disk_open(const char *name, const char *disk_root)
{
    struct disk *d = calloc(1, sizeof *d);
    if (d == NULL) lossdisk_die("no memory", disk_root);
    snprintf(d->root, sizeof d->root, "%s", disk_root);
    d->root_n = strlen(d->root);
    if (snprintf(d->journal_path, sizeof d->journal_path, "%s/%s.journal", journal, name) >=
            (int)sizeof d->journal_path ||
        snprintf(d->kept_path, sizeof d->kept_path, "%s/%s.kept", journal, name) >=
            (int)sizeof d->kept_path)
        lossdisk_die("path too long", journal);
    if (syscall(SYS_mkdirat, AT_FDCWD, d->kept_path, 0700) != 0 && errno != EEXIST)
        lossdisk_die("cannot be made", d->kept_path);
    d->journal =
        (int)syscall(SYS_openat, AT_FDCWD, d->journal_path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (d->journal < 0) lossdisk_die("cannot be opened", d->journal_path);
    lock_journal(d);
    d->end = valid_end(d->journal);
    d->next = disks;
    disks = d;
    return d;
}

struct disk *disk_of(const char *path)
{
    if (!is_configured) configure();
    if (root[0] == '\0' || strncmp(path, root, root_n) != 0) return NULL;
    const char *rest = path + root_n;
    size_t name_n = 0;
    if (is_many) {
        if (rest[0] != '/' || rest[1] == '\0') return NULL;
        name_n = strcspn(rest + 1, "/") + 1;
    }
    if (rest[name_n] != '\0' && rest[name_n] != '/') return NULL;
    char disk_root[PATH_MAX], name[NAME_MAX + 1] = "disk";
    snprintf(disk_root, sizeof disk_root, "%.*s", (int)(root_n + name_n), path);
    if (is_many) snprintf(name, sizeof name, "%.*s", (int)(name_n - 1), rest + 1);
    for (struct disk *d = disks; d != NULL; d = d->next) {
        if (strcmp(d->root, disk_root) == 0) return d;
    }
    struct stat st; /* a file beside the disks is none */
    if (stat(disk_root, &st) != 0 || !S_ISDIR(st.st_mode)) return NULL;
    return disk_open(name, disk_root);
}

void disk_each(void (*each)(struct disk *d))
{
    for (struct disk *d = disks; d != NULL; d = d->next) each(d);
}

void disk_note(struct disk *d, struct lossdisk_record *r, const char *path_a, const char *path_b,
               const void *bytes)
{
    r->magic = LOSSDISK_MAGIC;
    r->path_bytes[0] = path_a == NULL ? 0 : (uint32_t)strlen(path_a) + 1;
    r->path_bytes[1] = path_b == NULL ? 0 : (uint32_t)strlen(path_b) + 1;
    struct iovec parts[] = {
        { r, sizeof *r },
        { (void *)path_a, r->path_bytes[0] },
        { (void *)path_b, r->path_bytes[1] },
        { (void *)bytes, r->data_bytes },
    };
    uint64_t n = lossdisk_record_bytes(r);
    if (syscall(SYS_pwritev, d->journal, parts, 4, (long)d->end, 0L) != (ssize_t)n)
        lossdisk_die("the journal cannot be written", d->journal_path);
    d->end += n;
}

void disk_note_sync(struct disk *d, enum lossdisk_kind kind, uint64_t inode, uint64_t covers)
{
    struct lossdisk_record r = { .kind = kind, .object = inode, .covers = covers };
    disk_note(d, &r, NULL, NULL, NULL);
}

void disk_kept_name(const struct disk *d, uint64_t kept, char out[KEPT_NAME_SIZE])
{
    snprintf(out, KEPT_NAME_SIZE, "%s/%llu", d->kept_path, (unsigned long long)kept);
}

uint64_t disk_keep(const struct place *p)
{
    struct disk *d = p->disk;
    const char *path = p->path;
    char name[KEPT_NAME_SIZE];
    uint64_t kept = d->end + 1; /* grows with the journal, and is never 0 */
    disk_kept_name(d, kept, name);
    long result = syscall(SYS_linkat, AT_FDCWD, path, AT_FDCWD, name, 0);
    if (result != 0 && errno == EEXIST) { /* of a record that the last kill cut short */
        syscall(SYS_unlinkat, AT_FDCWD, name, 0);
        result = syscall(SYS_linkat, AT_FDCWD, path, AT_FDCWD, name, 0);
    }
    if (result != 0) lossdisk_die("cannot be kept; is the journal on another file system?", path);
    d->kept_last = kept;
    d->kept_folder = p->folder;
    return kept;
}

/* ---- paths ---- */

static bool folder_path(int folder_fd, const char *path, char out[PATH_MAX])
{
    char parent[PATH_MAX], whole[2 * PATH_MAX];
    const char *slash = strrchr(path, '/');
    if (slash == NULL)
        snprintf(parent, sizeof parent, ".");
    else
        snprintf(parent, sizeof parent, "%.*s", slash == path ? 1 : (int)(slash - path), path);
    if (parent[0] == '/' || folder_fd == AT_FDCWD)
        snprintf(whole, sizeof whole, "%s", parent);
    else
        snprintf(whole, sizeof whole, "/proc/self/fd/%d/%s", folder_fd, parent);
    return realpath(whole, out) != NULL;
}

void place_find(int folder_fd, const char *path, struct place *out)
{
    char folder[PATH_MAX], trimmed[PATH_MAX];
    struct stat st;
    out->disk = NULL;
    size_t n = strlen(path);
    while (n > 1 && path[n - 1] == '/') n--;
    if (n == 0 || n >= sizeof trimmed) return;
    snprintf(trimmed, sizeof trimmed, "%.*s", (int)n, path);
    if (!folder_path(folder_fd, trimmed, folder)) return;
    const char *slash = strrchr(trimmed, '/');
    const char *name = slash == NULL ? trimmed : slash + 1;
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || name[0] == '\0') return;
    struct disk *d = disk_of(folder);
    if (d == NULL || stat(folder, &st) != 0) return;
    out->folder = st.st_ino;
    if (snprintf(out->path, sizeof out->path, "%s/%s", folder, name) >= (int)sizeof out->path)
        lossdisk_die("path too long", folder);
    out->disk = d;
    out->relative = out->path + d->root_n + 1;
    out->exists = lstat(out->path, &st) == 0;
    if (!out->exists) return;
    out->inode = st.st_ino;
    out->is_folder = S_ISDIR(st.st_mode);
    out->size = (uint64_t)st.st_size;
    out->mode = st.st_mode & 07777;
}
