#include <pthread.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include "common/env/env_uv_loop.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

static struct env_file *create(struct fixture *f, const char *name)
{
    struct env_file *file;
    assert_int_equal(env_file_open(f->env, fixture_path(f, name), ENV_OPEN_WRITE | ENV_OPEN_CREATE,
                                   &file),
                     STATUS_OK);
    return file;
}

TEST(what_is_written_is_read_back_and_the_end_is_short)
{
    struct fixture *f = *state;
    struct env_file *file = create(f, "a");
    char got[32];
    size_t n;
    uint64_t size;
    assert_int_equal(env_file_write(file, "hello world", 11, 5), STATUS_OK);
    assert_int_equal(env_file_size(file, &size), STATUS_OK);
    assert_int_equal(size, 16);
    assert_int_equal(env_file_read(file, got, sizeof got, 11, &n), STATUS_OK);
    assert_int_equal(n, 5);
    assert_memory_equal(got, "world", 5);
    assert_int_equal(env_file_read(file, got, 5, 0, &n), STATUS_OK);
    assert_memory_equal(got, "\0\0\0\0\0", 5);
    assert_int_equal(env_file_read(file, got, sizeof got, 100, &n), STATUS_OK);
    assert_int_equal(n, 0);
    env_file_close(file);
}

TEST(any_number_of_pieces_is_written_in_order)
{
    struct fixture *f = *state;
    enum { PIECES = 1500 };
    struct env_file *file = create(f, "a");
    static uint8_t bytes[PIECES * 3], got[PIECES * 3 + 1];
    struct slice pieces[PIECES];
    size_t at = 0, n;
    for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)(i * 7 + i / 256);
    for (size_t i = 0; i < PIECES; i++) {
        pieces[i] = slice_of(bytes + at, i % 7); /* also empty ones, also at the ends */
        at += i % 7;
        if (at > sizeof bytes - 7) at = 0;
    }
    uint64_t size, sum = 0;
    for (size_t i = 0; i < PIECES; i++) sum += pieces[i].n;
    assert_int_equal(env_file_writev(file, pieces, PIECES, 10), STATUS_OK);
    assert_int_equal(env_file_size(file, &size), STATUS_OK);
    assert_int_equal(size, sum + 10);
    assert_int_equal(env_file_read(file, got, sizeof got, 10, &n), STATUS_OK);
    assert_int_equal(n, sum);
    for (size_t i = 0, p = 0; i < PIECES; p += pieces[i++].n)
        assert_memory_equal(got + p, pieces[i].at, pieces[i].n);
    env_file_close(file);
}

TEST(direct_writes_mix_with_cached_writes_and_reads)
{
    enum { BLOCK = ENV_DIRECT_ALIGNMENT, SIZE = 3 * BLOCK + 10 };
    static _Alignas(BLOCK) uint8_t bytes[SIZE];
    static uint8_t got[SIZE + 2];
    struct env_file *file = create(*state, "a");
    size_t n;
    for (size_t i = 0; i < SIZE; i++) bytes[i] = (uint8_t)(i * 7 + i / 256);
    assert_int_equal(env_file_write(file, got, BLOCK + 5, 0), STATUS_OK);
    assert_int_equal(env_file_write_direct(file, bytes, (size_t)3 * BLOCK, 0), STATUS_OK);
    assert_int_equal(env_file_write(file, bytes + SIZE - 10, 10, SIZE - 10), STATUS_OK);
    assert_int_equal(env_file_write_direct(file, bytes, BLOCK, 0), STATUS_OK);
    assert_int_equal(env_file_read(file, got + 1, SIZE + 1, 0, &n), STATUS_OK);
    assert_int_equal(n, SIZE);
    assert_memory_equal(got + 1, bytes, SIZE);
    env_file_close(file);
}

static unsigned sequential_hints;

int posix_fadvise(int fd, off_t offset, off_t len, int advise)
{
    sequential_hints += advise == POSIX_FADV_SEQUENTIAL;
    return syscall(SYS_fadvise64, fd, offset, len, advise) == 0 ? 0 : errno;
}

