#include "broker/group/share/share_topics.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/siphash.h"

static struct share_topic *find_id(const struct share_topics *all, struct uuid topic_id)
{
    struct share_topic *t;
    HASH_FIND(by_id, all->by_id, &topic_id, sizeof topic_id, t);
    return t;
}

const struct share_topic *share_topics_find(const struct share_topics *all, struct slice name)
{
    struct share_topic *t = NULL;
    if (name.n > 0) HASH_FIND(by_name, all->by_name, name.at, name.n, t);
    return t;
}

const struct share_topic *share_topics_next(const struct share_topics *all,
                                            const struct share_topic *after)
{
    return after == NULL ? all->by_id : after->by_id.next;
}

/* ---- awaited topics ---- */

/* It is stored, so the function and its key must never change. */
static int64_t hash_of(struct slice name)
{
    return (int64_t)(siphash13(&(struct siphash_secret){ 0 }, name) >> 1);
}

static size_t find_awaited(const struct share_topics *all, int64_t hash)
{
    size_t i = 0;
    while (i < all->awaited.n && all->awaited.at[i] != hash) i++;
    return i;
}

static void remove_awaited(struct share_topics *all, size_t i)
{
    if (i == all->awaited.n) return;
    memmove(&all->awaited.at[i], &all->awaited.at[i + 1],
            (--all->awaited.n - i) * sizeof *all->awaited.at);
    all->bytes -= sizeof *all->awaited.at;
}

static void add_awaited(struct share_topics *all, int64_t hash)
{
    if (find_awaited(all, hash) < all->awaited.n) return;
    if (all->awaited.n == SHARE_AWAITED_TOPICS_MAX) remove_awaited(all, 0);
    ARRAY_APPEND(&all->awaited, hash);
    all->bytes += sizeof hash;
    all->is_dirty = true;
}

void share_topics_await(struct share_topics *all, struct slice name)
{
    add_awaited(all, hash_of(name));
}

bool share_topics_awaits(const struct share_topics *all, struct slice name)
{
    return find_awaited(all, hash_of(name)) < all->awaited.n;
}

/* ---- topics and slots ---- */

static struct share_topic *topic_add(struct share_topics *all, struct uuid topic_id,
                                     struct slice name)
{
    struct share_topic *t = calloc(1, sizeof *t + name.n);
    ASSERT(t != NULL && share_topics_find(all, name) == NULL);
    memcpy(t + 1, name.at, name.n);
    t->topic_id = topic_id;
    t->name = slice_of(t + 1, name.n);
    HASH_ADD(by_id, all->by_id, topic_id, sizeof t->topic_id, t);
    HASH_ADD_KEYPTR(by_name, all->by_name, t->name.at, t->name.n, t);
    all->bytes += sizeof *t + name.n;
    return t;
}

static struct slice slice_or_empty(const struct buf *b)
{
    return b != NULL ? buf_slice(b) : slice_of("", 0);
}

static void set_finished(struct share_topics *all, struct buf **field, struct slice finished)
{
    all->bytes = all->bytes - slice_or_empty(*field).n + finished.n;
    buf_unref(*field);
    *field = finished.n > 0 ? buf_copy(NULL, finished) : NULL;
}

static void topic_remove(struct share_topics *all, struct share_topic *t)
{
    for (uint32_t i = 0; i < t->slots_n; i++) {
        set_finished(all, &t->slots[i].finished, SLICE_NULL);
        set_finished(all, &t->slots[i].source_finished, SLICE_NULL);
    }
    HASH_DELETE(by_id, all->by_id, t);
    HASH_DELETE(by_name, all->by_name, t);
    all->pending_n -= t->pending_n;
    all->bytes -= sizeof *t + t->name.n + t->slots_n * sizeof *t->slots;
    all->ready_version++;
    all->is_dirty = true;
    free(t->slots);
    free(t);
}

static void topic_grow(struct share_topics *all, struct share_topic *t, uint32_t slots_n)
{
    if (slots_n <= t->slots_n) return;
    ARRAY_RESIZE(t->slots, slots_n);
    all->bytes += (slots_n - t->slots_n) * sizeof *t->slots;
    while (t->slots_n < slots_n) t->slots[t->slots_n++] = (struct share_slot){ 0 };
}

