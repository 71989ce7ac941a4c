/* Compares users and quotas. */
#include "common/base/text.h"
#include "common/security/access_rows.h"
#include "common/security/principal.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"
#include "controller/cli/commands/cluster_file/created_list.h"
#include "controller/cli/commands/cluster_file/file_reader.h"
#include "controller/cli/commands/cluster_file/live_passwords.h"
#include "controller/cli/commands/security/quota_commands.h"

/* ---- users ---- */

/* NULL if the user has no secret. */
static const char *secret_of(struct comparer *c, const struct declaration *d)
{
    const char *variable = declared_text(&d->options, "password-env", NULL);
    const char *file = declared_text(&d->options, "password-file", NULL);
    if (variable == NULL && file == NULL) return NULL;
    return plan_printf(c->plan, "with the password from %s%s on standard input",
                       variable != NULL ? "$" : "the file ", variable != NULL ? variable : file);
}

static bool is_callers_name(const struct comparer *c, const char *user)
{
    struct slice caller = slice_of_text(c->in->live->caller);
    return slice_take_prefix(&caller, "User:") && slice_equal_text(caller, user);
}

static bool has_secret_in(const struct declarations *files, const char *name)
{
    const struct declaration *d = declarations_find(files, DECLARED_USER, name);
    return d != NULL && cluster_file_password_source(d, &(struct err){ 0 }) != NULL;
}

/* A declared copy counts as created, as in compare_acls.c. */
static bool is_created(struct comparer *c, const struct declaration *live)
{
    bool is_copy = declared_find(&live->options, "mirror") != NULL;
    return comparer_claim(c, "user", live->name, is_copy && has_secret_in(c->in->files, live->name),
                          has_secret_in(c->in->previous, live->name));
}

/* The stamp of the user's own password, if the files have set out to replace that. Otherwise NULL. */
static const char *stamp_as_found(struct comparer *c, const struct declaration *live)
{
    return tree_text(c->in->created, created_list_key(c->plan, "password", live->name));
}

static void note_found_password(struct comparer *c, const struct declaration *live)
{
    const char *stamp = stamp_as_found(c, live);
    table_put(c->plan->created, created_list_key(c->plan, "password", live->name),
              stamp != NULL ? stamp : declared_text(&live->options, LIVE_PASSWORD_STAMP, ""));
}

static void compare_user(struct comparer *c, const struct declaration *d)
{
    const struct declaration *live;
    if (!principal_name_is_valid(slice_of_text(d->name))) {
        plan_remark(c->plan, REMARK_ERROR, d->place,
                    "a user name must have 1 to %d bytes of UTF-8 without control characters",
                    PRINCIPAL_NAME_MAX);
        return;
    }
    if (!comparer_find_live(c, d, &live)) return;
    const char *secret = secret_of(c, d);
    const char *mirror = live != NULL ? declared_text(&live->options, "mirror", NULL) : NULL;
    struct slice is_secret = slice_of_text(
        live != NULL ? declared_text(&live->options, LIVE_PASSWORD_IS_SECRET, NULL) : NULL);
    if (mirror != NULL && slice_equal_text(is_secret, "false"))
        plan_remark(c->plan, REMARK_MISMATCH, d->place,
                    "user %s has another password than its secret, and is left to mirror %s",
                    d->name, mirror);
    if (live != NULL && (secret == NULL || !c->in->sets_passwords || mirror != NULL)) {
        c->plan->leaves_passwords = true;
        return;
    }
    if (live == NULL) {
        comparer_claim(c, "user", d->name, true, false);
    } else if (!is_created(c, live)) {
        if (slice_equal_text(is_secret, "true")) return; /* the password remains its own */
        note_found_password(c, live);
    }
    bool is_caller = live != NULL && is_callers_name(c, d->name);
    struct draft line = comparer_draft(c, "user", live != NULL ? "password" : "create", d->name);
    draft_declared_options(&line, d);
    draft_to_step(&line, d, is_caller ? PHASE_OWN_PASSWORD : PHASE_USERS,
                  live != NULL ? STEP_CHANGES : STEP_CREATES)
        ->comment = secret != NULL ? secret : "it needs password-env or password-file";
}

/* False also if the run that was to replace it has failed before that step. */
static bool has_replaced_password(struct comparer *c, const struct declaration *live)
{
    const char *found = stamp_as_found(c, live);
    const char *stamp = declared_text(&live->options, LIVE_PASSWORD_STAMP, NULL);
    return found != NULL && (stamp == NULL || strcmp(found, stamp) != 0);
}

/* The files revoke what they have granted. A user that they found stays with its access keys, but its
 * old password is gone, so a random one takes the place of theirs. */
