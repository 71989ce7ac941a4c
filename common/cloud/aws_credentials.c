#include "common/cloud/aws_credentials.h"

#include <strings.h>

#include "common/cloud/redact.h"

/* Returns what precedes the separator, and leaves what follows it. */
static struct slice take_until(struct slice *rest, char separator)
{
    const uint8_t *end = rest->n > 0 ? memchr(rest->at, separator, rest->n) : NULL;
    struct slice head = slice_of(rest->at, end != NULL ? (size_t)(end - rest->at) : rest->n);
    size_t used = head.n + (end != NULL);
    *rest = slice_of(rest->at + used, rest->n - used);
    return slice_trim(head);
}

static bool is_name(struct slice name, const char *wanted)
{
    static const char shell[] = "export ";
    if (name.n > strlen(shell) && memcmp(name.at, shell, strlen(shell)) == 0)
        name = slice_trim(slice_of(name.at + strlen(shell), name.n - strlen(shell)));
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

static bool read_assignment(struct slice line, struct aws_credentials *c, struct err *err)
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
            set_value(slice_trim(line), fields[i].value, fields[i].size))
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

static bool opens_profile(struct slice line, const char *name)
{
    (void)take_until(&line, '[');
    return slice_equal_text(take_until(&line, ']'), name);
}

enum role_handling { ROLE_IGNORED, ROLE_REFUSED };

/* Amazon's tools would assume the role, which may have fewer rights than the keys. */
static bool check_role(struct slice line, enum role_handling role, struct err *err)
{
    if (role == ROLE_IGNORED || !is_name(take_until(&line, '='), "role_arn")) return true;
    err_set(err, "role_arn is not supported; give the credentials of that role instead");
    return false;
}

static bool parse(struct slice text, const char *profile, enum role_handling role,
                  struct aws_credentials *out, struct err *err)
{
    bool is_named = profile[0] != '\0', is_wanted = true;
    bool must_choose = count_profiles(text) > (is_named ? 0 : 1);
    if (!is_named) profile = "default";
    memset(out, 0, sizeof *out);
    while (text.n > 0) {
        struct slice line = take_until(&text, '\n');
        if (line.n > 0 && line.at[0] == '[')
            is_wanted = !must_choose || opens_profile(line, profile);
        else if (is_wanted && (!check_role(line, role, err) || !read_assignment(line, out, err)))
            return false;
    }
    if (out->access_key_id[0] != '\0' && out->secret_access_key[0] != '\0') return true;
    const char *missing =
        out->access_key_id[0] == '\0' ? "aws_access_key_id" : "aws_secret_access_key";
    if (must_choose)
        err_set(err, "of its profiles only [%s] is used, which has no line `%s = ...`", profile,
                missing);
    else
        err_set(err, "it has no line `%s = ...`", missing);
    return false;
}

bool aws_credentials_parse_profile(struct slice text, const char *profile,
                                   struct aws_credentials *out, struct err *err)
{
    return parse(text, profile, ROLE_REFUSED, out, err);
}

/* A bucket's file with a role works in 0.3.0, and must keep working. */
bool aws_credentials_parse(struct slice text, struct aws_credentials *out, struct err *err)
{
    return parse(text, "", ROLE_IGNORED, out, err);
}

void aws_credentials_redact(const struct aws_credentials *c, const char *text, char *out,
                            size_t size)
{
    const char *secrets[] = { c->access_key_id, c->secret_access_key, c->session_token, NULL };
    redact_line(secrets, text, out, size);
}
