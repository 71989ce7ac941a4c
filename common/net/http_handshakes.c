#include "common/net/http_handshakes.h"

#include <gnutls/gnutls.h>
#include <linux/tcp.h>
#include <microhttpd.h>
#include <netinet/in.h>
#include <sys/socket.h>

enum { REPORT_EVERY_MS = 1000 };

static int on_finished(gnutls_session_t session, unsigned type, unsigned when, unsigned is_incoming,
                       const gnutls_datum_t *message)
{
    struct http_connection *c = gnutls_db_get_ptr(session);
    if (is_incoming) c->is_in_handshake = false;
    return 0;
}

void http_handshakes_begin(struct http_connection *c, struct MHD_Connection *connection)
{
    gnutls_session_t session =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
    c->is_in_handshake = true;
    /* libmicrohttpd owns the session's own pointer, but has no session cache. */
    gnutls_db_set_ptr(session, c);
    gnutls_handshake_set_hook_function(session, GNUTLS_HANDSHAKE_FINISHED, GNUTLS_HOOK_POST,
                                       on_finished);
}

/* A load balancer's TCP check sends nothing, and an evicted connection is not its client's fault. */
void http_handshakes_end(struct http_handshakes *all, const struct http_connection *c)
{
    struct tcp_info info = { 0 };
    if (!c->is_in_handshake || !list_is_linked(&c->node)) return;
    (void)getsockopt(c->socket, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){ sizeof info });
    if (info.tcpi_data_segs_in == 0) return;
    pthread_mutex_lock(&all->mutex);
    if (all->failed_n < HTTP_FAILED_HANDSHAKES_MAX) all->failed[all->failed_n++] = c->ip;
    pthread_mutex_unlock(&all->mutex);
}

static void on_report_due(struct env_timer *t)
{
    struct http_handshakes *all = CONTAINER_OF(t, struct http_handshakes, timer);
    pthread_mutex_lock(&all->mutex);
    for (size_t i = 0; i < all->failed_n; i++)
        all->opts->on_handshake_failed(
            all->opts->owner, &all->failed[i],
            "it sent no TLS, rejected the certificate, or shares no TLS version or cipher");
    all->failed_n = 0;
    pthread_mutex_unlock(&all->mutex);
    env_timer_start_coarse(all->opts->env, t, REPORT_EVERY_MS, on_report_due);
}

void http_handshakes_init(struct http_handshakes *all, const struct http_opts *opts)
{
    *all = (struct http_handshakes){ .opts = opts };
    pthread_mutex_init(&all->mutex, NULL);
    if (opts->on_handshake_failed != NULL)
        env_timer_start_coarse(opts->env, &all->timer, REPORT_EVERY_MS, on_report_due);
}

void http_handshakes_close(struct http_handshakes *all)
{
    env_timer_stop(all->opts->env, &all->timer);
    pthread_mutex_destroy(&all->mutex);
}
