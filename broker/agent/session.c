/* Registering                                         and when it fails
 * 1 register_start   who we are, where we listen      no controller answers: "waiting" is said once,
 *                                                     asked on and on
 * 2 on_registered    the cluster's id is stored; how  refused (another process has our id, another
 *                    often to call                    cluster's, ...): said, and tried again
 * Calling
 * 3 heartbeat_start  what changed since the last one  -
 *                    that arrived
 * 4 on_heartbeat     it arrived                       no answer: whatever arrived, the next is full;
 *                                                     the session ended there: 1
 * Following (once the cluster is known)
 * 5 poll_start       what is newer than what we have  -
 * 6 on_poll          it becomes the view              contradicts itself: everything anew
 * Looking around
 * 7 look_start       another controller each time     no answer: the next one's turn comes
 * 8 on_looked        it leads in a newer term: who    -
 *                    was obeyed is obeyed no more */
#include "broker/agent/session.h"
#include "broker/metadata/cluster_mirrors.h"
#include "common/base/version.h"
#include "common/config/file_option.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/agent/fence.h"
#include "broker/agent/report.h"
#include "broker/agent/traffic_report.h"
#include "common/base/assert.h"
#include "common/node/old_release.h"
#include "common/raft/health.h"
#include "common/raft/lag.h"
#include "common/security/access.h"
#include "proto/gen/api.h"
#include "proto/gen/broker_register.h"
#include "proto/gen/controller_discover.h"
#include "proto/gen/get_topic_metadata.h"
#include "proto/status_code.h"

enum {
    REGISTER_ASK_MS = 10000, /* then it is asked anew, with what we are by then */
    REGISTER_AGAIN_MS = 200,
    REFUSED_AGAIN_MS = 2000,
    HEARTBEAT_MIN_MS = 50,
    HEARTBEAT_MAX_MS = 30000,
    HURRY_MS = 10,
    NOT_OPEN_MS = 50,
    FAREWELL_MS = 1000,
    POLL_WAIT_MS = 10000,
    POLL_SLACK_MS = 5000,
    POLL_ASK_MS = 60000,
    POLL_AGAIN_MS = 500,
    LOOK_EVERY_MS = 5000,
    LOOK_ASK_MS = 2000,
    /* A broker that lags rests this many times as long as it took to examine its replicas. */
    SCAN_REST_FACTOR = 20,
    SCAN_REST_MAX_MS = 30000,
};

/* An image of a million partitions, decoded. */
#define POLL_ARENA_BYTES MIB(2048)
#define REPORT_ARENA_BYTES MIB(512)

static const char no_controller[] = "waiting for a controller";
static const char refused[] = "registration refused";

enum session_state { SESSION_WAITING, SESSION_REGISTERING, SESSION_REGISTERED, SESSION_CLOSING };

struct session {
    struct session_opts opts;
    struct env *env;
    enum session_state state;
    struct report *report;
    char waits_for[256];
    const char *waiting; /* for what, as last said */
    bool said_held, is_held, is_closed;
    struct ask registering;
    struct env_timer register_again;
    /* heartbeats */
    uint64_t heartbeat_ms;
    struct env_timer heartbeat_due;
    struct ask heartbeat;
    struct arena arena; /* of the heartbeat in flight */
    struct broker_heartbeat_request said;
    uint64_t sequence;
    uint64_t scanned_ms; /* when a heartbeat last examined all replicas */
    uint64_t scan_in_ms; /* from the heartbeat in flight to the next one that does */
    uint64_t rested_ms;  /* until then, a broker that lags examines only the noted replicas */
    bool is_calling, is_again_due, is_farewell;
    uint64_t answered_ms;   /* when a heartbeat last succeeded, or the session was created */
    uint64_t version_heard; /* of the metadata, as the controllers' leader said last */
    /* metadata */
    struct ask poll;
    uint64_t polled_ms;
    uint64_t polled_version; /* the response builds on it */
    struct env_timer poll_again;
    bool is_polling, wants_whole;
    /* other controllers */
    struct ask look;
    bool is_looking;
    uint64_t looked_ms;
    size_t look_at;
    uint32_t term_heard; /* the newest that one of them leads in */
    bool is_registering;
    struct traffic_report traffic;
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static void register_start(struct session *s);
static void register_encode(struct ask *a, struct writer *w);
static bool register_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id);
static void on_registered(struct ask *a, enum status result, struct reader *body);
static void on_register_again(struct env_timer *t);
static void on_heartbeat_due(struct env_timer *t);
static void heartbeat_start(struct session *s);
static void heartbeat_encode(struct ask *a, struct writer *w);
static bool heartbeat_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id);
static void on_heartbeat(struct ask *a, enum status result, struct reader *body);
static void poll_start(struct session *s);
static void poll_encode(struct ask *a, struct writer *w);
static bool poll_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id);
static void on_poll(struct ask *a, enum status result, struct reader *body);
static void on_poll_again(struct env_timer *t);
static void look_start(struct session *s);
static void look_encode(struct ask *a, struct writer *w);
static void on_looked(struct ask *a, enum status result, struct reader *body);
static void on_over(struct env_deferred *d);

