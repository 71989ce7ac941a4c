/* Tells for every setting of a topic, group, queue and subscription whether a change of it can lose
 * records, and in which direction. A setting that the table lacks loses records with any change, and
 * a unit test fails until it is classified. Pure. */
#ifndef FLOTILLA_CLI_SETTING_LOSS_H
#define FLOTILLA_CLI_SETTING_LOSS_H

#include <stddef.h>

enum setting_owner {
    SETTING_OF_TOPIC, /* also for the cluster's default of that setting */
    SETTING_OF_GROUP,
    SETTING_OF_QUEUE,        /* an option of `queue config` */
    SETTING_OF_SUBSCRIPTION, /* an option of `queue subscribe` */
};

/* What holds for the object after the change. Some settings matter only then. */
enum loss_condition {
    WHILE_COMPACTED = 1 << 0,
    WHILE_CHECKS_EXPIRE = 1 << 1, /* flotilla.check.max is set */
    WHILE_DISCARDING = 1 << 2,    /* there is a delivery limit, and no dead-letter topic */
    WHILE_DEAD_LETTERS = 1 << 3,
    WHILE_FILTERED = 1 << 4,
};

struct setting_change {
    enum setting_owner owner;
    const char *name;
    const char *before, *after; /* the values in force; `before` is NULL if it is unknown */
    unsigned conditions;        /* a set of enum loss_condition */
};

bool setting_is_classified(enum setting_owner owner, const char *name);
/* Whether some change of the setting can lose records. */
bool setting_can_lose(enum setting_owner owner, const char *name);
/* What the change can lose, as in "older records of each key", or NULL. If `before` is known, it is
 * also NULL for the settings that together make up the retention, which the caller compares as a whole. */
const char *setting_loss(struct setting_change change);

#endif
