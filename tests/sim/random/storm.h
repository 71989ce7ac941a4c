/* storm -- one night of a whole cluster, as a scenario tells it: what breaks by itself, what people do
 * meanwhile, and clients who write and read on. Then the sky clears, and everything must be well: within
 * ten election timeouts writing goes on, nothing acknowledged is lost, doubled or moved, and what people
 * wanted is so.
 *
 * parts   what can happen comes from the parts of a storm, one file each: weather, people. A part
 *         brings verbs for scenarios and has its word in each chapter; a new one is a row in storm.c,
 *         or in SCENARIO_WORKLOADS if only some runs have it.
 * failure storm_fail: the first line says which promise was broken, the rest is for people */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_STORM_H
#define FLOTILLA_TESTS_SIM_RANDOM_STORM_H

#include "tests/sim/cluster/flotilla.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/random/scenario.h"

struct promises;
struct tally;
struct weather;
struct people;
struct strangers;
struct rot;
struct copies;
struct crew;
struct keys;
struct ends;
struct ghost;
struct echo;
struct commands;
struct orphans;
struct liar;
struct wishes;
struct votes;
struct starvation;

enum { STORM_PARTITIONS = 3, STORM_WRITERS = 4, STORM_CALM_MS = 120000 };
#define STORM_TOPIC "orders"
#define STORM_KEYS_TOPIC "accounts"     /* compacted; not in every storm */
#define STORM_BACKFILL_TOPIC "backfill" /* it has a retention by time; likewise */

struct sim_range storm_pace(const struct storm *s); /* ms between two batches of a writer */

struct storm {
    const struct scenario *scenario;
    struct flotilla *f;
    struct sim *sim;
    struct kafka *k;
    struct sysadmin *admin;
    struct kafka_writer *writers[STORM_WRITERS]; /* i writes to partition i % STORM_PARTITIONS */
    struct kafka_reader *readers[STORM_PARTITIONS];
    struct kafka_writer *bookkeeper; /* of a compacted topic, if there is one */
    struct promises *promises;
    struct tally *tally;
    struct weather *weather;
    struct people *people;
    struct strangers *strangers;
    struct rot *rot;
    struct copies *copies;
    struct crew *crew; /* NULL: this night has no consumer group */
    struct keys *keys; /* NULL: nor a compacted topic */
    struct ends *ends;
    struct ghost *ghost;
    struct echo *echo;
    struct commands *commands;
    struct orphans *orphans;
    struct liar *liars;
    struct wishes *wishes;
    struct votes *votes;
    struct tails *tails;
    struct starvation *starvation;
#define X(name, tag, every) struct tag *name; /* NULL in a run without that workload */
    SCENARIO_WORKLOADS(X)
#undef X
};

struct storm_part {
    struct verbs verbs;
    /* Options as "key=value", with NULL after the last. */
    const char *broker_sets[FLOTILLA_SETS], *controller_sets[FLOTILLA_SETS];
    void (*configure)(struct storm *s, struct flotilla_opts *opts); /* before the cluster exists */
    void (*prepare)(struct storm *s);                               /* nothing runs yet */
    void (*hears)(struct storm *s,
                  const struct sim_sent *x); /* all that anybody sends, from then on */
    void (*begin)(struct storm *s);          /* the cluster runs, nothing has gone wrong yet */
    void (*calm)(struct storm *s);       /* the storm is over: ends what it began; runs the world */
    void (*judge)(struct storm *s);      /* everything is at rest */
    void (*clear_away)(struct storm *s); /* afterwards no folder of a topic is to be left */
    void (*end)(struct storm *s);
    void (*release)(struct storm *s); /* the cluster has been freed */
};
extern const struct storm_part weather_part, people_part, rot_part, copies_part, strangers_part,
    crew_part, keys_part, ends_part, ghost_part, echo_part, commands_part, orphans_part, liar_part,
    wanted_part, votes_part, firewall_part, starvation_part;
