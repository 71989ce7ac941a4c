/* A round                                              and when it fails
 * 1 on_round      ask every configured controller      -
 * 2 on_described  what it said                         no answer: it counts as missing
 * 3 on_decide     founding_decide, one step            a full disk: said, tried again next round
 *     propose       our genesis, durable
 *     send          to each over its own link          not up, refused: again next round
 *     declare       founded, durable; told to all      they find out by asking, too
 *     start, join   folder, cluster id, replica
 * A crash between two steps leaves a state of founding.h; the next start goes on from there. */
#include "controller/bootstrap/founder.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/genesis.h"
#include "proto/status_code.h"

enum { ROUND_MS = 100, ASK_MS = 2000, SEND_MS = 5000 };

struct founder_peer {
    struct founder *founder;
    int32_t node_id;
    struct env_address at;
    char configured[LIMIT_ADDRESS]; /* "2@host:port" */
    struct link *link;              /* without hello: it may not want to know us yet */
    struct call ask;
    struct call send; /* over the mesh */
    bool is_asking, is_sending, was_told;
    struct founding_peer facts;
    char other_list[256];
};

/* That a founded controller named this folder as a member. */
struct invitation {
    bool is_there;
    struct uuid cluster;
    uint64_t replica_id;
    struct founding_member members[FOUNDING_MEMBERS_MAX];
    size_t members_n;
};

struct founder {
    struct founder_opts opts;
    struct founding_state state;
    struct founder_peer peers[LIMIT_CONTROLLERS];
    size_t peers_n;
    char self_configured[LIMIT_ADDRESS]; /* "" = not in the list */
    struct invitation invitation;
    struct env_timer round;
    struct env_deferred decide;
    char waits_for[512];
    bool is_started, is_closing;
    size_t closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    struct env_deferred closed;
};

static void on_round(struct env_timer *t);
static void on_described(struct call *c, enum status result, struct reader *body);
static void on_decide(struct env_deferred *d);
static void on_sent(struct call *c, enum status result, struct reader *body);
static void on_told(struct call *c, enum status result, struct reader *body);
static void on_link_closed(void *arg);

/* ---- birth ---- */

static void add_peer(struct founder *f, const struct config_controller_address *c)
{
    struct founder_peer *p = &f->peers[f->peers_n++];
    *p = (struct founder_peer){ .founder = f, .node_id = c->node_id };
    p->facts.node_id = c->node_id;
    snprintf(p->at.host, sizeof p->at.host, "%s", c->address.host);
    p->at.port = c->address.port;
    config_controller_address_text(c, p->configured);
}

static void add_peers(struct founder *f)
{
    const struct config_controllers *list = &f->opts.config->controllers;
    for (size_t i = 0; i < list->count; i++) {
        if (list->item[i].node_id == f->opts.config->node_id)
            config_controller_address_text(&list->item[i], f->self_configured);
        else
            add_peer(f, &list->item[i]);
    }
}

static_assert((int)FOUNDING_MEMBERS_MAX <= (int)MEMBERS_MAX, "a replica knows all of them");

static struct metadata_birth birth_of(const struct founding_state *s)
{
    struct metadata_birth b = { .cluster_id = s->cluster, .replica_id = s->replica_id };
    for (size_t i = 0; i < s->members_n; i++)
        b.members[b.members_n++] = (struct member){ .node_id = s->members[i].node_id,
                                                    .replica_id = s->members[i].replica_id,
                                                    .role = MEMBER_VOTER };
    return b;
}

static void close_links(struct founder *f)
{
    for (size_t i = 0; i < f->peers_n; i++) {
        if (f->peers[i].link == NULL) continue;
        f->closing++;
        link_close(f->peers[i].link, on_link_closed, f);
        f->peers[i].link = NULL;
    }
}

