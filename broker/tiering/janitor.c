/* The leader's housekeeping in the bucket. It sends one request at a time, apart from the uploads:
 *
 * 1. Write the marker, which tells a restore the log start offset, and the empty objects of holes
 *    and of a gap that the uploads have not passed (partition_gap.h).
 *    A new log start waits until the bucket has the records that all topics had by then.
 * 2. Delete what has left the manifest, once a later marker exists and remote.delete_after has
 *    passed. That time is for the reads and restores that still use it.
 * 3. List the partition soon after the election, and then every remote.list_every. Objects of the
 *    manifest that the listing lacks count as damaged. Orphans go to step 2 only on evidence that the
 *    manifest is the newest, because this leader may run from a snapshot.
 *
 * Each step backs off by itself. The queue of step 2 is lost with the leadership, and the next
 * leader's listing finds its objects again.
 *
 * In step 3, the leader deletes orphans only if all of this holds:
 *
 * - Every voter has accepted an entry of its term, which a newer snapshot refuses to do.
 * - The listing has no upload of records that its log lacks.
 * - The manifest's own objects for those offsets are intact.
 *
 * Until it has listed the partition, the leader keeps the local records of inherited objects,
 * unless a disk is low, because a later merge or purge may have deleted those objects. It
 * removes the marker of an abandoned generation that would hide objects of the manifest from a
 * restore, and replaces a missing one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/partition/partition_gap.h"
#include "broker/tiering/tiering_backup.h"
#include "broker/tiering/tiering_impl.h"
#include "common/base/barrier.h"
#include "common/remote/bucket_node.h"

enum {
    REQUESTS_MAX = 4,          /* of all partitions */
    LISTING_INTERVAL_MS = 200, /* between the starts of two partitions' listings */
    RELIST_MIN_MS = 1000,
    GARBAGE_MAX = 2 * CHAIN_OBJECTS_MAX, /* further keys wait for a listing */
};

#define NEVER UINT64_MAX

enum task {
    TASK_MARK,
    TASK_MARK_EARLIER,
    TASK_MARK_GAP,
    TASK_MARK_HOLE,
    TASK_LIST,
    TASK_DELETE,
    TASKS
};

struct garbage {
    struct remote_key key;
    uint64_t since_ms;
    bool is_urgent;
};

struct listing {
    char after[BUCKET_KEY_SIZE];
    uint64_t generation;      /* of the chain when it began */
    uint64_t checked_offset;  /* the objects below it were found, or have been reported */
    uint64_t changed_offset;  /* the chain has changed from here on since the listing began */
    uint64_t marked_offset;   /* the generations of the objects below it have markers */
    uint64_t kept_generation; /* of the last object that stays */
    ARRAY_OF(struct remote_key) orphans;
    bool has_marker, has_own_keys, has_lost_uploads;
};

struct janitor {
    struct tiered_partition *tp;
    uint64_t elected_index; /* of a committed entry of this leader's term */
    struct env_deferred wake;
    struct env_timer timer;
    struct list node; /* while it waits for its turn */
    struct bucket_request request;
    struct failure failures[TASKS];
    struct remote_marker marked, marking; /* generation 0: none */
    struct remote_marker missing;         /* of an earlier generation of the chain; likewise */
    uint64_t marked_ms, marking_ms;       /* when they were sent */
    int64_t covered_ms, covering_ms;      /* the partition still had their log start then */
    struct barrier log_start;
    uint64_t log_start_generation;    /* of the chain that log_start is about */
    struct list held_node;            /* while log_start waits */
    uint64_t unmarked_since_ms;       /* 0 if the chain has a marker */
    ARRAY_OF(struct garbage) garbage; /* oldest first, from garbage_first on */
    size_t garbage_first;
    uint64_t holes_marked_offset, holes_marking_offset; /* the holes below it have their objects */
    uint64_t gap_marked_offset, gap_marking_offset;     /* the end of the gap */
    uint64_t job_serial, job_start_offset;              /* of the newest upload job */
    uint64_t trimmed_offset;                            /* of the latest trim by a client */
    struct listing *listing;                            /* NULL unless one is running */
    uint64_t listing_due_ms;
    uint64_t listed_generation; /* of the last complete listing */
    bool has_listing_turn;
};

