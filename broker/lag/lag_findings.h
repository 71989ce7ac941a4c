/* Puts a group's verdict into words, with remedies. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_LAG_LAG_FINDINGS_H
#define FLOTILLA_BROKER_LAG_LAG_FINDINGS_H

#include "broker/lag/lag_verdict.h"
#include "common/health/problems.h"

enum problem_code lag_findings_code(enum lag_finding finding);
/* Adds one finding for each code and topic. All texts are copied. */
void lag_findings_add(const struct lag_group *g, struct problems *ps);

#endif
