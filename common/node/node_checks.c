#include "common/node/node_checks.h"

#include <stdio.h>

#include "common/node/directory_check.h"

/* ---- the checks ---- */

static const char *check_address(struct node *n, struct process_id process, const struct env_ip *ip)
{
    return n->program->check_address != NULL ? n->program->check_address(n->owner, process, ip)
                                             : NULL;
}

static const char *check_certificate(const struct node *n, const struct secure_peer *peer)
{
    if (secure_peer_is_node(peer)) return NULL;
    if (secure_peer_is_encrypted(peer)) return "the connection has no node certificate";
    return secure_mode_of(n->env) == SECURE_REQUIRE ? "the connection does not use TLS" : NULL;
}

static const char *check_id(struct node *n, const struct greeting *theirs,
                            const struct caller *caller)
{
    char certified[SECURE_PEER_TEXT_SIZE];
    if (!secure_peer_is_node(&caller->secure) || secure_peer_is(&caller->secure, theirs->process))
        return n->program->may_greet(n->owner, theirs, caller);
    snprintf(n->refusal, sizeof n->refusal,
             "its certificate is that of %.32s, but its Hello names another node",
             secure_peer_text(&caller->secure, certified));
    return n->refusal;
}

static const char *count_failure(struct node *n, enum node_check check, const char *why)
{
    n->failed_checks[check] += why != NULL;
    return why;
}

const char *node_check_hello(struct node *n, const struct greeting *theirs,
                             const struct caller *caller)
{
    const char *why =
        count_failure(n, NODE_CHECK_ADDRESS, check_address(n, theirs->process, &caller->ip));
    if (why == NULL)
        why = count_failure(n, NODE_CHECK_CERTIFICATE, check_certificate(n, &caller->secure));
    if (why == NULL) why = count_failure(n, NODE_CHECK_ID, check_id(n, theirs, caller));
    return why;
}

bool node_is_authentic(struct node *n, struct process_id process, const struct caller *caller)
{
    return (process.role == PROCESS_BROKER || process.role == PROCESS_CONTROLLER) &&
           check_address(n, process, &caller->ip) == NULL &&
           check_certificate(n, &caller->secure) == NULL &&
           (!secure_peer_is_node(&caller->secure) || secure_peer_is(&caller->secure, process));
}

/* ---- changes of the settings ---- */

static void close_if_address_is_forbidden(void *arg, struct connection *c)
{
    const struct caller *caller = connection_user(c);
    if (caller->said_hello && check_address(arg, caller->greeting.process, &caller->ip) != NULL)
        connection_close(c);
}

static void close_forbidden(void *arg, struct listener *l)
{
    struct node *n = arg;
    if (!listener_is_internal(l)) return;
    if (secure_mode_of(n->env) == SECURE_REQUIRE) listener_close_plaintext(l);
    listener_each(l, close_if_address_is_forbidden, n);
}

void node_checks_configure(struct node *n, const struct node_checks_opts *opts)
{
    struct secure *secure = n->env->secure;
    if (secure != NULL) {
        secure->is_revoked = opts->is_revoked;
        secure->is_node_address = opts->is_node_address;
        secure->owner = n->owner;
    }
    service_each_listener(n->service, close_forbidden, n);
    n->identity.security.authorization = opts->authorization;
    node_checks_refresh(n);
    mesh_greet(n->mesh);
    directory_check_show_certificate(n->check);
}

static void count_plaintext(void *arg, struct listener *l)
{
    struct security_status *status = arg;
    int32_t count = (int32_t)listener_plaintext_connections(l);
    if (listener_is_internal(l))
        status->plaintext_node_connections += count;
    else
        status->plaintext_client_connections += count;
}

static void find_full(void *name, struct listener *l)
{
    if (listener_was_full(l)) *(const char **)name = listener_name(l);
}

