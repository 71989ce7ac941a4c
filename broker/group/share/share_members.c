#include "broker/group/share/share_members.h"

#include <stdlib.h>

#include "broker/group/share/share_assignor.h"
#include "common/base/assert.h"

/* Up to these sizes every member gets every partition, so that no job waits behind a long one while
 * another member is idle. Their product bounds the group's memory and its share sessions. */
enum { SMALL_GROUP_MEMBERS_MAX = 32, SMALL_GROUP_PARTITIONS_MAX = 4096 };

void share_members_init(struct share_members *all)
{
    *all = (struct share_members){ .epoch = 1, .target_epoch = 1 };
    deadlines_init(&all->sessions);
}

void share_members_close(struct share_members *all)
{
    struct share_member *m, *next;
    HASH_ITER(hh, all->by_id, m, next)
    {
        share_members_remove(all, m);
    }
    deadlines_close(&all->sessions);
}

struct share_member *share_members_find(const struct share_members *all, struct slice id)
{
    struct share_member *m = NULL;
    if (id.n > 0) HASH_FIND(hh, all->by_id, id.at, id.n, m);
    return m;
}

struct share_member *share_members_next(const struct share_members *all,
                                        const struct share_member *after)
{
    return after == NULL ? all->by_id : after->hh.next;
}

const struct share_subscribed *share_members_next_topic(const struct share_members *all,
                                                        const struct share_subscribed *after)
{
    return after == NULL ? all->subscribed : after->hh.next;
}

void share_members_raise_epoch(struct share_members *all)
{
    all->epoch = all->epoch == INT32_MAX ? 1 : all->epoch + 1;
}

static void count_bytes(struct share_members *all, struct share_member *m)
{
    all->bytes -= m->bytes;
    m->bytes = sizeof *m + m->id.n + m->metadata->size_bytes +
               m->topics_n * sizeof(struct share_subscribed *) +
               ((size_t)m->assigned.n + m->target.n) * sizeof(struct topic_partition);
    all->bytes += m->bytes;
}

/* ---- subscriptions ---- */

static struct share_subscribed *subscribe(struct share_members *all, struct slice name)
{
    struct share_subscribed *s;
    HASH_FIND(hh, all->subscribed, name.at, name.n, s);
    if (s == NULL) {
        s = calloc(1, sizeof *s + name.n);
        ASSERT(s != NULL);
        if (name.n > 0) memcpy(s + 1, name.at, name.n);
        s->name = slice_of(s + 1, name.n);
        HASH_ADD_KEYPTR(hh, all->subscribed, s->name.at, s->name.n, s);
        all->bytes += sizeof *s + name.n;
        all->has_new_topic = true;
    }
    s->members_n++;
    return s;
}

static void unsubscribe_all(struct share_members *all, struct share_member *m)
{
    for (uint32_t i = 0; i < m->topics_n; i++) {
        struct share_subscribed *s = m->topics[i];
        if (--s->members_n > 0) continue;
        ASSERT(all->subscribed != NULL);
        HASH_DEL(all->subscribed, s);
        all->bytes -= sizeof *s + s->name.n;
        free(s);
    }
    free((void *)m->topics);
}

static bool has_topics(const struct share_member *m, const struct string_array *names)
{
    if (m->topics_n != names->n) return false;
    for (uint32_t i = 0; i < names->n; i++)
        if (!slice_equal(m->topics[i]->name, names->at[i])) return false;
    return true;
}

static void replace_topics(struct share_members *all, struct share_member *m,
                           const struct string_array *names)
{
    struct share_subscribed **topics =
        (struct share_subscribed **)calloc(names->n + 1, sizeof(struct share_subscribed *));
    ASSERT(topics != NULL);
    for (uint32_t i = 0; i < names->n; i++) topics[i] = subscribe(all, names->at[i]);
    unsubscribe_all(all, m);
    m->topics = topics;
    m->topics_n = names->n;
}

/* ---- members ---- */

struct share_member *share_members_add(struct share_members *all, struct slice id)
{
    struct share_member *m = calloc(1, sizeof *m + id.n);
    ASSERT(m != NULL && id.n > 0);
    memcpy(m + 1, id.at, id.n);
    m->id = slice_of(m + 1, id.n);
    HASH_ADD_KEYPTR(hh, all->by_id, m->id.at, m->id.n, m);
    all->n++;
    return m;
}

