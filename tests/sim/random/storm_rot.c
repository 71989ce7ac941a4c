/* One broker's disk does not keep what it was given: bits turn, blocks cannot be read or hold what was meant
 * for another place, the end of a file or a replica's folder is gone, or votes are illegible.
 * It is the same broker all night, so two others have everything (P7), and it loses votes or ends
 * only when they do. What does not mend itself is replaced, by the controllers or by people.
 * Bits turn in one controller's log, too.
 *
 * All of it happens to what is sealed: behind the seal damage may be a torn tail to anybody. */
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "common/base/assert.h"
#include "common/storage/index.h"
#include "controller/controller.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_disks.h"

enum { BLOCK_BYTES = 4096, SECTOR_BYTES = 512, AWAY_MS = 300, LOGS = 64 };

static int bad_broker(const struct storm *s)
{
    return BROKER(1 + (int)(s->scenario->world % (uint64_t)flotilla_brokers(s->f)));
}

int storm_bad_broker(const struct storm *s)
{
    return bad_broker(s);
}

int storm_bad_controller(const struct storm *s)
{
    return CONTROLLER(1 + (int)(s->scenario->world % (uint64_t)flotilla_controllers(s->f)));
}

struct rot {
    bool has_hit[2]; /* indexes, logs */
    struct rotten {
        int node;
        char folder[sizeof(struct some_file){ 0 }.path]; /* a partition's up to its replica id */
    } logs[LOGS];
    size_t logs_n;
    uint64_t removed_replica; /* whose folder went last */
};

/* ---- some file ---- */

static bool some_file(struct storm *s, const char *pattern, struct some_file *out)
{
    return disks_some_file(s, bad_broker(s), pattern, out);
}

/* Entries whose records are durable: what lies behind them may be a torn tail to anybody. */
static size_t sealed_entries(const struct some_file *index, const struct sim_disk *d)
{
    size_t n = 0;
    sim_disk_peek_durable(d, index->path, &n);
    return n < INDEX_HEAD_BYTES ? 0 : (n - INDEX_HEAD_BYTES) / INDEX_RECORD_BYTES;
}

/* A power loss may keep a later sector of an index and lose an earlier one. The next start fills the hole from the
 * log: who damages that meanwhile has hit both. */
static bool has_holes(struct storm *s, int node, const struct some_file *log)
{
    struct some_file index = *log;
    struct index_head head;
    struct index_record record;
    size_t n;
    strcpy(strrchr(index.path, '.'), ".index");
    const uint8_t *at = sim_disk_peek_durable(flotilla_disk(s->f, node), index.path, &n);
    if (index_head_decode(at, &head) != STATUS_OK) return true;
    for (uint64_t i = head.first_index; index_position(head.first_index, i + 1) <= n; i++)
        if (!index_record_decode(head.raft_group, i, at + index_position(head.first_index, i),
                                 &record))
            return true;
    return false;
}

/* ---- what goes wrong ---- */

/* Under whatever replica id: one that is founded anew goes on with the files of another. */
static void note_rotten(struct storm *s, int node, const struct some_file *log)
{
    if (storm_log_is_rotten(s, node, log->path)) return;
    ASSERT(s->rot->logs_n < LOGS);
    struct rotten *r = &s->rot->logs[s->rot->logs_n++];
    r->node = node;
    strcpy(r->folder, log->path);
    *strrchr(r->folder, '/') = '\0';
    if (node >= BROKER(1)) strrchr(r->folder, '-')[1] = '\0';
}

/* An index, or the log beside it, up to its last sealed entry. */
static bool some_sealed_of(struct storm *s, int node, bool is_log, struct some_file *out,
                           uint64_t *end)
{
    struct sim_disk *d = flotilla_disk(s->f, node);
    const char *indexes = node < BROKER(1) ? "data/metadata/0*.index" : "data/partitions/*.index";
    size_t n, entries;
    if (!disks_some_file(s, node, indexes, out) || (entries = sealed_entries(out, d)) < 2)
        return false;
    const uint8_t *index = sim_disk_peek_durable(d, out->path, &n);
    size_t last = INDEX_HEAD_BYTES + (entries - 1) * INDEX_RECORD_BYTES;
    struct reader r = reader_of(slice_of(index + last, 4)); /* its position in the log */
    *end = is_log ? read_uint32(&r) : last;
    if (is_log) strcpy(strrchr(out->path, '.'), ".log");
    free(sim_disk_read(d, out->path, &n));
    return *end > 0 && *end <= n; /* else it was cut a moment ago */
}

static bool some_sealed(struct storm *s, bool is_log, struct some_file *out, uint64_t *end)
{
    if (!some_sealed_of(s, bad_broker(s), is_log, out, end)) return false;
    if (is_log && !s->rot->has_hit[0] && has_holes(s, bad_broker(s), out)) return false;
    if (s->rot->has_hit[!is_log] && storm_lost_one(s)) return false;
    s->rot->has_hit[is_log] = true;
    if (is_log) note_rotten(s, bad_broker(s), out);
    return true;
}

