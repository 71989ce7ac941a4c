/* Birth in the order of dependence, as broker.h has it; every step says why it cannot.
 * The end                                           what if it hangs
 * 0 broker_stop      running jobs are acknowledged  share_handover.c passes their locks on
 * 1 on_handed_over   the agent says so and ends     its own short deadline
 * 2 on_agent_closed  its clients of the controllers -
 * 3 on_client_closed node_close: leaderships away   TRANSFER_MS in all
 * 4 on_replicas_closed  partitions answer what waits; until now changes of topics were passed on
 * 5 on_part_closed   the allow lists; then free */
#include "broker/broker.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/agent/stall_hold.h"
#include "broker/agent/superseded.h"
#include "broker/agent/topic_schemas.h"
#include "broker/broker_metrics.h"
#include "broker/coordinator/tombstone_readers.h"
#include "broker/findings.h"
#include "broker/gateway/gateway.h"
#include "broker/group/coordinator.h"
#include "broker/group/failing_groups.h"
#include "broker/group/lowest_commit.h"
#include "broker/handlers/admission.h"
#include "broker/handlers/api_table.h"
#include "broker/handlers/backup_report.h"
#include "broker/handlers/fetch_session.h"
#include "broker/handlers/handlers.h"
#include "broker/handlers/queue_open.h"
#include "broker/handlers/share_final.h"
#include "broker/handlers/silent_brokers.h"
#include "broker/lag/lag.h"
#include "broker/metadata/auto_create.h"
#include "broker/metadata/cluster_restore.h"
#include "broker/metadata/topic_traffic.h"
#include "broker/mirror/mirror_service.h"
#include "broker/partition/arrivals.h"
#include "broker/partition/compactor.h"
#include "broker/recovery_point/group_mirror.h"
#include "broker/recovery_point/offsets_bucket.h"
#include "broker/share/share_findings.h"
#include "broker/share/share_service.h"
#include "broker/share/share_session.h"
#include "broker/staging/staging.h"
#include "broker/tiering/tiering_heartbeat.h"
#include "broker/tiering/tiering_service.h"
#include "broker/transactions/transaction_coordinator.h"
#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/history/history.h"
#include "common/net/allow.h"
#include "common/node/directory_check.h"
#include "common/node/node_security.h"
#include "common/raft/health.h"
#include "common/remote/bucket_node.h"
#include "common/rpc/request_activity.h"
#include "common/security/access.h"
#include "proto/gen/hello.h"

enum { TRANSFER_MS = 3000, TICK_MS = 100 };

static void on_handed_over(void *arg);
static void on_agent_closed(void *arg);
static void on_client_closed(void *arg);
static void on_poll_client_closed(void *arg);
static void on_replicas_closed(void *owner);
static void on_part_closed(void *arg);
static void on_allow_closed(void *arg);
static void on_controllers_closed(void *arg);

static bool on_unsupported(void *owner, struct request *take_r)
{
    return handle_unsupported(take_r);
}

/* ---- events of the parts ---- */

static void on_leadership(void *owner, struct partition *p)
{
    struct broker *b = owner;
    if (b->coordinator != NULL) coordinator_on_change(b->coordinator, p);
    if (b->transactions != NULL) transaction_coordinator_on_change(b->transactions, p);
    if (b->mirrors != NULL) mirror_service_on_leadership(b->mirrors, p);
    if (b->tiering != NULL) tiering_service_on_leadership(b->tiering, p);
    if (b->shares != NULL) share_service_on_leadership(b->shares, p);
    if (b->leader_channel != NULL) leader_channel_on_leaders(b->leader_channel);
    if (b->silent_brokers != NULL) silent_brokers_on_leadership(b->silent_brokers, p);
    if (b->agent != NULL) agent_on_leadership(b->agent, p);
}

static void on_state(void *owner, struct partition *p)
{
    struct broker *b = owner;
    if (b->coordinator != NULL) coordinator_on_change(b->coordinator, p);
    if (b->transactions != NULL) transaction_coordinator_on_change(b->transactions, p);
    if (b->agent != NULL) agent_on_state(b->agent, p);
}