static void advance(struct janitor *j);

static const struct config_remote *config_of(const struct janitor *j)
{
    return j->tp->service->opts.config;
}

static uint64_t now_ms(const struct janitor *j)
{
    return env_now_ms(tiered_env(j->tp));
}

static void leave_turn(struct tiering_service *s)
{
    s->janitors_running--;
    if (!list_is_empty(&s->janitors_waiting))
        janitor_wake(LIST_ENTRY(s->janitors_waiting.next, struct janitor, node));
}

/* Returns whether the request has succeeded. */
static bool end_request(struct janitor *j, enum task task, const struct bucket_result *result)
{
    static const char *const failures[TASKS] = {
        [TASK_MARK] = "cannot write the start marker",
        [TASK_MARK_EARLIER] = "cannot replace a missing start marker",
        [TASK_MARK_GAP] = "cannot record the gap before new records",
        [TASK_MARK_HOLE] = "cannot record the offsets that a restore left out",
        [TASK_LIST] = "cannot list the objects",
        [TASK_DELETE] = "cannot delete an object"
    };
    leave_turn(j->tp->service);
    janitor_wake(j);
    if (result->outcome == BUCKET_OK)
        failure_clear(&j->failures[task]);
    else
        failure_note(j->tp, &j->failures[task], result->outcome, failures[task], result->message);
    return result->outcome == BUCKET_OK;
}

/* ---- step 1 ---- */

/* A restore uses the highest marker of a generation, so a new leader can begin with the lowest. */
static void observe_log_start(struct janitor *j)
{
    const struct object_chain *chain = &j->tp->manifest.chain;
    struct tiering_service *s = j->tp->service;
    struct partition_facts facts;
    partition_facts(j->tp->partition, &facts);
    if (j->log_start_generation == 0 || (j->log_start_generation != chain->generation &&
                                         chain->first_offset <= facts.log_start_offset))
        barrier_reset(&j->log_start, (struct barrier_observation){ (int64_t)chain->first_offset,
                                                                   .asked_ms = BARRIER_NEVER });
    j->log_start_generation = chain->generation;
    barrier_observe(&j->log_start,
                    (struct barrier_observation){ (int64_t)facts.log_start_offset, SLICE_NULL,
                                                  (int64_t)now_ms(j), (int64_t)now_ms(j) });
    /* The objects before a gap cannot be restored together with those after it. */
    if (chain->generation == 0 || (int64_t)j->tp->gap_end_offset > j->log_start.safe.offset)
        barrier_open(&j->log_start, INT64_MAX);
    list_remove(&j->held_node);
    if (barrier_is_waiting(&j->log_start)) list_push_back(&s->janitors_held, &j->held_node);
}

bool tiering_holds_log_starts(const struct tiering_service *s)
{
    return !list_is_empty(&s->janitors_held);
}

void tiering_note_trim(struct partition *p)
{
    const struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    struct janitor *j = tp != NULL ? tp->janitor : NULL;
    if (j == NULL) return;
    observe_log_start(j);
    j->trimmed_offset = (uint64_t)j->log_start.latest.offset;
    if (barrier_is_waiting(&j->log_start)) tp->service->trimmed_ms = (int64_t)now_ms(j);
    janitor_wake(j);
}

int64_t tiering_trimmed_ms(const struct tiering_service *s)
{
    return s->trimmed_ms;
}

void tiering_open_log_starts(struct tiering_service *s, int64_t uploaded_until_ms)
{
    LIST_FOR_EACH(node, &s->janitors_held)
    {
        struct janitor *j = LIST_ENTRY(node, struct janitor, held_node);
        if (barrier_open(&j->log_start, uploaded_until_ms)) janitor_wake(j);
    }
}

static struct remote_marker wanted_marker(const struct janitor *j)
{
    return (struct remote_marker){ j->tp->manifest.chain.generation,
                                   (uint64_t)j->log_start.safe.offset,
                                   restored_marker_offset(j->tp) };
}

static bool is_marker_current(const struct janitor *j)
{
    struct remote_marker wanted = wanted_marker(j);
    return wanted.generation == 0 || (wanted.generation == j->marked.generation &&
                                      wanted.log_start_offset == j->marked.log_start_offset &&
                                      wanted.first_offset == j->marked.first_offset);
}