/* An entry that is damaged in its log and in its index cannot be mended: that replica is as good as lost, and
 * nobody knows before it is read. */
bool storm_may_have_lost_another(const struct storm *s, int n)
{
    return s->rot->has_hit[0] && s->rot->has_hit[1] && bad_broker(s) != BROKER(n);
}

bool storm_log_is_rotten(const struct storm *s, int node, const char *folder)
{
    for (size_t i = 0; s->rot != NULL && i < s->rot->logs_n; i++) {
        const struct rotten *r = &s->rot->logs[i];
        if (r->node == node && strncmp(folder, r->folder, strlen(r->folder)) == 0) return true;
    }
    return false;
}

static bool flip(struct storm *s, const int32_t *a)
{
    struct some_file file;
    uint64_t end;
    if (!some_sealed(s, a[0] != 0, &file, &end)) return false;
    sim_disk_flip(flotilla_disk(s->f, bad_broker(s)), file.path, storm_dice(s, end),
                  (unsigned)storm_dice(s, 8));
    return true;
}

/* Its next start meets it, or its scrub. */
static bool flip_at_controller(struct storm *s, const int32_t *a)
{
    struct some_file file;
    uint64_t end;
    int node = storm_bad_controller(s);
    if (flotilla_controllers(s->f) < 3 || !some_sealed_of(s, node, true, &file, &end) ||
        has_holes(s, node, &file))
        return false;
    sim_disk_flip(flotilla_disk(s->f, node), file.path, storm_dice(s, end),
                  (unsigned)storm_dice(s, 8));
    note_rotten(s, node, &file);
    return true;
}

/* A write that was meant for another place, or was never done there: a sector of zeros or of another log.
 * Whole batches may come with that, of a later term than the index says: no one can tell which is right. */
static bool stray_write(struct storm *s, const int32_t *a)
{
    struct sim_disk *d = flotilla_disk(s->f, bad_broker(s));
    if (a[1] != 0 && storm_lost_one(s)) return false;
    uint8_t sector[SECTOR_BYTES] = { 0 };
    struct some_file file, other;
    uint64_t end;
    size_t n;
    if (!some_sealed(s, a[0] != 0, &file, &end) || end < SECTOR_BYTES) return false;
    if (a[1] != 0 && some_file(s, "data/partitions/*.log", &other)) {
        const uint8_t *from = sim_disk_peek_durable(d, other.path, &n);
        if (from != NULL) memcpy(sector, from, n < sizeof sector ? n : sizeof sector);
    }
    uint64_t at = storm_dice(s, end / SECTOR_BYTES) * SECTOR_BYTES;
    sim_disk_overwrite(d, file.path, at, sector, sizeof sector);
    if (a[1] != 0) s->rot->has_hit[0] = s->rot->has_hit[1] = true;
    return true;
}

/* Both halves of it: a sector's bytes stand in the place of another, and its own was never written. */
static bool misdirected_write(struct storm *s, const int32_t *a)
{
    static const uint8_t zeros[SECTOR_BYTES];
    struct sim_disk *d = flotilla_disk(s->f, bad_broker(s));
    struct some_file file;
    uint64_t end;
    size_t n;
    if (storm_lost_one(s) || !some_sealed(s, a[0] != 0, &file, &end) || end < 2 * SECTOR_BYTES)
        return false;
    uint64_t sectors = end / SECTOR_BYTES, meant = storm_dice(s, sectors);
    uint64_t hit = (meant + 1 + storm_dice(s, sectors - 1)) % sectors;
    uint8_t *bytes = sim_disk_read(d, file.path, &n);
    sim_disk_overwrite(d, file.path, hit * SECTOR_BYTES, bytes + meant * SECTOR_BYTES,
                       SECTOR_BYTES);
    free(bytes);
    sim_disk_overwrite(d, file.path, meant * SECTOR_BYTES, zeros, sizeof zeros);
    s->rot->has_hit[0] = s->rot->has_hit[1] = true;
    return true;
}

/* For good, or once. */
static bool unreadable(struct storm *s, const int32_t *a)
{
    struct sim_disk *d = flotilla_disk(s->f, bad_broker(s));
    struct some_file file;
    uint64_t end;
    if (!some_sealed(s, a[0] != 0, &file, &end)) return false;
    storm_disk_fails(s, bad_broker(s));
    if (end >= BLOCK_BYTES)
        sim_disk_break(d, file.path, storm_dice(s, end / BLOCK_BYTES) * BLOCK_BYTES, 1);
    else
        sim_disk_fail_next(d, SIM_OP_READ, file.path, 1, SIM_FAULT_IO, 0);
    return true;
}

/* What happens while its broker is away. */
static bool while_away(struct storm *s, bool (*happens)(struct storm *s, struct sim_disk *d))
{
    int node = bad_broker(s);
    if (!storm_can_lose_one(s) || !flotilla_is_alive(s->f, node)) return false;
    flotilla_kill(s->f, node, SIM_POWER_LOSS);
    storm_loses_one(s, node);
    bool done = happens(s, flotilla_disk(s->f, node));
    flotilla_run(s->f, AWAY_MS);
    storm_starts_again(s, node, AWAY_MS);
    return done;
}

