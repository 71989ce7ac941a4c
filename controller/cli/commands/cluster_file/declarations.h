/* What cluster files declare, or what a live cluster holds, as one plain value. The reader builds it
 * from files, the export from a cluster, and a plan is the difference of two.
 *
 * A set owns all its declarations and texts, and they keep their addresses until it is closed. The
 * caller bounds the size; failing to allocate stops the process. Pure. */
#ifndef FLOTILLA_CLI_DECLARATIONS_H
#define FLOTILLA_CLI_DECLARATIONS_H

#include "common/base/arena.h"
#include "common/base/array.h"
#include "common/base/hash_table.h"

enum declaration_kind {
    DECLARED_CLUSTER, /* at most one, with the name "" */
    DECLARED_TOPIC,
    DECLARED_QUEUE,
    DECLARED_SUBSCRIPTION, /* the name is the queue, and `topic` is set */
    DECLARED_GROUP,
    DECLARED_SCHEMA, /* the name is the subject */
    DECLARED_USER,
    DECLARED_ACL,   /* the name is the principal as written; several may have one name */
    DECLARED_QUOTA, /* the name is ""; the options choose the clients */
    DECLARED_KINDS_N,
};

struct file_place {
    const char *file; /* NULL if the value comes from a cluster */
    unsigned line;    /* from 1 */
};

struct declared_value {
    const char *key;  /* NULL in a plain list, such as `owns` */
    const char *text; /* as written, never NULL */
    struct file_place place;
};

typedef ARRAY_OF(struct declared_value) declared_values;

struct declaration {
    enum declaration_kind kind;
    const char *name;
    const char *topic; /* of a subscription; otherwise NULL */
    struct file_place place;
    /* The long options of the object's commands, without dashes. A repeatable option has one entry
     * for each value. A flag has the text "true", or no entry. The file's own keys are here too:
     * `file` of a schema, `password-env` or `password-file` of a user, and `absent` of an ACL. */
    declared_values options;
    /* The NAME=VALUE pairs: the entries of `config`, or the limits of a quota. A key occurs once. */
    declared_values settings;
    declared_values accepted; /* the list `accept` */
    bool is_dropped;          /* it is empty, and only the previous files have the object */
    /* private */
    UT_hash_handle hh;
};

struct declarations {
    ARRAY_OF(struct declaration *) of[DECLARED_KINDS_N]; /* in the order of their addition */
    declared_values owns;                                /* patterns */
    bool has_owns;               /* false: the files own the names that they declare */
    declared_values cluster_ids; /* empty: the files may reach any cluster */
    struct arena arena;          /* for texts that live as long as the set */
    /* private */
    struct declaration *by_name[DECLARED_KINDS_N];
};

void declarations_init(struct declarations *set);
void declarations_close(struct declarations *set);

/* These copy their texts, except place.file, which must outlive the set. Only ACLs and quotas may
 * be added twice under one name, and they cannot be found by it. */
struct declaration *declarations_add(struct declarations *set, enum declaration_kind kind,
                                     const char *name, struct file_place place);
struct declaration *declarations_add_subscription(struct declarations *set, const char *queue,
                                                  const char *topic, struct file_place place);
/* `values` is a list of the set or of one of its declarations. */
void declarations_append(struct declarations *set, declared_values *values,
                         struct declared_value value);

/* Gives `files` an empty declaration for the cluster and for each group that only `previous` has. Those
 * consist of nothing but settings, so dropping one drops its settings. */
void declarations_add_dropped(struct declarations *files, const struct declarations *previous);

/* In constant time. NULL if there is none. */
struct declaration *declarations_find(const struct declarations *set, enum declaration_kind kind,
                                      const char *name);
struct declaration *declarations_find_subscription(const struct declarations *set,
                                                   const char *queue, const char *topic);

/* The first value with this key, or NULL. */
const struct declared_value *declared_find(const declared_values *values, const char *key);
const char *declared_text(const declared_values *values, const char *key, const char *otherwise);

/* The key that holds this kind in a file, as in "topics". */
const char *declaration_section(enum declaration_kind kind);
/* The kind in a sentence, as in "topic". */
const char *declaration_noun(enum declaration_kind kind);

#endif
