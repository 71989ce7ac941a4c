/* A broker comes back from maintenance with a replica's folder that the controllers do not know: their tables
 * are from an older backup, or the disk has served another cluster. No tombstone will ever name it, so it
 * stays (I15, P11), until people take it away in the morning. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/partition/catalog_impl.h"
#include "common/base/assert.h"
#include "common/raft/host.h"
#include "tests/sim/random/storm.h"

enum { ORPHANS_MAX = 4, LOOK_MS = 250, AWAY_MS = 100 };
enum { FIRST_RAFT_GROUP = 9001, FIRST_REPLICA_ID = 9001 }; /* no night counts so far */
enum origin { OF_THIS_CLUSTER, OF_ANOTHER_CLUSTER };

struct orphan {
    int broker;
    enum origin origin;
    struct rlog_id id;
    char folder[128];
    char witness[32]; /* a file that goes with the whole data folder, and in no other way */
    bool is_lost;     /* by the storm's hand */
};

struct orphans {
    struct orphan at[ORPHANS_MAX];
    size_t n;
};

static struct sim_disk *disk_of(struct storm *s, const struct orphan *o)
{
    return flotilla_disk(s->f, BROKER(o->broker));
}

static bool has_file(const struct sim_disk *d, const char *path)
{
    size_t n;
    return sim_disk_peek_durable(d, path, &n) != NULL;
}

/* ---- promises ---- */

/* I15, P11 */
static void an_unknown_folder_stays(struct storm *s, const struct orphan *o)
{
    char meta[160];
    snprintf(meta, sizeof meta, "%s/partition.meta", o->folder);
    if (!has_file(disk_of(s, o), meta))
        storm_fail(s, "a folder that the controllers do not know was removed: %s", o->folder);
}

/* P12 */
static void no_replica_of_another_cluster_runs(struct storm *s, const struct orphan *o)
{
    const struct broker *b = flotilla_broker(s->f, o->broker);
    if (o->origin == OF_ANOTHER_CLUSTER && b != NULL &&
        catalog_replica(b->catalog, o->id.raft_group, o->id.replica_id) != NULL)
        storm_fail(s, "a replica of another cluster runs: %s", o->folder);
}

static void judge(struct storm *s)
{
    for (struct orphan *o = s->orphans->at; o < s->orphans->at + s->orphans->n; o++) {
        o->is_lost |=
            !has_file(disk_of(s, o), o->witness) || storm_has_removed_folder(s, o->id.replica_id);
        if (o->is_lost) continue;
        an_unknown_folder_stays(s, o);
        no_replica_of_another_cluster_runs(s, o);
    }
}

/* Often enough to hear of each folder that rot removes. */
static void look(void *arg)
{
    struct storm *s = arg;
    if (s->orphans == NULL) return;
    judge(s);
    sim_at(s->sim, LOOK_MS, look, s);
}

/* ---- how it comes there ---- */

static struct uuid some_uuid(struct storm *s)
{
    struct uuid id;
    for (size_t i = 0; i < sizeof id.bytes; i++) id.bytes[i] = (uint8_t)(1 + storm_dice(s, 255));
    return id;
}

/* Made elsewhere, where the disk works: the only voter of its raft group. */
static void plant(struct storm *s, struct orphan *o)
{
    struct sim_single elsewhere = sim_single_new(1, NULL, NULL);
    struct member alone = { o->broker, o->id.replica_id, MEMBER_VOTER };
    char name[FOLDER_NAME_SIZE];
    struct err err;
    folder_name(&o->id, name);
    snprintf(o->folder, sizeof o->folder, "data/partitions/%s", name);
    snprintf(o->witness, sizeof o->witness, "data/note-%" PRIu64, o->id.replica_id);
    ASSERT(replica_create_folder(elsewhere.env, name, &o->id, &alone, 1, &err) == STATUS_OK);
    sim_disk_copy(disk_of(s, o), o->folder, elsewhere.disk, name);
    sim_disk_put(disk_of(s, o), o->witness, "x", 1);
    sim_single_free(&elsewhere);
}

static bool orphan(struct storm *s, const int32_t *a)
{
    struct orphans *all = s->orphans;
    int broker = 1 + a[0] % flotilla_brokers(s->f), node = BROKER(broker);
    if (all->n == ORPHANS_MAX || !flotilla_node_is_ready(s->f, node)) return false;
    struct orphan o = { .broker = broker, .origin = (enum origin)a[1] };
    o.id.cluster_id = flotilla_node(s->f, node)->identity.cluster_id;
    if (o.origin == OF_ANOTHER_CLUSTER) o.id.cluster_id = some_uuid(s);
    o.id.topic_id = some_uuid(s);
    o.id.raft_group = FIRST_RAFT_GROUP + all->n;
    o.id.replica_id = FIRST_REPLICA_ID + all->n;
    if (!flotilla_try_stop(s->f, node)) return false;
    plant(s, &o);
    all->at[all->n++] = o;
    storm_starts_again(s, node, AWAY_MS);
    return true;
}

/* ---- the part ---- */

static void begin(struct storm *s)
{
    s->orphans = calloc(1, sizeof *s->orphans);
    ASSERT(s->orphans != NULL);
    look(s);
}

static void clear_away(struct storm *s)
{
    judge(s);
    while (s->orphans->n > 0) {
        const struct orphan *o = &s->orphans->at[--s->orphans->n];
        flotilla_stop(s->f, BROKER(o->broker));
        sim_disk_remove(disk_of(s, o), o->folder);
        storm_starts_again(s, BROKER(o->broker), AWAY_MS);
        flotilla_settle(s->f, STORM_CALM_MS);
    }
}

static void end(struct storm *s)
{
    free(s->orphans);
    s->orphans = NULL; /* the world runs on while other parts end */
}

static const struct verb verbs[] = {
    { "orphan",
      3,
      { { ARGUMENT_NUMBER, 0, 4 }, { ARGUMENT_NUMBER, OF_THIS_CLUSTER, OF_ANOTHER_CLUSTER } },
      orphan,
      true },
};

const struct storm_part orphans_part = {
    .verbs = { .part = "orphans", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .begin = begin,
    .clear_away = clear_away,
    .end = end,
};
