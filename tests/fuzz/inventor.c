#include "tests/fuzz/inventor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/base/rng.h"
#include "common/compress/recompress.h"
#include "proto/record.h"
#include "tests/fuzz/shape.h"

enum { HEARD_MAX = 4, HEARD_BYTES = 96, MANY = 40, RECORDS_MAX = 4 };

/* A number as int64_t, a uuid, or a text. */
struct heard {
    uint8_t bytes[HEARD_BYTES];
    size_t n;
};

struct inventor {
    struct rng dice;
    struct arena arena;
    int64_t wall_ms;
    uint64_t odd_one_in;                         /* values of this message; 0: none */
    bool had_many;                               /* one long array in a message is enough */
    struct heard heard[SUBJECTS_MAX][HEARD_MAX]; /* the newest first */
    size_t heard_n[SUBJECTS_MAX];
};

/* What all of proto's arrays look like. */
struct array {
    uint8_t *at;
    uint32_t n;
    bool is_null;
};

#define ONE_OF(v, table) (table)[inventor_dice(v, sizeof(table) / sizeof *(table))]

/* ---- life ---- */

struct inventor *inventor_new(void)
{
    struct inventor *v = calloc(1, sizeof *v);
    ASSERT(v != NULL);
    return v;
}

void inventor_free(struct inventor *v)
{
    arena_close(&v->arena);
    free(v);
}

void inventor_begin(struct inventor *v, uint64_t seed, int64_t wall_ms)
{
    static const uint64_t odds[] = { 0, 0, 0, 24, 12, 5 };
    arena_close(&v->arena);
    arena_init(&v->arena, MIB(64));
    v->dice.state = seed;
    v->wall_ms = wall_ms;
    v->odd_one_in = ONE_OF(v, odds);
    v->had_many = false;
}

uint64_t inventor_dice(struct inventor *v, uint64_t below)
{
    return rng_below(&v->dice, below);
}

static bool one_in(struct inventor *v, uint64_t n)
{
    return n != 0 && inventor_dice(v, n) == 0;
}

static bool is_odd(struct inventor *v)
{
    return one_in(v, v->odd_one_in);
}

static const struct shape *shape_of(const struct message_type *type)
{
    for (const struct shape *const *s = shapes; *s != NULL; s++)
        if (strcmp((*s)->name, type->name) == 0) return *s;
    UNREACHABLE();
}

static struct slice keep(struct inventor *v, struct buf *take_b)
{
    struct slice kept = take_b != NULL ? arena_slice(&v->arena, buf_slice(take_b)) : SLICE_NULL;
    buf_unref(take_b);
    return kept;
}

/* ---- single values ---- */

static int64_t number_get(const void *at, size_t size_bytes)
{
    switch (size_bytes) {
    case 1: return *(const int8_t *)at;
    case 2: return *(const int16_t *)at;
    case 4: return *(const int32_t *)at;
    default: return *(const int64_t *)at;
    }
}

static void number_put(void *at, size_t size_bytes, int64_t n)
{
    switch (size_bytes) {
    case 1: *(int8_t *)at = (int8_t)n; break;
    case 2: *(int16_t *)at = (int16_t)n; break;
    case 4: *(int32_t *)at = (int32_t)n; break;
    default: *(int64_t *)at = n; break;
    }
}

static const char *usual(struct inventor *v, const struct subject *s)
{
    return s->usual[inventor_dice(v, s->usual_n)];
}

/* NULL: this time a usual one. */
static const struct heard *recall(struct inventor *v, const struct subject *s)
{
    if (s == NULL || !s->is_heard || v->heard_n[s->number] == 0 || one_in(v, 4)) return NULL;
    return &v->heard[s->number][one_in(v, 2) ? 0 : inventor_dice(v, v->heard_n[s->number])];
}

static int64_t odd_number(struct inventor *v, size_t size_bytes)
{
    int64_t max = INT64_MAX >> (64 - 8 * size_bytes);
    const int64_t borders[] = { 0, 1, -1, -2, 7, max, max, max - 1, max / 2, -max, -max - 1 };
    return ONE_OF(v, borders);
}

static int64_t make_number(struct inventor *v, const struct field *f, int64_t by_default)
{
    const struct heard *h = recall(v, f->subject);
    if (is_odd(v)) return odd_number(v, f->size_bytes);
    if (h != NULL) return number_get(h->bytes, sizeof(int64_t));
    if (f->subject != NULL) return strtoll(usual(v, f->subject), NULL, 10);
    return one_in(v, 5) ? (int64_t)inventor_dice(v, 4) : by_default;
}

static struct uuid make_uuid(struct inventor *v, const struct field *f)
{
    const struct heard *h = recall(v, f->subject);
    struct uuid id = { { 0 } };
    if (is_odd(v))
        memset(id.bytes, one_in(v, 2) ? 0 : 0xff, sizeof id.bytes);
    else if (h != NULL)
        memcpy(id.bytes, h->bytes, sizeof id.bytes);
    else if (f->subject != NULL)
        memset(id.bytes, atoi(usual(v, f->subject)), sizeof id.bytes);
    return id;
}

