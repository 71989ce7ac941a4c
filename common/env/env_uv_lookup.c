/* Looking names up. At most WIDTH_LOOKUP at once, so that a name server that does not answer holds
 * no thread that jobs need, and each name once, so that one which nobody answers for does not hold up the
 * others. A lookup that was canceled runs to its end: who asks for its name meanwhile gets the answer.
 * While no server answers, a name means what it meant last: else a network that fails for a moment, and its name
 * servers for longer, would part processes that can reach each other. */
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

struct env_uv_lookup {
    struct env_uv *u;
    void (*cb)(void *arg, enum status result, const struct env_ip *ips, size_t n);
    void *arg;
    uv_getaddrinfo_t request;
    struct list node;           /* of those that wait, else unlinked */
    struct env_deferred failed; /* uv did not even start it */
    struct env_timer patience;  /* runs if the name is known */
    char host[256];
};

enum { PATIENCE_MS = 500, NAMES_MAX = 2048 };

struct known_name {
    struct list node;
    char host[256];
    struct env_ip ips[LOOKUP_IPS_MAX];
    size_t n;
};

static void lookup_run(struct env_uv_lookup *l);

static struct env_uv_lookup **place_of(struct env_uv *u, const struct env_uv_lookup *l)
{
    for (size_t i = 0; i < WIDTH_LOOKUP; i++)
        if (u->lookups[i] == l) return &u->lookups[i];
    return NULL;
}

static bool is_looked_up(const struct env_uv *u, const char *host)
{
    for (size_t i = 0; i < WIDTH_LOOKUP; i++)
        if (u->lookups[i] != NULL && strcmp(u->lookups[i]->host, host) == 0) return true;
    return false;
}

static void lookups_advance(struct env_uv *u)
{
    LIST_FOR_EACH_SAFE(it, &u->lookups_waiting)
    {
        struct env_uv_lookup *l = LIST_ENTRY(it, struct env_uv_lookup, node);
        struct env_uv_lookup **place = place_of(u, NULL);
        if (place == NULL) return;
        if (is_looked_up(u, l->host)) continue;
        list_remove(&l->node);
        *place = l;
        lookup_run(l);
    }
}

/* ---- what names meant last ---- */

static struct known_name *known_of(struct env_uv *u, const char *host)
{
    LIST_FOR_EACH(it, &u->names)
    {
        struct known_name *k = LIST_ENTRY(it, struct known_name, node);
        if (strcmp(k->host, host) == 0) return k;
    }
    return NULL;
}

static void remember(struct env_uv *u, const char *host, const struct env_ip *ips, size_t n)
{
    struct known_name *k = known_of(u, host);
    if (k == NULL && u->name_count == NAMES_MAX)
        k = LIST_ENTRY(u->names.next, struct known_name, node);
    if (k == NULL) {
        k = calloc(1, sizeof *k);
        ASSERT(k != NULL);
        list_init(&k->node);
        u->name_count++;
    }
    list_remove(&k->node);
    list_push_back(&u->names,
                   &k->node); /* the first is the one that was not answered for longest */
    snprintf(k->host, sizeof k->host, "%s", host);
    memcpy(k->ips, ips, n * sizeof *ips);
    k->n = n;
}

void env_uv_names_forget(struct env_uv *u)
{
    for (struct list *node; (node = list_pop_front(&u->names)) != NULL;)
        free(LIST_ENTRY(node, struct known_name, node));
}

static void on_patience_over(struct env_timer *t)
{
    struct env_uv_lookup *l = CONTAINER_OF(t, struct env_uv_lookup, patience);
    const struct known_name *k = known_of(l->u, l->host);
    void (*cb)(void *arg, enum status result, const struct env_ip *ips, size_t n) = l->cb;
    void *arg = l->arg;
    if (k == NULL) return; /* one of very many: forgotten meanwhile */
    env_uv_lookup_cancel(l);
    cb(arg, STATUS_OK, k->ips, k->n);
}

/* ---- looking up ---- */

static void lookup_finish(struct env_uv_lookup *l, enum status result, const struct env_ip *ips,
                          size_t n)
{
    struct env_uv *u = l->u;
    struct list same;
    list_init(&same);
    list_push_back(&same, &l->node);
    LIST_FOR_EACH_SAFE(it, &u->lookups_waiting)
    {
        if (strcmp(LIST_ENTRY(it, struct env_uv_lookup, node)->host, l->host) != 0) continue;
        list_remove(it);
        list_push_back(&same, it);
    }
    *place_of(u, l) = NULL;
    for (struct list *node; (node = list_pop_front(&same)) != NULL;) {
        l = LIST_ENTRY(node, struct env_uv_lookup, node);
        env_timer_stop(&u->env, &l->patience);
        if (l->cb != NULL) l->cb(l->arg, result, ips, n);
        free(l);
    }
    lookups_advance(u);
}

