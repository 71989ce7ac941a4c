#include "broker/handlers/fetch_session.h"

#include <stdlib.h>
#include <string.h>

#include "broker/partition/partition.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/limits.h"
#include "common/base/list.h"
#include "common/base/rng.h"
#include "common/raft/replica_contacts.h"

/* Whoever reads comes back within its max.wait.ms; who does not is as good as gone, or has little use
 * for a session. */
enum { BUSY_MS = 10000 };
/* Epochs of a request: 0 and -1 are complete ones. */
enum { EPOCH_OPENS = 0, EPOCH_ENDS = -1 };
enum { VERSION_SESSIONS = 7, VERSION_TOPIC_IDS = 13 };
/* Of a hash table that has something in it. */
enum { TABLE_BYTES = 1024 };

/* One partition of a session, and the topic as its reader calls it: a name or an id. */
struct wanted {
    UT_hash_handle hh; /* session->wanted */
    struct session *session;
    struct list node;            /* session->active or session->parked */
    struct partition *partition; /* NULL unless it is parked, and therefore watched */
    struct partition_watch watch;
    uint64_t rank; /* lower ranks are read first */
    struct fetch_partition asked;
    int64_t high_watermark, last_stable_offset, log_start_offset; /* as last told */
    size_t key_n;
    uint8_t key[]; /* index, topic */
};

enum { INDEX_BYTES = sizeof(int32_t), KEY_BYTES_MAX = INDEX_BYTES + LIMIT_TOPIC_NAME };

struct session {
    UT_hash_handle hh; /* sessions->all */
    int32_t id, epoch; /* epoch: of the next request */
    bool by_id;        /* its topics' names are ids */
    struct principal owner;
    struct wanted *wanted;
    struct list active, parked;
    uint64_t next_rank;
    uint64_t parked_until_ms; /* the earliest fetch_idle_until_ms of the parked partitions */
    bool has_unparked;        /* since the active partitions were last listed */
    struct fetch_conditions conditions; /* under which the parked partitions were visited */
    struct fetch_session_link *link;    /* NULL unless a Fetch is in progress */
    size_t bytes;
    uint64_t used_ms;
    struct list by_use; /* sessions->by_use */
};

struct fetch_sessions {
    struct rng rng;
    size_t bytes_max;
    struct session *all;
    struct list by_use; /* who was silent longest is the first */
    struct fetch_sessions_facts facts;
};

/* ---- partitions ---- */

static struct slice topic_of(bool by_id, const struct slice *name, const struct uuid *id)
{
    return by_id ? slice_of(id->bytes, sizeof id->bytes) : *name;
}

static size_t key_of(struct slice topic, int32_t index, uint8_t out[KEY_BYTES_MAX])
{
    ASSERT(topic.n <= LIMIT_TOPIC_NAME);
    memcpy(out, &index, INDEX_BYTES);
    if (topic.n > 0) memcpy(out + INDEX_BYTES, topic.at, topic.n);
    return INDEX_BYTES + topic.n;
}

static struct wanted *wanted_find(struct session *x, struct slice topic, int32_t index)
{
    struct wanted *w = NULL;
    uint8_t key[KEY_BYTES_MAX];
    if (topic.n > LIMIT_TOPIC_NAME) return NULL;
    size_t n = key_of(topic, index, key);
    HASH_FIND(hh, x->wanted, key, n, w);
    return w;
}

static void grow(struct fetch_sessions *s, struct session *x, size_t bytes)
{
    x->bytes += bytes;
    s->facts.bytes += bytes;
}

static void shrink(struct fetch_sessions *s, struct session *x, size_t bytes)
{
    x->bytes -= bytes;
    s->facts.bytes -= bytes;
}

static void unpark(struct wanted *w)
{
    if (w->partition == NULL) return;
    w->partition = NULL;
    partition_unwatch(&w->watch);
    list_remove(&w->node);
    list_push_back(&w->session->active, &w->node);
    w->session->has_unparked = true;
}

static void on_partition_change(struct partition_watch *watch)
{
    struct wanted *w = CONTAINER_OF(watch, struct wanted, watch);
    struct fetch_session_link *link = w->session->link;
    unpark(w);
    if (link != NULL) link->cb(link);
}

