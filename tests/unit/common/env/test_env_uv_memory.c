/* The real environment's handling of the process's memory. The sanitizers replace malloc, so its
 * statistics and its trimming are faked here; the resident memory is real. */
#include <malloc.h>
#include <sys/mman.h>

#include "common/base/hash_table.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

static void *kept_pages; /* that the fake malloc has freed but not returned */
static size_t burst_bytes, heap_bytes;
static unsigned trim_count;

/* The count of free bytes stays high after a trim, as glibc's does. */
struct mallinfo2 mallinfo2(void)
{
    return (struct mallinfo2){ .arena = heap_bytes, .fordblks = heap_bytes / 2 };
}

int malloc_trim(size_t pad)
{
    if (kept_pages != NULL) munmap(kept_pages, burst_bytes);
    kept_pages = NULL;
    trim_count++;
    return 1;
}

static void burst(void)
{
    kept_pages =
        mmap(NULL, burst_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(kept_pages, MAP_FAILED);
    memset(kept_pages, 1, burst_bytes);
}

static unsigned trims_after_burst(struct fixture *f, size_t heap, size_t bytes)
{
    heap_bytes = heap;
    burst_bytes = bytes;
    for (int i = 0; i < 2; i++) env_uv_memory_trim(f->u);
    trim_count = 0;
    burst();
    for (int i = 0; i < 3; i++) env_uv_memory_trim(f->u);
    unsigned count = trim_count;
    malloc_trim(0);
    return count;
}

TEST(memory_of_a_burst_between_two_checks_is_returned_once)
{
    assert_int_equal(trims_after_burst(*state, MIB(4096), MIB(64)), 1);
}

TEST(a_few_freed_megabytes_are_returned_only_from_a_small_heap)
{
    assert_int_equal(trims_after_burst(*state, MIB(32), MIB(4)), 1);
    assert_int_equal(trims_after_burst(*state, MIB(1024), MIB(4)), 0);
}

TEST(hash_tables_have_a_secret)
{
    static const struct siphash_secret zero;
    unsigned unkeyed = 0;
    for (uint32_t key = 0; key < 4; key++)
        unkeyed += hash_table_hash(&key, sizeof key) ==
                   (unsigned)siphash13(&zero, slice_of(&key, sizeof key));
    assert_true(unkeyed < 4);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