TEST(only_a_large_read_asks_for_sequential_readahead)
{
    static uint8_t bytes[128 << 10];
    struct env_file *file = create(*state, "a");
    size_t n;
    sequential_hints = 0;
    assert_int_equal(env_file_read(file, bytes, sizeof bytes - 1, 0, &n), STATUS_OK);
    assert_int_equal(sequential_hints, 0);
    assert_int_equal(env_file_read(file, bytes, sizeof bytes, 0, &n), STATUS_OK);
    assert_int_equal(sequential_hints, 1);
    env_file_close(file);
}

TEST(open_tells_what_is_there_from_what_is_not)
{
    struct fixture *f = *state;
    struct env_file *file;
    struct env *env = f->env;
    assert_int_equal(env_file_open(env, fixture_path(f, "a"), ENV_OPEN_READ, &file),
                     STATUS_NOT_FOUND);
    assert_null(file);
    assert_int_equal(env_file_open(env, f->path, ENV_OPEN_WRITE, &file), STATUS_NOT_FOUND);
    assert_int_equal(env_path_exists(env, f->path), STATUS_NOT_FOUND);
    env_file_close(create(f, "a"));
    assert_int_equal(env_path_exists(env, f->path), STATUS_OK);
    assert_int_equal(env_file_open(env, f->path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file),
                     STATUS_EXISTS);
    assert_int_equal(env_file_open(env, f->path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &file),
                     STATUS_OK);
    env_file_close(file);
    assert_int_equal(env_file_open(env, f->path, ENV_OPEN_READ, &file), STATUS_OK);
    assert_int_equal(env_file_write(file, "x", 1, 0), STATUS_IO); /* opened for reading */
    env_file_close(file);
}

TEST(truncate_cuts_and_lengthens)
{
    struct fixture *f = *state;
    struct env_file *file = create(f, "a");
    uint64_t size;
    assert_int_equal(env_file_truncate(file, 65536), STATUS_OK);
    env_file_size(file, &size);
    assert_int_equal(size, 65536);
    assert_int_equal(env_file_truncate(file, 10), STATUS_OK);
    env_file_size(file, &size);
    assert_int_equal(size, 10);
    env_file_close(file);
}

/* They stand before those of libc: what the kernel is asked for. */
static int syncs[3]; /* fdatasync, syncfs, fsync */

int fdatasync(int fd)
{
    syncs[0]++;
    return (int)syscall(SYS_fdatasync, fd);
}

int syncfs(int fd)
{
    syncs[1]++;
    return (int)syscall(SYS_syncfs, fd);
}

int fsync(int fd)
{
    syncs[2]++;
    return (int)syscall(SYS_fsync, fd);
}

TEST(syncs_of_file_file_system_and_folder_reach_the_kernel)
{
    struct fixture *f = *state;
    memset(syncs, 0, sizeof syncs);
    struct env_file *file = create(f, "a");
    assert_int_equal(env_file_write(file, "x", 1, 0), STATUS_OK);
    assert_int_equal(env_file_datasync(file), STATUS_OK);
    assert_int_equal(env_file_syncfs(file), STATUS_OK);
    assert_int_equal(env_path_sync_folder(f->env, f->folder), STATUS_OK);
    for (size_t i = 0; i < 3; i++) assert_int_equal(syncs[i], 1);
    assert_int_equal(env_path_sync_folder(f->env, fixture_path(f, "none")), STATUS_NOT_FOUND);
    env_file_close(file);
}

