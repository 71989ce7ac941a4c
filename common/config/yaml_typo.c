#include "common/config/yaml_typo.h"

#include <ctype.h>

struct line {
    struct slice text; /* without its comment; null if there is no such line */
    int number;
};

struct typo {
    const char *cause; /* NULL if there is none */
    size_t position;
};

#define RETYPE_SPACE "found a no-break space, which YAML treats as a letter; retype it as a space"
#define DELETE_INVISIBLE                                                                           \
    "found an invisible character (zero-width space or byte order mark); delete it"
#define RETYPE_QUOTE "found a typographic quote; retype it as \" or '"

static const struct {
    const char *bytes, *cause;
} odd_characters[] = {
    { "\xc2\xa0", RETYPE_SPACE },
    { "\xe2\x80\x87", RETYPE_SPACE },
    { "\xe2\x80\xaf", RETYPE_SPACE },
    { "\xe2\x80\x8b", DELETE_INVISIBLE },
    { "\xef\xbb\xbf", DELETE_INVISIBLE },
    { "\xe2\x80\x98", RETYPE_QUOTE },
    { "\xe2\x80\x99", RETYPE_QUOTE },
    { "\xe2\x80\x9c", RETYPE_QUOTE },
    { "\xe2\x80\x9d", RETYPE_QUOTE },
    { "```", "found a Markdown code fence; delete this line" },
    { "\xe2\x80\x93", "found a typographic dash; retype it as -" },
    { "\xe2\x88\x92", "found a typographic dash; retype it as -" },
};

/* The first position from `at` that holds none of `bytes`. */
static size_t skip(struct slice line, size_t at, const char *bytes)
{
    while (at < line.n && line.at[at] != '\0' && strchr(bytes, line.at[at]) != NULL) at++;
    return at;
}

static struct typo find_odd_character(struct slice line)
{
    for (size_t i = 0; i < sizeof odd_characters / sizeof odd_characters[0]; i++) {
        const char *bytes = odd_characters[i].bytes;
        const uint8_t *at = memmem(line.at, line.n, bytes, strlen(bytes));
        if (at != NULL) return (struct typo){ odd_characters[i].cause, (size_t)(at - line.at) };
    }
    return (struct typo){ 0 };
}

static struct typo find_tab(struct slice line)
{
    size_t at = skip(line, 0, " -");
    if (at == line.n || line.at[at] != '\t') return (struct typo){ 0 };
    return (struct typo){ "this line is indented with a tab; YAML allows only spaces", at };
}

static struct typo find_bad_separator(struct slice line)
{
    size_t begin = skip(line, 0, " "), end = begin;
    while (end < line.n && (isalpha(line.at[end]) || line.at[end] == '.' || line.at[end] == '_'))
        end++;
    size_t at = skip(line, end, " ");
    if (end == begin || at == line.n) return (struct typo){ 0 };
    if (line.at[at] == '=')
        return (struct typo){
            "this line is key=value, as in Kafka's server.properties, but the file must be YAML "
            "(key: value). Kafka's node.id is node_id here, log.dirs is data, listeners is "
            "listeners.<name>.bind and advertised.listeners is listeners.<name>.advertised",
            at
        };
    if (line.at[at] == ':' && at + 1 < line.n && !isspace(line.at[at + 1]))
        return (struct typo){ "a space is missing after the colon; write key: value", at };
    return (struct typo){ 0 };
}

static struct typo find_unquoted_ipv6(struct slice line)
{
    bool is_quoted = false;
    for (size_t at = 0; at < line.n; at++) {
        if (line.at[at] == '"' || line.at[at] == '\'') is_quoted = !is_quoted;
        if (is_quoted || line.at[at] != '[') continue;
        size_t end = skip(line, at + 1, "0123456789abcdefABCDEF:.");
        if (end + 1 < line.n && line.at[end] == ']' && line.at[end + 1] == ':')
            return (struct typo){ "YAML reads the brackets of an IPv6 address as a list; put the "
                                  "address in quotes, as in \"[::1]:9092\"",
                                  at };
    }
    return (struct typo){ 0 };
}

static struct typo find_in_line(struct slice line, enum yaml_typo_scope scope)
{
    struct typo typo = find_odd_character(line);
    if (scope == YAML_TYPO_IN_WORD) return typo;
    if (typo.cause == NULL) typo = find_tab(line);
    if (typo.cause == NULL) typo = find_bad_separator(line);
    if (typo.cause == NULL) typo = find_unquoted_ipv6(line);
    return typo;
}

static struct slice without_comment(struct slice line)
{
    for (size_t at = 0; at < line.n; at++)
        if (line.at[at] == '#' && (at == 0 || isspace(line.at[at - 1])))
            return slice_of(line.at, at);
    return line;
}

/* Line `number`, then the nearest lines before and after it that are not blank. */
static void find_lines(struct slice text, int number, struct line out[3])
{
    for (int current = 1; text.n > 0 && slice_is_null(out[2].text); current++) {
        const uint8_t *newline = memchr(text.at, '\n', text.n);
        size_t n = newline == NULL ? text.n : (size_t)(newline - text.at);
        struct line line = { without_comment(slice_of(text.at, n)), current };
        if (current == number)
            out[0] = line;
        else if (skip(line.text, 0, " \t\r") < line.text.n)
            out[current < number ? 1 : 2] = line;
        text = newline == NULL ? SLICE_NULL : slice_of(newline + 1, text.n - n - 1);
    }
}

const char *yaml_typo_find(struct slice text, enum yaml_typo_scope scope, struct config_mark *mark)
{
    struct line lines[3] = { 0 };
    find_lines(text, mark->line, lines);
    for (size_t i = 0; i < (scope == YAML_TYPO_IN_WORD ? 1 : 3); i++) {
        if (lines[i].text.n == 0) continue;
        struct typo typo = find_in_line(lines[i].text, scope);
        if (typo.cause == NULL) continue;
        *mark = (struct config_mark){ .line = lines[i].number, .column = 1 };
        for (size_t at = 0; at < typo.position; at++)
            mark->column += (lines[i].text.at[at] & 0xc0) != 0x80;
        return typo.cause;
    }
    return NULL;
}
