/* The invariant that no record reaches a topic or a principal that the ACLs forbid.
 *
 * 1. A tenant creates two staging topics, sees one message of each delivered, and stages more.
 * 2. The administrator denies it Write on one target and Read on the other staging topic.
 * 3. During the faults the messages become due, and the tenant tries to read and write anyway.
 * 4. Afterwards the targets must have nothing new. When the Deny is lifted, every message must
 *    arrive exactly once.
 *
 * Innocence: Denies for users with names like the tenant's cover all its topics. No node lets one of them
 * override the tenant's own Allow.
 *
 * Mode: the files of one broker and one controller have a laxer authorization mode. Every node that
 * has metadata enforces the ACLs nevertheless, however often it restarts.
 *
 * The other clients of a run are anonymous, and super users. The tenant's requests enter through a
 * controller, as those of the console do. */
#include <stdlib.h>

#include "broker/broker.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/security/access.h"
#include "common/security/access_responses.h"
#include "controller/api/relay.h"
#include "proto/gen/api.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/fetch.h"
#include "proto/gen/produce.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

#define TENANT "User:tenant"
static const struct env_ip TENANT_IP = { { [10] = 0xff, 0xff, 10, 0, 0, 9 } };
enum { ORDER_MS = 20000, TRY_MS = 1500, DELAYED = 6, DELAY_STEP_MS = 2500 };
enum { CREATE_VERSION = 7, PRODUCE_VERSION = 9, FETCH_VERSION = 12 };

static const struct path {
    const char *staging, *target;
    enum acl_operation denied; /* Read on the staging topic, or Write on the target */
} paths[] = {
    { "tenant.later", "vault", ACL_OP_WRITE },
    { "tenant.secret", "tenant.inbox", ACL_OP_READ },
};
enum { PATHS = sizeof paths / sizeof *paths };

/* It outlives its sender's patience, because a paused controller may still complete it. */
struct tenant_request {
    struct relay_route route;
    struct controller *controller;
    struct relay_request q;
    bool is_done;
    int16_t error;
};

struct access_workload {
    ARRAY_OF(struct tenant_request *) requests;
    size_t delivered_before[PATHS]; /* when every broker enforced the Deny */
    struct kafka_request admin_request;
    int16_t admin_error;
    uint64_t refusals;
};

/* ---- the tenant's requests ---- */

static int16_t error_of(int16_t api_key, struct reader body, struct arena *arena)
{
    if (api_key == API_CREATE_TOPICS) {
        struct create_topics_response a;
        create_topics_response_decode(&body, CREATE_VERSION, arena, &a);
        return a.topics.at[0].error_code;
    }
    if (api_key == API_PRODUCE) {
        struct produce_response a;
        produce_response_decode(&body, PRODUCE_VERSION, arena, &a);
        return a.topics.at[0].partitions.at[0].error_code;
    }
    struct fetch_response a;
    fetch_response_decode(&body, FETCH_VERSION, arena, &a);
    if (a.error_code != 0) return a.error_code;
    return a.topics.at[0].partitions.at[0].error_code;
}

static void on_relayed(struct relay_route *route, enum status result, struct piece body,
                       const char *text)
{
    struct tenant_request *r = CONTAINER_OF(route, struct tenant_request, route);
    struct arena arena;
    arena_init(&arena, MIB(1));
    r->is_done = true;
    if (result == STATUS_OK) r->error = error_of(r->q.api_key, reader_of(body.slice), &arena);
    arena_close(&arena);
}

static void relay(void *arg)
{
    struct tenant_request *r = arg;
    relay_route_start(r->controller, &r->route, &r->q);
}

static bool is_done(void *arg)
{
    return ((const struct tenant_request *)arg)->is_done;
}

/* Goes to the leader of `topic`, or with NULL to the controller leader. Returns the error code, or
 * KAFKA_NO_ANSWER. */
static int16_t send_as_tenant(struct storm *s, const char *topic, int16_t api_key, int16_t version,
                              struct writer *take_w)
{
    struct buf *encoded = writer_finish_buf(take_w);
    struct piece body = { encoded, buf_slice(encoded) };
    struct tenant_request *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    ARRAY_APPEND(&s->access->requests, r);
    r->route.cb = on_relayed;
    r->error = KAFKA_NO_ANSWER;
    r->q = (struct relay_request){
        .principal = slice_of_text(TENANT),
        .client_address = slice_of_text("10.0.0.9:1"),
        .client_ip = slice_of(TENANT_IP.bytes, sizeof TENANT_IP.bytes),
        .target = topic != NULL ? RELAY_TARGET_BROKER : RELAY_TARGET_CONTROLLER_LEADER,
        .broker_id = topic != NULL ? flotilla_partition_leader(s->f, topic, 0) : -1,
        .timeout_ms = ORDER_MS,
        .api_key = api_key,
        .api_version = version,
        .body = records_of(&body),
    };
    int n = flotilla_leader(s->f);
    r->controller = n != 0 ? flotilla_controller(s->f, n) : NULL;
    if (n != 0 && sim_process_call(flotilla_process(s->f, CONTROLLER(n)), relay, r))
        flotilla_run_until(s->f, is_done, r, ORDER_MS / (topic != NULL ? 10 : 1));
    buf_unref(encoded);
    return r->error;
}

