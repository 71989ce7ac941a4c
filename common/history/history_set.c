#include "common/history/history_set.h"

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/storage/durable.h"
#include "proto/gen/disk.h"

enum { MAGIC = 0x464c4859 /* "FLHY" */, FORMAT = 1, HEAD_BYTES = 16, ARENA_BYTES = 1 << 20 };
enum { STATE_KEYS_MAX = 4096 }; /* more than three outcomes for each code and receiver */

struct item {
    struct list arrival;
    uint64_t cursor;
    int64_t time_ms;
    int32_t checkpoint_of; /* a coordinator partition; -1 in other classes */
    bool is_state;         /* see is_state_event */
    uint32_t state_key;
    size_t size_bytes;
    uint8_t frame[];
};

struct timeline {
    ARRAY_OF(struct item *) items; /* by their bodies, which begin with the time */
    size_t size_bytes;
    size_t state_bytes; /* of those, in items that are state */
};

struct history_set {
    struct timeline timelines[HISTORY_CLASSES];
    struct list arrivals;
    uint64_t end;
};

struct history_set *history_set_new(void)
{
    struct history_set *set = calloc(1, sizeof *set);
    ASSERT(set != NULL);
    list_init(&set->arrivals);
    return set;
}

static void trim(struct timeline *t, int64_t before_ms, size_t bytes_max)
{
    size_t n = 0;
    for (; n < t->items.n; n++) {
        struct item *oldest = t->items.at[n];
        if (oldest->time_ms >= before_ms && t->size_bytes <= bytes_max) break;
        t->size_bytes -= oldest->size_bytes;
        if (oldest->is_state) t->state_bytes -= oldest->size_bytes;
        list_remove(&oldest->arrival);
        free(oldest);
    }
    t->items.n -= n;
    if (n > 0)
        memmove((void *)t->items.at, (void *)(t->items.at + n), t->items.n * sizeof(struct item *));
    ASSERT(t->size_bytes <= bytes_max && (t->items.n > 0) == (t->size_bytes > 0));
}

void history_set_free(struct history_set *set)
{
    for (size_t i = 0; i < HISTORY_CLASSES; i++) {
        trim(&set->timelines[i], 0, 0);
        ARRAY_FREE(&set->timelines[i].items);
    }
    free(set);
}

void history_set_expire(struct history_set *set, int64_t wall_ms)
{
    for (size_t i = 0; i < HISTORY_CLASSES; i++)
        trim(&set->timelines[i], wall_ms - HISTORY_KEPT_MS, SIZE_MAX);
}

static struct slice body_of(const struct item *item)
{
    return slice_of(item->frame + HEAD_BYTES, item->size_bytes - HEAD_BYTES);
}

static bool decode(struct slice body, struct arena *arena, struct history_entry *out)
{
    struct reader r = reader_of(body);
    history_entry_decode(&r, 0, arena, out);
    if (reader_done(&r) != STATUS_OK || out->time_ms < 0) return false;
    if (out->entry_class == HISTORY_CLASS_CHECKPOINT) return out->coordinator_partition >= 0;
    return out->entry_class == HISTORY_CLASS_SAMPLE ? out->sample != NULL : out->event != NULL;
}

/* The index of the oldest, or the number of items. */
static size_t find_checkpoint(const struct timeline *t, int32_t coordinator_partition)
{
    size_t i = 0;
    while (i < t->items.n && t->items.at[i]->checkpoint_of != coordinator_partition) i++;
    return i;
}

struct history_entry history_set_checkpoint(const struct history_set *set,
                                            int32_t coordinator_partition)
{
    const struct timeline *t = &set->timelines[HISTORY_CLASS_CHECKPOINT];
    size_t i = find_checkpoint(t, coordinator_partition);
    struct history_entry entry = { 0 };
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    if (i < t->items.n) (void)decode(body_of(t->items.at[i]), &arena, &entry);
    arena_close(&arena);
    return entry;
}

static void remove_item(struct timeline *t, size_t i)
{
    struct item *item = t->items.at[i];
    t->items.n--;
    memmove((void *)(t->items.at + i), (void *)(t->items.at + i + 1),
            (t->items.n - i) * sizeof(struct item *));
    t->size_bytes -= item->size_bytes;
    if (item->is_state) t->state_bytes -= item->size_bytes;
    list_remove(&item->arrival);
    free(item);
}