static void slot_set(struct share_topics *all, struct share_topic *t, uint32_t partition,
                     struct share_slot to)
{
    struct share_slot *slot = &t->slots[partition];
    if (slot->state == SHARE_SLOT_PENDING) {
        t->pending_n--;
        all->pending_n--;
    }
    if (to.state == SHARE_SLOT_PENDING) {
        t->pending_n++;
        all->pending_n++;
        all->needs_epoch = true;
    }
    t->refused_n -= slot->is_refused;
    if ((slot->state == SHARE_SLOT_READY) != (to.state == SHARE_SLOT_READY)) all->ready_version++;
    all->is_dirty = true;
    to.source_offset = slot->source_offset;
    to.source_finished = slot->source_finished;
    set_finished(all, &slot->finished, SLICE_NULL);
    *slot = to;
}

void share_topics_close(struct share_topics *all)
{
    struct share_topic *t, *next;
    HASH_ITER(by_id, all->by_id, t, next)
    {
        topic_remove(all, t);
    }
    ARRAY_FREE(&all->awaited);
    *all = (struct share_topics){ 0 };
}

/* ---- changes ---- */

bool share_topics_check(struct share_topics *all, const struct cluster *c)
{
    if (cluster_version(c) < all->metadata_version) return false;
    struct share_topic *t, *next;
    HASH_ITER(by_id, all->by_id, t, next)
    {
        const struct cluster_topic *known = cluster_topic_by_id(c, t->topic_id);
        /* A standby renames the copy of a deleted topic. */
        if (known != NULL && !known->is_deleting && slice_equal_text(t->name, known->name))
            continue;
        if (!t->is_deleting) share_topics_await(all, t->name);
        topic_remove(all, t);
    }
    return true;
}

static struct share_topic *topic_of(struct share_topics *all, const struct cluster *c,
                                    const struct cluster_topic *topic)
{
    struct share_topic *t = find_id(all, topic->topic_id);
    /* A partition that is added later is read from its beginning. Starting at its end would skip the
     * records that were produced before the coordinator noticed it. */
    struct share_slot fresh = { .state = SHARE_SLOT_PENDING,
                                .start_offset = t == NULL ? SHARE_START_UNLESS_KNOWN : 0 };
    if (t == NULL) {
        t = topic_add(all, topic->topic_id, slice_of_text(topic->name));
        all->metadata_version = cluster_version(c);
        remove_awaited(all, find_awaited(all, hash_of(t->name)));
    }
    if (t->is_deleting) return t;
    uint32_t first = t->slots_n;
    topic_grow(all, t, (uint32_t)topic->partitions_n);
    for (uint32_t i = first; i < t->slots_n; i++) slot_set(all, t, i, fresh);
    return t;
}

void share_topics_initialize(struct share_topics *all, const struct cluster *c,
                             const struct cluster_topic *topic)
{
    topic_of(all, c, topic);
}

void share_topics_reset(struct share_topics *all, const struct cluster *c,
                        const struct cluster_topic *topic, int32_t partition, int64_t start_offset)
{
    struct share_topic *t = topic_of(all, c, topic);
    ASSERT(!t->is_deleting && partition >= 0 && (uint32_t)partition < t->slots_n);
    slot_set(all, t, (uint32_t)partition,
             (struct share_slot){ .state = SHARE_SLOT_PENDING, .start_offset = start_offset });
}

void share_topics_keep_finished(struct share_topics *all, const struct share_topic *topic,
                                int32_t partition, struct slice finished)
{
    ASSERT(topic->slots[partition].state == SHARE_SLOT_PENDING);
    set_finished(all, &topic->slots[partition].finished, finished);
}

void share_topics_open_feed(struct share_topics *all, const struct cluster *c,
                            const struct cluster_topic *topic)
{
    struct share_topic *known = find_id(all, topic->topic_id);
    uint32_t known_n = known != NULL && !known->is_deleting ? known->slots_n : 0;
    if (known != NULL) known->is_deleting = false;
    struct share_topic *t = topic_of(all, c, topic);
    struct share_slot opening = { .state = SHARE_SLOT_PENDING, .start_offset = SHARE_START_QUEUE };
    for (uint32_t i = known_n; i < t->slots_n; i++) slot_set(all, t, i, opening);
}

