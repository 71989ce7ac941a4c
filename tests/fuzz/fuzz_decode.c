/* links: decode */
/* A record in every format. The first byte is the size of the key, and the rest is the value, which
 * also serves as the headers and as typed text. jansson judges the JSON that comes out. */
#include <jansson.h>

#include "common/base/assert.h"
#include "controller/decode/decode.h"
#include "controller/decode/encode.h"

/* jansson rejects some valid JSON: huge exponents, lone surrogates, and NUL in names. */
static void check_json(struct slice text)
{
    json_error_t error;
    json_t *tree = json_loadb((const char *)text.at, text.n,
                              JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, &error);
    ASSERT(tree != NULL || json_error_code(&error) == json_error_numeric_overflow ||
           json_error_code(&error) == json_error_null_byte_in_key ||
           strstr(error.text, "invalid Unicode") != NULL);
    ASSERT(memchr(text.at, '\n', text.n) == NULL);
    json_decref(tree);
}

static void check_utf8(struct slice text)
{
    json_t *string = json_stringn((const char *)text.at, text.n);
    ASSERT(string != NULL);
    json_decref(string);
}

static void check_decoding(struct decoder *d, const struct decode_input *in, struct arena *a)
{
    struct slice bytes = in->part == RECORD_KEY ? in->record->key : in->record->value, again;
    struct decoded out;
    decoder_decode(d, in, &out);
    check_utf8(out.text);
    if (out.is_json) check_json(out.text);
    if (out.reason != NULL) {
        ASSERT(out.format == FORMAT_HEX && out.reason[0] != '\0');
        check_utf8(slice_of_text(out.reason));
    }
    if (out.format >= FORMAT_HEX && out.format <= FORMAT_UINT64)
        ASSERT(encode_typed(out.format, out.text, a, &again, NULL) && slice_equal(bytes, again));
}

/* What was encoded can be decoded, unless it nests too deeply. */
static void check_encoding(struct decoder *d, enum data_format format, struct slice typed,
                           struct arena *a)
{
    struct record record = { 0 };
    struct decoded out;
    if (format == FORMAT_TEXT || !encode_typed(format, typed, a, &record.value, NULL)) return;
    decoder_decode(d,
                   &(struct decode_input){
                       .record = &record, .part = RECORD_VALUE, .format = format },
                   &out);
    ASSERT(out.reason == NULL || strstr(out.reason, "too deeply") != NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || data[0] >= size) return 0;
    struct slice value = slice_of(data + 1 + data[0], size - 1 - data[0]);
    struct record record = { .key = slice_of(data + 1, data[0]), .value = value, .headers = value };
    struct decoder *d = decoder_new(NULL);
    struct arena a;
    arena_init(&a, SIZE_MAX);
    for (enum data_format f = FORMAT_AUTO; f <= FORMAT_REGISTRY; f++) {
        for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++)
            check_decoding(d,
                           &(struct decode_input){ .record = &record, .part = part, .format = f },
                           &a);
        check_encoding(d, f, value, &a);
    }
    arena_close(&a);
    decoder_free(d);
    return 0;
}