static void want(struct fetch_sessions *s, struct session *x, struct slice topic,
                 const struct fetch_partition *asked)
{
    struct wanted *w = wanted_find(x, topic, asked->index);
    if (w == NULL) {
        uint8_t key[KEY_BYTES_MAX];
        size_t n = key_of(topic, asked->index, key);
        w = calloc(1, sizeof *w + n);
        ASSERT(w != NULL);
        w->high_watermark = w->last_stable_offset = w->log_start_offset = -1;
        w->session = x;
        w->watch.cb = on_partition_change;
        w->rank = x->next_rank++;
        list_init(&w->node);
        list_push_back(&x->active, &w->node);
        w->key_n = n;
        memcpy(w->key, key, n);
        HASH_ADD_KEYPTR(hh, x->wanted, w->key, n, w);
        grow(s, x, sizeof *w + n);
    }
    w->asked = *asked;
    unpark(w);
}

static void forget(struct fetch_sessions *s, struct session *x, struct wanted *w)
{
    shrink(s, x, sizeof *w + w->key_n);
    partition_unwatch(&w->watch);
    list_remove(&w->node);
    HASH_DEL(x->wanted, w);
    free(w);
}

/* ---- sessions ---- */

struct fetch_sessions *fetch_sessions_new(uint64_t seed, size_t bytes_max)
{
    struct fetch_sessions *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->rng.state = seed;
    s->bytes_max = bytes_max;
    list_init(&s->by_use);
    return s;
}

static struct session *session_find(struct fetch_sessions *s, int32_t id)
{
    struct session *x;
    HASH_FIND_INT(s->all, &id, x);
    return x;
}

static struct session *session_of(struct fetch_sessions *s, const struct principal *principal,
                                  int32_t id)
{
    struct session *x = session_find(s, id);
    return x != NULL && principal_equal(&x->owner, principal) ? x : NULL;
}

static void session_use(struct fetch_sessions *s, struct session *x, uint64_t now_ms)
{
    x->used_ms = now_ms;
    list_remove(&x->by_use);
    list_push_back(&s->by_use, &x->by_use);
}

static void session_drop_link(struct session *x)
{
    struct fetch_session_link *link = x->link;
    if (link == NULL) return;
    fetch_session_unlink(link);
    link->cb(link);
}

static void session_end(struct fetch_sessions *s, struct session *x)
{
    if (x == NULL) return;
    session_drop_link(x);
    while (x->wanted != NULL) forget(s, x, x->wanted);
    shrink(s, x, x->bytes);
    s->facts.n--;
    list_remove(&x->by_use);
    HASH_DEL(s->all, x);
    free(x);
}

void fetch_sessions_free(struct fetch_sessions *s)
{
    if (s == NULL) return;
    while (s->all != NULL) {
        if (s->all->link != NULL) fetch_session_unlink(s->all->link);
        session_end(s, s->all);
    }
    free(s);
}

void fetch_sessions_count_visit(struct fetch_sessions *s)
{
    s->facts.partition_visits++;
}

struct fetch_sessions_facts fetch_sessions_facts(const struct fetch_sessions *s)
{
    return s->facts;
}

/* Drives out who was silent longest, but nobody who still reads. */
static bool make_room(struct fetch_sessions *s, size_t bytes, uint64_t now_ms)
{
    while (s->facts.bytes + bytes > s->bytes_max) {
        struct session *oldest = LIST_ENTRY(s->by_use.next, struct session, by_use);
        if (list_is_empty(&s->by_use) || now_ms - oldest->used_ms < BUSY_MS) return false;
        session_end(s, oldest);
        s->facts.driven_out++;
    }
    return true;
}

/* What remembering these takes, beyond what x remembers already; SIZE_MAX: a name is none. */
static size_t bytes_for(struct session *x, bool by_id, const struct fetch_topic_array *topics)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < topics->n; i++) {
        const struct fetch_topic *t = &topics->at[i];
        struct slice topic = topic_of(by_id, &t->name, &t->topic_id);
        if (topic.n > LIMIT_TOPIC_NAME) return SIZE_MAX;
        for (uint32_t j = 0; j < t->partitions.n; j++)
            if (x == NULL || wanted_find(x, topic, t->partitions.at[j].index) == NULL)
                bytes += sizeof(struct wanted) + INDEX_BYTES + topic.n;
    }
    return bytes;
}

