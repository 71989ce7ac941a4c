/* Start-up of one log, in a job. First all of it is looked at without changing a byte; FAULTY leaves
 * the folder as it was. Then it is mended, and only then RAFT_START may see it.
 * 1 read_meta       who, base, X, annals up to X; the state file's checksum
 * 2 list_segments   what lies below base, or is an empty last one in the making, is stale
 *   look_at_compacted  what meta names is there, as long as it says; the rest is stale
 * 3 look_at_all     the rest must begin at base + 1 and chain by index; all but the last are sealed
 *                   to their last byte; entries above X give runs, configurations, records
 *   replay_journal  entries that only the journal has are appended to the last segment, as an
 *                   unsealed tail. This is the one change before the verdict, and it loses nothing
 * 4 judge           the end is not below X nor below the hard state's durable end: else this replica
 *                   has lost what it once promised to hold
 * 5 mend            segments (segment_mend)
 * 6 remove_stale    on the word of a meta that was written anew: what was read may stand in the cache
 *                   alone; for the same reason the folder is synced, also when nothing is stale */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/storage/compacted.h"
#include "common/storage/hard_state_ends.h"
#include "common/storage/rlog_inside.h"
#include "common/storage/segment_recover.h"
#include "proto/internal_batch.h"
#include "proto/replica_problem.h"

struct found_segment {
    uint64_t first_index;
    uint64_t log_bytes;
    bool has_log;
};

struct listing {
    struct found_segment *at;
    size_t n, capacity;
    char (*strays)[64]; /* state files and compacted segments that meta may not name */
    size_t strays_n, strays_capacity;
    uint64_t marked_index;
};

struct look {
    struct rlog *log;
    struct recovery *recovery;
    struct listing listing;
    size_t first, end; /* of the listing: what belongs to the log */
    struct segment_recovery *segments;
    size_t segments_n;
    uint32_t term_max;
};

/* ---- 1 meta ---- */

static enum status state_is_sound(struct rlog *l, struct err *err)
{
    const struct state_file *must = &l->meta.state;
    struct state_file is = *must;
    if (must->name[0] == '\0') return STATUS_OK;
    enum status s = state_file_measure(l->env, l->folder, &is);
    if (s == STATUS_DENIED) return s;
    if (s == STATUS_OK && is.size_bytes == must->size_bytes && is.crc == must->crc)
        return STATUS_OK;
    err_set(err, "%s/%s: the state file is %s", l->folder, must->name,
            s == STATUS_NOT_FOUND ? "missing" : "corrupt");
    return STATUS_FAULTY;
}

static enum status read_meta(struct look *k)
{
    struct rlog *l = k->log;
    struct err *err = k->recovery->err;
    enum status s = replica_meta_read(l->env, l->folder, &l->meta, err);
    if (s == STATUS_NOT_FOUND) {
        for (size_t i = 0; i < k->listing.n; i++) {
            if (k->listing.at[i].log_bytes == 0) continue;
            err_set(err, "%s/%s: the file is missing, although the directory has segments",
                    l->folder, META_NAME);
            return STATUS_FAULTY;
        }
    }
    if (s == STATUS_OK && l->meta.id.replica_id != l->journal.recalled_replica_id) {
        /* The first read failed, so the hard state and the backlog are not this replica's. */
        err_set(err, "%s/%s: the file cannot be read reliably", l->folder, META_NAME);
        return STATUS_IO;
    }
    return s == STATUS_OK ? state_is_sound(l, err) : s;
}

/* ---- 2 what lies in the folder ---- */

static struct found_segment *found(struct listing *f, uint64_t first_index)
{
    /* names come sorted: a segment's two files are neighbours */
    if (f->n > 0 && f->at[f->n - 1].first_index == first_index) return &f->at[f->n - 1];
    ARRAY_GROW(f->at, f->capacity, f->n + 1);
    f->at[f->n] = (struct found_segment){ .first_index = first_index };
    return &f->at[f->n++];
}

