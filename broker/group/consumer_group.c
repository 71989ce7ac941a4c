#include "broker/group/consumer_group.h"

#include <stdlib.h>

#include "broker/group/coordinator_impl.h"
#include "broker/group/share_group.h"
#include "common/base/assert.h"

struct consumer_group {
    struct desk *desk;
    /* One of the two: whichever protocol its members speak. */
    struct classic_group *classic;
    struct modern_group *modern; /* of the consumer or the streams protocol */
    struct env_timer timer;
    uint64_t timer_ms;            /* when it comes; UINT64_MAX: it does not run */
    struct env_deferred turn_end; /* it may rest */
    struct list stores;           /* struct group_store: on their way */
    bool is_settling;
    bool has_leftovers; /* the ledger still has what was stored in the other protocol */
    UT_hash_handle hh;
    size_t id_bytes;
    uint8_t id[];
};

/* What it is now, on its way into the ledger. */
struct group_store {
    struct coordinator_write write;
    struct consumer_group *group; /* NULL: its desk has gone */
    uint64_t number;
    bool is_turn; /* with it goes what the other protocol had stored */
    struct list node;
};

static void on_timer(struct env_timer *t);
static void on_turn_end(struct env_deferred *d);
static void on_stored(struct coordinator_write *w, enum kafka_error result);
static void turn_classic(struct consumer_group *cg);

static struct env *env_of(const struct consumer_group *cg)
{
    return cg->desk->coordinator->opts.env;
}

static uint64_t now_ms(const struct consumer_group *cg)
{
    return env_now_ms(env_of(cg));
}

static struct consumer_group *find(const struct desk *d, struct slice group_id)
{
    struct consumer_group *cg;
    HASH_FIND(hh, d->groups, group_id.at, group_id.n, cg);
    return cg;
}

/* ---- it lives, and rests ----------------------------------------------------------------------- */

/* Its last record in the ledger; null: there is none. */
static struct slice stored_bytes(const struct desk *d, struct slice group_id)
{
    struct coordinator_key key = { .kind = COORDINATOR_KEY_GROUP_METADATA,
                                   .group_metadata = { .group_id = group_id } };
    return ledger_value(ledger_group(d->ledger, group_id), &key);
}

static bool stored_value(const struct desk *d, struct slice group_id, struct arena *a,
                         struct group_metadata_value *out)
{
    union stored_value v;
    enum status s =
        stored_value_decode(COORDINATOR_KEY_GROUP_METADATA, stored_bytes(d, group_id), a, &v);
    if (s == STATUS_OK) *out = v.classic;
    return s == STATUS_OK;
}

static bool has_member_epochs(const struct ledger_group *g)
{
    return modern_group_is_stored(g) || streams_group_is_stored(g);
}

/* Its own bytes, and its name's: clients may ask for very many, of long names. */
static size_t own_bytes(const struct consumer_group *cg)
{
    return sizeof *cg + cg->id_bytes;
}

static struct consumer_group *be_born(struct desk *d, struct slice group_id)
{
    struct consumer_group *cg = calloc(1, sizeof *cg + group_id.n);
    ASSERT(cg != NULL);
    cg->desk = d;
    cg->timer_ms = UINT64_MAX;
    cg->id_bytes = group_id.n;
    if (group_id.n > 0) memcpy(cg->id, group_id.at, group_id.n);
    list_init(&cg->stores);
    account_add(&d->coordinator->members, own_bytes(cg));
    HASH_ADD_KEYPTR(hh, d->groups, cg->id, cg->id_bytes, cg);
    return cg;
}

/* ---- either protocol --------------------------------------------------------------------------- */

static struct classic_wait *next_answer(struct consumer_group *cg)
{
    return cg->modern != NULL ? modern_group_next_answer(cg->modern)
                              : classic_group_next_answer(cg->classic);
}

static bool wants_store(const struct consumer_group *cg)
{
    return cg->modern != NULL ? modern_group_wants_store(cg->modern)
                              : classic_group_wants_store(cg->classic);
}

