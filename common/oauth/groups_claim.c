#include "common/oauth/groups_claim.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/oauth/claims.h"
#include "common/security/group_list.h"

static const char MALFORMED[] =
    "the token's groups claim is neither a string nor an array of strings, or is an array inside "
    "a string; see oauth.groups_claim";

struct names {
    ARRAY_OF(struct slice) all;
};

static bool is_absent(const json_t *claim)
{
    return claim == NULL || json_is_null(claim);
}

/* A provider leaves a reference in place of a claim that is too large. Microsoft Entra does so above 200
 * groups, or sets `hasgroups`, which concerns only its claim `groups`. */
static bool is_omitted(const json_t *claims, const char *path, const char *const *outer)
{
    const json_t *references = json_object_get(claims, "_claim_names");
    const json_t *has_groups = json_object_get(claims, "hasgroups");
    for (; *outer != NULL; outer++)
        if (json_object_get(references, *outer) != NULL) return true;
    return (!is_absent(references) && !json_is_object(references)) ||
           (strcmp(path, "groups") == 0 && !is_absent(has_groups) && !json_is_false(has_groups));
}

/* A member's name may contain dots, as a client id may. The longest name that the path begins with is
 * taken. Returns false if the path leads through a value that is not an object. */
static bool find_claim(const json_t *claims, const char *path, const json_t **out)
{
    for (*out = claims; !is_absent(*out); path++) {
        if (!json_is_object(*out)) return false;
        size_t n = strlen(path);
        const json_t *member;
        while ((member = json_object_getn(*out, path, n)) == NULL && n > 0) {
            do n--;
            while (n > 0 && path[n] != '.');
        }
        *out = n > 0 ? member : NULL;
        path += n;
        if (*path == '\0') break;
    }
    return true;
}

static void split(const char *text, const char *separator, struct names *names)
{
    while (text != NULL) {
        const char *end = strstr(text, separator);
        struct slice name =
            end != NULL ? slice_of(text, (size_t)(end - text)) : slice_of_text(text);
        text = end != NULL ? end + strlen(separator) : NULL;
        while (name.n > 0 && isspace(name.at[0])) name = slice_of(name.at + 1, name.n - 1);
        while (name.n > 0 && isspace(name.at[name.n - 1])) name.n--;
        ARRAY_APPEND(&names->all, name);
    }
}

/* Some providers send an array as text, with or without quotes. Its names may be escaped in
 * it, and would then match no Deny. */
static bool looks_like_array(const char *text)
{
    static const char SPACE[] = " \t\r\n";
    text += strspn(text, SPACE);
    if (*text != '[') return false;
    text++;
    size_t n = strlen(text);
    while (n > 0 && strchr(SPACE, text[n - 1]) != NULL) n--;
    return text[strspn(text, SPACE)] == '"' || (n > 0 && text[n - 1] == ']');
}

/* A provider may send a single group as a string, and that group's name may contain any separator. */
static bool collect(const json_t *claim, const char *separator, struct names *names)
{
    const char *text = json_string_value(claim);
    if (text != NULL && looks_like_array(text)) return false;
    if (text != NULL && separator != NULL)
        split(text, separator, names);
    else if (text != NULL)
        ARRAY_APPEND(&names->all, slice_of_text(text));
    if (is_absent(claim))
        ARRAY_APPEND(&names->all, slice_of_text(&GROUPS_UNKNOWN[strlen(GROUP_PREFIX)]));
    for (size_t i = 0; i < json_array_size(claim); i++) {
        const char *name = json_string_value(json_array_get(claim, i));
        if (name == NULL) return false;
        ARRAY_APPEND(&names->all, slice_of_text(name));
    }
    return is_absent(claim) || json_is_string(claim) || json_is_array(claim);
}

const char *groups_claim_read(struct slice payload, const char *path, const char *separator,
                              struct buf **groups)
{
    if (separator != NULL && separator[0] == '\0') separator = NULL;
    /* The outermost name is the path up to any of its dots, or the whole path. */
    ARRAY_OF(char *) picked = { 0 };
    ARRAY_APPEND(&picked, strdup("_claim_names"));
    ARRAY_APPEND(&picked, strdup("hasgroups"));
    size_t first_outer = picked.n;
    for (size_t n = 0; n <= strlen(path); n++)
        if (path[n] == '.' || path[n] == '\0') ARRAY_APPEND(&picked, strndup(path, n));
    for (size_t i = 0; i < picked.n; i++) ASSERT(picked.at[i] != NULL);
    ARRAY_APPEND(&picked, NULL);
    const char *const *outer = (const char *const *)picked.at + first_outer;
    json_t *claims = claims_pick(payload, (const char *const *)picked.at);
    const json_t *claim;
    struct names names = { 0 };
    const char *why = NULL;
    *groups = NULL;
    if (claims == NULL)
        why = "the token's groups claim is not valid JSON, or is repeated";
    else if (is_omitted(claims, path, outer))
        why =
            "the provider has left the groups out of the token; have it send only the groups that "
            "are assigned to this application";
    else if (!find_claim(claims, path, &claim) || !collect(claim, separator, &names))
        why = MALFORMED;
    else if (!group_list_build(names.all.at, names.all.n, slice_of_text(json_string_value(claim)),
                               separator != NULL, groups))
        why = "the token has more than 2048 groups";
    ARRAY_FREE(&names.all);
    json_decref(claims);
    for (size_t i = 0; i < picked.n; i++) free(picked.at[i]);
    ARRAY_FREE(&picked);
    return why;
}
