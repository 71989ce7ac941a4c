/* links: decode_helper */
/* A byte that selects the language, a schema, a NUL and another schema. The text that is served for
 * a valid schema must be valid too, and compatible with it. */
#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "controller/decode/helper/registry_requests.h"

static bool is_compatible(const struct schema_bundle *newer, const struct schema_bundle *older)
{
    struct printer out = { 0 };
    struct err err;
    printer_reset(&out, 1 << 20);
    ASSERT(registry_request_compare(newer, older, SCHEMA_DIRECTION_FULL, &out, &err));
    size_t size_bytes = printer_text(&out).n;
    ASSERT(utf8_valid_bytes(printer_text(&out)) == size_bytes);
    printer_close(&out);
    return size_bytes == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *nul = size > 1 ? memchr(data + 1, '\0', size - 1) : NULL;
    if (nul == NULL) return 0;
    struct schema_bundle newer = { .language = data[0] % 3 }, other = newer;
    struct schema_description description;
    struct printer out = { 0 };
    struct err err = { "" };
    newer.text = slice_of(data + 1, (size_t)(nul - data) - 1);
    other.text = slice_of(nul + 1, size - newer.text.n - 2);
    printer_reset(&out, 1 << 20);
    if (registry_request_describe(&newer, &out, &err)) {
        ASSERT(schema_description_read(printer_text(&out), &description));
        is_compatible(&newer, &other);
        other.text = description.text;
        /* An Avro field's alias may name another field, which is ambiguous even then. */
        ASSERT(is_compatible(&other, &newer) || newer.language == SCHEMA_LANGUAGE_AVRO);
    } else {
        ASSERT(err.text[0] != '\0');
    }
    printer_close(&out);
    return 0;
}
