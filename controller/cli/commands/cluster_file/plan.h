/* A plan: the ordinary commands that turn a cluster into what its files declare, and the differences
 * that no command removes. compare.h builds it, plan_run.h runs it, and plan_view.h shows it.
 *
 * It owns its texts, and borrows the declarations of the files. Pure. */
#ifndef FLOTILLA_CLI_PLAN_H
#define FLOTILLA_CLI_PLAN_H

#include <jansson.h>

#include "controller/cli/arguments/command_line.h"
#include "controller/cli/commands/cluster_file/declarations.h"

/* The order of the steps. An interrupted run never allows more than the states before and after it
 * together, because Denies come first and leave last. */
enum plan_phase {
    PHASE_ADMIT_ACLS,
    PHASE_ADD_DENIES,
    PHASE_SCHEMAS,
    PHASE_CREATE_TOPICS,
    PHASE_CONFIGURE_TOPICS,
    PHASE_RESIZE_TOPICS,
    PHASE_CREATE_STAGING_TOPICS,
    PHASE_CREATE_QUEUES,
    PHASE_CREATE_STAGING_OF_QUEUES,
    PHASE_CONFIGURE_QUEUES,
    PHASE_SUBSCRIBE,
    PHASE_GROUPS,
    PHASE_CLUSTER, /* after the topics' overrides of a shorter default */
    PHASE_USERS,
    PHASE_QUOTAS,
    PHASE_ADD_ALLOWS,
    PHASE_REMOVE_SETTINGS,
    PHASE_REMOVE_ALLOWS,
    PHASE_REMOVE_DENIES,
    PHASE_AUTHORIZATION,
    PHASE_OWN_PASSWORD, /* a later step could not log in again */
};

enum step_action { STEP_CREATES = '+', STEP_CHANGES = '~', STEP_REMOVES = '-' };

/* One value that a step replaces, in the words of `accept`. */
struct plan_change {
    const char *key, *from, *to;
    bool may_lose;    /* the command may ask about it */
    const char *loss; /* what the comparison already knows that it can lose, or NULL */
};

struct plan_command {
    const struct command *command;
    struct line_words words; /* for args_parse */
    const char *text;        /* for a shell, without the program's name */
};

struct plan_step {
    struct plan_command line;
    enum step_action action;
    enum plan_phase phase;
    const struct declaration *object; /* NULL if the files do not name it */
    ARRAY_OF(struct plan_change) changes;
    const char *comment; /* may be NULL */
    ARRAY_OF(const char *) notes;
    size_t items_n;   /* what it adds to a shared request; at least 1 */
    bool is_accepted; /* its command goes ahead without a question */
    bool depends;     /* its dry run cannot pass before an earlier step has run */
    /* Set by plan_run.h. */
    bool is_blocked, is_done;
    /* private */
    size_t sequence;
};

enum remark_kind {
    REMARK_ERROR,    /* a mistake in a file, or a step whose dry run has failed */
    REMARK_MISMATCH, /* no command can remove the difference */
    REMARK_UNKNOWN,  /* the cluster's side could not be read */
    REMARK_SKIPPED,  /* a mirror decides the object */
    REMARK_EXTRA,    /* the cluster has something that the files lack, and keeps it */
    REMARK_KINDS_N,
};

struct plan_remark {
    const char *text;
    struct file_place place;
    const char *removal; /* of an extra: the command that --prune would run, or NULL */
};

struct plan {
    ARRAY_OF(struct plan_step) steps;
    ARRAY_OF(struct plan_remark) remarks[REMARK_KINDS_N];
    bool leaves_passwords; /* an existing user's password may differ from its secret */
    size_t unchecked_n;    /* steps whose dry run the caller may not make */
    bool has_begun;        /* steps may have run */
    bool may_be_outdated;  /* a dry run has found an object that the plan would create */
    /* Only with --created: its list before the first step, and the entries that the steps remove. */
    json_t *created, *uncreated;
    struct arena arena;
};

void plan_init(struct plan *plan);
void plan_close(struct plan *plan);

__attribute__((format(printf, 2, 3))) const char *plan_printf(struct plan *plan, const char *format,
                                                              ...);
__attribute__((format(printf, 4, 5))) void plan_remark(struct plan *plan, enum remark_kind kind,
                                                       struct file_place place, const char *format,
                                                       ...);
/* The result is valid until the next step is added. */
struct plan_step *plan_add_step(struct plan *plan, struct plan_step step);
/* By phase, and within one in the order of addition. */
void plan_sort(struct plan *plan);
bool plan_step_has_known_loss(const struct plan_step *step);
size_t plan_count_blocked(const struct plan *plan);

/* Whether the object's `accept` names the change with both values. `object` may be NULL. */
bool plan_change_is_accepted(const struct declaration *object, const struct plan_change *change);
/* The entries that the object's `accept` lacks for this step, as an array of strings. The caller
 * releases it. */
json_t *plan_step_missing_accepts(const struct plan_step *step);
/* Adds an extra for each entry of `accept` that no step uses, because it would approve its loss again. */
void plan_list_spent_accepts(struct plan *plan, const struct declarations *files);

#endif
