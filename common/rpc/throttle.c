/* Applies the client quotas to requests.
 *
 * The request service fills in throttle_time_ms, and no handler does. The cost of a Fetch is
 * known only after its response is encoded, and the handler of a new API could forget the field. */
#include "common/rpc/throttle.h"

#include <stdlib.h>

#include "common/activity/refusals.h"
#include "common/base/assert.h"
#include "common/rpc/service.h"
#include "common/security/quota_meter.h"
#include "proto/gen/api.h"

enum { SHARE_GROUP_HEARTBEAT = 76, SHARE_FETCH = 78 };

struct throttle {
    struct env *env;
    const struct quota_table *quotas;
    struct quota_meter *meter;
    struct refusals *refusals;
    struct request *timed; /* whose handler runs now, if its time is measured */
    uint64_t timed_from_us;
    struct metric_family *throttled;
    struct trace_ration log;
};

/* The APIs that controller_mutation_rate covers. Each response begins with throttle_time_ms. */
static const struct mutating_api {
    int16_t key;
    int16_t knows_error_from; /* the version that introduced THROTTLING_QUOTA_EXCEEDED */
} MUTATING_APIS[] = {
    { API_CREATE_TOPICS, 6 },
    { API_DELETE_TOPICS, 5 },
    { API_CREATE_PARTITIONS, 3 },
};

static const struct mutating_api *mutating_api(int16_t key)
{
    for (size_t i = 0; i < sizeof MUTATING_APIS / sizeof *MUTATING_APIS; i++) {
        if (MUTATING_APIS[i].key == key) return &MUTATING_APIS[i];
    }
    return NULL;
}

struct throttle *throttle_new(struct env *env, struct metrics *metrics, struct refusals *refusals)
{
    static const char *const labels[] = { "quota", "principal" };
    struct throttle *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->env = env;
    t->refusals = refusals;
    t->meter = quota_meter_new(env);
    t->throttled = metrics_counters(
        metrics, "quota_throttled_total",
        "Requests that were throttled and connections that were refused, by quota and principal.",
        labels, 2);
    (void)metric_counter(t->throttled, (const char *const[]){
                                           quota_kind_name(QUOTA_CONNECTION_CREATION_RATE), "" });
    return t;
}

void throttle_free(struct throttle *t)
{
    quota_meter_free(t->meter);
    free(t);
}

void throttle_set_quotas(struct throttle *t, const struct quota_table *quotas)
{
    t->quotas = quotas;
}

static void count(struct throttle *t, enum quota_kind kind, const char *principal)
{
    ++*metric_counter(t->throttled, (const char *const[]){ quota_kind_name(kind), principal });
}

bool throttle_accepts(struct throttle *t, const struct env_ip *ip)
{
    struct quota_usage usage = { .kind = QUOTA_CONNECTION_CREATION_RATE,
                                 .user = slice_of(ip->bytes, sizeof ip->bytes) };
    char text[IP_TEXT_SIZE], left_out[TRACE_LEFT_OUT_SIZE];
    if (t->quotas == NULL || !quota_table_find_ip(t->quotas, ip, &usage.rate) ||
        quota_meter_take(t->meter, &usage, 1))
        return true;
    count(t, usage.kind, "");
    struct authorizer_client client = { .principal = &(struct principal){ 0 }, .ip = ip };
    refusals_add_throttle(t->refusals, &client, &usage, 0, env_now_ms(t->env));
    if (trace_ration_take(&t->log, env_now_us(t->env), left_out))
        TRACE_WARN(t->env->trace,
                   "connection rejected: over connection_creation_rate address=%s rate=%.0f%s",
                   ip_text(ip, text), usage.rate, left_out);
    return false;
}

/* ---- charging ---- */

/* As in Kafka, a quota names a user without the principal's type. An administrator keeps its type,
 * so that it never shares a bucket with a user of the same name. */