static void each_name(void *arg, const char *name, bool is_folder)
{
    struct listing *f = arg;
    uint64_t first_index;
    enum segment_part part;
    if (is_folder) return;
    if (damage_mark_index(name) != 0) f->marked_index = damage_mark_index(name);
    if (segment_name_parse(name, &first_index, &part)) {
        struct found_segment *s = found(f, first_index);
        s->has_log |= part == SEGMENT_LOG;
        return;
    }
    uint32_t generation;
    bool is_ours = strncmp(name, RLOG_STATE_PREFIX, strlen(RLOG_STATE_PREFIX)) == 0 ||
                   compacted_name_parse(name, &first_index, &generation, &part);
    if (!(is_ours || slice_has_suffix(slice_of_text(name), ".tmp")) || strlen(name) >= 64) return;
    ARRAY_GROW(f->strays, f->strays_capacity, f->strays_n + 1);
    snprintf(f->strays[f->strays_n++], sizeof *f->strays, "%s", name);
}

static enum status list_segments(struct look *k)
{
    struct rlog *l = k->log;
    char path[STORAGE_PATH_SIZE];
    enum status s = env_path_list(l->env, l->folder, each_name, &k->listing);
    k->recovery->marked_index = k->listing.marked_index;
    if (s != STATUS_OK && s != STATUS_NOT_FOUND && s != STATUS_DENIED) {
        err_set(k->recovery->err, "%s: cannot be listed (%s)", l->folder,
                env_failure_reason(k->log->env, s));
        return STATUS_FAULTY;
    }
    for (size_t i = 0; i < k->listing.n && s == STATUS_OK; i++) {
        struct found_segment *f = &k->listing.at[i];
        struct env_file *file;
        if (!f->has_log) continue;
        segment_path(path, l->folder, f->first_index, SEGMENT_LOG);
        s = env_file_open(l->env, path, ENV_OPEN_READ, &file);
        if (s != STATUS_OK) break;
        s = env_file_size(file, &f->log_bytes);
        env_file_close(file);
    }
    return s;
}

/* The log is [first, end) of the listing: below it lies what a move of the base left, behind it what
 * a crash left of a segment in the making. */
static enum status bound_segments(struct look *k)
{
    struct rlog *l = k->log;
    struct listing *f = &k->listing;
    uint64_t begin = l->meta.base_index + 1;
    while (k->first < f->n && f->at[k->first].first_index < begin) k->first++;
    if (k->first == f->n || f->at[k->first].first_index != begin) {
        err_set(k->recovery->err, "%s: the segment that begins at %" PRIu64 " is missing",
                l->folder, begin);
        return STATUS_FAULTY;
    }
    for (k->end = f->n; k->end > k->first + 1; k->end--) {
        bool is_empty;
        struct index_head head = { .raft_group = l->meta.id.raft_group,
                                   .first_index = f->at[k->end - 1].first_index };
        enum status s = segment_is_empty(l->env, l->folder, &head, &is_empty);
        if (s != STATUS_OK) return s;
        if (!is_empty) break;
    }
    return STATUS_OK;
}

/* ---- the compacted part ---- */

static enum status measure(const struct segment_view *v, enum segment_part part, uint64_t wanted,
                           struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    struct env_file *file;
    uint64_t size = 0;
    segment_view_path(path, v, part);
    enum status s = env_file_open(v->env, path, ENV_OPEN_READ, &file);
    if (s == STATUS_OK) {
        s = env_file_size(file, &size);
        env_file_close(file);
    }
    /* a last block that was written anew ends in zeros */
    if (s == STATUS_DENIED || (s == STATUS_OK && size >= wanted)) return s;
    if (s == STATUS_OK)
        err_set(err, "%s: the file is truncated: it has %" PRIu64 " bytes instead of %" PRIu64,
                path, size, wanted);
    else
        err_set(err, "%s: cannot be read (%s)", path, env_failure_reason(v->env, s));
    return STATUS_FAULTY;
}

