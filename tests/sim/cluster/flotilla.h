/* flotilla -- the whole product in one process on virtual time: controllers and brokers from the same
 * archives as the executables, each a process of the simulated world with a disk of its own.
 *
 * Hosts are "controller1".. and "broker1".., ports 9190 (controllers), 9092 (clients), 9093
 * (brokers' control). Nodes are named by CONTROLLER(n) and BROKER(n), n from 1.
 * A node that ends by itself (env_fatal) fails the test, unless the test says that it may. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_H

#include "tests/sim/env/env_sim.h"

enum { FLOTILLA_CONTROLLERS = 5, FLOTILLA_BROKERS = 6, FLOTILLA_SETS = 32 };
enum { CONTROLLER_PORT = 9190, KAFKA_PORT = 9092, BROKER_PORT = 9093 };
#define CONTROLLER(n) (n)
#define BROKER(n) (FLOTILLA_CONTROLLERS + (n))
enum { FLOTILLA_NODES = FLOTILLA_CONTROLLERS + FLOTILLA_BROKERS };
/* A spare machine beyond all others; see flotilla_clone. */
enum { FLOTILLA_CLONE = BROKER(121) };

struct flotilla;
struct broker;
struct controller;
struct node;
struct sim_bucket;

struct flotilla_opts {
    int controllers, brokers;
    /* "key=value", over the test's own configuration; NULL at the end */
    const char *controller_sets[FLOTILLA_SETS], *broker_sets[FLOTILLA_SETS];
    const struct sim_opts *sim;       /* may be NULL */
    const struct sim_disk_opts *disk; /* may be NULL */
    bool may_die;                     /* env_fatal is no failure: it is counted */
    bool has_racks;                   /* broker n stands in rack "r<n>" */
    const char *machines;      /* one letter for each broker: its option `machine`. May be NULL. */
    int namesake;              /* the last broker says that it is this one; 0: it is itself */
    struct sim_bucket *bucket; /* that all nodes are configured with; may be NULL */
    uint32_t nodes_without_bucket; /* exceptions: bit 1 << node */
    struct sim_identity *identity; /* gives the nodes their credentials and tokens; may be NULL */
    const char *config_lines;      /* for every node's configuration file; may be NULL */
    /* Called at each start of a node, before its program opens. May be NULL. */
    void (*before_open)(int node, struct env *env);
};

/* Everything is made, nothing runs. */
struct flotilla *flotilla_new(uint64_t seed, const struct flotilla_opts *opts);
/* Another cluster in the world of `first`, whose hosts are "<prefix>broker1" and so on. opts->sim is
 * ignored. The world ends when all its clusters have been freed, in any order. */
struct flotilla *flotilla_new_beside(struct flotilla *first, const char *prefix,
                                     const struct flotilla_opts *opts);
/* Kills what lives. */
void flotilla_free(struct flotilla *f);
struct sim *flotilla_sim(struct flotilla *f);
uint64_t flotilla_seed(const struct flotilla *f);
int flotilla_controllers(const struct flotilla *f);
int flotilla_brokers(const struct flotilla *f);

/* ---- processes ---- */

