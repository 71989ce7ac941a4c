#include "broker/group/group_starts.h"

#include "broker/group/coordinator_impl.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"

struct start_record {
    struct coordinator_key key;
    union start_value {
        struct group_start_value group;
        struct topic_start_value topic;
        struct partition_start_value partition;
    } value;
};

static const struct partition_start_value withdrawn = { .offset = START_BY_POLICY };

static struct coordinator_key group_key(struct slice id)
{
    return (struct coordinator_key){ COORDINATOR_KEY_GROUP_START, .group_start = { id } };
}

static struct coordinator_key topic_key(struct slice id, const struct cluster_topic *t)
{
    return (struct coordinator_key){ COORDINATOR_KEY_TOPIC_START,
                                     .topic_start = { id, t->topic_id } };
}

static struct coordinator_key partition_key(struct slice id, const struct cluster_topic *t,
                                            int32_t partition)
{
    return (struct coordinator_key){ COORDINATOR_KEY_PARTITION_START,
                                     .partition_start = { id, t->topic_id, partition } };
}

static bool load(const struct ledger_group *g, struct coordinator_key key, union stored_value *out)
{
    struct slice bytes = ledger_value(g, &key);
    return !slice_is_null(bytes) && stored_value_decode(key.kind, bytes, NULL, out) == STATUS_OK;
}

static const struct coordinator_opts *opts_of(const struct group_starts *s)
{
    return &s->desk->coordinator->opts;
}

static bool may_write(const struct group_starts *s)
{
    return cluster_feature_level(opts_of(s)->cluster) >= FEATURE_LEVEL_8;
}

void group_starts_open(struct group_starts *s, struct desk *d, struct slice group_id)
{
    const struct consumer_group *live = consumer_group_look(d, group_id);
    union stored_value v;
    *s = (struct group_starts){ .desk = d,
                                .id = group_id,
                                .stored = ledger_group(d->ledger, group_id) };
    if (live != NULL && consumer_group_members(live) > 0) s->subscribed.group = live;
    if (!load(s->stored, group_key(group_id), &v)) return;
    s->value = v.group_start;
    s->state = GROUP_START_STORED;
}

/* ---- reading ---- */

static bool has_commits(const struct group_starts *s)
{
    return s->stored != NULL && (s->stored->offsets_n > 0 || s->value.had_commits);
}

static bool has_commit(const struct ledger_offset *o, const struct cluster_topic *t)
{
    return o != NULL && (uuid_is_zero(o->topic_id) || uuid_equal(o->topic_id, t->topic_id));
}

static bool has_commits_in(const struct group_starts *s, const struct cluster_topic *t)
{
    const struct ledger_topic *known =
        s->stored != NULL ? ledger_topic(s->stored, slice_of_text(t->name)) : NULL;
    for (uint32_t i = 0; known != NULL && i < known->offsets_n; i++)
        if (has_commit(&known->offsets[i], t)) return true;
    return false;
}

static int64_t stored_offset(const struct ledger_group *g, const struct cluster_topic *t,
                             int32_t index, bool has_commits)
{
    union stored_value topic, partition;
    struct start_facts facts = { .has_commits = has_commits, .index = index };
    if (load(g, topic_key(g->id, t), &topic)) facts.topic = &topic.topic_start;
    if (load(g, partition_key(g->id, t, index), &partition))
        facts.partition = &partition.partition_start;
    return start_rule_offset(facts);
}

/* Whether the partition has a start, or will have one with the group's first commit. */
static bool has_start(const struct ledger_group *g, const struct cluster_topic *t,
                      int32_t partition)
{
    return stored_offset(g, t, partition, true) >= 0;
}

bool group_starts_has_lost_topic(const struct group_starts *s)
{
    return s->value.had_commits;
}

bool group_starts_is_subscribed(struct group_starts *s, struct slice topic)
{
    return s->subscribed.group != NULL && may_write(s) &&
           group_topics_may_include(&s->subscribed, topic);
}

int64_t group_starts_offset(struct group_starts *s, struct slice name,
                            const struct cluster_topic *t, int32_t partition)
{
    if (s->state == GROUP_START_ABSENT || s->stored == NULL || partition < 0)
        return START_BY_POLICY;
    if (t != NULL && cluster_partition(t, partition) != NULL)
        return stored_offset(s->stored, t, partition, has_commits(s));
    /* A member may have learned of a new partition before this broker, where no pattern matches it yet. */
    bool is_wanted = s->is_asked_by_member || group_starts_is_subscribed(s, name);
    return has_commits(s) && is_wanted ? 0 : START_BY_POLICY;
}

