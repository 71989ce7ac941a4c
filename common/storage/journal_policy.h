/* Decides whether medium appends, those between 8 and 128 KiB, go through the journal.
 *
 * The journal saves disk requests, but writes each byte twice. Which of the two a disk is short of
 * cannot be asked, and changes when a cloud volume has used up its credits. The policy therefore
 * tries both paths under load, and keeps the faster one. Both are durable.
 *
 * Plain data without I/O, owned by struct journal. A zeroed struct is the initial state. */
#ifndef FLOTILLA_STORAGE_JOURNAL_POLICY_H
#define FLOTILLA_STORAGE_JOURNAL_POLICY_H

#include <stdbool.h>
#include <stdint.h>

enum { JOURNAL_SMALL_BYTES = 8 << 10, JOURNAL_MEDIUM_BYTES = 128 << 10 };

/* The steps of journal_policy.c. */
enum journal_policy_state {
    JOURNAL_POLICY_WATCHING,
    JOURNAL_POLICY_MEASURING,
    JOURNAL_POLICY_SETTLING,
    JOURNAL_POLICY_TRYING,
    JOURNAL_POLICY_KEEPING,
    JOURNAL_POLICY_BYPASSING,
};

struct journal_period {
    uint64_t began_us, last_us;
    uint64_t busy_us; /* without the pauses of the load */
    uint64_t bytes, medium_bytes;
    uint64_t timed_bytes;
    double waited_byte_us; /* the sum of each timed append's size times its wait */
};

struct journal_result {
    uint64_t wait_us, bytes_per_ms;
};

struct journal_policy {
    enum journal_policy_state state;
    struct journal_period period;
    struct journal_result journal, segments; /* of the latest trial */
    uint64_t trial_began_us, trial_ended_us, hold_us;
};

/* Counts an append that has become durable on either path. `wait_us` is 0 if it was not timed. */
void journal_policy_count(struct journal_policy *p, uint64_t now_us, uint64_t bytes,
                          uint64_t wait_us);
bool journal_policy_takes_medium(const struct journal_policy *p);

#endif
