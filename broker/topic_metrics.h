/* The metrics of a broker that have a series per topic. */
#ifndef FLOTILLA_BROKER_TOPIC_METRICS_H
#define FLOTILLA_BROKER_TOPIC_METRICS_H

#include "broker/context/context.h"

void topic_metrics_open(struct broker *b);

#endif
