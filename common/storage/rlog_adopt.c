/* A copied log takes the place of the own one. incoming/ is filled beside the living log, in the same
 * form; `adopt` is the point of no return.
 * 1 rlog_incoming_open    incoming/ made anew       -
 * 2 .._compacted, .._append, .._state               CORRUPT, CONFLICT, DISK_FULL: given up by its owner
 *                         checked as they come
 * 3 .._adopt              all synced; then `adopt`, crash before: incoming/ is forgotten at the next
 *                         durable                   start
 * 4 rlog_adopt_finish     own log cut to the common crash: begins again. It may, as long as every
 *    (at the next open)   prefix (or gone)          copied file is still in incoming/
 * 5                       renames, oldest first     crash, no room: the rest is renamed next time
 * 6                       partition.meta            crash: written again
 * 7 (rlog_open)           the hard state's durable
 *                         end lowered to the new
 *                         end
 * 8 rlog_adopt_forget     `adopt`, incoming/ go     crash: 4 to 6 find their work done */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/storage/compacted.h"
#include "common/storage/rlog_inside.h"
#include "proto/record_batch.h"

enum { SMALL_SEGMENTS_MAX = 1000 };
#define INCOMING_SEGMENT_BYTES MIB(256)

struct rlog_incoming {
    struct env *env;
    char folder[STORAGE_PATH_SIZE], incoming[STORAGE_PATH_SIZE];
    struct rlog_id id;
    struct rlog_adoption facts; /* scalars only */
    uint64_t next_index, next_offset;
    uint32_t term;
    struct segment *segment; /* being filled; NULL before the first entry */
    struct segment_files files;
    struct record_run run;
    struct annals annals; /* runs of what came */
    struct env_file *state;
    uint64_t *firsts; /* segments so far */
    size_t firsts_n;
    struct compacted_writer compacted; /* being filled; no segment: none is */
    struct compacted_facts *compacted_done;
    size_t compacted_n;
    uint64_t compacted_number, compacted_offset; /* of the next entry there */
    bool is_broken;                              /* something failed: it cannot be adopted */
};

/* ---- 1 open ---- */

struct names {
    char (*at)[64];
    size_t n, capacity;
};

static void each_name(void *arg, const char *name, bool is_folder)
{
    struct names *names = arg;
    if (is_folder || strlen(name) >= 64) return;
    ARRAY_GROW(names->at, names->capacity, names->n + 1);
    snprintf(names->at[names->n++], sizeof *names->at, "%s", name);
}

/* Not from inside the listing, which must not be changed meanwhile. */
static enum status empty_folder(struct env *env, const char *folder)
{
    struct names names = { 0 };
    enum status s = env_path_list(env, folder, each_name, &names);
    for (size_t i = 0; i < names.n && s == STATUS_OK; i++) {
        char path[STORAGE_PATH_SIZE];
        path_join(path, folder, names.at[i]);
        s = durable_clear(env, path);
    }
    free(names.at);
    return s;
}

enum status rlog_incoming_open(struct env *env, const char *folder, const struct rlog_id *id,
                               const struct rlog_adoption *facts, struct rlog_incoming **out,
                               struct err *err)
{
    if (facts->state_name[0] != '\0' && !state_name_is_fine(facts->state_name)) {
        err_set(err, "invalid state file name in the snapshot: %s", facts->state_name);
        return STATUS_INVALID;
    }
    struct rlog_incoming *in = calloc(1, sizeof *in);
    ASSERT(in != NULL);
    in->env = env;
    in->id = *id;
    in->facts = *facts;
    in->next_index = facts->base_index + 1;
    in->next_offset = facts->base_offset;
    in->term = facts->base_term;
    in->compacted_number = 1; /* there are at most as many as there were entries */
    in->compacted_offset = facts->compacted_offset;
    path_copy(in->folder, folder);
    path_join(in->incoming, folder, INCOMING_NAME);
    enum status s = env_path_make_folder(env, in->incoming);
    if (s == STATUS_OK) s = empty_folder(env, in->incoming);
    if (s == STATUS_OK) {
        durable_sync_folder(env, folder);
        *out = in;
        return STATUS_OK;
    }
    err_set(err, "%s: %s", in->incoming, env_failure_reason(env, s));
    free(in);
    return s;
}

