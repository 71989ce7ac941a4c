/* The components of a running broker, as its request handlers see them.
 *
 * broker_open (broker/broker.h) creates the struct and broker_free releases it. It is used only on
 * the event loop. */
#ifndef FLOTILLA_BROKER_CONTEXT_CONTEXT_H
#define FLOTILLA_BROKER_CONTEXT_CONTEXT_H

#include "broker/agent/agent.h"
#include "common/config/config.h"
#include "common/node/node.h"

struct auto_create;
struct coordinator;
struct history;
struct arrivals;
struct lag;
struct fetch_sessions;
struct forwarder;
struct staging;
struct leader_channel;
struct mirror_service;
struct share_service;
struct tiering_service;
struct transaction_coordinator;
struct tiering_heartbeat;
struct tombstone_readers;
struct topic_schemas;
struct topic_traffic;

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
    struct tombstone_readers *tombstone_readers;
    /* Of the controllers. Answers come in order, so what may wait has connections of its own: long
     * polls, and what clients ask for (a CreateTopics waits for what our own reports will say). */
    struct client *client, *poll_client, *forward_client;
    struct agent *agent;
    struct stall_hold *stall_hold;
    struct silent_brokers *silent_brokers;
    struct auto_create *auto_create;
    struct leader_channel *leader_channel;
    struct forwarder *forwarder; /* of dead letters and staged messages */
    struct staging *staging;
    struct transaction_coordinator *transactions;
    struct coordinator *coordinator; /* of consumer groups */
    struct arrivals *arrivals;
    struct lag *lag; /* theirs, for the metrics */
    struct fetch_sessions *fetch_sessions;
    struct share_service *shares; /* the partition side of share groups */
    struct mirror_service *mirrors;
    struct group_mirrors *group_mirrors;
    struct offsets_uploader *offsets_uploader; /* NULL without a bucket, like the next */
    struct offsets_loader *offsets_loader;
    struct tiering_service *tiering;
    struct tiering_heartbeat *tiering_heartbeat; /* NULL without a bucket */
    struct gateway *gateway;                     /* of the HTTP API */
    struct http_api_server *http_api_server;     /* main.c's; NULL in the simulator */
    struct sqs_runner *sqs_runner;               /* likewise, with its sqs_runner_start */
    void (*run_sqs)(struct sqs_runner *s, struct request *take_r);
    struct topic_traffic *traffic;
    struct history *history;
    uint64_t traffic_sampled_ms; /* when the history last took it */
    struct topic_schemas *topic_schemas;
    struct txn_verifier *txn_verifier; /* reaches the transaction coordinators, for Produce */
    struct allow *allow;               /* the configured list */
    struct allow *controllers;         /* addresses of the configured controllers */
    /* private */
    struct node_program program;
    int closing; /* parts that are on their way out */
    void (*on_stopped)(void *arg);
    void *on_stopped_arg;
};

/* The broker of a request. */
struct broker *broker_of(const struct request *r);

#endif