/* Starts it, anew if it is dead; a program that cannot begin fails the test. */
void flotilla_start(struct flotilla *f, int node);
/* False: its disk has no room to begin, or does not work; it has ended. */
bool flotilla_try_start(struct flotilla *f, int node);
void flotilla_start_all(struct flotilla *f);
void flotilla_kill(struct flotilla *f, int node, enum sim_crash how);
/* As SIGTERM: leaderships move away, all is closed, nothing is left behind (asserted). */
void flotilla_stop(struct flotilla *f, int node);
/* The same in a storm. False: it died meanwhile. */
bool flotilla_try_stop(struct flotilla *f, int node);
/* `--recover` of a dead controller. False: it was refused, or died meanwhile; `text` has what it said. */
bool flotilla_recover(struct flotilla *f, int node, char text[2048]);
bool flotilla_force_recover(struct flotilla *f, int node, char text[2048]);
/* The same for `--restore`, from a file on its own disk. */
bool flotilla_restore(struct flotilla *f, int node, const char *path, char text[2048]);
bool flotilla_force_restore(struct flotilla *f, int node, const char *path, char text[2048]);
/* The same for `--restore-from-brokers`, which asks broker n first. */
bool flotilla_restore_from_brokers(struct flotilla *f, int node, int broker, char text[2048]);
/* Gives a dead node options of its own, as "key=value" with NULL at the end. NULL removes them. */
void flotilla_reconfigure(struct flotilla *f, int node, const char *const *sets);
/* Its disk is empty from now on. It is dead. */
void flotilla_wipe(struct flotilla *f, int node);
/* Replaces the data directory of a dead node by the one on `snapshot`. */
void flotilla_restore_snapshot(struct flotilla *f, int node, const struct sim_disk *snapshot);
/* Gives the dead nodes of `f` the original's `controllers` and advertised addresses. */
void flotilla_configure_like(struct flotilla *f, const struct flotilla *original);
/* FLOTILLA_CLONE, which is dead, becomes a copy of that node. A broker advertises its new address. */
void flotilla_clone(struct flotilla *f, int node, const struct sim_disk *snapshot);
/* It runs, and its data directory has passed the check. */
bool flotilla_is_member(struct flotilla *f, int node);
bool flotilla_is_alive(const struct flotilla *f, int node);
struct sim_process *flotilla_process(struct flotilla *f, int node);
struct sim_disk *flotilla_disk(struct flotilla *f, int node);
const char *flotilla_name(int node, char out[32]);
/* The node's host name: flotilla_name after the cluster's prefix. */
const char *flotilla_host(const struct flotilla *f, int node);
/* Of a living one; NULL if it is dead. */
struct broker *flotilla_broker(struct flotilla *f, int n);
struct controller *flotilla_controller(struct flotilla *f, int n);
/* What both are built on; NULL, too. */
const struct node *flotilla_node(struct flotilla *f, int node);
size_t flotilla_deaths(const struct flotilla *f);
/* Asked when a node has ended by itself; false: it had no reason to, which fails the test. */
void flotilla_on_death(struct flotilla *f, bool (*fn)(void *arg, int node), void *arg);
/* Told before a living node is killed or has stopped, while all it knows is there. */
void flotilla_on_end(struct flotilla *f, void (*fn)(void *arg, int node), void *arg);

/* ---- what is ---- */

/* n of the controller that leads and may propose; 0: none. One that hangs may think so for long after
 * it was deposed: of two the one with the higher term. */
int flotilla_leader(struct flotilla *f);
/* Every living node says that it is ready; else, for print, why one is not. */
bool flotilla_is_ready(struct flotilla *f, char why[320]);
/* It lives and says that it is ready. */
bool flotilla_node_is_ready(struct flotilla *f, int node);
/* n of the broker whose replica serves the partition, by the topic's name; 0: none. */
int flotilla_partition_leader(struct flotilla *f, const char *topic, int32_t partition);
/* n of the broker that has been told to take the partition over, and did not yet; 0: none. */
int flotilla_partition_heir(struct flotilla *f, const char *topic, int32_t partition);
/* The replica id of a stand-by that the partition's leader has, and where it is; 0: it has none, and
 * they are left as they were. */
uint64_t flotilla_partition_standby(struct flotilla *f, const char *topic, int32_t partition,
                                    int *leader, int *standby);
/* Raft groups' replicas that run on it, or whose folders are there. */
size_t flotilla_hosted(struct flotilla *f, int broker);
/* The metadata's contents are the same in all living controllers that have applied as much as the
 * leader. */
bool flotilla_metadata_is_even(struct flotilla *f);
/* Folders of replicas (in partitions/ and trash/) on its disk. */
size_t flotilla_folders(struct flotilla *f, int broker);

/* ---- time ---- */

void flotilla_run(struct flotilla *f, uint64_t ms);
/* Asked every 10 ms. False if it did not come within max_ms. */
bool flotilla_run_until(struct flotilla *f, bool (*holds)(void *arg), void *arg, uint64_t max_ms);
/* All living nodes are ready, a controller leads. Fails the test after max_ms, and says why. */
void flotilla_settle(struct flotilla *f, uint64_t max_ms);
/* What every node says of itself, to stderr. */
void flotilla_print(struct flotilla *f);

#endif
