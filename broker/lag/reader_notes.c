#include "broker/lag/reader_notes.h"

#include <stdlib.h>

#include "common/activity/activity.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"

/* A coordinator has read a note by then, so another connection may replace it. */
enum { PROTECTED_MS = 40000 };

struct reader_note {
    struct reader_key {
        uint64_t raft_group, client;
    } key;
    struct lag_reading reading;
    /* Serial numbers of connections. */
    uint64_t beginner; /* it has set the first offset */
    uint64_t fetcher;  /* of the last fetch */
    uint64_t began_ms;
    struct recent_ref client; /* the fetcher's struct activity_client */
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
    if (HASH_COUNT(all->by_key) > READER_NOTES_MAX) remove_oldest(all);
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

/* Some clients ask for both ends before they choose, so within a connection the lower one counts. */
static bool move_first_offset(const struct reader_notes *all, struct reader_note *note,
                              uint64_t connection, int64_t offset)
{
    int64_t before = note->reading.first_offset;
    uint64_t now_ms = env_now_ms(all->env);
    bool replaces = connection == note->beginner
                        ? offset < before
                        : offset > before || now_ms - note->began_ms > PROTECTED_MS;
    if (!replaces) return false;
    note->reading.first_offset = offset;
    note->beginner = connection;
    note->began_ms = now_ms;
    return offset != before;
}

void reader_notes_end(struct reader_notes *all, const struct request *r, const struct partition *p,
                      int64_t offset)
{
    struct reader_note *note = note_of(all, r, p);
    if (note == NULL) return;
    if (move_first_offset(all, note, r->caller->serial, offset) ||
        offset == note->reading.first_offset) {
        note->reading.began_at_end = true;
        note->began_ms = env_now_ms(all->env);
    }
}

void reader_notes_fetch(struct reader_notes *all, const struct request *r,
                        const struct partition *p, int64_t offset, int64_t start_offset)
{
    struct reader_note *note = note_of(all, r, p);
    if (note == NULL) return;
    uint64_t connection = r->caller->serial;
    note->reading.is_shared |= connection < note->fetcher;
    note->fetcher = connection;
    note->client = r->client;
    note->reading.fetches++;
    note->reading.rewinds += offset < note->reading.fetch_offset && !note->reading.is_shared;
    note->reading.fetch_offset = offset;
    if (offset < start_offset) {
        note->reading.skipped_from = offset;
        note->reading.skipped_to = start_offset;
    } else if (offset == start_offset && move_first_offset(all, note, connection, offset)) {
        note->reading.began_at_end = false;
    }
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
    const struct activity_client *fetcher = recent_ref_get(note->client);
    reading = note->reading;
    reading.is_connected = fetcher != NULL && fetcher->connections > 0;
    return reading;
}

void reader_notes_close(struct reader_notes *all)
{
    while (all->by_key != NULL) remove_oldest(all);
}
