#include "common/cloud/redact.h"

#include <stdint.h>

enum { REDACTED_MIN = 8 }; /* so many first characters of a credential count as the credential */

/* A text may have been cut in the middle of a credential. */
static size_t credential_length(const char *const *secrets, const char *text)
{
    size_t longest = 0;
    for (size_t i = 0; secrets[i] != NULL; i++) {
        size_t n = 0;
        while (secrets[i][n] != '\0' && secrets[i][n] == text[n]) n++;
        if ((secrets[i][n] == '\0' || n >= REDACTED_MIN) && n > longest) longest = n;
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