static enum status run(struct founder *f, struct err *err)
{
    struct metadata_birth birth = birth_of(&f->state);
    enum status s = metadata_group_start(f->opts.metadata, &birth, err);
    if (s == STATUS_NOT_FOUND)
        err_set(err,
                "%s: the metadata log of controller %d is missing, so it must not vote "
                "under its old replica id. Restart it with an empty data directory, then "
                "run `flotilla controller add`.",
                f->opts.config->data, f->opts.config->node_id);
    if (s != STATUS_OK) return s;
    f->is_started = true;
    f->waits_for[0] = '\0';
    close_links(f);
    mesh_greet(f->opts.node->mesh); /* to whom we said hello before we had a cluster */
    f->opts.on_started(f->opts.owner);
    return STATUS_OK;
}

enum status founder_new(const struct founder_opts *opts, struct founder **out, struct err *err)
{
    struct founder *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    f->opts = *opts;
    add_peers(f);
    *out = f;
    enum status s = founding_file_read(opts->env, opts->config->data, &f->state, err);
    if (s == STATUS_OK && f->state.phase == FOUNDING_REFOUNDING) {
        err_set(err,
                "%s: a recovery was started in this data directory and did not finish. Run "
                "--recover again.",
                opts->config->data);
        return STATUS_CONFLICT;
    }
    struct err no_room;
    if (s == STATUS_OK && f->state.phase != FOUNDING_EMPTY) /* one twin may be damaged */
        (void)founding_file_write(opts->env, opts->config->data, &f->state, &no_room);
    if (s == STATUS_OK && f->state.phase == FOUNDING_STARTED) s = run(f, err);
    return s;
}

static const struct link_events no_events = { 0 };

static void open_link(struct founder_peer *p)
{
    struct founder *f = p->founder;
    p->link = link_new(&(struct link_opts){ .env = f->opts.env,
                                            .account = &f->opts.node->account,
                                            .name = p->configured,
                                            .to = p->at,
                                            .events = &no_events,
                                            .mode = LINK_ON_DEMAND,
                                            .frames = LINK_ANSWERS,
                                            .peer = LINK_TO_PROCESS,
                                            .process = { p->node_id, PROCESS_CONTROLLER },
                                            .dial_ms = ASK_MS,
                                            .backoff_min_ms = 50,
                                            .backoff_max_ms = ROUND_MS });
}

void founder_begin(struct founder *f)
{
    if (f->is_started) return;
    for (size_t i = 0; i < f->peers_n; i++) open_link(&f->peers[i]);
    env_defer(f->opts.env, &f->decide, on_decide);
    env_timer_start(f->opts.env, &f->round, 0, on_round);
}

/* ---- asking ---- */

static void ask(struct founder_peer *p)
{
    struct controller_discover_request q;
    struct writer w;
    controller_discover_request_init(&q);
    q.node_id = p->founder->opts.config->node_id;
    call_begin(&p->ask, p->link, API_CONTROLLER_DISCOVER, 0, &w);
    controller_discover_request_encode(&w, 0, &q);
    p->is_asking = true;
    call_send(&p->ask, &w, ASK_MS, on_described);
}

static void on_round(struct env_timer *t)
{
    struct founder *f = CONTAINER_OF(t, struct founder, round);
    if (f->is_started || f->is_closing) return;
    env_timer_start(f->opts.env, t, ROUND_MS, on_round);
    for (size_t i = 0; i < f->peers_n; i++)
        if (!f->peers[i].is_asking) ask(&f->peers[i]);
    env_defer(f->opts.env, &f->decide, on_decide);
}

/* Both are written by node id, and configurations compare names without case. */
static bool is_same_list(const struct founder *f, const struct string_array *theirs)
{
    const struct config_controllers *ours = &f->opts.config->controllers;
    if (theirs->n != ours->count) return false;
    for (uint32_t i = 0; i < theirs->n; i++) {
        char text[LIMIT_ADDRESS];
        bool is_found = false;
        for (size_t j = 0; j < ours->count && !is_found; j++) {
            config_controller_address_text(&ours->item[j], text);
            is_found = strlen(text) == theirs->at[i].n &&
                       strncasecmp(text, (const char *)theirs->at[i].at, theirs->at[i].n) == 0;
        }
        if (!is_found) return false;
    }
    return true;
}