/* Retention, and the purges of Kafka Streams, can move the log start every few seconds. */
static uint64_t marker_due_ms(const struct janitor *j)
{
    if (is_marker_current(j)) return NEVER;
    if (j->marked.generation != j->tp->manifest.chain.generation ||
        j->marked.log_start_offset < j->job_start_offset ||
        j->marked.log_start_offset < j->trimmed_offset ||
        j->marked.log_start_offset < j->tp->gap_end_offset ||
        j->marked.first_offset != restored_marker_offset(j->tp))
        return 0;
    const struct config_remote *c = config_of(j);
    return j->marked_ms + (uint64_t)(c->upload_every_ms < c->delete_after_ms ? c->upload_every_ms
                                                                             : c->delete_after_ms);
}

/* Records behind the gap may be read before they are uploaded, so a restore must skip further. */
static bool has_unmarked_gap(const struct janitor *j)
{
    const struct object_chain *chain = &j->tp->manifest.chain;
    uint64_t end_offset = (uint64_t)partition_gap(j->tp->partition).end_offset;
    return chain->generation != 0 && end_offset > chain->end_offset &&
           end_offset > j->gap_marked_offset &&
           partition_spec(j->tp->partition)->config.is_tiered &&
           j->tp->service->opts.bucket != NULL && !bucket_is_rehearsal(j->tp->service->opts.bucket);
}

bool janitor_has_marked(const struct janitor *j)
{
    uint64_t generation = j->tp->manifest.chain.generation;
    return generation == 0 || j->marked.generation == generation;
}

bool janitor_mark_now(struct janitor *j, uint64_t serial)
{
    if (serial > j->job_serial) {
        j->job_serial = serial;
        observe_log_start(j);
        j->job_start_offset = (uint64_t)j->log_start.latest.offset;
        janitor_wake(j);
    }
    return j->tp->manifest.chain.generation == 0 ||
           (j->marked.log_start_offset >= j->job_start_offset && !has_unmarked_gap(j));
}

uint64_t janitor_unmarked_ms(const struct janitor *j)
{
    return j->unmarked_since_ms != 0 ? now_ms(j) - j->unmarked_since_ms : 0;
}

static bool has_objects_of(const struct object_chain *chain, uint64_t generation)
{
    for (size_t i = 0; i < chain->objects.n; i++)
        if (chain->objects.at[i].generation == generation) return true;
    return false;
}

/* After a recovery, only a listing tells whether the earlier generation still needs its marker. */
static void discard_marker(struct janitor *j)
{
    const struct manifest *m = &j->tp->manifest;
    if (j->marked.generation >= m->fences[m->fences_n - 1].generation)
        janitor_discard(j, &(struct remote_key){ .kind = REMOTE_KEY_MARKER, .marker = j->marked });
    j->marked.generation = 0;
}

static void put_empty(struct janitor *j, struct remote_key key,
                      void (*cb)(struct bucket_request *, const struct bucket_result *))
{
    struct remote_key_text text = remote_key_text(tiered_id(j->tp), &key);
    j->request.cb = cb;
    bucket_put(j->tp->service->opts.bucket, &j->request,
               &(struct bucket_put){ .key = text.text, .is_marker = true });
}

static void on_marked(struct bucket_request *request, const struct bucket_result *result)
{
    struct janitor *j = CONTAINER_OF(request, struct janitor, request);
    if (!end_request(j, TASK_MARK, result)) return;
    discard_marker(j);
    j->marked = j->marking;
    j->marked_ms = j->marking_ms;
    j->covered_ms = j->covering_ms;
    if (j->listing != NULL) j->listing->has_marker = true;
}

static void write_marker(struct janitor *j)
{
    j->marking = wanted_marker(j);
    j->marking_ms = now_ms(j);
    j->covering_ms = j->log_start.safe.confirmed_ms;
    put_empty(j, (struct remote_key){ .kind = REMOTE_KEY_MARKER, .marker = j->marking }, on_marked);
}

