/* Reads the dead letters of a share group from its dead-letter topic, for flotilla dlq. The topic may
 * also hold other records, and the dead letters of other groups. */
#ifndef FLOTILLA_CLI_DEAD_LETTERS_H
#define FLOTILLA_CLI_DEAD_LETTERS_H

#include "controller/cli/client/offsets.h"
#include "proto/record.h"

/* The options with which dead_letters_read selects. */
#define DEAD_LETTERS_OPTIONS                                                                       \
    { .name = "topic",                                                                             \
      .kind = OPTION_TEXT,                                                                         \
      .value = "TOPIC",                                                                            \
      .help = "only records that came from this topic" },                                          \
        { .name = "partition",                                                                     \
          .letter = 'p',                                                                           \
          .kind = OPTION_NUMBER,                                                                   \
          .value = "N",                                                                            \
          .min = 0,                                                                                \
          .max = LIMIT_PARTITIONS_PER_TOPIC,                                                       \
          .help = "only records that came from this partition" },                                  \
        { .name = "offset",                                                                        \
          .kind = OPTION_NUMBER,                                                                   \
          .value = "N",                                                                            \
          .min = 0,                                                                                \
          .max = INT64_MAX,                                                                        \
          .help = "only records that had this offset" },                                           \
        { .name = "reason",                                                                        \
          .kind = OPTION_CHOICE,                                                                   \
          .value = "REASON",                                                                       \
          .choices = "rejected|delivery_limit",                                                    \
          .help = "only records that a consumer rejected, or only those that reached the "         \
                  "delivery_limit" },                                                              \
        { .name = "from",                                                                          \
          .letter = 'f',                                                                           \
          .kind = OPTION_TEXT,                                                                     \
          .value = "WHERE",                                                                        \
          .help = "where to start in the dead-letter topic: " START_AT_HELP },                     \
        { .name = "until",                                                                         \
          .kind = OPTION_TEXT,                                                                     \
          .value = "WHERE",                                                                        \
          .help = "where to stop in the dead-letter topic, in the form of --from. Default: end" }

enum dead_letter_reason { DEAD_LETTER_REJECTED, DEAD_LETTER_DELIVERY_LIMIT, DEAD_LETTER_REASONS };
const char *dead_letter_reason_name(enum dead_letter_reason reason);

struct dead_letter {
    /* Of the original record. */
    struct slice topic;
    int32_t partition;
    int64_t offset;
    int64_t attempts; /* -1 if the header is missing */
    enum dead_letter_reason reason;
    bool
        is_moved; /* it is a full copy from a topic with queue retention, so it may be the only one */
    /* The record in the dead-letter topic, without the headers that are parsed above. */
    struct record copy;
};

/* The letter is valid during the call. Anything but CLI_DONE ends the read with that result. */
typedef int dead_letter_cb(void *arg, const struct dead_letter *letter);

/* Reads the letters that the command's options select. *topic_name is the dead-letter topic. */
int dead_letters_read(struct cli *cli, struct brokers *b, const char *group, dead_letter_cb *cb,
                      void *arg, const char **topic_name);

#endif
