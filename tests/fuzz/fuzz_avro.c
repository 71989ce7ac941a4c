/* links: decode_helper */
/* An Avro schema, a NUL, and a datum. A datum must be rejected or come out as valid JSON. */
#include "common/base/assert.h"
#include "controller/decode/helper/avro_datum.h"
#include "controller/decode/json_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *nul = size > 0 ? memchr(data, '\0', size) : NULL;
    if (nul == NULL) return 0;
    size_t text_bytes = (size_t)(nul - data);
    struct avro_schema *schema = avro_schema_new();
    struct printer json = { 0 }, checked = { 0 };
    struct err err = { "" };
    printer_reset(&json, 64 << 10);
    printer_reset(&checked, 64 << 10);
    const struct avro_type *type = avro_schema_add(schema, slice_of(data, text_bytes), &err);
    if (type != NULL &&
        avro_datum_to_json(type, slice_of(nul + 1, size - text_bytes - 1), &json, &err))
        ASSERT(json_text_compact(printer_text(&json), &checked, NULL));
    else
        ASSERT(err.text[0] != '\0');
    printer_close(&json);
    printer_close(&checked);
    avro_schema_free(schema);
    return 0;
}
