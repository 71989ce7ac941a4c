/* offsets -- where a topic's partitions begin, end, or were at a time: asked of their leaders, and again
 * of new ones. For consume, and for consumer groups.
 * life    offsets_open -> offsets_find, offsets_begin_at -> offsets_close */
#ifndef FLOTILLA_CLI_OFFSETS_H
#define FLOTILLA_CLI_OFFSETS_H

#include "controller/cli/arguments/start_at.h"
#include "controller/cli/client/brokers.h"

enum { TIMESTAMP_LATEST = -1, TIMESTAMP_EARLIEST = -2 };

/* The offsets of all partitions at one timestamp, as far as their leaders have been asked. */
struct offsets_known {
    int64_t timestamp;
    int64_t *at; /* by partition; NULL until the first request */
};

struct offsets {
    struct cli *cli;
    struct brokers *brokers;
    const char *topic;
    int32_t only;       /* this partition; -1: all */
    struct arena arena; /* of place */
    struct topic_place place;
    uint64_t until_ms;      /* of offsets_see */
    bool is_read_committed; /* the end is the last stable offset; set it before the first request */
    bool counts_arrivals;   /* a time also finds the records that arrived since; likewise */
    /* A leader is asked about all of its partitions at once. The results are kept in the arena, with
     * the place: one each for the end, the start and a time. */
    struct offsets_known known[3];
    bool asks_singly; /* after a failure, so that one stuck partition does not hold up the others */
};

/* All three: CLI_DONE, or it was said what failed. Close it in any case. */
int offsets_open(struct offsets *o, struct cli *cli, struct brokers *b, const char *topic,
                 int32_t only);
/* Looks for the topic's leaders again. */
int offsets_look(struct offsets *o);
int offsets_find(struct offsets *o, int32_t partition, int64_t timestamp, int64_t *out);
void offsets_close(struct offsets *o);

/* Instead of these, for who can go on without: they say nothing, and give up at until_ms. *out stays as it is
 * where nobody tells. */
void offsets_see(struct offsets *o, struct cli *cli, struct brokers *b, const char *topic,
                 uint64_t until_ms);
void offsets_ask(struct offsets *o, int32_t partition, int64_t timestamp, int64_t *out);

/* The same for an array of topics, with one Metadata for all that have leaders. */
int offsets_open_all(struct offsets *o, size_t n, struct cli *cli, struct brokers *b,
                     const char *const *topics, int32_t only);
int offsets_look_all(struct offsets *o, size_t n);
/* The two steps of offsets_look_all, for a caller that needs only some of the topics. The first
 * reports nothing, and leaves a topic without partitions until the second is called for it. */
void offsets_refresh_all(struct offsets *o, size_t n);
int offsets_require(struct offsets *o);
void offsets_see_all(struct offsets *o, size_t n, struct cli *cli, struct brokers *b,
                     const char *const *topics, uint64_t until_ms);
/* Asks all leaders at once about all partitions of the topics, which have the same settings. It
 * reports nothing. offsets_find and offsets_ask then ask only about what is still unknown. */
void offsets_prefetch(struct offsets *o, size_t n, int64_t timestamp);

/* Reads the option `name`, which says where to begin. CLI_DONE, or CLI_USAGE after an error. */
int offsets_option(struct cli *cli, const char *name, struct start_at *out);
/* Where a reader begins that is told `from`, and where the partition ends now. Refused: outside. */
int offsets_begin_at(struct offsets *o, int32_t partition, const struct start_at *from,
                     int64_t *begin, int64_t *end);

#endif
