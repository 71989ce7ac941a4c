/* broker -- the program: what it owns, in the order in which it is built.
 *
 *   node (identity, links, service, raft host) -> cluster view -> catalog of partitions -> client of
 *   the controllers -> coordinator of consumer groups -> agent -> listeners for clients
 *
 * life    broker_open (blocking, before the loop runs) -> broker_stop (leaderships move away first)
 *         -> on_stopped -> broker_free
 * owner   main, or the simulator; one per process */
#ifndef FLOTILLA_BROKER_BROKER_H
#define FLOTILLA_BROKER_BROKER_H

#include "broker/agent/agent.h"
#include "common/config/config.h"
#include "common/control/node.h"

struct auto_create;
struct coordinator;
struct lag;
struct fetch_sessions;

struct broker {
    struct env *env;
    const struct config_broker *config;
    struct topic_config topic_defaults;
    struct node node;
    /* What is read from processes of the cluster: when clients have filled theirs, raft and the
     * controllers must still be heard. */
    struct account peers_account;
    struct cluster *cluster;
    struct catalog *catalog;
    struct compactor *compactor;
    /* Of the controllers. Answers come in order, so what may wait has connections of its own: long
     * polls, and what clients ask for (a CreateTopics waits for what our own reports will say). */
    struct client *client, *poll_client, *forward_client;
    struct agent *agent;
    struct auto_create *auto_create;
    struct coordinator *coordinator; /* of consumer groups */
    struct lag *lag;                 /* theirs, for the metrics */
    struct fetch_sessions *fetch_sessions;
    struct allow *allow;       /* the configured list */
    struct allow *controllers; /* addresses of the configured controllers */
    /* private */
    struct node_program program;
    int closing; /* parts that are on their way out */
    void (*on_stopped)(void *arg);
    void *on_stopped_arg;
};

enum status broker_open(struct env *env, const struct config_broker *config, struct broker **out,
                        struct err *err);
void broker_stop(struct broker *b, void (*on_stopped)(void *arg), void *arg);
void broker_free(struct broker *b);
bool broker_is_ready(const struct broker *b, char reason[256]);

/* The broker of a request. */
struct broker *broker_of(const struct request *r);

#endif
