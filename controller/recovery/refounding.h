/* refounding -- whether one controller may found the metadata group anew, alone, from its data folder:
 * when a majority of the folders is lost for good, and only then. Decisions only: facts in, verdict out.
 *
 * It is asked for by a person, who knows what is lost; what can be seen from here must not contradict. */
#ifndef FLOTILLA_CONTROLLER_RECOVERY_REFOUNDING_H
#define FLOTILLA_CONTROLLER_RECOVERY_REFOUNDING_H

#include "controller/bootstrap/founding.h"

/* Another controller that this folder or this configuration knows. */
struct refounding_peer {
    int32_t node_id;
    bool votes;        /* as this folder knows */
    bool has_answered; /* and has metadata of this cluster; what follows is what it said last */
    int32_t leader_id; /* whom it hears lead, itself included; -1 = nobody */
};

struct refounding_facts {
    enum founding_phase phase;
    bool has_metadata; /* of a founded cluster */
    bool is_damaged;   /* a start would not get through its log, or lacks its tables */
    bool votes;        /* this one, as its folder knows */
    bool has_original; /* another process responds as this controller */
    const struct refounding_peer *peers;
    size_t peers_n;
};

enum refounding_verdict {
    REFOUNDING_GOES,
    REFOUNDING_GOES_ON,      /* it was begun, and there is no way back */
    REFOUNDING_NOT_FOUNDED,  /* refused, as all that follow: no folder of a founded cluster */
    REFOUNDING_NO_METADATA,  /* it was to be a member, and never got any; or has lost it */
    REFOUNDING_CLONED,       /* its original is running */
    REFOUNDING_ALONE,        /* it is the only voter, and nothing is missing */
    REFOUNDING_LED,          /* `peer` hears a leader */
    REFOUNDING_HAS_MAJORITY, /* with those that answered, `peer` among them */
};

struct refounding_decision {
    enum refounding_verdict verdict;
    size_t peer;
};

void refounding_decide(const struct refounding_facts *f, struct refounding_decision *out);

#endif
