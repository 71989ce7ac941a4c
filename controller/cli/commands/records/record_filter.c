#include "controller/cli/commands/records/record_filter.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/config/unix_time.h"
#include "controller/cli/arguments/start_at.h"
#include "controller/cli/commands/records/json_field.h"
#include "controller/cli/commands/records/text_matcher.h"
#include "controller/decode/encode.h"
#include "controller/decode/limits.h"
#include "controller/decode/schema_frame.h"

enum { ENCODINGS_MAX = 6, NUMBER_BYTES_MAX = 64, TIME_BYTES_MAX = 64, UUID_BYTES = 16 };

const char *const record_condition_names[RECORD_CONDITIONS_N] = {
    [RECORD_VALUE_CONTAINS] = "grep",    [RECORD_VALUE_PATTERN] = "grep-regex",
    [RECORD_KEY_EQUALS] = "grep-key",    [RECORD_KEY_PATTERN] = "grep-key-regex",
    [RECORD_HAS_HEADER] = "grep-header", [RECORD_HAS_FIELD] = "grep-field",
};

/* The outcomes of comparing a field with the operand. */
enum { LESS = 1, EQUAL = 2, GREATER = 4 };

struct relation {
    const char *sign;
    unsigned accepted; /* outcomes; 0 for a pattern */
};

/* Longer signs come first. */
static const struct relation relations[] = {
    { "==", EQUAL }, { "!=", LESS | GREATER }, { "<=", LESS | EQUAL }, { ">=", GREATER | EQUAL },
    { "=~", 0 },     { "=", EQUAL },           { "<", LESS },          { ">", GREATER },
    { "~", 0 },
};

struct instant {
    int64_t ms; /* since 1970 */
    int ns;     /* within that millisecond */
};

struct condition {
    enum record_condition kind;
    struct slice name;               /* of a header, or the path of a field */
    const struct relation *relation; /* NULL if the header or field only has to exist */
    struct text_matcher matcher;
    /* The bytes that the operand of an equality may stand for. */
    struct slice encodings[ENCODINGS_MAX];
    size_t encodings_n;
    struct slice compact_json; /* null unless a key was typed as an object or an array */
    bool has_instant;          /* the operand of a field test is a time */
    struct instant instant;
};

struct record_filter {
    struct record_filter_opts opts;
    struct arena arena;
    struct condition conditions[RECORD_FILTER_CONDITIONS_MAX];
    size_t conditions_n;
    struct json_field_buffer buffer;
    struct record_filter_doubts doubts;
};

void record_decode(const struct record_decoding *d, const char *topic, const struct record *record,
                   enum record_part part, struct decoded *out)
{
    _Static_assert(DECODE_TEXT_BYTES_MAX == 16 << 20, "the reason below names the limit");
    struct decode_input in = {
        .topic = topic, .record = record, .part = part, .format = d->formats[part]
    };
    if ((part == RECORD_KEY ? record->key : record->value).n <= DECODE_TEXT_BYTES_MAX)
        decoder_decode(d->decoder, &in, out);
    else
        *out = (struct decoded){ .format = FORMAT_HEX, .reason = "it is larger than 16 MiB" };
}

struct record_filter *record_filter_new(const struct record_filter_opts *opts)
{
    struct record_filter *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    f->opts = *opts;
    arena_init(&f->arena, MIB(4));
    return f;
}

void record_filter_free(struct record_filter *f)
{
    if (f == NULL) return;
    for (size_t i = 0; i < f->conditions_n; i++) text_matcher_close(&f->conditions[i].matcher);
    ARRAY_FREE(&f->buffer.bytes);
    arena_close(&f->arena);
    free(f);
}

bool record_filter_is_empty(const struct record_filter *f)
{
    return f->conditions_n == 0;
}

const struct record_filter_doubts *record_filter_doubts(const struct record_filter *f)
{
    return &f->doubts;
}

/* ---- parsing a condition ---- */

static struct slice trimmed(struct slice s)
{
    while (s.n > 0 && s.at[0] == ' ') s = slice_of(s.at + 1, s.n - 1);
    while (s.n > 0 && s.at[s.n - 1] == ' ') s.n--;
    return s;
}

static struct slice without_quotes(struct slice s)
{
    bool is_quoted = s.n >= 2 && (s.at[0] == '"' || s.at[0] == '\'') && s.at[s.n - 1] == s.at[0];
    return is_quoted ? slice_of(s.at + 1, s.n - 2) : s;
}

