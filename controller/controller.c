/* Birth in the order of dependence, as controller.h has it; every step says why it cannot.
 * The end                                                what if it hangs
 * 1 controller_stop       the founder's calls and links   -
 * 2 on_founder_closed     node_close: leadership away     TRANSFER_MS in all
 * 3 on_replicas_closed    whoever waits is answered       -
 * 4 on_node_closed        the lists of who may call
 * 5 on_part_closed       free */
#include "controller/controller.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/history/history.h"
#include "common/net/allow.h"
#include "common/node/directory_check.h"
#include "common/node/node_security.h"
#include "common/node/peer_certificates.h"
#include "common/remote/bucket_node.h"
#include "common/rpc/gate.h"
#include "common/security/access.h"
#include "controller/api/admission.h"
#include "controller/api/api_table.h"
#include "controller/api/backup_monitor.h"
#include "controller/api/handlers.h"
#include "controller/api/history_collector.h"
#include "controller/api/mirror_requests.h"
#include "controller/api/notify_test.h"
#include "controller/api/problem_metrics.h"
#include "controller/api/registry_route.h"
#include "controller/api/remote_agreement.h"
#include "controller/api/replaced_certificates.h"
#include "controller/api/subscription_sweeper.h"
#include "controller/context/peers.h"
#include "controller/notify/alerter.h"
#include "controller/reconcile/broker_rules.h"
#include "controller/reconcile/mode_agreement.h"
#include "controller/registry/schema_registry.h"
#include "controller/remote/purger.h"
#include "controller/restore/cluster_restore.h"
#include "controller/state/backup_task.h"
#include "controller/state/page_scrub.h"

enum {
    TRANSFER_MS = 3000,
    /* Of one connection: as many as a link sends, for all clients of a broker wait for their topics on one. */
    REQUESTS_MAX = 1024,
};

#define ACCESS_WITHHELD UINT64_MAX /* as controller.access_version */

static void use_access(struct controller *c);
static void on_founder_closed(void *arg);
static void on_replicas_closed(void *owner);
static void on_node_closed(void *arg);
static void on_part_closed(void *arg);
static void on_found(struct command_op *op, enum status result);

static bool on_unsupported(void *owner, struct request *take_r)
{
    return serve_unsupported(take_r);
}

/* ---- other processes ---- */

static void on_greeted(void *owner, const struct greeting *theirs, enum greeting_news news)
{
    struct controller *c = owner;
    LIST_FOR_EACH_SAFE(it, &c->candidates)
    {
        struct candidate *x = LIST_ENTRY(it, struct candidate, node);
        if (x->process.role == theirs->process.role &&
            x->process.node_id == theirs->process.node_id)
            x->on_greeted(x, theirs);
    }
    if (peer_certificates_of(&c->node)->has_news) replaced_certificates_review(c);
    quorum_poke(c->quorum);
}

static void on_options_reported(void *owner)
{
    struct controller *c = owner;
    if (!c->is_stopping && controller_leads(c) && mode_agreement_note_report(c->modes))
        reconciler_poke(c->reconciler);
}

static void on_peer_up(void *owner, struct process_id p)
{
    struct controller *c = owner;
    reconciler_on_peer_up(c->reconciler, p);
    quorum_poke(c->quorum);
}

static void on_peer_down(void *owner, struct process_id p, bool proven_dead)
{
    struct controller *c = owner;
    if (p.role == PROCESS_BROKER && proven_dead) sessions_end(c->sessions, p.node_id);
    quorum_poke(c->quorum);
}

static void on_caller_gone(void *owner, struct caller *caller)
{
    struct controller *c = owner;
    watches_forget_caller(caller);
    outdated_nodes_prune(&c->outdated, caller, env_now_ms(c->env));
}

static void on_admitted(void *owner)
{
    use_access(owner);
    peer_access_start(owner, use_access);
    founder_begin(((struct controller *)owner)->founder);
}