static void note_list(struct founder_peer *p, const struct string_array *list)
{
    size_t n = 0;
    p->other_list[0] = '\0';
    for (uint32_t i = 0; i < list->n && n + 1 < sizeof p->other_list; i++) {
        char escaped[TRACE_ESCAPED_SIZE];
        n += (size_t)snprintf(p->other_list + n, sizeof p->other_list - n, "%s%s",
                              i == 0 ? "" : ", ", trace_escape(list->at[i], escaped));
    }
}

static bool take_member(const struct controller_member *from, struct founding_member *to)
{
    to->node_id = from->node_id;
    to->replica_id = from->replica_id;
    to->at.port = from->port;
    to->folder_id = from->folder_id;
    return slice_to_text(from->host, to->at.host, sizeof to->at.host);
}

/* Does it name this very folder as a member? An older one of ours, under the same node id, has
 * another folder: what it promised is lost, so it never votes again. */
static void look_for_invitation(struct founder *f, const struct controller_discover_response *a)
{
    const struct identity *self = &f->opts.node->identity;
    struct invitation found = { .cluster = a->cluster_id };
    for (uint32_t i = 0; i < a->controllers.n && i < FOUNDING_MEMBERS_MAX; i++) {
        const struct controller_member *m = &a->controllers.at[i];
        if (!take_member(m, &found.members[found.members_n++])) return;
        if (m->node_id != self->process.node_id || !uuid_equal(m->folder_id, self->folder_id))
            continue;
        found.is_there = true;
        found.replica_id = m->replica_id;
    }
    if (found.is_there) f->invitation = found;
}

/* Whoever is to be a member has said hello: its folder is named in the genesis. */
static bool is_acquainted(const struct founder_peer *p)
{
    struct process_id process = { p->node_id, PROCESS_CONTROLLER };
    return acquaintances_find(p->founder->opts.node->known, process) != NULL;
}

static void take_description(struct founder_peer *p, const struct controller_discover_response *a)
{
    struct founder *f = p->founder;
    struct founding_peer *x = &p->facts;
    if (a->node_id != p->node_id) { /* somebody else listens there */
        x->has_answered = false;
        return;
    }
    bool has_cluster = a->is_founded || !uuid_is_zero(a->cluster_id);
    x->has_same_list = is_same_list(f, &a->configured);
    x->has_answered = has_cluster || !x->has_same_list || is_acquainted(p);
    x->is_founded = a->is_founded;
    x->cluster = a->is_founded ? a->genesis_id : a->cluster_id;
    if (uuid_is_zero(x->cluster)) x->cluster = a->cluster_id;
    x->genesis = a->genesis_id;
    if (!uuid_equal(a->genesis_id, f->state.cluster)) x->has_acknowledged = false;
    note_list(p, &a->configured);
    if (a->is_founded) look_for_invitation(f, a);
    if (!has_cluster && x->has_same_list)
        mesh_want(f->opts.node->mesh, (struct process_id){ p->node_id, PROCESS_CONTROLLER },
                  &p->at);
}

static void on_described(struct call *c, enum status result, struct reader *body)
{
    struct founder_peer *p = CONTAINER_OF(c, struct founder_peer, ask);
    struct controller_discover_response a;
    struct arena arena;
    p->is_asking = false;
    arena_init(&arena, KIB(64));
    if (result == STATUS_OK) {
        controller_discover_response_decode(body, 0, &arena, &a);
        result = reader_done(body);
    }
    if (result == STATUS_OK && a.error_code == 0)
        take_description(p, &a);
    else
        p->facts.has_answered = false;
    arena_close(&arena);
    if (!p->founder->is_closing) env_defer(p->founder->opts.env, &p->founder->decide, on_decide);
}

/* ---- saying for whom it waits: a line when that changes ---- */