/* Splits the text at the first relation that begins with one of `firsts`. */
static void split(struct condition *c, const char *text, const char *firsts)
{
    c->name = slice_of_text(text);
    for (const char *at = text; (at = strpbrk(at, firsts)) != NULL; at++) {
        for (size_t i = 0; i < sizeof relations / sizeof *relations; i++) {
            size_t n = strlen(relations[i].sign);
            if (strncmp(at, relations[i].sign, n) != 0) continue;
            c->name.n = (size_t)(at - text);
            c->relation = &relations[i];
            c->matcher.text = slice_of_text(at + n);
            c->matcher.how = relations[i].accepted == 0 ? TEXT_PATTERN : TEXT_EQUALS;
            return;
        }
    }
}

static bool add_encoding(struct record_filter *f, struct condition *c, enum data_format format,
                         struct err *err)
{
    ASSERT(c->encodings_n < ENCODINGS_MAX);
    bool is_encoded = encode_typed(format, trimmed(c->matcher.text), &f->arena,
                                   &c->encodings[c->encodings_n], err);
    c->encodings_n += is_encoded;
    return is_encoded;
}

/* Shorter integers are left to the decoder, because most of them are also text. */
static void guess_encodings(struct record_filter *f, struct condition *c)
{
    struct slice text = c->matcher.text;
    struct err ignored;
    add_encoding(f, c, FORMAT_INT32, &ignored);
    if (!add_encoding(f, c, FORMAT_INT64, &ignored)) add_encoding(f, c, FORMAT_UINT64, &ignored);
    if (add_encoding(f, c, FORMAT_UUID, &ignored)) c->matcher.ignores_case = true;
    if (text.n > 2 && memcmp(text.at, "0x", 2) == 0) add_encoding(f, c, FORMAT_HEX, &ignored);
}

static bool parse_key(struct record_filter *f, struct condition *c, struct err *err)
{
    enum data_format format = f->opts.decoding.formats[RECORD_KEY];
    struct record typed = { .key = trimmed(c->matcher.text) };
    struct decoded json;
    if (format == FORMAT_TEXT) return true;
    if (data_format_is_plain(format) && !add_encoding(f, c, format, err)) return false;
    if (format == FORMAT_AUTO) guess_encodings(f, c);
    if (typed.key.n == 0 || (typed.key.at[0] != '{' && typed.key.at[0] != '[')) return true;
    decoder_decode(f->opts.decoding.decoder,
                   &(struct decode_input){
                       .record = &typed, .part = RECORD_KEY, .format = FORMAT_JSON },
                   &json);
    if (json.is_json) c->compact_json = arena_slice(&f->arena, json.text);
    return true;
}

/* Reads an ISO 8601 date or time as --from does. That gives 0 for all times before 1970, so those
 * remain text. */
static bool instant_of(struct slice s, struct instant *out)
{
    char text[TIME_BYTES_MAX];
    struct start_at at;
    struct err ignored;
    if (s.n < strlen("2026-01-31") || s.at[4] != '-' || !isdigit(s.at[0])) return false;
    if (!slice_to_text(s, text, sizeof text) || !start_at_parse(text, 0, &at, &ignored))
        return false;
    *out = (struct instant){ .ms = at.number };
    const char *point = strpbrk(text, ".,");
    size_t digits = point != NULL ? strspn(point + 1, "0123456789") : 0;
    for (size_t i = 4; i <= 9; i++) out->ns = out->ns * 10 + (i <= digits ? point[i] - '0' : 0);
    return at.number > 0;
}

static bool unix_instant_of(struct slice s, struct instant *out)
{
    char text[NUMBER_BYTES_MAX], *end;
    if (s.n == 0 || !slice_to_text(s, text, sizeof text)) return false;
    *out = (struct instant){ .ms = strtoll(text, &end, 10) };
    return *end == '\0' && unix_time_guess(out->ms) == UNIX_TIME_MILLISECONDS;
}

static bool contains(struct slice s, const char *word)
{
    size_t n = strlen(word);
    for (size_t i = 0; i + n <= s.n; i++)
        if (strncasecmp((const char *)s.at + i, word, n) == 0) return true;
    return false;
}

/* The operand of a="x" && b="y" begins and ends with a quote, but is not one quoted text. */
static bool joins_tests(struct slice path, struct slice operand)
{
    struct slice inner = without_quotes(operand);
    if (contains(path, "&&") || contains(path, "||")) return true;
    if (inner.n < operand.n && memchr(inner.at, operand.at[0], inner.n) == NULL) return false;
    return contains(operand, "&&") || contains(operand, "||") || contains(operand, " and ") ||
           contains(operand, " or ");
}

