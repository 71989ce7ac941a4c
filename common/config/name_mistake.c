#include "common/config/name_mistake.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/text.h"

enum { USER_NAME_BYTES_MAX = 255 };

#define SHOWN(slice) (int)(slice).n, (const char *)(slice).at

/* With those that copying from a web page leaves: no-break and zero-width spaces, a byte order mark. */
static const char *const spaces[] = { " ", "\t", "\r", "\n", "\u00a0", "\u200b", "\ufeff" };
static const char *const quotes[][2] = { { "\"", "\"" }, { "'", "'" }, { "“", "”" }, { "‘", "’" } };

static bool begins_with_word(struct slice text, const char *word)
{
    return text.n >= strlen(word) && strncasecmp((const char *)text.at, word, strlen(word)) == 0;
}

/* Removes `open` and `close` if the name has both. In a DN, a backslash protects the last character. */
static void unwrap(struct slice *name, const char *open, const char *close)
{
    size_t open_n = strlen(open), close_n = strlen(close);
    if (name->n < open_n + close_n || name->n == 0) return;
    size_t end = name->n - close_n;
    if (memcmp(name->at, open, open_n) == 0 && memcmp(name->at + end, close, close_n) == 0 &&
        !(close_n > 0 && end > 0 && name->at[end - 1] == '\\'))
        *name = slice_of(name->at + open_n, end - open_n);
}

struct slice name_without_strays(struct slice name)
{
    /* Some requests ask for every entry of deny_principals. */
    if (name.n == 0 || (isalnum(name.at[0]) && isalnum(name.at[name.n - 1]))) return name;
    for (size_t before = SIZE_MAX; name.n < before;) {
        before = name.n;
        for (size_t i = 0; i < sizeof spaces / sizeof *spaces; i++) {
            unwrap(&name, spaces[i], "");
            unwrap(&name, "", spaces[i]);
        }
        for (size_t i = 0; i < sizeof quotes / sizeof *quotes; i++)
            unwrap(&name, quotes[i][0], quotes[i][1]);
    }
    return name;
}

bool name_has_stray_characters(struct slice name, struct err *why)
{
    struct slice bare = name_without_strays(name);
    if (bare.n == name.n) return false;
    err_set(why, "the name has spaces, quotes or invisible characters around it; write %.*s",
            SHOWN(bare));
    return true;
}

/* The length of a principal type at the start of `text`, in any case; or 0. */
static size_t type_prefix(struct slice text)
{
    static const char *const types[] = { "User:", "Admin:" };
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (begins_with_word(text, types[i])) return strlen(types[i]);
    return 0;
}

/* The name in a wildcard certificate, as in CN=*.example.com, is no pattern. */
static bool is_pattern(struct slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        bool is_label =
            (i == 0 || name.at[i - 1] == '=') && i + 2 < name.n && name.at[i + 1] == '.';
        if (name.at[i] == '*' && !is_label) return true;
    }
    return false;
}

static bool has_second_principal(struct slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if (slice_contains(slice_of_text(",; "), (char)name.at[i]) &&
            type_prefix(slice_after(name, i + 1)) > 0)
            return true;
    return false;
}

static bool is_distinguished_name(struct slice name)
{
    static const char *const attributes[] = { "CN", "OU", "O", "C", "ST", "L", "DC", "UID" };
    for (size_t i = 0; i < sizeof attributes / sizeof *attributes; i++) {
        if (!begins_with_word(name, attributes[i])) continue;
        struct slice rest = slice_after(name, strlen(attributes[i]));
        if (begins_with_word(rest, "=") || begins_with_word(rest, " =")) return true;
    }
    return false;
}

/* Appends "cn = alice" as "CN=alice". */
static void add_component(struct text *out, struct slice component)
{
    const uint8_t *equals = component.n > 0 ? memchr(component.at, '=', component.n) : NULL;
    size_t type_n = equals != NULL ? (size_t)(equals - component.at) : 0;
    struct slice type = name_without_strays(slice_of(component.at, type_n));
    for (size_t i = 0; i < type.n; i++)
        text_add(out, "%c", type.n <= strlen("STREET") ? toupper(type.at[i]) : type.at[i]);
    if (equals != NULL) component = name_without_strays(slice_after(component, type_n + 1));
    text_add(out, "%s%.*s", equals != NULL ? "=" : "", SHOWN(component));
}

static bool differs_from_rfc2253(struct slice name, struct err *why)
{
    struct text text = { 0 };
    for (size_t begin = 0, i = 0; i <= name.n; i++) {
        if (i + 1 < name.n && name.at[i] == '\\') {
            i++;
        } else if (i == name.n || name.at[i] == ',') {
            if (begin > 0) text_add(&text, ",");
            add_component(&text, slice_of(name.at + begin, i - begin));
            begin = i + 1;
        }
    }
    char *spelled = text_take(&text);
    bool differs = !slice_equal_text(name, spelled);
    err_set(why, "the subject of a certificate is spelled as in RFC 2253; write %s", spelled);
    free(spelled);
    return differs;
}

static bool is_mistaken(struct slice name, struct err *why)
{
    if (name_has_stray_characters(name, why)) return true;
    if (type_prefix(name) > 0)
        err_set(why, "the name itself begins with %.*s; write %.*s", (int)type_prefix(name),
                (const char *)name.at, SHOWN(slice_after(name, type_prefix(name))));
    else if (has_second_principal(name))
        err_set(why, "the name contains a second principal; name each on its own");
    else if (is_pattern(name))
        err_set(why, "* is no wildcard in the name of a user; name each user");
    else if (name.n > USER_NAME_BYTES_MAX)
        err_set(why, "the name of a user has at most %d bytes", USER_NAME_BYTES_MAX);
    else
        return false;
    return true;
}

static bool is_doubtful(struct slice name, struct err *why)
{
    if (is_distinguished_name(name)) return differs_from_rfc2253(name, why);
    if (begins_with_word(name, "/") && is_distinguished_name(slice_after(name, 1)))
        err_set(why, "the subject of a certificate is spelled as in RFC 2253; print it with "
                     "openssl x509 -noout -subject -nameopt RFC2253");
    else if (name.n == strlen("ANONYMOUS") && begins_with_word(name, "ANONYMOUS") &&
             !slice_equal_text(name, "ANONYMOUS"))
        err_set(why, "names are case-sensitive; a client without a login is ANONYMOUS");
    else if (!slice_contains(name, '=') && (slice_contains(name, ',') || slice_contains(name, ';')))
        err_set(why, "this is one name, not a list; name each user on its own");
    else
        return false;
    return true;
}

enum name_mistake name_mistake_of_user(struct slice name, struct err *why)
{
    if (is_mistaken(name, why)) return NAME_MISTAKEN;
    return is_doubtful(name, why) ? NAME_DOUBTFUL : NAME_PLAUSIBLE;
}
