#include <limits.h>
#include <sched.h>

#include "common/env/env_uv_loop.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

static void put(struct fixture *f, const char *name, const char *text)
{
    FILE *file = fopen(fixture_path(f, name), "we");
    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static unsigned cores_as_member_of(struct fixture *f, const char *cgroups)
{
    put(f, "membership", cgroups);
    return env_uv_cgroup_cores(fixture_path(f, "membership"), f->folder);
}

TEST(smallest_quota_on_the_way_to_the_root_counts)
{
    struct fixture *f = *state;
    assert_int_equal(env_path_make_folder(f->env, fixture_path(f, "pod")), STATUS_OK);
    assert_int_equal(cores_as_member_of(f, "0::/pod/broker\n"), UINT_MAX);
    put(f, "pod/cpu.max", "max 100000\n");
    assert_int_equal(cores_as_member_of(f, "0::/pod/broker\n"), UINT_MAX);
    put(f, "pod/cpu.max", "650000 100000\n");
    put(f, "cpu.max", "800000 100000\n");
    assert_int_equal(cores_as_member_of(f, "0::/pod/broker\n"), 6);
    assert_int_equal(cores_as_member_of(f, "0::/\n"), 8);
    put(f, "cpu.max", "25000 100000\n");
    assert_int_equal(cores_as_member_of(f, "0::/pod\n"), 1);
    assert_int_equal(cores_as_member_of(f, "no colons\n"), UINT_MAX);
    assert_int_equal(env_path_unlink(f->env, fixture_path(f, "pod/cpu.max")), STATUS_OK);
}

static unsigned threads_as_member_of(struct fixture *f, const char *cgroups)
{
    put(f, "membership", cgroups);
    return env_uv_cgroup_threads(fixture_path(f, "membership"), f->folder);
}

TEST(smallest_limit_on_threads_counts_in_both_versions)
{
    struct fixture *f = *state;
    assert_int_equal(env_path_make_folder(f->env, fixture_path(f, "pids")), STATUS_OK);
    put(f, "pids.max", "max\n");
    assert_int_equal(threads_as_member_of(f, "0::/pids/broker\n"), UINT_MAX);
    put(f, "pids.max", "2048\n");
    put(f, "pids/pids.max", "1024\n");
    assert_int_equal(threads_as_member_of(f, "0::/\n"), 2048);
    assert_int_equal(threads_as_member_of(f, "0::/pids/broker\n"), 1024);
    assert_int_equal(threads_as_member_of(f, "3:cpu:/\n2:pids:/pod\n"), 1024);
    assert_int_equal(env_path_unlink(f->env, fixture_path(f, "pids/pids.max")), STATUS_OK);
}

TEST(quota_of_cgroup_version_1_counts)
{
    struct fixture *f = *state;
    assert_int_equal(env_path_make_folder(f->env, fixture_path(f, "cpu")), STATUS_OK);
    put(f, "cpu/cpu.cfs_period_us", "100000\n");
    put(f, "cpu/cpu.cfs_quota_us", "-1\n");
    assert_int_equal(cores_as_member_of(f, "4:cpu,cpuacct:/docker/1\n"), UINT_MAX);
    put(f, "cpu/cpu.cfs_quota_us", "300000\n");
    assert_int_equal(cores_as_member_of(f, "5:cpuset:/\n4:cpu,cpuacct:/docker/1\n0::/\n"), 3);
    assert_int_equal(cores_as_member_of(f, "5:cpuset:/\n"), UINT_MAX);
    assert_int_equal(env_path_unlink(f->env, fixture_path(f, "cpu/cpu.cfs_quota_us")), STATUS_OK);
    assert_int_equal(env_path_unlink(f->env, fixture_path(f, "cpu/cpu.cfs_period_us")), STATUS_OK);
}

TEST(affinity_mask_limits_the_cores)
{
    cpu_set_t before, one;
    assert_int_equal(sched_getaffinity(0, sizeof before, &before), 0);
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    assert_int_equal(sched_setaffinity(0, sizeof one, &one), 0);
    assert_int_equal(env_uv_cores(), 1);
    assert_int_equal(sched_setaffinity(0, sizeof before, &before), 0);
}

TEST(default_is_half_of_the_cores_but_none_on_two)
{
    static const unsigned threads[][2] = { { 1, 0 }, { 2, 0 }, { 3, 1 }, { 8, 4 }, { 96, 8 } };
    for (size_t i = 0; i < sizeof threads / sizeof *threads; i++)
        assert_int_equal(env_uv_default_io_threads(threads[i][0]), threads[i][1]);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
