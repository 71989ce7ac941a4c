/* Asking                                            and when it fails
 * 1 ask_start    the deadline runs
 * 2 try          encode, send to the believed       no link, refused: try_next after a pause, once
 *                leader (or to whom it is for)      round all of them
 * 3 on_answer    it leads: done                     it does not: remember the leader it names, try
 *                                                   there at once; nobody named: pause, try the next
 *                                                   link ended after sending, not idempotent:
 *                                                   LEADERSHIP_LOST, the outcome is unknown
 * 4 on_over      the callback, in a turn of its own deadline: TIMED_OUT */
#include "common/rpc/client.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/rpc/login.h"
#include "proto/gen/api.h"

enum { TRY_MS = 5000, PAUSE_MIN_MS = 50, PAUSE_MAX_MS = 250, QUIET_MS = 1000 };
enum { PING_TIMEOUT_MS = 2000 };
enum { LINKS_MAX = 2 * LIMIT_CONTROLLERS }; /* as many as were given, and as many that came later */

struct controller_link {
    struct client *client;
    struct link *link;
    struct link *beside;                /* without hellos, watched: see on_watch */
    struct call look;                   /* on it */
    struct login *login, *login_beside; /* NULL without credentials */
    struct hello hello, ping, age_update;
    bool is_telling_age;
    struct env_timer watch;
    bool is_pinging;
    struct process_id process; /* node_id -1 until its hello said it */
    struct greeting theirs;
    struct hello_refusal refusal;
    bool is_refused; /* by the controller there, with these words */
    bool is_former;  /* it was learned, and is no member's address any more */
};

