/* Feature levels: which formats and features a cluster may use.
 *
 * The level is part of the cluster metadata. It never falls, and `flotilla cluster upgrade
 * --finalize` raises it once every process supports the new level. Until then a process must write
 * to disk, to Raft logs and to other processes only what a program of the current level can read,
 * so that any node can be rolled back.
 *
 * A release serves only at its own level and at its predecessor's. It opens the data of every lower
 * level, but then the controller leader first raises the level, and brokers keep their replicas
 * closed until they learn of that. Only code that reads stored data or replays the metadata log
 * tests for a lower level.
 *
 * Controllers read the level with store_feature_level, brokers with cluster_feature_level, which
 * returns FEATURE_LEVEL_UNKNOWN until the first metadata arrives. Processes learn of a new level at
 * different times, so gate what a process writes, never what it reads. */
#ifndef FLOTILLA_BASE_FEATURE_LEVEL_H
#define FLOTILLA_BASE_FEATURE_LEVEL_H

#include <stdint.h>

#include "common/base/err.h"
#include "common/base/status.h"

enum {
    FEATURE_LEVEL_UNKNOWN = 0,
    FEATURE_LEVEL_1 = 1, /* the formats of version 0.1.0 */
    FEATURE_LEVEL_2 = 2, /* 0.2.0 */
    FEATURE_LEVEL_3 = 3, /* 0.3.0 */
    FEATURE_LEVEL_4 = 4, /* 0.4.0 */
    FEATURE_LEVEL_5 = 5, /* 0.5.0 */
    FEATURE_LEVEL_6 = 6, /* 0.6.0 */
    FEATURE_LEVEL_7 = 7, /* 0.7.0 */
    FEATURE_LEVEL_8 = 8, /* 0.8.0 */

    FEATURE_LEVEL_OLDEST = FEATURE_LEVEL_1,   /* whose data this build opens */
    FEATURE_LEVEL_PREVIOUS = FEATURE_LEVEL_7, /* the lowest at which it serves */
    FEATURE_LEVEL_NEWEST = FEATURE_LEVEL_8,
};

/* For the operator of a running cluster below FEATURE_LEVEL_PREVIOUS. */
#define FEATURE_LEVEL_ADVICE                                                                       \
    "Either stop every node before you start the new programs, or first upgrade to 0.7.0 and run " \
    "`flotilla cluster upgrade --finalize`."

/* Returns OK if a cluster at level `current` may use a feature of level `needed`. Otherwise returns
 * UNSUPPORTED_VERSION, and `err` says "<feature> needs feature level 8, but the cluster is at level
 * 7. Upgrade every controller and broker, then run `flotilla cluster upgrade --finalize`." */
enum status feature_level_require(int32_t current, int32_t needed, const char *feature,
                                  struct err *err);

#endif