/* A controller that catches up may pass through levels that the cluster has left long ago. */
static int32_t feature_level(void *owner)
{
    struct controller *c = owner;
    const struct store_facts *facts = store_facts(metadata_group_store(c->metadata));
    bool is_known =
        c->node.identity.standing != STANDING_MEMBER || metadata_group_is_current(c->metadata);
    return is_known && !uuid_is_zero(facts->cluster_id) ? facts->feature_level
                                                        : FEATURE_LEVEL_UNKNOWN;
}

static const struct node_program node_program = {
    .rows = controller_api_table,
    .authorize = admission_authorize,
    .on_unsupported = on_unsupported,
    .check_address = admission_check_address,
    .may_greet = admission_may_greet,
    .check_new_broker_run = admission_check_new_broker_run,
    .list_witnesses = admission_list_witnesses,
    .on_admitted = on_admitted,
    .feature_level = feature_level,
    .on_check = admission_on_check,
    .on_greeted = on_greeted,
    .on_peer_up = on_peer_up,
    .on_peer_down = on_peer_down,
    .on_caller_gone = on_caller_gone,
    .on_replicas_closed = on_replicas_closed,
};

/* ---- the metadata group ---- */

/* What the genesis decided becomes the first command, whoever leads first. */
static void propose_found(struct controller *c)
{
    struct metadata_command x = { .kind = METADATA_COMMAND_FOUND };
    struct controller_member members[FOUNDING_MEMBERS_MAX];
    const struct founding_state *s = founder_state(c->founder);
    if (c->is_finding || !uuid_is_zero(store_facts(metadata_group_store(c->metadata))->cluster_id))
        return;
    metadata_command_found_init(&x.found);
    x.found.cluster_id = s->cluster;
    x.found.created_ms = s->created_ms;
    x.found.feature_level = s->feature_level;
    if (s->feature_level >= FEATURE_LEVEL_8)
        x.found.authorization = (uint8_t)mode_agreement_census(c->modes).strictest.mode;
    for (size_t i = 0; i < s->members_n; i++) {
        controller_member_init(&members[i]);
        members[i].node_id = s->members[i].node_id;
        members[i].replica_id = s->members[i].replica_id;
        members[i].host = slice_of_text(s->members[i].at.host);
        members[i].port = s->members[i].at.port;
        members[i].role = GROUP_ROLE_VOTER;
        members[i].folder_id = s->members[i].folder_id;
    }
    x.found.controllers.at = members;
    x.found.controllers.n = (uint32_t)s->members_n;
    c->is_finding = true;
    c->found.cb = on_found;
    command_start(c->metadata, &c->found, &x);
}

/* A leader without a cluster is of no use: it is tried again with the next comparison. */
static void on_found(struct command_op *op, enum status result)
{
    struct controller *c = CONTAINER_OF(op, struct controller, found);
    c->is_finding = false;
    if (result != STATUS_OK)
        TRACE_WARN(c->env->trace, "bootstrap entry not committed error=\"%s\"",
                   status_text(result));
}

static void on_leading(void *owner, uint32_t term)
{
    struct controller *c = owner;
    TRACE_INFO(c->env->trace, "became the metadata leader controller=%d term=%u",
               c->config->node_id, term);
    c->leading_since_ms = env_now_ms(c->env);
    sessions_clear(c->sessions);
    propose_found(c);
    reconciler_lead(c->reconciler);
    if (!c->is_stopping) mirroring_lead(c->mirroring);
    if (!c->is_stopping) remote_purger_lead(c->remote_purger);
    bucket_set_leading(c->node.bucket, true);
    if (!c->is_stopping) cluster_restore_lead(c->restore);
    if (!c->is_stopping) backup_monitor_lead(c->backups);
    if (!c->is_stopping) history_collector_lead(c->history_collector);
    quorum_lead(c->quorum);
    subscription_sweeper_poke(c->subscription_sweeper);
    use_access(c);
    replaced_certificates_review(c);
    controller_update_peers(c);
}

