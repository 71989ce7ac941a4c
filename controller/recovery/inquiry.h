/* inquiry -- asks other controllers, for some seconds, whether they live, with what cluster's metadata,
 * and whom they hear lead. From a process that is no controller itself at that time: no hello is said.
 *
 * life    inquiry_start -> cb, once, never from inside -> inquiry_free
 * owner   struct refounder; loop thread */
#ifndef FLOTILLA_CONTROLLER_RECOVERY_INQUIRY_H
#define FLOTILLA_CONTROLLER_RECOVERY_INQUIRY_H

#include "common/base/buf.h"
#include "common/base/uuid.h"
#include "common/env/env.h"

struct inquiry;

struct inquiry_peer {
    int32_t node_id;
    struct env_address at;
    /* filled */
    bool has_answered; /* as that node, with metadata of the cluster */
    bool is_foreign;   /* that node runs there as a member of another cluster */
    int32_t leader_id; /* whom it heard lead when it answered last; -1 = nobody */
};

struct inquiry_opts {
    struct env *env;
    struct account *account;
    struct uuid cluster;
    struct inquiry_peer *peers; /* stay until the callback */
    size_t peers_n;
    void (*cb)(void *owner);
    void *owner;
};

struct inquiry *inquiry_start(const struct inquiry_opts *opts);
/* After the callback, or when the env has ended. */
void inquiry_free(struct inquiry *q);

#endif
