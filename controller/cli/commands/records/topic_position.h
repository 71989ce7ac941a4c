/* A position such as that of --from, for each partition of a topic.
 *
 * -N stands for the last N records. Transaction markers, aborted records and the gaps of compaction
 * take offsets too, so those records are found by reading them, which needs Read on the topic. */
#ifndef FLOTILLA_CLI_TOPIC_POSITION_H
#define FLOTILLA_CLI_TOPIC_POSITION_H

#include "controller/cli/commands/records/record_commands.h"

/* All zeros can be closed. */
struct topic_position {
    /* private */
    struct start_at given;
    struct tail *tails; /* by partition; NULL unless it is -N */
    uint32_t tails_n;
};

enum counted_records { COUNT_UNLESS_ABORTED, COUNT_ALL };

/* Returns an enum cli_exit. Close it in any case. */
int topic_position_find(struct topic_position *p, struct offsets *at, const struct start_at *given,
                        enum counted_records counted);
/* The same for an array of topics, which are read together. */
int topic_position_find_all(struct topic_position *p, struct offsets *topics, size_t n,
                            const struct start_at *given, enum counted_records counted);
void topic_position_close(struct topic_position *p);

/* The position in one partition, with -N replaced by what it stands for there. */
const struct start_at *topic_position_in(const struct topic_position *p, int32_t partition);

/* Reads one PARTITION=OFFSET of --offsets, and checks that the topic has that partition. */
int topic_position_parse_listed(struct offsets *at, struct slice item, int32_t *partition,
                                int64_t *offset);

/* Lowers the end of each range to `until`. A time stands for the first record at or after it. */
int topic_position_limit(struct offsets *at, struct consume_range *ranges, uint32_t n,
                         const struct start_at *until, enum counted_records counted);
/* The same for one range, and a result of topic_position_in. */
int topic_position_limit_range(struct offsets *at, struct consume_range *r,
                               const struct start_at *until);

#endif
