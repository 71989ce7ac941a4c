#include "controller/cli/commands/records/record_filter.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/base/utf8.h"
#include "common/config/unix_time.h"
#include "controller/cli/arguments/start_at.h"
#include "controller/cli/commands/records/copied_text.h"
#include "controller/cli/commands/records/json_field.h"
#include "controller/cli/commands/records/text_matcher.h"
#include "controller/decode/decimal.h"
#include "controller/decode/decode.h"
#include "controller/decode/encode.h"
#include "controller/decode/json_text.h"
#include "controller/decode/limits.h"

enum { ENCODINGS_MAX = 6, NUMBER_BYTES_MAX = 64, TIME_BYTES_MAX = 64, UUID_BYTES = 16 };
enum { TEXT_SAMPLE_BYTES = 16 };

const char *const record_condition_names[RECORD_CONDITIONS_N] = {
    [RECORD_VALUE_CONTAINS] = "grep",    [RECORD_VALUE_PATTERN] = "grep-regex",
    [RECORD_KEY_EQUALS] = "grep-key",    [RECORD_KEY_PATTERN] = "grep-key-regex",
    [RECORD_HAS_HEADER] = "grep-header", [RECORD_HAS_FIELD] = "grep-field",
    [RECORD_ANY_CONTAINS] = "grep-any",  [RECORD_ANY_PATTERN] = "grep-any-regex",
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
    bool is_quoted, is_number; /* the operand */
    struct decimal number;
    bool has_json_syntax; /* it may match decoded JSON, although it does not match the bytes */
    /* What the text means if it was copied from the console. Either may be null. */
    struct text_matcher copied_json;
    struct slice copied_bytes;
};

