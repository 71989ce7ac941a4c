#include "controller/cli/records/record_format.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/assert.h"
#include "controller/cli/records/partitioner.h"

static bool parse(const char *text, const char *fields, struct arena *a, struct record_format *out,
                  struct err *err)
{
    uint8_t *bytes = arena_alloc(a, strlen(text) + 1), *to = bytes;
    struct record_format_part *part = arena_array(a, strlen(text) / 2 + 1, sizeof *part);
    ASSERT(bytes != NULL && part != NULL);
    size_t n = separator_unescape(text, bytes);
    out->parts = part;
    part->literal.at = to;
    for (size_t i = 0; i < n; i++) {
        bool is_escape = bytes[i] == '%';
        i += is_escape;
        if (!is_escape || (i < n && bytes[i] == '%')) {
            *to++ = bytes[i];
            part->literal.n++;
            continue;
        }
        char letter = i < n ? (char)bytes[i] : '\0';
        part->field = letter == 's' ? 'v' : letter == 'T' ? 'd' : letter;
        if (letter == '\0' || strchr(fields, part->field) == NULL) {
            err_set(err, "%% must be followed by one of the letters %s, or by another %%", fields);
            return false;
        }
        (++part)->literal.at = to;
    }
    err_set(err, "it has no field, such as %%v for the value");
    return part > out->parts;
}

/* ---- output ---- */

bool record_format_for_output(const char *text, struct arena *a, struct record_format *out,
                              struct err *err)
{
    return parse(text, "tpodkvKVh", a, out, err);
}

static void print_bytes(struct slice bytes, FILE *out)
{
    if (bytes.n > 0) fwrite(bytes.at, 1, bytes.n, out);
}

static void print_headers(const struct record *record, FILE *out)
{
    struct reader r = reader_of(record->headers);
    struct record_header header;
    for (const char *comma = ""; record_header_next(&r, &header); comma = ",") {
        fputs(comma, out);
        print_bytes(header.key, out);
        if (!slice_is_null(header.value)) fputc('=', out);
        print_bytes(header.value, out);
    }
}

static int64_t size_of(struct slice bytes)
{
    return slice_is_null(bytes) ? -1 : (int64_t)bytes.n;
}

void record_format_print(const struct record_format *f, const char *topic, int32_t partition,
                         const struct record *record, FILE *out)
{
    for (const struct record_format_part *part = f->parts;; part++) {
        print_bytes(part->literal, out);
        switch (part->field) {
        case 't': fputs(topic, out); break;
        case 'p': fprintf(out, "%d", partition); break;
        case 'o': fprintf(out, "%" PRId64, record->offset); break;
        case 'd': fprintf(out, "%" PRId64, record->timestamp_ms); break;
        case 'k': print_bytes(record->key, out); break;
        case 'v': print_bytes(record->value, out); break;
        case 'K': fprintf(out, "%" PRId64, size_of(record->key)); break;
        case 'V': fprintf(out, "%" PRId64, size_of(record->value)); break;
        case 'h': print_headers(record, out); break;
        default: return;
        }
    }
}

/* ---- input ---- */

bool record_format_for_input(const char *text, struct arena *a, struct record_format *out,
                             struct err *err)
{
    if (!parse(text, "kvpd", a, out, err)) return false;
    for (struct record_format_part *part = out->parts;; part++) {
        struct slice *literal = &part->literal;
        if (part->field == '\0' && literal->n > 0 && literal->at[literal->n - 1] == '\n')
            literal->n--;
        err_set(err, "it describes one line, so \\n can only stand at its end");
        if (memchr(literal->at, '\n', literal->n) != NULL) return false;
        if (part->field == '\0') return true;
        err_set(err, "two fields need text between them");
        if (part > out->parts && literal->n == 0) return false;
    }
}

static bool parse_number(struct slice text, int64_t max, int64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < text.n; i++) {
        int digit = text.at[i] - '0';
        if (digit < 0 || digit > 9 || *out > (max - digit) / 10) return false;
        *out = *out * 10 + digit;
    }
    return text.n > 0;
}

static bool set_field(char field, struct slice text, struct record *record, int32_t *partition,
                      struct err *err)
{
    int64_t number;
    if (field == 'k') record->key = text;
    if (field == 'v') record->value = text;
    if (field == 'k' || field == 'v') return true;
    if (!parse_number(text, field == 'p' ? INT32_MAX : INT64_MAX, &number)) {
        err_set(err, "'%.*s' is not a %s", (int)(text.n < 40 ? text.n : 40), (const char *)text.at,
                field == 'p' ? "partition number" : "time in milliseconds since 1970");
        return false;
    }
    if (field == 'p')
        *partition = (int32_t)number;
    else
        record->timestamp_ms = number;
    return true;
}

/* Where the field that `next` follows ends in `rest`, or NULL. The last field takes all it can. */
static const uint8_t *field_end(struct slice rest, const struct record_format_part *next)
{
    struct slice literal = next->literal;
    if (rest.n < literal.n) return NULL;
    if (next->field != '\0') return memmem(rest.at, rest.n, literal.at, literal.n);
    const uint8_t *end = rest.at + rest.n - literal.n;
    return memcmp(end, literal.at, literal.n) == 0 ? end : NULL;
}

static bool lacks(struct slice literal, struct err *err)
{
    err_set(err, "it lacks the '%.*s' that --format expects", (int)literal.n,
            (const char *)literal.at);
    return false;
}

bool record_format_scan(const struct record_format *f, struct slice line, struct record *record,
                        int32_t *partition, struct err *err)
{
    struct slice prefix = f->parts[0].literal;
    if (line.n < prefix.n || memcmp(line.at, prefix.at, prefix.n) != 0) return lacks(prefix, err);
    const uint8_t *at = line.at + prefix.n, *line_end = line.at + line.n;
    for (const struct record_format_part *part = f->parts; part->field != '\0'; part++) {
        const uint8_t *end = field_end(slice_of(at, (size_t)(line_end - at)), part + 1);
        if (end == NULL) return lacks(part[1].literal, err);
        if (!set_field(part->field, slice_of(at, (size_t)(end - at)), record, partition, err))
            return false;
        at = end + part[1].literal.n;
    }
    return true;
}
