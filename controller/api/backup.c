/* Backup responds with a complete backup file.
 *
 * The database is copied in one turn of the event loop, so no entry and no snapshot from another
 * controller can change it meanwhile. That blocks the loop for a few milliseconds per megabyte. */
#include "proto/gen/backup.h"
#include "common/security/access.h"
#include "controller/api/handlers.h"
#include "controller/state/backup.h"
#include "controller/state/query_mirrors.h"
#include "proto/status_code.h"

static void answer(struct request *take_r, const struct backup_response *a)
{
    request_count_error(take_r, a->error_code);
    REQUEST_RESPOND(take_r, backup, a);
}

void refuse_backup(struct request *take_r, enum status why, const char *text)
{
    struct backup_response a;
    backup_response_init(&a);
    a.error_code = status_code(why);
    a.error_message = slice_of_text(text);
    answer(take_r, &a);
}

/* A backup of it would push the real ones out of any rotation. */
static bool is_wrong_cluster(struct controller *c)
{
    return reconciler_wanted(c->reconciler)->brokers_n == 0 &&
           outsiders_have_foreign_broker(&c->outsiders, c->node.identity.cluster_id,
                                         env_now_ms(c->env));
}

static enum status check(struct request *r, const char **why)
{
    struct controller *c = controller_of(r);
    *why = "this controller is not the leader";
    if (!controller_leads(c)) return STATUS_NOT_LEADER;
    *why = "the principal has no Alter permission on the cluster";
    if (!request_may_cluster(r, ACL_OP_ALTER)) return STATUS_DENIED;
    *why = "this cluster has no brokers, and rejects those of another cluster, so its controllers "
           "have probably lost their data; see flotilla cluster status";
    if (is_wrong_cluster(c)) return STATUS_CONFLICT;
    *why = "it would contain the credentials of users or mirrors, which are sent only over TLS or "
           "loopback; use --certs, or run the command on the controller leader's machine";
    struct store *store = metadata_group_store(c->metadata);
    bool has_secrets =
        access_rows(store_access(store))->credentials.n > 0 || query_mirrors_have_secrets(store);
    return has_secrets && !request_is_confidential(r) ? STATUS_DENIED : STATUS_OK;
}

void serve_backup(struct request *take_r)
{
    const char *why = NULL;
    enum status s = check(take_r, &why);
    if (s != STATUS_OK) {
        refuse_backup(take_r, s, why);
        return;
    }
    struct buf *file = NULL;
    struct controller *c = controller_of(take_r);
    s = backup_make(metadata_group_store(c->metadata), c->config->data, SNAPSHOT_WITH_SECRETS,
                    &file);
    request_audit_change(take_r, ACL_RESOURCE_CLUSTER, SLICE_NULL, "backup", status_code(s));
    if (s != STATUS_OK) {
        refuse_backup(take_r, s,
                      s == STATUS_TOO_BIG
                          ? "the metadata database exceeds the size limit of a backup"
                          : status_text(s));
        return;
    }
    struct backup_response a;
    backup_response_init(&a);
    a.file = buf_slice(file);
    answer(take_r, &a);
    buf_unref(file);
}
