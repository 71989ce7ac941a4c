/* Schema migrations of the metadata database, one for each feature level above the first.
 *
 * schema.h describes level 1. The schema of level N is that plus the migrations up to N, so the
 * level in the meta table tells which tables a database or snapshot must have. A migration runs in
 * the transaction of the metadata entry that raises the level: every controller migrates at the same
 * index, and a crash leaves either the old level with the old tables or the new level with the new
 * ones.
 *
 * Private to controller/state. */
#ifndef FLOTILLA_CONTROLLER_STATE_MIGRATIONS_H
#define FLOTILLA_CONTROLLER_STATE_MIGRATIONS_H

#include <stdint.h>

#include "controller/state/schema.h"

struct store;

struct migration {
    int32_t level;
    /* Must give the same rows on every controller, so it may not use the clock or random numbers.
     * While it runs, meta.feature_level is still the level before the entry. */
    const char *sql;
    const struct schema_table *tables; /* the tables that it creates */
    size_t tables_n;
};

/* Ordered by level. */
extern const struct migration migrations[];
extern const size_t migrations_n;

/* Runs the migrations up to `level` in the open transaction and records the new level. If the disk
 * is full, store_commit reports it and rolls everything back. */
void migrations_raise_level(struct store *s, int32_t level, int64_t since_ms);

#endif
