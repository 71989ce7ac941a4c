#include "controller/state/partner_credentials.h"

/* Setting one credential marks the other as superseded. */
static bool were_set_together(struct applying *a, struct slice user)
{
    return SQL_EXISTS(a->s,
                      "SELECT 1 FROM scram_credentials WHERE user = ? AND NOT is_superseded"
                      " GROUP BY user HAVING count(*) = 2",
                      user);
}

static bool is_replacement(struct applying *a, const struct stored_credential *row)
{
    return SQL_EXISTS(a->s,
                      "SELECT 1 FROM scram_credentials"
                      " WHERE user = ? AND mechanism = ? AND stored_key != ?",
                      row->user, row->mechanism, SQL_BLOB(row->stored_key));
}

static void delete_partner(struct applying *a, const struct stored_credential *row)
{
    SQL_RUN(a->s, "DELETE FROM scram_credentials WHERE user = ? AND mechanism != ?", row->user,
            row->mechanism);
}

void partner_credentials_delete(struct applying *a,
                                const struct metadata_command_alter_credentials *x)
{
    for (uint32_t i = 0; i < x->deletions.n; i++)
        if (were_set_together(a, x->deletions.at[i].user)) delete_partner(a, &x->deletions.at[i]);
    for (uint32_t i = 0; i < x->upsertions.n; i++)
        if (is_replacement(a, &x->upsertions.at[i])) delete_partner(a, &x->upsertions.at[i]);
}
