#include "broker/group/core/ledger.h"

#include <stdlib.h>

#include "broker/group/core/stored.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "proto/gen/coordinator_value.h"
#include "proto/record.h"
#include "proto/txn_marker.h"

/* In a checkpoint, the key of a pending offset begins with this kind and the producer id. Such keys
 * follow a transactional batch, so they never occur below feature level 2. */
enum { SAVED_PENDING_KIND = -1 };

struct ledger {
    struct ledger_group *groups;
    size_t offsets_n, bytes;
    struct pending_offsets pending;
    struct mirror_marks marks;
};

/* ---- memory ---- */

/* A struct with a copy of the text behind it. */
static void *new_with_text(size_t struct_bytes, struct slice text, struct slice *copy)
{
    uint8_t *at = calloc(1, struct_bytes + text.n + 1);
    ASSERT(at != NULL);
    if (text.n > 0) memcpy(at + struct_bytes, text.at, text.n);
    *copy = slice_of(at + struct_bytes, text.n);
    return at;
}

static struct slice text_copy(struct slice text)
{
    struct slice copy;
    if (text.n == 0) return slice_of("", 0);
    new_with_text(0, text, &copy);
    return copy;
}

static void text_free(struct slice text)
{
    if (text.n > 0) free((void *)text.at);
}

size_t ledger_offset_bytes(const struct ledger_group *g, const struct ledger_topic *t,
                           const struct ledger_offset *o)
{
    enum { FIXED = 64 }; /* lengths, numbers, the topic's id */
    return FIXED + g->id.n + t->name.n + o->metadata.n;
}

static size_t record_bytes(const struct ledger_record *r)
{
    return 2 * sizeof(uint32_t) + r->key.n + r->value.n;
}

struct ledger *ledger_new(void)
{
    struct ledger *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    return l;
}

static void record_free(struct ledger *l, struct ledger_record **table, struct ledger_record *r)
{
    l->bytes -= record_bytes(r);
    HASH_DEL(*table, r);
    free(r);
}

static void topic_free(struct ledger *l, struct ledger_group *g, struct ledger_topic *t)
{
    for (uint32_t i = 0; i < t->offsets_n; i++) {
        l->bytes -= ledger_offset_bytes(g, t, &t->offsets[i]);
        text_free(t->offsets[i].metadata);
    }
    g->offsets_n -= t->offsets_n;
    l->offsets_n -= t->offsets_n;
    HASH_DEL(g->topics, t);
    free(t->offsets);
    free(t);
}

static void group_free(struct ledger *l, struct ledger_group *g)
{
    while (g->topics != NULL) topic_free(l, g, g->topics);
    while (g->records != NULL) record_free(l, &g->records, g->records);
    while (g->starts != NULL) record_free(l, &g->starts, g->starts);
    while (g->pending != NULL) pending_offsets_remove_key(&l->pending, g->pending);
    HASH_DEL(l->groups, g);
    free(g);
}

static void group_free_if_empty(struct ledger *l, struct ledger_group *g)
{
    if (g->topics == NULL && g->records == NULL && g->starts == NULL && g->pending == NULL)
        group_free(l, g);
}

void ledger_free(struct ledger *l)
{
    if (l == NULL) return;
    while (l->groups != NULL) group_free(l, l->groups);
    mirror_marks_close(&l->marks);
    free(l);
}

/* ---- look-ups ---- */

size_t ledger_groups(const struct ledger *l)
{
    return HASH_COUNT(l->groups);
}

size_t ledger_offsets(const struct ledger *l)
{
    return l->offsets_n;
}

size_t ledger_bytes(const struct ledger *l)
{
    return l->bytes + l->pending.bytes + l->marks.bytes;
}

const struct mirror_marks *ledger_marks(const struct ledger *l)
{
    return &l->marks;
}

static struct ledger_group *group_at(const struct ledger *l, struct slice group_id)
{
    struct ledger_group *g;
    HASH_FIND(hh, l->groups, group_id.at, group_id.n, g);
    return g;
}

const struct ledger_group *ledger_group(const struct ledger *l, struct slice group_id)
{
    return group_at(l, group_id);
}

