/* Decides when a promotion may end a topic, and what a repair changes. Everything is pure. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_PROMOTION_PLAN_H
#define FLOTILLA_CONTROLLER_MIRROR_PROMOTION_PLAN_H

#include "controller/mirror/observed.h"
#include "proto/gen/alter_mirror.h"
#include "proto/gen/describe_mirrors.h"

enum {
    PROMOTION_STILL_MS = 10000, /* how long the source's ends must have stood still */
    PROMOTION_GRACE_MS = 5000,  /* for the last writes after the confirmation */
    PROMOTION_FRESH_MS = 3000,  /* the age up to which the last look at an end counts */
};

/* Records a response to a request that was sent at `sent_ms`. */
void source_end_observe(struct source_end *end, int64_t offset, uint64_t sent_ms, uint64_t now_ms);

/* Whether the source has stood still, also after `confirmed_ms`, has no open transaction, and is
 * copied completely. Otherwise `why` says what the promotion waits for. */
bool promotion_plan_is_ready(const struct observed_topic *t, uint64_t confirmed_ms, uint64_t now_ms,
                             struct err *why);

/* What the source still does, although its producers have had time to stop since `confirmed_ms`.
 * Unless that is NONE, `why` names the partition. */
enum describe_mirrors_obstacle promotion_plan_obstacle(const struct observed_topic *t,
                                                       uint64_t confirmed_ms, struct err *why);

/* Whether every partition has committed its end entry. */
bool promotion_plan_has_ended(const struct observed_topic *t);

/* Fills in the change that the request's repair makes to one topic. Returns NOT_FOUND if the topic is
 * not blocked in a way that this repair resolves, INVALID with the cause, or NO_MEMORY. */
enum status promotion_plan_repair(const struct observed_topic *t,
                                  const struct alter_mirror_request *q, struct arena *a,
                                  struct metadata_command_changed_topic *out, struct err *err);

/* Whether a promotion would let retention delete records, and the operator has not accepted that. */
bool promotion_plan_needs_consent(const struct observed_topic *t);

#endif
