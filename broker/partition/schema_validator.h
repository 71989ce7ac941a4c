/* Finds the records of a batch that name no allowed schema, and says why. Pure. */
#ifndef FLOTILLA_BROKER_PARTITION_SCHEMA_VALIDATOR_H
#define FLOTILLA_BROKER_PARTITION_SCHEMA_VALIDATOR_H

#include "broker/partition/batch_validator.h"

/* The records must be well formed, and the verdict still OK. */
void schema_validate(const struct record_batch *batch, struct slice plain, struct schema_rule rule,
                     struct batch_verdict *v);

#endif