/* ---- states ---- */

static void session_enter(struct session *s, enum session_state to)
{
    static const uint8_t to_allowed[] = {
        [SESSION_WAITING] = 1u << SESSION_REGISTERING | 1u << SESSION_CLOSING,
        [SESSION_REGISTERING] =
            1u << SESSION_REGISTERED | 1u << SESSION_WAITING | 1u << SESSION_CLOSING,
        [SESSION_REGISTERED] = 1u << SESSION_WAITING | 1u << SESSION_CLOSING,
        [SESSION_CLOSING] = 0,
    };
    ASSERT((to_allowed[s->state] >> to & 1u) != 0);
    s->state = to;
}

/* A broker that follows the controllers often hears of a version just before it receives it. That
 * does not count as being behind, or clients could not rely on learning that a topic is missing. */
static void update_freshness(struct session *s)
{
    struct cluster *cluster = s->opts.cluster;
    bool lags = cluster_version(cluster) < s->version_heard;
    if (session_is_current(s))
        cluster_set_freshness(cluster, CLUSTER_CURRENT);
    else if (s->waiting != NULL)
        cluster_set_freshness(cluster, lags ? CLUSTER_BEHIND : CLUSTER_CUT_OFF);
    else if (cluster_freshness(cluster) != CLUSTER_CURRENT)
        cluster_set_freshness(cluster, CLUSTER_BEHIND);
}

/* Said once, not with each try. `what` is a text of this file. */
static void wait_for(struct session *s, const char *what, const char *why)
{
    bool is_news = s->waiting != what;
    snprintf(s->waits_for, sizeof s->waits_for, "%s: %s", what, why);
    s->waiting = what;
    update_freshness(s);
    if (is_news) TRACE_WARN(s->env->trace, "%s reason=\"%s\"", what, why);
}

static void waited(struct session *s)
{
    s->waiting = NULL;
    s->waits_for[0] = '\0';
}

static void register_later(struct session *s, uint64_t delay_ms)
{
    if (s->state == SESSION_CLOSING) return;
    if (s->state != SESSION_WAITING) session_enter(s, SESSION_WAITING);
    env_timer_stop(s->env, &s->heartbeat_due);
    env_timer_start(s->env, &s->register_again, delay_ms, on_register_again);
}

struct session *session_new(const struct session_opts *opts)
{
    struct session *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->opts = *opts;
    s->env = opts->env;
    s->answered_ms = env_now_ms(s->env);
    s->report = report_new(opts->env, opts->catalog, opts->cluster);
    s->traffic =
        (struct traffic_report){ .counters = opts->traffic, .filled_ms = env_now_ms(opts->env) };
    report_set_transaction_timeout_max(s->report,
                                       (uint64_t)opts->config->transaction_timeout_max_ms);
    arena_init(&s->arena, REPORT_ARENA_BYTES);
    return s;
}

void session_free(struct session *s)
{
    if (s == NULL) return;
    env_timer_stop(s->env, &s->register_again);
    env_timer_stop(s->env, &s->heartbeat_due);
    env_timer_stop(s->env, &s->poll_again);
    env_defer_cancel(&s->closed);
    arena_close(&s->arena);
    report_free(s->report);
    free(s);
}

static void say_held(struct session *s)
{
    snprintf(
        s->waits_for, sizeof s->waits_for,
        "awaiting replacement: the data directory is not the one that broker %d registered with. Mount the old one, or discard its replicas with `flotilla broker replace %d`.",
        s->opts.identity->process.node_id, s->opts.identity->process.node_id);
    if (!s->said_held)
        TRACE_WARN(s->env->trace, "broker cannot join the cluster reason=\"%s\"", s->waits_for);
    s->said_held = true;
}

/* By the image of the last run: it is until a controller says otherwise. */
static bool was_held(const struct session *s)
{
    const struct cluster_broker *self =
        cluster_broker(s->opts.cluster, s->opts.identity->process.node_id);
    return self != NULL && (self->state == CLUSTER_IMAGE_BROKER_STATE_HELD ||
                            !uuid_equal(self->folder_id, s->opts.identity->folder_id));
}

