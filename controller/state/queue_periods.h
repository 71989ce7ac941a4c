/* Converts the SQS queues whose period is stored in the form of 0.6.0, which is retention.ms with
 * flotilla.queue.retention=false, to flotilla.queue.period.ms. It is part of the command that
 * finalizes feature level 8. */
#ifndef FLOTILLA_CONTROLLER_STATE_QUEUE_PERIODS_H
#define FLOTILLA_CONTROLLER_STATE_QUEUE_PERIODS_H

#include "controller/state/applying.h"

void queue_periods_convert(struct applying *a);

#endif
