#include "common/env/small_file.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text_encoding.h"

static const char byte_order_mark[] = "\xef\xbb\xbf";

/* Every ASN.1 or keystore file has control characters among its tags and lengths. */
static bool is_binary(const struct small_file *file)
{
    for (size_t i = 0; i < file->size_bytes; i++)
        if ((uint8_t)file->text[i] < '\t') return true;
    return false;
}

/* Concatenated files have a byte order mark in the middle, so every line is checked. A carriage
 * return alone ends a line only in a file that has no line feed. */
static void normalize_lines(struct small_file *file)
{
    char *text = file->text;
    size_t n = file->size_bytes, kept = 0;
    bool has_line_feeds = memchr(text, '\n', n) != NULL;
    for (size_t i = 0; i < n;) {
        bool is_line_start = kept == 0 || text[kept - 1] == '\n';
        if (is_line_start && slice_has_prefix(slice_of(text + i, n - i), byte_order_mark)) {
            i += strlen(byte_order_mark);
            continue;
        }
        char c = text[i++];
        if (c == '\r' && !has_line_feeds) c = '\n';
        while (c == '\n' && kept > 0 && text[kept - 1] == '\r') kept--;
        text[kept++] = c;
    }
    explicit_bzero(text + kept, n - kept);
    file->size_bytes = kept;
}

static enum status decode(struct slice bytes, const char *name, bool may_be_binary,
                          struct small_file *out, struct err *err)
{
    const char *problem = NULL;
    *out = (struct small_file){ .text = calloc(1, bytes.n + bytes.n / 2 + 1) };
    ASSERT(out->text != NULL);
    if (text_lacks_utf16_mark(bytes))
        problem = "is UTF-16 without a byte order mark; save it as UTF-8";
    else if (!text_decode(&(struct text_decoder){ 0 }, &bytes, true, (uint8_t *)out->text,
                          &out->size_bytes))
        problem =
            "is not valid UTF-16 or UTF-32, which its byte order mark declares; save it as UTF-8";
    else if (!may_be_binary && strlen(out->text) < out->size_bytes)
        problem =
            "contains NUL bytes, so it is binary, or UTF-16 without a byte order mark; it must be UTF-8 text";
    else if (!is_binary(out))
        normalize_lines(out);
    if (problem == NULL) return STATUS_OK;
    small_file_close(out);
    err_set(err, "%s %s", name, problem);
    return STATUS_MALFORMED;
}

enum status small_file_decode(struct slice bytes, const char *name, struct small_file *out,
                              struct err *err)
{
    return decode(bytes, name, false, out, err);
}

static enum status read_all(struct env_file *file, struct small_file *out)
{
    uint64_t size_bytes = 0;
    enum status s = env_file_size(file, &size_bytes);
    if (s != STATUS_OK) return s;
    if (size_bytes > SMALL_FILE_BYTES_MAX) return STATUS_TOO_BIG;
    out->text = calloc(1, size_bytes + 1);
    ASSERT(out->text != NULL);
    return env_file_read(file, out->text, size_bytes, 0, &out->size_bytes);
}

static enum status read_file(struct env *env, const char *path, enum small_file_kind kind,
                             bool may_be_binary, struct small_file *out, struct err *err)
{
    struct env_file *file = NULL;
    struct small_file raw = { 0 };
    unsigned flags = ENV_OPEN_READ | (kind == SMALL_FILE_SECRET ? ENV_OPEN_SECRET : 0);
    *out = (struct small_file){ 0 };
    enum status s = env_file_open(env, path, flags, &file);
    if (s == STATUS_OK) s = read_all(file, &raw);
    env_file_close(file);
    if (s == STATUS_OK)
        s = decode(slice_of(raw.text, raw.size_bytes), path, may_be_binary, out, err);
    else if (s == STATUS_NOT_FOUND)
        err_set(err, "%s does not exist", path);
    else if (s == STATUS_INVALID)
        err_set(err, "%s holds a secret, but every user can read it; run chmod o-rwx on it", path);
    else if (s == STATUS_TOO_BIG)
        err_set(err, "%s is larger than the limit of 1 MiB", path);
    else
        err_set(err, "cannot read %s: %s", path, env_failure_reason(env, s));
    small_file_close(&raw);
    return s;
}

enum status small_file_read(struct env *env, const char *path, enum small_file_kind kind,
                            struct small_file *out, struct err *err)
{
    return read_file(env, path, kind, false, out, err);
}

enum status small_file_read_any(struct env *env, const char *path, enum small_file_kind kind,
                                struct small_file *out, struct err *err)
{
    return read_file(env, path, kind, true, out, err);
}

void small_file_close(struct small_file *file)
{
    if (file->text != NULL) explicit_bzero(file->text, file->size_bytes);
    free(file->text);
    *file = (struct small_file){ 0 };
}
