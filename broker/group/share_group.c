/* A request to a share group goes through these steps:
 *
 * 1. It changes the group in memory and starts a write. If the change concerns partitions, the write
 *    lists them as pending, under a new state epoch.
 * 2. When that write is committed, the group calls the partitions' leaders. Each confirmation is
 *    written too.
 * 3. When the request's partitions are confirmed, or its time is up, it prepares its response.
 * 4. It is answered when all writes started by then are committed.
 *
 * If a write fails, all waiting requests fail. The group is then loaded again, as soon as it is
 * certain what the ledger holds. Loading resumes at step 2, as it does at a new coordinator.
 *
 * In step 3, the time and its outcome depend on the request:
 *
 * - A heartbeat with new topics waits 500 ms. The member then gets the other partitions, and a
 *   heartbeat interval of 500 ms.
 * - AlterShareGroupOffsets and DeleteShareGroupOffsets wait 10 s, and then give
 *   REQUEST_TIMED_OUT for those partitions or topics. The change still takes effect later.
 * - DeleteGroups waits 10 s, and then gives COORDINATOR_NOT_AVAILABLE. The state is still
 *   deleted later, but the group stays. */
#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/group/erasure.h"
#include "broker/group/share_group_impl.h"
#include "broker/metadata/cluster_mirrors.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/base/order.h"

enum {
    RELOAD_PAUSE_MS = 100,
    CALL_PAUSE_MS = 5000,
    TOO_LARGE_PAUSE_MS = 30000,
    /* A timer that is this late means that the process was stopped, and heartbeats are still unread. */
    STALL_MS = 200,
};

struct group_write {
    struct coordinator_write write;
    struct share_group *group; /* NULL once the group is gone */
    uint64_t number;
    int64_t state_epoch;
    struct list node;
};

static void on_settle(struct env_deferred *d);
static void on_timer(struct env_timer *t);
static void on_written(struct coordinator_write *w, enum kafka_error result);

static struct env *env_of(const struct share_group *g)
{
    return share_coordinator(g)->opts.env;
}

static void settle_soon(struct share_group *g)
{
    env_defer(env_of(g), &g->settle, on_settle);
}

static void count_bytes(struct share_group *g)
{
    struct account *account = &share_coordinator(g)->members;
    size_t bytes =
        sizeof *g + g->id.n + g->members.bytes + g->topics.bytes + share_calls_bytes(g->calls);
    account_add(account, bytes);
    account_subtract(account, g->counted_bytes);
    g->counted_bytes = bytes;
}

static void stop_calls(struct share_group *g)
{
    share_calls_free(g->calls);
    g->calls = NULL;
    g->call_again_at_ms = UINT64_MAX;
}

/* ---- loading ---- */

static bool is_stored(const struct ledger_group *stored)
{
    if (stored == NULL) return false;
    struct coordinator_key key = { .kind = COORDINATOR_KEY_SHARE_GROUP,
                                   .share_group = { stored->id } };
    return !slice_is_null(ledger_value(stored, &key));
}

static bool read_value(struct share_group *g, const struct coordinator_key *key, struct arena *a,
                       union stored_value *out)
{
    struct slice bytes = ledger_value(ledger_group(g->desk->ledger, g->id), key);
    if (slice_is_null(bytes)) return false;
    enum status s = stored_value_decode(key->kind, bytes, a, out);
    if (s != STATUS_OK) stored_say_unread(env_of(g)->trace, key, s);
    return s == STATUS_OK;
}

static void load_member(struct share_group *g, const struct coordinator_key *key, struct arena *a)
{
    struct slice id = key->share_member.member_id;
    struct coordinator_key assignment = { .kind = COORDINATOR_KEY_SHARE_ASSIGNMENT,
                                          .share_assignment = { g->id, id } };
    union stored_value v;
    if (id.n == 0 || !read_value(g, key, a, &v)) return;
    struct share_member *m = share_members_add(&g->members, id);
    share_members_update(&g->members, m, &v.share_member);
    if (read_value(g, &assignment, a, &v))
        share_members_load_assignment(&g->members, m, &v.share_assignment);
}

