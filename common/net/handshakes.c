#include "common/net/handshakes.h"

#include <stdlib.h>

#include "common/base/assert.h"

struct pending {
    struct handshakes *all;
    struct list node;
    struct secure_handshake handshake;
    struct env_timer deadline;
    uint64_t accepted_us;
    struct env_ip ip;
    char peer[ENV_PEER_TEXT_SIZE];
};

void handshakes_init(struct handshakes *all, const struct handshakes_opts *opts)
{
    *all = (struct handshakes){ .opts = *opts };
    list_init(&all->pending);
}

bool handshakes_are_needed(const struct handshakes *all)
{
    const struct secure *secure = all->opts.env->secure;
    if (secure == NULL) return false;
    if (all->opts.is_internal) return secure->mode != SECURE_OFF;
    return secure->ops->has_listener(secure, all->opts.listener);
}

static void finish(struct pending *p, struct env_stream *take_stream)
{
    struct handshakes *all = p->all;
    struct env_ip ip = p->ip;
    uint64_t accepted_us = p->accepted_us;
    if (!p->handshake.is_urgent) address_tally_remove(&all->clients, &ip);
    env_timer_stop(all->opts.env, &p->deadline);
    list_remove(&p->node);
    all->count--;
    free(p);
    all->opts.on_ended(all, &ip, accepted_us, take_stream);
}

static void cancel(struct pending *p)
{
    struct secure *secure = p->all->opts.env->secure;
    secure->ops->cancel(secure, &p->handshake);
    finish(p, NULL);
}

static void report_failure(struct pending *p, const char *reason)
{
    struct env *env = p->all->opts.env;
    char left_out[TRACE_LEFT_OUT_SIZE];
    if (trace_ration_take(&p->all->failures, env_now_us(env), left_out))
        TRACE_WARN(env->trace, "TLS handshake failed listener=%s peer=%s reason=\"%s\"%s",
                   p->all->opts.listener, p->peer, reason, left_out);
    if (p->all->opts.on_failed != NULL) p->all->opts.on_failed(p->all, &p->ip, reason);
}

static void on_handshake(struct secure_handshake *h, struct env_stream *take_stream)
{
    struct pending *p = CONTAINER_OF(h, struct pending, handshake);
    if (take_stream != NULL) {
        p->all->stats.succeeded += secure_peer_is_encrypted(secure_peer_of(take_stream));
    } else {
        p->all->stats.failed[h->failure]++;
        if (h->failure != SECURE_FAILED_CLOSED) report_failure(p, h->reason);
    }
    finish(p, take_stream);
}

static void on_deadline(struct env_timer *t)
{
    struct pending *p = CONTAINER_OF(t, struct pending, deadline);
    p->all->stats.timed_out++;
    if (p->handshake.has_input) report_failure(p, "it did not complete within 10 seconds");
    cancel(p);
}

static bool is_from_node(const struct handshakes *all, const struct env_ip *ip)
{
    const struct secure *secure = all->opts.env->secure;
    return all->opts.is_internal && secure->is_node_address != NULL &&
           secure->is_node_address(secure->owner, ip);
}

static struct pending *oldest_silent(struct handshakes *all)
{
    LIST_FOR_EACH(it, &all->pending)
    {
        struct pending *p = LIST_ENTRY(it, struct pending, node);
        if ((env_now_us(all->opts.env) - p->accepted_us) / 1000 < HANDSHAKE_SILENT_MS) break;
        if (!p->handshake.has_input) return p;
    }
    return NULL;
}

static struct pending *oldest_in_excess(struct handshakes *all, const struct env_ip *newcomer)
{
    struct env_ip ip;
    if (!address_tally_find_excess(&all->clients, newcomer, &ip)) return NULL;
    LIST_FOR_EACH(it, &all->pending)
    {
        struct pending *p = LIST_ENTRY(it, struct pending, node);
        if (memcmp(&p->ip, &ip, sizeof ip) == 0) return p;
    }
    UNREACHABLE();
}

bool handshakes_make_room(struct handshakes *all, const struct env_ip *ip)
{
    if (all->count < HANDSHAKES_MAX) return true;
    struct pending *evicted = oldest_silent(all);
    if (evicted == NULL && is_from_node(all, ip)) return true;
    if (evicted == NULL) evicted = oldest_in_excess(all, ip);
    if (evicted == NULL) return false;
    all->stats.timed_out++;
    cancel(evicted);
    return true;
}

void handshakes_start(struct handshakes *all, struct env_stream *take_stream)
{
    struct env *env = all->opts.env;
    struct pending *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->all = all;
    p->accepted_us = env_now_us(env);
    env_stream_peer(take_stream, p->peer, &p->ip);
    p->handshake = (struct secure_handshake){
        .account = all->opts.account,
        .listener = all->opts.is_internal ? NULL : all->opts.listener,
        .is_urgent = is_from_node(all, &p->ip),
        .cb = on_handshake,
    };
    list_init(&p->node);
    list_push_back(&all->pending, &p->node);
    all->count++;
    if (!p->handshake.is_urgent) address_tally_add(&all->clients, &p->ip);
    env_timer_start(env, &p->deadline, HANDSHAKE_DEADLINE_MS, on_deadline);
    env->secure->ops->accept(env->secure, &p->handshake, take_stream);
}

void handshakes_cancel_all(struct handshakes *all)
{
    LIST_FOR_EACH_SAFE(it, &all->pending)
    cancel(LIST_ENTRY(it, struct pending, node));
}
