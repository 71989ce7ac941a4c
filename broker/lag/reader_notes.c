#include "broker/lag/reader_notes.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

enum { RECENT_MS = 30000 }; /* a coordinator has read a note by then */

struct reader_note {
    struct reader_key {
        uint64_t raft_group, client;
    } key;
    struct lag_reading reading;
    /* Serial numbers of connections. */
    uint64_t fetcher, skipper; /* of the noted fetch, and of the last one below the log's start */
    uint64_t newest;
    int64_t earlier_first_offset; /* of the connection before that one, or -1 */
    bool is_shared;               /* an older connection has fetched since the newest began */
    uint64_t fetched_ms;
    UT_hash_handle hh;
};

uint64_t reader_notes_client(struct slice client_id, struct slice host)
{
    static const struct siphash_secret fixed = { 0 };
    if (client_id.n == 0) client_id = slice_of_text("");
    return (siphash(&fixed, client_id).low ^ siphash(&fixed, host).high) | 1;
}

/* Clients choose only their ids, so a connection needs the costly keyed hash only once. */
static uint64_t hash_of_client(uint64_t client)
{
    return hash_table_hash(&client, sizeof client) | 1;
}

static unsigned hash_of_note(uint64_t client_hash, uint64_t raft_group)
{
    return (unsigned)((client_hash >> 1) + client_hash * raft_group);
}

static inline struct reader_note *find(const struct reader_notes *all, struct reader_key key,
                                       uint64_t client_hash)
{
    struct reader_note *note;
    unsigned hash = hash_of_note(client_hash, key.raft_group);
    HASH_FIND_BYHASHVALUE(hh, all->by_key, &key, sizeof key, hash, note);
    return note;
}

static void remove_oldest(struct reader_notes *all)
{
    struct reader_note *oldest = all->by_key;
    HASH_DEL(all->by_key, oldest);
    free(oldest);
}

static bool identify(struct caller *c, struct slice client_id)
{
    const char *colon = strrchr(c->address, ':');
    if (colon == NULL || c->session == NULL) return false;
    size_t bracket = c->address[0] == '[';
    struct slice host = slice_of(c->address + bracket, (size_t)(colon - c->address) - 2 * bracket);
    c->reader = reader_notes_client(client_id, host);
    c->reader_hash = hash_of_client(c->reader);
    return true;
}

static struct reader_note *add(struct reader_notes *all, struct reader_key key,
                               uint64_t client_hash)
{
    struct reader_note *note = calloc(1, sizeof *note);
    unsigned hash = hash_of_note(client_hash, key.raft_group);
    ASSERT(note != NULL);
    note->key = key;
    lag_reading_init(&note->reading);
    HASH_ADD_BYHASHVALUE(hh, all->by_key, key, sizeof key, hash, note);
    if (HASH_COUNT(all->by_key) > READER_NOTES_MAX) {
        remove_oldest(all);
        all->evicted_ms = env_now_ms(all->env);
    }
    return note;
}

/* NULL if the request has no Kafka connection. */
static struct reader_note *note_of(struct reader_notes *all, const struct request *r,
                                   const struct partition *p)
{
    struct caller *c = r->caller;
    if (c == NULL || (c->reader == 0 && !identify(c, r->header.client_id))) return NULL;
    struct reader_key key = { partition_spec(p)->id.raft_group, c->reader };
    struct reader_note *note = find(all, key, c->reader_hash);
    return note != NULL ? note : add(all, key, c->reader_hash);
}

/* A fetch session does not repeat a partition at whose end it waits. */
static bool is_recent(const struct reader_notes *all, const struct reader_note *note,
                      const struct partition *p)
{
    return note->reading.fetches > 0 &&
           (env_now_ms(all->env) - note->fetched_ms <= RECENT_MS ||
            note->reading.fetch_offset == (int64_t)partition_high_watermark(p));
}

void reader_notes_fetch(struct reader_notes *all, const struct request *r,
                        const struct partition *p, int64_t offset, int64_t start_offset)
{
    struct reader_note *note = note_of(all, r, p);
    if (note == NULL) return;
    struct lag_reading *reading = &note->reading;
    uint64_t connection = r->caller->serial;
    bool is_new = connection > note->newest, resumes = reading->first_offset < 0;
    if (reading->lowest_offset < 0 || offset < reading->lowest_offset)
        reading->lowest_offset = offset;
    if (is_new) {
        note->newest = connection;
        note->earlier_first_offset = reading->first_offset;
        note->is_shared = false;
    } else if (connection != note->newest && !note->is_shared && !resumes) {
        int64_t first = note->earlier_first_offset >= 0 ? note->earlier_first_offset : offset;
        if (first > reading->first_offset) reading->first_offset = first;
        note->is_shared = true;
    }
    if (offset < start_offset) {
        reading->skipped_from = offset;
        reading->skipped_to = start_offset;
        reading->first_offset = -1;
        note->skipper = connection;
    } else if (is_new || (resumes && connection == note->skipper)) {
        reading->first_offset = offset;
        reading->began_at_end = offset > start_offset;
        if (resumes && reading->skipped_to > 0) reading->skipped_to = offset;
    }
    if (offset > (int64_t)partition_high_watermark(p) ||
        (connection != note->fetcher && offset < reading->fetch_offset && is_recent(all, note, p)))
        return;
    note->fetcher = connection;
    note->fetched_ms = env_now_ms(all->env);
    reading->fetches = reading->fetches % UINT32_MAX + 1;
    reading->fetch_offset = offset;
}

struct lag_reading reader_notes_find(const struct reader_notes *all, const struct partition *p,
                                     uint64_t client)
{
    const struct reader_note *note =
        find(all, (struct reader_key){ partition_spec(p)->id.raft_group, client },
             hash_of_client(client));
    struct lag_reading reading;
    lag_reading_init(&reading);
    if (note == NULL) return reading;
    reading = note->reading;
    reading.is_fetch_old = !is_recent(all, note, p);
    struct partition_facts facts;
    partition_facts(p, &facts);
    uint64_t since_ms = facts.elected_ms > all->evicted_ms ? facts.elected_ms : all->evicted_ms;
    reading.noted_ms = (int64_t)(env_now_ms(all->env) - since_ms);
    return reading;
}

void reader_notes_close(struct reader_notes *all)
{
    while (all->by_key != NULL) remove_oldest(all);
}
