#include "broker/partition/dedup_headers.h"

#include "common/base/limits.h"
#include "common/config/topic.h"

enum { UUID_HEX_TEXT_BYTES = 36 };

static struct uuid parse_message_id(struct slice text)
{
    struct uuid id = { 0 };
    if (text.n != UUID_HEX_TEXT_BYTES) return id;
    for (size_t i = 0, digits = 0; i < text.n; i++) {
        uint8_t c = text.at[i];
        bool is_dash = i == 8 || i == 13 || i == 18 || i == 23;
        bool is_digit = c >= '0' && c <= '9';
        if (is_dash ? c != '-' : !is_digit && (c < 'a' || c > 'f')) return (struct uuid){ 0 };
        if (is_dash) continue;
        uint8_t *byte = &id.bytes[digits++ / 2];
        *byte = (uint8_t)(*byte << 4 | (is_digit ? c - '0' : c - 'a' + 10));
    }
    return id;
}

struct dedup_headers dedup_headers_of(const struct record *r)
{
    struct dedup_headers out = { .id = SLICE_NULL };
    struct reader headers = reader_of(r->headers);
    size_t ids = 0;
    for (struct record_header h; record_header_next(&headers, &h);) {
        if (slice_equal_text(h.key, HEADER_SQS_ID)) out.message_id = parse_message_id(h.value);
        if (!slice_equal_text(h.key, HEADER_DEDUP_ID)) continue;
        out.id = h.value;
        ids++;
    }
    static_assert(LIMIT_DEDUP_ID_BYTES == 512, "the message names the limit");
    if (ids == 1 && (out.id.n == 0 || out.id.n > LIMIT_DEDUP_ID_BYTES))
        out.fault = "The header " HEADER_DEDUP_ID " must have 1 to 512 bytes.";
    if (ids > 1) out.fault = "A record may have only one header " HEADER_DEDUP_ID ".";
    if (out.fault != NULL) out.id = SLICE_NULL;
    return out;
}