static void on_following(void *owner)
{
    struct controller *c = owner;
    TRACE_INFO(c->env->trace, "no longer the metadata leader controller=%d", c->config->node_id);
    reconciler_follow(c->reconciler);
    mode_agreement_stop(c->modes);
    mirroring_follow(c->mirroring);
    remote_purger_follow(c->remote_purger);
    bucket_set_leading(c->node.bucket, false);
    cluster_restore_follow(c->restore);
    backup_monitor_follow(c->backups);
    problem_metrics_reset(c->problem_metrics);
    history_collector_follow(c->history_collector);
    quorum_follow(c->quorum);
    sessions_clear(c->sessions);
    waits_end(c);
    watches_look(c);
    controller_end_candidates(c);
    controller_update_peers(c);
}

/* A controller may have missed the end of a credential. Until it has caught up with the witnesses of
 * its directory check and with its peers, it accepts no password and grants only super users anything. */
static bool is_access_in_doubt(const struct controller *c, const struct access *access)
{
    if (c->node.identity.standing == STANDING_STARTING) return access_version(access) != 0;
    uint64_t applied = store_facts(metadata_group_store(c->metadata))->applied_index;
    return (applied < directory_check_access_version(c->node.check) ||
            applied < c->peer_access.version) &&
           !metadata_group_is_current(c->metadata);
}

static void use_access(struct controller *c)
{
    struct access *current = store_access(metadata_group_store(c->metadata));
    uint64_t version = is_access_in_doubt(c, current) ? ACCESS_WITHHELD : access_version(current);
    if (current == c->access && version == c->access_version) return;
    c->access_version = version;
    node_security_use_access(&c->node, current);
    /* The missed change may have raised the mode. A controller without logins knows no super user. */
    bool may_have_risen =
        c->node.identity.standing == STANDING_MEMBER && c->config->authentication != 0;
    if (version == ACCESS_WITHHELD)
        service_withhold_access(c->node.service, (uint8_t)(may_have_risen ? AUTHORIZER_ENFORCE
                                                                          : access_mode(current)));
    else
        service_set_access(c->node.service, current);
    access_ref(current);
    access_unref(c->access);
    c->access = current;
}

static void on_changed(void *owner)
{
    struct controller *c = owner;
    use_access(c);
    replaced_certificates_review(c);
    if (metadata_group_leads(c->metadata)) propose_found(c);
    reconciler_poke(c->reconciler);
    mirroring_poke(c->mirroring);
    remote_purger_poke(c->remote_purger);
    cluster_restore_on_change(c->restore);
    quorum_poke(c->quorum);
    subscription_sweeper_poke(c->subscription_sweeper);
    waits_look(c);
    watches_look(c);
    controller_update_peers(c);
}

static void on_stopped(void *owner, const char *why)
{
    struct controller *c = owner;
    TRACE_ERROR(c->env->trace, "metadata replica stopped error=\"%s\"", why);
}

static const struct metadata_group_events metadata_events = {
    .on_leading = on_leading,
    .on_following = on_following,
    .on_changed = on_changed,
    .on_stopped = on_stopped,
};

/* ---- sessions and comparisons ---- */

static void on_report(void *owner)
{
    reconciler_poke(((struct controller *)owner)->reconciler);
}

static void on_alive_changed(void *owner)
{
    struct controller *c = owner;
    c->alive_version++;
    watches_look(c);
}

/* The change costs every broker a full image, so it is announced only if a broker is missing. */
static void on_first_reports_due(void *owner)
{
    struct controller *c = owner;
    if (!controller_leads(c)) return;
    const struct wanted *w = reconciler_wanted(c->reconciler);
    size_t alive_n = 0;
    for (size_t i = 0; i < w->brokers_n; i++)
        alive_n += sessions_is_alive(c->sessions, w->brokers[i].place.node_id);
    if (alive_n == 0 || alive_n < w->brokers_n) on_alive_changed(c);
}

static bool has_common_bucket(void *owner)
{
    struct err ignored;
    return remote_buckets_agree(owner, &ignored);
}

static void on_compared(void *owner)
{
    propose_found(owner);
    mode_agreement_advance(((struct controller *)owner)->modes);
    waits_look(owner);
}

static void on_mirrors_reported(void *owner)
{
    waits_look(owner);
}

