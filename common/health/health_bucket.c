/* The problems of tiered storage and its backups. They are warnings, so that an outage of the store
 * does not stop a rolling restart. */
#include "common/health/health.h"

static void add_remedy(struct problems *ps, enum problem_code code, struct remedy_node node,
                       bool needs_claim)
{
    if (code == PROBLEM_BACKUP_WITHOUT_USERS)
        remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_CONTROLLER(-1),
                   "give every controller the same remote.backup_key_file, and keep a copy of it "
                   "away from the cluster and the bucket");
    else if (code == PROBLEM_BUCKET_MISMATCH && strcmp(node.role, "controller") == 0)
        remedy_act(
            ps, REMEDY_RECONFIGURE, node,
            "give all nodes their `remote` options again. To give the bucket up instead, set "
            "log.remote.storage.enable and the topics' remote.storage.enable to false");
    else if (code == PROBLEM_BUCKET_MISMATCH)
        remedy_act(ps, REMEDY_RECONFIGURE, node, "give it the `remote` options of the other nodes");
    else if (code == PROBLEM_BUCKET_FENCED)
        remedy_act(
            ps, REMEDY_RECONFIGURE, node,
            "stop this cluster if a restore has replaced it, or else give it its own remote.prefix");
    else if (code == PROBLEM_BUCKET_FAILING && needs_claim)
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "the store works; do what the message says about `flotilla remote claim`");
    else if (code == PROBLEM_BUCKET_FAILING)
        remedy_act(
            ps, REMEDY_REPAIR, REMEDY_NO_NODE,
            "repair the store or the access to it; `flotilla remote check` tries each request");
    else if (code == PROBLEM_TIERING_FAILING)
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "remove that cause; `flotilla remote status` has the details");
    else
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "remove that cause; `flotilla remote %s` shows what a restore would bring back",
                   code == PROBLEM_BACKUP_UNUSABLE ? "verify" : "status");
}

static void add_finding(struct problems *ps, const struct cluster_status_remote_finding *f)
{
    const struct remedy_node node = { node_role_text(f->role), f->node_id };
    const char *object = problems_text(ps, "%s %d", node.role, node.id);
    const char *message = problems_copy(ps, f->detail);
    enum problem_code code = problem_code_of(f->code);
    if (code == PROBLEM_CODES)
        code = f->topic.n > 0 ? PROBLEM_TIERING_FAILING : PROBLEM_BUCKET_FAILING;
    if (code == PROBLEM_BACKUP_LATE || code == PROBLEM_BACKUP_UNUSABLE ||
        code == PROBLEM_BACKUP_WITHOUT_USERS) {
        object = "";
    } else if (f->topic.n > 0) {
        object = problems_text(ps, "%s-%d", problems_copy(ps, f->topic), f->partition);
        message = problems_text(ps, "%s on broker %d: %s", object, node.id, message);
    } else {
        message = problems_text(ps, "tiered storage on %s: %s", object, message);
    }
    if (problems_add(ps, code, object, "%s", message)) add_remedy(ps, code, node, f->needs_claim);
}

void health_of_bucket(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->remote_findings.n; i++) add_finding(ps, &s->remote_findings.at[i]);
    if (s->backup_error.n > 0 &&
        problems_add(ps, PROBLEM_BACKUP_LATE, "", "the metadata is not backed up to the bucket: %s",
                     problems_copy(ps, s->backup_error)))
        add_remedy(ps, PROBLEM_BACKUP_LATE, REMEDY_NO_NODE, false);
}
