/* The routes that delete versions. Applying the command checks that nothing refers to them. */
#include "controller/registry/handlers.h"
#include "controller/registry/permissions.h"

/* Every controller applies a command in one iteration of its event loop. */
enum { VERSIONS_PER_COMMAND = 250 };

static const char *verb_of(const struct rest_call *c)
{
    return c->in.permanent ? "delete permanently" : "delete";
}

static enum version_filter affected_versions(const struct rest_call *c)
{
    return c->in.permanent ? VERSIONS_ALL : VERSIONS_LIVE;
}

static void reply_with_deleted_versions(struct rest_call *c)
{
    print_open(&c->out, '[');
    for (size_t i = c->at.deleted_versions.n; i-- > 0;)
        print_int(&c->out, c->at.deleted_versions.at[i]);
    print_char(&c->out, ']');
    c->status = 200;
}

/* Deletes from at.version downwards, because a version may refer to an older one of its subject. */
static void delete_some_versions(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    struct version_deletion rows[VERSIONS_PER_COMMAND];
    struct stored_subject no_settings = { .subject = c->subject };
    struct metadata_command_change_schemas change = { .deletions.at = rows,
                                                      .subjects.at = &no_settings };
    bool has_more = true;
    while (has_more && change.deletions.n < VERSIONS_PER_COMMAND) {
        rows[change.deletions.n++] =
            (struct version_deletion){ c->subject, v->version, .is_permanent = c->in.permanent };
        ARRAY_APPEND(&c->at.deleted_versions, v->version);
        has_more =
            schemas_version_at_most(c->store, c->subject, v->version - 1, affected_versions(c), v);
    }
    if (c->in.permanent && !has_more) change.subjects.n = 1;
    c->at.after_commit = has_more ? delete_some_versions : reply_with_deleted_versions;
    if (c->route->is_dry_run)
        rest_continue(c, c->at.after_commit);
    else
        rest_propose(c, change, NULL);
}

/* A reference must stop the deletion before its first command. */
static void delete_all_versions(struct rest_call *c)
{
    int32_t referrer = schemas_outside_referrer(c->store, c->subject, affected_versions(c));
    if (referrer != 0) {
        rest_fail(c, REST_REFERENCED,
                  "One or more references exist to subject '%s'. First delete the versions that "
                  "have schema %d%s.",
                  c->in.subject, referrer, c->in.permanent ? " permanently" : "");
        return;
    }
    bool exists =
        rest_find_version(c, c->subject, VERSION_LATEST, affected_versions(c), &c->at.version);
    ASSERT(exists);
    delete_some_versions(c);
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
        delete_all_versions(c);
    }
}

void rest_delete_subject(struct rest_call *c)
{
    if (rest_authorize(c, ACL_OP_DELETE, c->subject)) rest_lock(c, LOCK_CHANGE, delete_subject);
}

static void preview_version_deletion(struct rest_call *c)
{
    int32_t referrer = schemas_next_referrer(c->store, &c->at.version, affected_versions(c), 0);
    if (referrer == 0)
        rest_reply(c, json_integer(c->at.version.version));
    else
        rest_fail(
            c, REST_REFERENCED,
            "Schema %d refers to version %d of subject '%s'. First delete the versions that have it%s.",
            referrer, c->at.version.version, c->in.subject, c->in.permanent ? " permanently" : "");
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
    } else if (c->route->is_dry_run) {
        preview_version_deletion(c);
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