void session_start(struct session *s)
{
    snprintf(s->waits_for, sizeof s->waits_for, "not registered with a controller yet");
    cluster_set_freshness(s->opts.cluster, CLUSTER_BEHIND);
    s->is_held = was_held(s);
    if (s->is_held) say_held(s);
    register_start(s);
    if (!uuid_is_zero(s->opts.identity->cluster_id)) poll_start(s);
}

/* Its word is older than what is known. Not only a leader that does not know yet that it is none any more:
 * where controllers were recovered from one folder, the others may come back and lead what was before. */
static bool is_outlived(const struct session *s, int16_t error_code, uint32_t term)
{
    return error_code == 0 && (term < cluster_term(s->opts.cluster) || term < s->term_heard);
}

/* Shows whether the controllers have lost committed metadata. The cached image is written with a
 * delay, so after a restart the fence may be ahead of it. */
static struct fence newest_known(const struct session *s)
{
    struct fence obeyed = fence_newest(s->opts.fence);
    struct fence cached = { .term = cluster_term(s->opts.cluster),
                            .applied_index = cluster_version(s->opts.cluster) };
    return obeyed.applied_index > cached.applied_index ? obeyed : cached;
}

/* ---- 1, 2: registering ---- */

static void register_start(struct session *s)
{
    session_enter(s, SESSION_REGISTERING);
    s->is_registering = true;
    s->registering = (struct ask){
        .api_key = API_BROKER_REGISTER,
        .is_idempotent = true,
        .timeout_ms = REGISTER_ASK_MS,
        .encode = register_encode,
        .is_not_leading = register_is_not_leading,
        .cb = on_registered,
    };
    ask_start(s->opts.client, &s->registering);
}

/* Whatever its owner calls it, processes of the cluster find the control listener as "control". */
static struct listener_address listener_of(const struct config_listener *l)
{
    return (struct listener_address){
        .name = slice_of_text(l->kind == CONFIG_LISTENER_CONTROL ? "control" : l->name),
        .host = slice_of_text(l->advertised.host),
        .port = l->advertised.port,
    };
}

static struct broker_register_file file_of(const struct config_broker *config, int64_t values[],
                                           struct broker_register_login logins[])
{
    struct broker_register_file file = { .values = { .at = values, .n = FILE_OPTIONS },
                                         .logins.at = logins };
    for (enum file_option i = 0; i < FILE_OPTIONS; i++) values[i] = file_option_stated(config, i);
    for (size_t i = 0; i < config->listeners.count; i++) {
        const struct config_listener *l = &config->listeners.item[i];
        if (l->kind == CONFIG_LISTENER_KAFKA)
            logins[file.logins.n++] =
                (struct broker_register_login){ slice_of_text(l->name), l->authentication };
    }
    return file;
}

static void register_encode(struct ask *a, struct writer *w)
{
    const struct session *s = CONTAINER_OF(a, struct session, registering);
    const struct config_broker *config = s->opts.config;
    struct listener_address listeners[CONFIG_LISTENERS_MAX];
    struct broker_register_login logins[CONFIG_LISTENERS_MAX];
    int64_t values[FILE_OPTIONS];
    struct broker_register_file file = file_of(config, values, logins);
    struct broker_register_request q;
    broker_register_request_init(&q);
    q.file = &file;
    q.me = hello_facts(s->opts.identity);
    q.rack = config->rack[0] != '\0' ? slice_of_text(config->rack) : SLICE_NULL;
    q.machine = slice_of_text(config->machine);
    for (size_t i = 0; i < config->listeners.count; i++)
        listeners[i] = listener_of(&config->listeners.item[i]);
    q.listeners.at = listeners;
    q.listeners.n = (uint32_t)config->listeners.count;
    char version[64];
    snprintf(version, sizeof version, FLOTILLA_VERSION "+%s", version_commit());
    q.software_version = slice_of_text(version);
    q.feature_level_min = s->opts.identity->feature_level_min;
    q.feature_level_max = q.me.feature_level_max;
    q.known_term = newest_known(s).term;
    q.known_index = newest_known(s).applied_index;
    broker_register_request_encode(w, 0, &q);
}

static enum status register_decode(struct reader *body, struct broker_register_response *out)
{
    struct arena arena;
    arena_init(&arena, KIB(16));
    broker_register_response_decode(body, 0, &arena, out);
    enum status s = reader_done(body);
    arena_close(&arena);
    return s;
}

