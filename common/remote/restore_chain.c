#include "common/remote/restore_chain.h"

#include "common/remote/object_format.h"

bool restore_listing_add(struct restore_listing *listing, struct remote_partition p,
                         const struct bucket_object *listed)
{
    struct remote_key key;
    if (listing->objects.n + listing->markers.n + listing->holes.n >= RESTORE_KEYS_MAX)
        return false;
    if (!remote_key_parse(p, listed->key, &key)) return true;
    if (key.kind == REMOTE_KEY_MARKER) ARRAY_APPEND(&listing->markers, key.marker);
    if (key.kind == REMOTE_KEY_OBJECT && listed->size_bytes == 0 && key.object.term == 0 &&
        key.object.nonce == 0)
        ARRAY_APPEND(&listing->holes, key.object);
    if (key.kind == REMOTE_KEY_OBJECT && listed->size_bytes > REMOTE_TRAILER_BYTES &&
        listed->size_bytes <= UINT32_MAX) {
        key.object.size_bytes = (uint32_t)listed->size_bytes;
        key.object.is_final = true;
        ARRAY_APPEND(&listing->objects, key.object);
    }
    return true;
}

void restore_listing_close(struct restore_listing *listing)
{
    ARRAY_FREE(&listing->objects);
    ARRAY_FREE(&listing->markers);
    ARRAY_FREE(&listing->holes);
}

void restore_chain_close(struct restore_chain *chain)
{
    ARRAY_FREE(&chain->objects);
}

struct remote_object restore_hole(uint64_t generation, uint64_t first_offset, uint64_t end_offset)
{
    ASSERT(first_offset < end_offset);
    return (struct remote_object){ .generation = generation,
                                   .first_offset = first_offset,
                                   .end_offset = end_offset,
                                   .is_untimed = true,
                                   .is_final = true };
}

