#include "controller/registry/permissions.h"

#include <stdlib.h>

#include "common/security/subject_topic.h"
#include "controller/state/schema_aliases.h"

static struct authorizer_action action_on(enum acl_operation operation, struct slice subject)
{
    if (subject.n == 0)
        return (struct authorizer_action){ .operation = operation,
                                           .resource_type = ACL_RESOURCE_CLUSTER,
                                           .resource_name = slice_of_text(ACL_CLUSTER_NAME) };
    return (struct authorizer_action){ .operation = operation,
                                       .resource_type = ACL_RESOURCE_TOPIC,
                                       .resource_name = subject_topic(subject) };
}

static enum authorizer_verdict verdict_on(const struct rest_call *c, enum acl_operation operation,
                                          struct slice subject)
{
    struct authorizer_action action = action_on(operation, subject);
    return authorizer_decide(c->authorizer, &c->op->client, &action).verdict;
}

static bool uses_topic_of(const struct rest_call *c, struct slice subject)
{
    return verdict_on(c, ACL_OP_READ, subject) == AUTHORIZER_GRANTED ||
           verdict_on(c, ACL_OP_WRITE, subject) == AUTHORIZER_GRANTED;
}

static bool uses_alias_of(const struct rest_call *c, struct slice subject)
{
    struct arena scratch;
    struct stored_alias alias = { .target = subject };
    bool is_used = false;
    arena_init(&scratch, SIZE_MAX);
    while (!is_used && schema_alias_next_of_target(c->store, &scratch, &alias))
        is_used = uses_topic_of(c, alias.subject);
    arena_close(&scratch);
    return is_used;
}

static enum authorizer_verdict verdict_on_reading(const struct rest_call *c, struct slice subject)
{
    if (uses_topic_of(c, subject)) return AUTHORIZER_GRANTED;
    enum authorizer_verdict verdict = verdict_on(c, ACL_OP_DESCRIBE_CONFIGS, SLICE_NULL);
    return verdict != AUTHORIZER_GRANTED && uses_alias_of(c, subject) ? AUTHORIZER_GRANTED
                                                                      : verdict;
}

bool rest_can_read(const struct rest_call *c, struct slice subject)
{
    return verdict_on_reading(c, subject) != AUTHORIZER_DENIED;
}

bool rest_is_granted_reading(const struct rest_call *c, struct slice subject)
{
    return verdict_on_reading(c, subject) == AUTHORIZER_GRANTED;
}

bool rest_authorize(struct rest_call *c, enum acl_operation operation, struct slice subject)
{
    struct authorizer_action action = action_on(operation, subject);
    if (authorizer_check(c->authorizer, &c->op->client, &action)) return true;
    rest_fail(c, REST_DENIED, "%s is not authorized: the request needs %s on %s '%.*s'.",
              principal_text(c->op->client.principal), acl_operation_name(operation),
              acl_resource_type_name(action.resource_type), (int)action.resource_name.n,
              (const char *)action.resource_name.at);
    return false;
}

bool rest_authorize_read(struct rest_call *c, struct slice subject)
{
    return verdict_on_reading(c, subject) == AUTHORIZER_GRANTED ||
           rest_authorize(c, ACL_OP_READ, subject);
}

bool rest_authorize_registration(struct rest_call *c)
{
    if (!schemas_registration_is_restricted(c->store))
        return rest_authorize(c, ACL_OP_WRITE, c->subject);
    if (rest_authorize(c, ACL_OP_ALTER_CONFIGS, c->subject))
        return rest_authorize_read(c, c->subject);
    struct slice topic = action_on(ACL_OP_ALTER_CONFIGS, c->subject).resource_name;
    rest_fail(
        c, REST_DENIED,
        "%s is not authorized: registration is restricted, so a new version needs AlterConfigs on Topic '%.*s'. "
        "Have the deployment pipeline register this schema first.",
        principal_text(c->op->client.principal), (int)topic.n, (const char *)topic.at);
    return false;
}

/* ---- reading through references ---- */

