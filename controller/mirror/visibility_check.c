/* 1. Ask Metadata for the operations that the user has on the cluster.
 * 2. If the source does not tell, ask for the cluster's ACLs, which needs the same permission.
 *
 * Without a response, the previous result stays. */
#include "controller/mirror/visibility_check.h"

#include "common/base/assert.h"
#include "common/security/acl.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_acls.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

enum { OPERATIONS_VERSION_MIN = 8, OPERATIONS_VERSION_MAX = 10 };

enum visibility { VISIBILITY_UNKNOWN, VISIBILITY_ALL, VISIBILITY_PARTIAL };

struct visibility_check {
    struct mirror_watch *watch;
    enum visibility visibility;
    uint64_t due_ms; /* UINT64_MAX while it runs */
    struct kafka_call call;
};

struct visibility_check *visibility_check_new(struct mirror_watch *w)
{
    struct visibility_check *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->watch = w;
    return c;
}

void visibility_check_free(struct visibility_check *c)
{
    free(c);
}

/* Copying the ACLs shows the permission already. An operator who names each group knows them. */
static bool is_needed(const struct stored_mirror *m)
{
    const struct mirror_selection *s = &m->selection;
    bool is_open_ended = mirror_selects_group(s, slice_of_text(""));
    for (uint32_t i = 0; i < s->groups.n; i++)
        is_open_ended |= memchr(s->groups.at[i].at, '*', s->groups.at[i].n) != NULL;
    return m->skips_acls && mirror_phase_is_copying(m->phase) && is_open_ended;
}

static void finish(struct visibility_check *c, enum visibility found)
{
    if (found != VISIBILITY_UNKNOWN) c->visibility = found;
    c->due_ms = env_now_ms(c->watch->env) +
                (found == VISIBILITY_UNKNOWN ? TOPICS_EVERY_MS : SETTINGS_EVERY_MS);
}

static void on_acls(struct kafka_call *call, enum status result, void *response)
{
    struct visibility_check *c = CONTAINER_OF(call, struct visibility_check, call);
    const struct describe_acls_response *a = response;
    if (a != NULL && (a->error_code == 0 || a->error_code == KAFKA_SECURITY_DISABLED))
        finish(c, VISIBILITY_ALL);
    else
        finish(c, a != NULL || result == STATUS_UNSUPPORTED_VERSION ? VISIBILITY_PARTIAL
                                                                    : VISIBILITY_UNKNOWN);
}

static void on_operations(struct kafka_call *call, enum status result, void *response)
{
    static const struct describe_acls_request request = { .resource_type = ACL_RESOURCE_CLUSTER,
                                                          .pattern_type = ACL_PATTERN_ANY,
                                                          .operation = ACL_OP_ANY,
                                                          .permission = ACL_PERMISSION_ANY };
    struct visibility_check *c = CONTAINER_OF(call, struct visibility_check, call);
    const struct metadata_response *a = response;
    if (c->watch->is_closing || (a == NULL && result != STATUS_UNSUPPORTED_VERSION)) {
        finish(c, VISIBILITY_UNKNOWN);
    } else if (a != NULL && a->cluster_authorized_operations >= 0) {
        bool may_describe = (a->cluster_authorized_operations & 1 << ACL_OP_DESCRIBE) != 0;
        finish(c, may_describe ? VISIBILITY_ALL : VISIBILITY_PARTIAL);
    } else {
        c->call = (struct kafka_call){ API_DESCRIBE_ACLS, .request = &request, .cb = on_acls };
        kafka_call_start(c->watch->client, &c->call);
    }
}

void visibility_check_step(struct visibility_check *c)
{
    static const struct metadata_request request = { .include_cluster_authorized_operations =
                                                         true };
    struct mirror_watch *w = c->watch;
    if (env_now_ms(w->env) < c->due_ms || w->row.stored.is_paused || !is_needed(&w->row.stored))
        return;
    c->due_ms = UINT64_MAX;
    c->call = (struct kafka_call){ API_METADATA, OPERATIONS_VERSION_MIN, OPERATIONS_VERSION_MAX,
                                   .request = &request, .cb = on_operations };
    kafka_call_start(w->client, &c->call);
}

void visibility_check_list(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_GROUP;
    enum visibility visibility = w->visibility_check->visibility;
    if (!is_needed(&w->row.stored) || visibility == VISIBILITY_ALL) return;
    if (visibility == VISIBILITY_UNKNOWN)
        mirror_inventory_pending(inv, kind, SLICE_NULL,
                                 "it is not known yet whether the source hides any");
    else
        mirror_inventory_not_copied(
            inv, kind, SLICE_NULL, "source_denied",
            "the source may hide some, because its user is not known to have Describe on the cluster. Grant that, or name each group with `flotilla mirror update --group`");
}
