/* Birth: what the disk knows, before anybody is asked
 * 1 image          the cluster as it was last known: brokers to link to, topics to serve
 * 2 fence          what was obeyed: stale commands and erased replicas are refused
 * 3 agent_join     folders are looked through, their replicas vote at once; registration runs beside
 * The end
 * 1 agent_close    the controllers hear that we leave; commands that run end, files are written
 * 2 on_closed      then the program moves leaderships away and closes the replicas */
#include "broker/agent/agent_impl.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/agent/offline_brokers.h"
#include "broker/metadata/cluster_changes.h"
#include "broker/metadata/transfer_rate.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/node/directory_check.h"
#include "common/node/node_security.h"
#include "common/raft/commit_marks.h"
#include "common/raft/host_restore.h"
#include "common/raft/throttle.h"
#include "common/security/access.h"

enum { IMAGE_DELAY_MS = 100, LEADERS_DELAY_MS = 5000, LEVEL_AGAIN_MS = 1000 };

static void on_folders_known(void *arg);
static void on_level_again(struct env_timer *t);
static void on_registered(void *owner, uint32_t term);
static void on_image(void *owner, const struct cluster_image *applied);
static void before_report(void *owner);
static void on_erased(void *owner, uint64_t raft_group, uint64_t replica_id);
static void on_leaders_news(void *owner);

/* ---- birth ---- */

static enum status load_image(struct agent *a, struct err *err)
{
    const struct identity *self = &a->opts.node->identity;
    enum status s = image_file_load(a->image, err);
    if (s == STATUS_NOT_FOUND) return STATUS_OK;
    if (s == STATUS_CORRUPT) { /* a cache: the controllers have it */
        TRACE_ERROR(a->env->trace,
                    "cached metadata is corrupt and will be fetched from a controller error=\"%s\"",
                    err->text);
        return STATUS_OK;
    }
    if (s == STATUS_OK && !uuid_equal(cluster_id(a->opts.cluster), self->cluster_id)) {
        err_set(
            err,
            "%s/image and %s/identity belong to different clusters. Delete the image file: the broker fetches it again from the controllers.",
            a->opts.config->data, a->opts.config->data);
        return STATUS_CONFLICT;
    }
    return s;
}

/* The stored tables may admit a user who was deleted while this broker was down. The witnesses of the
 * directory check say whether they have newer ones. A silent witness does not count, so that a broker
 * can start alone, and the controllers' leader has the last word. */
static bool is_access_in_doubt(const struct agent *a)
{
    const struct access *access = cluster_access(a->opts.cluster);
    if (access == NULL) return false;
    if (!a->has_joined) return access_version(access) != 0;
    return cluster_version(a->opts.cluster) < directory_check_access_version(a->opts.node->check) &&
           !session_is_current(a->session);
}

/* Only the start and agent_join withhold the tables, so losing the controllers later does not. */
static void use_access(struct agent *a)
{
    const struct access *access = cluster_access(a->opts.cluster);
    if (access != NULL) node_security_use_access(a->opts.node, access);
    a->is_access_withheld = a->is_access_withheld && is_access_in_doubt(a);
    if (a->is_access_withheld) {
        /* The change that a peer has may have raised the mode. */
        service_withhold_access(a->opts.node->service,
                                (uint8_t)(a->has_joined ? AUTHORIZER_ENFORCE
                                                        : access_mode(access)));
        return;
    }
    service_set_access(a->opts.node->service, access);
    if (access != NULL && access_lacks_credentials(access))
        TRACE_WARN(a->env->trace,
                   "users cannot log in with a password: controllers send credentials only over "
                   "TLS or loopback; configure tls.cluster version=%llu",
                   (unsigned long long)access_version(access));
}

void agent_review_access(struct agent *a)
{
    if (a->is_access_withheld && !is_access_in_doubt(a)) use_access(a);
}

/* The controller holds back its response to a change until the brokers report it. */
static void on_access_written(void *owner)
{
    session_hurry(((struct agent *)owner)->session);
}

