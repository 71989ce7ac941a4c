#include "common/rpc/request_activity.h"

#include "common/rpc/service.h"
#include "proto/gen/api.h"
#include "proto/response.h"

enum { POLL_US_MAX = 5000 }; /* a request that takes longer has waited for records */

/* The principal and the software are not known before these have ended. */
static bool is_part_of_login(int16_t api_key)
{
    return api_key == API_API_VERSIONS || api_key == API_SASL_HANDSHAKE ||
           api_key == API_SASL_AUTHENTICATE;
}

static struct activity_client *identify(struct activity *a, struct caller *caller, uint64_t now_ms)
{
    struct activity_identity identity = { caller->ip, principal_text(&caller->principal),
                                          caller->client_id, caller->software };
    bool is_first = caller->client.row == NULL;
    caller->client = activity_identify(a, &identity, now_ms);
    struct activity_client *c = (struct activity_client *)caller->client.row;
    c->is_http = caller->session == NULL;
    if (c->is_http) return c;
    c->connections++;
    rate_meter_add(&c->connects, now_ms, is_first);
    return c;
}

void request_activity_begin(struct activity *a, struct request *r)
{
    if (r->listener != LISTENER_KAFKA) return;
    uint64_t now_ms = r->received_us / 1000;
    struct activity_client *c = recent_ref_get(r->caller->client);
    if (c == NULL && is_part_of_login(r->header.api_key)) return;
    if (c == NULL) c = identify(a, r->caller, now_ms);
    r->client = r->caller->client;
    recent_table_touch(&a->clients, &c->row, now_ms);
    rate_meter_add(&c->requests, now_ms, 1);
}

static bool is_query(int16_t api_key)
{
    switch (api_key) {
    case API_FETCH:
    case API_LIST_OFFSETS:
    case API_METADATA:
    case API_OFFSET_FETCH:
    case API_FIND_COORDINATOR:
    case API_DESCRIBE_GROUPS:
    case API_LIST_GROUPS:
    case API_API_VERSIONS:
    case API_DESCRIBE_CONFIGS:
    case API_DESCRIBE_CLUSTER: return true;
    default: return false;
    }
}

static bool shows_group(int16_t api_key)
{
    switch (api_key) {
    case API_SYNC_GROUP:
    case API_HEARTBEAT:
    case API_CONSUMER_GROUP_HEARTBEAT:
    case API_SHARE_GROUP_HEARTBEAT:
    case API_STREAMS_GROUP_HEARTBEAT:
    case API_OFFSET_COMMIT:
    case API_TXN_OFFSET_COMMIT: return true;
    default: return false;
    }
}

void request_activity_end(struct activity *a, const struct request *r, uint64_t duration_us)
{
    struct activity_client *c = recent_ref_get(r->client);
    int16_t api_key = r->header.api_key;
    uint64_t now_ms = (r->received_us + duration_us) / 1000;
    if (c == NULL) return;
    if (api_key == API_PRODUCE) activity_add_write(a, duration_us);
    if (shows_group(api_key) && !r->failed && r->decoded != NULL)
        activity_add_group(a, r->client, request_subject_of(api_key, r->decoded).group, now_ms);
    if (r->has_moved_records || duration_us > POLL_US_MAX || !is_query(api_key)) return;
    rate_meter_add(&c->polls, now_ms, 1);
    c->poll_api = r->api->name;
}

void request_activity_disconnect(const struct caller *caller)
{
    struct activity_client *c = recent_ref_get(caller->client);
    if (c == NULL) return;
    ASSERT(c->connections > 0);
    c->connections--;
}