static void add_id(struct reach *r, int32_t id)
{
    if (json_object_getn(r->seen, (const char *)&id, sizeof id) != NULL) return;
    json_object_setn_new_nocheck(r->seen, (const char *)&id, sizeof id, json_null());
    ARRAY_APPEND(&r->ids, id);
}

/* A newer copy of the tables may have the schema that grants the access, so a denial counts as a
 * miss. It is reported only once, when it is final. */
static void deny(struct rest_call *c)
{
    const struct reach *r = &c->at.reach;
    bool is_final = c->has_confirmed_leadership;
    if (r->otherwise != NULL && (is_final || rest_can_read(c, r->subject))) {
        rest_continue(c, r->otherwise);
    } else if (r->subject.n > 0 && (is_final || rest_can_read(c, r->subject)) &&
               rest_authorize_read(c, r->subject)) {
        rest_continue(c, r->then); /* `authorization` is `audit` */
    } else if (r->hides_denial || !is_final) {
        rest_fail(c, REST_NO_SCHEMA, "Schema not found");
    }
}

static bool try_version_at_most(struct rest_call *c, int32_t version)
{
    struct reach *r = &c->at.reach;
    if (!schemas_version_at_most(c->store, r->subject, version, rest_filter(c), &c->at.version))
        return false;
    r->tried_version = c->at.version.version;
    r->use = (struct stored_version){ .subject = r->subject, .version = r->tried_version };
    r->is_adding_referrers = true;
    return true;
}

/* A breadth-first search from a schema to its versions, and from a version to the schemas that
 * refer to it. Each step reads one row. */
static void search(struct rest_call *c)
{
    struct reach *r = &c->at.reach;
    if (r->is_adding_referrers) {
        r->referrer = schemas_next_referrer(c->store, &r->use, VERSIONS_ALL, r->referrer);
        r->is_adding_referrers = r->referrer != 0;
        if (r->referrer != 0) add_id(r, r->referrer);
    } else if (r->use.id != 0 && schemas_next_use(c->store, &c->arena, &r->use)) {
        if (verdict_on_reading(c, r->use.subject) == AUTHORIZER_GRANTED) {
            rest_continue(c, r->then);
            return;
        }
        if (r->subject.n == 0) r->subject = r->use.subject;
        r->is_adding_referrers = true;
    } else if (r->done < r->ids.n) {
        r->use = (struct stored_version){ .id = r->ids.at[r->done++] };
    } else if (r->tried_version == 0 || !try_version_at_most(c, r->tried_version - 1)) {
        deny(c);
        return;
    }
    rest_continue(c, search);
}

static struct reach *start_search(struct rest_call *c, rest_step *next)
{
    struct reach *r = &c->at.reach;
    ARRAY_FREE(&r->ids);
    json_decref(r->seen);
    *r = (struct reach){ .seen = json_object(), .then = next };
    rest_continue(c, search);
    return r;
}

void rest_authorize_version(struct rest_call *c, struct slice subject, int32_t version,
                            rest_step *next)
{
    if (verdict_on_reading(c, subject) == AUTHORIZER_GRANTED) {
        rest_continue(c, next);
        return;
    }
    struct reach *r = start_search(c, next);
    r->subject = subject;
    r->use = (struct stored_version){ .subject = subject, .version = version };
    r->is_adding_referrers = true;
}

void rest_authorize_any_version(struct rest_call *c, rest_step *next)
{
    if (rest_is_granted_reading(c, c->subject)) {
        rest_continue(c, next);
        return;
    }
    start_search(c, next)->subject = c->subject;
    try_version_at_most(c, INT32_MAX);
}

void rest_if_denied(struct rest_call *c, rest_step *otherwise)
{
    c->at.reach.otherwise = otherwise;
}

void rest_authorize_id(struct rest_call *c, rest_step *next)
{
    struct reach *r = start_search(c, next);
    r->hides_denial = true;
    if (c->in.id != 0) add_id(r, c->in.id);
    for (int32_t id = 0; (id = schemas_find(c->store, SCHEMA_KEY_GUID, c->in.guid, id)) != 0;)
        add_id(r, id);
}
