/* How quotas slow down a client that has no connection to mute:
 *
 * 1. The partition's leader charges a call, and reports the user's debt in its reply.
 * 2. The gateway remembers that debt, and holds the response back for up to a second.
 * 3. It refuses the user's next request if the debt is longer, or if too many requests are delayed. */
#include "broker/gateway/gateway_impl.h"

#include "broker/gateway/gateway_apis.h"
#include "common/rpc/throttle.h"
#include "proto/gen/api.h"

enum {
    HOLD_MS_MAX = RELAYED_HOLD_US_MAX / 1000,
    CHANGED_QUOTA_MS = 3000, /* for a change to reach the leader, too */
};

static struct throttle *throttle_of(const struct exchange_state *s)
{
    return service_throttle(s->gateway->opts.node->service);
}

static double rate_of(const struct exchange_state *s, enum quota_kind kind)
{
    struct request_header header = { .client_id = slice_of_text(GATEWAY_CLIENT_ID) };
    return throttle_rate(throttle_of(s), &s->principal, &header, kind);
}

/* Changes with the quotas behind a reply's debt. 0 means that the debt refuses nothing: one for read
 * bytes must not keep a worker from deleting its messages, and a reply does not name its quota. */
static double rates_of(const struct exchange_state *s, int16_t api_key)
{
    double rate = rate_of(s, QUOTA_REQUEST_PERCENTAGE);
    if (api_key == API_PRODUCE) return rate + rate_of(s, QUOTA_PRODUCER_BYTE_RATE);
    return api_key == API_QUEUE && rate_of(s, QUOTA_CONSUMER_BYTE_RATE) == 0 ? rate : 0;
}

static bool is_own(const struct leader_debt *d, const struct exchange_state *s, int16_t api_key)
{
    return d->api_key == api_key && principal_equal(&d->principal, &s->principal);
}

/* Returns the user's entry, or else the one that ends first. */
static struct leader_debt *find_debt(const struct exchange_state *s, int16_t api_key)
{
    struct leader_debt *all = s->gateway->debts, *first = all;
    for (struct leader_debt *d = all; d < all + GATEWAY_DEBTS; d++) {
        if (d->until_ms > 0 && is_own(d, s, api_key)) return d;
        if (d->until_ms < first->until_ms) first = d;
    }
    return first;
}

static uint64_t remembered_debt_ms(const struct exchange_state *s, int16_t api_key)
{
    double rates = rates_of(s, api_key);
    struct leader_debt *d = rates > 0 ? find_debt(s, api_key) : NULL;
    if (d == NULL || d->until_ms <= s->now_ms || !is_own(d, s, api_key)) return 0;
    if (d->rates != rates && d->until_ms > s->now_ms + CHANGED_QUOTA_MS)
        d->until_ms = s->now_ms + CHANGED_QUOTA_MS;
    d->rates = rates;
    return d->until_ms - s->now_ms;
}

/* The first call decides for the whole request, so one that is refused has changed nothing. Only a
 * read can be refused later. */
bool exchange_quota_admit(struct exchange_state *s, int16_t api_key, bool reads)
{
    if (reads && s->is_throttled && !exchange_may_delay(s)) s->x.retry_after_s = 1;
    if (s->x.retry_after_s > 0) return false;
    if (s->is_admitted || api_key == API_FETCH) return true; /* the leader refuses a Fetch */
    struct request_header header = { .api_key = api_key,
                                     .client_id = slice_of_text(GATEWAY_CLIENT_ID) };
    uint64_t debt_ms = throttle_debt_us(throttle_of(s), &s->principal, &header) / 1000;
    uint64_t remembered_ms = remembered_debt_ms(s, api_key);
    if (remembered_ms > debt_ms) debt_ms = remembered_ms;
    s->is_admitted = debt_ms == 0 || (debt_ms <= HOLD_MS_MAX && exchange_may_delay(s));
    if (!s->is_admitted) s->x.retry_after_s = debt_ms > 1000 ? (unsigned)(debt_ms / 1000) : 1;
    return s->is_admitted;
}

void exchange_quota_note_reply(struct exchange_state *s, const struct exchange_call *call,
                               struct slice reply)
{
    if (!relayed_gateway_holds(call->api_key)) return;
    double rates = rates_of(s, call->api_key);
    if (rates == 0 &&
        rate_of(s, QUOTA_REQUEST_PERCENTAGE) + rate_of(s, QUOTA_CONSUMER_BYTE_RATE) == 0)
        return;
    int32_t debt_ms = gateway_response_throttle_ms(call->api_key, call->api_version, reply);
    if (debt_ms <= 0) return;
    s->is_throttled = true;
    uint64_t until_ms = env_now_ms(s->gateway->opts.env) + (uint64_t)debt_ms;
    struct leader_debt *d = rates > 0 ? find_debt(s, call->api_key) : NULL;
    if (d != NULL && (d->until_ms < until_ms || !is_own(d, s, call->api_key)))
        *d = (struct leader_debt){ until_ms, rates, call->api_key, s->principal };
    if (s->gateway->state == GATEWAY_OPEN && !env_timer_is_running(&s->pause) &&
        exchange_may_delay(s))
        exchange_pause(s, debt_ms < HOLD_MS_MAX ? (uint64_t)debt_ms : HOLD_MS_MAX);
}
