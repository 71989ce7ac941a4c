/* Compares the nodes' option `authorization` with the cluster's mode (controller/state/stored_mode.h).
 *
 * 1. A new cluster starts with the strictest mode of its controllers.
 * 2. The mode rises to what all connected nodes state, if they include most brokers. Those nodes apply
 *    it already, so no client or administrator is locked out by that. An upgraded cluster starts with
 *    off, and gets its mode in this way.
 * 3. The mode never falls by itself; see controller/api/mode_change.h.
 *
 * The leader also stores the options in force (common/config/options_in_force.h).
 *
 * While any node enforces ACLs, a *gap* is a node through which they can be evaded. The leader stores
 * when the first one appeared, so that no restart postpones the failure of the health check.
 *
 * Owned by struct controller and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_MODE_AGREEMENT_H
#define FLOTILLA_CONTROLLER_RECONCILE_MODE_AGREEMENT_H

#include "common/security/authorizer.h"
#include "controller/reconcile/reconciler.h"
#include "proto/gen/cluster_status.h"

struct mode_agreement;

/* Everything is borrowed for the lifetime of the agreement. */
struct mode_agreement_opts {
    struct node *node;
    struct metadata_group *metadata;
    const struct sessions *sessions;
    const struct reconciler *reconciler;
};

struct mode_agreement *mode_agreement_new(const struct mode_agreement_opts *opts);
/* Accepts NULL. */
void mode_agreement_free(struct mode_agreement *a);
/* For the leader: proposes a higher mode, other options, or the beginning or end of the gaps. */
void mode_agreement_advance(struct mode_agreement *a);
/* For the leader: a node's report has changed. Returns whether it should advance at once. */
bool mode_agreement_note_report(struct mode_agreement *a);
/* Abandons that proposal. */
void mode_agreement_stop(struct mode_agreement *a);

struct stated_mode {
    struct process_id process;
    enum authorizer_mode mode;
};

/* What the files of the connected nodes state, including this one's. */
struct mode_census {
    struct stated_mode laxest, strictest;
    struct process_id plaintext; /* accepts nodes without TLS; the id -1 if none does */
    size_t brokers, absent_brokers;
    bool is_incomplete; /* some node is absent, or some broker has not reported */
    bool awaits_broker; /* this leader is new, and has yet to hear from one */
};

struct mode_census mode_agreement_census(const struct mode_agreement *a);
/* Returns false if there is no gap. Otherwise `out` has the worst one, with its reason in `why`. */
bool mode_agreement_find_gap(const struct mode_agreement *a,
                             struct cluster_status_authorization_gap *out, struct err *why);
/* Whether the files of two connected nodes differ in an option that is voted on. */
bool mode_agreement_find_difference(const struct mode_agreement *a, struct err *why);

#endif
