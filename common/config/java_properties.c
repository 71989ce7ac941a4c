#include "common/config/java_properties.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/json_scan.h"
#include "common/base/utf8.h"

static const char blanks[] = " \t\f", white_space[] = " \t\f\r\n";

static bool begins_with_one_of(struct slice text, const char *set)
{
    return text.n > 0 && text.at[0] != '\0' && strchr(set, text.at[0]) != NULL;
}

static void skip(struct slice *text, const char *set)
{
    while (begins_with_one_of(*text, set)) slice_take(text, 1);
}

static struct slice take_until(struct slice *text, const char *set)
{
    struct slice rest = *text;
    while (rest.n > 0 && !begins_with_one_of(rest, set)) slice_take(&rest, 1);
    return slice_take(text, text->n - rest.n);
}

bool java_properties_take_key(struct slice *text, struct slice *key)
{
    for (skip(text, white_space); begins_with_one_of(*text, "#!"); skip(text, white_space))
        take_until(text, "\n");
    if (text->n == 0) return false;
    *key = take_until(text, "=: \t\f\r\n");
    skip(text, blanks);
    if (begins_with_one_of(*text, "=:")) slice_take(text, 1);
    skip(text, blanks);
    return true;
}

/* ---- values ---- */

/* The character that a backslash and this letter stand for. */
static char unescaped(char letter)
{
    switch (letter) {
    case 't': return '\t';
    case 'n': return '\n';
    case 'r': return '\r';
    case 'f': return '\f';
    default: return letter;
    }
}

/* Takes \uXXXX, which is as in JSON. Returns the number of bytes written, or 0 if it is invalid. */
static size_t take_unicode_escape(struct slice *text, char *out)
{
    uint32_t c;
    slice_take(text, json_scan_escape(*text, &c));
    return c != 0 ? utf8_encode(c, (uint8_t *)out) : 0;
}

/* Java reads these files as Latin-1, but editors save UTF-8. Latin-1 is hardly ever valid UTF-8. */
static size_t take_character(struct slice *text, char *out)
{
    uint8_t lead = text->at[0];
    size_t n = lead < 0x80 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    bool is_utf8 = n <= text->n && (lead < 0x80 || (lead >= 0xc2 && lead <= 0xf4));
    for (size_t i = 1; is_utf8 && i < n; i++) is_utf8 = (text->at[i] & 0xc0) == 0x80;
    if (is_utf8) {
        memcpy(out, slice_take(text, n).at, n);
        return n;
    }
    slice_take(text, 1);
    out[0] = (char)(0xc0 | lead >> 6);
    out[1] = (char)(0x80 | (lead & 0x3f));
    return 2;
}

static bool take_escaped(struct slice *text, char *out, size_t *n)
{
    while (text->n > 0 && text->at[0] != '\n') {
        if (text->n > 1 && memcmp(text->at, "\\u", 2) == 0) {
            size_t written = take_unicode_escape(text, out + *n);
            if (written == 0) return false;
            *n += written;
        } else if (text->at[0] != '\\') {
            *n += take_character(text, out + *n);
        } else if (text->n == 1 || text->at[1] >= 0x80) {
            slice_take(text, 1);
        } else if (text->at[1] == '\n') {
            slice_take(text, 2);
            skip(text, blanks);
        } else {
            out[(*n)++] = unescaped((char)slice_take(text, 2).at[1]);
        }
    }
    return true;
}

const char *java_properties_take_value(struct slice *text, enum java_properties_syntax syntax,
                                       char *out)
{
    size_t n = 0;
    if (syntax == JAVA_PROPERTIES_LITERAL) {
        struct slice line = take_until(text, "\n");
        slice_to_text(line, out, line.n + 1);
        n = line.n;
    } else if (!take_escaped(text, out, &n)) {
        return "a \\u escape is invalid; write a backslash as \\\\";
    }
    while (n > 0 && isspace((unsigned char)out[n - 1])) n--;
    out[n] = '\0';
    return NULL;
}

/* ---- JAAS ---- */

/* Skips white space and comments. */
static char *next_token(char *at)
{
    for (;;) {
        at += strspn(at, white_space);
        if (strncmp(at, "//", 2) == 0) {
            at += strcspn(at, "\r\n");
        } else if (strncmp(at, "/*", 2) == 0) {
            char *end = strstr(at + 2, "*/");
            at = end != NULL ? end + 2 : at + strlen(at);
        } else {
            return at;
        }
    }
}

/* A word may be quoted. */
static struct slice take_word(char **at)
{
    char *first = next_token(*at);
    bool is_quoted = *first == '"' || *first == '\'';
    struct slice word = slice_of(first + is_quoted, strcspn(first + is_quoted, "=;/\"' \t\f\r\n"));
    char *end = first + is_quoted + word.n;
    *at = next_token(end + (is_quoted && *end == *first));
    return word;
}

