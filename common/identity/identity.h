/* identity -- who this process is, for as long as its data folder lives.
 *
 * The folder holds `identity`, and the same as `identity.twin`: cluster id (zero until it is known), folder
 * id (drawn once), node id, role, boot number. Every start counts the boot up and makes it durable before the
 * first hello, so that a folder restored from an old copy is recognised by its lower boot (or, if the copy is
 * of the last run, by its age), and two processes that think they are one node by their different draws.
 * life    identity_open (blocking, at start: lock, read, boot + 1, durable) -> identity_close
 * owner   the program; one process per folder: the lock is held until identity_close */
#ifndef FLOTILLA_IDENTITY_IDENTITY_H
#define FLOTILLA_IDENTITY_IDENTITY_H

#include "common/base/err.h"
#include "common/base/feature_level.h"
#include "common/base/process.h"
#include "common/base/uuid.h"
#include "common/env/env.h"
#include "common/identity/security_status.h"

enum { IDENTITY_FOLDER_MAX = 180 }; /* bytes of a data folder's path */

/* Whether a process takes part in the cluster. The values travel in Hello. */
enum standing {
    STANDING_MEMBER,
    STANDING_STARTING,   /* it asks its peers whether its data directory is outdated */
    STANDING_OUTDATED,   /* it neither votes nor serves */
    STANDING_RECOVERING, /* --recover or --restore, which only reads the brokers' metadata */
};

struct identity {
    enum standing standing;
    struct process_id process;
    struct uuid cluster_id; /* zero = none known yet */
    struct uuid folder_id;
    uint64_t boot;              /* from 1, one per start */
    uint64_t draw;              /* random number of this start */
    uint64_t age, age_at_start; /* the program sets them: see hard_state_age */
    bool is_new;                /* the folder was made by this start */
    char host[256]; /* where others reach the control listener: the program sets it; "" = unset */
    uint16_t port;
    int32_t feature_level;           /* the highest that the cluster is known to have reached */
    int32_t feature_level_min;       /* the lowest at which this program serves */
    int32_t feature_level_max;       /* the highest that this program supports */
    struct security_status security; /* kept up to date by the node */
    int32_t default_replication;     /* a controller sets it to that of its file */
    char *shared_options; /* the node's report (common/config/shared_options.h); may be NULL */
    /* private */
    struct env *env;
    char folder[IDENTITY_FOLDER_MAX + 1];
    struct env_file *lock;
};

/* Makes the folder if there is none. BUSY: another process holds it. CONFLICT: the folder belongs to
 * another node or role. CORRUPT, UNSUPPORTED_VERSION, IO: said which file. */
enum status identity_open(struct env *env, const char *folder, struct process_id process,
                          struct identity *out, struct err *err);
/* Reads the level that the directory records, without a lock. FEATURE_LEVEL_UNKNOWN means that it is
 * unreadable, or belongs to no cluster yet. */
int32_t identity_peek_level(struct env *env, const char *folder, struct process_id process);
/* Whether a process holds the directory's lock. */
bool identity_is_in_use(struct env *env, const char *folder);
/* Fails if the path is too long, or if the directory is another node's or a later release's, or has
 * files but no intact identity. It takes no lock, so the node may be running. A directory that is
 * missing or unreadable passes. */
enum status identity_check(struct env *env, const char *folder, struct process_id process,
                           struct err *err);
void identity_close(struct identity *id);
/* Blocking; durable when it returns. CONFLICT if the folder belongs to another cluster. */
enum status identity_set_cluster(struct identity *id, struct uuid cluster_id, struct err *err);
/* Records that the cluster has reached `level`; a lower level changes nothing. The level is the
 * format version of the identity file, so an older program refuses to open the data directory from
 * then on. Blocking; durable when it returns OK. */
enum status identity_raise_feature_level(struct identity *id, int32_t level, struct err *err);
/* Whether `level` is known, and too low for this program to serve at. */
bool identity_is_below_served(const struct identity *id, int32_t level);
/* Gives an emptied directory the identity of a new one. Blocking; durable when it returns OK. */
enum status identity_renew(struct identity *id, struct err *err);
/* Raises the start counter. Blocking; durable when it returns OK. */
enum status identity_advance(struct identity *id, uint64_t boot, struct err *err);

#endif