void share_members_remove(struct share_members *all, struct share_member *m)
{
    HASH_DEL(all->by_id, m);
    all->n--;
    all->bytes -= m->bytes;
    deadlines_disarm(&all->sessions, &m->session);
    unsubscribe_all(all, m);
    partition_set_clear(&m->assigned);
    partition_set_clear(&m->target);
    buf_unref(m->metadata);
    free(m);
}

enum share_member_update share_members_update(struct share_members *all, struct share_member *m,
                                              const struct share_member_value *metadata)
{
    struct writer w;
    writer_init(&w, NULL);
    share_member_value_encode(&w, 0, metadata);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    enum share_member_update update = SHARE_MEMBER_NEW_DETAILS;
    if (m->metadata != NULL && slice_equal(buf_slice(m->metadata), buf_slice(encoded))) {
        buf_unref(encoded);
        return SHARE_MEMBER_SAME;
    }
    if (!has_topics(m, &metadata->subscribed_topic_names)) {
        replace_topics(all, m, &metadata->subscribed_topic_names);
        update = SHARE_MEMBER_NEW_TOPICS;
    }
    buf_unref(m->metadata); /* only now, because `metadata` may point into it */
    m->metadata = encoded;
    count_bytes(all, m);
    return update;
}

bool share_member_metadata(const struct share_member *m, struct arena *a,
                           struct share_member_value *out)
{
    struct reader r = reader_of(buf_slice(m->metadata));
    share_member_value_decode(&r, 0, a, out);
    return reader_ok(&r);
}

void share_members_extend(struct share_members *all, struct share_member *m, uint64_t until_ms)
{
    deadlines_arm(&all->sessions, &m->session, until_ms);
}

struct share_member *share_members_first_to_expire(const struct share_members *all)
{
    struct deadline *first = deadlines_first(&all->sessions);
    return first != NULL ? CONTAINER_OF(first, struct share_member, session) : NULL;
}

/* ---- targets ---- */

static void list_subscribers(struct share_members *all, struct arena *a)
{
    for (struct share_subscribed *s = all->subscribed; s != NULL; s = s->hh.next) {
        s->members = (struct share_member **)arena_array(a, s->members_n, sizeof(void *));
        s->members_n = 0;
    }
    for (struct share_member *m = all->by_id; m != NULL; m = m->hh.next)
        for (uint32_t i = 0; i < m->topics_n; i++)
            m->topics[i]->members[m->topics[i]->members_n++] = m;
}

/* The subscribers' current targets in the topic. `positions` numbers its READY partitions. */
static uint32_t list_current(const struct share_subscribed *s, const struct share_topic *t,
                             const uint32_t *positions, struct share_pair *out, uint32_t out_max)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->members_n; i++) {
        const struct partition_set *set = &s->members[i]->target;
        for (uint32_t j = partition_set_seek(set, t->topic_id);
             j < set->n && uuid_equal(set->at[j].topic_id, t->topic_id) && n < out_max; j++) {
            uint32_t partition = (uint32_t)set->at[j].partition;
            if (partition < t->slots_n && t->slots[partition].state == SHARE_SLOT_READY)
                out[n++] = (struct share_pair){ i, positions[partition] };
        }
    }
    return n;
}

static void assign_topic(const struct share_subscribed *s, const struct share_topic *t,
                         uint32_t first_member)
{
    struct arena a;
    arena_init(&a, SIZE_MAX); /* in proportion to the group, whose memory is counted */
    uint32_t pairs_max = s->members_n + t->slots_n;
    uint32_t *positions = arena_array(&a, t->slots_n, sizeof *positions);
    int32_t *numbers = arena_array(&a, t->slots_n, sizeof *numbers);
    struct share_pair *current = arena_array(&a, pairs_max, sizeof *current);
    struct share_pair *pairs = arena_array(&a, pairs_max, sizeof *pairs);
    struct share_assignor_input in = { .members = s->members_n,
                                       .current = current,
                                       .first_member = first_member };
    for (uint32_t i = 0; i < t->slots_n; i++) {
        if (t->slots[i].state != SHARE_SLOT_READY) continue;
        positions[i] = in.partitions;
        numbers[in.partitions++] = (int32_t)i;
    }
    in.current_n = list_current(s, t, positions, current, pairs_max);
    uint32_t n = in.partitions > 0 ? share_assign(&in, pairs) : 0;
    for (uint32_t i = 0; i < n; i++)
        partition_set_add(&s->members[pairs[i].member]->next_target,
                          topic_partition_of(t->topic_id, numbers[pairs[i].partition]));
    arena_close(&a);
}