static bool register_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    struct broker_register_response answer;
    if (register_decode(&body, &answer) != STATUS_OK) return false;
    bool is_old =
        is_outlived(CONTAINER_OF(a, struct session, registering), answer.error_code, answer.term);
    *leader_id = is_old ? -1 : answer.leader_id;
    return is_old || status_of_code(answer.error_code) == STATUS_NOT_LEADER;
}

/* Keeps older programs out of the data directory. A broker with a full disk must keep serving, so
 * after a failure it tries again with the next metadata. */
static void record_feature_level(struct session *s, int32_t level)
{
    struct err err = { { 0 } };
    if (identity_raise_feature_level(s->opts.identity, level, &err) != STATUS_OK)
        TRACE_WARN(s->env->trace, "feature level not recorded error=\"%s\"", err.text);
}

/* What every answer to a registration brings, once it is no refusal. */
static void take_registration(struct session *s, const struct broker_register_response *answer)
{
    struct err err = { { 0 } };
    /* A new directory that had its cluster before its level would pass for the oldest release's. */
    if (uuid_is_zero(s->opts.identity->cluster_id)) record_feature_level(s, answer->feature_level);
    enum status result = identity_set_cluster(s->opts.identity, answer->cluster_id, &err);
    if (result != STATUS_OK) {
        wait_for(s, refused, err.text);
        register_later(s, REFUSED_AGAIN_MS);
        return;
    }
    record_feature_level(s, answer->feature_level);
    catalog_set_cluster(s->opts.catalog, answer->cluster_id);
    session_enter(s, SESSION_REGISTERED);
    waited(s);
    s->heartbeat_ms = answer->heartbeat_ms < HEARTBEAT_MIN_MS   ? HEARTBEAT_MIN_MS
                      : answer->heartbeat_ms > HEARTBEAT_MAX_MS ? HEARTBEAT_MAX_MS
                                                                : (uint64_t)answer->heartbeat_ms;
    s->is_held = answer->is_held;
    report_name_topics(s->report, answer->wants_topic_names);
    s->version_heard = answer->version;
    update_freshness(s);
    char cluster[UUID_TEXT_SIZE];
    uuid_to_text(answer->cluster_id, cluster);
    TRACE_INFO(s->env->trace,
               "registered with the controllers cluster=%s term=%u metadata_version=%llu", cluster,
               answer->term, (unsigned long long)answer->version);
    if (s->is_held) say_held(s);
    report_forget(s->report);
    env_timer_start(s->env, &s->heartbeat_due, 0, on_heartbeat_due);
    if (!s->is_polling && !env_timer_is_running(&s->poll_again)) poll_start(s);
    s->opts.on_registered(s->opts.owner, answer->term);
}

/* A leader of an earlier release cannot have a level that is too high for this program, so it has
 * rejected the registration because the level is too low. */
static void check_release(const struct session *s, int32_t leader_id)
{
    const struct identity *self = s->opts.identity;
    const struct greeting *leader =
        acquaintances_find(s->opts.known, (struct process_id){ leader_id, PROCESS_CONTROLLER });
    if (leader != NULL && leader->feature_level_max < self->feature_level_max &&
        identity_is_below_served(self, self->feature_level))
        old_release_exit(s->env, self, "the controller leader");
}

static void on_registered(struct ask *a, enum status result, struct reader *body)
{
    struct session *s = CONTAINER_OF(a, struct session, registering);
    struct broker_register_response answer;
    char text[256];
    s->is_registering = false;
    if (s->state == SESSION_CLOSING) {
        env_defer(s->env, &s->closed, on_over);
        return;
    }
    if (result == STATUS_OK) {
        result = register_decode(body, &answer);
        err_set(&a->err, "%s", status_text(result));
    }
    if (result != STATUS_OK) {
        wait_for(s, no_controller, a->err.text);
        register_later(s, REGISTER_AGAIN_MS);
        return;
    }
    if (answer.error_code == 0) {
        take_registration(s, &answer);
        return;
    }
    enum status why = status_of_code(answer.error_code);
    if (why == STATUS_UNSUPPORTED_VERSION) check_release(s, answer.leader_id);
    slice_to_text(answer.error_message, text, sizeof text);
    bool is_passing = why == STATUS_NOT_READY || why == STATUS_BUSY;
    wait_for(s, is_passing ? no_controller : refused, text[0] != '\0' ? text : status_text(why));
    register_later(s, is_passing ? REGISTER_AGAIN_MS : REFUSED_AGAIN_MS);
}

