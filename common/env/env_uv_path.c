/* Paths: folders, names, what kind of disk. Blocking, any thread. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

enum { FOLDER_TRIES = 750, FOLDER_PAUSE_US = 20000 };
/* A segment roll, a checkpoint and a restart each create a few files. */
enum { FREE_INODES_MIN = 16 };

static enum status status_now(int result, const char *operation, const char *path)
{
    return result == 0 ? STATUS_OK : env_uv_fail(errno, operation, path);
}

enum status env_uv_make_folder(struct env *env, const char *path)
{
    struct stat st;
    if (mkdir(path, 0750) == 0) return STATUS_OK;
    if (errno != EEXIST) return env_uv_fail(errno, "create the directory", path);
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode) ? STATUS_OK : STATUS_EXISTS;
}

enum status env_uv_rename(struct env *env, const char *from, const char *to)
{
    return status_now(rename(from, to), "rename", from);
}

enum status env_uv_unlink(struct env *env, const char *path)
{
    return unlink(path) != 0 && errno != ENOENT ? env_uv_fail(errno, "delete", path) : STATUS_OK;
}

enum status env_uv_remove_folder(struct env *env, const char *path)
{
    return status_now(rmdir(path), "delete the directory", path);
}

/* Who cannot sync a folder ends the process, for want of a descriptor that comes back: the last ones may be
 * held by callers of the health page, until those time out, or by another process, of the whole machine's. */
static int open_folder(const char *path)
{
    for (int tries_left = FOLDER_TRIES;; tries_left--) {
        int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd >= 0 || (errno != EMFILE && errno != ENFILE) || tries_left == 0) return fd;
        usleep(FOLDER_PAUSE_US);
    }
}

enum status env_uv_sync_folder(struct env *env, const char *path)
{
    int fd = open_folder(path);
    if (fd < 0) return env_uv_fail(errno, "open the directory", path);
    enum status s = status_now(fsync(fd), "sync the directory", path);
    close(fd);
    return s;
}

enum status env_uv_exists(struct env *env, const char *path)
{
    struct stat st;
    return status_now(stat(path, &st), "access", path);
}

/* ---- listing ---- */

struct entry {
    char *name;
    bool is_folder;
};

struct entries {
    struct entry *at;
    size_t n, capacity;
};

static void entries_add(struct entries *all, const char *name, bool is_folder)
{
    ARRAY_GROW(all->at, all->capacity, all->n + 1);
    char *copy = strdup(name);
    ASSERT(copy != NULL);
    all->at[all->n++] = (struct entry){ copy, is_folder };
}

static int entry_compare(const void *a, const void *b)
{
    return strcmp(((const struct entry *)a)->name, ((const struct entry *)b)->name);
}

static bool is_folder(DIR *folder, const struct dirent *entry)
{
    struct stat st;
    if (entry->d_type != DT_UNKNOWN) return entry->d_type == DT_DIR;
    return fstatat(dirfd(folder), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISDIR(st.st_mode);
}

/* errno of the first failed readdir, 0 at the end. */
static int read_entries(DIR *folder, struct entries *all)
{
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(folder);
        if (entry == NULL) return errno;
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            entries_add(all, entry->d_name, is_folder(folder, entry));
    }
}

/* Not opendir: ThreadSanitizer sees neither its descriptor begin nor those of libuv end, and would take a job's
 * folder for the socket that had its number before. */
enum status env_uv_list(struct env *env, const char *path,
                        void (*each)(void *arg, const char *name, bool is_folder), void *arg)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *folder = fd < 0 ? NULL : fdopendir(fd);
    if (folder == NULL) {
        enum status why = env_uv_fail(errno, "open the directory", path);
        if (fd >= 0) close(fd);
        return why;
    }
    struct entries all = { 0 };
    enum status s = env_uv_fail(read_entries(folder, &all), "read the directory", path);
    closedir(folder);
    if (all.n > 0) qsort(all.at, all.n, sizeof *all.at, entry_compare);
    for (size_t i = 0; i < all.n; i++) {
        if (s == STATUS_OK) each(arg, all.at[i].name, all.at[i].is_folder);
        free(all.at[i].name);
    }
    free(all.at);
    return s;
}