static void load_record(struct share_group *g, const struct ledger_record *r)
{
    struct coordinator_key key;
    union stored_value v;
    struct arena a;
    struct reader bytes = reader_of(r->key);
    coordinator_key_decode(&bytes, 0, NULL, &key);
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    if (key.kind == COORDINATOR_KEY_SHARE_MEMBER) {
        load_member(g, &key, &a);
    } else if (key.kind == COORDINATOR_KEY_SHARE_TOPICS && read_value(g, &key, &a, &v)) {
        share_topics_load(&g->topics, &v.share_topics);
    } else if (key.kind == COORDINATOR_KEY_SHARE_GROUP && read_value(g, &key, &a, &v)) {
        if (v.share_group.epoch > 0) g->members.epoch = v.share_group.epoch;
        g->members.target_epoch = g->members.epoch;
        g->empty_since_ms = v.share_group.empty_since_ms;
    }
    arena_close(&a);
}

static void load(struct share_group *g)
{
    const struct ledger_group *stored = ledger_group(g->desk->ledger, g->id);
    share_members_init(&g->members);
    g->exists = is_stored(stored);
    g->empty_since_ms = env_wall_ms(env_of(g));
    for (const struct ledger_record *r = NULL;
         g->exists && (r = ledger_next_record(stored, r)) != NULL;)
        load_record(g, r);
    g->committed_epoch = g->topics.state_epoch;
    g->refreshed_metadata = g->assigned_topics = UINT64_MAX;
    g->is_outdated = false;
    share_group_renew_sessions(g);
    count_bytes(g);
    settle_soon(g);
}

static void unload(struct share_group *g)
{
    stop_calls(g);
    share_members_close(&g->members);
    share_topics_close(&g->topics);
}

/* ---- life ---- */

static struct share_group *find(const struct desk *d, struct slice group_id)
{
    struct share_group *g = NULL;
    if (group_id.n > 0) HASH_FIND(hh, d->share_groups, group_id.at, group_id.n, g);
    return g;
}

static struct share_group *group_new(struct desk *d, struct slice group_id)
{
    struct share_group *g = calloc(1, sizeof *g + group_id.n);
    ASSERT(g != NULL && group_id.n > 0);
    memcpy(g + 1, group_id.at, group_id.n);
    g->id = slice_of(g + 1, group_id.n);
    g->desk = d;
    g->timer_ms = g->call_again_at_ms = UINT64_MAX;
    list_init(&g->writes);
    list_init(&g->awaiting_topics);
    list_init(&g->awaiting_commit);
    HASH_ADD_KEYPTR(hh, d->share_groups, g->id.at, g->id.n, g);
    load(g);
    return g;
}

static void group_free(struct share_group *g)
{
    ASSERT(list_is_empty(&g->awaiting_topics) && list_is_empty(&g->awaiting_commit));
    for (struct list *node; (node = list_pop_front(&g->writes)) != NULL;)
        LIST_ENTRY(node, struct group_write, node)->group = NULL;
    env_timer_stop(env_of(g), &g->timer);
    env_defer_cancel(&g->settle);
    unload(g);
    HASH_DEL(g->desk->share_groups, g);
    account_subtract(&share_coordinator(g)->members, g->counted_bytes);
    free(g);
}

bool share_group_has_id(const struct desk *d, struct slice group_id)
{
    return find(d, group_id) != NULL || is_stored(ledger_group(d->ledger, group_id));
}

uint32_t share_group_size(const struct desk *d, struct slice group_id)
{
    const struct share_group *g = find(d, group_id);
    return g != NULL ? g->members.n : 0;
}

const struct share_members *share_group_members(const struct share_group *g)
{
    return &g->members;
}

const struct share_topics *share_group_topics(const struct share_group *g)
{
    return &g->topics;
}

enum kafka_error share_group_open(struct desk *d, struct slice group_id, struct share_group **out)
{
    if (!share_group_has_id(d, group_id)) return KAFKA_GROUP_ID_NOT_FOUND;
    *out = find(d, group_id);
    if (*out == NULL) *out = group_new(d, group_id);
    if ((*out)->is_outdated) return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    return (*out)->exists ? KAFKA_NONE : KAFKA_GROUP_ID_NOT_FOUND;
}