void rlog_incoming_close(struct rlog_incoming *in)
{
    if (in == NULL) return;
    segment_files_close(&in->files);
    env_file_close(in->state);
    record_run_close(&in->run);
    annals_close(&in->annals);
    if (in->segment != NULL) segment_free(in->segment);
    free(in->firsts);
    compacted_writer_close(&in->compacted);
    free(in->compacted_done);
    free(in);
}

void rlog_incoming_forget(struct rlog_incoming *in)
{
    struct env *env = in->env;
    char incoming[STORAGE_PATH_SIZE];
    path_copy(incoming, in->incoming);
    rlog_incoming_close(in);
    if (empty_folder(env, incoming) == STATUS_OK) (void)env_path_remove_folder(env, incoming);
}

/* ---- 2 append ---- */

static enum status begin_segment(struct rlog_incoming *in)
{
    if (in->segment != NULL) segment_ensure_timestamp(in->segment, env_wall_ms(in->env));
    struct index_head head = {
        .raft_group = in->id.raft_group,
        .replica_id = in->id.replica_id,
        .first_index = in->next_index,
        .base_offset = in->next_offset,
        .term_before = in->term,
        .timestamp_max_before = in->segment != NULL ? in->segment->timestamp_max_ms : -1,
    };
    if (in->segment != NULL) segment_free(in->segment);
    in->segment = segment_new(&head);
    ARRAY_RESIZE(in->firsts, in->firsts_n + 1);
    in->firsts[in->firsts_n++] = head.first_index;
    return segment_make(in->env, in->incoming, &head, &in->files);
}

/* P13: of small batches a segment has millions. */
static enum status write_received(struct rlog_incoming *in)
{
    char path[STORAGE_PATH_SIZE];
    uint64_t first = segment_first(in->segment);
    segment_path(path, in->incoming, first, SEGMENT_INDEX);
    enum status s = record_run_write(&in->run, in->env, in->files.index, path, first);
    record_run_close(&in->run);
    return s;
}

/* Data and records of the segment are complete and synced. */
static enum status end_segment(struct rlog_incoming *in)
{
    char path[STORAGE_PATH_SIZE];
    uint64_t first = segment_first(in->segment);
    segment_path(path, in->incoming, first, SEGMENT_LOG);
    durable_sync(in->env, in->files.log, path);
    segment_path(path, in->incoming, first, SEGMENT_INDEX);
    enum status s = write_received(in);
    if (s == STATUS_OK) durable_sync(in->env, in->files.index, path);
    segment_files_close(&in->files);
    return s;
}

/* What comes from another replica is as untrusted as what comes from a disk. */
static enum status check_incoming(const struct rlog_incoming *in, const struct entry *e,
                                  struct err *err)
{
    struct record_batch b;
    struct entry said;
    if (e->index != in->next_index || e->offset != in->next_offset || e->term < in->term) {
        err_set(err, "snapshot entry %" PRIu64 " does not follow the previous entry", e->index);
        return STATUS_CONFLICT;
    }
    if (record_batch_view(e->piece.slice, &b) != STATUS_OK || b.bytes.n != e->piece.slice.n ||
        !record_batch_crc_holds(&b) || entry_of_batch(&b, e->index, &said) != STATUS_OK) {
        err_set(err, "snapshot entry %" PRIu64 " is corrupt", e->index);
        return STATUS_CORRUPT;
    }
    if (said.offset != e->offset || said.term != e->term || said.count != e->count ||
        said.type != e->type || said.batch_crc != e->batch_crc) {
        err_set(err, "snapshot entry %" PRIu64 " does not match its header", e->index);
        return STATUS_CONFLICT;
    }
    return STATUS_OK;
}

/* Retention takes whole files, so they end about where the leader's do. Clients choose the times, and each
 * file costs syncs: of small ones there are only so many. */
static bool segment_ends_before(const struct rlog_incoming *in, const struct entry *e)
{
    const struct segment *s = in->segment;
    const struct rlog_options *o = &in->facts.options;
    if (s->n == 0) return false;
    if (s->size_bytes + e->piece.slice.n > INCOMING_SEGMENT_BYTES) return true;
    if (in->firsts_n >= SMALL_SEGMENTS_MAX) return false;
    if (o->segment_bytes != 0 && s->size_bytes >= o->segment_bytes) return true;
    return o->segment_ms != 0 && e->count > 0 && s->timestamp_first_ms >= 0 &&
           e->timestamp_max_ms >= 0 && e->timestamp_max_ms - s->timestamp_first_ms >= o->segment_ms;
}

