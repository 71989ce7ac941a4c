/* Brings the tables of a surviving controller up to date with the newest metadata that a broker has
 * cached. Without it, --recover would undo every change that the survivor missed.
 *
 * Owned by the refounder. The callback runs once, never from inside catch_up_start. Event loop only. */
#ifndef FLOTILLA_CONTROLLER_RECOVERY_CATCH_UP_H
#define FLOTILLA_CONTROLLER_RECOVERY_CATCH_UP_H

#include "common/base/buf.h"
#include "common/identity/identity.h"
#include "controller/state/store.h"

struct catch_up;

struct catch_up_opts {
    struct env *env;
    struct account *account;
    struct identity *self;
    struct store *store;
    bool is_dry_run; /* only finds out whether enough brokers respond */
    bool is_forced;
    /* UNREACHABLE: half of the brokers or more are silent, and it is not forced. After a failure, the
     * tables are unchanged. */
    void (*cb)(void *owner, enum status result, const struct err *err);
    void *owner;
};

struct catch_up *catch_up_start(const struct catch_up_opts *opts);
/* After the callback: whether half of the brokers or more were silent. */
bool catch_up_lacks_brokers(const struct catch_up *c);
/* After the callback: whole lines for the operator. */
const char *catch_up_report(const struct catch_up *c);
/* After the callback, or when the env has ended. Accepts NULL. */
void catch_up_free(struct catch_up *c);

#endif