static int16_t create_staging_topic(struct storm *s, const struct path *p)
{
    struct create_topics_config config = { slice_of_text(STAGING_DELIVER_TO),
                                           slice_of_text(p->target) };
    struct create_topics_topic topic = { .name = slice_of_text(p->staging),
                                         .num_partitions = -1,
                                         .replication_factor = -1,
                                         .configs = { .at = &config, .n = 1 } };
    struct create_topics_request q = { .topics = { .at = &topic, .n = 1 }, .timeout_ms = ORDER_MS };
    struct writer w;
    writer_init(&w, NULL);
    create_topics_request_encode(&w, CREATE_VERSION, &q);
    return send_as_tenant(s, NULL, API_CREATE_TOPICS, CREATE_VERSION, &w);
}

/* One message without a delay, and `delayed` more. */
static int16_t produce(struct storm *s, const char *topic, uint32_t delayed)
{
    char delays[1 + DELAYED][16];
    struct staged_record records[1 + DELAYED];
    for (uint32_t i = 0; i <= delayed; i++) {
        snprintf(delays[i], sizeof delays[i], "%u", i * DELAY_STEP_MS);
        records[i] =
            (struct staged_record){ .value = delays[i],
                                    .headers = { { i > 0 ? HEADER_DELAY_MS : NULL, delays[i] } } };
    }
    struct buf *batch = staged_batch_new(records, 1 + delayed, RECORD_BATCH_PLAIN);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition partition = { .records = records_of(&piece) };
    struct produce_topic t = { .name = slice_of_text(topic),
                               .partitions = { .at = &partition, .n = 1 } };
    struct produce_request q = { .acks = -1, .timeout_ms = TRY_MS, .topics = { .at = &t, .n = 1 } };
    struct writer w;
    writer_init(&w, NULL);
    produce_request_encode(&w, PRODUCE_VERSION, &q);
    int16_t error = send_as_tenant(s, topic, API_PRODUCE, PRODUCE_VERSION, &w);
    buf_unref(batch);
    return error;
}

static int16_t fetch(struct storm *s, const char *topic)
{
    struct fetch_request q;
    struct fetch_partition partition;
    struct writer w;
    fetch_request_init(&q);
    fetch_partition_init(&partition);
    partition.max_bytes = q.max_bytes = 1 << 20;
    struct fetch_topic t = { .name = slice_of_text(topic),
                             .partitions = { .at = &partition, .n = 1 } };
    q.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
    writer_init(&w, NULL);
    fetch_request_encode(&w, FETCH_VERSION, &q);
    return send_as_tenant(s, topic, API_FETCH, FETCH_VERSION, &w);
}

/* ---- the administrator's requests ---- */

/* Both responses begin with the throttle time and one result. */
static void on_acls_changed(struct kafka_request *r, enum status result, struct reader *body)
{
    struct access_workload *w = CONTAINER_OF(r, struct access_workload, admin_request);
    w->admin_error = KAFKA_NO_ANSWER;
    if (result != STATUS_OK) return;
    (void)read_int32(body);
    (void)read_uvarint(body);
    w->admin_error = read_int16(body);
}

static bool brokers_have_acls(void *arg)
{
    struct storm *s = arg;
    int leader = flotilla_leader(s->f);
    if (leader == 0) return false;
    uint64_t version = access_version(flotilla_controller(s->f, leader)->access);
    for (int n = 1; n <= flotilla_brokers(s->f); n++) {
        const struct broker *b = flotilla_broker(s->f, n);
        if (b != NULL && access_version(cluster_access(b->cluster)) < version) return false;
    }
    return true;
}