static void on_earlier_marked(struct bucket_request *request, const struct bucket_result *result)
{
    struct janitor *j = CONTAINER_OF(request, struct janitor, request);
    if (end_request(j, TASK_MARK_EARLIER, result)) j->missing.generation = 0;
}

static void mark_earlier(struct janitor *j)
{
    put_empty(j, (struct remote_key){ .kind = REMOTE_KEY_MARKER, .marker = j->missing },
              on_earlier_marked);
}

/* NULL if there is none. */
static const struct remote_object *next_unmarked_hole(struct janitor *j)
{
    const struct object_chain *chain = &j->tp->manifest.chain;
    for (size_t i = chain_find(chain, j->holes_marked_offset); i < chain->objects.n; i++) {
        if (restore_is_hole(&chain->objects.at[i])) return &chain->objects.at[i];
        j->holes_marked_offset = chain_object_end(chain, i);
    }
    return NULL;
}

static void on_hole_marked(struct bucket_request *request, const struct bucket_result *result)
{
    struct janitor *j = CONTAINER_OF(request, struct janitor, request);
    if (end_request(j, TASK_MARK_HOLE, result)) j->holes_marked_offset = j->holes_marking_offset;
}

static void mark_hole(struct janitor *j)
{
    const struct remote_object *hole = next_unmarked_hole(j);
    ASSERT(hole != NULL);
    j->holes_marking_offset = hole->end_offset;
    put_empty(j, (struct remote_key){ .kind = REMOTE_KEY_OBJECT, .object = *hole }, on_hole_marked);
}

static void on_gap_marked(struct bucket_request *request, const struct bucket_result *result)
{
    struct janitor *j = CONTAINER_OF(request, struct janitor, request);
    if (end_request(j, TASK_MARK_GAP, result)) j->gap_marked_offset = j->gap_marking_offset;
}

static void mark_gap(struct janitor *j)
{
    j->gap_marking_offset = (uint64_t)partition_gap(j->tp->partition).end_offset;
    put_empty(j, (struct remote_key){ REMOTE_KEY_GAP, .gap_end_offset = j->gap_marking_offset },
              on_gap_marked);
}

/* ---- step 2 ---- */

void janitor_discard(struct janitor *j, const struct remote_key *key)
{
    if (j->garbage.n - j->garbage_first >= GARBAGE_MAX) return;
    ARRAY_APPEND(&j->garbage, (struct garbage){ *key, .since_ms = now_ms(j) });
    janitor_wake(j);
}

static void discard_at_once(struct janitor *j, const struct remote_key *key)
{
    const struct garbage urgent = { *key, .is_urgent = true };
    size_t waiting = j->garbage.n - j->garbage_first;
    ASSERT(!bucket_request_is_running(&j->request));
    ARRAY_APPEND(&j->garbage, urgent);
    struct garbage *first = &j->garbage.at[j->garbage_first];
    memmove(first + 1, first, waiting * sizeof *first);
    *first = urgent;
}

static uint64_t deletion_due_ms(const struct janitor *j)
{
    if (j->garbage_first == j->garbage.n) return NEVER;
    if (j->garbage.at[j->garbage_first].is_urgent) return 0;
    uint64_t since_ms = j->garbage.at[j->garbage_first].since_ms;
    bool is_covered = (is_marker_current(j) && !barrier_is_waiting(&j->log_start)) ||
                      (j->marked.generation != 0 && j->covered_ms > (int64_t)since_ms);
    return is_covered ? since_ms + (uint64_t)config_of(j)->delete_after_ms : NEVER;
}

static void on_deleted(struct bucket_request *request, const struct bucket_result *result)
{
    struct janitor *j = CONTAINER_OF(request, struct janitor, request);
    struct garbage first = j->garbage.at[j->garbage_first++];
    /* An object that the store will not delete must not hold up the others. */
    if (!end_request(j, TASK_DELETE, result)) ARRAY_APPEND(&j->garbage, first);
    size_t left = j->garbage.n - j->garbage_first;
    if (left > j->garbage_first) return;
    memmove(j->garbage.at, j->garbage.at + j->garbage_first, left * sizeof *j->garbage.at);
    j->garbage.n = left;
    j->garbage_first = 0;
    if (left == 0) ARRAY_FREE(&j->garbage);
}

