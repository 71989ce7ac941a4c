/* Somebody listens to what controllers tell brokers, Start, Stop and Change, and to the answers; also when an echo
 * says it again. A command that is obeyed wrongly does harm only if much else goes wrong, too: here it is seen at once. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <uthash.h>

#include "broker/agent/agent_impl.h"
#include "broker/broker.h"
#include "common/base/assert.h"
#include "controller/controller.h"
#include "controller/reconcile/reconciler_private.h"
#include "proto/gen/api.h"
#include "proto/gen/change_replica.h"
#include "proto/gen/start_partition_raft_groups.h"
#include "proto/gen/stop_partition_raft_groups.h"
#include "proto/header.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_disks.h"

enum { LOOK_MS = 250, FIRST_RAFT_GROUP = 1001, RAFT_GROUPS_MAX = 1024, ERASED_MAX = 256 };

struct place {
    uint32_t term;
    uint64_t applied_index;
};

/* The newest command that a broker has obeyed with one data folder. */
struct obeyed {
    struct uuid folder_id;
    struct place place;
};

/* Sent, and not answered. */
struct command {
    struct list node;
    struct request_header header;
    struct place place;
    bool has_waited;
    uint64_t raft_group, erases;              /* a replica id; 0: nothing */
    struct obeyed before[FLOTILLA_NODES + 1]; /* when it was sent */
};

/* One direction of a connection: the part of a frame that has been sent. */
struct rest {
    uint8_t *at;
    size_t n;
};

struct talk {
    uint64_t connection;
    struct rest asked, answered;
    uint64_t requests, up_ms; /* when the first one behind the hello left */
    struct list commands;
    UT_hash_handle hh;
};

struct erasures {
    struct {
        uint64_t raft_group, replica_id;
    } at[ERASED_MAX];
    size_t n;
};

struct commands {
    struct talk *talks;
    struct obeyed obeyed[FLOTILLA_NODES + 1];
    struct erasures erased[FLOTILLA_NODES + 1]; /* in that folder */
    uint64_t founded_index[RAFT_GROUPS_MAX];    /* of the metadata, at the latest; 0: not yet */
};

static bool is_older(struct place a, struct place b)
{
    return a.term != b.term ? a.term < b.term : a.applied_index < b.applied_index;
}

static uint64_t *founded_index(struct storm *s, uint64_t raft_group)
{
    ASSERT(raft_group - FIRST_RAFT_GROUP < RAFT_GROUPS_MAX);
    return &s->commands->founded_index[raft_group - FIRST_RAFT_GROUP];
}

/* ---- promises ---- */

/* P6: who has lost its log and its vote would begin again under its id. What has waited for a connection was
 * decided earlier than its fence says. */
static void nobody_founds_what_is_founded(struct storm *s, const struct command *c)
{
    uint64_t index = *founded_index(s, c->raft_group);
    if (index != 0 && !c->has_waited && c->place.applied_index >= index)
        storm_fail(s, "a replica is to found a raft group that is founded: %" PRIu64,
                   c->raft_group);
}

/* I15, P11: a row leaves the table of replicas with its tombstone. The copy that the sender planned with is
 * read as it lies there: we are in the middle of its program. */
static void nobody_erases_what_has_no_tombstone(struct storm *s, int from, uint64_t raft_group,
                                                uint64_t replica_id)
{
    if (from == 0) return; /* an echo */
    const struct wanted_partition *p =
        wanted_cache_partition(flotilla_controller(s->f, from)->reconciler->cache, raft_group);
    for (size_t i = 0; p != NULL && i < p->n; i++)
        if (p->replicas[i].replica_id == replica_id)
            storm_fail(s, "a replica is to be erased that has no tombstone: %" PRIu64, replica_id);
}

/* P11 */
static void no_command_is_obeyed_after_a_newer_one(struct storm *s, int node,
                                                   const struct command *c)
{
    const struct obeyed *before = &c->before[node];
    if (uuid_equal(before->folder_id, s->commands->obeyed[node].folder_id) &&
        is_older(c->place, before->place))
        storm_fail(s, "a stale command is obeyed: of term %u, index %" PRIu64, c->place.term,
                   c->place.applied_index);
}

/* P11: nor after a restart. */
static void what_was_obeyed_is_on_disk(struct storm *s, int node, const struct command *c)
{
    struct disk_fence d = disks_fence(s->f, node, c->raft_group, c->erases);
    if (is_older((struct place){ d.term, d.applied_index }, c->place) ||
        (c->erases != 0 && !d.has_tombstone))
        storm_fail(s, "a command is obeyed that a power loss would undo: raft group %" PRIu64,
                   c->raft_group);
}