/* Both twins of the first block. */
static bool votes_illegible(struct storm *s, struct sim_disk *d)
{
    (void)s;
    for (uint64_t twin = 0; twin < 2; twin++)
        sim_disk_flip(d, "data/hard-state", twin * BLOCK_BYTES + 100, 1);
    return true;
}

/* More than a torn tail: entries go that were promised together with a vote. */
static bool end_gone(struct storm *s, struct sim_disk *d)
{
    struct some_file c;
    struct index_head head;
    struct disk_promise promise;
    size_t n;
    if (!some_file(s, "data/partitions/*.index", &c)) return false;
    const uint8_t *index = sim_disk_peek_durable(d, c.path, &n);
    if (index == NULL || n < INDEX_HEAD_BYTES || index_head_decode(index, &head) != STATUS_OK)
        return false;
    disks_promise(s->f, bad_broker(s), head.raft_group, head.replica_id, &promise);
    uint64_t first = promise.durable_end; /* that goes, with all behind it */
    if (first < head.first_index || index_position(head.first_index, first + 1) > n) return false;
    struct reader r = reader_of(slice_of(index + index_position(head.first_index, first), 4));
    uint32_t position = read_uint32(&r);
    sim_disk_cut(d, c.path, index_position(head.first_index, first));
    strcpy(strrchr(c.path, '.'), ".log");
    sim_disk_cut(d, c.path, position);
    return true;
}

/* Few segments hold the entries that came with a vote. */
static bool some_end_gone(struct storm *s, struct sim_disk *d)
{
    enum { TRIES = 8 };
    for (int i = 0; i < TRIES; i++)
        if (end_gone(s, d)) return true;
    return false;
}

/* Every replica that had a hard state must then be replaced. */
static bool journal_gone(struct storm *s, struct sim_disk *d)
{
    struct some_file c;
    bool was_there = false;
    for (; some_file(s, "data/journal.*", &c); was_there = true) sim_disk_remove(d, c.path);
    return was_there;
}

static bool index_gone(struct storm *s, struct sim_disk *d)
{
    struct some_file c;
    if (!some_file(s, "data/partitions/*.index", &c)) return false;
    sim_disk_remove(d, c.path);
    return true;
}

static bool folder_gone(struct storm *s, struct sim_disk *d)
{
    struct some_file c;
    if (!some_file(s, "data/partitions/*/partition.meta", &c)) return false;
    *strrchr(c.path, '/') = '\0';
    sim_disk_remove(d, c.path);
    s->rot->removed_replica = strtoull(strrchr(c.path, '-') + 1, NULL, 10);
    return true;
}

bool storm_has_removed_folder(const struct storm *s, uint64_t replica_id)
{
    return s->rot != NULL && s->rot->removed_replica == replica_id;
}

static bool lose_votes(struct storm *s, const int32_t *a)
{
    (void)a;
    return while_away(s, votes_illegible);
}

static bool lose_end(struct storm *s, const int32_t *a)
{
    (void)a;
    return while_away(s, some_end_gone);
}

static bool lose_journal(struct storm *s, const int32_t *a)
{
    (void)a;
    return while_away(s, journal_gone);
}

static bool lose_index(struct storm *s, const int32_t *a)
{
    (void)a;
    return while_away(s, index_gone);
}

static bool lose_folder(struct storm *s, const int32_t *a)
{
    (void)a;
    return while_away(s, folder_gone);
}

static void begin(struct storm *s)
{
    s->rot = calloc(1, sizeof *s->rot);
    ASSERT(s->rot != NULL);
}

static void end(struct storm *s)
{
    free(s->rot);
}

/* ---- the part ---- */

static const struct verb verbs[] = {
    { "flip", 6, { { ARGUMENT_NUMBER, 0, 2 } }, flip, false },
    { "flip-at-controller", 6, { { ARGUMENT_NONE, 0, 0 } }, flip_at_controller, false },
    { "stray-write",
      4,
      { { ARGUMENT_NUMBER, 0, 2 }, { ARGUMENT_NUMBER, 0, 1 } },
      stray_write,
      false },
    { "misdirected-write", 6, { { ARGUMENT_NUMBER, 0, 4 } }, misdirected_write, false },
    { "unreadable", 5, { { ARGUMENT_NUMBER, 0, 2 } }, unreadable, false },
    { "lose-votes", 2, { { ARGUMENT_NONE, 0, 0 } }, lose_votes, true },
    { "lose-end", 9, { { ARGUMENT_NONE, 0, 0 } }, lose_end, true },
    { "lose-journal", 4, { { ARGUMENT_NONE, 0, 0 } }, lose_journal, true },
    { "lose-index", 2, { { ARGUMENT_NONE, 0, 0 } }, lose_index, true },
    { "lose-folder", 2, { { ARGUMENT_NONE, 0, 0 } }, lose_folder, true },
};

const struct storm_part rot_part = {
    .verbs = { .part = "rot", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .begin = begin,
    .end = end,
};
