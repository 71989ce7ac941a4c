/* Delays the requests that describe topics while a restarted broker catches up with the cluster.
 *
 * Its stored metadata may lack partitions, and a producer that is told too few sends keys to the
 * wrong ones. The delay is short, because clients must also be served without controllers (P10). */
#ifndef FLOTILLA_BROKER_HANDLERS_CATCH_UP_H
#define FLOTILLA_BROKER_HANDLERS_CATCH_UP_H

#include "common/rpc/request.h"

/* True: the request is taken, and is passed to `handle` again later. */
bool catch_up_delays(struct request *r, void (*handle)(struct request *take_r));

#endif