TEST(yielding_file_returns_the_same_bytes_from_the_disk_and_from_the_cache)
{
    enum { SIZE = 300000, FROM = 1234 };
    static uint8_t bytes[SIZE], got[SIZE];
    struct fixture *f = *state;
    struct env_file *file = create(f, "a");
    for (size_t i = 0; i < SIZE; i++) bytes[i] = (uint8_t)(i * 7 + i / 256);
    assert_int_equal(env_file_write(file, bytes, SIZE, 0), STATUS_OK);
    assert_int_equal(env_file_writeback(file, ENV_WRITEBACK_START), STATUS_OK);
    assert_int_equal(env_file_writeback(file, ENV_WRITEBACK_WAIT), STATUS_OK);
    assert_int_equal(env_file_datasync(file), STATUS_OK);
    env_file_uncache(file);
    env_file_close(file);
    assert_int_equal(env_file_open(f->env, fixture_path(f, "a"), ENV_OPEN_READ | ENV_OPEN_YIELDING,
                                   &file),
                     STATUS_OK);
    for (size_t wanted = SIZE; wanted >= SIZE - FROM; wanted -= FROM) {
        size_t n;
        memset(got, 0, SIZE);
        assert_int_equal(env_file_read(file, got, wanted, FROM, &n), STATUS_OK);
        assert_int_equal(n, SIZE - FROM);
        assert_memory_equal(got, bytes + FROM, n);
    }
    env_file_close(file);
}

static struct {
    int error;
    unsigned flags; /* of the calls that fail */
    int calls;      /* that are still to fail */
} writeback_fault;

int sync_file_range(int fd, off_t position, off_t size_bytes, unsigned flags)
{
    if ((flags & writeback_fault.flags) == 0 || writeback_fault.calls == 0)
        return (int)syscall(SYS_sync_file_range, fd, position, size_bytes, flags);
    writeback_fault.calls--;
    errno = writeback_fault.error;
    return -1;
}

static enum status write_back_with_fault(struct fixture *f, int error, unsigned flags, int calls)
{
    struct env_file *file = create(f, "a");
    writeback_fault.error = error;
    writeback_fault.flags = flags;
    writeback_fault.calls = calls;
    enum status s = env_file_writeback(file, ENV_WRITEBACK_START);
    if (s == STATUS_OK) s = env_file_writeback(file, ENV_WRITEBACK_WAIT);
    writeback_fault.calls = 0;
    env_file_close(file);
    assert_int_equal(unlink(fixture_path(f, "a")), 0);
    return s;
}

TEST(writeback_that_a_sandbox_refuses_in_whole_or_in_part_is_no_error)
{
    assert_int_equal(write_back_with_fault(*state, EPERM, ~0U, INT_MAX), STATUS_OK);
    assert_int_equal(write_back_with_fault(*state, ENOSYS, SYNC_FILE_RANGE_WAIT_BEFORE, INT_MAX),
                     STATUS_OK);
}

TEST(write_error_during_writeback_is_reported_whatever_its_number)
{
    assert_int_not_equal(write_back_with_fault(*state, EPERM, SYNC_FILE_RANGE_WAIT_BEFORE, 1),
                         STATUS_OK);
    assert_int_not_equal(write_back_with_fault(*state, EIO, SYNC_FILE_RANGE_WAIT_BEFORE, INT_MAX),
                         STATUS_OK);
}

TEST(a_full_disk_is_told_from_a_broken_one)
{
    struct fixture *f = *state;
    struct env_file *file;
    assert_int_equal(env_file_open(f->env, "/dev/full", ENV_OPEN_WRITE, &file), STATUS_OK);
    assert_int_equal(env_file_write(file, "x", 1, 0), STATUS_DISK_FULL);
    env_file_close(file);
}

TEST(too_many_descriptors_is_denied)
{
    struct fixture *f = *state;
    struct env_file *file;
    struct rlimit before, none;
    getrlimit(RLIMIT_NOFILE, &before);
    none = (struct rlimit){ .rlim_cur = 0, .rlim_max = before.rlim_max };
    setrlimit(RLIMIT_NOFILE, &none);
    enum status s =
        env_file_open(f->env, fixture_path(f, "a"), ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file);
    setrlimit(RLIMIT_NOFILE, &before);
    assert_int_equal(s, STATUS_DENIED);
}

