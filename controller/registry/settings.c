/* The routes /config and /mode. Without a subject in the path, they work on the global settings. */
#include "controller/registry/handlers.h"
#include "controller/registry/permissions.h"
#include "controller/state/schema_aliases.h"

/* Every client may read the global settings, because they apply to its subjects. */
static bool authorize_reading(struct rest_call *c)
{
    return c->subject.n == 0 || rest_authorize_read(c, c->subject);
}

static void start_change(struct rest_call *c, rest_step *change)
{
    if (rest_authorize(c, ACL_OP_ALTER_CONFIGS, c->subject)) rest_lock(c, LOCK_CHANGE, change);
}

/* The settings of a subject with versions can change in a full registry, so that it can be emptied. */
static bool has_room(struct rest_call *c, const struct stored_subject *row)
{
    return c->subject.n == 0 || row->highest_version > 0 || rest_may_grow(c);
}

static void propose(struct rest_call *c, struct stored_subject *row, json_t *take_reply)
{
    rest_propose(c, (struct metadata_command_change_schemas){ .subjects = { .at = row, .n = 1 } },
                 take_reply);
}

/* ---- /config ---- */

static struct slice alias_target(struct rest_call *c)
{
    return schema_alias_target(c->store, &c->arena, c->subject);
}

static bool has_config(struct rest_call *c, const struct stored_subject *row)
{
    return row->subject.n == 0 || row->compatibility != COMPATIBILITY_LEVEL_UNSET ||
           row->normalization != SCHEMA_NORMALIZATION_UNSET || alias_target(c).n > 0;
}

static json_t *config_json(const char *level_name, struct stored_subject row)
{
    json_t *tree = json_object();
    if (row.compatibility != COMPATIBILITY_LEVEL_UNSET)
        json_object_set_new(tree, level_name,
                            json_string(compatibility_level_name(row.compatibility)));
    if (row.normalization != SCHEMA_NORMALIZATION_UNSET)
        json_object_set_new(tree, "normalize",
                            json_boolean(row.normalization == SCHEMA_NORMALIZATION_ON));
    return tree;
}

static json_t *stored_config_json(struct rest_call *c, struct stored_subject row)
{
    json_t *tree = config_json("compatibilityLevel", row);
    struct slice target = alias_target(c);
    if (target.n > 0)
        json_object_set_new(tree, "alias", json_stringn((const char *)target.at, target.n));
    if ((c->subject.n == 0 || c->in.default_to_global) &&
        schemas_registration_is_restricted(c->store))
        json_object_set_new(tree, SETTING_RESTRICTION, json_true());
    return tree;
}

void rest_get_config(struct rest_call *c)
{
    if (!authorize_reading(c)) return;
    struct stored_subject own = schemas_subject(c->store, c->subject);
    if (c->subject.n == 0 || c->in.default_to_global)
        rest_reply(c, stored_config_json(c, rest_settings(c)));
    else if (has_config(c, &own))
        rest_reply(c, stored_config_json(c, own));
    else
        rest_fail(c, REST_NO_COMPATIBILITY,
                  "Subject '%s' does not have subject-level compatibility configured",
                  c->in.subject);
}

/* Ignoring one of these would silently change what is registered or checked. */
static const char *unsupported_setting(const json_t *body)
{
    static const char *const names[] = { "compatibilityGroup", "defaultMetadata",
                                         "overrideMetadata", "defaultRuleSet", "overrideRuleSet" };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (schema_member_is_set(body, names[i])) return names[i];
    return NULL;
}

static bool read_config(struct rest_call *c, struct stored_subject *given)
{
    const json_t *normalize = json_object_get(c->body, "normalize");
    bool has_other_setting = json_is_boolean(normalize) ||
                             json_is_string(json_object_get(c->body, "alias")) ||
                             schema_member_is_set(c->body, SETTING_RESTRICTION);
    given->compatibility =
        compatibility_level_parse(json_string_value(json_object_get(c->body, "compatibility")));
    if (json_is_boolean(normalize))
        given->normalization =
            json_is_true(normalize) ? SCHEMA_NORMALIZATION_ON : SCHEMA_NORMALIZATION_OFF;
    if (unsupported_setting(c->body) != NULL)
        rest_fail(c, REST_NOT_PERMITTED, "The setting '%s' is not supported.",
                  unsupported_setting(c->body));
    else if (schema_member_is_set(c->body, "normalize") && !json_is_boolean(normalize))
        rest_fail(c, REST_BAD_REQUEST, "'normalize' must be true or false.");
    else if (given->compatibility == COMPATIBILITY_LEVEL_UNSET &&
             (schema_member_is_set(c->body, "compatibility") || !has_other_setting))
        rest_fail(c, REST_INVALID_COMPATIBILITY,
                  "Invalid compatibility level. Valid values are none, backward, forward, full, "
                  "backward_transitive, forward_transitive, and full_transitive");
    return c->status == 0;
}