static enum status append_one(struct rlog_incoming *in, const struct entry *e, struct err *err)
{
    enum status s = check_incoming(in, e, err);
    if (s == STATUS_OK && in->segment != NULL && segment_ends_before(in, e)) {
        s = end_segment(in);
        if (s == STATUS_OK) s = begin_segment(in);
    } else if (s == STATUS_OK && in->segment == NULL) {
        s = begin_segment(in);
    }
    if (s != STATUS_OK) return s;
    char path[STORAGE_PATH_SIZE];
    segment_path(path, in->incoming, segment_first(in->segment), SEGMENT_LOG);
    s = durable_write(in->env, in->files.log, path, e->piece.slice.at, e->piece.slice.n,
                      in->segment->size_bytes);
    if (s != STATUS_OK) return s;

    struct entry kept = *e;
    struct record_batch b;
    ASSERT(record_batch_view(e->piece.slice, &b) == STATUS_OK);
    ASSERT(entry_of_batch(&b, e->index, &kept) == STATUS_OK);
    struct index_record record = index_record_of(&kept, (uint32_t)in->segment->size_bytes);
    record_run_add(&in->run, in->id.raft_group, e->index, &record);
    segment_add(in->segment, &kept);
    annals_add_entry(&in->annals, e->index, e->offset, e->term);
    in->next_index++;
    in->next_offset = entry_offset_end(&kept);
    in->term = e->term;
    return STATUS_OK;
}

enum status rlog_incoming_append(struct rlog_incoming *in, const struct entry *entries, size_t n,
                                 struct err *err)
{
    enum status s = in->is_broken ? STATUS_CONFLICT : STATUS_OK;
    for (size_t i = 0; i < n && s == STATUS_OK; i++) s = append_one(in, &entries[i], err);
    if (s == STATUS_OK && in->run.n > 0) s = write_received(in);
    if (s == STATUS_DISK_FULL || s == STATUS_DENIED)
        err_set(err, "%s: %s", in->incoming, env_failure_reason(in->env, s));
    in->is_broken |= s != STATUS_OK;
    return s;
}

enum status rlog_incoming_state(struct rlog_incoming *in, struct slice chunk, uint64_t position,
                                struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    path_join(path, in->incoming, in->facts.state_name);
    enum status s = in->is_broken ? STATUS_CONFLICT : STATUS_OK;
    if (s == STATUS_OK && in->state == NULL)
        s = env_file_open(in->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &in->state);
    if (s == STATUS_OK) s = durable_write(in->env, in->state, path, chunk.at, chunk.n, position);
    if (s != STATUS_OK) err_set(err, "%s: %s", path, env_failure_reason(in->env, s));
    in->is_broken |= s != STATUS_OK;
    return s;
}

/* ---- what compaction left ---- */

static enum status end_compacted(struct rlog_incoming *in)
{
    if (in->compacted.segment == NULL) return STATUS_OK;
    enum status s = compacted_end(&in->compacted);
    if (s != STATUS_OK) return s;
    ARRAY_RESIZE(in->compacted_done, in->compacted_n + 1);
    in->compacted_done[in->compacted_n++] = compacted_facts_of(in->compacted.segment);
    compacted_writer_close(&in->compacted);
    return STATUS_OK;
}

static enum status begin_compacted(struct rlog_incoming *in)
{
    struct segment_view v = { .env = in->env,
                              .head = { .raft_group = in->id.raft_group,
                                        .replica_id = in->id.replica_id,
                                        .first_index = in->compacted_number,
                                        .base_offset = in->compacted_offset,
                                        .timestamp_max_before = -1 },
                              .generation = 1 };
    path_copy(v.folder, in->incoming);
    return compacted_begin(&in->compacted, &v);
}