/* A stopping broker has closed its session itself, and its heartbeat would only delay a restore. */
static bool lacks_controllers(void *owner)
{
    const struct broker *b = owner;
    return b->agent != NULL && b->on_stopped == NULL && !agent_hears_controllers(b->agent);
}

static void update_bucket_role(struct broker *b)
{
    bucket_set_role(b->node.bucket,
                    (struct bucket_role){
                        .has_heartbeat =
                            cluster_feature_level(b->cluster) >= FEATURE_LEVEL_PREVIOUS &&
                            cluster_topics(b->cluster) > 0,
                        .lacks_controllers = lacks_controllers,
                        .arg = b,
                        .rehearsed_owner =
                            cluster_restore_plan(b->cluster)->cluster.rehearsed_owner,
                    });
}

static void on_metadata(void *owner)
{
    struct broker *b = owner;
    update_bucket_role(b);
    mirror_service_on_metadata(b->mirrors);
    staging_on_metadata(b->staging);
    share_service_on_metadata(b->shares);
    tiering_service_on_metadata(b->tiering);
    offsets_loader_on_metadata(b->offsets_loader);
    if (b->agent != NULL)
        producer_ids_follow_restore(agent_producer_ids(b->agent), cluster_restore_id(b->cluster));
}

static void add_to_heartbeat(void *owner, struct arena *a, struct broker_heartbeat_request *q)
{
    const struct broker *b = owner;
    tiering_heartbeat_fill(b->tiering_heartbeat, a, q);
    if (q->bucket != NULL)
        q->default_retention_ms = cluster_topic_defaults(b->cluster)->retention_ms;
    failing_groups_report(b->coordinator, a, &q->failing_groups);
    share_findings_report(b->shares, a, &q->queue_findings);
    findings_report(b, a, q);
    struct err why;
    enum status failure = host_checkpoint_failure(b->node.host, &why);
    if (failure == STATUS_OK) failure = compactor_failure(b->compactor, &why);
    if (failure == STATUS_OK) failure = catalog_erase_failure(b->catalog, &why);
    if (failure != STATUS_OK) q->cleanup_failure = arena_slice(a, slice_of_text(why.text));
    q->is_cleanup_out_of_space = failure == STATUS_DISK_FULL;
}

/* A topic that is being deleted can have a successor with the same name. */
static const char *topic_name(void *cluster, struct uuid topic_id)
{
    const struct cluster_topic *t = cluster_topic_by_id(cluster, topic_id);
    return t != NULL && cluster_topic_by_name(cluster, slice_of_text(t->name)) == t ? t->name
                                                                                    : NULL;
}

static bool was_topic_deleted(void *cluster, struct slice name)
{
    return cluster_has_deleted_name(cluster, name);
}

static void add_bytes_out(void *sum, struct listener *l)
{
    *(uint64_t *)sum += listener_stats(l)->bytes_out;
}

static uint64_t response_bytes(void *service)
{
    uint64_t sum = 0;
    service_each_listener(service, add_bytes_out, &sum);
    return sum;
}

static void on_peer_up(void *owner, struct process_id p)
{
    agent_on_peer_up(((struct broker *)owner)->agent, p);
}

/* Members say where they are, as controllers believe each other, too: one that was added since the file was
 * written may lead. */
static void on_controllers(void *owner, const struct cluster_controller *members, size_t n)
{
    struct broker *b = owner;
    struct env_address at[2 * LIMIT_CONTROLLERS]; /* some are on their way out */
    size_t at_n = 0;
    for (size_t i = 0; i < n && at_n < sizeof at / sizeof *at; i++) {
        struct err err;
        allow_add(b->controllers, members[i].host, &err);
        snprintf(at[at_n].host, sizeof at[at_n].host, "%s", members[i].host);
        at[at_n++].port = members[i].port;
    }
    client_learn(b->client, at, at_n);
    client_learn(b->poll_client, at, at_n);
    client_learn(b->forward_client, at, at_n);
}

static void on_caller_gone(void *owner, struct caller *c)
{
    const struct broker *b = owner;
    if (b->shares != NULL) share_sessions_disconnect(share_service_sessions(b->shares), c->serial);
    free(c->user); /* see group_mirror_note_fetch */
    c->user = NULL;
}

