#include "common/cloud/redact.h"

#include <stdint.h>
#include <string.h>

#include "common/base/hex.h"

enum { REDACTED_MIN = 8 }; /* so many consecutive characters count as the credential */

/* The length of `c` at the start of the text, plain or percent-encoded, or 0. */
static size_t spelling_length(char c, const char *text)
{
    if (text[0] == '%' && hex_byte(text + 1) == (uint8_t)c) return 3;
    return text[0] == c;
}

/* A text may have been cut in the middle of a credential. */
static size_t match_length(const char *secret, const char *text)
{
    size_t matched = 0, length = 0;
    for (; secret[matched] != '\0'; matched++) {
        size_t n = spelling_length(secret[matched], text + length);
        if (n == 0) break;
        length += n;
    }
    return secret[matched] == '\0' || matched >= REDACTED_MIN ? length : 0;
}

/* A server may escape a credential in any way when it quotes it, so inner parts count too. */
static size_t inner_length(const char *secret, const char *text)
{
    if (strnlen(text, REDACTED_MIN) < REDACTED_MIN) return 0;
    const char *inner = memmem(secret, strlen(secret), text, REDACTED_MIN);
    size_t n = 0;
    while (inner != NULL && inner[n] != '\0' && inner[n] == text[n]) n++;
    return n;
}

static size_t credential_length(const char *const *secrets, const char *text)
{
    size_t longest = 0;
    for (size_t i = 0; secrets[i] != NULL; i++) {
        size_t whole = match_length(secrets[i], text), inner = inner_length(secrets[i], text);
        if (whole > longest) longest = whole;
        if (inner > longest) longest = inner;
    }
    return longest;
}

void redact_line(const char *const *secrets, const char *text, char *out, size_t size)
{
    size_t n = 0;
    while (*text != '\0' && n + 1 < size) {
        size_t secret_n = credential_length(secrets, text);
        if (secret_n > 0) {
            for (const char *at = "[redacted]"; *at != '\0' && n + 1 < size; at++) out[n++] = *at;
            text += secret_n;
            continue;
        }
        uint8_t byte = (uint8_t)*text++;
        out[n++] = (char)(byte < ' ' ? ' ' : byte > '~' ? '?' : byte == '"' ? '\'' : byte);
    }
    out[n] = '\0';
}