static bool compacted_ends_before(const struct rlog_incoming *in, const struct entry *e)
{
    const struct segment *s = in->compacted.segment;
    if (s->size_bytes + e->length_bytes > INCOMING_SEGMENT_BYTES) return true;
    return in->compacted_n < SMALL_SEGMENTS_MAX && e->timestamp_max_ms > s->timestamp_max_ms &&
           !compacted_same_period(&in->facts.options, s->timestamp_max_ms, e->timestamp_max_ms);
}

static enum status take_compacted(struct rlog_incoming *in, const struct entry *e, struct err *err)
{
    struct record_batch b;
    struct entry said;
    if (record_batch_view(e->piece.slice, &b) != STATUS_OK || b.bytes.n != e->piece.slice.n ||
        !record_batch_crc_holds(&b) || entry_of_batch(&b, 1, &said) != STATUS_OK ||
        said.type != ENTRY_BATCH) {
        err_set(err, "the snapshot's batch after offset %" PRIu64 " is corrupt",
                in->compacted_offset);
        return STATUS_CORRUPT;
    }
    if (said.offset < in->compacted_offset || entry_offset_end(&said) > in->facts.base_offset ||
        in->compacted_number > in->facts.base_index) {
        err_set(err,
                "the snapshot's batch at offset %" PRIu64 " does not follow the previous batch",
                said.offset);
        return STATUS_CONFLICT;
    }
    enum status s = STATUS_OK;
    if (in->compacted.segment != NULL && compacted_ends_before(in, &said)) s = end_compacted(in);
    if (s == STATUS_OK && in->compacted.segment == NULL) s = begin_compacted(in);
    if (s == STATUS_OK) s = compacted_add(&in->compacted, &b);
    in->compacted_number++;
    in->compacted_offset = entry_offset_end(&said);
    return s;
}

enum status rlog_incoming_compacted(struct rlog_incoming *in, const struct entry *entries, size_t n,
                                    struct err *err)
{
    enum status s = in->is_broken ? STATUS_CONFLICT : STATUS_OK;
    for (size_t i = 0; i < n && s == STATUS_OK; i++) s = take_compacted(in, &entries[i], err);
    if (s == STATUS_OK && in->compacted.segment != NULL) s = compacted_flush(&in->compacted);
    if (s == STATUS_DISK_FULL || s == STATUS_DENIED)
        err_set(err, "%s: %s", in->incoming, env_failure_reason(in->env, s));
    in->is_broken |= s != STATUS_OK;
    return s;
}

/* ---- 3 the point of no return ---- */

/* The own record at the end of the common prefix. FAULTY: it is not there. */
static enum status read_own_record(struct env *env, const char *folder, const struct rlog_id *id,
                                   uint64_t first_index, uint64_t index, struct index_record *out,
                                   struct err *err)
{
    struct segment_view v = {
        .env = env,
        .head = { .raft_group = id->raft_group, .first_index = first_index },
    };
    char path[STORAGE_PATH_SIZE];
    struct env_file *file;
    path_copy(v.folder, folder);
    segment_path(path, folder, first_index, SEGMENT_INDEX);
    enum status s = env_file_open(env, path, ENV_OPEN_READ, &file);
    if (s != STATUS_OK) {
        env_failure_explain(env, s, path, err);
        return s == STATUS_DENIED ? s : STATUS_FAULTY;
    }
    s = segment_read_records(&v, file, index, 1, out, err);
    env_file_close(file);
    return s;
}

struct own_segments {
    uint64_t *at;
    size_t n;
};

static void each_own(void *arg, const char *name, bool is_folder)
{
    struct own_segments *own = arg;
    uint64_t first_index;
    enum segment_part part;
    if (is_folder || !segment_name_parse(name, &first_index, &part)) return;
    if (own->n > 0 && own->at[own->n - 1] == first_index) return;
    ARRAY_RESIZE(own->at, own->n + 1);
    own->at[own->n++] = first_index;
}

/* The own segment that holds `index`; 0 if none does. */
static uint64_t own_segment_of(const struct own_segments *own, uint64_t index)
{
    uint64_t found = 0;
    for (size_t i = 0; i < own->n && own->at[i] <= index; i++) found = own->at[i];
    return found;
}