/* P6, P11: a replica that was erased does not come back under its id. */
static void no_erasure_is_forgotten(struct storm *s, int node, const struct broker *b)
{
    const struct erasures *e = &s->commands->erased[node];
    if (!uuid_equal(s->commands->obeyed[node].folder_id, b->node.identity.folder_id)) return;
    for (size_t i = 0; i < e->n; i++)
        if (!fence_is_tombstoned(b->agent->fence, e->at[i].raft_group, e->at[i].replica_id))
            storm_fail(s, "a broker has forgotten an erasure: replica %" PRIu64,
                       e->at[i].replica_id);
}

/* ---- commands ---- */

static struct command *command_add(struct storm *s, struct talk *t,
                                   const struct request_header *header, const struct fence *fence,
                                   uint64_t raft_group)
{
    struct command *c = malloc(sizeof *c);
    ASSERT(c != NULL);
    *c = (struct command){ .header = *header,
                           .place = { fence->term, fence->applied_index },
                           .has_waited = t->up_ms == sim_now_ms(s->sim),
                           .raft_group = raft_group };
    memcpy(c->before, s->commands->obeyed, sizeof c->before);
    list_init(&c->node);
    list_push_back(&t->commands, &c->node);
    return c;
}

static void on_request(struct storm *s, struct talk *t, int from, struct reader *r, struct arena *a)
{
    struct request_header header;
    struct start_partition_raft_group_request start;
    struct stop_partition_raft_group_request stop;
    struct change_replica_request change;
    struct start_partition_raft_groups_request starts = { .commands = { &start, 0 } };
    struct stop_partition_raft_groups_request stops = { .commands = { &stop, 0 } };
    if (++t->requests == 2) t->up_ms = sim_now_ms(s->sim);
    ASSERT(request_header_decode(r, &header) == STATUS_OK);
    switch (header.api_key) {
    case API_START_PARTITION_RAFT_GROUP:
        start_partition_raft_group_request_decode(r, 0, a, &start);
        starts.commands.n = 1;
        break;
    case API_STOP_PARTITION_RAFT_GROUP:
        stop_partition_raft_group_request_decode(r, 0, a, &stop);
        stops.commands.n = 1;
        break;
    case API_START_PARTITION_RAFT_GROUPS:
        start_partition_raft_groups_request_decode(r, 0, a, &starts);
        break;
    case API_STOP_PARTITION_RAFT_GROUPS:
        stop_partition_raft_groups_request_decode(r, 0, a, &stops);
        break;
    case API_CHANGE_REPLICA:
        change_replica_request_decode(r, 0, a, &change);
        command_add(s, t, &header, &change.fence, change.raft_group);
        break;
    default: return;
    }
    ASSERT(reader_done(r) == STATUS_OK);
    for (uint32_t i = 0; i < starts.commands.n; i++) {
        const struct start_partition_raft_group_request *q = &starts.commands.at[i];
        const struct command *c = command_add(s, t, &header, &q->fence, q->raft_group);
        if (!q->is_join) nobody_founds_what_is_founded(s, c);
    }
    for (uint32_t i = 0; i < stops.commands.n; i++) {
        const struct stop_partition_raft_group_request *q = &stops.commands.at[i];
        struct command *c = command_add(s, t, &header, &q->fence, q->raft_group);
        c->erases = q->is_erase ? q->replica_id : 0;
        if (q->is_erase) nobody_erases_what_has_no_tombstone(s, from, q->raft_group, q->replica_id);
    }
}

/* ---- answers ---- */

static void was_obeyed(struct storm *s, int node, const struct command *c)
{
    struct obeyed *o = &s->commands->obeyed[node];
    struct erasures *e = &s->commands->erased[node];
    struct uuid folder_id = flotilla_node(s->f, node)->identity.folder_id;
    if (!uuid_equal(o->folder_id, folder_id)) {
        *o = (struct obeyed){ .folder_id = folder_id };
        e->n = 0;
    }
    no_command_is_obeyed_after_a_newer_one(s, node, c);
    what_was_obeyed_is_on_disk(s, node, c);
    if (is_older(o->place, c->place)) o->place = c->place;
    if (c->erases == 0 || e->n == ERASED_MAX) return;
    e->at[e->n].raft_group = c->raft_group;
    e->at[e->n++].replica_id = c->erases;
}

/* Sets an element for each command of the message that succeeded. */
static void read_results(int16_t api_key, struct reader *r, struct arena *a,
                         bool is_obeyed[LIMIT_COMMAND_BATCH])
{
    struct start_partition_raft_groups_response starts = { 0 };
    struct stop_partition_raft_groups_response stops = { 0 };
    if (api_key == API_START_PARTITION_RAFT_GROUPS)
        start_partition_raft_groups_response_decode(r, 0, a, &starts);
    else if (api_key == API_STOP_PARTITION_RAFT_GROUPS)
        stop_partition_raft_groups_response_decode(r, 0, a, &stops);
    else
        is_obeyed[0] = api_key == API_CHANGE_REPLICA ? read_int16(r) == 0 : read_bool(r);
    for (uint32_t i = 0; i < starts.results.n; i++) is_obeyed[i] = starts.results.at[i].is_success;
    for (uint32_t i = 0; i < stops.results.n; i++) is_obeyed[i] = stops.results.at[i].is_success;
}