static void on_admitted(void *owner)
{
    agent_join(((struct broker *)owner)->agent);
}

static void on_check(void *owner, struct request *hello, struct hello_testimony *out)
{
    const struct access *access = cluster_access(((struct broker *)owner)->cluster);
    out->access_version = access != NULL ? access_version(access) : 0;
}

static enum status prepare_accept(void *owner, const struct hello_testimony *decision)
{
    struct broker *b = owner;
    return superseded_set_aside(b->catalog, b->cluster, &decision->assigned);
}

static void on_older(void *owner)
{
    client_greet(((struct broker *)owner)->client);
}

static const struct node_program node_program = {
    .rows = broker_api_table,
    .authorize = broker_authorize,
    .on_unsupported = on_unsupported,
    .check_address = broker_check_address,
    .may_greet = broker_check_hello,
    .list_witnesses = broker_list_witnesses,
    .on_admitted = on_admitted,
    .on_check = on_check,
    .prepare_accept = prepare_accept,
    .on_older = on_older,
    .on_peer_up = on_peer_up,
    .on_caller_gone = on_caller_gone,
    .on_replicas_closed = on_replicas_closed,
};

/* ---- birth ---- */

static const struct config_listener *control_listener(const struct config_broker *c)
{
    for (size_t i = 0; i < c->listeners.count; i++) {
        if (c->listeners.item[i].kind == CONFIG_LISTENER_CONTROL) return &c->listeners.item[i];
    }
    UNREACHABLE(); /* the configuration was checked */
}

static struct topic_config topic_defaults(const struct config_broker *c)
{
    struct topic_config t = topic_config_default();
    t.retention_ms = c->retention_ms;
    t.retention_bytes = c->retention_bytes;
    t.segment_bytes = c->segment_bytes;
    t.segment_ms = c->segment_ms;
    t.max_message_bytes = c->message_max_bytes;
    return t;
}

static enum status open_node(struct broker *b, struct err *err)
{
    const struct config_broker *c = b->config;
    const struct config_listener *control = control_listener(c);
    b->program = node_program;
    b->program.rows_n = broker_api_table_n;
    return node_open(&b->node,
                     &(struct node_opts){
                         .env = b->env,
                         .self = { .node_id = c->node_id, .role = PROCESS_BROKER },
                         .data_folder = c->data,
                         .memory_bytes = (size_t)c->memory_bytes,
                         .tail_bytes = (size_t)c->memory_bytes / 4,
                         .sync_mode = (enum sync_mode)c->sync,
                         .segment_bytes = (uint64_t)c->segment_bytes,
                         .journal_bytes = (uint64_t)c->journal_bytes,
                         .election_timeout_ms = (uint32_t)c->election_timeout_ms,
                         .tick_ms = TICK_MS,
                         .scrub_every_ms = (uint64_t)c->scrub_every_ms,
                         .host = control->advertised.host,
                         .port = control->advertised.port,
                         .remote = &c->remote,
                         .controllers = &c->controllers,
                         .program = &b->program,
                         .owner = b,
                     },
                     err);
}

static enum status open_allow(struct broker *b, struct err *err)
{
    const struct config_broker *c = b->config;
    const char *entries[CONFIG_NETWORKS_MAX];
    char texts[CONFIG_NETWORKS_MAX][CONFIG_NETWORK_TEXT_SIZE];
    for (size_t i = 0; i < c->allow.count; i++)
        entries[i] = config_network_text(&c->allow.item[i], texts[i]);
    enum status s = allow_new(b->env, entries, c->allow.count, &b->allow, err);
    const char *hosts[LIMIT_CONTROLLERS];
    for (size_t i = 0; i < c->controllers.count; i++)
        hosts[i] = c->controllers.item[i].address.host;
    if (s == STATUS_OK) s = allow_new(b->env, hosts, c->controllers.count, &b->controllers, err);
    return s;
}