static enum status check_common_prefix(struct rlog_incoming *in, const struct replica_meta *own,
                                       struct err *err)
{
    const struct rlog_adoption *f = &in->facts;
    if (f->keep_to == 0) return STATUS_OK;
    struct own_segments segments = { 0 };
    struct index_record record;
    enum status s = env_path_list(in->env, in->folder, each_own, &segments);
    uint64_t first = own_segment_of(&segments, f->keep_to);
    free(segments.at);
    if (f->keep_to == own->base_index && f->base_term == own->base_term) return s;
    if (s == STATUS_OK && first == 0) s = STATUS_CONFLICT;
    if (s == STATUS_OK)
        s = read_own_record(in->env, in->folder, &in->id, first, f->keep_to, &record, err);
    if (s == STATUS_OK &&
        (record.term != f->base_term || record.offset + record.count != f->base_offset))
        s = STATUS_CONFLICT;
    if (s == STATUS_CONFLICT)
        err_set(err, "%s: the snapshot does not follow local entry %" PRIu64, in->folder,
                f->keep_to);
    return s;
}

static void add_file(struct adoption *a, const char *name)
{
    ARRAY_RESIZE(a->files, a->files_n + 1);
    snprintf(a->files[a->files_n++], sizeof *a->files, "%s", name);
}

static void list_files(const struct rlog_incoming *in, struct adoption *a)
{
    char name[64];
    for (size_t i = 0; i < in->compacted_n; i++) {
        const struct compacted_facts *c = &in->compacted_done[i];
        snprintf(name, sizeof name, "%020" PRIu64 ".%" PRIu32 ".log", c->first_index,
                 c->generation);
        add_file(a, name);
        snprintf(name, sizeof name, "%020" PRIu64 ".%" PRIu32 ".index", c->first_index,
                 c->generation);
        add_file(a, name);
    }
    for (size_t i = 0; i < in->firsts_n; i++) {
        snprintf(name, sizeof name, "%020" PRIu64 ".log", in->firsts[i]);
        add_file(a, name);
        snprintf(name, sizeof name, "%020" PRIu64 ".index", in->firsts[i]);
        add_file(a, name);
    }
    if (in->state != NULL) add_file(a, in->facts.state_name);
}

/* Below the first configuration of the copy the own ones stay: the prefix is the same. */
static void merge_configurations(struct annals *h, const struct replica_meta *own,
                                 const struct rlog_adoption *facts)
{
    uint64_t copy_from = facts->configurations_n > 0 ? facts->configurations[0].index : UINT64_MAX;
    for (size_t i = 0; facts->keep_to != 0 && i < own->annals.configurations_n; i++) {
        const struct rlog_configuration *c = &own->annals.configurations[i];
        if (c->index <= facts->keep_to && c->index < copy_from)
            annals_add_configuration(h, c->index, buf_slice(c->bytes));
    }
    for (size_t i = 0; i < facts->configurations_n; i++) {
        const struct rlog_configuration *c = &facts->configurations[i];
        if (c->index <= facts->checkpoint.index)
            annals_add_configuration(h, c->index, buf_slice(c->bytes));
    }
}

static void become(const struct rlog_incoming *in, const struct replica_meta *own,
                   const struct rlog_adoption *facts, struct replica_meta *m)
{
    *m = (struct replica_meta){
        .id = in->id,
        .birth_index = own->birth_index,
        .birth_term = own->birth_term,
        .birth_crc = own->birth_crc,
        .base_index = facts->keep_to != 0 ? own->base_index : facts->base_index,
        .base_term = facts->keep_to != 0 ? own->base_term : facts->base_term,
        .checkpoint = facts->checkpoint,
    };
    for (size_t i = 0; i < facts->runs_n && facts->runs[i].first_index <= facts->checkpoint.index;
         i++)
        annals_add_entry(&m->annals, facts->runs[i].first_index, facts->runs[i].first_offset,
                         facts->runs[i].term);
    merge_configurations(&m->annals, own, facts);
    bool own_stays = facts->keep_to != 0;
    m->clean_offset = own_stays ? own->clean_offset : facts->clean_offset;
    m->compacted_n = own_stays ? own->compacted_n : in->compacted_n;
    m->compacted = calloc(m->compacted_n + 1, sizeof *m->compacted);
    ASSERT(m->compacted != NULL);
    const struct compacted_facts *from = own_stays ? own->compacted : in->compacted_done;
    for (size_t i = 0; i < m->compacted_n; i++) m->compacted[i] = from[i];
}