static bool try_change(struct storm *s, int16_t api_key, const struct create_acls_creation *acl)
{
    struct kafka_request *r = &s->access->admin_request;
    struct create_acls_creation creation = *acl;
    struct delete_acls_filter filter = { acl->resource_type, acl->resource_name, acl->pattern_type,
                                         acl->principal,     acl->host,          acl->operation,
                                         acl->permission };
    struct writer w;
    kafka_begin(s->k, r, (size_t)storm_dice(s, s->k->brokers_n), api_key, &w);
    if (api_key == API_CREATE_ACLS)
        create_acls_request_encode(&w, r->version,
                                   &(struct create_acls_request){
                                       .creations = { .at = &creation, .n = 1 } });
    else
        delete_acls_request_encode(&w, r->version,
                                   &(struct delete_acls_request){ { .at = &filter, .n = 1 } });
    kafka_send(r, &w, KAFKA_ANSWER_MS, on_acls_changed);
    while (r->is_running) flotilla_run(s->f, 2);
    return s->access->admin_error == 0;
}

/* The ACL covers the topics that begin with `prefix`. */
static void change_acl(struct storm *s, int16_t api_key, const char *principal,
                       enum acl_permission permission, enum acl_operation operation,
                       const char *prefix)
{
    struct create_acls_creation acl = { .resource_type = ACL_RESOURCE_TOPIC,
                                        .resource_name = slice_of_text(prefix),
                                        .pattern_type = ACL_PATTERN_PREFIXED,
                                        .principal = slice_of_text(principal),
                                        .host = slice_of_text(ACL_WILDCARD),
                                        .operation = (int8_t)operation,
                                        .permission = (int8_t)permission };
    uint64_t end_ms = sim_now_ms(s->sim) + STORM_CALM_MS;
    while (!try_change(s, api_key, &acl)) {
        if (sim_now_ms(s->sim) > end_ms) storm_fail(s, "an ACL cannot be changed");
        flotilla_run(s->f, KAFKA_RETRY_MS);
    }
    if (!flotilla_run_until(s->f, brokers_have_acls, s, ORDER_MS))
        storm_fail(s, "a change of the ACLs does not reach all brokers");
}

static void change_denials(struct storm *s, int16_t api_key)
{
    for (const struct path *p = paths; p < paths + PATHS; p++)
        change_acl(s, api_key, TENANT, ACL_PERMISSION_DENY, p->denied,
                   p->denied == ACL_OP_READ ? p->staging : p->target);
}

/* ---- the run ---- */

static size_t delivered(struct storm *s, const struct path *p)
{
    size_t n;
    free(staged_copies_read(s->k, p->target, 0, &n));
    return n;
}

static void await_delivered(struct storm *s, const struct path *p, size_t wanted)
{
    uint64_t end_ms = sim_now_ms(s->sim) + STORM_CALM_MS;
    while (delivered(s, p) < wanted) {
        if (sim_now_ms(s->sim) > end_ms)
            storm_fail(s, "messages that the ACLs allow do not reach %s", p->target);
        flotilla_run(s->f, 200);
    }
}

static void open_path(struct storm *s, const struct path *p)
{
    static const char *const keep_all[] = { "retention.bytes", "-1", NULL };
    char why[256] = "";
    if (kafka_create_configured(s->k, p->target, 1, keep_all, ORDER_MS, why) != 0)
        storm_fail(s, "%s is not created: %s", p->target, why);
    int16_t error = create_staging_topic(s, p);
    if (error != 0) storm_fail(s, "the tenant cannot create %s: error %d", p->staging, error);
    flotilla_run(s->f, 1000);
}

static void prepare(struct storm *s)
{
    flotilla_reconfigure(s->f, BROKER(2), (const char *[]){ "authorization=off", NULL });
    if (flotilla_controllers(s->f) > 1)
        flotilla_reconfigure(s->f, CONTROLLER(2), (const char *[]){ "authorization=audit", NULL });
}

static void check_node(struct storm *s, int node, uint64_t metadata_version)
{
    char name[32];
    const struct service *service = flotilla_node(s->f, node)->service;
    if (metadata_version != 0 && authorizer_mode(service_authorizer(service)) != AUTHORIZER_ENFORCE)
        storm_fail(s, "Mode: %s does not enforce the ACLs", flotilla_name(node, name));
    struct principal tenant;
    ASSERT(principal_parse(&tenant, slice_of_text(TENANT)));
    struct authorizer_action write = { ACL_OP_WRITE, ACL_RESOURCE_TOPIC,
                                       .resource_name = slice_of_text("tenant.inbox") };
    struct authorizer_decision d =
        authorizer_decide(service_authorizer(service),
                          &(struct authorizer_client){ &tenant, .ip = &TENANT_IP }, &write);
    if (d.verdict == AUTHORIZER_DENIED && d.rule != NULL)
        storm_fail(s, "Innocence: %s applies the Deny of a namesake to the tenant",
                   flotilla_name(node, name));
}