static void add_to_heartbeat(void *owner, struct arena *arena, struct broker_heartbeat_request *q)
{
    const struct agent *a = owner;
    offline_brokers_report(a, arena, q);
    if (a->opts.add_to_heartbeat != NULL) a->opts.add_to_heartbeat(a->opts.owner, arena, q);
}

static void open_parts(struct agent *a)
{
    a->is_access_withheld = true;
    use_access(a);
    image_file_watch_access(a->image, on_access_written, a);
    a->session = session_new(
        &(struct session_opts){ .env = a->env,
                                .super_users = &node_security_applied(a->opts.node)->super_users,
                                .client = a->opts.client,
                                .poll_client = a->opts.poll_client,
                                .catalog = a->opts.catalog,
                                .host = a->opts.node->host,
                                .cluster = a->opts.cluster,
                                .image = a->image,
                                .fence = a->fence,
                                .traffic = a->opts.traffic,
                                .identity = &a->opts.node->identity,
                                .known = a->opts.node->known,
                                .config = a->opts.config,
                                .on_registered = on_registered,
                                .on_image = on_image,
                                .before_report = before_report,
                                .add_to_heartbeat = add_to_heartbeat,
                                .on_erased = on_erased,
                                .owner = a });
    a->leaders = leaders_new(&(struct leaders_opts){ .env = a->env,
                                                     .mesh = a->opts.node->mesh,
                                                     .cluster = a->opts.cluster,
                                                     .self = a->opts.config->node_id,
                                                     .on_news = on_leaders_news,
                                                     .owner = a });
    catalog_set_cluster(a->opts.catalog, a->opts.node->identity.cluster_id);
}

enum status agent_new(const struct agent_opts *opts, struct agent **out, struct err *err)
{
    const char *data = opts->config->data;
    const struct identity *self = &opts->node->identity;
    struct err ignored;
    struct agent *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->opts = *opts;
    a->env = opts->env;
    list_init(&a->commands);
    list_init(&a->changes);
    if (err == NULL) err = &ignored;
    a->image = image_file_new(a->env, data, opts->cluster);
    enum status s = load_image(a, err);
    if (s == STATUS_OK) s = fence_open(a->env, data, &a->fence, err);
    if (s == STATUS_OK)
        s = producer_ids_open(a->env, data, self->process.node_id, self->boot, opts->client,
                              &a->ids, err);
    if (s == STATUS_OK) producer_ids_use_range_of(a->ids, self);
    if (s == STATUS_OK) producer_ids_hold(a->ids, true); /* on_doubt */
    if (s != STATUS_OK) {
        agent_free(a);
        return s;
    }
    open_parts(a);
    *out = a;
    return STATUS_OK;
}

/* ---- the view of the cluster, put to work ---- */

static bool is_wanted(const struct agent *a, const struct cluster_broker *b)
{
    return b != NULL && b->is_active && b->node_id != a->opts.config->node_id &&
           cluster_listener(b, "control") != NULL;
}

static void want(void *arg, const struct cluster_broker *b)
{
    struct agent *a = arg;
    struct env_address at;
    if (!is_wanted(a, b)) return;
    const struct cluster_listener *control = cluster_listener(b, "control");
    snprintf(at.host, sizeof at.host, "%s", control->host);
    at.port = control->port;
    mesh_want(a->opts.node->mesh, (struct process_id){ b->node_id, PROCESS_BROKER }, &at);
    for (size_t i = 0; i < a->wanted_n; i++)
        if (a->wanted[i] == b->node_id) return;
    ARRAY_RESIZE(a->wanted, a->wanted_n + 1);
    a->wanted[a->wanted_n++] = b->node_id;
}

