#include "controller/cli/views/security_view.h"

#include <stdlib.h>

#include "common/base/time_text.h"
#include "common/security/authorizer.h"
#include "common/tls/pem.h"
#include "common/tls/tls.h"

enum { DAY_MS = 86400000 };

static const struct column columns[] = {
    { "NODE", "node", COLUMN_TEXT },
    { "CLUSTER TLS", "tls_cluster", COLUMN_TEXT },
    { "AUTHORIZATION", "authorization", COLUMN_TEXT },
    { "PLAINTEXT LINKS", "plaintext_links", COLUMN_NUMBER },
    { "PLAINTEXT CLIENTS", "plaintext_clients", COLUMN_NUMBER },
    { "CERTIFICATE EXPIRES", "certificate_expires", COLUMN_TEXT },
    { 0 },
};

static const char *authorization_name(uint8_t mode)
{
    return mode <= AUTHORIZER_ENFORCE ? authorizer_mode_name(mode) : "unknown";
}

static const char *node_name(const struct cluster_status_process_security *p,
                             char out[SECURE_PEER_TEXT_SIZE])
{
    struct secure_peer node =
        secure_peer_of_process((struct process_id){ p->node_id, (enum process_role)p->role });
    return secure_peer_text(&node, out);
}

static json_t *process_tree(const struct cluster_status_process_security *p)
{
    char name[SECURE_PEER_TEXT_SIZE];
    return json_pack(
        "{s:s, s:s, s:s, s:o, s:o, s:s?, s:b}", "node", node_name(p, name), "tls_cluster",
        p->tls_mode <= SECURE_REQUIRE ? secure_mode_name(p->tls_mode) : "unknown", "authorization",
        authorization_name(p->authorization), "plaintext_links",
        show_id(p->is_configured ? p->plaintext_node_connections : -1), "plaintext_clients",
        show_id(p->is_configured ? p->plaintext_client_connections : -1), "certificate_expires",
        p->certificate_expires_ms != 0 ? time_text_of(p->certificate_expires_ms).text : NULL,
        "has_reload_failed", p->has_reload_failed);
}

json_t *security_view_tree(const struct cluster_status_response *s)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < s->security.n; i++)
        json_array_append_new(all, process_tree(&s->security.at[i]));
    return all;
}

static bool expires_soon(int64_t expires_ms, int64_t now_ms)
{
    return expires_ms != 0 && expires_ms < now_ms + (int64_t)TLS_EXPIRY_WARNING_DAYS * DAY_MS;
}

void security_view_add(const struct cluster_status_response *s, struct text *out)
{
    if (s->security.n == 0) return;
    json_t *rows = security_view_tree(s);
    char *table = show_table(rows, columns);
    text_add(out, "\n%s", table);
    free(table);
    json_decref(rows);
}

void security_view_add_own_expiry(const struct secure *own, int64_t now_ms, struct text *out)
{
    if (expires_soon(own->expires_ms, now_ms))
        text_add(out, "warning: a certificate in this command's --certs or --ca expires at %s\n",
                 time_text_of(own->expires_ms).text);
}
