#include "common/oauth/claims.h"

#include "common/base/json_scan.h"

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

static bool pick_member(struct slice quoted, struct slice *rest, const char *const *names,
                        json_t *picked)
{
    if (quoted.at[0] != '"' || rest->at[0] != ':') return false;
    struct slice value = json_scan_next(rest);
    if (slice_is_null(value) || rest->at[0] == ':') return false;
    const char *name = find_name(quoted, names);
    if (name == NULL) return true;
    return json_object_get(picked, name) == NULL &&
           json_object_set_new(picked, name, parse(value)) == 0;
}

json_t *claims_pick(struct slice payload, const char *const *names)
{
    json_t *picked = json_object();
    struct slice rest = slice_trim(payload);
    bool ok = slice_has_prefix(rest, "{");
    for (struct slice name; ok && !slice_is_null(name = json_scan_next(&rest));)
        ok = pick_member(name, &rest, names, picked);
    if (ok && slice_equal_text(rest, "}")) return picked;
    json_decref(picked);
    return NULL;
}
