/* The options `authorization`, `super_users` and `deny_principals` of each broker, as its latest
 * heartbeat reported them. The controller leader needs them for requests of the console, which reach
 * it without passing a broker.
 *
 * Owned by struct controller and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_BROKER_RULES_H
#define FLOTILLA_CONTROLLER_RECONCILE_BROKER_RULES_H

#include "common/security/authorizer.h"
#include "controller/reconcile/sessions.h"

struct broker_rules;

struct broker_rules *broker_rules_new(void);
/* Accepts NULL. */
void broker_rules_free(struct broker_rules *rules);
/* The heartbeat is that of a registered broker, which bounds the table. Returns whether its
 * `deny_principals` has changed. */
bool broker_rules_note(struct broker_rules *rules, const struct broker_heartbeat_request *q);

struct broker_verdict {
    struct authorizer_origin origin; /* a super user only if it is one on all brokers */
    bool is_known;                   /* some broker has reported to this process */
    int32_t denied_by;               /* a broker that locks the principal out; -1 if none does */
};

/* Combines the rules of the live brokers. While none is alive, those that were last reported apply. */
struct broker_verdict broker_rules_strictest(const struct broker_rules *rules,
                                             const struct sessions *sessions,
                                             const struct authorizer *authorizer,
                                             struct slice principal);

#endif