static void want_all(struct fetch_sessions *s, struct session *x,
                     const struct fetch_topic_array *topics)
{
    for (uint32_t i = 0; i < topics->n; i++) {
        const struct fetch_topic *t = &topics->at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++)
            want(s, x, topic_of(x->by_id, &t->name, &t->topic_id), &t->partitions.at[j]);
    }
}

/* ---- a request ---- */

/* In this order, as in Kafka: what is wanted and forgotten at once is forgotten. */
static bool take_changes(struct fetch_sessions *s, struct session *x, const struct fetch_request *q,
                         uint64_t now_ms)
{
    size_t bytes = bytes_for(x, x->by_id, &q->topics);
    if (bytes == SIZE_MAX || !make_room(s, bytes, now_ms)) return false;
    want_all(s, x, &q->topics);
    for (uint32_t i = 0; i < q->forgotten_topics.n; i++) {
        const struct fetch_forgotten_topic *t = &q->forgotten_topics.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++) {
            struct slice topic = topic_of(x->by_id, &t->name, &t->topic_id);
            struct wanted *w = wanted_find(x, topic, t->partitions.at[j]);
            if (w != NULL) forget(s, x, w);
        }
    }
    return true;
}

static bool same_topic(const struct wanted *a, const struct wanted *b)
{
    return a->key_n == b->key_n &&
           memcmp(a->key + INDEX_BYTES, b->key + INDEX_BYTES, a->key_n - INDEX_BYTES) == 0;
}

static int compare_ranks(const void *left, const void *right)
{
    const struct wanted *a = *(struct wanted *const *)left, *b = *(struct wanted *const *)right;
    return (a->rank > b->rank) - (a->rank < b->rank);
}

/* The active partitions by rank, followed by NULL. Returns NULL if the arena is full. */
static struct wanted **sort_active(struct session *x, struct arena *a)
{
    size_t n = 0, i = 0;
    LIST_FOR_EACH(node, &x->active) n++;
    struct wanted **sorted = (struct wanted **)arena_array(a, n + 1, sizeof(struct wanted *));
    if (sorted == NULL) return NULL;
    LIST_FOR_EACH(node, &x->active) sorted[i++] = LIST_ENTRY(node, struct wanted, node);
    qsort((void *)sorted, n, sizeof(struct wanted *), compare_ranks);
    return sorted;
}

/* The number of consecutive partitions that belong to the topic of the first. */
static uint32_t run_length(struct wanted *const *first)
{
    uint32_t n = 1;
    while (first[n] != NULL && same_topic(first[0], first[n])) n++;
    return n;
}

/* The active partitions as a request without a session would name them. Names are copied, because
 * the session may end before the response. */
static bool spell_out(struct session *x, struct fetch_topic_array *out, struct arena *a)
{
    uint32_t runs = 0;
    struct wanted **next = sort_active(x, a);
    if (next == NULL) return false;
    for (struct wanted **w = next; *w != NULL; w += run_length(w)) runs++;
    if (!fetch_topic_array_init(out, a, runs)) return false;
    for (struct fetch_topic *t = out->at; *next != NULL; t++) {
        struct slice topic = slice_of((*next)->key + INDEX_BYTES, (*next)->key_n - INDEX_BYTES);
        if (x->by_id)
            memcpy(t->topic_id.bytes, topic.at, sizeof t->topic_id.bytes);
        else
            t->name = arena_slice(a, topic);
        if (!fetch_partition_array_init(&t->partitions, a, run_length(next))) return false;
        for (uint32_t i = 0; i < t->partitions.n; i++) t->partitions.at[i] = (*next++)->asked;
    }
    x->has_unparked = false;
    return true;
}

static enum kafka_error go_on(struct fetch_sessions *s, struct session *x, struct fetch_request *q,
                              int16_t version, struct arena *a, uint64_t now_ms)
{
    if (x == NULL) return KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    if (x->epoch != q->session_epoch) return KAFKA_INVALID_FETCH_SESSION_EPOCH;
    if (x->by_id != (version >= VERSION_TOPIC_IDS)) return KAFKA_FETCH_SESSION_TOPIC_ID_ERROR;
    session_use(s, x, now_ms);
    session_drop_link(x);
    if (!take_changes(s, x, q, now_ms) || !spell_out(x, &q->topics, a)) {
        session_end(s, x);
        return KAFKA_FETCH_SESSION_ID_NOT_FOUND;
    }
    x->epoch = x->epoch == INT32_MAX ? 1 : x->epoch + 1;
    if (x->wanted == NULL) session_end(s, x);
    return KAFKA_NONE;
}