static void on_register_again(struct env_timer *t)
{
    register_start(CONTAINER_OF(t, struct session, register_again));
}

/* ---- 3, 4: heartbeats ---- */

uint64_t session_examined(const struct session *s)
{
    return report_examined(s->report);
}

void session_note(struct session *s, const struct rlog_id *id)
{
    report_note(s->report, id->raft_group, id->replica_id);
}

void session_hurry(struct session *s)
{
    if (s->state != SESSION_REGISTERED) return;
    if (s->is_calling)
        s->is_again_due = true;
    else if (!s->is_again_due) {
        s->is_again_due = true;
        env_timer_start(s->env, &s->heartbeat_due, HURRY_MS, on_heartbeat_due);
    }
}

static void on_heartbeat_due(struct env_timer *t)
{
    struct session *s = CONTAINER_OF(t, struct session, heartbeat_due);
    ASSERT(!s->is_calling);
    s->is_again_due = false;
    if (catalog_is_open(s->opts.catalog))
        heartbeat_start(s);
    else /* what a full report leaves out counts as lost */
        env_timer_start(s->env, &s->heartbeat_due, NOT_OPEN_MS, on_heartbeat_due);
}

static enum report_scope next_scope(struct session *s)
{
    uint64_t now_ms = env_now_ms(s->env);
    /* The timer for scan_in_ms is coarse, so it may be early. */
    bool is_due =
        s->is_farewell || now_ms - s->scanned_ms + ENV_COARSE_STEP_MS / 2 >= s->heartbeat_ms;
    if (is_due) s->scanned_ms = now_ms;
    s->scan_in_ms = s->scanned_ms + s->heartbeat_ms - now_ms;
    bool rests = !s->is_farewell && now_ms < s->rested_ms && lag_own_grace_ms(s->opts.host) > 0;
    return is_due && !rests ? REPORT_ALL_REPLICAS : REPORT_NOTED_REPLICAS;
}

/* Examining thousands of replicas every second would take all the time of a broker that is short of
 * CPU time, and leave none for the elections that the report is about. */
static void fill_report(struct session *s, struct broker_heartbeat_request *q)
{
    enum report_scope scope = next_scope(s);
    uint64_t began_ms = env_clock_us(s->env) / 1000;
    report_fill(s->report, scope, &s->arena, q);
    if (scope != REPORT_ALL_REPLICAS && !q->is_full) return;
    uint64_t ended_ms = env_clock_us(s->env) / 1000;
    uint64_t rest_ms = SCAN_REST_FACTOR * (ended_ms - began_ms);
    s->rested_ms = ended_ms + (rest_ms < SCAN_REST_MAX_MS ? rest_ms : SCAN_REST_MAX_MS);
}

static void put_principals(struct arena *arena, const struct config_principals *from,
                           struct string_array *to)
{
    to->at = arena_array(arena, from->count, sizeof *to->at);
    to->n = (uint32_t)from->count;
    ASSERT(to->n == 0 || to->at != NULL);
    for (uint32_t i = 0; i < to->n; i++)
        to->at[i] = slice_of_text(arena_text(arena, slice_of_text(from->item[i])));
}

/* The controller leader applies them to the users of the console. */
static void put_access_rules(struct session *s, struct broker_heartbeat_request *q)
{
    const struct config_security *security = &s->opts.config->security;
    q->authorization = (uint8_t)security->authorization;
    put_principals(&s->arena, s->opts.super_users, &q->super_users);
    put_principals(&s->arena, &security->deny_principals, &q->deny_principals);
}

static void heartbeat_start(struct session *s)
{
    struct broker_heartbeat_request *q = &s->said;
    arena_close(&s->arena);
    arena_init(&s->arena, REPORT_ARENA_BYTES);
    broker_heartbeat_request_init(q);
    q->node_id = s->opts.identity->process.node_id;
    q->boot = s->opts.identity->boot;
    q->draw = s->opts.identity->draw;
    q->sequence = ++s->sequence;
    q->image_version = cluster_version(s->opts.cluster);
    q->access_version = image_file_access_version(s->opts.image);
    q->is_shutting_down = s->is_farewell;
    q->slow_reason = (uint8_t)host_slow_reason(s->opts.host);
    put_access_rules(s, q);
    s->opts.add_to_heartbeat(s->opts.owner, &s->arena, q);
    s->opts.before_report(s->opts.owner);
    fill_report(s, q);
    traffic_report_fill(&s->traffic, env_now_ms(s->env), &s->arena, q);
    /* A heartbeat that times out is followed by a full report, which is slower still. */
    uint64_t grace_ms = lag_own_grace_ms(s->opts.host);
    s->is_calling = true;
    s->heartbeat = (struct ask){
        .api_key = API_BROKER_HEARTBEAT,
        .is_idempotent = true, /* it has a number */
        .timeout_ms = s->is_farewell ? FAREWELL_MS : 4 * s->heartbeat_ms + 2000 + 2 * grace_ms,
        .try_ms = s->is_farewell ? FAREWELL_MS : 2 * s->heartbeat_ms + 500 + grace_ms,
        .encode = heartbeat_encode,
        .is_not_leading = heartbeat_is_not_leading,
        .cb = on_heartbeat,
    };
    ask_start(s->opts.client, &s->heartbeat);
}

