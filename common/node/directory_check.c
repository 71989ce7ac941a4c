/* A round asks every known node for the latest run that it has seen of this data directory. This
 * node compares each with its own present state, so a delayed message proves nothing.
 *
 * 1. A starting node runs one round before it opens a replica. It becomes a member when every
 *    witness has responded or refused the connection, or after ROUND_MS (P10). Until then it
 *    repeats a round that failed early. If it has stalled itself, that time begins again.
 * 2. One proof makes a starting node outdated. It writes the verdict, and its replicas stay closed.
 * 3. A member runs a round whenever a peer rejects it as a copy. It obeys a majority of the
 *    witnesses, or one that accuses no other member. It writes the verdict and restarts.
 *    Otherwise it keeps running, and names the accuser to the controllers.
 * 4. An outdated node keeps asking the controllers, which list it as a problem for that long.
 * 5. The leader's response brings the operator's decision. The node writes it and restarts.
 *
 * If the verdict cannot be written, the node stays out all the same, and tries again.
 *
 * These rules keep a false verdict from doing harm:
 *
 * - A node believes only responses on connections that it has opened to known addresses, with
 *   the usual check of certificates.
 * - In step 3, the single witness must have accused no second member of either role for two
 *   seconds. A machine that was off while the others were restored therefore isolates only
 *   itself, and the status lists the others as node_disputed.
 * - `--recover` is refused while its original responds, and brokers keep no trace of a recovery
 *   on a directory that they know.
 *
 * A member that is proved outdated executes its program again, because its memory cannot be
 * trusted either. A node whose configuration came from a pipe cannot restart itself, and exits
 * instead. */
#include "common/node/directory_check.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/node/old_release.h"
#include "common/node/verdict.h"
#include "common/node/witness.h"
#include "proto/gen/api.h"

enum { ROUND_MS = 2000, PAUSE_MS = 500 };
/* Raising the feature level cannot be undone, and a silent node may still run an old program. */
enum { BEFORE_RAISE_MS = 60000 };
enum {
    PULSE_MS = 100,
    STALL_MS = 500,
    /* An overloaded node must still start beside a dead one. */
    STALLED_ROUNDS_MAX = 5,
};

struct witness_link {
    struct directory_check *check;
    struct process_id process;
    struct link *link;
    struct call call;
    bool is_asking;
    struct witness_link *next;
};