struct client {
    struct client_opts opts;
    struct controller_link links[LINKS_MAX];
    size_t links_n, given_n;
    size_t leader; /* index of the believed leader */
    int32_t leader_id;
    struct list asks;
    size_t closing;
    bool is_closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static void on_connected(void *owner, struct link *k);
static void on_greeted(struct hello *h, enum status result, const struct greeting *theirs,
                       enum greeting_news news);
static void finish(struct ask *a, enum status result);
static void try(struct ask *a);
static void on_answer(struct call *call, enum status result, struct reader *body);
static void on_pause(struct env_timer *t);
static void on_deadline(struct env_timer *t);
static void on_over(struct env_deferred *d);

static void log_in(void *owner, struct link *k);
static void on_up(void *owner, struct link *k);
static void on_down(void *owner, struct link *k, enum status why);
static void on_watch(struct env_timer *t);
static void on_pinged(struct hello *h, enum status result, const struct greeting *theirs,
                      enum greeting_news news);
static void on_looked(struct call *c, enum status result, struct reader *body);

static const struct link_events with_hello = { .on_connected = on_connected,
                                               .on_up = on_up,
                                               .on_down = on_down };
static const struct link_events without_hello = { .on_up = on_up, .on_down = on_down };
static const struct link_events with_login = { .on_connected = log_in,
                                               .on_up = on_up,
                                               .on_down = on_down };
static const struct link_events no_events = { 0 };

static void link_to(struct client *c, const struct env_address *at)
{
    struct controller_link *cl = &c->links[c->links_n++];
    char name[LIMIT_ADDRESS];
    host_port_text(at->host, at->port, name);
    *cl = (struct controller_link){ .client = c, .process = { -1, PROCESS_CONTROLLER } };
    cl->hello = (struct hello){ .self = c->opts.self, .known = c->opts.known, .cb = on_greeted };
    cl->ping = (struct hello){ .self = c->opts.self, .known = c->opts.known, .cb = on_pinged };
    struct link_opts lo = {
        .env = c->opts.env,
        .account = c->opts.account,
        .name = name,
        .to = *at,
        .events = c->opts.self != NULL ? &with_hello : &without_hello,
        .owner = cl,
        .mode = c->opts.self != NULL ? LINK_KEEP_UP : LINK_ON_DEMAND,
        .frames = LINK_ANSWERS,
        .backoff_min_ms = 50,
        .backoff_max_ms = 1000,
        .silence_ms = 20000, /* long polls are silent */
    };
    cl->login = login_new(c->opts.env, c->opts.credentials);
    if (cl->login != NULL) lo.events = &with_login;
    cl->link = link_new(&lo);
    lo.owner = cl->login_beside = login_new(c->opts.env, c->opts.credentials);
    lo.events = cl->login_beside != NULL ? &login_link_events : &no_events;
    if (c->opts.is_watched && c->opts.self == NULL) cl->beside = link_new(&lo);
}

struct client *client_new(const struct client_opts *opts)
{
    ASSERT(opts->controllers_n >= 1);
    ASSERT(opts->controllers_n <= LIMIT_CONTROLLERS);
    struct client *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->opts = *opts;
    c->leader_id = -1;
    list_init(&c->asks);
    for (size_t i = 0; i < opts->controllers_n; i++) link_to(c, &opts->controllers[i]);
    c->given_n = c->links_n;
    c->opts.controllers = NULL; /* borrowed for this call only */
    return c;
}

static bool is_among(const struct env_address *at, const struct env_address *members, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (members[i].port == at->port && strcasecmp(members[i].host, at->host) == 0) return true;
    return false;
}

static bool is_linked(const struct client *c, const struct env_address *at)
{
    for (size_t i = 0; i < c->links_n; i++)
        if (is_among(at, link_address(c->links[i].link), 1)) return true;
    return false;
}

static const char *refuses(const struct client *c, const struct greeting *theirs)
{
    return c->opts.refuses != NULL ? c->opts.refuses(c->opts.owner, theirs) : NULL;
}

/* A former address may belong to the cluster from which this one was copied. */
static void set_former(struct controller_link *cl, bool is_former)
{
    if (cl->is_former == is_former) return;
    cl->is_former = is_former;
    cl->process.node_id = -1;
    bool keeps_up = !is_former && cl->client->opts.self != NULL;
    link_set_mode(cl->link, keeps_up ? LINK_KEEP_UP : LINK_ON_DEMAND);
    link_cut(cl->link);
    if (keeps_up) link_redial_now(cl->link);
}

/* Without room, one that came later and is no member any more gives its place. */
void client_learn(struct client *c, const struct env_address *members, size_t n)
{
    for (size_t i = c->given_n; i < c->links_n && !c->is_closing; i++)
        set_former(&c->links[i], !is_among(link_address(c->links[i].link), members, n));
    for (size_t i = 0; i < c->links_n && !c->is_closing; i++)
        if (link_is_up(c->links[i].link) && refuses(c, &c->links[i].theirs) != NULL)
            link_cut(c->links[i].link);
    for (size_t i = 0; i < n && !c->is_closing; i++) {
        if (is_linked(c, &members[i])) continue;
        if (c->links_n < LINKS_MAX) {
            link_to(c, &members[i]);
            continue;
        }
        size_t old = c->given_n;
        while (old < c->links_n && !c->links[old].is_former) old++;
        if (old == c->links_n) return;
        link_move(c->links[old].link, &members[i]);
        set_former(&c->links[old], false);
    }
}

static uint64_t seed_draw(const struct client *c)
{
    for (size_t i = 0; i < c->given_n; i++)
        if (link_is_up(c->links[i].link)) return c->links[i].theirs.draw;
    return 0;
}

static void on_connected(void *owner, struct link *k)
{
    struct controller_link *cl = owner;
    cl->hello.seed_draw = seed_draw(cl->client);
    cl->hello.is_learned = cl >= cl->client->links + cl->client->given_n;
    if (cl->is_former)
        link_reject(k, STATUS_CANCELED);
    else
        hello_start(&cl->hello, k);
}

static void log_in(void *owner, struct link *k)
{
    login_start(((struct controller_link *)owner)->login, k);
}

static void trace_refusal(struct controller_link *cl)
{
    if (!hello_refusal_note(&cl->refusal, &cl->hello, env_now_ms(cl->client->opts.env))) return;
    TRACE_WARN(cl->client->opts.env->trace,
               "handshake with controller failed address=%s reason=\"%s\"", link_name(cl->link),
               cl->hello.err.text);
}

static void on_greeted(struct hello *h, enum status result, const struct greeting *theirs,
                       enum greeting_news news)
{
    struct controller_link *cl = CONTAINER_OF(h, struct controller_link, hello);
    struct client *c = cl->client;
    if (c->is_closing || link_state(cl->link) != LINK_HELLO) return;
    if (result == STATUS_OK && theirs->process.role != PROCESS_CONTROLLER) {
        err_set(&h->err, "that address belongs to a broker, not a controller");
        result = STATUS_CONFLICT;
    }
    const char *why = result == STATUS_OK ? refuses(c, theirs) : NULL;
    if (why != NULL) {
        err_set(&h->err, "%s", why);
        result = STATUS_CONFLICT;
    }
    cl->is_refused = result == STATUS_DENIED;
    if (result != STATUS_OK) {
        if (result != STATUS_NOT_READY) trace_refusal(cl);
        link_reject(cl->link, result);
        return;
    }
    cl->process = theirs->process;
    cl->theirs = *theirs;
    cl->refusal.reason.text[0] = '\0';
    link_accept(cl->link);
}

/* ---- signs of life ---- */

static void on_up(void *owner, struct link *k)
{
    struct controller_link *cl = owner;
    if (cl->client->opts.is_watched)
        env_timer_start_coarse(cl->client->opts.env, &cl->watch, QUIET_MS, on_watch);
}

static void on_down(void *owner, struct link *k, enum status why)
{
    struct controller_link *cl = owner;
    env_timer_stop(cl->client->opts.env, &cl->watch);
}

static void on_age_told(struct hello *h, enum status result, const struct greeting *theirs,
                        enum greeting_news news)
{
    CONTAINER_OF(h, struct controller_link, age_update)->is_telling_age = false;
}

/* Makes every controller a witness of this node's data directory, not only the leader. */
static void tell_age(struct controller_link *cl)
{
    const struct client_opts *opts = &cl->client->opts;
    if (cl->is_telling_age) return;
    cl->is_telling_age = true;
    cl->age_update = (struct hello){ .self = opts->self, .known = opts->known, .cb = on_age_told };
    hello_ping(&cl->age_update, cl->link, PING_TIMEOUT_MS);
}

void client_greet(struct client *c)
{
    for (size_t i = 0; i < c->links_n && !c->is_closing; i++)
        if (link_is_up(c->links[i].link)) tell_age(&c->links[i]);
}

/* Only while somebody waits for it. Who says no hello has its answers in order: so it asks beside them. */
static void on_watch(struct env_timer *t)
{
    struct controller_link *cl = CONTAINER_OF(t, struct controller_link, watch);
    struct env *env = cl->client->opts.env;
    env_timer_start_coarse(env, &cl->watch, QUIET_MS, on_watch);
    if (cl->is_pinging || link_requests(cl->link) == 0 ||
        env_now_us(env) - link_heard_us(cl->link) < QUIET_MS * 1000)
        return;
    cl->is_pinging = true;
    if (cl->beside == NULL) {
        hello_ping(&cl->ping, cl->link, PING_TIMEOUT_MS);
        return;
    }
    struct writer w;
    if (link_is_up(cl->beside) && login_is_due(cl->login_beside)) {
        link_cut(cl->beside);
        link_redial_now(cl->beside);
    }
    call_begin(&cl->look, cl->beside, API_API_VERSIONS, 0, &w);
    call_send(&cl->look, &w, PING_TIMEOUT_MS, on_looked);
}

static void leave(struct controller_link *cl, const char *why)
{
    if (cl->client->is_closing || !link_is_up(cl->link)) return;
    TRACE_WARN(cl->client->opts.env->trace,
               "connection closed: the controller is not responding address=%s reason=\"%s\"",
               link_name(cl->link), why);
    link_cut(cl->link);
}

static void on_pinged(struct hello *h, enum status result, const struct greeting *theirs,
                      enum greeting_news news)
{
    struct controller_link *cl = CONTAINER_OF(h, struct controller_link, ping);
    cl->is_pinging = false;
    if (result != STATUS_OK) leave(cl, h->err.text);
}

static void on_looked(struct call *c, enum status result, struct reader *body)
{
    struct controller_link *cl = CONTAINER_OF(c, struct controller_link, look);
    cl->is_pinging = false;
    if (result == STATUS_TIMED_OUT) leave(cl, status_text(result)); /* a refusal is a sign, too */
}

/* ---- one question ---- */

void ask_start(struct client *c, struct ask *a)
{
    a->client = c;
    a->is_over = a->is_calling = false;
    a->pause_ms = PAUSE_MIN_MS;
    a->named = 0;
    a->at = a->is_for_any ? a->at % c->links_n : c->leader;
    a->err = (struct err){ { 0 } };
    a->deadline = a->pause = (struct env_timer){ 0 };
    a->over = (struct env_deferred){ 0 };
    list_init(&a->node);
    list_push_back(&c->asks, &a->node);
    if (c->is_closing) { /* no link is left to ask on */
        finish(a, STATUS_CANCELED);
        return;
    }
    env_timer_start(c->opts.env, &a->deadline, a->timeout_ms, on_deadline);
    env_timer_start(c->opts.env, &a->pause, 0, on_pause);
}

static void on_pause(struct env_timer *t)
{
    try(CONTAINER_OF(t, struct ask, pause));
}

/* Who lost its power said no goodbye: the first that is sent on such a stream is lost, and whether it
 * was executed nobody can tell. What must not be repeated is not entrusted to one that was silent for
 * long: a new one costs a round trip. */
static bool is_doubtful(const struct ask *a, const struct link *k)
{
    return !a->is_idempotent && link_is_up(k) && link_requests(k) == 0 &&
           env_now_us(a->client->opts.env) - link_heard_us(k) >= QUIET_MS * 1000;
}

static void try(struct ask *a)
{
    while (a->client->links[a->at].is_former) a->at = (a->at + 1) % a->client->links_n;
    struct link *k = a->client->links[a->at].link;
    struct writer w;
    bool needs_login =
        link_is_up(k) && link_requests(k) == 0 && login_is_due(a->client->links[a->at].login);
    if (needs_login) link_cut(k);
    if (is_doubtful(a, k)) link_cut(k);
    link_redial_now(k);
    call_begin(&a->call, k, a->api_key, a->version, &w);
    a->encode(a, &w);
    a->is_calling = true;
    call_send(&a->call, &w, a->try_ms != 0 ? a->try_ms : TRY_MS, on_answer);
}

static void pause_then_next(struct ask *a)
{
    struct client *c = a->client;
    a->at = (a->at + 1) % c->links_n;
    env_timer_start(c->opts.env, &a->pause, a->pause_ms, on_pause);
    a->pause_ms = a->pause_ms * 2 < PAUSE_MAX_MS ? a->pause_ms * 2 : PAUSE_MAX_MS;
}

static void finish(struct ask *a, enum status result)
{
    if (a->is_over) return;
    a->is_over = true;
    a->result = result;
    env_timer_stop(a->client->opts.env, &a->deadline);
    env_timer_stop(a->client->opts.env, &a->pause);
    if (a->is_calling)
        call_cancel(&a->call); /* on_answer finishes */
    else
        env_defer(a->client->opts.env, &a->over, on_over);
}

static void maybe_closed(struct client *c)
{
    if (!c->is_closing || c->closing > 0 || !list_is_empty(&c->asks)) return;
    void (*cb)(void *) = c->on_closed;
    c->on_closed = NULL;
    if (cb != NULL) cb(c->on_closed_arg);
}

static void on_over(struct env_deferred *d)
{
    struct ask *a = CONTAINER_OF(d, struct ask, over);
    struct client *c = a->client;
    list_remove(&a->node);
    a->cb(a, a->result, NULL);
    maybe_closed(c);
}

/* The one it names, by the node ids that hellos told; without hellos: ask around. One that was moved has
 * said its id at both addresses, and is where it was learned of last. Who was named before did not lead, or
 * is not believed: then others have their turn, or two that name each other are asked for ever. */
static bool follow_leader(struct ask *a, int32_t leader_id)
{
    struct client *c = a->client;
    size_t found = c->links_n;
    for (size_t i = 0; leader_id >= 0 && i < c->links_n; i++) {
        if (c->links[i].process.node_id != leader_id || i == a->at) continue;
        if (found == c->links_n || link_is_up(c->links[i].link)) found = i;
    }
    if (found == c->links_n) return false;
    bool is_again = a->named == found + 1;
    a->named = is_again ? 0 : found + 1;
    if (is_again) return false;
    a->at = c->leader = found;
    c->leader_id = leader_id;
    return true;
}

static void answered(struct ask *a, struct reader *body)
{
    struct client *c = a->client;
    int32_t leader_id = -1;
    if (!a->is_for_any && a->is_not_leading(a, *body, &leader_id)) {
        err_set(&a->err, "%s is not the controller leader", link_name(c->links[a->at].link));
        if (follow_leader(a, leader_id))
            env_timer_start(c->opts.env, &a->pause, 1, on_pause);
        else
            pause_then_next(a);
        return;
    }
    if (!a->is_for_any) {
        c->leader = a->at;
        c->leader_id = c->links[a->at].process.node_id;
    }
    a->is_over = true;
    env_timer_stop(c->opts.env, &a->deadline);
    list_remove(&a->node);
    a->cb(a, STATUS_OK, body);
    maybe_closed(c);
}

/* A network that forgot the stream tells nobody. */
static void cut_if_dead(struct ask *a)
{
    struct link *k = a->client->links[a->at].link;
    uint64_t silent_us = env_now_us(a->client->opts.env) - link_heard_us(k);
    if (link_request_is_unheard(&a->call.request, k) && silent_us >= PING_TIMEOUT_MS * 1000)
        link_cut(k);
}

/* For whoever wrote down the address. */
static const char *reason(const struct ask *a, enum status result)
{
    const char *tls_problem = link_tls_problem(a->client->links[a->at].link);
    if (tls_problem != NULL) return tls_problem;
    const char *delay = login_delay_reason(a->client->links[a->at].login, result);
    if (delay != NULL) return delay;
    if (result == STATUS_NOT_FOUND) return "unknown host name";
    if (result == STATUS_CLOSED && a->is_for_any)
        return "the peer closed the connection; check that this is a controller's address";
    return status_text(result);
}

static void on_answer(struct call *call, enum status result, struct reader *body)
{
    struct ask *a = CONTAINER_OF(call, struct ask, call);
    a->is_calling = false;
    if (result == STATUS_TIMED_OUT || (a->is_over && a->result == STATUS_TIMED_OUT)) cut_if_dead(a);
    if (a->is_over) {
        env_defer(a->client->opts.env, &a->over, on_over);
        return;
    }
    if (result == STATUS_OK) {
        answered(a, body);
        return;
    }
    struct link *k = a->client->links[a->at].link;
    const struct credentials *credentials = a->client->opts.credentials;
    if (credentials != NULL && credentials->rejection.text[0] != '\0' &&
        !link_request_was_sent(&call->request)) {
        a->err = credentials->rejection;
        finish(a, STATUS_DENIED);
        return;
    }
    err_set(&a->err, "%s: %s", link_name(k), reason(a, result));
    a->needs_tls = link_needs_tls(k);
    if (!a->is_idempotent && link_request_was_sent(&call->request))
        finish(a, STATUS_LEADERSHIP_LOST);
    else
        pause_then_next(a);
}

static void on_deadline(struct env_timer *t)
{
    struct ask *a = CONTAINER_OF(t, struct ask, deadline);
    if (a->err.text[0] == '\0')
        err_set(&a->err, "%s: no response before the timeout",
                link_name(a->client->links[a->at].link));
    finish(a, STATUS_TIMED_OUT);
}

void ask_cancel(struct ask *a)
{
    finish(a, STATUS_CANCELED);
}

/* ---- the end ---- */

static void on_link_closed(void *arg)
{
    struct client *c = arg;
    c->closing--;
    maybe_closed(c);
}

bool client_is_closing(const struct client *c)
{
    return c->is_closing;
}

void client_close(struct client *c, void (*on_closed)(void *arg), void *arg)
{
    c->is_closing = true;
    c->on_closed = on_closed;
    c->on_closed_arg = arg;
    LIST_FOR_EACH_SAFE(node, &c->asks)
    finish(LIST_ENTRY(node, struct ask, node), STATUS_CANCELED);
    c->closing = c->links_n;
    for (size_t i = 0; i < c->links_n; i++) c->closing += c->links[i].beside != NULL;
    for (size_t i = 0; i < c->links_n; i++) {
        link_close(c->links[i].link, on_link_closed, c);
        link_close(c->links[i].beside, on_link_closed, c);
    }
}

void client_free(struct client *c)
{
    for (size_t i = 0; c != NULL && i < c->links_n; i++) {
        login_free(c->links[i].login);
        login_free(c->links[i].login_beside);
    }
    free(c);
}

const char *client_refusal(const struct client *c)
{
    const char *why = NULL;
    for (size_t i = 0; i < c->links_n; i++) {
        if (c->links[i].is_former) continue;
        if (link_is_up(c->links[i].link)) return NULL;
        if (c->links[i].is_refused) why = c->links[i].refusal.reason.text;
        if (why == NULL) why = link_tls_problem(c->links[i].link);
    }
    return why;
}

int32_t client_leader(const struct client *c)
{
    return c->leader_id;
}