#define X(name, tag, every) extern const struct storm_part name##_part;
SCENARIO_WORKLOADS(X)
#undef X

/* What can happen in a storm. */
const struct verbs *storm_verbs(size_t *n);
/* Returns if all is well. */
void storm_run(const struct scenario *scenario);

__attribute__((format(printf, 2, 3))) _Noreturn void storm_fail(struct storm *s, const char *format,
                                                                ...);
/* Whom a line means; 0: there is no such process now. */
int storm_node(struct storm *s, int32_t argument);
/* 0: it is none of the cluster's. */
int storm_node_of(struct storm *s, const struct sim_process *p);
/* Tries until it runs: its disk may be full, or fail. Runs the world. */
void storm_starts_again(struct storm *s, int node, uint64_t pause_ms);
/* Has a replica made anew that cannot go on with what its disk has, if there is one, and the controllers
 * do not see to it themselves. */
void storm_replace_faulty(struct storm *s);
/* What was acknowledged to these writers, and nobody else, stands in the log, and the reader (or NULL)
 * saw a part of it. No writers: it is empty. */
void storm_judge_log(struct storm *s, const char *topic, int32_t partition,
                     struct kafka_writer *const *writers, size_t n,
                     const struct kafka_reader *reader);
/* No record of a topic that is not compacted leaves its log by itself. */
bool storm_keeps_all(const struct storm *s);
bool storm_has_replayed_lately(const struct storm *s);
/* Whether a vote from before that node's rollback may still decide an election. */
bool storm_has_rolled_back_lately(const struct storm *s, int node);
/* Deletes a topic, if it is there. */
void storm_drop(struct storm *s, const char *topic);
/* Whether one broker may lose what it was trusted with: every partition has all its replicas, and nobody
 * else waits to be replaced. Asks the controllers. */
bool storm_can_lose_one(struct storm *s);
void storm_loses_one(struct storm *s, int node);
/* The one whose disk rots, all night. */
int storm_bad_broker(const struct storm *s);
int storm_bad_controller(const struct storm *s);
/* Whether rot may have taken a replica from another broker than n. */
bool storm_may_have_lost_another(const struct storm *s, int n);
/* Whether that log is not what was written any more. */
bool storm_log_is_rotten(const struct storm *s, int node, const char *folder);
/* Whether that replica's folder is gone by nobody's order. */
bool storm_has_removed_folder(const struct storm *s, uint64_t replica_id);
/* Broker n gets an empty folder, and is replaced some time later. */
void storm_wipes_broker(struct storm *s, int n);
/* The same of controllers. */
bool storm_can_lose_controller(struct storm *s);
void storm_wipes_controller(struct storm *s, int n);
/* A broker did, and is not whole again, or only just. */
bool storm_lost_one(const struct storm *s);
/* That one; 0: none. */
int storm_loser(const struct storm *s);
/* Whoever is promoted next there is cut off from its leader, which falls: the others count on a vote of one
 * who has not heard that it has any. */
void storm_awaits_recruit(struct storm *s, int32_t partition, int32_t away_ms);
/* Its process may end by itself from now on: who cannot read what it is about to write anew does so. */
void storm_disk_fails(struct storm *s, int node);
/* Orders partition 0 onto three successive brokers, of which the first is to lead. */
bool storm_move(struct storm *s, const char *topic, int32_t first_broker);
/* The two hosts answer each other's packets with resets for so long. */
void storm_rejects(struct storm *s, int node, int other, int32_t ms);
/* If the scenario has a lost link, this cuts the one between a leader of `from_topic` and a leader of
 * `to_topic`, and runs until the brokers have noticed. Returns whether it did. */
bool storm_lose_link(struct storm *s, const char *from_topic, const char *to_topic);
void storm_restore_link(struct storm *s);
/* From 0 to below - 1, by the world's dice. */
uint64_t storm_dice(struct storm *s, uint64_t below);

#endif