static uint64_t deadline_ms(const struct consumer_group *cg)
{
    return cg->modern != NULL ? modern_group_deadline_ms(cg->modern)
                              : classic_group_deadline_ms(cg->classic);
}

static bool is_idle(const struct consumer_group *cg)
{
    return cg->modern != NULL ? modern_group_is_idle(cg->modern)
                              : classic_group_is_idle(cg->classic);
}

/* Whoever waits is told why not, and what is on its way into the ledger is nobody's any more. */
static void put_down(struct consumer_group *cg, enum kafka_error why)
{
    bool was_settling = cg->is_settling;
    cg->is_settling = true; /* whoever is forgotten from inside needs nothing more */
    for (struct list *node; (node = list_pop_front(&cg->stores)) != NULL;)
        LIST_ENTRY(node, struct group_store, node)->group = NULL;
    if (cg->modern != NULL)
        modern_group_end(cg->modern, why);
    else
        classic_group_end(cg->classic, why);
    for (struct classic_wait *w; (w = next_answer(cg)) != NULL;) w->answer(w);
    if (cg->modern != NULL)
        modern_group_free(cg->modern);
    else
        classic_group_free(cg->classic);
    cg->modern = NULL;
    cg->classic = NULL;
    cg->is_settling = was_settling;
}

static void be_gone(struct consumer_group *cg, enum kafka_error why)
{
    env_timer_stop(env_of(cg), &cg->timer);
    env_defer_cancel(&cg->turn_end);
    /* while it can be found: an answer may end a connection on which others wait */
    put_down(cg, why);
    HASH_DEL(cg->desk->groups, cg);
    account_subtract(&cg->desk->coordinator->members, own_bytes(cg));
    free(cg);
}

static const struct rebalance_causes *causes_of(const struct consumer_group *cg)
{
    struct modern_facts modern;
    struct classic_facts classic;
    if (cg->modern != NULL) {
        modern_group_facts(cg->modern, &modern);
        return modern.causes;
    }
    classic_group_facts(cg->classic, &classic);
    return classic.causes;
}

static void on_turn_end(struct env_deferred *d)
{
    struct consumer_group *cg = CONTAINER_OF(d, struct consumer_group, turn_end);
    if (!is_idle(cg)) return;
    past_runs_add(&cg->desk->coordinator->past_runs, consumer_group_id(cg), causes_of(cg));
    be_gone(cg, KAFKA_NOT_COORDINATOR);
}

/* Later is no reason to move the timer: it comes, and finds out. */
static void timer_arm(struct consumer_group *cg)
{
    uint64_t at_ms = deadline_ms(cg), now = now_ms(cg);
    if (at_ms >= cg->timer_ms) return;
    cg->timer_ms = at_ms;
    env_timer_start(env_of(cg), &cg->timer, at_ms > now ? at_ms - now : 0, on_timer);
}

/* ---- into the ledger --------------------------------------------------------------------------- */

static uint64_t put_classic(struct consumer_group *cg, struct arena *a, struct stored **records,
                            uint32_t *n)
{
    struct group_metadata_value *value = arena_alloc(a, sizeof *value);
    uint64_t number = classic_group_store(cg->classic, value);
    value->current_state_timestamp_ms = env_wall_ms(env_of(cg));
    *records = arena_alloc(a, sizeof **records);
    **records = (struct stored){ .key = { .kind = COORDINATOR_KEY_GROUP_METADATA,
                                          .group_metadata = { .group_id = consumer_group_id(cg) } },
                                 .value = value };
    *n = 1;
    return number;
}

/* Stored of it when it spoke the other protocol; no offset is. */
static bool is_leftover(const struct consumer_group *cg, const struct ledger_record *r,
                        struct coordinator_key *key)
{
    struct reader rd = reader_of(r->key);
    coordinator_key_decode(&rd, 0, NULL, key);
    return cg->modern != NULL ? !modern_group_stores(cg->modern, key->kind)
                              : key->kind != COORDINATOR_KEY_GROUP_METADATA;
}

