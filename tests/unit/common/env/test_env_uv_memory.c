/* The real environment's handling of the process's memory. The sanitizers replace malloc, so its
 * statistics and its trimming are faked here; the resident memory is real. */
#include <malloc.h>
#include <sys/mman.h>

#include "common/base/hash_table.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

#define BURST_BYTES MIB(64)

static void *kept_pages; /* that the fake malloc has freed but not returned */
static unsigned trim_count;

/* The count of free bytes stays high after a trim, as glibc's does. */
struct mallinfo2 mallinfo2(void)
{
    return (struct mallinfo2){ .fordblks = BURST_BYTES };
}

int malloc_trim(size_t pad)
{
    if (kept_pages != NULL) munmap(kept_pages, BURST_BYTES);
    kept_pages = NULL;
    trim_count++;
    return 1;
}

static void burst(void)
{
    kept_pages =
        mmap(NULL, BURST_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    assert_ptr_not_equal(kept_pages, MAP_FAILED);
    memset(kept_pages, 1, BURST_BYTES);
}

TEST(memory_of_a_burst_between_two_checks_is_returned_once)
{
    struct fixture *f = *state;
    for (int i = 0; i < 2; i++) env_uv_memory_trim(f->u);
    trim_count = 0;
    burst();
    for (int i = 0; i < 3; i++) env_uv_memory_trim(f->u);
    assert_null(kept_pages);
    assert_int_equal(trim_count, 1);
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
