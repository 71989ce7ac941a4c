/* store -- the controllers' state machine as a SQLite database: one file, one connection, one thread.
 *
 * life    store_open -> apply_*, query_*, snapshot_* -> store_close
 * owner   metadata_machine; loop thread. SQLite works synchronously on it: transactions are small
 *         and are not synced one by one (WAL, synchronous NORMAL); what survives a power loss is
 *         what the last checkpoint holds or more, always whole transactions, and the rest is applied
 *         again from the log: the applied index is in the same transaction as its effects.
 * files   path, path-wal; through a VFS over struct env (vfs.h). Locking is EXCLUSIVE, so there is
 *         no shared-memory file.
 * fails   any I/O error or damage that SQLite meets ends the process (env_fatal); no room is
 *         STATUS_DISK_FULL. */
#ifndef FLOTILLA_CONTROLLER_STATE_STORE_H
#define FLOTILLA_CONTROLLER_STATE_STORE_H

#include "common/base/err.h"
#include "common/base/feature_level.h"
#include "common/base/uuid.h"
#include "common/env/env.h"

/* A higher number in the file is refused. 1 has the same tables in pages without checksums (vfs.h), and
 * stays so. */
#define STORE_FORMAT 2

/* What a person does about a database that is damaged. */
#define STORE_DAMAGE_ADVICE                                                                        \
    "if other controllers are running, restart this one with an empty data "                       \
    "directory; otherwise move metadata.db* away and run it once with --recover"

struct access;
struct store;
struct touches;

/* What stands in the table meta. */
struct store_facts {
    uint64_t applied_index; /* of the metadata group; 0 = nothing */
    uint32_t applied_term;
    struct uuid cluster_id; /* zero before the cluster is founded */
    uint64_t version;       /* index of the last entry that changed anything */

    int32_t feature_level; /* commands above it are not proposed */
};

/* Opens or makes the file (its folder exists), checks it (quick_check; the tables' format).
 * CORRUPT: err says what; UNSUPPORTED_VERSION; DISK_FULL. Blocking. */
enum status store_open(struct env *env, const char *path, struct store **out, struct err *err);
/* The same, and the error says how to recover a controller's corrupt database. */
enum status store_open_with_advice(struct env *env, const char *path, struct store **out,
                                   struct err *err);
/* The level in the database of a running controller, which is only read. FEATURE_LEVEL_UNKNOWN means
 * that it is unreadable, or belongs to no cluster yet. Blocking, and on the real file system. */
int32_t store_peek_level(const char *path);
/* Checkpoints and closes. */
void store_close(struct store *s);
/* The env has ended (a power loss in the simulator): from now on nothing is read or written, so that
 * memory can be freed; store_close still must follow. */
void store_end(struct store *s);

/* From memory: kept in step with the table. */
const struct store_facts *store_facts(const struct store *s);
/* See common/base/feature_level.h. FEATURE_LEVEL_UNKNOWN before the cluster is bootstrapped. */
int32_t store_feature_level(const struct store *s);
/* The limit on the cluster's partitions at its feature level. */
int store_partitions_max(const struct store *s);
/* Valid until the next entry is applied. */
const struct touches *store_touches(const struct store *s);
/* The users, ACLs, quotas and revoked certificates (common/security/access.h). Never NULL. Borrowed
 * until the next entry is applied; the tables are read again only after one of them has changed. */
struct access *store_access(struct store *s);
const char *store_path(const struct store *s);

/* One number over every row of every table in canonical order, equal on all controllers at an equal
 * applied index (I/O layout, page order and SQLite's version do not enter). Reads everything. */
uint64_t store_hash(struct store *s);

#endif
