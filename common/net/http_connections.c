#include "common/net/http_connections.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define EVICTED UINT64_MAX

bool http_connection_set_idle(struct http_connection *c, uint64_t since_us)
{
    uint_fast64_t old = atomic_load(&c->idle_since_us);
    return old != EVICTED && atomic_compare_exchange_strong(&c->idle_since_us, &old, since_us);
}

void http_connection_await_late_close(struct http_connection *c)
{
    enum { SILENT_US = 1000000, MARGIN_MS = 2, WAIT_MS_MAX = 250 };
    c->may_be_late = env_clock_us(c->all->opts->env) - c->responded_us >= SILENT_US;
    if (!c->may_be_late) return;
    /* The client sends its FIN only when the request is acknowledged. A failure of either call only
     * makes the wait less exact. */
    struct tcp_info info = { 0 };
    (void)setsockopt(c->socket, IPPROTO_TCP, TCP_QUICKACK, &(int){ 1 }, sizeof(int));
    (void)getsockopt(c->socket, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){ sizeof info });
    uint32_t round_trip_us = info.tcpi_min_rtt != UINT32_MAX ? info.tcpi_min_rtt : 0;
    uint32_t wait_ms = MARGIN_MS + round_trip_us / 1000 * 3 / 2;
    (void)poll(&(struct pollfd){ .fd = c->socket, .events = POLLRDHUP }, 1,
               wait_ms < WAIT_MS_MAX ? (int)wait_ms : WAIT_MS_MAX);
}

bool http_connection_has_waited(const struct http_connection *c)
{
    enum { PROMPT_MS = 250 };
    struct tcp_info info = { 0 };
    (void)getsockopt(c->socket, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){ sizeof info });
    return c->may_be_late || info.tcpi_last_data_recv >= PROMPT_MS;
}

void http_connections_add(struct http_connections *all, struct http_connection *c)
{
    c->responded_us = env_clock_us(all->opts->env);
    atomic_init(&c->idle_since_us, c->responded_us);
    c->all = all;
    list_init(&c->node);
    list_push_back(&all->open, &c->node);
    all->open_n++;
}

void http_connections_remove(struct http_connections *all, struct http_connection *c)
{
    if (list_is_linked(&c->node))
        all->open_n--;
    else
        all->closing_n--;
    list_remove(&c->node);
}

/* A NULL address stands for all. */
static bool is_from(const struct http_connection *c, const struct env_ip *ip)
{
    return ip == NULL || memcmp(&c->ip, ip, sizeof *ip) == 0;
}

static bool evict(struct http_connections *all, const struct env_ip *ip)
{
    struct http_connection *oldest;
    uint_fast64_t oldest_us;
    do {
        oldest = NULL;
        oldest_us = env_clock_us(all->opts->env) + 1;
        LIST_FOR_EACH(it, &all->open)
        {
            struct http_connection *c = LIST_ENTRY(it, struct http_connection, node);
            uint64_t since_us = atomic_load(&c->idle_since_us);
            if (since_us >= oldest_us || !is_from(c, ip)) continue;
            oldest = c;
            oldest_us = since_us;
        }
        if (oldest == NULL) return false;
    } while (!atomic_compare_exchange_strong(&oldest->idle_since_us, &oldest_us, EVICTED));
    shutdown(oldest->socket, SHUT_RDWR); /* which wakes its thread */
    http_connections_remove(all, oldest);
    all->closing_n++;
    return true;
}

static bool relieve(struct http_connections *all, const struct env_ip *ip, const char *scope,
                    unsigned limit)
{
    const struct http_opts *o = all->opts;
    char left_out[TRACE_LEFT_OUT_SIZE];
    bool has_room = evict(all, ip);
    if (o->at_limit != NULL) listener_limit_note(o->at_limit, o->env, o->name);
    if (trace_ration_take(&all->log, env_clock_us(o->env), left_out))
        TRACE_WARN(o->env->trace,
                   "listener is at its limit of connections listener=%s limit=%u scope=%s "
                   "closed=%s%s",
                   o->name, limit, scope, has_room ? "longest_idle" : "newest", left_out);
    /* A burst of new connections must not use up the slack before the evicted threads have run. The
     * pause grows from a millisecond to half a second. */
    unsigned half = http_connections_slack(&o->limits) / 2;
    if (all->closing_n > half && all->closing_n <= 2 * half)
        usleep(500U << (10 * (all->closing_n - half) / half));
    return has_room;
}

static bool is_address_full(const struct http_connections *all, const struct env_ip *ip)
{
    unsigned n = 0, limit = all->opts->limits.connections_per_ip;
    if (limit == 0 || all->open_n < limit) return false;
    LIST_FOR_EACH(it, &all->open) n += is_from(LIST_ENTRY(it, struct http_connection, node), ip);
    return n >= limit;
}

bool http_connections_make_room(struct http_connections *all, const struct env_ip *newcomer)
{
    const struct http_limits *limits = &all->opts->limits;
    if (is_address_full(all, newcomer))
        return relieve(all, newcomer, "address", limits->connections_per_ip);
    return all->open_n < limits->connections || relieve(all, NULL, "listener", limits->connections);
}

void http_connections_lack_thread(struct http_connections *all)
{
    (void)relieve(all, NULL, "threads", all->open_n);
}