/* ---- birth ---- */

static enum status open_node(struct controller *c, struct err *err)
{
    struct node_opts opts = controller_node_opts(c->env, c->config);
    c->program = node_program;
    c->program.rows_n = controller_api_table_n;
    opts.program = &c->program;
    opts.owner = c;
    opts.remote = &c->config->remote;
    opts.controllers = &c->config->controllers;
    enum status s = node_open(&c->node, &opts, err);
    c->node.identity.default_replication = c->config->default_replication;
    return s == STATUS_OK ? node_security_open(&c->node, &c->config->security, err) : s;
}

static enum status open_allow(struct controller *c, struct err *err)
{
    const struct config_controller *o = c->config;
    const char *entries[CONFIG_NETWORKS_MAX], *hosts[LIMIT_CONTROLLERS];
    char texts[CONFIG_NETWORKS_MAX][CONFIG_NETWORK_TEXT_SIZE];
    for (size_t i = 0; i < o->allow.count; i++)
        entries[i] = config_network_text(&o->allow.item[i], texts[i]);
    for (size_t i = 0; i < o->controllers.count; i++)
        hosts[i] = o->controllers.item[i].address.host;
    enum status s = allow_new(c->env, entries, o->allow.count, &c->allow, err);
    if (s == STATUS_OK) s = allow_new(c->env, hosts, o->controllers.count, &c->controllers, err);
    return s;
}

static void open_parts(struct controller *c)
{
    use_access(c);
    acquaintances_watch_options(c->node.known, on_options_reported, c);
    c->broker_rules = broker_rules_new();
    c->sessions = sessions_new(&(struct sessions_opts){
        .env = c->env,
        .timeout_ms = (uint64_t)c->config->broker_session_timeout_ms,
        .on_changed = on_report,
        .on_alive_changed = on_alive_changed,
        .on_first_reports_due = on_first_reports_due,
        .owner = c,
    });
    c->reconciler = reconciler_new(&(struct reconciler_opts){
        .env = c->env,
        .node = &c->node,
        .metadata = c->metadata,
        .sessions = c->sessions,
        .request_timeout_ms = (uint64_t)c->config->command_timeout_ms,
        .replace_after_ms = (uint64_t)c->config->replace_after_ms,
        .auto_leader_rebalance = c->config->auto_leader_rebalance,
        .auto_rebalance = c->config->auto_rebalance,
        .evacuate_after_ms = (uint64_t)c->config->evacuate_after_ms,
        .session_timeout_ms = (uint64_t)c->config->broker_session_timeout_ms,
        .on_compared = on_compared,
        .has_common_bucket = has_common_bucket,
        .owner = c,
    });
    c->modes = mode_agreement_new(&(struct mode_agreement_opts){ .node = &c->node,
                                                                 .metadata = c->metadata,
                                                                 .sessions = c->sessions,
                                                                 .reconciler = c->reconciler });
    c->registry = schema_registry_new(c->env, &c->node, c->metadata);
    c->subscription_sweeper = subscription_sweeper_new(c);
    c->registry_router = registry_router_new(c);
    c->mirroring = mirroring_new(&(struct mirroring_opts){
        .env = c->env,
        .node = &c->node,
        .metadata = c->metadata,
        .registry = c->registry,
        .sessions = c->sessions,
        .place = mirror_place_topics,
        .on_created = mirror_on_created,
        .on_reported = on_mirrors_reported,
        .owner = c,
    });
    c->remote_purger = remote_purger_new(&(struct remote_purger_opts){
        .env = c->env,
        .bucket = c->node.bucket,
        .metadata = c->metadata,
        .repeat_after_ms = (uint64_t)c->config->remote.list_every_ms,
        .grace_ms = (uint64_t)c->config->remote.delete_after_ms,
        .keep_ms = (uint64_t)c->config->remote.keep_deleted_topics_ms,
    });
    if (c->node.bucket != NULL)
        c->restore = cluster_restore_new(&(struct cluster_restore_opts){
            .env = c->env,
            .node = &c->node,
            .config = c->config,
            .metadata = c->metadata,
            .sessions = c->sessions,
            .reconciler = c->reconciler,
            .broker_buckets = &c->broker_buckets,
            .purger = c->remote_purger,
        });
    c->backups = backup_monitor_new(c);
    c->problem_metrics = problem_metrics_new(c);
    c->history_collector = history_collector_new(c);
    c->quorum = quorum_new(c->env, &c->node, c->metadata, &c->config->advertised);
    c->page_scrub =
        page_scrub_new(metadata_group_store(c->metadata), (uint64_t)c->config->scrub_every_ms);
}