uint32_t ledger_topics(const struct ledger_group *g)
{
    return HASH_COUNT(g->topics);
}

static struct ledger_topic *topic_at(const struct ledger_group *g, struct slice name)
{
    struct ledger_topic *t;
    HASH_FIND(hh, g->topics, name.at, name.n, t);
    return t;
}

const struct ledger_topic *ledger_topic(const struct ledger_group *g, struct slice name)
{
    return topic_at(g, name);
}

/* Where the partition's offset is, or would be. */
static uint32_t place_of(const struct ledger_topic *t, int32_t partition)
{
    uint32_t low = 0, high = t->offsets_n;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (t->offsets[middle].partition < partition)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct ledger_offset *offset_at(const struct ledger_topic *t, int32_t partition)
{
    uint32_t i = place_of(t, partition);
    return i < t->offsets_n && t->offsets[i].partition == partition ? &t->offsets[i] : NULL;
}

const struct ledger_offset *ledger_offset(const struct ledger_group *g, struct slice topic,
                                          int32_t partition)
{
    const struct ledger_topic *t = g != NULL ? ledger_topic(g, topic) : NULL;
    return t != NULL ? offset_at(t, partition) : NULL;
}

static bool is_start(enum coordinator_key_kind kind)
{
    return kind == COORDINATOR_KEY_GROUP_START || kind == COORDINATOR_KEY_TOPIC_START ||
           kind == COORDINATOR_KEY_PARTITION_START;
}

static struct ledger_record **table_of(struct ledger_group *g, enum coordinator_key_kind kind)
{
    return is_start(kind) ? &g->starts : &g->records;
}

static struct ledger_record *record_at(const struct ledger_record *table, struct slice key)
{
    struct ledger_record *r;
    HASH_FIND(hh, table, key.at, key.n, r);
    return r;
}

static struct buf *encode_key(const struct coordinator_key *key)
{
    struct writer w;
    writer_init(&w, NULL);
    coordinator_key_encode(&w, 0, key);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    return bytes;
}

bool ledger_is_pending(const struct ledger_group *g, struct slice topic, int32_t partition)
{
    if (g == NULL || g->pending == NULL) return false;
    struct buf *key = encode_key(&(struct coordinator_key){
        .kind = COORDINATOR_KEY_OFFSET_COMMIT, .offset_commit = { g->id, topic, partition } });
    bool is_pending = pending_offsets_find(g->pending, buf_slice(key)) != NULL;
    buf_unref(key);
    return is_pending;
}

struct slice ledger_value(const struct ledger_group *g, const struct coordinator_key *key)
{
    if (g == NULL) return SLICE_NULL;
    struct buf *bytes = encode_key(key);
    const struct ledger_record *r =
        record_at(is_start(key->kind) ? g->starts : g->records, buf_slice(bytes));
    buf_unref(bytes);
    return r != NULL ? r->value : SLICE_NULL;
}

const struct ledger_group *ledger_next_group(const struct ledger *l,
                                             const struct ledger_group *after)
{
    return after == NULL ? l->groups : after->hh.next;
}

const struct ledger_topic *ledger_next_topic(const struct ledger_group *g,
                                             const struct ledger_topic *after)
{
    return after == NULL ? g->topics : after->hh.next;
}

const struct ledger_record *ledger_next_record(const struct ledger_group *g,
                                               const struct ledger_record *after)
{
    return after == NULL ? g->records : after->hh.next;
}

const struct ledger_record *ledger_next_start(const struct ledger_group *g,
                                              const struct ledger_record *after)
{
    return after == NULL ? g->starts : after->hh.next;
}

struct coordinator_key ledger_record_key(const struct ledger_record *r)
{
    struct coordinator_key key;
    struct reader bytes = reader_of(r->key);
    coordinator_key_decode(&bytes, 0, NULL, &key);
    ASSERT(reader_ok(&bytes)); /* it was read when it was applied */
    return key;
}

/* ---- one record ---- */

static struct ledger_group *group_of(struct ledger *l, struct slice id)
{
    struct ledger_group *g = group_at(l, id);
    if (g != NULL) return g;
    struct slice copy;
    g = new_with_text(sizeof *g, id, &copy);
    g->id = copy;
    HASH_ADD_KEYPTR(hh, l->groups, g->id.at, g->id.n, g);
    return g;
}

static struct ledger_topic *topic_of(struct ledger_group *g, struct slice name)
{
    struct ledger_topic *t = topic_at(g, name);
    if (t != NULL) return t;
    struct slice copy;
    t = new_with_text(sizeof *t, name, &copy);
    t->name = copy;
    HASH_ADD_KEYPTR(hh, g->topics, t->name.at, t->name.n, t);
    return t;
}

static struct ledger_offset *offset_insert(struct ledger_topic *t, int32_t partition)
{
    uint32_t i = place_of(t, partition);
    if (t->offsets_n == t->capacity) {
        t->capacity = t->capacity == 0 ? 1 : 2 * t->capacity;
        ARRAY_RESIZE(t->offsets, t->capacity);
    }
    memmove(&t->offsets[i + 1], &t->offsets[i], (t->offsets_n - i) * sizeof *t->offsets);
    t->offsets_n++;
    t->offsets[i] = (struct ledger_offset){ .partition = partition };
    return &t->offsets[i];
}

static void put_offset(struct ledger *l, const struct coordinator_key_offset_commit *key,
                       const struct offset_commit_value *value)
{
    struct ledger_group *g = group_of(l, key->group_id);
    struct ledger_topic *t = topic_of(g, key->topic);
    struct ledger_offset *o = offset_at(t, key->partition);
    if (o == NULL) {
        o = offset_insert(t, key->partition);
        g->offsets_n++;
        l->offsets_n++;
    } else {
        l->bytes -= ledger_offset_bytes(g, t, o);
        text_free(o->metadata);
    }
    *o = (struct ledger_offset){
        .partition = key->partition,
        .leader_epoch = value->leader_epoch,
        .offset = value->offset,
        .commit_ms = value->commit_timestamp_ms,
        .expire_ms = value->expire_timestamp_ms,
        .topic_id = value->topic_id,
        .is_copy = value->is_copy,
        .is_provisional = value->is_provisional,
        .source_offset = value->source_offset,
        .partition_term = value->partition_term,
        .metadata = text_copy(value->metadata),
    };
    l->bytes += ledger_offset_bytes(g, t, o);
}

static void put_record(struct ledger *l, struct ledger_record **table, struct slice key,
                       struct slice value)
{
    struct ledger_record *r = record_at(*table, key);
    if (r != NULL) record_free(l, table, r);
    r = calloc(1, sizeof *r + key.n + value.n);
    ASSERT(r != NULL);
    uint8_t *bytes = (uint8_t *)(r + 1);
    memcpy(bytes, key.at, key.n);
    memcpy(bytes + key.n, value.at, value.n);
    r->key = slice_of(bytes, key.n);
    r->value = slice_of(bytes + key.n, value.n);
    HASH_ADD_KEYPTR(hh, *table, r->key.at, r->key.n, r);
    l->bytes += record_bytes(r);
}

static void erase_offset(struct ledger *l, struct ledger_group *g,
                         const struct coordinator_key_offset_commit *key)
{
    struct ledger_topic *t = topic_at(g, key->topic);
    struct ledger_offset *o = t != NULL ? offset_at(t, key->partition) : NULL;
    if (o == NULL) return;
    l->bytes -= ledger_offset_bytes(g, t, o);
    text_free(o->metadata);
    size_t i = (size_t)(o - t->offsets);
    memmove(o, o + 1, (t->offsets_n - i - 1) * sizeof *o);
    t->offsets_n--;
    g->offsets_n--;
    l->offsets_n--;
    if (t->offsets_n == 0) topic_free(l, g, t);
}

static void erase(struct ledger *l, struct slice group_id, const struct coordinator_key *key,
                  struct slice key_bytes)
{
    struct ledger_group *g = group_at(l, group_id);
    if (g == NULL) return;
    struct ledger_record *r = record_at(*table_of(g, key->kind), key_bytes);
    if (key->kind == COORDINATOR_KEY_OFFSET_COMMIT) erase_offset(l, g, &key->offset_commit);
    if (r != NULL) record_free(l, table_of(g, key->kind), r);
    group_free_if_empty(l, g);
}

static enum status put(struct ledger *l, const struct coordinator_key *key, struct slice key_bytes,
                       struct slice value_bytes)
{
    if (key->kind != COORDINATOR_KEY_OFFSET_COMMIT) {
        put_record(l, table_of(group_of(l, stored_group_id(key)), key->kind), key_bytes,
                   value_bytes);
        return STATUS_OK;
    }
    union stored_value v;
    enum status s = stored_value_decode(key->kind, value_bytes, NULL, &v);
    if (s == STATUS_OK) put_offset(l, &key->offset_commit, &v.offset);
    return s;
}

static enum status decode_key(struct slice bytes, struct coordinator_key *key)
{
    struct reader r = reader_of(bytes);
    coordinator_key_decode(&r, 0, NULL, key);
    return reader_done(&r);
}

static enum status apply_mark(struct ledger *l, const struct coordinator_key *key,
                              struct slice value)
{
    union stored_value v = { .mark.mark = MIRROR_MARK_NONE };
    if (key->mirror_mark.mirror == 0) return STATUS_MALFORMED;
    enum status s =
        slice_is_null(value) ? STATUS_OK : stored_value_decode(key->kind, value, NULL, &v);
    if (s == STATUS_OK)
        mirror_marks_set(&l->marks, key->mirror_mark.mirror, key->mirror_mark.group_id, v.mark);
    return s;
}

static enum status apply_record(struct ledger *l, struct slice key_bytes, struct slice value)
{
    struct coordinator_key key;
    enum status s = decode_key(key_bytes, &key);
    if (s != STATUS_OK) return s;
    if (key.kind == COORDINATOR_KEY_MIRROR_MARK) return apply_mark(l, &key, value);
    struct ledger_group *g = group_at(l, stored_group_id(&key));
    struct pending_key *outdated = g != NULL ? pending_offsets_find(g->pending, key_bytes) : NULL;
    if (outdated != NULL) pending_offsets_remove_key(&l->pending, outdated);
    if (!slice_is_null(value)) return put(l, &key, key_bytes, value);
    erase(l, stored_group_id(&key), &key, key_bytes);
    return STATUS_OK;
}

/* ---- transactions ---- */

static enum status apply_pending(struct ledger *l, int64_t producer_id, struct slice key_bytes,
                                 struct slice value)
{
    struct coordinator_key key;
    union stored_value checked;
    enum status s = decode_key(key_bytes, &key);
    if (s != STATUS_OK) return s;
    if (key.kind != COORDINATOR_KEY_OFFSET_COMMIT) return STATUS_MALFORMED;
    s = stored_value_decode(key.kind, value, NULL, &checked);
    if (s != STATUS_OK) return s;
    struct ledger_group *g = group_of(l, key.offset_commit.group_id);
    pending_offsets_add(&l->pending, &g->pending, producer_id, key_bytes, value);
    return STATUS_OK;
}

static void end_pending(struct ledger *l, struct pending_value *v, enum txn_outcome outcome)
{
    struct coordinator_key key;
    enum status s = decode_key(v->key->key, &key);
    ASSERT(s == STATUS_OK); /* apply_pending checked the record */
    struct ledger_group *g = group_at(l, key.offset_commit.group_id);
    if (outcome == TXN_COMMIT) {
        s = put(l, &key, v->key->key, v->value);
        ASSERT(s == STATUS_OK);
        pending_offsets_remove_through(&l->pending, v);
    } else {
        pending_offsets_remove(&l->pending, v);
    }
    group_free_if_empty(l, g);
}

static enum status apply_marker(struct ledger *l, const struct record_batch *b)
{
    struct txn_marker marker;
    enum status s = txn_marker_parse(b, &marker);
    if (s != STATUS_OK) return s;
    struct pending_value *v;
    while ((v = pending_offsets_first_of(&l->pending, marker.producer_id)) != NULL)
        end_pending(l, v, marker.outcome);
    return STATUS_OK;
}

/* ---- one batch ---- */

enum status ledger_apply(struct ledger *l, const struct record_batch *b)
{
    struct record_iterator it;
    struct record r;
    if (record_batch_is_marker(b)) return apply_marker(l, b);
    if (record_batch_codec(b) != CODEC_NONE) return STATUS_MALFORMED;
    record_iterator_init(&it, b, b->records);
    while (record_next(&it, &r)) {
        enum status s = record_batch_is_transactional(b)
                            ? apply_pending(l, b->producer_id, r.key, r.value)
                            : apply_record(l, r.key, r.value);
        if (s != STATUS_OK) return s;
    }
    return it.status;
}

/* ---- as it was ---- */

/* A topic's offsets of one consumer group, or a record; in the order in which the ledger has them. */
struct frozen_part {
    struct frozen_part *next;
    struct slice group_id, topic;
    struct ledger_offset *offsets; /* NULL: a record */
    uint32_t offsets_n;
    struct slice key, value;
    bool is_pending; /* the record belongs to the open transaction of producer_id */
    int64_t producer_id;
};

struct frozen {
    struct arena memory;
    struct frozen_part *parts, **end;
};

static struct frozen_part *freeze_part(struct frozen *f, struct slice group_id)
{
    struct frozen_part *x = *f->end = arena_alloc(&f->memory, sizeof *x);
    f->end = &x->next;
    x->group_id = group_id;
    return x;
}

static void freeze_topic(struct frozen *f, struct slice group_id, const struct ledger_topic *t)
{
    struct frozen_part *x = freeze_part(f, group_id);
    x->topic = arena_slice(&f->memory, t->name);
    x->offsets_n = t->offsets_n;
    x->offsets = arena_array(&f->memory, t->offsets_n, sizeof *x->offsets);
    memcpy(x->offsets, t->offsets, t->offsets_n * sizeof *x->offsets);
    for (uint32_t i = 0; i < t->offsets_n; i++)
        if (t->offsets[i].metadata.n > 0)
            x->offsets[i].metadata = arena_slice(&f->memory, t->offsets[i].metadata);
}

static void freeze_records(struct frozen *f, struct slice group_id,
                           const struct ledger_record *table)
{
    for (const struct ledger_record *r = table; r != NULL; r = r->hh.next) {
        struct frozen_part *x = freeze_part(f, group_id);
        x->key = arena_slice(&f->memory, r->key);
        x->value = arena_slice(&f->memory, r->value);
    }
}

static void freeze_pending(struct frozen *f, struct slice group_id, const struct pending_key *k)
{
    LIST_FOR_EACH(node, &k->values)
    {
        const struct pending_value *v = LIST_ENTRY(node, struct pending_value, of_key);
        struct frozen_part *x = freeze_part(f, group_id);
        x->key = arena_slice(&f->memory, k->key);
        x->value = arena_slice(&f->memory, v->value);
        x->is_pending = true;
        x->producer_id = v->producer_id;
    }
}

static void freeze_mark(struct frozen *f, uint64_t mirror, const struct marked_group *g)
{
    struct mirror_mark_value value = g->value;
    struct stored s = { { COORDINATOR_KEY_MIRROR_MARK, .mirror_mark = { g->id, mirror } }, &value };
    struct writer w;
    writer_init(&w, NULL);
    coordinator_key_encode(&w, 0, &s.key);
    size_t key_bytes = w.size_bytes;
    stored_value_encode(&w, &s);
    struct buf *both = writer_finish_buf(&w);
    ASSERT(both != NULL);
    struct slice copy = arena_slice(&f->memory, buf_slice(both));
    struct frozen_part *x = freeze_part(f, SLICE_NULL);
    x->key = slice_of(copy.at, key_bytes);
    x->value = slice_of(copy.at + key_bytes, copy.n - key_bytes);
    buf_unref(both);
}

static void *freeze(const void *content)
{
    const struct ledger *l = content;
    struct frozen *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    arena_init(&f->memory, SIZE_MAX); /* it is as large as the ledger */
    f->end = &f->parts;
    for (const struct ledger_group *g = l->groups; g != NULL; g = g->hh.next) {
        struct slice id = arena_slice(&f->memory, g->id);
        for (const struct ledger_topic *t = g->topics; t != NULL; t = t->hh.next)
            freeze_topic(f, id, t);
        freeze_records(f, id, g->records);
        freeze_records(f, id, g->starts);
        /* They come last, because loading a committed offset would discard them. */
        for (const struct pending_key *k = g->pending; k != NULL; k = k->hh.next)
            freeze_pending(f, id, k);
    }
    for (uint64_t mirror = 0; (mirror = mirror_marks_next_mirror(&l->marks, mirror)) != 0;)
        for (const struct marked_group *g = NULL;
             (g = mirror_marks_next(&l->marks, mirror, g)) != NULL;)
            freeze_mark(f, mirror, g);
    return f;
}

/* ---- as bytes: the records that would make it, key and value, each with its length in front ---- */

static void save_offset(struct writer *w, const struct frozen_part *x,
                        const struct ledger_offset *o)
{
    struct offset_commit_value value = { .offset = o->offset,
                                         .leader_epoch = o->leader_epoch,
                                         .metadata = o->metadata,
                                         .commit_timestamp_ms = o->commit_ms,
                                         .expire_timestamp_ms = o->expire_ms,
                                         .topic_id = o->topic_id,
                                         .is_copy = o->is_copy,
                                         .is_provisional = o->is_provisional,
                                         .partition_term = o->partition_term,
                                         .source_offset = o->source_offset };
    struct stored s = { .key = { .kind = COORDINATOR_KEY_OFFSET_COMMIT,
                                 .offset_commit = { x->group_id, x->topic, o->partition } },
                        .value = &value };
    struct writer_mark mark = writer_reserve_int32(w);
    coordinator_key_encode(w, 0, &s.key);
    writer_patch_size(w, &mark);
    mark = writer_reserve_int32(w);
    stored_value_encode(w, &s);
    writer_patch_size(w, &mark);
}

static void save_part(struct writer *w, const struct frozen_part *x)
{
    for (uint32_t i = 0; i < x->offsets_n; i++) save_offset(w, x, &x->offsets[i]);
    if (x->offsets != NULL) return;
    struct writer_mark mark = writer_reserve_int32(w);
    if (x->is_pending) {
        write_int16(w, SAVED_PENDING_KIND);
        write_int64(w, x->producer_id);
    }
    write_raw(w, x->key);
    writer_patch_size(w, &mark);
    write_bytes(w, WIRE_CLASSIC, x->value);
}

static struct buf *save(void *take_frozen)
{
    struct frozen *f = take_frozen;
    struct writer w;
    writer_init(&w, NULL);
    for (const struct frozen_part *x = f->parts; x != NULL; x = x->next) save_part(&w, x);
    struct buf *out = writer_finish_buf(&w);
    ASSERT(out != NULL);
    arena_close(&f->memory);
    free(f);
    return out;
}

static enum status load_record(struct ledger *l, struct slice key, struct slice value)
{
    struct reader r = reader_of(key);
    if (read_int16(&r) != SAVED_PENDING_KIND) return apply_record(l, key, value);
    int64_t producer_id = read_int64(&r);
    return reader_ok(&r) ? apply_pending(l, producer_id, read_rest(&r), value) : r.status;
}

static enum status load(void *content, struct slice bytes)
{
    struct reader r = reader_of(bytes);
    while (reader_left(&r) > 0 && reader_ok(&r)) {
        struct slice key = read_bytes(&r, WIRE_CLASSIC);
        struct slice value = read_bytes(&r, WIRE_CLASSIC);
        enum status s = reader_ok(&r) ? load_record(content, key, value) : r.status;
        if (s != STATUS_OK) return s;
    }
    return reader_done(&r);
}

static void *begin(void *owner, struct partition *p)
{
    return ledger_new();
}

static void end(void *content)
{
    ledger_free(content);
}

static enum status apply(void *content, const struct record_batch *b)
{
    return ledger_apply(content, b);
}

static bool is_own_topic(struct uuid topic_id)
{
    return internal_topic_of(topic_id) == INTERNAL_TOPIC_CONSUMER_OFFSETS;
}

const struct extension_type ledger_content = {
    .section = SECTION_TRAILER,
    .is_always_attached = is_own_topic,
    .create = begin,
    .destroy = end,
    .apply_batch = apply,
    .freeze = freeze,
    .save_frozen = save,
    .load = load,
};