static void open_client(struct broker *b)
{
    struct env_address at[LIMIT_CONTROLLERS];
    size_t n = b->config->controllers.count;
    for (size_t i = 0; i < n; i++) {
        const struct config_address *a = &b->config->controllers.item[i].address;
        snprintf(at[i].host, sizeof at[i].host, "%s", a->host);
        at[i].port = a->port;
    }
    struct client_opts opts = { .env = b->env,
                                .account = &b->node.account,
                                .controllers = at,
                                .controllers_n = n,
                                .self = &b->node.identity,
                                .known = b->node.known,
                                .refuses = broker_check_controller,
                                .owner = b };
    b->client = client_new(&opts);
    opts.is_watched = true; /* news and new topics are waited for long */
    b->poll_client = client_new(&opts);
    b->forward_client = client_new(&opts);
}

static struct fetch_sessions *open_fetch_sessions(struct env *env)
{
    uint64_t seed;
    env_random(env, &seed, sizeof seed);
    return fetch_sessions_new(seed, LIMIT_FETCH_SESSIONS_BYTES);
}

static int32_t feature_level(void *owner)
{
    return cluster_feature_level(((struct broker *)owner)->cluster);
}

static bool is_tombstoned(void *owner, uint64_t raft_group, uint64_t replica_id)
{
    return agent_has_tombstone(((struct broker *)owner)->agent, raft_group, replica_id);
}

static bool retains_group(void *owner, const struct desk *d, struct slice group_id)
{
    return group_mirror_retains(((struct broker *)owner)->group_mirrors, d, group_id);
}

static void on_desk_close(void *owner, const struct desk *d)
{
    struct broker *b = owner;
    group_mirrors_forget(b->group_mirrors, d);
    offsets_uploader_forget(b->offsets_uploader, d->shard.number);
}

static enum status open_agent(struct broker *b, struct err *err)
{
    const struct config_broker *c = b->config;
    b->cluster = cluster_new(&b->topic_defaults);
    b->catalog = catalog_new(&(struct catalog_opts){
        .env = b->env,
        .host = b->node.host,
        .account = &b->node.account,
        .data_folder = c->data,
        .erase_grace_ms = (uint64_t)c->erase_grace_ms,
        .retention_check_ms = (uint64_t)c->retention_check_ms,
        .low_disk_bytes = (uint64_t)c->low_disk_bytes,
        .defaults = *cluster_topic_defaults(b->cluster),
        .on_leadership = on_leadership,
        .on_state = on_state,
        .is_tombstoned = is_tombstoned,
        .feature_level = feature_level,
        .owner = b,
    });
    partition_shard_extend(catalog_shard(b->catalog), EXTENSION_GROUPS, &ledger_content, NULL);
    partition_shard_extend(catalog_shard(b->catalog), EXTENSION_TRANSACTIONS,
                           &transaction_store_content, NULL);
    b->compactor = compactor_new(b->env, b->catalog, (uint64_t)c->compaction_look_ms);
    b->topic_schemas = topic_schemas_new(b->env, b->cluster, b->forward_client);
    b->stall_hold = stall_hold_new(b->env, b->node.host, b->cluster, b->client);
    b->auto_create = auto_create_new(b->env, b->config, b->cluster, b->forward_client);
    b->leader_channel = leader_channel_new(&(struct leader_channel_opts){
        .env = b->env,
        .mesh = b->node.mesh,
        .cluster = b->cluster,
        .catalog = b->catalog,
        .self = b->config->node_id,
    });
    b->tombstone_readers =
        tombstone_readers_new(b->env, b->cluster, b->leader_channel, b->compactor);
    b->coordinator = coordinator_new(&(struct coordinator_opts){
        .env = b->env,
        .channel = b->leader_channel,
        .account = &b->node.account,
        .catalog = b->catalog,
        .cluster = b->cluster,
        .auto_create = b->auto_create,
        .bucket = b->node.bucket,
        .remote = &c->remote,
        .offsets_retention_minutes = c->offsets_retention_minutes,
        .session_timeout_min_ms = (int32_t)c->group_session_min_ms,
        .session_timeout_max_ms = (int32_t)c->group_session_max_ms,
        .initial_delay_ms = (uint32_t)c->group_initial_delay_ms,
        .modern_session_timeout_ms = (int32_t)c->group_consumer_session_ms,
        .members_max = c->group_members_max,
        .owner = b,
        .retains_group = retains_group,
        .on_desk_close = on_desk_close,
        .authorizer = service_authorizer(b->node.service),
    });
    b->group_mirrors = group_mirrors_new(b->coordinator);
    b->arrivals =
        arrivals_open(b->env, b->config->data, b->catalog, &b->node.identity.feature_level);
    b->lag = lag_new(&(struct lag_opts){ .env = b->env,
                                         .arrivals = b->arrivals,
                                         .default_limit_ms = b->config->group_lag_limit_ms,
                                         .history = &b->history,
                                         .coordinator = b->coordinator,
                                         .catalog = b->catalog,
                                         .cluster = b->cluster,
                                         .channel = b->leader_channel });
    b->fetch_sessions = open_fetch_sessions(b->env);
    b->traffic = topic_traffic_new(b->cluster);
    service_activity(b->node.service)->topic_name = topic_name;
    service_activity(b->node.service)->was_topic_deleted = was_topic_deleted;
    service_activity(b->node.service)->owner = b->cluster;
    b->tiering_heartbeat = tiering_heartbeat_new(b->env, b->node.bucket, b->catalog);
    return agent_new(&(struct agent_opts){ .env = b->env,
                                           .node = &b->node,
                                           .client = b->client,
                                           .poll_client = b->poll_client,
                                           .catalog = b->catalog,
                                           .cluster = b->cluster,
                                           .traffic = b->traffic,
                                           .config = c,
                                           .on_controllers = on_controllers,
                                           .on_metadata = on_metadata,
                                           .add_to_heartbeat = add_to_heartbeat,
                                           .owner = b },
                     &b->agent, err);
}

