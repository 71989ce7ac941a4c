#include "common/base/version.h"

/* The three programs link a generated definition instead; see configs/package/find_commit.cmake.
 * Tests keep this one, so that a commit does not link them all again. */
__attribute__((weak)) const char *version_commit(void)
{
    return "unknown";
}
