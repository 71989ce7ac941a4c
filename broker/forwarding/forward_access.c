#include "broker/forwarding/forward_access.h"

#include <stdio.h>

#include "broker/forwarding/forwarder_impl.h"
#include "broker/metadata/cluster_queues.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "common/config/staging_topic.h"
#include "common/rpc/authorize.h"
#include "common/rpc/gate.h"
#include "common/rpc/service.h"
#include "common/security/access.h"
#include "common/security/copy_path.h"

/* One path, while its owner is checked. */
struct path {
    struct authorizer *authorizer;
    struct copy_owner owner;
    struct authorizer_client client;
    enum copy_path_kind kind;
    const struct acl_set *acls; /* NULL for a redrive, which stays the act of its caller */
    char detail[2 * LIMIT_TOPIC_NAME + 32];
};

/* Null if there is no such entry. */
static struct slice entry_of(const struct config_entry_text *entries, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(entries[i].name, name) == 0) return slice_of_text(entries[i].value);
    return SLICE_NULL;
}

static struct slice topic_entry(const struct cluster_topic *t, const char *name)
{
    return entry_of(t->configs, t->configs_n, name);
}

static struct slice dead_letter_owner(const struct forwarder *f, struct slice group_id)
{
    const struct cluster_group *g = cluster_group(f->opts.cluster, group_id);
    if (g == NULL) return SLICE_NULL;
    return entry_of(g->configs, g->configs_n, copy_path_type(COPY_PATH_DEAD_LETTERS)->owner_entry);
}

static void path_init(struct path *x, const struct forwarder *f, enum copy_path_kind kind,
                      struct slice owner, bool is_redrive)
{
    const struct authenticator *authenticator = gate_authenticator(service_gate(f->opts.service));
    const struct access *access = cluster_access(f->opts.cluster);
    bool is_known = copy_owner_parse(owner, &x->owner);
    x->authorizer = service_authorizer(f->opts.service);
    x->kind = kind;
    x->acls = is_redrive || access == NULL ? NULL : access_acls(access);
    x->client = (struct authorizer_client){
        .principal = &x->owner.principal,
        .ip = &x->owner.ip,
        .is_locked_out =
            !is_known ||
            authenticator_denies(authenticator, is_redrive ? &x->owner.user : &x->owner.principal),
        .api = copy_path_type(kind)->name,
        .restrictions = x->owner.restrictions,
    };
}

static bool owner_may(struct path *x, enum acl_operation operation, struct slice source,
                      struct slice target)
{
    struct authorizer_action action = { .operation = operation,
                                        .resource_type = ACL_RESOURCE_TOPIC,
                                        .resource_name =
                                            operation == ACL_OP_READ ? source : target };
    x->client.restrictions =
        copy_owner_restrictions(&x->owner, x->acls, x->kind, operation, source, target);
    return authorizer_check(x->authorizer, &x->client, &action);
}

static bool may_copy(const struct forwarder *f, enum copy_path_kind kind, struct slice owner,
                     bool is_redrive, const struct cluster_topic *source, struct slice target)
{
    struct path x;
    if (slice_is_null(owner)) return true;
    path_init(&x, f, kind, owner, is_redrive);
    snprintf(x.detail, sizeof x.detail, "copy from %s to %.*s", source->name, (int)target.n,
             (const char *)target.at);
    x.client.detail = x.detail;
    return owner_may(&x, ACL_OP_READ, slice_of_text(source->name), target) &&
           owner_may(&x, ACL_OP_WRITE, slice_of_text(source->name), target);
}

static bool may_copy_staged(const struct forwarder *f, const struct cluster_topic *source,
                            struct slice target)
{
    enum copy_path_kind kind = slice_equal(target, slice_of_text(source->staging_target))
                                   ? COPY_PATH_DELIVERY
                                   : COPY_PATH_CHECK_REQUESTS;
    return may_copy(f, kind, topic_entry(source, copy_path_type(kind)->owner_entry), false, source,
                    target);
}

/* A queue's delayed messages are admitted on the permission of their sender, or else of the owner. They
 * are then the queue's, and do not depend on the user who created it. */
static bool delivers_to_its_queue(const struct forwarder *f, const struct cluster_topic *source,
                                  struct slice target)
{
    const struct cluster_topic *queue = cluster_queue_of_staging(f->opts.cluster, source);
    return queue != NULL && slice_equal_text(target, queue->name);
}