static void open_transactions(struct broker *b)
{
    b->transactions = transaction_coordinator_new(&(struct transaction_coordinator_opts){
        .env = b->env,
        .account = &b->node.account,
        .metrics = b->node.metrics,
        .catalog = b->catalog,
        .cluster = b->cluster,
        .channel = b->leader_channel,
        .producer_ids = agent_producer_ids(b->agent),
        .timeout_max_ms = b->config->transaction_timeout_max_ms,
        .id_expiration_ms = b->config->transactional_id_expiration_ms,
    });
    b->txn_verifier = transaction_coordinator_verifier(b->transactions);
}

static void open_staging(struct broker *b)
{
    b->forwarder = forwarder_new(&(struct forwarder_opts){
        .env = b->env,
        .account = &b->node.account,
        .metrics = b->node.metrics,
        .catalog = b->catalog,
        .cluster = b->cluster,
        .channel = b->leader_channel,
        .service = b->node.service,
    });
    b->staging = staging_new(&(struct staging_opts){
        .env = b->env,
        .account = &b->node.account,
        .metrics = b->node.metrics,
        .catalog = b->catalog,
        .cluster = b->cluster,
        .forwarder = b->forwarder,
        .channel = b->leader_channel,
    });
}

static void open_shares(struct broker *b)
{
    leader_channel_serve(b->leader_channel, LEADER_CALL_QUEUE_OPEN, queue_open_serve, b);
    leader_channel_serve(b->leader_channel, LEADER_CALL_SHARE_FINAL, share_final_serve, b);
    leader_channel_serve(b->leader_channel, LEADER_CALL_LOWEST_COMMIT, lowest_commit_serve,
                         b->coordinator);
    b->shares = share_service_new(&(struct share_service_opts){
        .env = b->env,
        .config = b->config,
        .metrics = b->node.metrics,
        .catalog = b->catalog,
        .cluster = b->cluster,
        .channel = b->leader_channel,
        .forwarder = b->forwarder,
        .auto_create = b->auto_create,
    });
}

static void open_mirrors(struct broker *b)
{
    b->mirrors = mirror_service_new(&(struct mirror_service_opts){
        .env = b->env,
        .account = &b->node.account,
        .metrics = b->node.metrics,
        .catalog = b->catalog,
        .cluster = b->cluster,
    });
}

