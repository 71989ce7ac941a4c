/* How an operator's steps change a mirror and its topics. Everything here is pure.
 *
 *     mirroring -hold-> holding -promote-> promoting -(the source stands still)-> ending -> ended
 *
 * `promote` may skip `holding`, and `cancel` returns from both middle phases. `failover` enters
 * `ending` from any earlier phase. No step leaves `ending`, because a leader may have committed its
 * end entry by then.
 *
 * The replicated state machine calls these functions, so their results must never change. */
#ifndef FLOTILLA_CONTROLLER_PLAN_MIRROR_STEPS_H
#define FLOTILLA_CONTROLLER_PLAN_MIRROR_STEPS_H

#include "proto/gen/metadata_commands.h"

enum { MIRRORS_MAX = 16, MIRROR_NAME_BYTES_MAX = 64 };

/* Whether the source still decides what the topic, or the mirror, contains. */
static inline bool mirror_phase_is_copying(enum mirror_phase phase)
{
    return phase < MIRROR_PHASE_ENDING;
}

/* Both return whether anything changed. */
bool mirror_steer(struct stored_mirror *m, const struct metadata_command_steer_mirror *x);
bool mirror_steer_topic(struct stored_mirror_topic *t, struct slice name,
                        const struct metadata_command_steer_mirror *x);

#endif
