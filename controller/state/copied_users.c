#include "controller/state/copied_users.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/security/acl.h"
#include "controller/state/applying.h"
#include "controller/state/query_mirrors.h"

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

void copied_users_keep_stamps(struct applying *a, const struct stored_mirror *m)
{
    if (m->user_stamps.n > 0)
        SQL_RUN(a->s, "REPLACE INTO standby_stamps SELECT ?, encoded FROM mirrors WHERE name = ?",
                m->source_cluster_id, m->name);
}

/* On the way back, the source tells what it has changed. */
void copied_users_recall_stamps(struct applying *a, struct arena *arena, struct stored_mirror *m)
{
    if (a->s->facts.feature_level < FEATURE_LEVEL_8 || !m->is_standby || m->is_reverse ||
        m->source_users.n > 0)
        return;
    struct sql q = SQL_QUERY(a->s, "SELECT encoded FROM standby_stamps WHERE source_cluster_id = ?",
                             m->source_cluster_id);
    if (sql_row(&q)) {
        struct stored_mirror former;
        struct reader r = reader_of(arena_slice(arena, sql_blob(&q)));
        stored_mirror_decode(&r, 0, arena, &former);
        ASSERT(reader_done(&r) == STATUS_OK);
        m->source_users = former.source_users;
        m->user_stamps = former.user_stamps;
        m->user_key_ids = former.user_key_ids;
    }
    sql_end(&q);
}

void copied_rules_release(struct applying *a, const struct stored_mirror *m)
{
    char text[COPIED_USERS_MARK_SIZE];
    struct slice mark = copied_users_mark(m->source_cluster_id, text);
    if (a->s->facts.feature_level >= FEATURE_LEVEL_8) {
        SQL_RUN(a->s, "UPDATE acls SET changed_by = ? WHERE mirror = ?", mark, m->name);
        SQL_RUN(a->s, "UPDATE quotas SET changed_by = ? WHERE mirror = ?", mark, m->name);
    }
    access_unmark(a, m->name);
}

/* The source no longer decides about what is in use here: the topics that have stayed, and any rule
 * of a migration's earlier wave. On the way back, the operator decides (return_clients.c). */
void copied_rules_inherit(struct applying *a, const struct stored_mirror *m)
{
    char text[COPIED_USERS_MARK_SIZE];
    struct slice mark = copied_users_mark(m->source_cluster_id, text);
    int changed = 0;
    if (m->is_reverse ||
        (!m->is_standby && SQL_NUMBER(a->s, "SELECT count(*) FROM mirror_topics WHERE mirror = ?",
                                      MIRROR_DELETED) > 0))
        return;
    /* '~' follows every character of a topic's name. */
    if (!m->skips_acls)
        changed += SQL_RUN(a->s,
                           "UPDATE acls SET mirror = ?1 WHERE mirror = '' AND changed_by = ?2"
                           " AND NOT (resource_type = ?3 AND EXISTS (SELECT 1 FROM topics t"
                           " WHERE t.state = 0 AND t.name >= resource_name"
                           " AND t.name <= resource_name || iif(pattern_type = ?4, '~', '')))",
                           m->name, mark, ACL_RESOURCE_TOPIC, ACL_PATTERN_PREFIXED);
    if (!m->skips_quotas)
        changed +=
            SQL_RUN(a->s, "UPDATE quotas SET mirror = ? WHERE mirror = '' AND changed_by = ?",
                    m->name, mark);
    if (changed > 0) touch_access(a);
}