static struct slice odd_text(struct inventor *v)
{
    static const char *const texts[] = { "", "..", "../t", "%s%n", "\xff\xc0", "'\"\\\n", "-1" };
    static const size_t lengths[] = { 64, 249, 250, 255, 256, 4097, INT16_MAX - 20, INT16_MAX };
    if (one_in(v, 8)) return SLICE_NULL;
    if (one_in(v, 8)) return slice_of("t\0u", 3);
    if (one_in(v, 2)) return slice_of_text(ONE_OF(v, texts));
    size_t n = ONE_OF(v, lengths);
    return slice_of(memset(arena_alloc(&v->arena, n), 'x', n), n);
}

/* "<name>". One that has versions says in front which it is. */
static struct slice make_inner(struct inventor *v, const char *name)
{
    const struct message_type *type =
        message_type_find(arena_text(&v->arena, slice_of(name + 1, strlen(name) - 2)));
    int16_t version = (int16_t)inventor_dice(v, (uint64_t)type->version_max + 1);
    struct writer w;
    writer_init(&w, NULL);
    if (type->version_max > 0) write_int16(&w, is_odd(v) ? (int16_t)odd_number(v, 2) : version);
    type->encode(&w, version, inventor_make(v, type, version, 0));
    return keep(v, writer_finish_buf(&w));
}

static struct slice make_text(struct inventor *v, const struct field *f, struct slice by_default)
{
    const struct heard *h = recall(v, f->subject);
    if (is_odd(v)) return odd_text(v);
    if (h != NULL) return arena_slice(&v->arena, slice_of(h->bytes, h->n));
    if (f->subject == NULL) return by_default;
    const char *text = usual(v, f->subject);
    if (text == NULL) return SLICE_NULL;
    return text[0] == '<' ? make_inner(v, text) : slice_of_text(text);
}

/* ---- a batch, whose checksum holds whatever else does not ---- */

static int64_t or_odd(struct inventor *v, size_t size_bytes, int64_t sensible)
{
    return is_odd(v) ? odd_number(v, size_bytes) : sensible;
}

static struct slice make_plain_records(struct inventor *v, uint32_t n)
{
    static const char *const keys[] = { "a", "b", "c" };
    struct writer w;
    writer_init(&w, NULL);
    for (uint32_t i = 0; i < n; i++) {
        struct record r = { .timestamp_ms = or_odd(v, 8, i) };
        r.key = is_odd(v) ? odd_text(v) : slice_of_text(ONE_OF(v, keys));
        r.value = one_in(v, 4) ? SLICE_NULL : is_odd(v) ? odd_text(v) : slice_of_text("value");
        record_encode(&w, &r, 0, (uint32_t)or_odd(v, 4, i));
    }
    return keep(v, writer_finish_buf(&w));
}

static struct record_batch_options make_producer(struct inventor *v)
{
    struct record_batch_options o = RECORD_BATCH_PLAIN;
    if (one_in(v, 2)) return o;
    o.producer_id = or_odd(v, 8, one_in(v, 4));
    o.producer_epoch = (int16_t)or_odd(v, 2, one_in(v, 4));
    o.base_sequence = (int32_t)or_odd(v, 4, (int64_t)inventor_dice(v, RECORDS_MAX));
    return o;
}

static struct records make_records(struct inventor *v)
{
    uint32_t n = one_in(v, 2) ? 1 : 1 + (uint32_t)inventor_dice(v, RECORDS_MAX);
    struct record_batch_options o = make_producer(v);
    struct piece *piece = arena_alloc(&v->arena, sizeof *piece);
    struct recompressed encoded;
    o.attributes = one_in(v, 4) ? (uint16_t)inventor_dice(v, DECOMPRESS_ZSTD + 1) : 0;
    ASSERT(recompress(o.attributes, make_plain_records(v, n), SLICE_NULL, &encoded) == STATUS_OK);
    if (is_odd(v)) o.attributes ^= (uint16_t)(1u << inventor_dice(v, 8));
    int64_t base_ms = or_odd(v, 8, v->wall_ms), max_ms = or_odd(v, 8, v->wall_ms + n - 1);
    if (is_odd(v)) n = one_in(v, 2) ? n + 1 : INT32_MAX;
    piece->slice = keep(v, record_batch_around(NULL, encoded.bytes, n, base_ms, max_ms, o));
    recompressed_close(&encoded);
    return records_of(piece);
}

/* ---- structs ---- */

static void make_struct(struct inventor *v, const struct shape *s, int16_t version, int kind,
                        uint8_t *x);