static void link_to_brokers(struct agent *a)
{
    cluster_each_broker(a->opts.cluster, want, a);
    size_t kept = 0;
    for (size_t i = 0; i < a->wanted_n; i++) {
        int32_t id = a->wanted[i];
        if (is_wanted(a, cluster_broker(a->opts.cluster, id)))
            a->wanted[kept++] = id;
        else
            mesh_unwant(a->opts.node->mesh, (struct process_id){ id, PROCESS_BROKER });
    }
    a->wanted_n = kept;
}

static void name_topic(void *arg, const struct cluster_topic *t)
{
    struct catalog *catalog = arg;
    if (t->is_deleting) {
        catalog_forget_topic(catalog, t->topic_id);
        return;
    }
    catalog_name_topic(catalog, t->topic_id, t->name, &t->config);
    catalog_list_topic(catalog, t->topic_id);
}

static bool is_gone(void *arg, struct uuid topic_id)
{
    return cluster_is_deleted(arg, topic_id);
}

/* One that was away does not know its leader's configuration: whom the controllers name may speak. */
static void name_members(void *arg, struct partition *p)
{
    const struct agent *a = arg;
    const struct cluster_partition *known =
        cluster_raft_group(a->opts.cluster, partition_spec(p)->id.raft_group, NULL);
    struct member members[MEMBERS_MAX];
    size_t n = 0;
    if (known == NULL || partition_replica(p) == NULL) return;
    for (size_t i = 0; i < known->replicas_n && n < MEMBERS_MAX; i++)
        members[n++] = (struct member){
            .node_id = known->replicas[i].broker,
            .replica_id = known->replicas[i].replica_id,
            .role = known->replicas[i].is_voter ? MEMBER_VOTER : MEMBER_STANDBY,
        };
    replica_set_known(partition_replica(p), members, n);
}

/* P4, P6: the producer ids in an old copy of a folder were handed out already. So none is before the controllers
 * have taken this folder, or (P10) have said nothing against it for so long. */
enum { DOUBT_MS = 2000 };

static void on_doubt(struct env_timer *t)
{
    struct agent *a = CONTAINER_OF(t, struct agent, doubt);
    producer_ids_hold(a->ids, session_refusal(a->session) != NULL);
    env_timer_start(a->env, t, DOUBT_MS, on_doubt);
}

static void use_controllers(struct agent *a)
{
    const struct cluster_controller *members;
    size_t n = cluster_controllers(a->opts.cluster, &members);
    a->opts.on_controllers(a->opts.owner, members, n);
}

/* Whose image it is has the word, also after a restart and before it has commanded anything. */
static void use_view(struct agent *a)
{
    fence_heard(a->fence, cluster_term(a->opts.cluster));
    use_controllers(a);
    host_reset_throttle(a->opts.node->host);
    cluster_each_known_topic(a->opts.cluster, name_topic, a->opts.catalog);
    catalog_forget_topics(a->opts.catalog, is_gone, a->opts.cluster);
    catalog_each(a->opts.catalog, name_members, a);
    link_to_brokers(a);
}

/* Like use_view, for an image that changed some topics and nothing else. */
static void use_changed_topics(struct agent *a, const struct cluster_changes *changes)
{
    struct catalog *catalog = a->opts.catalog;
    fence_heard(a->fence, cluster_term(a->opts.cluster));
    for (size_t i = 0; i < changes->topics.n; i++) {
        struct uuid topic_id = changes->topics.at[i];
        const struct cluster_topic *t = cluster_topic_by_id(a->opts.cluster, topic_id);
        if (t == NULL) {
            catalog_forget_topic(catalog, topic_id);
            continue;
        }
        name_topic(catalog, t);
        catalog_each_of_topic(catalog, topic_id, name_members, a);
    }
}

static uint64_t transfer_rate(void *arg, uint64_t raft_group, enum throttle_side side)
{
    const struct agent *a = arg;
    return transfer_rate_of(a->opts.cluster,
                            side == THROTTLE_SEND ? RATE_SETTING_LEADER : RATE_SETTING_FOLLOWER,
                            a->opts.config->node_id, raft_group);
}

