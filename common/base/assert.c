#include "common/base/assert.h"

#include <stdio.h>
#include <stdlib.h>

_Noreturn void assert_failed(const char *file, int line, const char *fact)
{
    fprintf(stderr, "%s:%d: ASSERT failed: %s (this is a bug in flotilla; please report it)\n",
            file, line, fact);
    abort();
}