enum kafka_error fetch_session_begin(struct fetch_sessions *s, const struct principal *principal,
                                     struct fetch_request *q, int16_t version, struct arena *a,
                                     uint64_t now_ms)
{
    if (version < VERSION_SESSIONS) return KAFKA_NONE;
    struct session *x = session_of(s, principal, q->session_id);
    if (q->session_epoch == EPOCH_OPENS || q->session_epoch == EPOCH_ENDS) {
        session_end(s, x);
        return KAFKA_NONE;
    }
    enum kafka_error error = go_on(s, x, q, version, a, now_ms);
    if (error != KAFKA_NONE) q->topics.n = 0;
    return error;
}

/* ---- its answer ---- */

static bool is_news(const struct wanted *w, const struct fetch_partition_result *r)
{
    return r->error_code != 0 || r->records.n > 0 || r->high_watermark != w->high_watermark ||
           r->last_stable_offset != w->last_stable_offset ||
           r->log_start_offset != w->log_start_offset || r->preferred_read_replica >= 0 ||
           r->diverging_epoch.epoch >= 0;
}

static void remember(struct wanted *w, const struct fetch_partition_result *r)
{
    w->high_watermark = r->high_watermark;
    w->last_stable_offset = r->last_stable_offset;
    w->log_start_offset = r->log_start_offset;
}

static void leave_news(struct session *x, struct fetch_topic_result *t, bool by_id)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < t->partitions.n; i++) {
        const struct fetch_partition_result *r = &t->partitions.at[i];
        struct wanted *w = wanted_find(x, topic_of(by_id, &t->name, &t->topic_id), r->index);
        ASSERT(w != NULL); /* its epoch is as it was: nobody has changed it since */
        if (!is_news(w, r)) continue;
        remember(w, r);
        if (r->records.n > 0)
            w->rank = x->next_rank++; /* behind the others, so that none starves */
        t->partitions.at[kept++] = *r;
    }
    t->partitions.n = kept;
}

static void answer_news(struct fetch_sessions *s, struct session *x, const struct fetch_request *q,
                        struct fetch_response *answer, uint64_t now_ms)
{
    int32_t next = q->session_epoch == INT32_MAX ? 1 : q->session_epoch + 1;
    uint32_t kept = 0;
    if (x == NULL)
        return; /* it was empty; or it was driven out or ended, and this is all it gets */
    if (x->epoch != next) {
        answer->error_code = KAFKA_INVALID_FETCH_SESSION_EPOCH;
        answer->topics.n = 0;
        return;
    }
    session_use(s, x, now_ms);
    answer->session_id = x->id;
    for (uint32_t i = 0; i < answer->topics.n; i++) {
        leave_news(x, &answer->topics.at[i], x->by_id);
        if (answer->topics.at[i].partitions.n > 0) answer->topics.at[kept++] = answer->topics.at[i];
    }
    answer->topics.n = kept;
}

static int32_t free_id(struct fetch_sessions *s)
{
    int32_t id;
    do id = 1 + (int32_t)rng_below(&s->rng, INT32_MAX);
    while (session_find(s, id) != NULL);
    return id;
}

static void answer_all(struct fetch_sessions *s, const struct principal *principal,
                       const struct fetch_request *q, int16_t version,
                       struct fetch_response *answer, uint64_t now_ms)
{
    bool by_id = version >= VERSION_TOPIC_IDS;
    size_t own_bytes = sizeof(struct session) + TABLE_BYTES,
           bytes = bytes_for(NULL, by_id, &q->topics);
    if (bytes == SIZE_MAX || !make_room(s, own_bytes + bytes, now_ms)) return;
    struct session *x = calloc(1, sizeof *x);
    ASSERT(x != NULL);
    x->id = answer->session_id = free_id(s);
    x->epoch = 1;
    x->by_id = by_id;
    x->owner = *principal;
    list_init(&x->by_use);
    list_init(&x->active);
    list_init(&x->parked);
    HASH_ADD_INT(s->all, id, x);
    s->facts.n++;
    grow(s, x, own_bytes);
    session_use(s, x, now_ms);
    want_all(s, x, &q->topics);
    for (uint32_t i = 0; i < answer->topics.n; i++) {
        const struct fetch_topic_result *t = &answer->topics.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++) {
            struct slice topic = topic_of(by_id, &t->name, &t->topic_id);
            remember(wanted_find(x, topic, t->partitions.at[j].index), &t->partitions.at[j]);
        }
    }
}