static bool find_usage(const struct throttle *t, const struct request *r, enum quota_kind kind,
                       struct quota_usage *out)
{
    const struct principal *p = &r->principal;
    if (t->quotas == NULL || !quota_table_has(t->quotas, kind) || p->kind == PRINCIPAL_NODE)
        return false;
    struct slice user =
        p->kind == PRINCIPAL_ADMIN ? slice_of_text(principal_text(p)) : principal_name(p);
    struct slice client_id = r->header.client_id.n > 0 ? r->header.client_id : slice_of("", 0);
    struct quota quota;
    if (!quota_table_find(t->quotas, kind, user, client_id, &quota)) return false;
    *out = (struct quota_usage){
        .kind = kind,
        .user = quota.is_per_user ? user : SLICE_NULL,
        .client_id = quota.is_per_client_id ? client_id : SLICE_NULL,
        /* 1 % of the event loop is 10,000 microseconds per second. */
        .rate = kind == QUOTA_REQUEST_PERCENTAGE ? quota.value * 1e4 : quota.value,
    };
    return true;
}

/* A forwarded request arrives on a broker's connection, which many clients share. */
static void delay(struct throttle *t, struct request *r, uint64_t delay_us)
{
    uint64_t until_us = env_now_us(t->env) + delay_us;
    if (delay_us == 0 || until_us <= r->throttled_until_us) return;
    r->throttled_until_us = until_us;
    struct connection *c = r->slot != NULL ? reply_slot_connection(r->slot) : NULL;
    if (c != NULL && !r->caller->said_hello) connection_mute(c, until_us);
}

/* Returns whether the bucket is in debt afterwards. */
static bool charge(struct throttle *t, struct request *r, const struct quota_usage *usage,
                   double amount)
{
    uint64_t delay_us = quota_meter_charge_us(t->meter, usage, amount);
    if (delay_us == 0) return false;
    if (r->throttled_until_us == 0) count(t, usage->kind, principal_text(&r->principal));
    struct authorizer_client client = { &r->principal, &r->ip, .client_id = r->header.client_id };
    refusals_add_throttle(t->refusals, &client, usage, delay_us / 1000, env_now_ms(t->env));
    delay(t, r, delay_us);
    return true;
}

static void charge_if_limited(struct throttle *t, struct request *r, enum quota_kind kind,
                              double amount)
{
    struct quota_usage usage;
    if (find_usage(t, r, kind, &usage)) charge(t, r, &usage, amount);
}

static uint64_t debt_us(struct throttle *t, const struct request *r, enum quota_kind kind)
{
    struct quota_usage usage;
    return find_usage(t, r, kind, &usage) ? quota_meter_charge_us(t->meter, &usage, 0) : 0;
}

uint64_t throttle_debt_us(struct throttle *t, const struct principal *principal,
                          const struct request_header *header)
{
    if (t->quotas == NULL) return 0;
    struct request r = { .principal = *principal, .header = *header };
    uint64_t time_us = debt_us(t, &r, QUOTA_REQUEST_PERCENTAGE), bytes_us = 0;
    if (header->api_key == API_PRODUCE) bytes_us = debt_us(t, &r, QUOTA_PRODUCER_BYTE_RATE);
    if (header->api_key == API_FETCH) bytes_us = debt_us(t, &r, QUOTA_CONSUMER_BYTE_RATE);
    return time_us > bytes_us ? time_us : bytes_us;
}

double throttle_rate(const struct throttle *t, const struct principal *principal,
                     const struct request_header *header, enum quota_kind kind)
{
    struct request r = { .principal = *principal, .header = *header };
    struct quota_usage usage;
    return find_usage(t, &r, kind, &usage) ? usage.rate : 0;
}

static bool is_exempt_from_time(int16_t api_key)
{
    return api_key == API_HEARTBEAT || api_key == API_CONSUMER_GROUP_HEARTBEAT ||
           api_key == SHARE_GROUP_HEARTBEAT || api_key == API_STREAMS_GROUP_HEARTBEAT ||
           api_key == API_API_VERSIONS || api_key == API_SASL_HANDSHAKE ||
           api_key == API_SASL_AUTHENTICATE;
}