/* They go in the same batch: there is never both. */
static void put_leftovers(const struct consumer_group *cg, struct arena *a, struct stored **records,
                          uint32_t *n)
{
    const struct ledger_group *g = ledger_group(cg->desk->ledger, consumer_group_id(cg));
    uint32_t most = 0;
    if (g == NULL) return;
    for (const struct ledger_record *r = NULL; (r = ledger_next_record(g, r)) != NULL;) most++;
    struct stored *all = arena_array(a, most + *n, sizeof *all);
    ASSERT(all != NULL);
    uint32_t left = 0;
    for (const struct ledger_record *r = NULL; (r = ledger_next_record(g, r)) != NULL;)
        if (is_leftover(cg, r, &all[left].key)) left++;
    for (uint32_t i = 0; i < *n; i++) all[left + i] = (*records)[i];
    *records = all;
    *n += left;
}

/* A store of the other protocol was on its way when it was given up, and came before ours. */
static bool finds_leftovers(const struct consumer_group *cg)
{
    const struct ledger_group *g = ledger_group(cg->desk->ledger, consumer_group_id(cg));
    struct coordinator_key key;
    if (g == NULL) return false;
    for (const struct ledger_record *r = NULL; (r = ledger_next_record(g, r)) != NULL;)
        if (is_leftover(cg, r, &key)) return true;
    return false;
}

static void store(struct consumer_group *cg)
{
    struct stored *records;
    struct arena a;
    uint32_t n;
    struct group_store *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    arena_init(&a, SIZE_MAX); /* all of it is ours, and counted against LIMIT_GROUP_MEMBERS_BYTES */
    s->group = cg;
    s->number = cg->modern != NULL
                    ? modern_group_store(cg->modern, env_wall_ms(env_of(cg)), &a, &records, &n)
                    : put_classic(cg, &a, &records, &n);
    s->is_turn = cg->has_leftovers;
    if (cg->has_leftovers) put_leftovers(cg, &a, &records, &n);
    s->write.cb = on_stored;
    list_init(&s->node);
    list_push_back(&cg->stores, &s->node);
    coordinator_write_start(cg->desk, &s->write, records, n);
    arena_close(&a);
}

/* Does what the last call has brought about. An answer may end a connection, and whoever else waited on
 * it asks to be forgotten, from inside: that, too, is done here, by the outer one. */
static void settle(struct consumer_group *cg)
{
    struct classic_wait *w = NULL;
    if (cg->is_settling) return;
    cg->is_settling = true;
    while ((w = next_answer(cg)) != NULL || wants_store(cg)) {
        if (w != NULL)
            w->answer(w);
        else
            store(cg);
    }
    cg->is_settling = false;
    if (cg->modern != NULL && modern_group_is_all_classic(cg->modern)) turn_classic(cg);
    timer_arm(cg);
    if (is_idle(cg)) env_defer(env_of(cg), &cg->turn_end, on_turn_end);
}

/* As the ledger has it; new, if it has nothing. */
static void load(struct consumer_group *cg)
{
    struct coordinator *c = cg->desk->coordinator;
    struct slice id = consumer_group_id(cg);
    const struct ledger_group *g = ledger_group(cg->desk->ledger, id);
    struct group_metadata_value stored;
    struct arena a;
    if (streams_group_is_stored(g)) {
        cg->modern = streams_group_load(&c->streams, g, now_ms(cg));
        return;
    }
    if (modern_group_is_stored(g)) {
        cg->modern = modern_group_load(&c->modern, g, now_ms(cg));
        return;
    }
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    cg->classic = stored_value(cg->desk, id, &a, &stored)
                      ? classic_group_load(&c->classic, id, &stored, now_ms(cg))
                      : classic_group_new(&c->classic, id);
    arena_close(&a);
}

static struct consumer_group *wake(struct desk *d, struct slice group_id)
{
    struct consumer_group *cg = find(d, group_id);
    if (cg != NULL) return cg;
    cg = be_born(d, group_id);
    load(cg);
    settle(cg);
    return cg;
}

/* ---- from one protocol to the other ------------------------------------------------------------ */

/* Clients are restarted with the new protocol, one by one: the first is here. Who waits for the others in
 * the old way comes again, and is led on among the new ones. They go on from what is stored, as at a new
 * coordinator: nobody was told of more. But who has left since is not waited for. False: that cannot be
 * done. */
