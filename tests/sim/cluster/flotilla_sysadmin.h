/* flotilla_sysadmin -- the person at the command line inside the simulated world: admin commands and
 * the cluster's status, asked of the controllers through the product's own client. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_SYSADMIN_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_SYSADMIN_H

#include "proto/gen/admin_command.h"
#include "proto/gen/cluster_status.h"
#include "tests/sim/cluster/flotilla.h"

struct sysadmin;

struct sysadmin *sysadmin_new(struct flotilla *f, const char *host);
void sysadmin_free(struct sysadmin *o);
/* Its connection to the controllers, for other requests (common/rpc/client.h). */
struct client *sysadmin_client(struct sysadmin *o);
struct sim_process *sysadmin_process(struct sysadmin *o);

/* A request of this kind with nothing said yet. */
struct admin_command_request sysadmin_request(enum admin_command_kind kind);
/* 0, or the error code; -1: no controller answered within timeout_ms. text gets the words. */
int sysadmin_command(struct sysadmin *o, const struct admin_command_request *q, uint64_t timeout_ms,
                     char text[512]);
/* Sets a setting of all brokers ("") or of one, or of a topic; NULL deletes it. Returns as above. */
enum sysadmin_resource { SYSADMIN_TOPIC = 2, SYSADMIN_BROKER = 4 };
int sysadmin_set(struct sysadmin *o, enum sysadmin_resource type, const char *name, const char *key,
                 const char *value);
/* The whole status, in the arena. False if no controller answers. */
bool sysadmin_status(struct sysadmin *o, struct arena *a, struct cluster_status_response *out);
/* Nothing is left to be done: every partition is settled. Else `why` says of the first what is in the
 * way. False too if no controller answers. */
bool sysadmin_sees_all_settled(struct sysadmin *o, char why[512]);
/* Some replica whose log is gone, or damaged beyond what it can mend; its topic, partition and broker. */
bool sysadmin_sees_faulty(struct sysadmin *o, char topic[64], int32_t *partition, int32_t *broker);
/* The broker that the status names as the partition's leader; 0: none. */
int sysadmin_leader(struct sysadmin *o, const char *topic, int32_t partition);
/* Waits until all is settled. */
bool sysadmin_settle(struct sysadmin *o, uint64_t max_ms);
/* Brokers that the controllers hear. */
int sysadmin_brokers(struct sysadmin *o);
/* Every controller is a voter, connected, and without a problem: one more folder may be lost. */
bool sysadmin_sees_all_vote(struct sysadmin *o);
/* "active", "held" ... of the broker; "" if it is not known. */
void sysadmin_broker_state(struct sysadmin *o, int broker, char out[32]);

#endif