static void delete_next(struct janitor *j)
{
    struct remote_key_text key =
        remote_key_text(tiered_id(j->tp), &j->garbage.at[j->garbage_first].key);
    j->request.cb = on_deleted;
    bucket_delete(j->tp->service->opts.bucket, &j->request, key.text);
}

/* ---- step 3 ---- */

/* The listing has the order of the chain, so it has passed every object before `end`. */
static void report_missing_before(struct janitor *j, size_t end)
{
    const struct object_chain *chain = &j->tp->manifest.chain;
    for (size_t i = chain_find(chain, j->listing->checked_offset);
         i < end && chain_object_end(chain, i) <= j->listing->changed_offset; i++) {
        if (restore_is_hole(&chain->objects.at[i])) j->holes_marked_offset = 0;
        damage_note(j->tp, (struct damaged_object){ chain->objects.at[i], .is_missing = true });
    }
}

static void check_referenced(struct janitor *j, const struct remote_object *o, uint64_t size_bytes)
{
    const struct object_chain *chain = &j->tp->manifest.chain;
    const struct damaged_object *damage = damage_find(j->tp, o->nonce);
    size_t i = (size_t)(o - chain->objects.at);
    report_missing_before(j, i);
    j->listing->checked_offset = chain_object_end(chain, i);
    if (damage != NULL && damage->is_missing) damage_clear(j->tp, o->nonce);
    if (size_bytes != o->size_bytes) damage_note(j->tp, (struct damaged_object){ .object = *o });
}

static bool is_object_garbage(struct janitor *j, const struct remote_object *key,
                              uint64_t size_bytes)
{
    const struct tiered_partition *tp = j->tp;
    const struct remote_object *referenced = chain_lookup(&tp->manifest.chain, key);
    struct partition_facts facts;
    partition_facts(tp->partition, &facts);
    if (referenced != NULL) check_referenced(j, referenced, size_bytes);
    bool is_garbage = manifest_is_orphan(&tp->manifest, key, facts.term) &&
                      !tiering_leader_is_adding(tp->leader, key->nonce);
    if (!is_garbage) j->listing->kept_generation = key->generation;
    return is_garbage;
}

/* A restore would prefer that abandoned generation to objects of the manifest. */
static bool hides_chain(const struct object_chain *chain, const struct remote_marker *marker)
{
    size_t i = chain_find(chain, marker->first_offset);
    return i < chain->objects.n && chain->objects.at[i].generation < marker->generation &&
           marker->generation < chain->generation;
}

static bool is_marker_garbage(struct janitor *j, const struct remote_marker *marker)
{
    const struct manifest *m = &j->tp->manifest;
    if (marker->generation == m->chain.generation) {
        bool is_marked = j->marked.generation == marker->generation;
        j->listing->has_marker |= marker->log_start_offset == j->marked.log_start_offset;
        return is_marked && marker->log_start_offset < j->marked.log_start_offset;
    }
    for (size_t i = chain_find(&m->chain, j->listing->marked_offset);
         i < m->chain.objects.n && m->chain.objects.at[i].generation == marker->generation; i++)
        j->listing->marked_offset = chain_object_end(&m->chain, i);
    if (has_objects_of(&m->chain, marker->generation)) return false;
    return marker->generation <= m->newest_generation &&
           marker->generation != m->rebuild.generation &&
           (marker->generation != j->listing->kept_generation || hides_chain(&m->chain, marker));
}

static bool is_key_garbage(struct janitor *j, const struct remote_key *key, uint64_t size_bytes)
{
    const struct object_chain *chain = &j->tp->manifest.chain;
    switch (key->kind) {
    case REMOTE_KEY_OBJECT: return is_object_garbage(j, &key->object, size_bytes);
    case REMOTE_KEY_MARKER: return is_marker_garbage(j, &key->marker);
    case REMOTE_KEY_PROBE: return true;
    case REMOTE_KEY_GAP:
        return key->gap_end_offset <= chain->end_offset ||
               !partition_spec(j->tp->partition)->config.is_tiered;
    }
    UNREACHABLE();
}