static bool parse_field(struct condition *c, const char *text, struct err *err)
{
    split(c, text, "=~!<>");
    struct slice operand = c->relation != NULL ? trimmed(c->matcher.text) : slice_of_text("");
    c->name = trimmed(c->name);
    c->matcher.text = without_quotes(operand);
    c->has_instant =
        instant_of(c->matcher.text, &c->instant) || unix_instant_of(c->matcher.text, &c->instant);
    if (joins_tests(c->name, operand)) {
        err_set(err, "a field test has one comparison; repeat --grep-field in the CLI for tests "
                     "that must all pass, or put the operand in quotes if it is one text");
        return false;
    }
    err_set(err, "expected a path and a comparison, such as customer.id=17");
    return c->name.n > 0;
}

static bool parse(struct record_filter *f, struct condition *c, const char *text, struct err *err)
{
    switch (c->kind) {
    case RECORD_VALUE_CONTAINS: c->matcher.how = TEXT_CONTAINS; return true;
    case RECORD_KEY_EQUALS: return parse_key(f, c, err);
    case RECORD_HAS_HEADER:
        split(c, text, "=~");
        if (c->relation != NULL && c->matcher.how == TEXT_EQUALS) guess_encodings(f, c);
        err_set(err, "expected NAME, NAME=VALUE or NAME~PATTERN");
        return c->name.n > 0;
    case RECORD_HAS_FIELD: return parse_field(c, text, err);
    default: c->matcher.how = TEXT_PATTERN; return true;
    }
}

bool record_filter_add(struct record_filter *f, enum record_condition kind, const char *text,
                       struct err *err)
{
    if (f->conditions_n == RECORD_FILTER_CONDITIONS_MAX) {
        err_set(err, "a search has at most %d conditions", RECORD_FILTER_CONDITIONS_MAX);
        return false;
    }
    if (strlen(text) > TEXT_MATCHER_BYTES_MAX) {
        err_set(err, "it is longer than %d bytes", TEXT_MATCHER_BYTES_MAX);
        return false;
    }
    struct condition *c = &f->conditions[f->conditions_n++];
    *c = (struct condition){
        .kind = kind,
        .matcher = { .text = slice_of_text(text), .ignores_case = f->opts.ignores_case },
    };
    return parse(f, c, text, err) && text_matcher_compile(&c->matcher, &f->arena, err);
}

/* ---- comparing a field ---- */

/* A long double holds every 64-bit integer exactly, on x86-64 and on arm64. */
static bool number_of(struct slice s, long double *out)
{
    char text[NUMBER_BYTES_MAX], *end;
    if (s.n == 0 || !slice_to_text(s, text, sizeof text)) return false;
    if (!isdigit((unsigned char)text[text[0] == '-'])) return false;
    *out = strtold(text, &end);
    return end == text + s.n;
}

static unsigned compare_instants(struct instant a, struct instant b)
{
    if (a.ms != b.ms) return a.ms < b.ms ? LESS : GREATER;
    return a.ns < b.ns ? LESS : a.ns > b.ns ? GREATER : EQUAL;
}

/* A string is ordered as a number if it holds one, because Protobuf's JSON quotes 64-bit integers
 * and Avro's decimals are strings. It is equal only to the same text, so 007 is not 7. */
static bool field_is_accepted(void *arg, struct slice text, bool is_string)
{
    const struct condition *c = arg;
    long double field, operand;
    if (c->relation == NULL) return true;
    unsigned accepted = c->relation->accepted;
    if (accepted == 0) return text_matcher_matches(&c->matcher, text);
    struct instant instant;
    if (c->has_instant &&
        (is_string ? instant_of(text, &instant) : unix_instant_of(text, &instant)))
        return (accepted & compare_instants(instant, c->instant)) != 0;
    bool is_numeric = number_of(c->matcher.text, &operand);
    bool are_numbers = is_numeric && number_of(text, &field);
    if (accepted == EQUAL || accepted == (LESS | GREATER)) {
        bool is_equal =
            are_numbers && !is_string ? field == operand : text_matcher_matches(&c->matcher, text);
        bool is_array = !is_string && text.at[0] == '['; /* its elements were compared */
        return accepted == EQUAL ? is_equal : !is_equal && !is_array;
    }
    if (is_numeric ? !are_numbers : !is_string) return false;
    int order =
        is_numeric ? (field > operand) - (field < operand) : slice_compare(text, c->matcher.text);
    return (accepted & (order < 0 ? LESS : order > 0 ? GREATER : EQUAL)) != 0;
}

/* ---- matching a record ---- */

/* Each part is decoded at most once, and only if a condition needs it. */
struct candidate {
    struct record_filter *filter;
    const char *topic;
    const struct record *record;
    bool is_decoded[2];
    struct decoded parts[2];
    const char *reason; /* why the current condition saw only bytes */
};

static const struct decoded *decoded_part(struct candidate *r, enum record_part part)
{
    if (!r->is_decoded[part])
        record_decode(&r->filter->opts.decoding, r->topic, r->record, part, &r->parts[part]);
    r->is_decoded[part] = true;
    r->reason = r->parts[part].reason;
    return &r->parts[part];
}

