#include "common/node/broker_lockout.h"

#include "common/config/shared_options.h"
#include "common/rpc/service.h"
#include "common/security/authorizer.h"

struct votes {
    size_t brokers, denials;
};

struct poll {
    const struct acquaintances *known;
    const struct authorizer *authorizer;
    const struct principal *principal;
    struct votes connected, absent;
};

static bool denies(struct slice report, const struct poll *poll)
{
    char entry[CONFIG_PRINCIPAL_SIZE];
    struct slice value;
    while (shared_options_next(&report, "deny_principals", &value))
        if (slice_to_text(value, entry, sizeof entry) &&
            authorizer_locks_out(poll->authorizer, entry, poll->principal))
            return true;
    return false;
}

static void count(void *arg, struct process_id process, struct link *k)
{
    struct poll *poll = arg;
    struct slice report = acquaintances_options(poll->known, process);
    if (process.role != PROCESS_BROKER || slice_is_null(report)) return;
    struct votes *votes = link_is_up(k) ? &poll->connected : &poll->absent;
    votes->brokers++;
    votes->denials += denies(report, poll);
}

/* User:ANONYMOUS is exempt, because the operator of controllers without logins has that name too. */
bool broker_lockout_binds(const struct node *controller, const struct principal *principal)
{
    if (principal->kind != PRINCIPAL_USER && principal->kind != PRINCIPAL_ADMIN) return false;
    struct poll poll = { .known = controller->known,
                         .authorizer = service_authorizer(controller->service),
                         .principal = principal };
    mesh_each(controller->mesh, count, &poll);
    struct votes votes = poll.connected.brokers > 0 ? poll.connected : poll.absent;
    return votes.brokers > 0 && votes.denials == votes.brokers;
}