static void describe_wait(const struct founder *f, const struct founding_decision *d, size_t i,
                          char *out, size_t size)
{
    const struct founder_peer *p = &f->peers[d->waits[i].peer];
    switch (d->waits[i].why) {
    case FOUNDING_NO_ANSWER:
        snprintf(out, size, "controller %s does not respond", p->configured);
        break;
    case FOUNDING_OTHER_LIST:
        snprintf(out, size, "controller %s is configured with a different list of controllers: %s",
                 p->configured, p->other_list);
        break;
    case FOUNDING_NO_ACK:
        snprintf(out, size, "controller %s has not stored the bootstrap record yet", p->configured);
        break;
    case FOUNDING_NO_GENESIS:
        snprintf(out, size,
                 "controller %s, which has the lowest node id, has not sent the bootstrap "
                 "record yet",
                 p->configured);
        break;
    }
}

static void say(struct founder *f, const char *text)
{
    if (strcmp(text, f->waits_for) == 0) return;
    snprintf(f->waits_for, sizeof f->waits_for, "%s", text);
    TRACE_INFO(f->opts.env->trace, "waiting to join the controller quorum reason=\"%s\"", text);
}

static void say_waits(struct founder *f, const struct founding_decision *d)
{
    char text[512];
    size_t n = (size_t)snprintf(text, sizeof text, "the cluster is not bootstrapped yet: ");
    for (size_t i = 0; i < d->waits_n && n + 1 < sizeof text; i++) {
        char one[420];
        describe_wait(f, d, i, one, sizeof one);
        n += (size_t)snprintf(text + n, sizeof text - n, "%s%s", i == 0 ? "" : "; ", one);
    }
    say(f, text);
}

static void say_join(struct founder *f, struct uuid cluster)
{
    char text[512], id[UUID_TEXT_SIZE], address[LIMIT_ADDRESS];
    const struct config_controller *c = f->opts.config;
    uuid_to_text(cluster, id);
    snprintf(text, sizeof text,
             "cluster %s exists, and this data directory is not a member of it. Run "
             "`flotilla controller add %d@%s`. Add `--replaces %d` if "
             "`flotilla controller list` still shows this node id.",
             id, c->node_id, config_address_text(&c->advertised, address), c->node_id);
    say(f, text);
}

/* ---- steps ---- */

static bool store(struct founder *f, const struct founding_state *next)
{
    struct err err = { { 0 } };
    if (founding_file_write(f->opts.env, f->opts.config->data, next, &err) != STATUS_OK) {
        say(f, err.text);
        return false;
    }
    f->state = *next;
    return true;
}

static int by_node_id(const void *a, const void *b)
{
    const struct founding_member *x = a, *y = b;
    return (x->node_id > y->node_id) - (x->node_id < y->node_id);
}

static void add_member(struct founding_state *s, int32_t node_id, const struct config_address *at,
                       struct uuid folder_id)
{
    struct founding_member *m = &s->members[s->members_n++];
    m->node_id = node_id;
    snprintf(m->at.host, sizeof m->at.host, "%s", at->host);
    m->at.port = at->port;
    m->folder_id = folder_id;
}

static struct uuid folder_of(const struct founder *f, int32_t node_id)
{
    const struct identity *self = &f->opts.node->identity;
    if (node_id == self->process.node_id) return self->folder_id;
    struct process_id process = { node_id, PROCESS_CONTROLLER };
    const struct greeting *g = acquaintances_find(f->opts.node->known, process);
    return g != NULL ? g->folder_id : (struct uuid){ { 0 } };
}

/* A new cluster starts at the highest level that all of its first controllers support. */
static int32_t common_feature_level(const struct founder *f)
{
    int32_t level = f->opts.node->identity.feature_level_max;
    for (size_t i = 0; i < f->peers_n; i++) {
        struct process_id process = { f->peers[i].node_id, PROCESS_CONTROLLER };
        const struct greeting *g = acquaintances_find(f->opts.node->known, process);
        int32_t supported = g != NULL ? g->feature_level_max : FEATURE_LEVEL_OLDEST;
        if (supported < level) level = supported;
    }
    return level;
}

