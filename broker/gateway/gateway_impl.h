/* The state that the files of this library share. */
#ifndef FLOTILLA_BROKER_GATEWAY_GATEWAY_IMPL_H
#define FLOTILLA_BROKER_GATEWAY_GATEWAY_IMPL_H

#include <stdatomic.h>

#include "broker/coordinator/leader_channel.h"
#include "broker/gateway/gateway.h"
#include "broker/gateway/gateway_producers.h"
#include "broker/gateway/take_back.h"
#include "common/activity/activity.h"
#include "common/base/client_ids.h"
#include "common/config/config.h"
#include "common/node/node.h"
#include "common/rpc/http_login.h"
#include "common/rpc/key_login.h"
#include "common/rpc/relayed.h"

/* What quotas and the audit log see. */
#define GATEWAY_LISTENER "http_api"

enum { GATEWAY_AUDITED_LOGINS = 256, GATEWAY_DEBTS = 256 };

struct gateway {
    struct gateway_opts opts;
    struct gateway_leader *leader;
    struct gateway_metrics *metrics;
    struct sigv4_keys *signing_keys;
    struct gateway_producers producers;
    unsigned connections_max;
    atomic_size_t memory_bytes; /* that exchanges have reserved */
    atomic_uint_fast64_t requests_n;
    struct list running;    /* of struct exchange_state */
    size_t waiting_n;       /* of those, the long polls */
    size_t delayed_n;       /* the long polls, and those that a quota or a penalty delays */
    size_t served_n;        /* calls that this broker's handlers hold as a leader */
    struct list take_backs; /* see take_back.c */
    size_t take_backs_n;
    enum { GATEWAY_OPEN, GATEWAY_DRAINING, GATEWAY_CLOSED } state;
    struct audited_login {
        struct principal principal;
        struct env_ip ip;
        uint64_t until_ms;
    } audited[GATEWAY_AUDITED_LOGINS];
    struct leader_debt { /* see exchange_quota.c */
        uint64_t until_ms;
        double rates;
        int16_t api_key;
        struct principal principal;
    } debts[GATEWAY_DEBTS];
    struct trace_ration log;
    struct env_deferred review, closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* Lives on the stack of gateway_serve. It belongs to the event loop during a run, and to the
 * request's thread otherwise. */
struct exchange_state {
    struct exchange x;
    struct gateway *gateway;
    struct exchange_transport *transport;
    size_t used_bytes, reserved_bytes;
    bool is_rejected, is_abandoned;
    bool has_started_call;
    enum exchange_rejection rejection;
    char rejection_text[512];
    struct noted_error {
        struct exchange_error kind; /* its status is 0 if there is none */
        char topic[ACTIVITY_NAME_MAX + 1], message[ACTIVITY_MESSAGE_MAX + 1];
        bool is_recording; /* the current run only records it */
    } error;
    /* The login. */
    enum { LOGIN_NEEDED, LOGIN_RUNNING, LOGIN_DONE } login_state;
    const char *authorization;
    char software[64];        /* from User-Agent */
    struct sigv4_claim claim; /* if it has a signature */
    struct http_login login;
    struct principal principal;
    enum auth_method method;
    uint64_t logged_in_ms;
    uint32_t password_stamp;
    bool is_admitted, is_throttled; /* by the quotas */
    /* The receive that has leased messages for the response. */
    bool has_leases;
    struct receive_attempt leases;
    /* The current run. */
    void (*step)(struct exchange *x, void *arg);
    void *step_arg;
    struct list node;
    struct list calls; /* see exchange_calls.c */
    size_t pending_n;  /* calls that have not ended */
    struct env_timer pause;
    bool is_in_step, is_waiting, is_delayed;
    bool is_reading; /* a call may bring records */
    /* Copied on the loop, for the thread. */
    uint64_t now_ms;
    int64_t wall_ms;
    bool is_draining;
};

static inline struct exchange_state *exchange_state_of(const struct exchange *x)
{
    return CONTAINER_OF((struct exchange *)x, struct exchange_state, x);
}

/* ---- gateway.c ---- */

/* A struct relayed for a request of the HTTP API, without its callback. */
struct relayed gateway_relayed(const struct gateway *g);
/* Whether this broker hears none of the other brokers, although some may be running. */
bool gateway_is_cut_off(const struct gateway *g);
/* Completes gateway_close once nothing runs. */
void gateway_check_closed(struct gateway *g);

/* ---- exchange.c ---- */

/* The first rejection counts. Returns false. */
bool exchange_reject(struct exchange_state *s, enum exchange_rejection why, const char *text);
/* exchange_reserve for memory that is taken whether or not it fits. */
void exchange_charge(struct exchange_state *s, size_t size_bytes);

/* ---- exchange_run.c ---- */

/* Continues a run after its login, whether that succeeded or rejected the request. */
void exchange_on_login(struct exchange_state *s);
/* Ends the run if nothing is pending. The exchange may be gone afterwards. */
void exchange_settle(struct exchange_state *s);
/* Keeps the run from ending for so long. */
void exchange_pause(struct exchange_state *s, uint64_t duration_ms);
/* Ends what the gateway's state no longer allows, and settles. */
void exchange_interrupt(struct exchange_state *s);

/* ---- exchange_login.c ---- */

void exchange_login_note_software(struct exchange_state *s);
/* Off the loop, before the first run. May reject the request. */
void exchange_login_prepare(struct exchange_state *s);
/* Leads to exchange_on_login, possibly from inside. */
void exchange_login_start(struct exchange_state *s);
/* Rejects the request and returns false if its credentials are no longer valid. */
bool exchange_login_review(struct exchange_state *s);
/* Whether a client at this address has logged in with a password or a token in the last minute. */
bool exchange_login_knows_address(const struct exchange_state *s);

/* ---- exchange_errors.c ---- */

/* Off the loop, once the response is final. It takes a run if the response has an error. */
void exchange_errors_report(struct exchange_state *s);
/* That run. */
void exchange_errors_record(struct exchange_state *s);

/* ---- exchange_calls.c ---- */

/* Counts the run among the delayed ones. False: they have used up their share of the connections. */
bool exchange_may_delay(struct exchange_state *s);
enum exchange_cancel { CANCEL_WAITS, CANCEL_ALL };
/* Does not settle the run. */
void exchange_calls_cancel(struct exchange_state *s, enum exchange_cancel which);
/* Off the loop, after a run: decodes the responses and forgets the calls. */
void exchange_calls_collect(struct exchange_state *s);

/* ---- exchange_quota.c ---- */

bool exchange_quota_admit(struct exchange_state *s, int16_t api_key, bool reads);
void exchange_quota_note_reply(struct exchange_state *s, const struct exchange_call *call,
                               struct slice reply);

/* ---- gateway_leader.c ---- */

struct gateway_leader *gateway_leader_new(struct gateway *g);
void gateway_leader_abandon_all(struct gateway_leader *l);
void gateway_leader_free(struct gateway_leader *l);

/* ---- gateway_metrics.c ---- */

struct gateway_metrics *gateway_metrics_new(struct gateway *g);
/* From any thread, once the exchange has its response. */
void gateway_metrics_count(struct gateway_metrics *m, const struct exchange_state *s);
void gateway_metrics_free(struct gateway_metrics *m);

#endif