/* A new leader recovers state from these events: what each receiver has been told, and which nodes
 * keep restarting. They have a limit of their own, so that no other events displace them. */
static bool is_state_event(const struct history_event *e)
{
    return e != NULL && (slice_has_prefix(e->kind, "alert") || slice_equal_text(e->kind, "crash") ||
                         slice_equal_text(e->kind, "stop"));
}

static size_t find_oldest(const struct timeline *t, bool is_state)
{
    size_t i = 0;
    while (t->items.at[i]->is_state != is_state) i++;
    return i;
}

/* The first state that a later one repeats, so that a flapping alert displaces only itself. */
static size_t find_repeated(const struct timeline *t)
{
    struct {
        uint32_t key, place; /* the index plus one; 0: free */
    } seen[STATE_KEYS_MAX] = { 0 };
    for (size_t i = 0, keys = 0; i < t->items.n && keys < STATE_KEYS_MAX - 1; i++) {
        if (!t->items.at[i]->is_state) continue;
        uint32_t key = t->items.at[i]->state_key, slot = key % STATE_KEYS_MAX;
        while (seen[slot].place != 0 && seen[slot].key != key) slot = (slot + 1) % STATE_KEYS_MAX;
        if (seen[slot].place != 0) return seen[slot].place - 1;
        seen[slot].key = key;
        seen[slot].place = (uint32_t)i + 1;
        keys++;
    }
    return find_oldest(t, /* is_state */ true);
}

/* Removes the checkpoint that `body` replaces. Returns false if that one is not older. */
static bool supersede(struct timeline *t, int32_t coordinator_partition, struct slice body)
{
    size_t i = find_checkpoint(t, coordinator_partition);
    if (i == t->items.n) return true;
    struct item *old = t->items.at[i];
    if (slice_compare(body, body_of(old)) <= 0) return false;
    remove_item(t, i);
    return true;
}

static void insert(struct history_set *set, const struct history_entry *entry, struct slice frame,
                   struct slice body)
{
    struct timeline *t = &set->timelines[entry->entry_class];
    bool is_checkpoint = entry->entry_class == HISTORY_CLASS_CHECKPOINT;
    if (is_checkpoint && !supersede(t, entry->coordinator_partition, body)) return;
    size_t low = 0, high = t->items.n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = slice_compare(body, body_of(t->items.at[middle]));
        if (order == 0) return;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    ASSERT(low == 0 || t->items.at[low - 1]->time_ms <= entry->time_ms);
    struct item *item = malloc(sizeof *item + frame.n);
    ASSERT(item != NULL);
    *item = (struct item){ .cursor = ++set->end, .time_ms = entry->time_ms, .size_bytes = frame.n };
    item->checkpoint_of = is_checkpoint ? entry->coordinator_partition : -1;
    item->is_state = is_state_event(entry->event);
    if (item->is_state) {
        struct slice object = entry->event->object, message = entry->event->message;
        item->state_key = crc32c(crc32c(0, object.at, object.n), message.at, message.n);
        t->state_bytes += frame.n;
    }
    memcpy(item->frame, frame.at, frame.n);
    list_init(&item->arrival);
    list_push_back(&set->arrivals, &item->arrival);
    ARRAY_APPEND(&t->items, item);
    for (size_t i = t->items.n - 1; i > low; i--) t->items.at[i] = t->items.at[i - 1];
    t->items.at[low] = item;
    t->size_bytes += frame.n;
    bool is_sample = entry->entry_class == HISTORY_CLASS_SAMPLE;
    size_t bytes_max = is_checkpoint ? HISTORY_CHECKPOINT_BYTES_MAX : HISTORY_EVENT_BYTES_MAX;
    if (is_sample) bytes_max = HISTORY_SAMPLE_BYTES_MAX;
    while (t->size_bytes - t->state_bytes > bytes_max)
        remove_item(t, find_oldest(t, /* is_state */ false));
    while (t->state_bytes > HISTORY_EVENT_BYTES_MAX) remove_item(t, find_repeated(t));
}

/* Returns the size of the frame at the start of `bytes`, or 0 if no intact one is there. */
static size_t add_frame(struct history_set *set, struct slice bytes)
{
    struct reader r = reader_of(bytes);
    struct disk_file_head head;
    disk_file_head_decode(&r, 1, NULL, &head);
    struct slice frame = slice_of(bytes.at, HEAD_BYTES + (size_t)head.body_bytes), body;
    if (frame.n > bytes.n || frame.n > HISTORY_FRAME_BYTES_MAX ||
        durable_unseal(MAGIC, FORMAT, frame, &body) != STATUS_OK)
        return 0;
    struct history_entry entry;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    bool is_valid = decode(body, &arena, &entry);
    if (is_valid) insert(set, &entry, frame, body);
    arena_close(&arena);
    return is_valid ? frame.n : 0;
}

