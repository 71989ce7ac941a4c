#include "common/s3/credentials.h"

#include <strings.h>

enum { REDACTED_MIN = 8 }; /* so many first characters of a credential count as the credential */

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r';
}

static struct slice trim(struct slice s)
{
    while (s.n > 0 && is_blank(s.at[0])) s = slice_of(s.at + 1, s.n - 1);
    while (s.n > 0 && is_blank(s.at[s.n - 1])) s.n--;
    return s;
}

/* Returns what precedes the separator, and leaves what follows it. */
static struct slice take_until(struct slice *rest, char separator)
{
    const uint8_t *end = rest->n > 0 ? memchr(rest->at, separator, rest->n) : NULL;
    struct slice head = slice_of(rest->at, end != NULL ? (size_t)(end - rest->at) : rest->n);
    size_t used = head.n + (end != NULL);
    *rest = slice_of(rest->at + used, rest->n - used);
    return trim(head);
}

static bool is_name(struct slice name, const char *wanted)
{
    static const char shell[] = "export ";
    if (name.n > strlen(shell) && memcmp(name.at, shell, strlen(shell)) == 0)
        name = trim(slice_of(name.at + strlen(shell), name.n - strlen(shell)));
    return name.n == strlen(wanted) && strncasecmp((const char *)name.at, wanted, name.n) == 0;
}

static bool set_value(struct slice value, char *out, size_t size)
{
    if (value.n >= 2 && (value.at[0] == '"' || value.at[0] == '\'') &&
        value.at[value.n - 1] == value.at[0])
        value = slice_of(value.at + 1, value.n - 2);
    for (size_t i = 0; i < value.n; i++)
        if (value.at[i] <= ' ' || value.at[i] > '~') return false;
    return value.n < size && slice_to_text(value, out, size);
}

static bool read_assignment(struct slice line, struct s3_credentials *c, struct err *err)
{
    const struct {
        const char *name;
        char *value;
        size_t size;
    } fields[] = {
        { "aws_access_key_id", c->access_key_id, sizeof c->access_key_id },
        { "aws_secret_access_key", c->secret_access_key, sizeof c->secret_access_key },
        { "aws_session_token", c->session_token, sizeof c->session_token },
    };
    struct slice name = take_until(&line, '=');
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if (!is_name(name, fields[i].name) ||
            set_value(trim(line), fields[i].value, fields[i].size))
            continue;
        err_set(err, "%s must be at most %zu printable ASCII characters, without spaces",
                fields[i].name, fields[i].size - 1);
        return false;
    }
    return true;
}

static size_t count_profiles(struct slice text)
{
    size_t n = 0;
    while (text.n > 0) {
        struct slice line = take_until(&text, '\n');
        n += line.n > 0 && line.at[0] == '[';
    }
    return n;
}

bool s3_credentials_parse(struct slice text, struct s3_credentials *out, struct err *err)
{
    bool has_several = count_profiles(text) > 1, is_wanted = true;
    memset(out, 0, sizeof *out);
    while (text.n > 0) {
        struct slice line = take_until(&text, '\n');
        if (line.n > 0 && line.at[0] == '[')
            is_wanted = !has_several || slice_equal_text(line, "[default]");
        else if (is_wanted && !read_assignment(line, out, err))
            return false;
    }
    if (out->access_key_id[0] != '\0' && out->secret_access_key[0] != '\0') return true;
    err_set(err, "%s no line `%s = ...`",
            has_several ? "of its several profiles only [default] is used, which has" : "it has",
            out->access_key_id[0] == '\0' ? "aws_access_key_id" : "aws_secret_access_key");
    return false;
}

/* A text may have been cut in the middle of a credential. */
static size_t credential_length(const struct s3_credentials *c, const char *text)
{
    const char *all[] = { c->access_key_id, c->secret_access_key, c->session_token };
    size_t longest = 0;
    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        size_t n = 0;
        while (all[i][n] != '\0' && all[i][n] == text[n]) n++;
        if ((all[i][n] == '\0' || n >= REDACTED_MIN) && n > longest) longest = n;
    }
    return longest;
}

void s3_credentials_redact(const struct s3_credentials *c, const char *text, char *out, size_t size)
{
    size_t n = 0;
    while (*text != '\0' && n + 1 < size) {
        size_t secret_n = credential_length(c, text);
        if (secret_n > 0) {
            for (const char *at = "[redacted]"; *at != '\0' && n + 1 < size; at++) out[n++] = *at;
            text += secret_n;
            continue;
        }
        uint8_t byte = (uint8_t)*text++;
        out[n++] = (char)(byte < ' ' ? ' ' : byte > '~' ? '?' : byte == '"' ? '\'' : byte);
    }
    out[n] = '\0';
}
