/* fake_controller -- a process of the simulated world that answers our control protocol as a test
 * tells it: a real service on a real listener, with handlers of the test's. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_AGENT_FAKE_CONTROLLER_H
#define FLOTILLA_TESTS_UNIT_BROKER_AGENT_FAKE_CONTROLLER_H

#include <assert.h>
#include <string.h>

#include "common/rpc/hello.h"
#include "common/rpc/service.h"
#include "proto/gen/api.h"
#include "tests/sim/env/env_sim.h"

struct fake_controller {
    struct sim_process *process;
    struct env *env;
    struct account account;
    struct metrics *metrics;
    struct service *service;
    struct identity identity;
    struct acquaintances *known;
    int hellos;
    const char *refuses; /* every hello, with these words; NULL = none */
    void *test;          /* the handlers' */
};

static inline struct fake_controller *fake_of(const struct request *r)
{
    return service_owner(r->service);
}

static inline enum status fake_authorize(void *owner, const struct request *r, struct err *err)
{
    return STATUS_OK;
}

static inline const char *fake_may_greet(void *arg, const struct greeting *theirs,
                                         const struct caller *caller)
{
    return ((struct fake_controller *)arg)->refuses;
}

static inline void fake_caller_gone(void *owner, struct caller *caller)
{
    struct fake_controller *c = owner;
    if (caller->said_hello) acquaintances_disconnected(c->known, &caller->greeting);
}

static inline void fake_handle_hello(struct request *take_r)
{
    struct fake_controller *c = fake_of(take_r);
    struct greeting theirs;
    enum greeting_news news;
    c->hellos++;
    hello_answer(take_r, &c->identity, c->known, fake_may_greet, c, &theirs, &news);
}

/* Rows sorted by key. Listens on port 9190 of the process's host. */
static inline void fake_controller_open(struct fake_controller *c, struct sim_process *p,
                                        const struct api_row *rows, size_t rows_n,
                                        struct uuid cluster_id, void *test)
{
    struct err err = { { 0 } };
    *c = (struct fake_controller){ .process = p, .env = sim_process_env(p), .test = test };
    account_init(&c->account, MIB(64));
    c->metrics = metrics_new();
    c->known = acquaintances_new(c->env);
    c->identity = (struct identity){ .process = { 1, PROCESS_CONTROLLER },
                                     .cluster_id = cluster_id,
                                     .folder_id = { { 0xee } },
                                     .boot = sim_process_incarnation(p),
                                     .draw = 77 };
    c->service = service_new(&(struct service_opts){ .env = c->env,
                                                     .account = &c->account,
                                                     .metrics = c->metrics,
                                                     .rows = rows,
                                                     .rows_n = rows_n,
                                                     .owner = c,
                                                     .authorize = fake_authorize,
                                                     .on_caller_gone = fake_caller_gone });
    struct service_listener_opts lo = { .name = "control", .kind = LISTENER_CONTROL };
    strcpy(lo.at.host, "0.0.0.0");
    lo.at.port = 9190;
    lo.limits.frame_bytes_max = LIMIT_PEER_FRAME_BYTES;
    enum status s = service_listen(c->service, &lo, NULL, &err);
    assert(s == STATUS_OK);
    (void)s;
}

static inline void fake_on_closed(void *arg)
{
    *(bool *)arg = true;
}

static inline void fake_controller_close(struct fake_controller *c, struct sim *sim)
{
    bool is_closed = false;
    service_close(c->service, fake_on_closed, &is_closed);
    for (int i = 0; i < 100 && !is_closed; i++) sim_run_for(sim, 100);
    assert(is_closed);
    service_free(c->service);
    acquaintances_free(c->known);
    metrics_free(c->metrics);
}

#endif