static enum status open_listener(struct controller *c, struct err *err)
{
    const struct config_controller *o = c->config;
    struct service_listener_opts opts = {
        .name = "control",
        .kind = LISTENER_CONTROL,
        .limits = { .frame_bytes_max = LIMIT_PEER_FRAME_BYTES + KIB(64),
                    .requests_max = REQUESTS_MAX },
        .connections_max = (size_t)o->max_connections,
        .connections_per_ip_max = (size_t)o->security.max_connections_per_ip,
        .authentication = node_auth_methods(o->authentication),
    };
    snprintf(opts.at.host, sizeof opts.at.host, "%s", o->listen.host);
    opts.at.port = o->listen.port;
    enum status s = service_listen(c->node.service, &opts, &c->listener, err);
    char at[LIMIT_ADDRESS], advertised[LIMIT_ADDRESS];
    if (s == STATUS_OK)
        TRACE_INFO(c->env->trace, "listening listener=control address=%s advertised=%s",
                   config_address_text(&o->listen, at),
                   config_address_text(&o->advertised, advertised));
    return s;
}

static void on_started(void *owner)
{
    struct controller *c = owner;
    controller_update_peers(c);
}

static double leads(void *arg)
{
    return controller_leads(arg) ? 1 : 0;
}

static double applied_index(void *arg)
{
    struct controller *c = arg;
    return (double)store_facts(metadata_group_store(c->metadata))->applied_index;
}

static double brokers_alive(void *arg)
{
    struct controller *c = arg;
    return (double)(sessions_connected(c->sessions) + reconciler_awaited_brokers(c->reconciler));
}

static double without_leader(void *arg)
{
    return (double)reconciler_leaderless(((struct controller *)arg)->reconciler);
}

static void scrub_pages(void *arg, struct metrics_reading *into)
{
    struct page_scrub_facts f = page_scrub_facts(((struct controller *)arg)->page_scrub);
    metrics_emit(into, (const char *[]){ "whole" }, (double)f.whole);
    metrics_emit(into, (const char *[]){ "mended" }, (double)f.mended);
    metrics_emit(into, (const char *[]){ "damaged" }, (double)f.damaged);
}

/* The brokers' metrics miss a topic that is not created here, and one that is promoted. */
static void mirror_findings(void *arg, struct metrics_reading *into)
{
    struct controller *c = arg;
    struct cluster_status_mirror_finding_array all;
    struct arena a;
    arena_init(&a, SIZE_MAX);
    bool is_known = controller_leads(c) && mirroring_findings(c->mirroring, &a, &all);
    for (uint32_t i = 0; is_known && i < all.n; i++) {
        const struct cluster_status_mirror_finding *f = &all.at[i];
        const char *topic = f->topic.n > 0 ? arena_text(&a, f->topic) : "";
        metrics_emit(into,
                     (const char *[]){ arena_text(&a, f->mirror), topic, arena_text(&a, f->kind) },
                     1);
    }
    arena_close(&a);
}

static void mirror_ages(void *arg, struct metrics_reading *into)
{
    struct controller *c = arg;
    if (controller_leads(c)) mirroring_read_ages(c->mirroring, into);
}