static struct segment *segment_of_facts(const struct rlog *l, const struct compacted_facts *c)
{
    struct segment *s = segment_new(&(struct index_head){ .raft_group = l->meta.id.raft_group,
                                                          .replica_id = l->meta.id.replica_id,
                                                          .first_index = c->first_index,
                                                          .base_offset = c->base_offset,
                                                          .timestamp_max_before = -1 });
    s->generation = c->generation;
    s->n = c->n;
    s->offset_end = c->offset_end;
    s->size_bytes = c->size_bytes;
    s->timestamp_max_ms = c->timestamp_max_ms;
    s->is_made = true;
    return s;
}

/* Their bytes are checked when they are read. */
static enum status look_at_compacted(struct look *k)
{
    struct rlog *l = k->log;
    l->clean_offset = l->meta.clean_offset;
    l->compacted = calloc(l->meta.compacted_n + 1, sizeof(struct segment *));
    ASSERT(l->compacted != NULL);
    for (size_t i = 0; i < l->meta.compacted_n; i++) {
        struct segment *s = segment_of_facts(l, &l->meta.compacted[i]);
        struct segment_view v = rlog_view(l, s);
        l->compacted[l->compacted_n++] = s;
        enum status result = measure(&v, SEGMENT_LOG, s->size_bytes, k->recovery->err);
        if (result == STATUS_OK)
            result = measure(&v, SEGMENT_INDEX, INDEX_HEAD_BYTES + s->n * INDEX_RECORD_BYTES,
                             k->recovery->err);
        if (result != STATUS_OK) return result;
        s->delete_horizon_ms = compacted_read_delete_horizon(&v);
        segment_ensure_timestamp(s, env_wall_ms(l->env));
    }
    return STATUS_OK;
}

/* ---- 3 look ---- */

static enum status take_configuration(struct look *k, struct segment_recovery *sr, uint64_t index,
                                      const struct index_record *record, struct err *err)
{
    struct buf *bytes;
    struct internal_batch b;
    enum status s = segment_read_batches(&sr->view, sr->files.log, index, record, 1, &bytes, err);
    if (s != STATUS_OK) {
        k->recovery->damage = (struct rlog_range){ index, index + 1 };
        return s;
    }
    s = internal_batch_parse(buf_slice(bytes), &b);
    if (s == STATUS_OK)
        annals_add_configuration(&k->log->meta.annals, index, b.payload);
    else
        err_set(err, "the Raft configuration at index %" PRIu64 " is corrupt", index);
    buf_unref(bytes);
    return s == STATUS_OK ? STATUS_OK : STATUS_FAULTY;
}

static enum status on_entry(struct segment_recovery *sr, uint64_t index,
                            const struct index_record *record, struct err *err)
{
    struct look *k = sr->arg;
    struct rlog *l = k->log;
    const struct rlog_checkpoint *x = &l->meta.checkpoint;
    if (index == x->index && record->term != x->term) {
        err_set(err, "checkpoint entry %" PRIu64 " has term %u instead of %u", index, record->term,
                x->term);
        return STATUS_FAULTY;
    }
    if (index <= x->index) return STATUS_OK;
    if (record->term < x->term) {
        err_set(err, "entry %" PRIu64 " has a lower term than the checkpoint", index);
        return STATUS_FAULTY;
    }
    struct entry e = index_record_entry(record, index);
    annals_add_entry(&l->meta.annals, index, record->offset, record->term);
    tail_push(&l->tail, &e, record->position);
    if (l->tail.n > RECOVERED_RECORDS) tail_drop_first(&l->tail);
    if (record->type != ENTRY_CONFIGURATION) return STATUS_OK;
    return take_configuration(k, sr, index, record, err);
}

static void look_init(struct look *k, size_t i)
{
    struct rlog *l = k->log;
    struct segment_recovery *sr = &k->segments[i];
    bool is_first = i == 0;
    bool is_born_empty = l->meta.checkpoint.index == l->meta.base_index;
    sr->view = (struct segment_view){
        .env = l->env,
        .head = {
            .raft_group = l->meta.id.raft_group,
            .replica_id = l->meta.id.replica_id,
            .first_index = k->listing.at[k->first + i].first_index,
            .base_offset = is_first ? l->meta.checkpoint.offset : (sr - 1)->offset_end,
            .term_before = is_first ? l->meta.base_term : (sr - 1)->term_last,
            .timestamp_max_before = -1,
        },
    };
    path_copy(sr->view.folder, l->folder);
    sr->base_offset_is_known = !is_first || is_born_empty;
    sr->end = i + 1 < k->segments_n ? k->listing.at[k->first + i + 1].first_index : 0;
    sr->term_max = k->term_max;
    sr->scan = sr->end == 0 || sr->end - 1 > l->meta.checkpoint.index;
    sr->on_entry = on_entry;
    sr->arg = k;
}

