/* What a node does with its bucket besides sending requests: its lifetime, its health and the
 * ownership of its prefix. Used only on the event loop.
 *
 * The object `owner/<n>` with the highest n holds the id of the cluster that owns the prefix. A controller
 * leader creates `owner/1` in an unused prefix, and a restore creates the next one. No node writes to a
 * prefix without an owner, so a node that was given the wrong bucket uploads nothing to it. */
#ifndef FLOTILLA_REMOTE_BUCKET_NODE_H
#define FLOTILLA_REMOTE_BUCKET_NODE_H

#include "common/base/metrics.h"
#include "common/base/uuid.h"
#include "common/config/remote.h"
#include "common/remote/bucket.h"

struct owner_heartbeat;

enum heartbeat_writer {
    HEARTBEAT_WRITER_KNOWN,     /* this node has met it, or remembers it as it was when it wrote */
    HEARTBEAT_WRITER_UNKNOWN,   /* this node may run from an older snapshot */
    HEARTBEAT_WRITER_ELSEWHERE, /* it shares no controller's address with this node */
    HEARTBEAT_READER_UNREACHED, /* no call to this node's address has reached it, as with a clone */
};

struct bucket_opts {
    struct env *env; /* has an object_store */
    const struct config_remote *config;
    struct metrics *metrics;
    const struct uuid *cluster_id; /* read when needed; zero until the node has joined */
    /* A copy of the cluster has its id, so a heartbeat names its writer. Both are NULL in a tool. */
    void (*name_writer)(void *arg, struct owner_heartbeat *beat);
    enum heartbeat_writer (*find_writer)(void *arg, const struct owner_heartbeat *beat);
    void *arg;
};

struct bucket *bucket_new(const struct bucket_opts *opts);
/* Requests that still run, or start later, end with UNAVAILABLE. */
void bucket_close(struct bucket *b, void (*on_closed)(void *arg), void *arg);
/* Accepts NULL. */
void bucket_free(struct bucket *b);

/* "https://host/bucket/prefix". Nodes use the same bucket if their locations are equal. */
const char *bucket_location(const struct bucket *b);

struct bucket_health {
    enum bucket_outcome outcome; /* OK, UNAVAILABLE, REJECTED or FENCED */
    const char *message;         /* valid until the next event-loop iteration; "" if OK */
    uint64_t failing_ms;         /* since the first of the consecutive failures */
    bool is_known;               /* false until a first attempt has ended */
    bool needs_claim;            /* the failure is that of the owner check, which a claim ends */
};
struct bucket_health bucket_health(const struct bucket *b);

enum bucket_ownership { BUCKET_OWNER_UNKNOWN, BUCKET_OWNER_SELF, BUCKET_OWNER_OTHER };

struct bucket_owner {
    enum bucket_ownership ownership;
    uint64_t number;
    struct uuid cluster_id;
};

/* What the cluster's metadata means for the bucket. All zeros is a new cluster. */
struct bucket_role {
    bool has_objects;   /* so a prefix without an owner is probably the wrong one */
    bool has_heartbeat; /* see owner_heartbeat.h */
    /* Of a broker, which writes the heartbeat in the controllers' place while this is true. */
    bool (*lacks_controllers)(void *arg);
    void *arg;
    struct uuid rehearsed_owner; /* not zero: this cluster only reads that cluster's prefix */
    uint64_t claim_number_max;   /* not 0: a claim creates no owner object beyond it */
};
/* Both accept NULL. */
void bucket_set_role(struct bucket *b, struct bucket_role role);
bool bucket_is_rehearsal(const struct bucket *b);
/* Whether this node is the controller leader. Accepts NULL. */
void bucket_set_leading(struct bucket *b, bool is_leading);
/* As of the latest check, which runs every minute and before deletions. */
struct bucket_owner bucket_owner(const struct bucket *b);
/* Whether this cluster is known to own the prefix. If another one did a moment ago, it checks again.
 * A restore reads only after that, because a mistyped bucket would look like one without records.
 * In a rehearsal, the rehearsed cluster must be the owner. Accepts NULL. */
bool bucket_confirm_ownership(struct bucket *b);
/* Another cluster owns the prefix, or no check has ended since this node joined its cluster. */
bool bucket_may_be_foreign(const struct bucket *b);
/* Whether the owner checks have succeeded for a whole period that began at or after `since_ms`.
 * It tells one unreadable object from an outage. Each call may start a check. */
bool bucket_has_worked_for(struct bucket *b, uint64_t since_ms, uint64_t period_ms);
/* On the controller leader: takes the prefix if it has no owner, whatever it holds. */
void bucket_adopt(struct bucket *b);

/* Takes the prefix over from its present owner, whose nodes stop writing within two minutes and stop
 * deleting within BUCKET_DELETE_FENCE_MS. It succeeds without a write if this cluster is the owner.
 * The outcome is FENCED if a third cluster was faster. One claim runs at a time, and is not retried. */
enum { BUCKET_DELETE_FENCE_MS = 2000 };
void bucket_claim(struct bucket *b,
                  void (*on_done)(void *arg, enum bucket_outcome outcome, const char *message),
                  void *arg);
/* No callback comes. The claim may still take effect. */
void bucket_claim_cancel(struct bucket *b);

#endif