/* The readers of an alias may read its target, so the client must control both subjects. */
static bool may_set_alias(struct rest_call *c, struct slice target)
{
    const char *problem = subject_name_problem(target);
    if (c->subject.n == 0 || slice_equal(target, c->subject))
        problem = "an alias leads from one subject to another";
    if (problem != NULL)
        rest_fail(c, REST_INVALID_SUBJECT, "The alias is not valid: %s.", problem);
    else if (schemas_outside_referrer(c->store, c->subject, VERSIONS_ALL) != 0)
        rest_fail(c, REST_REFERENCED,
                  "Other schemas refer to subject '%s', and an alias would change what they mean.",
                  c->in.subject);
    return c->status == 0 && rest_authorize(c, ACL_OP_ALTER_CONFIGS, target) &&
           rest_authorize_read(c, target);
}

/* An empty string removes the alias. */
static bool read_alias(struct rest_call *c, struct stored_alias_array *out)
{
    const char *given = json_string_value(json_object_get(c->body, "alias"));
    if (given == NULL && schema_member_is_set(c->body, "alias"))
        rest_fail(c, REST_BAD_REQUEST, "'alias' must be a string.");
    if (given == NULL || (given[0] == '\0' && alias_target(c).n == 0)) return c->status == 0;
    out->at = arena_alloc(&c->arena, sizeof *out->at);
    out->at[out->n++] =
        (struct stored_alias){ c->subject, subject_without_context(slice_of_text(given)) };
    return given[0] == '\0' || may_set_alias(c, out->at->target);
}

static bool read_restriction(struct rest_call *c, uint8_t *out)
{
    const json_t *given = json_object_get(c->body, SETTING_RESTRICTION);
    if (!schema_member_is_set(c->body, SETTING_RESTRICTION)) return true;
    if (c->subject.n > 0 || !json_is_boolean(given))
        rest_fail(c, REST_BAD_REQUEST,
                  "'" SETTING_RESTRICTION "' is a global setting, and must be true or false.");
    *out = json_is_true(given) ? REGISTRATION_CHANGE_RESTRICTED : REGISTRATION_CHANGE_OPEN;
    return c->status == 0;
}

/* Adds a member of the request to the response and to the audit event. */
static void echo_setting(struct rest_call *c, const char *name, json_t *reply)
{
    json_t *value = json_object_get(c->body, name);
    const char *text = json_is_true(value) ? "true" : "false";
    json_object_set(reply, name, value);
    c->at.audit_detail = arena_printf(&c->arena, "%s %s=%s", c->at.audit_detail, name,
                                      json_is_string(value) ? json_string_value(value) : text);
}

static void put_config(struct rest_call *c)
{
    struct stored_subject given = { 0 }, row = schemas_subject(c->store, c->subject);
    struct metadata_command_change_schemas change = { .subjects = { .at = &row, .n = 1 } };
    if (!read_config(c, &given) || !read_alias(c, &change.aliases) ||
        !read_restriction(c, &change.registration))
        return;
    if (given.compatibility != COMPATIBILITY_LEVEL_UNSET) row.compatibility = given.compatibility;
    if (given.normalization != SCHEMA_NORMALIZATION_UNSET) row.normalization = given.normalization;
    c->at.audit_detail =
        arena_printf(&c->arena, "set compatibility=%s normalize=%s",
                     compatibility_level_name(row.compatibility),
                     row.normalization == SCHEMA_NORMALIZATION_ON ? "true" : "false");
    if (!rest_may_write(c) || !has_room(c, &row)) return;
    json_t *reply = config_json("compatibility", given);
    if (change.aliases.n > 0) echo_setting(c, "alias", reply);
    if (change.registration != REGISTRATION_CHANGE_UNCHANGED)
        echo_setting(c, SETTING_RESTRICTION, reply);
    rest_propose(c, change, reply);
}