static bool turn_modern(struct consumer_group *cg)
{
    struct coordinator *c = cg->desk->coordinator;
    struct slice id = consumer_group_id(cg);
    const struct ledger_group *ledger = ledger_group(cg->desk->ledger, id);
    struct group_metadata_value stored;
    struct modern_group *g;
    if (modern_group_is_stored(ledger)) {
        g = modern_group_load(&c->modern, ledger, now_ms(cg));
        modern_group_store_all(g); /* a store of the old protocol may be on its way, and erase it */
    } else {
        struct arena a;
        arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
        if (!stored_value(cg->desk, id, &a, &stored)) group_metadata_value_init(&stored);
        g = modern_group_adopt(&c->modern, id, &stored, now_ms(cg));
        arena_close(&a);
    }
    if (g == NULL) return false;
    modern_group_part(g, cg->classic);
    put_down(cg, KAFKA_REBALANCE_IN_PROGRESS);
    cg->modern = g;
    cg->has_leftovers = true;
    return true;
}

/* An empty classic group becomes a streams group. The ledger still has the earlier streams group if
 * the classic one has stored nothing yet. Its epoch then continues. */
static void turn_streams(struct consumer_group *cg)
{
    struct modern_groups *all = &cg->desk->coordinator->streams;
    const struct ledger_group *stored = ledger_group(cg->desk->ledger, consumer_group_id(cg));
    put_down(cg, KAFKA_COORDINATOR_NOT_AVAILABLE);
    cg->modern = streams_group_is_stored(stored) ? streams_group_load(all, stored, now_ms(cg))
                                                 : streams_group_new(all, consumer_group_id(cg));
    modern_group_remove_all(cg->modern);
    cg->has_leftovers = true;
}

/* The last one that spoke the new protocol has gone: back to the old one, with the same generation. They
 * come again, unless all had what they shall have. */
static void turn_classic(struct consumer_group *cg)
{
    struct coordinator *c = cg->desk->coordinator;
    struct group_metadata_value value;
    struct modern_facts was;
    struct arena a;
    modern_group_facts(cg->modern, &was);
    arena_init(&a, SIZE_MAX); /* as in store */
    modern_group_as_classic(cg->modern, &a, &value);
    struct classic_group *g =
        classic_group_load(&c->classic, consumer_group_id(cg), &value, now_ms(cg));
    put_down(cg, KAFKA_COORDINATOR_NOT_AVAILABLE); /* known to clients of both protocols */
    arena_close(&a);
    cg->classic = g;
    cg->has_leftovers = true;
    if (!was.is_stable) classic_group_call_again(g, now_ms(cg));
}

/* What it has come to is more than can be stored. Whoever asked for that was told, and the others go on from
 * what is stored; once that is known: a store of before may still arrive. */
static void fall_back(struct consumer_group *cg)
{
    if (!list_is_empty(&cg->stores) || coordinator_writes_in_doubt(&cg->desk->shard))
        return; /* it tries again */
    put_down(cg, KAFKA_COORDINATOR_NOT_AVAILABLE);
    cg->has_leftovers = false;
    load(cg);
}

/* So much too late: this process was stopped, or its machine. What members have said since is still to be read,
 * so they have all of their session's time again, as at a new coordinator. */
enum { STOOD_STILL_MS = 200 };

static void forgive(struct consumer_group *cg)
{
    if (now_ms(cg) < cg->timer_ms + STOOD_STILL_MS) return;
    if (cg->modern != NULL)
        modern_group_stood_still(cg->modern, now_ms(cg));
    else
        classic_group_stood_still(cg->classic, now_ms(cg));
}

static void on_timer(struct env_timer *t)
{
    struct consumer_group *cg = CONTAINER_OF(t, struct consumer_group, timer);
    forgive(cg);
    cg->timer_ms = UINT64_MAX;
    if (cg->modern != NULL)
        modern_group_tick(cg->modern, now_ms(cg));
    else
        classic_group_tick(cg->classic, now_ms(cg));
    settle(cg);
}

