/* links: raft_harness */
/* runs: 60 */
/* fuzz_host -- a raft group lives through elections, writes, a copy, a mending and a change of members, while
 * some of what its hosts tell each other is changed on the way, with checksums that fit.
 * input   changes of 5 bytes: chapter and whether of a frame or of an answer to ReadEntries; which of those in the
 *         chapter; position u16; what is added to the byte there. Before them may stand "with" and flags u8.
 * holds   P13: no process ends, and machines are given whole entries, in order. Nothing else is left of raft
 *         among liars. */
#include <string.h>

#include "proto/gen/read_entries.h"
#include "proto/record_batch.h"
#include "tests/fuzz/peer_seal.h"
#include "tests/sim/raft/raft_cluster.h"

enum { CHANGE_BYTES = 5, CHANGES_MAX = 16, VALUE_BYTES = 20 };
enum chapter { FOUNDING, WRITING, COPYING, MENDING, CHANGING, RESTARTING, CHAPTERS };
enum {
    SEAL_BODIES = 1,  /* the checksums of batches and of the state fit, too */
    ONLY_BATCHES = 2, /* frames without any are not counted: most are such */
    COMPACTS = 4,     /* what is copied was compacted, not dropped */
};

struct story {
    struct cluster *c;
    struct slice changes;
    unsigned flags;
    enum chapter chapter;
    unsigned told[2 * CHAPTERS];
};

static void seal_batches(struct buf *message, struct slice rest)
{
    struct record_batch b;
    while (record_batch_view(rest, &b) == STATUS_OK) {
        record_batch_seal(message, b.bytes);
        rest = slice_of(rest.at + b.bytes.n, rest.n - b.bytes.n);
    }
}

static void seal_state(struct buf *message, struct slice state)
{
    enum { CRC_BEFORE = 6 }; /* itself, is_last, and a length of one byte */
    if (state.n == 0) return;
    bytes_put_u32(message->bytes + (state.at - message->bytes) - CRC_BEFORE,
                  crc32c(0, state.at, state.n));
}

/* Entries and state are alike in all versions. */
static void seal_answer(struct buf *message)
{
    struct arena arena;
    struct read_entries_response answer;
    struct reader rd = reader_of_piece((struct piece){ message, buf_slice(message) });
    arena_init(&arena, MIB(64));
    read_entries_response_decode(&rd, 0, &arena, &answer);
    if (reader_done(&rd) == STATUS_OK) {
        for (uint32_t i = 0; i < answer.entries.n; i++)
            seal_batches(message, records_piece(&answer.entries.at[i].records).slice);
        if (answer.state != NULL) seal_state(message, records_piece(&answer.state->bytes).slice);
    }
    arena_close(&arena);
}

static void seal(const struct story *s, struct buf *message, bool is_frame)
{
    if (is_frame) peer_seal(message);
    if (!(s->flags & SEAL_BODIES)) return;
    if (is_frame)
        seal_batches(message, peer_payload(message));
    else
        seal_answer(message);
}

/* About as many as a chapter has. */
static unsigned told_max(const struct story *s, bool is_frame)
{
    if (is_frame) return s->flags & ONLY_BATCHES ? 16 : 64;
    return s->flags & COMPACTS ? 6 : 4;
}

static void forge(void *arg, struct buf *message, bool is_frame)
{
    struct story *s = arg;
    if (is_frame && (s->flags & ONLY_BATCHES) && peer_payload(message).n == 0) return;
    unsigned kind = 2 * s->chapter + is_frame, number = s->told[kind]++;
    for (size_t i = 0; i < s->changes.n / CHANGE_BYTES && i < CHANGES_MAX; i++) {
        const uint8_t *x = s->changes.at + i * CHANGE_BYTES;
        if (x[0] % (2 * CHAPTERS) != kind || x[1] % told_max(s, is_frame) != number) continue;
        message->bytes[bytes_get_u16(x + 2) % message->size_bytes] += x[4];
        seal(s, message, is_frame);
    }
}