static void open_tiering(struct broker *b)
{
    b->tiering = tiering_service_new(&(struct tiering_service_opts){
        .env = b->env,
        .account = &b->node.account,
        .metrics = b->node.metrics,
        .catalog = b->catalog,
        .cluster = b->cluster,
        .bucket = b->node.bucket,
        .config = &b->config->remote,
    });
    leader_channel_serve(b->leader_channel, LEADER_CALL_UPLOAD_PROGRESS, serve_upload_progress, b);
    if (b->node.bucket == NULL) return;
    b->offsets_uploader = offsets_uploader_new(b->coordinator, b->tiering);
    b->offsets_loader = offsets_loader_new(b->coordinator);
}

static void open_gateway(struct broker *b)
{
    b->gateway = gateway_new(&(struct gateway_opts){
        .env = b->env,
        .config = b->config,
        .node = &b->node,
        .agent = b->agent,
        .cluster = b->cluster,
        .channel = b->leader_channel,
    });
}

static enum status open_listeners(struct broker *b, struct err *err)
{
    enum status s = STATUS_OK;
    for (size_t i = 0; s == STATUS_OK && i < b->config->listeners.count; i++) {
        const struct config_listener *l = &b->config->listeners.item[i];
        bool is_control = l->kind == CONFIG_LISTENER_CONTROL;
        struct service_listener_opts opts = {
            .name = l->name,
            .kind = is_control ? LISTENER_CONTROL : LISTENER_KAFKA,
            .account = is_control ? &b->peers_account : NULL,
            .limits = { .frame_bytes_max =
                            is_control ? LIMIT_PEER_FRAME_BYTES + KIB(64) : LIMIT_FRAME_BYTES },
            .connections_max = (size_t)b->config->max_connections,
            .connections_per_ip_max = (size_t)b->config->security.max_connections_per_ip,
            .authentication = node_auth_methods(l->authentication),
            .allows_cleartext_passwords = l->insecure_cleartext_passwords,
        };
        snprintf(opts.at.host, sizeof opts.at.host, "%s", l->bind.host);
        opts.at.port = l->bind.port;
        struct listener *listener;
        s = service_listen(b->node.service, &opts, &listener, err);
        if (s == STATUS_OK) listener_set_hold(listener, stall_hold_for_listener(b->stall_hold));
        char at[LIMIT_ADDRESS], advertised[LIMIT_ADDRESS];
        if (s == STATUS_OK)
            TRACE_INFO(b->env->trace, "listening listener=%s address=%s advertised=%s", l->name,
                       config_address_text(&l->bind, at),
                       config_address_text(&l->advertised, advertised));
    }
    return s;
}

enum status broker_open(struct env *env, const struct config_broker *config, struct broker **out,
                        struct err *err)
{
    struct broker *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->env = env;
    b->config = config;
    b->topic_defaults = topic_defaults(config);
    account_init(&b->peers_account, (size_t)config->memory_bytes);
    *out = b;
    enum status s = open_node(b, err);
    if (s == STATUS_OK) s = node_security_open(&b->node, &config->security, err);
    if (s == STATUS_OK) s = open_allow(b, err);
    if (s != STATUS_OK) return s; /* the process ends */
    host_set_lag_max(b->node.host, (uint64_t)config->replica_lag_max_ms);
    host_count_responses(b->node.host, response_bytes, b->node.service);
    open_client(b);
    s = open_agent(b, err);
    if (s == STATUS_OK) s = open_listeners(b, err);
    if (s != STATUS_OK) return s;
    TRACE_INFO(env->trace, "starting broker=%d start_counter=%llu", config->node_id,
               (unsigned long long)b->node.identity.boot);
    b->history = history_open(env, &b->node.identity, service_audit(b->node.service),
                              &b->node.identity.feature_level);
    b->traffic_sampled_ms = env_now_ms(env);
    open_transactions(b);
    open_staging(b);
    open_shares(b);
    open_mirrors(b);
    open_tiering(b);
    open_gateway(b);
    b->silent_brokers = silent_brokers_new(b);
    broker_admission_configure(b);
    broker_metrics_open(b);
    update_bucket_role(b);
    agent_start(b->agent);
    directory_check_start(b->node.check);
    return STATUS_OK;
}