/* At once: a new coordinator would take it for what it was. */
static void store_again(struct consumer_group *cg)
{
    if (cg->modern != NULL)
        modern_group_store_all(cg->modern);
    else
        classic_group_store_all(cg->classic);
}

static void on_stored(struct coordinator_write *w, enum kafka_error result)
{
    struct group_store *s = CONTAINER_OF(w, struct group_store, write);
    struct consumer_group *cg = s->group;
    uint64_t number = s->number;
    bool has_turned = s->is_turn && result == KAFKA_NONE;
    list_remove(&s->node);
    free(s);
    if (cg == NULL) return;
    /* larger than any batch: nothing that a client does will help */
    bool is_too_large = result == KAFKA_MESSAGE_TOO_LARGE;
    if (is_too_large) result = KAFKA_UNKNOWN_SERVER_ERROR;
    if (cg->modern != NULL)
        modern_group_stored(cg->modern, number, result, now_ms(cg));
    else
        classic_group_stored(cg->classic, number, result, now_ms(cg));
    if (is_too_large && cg->modern != NULL) fall_back(cg);
    if (has_turned) cg->has_leftovers = finds_leftovers(cg);
    if (has_turned && cg->has_leftovers) store_again(cg);
    settle(cg);
}

/* ---- what members ask -------------------------------------------------------------------------- */

void consumer_group_join(struct desk *d, struct classic_join *j)
{
    struct consumer_group *cg = wake(d, j->q->group_id);
    uint8_t random[16];
    env_random(env_of(cg), random, sizeof random);
    j->random = uuid_from_random(random);
    if (cg->modern != NULL && modern_group_next_member(cg->modern, NULL) == NULL) turn_classic(cg);
    ASSERT(consumer_group_streams(cg) ==
           NULL); /* the handler rejects a join while it has members */
    if (cg->modern != NULL)
        modern_group_join(cg->modern, j, now_ms(cg));
    else
        classic_group_join(cg->classic, j, now_ms(cg));
    settle(cg);
}