void agent_start(struct agent *a)
{
    host_set_throttle(a->opts.node->host, transfer_rate, a);
    if (cluster_version(a->opts.cluster) != 0)
        TRACE_INFO(a->env->trace, "loaded cached metadata version=%llu",
                   (unsigned long long)cluster_version(a->opts.cluster));
    use_view(a);
    cluster_set_freshness(a->opts.cluster, CLUSTER_BEHIND);
}

/* Open replicas write formats of FEATURE_LEVEL_PREVIOUS. The cluster must have reached it, and the
 * identity file must keep older programs out. A new directory has no replicas yet. */
static void open_replicas(struct agent *a)
{
    const struct identity *self = &a->opts.node->identity;
    a->awaits_level = !uuid_is_zero(self->cluster_id) &&
                      (identity_is_below_served(self, self->feature_level) ||
                       identity_is_below_served(self, cluster_feature_level(a->opts.cluster)));
    if (!a->awaits_level) catalog_open_all(a->opts.catalog, on_folders_known, a);
    if (a->awaits_level) env_timer_start(a->env, &a->level_again, LEVEL_AGAIN_MS, on_level_again);
}

static void on_level_again(struct env_timer *t)
{
    struct agent *a = CONTAINER_OF(t, struct agent, level_again);
    if (!a->awaits_level) return;
    (void)identity_raise_feature_level(&a->opts.node->identity,
                                       cluster_feature_level(a->opts.cluster), &a->level_error);
    commit_marks_persist(a->opts.node->host, a->opts.node->identity.feature_level);
    open_replicas(a);
}

void agent_join(struct agent *a)
{
    open_replicas(a);
    env_timer_start(a->env, &a->doubt, DOUBT_MS, on_doubt);
    a->cached_term = cluster_term(a->opts.cluster);
    session_start(a->session);
    a->has_joined = true;
    a->is_access_withheld = true;
    use_access(a);
    peer_metadata_start(a);
}

/* ---- events ---- */

static void on_folders_known(void *arg)
{
    struct agent *a = arg;
    catalog_each(a->opts.catalog, name_members, a);
    session_hurry(a->session);
}

static void on_registered(void *owner, uint32_t term)
{
    struct agent *a = owner;
    /* The controllers were recovered, and this process has never met the former ones. So all nodes may
     * run from snapshots, which can be too close together to outdate each other. */
    if (a->cached_term != 0 && term > a->cached_term + (REFOUND_TERMS_MISSED_MAX / 2))
        host_skip_terms(a->opts.node->host);
    a->cached_term = 0;
    fence_heard(a->fence, term);
    env_timer_stop(a->env, &a->doubt);
    producer_ids_hold(a->ids, false);
    producer_ids_start(a->ids);
}

static void on_image(void *owner, const struct cluster_image *applied)
{
    struct agent *a = owner;
    const struct cluster_changes *changes = cluster_changes(a->opts.cluster);
    if (changes->is_global)
        use_view(a);
    else
        use_changed_topics(a, changes);
    a->opts.on_metadata(a->opts.owner);
    if (applied->is_full || !slice_is_null(applied->access) ||
        !slice_is_null(applied->access_deltas))
        use_access(a);
    image_file_applied(a->image, applied, IMAGE_DELAY_MS);
    commit_marks_persist(a->opts.node->host, a->opts.node->identity.feature_level);
    if (a->awaits_level) open_replicas(a);
}

static void before_report(void *owner)
{
    changes_note_for_report(owner);
}

static void on_erased(void *owner, uint64_t raft_group, uint64_t replica_id)
{
    fence_erased(((struct agent *)owner)->fence, raft_group, replica_id);
}

/* Announcements come in storms and are said again on every link: they need not be on disk at once. */
static void on_leaders_news(void *owner)
{
    struct agent *a = owner;
    if (cluster_version(a->opts.cluster) != 0) image_file_changed(a->image, LEADERS_DELAY_MS);
}

