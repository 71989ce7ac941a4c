#include "controller/reconcile/mode_agreement.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/config/options_in_force.h"
#include "common/security/access.h"
#include "controller/state/restore_state.h"
#include "controller/state/stored_mode.h"

enum { INTERVAL_MS = 500 };

struct mode_agreement {
    struct mode_agreement_opts opts;
    struct command_op op;
    bool is_proposing;
    uint64_t due_ms;
};

struct mode_agreement *mode_agreement_new(const struct mode_agreement_opts *opts)
{
    struct mode_agreement *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->opts = *opts;
    return a;
}

void mode_agreement_free(struct mode_agreement *a)
{
    free(a);
}

/* ---- the census ---- */

struct counting {
    const struct mode_agreement_opts *opts;
    struct mode_census census;
};

static void count(struct mode_census *c, struct process_id process, const struct security_status *s)
{
    struct stated_mode stated = { process, s->authorization < AUTHORIZER_ENFORCE
                                               ? (enum authorizer_mode)s->authorization
                                               : AUTHORIZER_ENFORCE };
    if (stated.mode < c->laxest.mode) c->laxest = stated;
    if (stated.mode > c->strictest.mode) c->strictest = stated;
    if (s->tls_mode != SECURE_REQUIRE && c->plaintext.node_id < 0) c->plaintext = process;
    c->brokers += process.role == PROCESS_BROKER;
}

static void count_peer(void *arg, struct process_id process, struct link *k)
{
    struct counting *c = arg;
    const struct greeting *g = acquaintances_find(c->opts->node->known, process);
    bool is_broker = process.role == PROCESS_BROKER;
    bool has_reported =
        is_broker ? sessions_is_alive(c->opts->sessions, process.node_id) : link_is_up(k);
    c->census.is_incomplete |= g == NULL || !has_reported || !link_is_up(k);
    if (g != NULL && (has_reported || link_is_up(k))) {
        count(&c->census, process, &g->security);
    } else if (is_broker) {
        c->census.absent_brokers++;
        c->census.awaits_broker |= reconciler_awaits_broker(c->opts->reconciler, process.node_id);
    }
}

struct mode_census mode_agreement_census(const struct mode_agreement *a)
{
    const struct identity *self = &a->opts.node->identity;
    struct counting c = { &a->opts,
                          { .laxest = { self->process, AUTHORIZER_ENFORCE },
                            .strictest = { self->process, AUTHORIZER_OFF },
                            .plaintext.node_id = -1 } };
    count(&c.census, self->process, &self->security);
    mesh_each(a->opts.node->mesh, count_peer, &c);
    return c.census;
}

/* ---- gaps ---- */

static bool name_gap(struct cluster_status_authorization_gap *out, struct process_id process,
                     const char *advice)
{
    out->role = (enum node_role)process.role;
    out->node_id = process.node_id;
    out->advice = slice_of_text(advice);
    return true;
}

struct reports {
    const struct acquaintances *known;
    struct shared_report at[LIMIT_BROKERS + LIMIT_CONTROLLERS];
    size_t n;
};

/* A program of an earlier release reports nothing, so it counts as absent. */
static void add_report(void *arg, struct process_id process, struct link *k)
{
    struct reports *all = arg;
    const struct greeting *g = acquaintances_find(all->known, process);
    bool has_report = link_is_up(k) && g != NULL && g->feature_level_max >= FEATURE_LEVEL_8;
    if (all->n < sizeof all->at / sizeof *all->at)
        all->at[all->n++] =
            (struct shared_report){ process, has_report ? acquaintances_options(all->known, process)
                                                        : SLICE_NULL };
}

static struct reports reports_of(struct node *node)
{
    const struct identity *self = &node->identity;
    struct reports all = { node->known,
                           { { self->process, slice_of_text(self->shared_options) } },
                           .n = 1 };
    mesh_each(node->mesh, add_report, &all);
    return all;
}