static bool runs_rise(const struct rlog_adoption *facts)
{
    for (size_t i = 1; i < facts->runs_n; i++)
        if (facts->runs[i].first_index <= facts->runs[i - 1].first_index ||
            facts->runs[i].term <= facts->runs[i - 1].term)
            return false;
    return true;
}

static enum status check_facts(const struct rlog_incoming *in, const struct rlog_adoption *facts,
                               struct err *err)
{
    const struct rlog_checkpoint *x = &facts->checkpoint;
    bool same =
        facts->base_index == in->facts.base_index && facts->base_term == in->facts.base_term &&
        facts->base_offset == in->facts.base_offset && facts->keep_to == in->facts.keep_to &&
        (facts->keep_to == 0 || facts->keep_to == facts->base_index) &&
        strcmp(facts->state_name, in->facts.state_name) == 0;
    bool has_x = x->index >= facts->base_index && x->index < in->next_index &&
                 (x->index == facts->base_index ? x->term == facts->base_term
                                                : x->term == annals_term(&in->annals, x->index));
    bool has_compacted = facts->keep_to != 0 || in->compacted_offset == facts->base_offset;
    if (!in->is_broken && same && has_x && has_compacted && runs_rise(facts) &&
        (facts->state_name[0] == '\0') == (in->state == NULL))
        return STATUS_OK;
    err_set(err, "%s: the snapshot is incomplete or changed during the transfer", in->folder);
    return STATUS_CONFLICT;
}

static enum status sync_copy(struct rlog_incoming *in, struct state_file *state)
{
    /* X may be all there is: an empty log behind it */
    enum status s = in->segment == NULL ? begin_segment(in) : STATUS_OK;
    if (s == STATUS_OK) s = end_segment(in);
    if (s != STATUS_OK) return s;
    if (in->state != NULL) {
        snprintf(state->name, sizeof state->name, "%s", in->facts.state_name);
        durable_sync(in->env, in->state, in->facts.state_name);
        s = state_file_measure(in->env, in->incoming, state);
    }
    durable_sync_folder(in->env, in->incoming);
    return s;
}

enum status rlog_incoming_adopt(struct rlog_incoming *in, const struct rlog_adoption *facts,
                                struct err *err)
{
    struct replica_meta own;
    struct adoption a = { .keep_to = facts->keep_to };
    enum status s = check_facts(in, facts, err);
    if (s != STATUS_OK) return s;
    s = replica_meta_read(in->env, in->folder, &own, err);
    if (s != STATUS_OK) return s;
    s = check_common_prefix(in, &own, err);
    if (s == STATUS_OK) s = end_compacted(in);
    if (s == STATUS_OK) {
        become(in, &own, facts, &a.meta);
        if (!replica_meta_is_sane(&a.meta)) {
            err_set(err, "%s: the snapshot's term history does not cover its entries", in->folder);
            s = STATUS_CONFLICT;
        }
    }
    if (s == STATUS_OK) {
        s = sync_copy(in, &a.meta.state);
        in->is_broken = true; /* its files are closed: it takes no more */
    }
    if (s == STATUS_OK) {
        char path[STORAGE_PATH_SIZE];
        path_join(path, in->folder, ADOPT_NAME);
        list_files(in, &a);
        struct buf *encoded = adoption_encode(&a);
        s = durable_replace(in->env, path, buf_slice(encoded));
        buf_unref(encoded);
    }
    if (s == STATUS_DISK_FULL || s == STATUS_IO || s == STATUS_DENIED)
        err_set(err, "%s: cannot install the snapshot: %s", in->folder,
                env_failure_reason(in->env, s));
    adoption_close(&a);
    replica_meta_close(&own);
    return s;
}

/* ---- 4 cut ---- */

static bool all_still_incoming(struct env *env, const char *incoming, const struct adoption *a)
{
    for (size_t i = 0; i < a->files_n; i++) {
        char path[STORAGE_PATH_SIZE];
        path_join(path, incoming, a->files[i]);
        if (env_path_exists(env, path) != STATUS_OK) return false;
    }
    return true;
}

