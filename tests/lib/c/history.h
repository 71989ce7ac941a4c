/* history -- what clients were told, and what they read: the evidence that history_check judges.
 *
 * Text, one event a line, so that a history can be grepped and a test can write one by hand. Numbers
 * of topics, producers and readers belong to their file; several files make one history (a load that
 * ran during the faults, readers that came later). A value is known by a 64-bit hash, so values must
 * be unique; a record that is sent has exactly one outcome.
 *
 *   topic 0 orders                      topic 0 of this file
 *   producer 0 idempotent               or plain, whose repeats and order are its own affair
 *   acked 0 3 0 17 9f3c.. 120           topic, partition, producer, its 17th record, hash, offset;
 *                                       offset -1: acknowledged without saying where
 *   unknown 0 3 0 18 77aa..             may have been written: a timeout, a connection that ended
 *   refused 0 3 0 19 0b51..             was certainly not written
 *   reader 0 0 3 100                    reader 0: topic, partition, the offset it begins with;
 *                                       said again: it begins anew
 *   read 0 100 9f3c..                   reader, offset, hash, in the order in which it came
 *   end 0 121                           reader 0 came to the end of the log, after all writers */
#ifndef FLOTILLA_TESTS_LIB_HISTORY_H
#define FLOTILLA_TESTS_LIB_HISTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

enum history_outcome { HISTORY_ACKED, HISTORY_UNKNOWN, HISTORY_REFUSED };

struct history_topic {
    char *name;
    uint32_t *places; /* by partition; UINT32_MAX where nothing was heard of */
    size_t n;
};

/* One partition. */
struct history_place {
    uint32_t topic;
    int32_t partition;
};

struct history_sent {
    uint64_t hash;
    uint64_t n; /* the producer's own count: what it sent later has a larger one */
    int64_t offset;
    uint32_t place;
    uint32_t producer;
    enum history_outcome outcome;
};

/* A reader's way through one partition, from one beginning. */
struct history_run {
    uint32_t place;
    int64_t from;
    int64_t end; /* -1: it did not come to the end */
};

struct history_read {
    uint64_t hash;
    int64_t offset;
    uint32_t run;
};

struct history {
    struct history_topic *topics;
    struct history_place *places;
    bool *producers; /* is it idempotent? */
    struct history_sent *sent;
    struct history_run *runs;
    struct history_read *reads;
    size_t topics_n, places_n, producers_n, sent_n, runs_n, reads_n;
    /* private */
    size_t topics_max, places_max, producers_max, sent_max, runs_max, reads_max;
};

void history_init(struct history *h);
void history_close(struct history *h);
/* Adds a file's events. False: `why` says which line is wrong and what is wrong with it. */
bool history_add(struct history *h, FILE *file, char *why, size_t why_size);

/* FNV-1a over key, a separator and value: what stands in the files. */
uint64_t history_hash(const void *key, size_t key_n, const void *value, size_t value_n);

#endif