static void heartbeat_encode(struct ask *a, struct writer *w)
{
    const struct session *s = CONTAINER_OF(a, struct session, heartbeat);
    broker_heartbeat_request_encode(w, 0, &s->said);
}

static enum status heartbeat_decode(struct reader *body, struct broker_heartbeat_response *out)
{
    struct arena arena;
    arena_init(&arena, KIB(16));
    broker_heartbeat_response_decode(body, 0, &arena, out);
    enum status s = reader_done(body);
    arena_close(&arena);
    return s;
}

static bool heartbeat_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    struct broker_heartbeat_response answer;
    if (heartbeat_decode(&body, &answer) != STATUS_OK) return false;
    bool is_old =
        is_outlived(CONTAINER_OF(a, struct session, heartbeat), answer.error_code, answer.term);
    *leader_id = is_old ? -1 : answer.leader_id;
    return is_old || status_of_code(answer.error_code) == STATUS_NOT_LEADER;
}

static void heartbeat_arrived(struct session *s, const struct broker_heartbeat_response *answer)
{
    struct broker_heartbeat_gone_array *erased = &s->said.erased;
    s->version_heard = answer->version;
    s->answered_ms = env_now_ms(s->env);
    update_freshness(s);
    report_told(s->report);
    if (answer->wants_full) report_forget(s->report);
    for (uint32_t i = 0; i < erased->n; i++)
        s->opts.on_erased(s->opts.owner, erased->at[i].raft_group, erased->at[i].replica_id);
    catalog_erased_forget(s->opts.catalog, erased->n);
    bool is_soon = s->is_again_due || answer->wants_full;
    env_timer_start_coarse(s->env, &s->heartbeat_due, is_soon ? HURRY_MS : s->scan_in_ms,
                           on_heartbeat_due);
    if (!s->is_looking && env_now_ms(s->env) - s->looked_ms >= LOOK_EVERY_MS) look_start(s);
}

static void on_heartbeat(struct ask *a, enum status result, struct reader *body)
{
    struct session *s = CONTAINER_OF(a, struct session, heartbeat);
    struct broker_heartbeat_response answer = { .error_code = 0 };
    s->is_calling = false;
    if (result == STATUS_OK) {
        result = heartbeat_decode(body, &answer);
        err_set(&a->err, "%s", status_text(result));
    }
    if (s->state == SESSION_CLOSING) {
        if (s->is_farewell) s->is_closed = true;
        report_forget(s->report);
        env_defer(s->env, &s->closed, on_over);
    } else if (result == STATUS_OK && answer.error_code == 0) {
        waited(s);
        if (s->is_held) say_held(s);
        heartbeat_arrived(s, &answer);
    } else if (result == STATUS_OK) { /* the session ended over there */
        TRACE_INFO(
            s->env->trace,
            "registering again: the controller leader has no session for this broker status=%s",
            status_name(status_of_code(answer.error_code)));
        register_later(s, REGISTER_AGAIN_MS);
    } else {
        wait_for(s, no_controller, a->err.text);
        report_forget(s->report);
        env_timer_start(s->env, &s->heartbeat_due, s->heartbeat_ms, on_heartbeat_due);
    }
}

/* ---- 5, 6: metadata ---- */

static void poll_start(struct session *s)
{
    s->is_polling = true;
    s->polled_ms = env_now_ms(s->env);
    s->poll = (struct ask){
        .api_key = API_GET_TOPIC_METADATA,
        .is_idempotent = true,
        .timeout_ms = POLL_ASK_MS,
        .try_ms = POLL_WAIT_MS + POLL_SLACK_MS,
        .encode = poll_encode,
        .is_not_leading = poll_is_not_leading,
        .cb = on_poll,
    };
    ask_start(s->opts.poll_client, &s->poll);
}

