/* The tables of feature level 1, as SQL. They never change; migrations.h adds those of later levels. */
#ifndef FLOTILLA_CONTROLLER_STATE_SCHEMA_H
#define FLOTILLA_CONTROLLER_STATE_SCHEMA_H

#include <stddef.h>

/* Makes all tables, empty. One statement list for sqlite3_exec. */
extern const char schema_sql[];

/* What enters the content hash: every table, with its rows in canonical order. */
struct schema_table {
    const char *name;
    const char *select; /* all columns, ordered by the key */
};
extern const struct schema_table schema_tables[];
extern const size_t schema_tables_n;

#endif