static void propose(struct founder *f)
{
    const struct config_controllers *list = &f->opts.config->controllers;
    struct founding_state next = { .phase = FOUNDING_STORED, .made_genesis = true };
    uint8_t random[16];
    env_random(f->opts.env, random, sizeof random);
    next.cluster = uuid_from_random(random);
    next.created_ms = env_wall_ms(f->opts.env);
    next.feature_level = common_feature_level(f);
    for (size_t i = 0; i < list->count; i++)
        add_member(&next, list->item[i].node_id, &list->item[i].address,
                   folder_of(f, list->item[i].node_id));
    qsort(next.members, next.members_n, sizeof *next.members, by_node_id);
    for (size_t i = 0; i < next.members_n; i++) {
        next.members[i].replica_id = i + 1;
        if (next.members[i].node_id == f->opts.config->node_id) next.replica_id = i + 1;
    }
    if (store(f, &next)) env_defer(f->opts.env, &f->decide, on_decide);
}

static void encode_genesis(const struct founder *f, enum genesis_phase phase, struct writer *w)
{
    struct controller_member members[FOUNDING_MEMBERS_MAX];
    struct genesis_request q;
    genesis_request_init(&q);
    q.phase = phase;
    q.from_node_id = f->opts.config->node_id;
    q.cluster_id = f->state.cluster;
    q.created_ms = f->state.created_ms;
    q.feature_level = f->state.feature_level;
    for (size_t i = 0; i < f->state.members_n; i++) {
        const struct founding_member *m = &f->state.members[i];
        controller_member_init(&members[i]);
        members[i].node_id = m->node_id;
        members[i].replica_id = m->replica_id;
        members[i].host = slice_of_text(m->at.host);
        members[i].port = m->at.port;
        members[i].role = GROUP_ROLE_VOTER;
        members[i].folder_id = m->folder_id;
    }
    q.members =
        (struct controller_member_array){ .at = members, .n = (uint32_t)f->state.members_n };
    genesis_request_encode(w, 0, &q);
}

static void send_genesis(struct founder_peer *p, enum genesis_phase phase,
                         void (*cb)(struct call *c, enum status result, struct reader *body))
{
    struct founder *f = p->founder;
    struct process_id process = { p->node_id, PROCESS_CONTROLLER };
    struct writer w;
    if (p->is_sending || !mesh_is_up(f->opts.node->mesh, process)) return;
    call_begin(&p->send, mesh_link(f->opts.node->mesh, process), API_GENESIS, 0, &w);
    encode_genesis(f, phase, &w);
    p->is_sending = true;
    call_send(&p->send, &w, SEND_MS, cb);
}

static void on_sent(struct call *c, enum status result, struct reader *body)
{
    struct founder_peer *p = CONTAINER_OF(c, struct founder_peer, send);
    struct founder *f = p->founder;
    struct genesis_response a;
    struct arena arena;
    p->is_sending = false;
    arena_init(&arena, KIB(16));
    if (result == STATUS_OK) {
        genesis_response_decode(body, 0, &arena, &a);
        result = reader_done(body);
    }
    if (result == STATUS_OK && a.error_code != 0) {
        char escaped[TRACE_ESCAPED_SIZE];
        TRACE_WARN(f->opts.env->trace, "bootstrap record rejected controller=%s error=\"%s\"",
                   p->configured, trace_escape(a.error_message, escaped));
    } else if (result == STATUS_OK && a.is_stored && uuid_equal(a.cluster_id, f->state.cluster)) {
        p->facts.has_acknowledged = true;
    }
    arena_close(&arena);
    if (!f->is_closing) env_defer(f->opts.env, &f->decide, on_decide);
}

static void on_told(struct call *c, enum status result, struct reader *body)
{
    CONTAINER_OF(c, struct founder_peer, send)->is_sending = false; /* it asks, too */
}