struct record_filter {
    struct record_filter_opts opts;
    struct arena arena;
    struct condition conditions[RECORD_FILTER_CONDITIONS_MAX];
    size_t conditions_n;
    struct printer buffer; /* for text whose escapes were replaced */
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
    for (size_t i = 0; i < f->conditions_n; i++) {
        text_matcher_close(&f->conditions[i].matcher);
        text_matcher_close(&f->conditions[i].copied_json);
    }
    printer_close(&f->buffer);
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
    bool is_encoded = encode_typed(format, slice_trim(c->matcher.text), &f->arena,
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
    struct record typed = { .key = slice_trim(c->matcher.text) };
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

static size_t count_of(struct slice s, const char *characters)
{
    size_t n = 0;
    for (size_t i = 0; i < s.n; i++) n += strchr(characters, s.at[i]) != NULL;
    return n;
}

/* What is wrong with a test that would silently be compared as text, or NULL. The operand still has
 * its quotes. */
static const char *find_slip(const struct condition *c, struct slice operand)
{
    static const char signs[] = "expected one of =, !=, <, <=, >, >= and ~, and then an operand";
    unsigned accepted = c->relation->accepted;
    struct decimal number;
    if (accepted == 0) return c->name.n > 0 && c->name.at[c->name.n - 1] == '!' ? signs : NULL;
    if (c->is_quoted) return NULL;
    if (accepted == EQUAL || accepted == (LESS | GREATER)) {
        if (operand.n == 0 || strchr("=<>", operand.at[0]) == NULL) return NULL;
        struct slice rest = slice_trim(slice_of(operand.at + 1, operand.n - 1));
        return operand.at[0] == '=' || decimal_parse(rest, &number) ? signs : NULL;
    }
    if (operand.n == 0 || count_of(operand, "=<>") > 0) return signs;
    bool is_grouped =
        count_of(operand, ",_'") > 0 && count_of(operand, ",_'.-0123456789") == operand.n;
    return is_grouped ? "expected a number such as 1000.5, without other separators" : NULL;
}

static bool parse_field(struct condition *c, const char *text, struct err *err)
{
    split(c, text, "=~!<>");
    struct slice operand = c->relation != NULL ? slice_trim(c->matcher.text) : slice_of_text("");
    c->name = without_quotes(slice_trim(c->name));
    c->matcher.text = without_quotes(operand);
    c->is_quoted = c->matcher.text.n < operand.n;
    c->has_instant =
        instant_of(c->matcher.text, &c->instant) || unix_instant_of(c->matcher.text, &c->instant);
    if (joins_tests(c->name, operand)) {
        err_set(err, "a field test has one comparison; repeat --grep-field in the CLI for tests "
                     "that must all pass, or put the operand in quotes if it is one text");
        return false;
    }
    const char *slip = c->relation != NULL ? find_slip(c, operand) : NULL;
    if (slip != NULL) {
        err_set(err, "%s; put the operand in quotes if it is text", slip);
        return false;
    }
    err_set(err, "expected a path and a comparison, such as customer.id=17");
    return c->name.n > 0;
}

static bool parse_contained(struct record_filter *f, struct condition *c, struct err *err)
{
    c->matcher.how = TEXT_CONTAINS;
    c->has_json_syntax |= memchr(c->matcher.text.at, '\\', c->matcher.text.n) != NULL;
    c->has_json_syntax |= copied_text_is_json_list(c->matcher.text);
    c->copied_bytes = copied_text_as_bytes(c->matcher.text, &f->arena);
    c->copied_json = c->matcher;
    c->copied_json.text = copied_text_as_json(c->matcher.text, &f->arena);
    return slice_is_null(c->copied_json.text) ||
           text_matcher_compile(&c->copied_json, &f->arena, err);
}

static bool parse(struct record_filter *f, struct condition *c, const char *text, struct err *err)
{
    switch (c->kind) {
    case RECORD_VALUE_CONTAINS: return parse_contained(f, c, err);
    case RECORD_ANY_CONTAINS: guess_encodings(f, c); return parse_contained(f, c, err);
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
        .has_json_syntax = strchr(text, '"') != NULL,
    };
    if (!parse(f, c, text, err)) return false;
    c->is_number = decimal_parse(c->matcher.text, &c->number);
    return text_matcher_compile(&c->matcher, &f->arena, err);
}

/* ---- comparing a field ---- */

static unsigned compare_instants(struct instant a, struct instant b)
{
    if (a.ms != b.ms) return a.ms < b.ms ? LESS : GREATER;
    return a.ns < b.ns ? LESS : a.ns > b.ns ? GREATER : EQUAL;
}

/* A string counts as a number if it holds one, because Protobuf's JSON quotes 64-bit integers and
 * Avro's decimals are strings. A code such as 007 or 12e4 is equal only to the same text. */
static bool field_is_accepted(void *arg, struct slice text, bool is_string)
{
    const struct condition *c = arg;
    struct decimal field;
    if (c->relation == NULL) return true;
    unsigned accepted = c->relation->accepted;
    if (accepted == 0) return text_matcher_matches(&c->matcher, text);
    struct instant instant;
    if (c->has_instant &&
        (is_string ? instant_of(text, &instant) : unix_instant_of(text, &instant)))
        return (accepted & compare_instants(instant, c->instant)) != 0;
    bool are_numbers = c->is_number && decimal_parse(text, &field);
    int order =
        are_numbers ? decimal_compare(&field, &c->number) : slice_compare(text, c->matcher.text);
    if (accepted == EQUAL || accepted == (LESS | GREATER)) {
        bool is_by_value =
            are_numbers && (!is_string || (field.is_plain && c->number.is_plain && !c->is_quoted));
        bool is_equal = is_by_value ? order == 0 : text_matcher_matches(&c->matcher, text);
        bool is_array = !is_string && text.at[0] == '['; /* its elements were compared */
        return accepted == EQUAL ? is_equal : !is_equal && !is_array;
    }
    if (c->is_number ? !are_numbers : !is_string) return false;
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
    if (r->parts[part].reason != NULL) r->reason = r->parts[part].reason;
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

static bool begins_with_ascii_text(struct slice bytes)
{
    bool is_text = bytes.n >= TEXT_SAMPLE_BYTES;
    for (size_t i = 0; is_text && i < TEXT_SAMPLE_BYTES; i++)
        is_text = (bytes.at[i] >= ' ' && bytes.at[i] < 0x7f) || (i > 0 && isspace(bytes.at[i]));
    return is_text;
}

/* Whether decoding can only repeat the bytes. This keeps a search through text at the speed of
 * memmem. Every binary format that is detected is short, or does not begin with ASCII text. */
static bool needs_no_decoding(const struct candidate *r, enum record_part part, struct slice bytes)
{
    if (slice_is_null(bytes)) return true;
    if (r->filter->opts.decoding.formats[part] != FORMAT_AUTO) return false;
    return bytes.n > UUID_BYTES && begins_with_ascii_text(bytes) && !may_name_schema(r->record);
}

static bool is_binary(struct slice bytes)
{
    for (size_t i = 0; i < bytes.n; i++)
        if (bytes.at[i] < ' ' && !isspace(bytes.at[i])) return true;
    return utf8_valid_bytes(bytes) < bytes.n;
}

/* Escapes are replaced in any text, because JSON is often a part of a log line or of binary data. */
static bool text_matches(struct candidate *r, const struct condition *c, struct slice text)
{
    if (text_matcher_matches(&c->matcher, text)) return true;
    if (!slice_is_null(c->copied_json.text) && text_matcher_matches(&c->copied_json, text))
        return true;
    if (c->matcher.how == TEXT_EQUALS && !c->has_json_syntax) return false;
    struct slice unescaped = json_unescape(text, &r->filter->buffer);
    return unescaped.n < text.n && text_matcher_matches(&c->matcher, unescaped);
}

static bool has_copied_bytes(const struct condition *c, struct slice bytes)
{
    return c->copied_bytes.n > 0 &&
           memmem(bytes.at, bytes.n, c->copied_bytes.at, c->copied_bytes.n) != NULL;
}

static bool bytes_match(struct candidate *r, const struct condition *c, struct slice bytes)
{
    if (slice_is_null(bytes)) return false;
    for (size_t i = 0; i < c->encodings_n; i++)
        if (slice_equal(bytes, c->encodings[i])) return true;
    return text_matches(r, c, bytes) || (has_copied_bytes(c, bytes) && is_binary(bytes));
}

/* A short part with a schema id may have the size of an integer or a UUID, and is decoded as one if
 * there is no registry. That misleads only a search for something else. */
static bool may_need_registry(const struct candidate *r, const struct condition *c,
                              enum record_part part)
{
    const struct record_decoding *d = &r->filter->opts.decoding;
    enum data_format format = r->parts[part].format;
    struct schema_frame frame;
    return (format == FORMAT_INT64 || format == FORMAT_UUID) && c->encodings_n == 0 &&
           !c->is_number && d->formats[part] == FORMAT_AUTO &&
           decoder_registry(d->decoder) == NULL &&
           schema_frame_find(r->record, part, &frame) == SCHEMA_FRAME_FOUND && !frame.is_in_header;
}

static bool hex_matches(struct candidate *r, const struct condition *c, enum record_part part,
                        struct slice bytes)
{
    bool is_chosen = r->filter->opts.decoding.formats[part] == FORMAT_HEX;
    if (is_chosen || c->kind == RECORD_KEY_EQUALS || c->kind == RECORD_KEY_PATTERN)
        return text_matcher_matches(&c->matcher, r->parts[part].text) || has_copied_bytes(c, bytes);
    /* Any few digits occur in the hex of some large value, so it is not searched as text. */
    if (part == RECORD_VALUE)
        r->reason =
            "the value is binary data of an unknown format, so only its bytes were searched";
    return false;
}

static bool part_matches(struct candidate *r, const struct condition *c, enum record_part part)
{
    struct slice bytes = part == RECORD_KEY ? r->record->key : r->record->value;
    bool is_typed_as_json = !slice_is_null(c->compact_json);
    if (bytes_match(r, c, bytes)) return true;
    if (!is_typed_as_json && !c->has_json_syntax && needs_no_decoding(r, part, bytes)) return false;
    const struct decoded *d = decoded_part(r, part);
    if (d->reason != NULL || d->text.at == bytes.at) return false;
    if (may_need_registry(r, c, part))
        r->reason =
            part == RECORD_KEY
                ? "the key may begin with a schema id, but no schema registry is configured"
                : "the value may begin with a schema id, but no schema registry is configured";
    if (d->format == FORMAT_HEX) return hex_matches(r, c, part, bytes);
    if (is_typed_as_json) return slice_equal(d->text, c->compact_json);
    bool is_string = d->is_json && d->text.at[0] == '"';
    return text_matches(r, c, d->text) ||
           (is_string &&
            text_matcher_matches(&c->matcher, json_field_unquote(d->text, &r->filter->buffer)));
}

static bool has_header(struct candidate *r, const struct condition *c)
{
    struct reader headers = reader_of(r->record->headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (slice_equal(h.key, c->name) && (c->relation == NULL || bytes_match(r, c, h.value)))
            return true;
    return false;
}

static bool matches_anywhere(struct candidate *r, const struct condition *c)
{
    struct reader headers = reader_of(r->record->headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (text_matcher_matches(&c->matcher, h.key) || bytes_match(r, c, h.value)) return true;
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++)
        if (part_matches(r, c, part) ||
            text_matcher_matches(&c->matcher, slice_of_text(r->parts[part].type)))
            return true;
    return false;
}

static bool has_field(struct candidate *r, struct condition *c)
{
    const struct decoded *d = decoded_part(r, RECORD_VALUE);
    if (d->type != NULL && slice_equal_text(c->name, "@type"))
        return field_is_accepted(c, slice_of_text(d->type), true);
    bool is_number = data_format_width(d->format) > 0;
    if (d->reason == NULL && d->text.n > 0 &&
        (!d->is_json || (is_number && !slice_equal_text(c->name, "$"))))
        r->reason = "the value is neither valid JSON nor in a known format with fields";
    return d->is_json && json_field_any(d->text, c->name, &r->filter->buffer, field_is_accepted, c);
}

static bool meets(struct candidate *r, struct condition *c)
{
    switch (c->kind) {
    case RECORD_KEY_EQUALS:
    case RECORD_KEY_PATTERN: return part_matches(r, c, RECORD_KEY);
    case RECORD_HAS_HEADER: return has_header(r, c);
    case RECORD_HAS_FIELD: return has_field(r, c);
    case RECORD_ANY_CONTAINS:
    case RECORD_ANY_PATTERN: return matches_anywhere(r, c);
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
