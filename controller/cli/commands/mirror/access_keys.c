#include "controller/cli/commands/mirror/access_keys.h"

#include "controller/cli/commands/mirror/inventory.h"
#include "proto/mirror_selection.h"

static bool lacks(const struct access_keys_comparison *c, const json_t *keys, const char *id,
                  const json_t *user)
{
    return !json_equal(json_object_get(keys, id), user) &&
           !mirror_patterns_match(c->user_excludes, slice_of_text(json_string_value(user)));
}

static void report(const struct access_keys_comparison *c, json_t *from, json_t *to,
                   struct findings *out)
{
    const char *id;
    const json_t *user;
    json_object_foreach(from, id, user)
    {
        if (!lacks(c, to, id, user)) continue;
        if (c->changed_keys != NULL && !json_is_true(json_object_get(c->changed_keys, id)))
            findings_add(
                out, FINDING_NOTE, "users", json_string_value(user),
                "its access key %s does not return, because %s has ended it or never had it", id,
                c->to->name);
        else if (!c->are_keys_copied)
            findings_add(
                out, c->missing_kind, "users", json_string_value(user),
                "%s lacks its access key %s; unless it was revoked there, add it with flotilla user key create --id",
                c->to->name, id);
    }
    json_object_foreach(to, id, user)
    {
        if (!lacks(c, from, id, user)) continue;
        if (c->are_keys_copied)
            findings_add(out, FINDING_NOTE, "users", json_string_value(user),
                         "%s %s its access key %s", c->to->name,
                         json_is_false(json_object_get(c->changed_keys, id)) ? "loses" : "keeps",
                         id);
        else
            findings_add(
                out, c->extra_kind, "users", json_string_value(user),
                "only %s has its access key %s; if that was revoked, run flotilla user key delete",
                c->to->name, id);
    }
}

bool access_keys_compare(const struct access_keys_comparison *c, struct findings *out,
                         struct err *err)
{
    json_t *from = inventory_access_keys(c->from, err);
    if (!json_is_object(from)) return json_is_null(from);
    json_t *to = inventory_access_keys(c->to, err);
    bool is_listed = to != NULL;
    if (is_listed) report(c, from, to, out);
    json_decref(from);
    json_decref(to);
    return is_listed;
}
