#include "controller/restore/restore_schemas.h"

#include "controller/state/schema_aliases.h"

enum { ROWS_PER_COMMAND = 32, BYTES_PER_COMMAND = 64 << 10 };

struct reading {
    struct store *backup;
    struct restore_schemas_cursor *cursor;
    struct arena *arena;
    struct metadata_command_change_schemas *out;
};

static struct slice last_subject(const struct restore_schemas_cursor *cursor)
{
    return cursor->has_subject ? slice_of_text(cursor->subject) : SLICE_NULL;
}

static void note_subject(struct restore_schemas_cursor *cursor, struct slice subject)
{
    cursor->has_subject = true;
    slice_to_text(subject, cursor->subject, sizeof cursor->subject);
}

/* Each of these returns false if its table has no more rows. */

static bool read_schemas(const struct reading *r)
{
    struct stored_schema_array *rows = &r->out->schemas;
    rows->at = arena_array(r->arena, ROWS_PER_COMMAND, sizeof *rows->at);
    size_t until_bytes = r->arena->used_bytes + BYTES_PER_COMMAND;
    while (rows->n < ROWS_PER_COMMAND && r->arena->used_bytes < until_bytes &&
           schemas_get(r->backup, r->arena, schemas_next_id(r->backup, r->cursor->number),
                       &rows->at[rows->n]))
        r->cursor->number = rows->at[rows->n++].id;
    return rows->n > 0;
}

static bool read_retired(const struct reading *r)
{
    struct retired_schema_array *rows = &r->out->retired;
    struct retired_schema row = { .id = r->cursor->number };
    rows->at = arena_array(r->arena, ROWS_PER_COMMAND, sizeof row);
    while (rows->n < ROWS_PER_COMMAND && schemas_next_retired(r->backup, &row))
        rows->at[rows->n++] = row;
    r->cursor->number = row.id;
    return rows->n > 0;
}

static bool read_versions(const struct reading *r)
{
    struct stored_version_array *rows = &r->out->versions;
    struct stored_version row = { .subject = last_subject(r->cursor),
                                  .version = r->cursor->number };
    rows->at = arena_array(r->arena, ROWS_PER_COMMAND, sizeof row);
    while (rows->n < ROWS_PER_COMMAND && schemas_next_version(r->backup, r->arena, &row))
        rows->at[rows->n++] = row;
    r->cursor->number = row.version;
    if (rows->n > 0) note_subject(r->cursor, row.subject);
    return rows->n > 0;
}

static bool read_subjects(const struct reading *r)
{
    struct stored_subject_array *rows = &r->out->subjects;
    struct stored_subject row = { .subject = last_subject(r->cursor) };
    rows->at = arena_array(r->arena, ROWS_PER_COMMAND, sizeof row);
    while (rows->n < ROWS_PER_COMMAND && schemas_next_subject(r->backup, r->arena, &row))
        rows->at[rows->n++] = row;
    if (rows->n > 0) note_subject(r->cursor, row.subject);
    return rows->n > 0;
}

static bool read_aliases(const struct reading *r)
{
    struct stored_alias_array *rows = &r->out->aliases;
    struct stored_alias row = { .subject = last_subject(r->cursor) };
    rows->at = arena_array(r->arena, ROWS_PER_COMMAND, sizeof row);
    while (rows->n < ROWS_PER_COMMAND && schema_alias_next(r->backup, r->arena, &row))
        rows->at[rows->n++] = row;
    if (rows->n > 0) note_subject(r->cursor, row.subject);
    return rows->n > 0;
}

static bool read_restriction(const struct reading *r)
{
    if (r->cursor->number++ > 0 || !schemas_registration_is_restricted(r->backup)) return false;
    r->out->registration = REGISTRATION_CHANGE_RESTRICTED;
    return true;
}

bool restore_schemas_next(struct store *backup, struct restore_schemas_cursor *cursor,
                          struct arena *arena, struct metadata_command_change_schemas *out)
{
    static bool (*const tables[])(const struct reading *r) = { read_schemas,  read_retired,
                                                               read_versions, read_subjects,
                                                               read_aliases,  read_restriction };
    const struct reading r = { backup, cursor, arena, out };
    *out = (struct metadata_command_change_schemas){ .origin = SCHEMA_CHANGE_ORIGIN_RESTORE };
    while (cursor->table < sizeof tables / sizeof *tables) {
        if (tables[cursor->table](&r)) return true;
        *cursor = (struct restore_schemas_cursor){ .table = cursor->table + 1 };
    }
    return false;
}