int64_t group_starts_resume(const struct group_starts *s, const struct cluster_topic *t,
                            int32_t partition, int64_t committed_offset)
{
    union stored_value v;
    return committed_offset >= 0 && load(s->stored, partition_key(s->id, t, partition), &v) &&
                   !v.partition_start.is_fetched && v.partition_start.offset > committed_offset
               ? v.partition_start.offset
               : committed_offset;
}

void group_starts_each(struct group_starts *s,
                       void (*each)(void *arg, const struct cluster_topic *t, int32_t partition,
                                    int64_t offset),
                       void *arg)
{
    if (!has_commits(s)) return;
    for (const struct ledger_record *r = NULL; (r = ledger_next_start(s->stored, r)) != NULL;) {
        struct coordinator_key key = ledger_record_key(r);
        if (key.kind != COORDINATOR_KEY_TOPIC_START) continue;
        const struct cluster_topic *t =
            cluster_topic_by_id(opts_of(s)->cluster, key.topic_start.topic_id);
        if (t == NULL || t->is_deleting) continue;
        struct slice name = slice_of_text(t->name);
        if (s->subscribed.group != NULL && !group_starts_is_subscribed(s, name) &&
            !has_commits_in(s, t))
            continue;
        for (int32_t i = 0; (size_t)i < t->partitions_n; i++) {
            if (has_commit(ledger_offset(s->stored, name, i), t)) continue;
            int64_t offset = group_starts_offset(s, name, t, i);
            if (offset >= 0) each(arg, t, i, offset);
        }
    }
}

bool group_starts_is_obsolete(const struct cluster *c, const struct coordinator_key *key)
{
    if (key->kind == COORDINATOR_KEY_GROUP_START) return false;
    return cluster_is_deleted(c, key->kind == COORDINATOR_KEY_TOPIC_START
                                     ? key->topic_start.topic_id
                                     : key->partition_start.topic_id);
}

/* ---- noting ---- */

static uint64_t first_raft_group(const struct cluster_topic *t)
{
    return t->partitions_n > 0 ? t->partitions[0].raft_group : 0;
}

static void raise_newest(void *arg, const struct cluster_topic *t)
{
    uint64_t *newest = arg;
    if (first_raft_group(t) > *newest) *newest = first_raft_group(t);
}

uint64_t group_starts_newest_raft_group(const struct cluster *c)
{
    uint64_t newest = 0;
    cluster_each_known_topic(c, raise_newest, &newest);
    return newest;
}

static void note_group(struct group_starts *s)
{
    if (s->state != GROUP_START_ABSENT) return;
    s->value.known_raft_group = s->value.next_raft_group =
        group_starts_newest_raft_group(opts_of(s)->cluster);
    s->state = GROUP_START_CHANGED;
}

bool group_starts_note_topic(struct group_starts *s, const struct cluster_topic *t)
{
    struct start_record r = { .key = topic_key(s->id, t) };
    if (!may_write(s) || !slice_is_null(ledger_value(s->stored, &r.key))) return false;
    note_group(s);
    r.value.topic =
        start_rule_topic(&s->value,
                         (struct start_topic_facts){
                             .is_subscribed = group_starts_is_subscribed(s, slice_of_text(t->name)),
                             .has_commits = has_commits_in(s, t),
                             .first_raft_group = first_raft_group(t),
                             .partitions_n = (int32_t)t->partitions_n });
    ARRAY_APPEND(&s->records, r);
    return true;
}

static void note_first(struct group_starts *s, const struct cluster_topic *t, int32_t partition,
                       struct partition_start_value value)
{
    ASSERT(value.offset >= 0);
    if (s->stored == NULL || !may_write(s) || has_start(s->stored, t, partition)) return;
    ARRAY_APPEND(&s->records, (struct start_record){ partition_key(s->id, t, partition),
                                                     .value.partition = value });
}

void group_starts_note_empty(struct group_starts *s, const struct cluster_topic *t,
                             int32_t partition, int64_t offset)
{
    note_first(s, t, partition, (struct partition_start_value){ .offset = offset });
}

void group_starts_note_waiting(struct group_starts *s, const struct cluster_topic *t,
                               int32_t partition, int64_t offset)
{
    if (has_commits(s))
        note_first(s, t, partition, (struct partition_start_value){ offset, .is_fetched = true });
}

