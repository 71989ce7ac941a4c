/* sql -- private to controller/state: statements of one store, prepared once and kept.
 *
 *     struct sql q = sql_begin(s, "SELECT name FROM topics WHERE topic_id = ?");
 *     sql_bind_uuid(&q, topic_id);
 *     while (sql_row(&q)) use(sql_text(&q));
 *     sql_end(&q);
 *
 * Binds and columns go from left to right. The text must be a literal: its address is its name.
 * fails  no room: sql_row answers false, the store remembers, the transaction is rolled back by its
 *        owner. A constraint is our own bug; damage and I/O errors end the process. */
#ifndef FLOTILLA_CONTROLLER_STATE_SQL_H
#define FLOTILLA_CONTROLLER_STATE_SQL_H

#include <sqlite3.h>

#include "common/base/arena.h"
#include "common/base/slice.h"
#include "common/base/uuid.h"
#include "controller/state/store.h"

struct sql {
    struct store *store;
    sqlite3_stmt *statement;
    int bind_next, column_next;
};

struct sql sql_begin(struct store *s, const char *literal);
void sql_bind_int(struct sql *q, int64_t value);
static inline void sql_bind_u64(struct sql *q, uint64_t value)
{
    sql_bind_int(q, (int64_t)value);
}
void sql_bind_uuid(struct sql *q, struct uuid value);
/* Borrowed until sql_end. */
void sql_bind_text(struct sql *q, struct slice value);
void sql_bind_blob(struct sql *q, struct slice value);
void sql_bind_real(struct sql *q, double value);
/* The next row; false at the end. Columns begin anew. */
bool sql_row(struct sql *q);
int64_t sql_int(struct sql *q);
static inline uint64_t sql_u64(struct sql *q)
{
    return (uint64_t)sql_int(q);
}
struct uuid sql_uuid(struct sql *q);
/* Borrowed until the next row or sql_end. */
struct slice sql_text(struct sql *q);
struct slice sql_blob(struct sql *q);
double sql_real(struct sql *q);
/* A copy; NULL when the arena is full. */
char *sql_text_copy(struct sql *q, struct arena *a);
void sql_end(struct sql *q);
/* A statement without rows: runs it, ends it, answers how many rows it changed. */
int sql_run(struct sql *q);

#endif