static void stop_timing(struct throttle *t)
{
    struct request *r = t->timed;
    t->timed = NULL;
    charge_if_limited(t, r, QUOTA_REQUEST_PERCENTAGE,
                      (double)(env_clock_us(t->env) - t->timed_from_us));
}

/* The handler may complete and free the request, in which case throttle_complete stops the timing. */
static bool start_timing(struct throttle *t, struct request *r)
{
    bool is_timed = t->quotas != NULL && quota_table_has(t->quotas, QUOTA_REQUEST_PERCENTAGE) &&
                    r->listener == LISTENER_KAFKA && !is_exempt_from_time(r->header.api_key);
    if (is_timed) {
        t->timed = r;
        t->timed_from_us = env_clock_us(t->env);
    }
    return is_timed;
}

void throttle_run(struct throttle *t, struct request *take_r)
{
    if (take_r->header.api_key == API_PRODUCE)
        charge_if_limited(t, take_r, QUOTA_PRODUCER_BYTE_RATE, (double)take_r->frame.slice.n);
    bool is_timed = start_timing(t, take_r);
    service_call_handler(take_r);
    if (is_timed && t->timed != NULL) stop_timing(t);
}

void throttle_complete(struct throttle *t, struct request *r, struct writer *response)
{
    if (t->timed == r) stop_timing(t);
    if (response == NULL || r->row == NULL) return;
    if (r->row->key == API_FETCH || r->row->key == SHARE_FETCH || r->row->key == API_QUEUE)
        charge_if_limited(t, r, QUOTA_CONSUMER_BYTE_RATE, (double)response->size_bytes);
    request_fill_throttle_time(r, response);
}

/* ---- for handlers ---- */

void request_resume(struct request *r, void (*resume)(void *arg), void *arg)
{
    struct throttle *t = service_throttle(r->service);
    bool is_timed = start_timing(t, r);
    resume(arg);
    if (is_timed && t->timed != NULL) stop_timing(t);
}

void request_throttle(struct request *r, uint64_t delay_ms)
{
    delay(service_throttle(r->service), r, delay_ms * 1000);
}

void request_fill_throttle_time(const struct request *r, struct writer *w)
{
    if (r->throttled_until_us == 0) return;
    uint64_t now_us = env_now_us(service_throttle(r->service)->env);
    if (r->throttled_until_us > now_us)
        writer_raise_throttle_time(w, (int32_t)((r->throttled_until_us - now_us + 999) / 1000));
}

/* A response never exceeds one second's worth, which keeps each wait short. */
int32_t request_fetch_bytes_max(struct request *r)
{
    struct throttle *t = service_throttle(r->service);
    struct quota_usage usage;
    if (!find_usage(t, r, QUOTA_CONSUMER_BYTE_RATE, &usage)) return INT32_MAX;
    if (charge(t, r, &usage, 0)) return 0;
    return usage.rate < INT32_MAX ? (int32_t)usage.rate : INT32_MAX;
}

bool request_admit_mutations(struct request *r, int16_t api_key, int16_t version,
                             int64_t partitions)
{
    struct throttle *t = service_throttle(r->service);
    struct quota_usage usage;
    if (!find_usage(t, r, QUOTA_CONTROLLER_MUTATION_RATE, &usage)) return true;
    if (version < mutating_api(api_key)->knows_error_from) {
        charge(t, r, &usage, (double)partitions);
        return true;
    }
    if (charge(t, r, &usage, 0)) return false;
    (void)quota_meter_charge_us(t->meter, &usage, (double)partitions);
    return true;
}

void request_write_forwarded(struct request *r, struct writer *w, struct slice response)
{
    struct reader rest = reader_of(response);
    if (mutating_api(r->header.api_key) != NULL && response.n >= sizeof(int32_t)) {
        int32_t time_ms = read_int32(&rest);
        write_throttle_time(w, time_ms);
        if (time_ms > 0) delay(service_throttle(r->service), r, (uint64_t)time_ms * 1000);
    }
    write_raw(w, read_rest(&rest));
}