static bool may_feed(const struct forwarder *f, const struct cluster_topic *source,
                     struct slice target)
{
    const struct cluster_topic *t = cluster_topic_by_name(f->opts.cluster, target);
    const struct cluster_topic *delayed = cluster_queue_of_staging(f->opts.cluster, t);
    struct slice queue = delayed != NULL ? slice_of_text(delayed->name) : target;
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* in proportion to the setting */
    const struct subscription *s =
        cluster_subscription(cluster_topic_by_name(f->opts.cluster, queue), source->name, &arena);
    bool may = s != NULL && (s->owner.n == 0 ||
                             may_copy(f, COPY_PATH_DEAD_LETTERS, s->owner, false, source, queue));
    arena_close(&arena);
    return may;
}

bool forward_access_allows(const struct forwarder *f, struct partition *p,
                           const struct forward_intent *intent)
{
    const struct forward_source *type = forwarder_source_of(f, intent);
    const struct cluster_topic *source =
        cluster_topic_by_id(f->opts.cluster, partition_spec(p)->id.topic_id);
    if (source == NULL) return false; /* its settings have not arrived yet */
    if (type->is_feed) return may_feed(f, source, intent->target);
    if (type->owner_of != NULL)
        return may_copy(f, COPY_PATH_DEAD_LETTERS, type->owner_of(intent->context), true, source,
                        intent->target);
    if (type->group_of == NULL && delivers_to_its_queue(f, source, intent->target)) return true;
    if (type->group_of == NULL) return may_copy_staged(f, source, intent->target);
    struct slice owner = dead_letter_owner(f, type->group_of(intent->context));
    return may_copy(f, COPY_PATH_DEAD_LETTERS, owner, false, source, intent->target);
}

bool forward_access_owner_may(const struct forwarder *f, struct slice owner,
                              enum acl_operation operation, enum acl_resource_type type,
                              struct slice name)
{
    struct path x;
    path_init(&x, f, COPY_PATH_DEAD_LETTERS, owner, true);
    x.client.detail = "redrive";
    struct authorizer_action action = { .operation = operation,
                                        .resource_type = type,
                                        .resource_name = name };
    return authorizer_check(x.authorizer, &x.client, &action);
}

bool forward_access_may_create(const struct forwarder *f, struct slice group_id, struct slice topic)
{
    struct path x;
    struct slice owner = dead_letter_owner(f, group_id);
    if (slice_is_null(owner)) return true;
    path_init(&x, f, COPY_PATH_DEAD_LETTERS, owner, false);
    struct authorizer_action on_cluster = { .operation = ACL_OP_CREATE,
                                            .resource_type = ACL_RESOURCE_CLUSTER,
                                            .resource_name = slice_of_text(ACL_CLUSTER_NAME) };
    return authorizer_decide(x.authorizer, &x.client, &on_cluster).verdict == AUTHORIZER_GRANTED ||
           owner_may(&x, ACL_OP_CREATE, SLICE_NULL, topic);
}

/* A producer needs no Allow on the target, which the owner's permission covers. A Deny still holds. */
static bool is_denied_explicitly(const struct request *r, struct slice staging, struct slice target)
{
    struct authorizer_client client = { .principal = &r->principal, .ip = &r->ip };
    if (r->forwarded != NULL) client.origin = r->forwarded->origin;
    return authorizer_denies_onward(service_authorizer(r->service), &client, ACL_OP_WRITE, staging,
                                    target) &&
           !request_may_topic(r, ACL_OP_WRITE, target);
}

const char *forward_access_refuse_staging(const struct forwarder *f, const struct request *r,
                                          struct slice name, struct uuid topic_id)
{
    const struct cluster *cluster = f->opts.cluster;
    const struct cluster_topic *t = slice_is_null(name) ? cluster_topic_by_id(cluster, topic_id)
                                                        : cluster_topic_by_name(cluster, name);
    if (t == NULL || t->staging_target == NULL) return NULL;
    struct slice target = slice_of_text(t->staging_target);
    if (is_denied_explicitly(r, slice_of_text(t->name), target))
        return "An ACL denies the Write permission on the topic that this staging topic delivers to.";
    if (delivers_to_its_queue(f, t, target) &&
        request_may_quietly(r, ACL_OP_WRITE, ACL_RESOURCE_TOPIC, target))
        return NULL;
    if (may_copy_staged(f, t, target)) return NULL;
    struct path x;
    path_init(&x, f, COPY_PATH_DELIVERY,
              topic_entry(t, copy_path_type(COPY_PATH_DELIVERY)->owner_entry), false);
    if (x.client.is_locked_out && x.owner.principal.kind != PRINCIPAL_ANONYMOUS)
        return "The owner of this staging topic is in deny_principals. See `flotilla acl paths`.";
    return "The owner of this staging topic may no longer read it or write to its target. See "
           "`flotilla acl paths`.";
}