void broker_reload(struct broker *b)
{
    node_security_reload(&b->node, &b->config->security);
    broker_admission_configure(b);
}

bool broker_is_ready(const struct broker *b, char reason[256])
{
    return agent_is_ready(b->agent, reason);
}

/* ---- the end ---- */

void broker_stop(struct broker *b, void (*on_stopped)(void *arg), void *arg)
{
    b->on_stopped = on_stopped;
    b->on_stopped_arg = arg;
    directory_check_stop(b->node.check);
    silent_brokers_stop(b->silent_brokers);
    host_decline_leadership(b->node.host);
    compactor_stop(b->compactor);
    if (share_service_hand_over(b->shares, on_handed_over, b)) on_handed_over(b);
}

static void on_handed_over(void *arg)
{
    struct broker *b = arg;
    agent_close(b->agent, on_agent_closed, b);
}

static void on_agent_closed(void *arg)
{
    struct broker *b = arg;
    client_close(b->client, on_client_closed, b);
}

static void on_client_closed(void *arg)
{
    struct broker *b = arg;
    client_close(b->poll_client, on_poll_client_closed, b);
}

static void on_poll_client_closed(void *arg)
{
    struct broker *b = arg;
    b->closing = 2; /* the node, and the client that its handlers ask with */
    node_close(&b->node, TRANSFER_MS, on_part_closed, b);
}

static void on_replicas_closed(void *owner)
{
    struct broker *b = owner;
    lag_end(b->lag);
    b->closing++;
    arrivals_close(b->arrivals, on_part_closed, b);
    offsets_uploader_free(b->offsets_uploader);
    b->offsets_uploader = NULL;
    offsets_loader_end(b->offsets_loader);
    coordinator_end(b->coordinator);
    b->closing++;
    group_mirrors_close(b->group_mirrors, on_part_closed, b);
    transaction_coordinator_end(b->transactions);
    b->closing++;
    gateway_close(b->gateway, on_part_closed, b);
    leader_channel_end(b->leader_channel);
    catalog_end(b->catalog);
    b->closing++;
    forwarder_close(b->forwarder, on_part_closed, b);
    client_close(b->forward_client, on_part_closed, b);
    b->closing++;
    share_service_close(b->shares, on_part_closed, b);
    b->closing++;
    mirror_service_close(b->mirrors, on_part_closed, b);
    b->closing++;
    tiering_service_close(b->tiering, on_part_closed, b);
}

static void on_part_closed(void *arg)
{
    struct broker *b = arg;
    if (--b->closing > 0) return;
    allow_close(b->allow, on_allow_closed, b);
}

static void on_allow_closed(void *arg)
{
    struct broker *b = arg;
    allow_close(b->controllers, on_controllers_closed, b);
}

static void on_controllers_closed(void *arg)
{
    struct broker *b = arg;
    history_stop(b->history, b->on_stopped, b->on_stopped_arg);
}

void broker_free(struct broker *b)
{
    history_free(b->history);
    gateway_free(b->gateway);
    silent_brokers_free(b->silent_brokers);
    fetch_sessions_free(b->fetch_sessions);
    topic_traffic_free(b->traffic);
    topic_schemas_free(b->topic_schemas);
    stall_hold_free(b->stall_hold);
    auto_create_free(b->auto_create);
    agent_free(b->agent);
    tiering_heartbeat_free(b->tiering_heartbeat);
    lag_free(b->lag);
    arrivals_free(b->arrivals);
    group_mirrors_free(b->group_mirrors);
    offsets_loader_free(b->offsets_loader);
    coordinator_free(b->coordinator);
    tombstone_readers_free(b->tombstone_readers);
    compactor_free(b->compactor);
    catalog_free(b->catalog);
    transaction_coordinator_free(b->transactions);
    staging_free(b->staging);
    forwarder_free(b->forwarder);
    leader_channel_free(b->leader_channel);
    share_service_free(b->shares);
    mirror_service_free(b->mirrors);
    tiering_service_free(b->tiering);
    cluster_free(b->cluster);
    client_free(b->client);
    client_free(b->poll_client);
    client_free(b->forward_client);
    node_free(&b->node);
    free(b);
}