static void poll_encode(struct ask *a, struct writer *w)
{
    struct session *s = CONTAINER_OF(a, struct session, poll);
    struct get_topic_metadata_request q;
    get_topic_metadata_request_init(&q);
    uint64_t version = s->polled_version = cluster_version(s->opts.cluster);
    q.since_version = version == 0 || s->wants_whole ? -1 : (int64_t)version;
    q.max_wait_ms = POLL_WAIT_MS;
    q.topics.is_null = true;
    const struct access *access = cluster_access(s->opts.cluster);
    q.access_version = access != NULL ? access_version(access) : 0;
    q.lacks_credentials = access != NULL && access_lacks_credentials(access);
    q.lacks_mirror_secrets = cluster_lacks_mirror_secrets(s->opts.cluster);
    q.known_term = newest_known(s).term;
    q.known_index = newest_known(s).applied_index;
    get_topic_metadata_request_encode(w, 0, &q);
}

/* The answer's head alone, and the image's: behind it may stand topics of any number. */
static bool poll_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    const struct session *s = CONTAINER_OF(a, struct session, poll);
    int16_t error_code = read_int16(&body);
    (void)read_nullable_string(&body, WIRE_COMPACT);
    *leader_id = read_int32(&body);
    (void)read_uuid(&body);
    (void)read_uint64(&body);
    bool is_old = is_outlived(s, error_code, read_uint32(&body));
    if (is_old) *leader_id = -1;
    return reader_ok(&body) && (is_old || status_of_code(error_code) == STATUS_NOT_LEADER);
}

static void poll_later(struct session *s, uint64_t delay_ms)
{
    if (s->state != SESSION_CLOSING)
        env_timer_start(s->env, &s->poll_again, delay_ms, on_poll_again);
}

static void on_poll_again(struct env_timer *t)
{
    poll_start(CONTAINER_OF(t, struct session, poll_again));
}

/* `broker replace` was committed: the image says that we take part. */
static void look_at_self(struct session *s)
{
    const struct cluster_broker *self =
        cluster_broker(s->opts.cluster, s->opts.identity->process.node_id);
    if (!s->is_held || self == NULL || !self->is_active ||
        !uuid_equal(self->folder_id, s->opts.identity->folder_id))
        return;
    TRACE_INFO(s->env->trace,
               "broker was replaced and joins the cluster with its new data directory broker=%d",
               self->node_id);
    s->is_held = s->said_held = false;
    waited(s);
}

enum status session_apply(struct session *s, const struct cluster_image *image, struct err *err)
{
    if (identity_is_below_served(s->opts.identity, image->feature_level)) return STATUS_FENCED;
    enum status result = cluster_apply(s->opts.cluster, image, err);
    if (result != STATUS_OK) return result;
    record_feature_level(s, image->feature_level);
    look_at_self(s);
    update_freshness(s);
    s->opts.on_image(s->opts.owner, image);
    return STATUS_OK;
}

static void take_image(struct session *s, const struct cluster_image *image)
{
    struct err err = { { 0 } };
    enum status result = session_apply(s, image, &err);
    if (result == STATUS_OK) {
        s->wants_whole = false;
        poll_later(s, 0);
    } else if (result ==
               STATUS_FENCED) { /* of a controller that is behind, or thinks that it leads */
        poll_later(s, POLL_AGAIN_MS);
    } else {
        TRACE_ERROR(
            s->env->trace,
            "rejected invalid metadata from the controller, requesting a full copy error=\"%s\"",
            err.text);
        poll_later(s, s->wants_whole ? 10 * POLL_AGAIN_MS : POLL_AGAIN_MS);
        s->wants_whole = true;
    }
}

/* What a long poll answers when its time is over. */
static bool is_nothing_new(const struct session *s, const struct cluster_image *x)
{
    return !x->is_full && !x->are_brokers_full && x->version == cluster_version(s->opts.cluster) &&
           x->topics.n == 0 && x->deleted_topics.n == 0 && slice_is_null(x->access) &&
           slice_is_null(x->access_deltas) && x->mirrors.is_null;
}

static void take_poll(struct session *s, struct reader *body)
{
    struct arena arena;
    struct get_topic_metadata_response answer;
    arena_init(&arena, POLL_ARENA_BYTES);
    get_topic_metadata_response_decode(body, 0, &arena, &answer);
    if (reader_done(body) != STATUS_OK || answer.error_code != 0)
        poll_later(s, POLL_AGAIN_MS);
    else if (s->polled_version != cluster_version(s->opts.cluster)) /* a peer's image came first */
        poll_later(s, 0);
    else if (is_nothing_new(s, &answer.image)) /* not at once: it may not have waited */
        poll_later(s, env_now_ms(s->env) - s->polled_ms < 1000 ? POLL_AGAIN_MS : 0);
    else
        take_image(s, &answer.image);
    arena_close(&arena);
}

