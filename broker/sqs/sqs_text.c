#include "broker/sqs/sqs_text.h"

#include <ctype.h>
#include <openssl/evp.h>

#include "broker/sqs/sqs_limits.h"
#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/utf8.h"

/* The length of the first character, or 0 if it is not allowed. */
static size_t character_bytes(struct slice text)
{
    const uint8_t *c = text.at;
    if (c[0] < 0x80) return c[0] >= ' ' || c[0] == '\t' || c[0] == '\n' || c[0] == '\r';
    uint32_t code_point;
    size_t n = utf8_decode(text, &code_point);
    return code_point == 0xfffe || code_point == 0xffff ? 0 : n;
}

size_t sqs_text_valid_bytes(struct slice text)
{
    size_t valid = 0;
    for (size_t n = 1; n > 0 && valid < text.n; valid += n) {
        while (valid + 1 < text.n && text.at[valid] >= ' ' && text.at[valid] < 0x80) valid++;
        n = character_bytes(slice_of(text.at + valid, text.n - valid));
    }
    return valid;
}

bool sqs_text_is_valid(struct slice text)
{
    return sqs_text_valid_bytes(text) == text.n;
}

bool sqs_text_is_id(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.at[i] <= ' ' || text.at[i] > '~') return false;
    return text.n > 0 && text.n <= SQS_GROUP_ID_MAX;
}

bool sqs_text_is_name(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (!isalnum(text.at[i]) && text.at[i] != '-' && text.at[i] != '_') return false;
    return text.n > 0 && text.n <= SQS_NAME_MAX;
}

static bool strip_one_of(struct slice *text, const char *characters)
{
    if (text->n == 0 || text->at[0] == '\0' || strchr(characters, text->at[0]) == NULL)
        return false;
    *text = slice_of(text->at + 1, text->n - 1);
    return true;
}

static size_t strip_digits(struct slice *text)
{
    size_t n = 0;
    while (strip_one_of(text, "0123456789")) n++;
    return n;
}

bool sqs_text_is_number(struct slice text)
{
    strip_one_of(&text, "+-");
    size_t digits = strip_digits(&text);
    if (strip_one_of(&text, ".")) digits += strip_digits(&text);
    if (strip_one_of(&text, "eE")) {
        strip_one_of(&text, "+-");
        if (strip_digits(&text) == 0) return false;
    }
    return digits > 0 && text.n == 0;
}

bool sqs_text_strip_prefix(struct slice *text, const char *prefix)
{
    size_t n = strlen(prefix);
    if (text->n < n || !slice_equal_text(slice_of(text->at, n), prefix)) return false;
    *text = slice_of(text->at + n, text->n - n);
    return true;
}

bool sqs_text_strip_suffix(struct slice *text, const char *suffix)
{
    size_t n = strlen(suffix);
    if (text->n < n || !slice_equal_text(slice_of(text->at + text->n - n, n), suffix)) return false;
    text->n -= n;
    return true;
}

struct slice sqs_text_last_part(struct slice text, char separator)
{
    for (size_t i = text.n; i > 0; i--)
        if (text.at[i - 1] == (uint8_t)separator) return slice_of(text.at + i, text.n - i);
    return text;
}

struct slice sqs_text_to_base64(struct arena *a, struct slice bytes)
{
    return slice_of_text(base64_encode_in(a, bytes));
}

struct slice sqs_text_from_base64(struct arena *a, struct slice text)
{
    if (text.n == 0) return text;
    return text.n % 4 == 0 ? base64_decode_in(a, text) : SLICE_NULL;
}

struct uuid sqs_text_md5(struct slice bytes)
{
    /* The sum is no security measure, so a library in FIPS mode may compute it too. If MD5 is missing
     * altogether, the sum stays zero, and clients that check it say so. */
    struct uuid sum = { { 0 } };
    EVP_Q_digest(NULL, "MD5", "-fips", bytes.at, bytes.n, sum.bytes, NULL);
    return sum;
}

static struct slice hex(struct arena *a, struct slice bytes)
{
    return slice_of_text(hex_encode(bytes, arena_alloc(a, 2 * bytes.n + 1)));
}

struct slice sqs_text_md5_hex(struct arena *a, struct slice bytes)
{
    struct uuid digest = sqs_text_md5(bytes);
    return hex(a, slice_of(&digest, sizeof digest));
}

struct slice sqs_text_sha256_hex(struct arena *a, struct slice bytes)
{
    uint8_t digest[32];
    int is_done = EVP_Q_digest(NULL, "SHA256", NULL, bytes.at, bytes.n, digest, NULL);
    ASSERT(is_done);
    return hex(a, slice_of(digest, sizeof digest));
}

struct slice sqs_text_of_uuid(struct arena *a, struct uuid id)
{
    return slice_of_text(uuid_to_hex(id.bytes, arena_alloc(a, UUID_HEX_SIZE)));
}
