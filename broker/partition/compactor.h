/* compactor -- compacts the partitions of this broker whose cleanup.policy says so, one after the other:
 * those past a deadline first, then those with the highest dirty ratio. It also runs the purges that
 * erase records below the log start offset, for any cleanup.policy, and erases what queues have discarded.
 * pace    looks every look_ms, and again at once after one that was done; the work itself rests half of
 *         the time, behind everybody else at the disk (common/storage)
 * life    compactor_new -> compactor_stop, before the replicas are closed -> compactor_free, after
 * owner   struct broker; loop thread */
#ifndef FLOTILLA_BROKER_PARTITION_COMPACTOR_H
#define FLOTILLA_BROKER_PARTITION_COMPACTOR_H

#include "broker/partition/catalog.h"

struct compactor;

struct compactor_facts { /* since the start */
    uint64_t runs, failures;
    uint64_t bytes_before, bytes_after; /* of what was written anew */
    uint64_t records_gone;
};

struct compactor *compactor_new(struct env *env, struct catalog *catalog, uint64_t look_ms);
/* Finds the lowest offset that a consumer group has committed in the partition, and calls
 * compactor_take_lowest_commit once, possibly from inside. Without a finder, that offset is unknown. */
typedef void compactor_commit_finder(void *owner, const struct partition_spec *spec);
void compactor_set_commit_finder(struct compactor *c, compactor_commit_finder *find, void *owner);
/* 0: it is unknown. UINT64_MAX: no group reads the partition. */
void compactor_take_lowest_commit(struct compactor *c, uint64_t offset);
/* Some partition has work, so it looks now instead of after look_ms. */
void compactor_wake(struct compactor *c);
void compactor_stop(struct compactor *c);
void compactor_free(struct compactor *c);
struct compactor_facts compactor_facts(const struct compactor *c);
/* Why the compaction or purge of some partition has failed and is still due, or OK. */
enum status compactor_failure(const struct compactor *c, struct err *why);

#endif
