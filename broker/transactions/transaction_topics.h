/* The set of partitions in a transaction. Topics ascend by id and partitions by number, without
 * repeats; every function but the first expects that order. Everything here is pure. */
#ifndef FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_TOPICS_H
#define FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_TOPICS_H

#include "proto/gen/transaction_value.h"

/* Sorts in place, and removes repeats and topics without partitions. False: the arena is full. */
bool transaction_topics_normalize(struct transaction_topic_array *topics, struct arena *arena);

size_t transaction_topics_partitions(const struct transaction_topic_array *topics);
bool transaction_topics_include(const struct transaction_topic_array *all,
                                const struct transaction_topic_array *some);
/* The result points into both sets and into the arena, which must have no limit. */
struct transaction_topic_array transaction_topics_union(const struct transaction_topic_array *a,
                                                        const struct transaction_topic_array *b,
                                                        struct arena *arena);

#endif