void agent_on_leadership(struct agent *a, struct partition *p)
{
    agent_on_state(a, p);
}

void agent_on_state(struct agent *a, struct partition *p)
{
    leaders_on_change(a->leaders, p);
    session_note(a->session, &partition_spec(p)->id);
    session_hurry(a->session);
}

void agent_on_peer_up(struct agent *a, struct process_id p)
{
    leaders_on_peer_up(a->leaders, p);
}

void agent_handle_leaders(struct agent *a, struct request *take_r)
{
    leaders_handle(a->leaders, take_r);
}

/* ---- facts ---- */

/* A broker that was removed may register again, but only with a new data directory. */
static bool is_removed(const struct agent *a)
{
    const struct cluster_broker *self = cluster_broker(a->opts.cluster, a->opts.config->node_id);
    return self != NULL && self->state == CLUSTER_IMAGE_BROKER_STATE_REMOVED &&
           uuid_equal(self->folder_id, a->opts.node->identity.folder_id);
}

bool agent_is_ready(const struct agent *a, char reason[256])
{
    const char *refusal = session_refusal(a->session);
    size_t loading = catalog_loading(a->opts.catalog);
    if (!directory_check_has_passed(a->opts.node->check, reason)) return false;
    if (a->awaits_level)
        snprintf(reason, 256, "waiting for metadata of feature level %d: %.200s",
                 a->opts.node->identity.feature_level_min,
                 a->level_error.text[0] != '\0' ? a->level_error.text
                                                : session_waits_for(a->session));
    else if (!catalog_is_open(a->opts.catalog))
        snprintf(reason, 256, "scanning the data directory");
    else if (cluster_version(a->opts.cluster) == 0)
        snprintf(reason, 256, "no metadata yet: %s", session_waits_for(a->session));
    else if (is_removed(a))
        snprintf(
            reason, 256,
            "broker %d was removed from the cluster; to add it again, restart it with an empty "
            "data directory",
            a->opts.config->node_id);
    else if (session_is_held(a->session))
        snprintf(reason, 256, "%s", session_waits_for(a->session));
    else if (refusal != NULL)
        snprintf(reason, 256, "%.255s", refusal);
    else if (a->is_access_withheld)
        snprintf(reason, 256,
                 "another node has newer users, ACLs or replicas; waiting for the metadata");
    else if (loading > 0)
        snprintf(reason, 256, "loading replicas from disk: %zu remaining", loading);
    else
        return true;
    return false;
}

bool agent_has_tombstone(const struct agent *a, uint64_t raft_group, uint64_t replica_id)
{
    return fence_is_tombstoned(a->fence, raft_group, replica_id);
}

bool agent_hears_controllers(const struct agent *a)
{
    return session_is_current(a->session);
}

bool agent_withholds_access(const struct agent *a)
{
    return a->is_access_withheld;
}

bool agent_is_registered(const struct agent *a)
{
    return session_is_registered(a->session);
}

struct producer_ids *agent_producer_ids(struct agent *a)
{
    return a->ids;
}

static bool knows_controller(const struct agent *a, int32_t node_id)
{
    const struct config_controllers *configured = &a->opts.config->controllers;
    const struct cluster_controller *members;
    size_t n = cluster_controllers(a->opts.cluster, &members);
    for (size_t i = 0; i < configured->count; i++) /* -1: an address without an id */
        if (configured->item[i].node_id == node_id || configured->item[i].node_id == -1)
            return true;
    for (size_t i = 0; i < n; i++)
        if (members[i].node_id == node_id) return true;
    return false;
}

bool agent_knows(const struct agent *a, struct process_id p)
{
    if (p.role == PROCESS_CONTROLLER) return knows_controller(a, p.node_id);
    const struct cluster_broker *b = cluster_broker(a->opts.cluster, p.node_id);
    return p.role == PROCESS_BROKER && b != NULL && b->is_active;
}