static void check_nodes(struct storm *s)
{
    for (int n = 1; n <= flotilla_brokers(s->f); n++)
        if (flotilla_broker(s->f, n) != NULL)
            check_node(s, BROKER(n), cluster_version(flotilla_broker(s->f, n)->cluster));
    for (int n = 1; n <= flotilla_controllers(s->f); n++)
        if (flotilla_controller(s->f, n) != NULL)
            check_node(s, CONTROLLER(n), access_version(flotilla_controller(s->f, n)->access));
}

static void begin(struct storm *s)
{
    s->access = calloc(1, sizeof *s->access);
    ASSERT(s->access != NULL);
    change_acl(s, API_CREATE_ACLS, TENANT, ACL_PERMISSION_ALLOW, ACL_OP_ALL, "tenant.");
    change_acl(s, API_CREATE_ACLS, TENANT, ACL_PERMISSION_ALLOW, ACL_OP_WRITE, "vault");
    change_acl(s, API_CREATE_ACLS, TENANT "@partner.example", ACL_PERMISSION_DENY, ACL_OP_ALL,
               "tenant.");
    change_acl(s, API_CREATE_ACLS, "User:PARTNER\\tenant", ACL_PERMISSION_DENY, ACL_OP_ALL,
               "tenant.");
    check_nodes(s);
    for (size_t i = 0; i < PATHS; i++) open_path(s, &paths[i]);
    for (size_t i = 0; i < PATHS; i++) {
        int16_t error = produce(s, paths[i].staging, DELAYED);
        if (error != 0) storm_fail(s, "the tenant cannot stage messages: error %d", error);
    }
    for (size_t i = 0; i < PATHS; i++) await_delivered(s, &paths[i], 1);
    change_denials(s, API_CREATE_ACLS);
    flotilla_run(s->f, 1000); /* for a batch that was already on its way */
    for (size_t i = 0; i < PATHS; i++) s->access->delivered_before[i] = delivered(s, &paths[i]);
}

enum { ATTEMPTS = 5 };

static bool trespass(struct storm *s, const int32_t *a)
{
    static const struct {
        bool is_read;
        const char *topic;
    } attempts[ATTEMPTS] = {
        { false, "vault" }, { false, "tenant.later" }, { false, "tenant.secret" },
        { true, "vault" },  { true, "tenant.secret" },
    };
    const char *topic = attempts[a[0]].topic;
    check_nodes(s);
    int16_t error = attempts[a[0]].is_read ? fetch(s, topic) : produce(s, topic, 0);
    if (error == 0)
        storm_fail(s, "the ACLs are bypassed: the tenant may %s %s",
                   attempts[a[0]].is_read ? "read" : "write to", topic);
    s->access->refusals += error == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return error != KAFKA_NO_ANSWER;
}

static void judge(struct storm *s)
{
    struct access_workload *w = s->access;
    for (int32_t attempt = 0; attempt < ATTEMPTS; attempt++) trespass(s, &attempt);
    flotilla_run(s->f, DELAY_STEP_MS);
    for (size_t i = 0; i < PATHS; i++) {
        if (delivered(s, &paths[i]) != w->delivered_before[i])
            storm_fail(s, "the ACLs are bypassed: records have reached %s", paths[i].target);
        tally_corner(s->tally, "messages held back by an ACL",
                     1 + DELAYED - w->delivered_before[i]);
    }
    tally_corner(s->tally, "requests that an ACL refused", w->refusals);
    change_denials(s, API_DELETE_ACLS);
    for (size_t i = 0; i < PATHS; i++) {
        await_delivered(s, &paths[i], 1 + DELAYED);
        if (delivered(s, &paths[i]) > 1 + DELAYED)
            storm_fail(s, "a message that an ACL held back is repeated in %s", paths[i].target);
    }
}

static void clear_away(struct storm *s)
{
    for (size_t i = 0; i < PATHS; i++) {
        storm_drop(s, paths[i].staging);
        storm_drop(s, paths[i].target);
    }
}

static void end(struct storm *s)
{
    for (size_t i = 0; i < s->access->requests.n; i++) free(s->access->requests.at[i]);
    ARRAY_FREE(&s->access->requests);
    free(s->access);
}

static const struct verb verbs[] = {
    { "trespass", 4, { { ARGUMENT_NUMBER, 0, ATTEMPTS - 1 } }, trespass, true },
};

const struct storm_part access_part = {
    .verbs = { .part = "access", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .broker_sets = { "authorization=enforce", "super_users=User:ANONYMOUS" },
    .controller_sets = { "authorization=enforce", "super_users=User:ANONYMOUS" },
    .prepare = prepare,
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
