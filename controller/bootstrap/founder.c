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

#include "common/base/assert.h"
#include "controller/bootstrap/founder_private.h"

static void on_round(struct env_timer *t);
static void on_decide(struct env_deferred *d);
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

static enum status require_log(const struct founder *f, struct err *err)
{
    char path[256];
    snprintf(path, sizeof path, "%s/metadata", f->opts.node->identity.folder);
    enum status s = env_path_exists(f->opts.env, path);
    if (s != STATUS_OK) err_set(err, "%s: %s", path, status_text(s));
    if (s == STATUS_NOT_FOUND)
        err_set(err,
                "%s: the metadata log of controller %d is missing, so it must not vote "
                "under its old replica id. Restart it with an empty data directory, then "
                "run `flotilla controller add`.",
                f->opts.config->data, f->opts.config->node_id);
    return s;
}

static enum status run(struct founder *f, struct err *err)
{
    struct metadata_birth birth = birth_of(&f->state);
    enum status s = metadata_group_start(f->opts.metadata, &birth, err);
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
    if (s == STATUS_OK && f->state.phase == FOUNDING_STARTED) s = require_log(f, err);
    return s;
}

void founder_begin(struct founder *f)
{
    struct err err;
    if (f->state.phase == FOUNDING_STARTED && run(f, &err) != STATUS_OK)
        env_fatal(f->opts.env, "cannot open the metadata log error=\"%s\"", err.text);
    if (f->is_started) return;
    for (size_t i = 0; i < f->peers_n; i++) founder_open_link(&f->peers[i]);
    founder_decide_soon(f);
    env_timer_start(f->opts.env, &f->round, 0, on_round);
}

void founder_decide_soon(struct founder *f)
{
    env_defer(f->opts.env, &f->decide, on_decide);
}

static void on_round(struct env_timer *t)
{
    struct founder *f = CONTAINER_OF(t, struct founder, round);
    if (f->is_started || f->is_closing) return;
    env_timer_start(f->opts.env, t, FOUNDER_ROUND_MS, on_round);
    for (size_t i = 0; i < f->peers_n; i++)
        if (!f->peers[i].is_asking) founder_ask(&f->peers[i]);
    founder_decide_soon(f);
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
    if (next.feature_level < f->opts.node->identity.feature_level_min) {
        say(f, "another controller runs a release that is too old to bootstrap a cluster with this "
               "one; upgrade its program");
        return;
    }
    for (size_t i = 0; i < list->count; i++)
        add_member(&next, list->item[i].node_id, &list->item[i].address,
                   folder_of(f, list->item[i].node_id));
    qsort(next.members, next.members_n, sizeof *next.members, by_node_id);
    for (size_t i = 0; i < next.members_n; i++) {
        next.members[i].replica_id = i + 1;
        if (next.members[i].node_id == f->opts.config->node_id) next.replica_id = i + 1;
    }
    if (store(f, &next)) founder_decide_soon(f);
}

void founder_declare(struct founder *f)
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
        founder_send_genesis(&f->peers[i], GENESIS_PHASE_FOUNDED);
    founder_decide_soon(f);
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
    if (!in->has_level) return;
    /* It would become a voter and then exit, which can cost the cluster its quorum. */
    if (in->feature_level < f->opts.node->identity.feature_level_min) {
        say(f,
            "the cluster's feature level is too low for this program; run the cluster's own release here");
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
    if (f->is_started || f->is_closing || f->opts.node->identity.standing != STANDING_MEMBER)
        return;
    struct founding_facts facts = facts_of(f, peers);
    founding_decide(&facts, &decision);
    switch (decision.step) {
    case FOUNDING_WAIT: say_waits(f, &decision); return;
    case FOUNDING_PROPOSE: propose(f); return;
    case FOUNDING_SEND:
        say_waits(f, &decision);
        for (size_t i = 0; i < decision.waits_n; i++)
            founder_send_genesis(&f->peers[decision.waits[i].peer], GENESIS_PHASE_PROPOSE);
        return;
    case FOUNDING_DECLARE: founder_declare(f); return;
    case FOUNDING_START: enter(f, false); return;
    case FOUNDING_JOIN: join(f, decision.cluster); return;
    }
    UNREACHABLE();
}

/* ---- facts ---- */

const struct config_controller_address *founder_configured(const struct founder *f, int32_t node_id)
{
    const struct config_controllers *list = &f->opts.config->controllers;
    for (size_t i = 0; i < list->count; i++)
        if (list->item[i].node_id == node_id) return &list->item[i];
    return NULL;
}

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
    return founder_configured(f, node_id) != NULL;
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
