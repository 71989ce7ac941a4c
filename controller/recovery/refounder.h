/* refounder -- `flotilla-controller --recover`: founds the metadata group anew from this controller's data
 * folder, with this controller as its only member, if refounding.h allows it. It does nothing else, and
 * ends: the controller is then started as ever.
 *
 * Safe against those that are taken for lost and come back: the group goes on under a new replica id, in
 * a term and at an index that they cannot have reached. Brokers obey the highest term they heard of, and
 * who leads or follows in the new group refuses the hello of a folder that it does not have in its table.
 *
 * life    refounder_start -> on_done, once, never from inside -> refounder_free
 * owner   main, or the simulator; loop thread; partly blocking, as nothing else runs */
#ifndef FLOTILLA_CONTROLLER_RECOVERY_REFOUNDER_H
#define FLOTILLA_CONTROLLER_RECOVERY_REFOUNDER_H

#include "common/config/config.h"
#include "common/env/env.h"

struct refounder;

struct refounder_opts {
    struct env *env;
    const struct config_controller *config;
    bool has_asked_brokers; /* a restore has already merged their metadata */
    bool lacks_brokers;     /* with that: half of them or more did not respond */
    bool is_forced;         /* go on although half of the brokers or more do not respond */
    /* Done, also if it was done before; else refused or failed, and `text` says why. It is for people, in
     * whole lines. */
    void (*on_done)(void *owner, bool is_done, const char *text);
    void *owner;
};

/* The part of `text` that says so if a recovery has paused retention. */
extern const char refounder_pause_notice[];

struct refounder *refounder_start(const struct refounder_opts *opts);
void refounder_free(struct refounder *r);

#endif