static void declare(struct founder *f)
{
    struct founding_state next = f->state;
    char id[UUID_TEXT_SIZE];
    next.phase = FOUNDING_FOUNDED;
    if (!store(f, &next)) return;
    uuid_to_text(f->state.cluster, id);
    TRACE_INFO(f->opts.env->trace,
               "cluster bootstrapped cluster=%s controllers=%zu feature_level=%d", id,
               f->state.members_n, f->state.feature_level);
    for (size_t i = 0; i < f->peers_n && f->state.made_genesis; i++)
        send_genesis(&f->peers[i], GENESIS_PHASE_FOUNDED, on_told);
    env_defer(f->opts.env, &f->decide, on_decide);
}

static void enter(struct founder *f, bool is_newcomer)
{
    struct err err = { { 0 } };
    struct founding_state next = f->state;
    struct metadata_birth birth = birth_of(&f->state);
    enum status s = identity_set_cluster(&f->opts.node->identity, f->state.cluster, &err);
    if (s == STATUS_OK) s = metadata_group_create(f->opts.metadata, &birth, is_newcomer, &err);
    next.phase = FOUNDING_STARTED;
    if (s == STATUS_OK && store(f, &next)) s = run(f, &err);
    if (s != STATUS_OK) say(f, err.text);
}

static void join(struct founder *f, struct uuid cluster)
{
    const struct invitation *in = &f->invitation;
    if (!in->is_there) {
        say_join(f, cluster);
        return;
    }
    f->state = (struct founding_state){ .cluster = in->cluster,
                                        .feature_level = FEATURE_LEVEL_OLDEST,
                                        .replica_id = in->replica_id,
                                        .members_n = in->members_n };
    memcpy(f->state.members, in->members, sizeof in->members);
    char id[UUID_TEXT_SIZE];
    uuid_to_text(in->cluster, id);
    TRACE_INFO(f->opts.env->trace, "joining the controller quorum cluster=%s replica=%llu", id,
               (unsigned long long)in->replica_id);
    enter(f, true);
}

/* Another folder than the genesis names: its controller was wiped meanwhile, and what is not founded
 * is made anew. */
static bool has_right_folders(const struct founder *f)
{
    for (size_t i = 0; i < f->state.members_n; i++) {
        const struct founding_member *m = &f->state.members[i];
        if (!uuid_equal(m->folder_id, folder_of(f, m->node_id))) return false;
    }
    return true;
}

static struct founding_facts facts_of(const struct founder *f,
                                      struct founding_peer peers[LIMIT_CONTROLLERS])
{
    bool is_stored = f->state.phase == FOUNDING_STORED;
    struct founding_facts facts = {
        .node_id = f->opts.config->node_id,
        .phase = f->state.phase,
        .genesis = f->state.cluster,
        .made_genesis = f->state.made_genesis,
        .cluster = f->opts.node->identity.cluster_id,
        .is_listed = f->self_configured[0] != '\0',
        .peers = peers,
        .peers_n = f->peers_n,
    };
    for (size_t i = 0; i < f->peers_n; i++) peers[i] = f->peers[i].facts;
    struct founding_decision d;
    founding_decide(&facts, &d); /* only where all are there the folders are all known */
    if (is_stored && f->state.made_genesis && d.step != FOUNDING_WAIT && !has_right_folders(f))
        facts.made_genesis = false;
    return facts;
}

static void on_decide(struct env_deferred *d)
{
    struct founder *f = CONTAINER_OF(d, struct founder, decide);
    struct founding_peer peers[LIMIT_CONTROLLERS];
    struct founding_decision decision;
    if (f->is_started || f->is_closing) return;
    struct founding_facts facts = facts_of(f, peers);
    founding_decide(&facts, &decision);
    switch (decision.step) {
    case FOUNDING_WAIT: say_waits(f, &decision); return;
    case FOUNDING_PROPOSE: propose(f); return;
    case FOUNDING_SEND:
        say_waits(f, &decision);
        for (size_t i = 0; i < decision.waits_n; i++)
            send_genesis(&f->peers[decision.waits[i].peer], GENESIS_PHASE_PROPOSE, on_sent);
        return;
    case FOUNDING_DECLARE: declare(f); return;
    case FOUNDING_START: enter(f, false); return;
    case FOUNDING_JOIN: join(f, decision.cluster); return;
    }
    UNREACHABLE();
}