void rest_put_config(struct rest_call *c)
{
    start_change(c, put_config);
}

/* A restricted registration stays, because tools that reset the level do not know that setting. */
static void delete_config(struct rest_call *c)
{
    struct stored_subject row = schemas_subject(c->store, c->subject);
    c->at.audit_detail = "reset compatibility";
    if (!rest_may_write(c)) return;
    if (!has_config(c, &row)) {
        rest_fail(c, REST_NO_SUBJECT, "Subject '%s' has no configuration of its own.",
                  c->in.subject);
        return;
    }
    row.compatibility = COMPATIBILITY_LEVEL_UNSET;
    row.normalization = SCHEMA_NORMALIZATION_UNSET;
    struct stored_alias removal = { c->subject, slice_of_text("") };
    rest_propose(c,
                 (struct metadata_command_change_schemas){
                     .subjects = { .at = &row, .n = 1 },
                     .aliases = { .at = &removal, .n = alias_target(c).n > 0 } },
                 stored_config_json(c, rest_settings(c)));
}

void rest_delete_config(struct rest_call *c)
{
    start_change(c, delete_config);
}

/* ---- /mode ---- */

static json_t *mode_json(enum registry_mode mode)
{
    return json_pack("{s:s}", "mode", registry_mode_name(mode));
}

void rest_get_mode(struct rest_call *c)
{
    if (!authorize_reading(c)) return;
    enum registry_mode own = schemas_subject(c->store, c->subject).mode;
    if (c->subject.n == 0 || c->in.default_to_global)
        rest_reply(c, mode_json(rest_settings(c).mode));
    else if (own != REGISTRY_MODE_UNSET)
        rest_reply(c, mode_json(own));
    else
        rest_fail(c, REST_NO_MODE, "Subject '%s' does not have subject-level mode configured",
                  c->in.subject);
}

static bool may_begin_import(struct rest_call *c)
{
    bool has_versions = c->subject.n > 0 ? rest_has_versions(c, c->subject, VERSIONS_LIVE)
                                         : schemas_state(c->store).versions > 0;
    if (c->in.force || !has_versions || rest_settings(c).mode == REGISTRY_MODE_IMPORT) return true;
    rest_fail(c, REST_NOT_PERMITTED,
              "Cannot import since found existing subjects. Set force=true to import beside them.");
    return false;
}

static void put_mode(struct rest_call *c)
{
    struct stored_subject row = schemas_subject(c->store, c->subject);
    row.mode = registry_mode_parse(json_string_value(json_object_get(c->body, "mode")));
    bool is_import = row.mode == REGISTRY_MODE_IMPORT;
    if (row.mode == REGISTRY_MODE_UNSET) {
        rest_fail(
            c, REST_INVALID_MODE,
            "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.");
        return;
    }
    if (is_import && !rest_authorize(c, ACL_OP_ALTER_CONFIGS, SLICE_NULL)) return;
    c->at.audit_detail = arena_printf(&c->arena, "set mode=%s", registry_mode_name(row.mode));
    if (rest_may_change(c) && has_room(c, &row) && (!is_import || may_begin_import(c)))
        propose(c, &row, mode_json(row.mode));
}

void rest_put_mode(struct rest_call *c)
{
    start_change(c, put_mode);
}

static void delete_mode(struct rest_call *c)
{
    struct stored_subject row = schemas_subject(c->store, c->subject);
    c->at.audit_detail = "reset mode";
    if (!rest_may_change(c)) return;
    if (c->subject.n > 0 && row.mode == REGISTRY_MODE_UNSET) {
        rest_fail(c, REST_NO_SUBJECT, "Subject '%s' has no mode of its own.", c->in.subject);
        return;
    }
    row.mode = REGISTRY_MODE_UNSET;
    propose(c, &row, mode_json(rest_settings(c).mode));
}

void rest_delete_mode(struct rest_call *c)
{
    start_change(c, delete_mode);
}