/* The header of the next segment knows the largest timestamp of one that was not scanned or whose records
 * have none; not if it is the first of a copy, which was made without what stands before it. */
static enum status know_timestamp(struct segment_recovery *sr, const struct segment_recovery *next,
                                  struct err *err)
{
    if (sr->timestamp_max_ms >= 0 || sr->offset_end == sr->view.head.base_offset) return STATUS_OK;
    if (next->head_timestamp_is_known && next->view.head.timestamp_max_before >= 0) {
        sr->timestamp_max_ms = next->view.head.timestamp_max_before;
        return STATUS_OK;
    }
    if (sr->scan) return STATUS_OK;
    sr->scan = true; /* its last entry is below X: nothing is added twice */
    segment_recovery_close(sr);
    enum status s = segment_look(sr, err);
    if (!segment_needs_mending(sr)) segment_files_close(&sr->files);
    return s;
}

static enum status look_at_all(struct look *k)
{
    struct rlog *l = k->log;
    struct err *err = k->recovery->err;
    k->segments_n = k->end - k->first;
    ASSERT(k->segments_n > 0);
    k->segments = calloc(k->segments_n, sizeof *k->segments);
    ASSERT(k->segments != NULL);
    tail_init(&l->tail, l->meta.checkpoint.index + 1, l->shard->tail);
    for (size_t i = 0; i < k->segments_n; i++) {
        struct segment_recovery *sr = &k->segments[i];
        look_init(k, i);
        enum status s = segment_look(sr, err);
        if (s == STATUS_FAULTY && sr->damaged_index != 0)
            k->recovery->damage = (struct rlog_range){ sr->damaged_index, sr->damaged_index + 1 };
        if (s == STATUS_OK && i > 0) s = know_timestamp(sr - 1, sr, err);
        if (s != STATUS_OK) return s;
        if (i + 1 < k->segments_n && !segment_needs_mending(sr))
            segment_files_close(&sr->files); /* nothing to mend: do not hold descriptors */
        if (i > 0 && sr->head_is_bad)
            sr->view.head.timestamp_max_before = (sr - 1)->timestamp_max_ms;
    }
    return STATUS_OK;
}

static enum status replay_journal(struct look *k)
{
    struct segment_recovery *last = &k->segments[k->segments_n - 1];
    if (k->log->journal.backlog == NULL) return STATUS_OK;
    uint64_t n = last->n;
    struct buf *batches =
        rlog_journal_replay(k->log, last->view.head.first_index + n - 1, last->term_last);
    enum status s = segment_extend_tail(last, buf_slice(batches), k->recovery->err);
    buf_unref(batches);
    k->recovery->found[LOG_FOUND_JOURNAL] = last->n > n;
    return s;
}

/* ---- 4 judge ---- */

