/* Reads QUOTA=VALUE as people type it and as Kafka's tools print it. Pure. */
#ifndef FLOTILLA_CLI_QUOTA_VALUE_H
#define FLOTILLA_CLI_QUOTA_VALUE_H

#include "common/base/err.h"
#include "common/security/quota.h"

/* Takes the next setting off a list such as "a=1.0, b=2.0". Returns false if none is left. */
bool quota_value_next(struct slice *list, struct slice *setting);
/* Accepts a number, a Java double such as 1.048576E7, and for a byte rate a size such as 10MiB. */
bool quota_value_parse(enum quota_kind kind, struct slice text, double *out, struct err *err);

#endif