static void make_one(struct inventor *v, const struct field *f, int16_t version, void *at)
{
    switch (f->type) {
    case FIELD_BOOL: *(bool *)at ^= one_in(v, 4); break;
    case FIELD_NUMBER:
        number_put(at, f->size_bytes, make_number(v, f, number_get(at, f->size_bytes)));
        break;
    case FIELD_ENUM: number_put(at, f->size_bytes, atoi(usual(v, f->subject))); break;
    case FIELD_UUID: *(struct uuid *)at = make_uuid(v, f); break;
    case FIELD_TEXT: *(struct slice *)at = make_text(v, f, *(struct slice *)at); break;
    case FIELD_RECORDS: *(struct records *)at = make_records(v); break;
    case FIELD_STRUCT: make_struct(v, f->shape, version, 0, at); break;
    case FIELD_POINTER:
        if (one_in(v, 2)) break;
        *(void **)at = arena_alloc(&v->arena, f->size_bytes);
        make_struct(v, f->shape, version, 0, *(void **)at);
        break;
    }
}

static void make_array(struct inventor *v, const struct field *f, int16_t version, void *at)
{
    static const uint32_t counts[] = { 0, 0, 1, 1, 1, 1, 1, 1, 2, 2, 3 };
    struct array a = { .is_null = version >= f->null_from && one_in(v, 4) };
    bool is_empty = a.is_null || (version >= f->null_from && one_in(v, 3));
    if (!is_empty) a.n = !v->had_many && is_odd(v) && one_in(v, 3) ? MANY : ONE_OF(v, counts);
    v->had_many |= a.n == MANY;
    a.at = arena_array(&v->arena, a.n, f->size_bytes);
    for (uint32_t i = 0; i < a.n; i++) make_one(v, f, version, a.at + i * f->size_bytes);
    memcpy(at, &a, sizeof a);
}

static bool is_other_member(const struct shape *s, const struct field *f, const uint8_t *x)
{
    return f->kind != 0 && f->kind != number_get(x, s->fields->size_bytes);
}

static void make_struct(struct inventor *v, const struct shape *s, int16_t version, int kind,
                        uint8_t *x)
{
    s->init(x);
    for (size_t i = 0; i < s->fields_n; i++) {
        const struct field *f = &s->fields[i];
        if (version < f->version_min || version > f->version_max || is_other_member(s, f, x))
            continue;
        if (i == 0 && kind != 0)
            number_put(x, f->size_bytes, kind);
        else if (f->is_array)
            make_array(v, f, version, x + f->position);
        else
            make_one(v, f, version, x + f->position);
    }
}

void *inventor_make(struct inventor *v, const struct message_type *type, int16_t version, int kind)
{
    void *x = arena_alloc(&v->arena, type->size_bytes);
    make_struct(v, shape_of(type), version, kind, x);
    return x;
}

/* ---- hearing ---- */

static void remember(struct inventor *v, const struct subject *s, struct slice value)
{
    if (s == NULL || !s->is_heard || value.n == 0 || value.n > HEARD_BYTES) return;
    struct heard *all = v->heard[s->number];
    size_t *n = &v->heard_n[s->number], i = 0;
    while (i < *n && !slice_equal(value, slice_of(all[i].bytes, all[i].n))) i++;
    if (i == *n && *n < HEARD_MAX) ++*n;
    memmove(all + 1, all, (i < HEARD_MAX ? i : HEARD_MAX - 1) * sizeof *all);
    memcpy(all->bytes, value.at, all->n = value.n);
}

static void hear_struct(struct inventor *v, const struct shape *s, const uint8_t *x);

/* Zero and less are what an answer has that refuses. */
static void hear_one(struct inventor *v, const struct field *f, const void *at)
{
    int64_t n = f->type == FIELD_NUMBER ? number_get(at, f->size_bytes) : 0;
    if (n > 0) remember(v, f->subject, slice_of(&n, sizeof n));
    if (f->type == FIELD_UUID && !uuid_is_zero(*(const struct uuid *)at))
        remember(v, f->subject, slice_of(at, f->size_bytes));
    if (f->type == FIELD_TEXT) remember(v, f->subject, *(const struct slice *)at);
    if (f->type == FIELD_STRUCT) hear_struct(v, f->shape, at);
    if (f->type == FIELD_POINTER && *(void *const *)at != NULL)
        hear_struct(v, f->shape, *(void *const *)at);
}

static void hear_struct(struct inventor *v, const struct shape *s, const uint8_t *x)
{
    for (size_t i = 0; i < s->fields_n; i++) {
        const struct field *f = &s->fields[i];
        struct array a = { .n = 0 };
        if (is_other_member(s, f, x)) continue;
        if (f->is_array)
            memcpy(&a, x + f->position, sizeof a);
        else
            hear_one(v, f, x + f->position);
        for (uint32_t j = 0; j < a.n; j++) hear_one(v, f, a.at + j * f->size_bytes);
    }
}

void inventor_hear(struct inventor *v, const struct message_type *type, const void *x)
{
    hear_struct(v, shape_of(type), x);
}

void inventor_print(const struct message_type *type, int16_t version, const void *x)
{
    struct dump d;
    if (getenv("SIM_PRINT") == NULL) return;
    dump_init(&d);
    type->dump(&d, version, x);
    fprintf(stderr, "%s v%d %s\n", type->name, version, d.text);
    dump_close_text(&d);
}
