#include "controller/state/migrations.h"

#include "common/base/assert.h"
#include "controller/state/store_private.h"

/* A migration never changes once its level has been released: databases at that level would no
 * longer match their schema. Until then, new tables go into the newest migration. */

static const char level_2_sql[] =
    /* When the cluster reached each level that it has had. since_ms is 0 if that is unknown. */
    "CREATE TABLE feature_level_history ("
    " level INTEGER PRIMARY KEY,"
    " since_ms INTEGER NOT NULL"
    ") STRICT;"
    "INSERT INTO feature_level_history SELECT 1, created_ms FROM meta WHERE feature_level = 1;";

static const struct schema_table level_2_tables[] = {
    { "feature_level_history", "SELECT * FROM feature_level_history ORDER BY level" },
};

const struct migration migrations[] = {
    { .level = FEATURE_LEVEL_2,
      .sql = level_2_sql,
      .tables = level_2_tables,
      .tables_n = sizeof level_2_tables / sizeof *level_2_tables },
};
const size_t migrations_n = sizeof migrations / sizeof *migrations;

static_assert(sizeof migrations / sizeof *migrations == FEATURE_LEVEL_NEWEST - FEATURE_LEVEL_1,
              "every level above the first has one migration");

static void record_level(struct store *s, int32_t level, int64_t since_ms)
{
    struct sql q =
        sql_begin(s, "INSERT INTO feature_level_history (level, since_ms) VALUES (?, ?)");
    sql_bind_int(&q, level);
    sql_bind_int(&q, since_ms);
    sql_run(&q);
}

void migrations_raise_level(struct store *s, int32_t level, int64_t since_ms)
{
    ASSERT(level > s->facts.feature_level && level <= FEATURE_LEVEL_NEWEST);
    for (size_t i = 0; i < migrations_n && !s->is_full; i++) {
        const struct migration *m = &migrations[i];
        if (m->level > s->facts.feature_level && m->level <= level)
            s->is_full = store_exec(s, s->db, m->sql) != STATUS_OK;
    }
    /* Without free space the table may be missing, and preparing the statement would fail. */
    if (level >= FEATURE_LEVEL_2 && !s->is_full) record_level(s, level, since_ms);
    s->facts.feature_level = level;
}