/* Who led at the end; 0: nobody. */
static uint64_t write_some(struct story *s, int rounds, int at_once)
{
    for (int i = 0; i < rounds; i++) {
        uint64_t leader = cluster_leader(s->c);
        for (int k = 0; k < at_once && leader != 0; k++) cluster_propose(s->c, leader, VALUE_BYTES);
        if (leader != 0) cluster_confirm_begin(s->c, leader);
        cluster_run(s->c, 50);
    }
    return cluster_leader(s->c);
}

static void compact(struct story *s)
{
    for (uint64_t id = 1; id <= 4; id++) cluster_compact_begin(s->c, id, 0);
    cluster_run(s->c, 300);
}

/* A leader keeps what the third lacks; a follower does not. */
static void follower_compacts_and_leads(struct story *s)
{
    compact(s);
    uint64_t leader = cluster_leader(s->c);
    if (leader != 0) cluster_transfer_begin(s->c, leader, 0);
    cluster_run(s->c, 100);
}

static void third_falls_behind_and_copies(struct story *s)
{
    cluster_crash(s->c, 3, SIM_KILL);
    cluster_run_until_leader(s->c, 2000);
    write_some(s, 4, 100);
    for (uint64_t id = 1; id <= 2; id++)
        cluster_checkpoint(s->c, id, s->flags & COMPACTS ? 0 : 1000);
    cluster_run(s->c, 100);
    if (s->flags & COMPACTS) follower_compacts_and_leads(s);
    s->chapter = COPYING;
    cluster_restart(s->c, 3);
    write_some(s, 8, 1);
    cluster_run(s->c, 1000); /* the index has it all */
}

static void rot_end(void *arg, const char *path, size_t n)
{
    if (strstr(path, ".log") != NULL && n > 0) sim_disk_flip(arg, path, n - 1, 0);
}

static void members_change(struct story *s)
{
    cluster_start_newcomer(s->c, 4, 4);
    uint64_t leader = cluster_leader(s->c);
    if (leader != 0) cluster_change_begin(s->c, leader, CHANGE_ADD_STANDBY, 4, 4);
    cluster_run(s->c, 300);
    if ((leader = write_some(s, 1, 1)) != 0)
        cluster_change_begin(s->c, leader, CHANGE_PROMOTE, 4, 4);
    if ((leader = write_some(s, 1, 1)) != 0) cluster_transfer_begin(s->c, leader, 0);
    write_some(s, 2, 1);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct story s = { .changes = slice_of(data, size) };
    if (size >= CHANGE_BYTES && memcmp(data, "with", 4) == 0) {
        s.flags = data[4];
        s.changes = slice_of(data + CHANGE_BYTES, size - CHANGE_BYTES);
    }
    s.c = raft_cluster_new(1, &(struct cluster_opts){ .voters = 3,
                                                      .segment_bytes = KIB(8),
                                                      .has_state_files = true,
                                                      .hints = true,
                                                      .forge = forge,
                                                      .forge_arg = &s });
    cluster_run_until_leader(s.c, 2000);
    write_some(&s, 3, 2);
    s.chapter = WRITING;
    third_falls_behind_and_copies(&s);
    s.chapter = MENDING;
    cluster_crash(s.c, 3, SIM_KILL);
    sim_disk_walk(cluster_disk(s.c, 3), rot_end, cluster_disk(s.c, 3));
    cluster_restart(s.c, 3);
    write_some(&s, 6, 1);
    s.chapter = CHANGING;
    members_change(&s);
    if (s.flags & COMPACTS) compact(&s); /* those who copied, too */
    s.chapter = RESTARTING;              /* from whatever was believed */
    for (int node = 1; node <= 4; node++) cluster_crash(s.c, node, SIM_KILL);
    for (int node = 1; node <= 4; node++) cluster_restart(s.c, node);
    cluster_run_until_leader(s.c, 2000);
    write_some(&s, 2, 1);
    if (s.changes.n < CHANGE_BYTES) /* without lies the story is the one that is told above */
        ASSERT(s.told[2 * COPYING] > 0 && s.told[2 * MENDING] > 0 && s.told[2 * CHANGING] > 0);
    if (s.changes.n < CHANGE_BYTES &&
        (s.flags & COMPACTS)) /* refusal, facts, compacted, entries, state */
        ASSERT(s.told[2 * COPYING] >= 5);
    raft_cluster_free(s.c);
    return 0;
}