void node_checks_refresh(struct node *n)
{
    const struct secure *secure = n->env->secure;
    const struct security_status *before = &n->identity.security;
    struct security_status status = { .authorization = before->authorization,
                                      .token_use = before->token_use,
                                      .groups_claim_crc = before->groups_claim_crc,
                                      .is_config_invalid = before->is_config_invalid };
    memcpy(status.restart_options, before->restart_options, sizeof status.restart_options);
    if (secure != NULL) {
        status.tls_mode = (uint8_t)secure->mode;
        status.has_reload_failed = secure->has_reload_failed;
        status.certificate_expires_ms = secure->expires_ms;
        slice_to_text(slice_of_text(secure->expiring_file), status.certificate_file,
                      sizeof status.certificate_file);
    }
    status.is_configured = status.authorization != 0 || status.tls_mode != SECURE_OFF ||
                           status.has_reload_failed || status.certificate_expires_ms != 0;
    if (status.is_configured) service_each_listener(n->service, count_plaintext, &status);
    const char *full = env_now_us(n->env) < n->http_limit.until_us ? n->http_limit.listener : "";
    service_each_listener(n->service, find_full, &full);
    slice_to_text(slice_of_text(full), status.full_listener, sizeof status.full_listener);
    n->identity.security = status;
}

/* ---- metrics ---- */

static void add_rejected_certificates(void *arg, struct listener *l)
{
    if (listener_is_internal(l))
        *(uint64_t *)arg += listener_handshake_stats(l)->failed[SECURE_FAILED_CERTIFICATE] +
                            listener_handshake_stats(l)->failed[SECURE_FAILED_PLAINTEXT];
}

static void emit_failed_checks(void *arg, struct metrics_reading *into)
{
    static const char *const names[NODE_CHECKS] = { "address", "certificate", "id" };
    struct node *n = arg;
    for (size_t i = 0; i < NODE_CHECKS; i++) {
        uint64_t count = n->failed_checks[i];
        if (i == NODE_CHECK_CERTIFICATE)
            service_each_listener(n->service, add_rejected_certificates, &count);
        metrics_emit(into, &names[i], (double)count);
    }
}

static void emit_handshakes_of(void *into, struct listener *l)
{
    static const char *const failures[SECURE_FAILURES] = {
        [SECURE_FAILED_CLOSED] = "closed",
        [SECURE_FAILED_PLAINTEXT] = "plaintext",
        [SECURE_FAILED_CERTIFICATE] = "certificate",
        [SECURE_FAILED_PROTOCOL] = "protocol",
    };
    const struct handshake_stats *stats = listener_handshake_stats(l);
    const char *name = listener_name(l);
    metrics_emit(into, (const char *const[]){ name, "success" }, (double)stats->succeeded);
    metrics_emit(into, (const char *const[]){ name, "timeout" }, (double)stats->timed_out);
    for (size_t i = 0; i < SECURE_FAILURES; i++)
        metrics_emit(into, (const char *const[]){ name, failures[i] }, (double)stats->failed[i]);
}

static void emit_handshakes(void *arg, struct metrics_reading *into)
{
    service_each_listener(((struct node *)arg)->service, emit_handshakes_of, into);
}

static void emit_plaintext_of(void *into, struct listener *l)
{
    const char *name = listener_name(l);
    metrics_emit(into, &name, (double)listener_plaintext_connections(l));
}

static void emit_plaintext(void *arg, struct metrics_reading *into)
{
    service_each_listener(((struct node *)arg)->service, emit_plaintext_of, into);
}

void node_checks_open(struct node *n)
{
    static const char *const check[] = { "check" }, *const labels[] = { "listener", "result" };
    metrics_read(
        n->metrics, METRIC_COUNTER, "node_check_failures_total",
        "Callers that the control listener rejected, by check: address, certificate or id.", check,
        1, emit_failed_checks, n);
    metrics_read(n->metrics, METRIC_COUNTER, "tls_handshakes_total",
                 "Incoming TLS handshakes, by listener and result.", labels, 2, emit_handshakes, n);
    metrics_read(n->metrics, METRIC_GAUGE, "listener_plaintext_connections",
                 "Open connections without TLS, by listener.", labels, 1, emit_plaintext, n);
}