enum kafka_error share_group_open_or_make(struct desk *d, struct slice group_id,
                                          struct share_group **out)
{
    if (share_group_has_id(d, group_id)) {
        enum kafka_error error = share_group_open(d, group_id, out);
        return error == KAFKA_GROUP_ID_NOT_FOUND ? KAFKA_NONE : error;
    }
    const struct consumer_group *other = consumer_group_look(d, group_id);
    if (ledger_group(d->ledger, group_id) != NULL ||
        (other != NULL && consumer_group_members(other) > 0))
        return KAFKA_GROUP_ID_NOT_FOUND;
    /* A consumer group may be about to take the id. */
    if (other != NULL || coordinator_writes_concern(&d->shard, group_id) ||
        coordinator_writes_in_doubt(&d->shard))
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (account_is_full(&d->coordinator->members)) return KAFKA_GROUP_MAX_SIZE_REACHED;
    *out = group_new(d, group_id);
    return KAFKA_NONE;
}

const struct share_topic *share_group_use_topic(struct share_group *g,
                                                const struct cluster_topic *t)
{
    const struct cluster *cluster = share_coordinator(g)->opts.cluster;
    const struct stored_mirror *standby = cluster_standby_of(cluster, t);
    if (share_topics_awaits(&g->topics, slice_of_text(t->name)) &&
        !cluster_group_config(cluster, g->id)->is_offset_reset_set)
        share_topics_open_queue(&g->topics, cluster, t, 0);
    share_topics_initialize(&g->topics, cluster, t);
    const struct share_topic *used = share_topics_find(&g->topics, slice_of_text(t->name));
    if (standby == NULL) return used;
    enum mirror_mark mark =
        mirror_marks_get(ledger_marks(g->desk->ledger), standby->since_version, g->id);
    share_topics_set_provisional(&g->topics, used,
                                 cluster_mirror_follows_group(standby, g->id) &&
                                     mark != MIRROR_MARK_TAKEN_OVER && mark != MIRROR_MARK_LOCAL);
    return used;
}

void share_group_refresh(struct share_group *g)
{
    const struct cluster *cluster = share_coordinator(g)->opts.cluster;
    if (g->refreshed_metadata == cluster_version(cluster) &&
        g->refreshed_topics == g->topics.ready_version && !g->members.has_new_topic)
        return;
    if (!share_topics_check(&g->topics, cluster) || share_now_ms(g) < g->no_new_topics_until_ms)
        return;
    for (const struct share_subscribed *s = NULL;
         (s = share_members_next_topic(&g->members, s)) != NULL;) {
        const struct cluster_topic *t = cluster_topic_by_name(cluster, s->name);
        if (t == NULL && !cluster_is_incomplete(cluster)) share_topics_await(&g->topics, s->name);
        if (t != NULL && !t->is_internal) share_group_use_topic(g, t);
    }
    g->refreshed_metadata = cluster_version(cluster);
    g->refreshed_topics = g->topics.ready_version;
    g->members.has_new_topic = false;
}

/* ---- writes ---- */

static void start_write(struct share_group *g, const struct stored *records, uint32_t n)
{
    struct group_write *w = calloc(1, sizeof *w);
    ASSERT(w != NULL && !g->is_outdated);
    *w = (struct group_write){ .write.cb = on_written,
                               .group = g,
                               .number = ++g->writes_started,
                               .state_epoch = g->topics.state_epoch };
    list_init(&w->node);
    list_push_back(&g->writes, &w->node);
    coordinator_write_start(g->desk, &w->write, records, n);
    g->topics.is_dirty = false;
    count_bytes(g);
    settle_soon(g);
}

/* The end of the coordinator's log is above every epoch that was ever committed there, even by a
 * group of the same id that has been deleted since. */
static void raise_state_epoch(struct share_group *g)
{
    struct partition_facts facts;
    partition_facts(g->desk->shard.partition, &facts);
    g->topics.state_epoch++;
    if (g->topics.state_epoch < (int64_t)facts.offset_end)
        g->topics.state_epoch = (int64_t)facts.offset_end;
    g->topics.needs_epoch = false;
    g->topics.is_dirty = true;
    stop_calls(g); /* their replies would confirm what is no longer asked */
}

