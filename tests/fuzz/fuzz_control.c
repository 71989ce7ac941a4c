/* links: proto */
/* fuzz_control -- every format of our own that the generator made: control protocol, metadata
 * commands, the image and records on disk. The message's name, a NUL, then its bytes, which
 * are read as each of its versions. */
#include <stdint.h>
#include <string.h>

#include "tests/fuzz/codec_check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool is_ours(const struct message_type *type)
{
    return type->api_key < 0 || type->api_key >= 1000;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *nul = memchr(data, 0, size);
    if (nul == NULL) return 0;
    const struct message_type *type = message_type_find((const char *)data);
    if (type == NULL || !is_ours(type)) return 0;
    for (int16_t version = type->version_min; version <= type->version_max; version++) {
        struct reader r = reader_of(slice_of(nul + 1, size - (size_t)(nul + 1 - data)));
        codec_check(type, version, &r);
    }
    return 0;
}
