/* Nodes that are meant to be part of the cluster and are not: configured controllers that never
 * joined, and brokers whose handshakes are rejected. No table has them, so the status would otherwise
 * show nothing wrong.
 *
 * Part of struct controller, in memory only, and used only on the event loop. All zeros is empty. */
#ifndef FLOTILLA_CONTROLLER_CONTEXT_OUTSIDERS_H
#define FLOTILLA_CONTROLLER_CONTEXT_OUTSIDERS_H

#include "common/config/config.h"
#include "common/identity/acquaintances.h"
#include "controller/state/query.h"

enum {
    REJECTED_BROKERS_MAX = 16, /* beyond it, the one that was rejected longest ago is forgotten */
    REJECTED_BROKER_KEPT_MS = 30000,
};

#define REJECTED_AS_FOREIGN "it belongs to another cluster"

struct rejected_broker {
    int32_t node_id;
    struct uuid cluster_id;
    char address[LIMIT_ADDRESS];
    const char *reason; /* a literal */
    uint64_t until_ms;  /* 0: the slot is free */
};

struct outsiders {
    struct rejected_broker brokers[REJECTED_BROKERS_MAX];
    /* By position in `controllers`: it has been a member since this process started. */
    bool was_member[LIMIT_CONTROLLERS];
};

/* `reason` is a literal, or NULL if the broker was accepted. `address` is "ip:port". */
void outsiders_note_broker(struct outsiders *o, const struct greeting *broker, const char *address,
                           const char *reason, uint64_t now_ms);
/* Whether a broker of another cluster was rejected lately. */
bool outsiders_have_foreign_broker(const struct outsiders *o, struct uuid cluster_id,
                                   uint64_t now_ms);

void outsiders_note_members(struct outsiders *o, const struct config_controllers *configured,
                            const struct controller_rows *members);
/* The configured controllers that make the quorum smaller than its configuration says. One that was
 * replaced is not among them, nor is one that was removed while this process ran. */
size_t
outsiders_missing_controllers(const struct outsiders *o,
                              const struct config_controllers *configured,
                              const struct controller_rows *members,
                              const struct config_controller_address *out[LIMIT_CONTROLLERS]);

#endif