/* ---- the disk below ---- */

/* Since 5.17 syncfs answers the errors of write-back; before, it said 0 whatever happened. */
static bool kernel_reports_syncfs_errors(void)
{
    struct utsname name;
    unsigned major = 0, minor = 0;
    if (uname(&name) != 0 || sscanf(name.release, "%u.%u", &major, &minor) != 2) return false;
    return major > 5 || (major == 5 && minor >= 17);
}

static enum env_fs_kind fs_kind_of(const struct statfs *fs)
{
    if (fs->f_type == EXT4_SUPER_MAGIC) return ENV_FS_EXT4;
    if (fs->f_type == XFS_SUPER_MAGIC) return ENV_FS_XFS;
    return ENV_FS_OTHER;
}

/* `path` lists all options that an ext4 has in force. What stands in its superblock (tune2fs -o
 * journal_data_writeback) is not among those of the mount. One without a journal says nothing of data. */
bool env_uv_orders_no_data(const char *path)
{
    char line[256];
    bool is_ordered = false;
    FILE *options = fopen(path, "re");
    if (options == NULL) return false;
    while (!is_ordered && fgets(line, sizeof line, options) != NULL)
        is_ordered = strcmp(line, "data=ordered\n") == 0 || strcmp(line, "data=journal\n") == 0;
    fclose(options);
    return !is_ordered;
}

static bool is_writeback(dev_t device)
{
    char link[64], target[512], path[600];
    snprintf(link, sizeof link, "/sys/dev/block/%u:%u", major(device), minor(device));
    ssize_t n = readlink(link, target, sizeof target - 1);
    if (n <= 0) return false;
    target[n] = '\0'; /* ".../block/sda/sda1" */
    const char *slash = strrchr(target, '/');
    snprintf(path, sizeof path, "/proc/fs/ext4/%s/options", slash == NULL ? target : slash + 1);
    return env_uv_orders_no_data(path);
}

/* At least a page: that is what the kernel reads. A network's idea of a good size may be huge. */
static uint32_t block_of(const struct statfs *fs)
{
    const int64_t page = 4096, most = 1 << 20;
    return (uint32_t)(fs->f_bsize < page ? page : fs->f_bsize > most ? most : fs->f_bsize);
}

/* A total of 0 means that the file system does not count: btrfs reports no inodes, and some FUSE
 * file systems report no blocks. */
void env_uv_disk_space(const struct statfs *fs, struct env_disk *out)
{
    uint64_t block_bytes = (uint64_t)(fs->f_frsize > 0 ? fs->f_frsize : fs->f_bsize);
    out->total_bytes = fs->f_blocks * block_bytes;
    out->free_bytes = out->total_bytes > 0 ? fs->f_bavail * block_bytes : ENV_DISK_UNKNOWN_BYTES;
    out->lacks_inodes = fs->f_files > 0 && fs->f_ffree < FREE_INODES_MIN;
    if (out->lacks_inodes) out->free_bytes = 0;
}

enum status env_uv_disk(struct env *env, const char *path, struct env_disk *out)
{
    struct statfs fs;
    struct stat st;
    if (statfs(path, &fs) != 0 || stat(path, &st) != 0)
        return env_uv_fail(errno, "get the free space of", path);
    *out = (struct env_disk){
        .kind = fs_kind_of(&fs),
        .id = st.st_dev,
        .block_bytes = block_of(&fs),
    };
    env_uv_disk_space(&fs, out);
    out->syncfs_reports_errors = out->kind != ENV_FS_OTHER && kernel_reports_syncfs_errors();
    out->is_writeback = out->kind == ENV_FS_EXT4 && is_writeback(st.st_dev);
    return STATUS_OK;
}
