/* store_private -- what apply, query and snapshot share with the store: its connection, its
 * transaction. Private to controller/state. */
#ifndef FLOTILLA_CONTROLLER_STATE_STORE_PRIVATE_H
#define FLOTILLA_CONTROLLER_STATE_STORE_PRIVATE_H

#include <sqlite3.h>

#include "controller/state/changed_groups.h"
#include "controller/state/sql.h"
#include "controller/state/store.h"
#include "controller/state/touches.h"
#include "controller/state/vfs.h"

enum { STATEMENTS_MAX = 384, STORE_PATH_SIZE = 320 };

struct store {
    bool has_older_wal; /* why it is corrupt; that error has its own advice */
    struct env *env;
    struct vfs *vfs;
    sqlite3 *db;
    char path[STORE_PATH_SIZE];
    struct store_facts facts;
    struct store_facts facts_before; /* as they were when the transaction began */
    bool is_full;                    /* SQLite found no room in this transaction */
    struct kept_statement {
        const char *literal;
        sqlite3_stmt *statement;
    } kept[STATEMENTS_MAX];
    size_t kept_n;
    struct touches touches;
    struct changed_groups changed_groups;
    struct access *access;            /* see store_access; NULL until it is first needed */
    struct kept_delta *access_deltas; /* the newest first; see access_deltas.h */
    uint64_t access_checked_version;  /* the metadata version at which it was last up to date */
    uint64_t urgent_version;          /* see backup_task_urgent_version */
    struct list backup_tasks;         /* see backup_task.h */
};

/* ---- transactions: all or nothing, with the applied index ---- */

void store_begin(struct store *s);
/* DISK_FULL: rolled back, the facts too. */
enum status store_commit(struct store *s, uint64_t index, uint32_t term);
/* Takes back what the transaction did so far; it goes on. */
void store_undo(struct store *s);
/* Instead of store_commit: nothing of the transaction remains, and the applied index stays. */
void store_abort(struct store *s);
/* Something changed that readers see: the metadata's version is the index of this entry. */
void store_changed(struct store *s, uint64_t index);
/* n consecutive numbers, never given out before; the first. */
uint64_t store_draw(struct store *s, const char *counter, uint64_t n);

/* ---- connections ---- */

/* A connection through the store's VFS, no WAL, not yet looked into. DISK_FULL, DENIED: err says. */
enum status store_connect(struct vfs *v, const char *path, sqlite3 **out, struct err *err);
/* Runs SQL that answers nothing. OK or DISK_FULL. */
enum status store_exec(struct store *s, sqlite3 *db, const char *text);
/* SQLite's result: OK, DISK_FULL; everything else ends the process, as it must not happen. */
enum status store_result(struct store *s, sqlite3 *db, int rc);
/* One number from a statement, e.g. a PRAGMA; `otherwise` if there is no row or it fails. */
int64_t store_number(sqlite3 *db, const char *text, int64_t otherwise);
/* quick_check, and the tables' format. CORRUPT, UNSUPPORTED_VERSION. */
enum status store_verify(sqlite3 *db, struct err *err);
uint64_t store_hash_of(sqlite3 *db);
/* The same hash in parts, of a database that does not change meanwhile. */
struct store_hasher *store_hasher_new(sqlite3 *db);
/* Hashes about `bytes_max` more. Returns true, and sets *hash, once nothing is left. */
bool store_hasher_step(struct store_hasher *h, size_t bytes_max, uint64_t *hash);
/* Must precede the closing of the database. Accepts NULL. */
void store_hasher_free(struct store_hasher *h);
/* A store without a connection. It registers a VFS, so it needs the event loop. */
struct store *store_new(struct env *env, const char *path);
/* Opens s->path anew (after an import replaced it), or for the first time. */
enum status store_reopen(struct store *s, struct err *err);
void store_disconnect(struct store *s);

#endif