static bool describe_difference(struct shared_difference d, struct err *why)
{
    if (d.key != NULL)
        err_set(why, "%s %d and %s %d have different %s", process_role_name(d.first.role),
                d.first.node_id, process_role_name(d.second.role), d.second.node_id, d.key);
    return d.key != NULL;
}

bool mode_agreement_find_difference(const struct mode_agreement *a, struct err *why)
{
    struct reports all = reports_of(a->opts.node);
    return describe_difference(shared_options_compare(all.at, all.n), why);
}

static struct slice options_in_force(const struct mode_agreement *a)
{
    return access_options_in_force(store_access(metadata_group_store(a->opts.metadata)));
}

/* The only controller keeps what it had at the first vote, although its file alone states that. */
static bool has_own_option(const struct mode_agreement *a, const struct reports *all,
                           struct shared_difference d)
{
    for (size_t i = 1; i < all->n; i++)
        if (all->at[i].process.role == PROCESS_CONTROLLER) return false;
    return d.key != NULL && options_in_force_set_apart(options_in_force(a), d.key);
}

bool mode_agreement_find_gap(const struct mode_agreement *a,
                             struct cluster_status_authorization_gap *out, struct err *why)
{
    struct store *store = metadata_group_store(a->opts.metadata);
    struct mode_census c = mode_agreement_census(a);
    bool is_stored = access_mode(store_access(store)) == AUTHORIZER_ENFORCE;
    if (!is_stored && c.strictest.mode != AUTHORIZER_ENFORCE) return false;
    out->since_ms = stored_mode_gap_since_ms(store);
    if (!is_stored && c.laxest.mode != AUTHORIZER_ENFORCE) {
        err_set(why, "%s %d does not enforce the ACLs, although %s %d does",
                process_role_name(c.laxest.process.role), c.laxest.process.node_id,
                process_role_name(c.strictest.process.role), c.strictest.process.node_id);
        return name_gap(out, c.laxest.process,
                        "give its clients a login, and set authorization: enforce");
    }
    if (c.plaintext.node_id >= 0) {
        err_set(why,
                "%s %d accepts nodes without TLS, so a process on its machine or in `allow` can "
                "pose as a broker, to which no ACL applies",
                process_role_name(c.plaintext.role), c.plaintext.node_id);
        return name_gap(out, c.plaintext, "move all nodes to tls.cluster: require");
    }
    struct reports all = reports_of(a->opts.node);
    struct shared_difference d = shared_options_compare(all.at, all.n);
    if (has_own_option(a, &all, d) && describe_difference(d, why))
        return name_gap(out, all.at[0].process, "give that option the same value on all nodes");
    d = shared_options_compare_entrances(all.at, all.n);
    return describe_difference(d, why) &&
           name_gap(out, d.second,
                    strcmp(d.key, SHARED_OPTIONS_CA) == 0
                        ? "install the same tls.ca on all nodes; each CA in it can issue a node"
                        : "require a login on every Kafka listener of every broker");
}

/* ---- proposals ---- */

static void on_stored(struct command_op *op, enum status result)
{
    CONTAINER_OF(op, struct mode_agreement, op)->is_proposing = false;
}

/* A NULL value deletes the row. */
static void propose(struct mode_agreement *a, const char *name, const char *value)
{
    if (restore_state_of(metadata_group_store(a->opts.metadata)).restore_id != 0) return;
    struct config_entry row = { .name = slice_of_text(name),
                                .value = value != NULL ? slice_of_text(value) : SLICE_NULL };
    struct metadata_command m = { .kind = METADATA_COMMAND_SET_CLUSTER_CONFIGS };
    metadata_command_set_cluster_configs_init(&m.set_cluster_configs);
    m.set_cluster_configs.configs = (struct config_entry_array){ .at = &row, .n = 1 };
    TRACE_INFO(a->opts.node->env->trace, "the nodes' access rules have changed key=%s value=%s",
               name,
               value == NULL                 ? "none"
               : strchr(value, '\n') != NULL ? "list"
                                             : value);
    a->is_proposing = true;
    a->op.cb = on_stored;
    command_start(a->opts.metadata, &a->op, &m);
}

