/* founder -- carries out what founding.h decides: asks the configured controllers until this one is
 * founded or has joined, stores, tells; then the metadata group runs and this is over, but for
 * answering others that still ask.
 *
 * life    founder_new (blocking: the file; a controller that was a member runs at once)
 *         -> founder_begin, when the listener is open -> founder_close -> on_closed -> founder_free
 * owner   struct controller; loop thread */
#ifndef FLOTILLA_CONTROLLER_BOOTSTRAP_FOUNDER_H
#define FLOTILLA_CONTROLLER_BOOTSTRAP_FOUNDER_H

#include "common/config/config.h"
#include "controller/bootstrap/founding_file.h"
#include "controller/state/metadata_group.h"
#include "proto/gen/controller_discover.h"

struct founder;

struct founder_opts {
    struct env *env;
    struct node *node;
    const struct config_controller *config;
    struct metadata_group *metadata;
    /* The metadata group was started; from founder_begin, too. */
    void (*on_started)(void *owner);
    void *owner;
};

enum status founder_new(const struct founder_opts *opts, struct founder **out, struct err *err);
void founder_begin(struct founder *f);
void founder_close(struct founder *f, void (*on_closed)(void *arg), void *arg);
void founder_free(struct founder *f);

const struct founding_state *founder_state(const struct founder *f);
bool founder_is_started(const struct founder *f);
/* What it waits for, for people; "" = for nothing. */
const char *founder_waits_for(const struct founder *f);
bool founder_is_configured(const struct founder *f, int32_t node_id);
/* Its part of the answer to ControllerDiscover. False: over the arena's limit. */
bool founder_describe(const struct founder *f, struct arena *a,
                      struct controller_discover_response *out);

void founder_handle_genesis(struct founder *f, struct request *take_r); /* 1011 */

#endif