static enum status judge(struct look *k)
{
    const struct recovery *r = k->recovery;
    if (k->log->compacted_n > 0 && k->log->compacted[k->log->compacted_n - 1]->offset_end !=
                                       k->segments[0].view.head.base_offset) {
        err_set(r->err, "%s: the Raft log does not start where the compacted segments end",
                k->log->folder);
        return STATUS_FAULTY;
    }
    const struct segment_recovery *last = &k->segments[k->segments_n - 1];
    uint64_t last_index = last->view.head.first_index + last->n - 1;
    const struct rlog *l = k->log;
    if (last_index < l->meta.checkpoint.index) {
        err_set(r->err, "%s: the log ends at index %" PRIu64 ", but its checkpoint is at %" PRIu64,
                l->folder, last_index, l->meta.checkpoint.index);
        return STATUS_FAULTY;
    }
    k->recovery->found[LOG_FOUND_LOST_VOTE] = r->hard_state_status == STATUS_FAULTY;
    if (r->hard_state_status == STATUS_FAULTY) {
        err_set(r->err, "%s: the replica's Raft term and vote were lost, so it must be replaced",
                l->folder);
        return STATUS_FAULTY;
    }
    if (r->hard_state_status != STATUS_OK && last_index > l->meta.base_index) {
        err_set(
            r->err,
            "%s: the log has entries, but hard-state has no Raft term and vote for this replica",
            l->folder);
        return STATUS_FAULTY;
    }
    if (r->hard_state_status == STATUS_OK && r->hard_state.durable_end == HARD_STATE_END_UNKNOWN) {
        if (r->accepts_lost_journal) return STATUS_OK;
        k->recovery->found[LOG_FOUND_LOST_END] = true;
        k->recovery->fault = REPLICA_FAULT_LOST_JOURNAL;
        err_set(r->err,
                REPLICA_PROBLEM_LOST_JOURNAL ", so entries after index %" PRIu64
                                             " of %s may be lost",
                last_index, l->folder);
        return STATUS_FAULTY;
    }
    if (r->hard_state_status == STATUS_OK && last_index < r->hard_state.durable_end) {
        if (r->accepts_lost_journal) return STATUS_OK; /* a forced recovery gives the rest up */
        if (r->hard_state.durable_end == HARD_STATE_END_DIVERGED) {
            k->recovery->fault = REPLICA_FAULT_DIVERGED;
            err_set(r->err, REPLICA_PROBLEM_DIVERGED " of %s", l->folder);
            return STATUS_FAULTY;
        }
        k->recovery->found[LOG_FOUND_LOST_END] = true;
        k->recovery->fault = REPLICA_FAULT_SHORT_LOG;
        err_set(r->err,
                "%s: the log ends at index %" PRIu64 ", but %" PRIu64 REPLICA_PROBLEM_SHORT_LOG,
                l->folder, last_index, r->hard_state.durable_end);
        return STATUS_FAULTY;
    }
    return STATUS_OK;
}

/* ---- 5, 6 mend ---- */

static void note_finds(struct look *k, const struct segment_recovery *sr)
{
    bool *found = k->recovery->found;
    found[LOG_FOUND_TORN_TAIL] |= segment_has_torn_tail(sr);
    found[LOG_FOUND_UNSEALED_TAIL] |= sr->sealed_n < sr->n;
    found[LOG_FOUND_NO_INDEX] |= sr->head_is_bad;
    found[LOG_FOUND_NO_RECORD] |=
        sr->runs_n > 0 && sr->runs[0].from < sr->view.head.first_index + sr->sealed_n;
}

static enum status mend_all(struct look *k)
{
    enum status s = STATUS_OK;
    for (size_t i = 0; i < k->segments_n && s == STATUS_OK; i++) {
        note_finds(k, &k->segments[i]);
        s = segment_mend(&k->segments[i], k->recovery->err);
    }
    return s;
}

static bool is_named(const struct rlog *l, const char *stray)
{
    uint64_t first_index;
    uint32_t generation;
    enum segment_part part;
    if (!compacted_name_parse(stray, &first_index, &generation, &part))
        return strcmp(stray, l->meta.state.name) == 0;
    for (size_t i = 0; i < l->meta.compacted_n; i++)
        if (l->meta.compacted[i].first_index == first_index &&
            l->meta.compacted[i].generation == generation)
            return true;
    return false;
}

static enum status remove_stale(struct look *k)
{
    struct rlog *l = k->log;
    struct listing *f = &k->listing;
    size_t strays = 0;
    for (size_t i = 0; i < f->strays_n; i++) strays += !is_named(l, f->strays[i]);
    k->recovery->found[LOG_FOUND_SEGMENT_LEFT] = k->first > 0;
    k->recovery->found[LOG_FOUND_SEGMENT_BEGUN] = k->end < f->n;
    k->recovery->found[LOG_FOUND_FILE_LEFT] = strays > 0;
    if (k->first == 0 && k->end == f->n && strays == 0) {
        if (!k->recovery->is_folder_synced || l->is_elsewhere)
            durable_sync_folder(l->env, l->folder);
        return STATUS_OK;
    }

