#include "controller/decode/schema_file.h"

#include <ctype.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/env/small_file.h"
#include "controller/decode/limits.h"
#include "controller/decode/printer.h"

struct reading {
    const struct schema_file_opts *opts;
    struct arena *arena;
    struct schema_file *out;
    struct printer files;
    const char *seen[SCHEMA_REFERENCES_MAX]; /* the imports so far; this also ends cycles */
    size_t seen_n;
    struct err *err;
};

/* ---- the imports of a .proto file ---- */

static const char *skip_space_and_comments(const char *at)
{
    for (;;) {
        const char *end = strncmp(at, "/*", 2) == 0 ? strstr(at + 2, "*/") : NULL;
        if (end != NULL)
            at = end + 2;
        else if (strncmp(at, "//", 2) == 0)
            at = strchrnul(at, '\n');
        else if (isspace((uint8_t)*at))
            at++;
        else
            return at;
    }
}

static bool is_quote(int c)
{
    return c == '"' || c == '\'';
}

/* A word, a string with its quotes, or one other character. Empty at the end of the text. */
static struct slice next_token(const char **rest)
{
    const char *begin = skip_space_and_comments(*rest), *at = begin;
    while (isalnum((uint8_t)*at) || *at == '_') at++;
    if (is_quote(*begin))
        for (at++; *at != '\0' && *at != *begin; at++) at += at[0] == '\\' && at[1] != '\0';
    if (*at != '\0' && (at == begin || is_quote(*begin))) at++;
    *rest = at;
    return slice_of(begin, (size_t)(at - begin));
}

/* A null slice after the last one. */
static struct slice next_import(const char **rest)
{
    for (struct slice token; (token = next_token(rest)).n > 0;) {
        if (!slice_equal_text(token, "import")) continue;
        token = next_token(rest);
        if (slice_equal_text(token, "public") || slice_equal_text(token, "weak"))
            token = next_token(rest);
        if (token.n > 2 && is_quote(token.at[0])) return slice_of(token.at + 1, token.n - 2);
    }
    return SLICE_NULL;
}

/* ---- files ---- */

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

static bool add_import(struct reading *r, struct slice import);

/* Returns STATUS_NOT_FOUND only if this file itself is missing. */
static enum status add_file(struct reading *r, const char *path, const char *name)
{
    struct small_file file;
    ASSERT(path != NULL);
    enum status s = small_file_read(r->opts->env, path, SMALL_FILE_PUBLIC, &file, r->err);
    const char *rest = r->out->format == FORMAT_PROTOBUF ? file.text : "";
    for (struct slice import; s == STATUS_OK && !slice_is_null(import = next_import(&rest));)
        if (!add_import(r, import)) s = STATUS_INVALID;
    if (s == STATUS_OK) {
        print_field(&r->files, slice_of_text(name));
        print_field(&r->files, slice_of(file.text, file.size_bytes));
    }
    small_file_close(&file);
    return s;
}

static bool is_built_in(const char *name)
{
    static const char *const prefixes[] = { "google/protobuf/", "google/type/", "confluent/" };
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) return true;
    return false;
}

static bool add_import(struct reading *r, struct slice import)
{
    for (size_t i = 0; i < r->seen_n; i++)
        if (slice_equal_text(import, r->seen[i])) return true;
    const char *name = arena_text(r->arena, import), *root = r->out->path;
    if (name == NULL || r->seen_n == SCHEMA_REFERENCES_MAX) {
        err_set(r->err, "%s has more than %d imports", root, SCHEMA_REFERENCES_MAX);
        return false;
    }
    r->seen[r->seen_n++] = name;
    enum status s = STATUS_NOT_FOUND;
    for (const char *const *d = r->opts->directories; *d != NULL && s == STATUS_NOT_FOUND; d++)
        s = add_file(r, arena_printf(r->arena, "%s/%s", *d, name), name);
    /* An import's path starts at the root of its tree, which is usually above the schema. */
    for (int n = (int)strlen(root); n > 0 && s == STATUS_NOT_FOUND; n--)
        if (root[n - 1] == '/')
            s = add_file(r, arena_printf(r->arena, "%.*s%s", n, root, name), name);
    if (s == STATUS_NOT_FOUND) s = add_file(r, name, name);
    if (s == STATUS_NOT_FOUND && !is_built_in(name)) r->out->missing_import = name;
    return s == STATUS_OK || s == STATUS_NOT_FOUND;
}

static enum data_format format_of(const char *path)
{
    const char *ending = strrchr(path, '.');
    if (ending == NULL) return FORMAT_AUTO;
    if (strcasecmp(ending, ".avsc") == 0) return FORMAT_AVRO;
    if (strcasecmp(ending, ".proto") == 0) return FORMAT_PROTOBUF;
    return strcasecmp(ending, ".json") == 0 ? FORMAT_JSON_SCHEMA : FORMAT_AUTO;
}

/* The name by which the schema finds one of the files that are given before it. */
static const char *reference_name(enum data_format format, const char *path)
{
    return format == FORMAT_JSON_SCHEMA ? path : base_name(path);
}

bool schema_file_read(const struct schema_file_opts *opts, struct arena *a, struct schema_file *out,
                      struct err *err)
{
    struct reading r = { .opts = opts, .arena = a, .out = out, .err = err };
    const char *const *last = opts->paths;
    while (last[1] != NULL) last++;
    *out = (struct schema_file){ .path = *last, .type = opts->type, .format = format_of(*last) };
    bool is_read = out->format != FORMAT_AUTO;
    if (!is_read)
        err_set(err, "the name of the schema file %s must end in .avsc, .proto or .json", *last);
    printer_reset(&r.files, SCHEMA_BYTES_MAX);
    for (const char *const *path = opts->paths; is_read && path <= last; path++)
        is_read = add_file(&r, *path, path == last ? "" : reference_name(out->format, *path)) ==
                  STATUS_OK;
    if (is_read && !r.files.is_full) out->files = arena_slice(a, printer_text(&r.files));
    if (is_read && slice_is_null(out->files))
        err_set(err, "%s with its imports is larger than %d MiB", *last, SCHEMA_BYTES_MAX >> 20);
    printer_close(&r.files);
    return !slice_is_null(out->files);
}
