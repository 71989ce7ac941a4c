#include "controller/state/partner_credentials.h"

#include "common/security/scram.h"

enum { ROTATION_MS = 10 * 60 * 1000 };

struct credential {
    enum { ABSENT, DISABLED, WORKING } state;
    bool is_superseded;
    int64_t set_ms; /* 0 if it was restored, or set before feature level 8 */
};

static int partner_of(const struct stored_credential *row)
{
    return row->mechanism == SCRAM_SHA_256 ? SCRAM_SHA_512 : SCRAM_SHA_256;
}

static struct credential read_credential(struct applying *a, struct slice user, int mechanism)
{
    struct credential c = { .state = ABSENT };
    struct sql q =
        SQL_QUERY(a->s,
                  "SELECT stored_key = zeroblob(length(stored_key)), is_superseded, set_ms"
                  " FROM scram_credentials WHERE user = ? AND mechanism = ?",
                  user, mechanism);
    if (sql_row(&q)) {
        c.state = sql_int(&q) != 0 ? DISABLED : WORKING;
        c.is_superseded = sql_int(&q) != 0;
        c.set_ms = sql_int(&q);
    }
    sql_end(&q);
    return c;
}

static bool deletion_ends_password(struct applying *a, const struct stored_credential *row)
{
    struct credential own = read_credential(a, row->user, row->mechanism),
                      partner = read_credential(a, row->user, partner_of(row));
    bool ends_migration =
        own.is_superseded && (own.set_ms == 0 || own.set_ms + ROTATION_MS < partner.set_ms);
    return own.state == WORKING && !ends_migration;
}

static bool upsertion_ends_password(struct applying *a, const struct stored_credential *row,
                                    int64_t now_ms)
{
    switch (read_credential(a, row->user, row->mechanism).state) {
    case ABSENT: return false;
    case DISABLED:
        return read_credential(a, row->user, partner_of(row)).set_ms + ROTATION_MS < now_ms;
    case WORKING: break;
    }
    return !SQL_EXISTS(a->s,
                       "SELECT 1 FROM scram_credentials"
                       " WHERE user = ? AND mechanism = ? AND stored_key = ?",
                       row->user, row->mechanism, SQL_BLOB(row->stored_key));
}

static void disable_partner(struct applying *a, const struct stored_credential *row)
{
    SQL_RUN(a->s,
            "UPDATE scram_credentials SET stored_key = zeroblob(length(stored_key)),"
            " server_key = zeroblob(length(server_key)), is_superseded = 1"
            " WHERE user = ? AND mechanism = ?",
            row->user, partner_of(row));
}

void partner_credentials_disable(struct applying *a,
                                 const struct metadata_command_alter_credentials *x)
{
    for (uint32_t i = 0; i < x->deletions.n; i++)
        if (deletion_ends_password(a, &x->deletions.at[i])) disable_partner(a, &x->deletions.at[i]);
    for (uint32_t i = 0; i < x->upsertions.n; i++)
        if (upsertion_ends_password(a, &x->upsertions.at[i], x->changed_ms))
            disable_partner(a, &x->upsertions.at[i]);
}