static void record_gap(struct mode_agreement *a, const struct mode_census *c)
{
    struct cluster_status_authorization_gap gap;
    struct err why;
    char now[24];
    bool has_gap = mode_agreement_find_gap(a, &gap, &why);
    bool is_recorded = stored_mode_gap_since_ms(metadata_group_store(a->opts.metadata)) != 0;
    snprintf(now, sizeof now, "%" PRId64, env_wall_ms(a->opts.node->env));
    if (has_gap && !is_recorded) propose(a, STORED_MODE_GAP_ROW, now);
    /* An absent node may be the gap. */
    if (!has_gap && is_recorded && !c->is_incomplete) propose(a, STORED_MODE_GAP_ROW, NULL);
}

/* One broker stands for all, because the status reports a difference between them. */
static void record_options(struct mode_agreement *a)
{
    struct reports all = reports_of(a->opts.node);
    const struct shared_report *first = NULL;
    for (const struct shared_report *r = all.at; r < all.at + all.n; r++)
        if (r->process.role == PROCESS_BROKER && !slice_is_null(r->text) &&
            (first == NULL || r->process.node_id < first->process.node_id))
            first = r;
    if (first == NULL) return;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct slice stored = stored_mode_options(metadata_group_store(a->opts.metadata), &arena);
    char *summary = shared_options_summary(first->text);
    if (!slice_equal_text(stored, summary))
        propose(a, STORED_MODE_OPTIONS_ROW, summary[0] != '\0' ? summary : NULL);
    free(summary);
    arena_close(&arena);
}

/* The first vote waits for most brokers. A cluster without any security needs none. */
static void vote(struct mode_agreement *a, const struct mode_census *c)
{
    struct slice stored = options_in_force(a);
    struct reports all = reports_of(a->opts.node);
    bool is_needed = c->strictest.mode != AUTHORIZER_OFF ||
                     stored_mode(metadata_group_store(a->opts.metadata)) != AUTHORIZER_OFF;
    for (size_t i = 0; i < all.n; i++) is_needed |= all.at[i].text.n > 0;
    if (stored.n == 0 && (!is_needed || c->brokers <= c->absent_brokers || c->awaits_broker))
        return;
    char *result = options_in_force_vote(all.at, all.n, stored);
    if (!slice_equal_text(stored, result)) propose(a, STORED_MODE_IN_FORCE_ROW, result);
    free(result);
}

void mode_agreement_advance(struct mode_agreement *a)
{
    struct store *store = metadata_group_store(a->opts.metadata);
    uint64_t now_ms = env_now_ms(a->opts.node->env);
    if (store_feature_level(store) < FEATURE_LEVEL_8 || a->is_proposing || now_ms < a->due_ms)
        return;
    a->due_ms = now_ms + INTERVAL_MS;
    /* A busy link is not pinged, so the report of a node that has reloaded its files would be late. */
    if (options_in_force(a).n > 0) mesh_greet(a->opts.node->mesh);
    struct mode_census c = mode_agreement_census(a);
    if (c.laxest.mode > access_mode(store_access(store)) && c.brokers > c.absent_brokers &&
        !c.awaits_broker)
        propose(a, STORED_MODE_ROW, authorizer_mode_name(c.laxest.mode));
    if (!a->is_proposing) vote(a, &c);
    if (!a->is_proposing) record_gap(a, &c);
    if (!a->is_proposing) record_options(a);
}

bool mode_agreement_note_report(struct mode_agreement *a)
{
    if (options_in_force(a).n == 0) return false;
    a->due_ms = 0;
    return true;
}

void mode_agreement_stop(struct mode_agreement *a)
{
    if (a->is_proposing) command_forget(&a->op);
    a->is_proposing = false;
}