static enum status cut_segment(struct env *env, const char *folder, const struct adoption *a,
                               uint64_t first_index, struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    struct index_record last;
    struct segment_files files;
    enum status s = read_own_record(env, folder, &a->meta.id, first_index, a->keep_to, &last, err);
    if (s != STATUS_OK) return s;
    s = segment_files_open(env, folder, first_index, ENV_OPEN_WRITE, &files);
    if (s != STATUS_OK) {
        err_set(err, "%s: segment %" PRIu64 " cannot be opened (%s)", folder, first_index,
                env_failure_reason(env, s));
        return s == STATUS_DENIED ? s : STATUS_FAULTY;
    }
    segment_path(path, folder, first_index, SEGMENT_INDEX);
    s = durable_truncate(env, files.index, path, index_position(first_index, a->keep_to + 1));
    if (s == STATUS_OK) durable_sync(env, files.index, path);
    segment_path(path, folder, first_index, SEGMENT_LOG);
    if (s == STATUS_OK)
        s = durable_truncate(env, files.log, path, (uint64_t)last.position + last.length_bytes);
    if (s == STATUS_OK) durable_sync(env, files.log, path);
    segment_files_close(&files);
    return s;
}

static enum status cut_own(struct env *env, const char *folder, const struct adoption *a,
                           struct err *err)
{
    struct own_segments own = { 0 };
    enum status s = env_path_list(env, folder, each_own, &own);
    if (s != STATUS_OK)
        err_set(err, "%s: cannot be listed (%s)", folder, env_failure_reason(env, s));
    while (s == STATUS_OK && own.n > 0 && own.at[own.n - 1] > a->keep_to)
        segment_remove(env, folder, own.at[--own.n]);
    if (s == STATUS_OK && own.n > 0 && a->keep_to != 0)
        s = cut_segment(env, folder, a, own.at[own.n - 1], err);
    free(own.at);
    return s == STATUS_OK || s == STATUS_DENIED || s == STATUS_DISK_FULL ? s : STATUS_FAULTY;
}

/* ---- 5 renames, 6 meta ---- */

static enum status rename_all(struct env *env, const char *folder, const char *incoming,
                              const struct adoption *a)
{
    enum status s = STATUS_OK;
    for (size_t i = 0; i < a->files_n && s == STATUS_OK; i++) {
        char from[STORAGE_PATH_SIZE], to[STORAGE_PATH_SIZE];
        path_join(from, incoming, a->files[i]);
        path_join(to, folder, a->files[i]);
        if (env_path_exists(env, from) == STATUS_OK) s = durable_rename(env, from, to);
    }
    durable_sync_folder(env, folder);
    if (env_path_exists(env, incoming) == STATUS_OK) durable_sync_folder(env, incoming);
    return s;
}

static enum status finish(struct env *env, const char *folder, const struct adoption *a,
                          struct err *err)
{
    char incoming[STORAGE_PATH_SIZE];
    path_join(incoming, folder, INCOMING_NAME);
    if (all_still_incoming(env, incoming, a)) {
        enum status s = cut_own(env, folder, a, err);
        if (s != STATUS_OK) return s;
    }
    enum status s = rename_all(env, folder, incoming, a);
    if (s != STATUS_OK) return s;
    struct buf *meta = replica_meta_encode(&a->meta);
    s = replica_meta_write(env, folder, meta);
    buf_unref(meta);
    return s;
}

enum status rlog_adopt_finish(struct env *env, const char *folder, uint64_t *index, struct err *err)
{
    struct adoption a;
    *index = 0;
    enum status s = adoption_read(env, folder, &a, err);
    if (s == STATUS_NOT_FOUND) return STATUS_OK;
    if (s != STATUS_OK) return s;
    s = finish(env, folder, &a, err);
    *index = a.meta.checkpoint.index;
    adoption_close(&a);
    return s;
}

/* ---- 8 ---- */

void rlog_adopt_forget(struct env *env, const char *folder)
{
    char path[STORAGE_PATH_SIZE], incoming[STORAGE_PATH_SIZE];
    path_join(path, folder, ADOPT_NAME);
    path_join(incoming, folder, INCOMING_NAME);
    if (env_path_exists(env, path) == STATUS_OK) {
        durable_unlink(env, path);
        durable_sync_folder(env, folder);
    }
    if (env_path_exists(env, incoming) != STATUS_OK || empty_folder(env, incoming) != STATUS_OK)
        return;
    (void)env_path_remove_folder(env, incoming);
}