/* Only while that is sure: who was away knows neither newcomers nor, without them, how to hear of them. */
bool agent_is_outsider(const struct agent *a, const struct greeting *controller)
{
    const struct cluster_controller *members;
    size_t n = cluster_controllers(a->opts.cluster, &members);
    if (n == 0 || uuid_is_zero(controller->cluster_id) || !session_is_current(a->session))
        return false;
    for (size_t i = 0; i < n; i++)
        if (uuid_equal(members[i].folder_id, controller->folder_id) ||
            uuid_is_zero(members[i].folder_id)) /* nobody has said yet whose it is */
            return false;
    return true;
}

/* Where it is registered, "" = nowhere. */
static void find_address(const struct agent *a, struct process_id p, char host[256], uint16_t *port)
{
    const struct cluster_controller *members;
    size_t n = cluster_controllers(a->opts.cluster, &members);
    const struct cluster_broker *b = cluster_broker(a->opts.cluster, p.node_id);
    const struct config_controllers *configured = &a->opts.config->controllers;
    host[0] = '\0';
    if (p.role == PROCESS_BROKER) {
        const struct cluster_listener *l = b != NULL ? cluster_listener(b, "control") : NULL;
        if (l != NULL) snprintf(host, 256, "%s", l->host);
        if (l != NULL) *port = l->port;
        return;
    }
    for (size_t i = 0; i < configured->count; i++)
        if (configured->item[i].node_id == p.node_id) {
            snprintf(host, 256, "%s", configured->item[i].address.host);
            *port = configured->item[i].address.port;
        }
    for (size_t i = 0; i < n; i++)
        if (members[i].node_id == p.node_id) {
            snprintf(host, 256, "%s", members[i].host);
            *port = members[i].port;
        }
}

const char *agent_name_caller(const struct agent *a, const struct caller *caller,
                              char out[LIMIT_ADDRESS])
{
    char host[256] = "";
    uint16_t port = 0;
    if (caller == NULL) {
        snprintf(out, LIMIT_ADDRESS, "a closed connection");
        return out;
    }
    if (caller->said_hello) find_address(a, caller->greeting.process, host, &port);
    if (host[0] != '\0')
        host_port_text(host, port, out);
    else
        snprintf(out, LIMIT_ADDRESS, "%s", caller->address);
    return out;
}

enum status agent_check_fence(const struct agent *a, const struct fence *place, struct err *err)
{
    return fence_check(a->fence, a->opts.node->identity.cluster_id, place, err);
}

/* ---- the end ---- */

void agent_child_closed(void *arg)
{
    struct agent *a = arg;
    ASSERT(a->closing > 0);
    if (--a->closing == 0) a->on_closed(a->on_closed_arg);
}

void agent_close(struct agent *a, void (*on_closed)(void *arg), void *arg)
{
    ASSERT(!a->is_closing);
    a->is_closing = true;
    a->on_closed = on_closed;
    a->on_closed_arg = arg;
    env_timer_stop(a->env, &a->doubt);
    env_timer_stop(a->env, &a->level_again);
    a->awaits_level = false;
    peer_metadata_stop(a);
    a->closing = 7;
    session_close(a->session, agent_child_closed, a);
    leaders_close(a->leaders, agent_child_closed, a);
    producer_ids_close(a->ids, agent_child_closed, a);
    image_file_close(a->image, agent_child_closed, a);
    fence_close(a->fence, agent_child_closed, a);
    catalog_quiet(a->opts.catalog, agent_child_closed, a);
    changes_close(a);
    commands_close(a);
}

void agent_free(struct agent *a)
{
    if (a == NULL) return;
    env_timer_stop(a->env, &a->peer_metadata.timer);
    env_timer_stop(a->env, &a->level_again);
    session_free(a->session);
    leaders_free(a->leaders);
    caught_up_close(&a->caught_up);
    producer_ids_free(a->ids);
    image_file_free(a->image);
    fence_free(a->fence);
    commands_free(a);
    changes_free(a);
    free(a->wanted);
    free(a);
}
