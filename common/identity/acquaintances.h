/* acquaintances -- what this process heard other processes say of themselves in their hellos, and
 * which hello is refused because of it. common/node/witness.h keeps it on disk.
 *
 *   foreign cluster          refused
 *   boot lower than known    refused: a folder that was rolled back, or a frame of the past
 *   same boot, other draw    refused: two processes run from copies of one folder; a younger one is an old copy
 *   higher boot, but younger refused: an old copy, too
 *   other folder             refused while the known one is alive; else it is news. Earlier ones stay
 *                            known, for a backup may be put back after an empty one was tried
 *   higher boot              news: the process known before is dead
 *
 * us     the other way round: whether others have taken this run. Only then our folder ages (P6)
 * alive  a connection is open, and something was said on one lately: who lost its power leaves them open
 * owner  one per process; loop thread */
#ifndef FLOTILLA_IDENTITY_ACQUAINTANCES_H
#define FLOTILLA_IDENTITY_ACQUAINTANCES_H

#include <stdbool.h>

#include "common/base/err.h"
#include "common/base/process.h"
#include "common/base/slice.h"
#include "common/base/status.h"
#include "common/base/uuid.h"
#include "common/identity/security_status.h"

struct env;

struct greeting {
    struct process_id process;
    struct uuid cluster_id; /* zero = it knows none yet */
    struct uuid folder_id;
    uint64_t boot;
    uint64_t draw;
    uint64_t age, age_at_start; /* of its folder; 0: not known */
    int32_t feature_level_max;  /* the highest that its program supports */
    struct security_status security;
    int32_t default_replication; /* in a controller's file; 0: not known */
};

/* Whether `seen`, a run of the same data directory, proves that `run` lacks something that the
 * directory once held. False for another directory. */
bool greeting_is_outdated(const struct greeting *run, const struct greeting *seen);

enum greeting_news {
    GREETING_SAME,
    GREETING_FIRST,
    GREETING_REBOOTED,
    GREETING_OTHER_FOLDER,
    GREETING_UNCONFIRMED, /* only from hello_answer, which has rejected the caller */
};

struct acquaintances;

struct acquaintances *acquaintances_new(struct env *env);
void acquaintances_free(struct acquaintances *a);
/* OK: remembered, *news says what changed. FENCED (boot), CONFLICT (draw, folder, cluster): the text
 * says which, and what to do; nothing is remembered. */
enum status acquaintances_judge(struct acquaintances *a, struct uuid own_cluster_id,
                                const struct greeting *g, enum greeting_news *news,
                                struct err *err);
/* The same judgement of a process of this cluster, without remembering it. */
enum status acquaintances_check(const struct acquaintances *a, const struct greeting *g,
                                struct err *err);
/* Before it is judged: this folder has the right to its id, and whoever lives under that with another one
 * does not count. */
void acquaintances_make_way(struct acquaintances *a, const struct greeting *g);
/* It said what it says only to whom it has not refused: yes to our hello, or anything after its own. */
void acquaintances_heard(struct acquaintances *a, const struct greeting *g);
/* Somebody called our folder an old copy: who takes it all the same only knows no better. */
void acquaintances_fenced_us(struct acquaintances *a);
void acquaintances_watch_fencing(struct acquaintances *a, void (*on_fenced)(void *arg), void *arg);
/* In the last few seconds a peer was heard, and none has fenced this process. */
bool acquaintances_have_taken_us(const struct acquaintances *a);
/* A connection with it begins or ends. Counted. */
void acquaintances_connected(struct acquaintances *a, const struct greeting *g);
void acquaintances_disconnected(struct acquaintances *a, const struct greeting *g);
/* NULL: never heard of. Borrowed until the next judge. */
const struct greeting *acquaintances_find(const struct acquaintances *a, struct process_id process);
/* Copies the report (common/config/shared_options.h) of a process whose greeting was just accepted. */
void acquaintances_note_options(struct acquaintances *a, struct process_id process,
                                struct slice report);
/* The latest report, borrowed until the next one. It is null if the process has never responded. */
struct slice acquaintances_options(const struct acquaintances *a, struct process_id process);
/* Calls back when a report has changed. */
void acquaintances_watch_options(struct acquaintances *a, void (*on_options)(void *arg), void *arg);

/* Takes a run from the disk or from another node, unless a later one is known. It counts as
 * evidence, but acquaintances_find does not return it. */
void acquaintances_learn(struct acquaintances *a, const struct greeting *run);
/* The latest known run of g's data directory, or NULL. Borrowed as above. */
const struct greeting *acquaintances_latest_run(const struct acquaintances *a,
                                                const struct greeting *g);
bool acquaintances_has_run(const struct acquaintances *a, const struct greeting *g);
/* Visits the latest run of every known directory, in the order that acquaintances_learn needs. */
void acquaintances_each(const struct acquaintances *a,
                        void (*each)(void *arg, const struct greeting *run), void *arg);

#endif
