#include "common/oauth/claims.h"

#include <ctype.h>

static void skip_bytes(struct slice *rest, size_t n)
{
    *rest = slice_of(rest->at + n, rest->n - n);
}

/* Takes `c` and the white space around it. */
static bool take(struct slice *rest, char c)
{
    while (rest->n > 0 && isspace(rest->at[0])) skip_bytes(rest, 1);
    if (rest->n == 0 || rest->at[0] != (uint8_t)c) return false;
    skip_bytes(rest, 1);
    while (rest->n > 0 && isspace(rest->at[0])) skip_bytes(rest, 1);
    return true;
}

/* Takes a name or a value: all up to a colon, comma or bracket that is not inside it. */
static struct slice take_item(struct slice *rest)
{
    size_t n = 0, depth = 0;
    for (bool is_in_string = false; n < rest->n; n++) {
        uint8_t c = rest->at[n];
        bool closes = c == '}' || c == ']';
        if (c == '"')
            is_in_string = !is_in_string;
        else if (is_in_string)
            n += c == '\\' && n + 1 < rest->n;
        else if (depth == 0 && (closes || c == ',' || c == ':'))
            break;
        else if (c == '{' || c == '[')
            depth++;
        else if (closes)
            depth--;
    }
    struct slice item = slice_of(rest->at, n);
    skip_bytes(rest, n);
    return item;
}

static json_t *parse(struct slice item)
{
    return json_loadb((const char *)item.at, item.n,
                      JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_REJECT_DUPLICATES, NULL);
}

/* The entry of `names` that a quoted name stands for, or NULL. */
static const char *find_name(struct slice quoted, const char *const *names)
{
    json_t *name = parse(quoted);
    const char *text = json_string_value(name);
    while (*names != NULL && (text == NULL || strcmp(text, *names) != 0)) names++;
    json_decref(name);
    return *names;
}

static bool pick_member(struct slice *rest, const char *const *names, json_t *picked)
{
    struct slice quoted = take_item(rest);
    if (quoted.n == 0 || quoted.at[0] != '"' || !take(rest, ':')) return false;
    struct slice value = take_item(rest);
    const char *name = find_name(quoted, names);
    if (name == NULL) return value.n > 0;
    return json_object_get(picked, name) == NULL &&
           json_object_set_new(picked, name, parse(value)) == 0;
}

json_t *claims_pick(struct slice payload, const char *const *names)
{
    json_t *picked = json_object();
    bool ok = take(&payload, '{');
    if (ok && !take(&payload, '}')) {
        do ok = pick_member(&payload, names, picked);
        while (ok && take(&payload, ','));
        ok = ok && take(&payload, '}');
    }
    if (ok && payload.n == 0) return picked;
    json_decref(picked);
    return NULL;
}