/* Confluent's serializers name a schema in __key_schema_id or __value_schema_id. */
static bool may_name_schema(const struct record *record)
{
    struct reader headers = reader_of(record->headers);
    for (struct record_header h; record->headers_n > 0 && record_header_next(&headers, &h);)
        if (h.key.n > 2 && memcmp(h.key.at, "__", 2) == 0) return true;
    return false;
}

/* Whether decoding can only repeat the bytes, or give hex. This keeps a search through text at the
 * speed of memmem. Every binary format that is detected is short, or begins with a byte that is not
 * printable ASCII. */
static bool needs_no_decoding(const struct candidate *r, enum record_part part, struct slice bytes)
{
    if (slice_is_null(bytes)) return true;
    if (r->filter->opts.decoding.formats[part] != FORMAT_AUTO) return false;
    return bytes.n > UUID_BYTES && bytes.at[0] >= ' ' && bytes.at[0] < 0x7f &&
           !may_name_schema(r->record);
}

static bool bytes_match(const struct condition *c, struct slice bytes)
{
    if (slice_is_null(bytes)) return false;
    for (size_t i = 0; i < c->encodings_n; i++)
        if (slice_equal(bytes, c->encodings[i])) return true;
    return text_matcher_matches(&c->matcher, bytes);
}

/* A short key with a schema id may have the size of an integer or a UUID, and is decoded as one if
 * there is no registry. That misleads only a search for something else. */
static bool key_may_need_registry(const struct candidate *r, const struct condition *c)
{
    const struct record_decoding *d = &r->filter->opts.decoding;
    struct schema_frame frame;
    return c->encodings_n == 0 && d->formats[RECORD_KEY] == FORMAT_AUTO &&
           decoder_registry(d->decoder) == NULL &&
           schema_frame_find(r->record, RECORD_KEY, &frame) == SCHEMA_FRAME_FOUND &&
           !frame.is_in_header && strcmp(frame.id, "0") != 0;
}

static bool part_matches(struct candidate *r, const struct condition *c, enum record_part part)
{
    struct slice bytes = part == RECORD_KEY ? r->record->key : r->record->value;
    bool is_typed_as_json = !slice_is_null(c->compact_json);
    if (bytes_match(c, bytes)) return true;
    if (!is_typed_as_json && needs_no_decoding(r, part, bytes)) return false;
    const struct decoded *d = decoded_part(r, part);
    if (d->reason != NULL || d->text.at == bytes.at) return false;
    if (part == RECORD_KEY && (d->format == FORMAT_INT64 || d->format == FORMAT_UUID) &&
        key_may_need_registry(r, c))
        r->reason = "the key may begin with a schema id, but no schema registry is configured";
    /* Any few digits occur in the hex of some large value. */
    if (d->format == FORMAT_HEX && part == RECORD_VALUE &&
        r->filter->opts.decoding.formats[part] != FORMAT_HEX)
        return false;
    if (is_typed_as_json) return slice_equal(d->text, c->compact_json);
    bool is_string = d->is_json && d->text.at[0] == '"';
    return text_matcher_matches(&c->matcher, d->text) ||
           (is_string &&
            text_matcher_matches(&c->matcher, json_field_unquote(d->text, &r->filter->buffer)));
}

static bool has_header(const struct record *record, const struct condition *c)
{
    struct reader headers = reader_of(record->headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (slice_equal(h.key, c->name) && (c->relation == NULL || bytes_match(c, h.value)))
            return true;
    return false;
}

static bool has_field(struct candidate *r, struct condition *c)
{
    const struct decoded *d = decoded_part(r, RECORD_VALUE);
    return d->is_json && json_field_any(d->text, c->name, &r->filter->buffer, field_is_accepted, c);
}

static bool meets(struct candidate *r, struct condition *c)
{
    switch (c->kind) {
    case RECORD_KEY_EQUALS:
    case RECORD_KEY_PATTERN: return part_matches(r, c, RECORD_KEY);
    case RECORD_HAS_HEADER: return has_header(r->record, c);
    case RECORD_HAS_FIELD: return has_field(r, c);
    default: return part_matches(r, c, RECORD_VALUE);
    }
}

bool record_filter_matches(struct record_filter *f, const char *topic, const struct record *record)
{
    struct candidate r = { .filter = f, .topic = topic, .record = record };
    for (size_t i = 0; i < f->conditions_n; i++) {
        r.reason = NULL;
        if (meets(&r, &f->conditions[i])) continue;
        if (r.reason != NULL && f->doubts.n++ == 0)
            err_set(&f->doubts.first_reason, "%s", r.reason);
        return false;
    }
    return true;
}