/* ---- a genesis that comes ---- */

static void answer_genesis(const struct founder *f, struct request *take_r, enum status result,
                           const char *text)
{
    struct genesis_response a;
    struct writer w;
    genesis_response_init(&a);
    a.error_code = status_code(result);
    a.error_message = result == STATUS_OK ? SLICE_NULL : slice_of_text(text);
    a.is_stored = f->state.phase != FOUNDING_EMPTY;
    a.is_founded = f->state.phase >= FOUNDING_FOUNDED;
    a.cluster_id = f->state.cluster;
    request_count_error(take_r, a.error_code);
    request_begin_answer(take_r, &w);
    genesis_response_encode(&w, 0, &a);
    request_answer(take_r, &w);
}

static const struct config_controller_address *configured(const struct founder *f, int32_t node_id)
{
    const struct config_controllers *list = &f->opts.config->controllers;
    for (size_t i = 0; i < list->count; i++)
        if (list->item[i].node_id == node_id) return &list->item[i];
    return NULL;
}

static bool is_lowest(const struct founder *f, int32_t node_id)
{
    const struct config_controllers *list = &f->opts.config->controllers;
    for (size_t i = 0; i < list->count; i++)
        if (list->item[i].node_id < node_id) return false;
    return true;
}

/* The same controllers as configured here, and this very folder among them. */
static bool are_members_right(const struct founder *f, const struct genesis_request *q)
{
    const struct identity *self = &f->opts.node->identity;
    if (q->members.n != f->opts.config->controllers.count) return false;
    for (uint32_t i = 0; i < q->members.n; i++) {
        const struct controller_member *m = &q->members.at[i];
        const struct config_controller_address *c = configured(f, m->node_id);
        struct config_address at = { .port = m->port };
        if (c == NULL || m->replica_id != i + 1 || !slice_to_text(m->host, at.host, sizeof at.host))
            return false;
        if (!config_address_equal(&at, &c->address)) return false;
        if (m->node_id == self->process.node_id && !uuid_equal(m->folder_id, self->folder_id))
            return false;
    }
    return true;
}

static enum status may_take(const struct founder *f, const struct request *r,
                            const struct genesis_request *q, struct err *err)
{
    int32_t from = r->caller->greeting.process.node_id;
    if (q->from_node_id != from || configured(f, from) == NULL || !is_lowest(f, from)) {
        err_set(err,
                "controller %d cannot bootstrap the cluster: it does not have the lowest "
                "node id in the receiver's list of controllers",
                from);
        return STATUS_DENIED;
    }
    if (f->is_started || f->state.phase >= FOUNDING_FOUNDED ||
        !uuid_is_zero(f->opts.node->identity.cluster_id)) {
        err_set(err, "controller %d already belongs to a cluster", f->opts.config->node_id);
        return STATUS_EXISTS;
    }
    if (q->phase == GENESIS_PHASE_FOUNDED) {
        if (f->state.phase == FOUNDING_STORED && uuid_equal(f->state.cluster, q->cluster_id))
            return STATUS_OK;
        err_set(err, "the receiver has stored a different bootstrap record");
        return STATUS_CONFLICT;
    }
    int32_t level_max = f->opts.node->identity.feature_level_max;
    if (q->feature_level < FEATURE_LEVEL_OLDEST || q->feature_level > level_max) {
        err_set(err, "controller %d does not support feature level %d", f->opts.config->node_id,
                q->feature_level);
        return STATUS_UNSUPPORTED_VERSION;
    }
    if (are_members_right(f, q)) return STATUS_OK;
    err_set(err,
            "controller %d is configured with a different list of controllers, or its "
            "data directory has changed",
            f->opts.config->node_id);
    return STATUS_CONFLICT;
}