/* A log that cannot open its folder to sync it ends the process. */
TEST(files_do_not_get_the_descriptors_that_folders_need)
{
    enum { FILES = 200 };
    struct fixture *f = *state;
    struct env_file *files[FILES];
    struct rlimit before, few;
    size_t n = 0;
    env_file_close(create(f, "a"));
    getrlimit(RLIMIT_NOFILE, &before);
    few = (struct rlimit){ .rlim_cur = FILES, .rlim_max = before.rlim_max };
    setrlimit(RLIMIT_NOFILE, &few);
    while (n < FILES && env_file_open(f->env, f->path, ENV_OPEN_READ, &files[n]) == STATUS_OK) n++;
    enum status synced = env_path_sync_folder(f->env, ".");
    enum status made =
        env_file_open(f->env, fixture_path(f, "b"), ENV_OPEN_WRITE | ENV_OPEN_CREATE, &files[n]);
    setrlimit(RLIMIT_NOFILE, &before);
    assert_in_range(n, FILES / 2, FILES - 1);
    assert_int_equal(synced, STATUS_OK);
    assert_int_equal(made, STATUS_DENIED);
    assert_int_equal(env_path_exists(f->env, f->path), STATUS_NOT_FOUND);
    while (n > 0) env_file_close(files[--n]);
}

static struct rlimit limit_before;

static void *give_descriptors_back(void *arg)
{
    usleep(100000);
    setrlimit(RLIMIT_NOFILE, &limit_before);
    return NULL;
}

/* Callers of the health page may have the last ones, for seconds, or another process those of the machine. */
TEST(a_folder_waits_for_a_descriptor_to_be_synced)
{
    struct fixture *f = *state;
    pthread_t other;
    getrlimit(RLIMIT_NOFILE, &limit_before);
    struct rlimit none = { .rlim_cur = 0, .rlim_max = limit_before.rlim_max };
    assert_int_equal(pthread_create(&other, NULL, give_descriptors_back, NULL), 0);
    setrlimit(RLIMIT_NOFILE, &none);
    enum status synced = env_path_sync_folder(f->env, f->folder);
    pthread_join(other, NULL);
    assert_int_equal(synced, STATUS_OK);
}

TEST(a_lock_keeps_other_processes_and_other_opens_out_until_it_is_closed)
{
    struct fixture *f = *state;
    struct env_file *mine = create(f, "lock"), *other;
    int status;
    assert_int_equal(env_file_lock(mine), STATUS_OK);
    pid_t child = fork();
    if (child == 0) {
        if (env_file_open(f->env, f->path, ENV_OPEN_WRITE, &other) != STATUS_OK) _exit(99);
        _exit((int)env_file_lock(other));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WEXITSTATUS(status), STATUS_BUSY);
    assert_int_equal(env_file_open(f->env, f->path, ENV_OPEN_WRITE, &other), STATUS_OK);
    assert_int_equal(env_file_lock(other), STATUS_BUSY);
    env_file_close(mine);
    assert_int_equal(env_file_lock(other), STATUS_OK);
    env_file_close(other);
}

TEST(a_killed_process_leaves_no_lock_behind)
{
    struct fixture *f = *state;
    struct env_file *file = create(f, "lock");
    int ready[2], status;
    char byte;
    assert_int_equal(pipe(ready), 0);
    pid_t child = fork();
    if (child == 0) {
        struct env_file *held;
        if (env_file_open(f->env, f->path, ENV_OPEN_WRITE, &held) == STATUS_OK &&
            env_file_lock(held) == STATUS_OK && write(ready[1], "x", 1) == 1)
            pause();
        _exit(1);
    }
    assert_int_equal(read(ready[0], &byte, 1), 1);
    assert_int_equal(env_file_lock(file), STATUS_BUSY);
    kill(child, SIGKILL);
    waitpid(child, &status, 0);
    assert_int_equal(env_file_lock(file), STATUS_OK);
    env_file_close(file);
    close(ready[0]);
    close(ready[1]);
}