static void assign_whole_topic(const struct share_subscribed *s, const struct share_topic *t)
{
    for (uint32_t i = 0; i < s->members_n; i++)
        for (uint32_t j = 0; j < t->slots_n; j++)
            if (t->slots[j].state == SHARE_SLOT_READY)
                partition_set_add(&s->members[i]->next_target,
                                  topic_partition_of(t->topic_id, (int32_t)j));
}

static bool is_small_group(const struct share_members *all, const struct share_topics *topics)
{
    uint64_t partitions = 0;
    for (const struct share_subscribed *s = all->subscribed; s != NULL; s = s->hh.next) {
        const struct share_topic *t = share_topics_find(topics, s->name);
        if (t != NULL) partitions += t->slots_n;
    }
    return all->n <= SMALL_GROUP_MEMBERS_MAX && partitions <= SMALL_GROUP_PARTITIONS_MAX;
}

bool share_members_assign(struct share_members *all, const struct share_topics *topics)
{
    struct arena a;
    uint32_t first_member = 0;
    bool has_changed = false, is_small = is_small_group(all, topics);
    arena_init(&a, SIZE_MAX); /* as large as the members' own lists of topics */
    list_subscribers(all, &a);
    for (struct share_subscribed *s = all->subscribed; s != NULL; s = s->hh.next) {
        const struct share_topic *t = share_topics_find(topics, s->name);
        if (t != NULL && is_small) {
            assign_whole_topic(s, t);
        } else if (t != NULL) {
            assign_topic(s, t, first_member);
            first_member += t->slots_n % s->members_n;
        }
        s->members = NULL;
    }
    arena_close(&a);
    for (struct share_member *m = all->by_id; m != NULL; m = m->hh.next) {
        partition_set_sort(&m->next_target);
        has_changed |= !partition_set_equal(&m->target, &m->next_target);
        partition_set_move(&m->target, &m->next_target);
        count_bytes(all, m);
    }
    return has_changed;
}

/* ---- assignments ---- */

static void copy_set(struct partition_set *to, const struct partition_set *from)
{
    partition_set_clear(to);
    for (uint32_t i = 0; i < from->n; i++) partition_set_add(to, from->at[i]);
}

bool share_members_advance(struct share_members *all, struct share_member *m, int32_t known_epoch)
{
    if (m->epoch == all->target_epoch) return false;
    m->previous_epoch = known_epoch;
    m->epoch = all->target_epoch;
    copy_set(&m->assigned, &m->target);
    count_bytes(all, m);
    return true;
}

void share_members_load_assignment(struct share_members *all, struct share_member *m,
                                   const struct share_assignment_value *stored)
{
    m->epoch = stored->member_epoch;
    m->previous_epoch = stored->previous_member_epoch;
    for (uint32_t i = 0; i < stored->assigned_partitions.n; i++) {
        const struct share_assigned_topic *t = &stored->assigned_partitions.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++)
            partition_set_add(&m->assigned, topic_partition_of(t->topic_id, t->partitions.at[j]));
    }
    partition_set_sort(&m->assigned);
    copy_set(&m->target, &m->assigned);
    count_bytes(all, m);
}

bool share_member_assignment(const struct share_member *m, struct arena *a,
                             struct share_assignment_value *out)
{
    const struct partition_set *set = &m->assigned;
    *out = (struct share_assignment_value){ .member_epoch = m->epoch,
                                            .previous_member_epoch = m->previous_epoch };
    int32_t *numbers = arena_array(a, set->n, sizeof *numbers);
    if (numbers == NULL ||
        !share_assigned_topic_array_init(&out->assigned_partitions, a, partition_set_topics(set)))
        return false;
    for (uint32_t i = 0; i < set->n; i++) numbers[i] = set->at[i].partition;
    for (uint32_t i = 0, topic = 0, n; i < set->n; i += n) {
        n = partition_set_same_topic(set, i);
        out->assigned_partitions.at[topic++] =
            (struct share_assigned_topic){ set->at[i].topic_id, { .at = &numbers[i], .n = n } };
    }
    return true;
}