size_t history_set_add_frames(struct history_set *set, struct slice frames)
{
    size_t skipped_bytes = 0;
    for (size_t position = 0; position < frames.n;) {
        size_t n = add_frame(set, slice_of(frames.at + position, frames.n - position));
        skipped_bytes += n == 0;
        position += n > 0 ? n : 1;
    }
    return skipped_bytes;
}

void history_set_add(struct history_set *set, const struct history_entry *entry)
{
    struct writer w;
    writer_init(&w, NULL);
    history_entry_encode(&w, 0, entry);
    struct buf *body = writer_finish_buf(&w);
    if (body == NULL) return;
    struct buf *frame = durable_seal(MAGIC, FORMAT, buf_slice(body));
    add_frame(set, buf_slice(frame));
    buf_unref(frame);
    buf_unref(body);
}

uint64_t history_set_end(const struct history_set *set)
{
    return set->end;
}

static const struct item *item_of(struct list *arrival)
{
    return LIST_ENTRY(arrival, struct item, arrival);
}

static struct buf *copy_frames(const struct history_set *set, bool wants_all, uint64_t *cursor,
                               size_t enough_bytes)
{
    const struct list *head = &set->arrivals;
    struct list *last_known = head->prev;
    while (last_known != head && item_of(last_known)->cursor > *cursor)
        last_known = last_known->prev;
    struct list *end = last_known->next;
    size_t size_bytes = 0;
    for (; end != head && size_bytes < enough_bytes; end = end->next)
        if (wants_all || item_of(end)->checkpoint_of >= 0) size_bytes += item_of(end)->size_bytes;
    struct buf *frames = buf_new(NULL, size_bytes);
    uint8_t *to = frames->bytes;
    for (struct list *it = last_known->next; it != end; it = it->next) {
        if (!wants_all && item_of(it)->checkpoint_of < 0) continue;
        memcpy(to, item_of(it)->frame, item_of(it)->size_bytes);
        to += item_of(it)->size_bytes;
    }
    *cursor = end == head ? set->end : item_of(end)->cursor - 1;
    return frames;
}

struct buf *history_set_frames(const struct history_set *set, uint64_t *cursor, size_t enough_bytes)
{
    return copy_frames(set, true, cursor, enough_bytes);
}

struct buf *history_set_checkpoint_frames(const struct history_set *set, uint64_t *cursor,
                                          size_t enough_bytes)
{
    return copy_frames(set, false, cursor, enough_bytes);
}

size_t history_set_bytes(const struct history_set *set)
{
    size_t size_bytes = 0;
    for (size_t i = 0; i < HISTORY_CLASSES; i++) size_bytes += set->timelines[i].size_bytes;
    return size_bytes;
}

void history_set_each(const struct history_set *set, enum history_class entry_class,
                      int64_t from_ms, void (*visit)(void *arg, const struct history_entry *entry),
                      void *arg)
{
    const struct timeline *t = &set->timelines[entry_class];
    for (size_t i = 0; i < t->items.n; i++) {
        if (t->items.at[i]->time_ms < from_ms) continue;
        struct history_entry entry;
        struct arena arena;
        arena_init(&arena, ARENA_BYTES);
        if (decode(body_of(t->items.at[i]), &arena, &entry)) visit(arg, &entry);
        arena_close(&arena);
    }
}

/* It follows from the contents, so that every copy says the same, also after a restart. */
int64_t history_set_dropped_before_ms(const struct history_set *set)
{
    int64_t time_ms = 0;
    for (size_t i = HISTORY_CLASS_HEALTH; i <= HISTORY_CLASS_CHANGE; i++) {
        const struct timeline *t = &set->timelines[i];
        if (t->size_bytes - t->state_bytes <= HISTORY_EVENT_BYTES_MAX - HISTORY_FRAME_BYTES_MAX)
            continue;
        int64_t oldest_ms = t->items.at[find_oldest(t, /* is_state */ false)]->time_ms;
        if (oldest_ms > time_ms) time_ms = oldest_ms;
    }
    return time_ms;
}
