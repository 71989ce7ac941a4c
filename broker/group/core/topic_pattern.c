#include "broker/group/core/topic_pattern.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/trace.h"
#include "common/regex/re2_shim.h"

enum {
    PATTERN_BYTES_MAX = 10000,
    /* A larger program is rejected. A full state cache only makes RE2 slower. */
    MEMORY_BYTES_MAX = 2 << 20,
};

struct topic_pattern {
    struct re2_shim *re;
};

static bool has_at(struct slice text, size_t position, const char *part)
{
    size_t n = strlen(part);
    return text.n - position >= n && memcmp(text.at + position, part, n) == 0;
}

/* The end of the escape, quotation, character class or single byte that starts at `start`. */
static size_t token_end(struct slice text, size_t start)
{
    size_t end = start + 1;
    if (has_at(text, start, "\\Q")) {
        while (end < text.n && !has_at(text, end, "\\E")) end++;
    } else if (text.at[start] == '\\') {
        end++;
    } else if (text.at[start] == '[') {
        end += has_at(text, end, "^");
        end += has_at(text, end, "]"); /* a literal when it comes first */
        while (end < text.n && text.at[end] != ']') end += text.at[end] == '\\' ? 2 : 1;
    }
    return end < text.n ? end : text.n;
}

/* Kafka accepts (?<name>...), but RE2 before 2023 knows only (?P<name>...). Returns the size of
 * `out`, which has room for twice the text. */
static size_t respell_named_groups(struct slice text, char *out)
{
    size_t n = 0;
    for (size_t i = 0, end; i < text.n; i = end) {
        bool is_named =
            has_at(text, i, "(?<") && !has_at(text, i, "(?<=") && !has_at(text, i, "(?<!");
        end = is_named ? i + 2 : token_end(text, i);
        memcpy(out + n, text.at + i, end - i);
        n += end - i;
        if (is_named) out[n++] = 'P';
    }
    return n;
}

struct topic_pattern *topic_pattern_new(struct slice text, struct err *err)
{
    if (text.n > PATTERN_BYTES_MAX) {
        err_set(err, "it is longer than %d bytes", PATTERN_BYTES_MAX);
        return NULL;
    }
    struct topic_pattern *p = calloc(1, sizeof *p);
    char *respelled = malloc(2 * text.n + 1);
    ASSERT(p != NULL && respelled != NULL);
    p->re = re2_shim_new(respelled, respell_named_groups(text, respelled), MEMORY_BYTES_MAX);
    free(respelled);
    const char *error = re2_shim_error(p->re);
    if (error == NULL) return p;
    char escaped[TRACE_ESCAPED_SIZE];
    err_set(err, "%s", trace_escape(slice_of_text(error), escaped));
    topic_pattern_free(p);
    return NULL;
}

void topic_pattern_free(struct topic_pattern *p)
{
    if (p == NULL) return;
    re2_shim_free(p->re);
    free(p);
}

bool topic_pattern_matches(const struct topic_pattern *p, struct slice topic)
{
    return re2_shim_full_match(p->re, (const char *)topic.at, topic.n);
}

size_t topic_pattern_steps_per_byte(const struct topic_pattern *p)
{
    return re2_shim_program_size(p->re);
}