static int compare(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

/* Of equal ranges, the one from the latest term comes last. It may be the repair of the others. */
static int by_position(const void *a, const void *b)
{
    const struct remote_object *x = a, *y = b;
    int order = compare(x->generation, y->generation);
    if (order == 0) order = compare(x->first_offset, y->first_offset);
    if (order == 0) order = compare(x->term, y->term);
    return order != 0 ? order : compare(x->nonce, y->nonce);
}

static int by_age(const void *a, const void *b)
{
    const struct remote_marker *x = a, *y = b;
    int order = compare(x->generation, y->generation);
    return order != 0 ? order : compare(x->log_start_offset, y->log_start_offset);
}

/* Leaves one marker for each generation, and replaces its first offset with the offset below which
 * the generation counts. A restore with losses lowers its first offset at the first write. */
static void find_limits(struct restore_listing *listing)
{
    struct remote_marker *markers = listing->markers.at;
    size_t n = 0;
    for (size_t i = 0; i < listing->markers.n; i++) {
        struct remote_marker marker = markers[i];
        if (n > 0 && markers[n - 1].generation == marker.generation) {
            n--;
            if (markers[n].first_offset < marker.first_offset)
                marker.first_offset = markers[n].first_offset;
        }
        markers[n++] = marker;
    }
    listing->markers.n = n;
    for (uint64_t limit = UINT64_MAX; n-- > 0;) {
        uint64_t first_offset = markers[n].first_offset;
        markers[n].first_offset = limit;
        if (first_offset < limit) limit = first_offset;
    }
}

static void take(struct restore_chain *chain, const struct remote_object *o, uint64_t limit)
{
    while (chain->objects.n > 0 &&
           chain->objects.at[chain->objects.n - 1].first_offset >= o->first_offset)
        chain->objects.n--;
    ARRAY_APPEND(&chain->objects, *o);
    chain->end_offset = o->end_offset < limit ? o->end_offset : limit;
}

static void note_gap(struct restore_chain *chain, uint64_t from_offset, uint64_t end_offset)
{
    if (chain->missing_end_offset == 0) chain->missing_end_offset = from_offset;
    if (end_offset > chain->lost_end_offset) chain->lost_end_offset = end_offset;
}

static bool is_listed_hole(const struct restore_listing *listing, const struct remote_object *gap)
{
    uint64_t covered = gap->first_offset;
    for (size_t i = 0; i < listing->holes.n && covered < gap->end_offset; i++) {
        const struct remote_object *hole = &listing->holes.at[i];
        if (hole->generation == gap->generation && hole->first_offset <= covered &&
            hole->end_offset > covered)
            covered = hole->end_offset;
    }
    return covered >= gap->end_offset;
}

static bool may_skip(const struct restore_chain *chain, const struct restore_listing *listing,
                     const struct remote_object *gap, enum restore_gaps gaps)
{
    size_t n = chain->objects.n;
    while (n > 0 && restore_is_hole(&chain->objects.at[n - 1])) n--;
    return gaps == RESTORE_GAPS_SKIP_ALL || (gaps == RESTORE_GAPS_SKIP_LEADING && n == 0) ||
           is_listed_hole(listing, gap);
}

/* Of the objects that hold the chain's end, the one that reaches furthest is taken. `marker` is one
 * that find_limits has left. */
static void follow_generation(struct restore_chain *chain, const struct restore_listing *listing,
                              const struct remote_object *objects, size_t n,
                              const struct remote_marker *marker, enum restore_gaps gaps)
{
    uint64_t limit = marker->first_offset;
    size_t i = 0;
    while (chain->missing_end_offset == 0 && chain->end_offset < limit &&
           chain->objects.n < CHAIN_OBJECTS_MAX) {
        const struct remote_object *best = NULL;
        for (; i < n && objects[i].first_offset <= chain->end_offset; i++)
            if (best == NULL || objects[i].end_offset >= best->end_offset) best = &objects[i];
        if (best != NULL && best->end_offset > chain->end_offset) {
            take(chain, best, limit);
            continue;
        }
        uint64_t next = i < n && objects[i].first_offset < limit ? objects[i].first_offset : limit;
        if (next == UINT64_MAX) break;
        const struct remote_object hole = restore_hole(marker->generation, chain->end_offset, next);
        if (!may_skip(chain, listing, &hole, gaps)) break;
        chain->has_new_hole |= !is_listed_hole(listing, &hole);
        take(chain, &hole, limit);
    }
    for (; i < n && objects[i].first_offset < limit; i++) {
        uint64_t end_offset = objects[i].end_offset < limit ? objects[i].end_offset : limit;
        if (end_offset <= chain->end_offset) continue;
        bool is_beyond = objects[i].first_offset > chain->end_offset;
        note_gap(chain, is_beyond ? objects[i].first_offset : end_offset, end_offset);
    }
    if (limit != UINT64_MAX && chain->end_offset < limit) note_gap(chain, limit, limit);
}

/* Whatever removes the oldest objects also removes the oldest marker. It can be assumed if only one
 * generation precedes the remaining markers. Without a successor, that generation may also be an
 * unfinished copy of a compacted log, so the operator must choose to use it. */
static bool may_assume_marker(const struct restore_listing *listing, enum restore_gaps gaps)
{
    const struct remote_object *objects = listing->objects.at;
    bool has_successor = listing->markers.n > 0;
    size_t n = listing->objects.n;
    while (has_successor && n > 0 && objects[n - 1].generation >= listing->markers.at[0].generation)
        n--;
    return n > 0 && objects[0].generation == objects[n - 1].generation &&
           (has_successor ? gaps >= RESTORE_GAPS_SKIP_LEADING : gaps == RESTORE_GAPS_SKIP_ALL);
}

/* A generation's first object can reach the bucket before the marker that lowers its first offset. */
static void lower_to_first_objects(struct restore_listing *limits,
                                   const struct remote_object *objects, size_t n)
{
    for (size_t g = 0, i = 0; g < limits->markers.n; g++) {
        struct remote_marker *m = &limits->markers.at[g];
        while (i < n && objects[i].generation < m->generation) i++;
        if (i < n && objects[i].generation == m->generation &&
            objects[i].first_offset < m->first_offset)
            m->first_offset = objects[i].first_offset;
    }
}

/* For retention, a hole is as old as the object after it. */
static void add_up(struct restore_chain *chain)
{
    int64_t later_ms = 0;
    for (size_t i = chain->objects.n; i-- > 0;) {
        struct remote_object *o = &chain->objects.at[i];
        if (restore_is_hole(o)) {
            o->max_timestamp_ms = later_ms;
            continue;
        }
        later_ms = o->max_timestamp_ms;
        chain->size_bytes += o->size_bytes;
        if (later_ms > chain->max_timestamp_ms) chain->max_timestamp_ms = later_ms;
    }
}

struct restore_chain restore_chain_bridge(struct restore_listing *listing, enum restore_gaps gaps)
{
    struct restore_chain chain = { .max_timestamp_ms = -1 };
    struct restore_listing limits = { .markers.n = 0 };
    const struct remote_object *objects = listing->objects.at;
    size_t n = listing->objects.n;
    if (listing->markers.n > 0)
        qsort(listing->markers.at, listing->markers.n, sizeof *listing->markers.at, by_age);
    if (n > 0) {
        qsort(listing->objects.at, n, sizeof *objects, by_position);
        chain.newest_generation = objects[n - 1].generation;
        if (may_assume_marker(listing, gaps))
            ARRAY_APPEND(&limits.markers,
                         (struct remote_marker){ .generation = objects[0].generation });
    }
    for (size_t i = 0; i < listing->markers.n; i++)
        ARRAY_APPEND(&limits.markers, listing->markers.at[i]);
    if (limits.markers.n == 0) {
        for (size_t i = 0; i < n; i++)
            note_gap(&chain, objects[i].end_offset, objects[i].end_offset);
        return chain;
    }
    lower_to_first_objects(&limits, objects, n);
    find_limits(&limits);
    const struct remote_marker *newest = &limits.markers.at[limits.markers.n - 1];
    if (newest->generation > chain.newest_generation) chain.newest_generation = newest->generation;
    chain.first_offset = chain.end_offset = newest->log_start_offset;
    for (size_t g = 0, end = 0; g < limits.markers.n; g++) {
        const struct remote_marker *marker = &limits.markers.at[g];
        while (end < n && objects[end].generation < marker->generation) end++;
        size_t first = end;
        while (end < n && objects[end].generation == marker->generation) end++;
        follow_generation(&chain, listing, first < end ? &objects[first] : NULL, end - first,
                          marker, gaps);
    }
    restore_listing_close(&limits);
    add_up(&chain);
    return chain;
}

struct restore_chain restore_chain_choose(struct restore_listing *listing)
{
    return restore_chain_bridge(listing, RESTORE_GAPS_SKIP_LISTED);
}