void group_starts_note_fetch(struct group_starts *s, const struct cluster_topic *t,
                             int32_t partition, int64_t offset)
{
    union stored_value v;
    if (load(s->stored, partition_key(s->id, t, partition), &v) && v.partition_start.is_fetched &&
        offset < v.partition_start.offset)
        group_starts_withdraw(s, t, partition);
}

void group_starts_note_passed(struct group_starts *s, const struct cluster_topic *t,
                              int32_t partition, int64_t offset)
{
    if (s->stored == NULL || !may_write(s) || group_starts_resume(s, t, partition, 0) >= offset)
        return;
    ARRAY_APPEND(&s->records, (struct start_record){ partition_key(s->id, t, partition),
                                                     .value.partition = { .offset = offset } });
}

void group_starts_note_deleted_topic(struct group_starts *s)
{
    if (!may_write(s) || s->value.had_commits) return;
    note_group(s);
    s->value.had_commits = true;
    s->state = GROUP_START_CHANGED;
}

static void note_if_new_and_subscribed(void *arg, const struct cluster_topic *t)
{
    struct group_starts *s = arg;
    if (first_raft_group(t) > s->value.known_raft_group && !t->is_deleting &&
        group_starts_is_subscribed(s, slice_of_text(t->name)))
        group_starts_note_topic(s, t);
}

void group_starts_refresh(struct group_starts *s, uint64_t newest_raft_group)
{
    const struct cluster *c = opts_of(s)->cluster;
    for (const struct ledger_topic *known = NULL;
         (known = ledger_next_topic(s->stored, known)) != NULL;) {
        const struct cluster_topic *t = cluster_topic_by_name(c, known->name);
        if (t != NULL && has_commits_in(s, t)) group_starts_note_topic(s, t);
    }
    if (s->state == GROUP_START_ABSENT || s->subscribed.group == NULL) return;
    struct group_start_value next =
        start_rule_advance(s->value, newest_raft_group, env_wall_ms(opts_of(s)->env));
    if (next.known_raft_group != s->value.known_raft_group)
        cluster_each_known_topic(c, note_if_new_and_subscribed, s);
    else if (next.next_raft_group == s->value.next_raft_group)
        return;
    s->value = next;
    s->state = GROUP_START_CHANGED;
}

bool group_starts_withdrawal(const struct ledger_group *g, const struct cluster_topic *t,
                             int32_t partition, struct stored *out)
{
    if (!has_start(g, t, partition)) return false;
    *out = (struct stored){ partition_key(g->id, t, partition), &withdrawn };
    return true;
}

void group_starts_withdraw(struct group_starts *s, const struct cluster_topic *t, int32_t partition)
{
    struct stored r;
    if (group_starts_withdrawal(s->stored, t, partition, &r))
        ARRAY_APPEND(&s->records, (struct start_record){ r.key, .value.partition = withdrawn });
}

/* ---- writing ---- */

/* After a failure, the next OffsetFetch, survey or sweep notes the same again. */
static void on_unawaited(struct coordinator_write *w, enum kafka_error result)
{
    free(w);
}

static void write_part(struct desk *d, struct coordinator_write *w,
                       const struct start_record *records, size_t n)
{
    struct stored part[COORDINATOR_KEYS_PER_WRITE];
    for (size_t i = 0; i < n; i++) part[i] = (struct stored){ records[i].key, &records[i].value };
    if (w == NULL) {
        w = calloc(1, sizeof *w);
        ASSERT(w != NULL);
        w->cb = on_unawaited;
    }
    coordinator_write_start(d, w, part, (uint32_t)n);
}

/* The parts are committed in order, so it is enough to wait for the last. */
bool group_starts_close(struct group_starts *s, struct coordinator_write *w)
{
    if (s->state == GROUP_START_CHANGED)
        ARRAY_APPEND(&s->records,
                     (struct start_record){ group_key(s->id), .value.group = s->value });
    size_t n = s->records.n;
    for (size_t first = 0; first < n; first += COORDINATOR_KEYS_PER_WRITE) {
        bool is_last = n - first <= COORDINATOR_KEYS_PER_WRITE;
        write_part(s->desk, is_last ? w : NULL, s->records.at + first,
                   is_last ? n - first : COORDINATOR_KEYS_PER_WRITE);
    }
    ARRAY_FREE(&s->records);
    group_topics_close(&s->subscribed);
    return n > 0;
}