/* Keys that Flotilla has not written are left alone. */
static void judge(struct janitor *j, const struct bucket_object *listed)
{
    struct remote_key key;
    if (!remote_key_parse(tiered_id(j->tp), listed->key, &key)) return;
    j->listing->has_own_keys = true;
    j->listing->has_lost_uploads |= tiering_leader_has_lost(j->tp->leader, &key);
    bool is_orphan = is_key_garbage(j, &key, listed->size_bytes);
    if (is_orphan && j->listing->orphans.n < GARBAGE_MAX) ARRAY_APPEND(&j->listing->orphans, key);
}

/* A replica from a newer snapshot never accepts this leader's entries. */
static bool have_all_voters_followed(const struct janitor *j)
{
    struct replica_facts f;
    replica_facts(partition_replica(j->tp->partition), &f);
    for (size_t i = 0; i < f.members_n; i++)
        if (f.members[i].role == MEMBER_VOTER && f.members[i].replica_id != f.id.replica_id &&
            f.match_index[i] < j->elected_index)
            return false;
    return true;
}

/* Such an orphan may be the only copy of its records. */
static bool overlaps_damage(const struct tiered_partition *tp, const struct remote_key *key)
{
    const struct object_chain *chain = &tp->manifest.chain;
    if (key->kind == REMOTE_KEY_PROBE || key->kind == REMOTE_KEY_GAP || tp->damaged == NULL)
        return false;
    if (key->kind == REMOTE_KEY_MARKER) return hides_chain(chain, &key->marker);
    for (size_t i = chain_find(chain, key->object.first_offset);
         i < chain->objects.n && chain->objects.at[i].first_offset < key->object.end_offset; i++)
        if (damage_find(tp, chain->objects.at[i].nonce) != NULL) return true;
    return false;
}

static int compare_keys(const void *a, const void *b)
{
    return remote_key_compare(a, b);
}

/* The keys that wait for their deletion, sorted by compare_keys. The caller frees them. */
static struct remote_key *sorted_garbage(const struct janitor *j, size_t *n)
{
    *n = j->garbage.n - j->garbage_first;
    struct remote_key *keys = calloc(*n + 1, sizeof *keys);
    ASSERT(keys != NULL);
    for (size_t i = 0; i < *n; i++) keys[i] = j->garbage.at[j->garbage_first + i].key;
    qsort(keys, *n, sizeof *keys, compare_keys);
    return keys;
}

/* Every listing finds the keys that still wait. Queueing them again would repeat their deletion,
 * and a long wait would let the repeats crowd out all other keys. */
static void discard_orphans(struct janitor *j)
{
    const struct listing *l = j->listing;
    if (l->orphans.n == 0 || l->has_lost_uploads) return;
    if (!have_all_voters_followed(j)) {
        uint64_t again_ms = now_ms(j) + RELIST_MIN_MS + (uint64_t)config_of(j)->delete_after_ms;
        if (again_ms < j->listing_due_ms) j->listing_due_ms = again_ms;
        return;
    }
    size_t waiting_n;
    struct remote_key *waiting = sorted_garbage(j, &waiting_n);
    for (size_t i = 0; i < l->orphans.n; i++) {
        const struct remote_key *key = &l->orphans.at[i];
        if (overlaps_damage(j->tp, key)) continue;
        if (key->kind == REMOTE_KEY_MARKER && hides_chain(&j->tp->manifest.chain, &key->marker))
            discard_at_once(j, key);
        else if (bsearch(key, waiting, waiting_n, sizeof *waiting, compare_keys) == NULL)
            janitor_discard(j, key);
    }
    free(waiting);
}

/* A purge can have removed it after the snapshot from which this leader runs. */
static void note_missing_marker(struct janitor *j)
{
    const struct object_chain *chain = &j->tp->manifest.chain;
    size_t i = chain_find(chain, j->listing->marked_offset);
    if (i == chain->objects.n || chain->objects.at[i].generation >= j->listing->generation) return;
    j->missing = (struct remote_marker){ .generation = chain->objects.at[i].generation,
                                         .first_offset = chain->objects.at[i].first_offset };
}

static void free_listing(struct janitor *j)
{
    if (j->listing != NULL) ARRAY_FREE(&j->listing->orphans);
    free(j->listing);
    j->listing = NULL;
}