    struct buf *meta = replica_meta_encode(&l->meta);
    enum status s = replica_meta_write(l->env, l->folder, meta);
    buf_unref(meta);
    if (s != STATUS_OK) return s;
    for (size_t i = 0; i < k->first; i++) segment_remove(l->env, l->folder, f->at[i].first_index);
    for (size_t i = f->n; i > k->end; i--)
        segment_remove(l->env, l->folder, f->at[i - 1].first_index);
    for (size_t i = 0; i < f->strays_n; i++) {
        char path[STORAGE_PATH_SIZE];
        path_join(path, l->folder, f->strays[i]);
        if (!is_named(l, f->strays[i])) durable_unlink(l->env, path);
    }
    durable_sync_folder(l->env, l->folder);
    return STATUS_OK;
}

/* ---- the log ---- */

static void locate_disk(struct rlog *l)
{
    struct env_disk disk;
    l->is_elsewhere = env_path_disk(l->env, l->folder, &disk) != STATUS_OK ||
                      !group_commit_reaches(l->shard->group_commit, disk.id);
}

static void take_over(struct look *k)
{
    struct rlog *l = k->log;
    for (size_t i = 0; i < k->segments_n; i++) {
        struct segment_recovery *sr = &k->segments[i];
        struct segment *s = segment_new(&sr->view.head);
        s->n = sr->n;
        s->size_bytes = sr->size_bytes;
        s->barrier_bytes = sr->barrier_bytes;
        s->state_bytes = sr->state_bytes;
        s->offset_end = sr->offset_end;
        s->timestamp_max_ms = sr->timestamp_max_ms;
        s->timestamp_first_ms = sr->timestamp_first_ms;
        s->is_made = true;
        if (i + 1 < k->segments_n) segment_ensure_timestamp(s, env_wall_ms(l->env));
        rlog_segment_push(l, s);
    }
    struct segment_recovery *last = &k->segments[k->segments_n - 1];
    l->files = last->files;
    last->files = (struct segment_files){ 0 };
    l->writing = rlog_segment_last(l);
    l->last_index = segment_end(l->writing) - 1;
    l->last_term = last->term_last;
    l->offset_end = last->offset_end;
    l->handed_index = l->durable_index = l->indexed_index = l->sealed_index = l->last_index;
    uint64_t suspect = l->meta.checkpoint.index + 1;
    if (suspect < segment_first(l->writing)) suspect = segment_first(l->writing);
    l->index_suspect = suspect <= l->last_index ? suspect : 0;
    free(l->meta.compacted); /* the segments say it from here on */
    l->meta.compacted = NULL;
    l->meta.compacted_n = 0;
}

static void look_close(struct look *k)
{
    for (size_t i = 0; i < k->segments_n; i++) segment_recovery_close(&k->segments[i]);
    free(k->segments);
    free(k->listing.at);
    free(k->listing.strays);
}

enum status rlog_recover(struct recovery *r)
{
    struct look k = { .log = r->log, .recovery = r };
    k.term_max = r->hard_state_status == STATUS_OK ? r->hard_state.term : INT32_MAX;
    enum status s;
    if ((s = list_segments(&k)) != STATUS_OK) goto out;
    if ((s = read_meta(&k)) != STATUS_OK) goto out;
    if ((s = bound_segments(&k)) != STATUS_OK) goto out;
    if ((s = look_at_compacted(&k)) != STATUS_OK) goto out;
    if ((s = look_at_all(&k)) != STATUS_OK) goto out;
    if ((s = replay_journal(&k)) != STATUS_OK) goto out;
    if ((s = judge(&k)) != STATUS_OK) goto out;
    if ((s = mend_all(&k)) != STATUS_OK) goto out;
    locate_disk(r->log);
    if ((s = remove_stale(&k)) != STATUS_OK) goto out;
    take_over(&k);
out:
    look_close(&k);
    return s;
}