static void open_metrics(struct controller *c)
{
    static const char *const age_labels[] = { "mirror", "part" };
    static const char *const page_labels[] = { "result" };
    static const char *const finding_labels[] = { "mirror", "topic", "kind" };
    struct metrics *m = c->node.metrics;
    metrics_gauge(m, "metadata_leader", "1 if this controller is the leader, else 0.", leads, c);
    metrics_gauge(m, "metadata_applied_index", "Index of the last applied metadata log entry.",
                  applied_index, c);
    metrics_gauge(m, "brokers_alive", "Brokers with an active session. Always 0 on a follower.",
                  brokers_alive, c);
    metrics_gauge(m, "partitions_without_leader",
                  "Partitions that are unavailable for writes and reads. Always 0 on a follower.",
                  without_leader, c);
    metrics_read(
        m, METRIC_COUNTER, "scrub_pages_total",
        "Scrubbed metadata pages: intact (whole), repaired (mended) or still corrupt (damaged).",
        page_labels, 1, scrub_pages, c);
    metrics_read(
        m, METRIC_GAUGE, "mirror_failover_age_seconds",
        "Age of the records, offsets or metadata that a failover would bring back. It keeps "
        "growing while that is unknown. Absent on a follower, and after the promotion.",
        age_labels, 2, mirror_ages, c);
    metrics_read(m, METRIC_GAUGE, "mirror_findings",
                 "1 for each problem of a mirror that flotilla cluster status lists, such as "
                 "topic_exists or source_written. Absent on a follower.",
                 finding_labels, 3, mirror_findings, c);
}

enum status controller_open(struct env *env, const struct config_controller *config,
                            struct controller **out, struct err *err)
{
    struct controller *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->env = env;
    c->config = config;
    c->alive_version = 1;
    list_init(&c->watches);
    list_init(&c->heartbeats);
    list_init(&c->waits);
    list_init(&c->candidates);
    *out = c;
    enum status s = open_node(c, err);
    if (s == STATUS_OK) s = open_allow(c, err);
    if (s == STATUS_OK)
        s = metadata_group_open(&(struct metadata_group_opts){ .env = env,
                                                               .node = &c->node,
                                                               .data_folder = config->data,
                                                               .events = &metadata_events,
                                                               .owner = c },
                                &c->metadata, err);
    if (s != STATUS_OK) return s; /* the process ends */
    open_parts(c);
    open_metrics(c);
    admission_configure(c);
    s = founder_new(&(struct founder_opts){ .env = env,
                                            .node = &c->node,
                                            .config = config,
                                            .metadata = c->metadata,
                                            .on_started = on_started,
                                            .owner = c },
                    &c->founder, err);
    if (s == STATUS_OK) s = open_listener(c, err);
    if (s != STATUS_OK) return s;
    TRACE_INFO(env->trace, "starting controller=%d start_counter=%llu", config->node_id,
               (unsigned long long)c->node.identity.boot);
    c->history = history_open(env, &c->node.identity, service_audit(c->node.service),
                              &store_facts(metadata_group_store(c->metadata))->feature_level);
    c->alerter = alerter_new(env, config->notify_file, &c->node.identity, c->history);
    directory_check_start(c->node.check);
    use_access(c);
    return STATUS_OK;
}

void controller_reload(struct controller *c)
{
    node_security_reload(&c->node, &c->config->security);
    admission_configure(c);
}

bool controller_is_ready(const struct controller *c, char reason[256])
{
    const char *problem = metadata_group_problem(c->metadata);
    if (!directory_check_has_passed(c->node.check, reason)) return false;
    if (problem != NULL)
        snprintf(reason, 256, "this controller cannot serve metadata: %.200s", problem);
    else if (!founder_is_started(c->founder))
        snprintf(reason, 256, "%.255s", founder_waits_for(c->founder));
    else if (uuid_is_zero(store_facts(metadata_group_store(c->metadata))->cluster_id))
        snprintf(reason, 256, "waiting for the first entry of the metadata log");
    else if (controller_leader(c) < 0)
        snprintf(
            reason, 256,
            "no leader is known: a majority of the controllers is unreachable, or this one was removed "
            "(see `flotilla controller discover`)");
    else if (metadata_group_is_below_served(c->metadata))
        snprintf(reason, 256, "waiting for the leader to raise the feature level to %d",
                 c->node.identity.feature_level_min);
    else
        return true;
    return false;
}

