#include "controller/state/stored_mode.h"

#include "common/base/feature_level.h"
#include "controller/state/store_private.h"

enum authorizer_mode stored_mode(struct store *s)
{
    enum authorizer_mode mode = AUTHORIZER_OFF;
    if (s->facts.feature_level < FEATURE_LEVEL_8) return mode;
    struct sql q =
        sql_begin(s, "SELECT value FROM cluster_configs WHERE name = '" STORED_MODE_ROW "'");
    if (sql_row(&q) && !authorizer_mode_parse(sql_text(&q), &mode)) mode = AUTHORIZER_ENFORCE;
    sql_end(&q);
    return mode;
}

int64_t stored_mode_gap_since_ms(struct store *s)
{
    return SQL_NUMBER(s, "SELECT CAST(value AS INTEGER) FROM cluster_configs"
                         " WHERE name = '" STORED_MODE_GAP_ROW "'");
}

static struct slice read_row(struct store *s, const char *name, struct arena *a)
{
    struct sql q = sql_begin(s, "SELECT value FROM cluster_configs WHERE name = ?");
    sql_bind_text(&q, slice_of_text(name));
    struct slice report = sql_row(&q) ? arena_slice(a, sql_text(&q)) : slice_of_text("");
    sql_end(&q);
    return report;
}

struct slice stored_mode_options(struct store *s, struct arena *a)
{
    return read_row(s, STORED_MODE_OPTIONS_ROW, a);
}

struct slice stored_mode_in_force(struct store *s, struct arena *a)
{
    return read_row(s, STORED_MODE_IN_FORCE_ROW, a);
}

bool stored_mode_owns_row(const char *name)
{
    return strcmp(name, STORED_MODE_ROW) == 0 || strcmp(name, STORED_MODE_GAP_ROW) == 0 ||
           strcmp(name, STORED_MODE_OPTIONS_ROW) == 0 ||
           strcmp(name, STORED_MODE_IN_FORCE_ROW) == 0;
}