enum kafka_error consumer_group_beat(struct desk *d, struct modern_heartbeat *h)
{
    struct slice id = h->q->group_id;
    bool joins = h->q->member_epoch == 0;
    if (share_group_has_id(d, id)) return KAFKA_GROUP_ID_NOT_FOUND;
    if (!joins && find(d, id) == NULL && ledger_group(d->ledger, id) == NULL)
        return KAFKA_GROUP_ID_NOT_FOUND;
    struct consumer_group *cg = wake(d, id);
    if (consumer_group_streams(cg) != NULL ||
        (cg->modern == NULL && (!joins || !turn_modern(cg)))) {
        settle(cg);
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    modern_group_heartbeat(cg->modern, h, now_ms(cg));
    settle(cg);
    return KAFKA_NONE;
}

enum kafka_error consumer_group_streams_beat(struct desk *d, struct streams_heartbeat *h)
{
    if (share_group_has_id(d, h->q->group_id)) return KAFKA_GROUP_ID_NOT_FOUND;
    struct consumer_group *cg = wake(d, h->q->group_id);
    if (cg->classic != NULL && consumer_group_members(cg) == 0) {
        if (h->q->member_epoch != 0) return KAFKA_UNKNOWN_MEMBER_ID;
        turn_streams(cg);
    }
    if (consumer_group_streams(cg) == NULL) return KAFKA_GROUP_ID_NOT_FOUND;
    streams_group_heartbeat(consumer_group_streams(cg), h, now_ms(cg));
    settle(cg);
    return KAFKA_NONE;
}

void consumer_group_sync(struct desk *d, struct classic_sync *s)
{
    struct consumer_group *cg = wake(d, s->q->group_id);
    if (cg->modern != NULL)
        modern_group_sync(cg->modern, s, now_ms(cg));
    else
        classic_group_sync(cg->classic, s, now_ms(cg));
    settle(cg);
}

void consumer_group_leave(struct desk *d, struct slice group_id, struct classic_leave *l)
{
    struct consumer_group *cg = wake(d, group_id);
    if (cg->modern != NULL)
        modern_group_leave(cg->modern, l);
    else
        classic_group_leave(cg->classic, l, now_ms(cg));
    settle(cg);
}

/* A LeaveGroup that no client waits for. */
struct eviction {
    struct classic_leave leave;
    struct leave_group_member_array members;
    struct arena arena;
};

static void on_evicted(struct classic_wait *w)
{
    struct eviction *e = CONTAINER_OF(w, struct eviction, leave.wait);
    arena_close(&e->arena);
    free(e);
}

void consumer_group_evict(struct desk *d, struct slice group_id, const char *reason)
{
    const struct consumer_group *cg = find(d, group_id);
    const struct classic_member *classic = NULL;
    const struct modern_member *modern = NULL;
    uint32_t n = cg != NULL ? consumer_group_members(cg) : 0;
    if (n == 0) return;
    struct eviction *e = malloc(sizeof *e);
    ASSERT(e != NULL);
    *e = (struct eviction){ .leave = { .wait.answer = on_evicted, .members = &e->members } };
    arena_init(&e->arena, SIZE_MAX); /* in proportion to the members */
    ASSERT(leave_group_member_array_init(&e->members, &e->arena, n));
    ASSERT(leave_group_member_result_array_init(&e->leave.results, &e->arena, n));
    for (uint32_t i = 0; i < n; i++) {
        struct slice id;
        if (cg->modern != NULL) {
            modern = modern_group_next_member(cg->modern, modern);
            id = modern->id;
        } else {
            classic = classic_group_next_member(cg->classic, classic);
            id = classic->is.id;
        }
        e->members.at[i] = (struct leave_group_member){ .member_id = arena_slice(&e->arena, id),
                                                        .group_instance_id = SLICE_NULL,
                                                        .reason = slice_of_text(reason) };
    }
    consumer_group_leave(d, group_id, &e->leave);
}

enum kafka_error consumer_group_heartbeat(struct desk *d, const struct heartbeat_request *q)
{
    struct consumer_group *cg = find(d, q->group_id);
    if (cg == NULL) return KAFKA_UNKNOWN_MEMBER_ID; /* whatever has members lives */
    enum kafka_error result = cg->modern != NULL
                                  ? modern_group_hear(cg->modern, q, now_ms(cg))
                                  : classic_group_heartbeat(cg->classic, q, now_ms(cg));
    settle(cg);
    return result;
}

enum kafka_error consumer_group_commit(struct desk *d, struct slice group_id,
                                       struct slice member_id, struct slice instance_id,
                                       int32_t generation)
{
    struct consumer_group *cg = find(d, group_id);
    if (cg == NULL && generation < 0) return KAFKA_NONE;
    if (cg == NULL && ledger_group(d->ledger, group_id) == NULL) return KAFKA_GROUP_ID_NOT_FOUND;
    cg = wake(d, group_id);
    enum kafka_error result =
        cg->modern != NULL
            ? modern_group_check(cg->modern, member_id, generation)
            : classic_group_commit(cg->classic, member_id, instance_id, generation, now_ms(cg));
    settle(cg);
    return result;
}

/* If it failed, the group is merely gone a few minutes early. */
static void on_kept_empty(struct coordinator_write *w, enum kafka_error result)
{
    free(w);
}

void consumer_group_keep_empty(struct desk *d, struct slice group_id)
{
    const struct ledger_group *g = ledger_group(d->ledger, group_id);
    if (find(d, group_id) != NULL || g == NULL || ledger_next_record(g, NULL) != NULL) return;
    struct group_metadata_value value;
    group_metadata_value_init(&value);
    value.protocol_type = slice_of("", 0);
    value.protocol = value.leader = SLICE_NULL;
    value.current_state_timestamp_ms = env_wall_ms(d->coordinator->opts.env);
    struct stored record = {
        .key = { .kind = COORDINATOR_KEY_GROUP_METADATA, .group_metadata = { group_id } },
        .value = &value,
    };
    struct coordinator_write *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->cb = on_kept_empty;
    coordinator_write_start(d, w, &record, 1);
}

void consumer_group_forget(struct desk *d, struct slice group_id, struct classic_wait *w)
{
    struct consumer_group *cg = find(d, group_id);
    ASSERT(cg != NULL); /* somebody waits there */
    if (cg->modern != NULL)
        modern_group_forget(cg->modern, w);
    else
        classic_group_forget(cg->classic, w, now_ms(cg));
    settle(cg);
}

/* ---- facts ------------------------------------------------------------------------------------- */

struct slice consumer_group_id(const struct consumer_group *cg)
{
    return slice_of(cg->id, cg->id_bytes);
}

const struct classic_group *consumer_group_classic(const struct consumer_group *cg)
{
    return cg->classic;
}

const struct modern_group *consumer_group_modern(const struct consumer_group *cg)
{
    return consumer_group_streams(cg) == NULL ? cg->modern : NULL;
}

struct streams_group *consumer_group_streams(const struct consumer_group *cg)
{
    return cg != NULL ? streams_group_of(cg->modern) : NULL;
}

const struct modern_group *consumer_group_base(const struct consumer_group *cg)
{
    return cg->modern;
}

struct streams_group *consumer_group_find_streams(struct coordinator *c, struct slice group_id)
{
    struct desk *d;
    return coordinator_desk(c, group_id, &d) == KAFKA_NONE
               ? consumer_group_streams(find(d, group_id))
               : NULL;
}

enum kafka_error consumer_group_check_fetch(const struct desk *d, struct slice group_id,
                                            struct slice member_id, int32_t epoch)
{
    const struct consumer_group *cg = find(d, group_id);
    if (cg == NULL && has_member_epochs(ledger_group(d->ledger, group_id)))
        return KAFKA_UNKNOWN_MEMBER_ID; /* it has no members */
    if (cg == NULL || cg->modern == NULL) return KAFKA_NONE;
    return modern_group_check(cg->modern, member_id, epoch < 0 ? 0 : epoch);
}

uint32_t consumer_group_members(const struct consumer_group *cg)
{
    struct modern_facts modern;
    struct classic_facts classic;
    if (cg->modern != NULL) {
        modern_group_facts(cg->modern, &modern);
        return modern.members;
    }
    classic_group_facts(cg->classic, &classic);
    return classic.members;
}

const struct consumer_group *consumer_group_look(const struct desk *d, struct slice group_id)
{
    return find(d, group_id);
}

const struct consumer_group *consumer_group_wake(struct desk *d, struct slice group_id)
{
    bool is_stored = !slice_is_null(stored_bytes(d, group_id)) ||
                     has_member_epochs(ledger_group(d->ledger, group_id));
    return find(d, group_id) != NULL || is_stored ? wake(d, group_id) : NULL;
}

const struct consumer_group *consumer_group_next(const struct desk *d,
                                                 const struct consumer_group *after)
{
    return after == NULL ? d->groups : after->hh.next;
}

/* ---- the desk ---------------------------------------------------------------------------------- */

/* What cannot be read is said here, once, and not whenever somebody asks. */
static bool has_members(const struct desk *d, const struct ledger_group *g)
{
    struct coordinator_key key = { .kind = COORDINATOR_KEY_GROUP_METADATA,
                                   .group_metadata = { g->id } };
    struct slice bytes = ledger_value(g, &key);
    union stored_value v;
    struct arena a;
    if (has_member_epochs(g)) return true; /* it finds out */
    if (slice_is_null(bytes)) return false;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    enum status s = stored_value_decode(key.kind, bytes, &a, &v);
    if (s != STATUS_OK) stored_say_unread(d->coordinator->classic.trace, &key, s);
    arena_close(&a);
    return s == STATUS_OK && v.classic.members.n > 0;
}

/* Those without members need nobody who watches over them. */
void consumer_groups_open(struct desk *d)
{
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;)
        if (has_members(d, g)) wake(d, g->id);
}

void consumer_groups_close(struct desk *d)
{
    struct consumer_group *cg, *next;
    HASH_ITER(hh, d->groups, cg, next)
    be_gone(cg, KAFKA_NOT_COORDINATOR);
}