static enum status store_theirs(struct founder *f, const struct genesis_request *q, struct err *err)
{
    struct founding_state next = { .phase = FOUNDING_STORED,
                                   .cluster = q->cluster_id,
                                   .created_ms = q->created_ms,
                                   .feature_level = q->feature_level };
    for (uint32_t i = 0; i < q->members.n; i++) {
        take_member(&q->members.at[i], &next.members[next.members_n++]);
        if (q->members.at[i].node_id == f->opts.config->node_id)
            next.replica_id = q->members.at[i].replica_id;
    }
    bool is_same = f->state.phase == FOUNDING_STORED && uuid_equal(f->state.cluster, next.cluster);
    if (is_same) return STATUS_OK;
    enum status s = founding_file_write(f->opts.env, f->opts.config->data, &next, err);
    if (s == STATUS_OK) f->state = next;
    return s;
}

void founder_handle_genesis(struct founder *f, struct request *take_r)
{
    struct genesis_request q;
    struct err err = { { 0 } };
    genesis_request_decode(&take_r->body, 0, &take_r->arena, &q);
    if (reader_done(&take_r->body) != STATUS_OK || take_r->caller == NULL) {
        request_hang_up(take_r, "malformed Genesis request");
        return;
    }
    bool is_known =
        f->state.phase >= FOUNDING_FOUNDED && uuid_equal(f->state.cluster, q.cluster_id);
    enum status s = is_known ? STATUS_OK : may_take(f, take_r, &q, &err);
    if (s == STATUS_OK && !is_known)
        s = q.phase == GENESIS_PHASE_PROPOSE ? store_theirs(f, &q, &err) : STATUS_OK;
    bool is_told = s == STATUS_OK && !is_known && q.phase == GENESIS_PHASE_FOUNDED;
    if (is_told) declare(f);
    answer_genesis(f, take_r, s, err.text);
}

/* ---- facts ---- */

const struct founding_state *founder_state(const struct founder *f)
{
    return &f->state;
}

bool founder_is_started(const struct founder *f)
{
    return f->is_started;
}

const char *founder_waits_for(const struct founder *f)
{
    return f->waits_for;
}

bool founder_is_configured(const struct founder *f, int32_t node_id)
{
    return configured(f, node_id) != NULL;
}

bool founder_describe(const struct founder *f, struct arena *a,
                      struct controller_discover_response *out)
{
    const struct config_controllers *list = &f->opts.config->controllers;
    out->cluster_id = f->opts.node->identity.cluster_id;
    out->node_id = f->opts.config->node_id;
    out->is_founded = f->state.phase >= FOUNDING_FOUNDED;
    out->genesis_id = f->state.cluster;
    out->configured.at = arena_array(a, list->count, sizeof *out->configured.at);
    if (out->configured.at == NULL) return false;
    for (size_t i = 0; i < list->count; i++) {
        char text[LIMIT_ADDRESS];
        config_controller_address_text(&list->item[i], text);
        out->configured.at[out->configured.n++] = arena_slice(a, slice_of_text(text));
    }
    return true;
}

/* ---- the end ---- */

static void maybe_closed(struct founder *f)
{
    if (f->closing > 0) return;
    void (*cb)(void *arg) = f->on_closed;
    f->on_closed = NULL;
    if (cb != NULL) cb(f->on_closed_arg);
}

static void on_link_closed(void *arg)
{
    struct founder *f = arg;
    f->closing--;
    maybe_closed(f);
}

static void on_close_asked(struct env_deferred *d)
{
    on_link_closed(CONTAINER_OF(d, struct founder, closed));
}

void founder_close(struct founder *f, void (*on_closed)(void *arg), void *arg)
{
    f->is_closing = true;
    f->on_closed = on_closed;
    f->on_closed_arg = arg;
    env_timer_stop(f->opts.env, &f->round);
    env_defer_cancel(&f->decide);
    f->closing++; /* ours: none is the last before all were asked */
    for (size_t i = 0; i < f->peers_n; i++)
        if (f->peers[i].is_sending) call_cancel(&f->peers[i].send);
    close_links(f);
    env_defer(f->opts.env, &f->closed, on_close_asked);
}

void founder_free(struct founder *f)
{
    if (f == NULL) return;
    env_defer_cancel(&f->closed);
    free(f);
}