/* Responses come in the order of their requests. */
static void on_answer(struct storm *s, struct talk *t, int from, struct reader *r, struct arena *a)
{
    bool is_obeyed[LIMIT_COMMAND_BATCH] = { false };
    size_t position = 0;
    if (list_is_empty(&t->commands)) return;
    struct request_header header = LIST_ENTRY(t->commands.next, struct command, node)->header;
    if (response_header_decode(r, header.api_key, 0) != header.correlation_id) return;
    read_results(header.api_key, r, a, is_obeyed);
    LIST_FOR_EACH_SAFE(node, &t->commands)
    {
        struct command *c = LIST_ENTRY(node, struct command, node);
        if (c->header.correlation_id != header.correlation_id) break;
        if (is_obeyed[position++]) was_obeyed(s, from, c);
        list_remove(&c->node);
        free(c);
    }
}

/* ---- listening ---- */

/* NULL: it is not between a broker and who commands it. */
static struct talk *talk_of(struct commands *all, const struct sim_sent *x, int from)
{
    struct talk *t;
    HASH_FIND(hh, all->talks, &x->connection, sizeof x->connection, t);
    if (t != NULL || x->port != BROKER_PORT || from >= BROKER(1)) return t;
    t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->connection = x->connection;
    list_init(&t->commands);
    HASH_ADD(hh, all->talks, connection, sizeof t->connection, t);
    return t;
}

static void hears(struct storm *s, const struct sim_sent *x)
{
    int from = storm_node_of(s, x->from);
    struct talk *t = talk_of(s->commands, x, from);
    if (t == NULL) return;
    struct rest *rest = x->port == BROKER_PORT ? &t->asked : &t->answered;
    rest->at = realloc(rest->at, rest->n + x->bytes.n);
    ASSERT(rest->at != NULL);
    memcpy(rest->at + rest->n, x->bytes.at, x->bytes.n);
    rest->n += x->bytes.n;
    while (rest->n >= FRAME_LENGTH_BYTES) {
        size_t n = (size_t)frame_length(rest->at);
        if (rest->n < FRAME_LENGTH_BYTES + n) return;
        struct reader r = reader_of(slice_of(rest->at + FRAME_LENGTH_BYTES, n));
        struct arena a;
        arena_init(&a, MIB(1));
        if (rest == &t->asked)
            on_request(s, t, from, &r, &a);
        else
            on_answer(s, t, from, &r, &a);
        arena_close(&a);
        rest->n -= FRAME_LENGTH_BYTES + n;
        memmove(rest->at, rest->at + FRAME_LENGTH_BYTES + n, rest->n);
    }
}

static void note_foundings(struct storm *s, struct controller *c)
{
    const struct wanted *w = reconciler_wanted(c->reconciler);
    for (const struct wanted_partition *p = w->partitions; p < w->partitions + w->partitions_n; p++)
        if (p->founded && *founded_index(s, p->raft_group) == 0)
            *founded_index(s, p->raft_group) =
                store_facts(metadata_group_store(c->metadata))->applied_index;
}

static void look(void *arg)
{
    struct storm *s = arg;
    if (s->commands == NULL) return;
    int chief = flotilla_leader(s->f);
    if (chief != 0) note_foundings(s, flotilla_controller(s->f, chief));
    for (int i = 1; i <= flotilla_brokers(s->f); i++)
        if (flotilla_is_member(s->f, BROKER(i)))
            no_erasure_is_forgotten(s, BROKER(i), flotilla_broker(s->f, i));
    sim_at(s->sim, LOOK_MS, look, s);
}

/* ---- the part ---- */

static void prepare(struct storm *s)
{
    s->commands = calloc(1, sizeof *s->commands);
    ASSERT(s->commands != NULL);
}

static void begin(struct storm *s)
{
    look(s);
}

static void end(struct storm *s)
{
    struct talk *t, *next;
    HASH_ITER(hh, s->commands->talks, t, next)
    {
        HASH_DEL(s->commands->talks, t);
        for (struct list *node; (node = list_pop_front(&t->commands)) != NULL;)
            free(LIST_ENTRY(node, struct command, node));
        free(t->asked.at);
        free(t->answered.at);
        free(t);
    }
    free(s->commands);
    s->commands = NULL; /* the world runs on while other parts end */
}

const struct storm_part commands_part = {
    .verbs = { .part = "commands" },
    .prepare = prepare,
    .hears = hears,
    .begin = begin,
    .end = end,
};
