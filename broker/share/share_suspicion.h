/* Keeps a broken member of a share group from using up the attempts of healthy jobs. A worker with a
 * wrong password fails much sooner than the others finish, so it would get nearly every delivery.
 *
 * A member is suspect in a partition if it has released many records in a row, while another member
 * there has released none since it last accepted one. In an outage all members fail, so none is suspect.
 * A suspect gets single records that the others leave waiting, with a growing rest after each, until it
 * accepts one.
 *
 * Part of struct share_session and struct share_delivery. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_SUSPICION_H
#define FLOTILLA_BROKER_SHARE_SHARE_SUSPICION_H

#include <stdint.h>

/* Of one member. All zeros at first. */
struct share_suspicion {
    int64_t releases; /* since it last accepted a record */
    unsigned probes;  /* records that it has got as a suspect since then */
    uint64_t rest_end_ms;
};

/* The last member without releases that has asked a partition for records. All zeros if there is none. */
struct share_reliable_member {
    uint64_t holder_id, until_ms;
};

enum share_trust { SHARE_TRUSTED, SHARE_PROBED, SHARE_RESTING };

void share_suspicion_acknowledge(struct share_suspicion *s, int64_t accepted, int64_t released);
/* The member asks the partition of `reliable` for records. */
enum share_trust share_suspicion_ask(const struct share_suspicion *s, uint64_t holder_id,
                                     struct share_reliable_member *reliable, uint64_t now_ms);
/* The member has got a record under SHARE_PROBED. */
void share_suspicion_probe(struct share_suspicion *s, uint64_t now_ms);
void share_suspicion_forget(struct share_reliable_member *reliable, uint64_t holder_id);

#endif