static void on_entry(void *arg, const char *name, bool is_folder)
{
    strcat(arg, name);
    strcat(arg, is_folder ? "/ " : " ");
}

TEST(a_list_is_sorted_and_knows_folders)
{
    struct fixture *f = *state;
    char seen[256] = "";
    env_file_close(create(f, "b"));
    env_file_close(create(f, "a"));
    assert_int_equal(env_path_make_folder(f->env, fixture_path(f, "c")), STATUS_OK);
    assert_int_equal(env_path_list(f->env, f->folder, on_entry, seen), STATUS_OK);
    assert_string_equal(seen, "a b c/ ");
    assert_int_equal(env_path_list(f->env, fixture_path(f, "none"), on_entry, seen),
                     STATUS_NOT_FOUND);
}

TEST(folders_and_names_answer_as_promised)
{
    struct fixture *f = *state;
    struct env *env = f->env;
    char other[512];
    env_file_close(create(f, "file"));
    assert_int_equal(env_path_make_folder(env, fixture_path(f, "file")), STATUS_EXISTS);
    assert_int_equal(env_path_make_folder(env, fixture_path(f, "d")), STATUS_OK);
    assert_int_equal(env_path_make_folder(env, f->path), STATUS_OK);
    assert_int_equal(env_path_make_folder(env, fixture_path(f, "no/d")), STATUS_NOT_FOUND);
    snprintf(other, sizeof other, "%s", fixture_path(f, "d/moved"));
    assert_int_equal(env_path_rename(env, fixture_path(f, "file"), other), STATUS_OK);
    assert_int_equal(env_path_rename(env, f->path, other), STATUS_NOT_FOUND);
    assert_int_equal(env_path_remove_folder(env, fixture_path(f, "d")), STATUS_EXISTS);
    assert_int_equal(env_path_unlink(env, other), STATUS_OK);
    assert_int_equal(env_path_unlink(env, other), STATUS_OK);
    assert_int_equal(env_path_remove_folder(env, fixture_path(f, "d")), STATUS_OK);
    assert_int_equal(env_path_remove_folder(env, f->path), STATUS_NOT_FOUND);
}

TEST(the_disk_says_its_size_and_kind)
{
    struct fixture *f = *state;
    struct env_disk disk, proc;
    assert_int_equal(env_path_disk(f->env, f->folder, &disk), STATUS_OK);
    assert_true(disk.total_bytes > 0);
    assert_true(disk.free_bytes <= disk.total_bytes);
    assert_true(disk.block_bytes >= 4096 && disk.block_bytes % 4096 == 0);
    if (disk.kind == ENV_FS_OTHER) assert_false(disk.syncfs_reports_errors);
    assert_int_equal(env_path_disk(f->env, "/proc", &proc), STATUS_OK);
    assert_int_equal(proc.kind, ENV_FS_OTHER);
    assert_false(proc.syncfs_reports_errors);
    assert_int_not_equal(disk.id, proc.id);
    assert_int_equal(env_path_disk(f->env, fixture_path(f, "none"), &proc), STATUS_NOT_FOUND);
}

static void write_options(struct fixture *f, const char *text)
{
    struct env_file *file;
    env_path_unlink(f->env, fixture_path(f, "options"));
    file = create(f, "options");
    assert_int_equal(env_file_write(file, text, strlen(text), 0), STATUS_OK);
    env_file_close(file);
}

TEST(an_ext4_that_orders_no_data_is_known)
{
    struct fixture *f = *state;
    write_options(f, "rw\nbarrier\ndata=ordered\ndelalloc\n");
    assert_false(env_uv_orders_no_data(f->path));
    write_options(f, "rw\nbarrier\ndata=writeback\ndelalloc\n");
    assert_true(env_uv_orders_no_data(f->path));
    write_options(f, "rw\nbarrier\ndelalloc\n"); /* it has no journal */
    assert_true(env_uv_orders_no_data(f->path));
    assert_false(env_uv_orders_no_data("/nowhere"));
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
