/* Judges from successive descriptions of a mirror how far its copy or its promotion is. Pure. */
#ifndef FLOTILLA_CLI_MIRROR_PROGRESS_H
#define FLOTILLA_CLI_MIRROR_PROGRESS_H

#include "common/base/err.h"
#include "controller/cli/format/show.h"
#include "proto/gen/describe_mirrors.h"

enum progress_verdict {
    PROGRESS_WAITING,
    PROGRESS_TROUBLE,    /* the mirror retries */
    PROGRESS_OBSTRUCTED, /* it goes on waiting, and the line says what the operator can do */
    PROGRESS_STUCK,      /* nothing changes until an operator acts */
    PROGRESS_DONE,
};

enum { PROGRESS_SAMPLES = 32 };

/* Start with all zeros, apart from the first two fields. */
struct progress {
    /* Maps a topic to an array with the bytes that an offset takes in each of the source's partitions.
     * Where it has none, the part that is copied already serves as a sample. May be NULL. */
    const json_t *bytes_per_offset;
    struct string_array topics; /* patterns of those to wait for; empty: all */
    /* private */
    struct progress_sample {
        uint64_t time_ms;
        double left;
    } samples[PROGRESS_SAMPLES]; /* one a second, oldest first */
    size_t samples_n;
    bool are_samples_bytes;
    uint64_t close_since_ms; /* 0: some partition is more than a moment behind */
};

/* Both write a line for people. The first needs a description with partitions. */
enum progress_verdict progress_of_copy(struct progress *p, const struct describe_mirrors_mirror *m,
                                       uint64_t now_ms, struct err *line);
enum progress_verdict progress_of_promotion(const struct progress *p,
                                            const struct describe_mirrors_mirror *m,
                                            struct err *line);

#endif