/* getaddrinfo says an address once per protocol: each is wanted once, in its order. */
static size_t collect(const struct addrinfo *from, struct env_ip ips[LOOKUP_IPS_MAX])
{
    size_t n = 0;
    for (; from != NULL && n < LOOKUP_IPS_MAX; from = from->ai_next) {
        if (from->ai_family != AF_INET && from->ai_family != AF_INET6) continue;
        env_uv_ip_of_sockaddr(from->ai_addr, &ips[n]);
        bool is_known = false;
        for (size_t i = 0; i < n; i++)
            is_known = is_known || memcmp(ips[i].bytes, ips[n].bytes, sizeof ips[n].bytes) == 0;
        n += !is_known;
    }
    return n;
}

static void on_addrinfo(uv_getaddrinfo_t *request, int error, struct addrinfo *found)
{
    struct env_uv_lookup *l = CONTAINER_OF(request, struct env_uv_lookup, request);
    struct env_ip ips[LOOKUP_IPS_MAX];
    size_t n = error == 0 ? collect(found, ips) : 0;
    uv_freeaddrinfo(found);
    enum status result = env_uv_status_of_dial(error);
    if (result == STATUS_OK && n == 0) result = STATUS_NOT_FOUND;
    if (result == STATUS_OK) remember(l->u, l->host, ips, n);
    const struct known_name *k = known_of(l->u, l->host);
    if (result == STATUS_OK || result == STATUS_NOT_FOUND || k == NULL)
        lookup_finish(l, result, ips, n);
    else
        lookup_finish(l, STATUS_OK, k->ips, k->n);
}

static void on_not_started(struct env_deferred *d)
{
    lookup_finish(CONTAINER_OF(d, struct env_uv_lookup, failed), STATUS_NOT_FOUND, NULL, 0);
}

static void lookup_run(struct env_uv_lookup *l)
{
    struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM };
    /* refused at once only for names that cannot be (too long, invalid IDNA) */
    if (uv_getaddrinfo(&l->u->loop, &l->request, on_addrinfo, l->host, NULL, &hints) != 0)
        env_defer(&l->u->env, &l->failed, on_not_started);
}

struct env_uv_lookup *env_uv_lookup_start(struct env_uv *u, const char *host,
                                          void (*cb)(void *arg, enum status result,
                                                     const struct env_ip *ips, size_t n),
                                          void *arg)
{
    struct env_uv_lookup *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->u = u;
    l->cb = cb;
    l->arg = arg;
    snprintf(l->host, sizeof l->host, "%s", host);
    list_init(&l->node);
    list_push_back(&u->lookups_waiting, &l->node);
    if (known_of(u, host) != NULL)
        env_timer_start(&u->env, &l->patience, PATIENCE_MS, on_patience_over);
    lookups_advance(u);
    return l;
}

void env_uv_lookup_cancel(struct env_uv_lookup *l)
{
    l->cb = NULL;
    env_timer_stop(&l->u->env, &l->patience);
    if (!list_is_linked(&l->node)) return; /* it runs */
    list_remove(&l->node);
    free(l);
}

/* ---- env_resolve: a lookup for its own sake ---- */

struct resolve {
    struct env_resolve *asked;
    struct env_uv_lookup *lookup;
    struct env_deferred canceled;
};

static void on_resolved(void *arg, enum status result, const struct env_ip *ips, size_t n)
{
    struct resolve *op = arg;
    struct env_resolve *r = op->asked;
    free(op);
    r->backend = NULL;
    r->cb(r, result, ips, n);
}

static void on_resolve_canceled(struct env_deferred *d)
{
    on_resolved(CONTAINER_OF(d, struct resolve, canceled), STATUS_CANCELED, NULL, 0);
}

void env_uv_resolve_start(struct env *env, struct env_resolve *r)
{
    struct resolve *op = calloc(1, sizeof *op);
    ASSERT(op != NULL);
    op->asked = r;
    r->backend = op;
    op->lookup = env_uv_lookup_start(env_uv_of(env), r->host, on_resolved, op);
}

void env_uv_resolve_cancel(struct env *env, struct env_resolve *r)
{
    struct resolve *op = r->backend;
    if (op == NULL || op->lookup == NULL) return;
    env_uv_lookup_cancel(op->lookup);
    op->lookup = NULL;
    env_defer(env, &op->canceled, on_resolve_canceled);
}
