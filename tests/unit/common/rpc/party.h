/* party -- processes of a cluster without its raft: identity, acquaintances, a service with the hello
 * and frames, a mesh. What their meshes told is kept as words: "up 2 down 2 dead 2".
 * The party at address i is host "p<i>"; its control listener is port 9093. */
#ifndef FLOTILLA_TESTS_UNIT_COMMON_RPC_PARTY_H
#define FLOTILLA_TESTS_UNIT_COMMON_RPC_PARTY_H

#include "common/rpc/mesh.h"
#include "common/rpc/service.h"
#include "proto/gen/api.h"
#include "proto/gen/peer_frame.h"
#include "tests/unit/common/rpc/raw.h"

enum { PARTY_MAX = 4, PARTY_PORT = 9093 };

struct world;

/* One incarnation; on the heap, so that a dead one stays as it was. */
struct party {
    struct world *world;
    int at;
    struct env *env;
    struct identity identity;
    struct acquaintances *known;
    struct account account;
    struct metrics *metrics;
    struct service *service;
    struct mesh *mesh;
    const char *refuses; /* what the program says to a hello; NULL: welcome */
    char told[1024];
    struct greeting greeted; /* the newest hello that was accepted from outside */
    enum greeting_news news;
    size_t greetings;
    char frames[4096]; /* what came by peer frames, one after the other */
    size_t frame_bytes;
    enum status opened;
    struct err err;
    bool is_mesh_closed, is_service_closed;
};

struct world {
    struct sim *sim;
    struct sim_process *process[PARTY_MAX + 1];
    struct sim_disk *disk[PARTY_MAX + 1];
    struct party *party[PARTY_MAX + 1]; /* the living one, or the last */
    int32_t node_id[PARTY_MAX + 1];     /* at first the same as the address */
    enum process_role role;             /* of all; brokers unless a test says otherwise */
    const struct api_row *rows;
    size_t rows_n;
    struct sim_process *outside;
    void *user; /* of the test's own rows */
};

static inline void party_tell(struct party *p, const char *word, int32_t node_id)
{
    size_t n = strlen(p->told);
    snprintf(p->told + n, sizeof p->told - n, "%s%s %d", n > 0 ? " " : "", word, node_id);
}

static inline void party_on_up(void *owner, struct process_id id, const struct greeting *theirs)
{
    assert_int_equal(theirs->process.node_id, id.node_id);
    party_tell(owner, "up", id.node_id);
}

static inline void party_on_down(void *owner, struct process_id id, bool proven_dead)
{
    party_tell(owner, proven_dead ? "dead" : "down", id.node_id);
}

static inline void party_on_writable(void *owner, struct process_id id)
{
    party_tell(owner, "writable", id.node_id);
}

static const struct mesh_events party_mesh_events = {
    .on_up = party_on_up,
    .on_down = party_on_down,
    .on_writable = party_on_writable,
};

static inline const char *party_may(void *arg, const struct greeting *theirs,
                                    const struct caller *caller)
{
    return ((struct party *)arg)->refuses;
}

static inline void party_handle_hello(struct request *take_r)
{
    struct party *p = service_owner(take_r->service);
    struct greeting theirs;
    enum greeting_news news;
    if (!hello_answer(take_r, &p->identity, p->known, party_may, p, &theirs, &news)) return;
    p->greeted = theirs;
    p->news = news;
    p->greetings++;
}

static inline void party_handle_frame(struct request *take_r)
{
    struct party *p = service_owner(take_r->service);
    struct peer_frame_request q;
    peer_frame_request_decode(&take_r->body, 0, &take_r->arena, &q);
    assert_int_equal(reader_done(&take_r->body), STATUS_OK);
    struct slice s = records_piece(&q.frame).slice;
    p->frame_bytes += s.n;
    size_t n = strlen(p->frames);
    if (s.n < sizeof p->frames - n) memcpy(p->frames + n, s.at, s.n);
    request_drop(take_r);
}

static const struct api_row party_rows[] = {
    { API_HELLO, API_INTER_BROKER, LISTENER_CONTROL, "hello", party_handle_hello, NULL, "Nothing",
      .is_raw = false },
    { API_PEER_FRAME, API_INTER_BROKER, LISTENER_CONTROL, NULL, party_handle_frame, NULL, "Nothing",
      .is_raw = true },
};

static inline enum status party_authorize(void *owner, const struct request *r, struct err *err)
{
    return STATUS_OK;
}

static inline void party_caller_gone(void *owner, struct caller *c)
{
    struct party *p = owner;
    if (c->said_hello) acquaintances_disconnected(p->known, &c->greeting);
}