static void revoke_password(struct comparer *c, const struct declaration *previous, bool deletes)
{
    struct draft line = comparer_draft(c, "user", deletes ? "delete" : "password", previous->name);
    struct plan_step *step = draft_to_step(&line, previous, PHASE_REMOVE_ALLOWS, STEP_REMOVES);
    step->is_accepted = true;
    if (!comparer_is_withheld(c, previous))
        comparer_unclaim(c, deletes ? "user" : "password", previous->name);
    if (deletes) return;
    step->comment = "with a random password on standard input";
    plan_remark(c->plan, REMARK_EXTRA, NO_PLACE,
                "the files have dropped user %s, which stays because they did not create it. It "
                "loses the password that they gave it, so set one with flotilla user password",
                previous->name);
}

/* A user without a secret was only named by the previous files, and not created. */
static void drop_user(struct comparer *c, const struct declaration *previous)
{
    const char *name = previous->name;
    const struct declaration *present = declarations_find(c->in->files, DECLARED_USER, name);
    struct live_object has = live_cluster_find(c->in->live, DECLARED_USER, name);
    const struct declaration *live = has.declaration;
    if (has_secret_in(c->in->files, name) || !has_secret_in(c->in->previous, name) ||
        has.state == LIVE_ABSENT || (present == NULL && !comparer_find_live(c, previous, &live)))
        return;
    bool deletes = live == NULL || is_created(c, live);
    if (!deletes && !has_replaced_password(c, live)) {
        comparer_unclaim(c, "password", name);
        plan_remark(
            c->plan, REMARK_EXTRA, NO_PLACE,
            "the files have dropped user %s, which stays with its password because they did "
            "not create it. To remove it, run flotilla user delete",
            name);
    } else if (present != NULL) {
        comparer_note_dropped(c, present, "the password",
                              deletes
                                  ? "they still name the user. Remove the user from them, which "
                                    "deletes it and keeps its ACLs, or declare a password"
                                  : "they still name the user. Remove the user from them, or "
                                    "declare a password");
    } else if (!c->in->deletes_users) {
        comparer_note_dropped(c, previous, "the password",
                              deletes ? "deleting the user needs --delete-users"
                                      : "revoking it needs --delete-users");
    } else if (is_callers_name(c, name)) {
        comparer_note_dropped(c, previous, "the password", "you are logged in as that user");
    } else {
        revoke_password(c, previous, deletes);
    }
}

void compare_users(struct comparer *c)
{
    const struct declarations *live = &c->in->live->set;
    for (size_t i = 0; i < live->of[DECLARED_USER].n; i++) { /* what exists stays on the list */
        const struct declaration *user = live->of[DECLARED_USER].at[i];
        if (!is_created(c, user) && stamp_as_found(c, user) != NULL) note_found_password(c, user);
    }
    for (size_t i = 0; i < c->in->previous->of[DECLARED_USER].n; i++)
        drop_user(c, c->in->previous->of[DECLARED_USER].at[i]);
    for (size_t i = 0; i < c->in->files->of[DECLARED_USER].n; i++)
        compare_user(c, c->in->files->of[DECLARED_USER].at[i]);
}

/* ---- quotas ---- */

struct quota_reading {
    struct plan *plan;
    const char *clients; /* the same text for the same clients */
    json_t *limits;      /* from names to numbers as text */
};

static int read_quota(struct cli *cli, void *arg)
{
    struct quota_reading *r = arg;
    struct quota_change change;
    struct text clients = { 0 };
    if (quota_change_parse(cli, &change) != CLI_DONE) return CLI_USAGE;
    for (uint32_t i = 0; i < change.clients.n; i++) {
        struct slice type = change.clients.at[i].type, name = change.clients.at[i].name;
        struct env_ip ip = { 0 };
        if (slice_equal_text(type, ACCESS_ENTITY_IP) && !slice_is_null(name) &&
            acl_host_parse(name, &ip))
            name = slice_of(&ip, sizeof ip);
        text_add(&clients, " %.*s%s", (int)type.n, (const char *)type.at,
                 slice_is_null(name) ? "" : "=");
        for (size_t j = 0; j < name.n; j++) text_add(&clients, "%02x", name.at[j]);
    }
    r->clients = plan_printf(r->plan, "%s", clients.at);
    text_close(&clients);
    r->limits = json_object();
    for (uint32_t i = 0; i < change.n; i++)
        table_put(r->limits, quota_kind_name(quota_kind_of(change.limits[i].key)),
                  arena_printf(&cli->arena, "%.15g", change.limits[i].value));
    return CLI_DONE;
}

static struct draft quota_draft(struct comparer *c, const char *command,
                                const struct declaration *d)
{
    struct draft line = comparer_draft(c, "quota", command, NULL);
    draft_declared_options(&line, d);
    return line;
}

/* Adds the quota's limits to `table` under its clients, and returns those, or NULL. */
static const char *add_quota(struct comparer *c, const struct declaration *d,
                             struct file_place place, json_t *table)
{
    struct quota_reading r = { .plan = c->plan };
    struct draft line = quota_draft(c, "set", d);
    draft_declared_settings(&line, d);
    if (!comparer_read(c, &line, place, read_quota, &r)) return NULL;
    json_object_set_new_nocheck(table, r.clients, r.limits);
    return r.clients;
}