static void on_poll(struct ask *a, enum status result, struct reader *body)
{
    struct session *s = CONTAINER_OF(a, struct session, poll);
    s->is_polling = false;
    if (s->state == SESSION_CLOSING)
        env_defer(s->env, &s->closed, on_over);
    else if (result != STATUS_OK)
        poll_later(s, POLL_AGAIN_MS);
    else
        take_poll(s, body);
}

/* ---- 7, 8: looking around ---- */

/* Who was away while controllers were recovered from one folder knows of no newer term. The others lead what
 * was before, if somebody starts them, and he may have asked them first. */
static void look_start(struct session *s)
{
    s->is_looking = true;
    s->looked_ms = env_now_ms(s->env);
    s->look = (struct ask){
        .api_key = API_CONTROLLER_DISCOVER,
        .is_idempotent = true,
        .is_for_any = true,
        .at = s->look_at++,
        .timeout_ms = LOOK_ASK_MS,
        .encode = look_encode,
        .cb = on_looked,
    };
    ask_start(s->opts.client, &s->look);
}

static void look_encode(struct ask *a, struct writer *w)
{
    struct controller_discover_request q;
    controller_discover_request_init(&q);
    controller_discover_request_encode(w, 0, &q);
}

static void on_looked(struct ask *a, enum status result, struct reader *body)
{
    struct session *s = CONTAINER_OF(a, struct session, look);
    struct controller_discover_response answer;
    struct arena arena;
    s->is_looking = false;
    if (s->state == SESSION_CLOSING) env_defer(s->env, &s->closed, on_over);
    if (result != STATUS_OK) return;
    arena_init(&arena, KIB(64));
    controller_discover_response_decode(body, 0, &arena, &answer);
    if (reader_done(body) == STATUS_OK && answer.error_code == 0 &&
        answer.leader_id == answer.node_id && answer.term > s->term_heard &&
        uuid_equal(answer.cluster_id, s->opts.identity->cluster_id))
        s->term_heard = answer.term;
    arena_close(&arena);
}

/* ---- the end ---- */

void session_close(struct session *s, void (*on_closed)(void *arg), void *arg)
{
    bool says_farewell = s->state == SESSION_REGISTERED && catalog_is_open(s->opts.catalog);
    s->on_closed = on_closed;
    s->on_closed_arg = arg;
    session_enter(s, SESSION_CLOSING);
    env_timer_stop(s->env, &s->register_again);
    env_timer_stop(s->env, &s->heartbeat_due);
    env_timer_stop(s->env, &s->poll_again);
    if (s->is_registering) ask_cancel(&s->registering);
    if (s->is_polling) ask_cancel(&s->poll);
    if (s->is_calling) ask_cancel(&s->heartbeat);
    if (s->is_looking) ask_cancel(&s->look);
    s->is_closed = !says_farewell;
    env_defer(s->env, &s->closed, on_over);
}

static void on_over(struct env_deferred *d)
{
    struct session *s = CONTAINER_OF(d, struct session, closed);
    if (s->is_registering || s->is_polling || s->is_calling || s->is_looking ||
        s->on_closed == NULL)
        return;
    if (!s->is_closed) {
        s->is_farewell = true;
        heartbeat_start(s);
        return;
    }
    void (*on_closed)(void *) = s->on_closed;
    s->on_closed = NULL;
    on_closed(s->on_closed_arg);
}

/* ---- facts ---- */

bool session_is_registered(const struct session *s)
{
    return s->state == SESSION_REGISTERED;
}

bool session_is_held(const struct session *s)
{
    return s->is_held;
}

const char *session_refusal(const struct session *s)
{
    return s->waiting == refused ? s->waits_for : client_refusal(s->opts.client);
}

bool session_is_current(const struct session *s)
{
    return s->state == SESSION_REGISTERED && s->waiting == NULL &&
           cluster_version(s->opts.cluster) >= s->version_heard;
}

uint64_t session_unanswered_ms(const struct session *s)
{
    return session_is_current(s) ? 0 : env_now_ms(s->env) - s->answered_ms;
}

uint64_t session_replicas_examined(const struct session *s)
{
    return report_examined(s->report);
}

const char *session_waits_for(const struct session *s)
{
    return s->waits_for;
}
