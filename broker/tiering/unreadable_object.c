#include "broker/tiering/unreadable_object.h"

#include "common/remote/bucket_node.h"

enum { TIMEOUT_MS = 30000, TIMEOUT_AFTER_LOSS_MS = 3000, UNAVAILABLE_TIMEOUT_MS = 300000 };

bool unreadable_object_is_lost(struct unreadable_object *u, struct tiering_service *s,
                               enum read_failure failure)
{
    uint64_t now_ms = env_now_ms(s->opts.env);
    uint64_t timeout_ms = u->follows_loss ? TIMEOUT_AFTER_LOSS_MS : TIMEOUT_MS;
    if (u->since_ms == 0 || failure != u->failure) u->since_ms = now_ms;
    u->failure = failure;
    if (failure == READ_DAMAGED) return now_ms - u->since_ms >= timeout_ms;
    if (failure == READ_UNAVAILABLE) timeout_ms = UNAVAILABLE_TIMEOUT_MS;
    return s->opts.bucket != NULL && bucket_has_worked_for(s->opts.bucket, u->since_ms, timeout_ms);
}
