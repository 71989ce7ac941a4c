#include "common/base/diagnostics.h"

#include <string.h>

static char *move(char *to, const char *from, size_t size_bytes)
{
    return (char *)memmove(to, from, size_bytes) + size_bytes;
}

void diagnostics_redact(char *text)
{
    char *to = text;
    const char *from = text, *scheme_end;
    while ((scheme_end = strstr(from, "://")) != NULL) {
        const char *url = scheme_end + strlen("://"), *end = url + strcspn(url, " \n");
        while (end > url && end[-1] == '"') end--;
        /* The last '@' counts, because a carelessly written password may contain any character. */
        const char *at = memrchr(url, '@', (size_t)(end - url));
        const char *host = at != NULL ? at + 1 : url, *query = url;
        while (query < end && *query != '?' && *query != '#') query++;
        to = move(to, from, (size_t)(url - from));
        if (host < query) to = move(to, host, (size_t)(query - host));
        from = end;
    }
    move(to, from, strlen(from) + 1);
}