struct directory_check {
    struct node *node;
    struct directory_verdict verdict;
    bool is_verdict_durable;
    struct witness_link *links;
    size_t witnesses, awaited, accusers;  /* of the round; this node is no witness */
    char disputed_by[LIMIT_ADDRESS];      /* the latest accuser of a member */
    bool has_silent_witness, has_stalled; /* in the round */
    unsigned stalled_rounds;
    uint64_t access_version; /* the highest that a witness had while this node was starting */
    uint64_t deadline_ms;    /* a starting node awaits silent witnesses until then */
    struct env_timer pulse;  /* finds the stalls of a starting node */
    uint64_t pulse_ms;
    size_t closing;
    struct env_timer pause;
    bool is_running;
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static void begin_round(struct directory_check *c);

static enum standing standing_of(const struct directory_check *c)
{
    return c->node->identity.standing;
}

static bool may_raise_level(const struct directory_check *c)
{
    const struct node *n = c->node;
    return n->program->feature_level != NULL &&
           identity_is_below_served(&n->identity, n->program->feature_level(n->owner));
}

/* ---- links ---- */

void directory_check_add_witness(struct directory_check *c, struct process_id process,
                                 const char *host, uint16_t port)
{
    static const struct link_events no_events = { 0 };
    const struct process_id *self = &c->node->identity.process;
    bool is_self = process.role == self->role && process.node_id == self->node_id;
    bool is_controller = process.role == PROCESS_CONTROLLER;
    char name[LIMIT_ADDRESS];
    host_port_text(host, port, name);
    if (!is_controller && standing_of(c) == STANDING_OUTDATED) return;
    for (const struct witness_link *w = c->links; w != NULL; w = w->next)
        if (strcmp(link_name(w->link), name) == 0) return;
    struct link_opts opts = { .env = c->node->env,
                              .name = name,
                              .to.port = port,
                              .events = &no_events,
                              .mode = LINK_ON_DEMAND,
                              .frames = LINK_ANSWERS,
                              .peer = is_controller ? LINK_TO_CONTROLLER : LINK_TO_PROCESS,
                              .process = process,
                              .backoff_max_ms = PAUSE_MS,
                              .silence_ms = ROUND_MS,
                              .frame_bytes_max = is_controller ? LIMIT_FRAME_BYTES : MIB(1) };
    snprintf(opts.to.host, sizeof opts.to.host, "%s", host);
    struct witness_link *w = malloc(sizeof *w);
    ASSERT(w != NULL);
    *w = (struct witness_link){
        .check = c, .process = process, .link = link_new(&opts), .next = c->links
    };
    c->links = w;
    c->witnesses += !is_self;
}

void directory_check_add_controllers(struct directory_check *c,
                                     const struct config_controllers *configured)
{
    for (size_t i = 0; i < configured->count; i++) {
        const struct config_controller_address *x = &configured->item[i];
        directory_check_add_witness(c, (struct process_id){ x->node_id, PROCESS_CONTROLLER },
                                    x->address.host, x->address.port);
    }
}

static void finish_closing(struct env_deferred *d)
{
    struct directory_check *c = CONTAINER_OF(d, struct directory_check, closed);
    if (c->closing == 0) c->on_closed(c->on_closed_arg);
}

static void on_link_closed(void *arg)
{
    struct directory_check *c = ((struct witness_link *)arg)->check;
    free(arg);
    if (--c->closing == 0 && c->on_closed != NULL)
        env_defer(c->node->env, &c->closed, finish_closing);
}

static void close_links(struct directory_check *c)
{
    for (struct witness_link *w = c->links; w != NULL; w = w->next) {
        c->closing++;
        w->is_asking = false;
        link_close(w->link, on_link_closed, w);
    }
    c->links = NULL;
    c->witnesses = c->awaited = 0;
}

/* ---- verdicts ---- */

bool directory_check_has_passed(const struct directory_check *c, char reason[256])
{
    const struct process_id *self = &c->node->identity.process;
    if (standing_of(c) == STANDING_MEMBER) return true;
    if (standing_of(c) != STANDING_OUTDATED)
        snprintf(reason, 256, "checking the data directory with the other nodes");
    else if (self->role == PROCESS_BROKER)
        snprintf(reason, 256,
                 "the data directory of broker %d is an outdated copy. `flotilla cluster status` "
                 "says whether to replace the broker, accept its data, or stop this process",
                 self->node_id);
    else
        snprintf(
            reason, 256,
            "the data directory of controller %d is an outdated copy. If the other controllers "
            "have a leader, follow `flotilla cluster status`. If this is the last copy, stop "
            "it and run flotilla-controller --recover",
            self->node_id);
    return false;
}

uint64_t directory_check_access_version(const struct directory_check *c)
{
    return c->access_version;
}

static void log_outdated(const struct directory_check *c)
{
    char reason[256];
    (void)directory_check_has_passed(c, reason);
    TRACE_ERROR(c->node->env->trace,
                "this node neither votes nor serves, and keeps its data reason=\"%s\"", reason);
}

static void store_verdict(struct directory_check *c)
{
    c->is_verdict_durable = verdict_write(&c->node->identity, &c->verdict) == STATUS_OK;
}

/* An orderly shutdown would go on voting and responding to clients for a while. */
static _Noreturn void restart(const struct directory_check *c, const char *why)
{
    const struct diagnostics *program = &c->node->diagnostics;
    TRACE_WARN(c->node->env->trace, "restarting reason=\"%s\"", why);
    if (program->restart != NULL) program->restart(program->arg);
    env_fatal(c->node->env, DIRECTORY_CHECK_RESTART " reason=\"%s\"", why);
}

static void convict(struct directory_check *c, const struct witness_link *by)
{
    struct identity *self = &c->node->identity;
    TRACE_ERROR(c->node->env->trace,
                "a peer has proved that the data directory is an outdated copy peer=%s "
                "start_counter=%" PRIu64 " seen_start_counter=%" PRIu64 " age_s=%" PRIu64
                " seen_age_s=%" PRIu64,
                link_name(by->link), self->boot, c->verdict.boot, self->age, c->verdict.age);
    store_verdict(c);
    if (self->standing == STANDING_MEMBER) restart(c, "the data directory is an outdated copy");
    self->standing = STANDING_OUTDATED;
    log_outdated(c);
    close_links(c);
}

static void obey(struct directory_check *c, const struct hello_testimony *t)
{
    const struct node *n = c->node;
    enum hello_decision decision = t->decision;
    struct directory_verdict decided = c->verdict;
    decided.decision = decision;
    enum status s = STATUS_OK;
    if (decision == HELLO_DECISION_ACCEPT && n->program->prepare_accept != NULL)
        s = n->program->prepare_accept(n->owner, t);
    if (s == STATUS_OK) s = verdict_write(&n->identity, &decided);
    if (s == STATUS_OK)
        restart(c, decision == HELLO_DECISION_ACCEPT ? "the operator has accepted the data"
                                                     : "the operator is replacing this node");
    TRACE_ERROR(c->node->env->trace,
                "cannot store the operator's decision directory=%s error=\"%s\"",
                c->node->identity.folder, status_text(s));
}

static void learn_others(struct directory_check *c, const struct hello_run_array *runs)
{
    const struct process_id *self = &c->node->identity.process;
    for (uint32_t i = 0; i < runs->n; i++) {
        struct greeting run = hello_greeting_of_run(&runs->at[i]);
        if (run.process.role != self->role || run.process.node_id != self->node_id)
            acquaintances_learn(c->node->known, &run);
    }
}

static void weigh(struct witness_link *w, const struct hello_testimony *t)
{
    struct directory_check *c = w->check;
    struct greeting_facts facts = hello_facts(&c->node->identity);
    struct greeting self = greeting_of(&facts), seen = hello_greeting_of_run(&t->seen);
    bool is_replaced = t->is_replaced && w->process.role == PROCESS_CONTROLLER;
    bool is_proof = is_replaced || (t->is_original && standing_of(c) == STANDING_STARTING) ||
                    greeting_is_outdated(&self, &seen);
    c->accusers += is_proof;
    if (seen.boot > c->verdict.boot) c->verdict.boot = seen.boot;
    if (seen.age > c->verdict.age) c->verdict.age = seen.age;
    switch (standing_of(c)) {
    case STANDING_STARTING:
        if (t->access_version > c->access_version) c->access_version = t->access_version;
        if (is_proof)
            convict(c, w);
        else
            learn_others(c, &t->others);
        return;
    case STANDING_MEMBER:
        if (is_proof && (is_replaced || t->is_sole_accused || c->accusers > c->witnesses / 2))
            convict(c, w);
        if (is_proof) snprintf(c->disputed_by, sizeof c->disputed_by, "%s", link_name(w->link));
        return;
    case STANDING_OUTDATED:
        ASSERT(w->process.role == PROCESS_CONTROLLER);
        if (t->decision != HELLO_DECISION_NONE) obey(c, t);
        return;
    case STANDING_RECOVERING: break;
    }
    UNREACHABLE();
}

/* ---- rounds ---- */

static void redial(void *arg, struct process_id p, struct link *k)
{
    link_redial_now(k);
}

static void admit(struct directory_check *c)
{
    struct node *n = c->node;
    ASSERT(!c->is_verdict_durable);
    n->identity.standing = STANDING_MEMBER;
    mesh_each(n->mesh, redial, NULL);
    n->program->on_admitted(n->owner);
}

static void on_pause_over(struct env_timer *t)
{
    struct directory_check *c = CONTAINER_OF(t, struct directory_check, pause);
    if (standing_of(c) == STANDING_MEMBER) return;
    if (standing_of(c) == STANDING_OUTDATED && !c->is_verdict_durable) store_verdict(c);
    begin_round(c);
}

static void note_stall(struct directory_check *c)
{
    uint64_t now_ms = env_now_ms(c->node->env);
    c->has_stalled |= now_ms - c->pulse_ms > STALL_MS;
    c->pulse_ms = now_ms;
}

static void on_pulse(struct env_timer *t)
{
    struct directory_check *c = CONTAINER_OF(t, struct directory_check, pulse);
    if (standing_of(c) != STANDING_STARTING) return;
    note_stall(c);
    env_timer_start(c->node->env, t, PULSE_MS, on_pulse);
}

/* The event loop's clock also stands while the data directory is opened, which is slow on a volume
 * that has just been restored. The first round can therefore time out before it has sent anything.
 * A machine that has no route or name service yet fails its calls at once, which proves as little. */
static bool must_repeat(struct directory_check *c)
{
    note_stall(c);
    if (!c->has_silent_witness) return false;
    uint64_t now_ms = env_now_ms(c->node->env);
    if (c->has_stalled && ++c->stalled_rounds < STALLED_ROUNDS_MAX &&
        c->deadline_ms < now_ms + PAUSE_MS + ROUND_MS)
        c->deadline_ms = now_ms + PAUSE_MS + ROUND_MS;
    c->has_stalled = false;
    return now_ms + PULSE_MS < c->deadline_ms;
}

static uint64_t round_timeout_ms(const struct directory_check *c)
{
    uint64_t now_ms = env_now_ms(c->node->env);
    if (standing_of(c) != STANDING_STARTING) return ROUND_MS;
    return c->deadline_ms > now_ms + PAUSE_MS ? c->deadline_ms - now_ms : PAUSE_MS;
}

static void end_round(struct directory_check *c)
{
    env_timer_start(c->node->env, &c->pause, PAUSE_MS, on_pause_over);
    if (standing_of(c) != STANDING_OUTDATED) close_links(c);
    if (standing_of(c) == STANDING_STARTING && !must_repeat(c)) admit(c);
}

static void on_response(struct call *call, enum status result, struct reader *body)
{
    struct witness_link *w = CONTAINER_OF(call, struct witness_link, call);
    struct directory_check *c = w->check;
    if (!w->is_asking) return;
    w->is_asking = false;
    c->awaited--;
    bool is_silent = result != STATUS_OK && result != STATUS_REFUSED;
    c->has_silent_witness |= is_silent;
    if (is_silent && standing_of(c) == STANDING_STARTING && may_raise_level(c))
        TRACE_INFO(c->node->env->trace,
                   "waiting for a silent node before the feature level is raised peer=%s",
                   link_name(w->link));
    if (result == STATUS_OK) {
        struct hello_response a;
        struct arena arena;
        arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
        hello_response_decode(body, 0, &arena, &a);
        bool is_decoded = reader_done(body) == STATUS_OK;
        if (is_decoded) old_release_check_peer(c->node, link_name(w->link), a.me.feature_level_max);
        if (is_decoded && a.testimony != NULL) weigh(w, a.testimony);
        arena_close(&arena);
    }
    if (c->awaited == 0) end_round(c);
}

static void begin_round(struct directory_check *c)
{
    struct node *n = c->node;
    struct hello_request q = hello_request_of(&n->identity);
    ASSERT(c->awaited == 0);
    q.is_check = true;
    q.ran_until_ms = witness_ran_until_ms(n->witness);
    q.disputed_by = slice_of_text(c->accusers > 0 ? c->disputed_by : "");
    c->accusers = 0;
    c->has_silent_witness = false;
    if (c->links == NULL) n->program->list_witnesses(n->owner);
    for (struct witness_link *w = c->links; w != NULL; w = w->next) {
        struct writer out;
        c->awaited++;
        w->is_asking = true;
        call_begin(&w->call, w->link, API_HELLO, 0, &out);
        hello_request_encode(&out, 0, &q);
        call_send(&w->call, &out, round_timeout_ms(c), on_response);
    }
    if (c->awaited == 0) end_round(c);
}

static void on_rejected_as_copy(void *arg)
{
    struct directory_check *c = arg;
    if (c->is_running && c->awaited == 0 && !env_timer_is_running(&c->pause)) begin_round(c);
}

void directory_check_show_certificate(struct directory_check *c)
{
    if (c->is_running && c->awaited == 0 && standing_of(c) == STANDING_MEMBER &&
        secure_mode_of(c->node->env) >= SECURE_DIAL)
        begin_round(c);
}

/* ---- life ---- */

struct directory_check *directory_check_new(struct node *n)
{
    struct directory_check *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->node = n;
    c->is_verdict_durable = verdict_read(&n->identity, &c->verdict);
    if (c->is_verdict_durable) n->identity.standing = STANDING_OUTDATED;
    acquaintances_watch_fencing(n->known, on_rejected_as_copy, c);
    return c;
}

void directory_check_start(struct directory_check *c)
{
    struct identity *self = &c->node->identity;
    c->is_running = true;
    if (self->standing == STANDING_OUTDATED) {
        log_outdated(c);
    } else if (uuid_is_zero(self->cluster_id)) {
        admit(c);
        return;
    } else {
        self->standing = STANDING_STARTING;
        c->pulse_ms = env_now_ms(c->node->env);
        c->deadline_ms = c->pulse_ms + (may_raise_level(c) ? BEFORE_RAISE_MS : ROUND_MS);
        env_timer_start(c->node->env, &c->pulse, PULSE_MS, on_pulse);
    }
    begin_round(c);
}

void directory_check_stop(struct directory_check *c)
{
    c->is_running = false;
    env_timer_stop(c->node->env, &c->pause);
    env_timer_stop(c->node->env, &c->pulse);
    close_links(c);
}

void directory_check_close(struct directory_check *c, void (*on_closed)(void *arg), void *arg)
{
    directory_check_stop(c);
    c->on_closed = on_closed;
    c->on_closed_arg = arg;
    env_defer(c->node->env, &c->closed, finish_closing);
}

void directory_check_free(struct directory_check *c)
{
    free(c);
}
