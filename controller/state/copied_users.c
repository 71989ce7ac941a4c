#include "controller/state/copied_users.h"

#include <stdio.h>

#include "controller/state/sql.h"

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
