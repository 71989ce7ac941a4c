/* Builds a list of problems from rows of the table:
 *
 *     const char *id = problems_text(ps, "%d", broker_id);
 *     if (!problems_add(ps, PROBLEM_BROKER_DATA_LOST, id, "broker %s has lost its data", id)) return;
 *     remedy_run(ps, &(struct remedy_command){ "rebuild its replicas", "broker replace",
 *                                              .operands = { id } });
 *
 * The builder lives on its caller's stack. Texts are not copied, so they must be constants or come
 * from the arena. */
#ifndef FLOTILLA_HEALTH_PROBLEMS_H
#define FLOTILLA_HEALTH_PROBLEMS_H

#include "common/base/arena.h"
#include "common/health/problem_table.h"

/* One offline broker can degrade every partition. Further problems of a code are only counted. */
enum { PROBLEMS_LISTED_PER_CODE = 100, FINDINGS_LISTED_PER_CODE = 20 };

struct problems {
    struct arena *arena;
    struct problem_array *list; /* is appended to */
    int32_t feature_level;
    bool is_incomplete; /* the arena was full, so the list must not be used */
    /* private */
    uint32_t capacity;
    uint32_t listed[PROBLEM_CODES], last[PROBLEM_CODES];
};

/* Both return a text in the arena, and never NULL. */
__attribute__((format(printf, 2, 3))) const char *problems_text(struct problems *ps,
                                                                const char *format, ...);
const char *problems_copy(struct problems *ps, struct slice text);

/* The message names the object. Returns whether the problem is listed, and only then does the caller
 * add its remedies: at least one, and the best one first. */
__attribute__((format(printf, 4, 5))) bool problems_add(struct problems *ps, enum problem_code code,
                                                        const char *object, const char *format,
                                                        ...);

/* Counts a problem if no more of its code can be listed, which saves preparing its texts. */
bool problems_omit(struct problems *ps, enum problem_code code);
/* The same for a finding with this wait, which may be NULL. If a listed one is less urgent, that one
 * is only counted instead. Half of the list is kept for the newest findings, and the longest waits
 * have the rest. */
bool problems_omit_least_urgent(struct problems *ps, enum problem_code code,
                                const struct wait_facts *wait);
/* False if either is NULL. */
bool problems_is_more_urgent(const struct wait_facts *a, const struct wait_facts *b);
/* Whether waits[index] is among the `count` that passed their limits last. Each may be NULL. */
bool problems_is_among_newest(const struct wait_facts *const *waits, size_t n, size_t index,
                              size_t count);

/* The finding that was just listed names this topic or group, so only users who may describe it see
 * the finding. A row whose object is a group sets the group by itself. */
void problems_set_topic(struct problems *ps, const char *topic);
void problems_set_group(struct problems *ps, const char *group);

/* Copies a finding of another list with all its texts, unless one with the same code and object is
 * listed already. A code of a later release is left out. */
void problems_merge(struct problems *ps, const struct problem *finding);

/* A command that can run exactly as it is given. Unless it is lossy, it loses no acknowledged record. */
struct remedy_command {
    const char *description;
    const char *name;                     /* "partition recover" */
    const char *operands[3], *options[8]; /* one argument each, up to the first NULL */
    bool is_lossy;
};
void remedy_run(struct problems *ps, const struct remedy_command *command);
/* For a problem that ends by itself. */
void remedy_wait(struct problems *ps);

/* What no command of Flotilla can do, because it depends on how the cluster is deployed. */
enum remedy_action {
    REMEDY_START,
    REMEDY_STOP,
    REMEDY_FREE_SPACE,
    REMEDY_RECONFIGURE, /* and restart */
    REMEDY_REPAIR,      /* a machine, a network, a mount or another system */
    REMEDY_ACTIONS
};
struct remedy_node {
    const char *role;
    int32_t id;
};
#define REMEDY_BROKER(id) ((struct remedy_node){ "broker", (id) })
#define REMEDY_CONTROLLER(id) ((struct remedy_node){ "controller", (id) })
#define REMEDY_NO_NODE ((struct remedy_node){ NULL, -1 })

__attribute__((format(printf, 4, 5))) void remedy_act(struct problems *ps,
                                                      enum remedy_action action,
                                                      struct remedy_node node, const char *format,
                                                      ...);
const char *remedy_action_name(enum remedy_action action);

/* The first of the most severe problems, or NULL if the cluster is healthy. */
const struct problem *problems_worst(const struct problem_array *list);
bool problems_forbid_stop(const struct problem_array *list);
/* Includes the omitted ones. */
size_t problems_count(const struct problem_array *list, struct slice code);

#endif