bool controller_has_caught_up(struct controller *c, char reason[256])
{
    if (c->has_caught_up && metadata_group_problem(c->metadata) != NULL) {
        c->has_caught_up = false;
        c->catch_up = (struct catch_up){ 0 };
    }
    if (c->has_caught_up) return true;
    if (!controller_is_ready(c, reason)) return false;
    const struct replica *r = metadata_group_replica(c->metadata);
    const char *obstacle = catch_up_poll(&c->catch_up, r);
    if (obstacle == NULL && !catch_up_is_voter(r)) obstacle = "is not a voter yet";
    if (obstacle != NULL) snprintf(reason, 256, "this controller %s", obstacle);
    c->has_caught_up = obstacle == NULL;
    return c->has_caught_up;
}

/* ---- the end ---- */

void controller_stop(struct controller *c, void (*on_stopped_cb)(void *arg), void *arg)
{
    c->is_stopping = true;
    c->on_stopped = on_stopped_cb;
    c->on_stopped_arg = arg;
    directory_check_stop(c->node.check);
    peer_access_stop(c);
    page_scrub_stop(c->page_scrub);
    alerter_stop(c->alerter);
    notify_test_cancel_closer(c);
    registry_router_stop(c->registry_router);
    schema_registry_stop(c->registry);
    founder_close(c->founder, on_founder_closed, c);
}

static void on_founder_closed(void *arg)
{
    struct controller *c = arg;
    node_close(&c->node, TRANSFER_MS, on_node_closed, c);
}

static void on_replicas_closed(void *owner)
{
    struct controller *c = owner;
    reconciler_follow(c->reconciler);
    mode_agreement_stop(c->modes);
    mirroring_follow(c->mirroring);
    remote_purger_follow(c->remote_purger);
    cluster_restore_follow(c->restore);
    backup_monitor_follow(c->backups);
    problem_metrics_reset(c->problem_metrics);
    history_collector_follow(c->history_collector);
    quorum_follow(c->quorum);
    waits_end(c);
    watches_close(c);
    heartbeats_close(c);
    controller_end_candidates(c);
}

static void on_node_closed(void *arg)
{
    struct controller *c = arg;
    c->closing = 4;
    c->closing += backup_tasks_await(metadata_group_store(c->metadata), on_part_closed, c);
    schema_registry_close(c->registry, on_part_closed, c);
    mirroring_close(c->mirroring, on_part_closed, c);
    allow_close(c->allow, on_part_closed, c);
    allow_close(c->controllers, on_part_closed, c);
}

static void on_part_closed(void *arg)
{
    struct controller *c = arg;
    if (--c->closing == 0) history_stop(c->history, c->on_stopped, c->on_stopped_arg);
}

void controller_free(struct controller *c)
{
    ASSERT(list_is_empty(&c->waits));
    ASSERT(list_is_empty(&c->watches));
    ASSERT(list_is_empty(&c->heartbeats));
    env_defer_cancel(&c->peers);
    peer_access_stop(c);
    page_scrub_free(c->page_scrub);
    subscription_sweeper_free(c->subscription_sweeper);
    mirroring_free(c->mirroring);
    registry_router_free(c->registry_router);
    schema_registry_free(c->registry);
    remote_purger_free(c->remote_purger);
    broker_buckets_clear(&c->broker_buckets);
    backup_monitor_free(c->backups);
    problem_metrics_free(c->problem_metrics);
    cluster_restore_free(c->restore);
    mode_agreement_free(c->modes);
    reconciler_free(c->reconciler);
    history_collector_free(c->history_collector);
    alerter_free(c->alerter);
    history_free(c->history);
    quorum_free(c->quorum);
    sessions_free(c->sessions);
    broker_rules_free(c->broker_rules);
    outdated_nodes_close(&c->outdated);
    outdated_nodes_close(&c->disputed);
    founder_free(c->founder);
    access_unref(c->access);
    metadata_group_free(c->metadata);
    node_free(&c->node);
    free(c);
}
