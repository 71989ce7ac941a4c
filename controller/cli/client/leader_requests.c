#include "controller/cli/client/leader_requests.h"

#include <stdlib.h>

#include "common/base/assert.h"

struct leader_request *leader_request_new(int32_t leader)
{
    struct leader_request *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->call.node_id = leader;
    arena_init(&r->arena, LIMIT_FRAME_BYTES + LIMIT_REQUEST_ARENA_BYTES);
    return r;
}

void leader_request_free(struct leader_request *r)
{
    if (r == NULL) return;
    arena_close(&r->arena);
    free(r);
}

bool leader_requests_has(const struct leader_requests *set, int32_t leader)
{
    for (const struct leader_request *r = set->oldest; r != NULL; r = r->next)
        if (r->call.node_id == leader) return true;
    return false;
}

void leader_requests_send(struct leader_requests *set, struct leader_request *take_r,
                          const struct exchange *x, const void *request, uint64_t timeout_ms)
{
    struct leader_request **last = &set->oldest;
    ASSERT(!leader_requests_has(set, take_r->call.node_id));
    while (*last != NULL) last = &(*last)->next;
    *last = take_r;
    take_r->call.api_key = x->api_key;
    take_r->call.version = x->version;
    take_r->call.request = request;
    brokers_start(set->brokers, &take_r->call, timeout_ms, &take_r->arena);
}

struct leader_request *leader_requests_next(struct leader_requests *set)
{
    for (; set->oldest != NULL; brokers_wait_any(set->brokers)) {
        for (struct leader_request **at = &set->oldest; *at != NULL; at = &(*at)->next) {
            struct leader_request *r = *at;
            if (r->call.is_running) continue;
            *at = r->next;
            return r;
        }
    }
    return NULL;
}

void leader_requests_cancel(struct leader_requests *set)
{
    for (struct leader_request *r = set->oldest; r != NULL; r = r->next) brokers_cancel(&r->call);
    for (struct leader_request *r; (r = leader_requests_next(set)) != NULL;) leader_request_free(r);
}
