/* assent -- who reads consumer groups asks first whether a majority still follows those that coordinate
 * them: a deposed coordinator would show how they were.
 *
 *   assent_begin -> assent_ask_group or _shard, each -> assent_end -> cb -> assent_error */
#ifndef FLOTILLA_BROKER_HANDLERS_ASSENT_H
#define FLOTILLA_BROKER_HANDLERS_ASSENT_H

#include "broker/group/coordinator.h"
#include "common/rpc/request.h"

struct assent_ask {
    struct partition_confirm confirm;
    struct assent *assent;
    enum kafka_error error;
};

struct assent {
    /* Once, when all have answered; from inside assent_end if nobody had to be asked. */
    void (*cb)(struct assent *a);
    /* private */
    const struct request *request;
    struct coordinator *coordinator;
    struct assent_ask *asks;
    uint32_t n, waiting;
};

/* About n of them. False: over the request's memory budget. */
bool assent_begin(struct assent *a, struct request *r, uint32_t n);
/* The group's error is GROUP_AUTHORIZATION_FAILED unless the client may Describe it. */
void assent_ask_group(struct assent *a, uint32_t i, struct slice group_id);
void assent_ask_shard(struct assent *a, uint32_t i, struct coordinator_shard *s);
void assent_end(struct assent *a);

/* Inside cb. NONE: what its coordinator knows holds. */
enum kafka_error assent_error(const struct assent *a, uint32_t i);
/* As coordinator_desk, of the i-th, if there is assent. */
enum kafka_error assent_desk(const struct assent *a, uint32_t i, struct slice group_id,
                             struct desk **out);

#endif