void share_group_write(struct share_group *g, enum share_write what, const struct share_member *m)
{
    struct share_group_value group = { .epoch = g->members.epoch,
                                       .empty_since_ms = g->empty_since_ms };
    struct share_topics_value topics;
    struct share_member_value metadata;
    struct share_assignment_value assignment;
    struct stored records[4];
    struct arena a;
    uint32_t n = 0;
    arena_init(&a, SIZE_MAX); /* in proportion to the group, whose memory is counted */
    g->exists = true;
    if (g->topics.needs_epoch) raise_state_epoch(g);
    records[n++] =
        (struct stored){ { COORDINATOR_KEY_SHARE_GROUP, .share_group = { g->id } }, &group };
    if (g->topics.is_dirty) {
        share_topics_store(&g->topics, &a, &topics);
        if (cluster_feature_level(share_coordinator(g)->opts.cluster) < FEATURE_LEVEL_8)
            topics.awaited.n = 0;
        records[n++] =
            (struct stored){ { COORDINATOR_KEY_SHARE_TOPICS, .share_topics = { g->id } }, &topics };
    }
    if (what == SHARE_WRITE_ASSIGNMENT) ASSERT(share_member_assignment(m, &a, &assignment));
    if (what == SHARE_WRITE_ASSIGNMENT || what == SHARE_WRITE_REMOVAL)
        records[n++] = (struct stored){
            { COORDINATOR_KEY_SHARE_ASSIGNMENT, .share_assignment = { g->id, m->id } },
            what == SHARE_WRITE_REMOVAL ? NULL : &assignment,
        };
    if (what == SHARE_WRITE_METADATA) ASSERT(share_member_metadata(m, &a, &metadata));
    if (what == SHARE_WRITE_METADATA || what == SHARE_WRITE_REMOVAL)
        records[n++] = (struct stored){
            { COORDINATOR_KEY_SHARE_MEMBER, .share_member = { g->id, m->id } },
            what == SHARE_WRITE_REMOVAL ? NULL : &metadata,
        };
    start_write(g, records, n);
    arena_close(&a);
}

void share_group_erase(struct share_group *g)
{
    const struct ledger_group *stored = ledger_group(g->desk->ledger, g->id);
    uint32_t stored_n = stored != NULL ? ledger_keys(stored) : 0, n = 0;
    struct coordinator_key *keys = calloc(stored_n + 1, sizeof *keys);
    struct stored *records = calloc(stored_n + 2, sizeof *records);
    ASSERT(keys != NULL && records != NULL && g->members.n == 0);
    if (stored != NULL) ledger_keys_fill(stored, keys);
    /* Records of members remain only if they were unreadable, or their removal is still in flight. */
    for (uint32_t i = 0; i < stored_n; i++)
        if (keys[i].kind != COORDINATOR_KEY_SHARE_TOPICS &&
            keys[i].kind != COORDINATOR_KEY_SHARE_GROUP)
            records[n++].key = keys[i];
    records[n++].key =
        (struct coordinator_key){ COORDINATOR_KEY_SHARE_TOPICS, .share_topics = { g->id } };
    records[n++].key =
        (struct coordinator_key){ COORDINATOR_KEY_SHARE_GROUP, .share_group = { g->id } };
    g->exists = false;
    start_write(g, records, n);
    free(records);
    free(keys);
}

/* ---- waits ---- */

void share_group_await(struct share_group *g, struct share_wait *w, uint64_t timeout_ms)
{
    w->until_ms = share_now_ms(g) + timeout_ms;
    list_init(&w->node);
    list_push_back(&g->awaiting_topics, &w->node);
    settle_soon(g);
}

/* A callback may start another request, so the group must be consistent, or gone, before this. */
static void call_back(struct list *waits)
{
    for (struct list *node; (node = list_pop_front(waits)) != NULL;) {
        struct share_wait *w = LIST_ENTRY(node, struct share_wait, node);
        w->cb(w, w->result);
    }
}

static void fail_waits(struct share_group *g, enum kafka_error error, struct list *failed)
{
    list_splice_back(&g->awaiting_commit, &g->awaiting_topics);
    LIST_FOR_EACH(node, &g->awaiting_commit)
    {
        LIST_ENTRY(node, struct share_wait, node)->result = error;
    }
    list_splice_back(failed, &g->awaiting_commit);
    g->deletions = 0;
}

