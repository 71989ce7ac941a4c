/* The routes that delete versions. Applying the command checks that nothing refers to them. */
#include "controller/registry/handlers.h"
#include "controller/registry/permissions.h"

static const char *verb_of(const struct rest_call *c)
{
    return c->in.permanent ? "delete permanently" : "delete";
}

static json_t *version_numbers(struct rest_call *c)
{
    json_t *numbers = json_array();
    struct stored_version v = { .subject = c->subject };
    while (schemas_next_version(c->store, &c->arena, &v) && slice_equal(v.subject, c->subject))
        if (c->in.permanent || !v.is_deleted)
            json_array_append_new(numbers, json_integer(v.version));
    return numbers;
}

static void delete_subject(struct rest_call *c)
{
    c->at.audit_detail = verb_of(c);
    if (!rest_may_write(c) || !rest_need_subject(c, VERSIONS_ALL)) return;
    bool is_live = rest_has_versions(c, c->subject, VERSIONS_LIVE);
    if (is_live && c->in.permanent) {
        rest_fail(c, REST_SUBJECT_NOT_SOFT_DELETED,
                  "Subject '%s' was not deleted first before being permanently deleted",
                  c->in.subject);
    } else if (!is_live && !c->in.permanent) {
        rest_fail(c, REST_SUBJECT_SOFT_DELETED,
                  "Subject '%s' was soft deleted. Set permanent=true to delete permanently",
                  c->in.subject);
    } else {
        struct version_deletion all = { .subject = c->subject, .is_permanent = c->in.permanent };
        struct stored_subject no_settings = { .subject = c->subject };
        rest_propose(c,
                     (struct metadata_command_change_schemas){
                         .deletions = { .at = &all, .n = 1 },
                         .subjects = { .at = &no_settings, .n = c->in.permanent ? 1 : 0 } },
                     version_numbers(c));
    }
}

void rest_delete_subject(struct rest_call *c)
{
    if (rest_authorize(c, ACL_OP_DELETE, c->subject)) rest_lock(c, LOCK_CHANGE, delete_subject);
}

static void delete_version(struct rest_call *c)
{
    const struct stored_version *v = &c->at.version;
    bool wants_live = c->in.version == VERSION_LATEST && !c->in.permanent;
    c->at.audit_detail = arena_printf(&c->arena, "%s version=%d", verb_of(c), c->in.version);
    if (!rest_may_write(c) || !rest_need_version(c, wants_live ? VERSIONS_LIVE : VERSIONS_ALL))
        return;
    c->at.audit_detail =
        arena_printf(&c->arena, "%s version=%d id=%d", verb_of(c), v->version, v->id);
    if (!v->is_deleted && c->in.permanent) {
        rest_fail(c, REST_VERSION_NOT_SOFT_DELETED,
                  "Subject '%s' Version %d was not deleted first before being permanently deleted",
                  c->in.subject, v->version);
    } else if (v->is_deleted && !c->in.permanent) {
        rest_fail(
            c, REST_VERSION_SOFT_DELETED,
            "Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently",
            c->in.subject, v->version);
    } else {
        struct version_deletion one = { .subject = c->subject,
                                        .version = v->version,
                                        .is_permanent = c->in.permanent };
        rest_propose(c,
                     (struct metadata_command_change_schemas){
                         .deletions = { .at = &one, .n = 1 } },
                     json_integer(v->version));
    }
}

void rest_delete_version(struct rest_call *c)
{
    if (rest_authorize(c, ACL_OP_DELETE, c->subject)) rest_lock(c, LOCK_CHANGE, delete_version);
}
