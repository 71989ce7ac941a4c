/* Gives the tarball's libexpat its own arc4random_buf, which glibc has only since 2.36. Expat seeds
 * its hash tables with it. carry_libraries.cmake links this file with the static library. */
#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>

__attribute__((visibility("hidden"))) void arc4random_buf(void *buffer, size_t size_bytes)
{
    for (size_t filled = 0; filled < size_bytes;) {
        ssize_t n = getrandom((char *)buffer + filled, size_bytes - filled, 0);
        if (n < 0 && errno != EINTR) abort();
        if (n > 0) filled += (size_t)n;
    }
}