static void proceed_with_waits(struct share_group *g)
{
    LIST_FOR_EACH_SAFE(node, &g->awaiting_topics)
    {
        struct share_wait *w = LIST_ENTRY(node, struct share_wait, node);
        if (share_now_ms(g) < w->until_ms && !w->is_ready(g, w)) continue;
        list_remove(node);
        w->result = w->proceed(g, w);
        w->write_number = g->writes_started;
        list_push_back(&g->awaiting_commit, node);
    }
}

static void take_committed_waits(struct share_group *g, struct list *done)
{
    uint64_t first_in_flight = list_is_empty(&g->writes)
                                   ? UINT64_MAX
                                   : LIST_ENTRY(g->writes.next, struct group_write, node)->number;
    LIST_FOR_EACH_SAFE(node, &g->awaiting_commit)
    {
        if (LIST_ENTRY(node, struct share_wait, node)->write_number >= first_in_flight) return;
        list_remove(node);
        list_push_back(done, node);
    }
}

static void on_write_failed(struct share_group *g, uint64_t number, enum kafka_error error)
{
    struct list failed;
    char name[TRACE_ESCAPED_SIZE];
    bool is_too_large = error == KAFKA_MESSAGE_TOO_LARGE;
    list_init(&failed);
    g->is_outdated = true;
    g->reload_at_ms = share_now_ms(g) + RELOAD_PAUSE_MS;
    stop_calls(g);
    fail_waits(g, is_too_large ? KAFKA_COORDINATOR_NOT_AVAILABLE : error, &failed);
    if (is_too_large) {
        g->no_new_topics_until_ms = share_now_ms(g) + TOO_LARGE_PAUSE_MS;
        TRACE_WARN(env_of(g)->trace,
                   "share group change is too large to store: delete unused groups, or subscribe "
                   "to fewer partitions share_group=%s",
                   trace_escape(g->id, name));
        LIST_FOR_EACH(node, &failed)
        {
            struct share_wait *w = LIST_ENTRY(node, struct share_wait, node);
            if (w->own_write == number) w->result = error;
        }
    }
    call_back(&failed);
}

static void on_written(struct coordinator_write *w, enum kafka_error result)
{
    struct group_write *write = CONTAINER_OF(w, struct group_write, write);
    struct share_group *g = write->group;
    uint64_t number = write->number;
    int64_t state_epoch = write->state_epoch;
    list_remove(&write->node);
    free(write);
    if (g == NULL) return;
    settle_soon(g);
    if (result == KAFKA_NONE)
        g->committed_epoch = state_epoch;
    else
        on_write_failed(g, number, result);
}

/* ---- calls to the partitions ---- */

static void on_reply(void *owner, const struct share_calls_reply *reply)
{
    struct share_group *g = owner;
    char name[TRACE_ESCAPED_SIZE], topic[UUID_TEXT_SIZE];
    ASSERT(!g->topics.needs_epoch && !g->is_outdated);
    settle_soon(g);
    if (reply->error == KAFKA_GROUP_MAX_SIZE_REACHED)
        share_topics_refuse(&g->topics, reply->topic_id, reply->partition);
    if (reply->error == KAFKA_NONE) {
        share_topics_confirm(&g->topics, reply->topic_id, reply->partition);
    } else if (reply->error == KAFKA_FENCED_STATE_EPOCH && reply->state_epoch < INT64_MAX) {
        /* Either this broker is deposed, and the write fails, or a forced recovery has shortened
         * the coordinator's log. */
        if (reply->state_epoch > g->topics.state_epoch) g->topics.state_epoch = reply->state_epoch;
        g->topics.needs_epoch = true;
        share_group_write(g, SHARE_WRITE_GROUP, NULL);
    } else if (g->call_again_at_ms == UINT64_MAX) {
        g->call_again_at_ms = share_now_ms(g) + CALL_PAUSE_MS;
        if (reply->error == KAFKA_UNKNOWN_TOPIC_ID) return; /* the next refresh forgets the topic */
        uuid_to_text(reply->topic_id, topic);
        TRACE_WARN(env_of(g)->trace,
                   "partition rejected the state of a share group share_group=%s topic_id=%s "
                   "partition=%d error=\"%s\"",
                   trace_escape(g->id, name), topic, reply->partition,
                   reply->error == KAFKA_GROUP_MAX_SIZE_REACHED ? "it has too many share groups"
                                                                : "the request is invalid");
    }
}

