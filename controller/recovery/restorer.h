/* flotilla-controller --restore and its two variants: makes an empty data directory the only
 * controller of a cluster that has lost all its controllers. It ends then, and the controller is
 * started as usual.
 *
 * on_done runs once, never from inside restorer_start. Event loop only; it blocks at times, because
 * nothing else runs. */
#ifndef FLOTILLA_CONTROLLER_RECOVERY_RESTORER_H
#define FLOTILLA_CONTROLLER_RECOVERY_RESTORER_H

#include "common/config/config.h"
#include "common/env/env.h"

struct restorer;

struct restorer_opts {
    struct env *env;
    const struct config_controller *config;
    const char *path;                        /* of the backup; NULL: there is none */
    bool is_backup_in_bucket;                /* instead of `path` */
    int64_t backup_ms;                       /* the last one there up to this time; 0: the newest */
    struct config_controller_address broker; /* without a backup: the broker that is asked first */
    bool is_forced; /* go on although half of the brokers or more do not respond */
    /* `text` says in whole lines what was restored, or why nothing was. */
    void (*on_done)(void *owner, bool is_done, const char *text);
    void *owner;
};

struct restorer *restorer_start(const struct restorer_opts *opts);
void restorer_free(struct restorer *r);

#endif
