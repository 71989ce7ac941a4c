#include <stdlib.h>

#include "common/base/assert.h"
#include "common/storage/journal_inside.h"

enum status journal_open(const struct journal_options *options, struct journal **out,
                         struct err *err)
{
    struct journal *j = calloc(1, sizeof *j);
    ASSERT(j != NULL);
    j->options = *options;
    j->env = options->env;
    path_copy(j->folder, options->folder);
    j->options.folder = j->folder;
    list_init(&j->queued);
    list_init(&j->holders);
    j->current.number = j->spare = JOURNAL_NO_FILE;
    enum status s = journal_recover(j, err);
    if (s != STATUS_OK) {
        journal_free(j);
        return s;
    }
    journal_recycle_begin(j);
    *out = j;
    return STATUS_OK;
}

static void backlog_free(struct journal *j, struct journal_backlog *b)
{
    HASH_DEL(j->backlogs, b);
    j->stats.backlog_bytes -= b->records->size_bytes;
    buf_unref(b->records);
    free(b);
}

void journal_free(struct journal *j)
{
    if (j == NULL) return;
    env_defer_cancel(&j->turn);
    env_timer_stop(j->env, &j->tick);
    while (j->backlogs != NULL) backlog_free(j, j->backlogs);
    env_file_close(j->current.file);
    free(j->write.members);
    free(j->write.bytes);
    message_close(&j->write.body);
    free(j);
}

static void on_turn(struct env_deferred *d)
{
    struct journal *j = CONTAINER_OF(d, struct journal, turn);
    if (!j->write.runs) journal_recycle_next(j);
    if (!j->write.runs) journal_write_next(j);
}

void journal_wake(struct journal *j)
{
    if (!j->has_ended) env_defer(j->env, &j->turn, on_turn);
}

struct journal_stats journal_stats(const struct journal *j)
{
    struct journal_stats stats = j->stats;
    stats.frame_age_us = j->write.runs ? env_clock_us(j->env) - j->write.began_us : 0;
    return stats;
}

/* ---- which appends it takes ---- */

/* A small journal would otherwise rotate after every few appends. */
uint64_t journal_large_bytes(const struct journal *j)
{
    enum { APPENDS_PER_FILE_MIN = 8 };
    if (j == NULL || !journal_is_enabled(j)) return JOURNAL_MEDIUM_BYTES;
    uint64_t bytes = j->options.file_bytes / APPENDS_PER_FILE_MIN;
    if (bytes < JOURNAL_SMALL_BYTES) return JOURNAL_SMALL_BYTES;
    return bytes < JOURNAL_MEDIUM_BYTES ? bytes : JOURNAL_MEDIUM_BYTES;
}

uint64_t journal_append_bytes_max(const struct journal *j)
{
    bool takes_medium = journal_policy_takes_medium(&j->policy, env_now_us(j->env));
    return takes_medium ? journal_large_bytes(j) : JOURNAL_SMALL_BYTES;
}

bool journal_has_slow_appends(const struct journal *j)
{
    return j != NULL && env_now_us(j->env) < j->slow_until_us;
}

/* The effect lasts in proportion to the bytes, so 250 kB/s of slow appends sustain it. A trickle of
 * writes keeps its rate anyway, and must not slow a reader down. */
static void note_slow_append(struct journal *j, uint64_t bytes)
{
    enum { US_PER_BYTE = 4, AHEAD_US_MAX = 2 * 1000 * 1000 };
    uint64_t now_us = env_now_us(j->env);
    uint64_t ahead_us =
        (j->slow_until_us > now_us ? j->slow_until_us - now_us : 0) + bytes * US_PER_BYTE;
    j->slow_until_us = now_us + (ahead_us < AHEAD_US_MAX ? ahead_us : AHEAD_US_MAX);
}

void journal_count_append(struct journal *j, struct journal_member *m, uint64_t bytes,
                          uint64_t wait_us)
{
    enum { SLOW_WAIT_US = 40 * 1000 };
    if (wait_us > SLOW_WAIT_US && bytes <= journal_large_bytes(j)) note_slow_append(j, bytes);
    journal_policy_count_append(&j->policy, env_now_us(j->env), bytes, &m->policy_epoch);
}