void fetch_session_answer(struct fetch_sessions *s, const struct principal *principal,
                          const struct fetch_request *q, int16_t version,
                          struct fetch_response *answer, uint64_t now_ms)
{
    if (version < VERSION_SESSIONS || answer->error_code != 0 || q->session_epoch == EPOCH_ENDS)
        return;
    if (q->session_epoch == EPOCH_OPENS)
        answer_all(s, principal, q, version, answer, now_ms);
    else
        answer_news(s, session_of(s, principal, q->session_id), q, answer, now_ms);
}

/* ---- parked partitions ---- */

bool fetch_conditions_equal(const struct fetch_conditions *a, const struct fetch_conditions *b)
{
    return a->metadata_version == b->metadata_version && a->acl_generation == b->acl_generation &&
           a->groups == b->groups && a->period == b->period;
}

void fetch_session_link(struct fetch_sessions *s, const struct principal *principal,
                        const struct fetch_request *q, struct fetch_session_link *link)
{
    link->session = session_of(s, principal, q->session_id); /* a full request has ended its own */
    if (link->session == NULL) return;
    ASSERT(link->session->link == NULL);
    link->session->link = link;
}

void fetch_session_unlink(struct fetch_session_link *link)
{
    if (link->session != NULL) link->session->link = NULL;
    link->session = NULL;
}

bool fetch_session_is_linked(const struct fetch_session_link *link)
{
    return link->session != NULL;
}

bool fetch_session_has_parked(const struct fetch_session_link *link)
{
    return link->session != NULL && !list_is_empty(&link->session->parked);
}

uint64_t fetch_idle_until_ms_from(const struct partition *p, const struct partition_facts *facts)
{
    if (facts->is_serving) return replica_majority_expires_ms(partition_replica(p));
    return facts->is_following ? UINT64_MAX : 0;
}

uint64_t fetch_idle_until_ms(const struct partition *p)
{
    struct partition_facts facts;
    partition_facts(p, &facts);
    return fetch_idle_until_ms_from(p, &facts);
}

static void unpark_unserved(struct session *x, uint64_t now_ms)
{
    x->parked_until_ms = UINT64_MAX;
    for (struct list *node = x->parked.next; node != &x->parked;) {
        struct wanted *w = LIST_ENTRY(node, struct wanted, node);
        uint64_t until_ms = fetch_idle_until_ms(w->partition);
        node = node->next;
        if (until_ms <= now_ms)
            unpark(w);
        else if (until_ms < x->parked_until_ms)
            x->parked_until_ms = until_ms;
    }
}

bool fetch_session_has_unparked(struct fetch_session_link *link, const struct fetch_conditions *now,
                                uint64_t now_ms)
{
    struct session *x = link->session;
    if (x == NULL) return false;
    if (!fetch_conditions_equal(&x->conditions, now))
        while (!list_is_empty(&x->parked)) unpark(LIST_ENTRY(x->parked.next, struct wanted, node));
    if (x->parked_until_ms <= now_ms) unpark_unserved(x, now_ms);
    x->conditions = *now;
    return x->has_unparked;
}

bool fetch_session_list(struct fetch_session_link *link, struct fetch_topic_array *out,
                        struct arena *a)
{
    return spell_out(link->session, out, a);
}

void fetch_session_park(struct fetch_session_link *link, struct slice name, struct uuid topic_id,
                        int32_t index, struct partition *p)
{
    struct session *x = link->session;
    struct wanted *w = wanted_find(x, topic_of(x->by_id, &name, &topic_id), index);
    ASSERT(w != NULL && w->partition == NULL);
    ASSERT(w->asked.fetch_offset >= w->high_watermark); /* above it inside a planned gap */
    uint64_t until_ms = fetch_idle_until_ms(p);
    if (until_ms < x->parked_until_ms) x->parked_until_ms = until_ms;
    w->partition = p;
    partition_watch(p, &w->watch);
    list_remove(&w->node);
    list_push_back(&x->parked, &w->node);
}
