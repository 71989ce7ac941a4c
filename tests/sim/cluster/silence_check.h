/* Checks that the cluster takes no silence for an answer. The checks run the world, expect no
 * further fault meanwhile, and fail the test when the bound has passed.
 *
 *   I21  A dead broker leaves the Metadata of every running broker, whichever controllers die with it.
 *   I22  A partition that takes writes is not reported as unavailable. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SILENCE_CHECK_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SILENCE_CHECK_H

#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum {
    DEAD_BROKER_LISTED_MAX_MS = 25000, /* a link's timeout, and then a session timeout */
    FALSELY_UNAVAILABLE_MAX_MS = 4000,
};

/* I21, and that every running broker is listed. */
void silence_check_listed_brokers(struct flotilla *f);
/* I22, for `ms`. writers[p] writes to partition p. */
void silence_check_availability(struct flotilla *f, struct sysadmin *admin, const char *topic,
                                struct kafka_writer *const *writers, size_t n, uint64_t ms);
/* The brokers in the Metadata of `broker`. Bit n stands for broker n. */
uint32_t silence_brokers_listed_by(struct kafka *k, int broker);
/* Whether the status has the problem partition_unavailable for it. False if no controller responds. */
bool silence_is_called_unavailable(struct sysadmin *admin, const char *topic, int32_t partition);

#endif