static inline void party_open(void *arg)
{
    struct party *p = arg;
    struct world *w = p->world;
    p->env = sim_process_env(w->process[p->at]);
    account_init(&p->account, MIB(64));
    struct process_id self = { w->node_id[p->at], w->role };
    p->opened = identity_open(p->env, "data", self, &p->identity, &p->err);
    if (p->opened != STATUS_OK) return;
    snprintf(p->identity.host, sizeof p->identity.host, "p%d", p->at);
    p->identity.port = PARTY_PORT;
    p->known = acquaintances_new(p->env);
    p->metrics = metrics_new();
    p->mesh = mesh_new(&(struct mesh_opts){ .env = p->env,
                                            .account = &p->account,
                                            .self = &p->identity,
                                            .known = p->known,
                                            .events = &party_mesh_events,
                                            .owner = p });
    p->service = service_new(&(struct service_opts){ .env = p->env,
                                                     .account = &p->account,
                                                     .metrics = p->metrics,
                                                     .rows = w->rows,
                                                     .rows_n = w->rows_n,
                                                     .owner = p,
                                                     .authorize = party_authorize,
                                                     .on_caller_gone = party_caller_gone });
    struct service_listener_opts o = { .name = "control",
                                       .kind = LISTENER_CONTROL,
                                       .at = { .host = "0.0.0.0", .port = PARTY_PORT } };
    p->opened = service_listen(p->service, &o, NULL, &p->err);
}

/* Starts it, anew if it was there before (its process is dead then). */
static inline struct party *party_start(struct world *w, int at)
{
    if (w->party[at] != NULL) sim_process_restart(w->process[at]);
    struct party *p = calloc(1, sizeof *p);
    p->world = w;
    p->at = at;
    w->party[at] = p;
    sim_process_set_root(w->process[at], p, NULL);
    assert_true(sim_process_call(w->process[at], party_open, p));
    return p;
}

/* A fresh process beside the others, with an empty disk. */
static inline struct party *party_add(struct world *w, int at, int32_t node_id)
{
    char name[16];
    snprintf(name, sizeof name, "p%d", at);
    w->disk[at] = sim_disk_new(w->sim, NULL);
    w->process[at] = sim_process_new(w->sim, name, w->disk[at]);
    w->node_id[at] = node_id;
    return party_start(w, at);
}

static inline void party_kill(struct world *w, int at)
{
    sim_process_crash(w->process[at], SIM_KILL);
}

static inline void world_run(struct world *w, uint64_t ms)
{
    sim_run_for(w->sim, ms);
}

static inline struct process_id party_id(struct world *w, int at)
{
    return (struct process_id){ w->node_id[at], w->role };
}

static inline void party_want(struct world *w, int from, int to)
{
    struct env_address at = { .port = PARTY_PORT };
    snprintf(at.host, sizeof at.host, "p%d", to);
    mesh_want(w->party[from]->mesh, party_id(w, to), &at);
}

static inline void party_mesh_closed(void *arg)
{
    ((struct party *)arg)->is_mesh_closed = true;
}

static inline void party_service_closed(void *arg)
{
    ((struct party *)arg)->is_service_closed = true;
}

/* Closes in order and leaves nothing behind. */
static inline void party_end(struct world *w, int at)
{
    struct party *p = w->party[at];
    if (!sim_process_is_alive(w->process[at]) || p->opened != STATUS_OK) return;
    mesh_close(p->mesh, party_mesh_closed, p);
    assert_false(p->is_mesh_closed);
    world_run(w, 20);
    assert_true(p->is_mesh_closed);
    service_close(p->service, party_service_closed, p);
    world_run(w, 20);
    assert_true(p->is_service_closed);
    mesh_free(p->mesh);
    service_free(p->service);
    acquaintances_free(p->known);
    metrics_free(p->metrics);
    identity_close(&p->identity);
    assert_int_equal(p->account.used_bytes, 0);
    sim_process_set_root(w->process[at], NULL, NULL);
    assert_int_equal(sim_process_exit(w->process[at]), 0);
    free(p);
    w->party[at] = NULL;
}

static inline struct world *world_new(int parties)
{
    struct world *w = calloc(1, sizeof *w);
    w->sim = sim_new(1, NULL);
    w->role = PROCESS_BROKER;
    w->rows = party_rows;
    w->rows_n = sizeof party_rows / sizeof *party_rows;
    w->outside = sim_process_new(w->sim, "outside", sim_disk_new(w->sim, NULL));
    for (int i = 1; i <= parties; i++) party_add(w, i, i);
    return w;
}

static inline void world_free(struct world *w)
{
    for (int i = 1; i <= PARTY_MAX; i++)
        if (w->process[i] != NULL) party_end(w, i);
    sim_free(w->sim);
    free(w);
}

#endif
