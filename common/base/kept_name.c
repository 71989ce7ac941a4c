#include "common/base/kept_name.h"

#include <inttypes.h>

#include "common/base/limits.h"
#include "common/base/siphash.h"

struct slice kept_name_tail(struct slice original, struct arena *a)
{
    enum { TAIL_BYTES_MAX = LIMIT_TOPIC_NAME - KEPT_NAME_HEAD_BYTES, HASH_BYTES = 17 };
    if (original.n <= TAIL_BYTES_MAX) return original;
    return slice_of_text(arena_printf(a, "%.*s-%016" PRIx64, TAIL_BYTES_MAX - HASH_BYTES,
                                      (const char *)original.at,
                                      siphash(&(struct siphash_secret){ 0 }, original).low));
}