static void end_listing(struct janitor *j)
{
    const struct manifest *m = &j->tp->manifest;
    report_missing_before(j, m->chain.objects.n);
    note_missing_marker(j);
    discard_orphans(j);
    j->listed_generation = j->listing->generation;
    tiering_leader_wake(j->tp->leader);
    if (!j->listing->has_marker && j->marked.generation == m->chain.generation)
        j->marked.generation = 0;
    bool is_over = m->chain.generation == 0 && m->rebuild.generation == 0 &&
                   !j->listing->has_own_keys && j->listing->changed_offset == UINT64_MAX;
    if (is_over) j->listing_due_ms = NEVER;
    free_listing(j);
}

static void on_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct janitor *j = CONTAINER_OF(request, struct janitor, request);
    if (!end_request(j, TASK_LIST, result)) return;
    archived_note(j->tp, result);
    for (size_t i = 0; i < result->objects_n; i++) judge(j, &result->objects[i]);
    if (result->has_more)
        snprintf(j->listing->after, sizeof j->listing->after, "%s",
                 result->objects[result->objects_n - 1].key);
    else
        end_listing(j);
}

static void list_page(struct janitor *j)
{
    if (j->listing == NULL) {
        j->listing = calloc(1, sizeof *j->listing);
        ASSERT(j->listing != NULL);
        j->listing->changed_offset = UINT64_MAX;
        j->listing->generation = j->tp->manifest.chain.generation;
        j->listing_due_ms = now_ms(j) + (uint64_t)config_of(j)->list_every_ms;
        j->has_listing_turn = false;
    }
    struct remote_key_text prefix = remote_key_prefix(tiered_id(j->tp));
    j->request.cb = on_listed;
    bucket_list(j->tp->service->opts.bucket, &j->request,
                &(struct bucket_list){
                    .prefix = prefix.text,
                    .start_after = j->listing->after[0] != '\0' ? j->listing->after : NULL });
}

/* A listing that has become due takes the broker's next free turn. */
static uint64_t listing_due_ms(struct janitor *j)
{
    struct tiering_service *s = j->tp->service;
    if (j->listing != NULL) return 0;
    if (j->listing_due_ms > now_ms(j) || j->has_listing_turn) return j->listing_due_ms;
    j->has_listing_turn = true;
    j->listing_due_ms = s->next_listing_ms > now_ms(j) ? s->next_listing_ms : now_ms(j);
    s->next_listing_ms = j->listing_due_ms + LISTING_INTERVAL_MS;
    return j->listing_due_ms;
}

void janitor_on_chain_changed(struct janitor *j, uint64_t offset)
{
    if (j->listing != NULL && offset < j->listing->changed_offset)
        j->listing->changed_offset = offset;
    if (j->listing_due_ms == NEVER)
        j->listing_due_ms = now_ms(j) + (uint64_t)config_of(j)->list_every_ms;
}

/* A recovery begins a generation, and forgets the damage that earlier listings have found. */
bool janitor_has_listed(const struct janitor *j)
{
    return j->listed_generation == j->tp->manifest.chain.generation;
}

void janitor_list_soon(struct janitor *j)
{
    if (!j->has_listing_turn) j->listing_due_ms = now_ms(j);
    janitor_wake(j);
}

/* ---- choosing the next request ---- */

static void on_timer(struct env_timer *t)
{
    advance(CONTAINER_OF(t, struct janitor, timer));
}

static void on_wake(struct env_deferred *d)
{
    advance(CONTAINER_OF(d, struct janitor, wake));
}

void janitor_wake(struct janitor *j)
{
    env_defer(tiered_env(j->tp), &j->wake, on_wake);
}

static bool may_work(const struct janitor *j)
{
    const struct tiered_partition *tp = j->tp;
    struct partition_facts facts;
    partition_facts(tp->partition, &facts);
    return tp->service->opts.bucket != NULL && tp->manifest.newest_generation != 0 &&
           tiered_topic(tp) != NULL && !manifest_needs_recovery(&tp->manifest, facts.term);
}

