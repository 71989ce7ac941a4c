#include "broker/rest/json_source.h"

#include "common/base/assert.h"

/* The size of the string that begins at `at`, or 1 for any other byte. */
static size_t token_bytes(struct slice text, size_t at)
{
    if (text.at[at] != '"') return 1;
    size_t end = at + 1;
    while (end < text.n && text.at[end] != '"') end += text.at[end] == '\\' ? 2 : 1;
    ASSERT(end < text.n);
    return end + 1 - at;
}

struct slice json_source_compact(struct slice text, uint8_t *out)
{
    size_t out_bytes = 0;
    for (size_t at = 0, n; at < text.n; at += n) {
        n = token_bytes(text, at);
        if (text.at[at] <= ' ') continue;
        memcpy(out + out_bytes, text.at + at, n);
        out_bytes += n;
    }
    return slice_of(out, out_bytes);
}

/* *rest always begins with the bracket or separator before the next part. */
struct slice json_source_next(struct slice *rest)
{
    size_t at = 1;
    for (int depth = 0; at < rest->n; at += token_bytes(*rest, at)) {
        uint8_t c = rest->at[at];
        if (c == '[' || c == '{') depth++;
        if (c == ']' || c == '}') depth--;
        if (depth < 0 || (depth == 0 && (c == ',' || c == ':'))) break;
    }
    ASSERT(at < rest->n);
    struct slice part = slice_of(rest->at + 1, at - 1);
    *rest = slice_of(rest->at + at, rest->n - at);
    return part;
}

/* jansson keeps the order of the members. */
struct json_source json_source_member(struct json_source object, const char *name)
{
    struct json_source member = { .value = json_object_get(object.value, name) };
    if (member.value == NULL) return member;
    for (void *it = json_object_iter(object.value);; it = json_object_iter_next(object.value, it)) {
        (void)json_source_next(&object.text);
        member.text = json_source_next(&object.text);
        if (strcmp(json_object_iter_key(it), name) == 0) return member;
    }
}
