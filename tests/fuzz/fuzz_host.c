/* links: sim raft */
/* runs: 60 */
/* fuzz_host -- a raft group lives through elections, writes, a copy, a mending and a change of members, while
 * some of what its hosts tell each other is changed on the way, with checksums that fit.
 * input   changes of 5 bytes: chapter and whether of a frame or of an answer to ReadEntries; which of those in the
 *         chapter; position u16; what is added to the byte there
 * holds   P13: no process ends, and machines are given whole entries, in order. Nothing else is left of raft
 *         among liars. */
#include <string.h>

#include "tests/fuzz/peer_seal.h"
#include "tests/sim/raft_cluster.h"

enum { CHANGE_BYTES = 5, CHANGES_MAX = 16, VALUE_BYTES = 20 };
enum chapter { FOUNDING, WRITING, COPYING, MENDING, CHANGING, RESTARTING, CHAPTERS };

struct story {
    struct cluster *c;
    struct slice changes;
    enum chapter chapter;
    unsigned told[2 * CHAPTERS];
};

static void forge(void *arg, struct buf *message, bool is_frame)
{
    enum { FRAMES = 64, ANSWERS = 4 }; /* about as many as a chapter has */
    struct story *s = arg;
    unsigned kind = 2 * s->chapter + is_frame, number = s->told[kind]++;
    for (size_t i = 0; i < s->changes.n / CHANGE_BYTES && i < CHANGES_MAX; i++) {
        const uint8_t *x = s->changes.at + i * CHANGE_BYTES;
        if (x[0] % (2 * CHAPTERS) != kind ||
            x[1] % (unsigned)(is_frame ? FRAMES : ANSWERS) != number)
            continue;
        message->bytes[bytes_get_u16(x + 2) % message->size_bytes] += x[4];
        if (is_frame) peer_seal(message);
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

static void third_falls_behind_and_copies(struct story *s)
{
    cluster_crash(s->c, 3, SIM_KILL);
    cluster_run_until_leader(s->c, 2000);
    write_some(s, 4, 100);
    for (uint64_t id = 1; id <= 2; id++) cluster_checkpoint(s->c, id, 1000);
    cluster_run(s->c, 100);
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
    s.chapter = RESTARTING; /* from whatever was believed */
    for (int node = 1; node <= 4; node++) cluster_crash(s.c, node, SIM_KILL);
    for (int node = 1; node <= 4; node++) cluster_restart(s.c, node);
    cluster_run_until_leader(s.c, 2000);
    write_some(&s, 2, 1);
    if (size < CHANGE_BYTES) /* without lies the story is the one that is told above */
        ASSERT(s.told[2 * COPYING] > 0 && s.told[2 * MENDING] > 0 && s.told[2 * CHANGING] > 0);
    raft_cluster_free(s.c);
    return 0;
}