void share_topics_open_queue(struct share_topics *all, const struct cluster *c,
                             const struct cluster_topic *topic, int32_t partition)
{
    share_topics_open_feed(all, c, topic);
    struct share_topic *t = find_id(all, topic->topic_id);
    ASSERT(partition >= 0 && (uint32_t)partition < t->slots_n);
    struct share_slot opening = { .state = SHARE_SLOT_PENDING, .start_offset = SHARE_START_QUEUE };
    if (t->slots[partition].state != SHARE_SLOT_PENDING)
        slot_set(all, t, (uint32_t)partition, opening);
}

static void topic_delete(struct share_topics *all, struct share_topic *t)
{
    t->is_deleting = true;
    for (uint32_t i = 0; i < t->slots_n; i++)
        slot_set(all, t, i, (struct share_slot){ .state = SHARE_SLOT_PENDING });
}

void share_topics_delete(struct share_topics *all, const struct share_topic *topic)
{
    if (!topic->is_deleting) topic_delete(all, find_id(all, topic->topic_id));
}

void share_topics_set_provisional(struct share_topics *all, const struct share_topic *topic,
                                  bool is_provisional)
{
    struct share_topic *t = find_id(all, topic->topic_id);
    if (t->is_provisional == is_provisional) return;
    t->is_provisional = is_provisional;
    for (uint32_t i = 0; i < t->slots_n; i++) {
        t->slots[i].source_offset = 0;
        set_finished(all, &t->slots[i].source_finished, SLICE_NULL);
    }
    all->is_dirty = true;
}

void share_topics_set_source(struct share_topics *all, const struct share_topic *topic,
                             int32_t partition, int64_t source_offset, struct slice finished)
{
    ASSERT(topic->is_provisional && (uint32_t)partition < topic->slots_n);
    topic->slots[partition].source_offset = source_offset;
    set_finished(all, &topic->slots[partition].source_finished, finished);
    all->is_dirty = true;
}

void share_topics_undo_drill(struct share_topics *all)
{
    for (struct share_topic *t = all->by_id; t != NULL; t = t->by_id.next) {
        if (!t->is_provisional || t->is_deleting) continue;
        for (uint32_t i = 0; i < t->slots_n; i++) {
            slot_set(all, t, i,
                     (struct share_slot){ .state = SHARE_SLOT_PENDING,
                                          .start_offset = t->slots[i].source_offset });
            set_finished(all, &t->slots[i].finished, slice_or_empty(t->slots[i].source_finished));
        }
    }
}

void share_topics_confirm(struct share_topics *all, struct uuid topic_id, int32_t partition)
{
    struct share_topic *t = find_id(all, topic_id);
    if (t == NULL) return;
    ASSERT(t->slots[partition].state == SHARE_SLOT_PENDING);
    enum share_slot_state state = t->is_deleting ? SHARE_SLOT_ABSENT : SHARE_SLOT_READY;
    slot_set(all, t, (uint32_t)partition, (struct share_slot){ .state = state });
    if (t->is_deleting && t->pending_n == 0) topic_remove(all, t);
}

void share_topics_refuse(struct share_topics *all, struct uuid topic_id, int32_t partition)
{
    struct share_topic *t = find_id(all, topic_id);
    if (t == NULL || t->slots[partition].is_refused) return;
    ASSERT(t->slots[partition].state == SHARE_SLOT_PENDING);
    t->slots[partition].is_refused = true;
    t->refused_n++;
}

/* ---- the record ---- */

static struct share_topic *load_topic(struct share_topics *all, struct uuid topic_id,
                                      struct slice name)
{
    struct share_topic *t = find_id(all, topic_id);
    if (t != NULL || !topic_name_is_valid(name) || share_topics_find(all, name) != NULL) return t;
    return topic_add(all, topic_id, name);
}

static void load_slots(struct share_topics *all, const struct share_stored_topic *from,
                       enum share_slot_state state)
{
    uint32_t slots_n = 0;
    for (uint32_t i = 0; i < from->partitions.n; i++) {
        int32_t partition = from->partitions.at[i];
        if (partition < 0 || partition >= LIMIT_PARTITIONS_PER_TOPIC) return;
        if ((uint32_t)partition >= slots_n) slots_n = (uint32_t)partition + 1;
    }
    struct share_topic *t = slots_n > 0 ? load_topic(all, from->topic_id, from->name) : NULL;
    if (t == NULL) return;
    topic_grow(all, t, slots_n);
    t->is_provisional = from->source_offsets.n > 0;
    for (uint32_t i = 0; i < from->partitions.n; i++) {
        int64_t start =
            i < from->start_offsets.n ? from->start_offsets.at[i] : SHARE_START_UNLESS_KNOWN;
        slot_set(all, t, (uint32_t)from->partitions.at[i],
                 (struct share_slot){ .state = state, .start_offset = start });
        if (i < from->source_offsets.n)
            t->slots[from->partitions.at[i]].source_offset = from->source_offsets.at[i];
    }
    for (uint32_t i = 0; i < from->finished.n; i++) {
        const struct share_stored_finished *x = &from->finished.at[i];
        if ((uint32_t)x->partition >= t->slots_n) continue;
        set_finished(all, &t->slots[x->partition].finished, x->pending);
        set_finished(all, &t->slots[x->partition].source_finished, x->source);
    }
}

