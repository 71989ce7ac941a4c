/* The routes /config and /mode. Without a subject in the path, they work on the global settings. */
#include "controller/registry/handlers.h"
#include "controller/registry/permissions.h"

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

static bool has_config(const struct stored_subject *row)
{
    return row->subject.n == 0 || row->compatibility != COMPATIBILITY_LEVEL_UNSET ||
           row->normalization != SCHEMA_NORMALIZATION_UNSET;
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

void rest_get_config(struct rest_call *c)
{
    if (!authorize_reading(c)) return;
    struct stored_subject own = schemas_subject(c->store, c->subject);
    if (c->subject.n == 0 || c->in.default_to_global)
        rest_reply(c, config_json("compatibilityLevel", rest_settings(c)));
    else if (has_config(&own))
        rest_reply(c, config_json("compatibilityLevel", own));
    else
        rest_fail(c, REST_NO_COMPATIBILITY,
                  "Subject '%s' does not have subject-level compatibility configured",
                  c->in.subject);
}

/* Ignoring one of these would silently change what is registered or checked. */
static const char *unsupported_setting(const json_t *body)
{
    static const char *const names[] = { "alias",           "compatibilityGroup",
                                         "defaultMetadata", "overrideMetadata",
                                         "defaultRuleSet",  "overrideRuleSet" };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (schema_member_is_set(body, names[i])) return names[i];
    return NULL;
}

static bool read_config(struct rest_call *c, struct stored_subject *given)
{
    const json_t *normalize = json_object_get(c->body, "normalize");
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
             (schema_member_is_set(c->body, "compatibility") || !json_is_boolean(normalize)))
        rest_fail(c, REST_INVALID_COMPATIBILITY,
                  "Invalid compatibility level. Valid values are none, backward, forward, full, "
                  "backward_transitive, forward_transitive, and full_transitive");
    return c->status == 0;
}

static void put_config(struct rest_call *c)
{
    struct stored_subject given = { 0 }, row = schemas_subject(c->store, c->subject);
    if (!read_config(c, &given)) return;
    if (given.compatibility != COMPATIBILITY_LEVEL_UNSET) row.compatibility = given.compatibility;
    if (given.normalization != SCHEMA_NORMALIZATION_UNSET) row.normalization = given.normalization;
    c->at.audit_detail =
        arena_printf(&c->arena, "set compatibility=%s normalize=%s",
                     compatibility_level_name(row.compatibility),
                     row.normalization == SCHEMA_NORMALIZATION_ON ? "true" : "false");
    if (rest_may_write(c) && has_room(c, &row))
        propose(c, &row, config_json("compatibility", given));
}

void rest_put_config(struct rest_call *c)
{
    start_change(c, put_config);
}

static void delete_config(struct rest_call *c)
{
    struct stored_subject row = schemas_subject(c->store, c->subject);
    c->at.audit_detail = "reset compatibility";
    if (!rest_may_write(c)) return;
    if (!has_config(&row)) {
        rest_fail(c, REST_NO_SUBJECT, "Subject '%s' has no configuration of its own.",
                  c->in.subject);
        return;
    }
    row.compatibility = COMPATIBILITY_LEVEL_UNSET;
    row.normalization = SCHEMA_NORMALIZATION_UNSET;
    propose(c, &row, config_json("compatibilityLevel", rest_settings(c)));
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
