/* links: decode_helper */
/* Message indexes and a Protobuf payload, which must be rejected or come out as valid JSON. The schema
 * is fixed, because only the helper's limits make libprotobuf's parser safe. */
#include "common/base/assert.h"
#include "controller/decode/helper/loaded_schema.h"
#include "controller/decode/json_text.h"
#include "controller/decode/scalar.h"

static const char source[] =
    "syntax = 'proto3';"
    "message Order { int64 id = 1; string note = 2; bytes token = 3; repeated float weights = 4;"
    "  Shipment.Parcel parcel = 5; enum State { NEW = 0; } State state = 6; }"
    "message Shipment { map<string, int32> counts = 1;"
    "  message Parcel { message Item { bool is_fragile = 1; } repeated Item items = 1; }"
    "  message Empty {} }";

static struct loaded_schema *loaded(void)
{
    static struct loaded_schema schema;
    static bool is_parsed;
    if (is_parsed) return &schema;
    uint8_t files[8 + sizeof source - 1] = { 0 }; /* an empty name, and the text */
    struct err err;
    scalar_store(sizeof source - 1, files + 4, 4);
    memcpy(files + 8, source, sizeof source - 1);
    is_parsed =
        loaded_schema_parse(&schema, HELPER_LOAD_PROTOBUF, slice_of(files, sizeof files), &err);
    ASSERT(is_parsed);
    return &schema;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct printer json = { 0 }, checked = { 0 };
    struct err err = { "" };
    printer_reset(&json, 64 << 10);
    printer_reset(&checked, 64 << 10);
    if (loaded_schema_decode(loaded(), slice_of(data, size), &json, &err))
        ASSERT(json_text_compact(printer_text(&json), &checked, NULL));
    else
        ASSERT(err.text[0] != '\0');
    printer_close(&json);
    printer_close(&checked);
    return 0;
}
