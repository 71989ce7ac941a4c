#include "controller/state/copied_users.h"

#include <stdio.h>

#include "controller/state/applying.h"

struct slice copied_users_mark(struct slice cluster_id, char out[COPIED_USERS_MARK_SIZE])
{
    snprintf(out, COPIED_USERS_MARK_SIZE, "Source:%.*s", (int)cluster_id.n,
             cluster_id.n > 0 ? (const char *)cluster_id.at : "");
    return slice_of_text(out);
}

bool copied_users_has(struct store *s, struct slice cluster_id, struct slice user)
{
    char mark[COPIED_USERS_MARK_SIZE];
    return SQL_NUMBER(s, "SELECT min(changed_by = ?) FROM scram_credentials WHERE user = ?",
                      copied_users_mark(cluster_id, mark), user) != 0;
}

void copied_users_delete(struct applying *a, struct slice cluster_id)
{
    char mark[COPIED_USERS_MARK_SIZE];
    if (SQL_RUN(a->s,
                "DELETE FROM scram_credentials WHERE 'User:' || user != ? AND user IN ("
                "SELECT user FROM scram_credentials GROUP BY user HAVING min(changed_by = ?))",
                a->principal.n > 0 ? a->principal : slice_of_text(""),
                copied_users_mark(cluster_id, mark)) == 0)
        return;
    SQL_RUN(a->s, "DELETE FROM access_keys WHERE user NOT IN (SELECT user FROM scram_credentials)");
    touch_access(a);
}
