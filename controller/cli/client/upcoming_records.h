/* The fetched records after the one that a command is processing, for its decoder's look-ahead. */
#ifndef FLOTILLA_CLI_UPCOMING_RECORDS_H
#define FLOTILLA_CLI_UPCOMING_RECORDS_H

#include "controller/decode/look_ahead.h"

struct upcoming_records {
    const struct record_iterator *records; /* of the current batch; NULL if there is none */
    struct slice batches;                  /* that follow it; they have not been checked */
};

/* A look_ahead_cb, whose argument is a struct upcoming_records. */
void upcoming_records_offer(void *arg, struct look_ahead *ahead);

#endif
