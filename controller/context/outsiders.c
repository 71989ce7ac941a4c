#include "controller/context/outsiders.h"

#include <stdio.h>
#include <string.h>

void outsiders_note_broker(struct outsiders *o, const struct greeting *broker, const char *address,
                           const char *reason, uint64_t now_ms)
{
    struct rejected_broker noted = { .node_id = broker->process.node_id,
                                     .cluster_id = broker->cluster_id,
                                     .reason = reason,
                                     .until_ms = now_ms + REJECTED_BROKER_KEPT_MS };
    /* The port differs with every attempt. */
    const char *colon = strrchr(address, ':');
    snprintf(noted.address, sizeof noted.address, "%.*s",
             (int)(colon != NULL ? (size_t)(colon - address) : strlen(address)), address);
    struct rejected_broker *oldest = o->brokers;
    for (struct rejected_broker *b = o->brokers; b < o->brokers + REJECTED_BROKERS_MAX; b++) {
        if (b->node_id == noted.node_id && strcmp(b->address, noted.address) == 0) b->until_ms = 0;
        if (b->until_ms < oldest->until_ms) oldest = b;
    }
    if (reason != NULL) *oldest = noted;
}

bool outsiders_have_foreign_broker(const struct outsiders *o, struct uuid cluster_id,
                                   uint64_t now_ms)
{
    for (const struct rejected_broker *b = o->brokers; b < o->brokers + REJECTED_BROKERS_MAX; b++)
        if (now_ms < b->until_ms && !uuid_is_zero(b->cluster_id) &&
            !uuid_equal(b->cluster_id, cluster_id))
            return true;
    return false;
}

static bool is_member(const struct controller_rows *members, int32_t node_id)
{
    for (size_t i = 0; i < members->n; i++)
        if (members->at[i].node_id == node_id) return true;
    return false;
}

void outsiders_note_members(struct outsiders *o, const struct config_controllers *configured,
                            const struct controller_rows *members)
{
    for (size_t i = 0; i < configured->count; i++)
        o->was_member[i] |= is_member(members, configured->item[i].node_id);
}

size_t outsiders_missing_controllers(const struct outsiders *o,
                                     const struct config_controllers *configured,
                                     const struct controller_rows *members,
                                     const struct config_controller_address *out[LIMIT_CONTROLLERS])
{
    size_t n = 0;
    for (size_t i = 0; i < configured->count && members->n < configured->count; i++)
        if (!o->was_member[i] && !is_member(members, configured->item[i].node_id))
            out[n++] = &configured->item[i];
    return n;
}
