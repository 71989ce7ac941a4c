/* refound -- the tables go on as those of another metadata group, which one controller founds alone from
 * its folder, as a majority of the others' is lost.
 *
 * Those that are gone may have gone on for longer than this folder knows, and some of them may come back:
 * whatever they numbered, ids, entries and so versions of the metadata, goes on far above it. */
#ifndef FLOTILLA_CONTROLLER_STATE_REFOUND_H
#define FLOTILLA_CONTROLLER_STATE_REFOUND_H

#include "controller/state/store.h"

/* More entries than were ever written, more ids than were ever drawn, without the survivor. */
#define REFOUND_MISSED_MAX UINT64_C(1000000000000)

struct refound {
    int32_t node_id; /* the survivor, the only controller from now on */
    uint64_t replica_id;
    struct uuid folder_id;
    const char *host;
    uint16_t port;
    uint32_t term;
    struct uuid cluster_id;
    int32_t feature_level; /* if the first command never came here */
    /* Below REFOUND_MISSED_MAX: two that are founded from one group by mistake differ. */
    uint64_t chance;
    bool pauses_retention; /* most brokers were not asked, and may have known a longer one */
};

/* An id that nobody had in the metadata group. */
uint64_t refound_replica_id(struct store *s, uint64_t chance);
bool refound_is_done(struct store *s, uint64_t replica_id);
/* The tables were once recovered or restored, so they may have missed changes. */
bool refound_has_happened(const struct store *s);
/* Whether the cluster's settings have RETENTION_PAUSED_ROW. */
bool refound_has_paused_retention(struct store *s);
/* One transaction, durable when it returns. The new group's log begins behind the applied index and term.
 * DISK_FULL: nothing happened. Done already: OK, nothing changes. */
enum status refound_tables(struct store *s, const struct refound *x);

#endif
