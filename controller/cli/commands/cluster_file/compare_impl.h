/* What the parts of the comparison share. Only the compare*.c files include it. */
#ifndef FLOTILLA_CLI_COMPARE_IMPL_H
#define FLOTILLA_CLI_COMPARE_IMPL_H

#include "controller/cli/commands/cluster_file/compare.h"
#include "controller/cli/commands/cluster_file/draft.h"
#include "controller/cli/commands/topic/setting_loss.h"

#define NO_PLACE ((struct file_place){ 0 })

struct comparer {
    const struct compare_input *in;
    struct plan *plan;
    bool changes_defaults;
    bool admits_acls; /* a step makes the cluster accept ACLs */
    /* private */
    struct args *args;
    json_t *withheld; /* from the address of a declaration to the reason */
};

void compare_cluster_settings(struct comparer *c);
void compare_topics(struct comparer *c);
void compare_queues(struct comparer *c);
void compare_subscriptions(struct comparer *c);
void compare_groups(struct comparer *c);
void compare_schemas(struct comparer *c);
void compare_users(struct comparer *c);
void compare_quotas(struct comparer *c);
void compare_acls(struct comparer *c);

/* ---- compare.c ---- */

struct draft comparer_draft(const struct comparer *c, const char *group, const char *name,
                            const char *argument);
/* Parses the draft, closes it, and calls `read` with a struct cli that has no connections. What `read`
 * allocates there is gone afterwards. A failure is an error of the plan, unless `place` has no file. */
bool comparer_read(struct comparer *c, struct draft *take_d, struct file_place place,
                   int (*read)(struct cli *cli, void *arg), void *arg);
/* "topic orders", or "the cluster". */
const char *comparer_title(struct comparer *c, const struct declaration *d);
/* Sets *live to the cluster's side, or to NULL if it is absent. Returns false, after a remark, if the
 * object cannot be compared. */
bool comparer_find_live(struct comparer *c, const struct declaration *d,
                        const struct declaration **live);
/* Whether the files declare it, and the cluster lacks it. False for a NULL name. */
bool comparer_creates(const struct comparer *c, enum declaration_kind kind, const char *name);
/* The same for a topic or a queue. */
bool comparer_creates_topic(const struct comparer *c, const char *name);
/* For a step without a dry run: a topic that will be missing is an error. `name` may be NULL. */
void comparer_require_topic(struct comparer *c, const struct declaration *d, const char *name);
/* The object in the previous files, or NULL. */
const struct declaration *comparer_previous(const struct comparer *c, const struct declaration *d);
/* What only the previous files declare gets a step that removes it, or else this mismatch. The rules that
 * spare something from --prune apply only to what no file has declared. */
void comparer_note_dropped(struct comparer *c, const struct declaration *d, const char *what,
                           const char *reason);
/* Whether the files have created the user or ACL, which then is on the plan's list. `is_theirs` says so
 * of one that the list may lack, and `was_declared` counts if there is no list yet. */
bool comparer_claim(struct comparer *c, const char *kind, const char *name, bool is_theirs,
                    bool was_declared);
/* For an entry of that list whose object a step removes. */
void comparer_unclaim(struct comparer *c, const char *kind, const char *name);
/* For a step that makes its caller the owner of a path along which brokers copy records. */
void comparer_note_owner(struct comparer *c, struct plan_step *step, const char *source,
                         const char *destination);

/* JSON objects serve as hash tables. These accept any bytes. */
static inline void table_put(json_t *table, const char *key, const char *text)
{
    json_object_set_new_nocheck(table, key, json_string_nocheck(text));
}

static inline bool table_has(const json_t *table, const char *key)
{
    return json_object_get(table, key) != NULL;
}

/* ---- compare_mirrors.c ---- */

/* Withholds the object's steps if a mirror or another cluster writes it. comparer_find_live calls it. */
void comparer_note_holder(struct comparer *c, const struct declaration *d, bool exists);
/* The same if that holds for an object to which it would write. `name` may be NULL. */
void comparer_await_target(struct comparer *c, const struct declaration *d,
                           enum declaration_kind kind, const char *name);
void comparer_withhold_with(struct comparer *c, const struct declaration *d,
                            const struct declaration *parent);
bool comparer_is_withheld(const struct comparer *c, const struct declaration *d);
/* Whether this cluster decides the setting of a topic also while a mirror writes that. */
bool comparer_is_local_setting(const char *name);
/* After all other parts. It turns the withheld steps into mismatches. */
void compare_withhold_steps(struct comparer *c);

/* ---- compare_settings.c ---- */

/* A table of settings maps each name to its meaning: a text that is the same for all spellings of a
 * value, such as "7d" for 604800000. This adds one, or returns false after an error for a declaration
 * that is not `is_lenient`. */
struct settings_reading {
    struct comparer *c;
    const struct declaration *object;
    bool is_lenient; /* the object comes from the cluster or from the previous files */
    json_t *table;
};
bool settings_put(const struct settings_reading *r, struct slice name, struct slice value);
/* The place for comparer_read. */
struct file_place settings_place(const struct settings_reading *r);

/* Adds the change of a queue's or subscription's option to the draft, with what it can lose. */
void comparer_judge_option(struct draft *to, struct plan_change change, enum setting_owner owner,
                           unsigned conditions);

/* The three command lines that may follow from one object's differences. */
struct edits {
    struct comparer *c;
    const struct declaration *object;
    struct draft change, removal, extra;
    unsigned conditions; /* of a queue; see enum loss_condition */
    bool removes_later;  /* in PHASE_REMOVE_SETTINGS, and not in the step of the changes */
};

struct edits edits_begin(struct comparer *c, const struct declaration *object, const char *group);
/* Adds --set if the wanted meaning differs. `has` is NULL if the object lacks the setting. */
void edits_set(struct edits *e, const char *name, const char *wanted, const char *has);
/* The draft for something that the files lack. `was_declared`: the previous files have it. */
struct draft *edits_removal(struct edits *e, bool was_declared);
void edits_unset(struct edits *e, const char *name, const char *has, bool was_declared);
/* Returns the step of the changes, or NULL if there is none. */
struct plan_step *edits_end(struct edits *e, enum plan_phase phase);

#endif
