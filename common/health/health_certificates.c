/* The problems of the nodes' certificates. */

#include "common/base/time_text.h"
#include "common/health/health.h"

enum { DAY_MS = 86400000 };

static void add_expiry(struct problems *ps, enum problem_code code, struct remedy_node node,
                       int64_t expires_ms, struct slice file)
{
    if (problems_add(ps, code, problems_text(ps, "%s-%d", node.role, node.id),
                     "a certificate of %s %d %s at %s%s%s", node.role, node.id,
                     code == PROBLEM_CERTIFICATE_EXPIRED ? "expired" : "expires",
                     time_text_of(expires_ms).text, file.n > 0 ? ", in " : "",
                     problems_copy(ps, file)))
        remedy_act(ps, REMEDY_REPAIR, node, "renew the one %s%s",
                   file.n > 0 ? "in " : "that its metric tls_certificate_expiry_seconds shows",
                   problems_copy(ps, file));
}

bool health_has_lapsed_certificate(const struct cluster_status_response *s, enum node_role role,
                                   int32_t id)
{
    for (uint32_t i = 0; i < s->lapsed_certificates.n; i++)
        if (s->lapsed_certificates.at[i].role == role && s->lapsed_certificates.at[i].node_id == id)
            return true;
    return false;
}

void health_of_certificates(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->lapsed_certificates.n; i++) {
        const struct cluster_status_lapsed_certificate *c = &s->lapsed_certificates.at[i];
        if (c->expired_ms == 0) continue; /* the leader carries the problem from the history */
        add_expiry(ps, PROBLEM_CERTIFICATE_EXPIRED,
                   (struct remedy_node){ node_role_text(c->role), c->node_id }, c->expired_ms,
                   c->file);
    }
    for (uint32_t i = 0; i < s->security.n; i++) {
        const struct cluster_status_process_security *p = &s->security.at[i];
        struct remedy_node node =
            p->role == NODE_ROLE_BROKER ? REMEDY_BROKER(p->node_id) : REMEDY_CONTROLLER(p->node_id);
        int64_t expires_ms = p->certificate_expires_ms;
        if (p->has_reload_failed &&
            problems_add(
                ps, PROBLEM_CERTIFICATE_UNUSABLE, problems_text(ps, "%s-%d", node.role, node.id),
                "%s %d cannot load its certificate files or http_token_file and uses older ones",
                node.role, node.id))
            remedy_act(ps, REMEDY_REPAIR, node,
                       "correct the file that its log names, before it restarts");
        if (expires_ms == 0) continue;
        if (expires_ms <= s->wall_ms)
            add_expiry(ps, PROBLEM_CERTIFICATE_EXPIRED, node, expires_ms, p->certificate_file);
        else if (expires_ms < s->wall_ms + (int64_t)HEALTH_EXPIRY_WARNING_DAYS * DAY_MS)
            add_expiry(ps, PROBLEM_CERTIFICATE_EXPIRING, node, expires_ms, p->certificate_file);
    }
}