static void set_quota(struct comparer *c, const struct declaration *d, const json_t *wanted,
                      const json_t *has)
{
    struct draft line = quota_draft(c, "set", d);
    for (size_t i = 0; i < d->settings.n; i++) {
        const struct declared_value *limit = &d->settings.at[i];
        const char *present = tree_text(has, limit->key);
        if (json_equal(json_object_get(wanted, limit->key), json_object_get(has, limit->key)))
            continue;
        draft_setting(&line, limit->key, limit->text);
        ARRAY_APPEND(&line.changes,
                     (struct plan_change){
                         limit->key, plan_printf(c->plan, "%s", present != NULL ? present : "none"),
                         .to = limit->text });
    }
    if (line.changes.n > 0) {
        struct plan_step *step =
            draft_to_step(&line, d, PHASE_QUOTAS, has != NULL ? STEP_CHANGES : STEP_CREATES);
        if (has == NULL) step->comment = NULL;
    }
    draft_close(&line);
}

/* No request tells which quotas are copies, and the controllers refuse to delete one. */
static const char *mirror_with_quotas(const struct live_cluster *live)
{
    for (uint32_t i = 0; i < live->mirrors.n; i++)
        if (live_mirror_copies(&live->mirrors.at[i], DECLARED_QUOTA) &&
            live->mirrors.at[i].quotas > 0)
            return (const char *)live->mirrors.at[i].name.at;
    return NULL;
}

/* `wanted` and `previous` may be NULL. */
static void remove_quota(struct comparer *c, const struct declaration *live, const json_t *wanted,
                         const json_t *previous)
{
    const char *user = declared_text(&live->options, "for-user", NULL);
    bool is_owned = wanted != NULL ||
                    (user != NULL && declarations_find(c->in->files, DECLARED_USER, user) != NULL);
    struct draft removal = quota_draft(c, "delete", live), extra = quota_draft(c, "delete", live);
    for (size_t i = 0; i < live->settings.n; i++) {
        const struct declared_value *limit = &live->settings.at[i];
        bool was_declared = table_has(previous, limit->key);
        if (table_has(wanted, limit->key) || (!is_owned && !was_declared)) continue;
        struct draft *to = c->in->prunes || was_declared ? &removal : &extra;
        draft_argument(to, limit->key);
        ARRAY_APPEND(&to->changes, (struct plan_change){ limit->key, limit->text, .to = "none" });
    }
    const char *mirror = mirror_with_quotas(c->in->live);
    if (removal.changes.n > 0 && mirror != NULL)
        plan_remark(c->plan, REMARK_MISMATCH, NO_PLACE,
                    "%s  # left to mirror %s; if its source lacks this quota, run the command here",
                    draft_write(&removal, &c->plan->arena, true).text, mirror);
    else if (removal.changes.n > 0)
        draft_to_step(&removal, NULL, PHASE_REMOVE_SETTINGS, STEP_REMOVES)->is_accepted = true;
    if (extra.changes.n > 0) draft_to_extra(&extra, NO_PLACE, NULL);
    draft_close(&removal);
    draft_close(&extra);
}

void compare_quotas(struct comparer *c)
{
    const struct declarations *files = c->in->files, *live = &c->in->live->set;
    const char *unlisted = c->in->live->unlisted[DECLARED_QUOTA];
    json_t *wanted = json_object(), *has = json_object(), *previous = json_object();
    ARRAY_OF(const char *) live_clients = { 0 };
    for (size_t i = 0; i < c->in->previous->of[DECLARED_QUOTA].n; i++)
        add_quota(c, c->in->previous->of[DECLARED_QUOTA].at[i], NO_PLACE, previous);
    for (size_t i = 0; i < live->of[DECLARED_QUOTA].n; i++)
        ARRAY_APPEND(&live_clients, add_quota(c, live->of[DECLARED_QUOTA].at[i], NO_PLACE, has));
    for (size_t i = 0; i < files->of[DECLARED_QUOTA].n; i++) {
        const struct declaration *d = files->of[DECLARED_QUOTA].at[i];
        const char *clients = add_quota(c, d, d->place, wanted);
        if (clients != NULL && unlisted == NULL)
            set_quota(c, d, json_object_get(wanted, clients), json_object_get(has, clients));
    }
    for (size_t i = 0; i < live_clients.n; i++)
        if (live_clients.at[i] != NULL)
            remove_quota(c, live->of[DECLARED_QUOTA].at[i],
                         json_object_get(wanted, live_clients.at[i]),
                         json_object_get(previous, live_clients.at[i]));
    bool has_quotas = json_object_size(wanted) + json_object_size(previous) > 0;
    if (unlisted != NULL && (has_quotas || (c->in->prunes && files->of[DECLARED_USER].n > 0)))
        plan_remark(c->plan, REMARK_UNKNOWN, NO_PLACE, "the quotas are unknown: %s", unlisted);
    ARRAY_FREE(&live_clients);
    json_decref(wanted);
    json_decref(has);
    json_decref(previous);
}