static void load_deleting(struct share_topics *all, const struct share_deleted_topic *from)
{
    if (from->partition_count <= 0 || from->partition_count > LIMIT_PARTITIONS_PER_TOPIC) return;
    struct share_topic *t = load_topic(all, from->topic_id, from->name);
    if (t == NULL) return;
    topic_grow(all, t, (uint32_t)from->partition_count);
    topic_delete(all, t);
}

void share_topics_load(struct share_topics *all, const struct share_topics_value *stored)
{
    for (uint32_t i = 0; i < stored->initialized.n; i++)
        load_slots(all, &stored->initialized.at[i], SHARE_SLOT_READY);
    for (uint32_t i = 0; i < stored->initializing.n; i++)
        load_slots(all, &stored->initializing.at[i], SHARE_SLOT_PENDING);
    for (uint32_t i = 0; i < stored->deleting.n; i++) load_deleting(all, &stored->deleting.at[i]);
    for (uint32_t i = 0; i < stored->awaited.n; i++) add_awaited(all, stored->awaited.at[i]);
    all->state_epoch = stored->state_epoch;
    all->metadata_version = stored->metadata_version;
    all->is_dirty = all->needs_epoch = false;
}

static void store_slots(const struct share_topic *t, enum share_slot_state state, struct arena *a,
                        struct share_stored_topic_array *out)
{
    struct share_stored_topic to = { .topic_id = t->topic_id, .name = t->name };
    to.partitions.at = arena_array(a, t->slots_n, sizeof *to.partitions.at);
    to.start_offsets.at = arena_array(a, t->pending_n, sizeof *to.start_offsets.at);
    to.source_offsets.at = arena_array(a, t->slots_n, sizeof *to.source_offsets.at);
    to.finished.at = arena_array(a, t->slots_n, sizeof *to.finished.at);
    for (uint32_t i = 0; i < t->slots_n; i++) {
        if (t->slots[i].state != state) continue;
        to.partitions.at[to.partitions.n++] = (int32_t)i;
        if (t->is_provisional)
            to.source_offsets.at[to.source_offsets.n++] = t->slots[i].source_offset;
        if (state == SHARE_SLOT_PENDING)
            to.start_offsets.at[to.start_offsets.n++] = t->slots[i].start_offset;
        if (t->slots[i].finished != NULL || t->slots[i].source_finished != NULL)
            to.finished.at[to.finished.n++] =
                (struct share_stored_finished){ (int32_t)i, slice_or_empty(t->slots[i].finished),
                                                slice_or_empty(t->slots[i].source_finished) };
    }
    if (to.partitions.n > 0) out->at[out->n++] = to;
}

void share_topics_store(const struct share_topics *all, struct arena *a,
                        struct share_topics_value *out)
{
    uint32_t n = HASH_CNT(by_id, all->by_id);
    *out = (struct share_topics_value){
        .initializing.at = arena_array(a, n, sizeof *out->initializing.at),
        .initialized.at = arena_array(a, n, sizeof *out->initialized.at),
        .deleting.at = arena_array(a, n, sizeof *out->deleting.at),
        .state_epoch = all->state_epoch,
        .metadata_version = all->metadata_version,
        .awaited = { .at = all->awaited.at, .n = (uint32_t)all->awaited.n },
    };
    for (const struct share_topic *t = all->by_id; t != NULL; t = t->by_id.next) {
        if (t->is_deleting) {
            out->deleting.at[out->deleting.n++] =
                (struct share_deleted_topic){ t->topic_id, t->name, (int32_t)t->slots_n };
            continue;
        }
        store_slots(t, SHARE_SLOT_PENDING, a, &out->initializing);
        store_slots(t, SHARE_SLOT_READY, a, &out->initialized);
    }
}