static void update_calls(struct share_group *g)
{
    const struct coordinator_opts *opts = &share_coordinator(g)->opts;
    if (g->topics.pending_n == 0 || share_now_ms(g) >= g->call_again_at_ms) stop_calls(g);
    if (g->topics.pending_n == 0 || g->calls != NULL || g->committed_epoch != g->topics.state_epoch)
        return;
    g->calls = share_calls_start(&(struct share_calls_opts){
        .channel = opts->channel,
        .group_id = g->id,
        .config = cluster_group_config(opts->cluster, g->id),
        .wall_ms = env_wall_ms(opts->env),
        .metadata_version = cluster_version(opts->cluster),
        .topics = &g->topics,
        .on_reply = on_reply,
        .owner = g,
    });
}

/* ---- settling ---- */

static uint64_t next_deadline_ms(const struct share_group *g)
{
    if (g->is_outdated) return g->reload_at_ms;
    const struct share_member *first = share_members_first_to_expire(&g->members);
    uint64_t at_ms = min_u64(g->call_again_at_ms, first != NULL ? first->session.at : UINT64_MAX);
    LIST_FOR_EACH(node, &g->awaiting_topics)
    {
        at_ms = min_u64(at_ms, LIST_ENTRY(node, struct share_wait, node)->until_ms);
    }
    return at_ms;
}

/* A deadline that has moved later leaves the timer alone, which then finds nothing to do. */
static void arm_timer(struct share_group *g)
{
    uint64_t at_ms = next_deadline_ms(g), now_ms = share_now_ms(g);
    if (at_ms >= g->timer_ms) return;
    g->timer_ms = at_ms > now_ms ? at_ms : now_ms;
    env_timer_start(env_of(g), &g->timer, g->timer_ms - now_ms, on_timer);
}

static void on_timer(struct env_timer *t)
{
    struct share_group *g = CONTAINER_OF(t, struct share_group, timer);
    if (share_now_ms(g) >= g->timer_ms + STALL_MS) share_group_renew_sessions(g);
    g->timer_ms = UINT64_MAX;
    if (!g->is_outdated) share_group_expire(g);
    settle_soon(g);
}

static void reload_if_due(struct share_group *g)
{
    if (share_now_ms(g) < g->reload_at_ms) return;
    if (!list_is_empty(&g->writes) || coordinator_writes_in_doubt(&g->desk->shard)) {
        g->reload_at_ms = share_now_ms(g) + RELOAD_PAUSE_MS;
        return;
    }
    unload(g);
    load(g);
}

static bool is_idle(const struct share_group *g)
{
    return !g->is_outdated && g->members.n == 0 && g->topics.pending_n == 0 &&
           list_is_empty(&g->writes) && list_is_empty(&g->awaiting_topics);
}

static void advance(struct share_group *g, struct list *done)
{
    share_group_refresh(g);
    if (g->topics.needs_epoch) share_group_write(g, SHARE_WRITE_GROUP, NULL);
    proceed_with_waits(g);
    /* Confirmations that arrive during a write share the next one. */
    if (g->topics.is_dirty && list_is_empty(&g->writes))
        share_group_write(g, SHARE_WRITE_GROUP, NULL);
    update_calls(g);
    take_committed_waits(g, done);
}

static void on_settle(struct env_deferred *d)
{
    struct share_group *g = CONTAINER_OF(d, struct share_group, settle);
    struct list done;
    list_init(&done);
    if (g->is_outdated) reload_if_due(g);
    if (!g->is_outdated) advance(g, &done);
    count_bytes(g);
    if (is_idle(g))
        group_free(g);
    else
        arm_timer(g);
    call_back(&done);
}

/* ---- the desk ---- */

/* Groups without members or pending partitions leave memory again at once. */
void share_groups_open(struct desk *d)
{
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;)
        if (g->id.n > 0 && is_stored(g)) group_new(d, g->id);
}

void share_groups_close(struct desk *d)
{
    struct share_group *g, *next;
    struct list failed;
    list_init(&failed);
    HASH_ITER(hh, d->share_groups, g, next)
    {
        fail_waits(g, KAFKA_NOT_COORDINATOR, &failed);
        group_free(g);
    }
    call_back(&failed);
}
