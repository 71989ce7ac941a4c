/* What the real environment says about failed file operations and about the disk. */
#include <errno.h>
#include <sys/resource.h>
#include <sys/vfs.h>

#include "common/env/env_uv_loop.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

static void assert_explained(struct fixture *f, enum status status, const char *expected)
{
    struct err err;
    env_failure_explain(f->env, status, "fallback", &err);
    assert_string_equal(err.text, expected);
}

TEST(failed_open_is_explained_with_file_error_and_remedy)
{
    struct fixture *f = *state;
    struct env_file *file;
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 1, before.rlim_max }), 0);
    enum status s = env_file_open(f->env, "/dev/null", ENV_OPEN_READ, &file);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(env_path_exists(f->env, fixture_path(f, "missing")), STATUS_NOT_FOUND);
    assert_int_equal(s, STATUS_DENIED);
    assert_int_equal(env_last_failure(f->env, s).error, EMFILE);
    assert_explained(
        f, s,
        "cannot open /dev/null: Too many open files; raise the file descriptor limit (ulimit -n, LimitNOFILE=)");
}

TEST(errors_with_one_status_keep_their_own_reasons)
{
    struct fixture *f = *state;
    assert_explained(f, env_uv_fail(EACCES, "open", "a"),
                     "cannot open a: Permission denied; check its owner and permissions");
    assert_string_equal(env_failure_reason(f->env, env_uv_fail(EROFS, "open", "a")),
                        "Read-only file system");
}

TEST(failure_with_another_status_is_not_blamed)
{
    struct fixture *f = *state;
    assert_int_equal(env_uv_fail(EACCES, "open", "a"), STATUS_DENIED);
    assert_explained(f, STATUS_DISK_FULL, "fallback: no space left on the device");
}

struct write_job {
    struct env_job job;
    struct fixture *fixture;
    enum status result;
    struct err explanation;
};

static void write_to_full_device(struct env_job *job)
{
    struct write_job *w = CONTAINER_OF(job, struct write_job, job);
    struct env_file *file;
    w->result = env_file_open(job->env, "/dev/full", ENV_OPEN_WRITE, &file);
    if (w->result == STATUS_OK) w->result = env_file_write(file, "x", 1, 0);
    env_file_close(file);
}

static void on_written(struct env_job *job)
{
    struct write_job *w = CONTAINER_OF(job, struct write_job, job);
    env_failure_explain(job->env, w->result, "fallback", &w->explanation);
    fixture_stop(w->fixture);
}

TEST(failure_in_a_job_is_visible_in_its_callback)
{
    struct write_job w = { .fixture = *state };
    env_spawn(w.fixture->env, &w.job, ENV_JOB_OTHER, write_to_full_device, on_written);
    env_uv_run(w.fixture->u);
    assert_string_equal(w.explanation.text, "cannot write /dev/full: No space left on device");
}

TEST(disk_without_free_inodes_has_no_usable_space)
{
    struct statfs fs = { .f_bsize = 4096, .f_blocks = 100, .f_bavail = 50, .f_files = 1000 };
    struct env_disk disk;
    env_uv_disk_space(&fs, &disk);
    assert_true(disk.lacks_inodes);
    assert_int_equal(disk.free_bytes, 0);
    fs.f_files = 0; /* btrfs does not count inodes */
    env_uv_disk_space(&fs, &disk);
    assert_false(disk.lacks_inodes);
    assert_int_equal(disk.free_bytes, 50 * 4096);
}

TEST(file_system_without_a_size_is_not_full)
{
    struct env_disk disk;
    env_uv_disk_space(&(struct statfs){ .f_bsize = 4096 }, &disk);
    assert_int_equal(disk.total_bytes, 0);
    assert_int_equal(disk.free_bytes, ENV_DISK_UNKNOWN_BYTES);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
