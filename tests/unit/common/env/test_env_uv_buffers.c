/* The page faults that the buffers of batches cost. The sanitizers replace malloc and mallopt, so
 * this test reaches the C library's own through dlsym. */
#include <dlfcn.h>
#include <gnu/lib-names.h>
#include <malloc.h>
#include <sys/resource.h>

#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

enum { BUFFER_BYTES = 1000000, BUFFERS = 8, ROUNDS = 20, PAGE_BYTES = 4096 };

static void *libc_function(const char *name)
{
    void *libc = dlopen(LIBC_SO, RTLD_LAZY);
    void *function = dlsym(libc, name);
    dlclose(libc);
    return function;
}

int mallopt(int param, int val)
{
    int (*libc_mallopt)(int, int);
    *(void **)&libc_mallopt = libc_function("mallopt");
    return libc_mallopt(param, val);
}

static long page_faults_of_a_round(void)
{
    void *(*libc_malloc)(size_t), (*libc_free)(void *), *buffers[BUFFERS];
    *(void **)&libc_malloc = libc_function("malloc");
    *(void **)&libc_free = libc_function("free");
    struct rusage before, after;
    getrusage(RUSAGE_THREAD, &before);
    for (size_t i = 0; i < BUFFERS; i++) {
        buffers[i] = libc_malloc(BUFFER_BYTES);
        memset(buffers[i], 1, BUFFER_BYTES);
    }
    for (size_t i = 0; i < BUFFERS; i++) libc_free(buffers[i]);
    getrusage(RUSAGE_THREAD, &after);
    return after.ru_minflt - before.ru_minflt;
}

TEST(freed_buffers_of_batches_are_reused_without_page_faults)
{
    long faults = 0;
    (void)page_faults_of_a_round();
    for (int i = 0; i < ROUNDS; i++) faults += page_faults_of_a_round();
    assert_in_range(faults, 0, BUFFER_BYTES / PAGE_BYTES);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