/* Takes the escape after a backslash as Java's StreamTokenizer does, and writes it as UTF-8. */
static char *take_quoted_escape(char **from, char *to)
{
    static const char letters[] = "abv", meanings[] = "\a\b\v";
    const char *letter = strchr(letters, **from);
    unsigned code = 0;
    if (**from < '0' || **from > '7') {
        *to = unescaped(*(*from)++);
        if (letter != NULL) *to = meanings[letter - letters];
        return to + 1;
    }
    for (int digits = **from <= '3' ? 3 : 2; digits > 0 && **from >= '0' && **from <= '7'; digits--)
        code = code * 8 + (unsigned)(*(*from)++ - '0');
    return to + take_character(&(struct slice){ &(uint8_t){ (uint8_t)code }, 1 }, to);
}

/* *at points to an equals sign, which the value overwrites, so that there is room for its NUL.
 * Returns NULL if a quote is not closed. */
static char *take_option_value(char **at)
{
    char *value = *at, *to = value, *from = next_token(value + 1);
    if (*from != '"' && *from != '\'') {
        while (*from != '\0' && *from != ';' && !isspace((unsigned char)*from) &&
               strncmp(from, "/*", 2) != 0)
            *to++ = *from++;
    } else {
        char quote = *from++;
        while (*from != quote) {
            if (*from == '\0') return NULL;
            *to = *from++;
            to = *to == '\\' && *from != '\0' ? take_quoted_escape(&from, to) : to + 1;
        }
        from++;
    }
    *to = '\0';
    *at = from;
    return value;
}

const char *jaas_entry_parse(char *text, struct jaas_entry *out)
{
    static const char expected[] =
        "expected LOGIN_MODULE required username=\"...\" password=\"...\"; on one line, or with a "
        "backslash as the last character of each line but the last";
    struct jaas_options *all = out->options;
    *out = (struct jaas_entry){ .options = all };
    (void)take_word(&text); /* the module follows from the mechanism */
    struct slice flag = take_word(&text);
    if (!slice_equal_any_case(flag, "required") && !slice_equal_any_case(flag, "requisite") &&
        !slice_equal_any_case(flag, "sufficient") && !slice_equal_any_case(flag, "optional"))
        return expected;
    for (struct slice option; (option = take_word(&text)).n > 0;) {
        if (*text != '=') return expected;
        const char *value = take_option_value(&text);
        if (value == NULL) return "a quote is not closed";
        if (all != NULL && all->n == JAAS_OPTIONS_MAX) return "it has more than 32 options";
        if (all != NULL) all->at[all->n++] = (struct jaas_option){ option, value };
        if (slice_equal_any_case(option, "username")) out->user = value;
        if (slice_equal_any_case(option, "password")) out->password = value;
        if (slice_equal_any_case(option, "tokenauth"))
            out->uses_delegation_token = strcasecmp(value, "true") == 0;
    }
    out->has_semicolon = *text == ';';
    if (*next_token(text + out->has_semicolon) != '\0') return expected;
    return all == NULL && (out->user == NULL || out->password == NULL) ? expected : NULL;
}

/* Returns the next of the characters `set` outside quotes, or the end. Comments on the way become blanks. */
static char *find_outside_quotes(char *at, const char *set)
{
    for (char quote = '\0'; *at != '\0'; at++) {
        if (quote != '\0') {
            if (*at == quote) quote = '\0';
            if (*at == '\\' && at[1] != '\0') at++;
        } else if (*at == '"' || *at == '\'') {
            quote = *at;
        } else if (strncmp(at, "//", 2) == 0) {
            memset(at, ' ', strcspn(at, "\n"));
        } else if (strncmp(at, "/*", 2) == 0) {
            const char *end = strstr(at + 2, "*/");
            memset(at, ' ', end != NULL ? (size_t)(end - at) + 2 : strlen(at));
        } else if (strchr(set, *at) != NULL) {
            break;
        }
    }
    return at;
}

const char *jaas_file_parse(char *text, struct jaas_entry *out)
{
    for (char *body; *(body = find_outside_quotes(text, "{")) != '\0';) {
        *body++ = '\0';
        text += strspn(text, "};\" \t\f\r\n");
        if (slice_equal_text(take_word(&text), "KafkaClient")) {
            *find_outside_quotes(body, ";}") = '\0';
            return jaas_entry_parse(body, out) == NULL
                       ? NULL
                       : "expected LOGIN_MODULE required username=\"...\" password=\"...\"; in its section KafkaClient";
        }
        text = find_outside_quotes(body, "}");
    }
    return "it has no section KafkaClient";
}