/* Returns TASKS if none is due, and then sets the timer. */
static enum task due_task(struct janitor *j)
{
    if (j->tp->manifest.chain.generation == 0) discard_marker(j);
    uint64_t due_ms[TASKS] = { [TASK_MARK] = marker_due_ms(j),
                               [TASK_MARK_EARLIER] = j->missing.generation != 0 ? 0 : NEVER,
                               [TASK_MARK_GAP] = has_unmarked_gap(j) ? 0 : NEVER,
                               [TASK_MARK_HOLE] = next_unmarked_hole(j) != NULL ? 0 : NEVER,
                               [TASK_LIST] = listing_due_ms(j),
                               [TASK_DELETE] = deletion_due_ms(j) };
    uint64_t first_ms = NEVER;
    for (enum task task = 0; task < TASKS; task++) {
        if (due_ms[task] == NEVER && task <= TASK_MARK_HOLE) failure_clear(&j->failures[task]);
        uint64_t at_ms =
            due_ms[task] > j->failures[task].until_ms ? due_ms[task] : j->failures[task].until_ms;
        if (at_ms <= now_ms(j)) return task;
        if (at_ms < first_ms) first_ms = at_ms;
    }
    if (first_ms != NEVER)
        env_timer_start(tiered_env(j->tp), &j->timer, first_ms - now_ms(j), on_timer);
    return TASKS;
}

static void leave_queue(struct janitor *j)
{
    struct tiering_service *s = j->tp->service;
    if (!list_is_linked(&j->node)) return;
    list_remove(&j->node);
    if (!list_is_empty(&s->janitors_waiting) && s->janitors_running < REQUESTS_MAX)
        janitor_wake(LIST_ENTRY(s->janitors_waiting.next, struct janitor, node));
}

static void advance(struct janitor *j)
{
    struct tiering_service *s = j->tp->service;
    observe_log_start(j);
    if (janitor_has_marked(j))
        j->unmarked_since_ms = 0;
    else if (j->unmarked_since_ms == 0)
        j->unmarked_since_ms = now_ms(j);
    if (bucket_request_is_running(&j->request)) return;
    enum task task = may_work(j) ? due_task(j) : TASKS;
    if (task == TASKS) {
        leave_queue(j);
        return;
    }
    if (!list_is_linked(&j->node)) list_push_back(&s->janitors_waiting, &j->node);
    if (s->janitors_running == REQUESTS_MAX || s->janitors_waiting.next != &j->node) return;
    s->janitors_running++;
    leave_queue(j);
    if (task == TASK_MARK)
        write_marker(j);
    else if (task == TASK_MARK_EARLIER)
        mark_earlier(j);
    else if (task == TASK_MARK_GAP)
        mark_gap(j);
    else if (task == TASK_MARK_HOLE)
        mark_hole(j);
    else if (task == TASK_LIST)
        list_page(j);
    else
        delete_next(j);
}

/* ---- lifetime ---- */

const char *janitor_error(const struct janitor *j)
{
    for (enum task task = 0; task < TASKS; task++)
        if (j->failures[task].text != NULL) return j->failures[task].text;
    return NULL;
}

void janitor_start(struct tiered_partition *tp)
{
    struct janitor *j = tp->janitor = calloc(1, sizeof *j);
    ASSERT(j != NULL);
    struct replica_facts facts;
    replica_facts(partition_replica(tp->partition), &facts);
    j->tp = tp;
    j->elected_index = facts.commit_index;
    list_init(&j->node);
    list_init(&j->held_node);
    /* By then, the last requests of the previous leader have usually arrived. */
    j->listing_due_ms = now_ms(j) + (uint64_t)config_of(j)->delete_after_ms / 10;
    janitor_wake(j);
}

void janitor_stop(struct tiered_partition *tp)
{
    struct janitor *j = tp->janitor;
    leave_queue(j);
    if (bucket_request_is_running(&j->request)) leave_turn(tp->service);
    list_remove(&j->held_node);
    bucket_cancel(&j->request);
    env_defer_cancel(&j->wake);
    env_timer_stop(tiered_env(tp), &j->timer);
    for (enum task task = 0; task < TASKS; task++) failure_clear(&j->failures[task]);
    ARRAY_FREE(&j->garbage);
    free_listing(j);
    free(j);
    tp->janitor = NULL;
}
