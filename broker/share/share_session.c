#include "broker/share/share_session.h"

#include <stdlib.h>

#include "broker/share/share_limits.h"
#include "common/base/siphash.h"

/* Followed in memory by the group id. */
struct share_session_group {
    int64_t sessions;
    UT_hash_handle hh;
};

struct share_sessions {
    struct share_session_group *groups;
    struct share_session *by_member, *by_id, *by_holder;
    uint64_t last_id;
    size_t partitions_n; /* of all sessions */
    share_session_ended *on_ended;
    void *owner;
};

int share_topic_partition_compare(const void *left, const void *right)
{
    const struct share_topic_partition *a = left, *b = right;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

struct share_sessions *share_sessions_new(share_session_ended *on_ended, void *owner)
{
    struct share_sessions *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->on_ended = on_ended;
    t->owner = owner;
    return t;
}

static struct share_session_group *group_join(struct share_sessions *t, struct slice id)
{
    struct share_session_group *g;
    HASH_FIND(hh, t->groups, id.at, id.n, g);
    if (g == NULL) {
        g = calloc(1, sizeof *g + id.n);
        ASSERT(g != NULL);
        memcpy(g + 1, id.at, id.n);
        HASH_ADD_KEYPTR(hh, t->groups, g + 1, id.n, g);
    }
    g->sessions++;
    return g;
}

static void group_leave(struct share_sessions *t, struct share_session_group *g)
{
    if (--g->sessions > 0) return;
    HASH_DEL(t->groups, g);
    free(g);
}

int64_t share_session_members(const struct share_session *session)
{
    return session->group->sessions;
}

static void session_remove(struct share_sessions *t, struct share_session *take_session)
{
    group_leave(t, take_session->group);
    HASH_DELETE(by_member, t->by_member, take_session);
    HASH_DELETE(by_id, t->by_id, take_session);
    HASH_DELETE(by_holder, t->by_holder, take_session);
    t->partitions_n -= take_session->partitions_n;
    free(take_session->partitions);
    free(take_session);
}

void share_sessions_free(struct share_sessions *t)
{
    while (t->by_id != NULL) session_remove(t, t->by_id);
    free(t);
}

size_t share_sessions_count(const struct share_sessions *t)
{
    return HASH_CNT(by_id, t->by_id);
}

bool share_sessions_has_group(const struct share_sessions *t, struct slice group_id)
{
    const struct share_session_group *g;
    HASH_FIND(hh, t->groups, group_id.at, group_id.n, g);
    return g != NULL;
}

struct share_session *share_sessions_find(const struct share_sessions *t, uint64_t id)
{
    struct share_session *session;
    HASH_FIND(by_id, t->by_id, &id, sizeof id, session);
    return session;
}

const struct share_session *share_sessions_find_holder(const struct share_sessions *t,
                                                       uint64_t holder_id)
{
    const struct share_session *session;
    HASH_FIND(by_holder, t->by_holder, &holder_id, sizeof holder_id, session);
    return session;
}

struct slice share_sessions_member_id(const struct share_sessions *t, uint64_t holder_id)
{
    const struct share_session *session = share_sessions_find_holder(t, holder_id);
    return session != NULL ? session->member_id : SLICE_NULL;
}

/* A session is followed in memory by its key: the length of the member id, and both ids. */
static struct share_session *session_new(const struct share_session_request *request,
                                         struct slice *key)
{
    struct slice member_id = request->member_id, group_id = request->group_id;
    ASSERT(member_id.n > 0 && member_id.n <= SHARE_MEMBER_ID_MAX && group_id.n > 0);
    size_t key_bytes = 1 + member_id.n + group_id.n;
    struct share_session *session = calloc(1, sizeof *session + key_bytes);
    ASSERT(session != NULL);
    uint8_t *at = (uint8_t *)(session + 1);
    at[0] = (uint8_t)member_id.n;
    session->member_id = slice_of(memcpy(at + 1, member_id.at, member_id.n), member_id.n);
    session->group_id = slice_of(memcpy(at + 1 + member_id.n, group_id.at, group_id.n), group_id.n);
    *key = slice_of(at, key_bytes);
    return session;
}

static bool may_resume(const struct share_session_request *request)
{
    return request->has_durable_locks && (request->epoch == SHARE_EPOCH_CLOSE ||
                                          (request->is_acknowledging && request->epoch > 0));
}

/* It is stored with durable locks, so the function and its key must never change. */
uint64_t share_holder_id(struct slice member_id)
{
    return siphash13(&(struct siphash_secret){ 0 }, member_id) | 1;
}

/* Returns NULL if the member has no session and does not get one. */
static struct share_session *find_or_open(struct share_sessions *t,
                                          const struct share_session_request *request)
{
    struct slice key;
    struct share_session *found, *session = session_new(request, &key);
    HASH_FIND(by_member, t->by_member, key.at, key.n, found);
    if (found != NULL || (request->epoch != SHARE_EPOCH_OPEN && !may_resume(request)) ||
        share_sessions_count(t) >= SHARE_SESSIONS_MAX) {
        free(session);
        return found;
    }
    session->id = ++t->last_id;
    session->group = group_join(t, request->group_id);
    session->holder_id = share_holder_id(request->member_id);
    session->is_resumed = request->epoch != SHARE_EPOCH_OPEN;
    session->next_epoch = request->epoch;
    HASH_ADD(by_holder, t->by_holder, holder_id, sizeof session->holder_id, session);
    HASH_ADD_KEYPTR(by_member, t->by_member, key.at, key.n, session);
    HASH_ADD(by_id, t->by_id, id, sizeof session->id, session);
    return session;
}

enum kafka_error share_sessions_enter(struct share_sessions *t,
                                      const struct share_session_request *request,
                                      struct share_session **out)
{
    struct share_session *session = find_or_open(t, request);
    bool is_opening = request->epoch == SHARE_EPOCH_OPEN;
    if (session == NULL)
        return is_opening ? KAFKA_SHARE_SESSION_LIMIT_REACHED : KAFKA_SHARE_SESSION_NOT_FOUND;
    if (!is_opening && session->is_resumed && !may_resume(request))
        return KAFKA_SHARE_SESSION_NOT_FOUND;
    if (!is_opening && request->epoch != SHARE_EPOCH_CLOSE && request->epoch != session->next_epoch)
        return KAFKA_INVALID_SHARE_SESSION_EPOCH;
    if (is_opening) {
        (void)share_sessions_set_partitions(t, session, NULL, 0);
        session->is_resumed = false;
        if (request->has_durable_locks) t->on_ended(t->owner, session, SHARE_SESSION_REOPENED);
    }
    session->next_epoch = request->epoch == INT32_MAX ? 1 : request->epoch + 1;
    session->connection = request->connection;
    session->requests++;
    *out = session;
    return KAFKA_NONE;
}

bool share_sessions_set_partitions(struct share_sessions *t, struct share_session *session,
                                   const struct share_topic_partition *partitions, size_t n)
{
    size_t total = t->partitions_n - session->partitions_n + n;
    if (n > SHARE_SESSION_PARTITIONS_MAX || total > SHARE_SESSIONS_PARTITIONS_MAX) return false;
    if (n != session->partitions_n) {
        free(session->partitions);
        session->partitions = calloc(n + 1, sizeof *partitions);
        ASSERT(session->partitions != NULL);
    }
    if (n > 0) memcpy(session->partitions, partitions, n * sizeof *partitions);
    session->partitions_n = n;
    t->partitions_n = total;
    return true;
}

void share_sessions_end(struct share_sessions *t, struct share_session *take_session,
                        enum share_session_end how)
{
    t->on_ended(t->owner, take_session, how);
    session_remove(t, take_session);
}

void share_sessions_disconnect(struct share_sessions *t, uint64_t connection)
{
    for (struct share_session *session = t->by_id, *next; session != NULL; session = next) {
        next = session->by_id.next;
        if (session->connection == connection) share_sessions_end(t, session, SHARE_SESSION_LOST);
    }
}