/* ---- members ---- */

bool journal_is_ready(struct journal *j)
{
    if (!j->is_accepting && journal_is_enabled(j)) {
        j->is_wanted = true;
        journal_wake(j);
    }
    return j->is_accepting && (journal_has_room(j) || journal_awaits_room(j));
}

void journal_add(struct journal *j, struct journal_member *m)
{
    if (m->queued.next == NULL) {
        list_init(&m->queued);
        list_init(&m->holding);
    }
    if (list_is_linked(&m->queued)) return;
    list_push_back(&j->queued, &m->queued);
    if (!j->write.runs) journal_wake(j);
}

void journal_release(struct journal *j, struct journal_member *m, uint64_t stored_index,
                     uint64_t last_index)
{
    if (m->last_index == 0) return;
    ASSERT(j->held_bytes >= m->held_bytes);
    j->held_bytes -= m->held_bytes;
    m->held_bytes = 0;
    if (m->last_index > last_index) m->last_index = last_index;
    if (m->retired_index != 0) {
        if (m->retired_index > last_index) m->retired_index = last_index;
        if (m->retired_index <= stored_index) m->retired_index = 0;
        if (m->retired_index == 0) {
            j->retired_n--;
            j->last_release_ms = env_now_ms(j->env);
            journal_wake(j);
        }
    }
    if (m->last_index > stored_index) return;
    m->last_index = 0;
    list_remove(&m->holding);
}

void journal_leave(struct journal *j, struct journal_member *m, struct buf *take_backlog)
{
    if (take_backlog != NULL) {
        struct journal_record first;
        struct reader r = reader_of(buf_slice(take_backlog));
        ASSERT(journal_record_next(&r, &first));
        journal_keep_backlog(j, (struct journal_key){ first.raft_group, first.replica_id },
                             take_backlog);
    }
    if (m->queued.next != NULL) list_remove(&m->queued);
    journal_release(j, m, UINT64_MAX, UINT64_MAX);
}

/* ---- backlogs ---- */

static struct journal_backlog *backlog_find(const struct journal *j, struct journal_key key)
{
    struct journal_backlog *b;
    HASH_FIND(hh, j->backlogs, &key, sizeof key, b);
    return b;
}

void journal_keep_backlog(struct journal *j, struct journal_key key, struct buf *take_records)
{
    ASSERT(backlog_find(j, key) == NULL);
    struct journal_backlog *b = malloc(sizeof *b);
    ASSERT(b != NULL);
    *b = (struct journal_backlog){ .key = key, .records = take_records };
    HASH_ADD(hh, j->backlogs, key, sizeof b->key, b);
    j->stats.backlog_bytes += take_records->size_bytes;
}

struct buf *journal_backlog(const struct journal *j, uint64_t raft_group, uint64_t replica_id)
{
    const struct journal_backlog *b =
        backlog_find(j, (struct journal_key){ raft_group, replica_id });
    return b != NULL ? b->records : NULL;
}

void journal_drop_backlog(struct journal *j, uint64_t raft_group, uint64_t replica_id)
{
    struct journal_backlog *b = backlog_find(j, (struct journal_key){ raft_group, replica_id });
    if (b == NULL) return;
    backlog_free(j, b);
    j->quiet_rotations = 0;
    journal_await_replays(j);
    if (j->backlogs == NULL) journal_wake(j);
}

/* A replica without a hard state was erased or has lost its vote. Its log never opens again. */
void journal_drop_erased_backlogs(struct journal *j)
{
    struct journal_backlog *b, *next;
    HASH_ITER(hh, j->backlogs, b, next)
    {
        struct hard_state_value value;
        struct journal_key key = b->key;
        if (hard_state_get(j->options.hard_state, key.raft_group, key.replica_id, &value) !=
            STATUS_OK)
            journal_drop_backlog(j, key.raft_group, key.replica_id);
    }
}
