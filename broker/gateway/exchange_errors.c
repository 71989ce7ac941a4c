/* Records an error response of the HTTP API for its client, on the broker that sends it. The tables
 * belong to the event loop, so a failed request visits the loop once more. */
#include "broker/gateway/gateway_impl.h"

#include <stdio.h>

#include "common/rpc/gate.h"
#include "common/rpc/request_errors.h"

void exchange_set_topic(struct exchange *x, struct slice name)
{
    struct noted_error *e = &exchange_state_of(x)->error;
    slice_to_text(name, e->topic, sizeof e->topic);
}

void exchange_note_error(struct exchange *x, struct exchange_error error, const char *message)
{
    struct noted_error *e = &exchange_state_of(x)->error;
    e->kind = error;
    slice_to_text(slice_of_text(message), e->message, sizeof e->message);
}

void exchange_errors_report(struct exchange_state *s)
{
    /* A Kafka connection records its own response, and a readiness probe is no client. */
    bool is_probe = s->x.operation != NULL && strcmp(s->x.operation, "Ready") == 0;
    if (s->error.kind.status == 0 || s->is_abandoned || s->x.request.principal != NULL || is_probe)
        return;
    s->error.is_recording = true;
    (void)s->transport->run(s->transport, &s->x);
}

/* Many libraries send their credentials only after a 401, and health checks ask for "/". */
static void record_missing_login(struct exchange_state *s, struct service *service)
{
    const struct exchange_request *q = &s->x.request;
    struct audit_event event = { .kind = AUDIT_AUTHENTICATION,
                                 .outcome = AUDIT_FAILURE,
                                 .principal = &s->principal,
                                 .ip = &q->ip,
                                 .listener = GATEWAY_LISTENER,
                                 .client_id = slice_of_text(GATEWAY_CLIENT_ID),
                                 .detail = s->rejection_text };
    bool is_check = strcmp(q->target, "/") == 0 && strcmp(q->method, "POST") != 0;
    if (s->authorization == NULL && (is_check || exchange_login_knows_address(s)))
        audit_record(service_audit(service), &event);
    else
        gate_report_login(service_gate(service), &event);
}

void exchange_errors_record(struct exchange_state *s)
{
    const struct noted_error *noted = &s->error;
    struct service *service = s->gateway->opts.node->service;
    uint64_t now_ms = env_now_ms(s->gateway->opts.env);
    bool is_too_large = s->is_rejected && s->rejection == EXCHANGE_TOO_LARGE;
    if (s->login_state == LOGIN_NEEDED &&
        (s->rejection == EXCHANGE_NO_CREDENTIALS || s->rejection == EXCHANGE_BAD_CREDENTIALS))
        record_missing_login(s, service);

    /* A caller that has not logged in gets one row for its address, whatever it sends. */
    bool is_known = s->gateway->opts.config->http_api.authentication == 0 ||
                    s->principal.kind != PRINCIPAL_ANONYMOUS;
    char status[16];
    snprintf(status, sizeof status, "HTTP %d", noted->kind.status);
    /* A 403 is a denial or a throttled request, which have findings of their own. */
    bool is_mistake = is_known && noted->kind.status < 500 && noted->kind.status != 401 &&
                      noted->kind.status != 403 && noted->kind.status != 429;
    bool loses_records = is_too_large || (s->x.is_write && is_mistake);
    struct client_error e = {
        .request = s->x.operation != NULL ? s->x.operation : "unknown",
        .cause = noted->kind.cause != NULL ? noted->kind.cause : status,
        .topic = slice_of_text(is_known ? noted->topic : ""),
        .message = slice_of_text(noted->message),
        .is_rejection = loses_records || (noted->kind.status == 403 && s->x.retry_after_s == 0),
        .precedes_login = !is_known,
        .is_of_queue = noted->kind.is_of_queue,
    };
    /* Health checks ask for any path, and applications create what may exist. */
    if (loses_records || (is_mistake && s->x.operation != NULL && noted->kind.status != 409))
        e.advice = noted->kind.advice != NULL && is_known ? noted->kind.advice
                   : is_too_large                         ? "send smaller bodies"
                                                          : "correct the application's requests";
    struct authorizer_client who = { &s->principal, &s->x.request.ip,
                                     .client_id = slice_of_text(GATEWAY_CLIENT_ID) };
    request_errors_add_http(service, &who, is_known ? s->software : "", &e, now_ms);
}
