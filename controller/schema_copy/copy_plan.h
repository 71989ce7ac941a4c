/* Compares single items of the source's registry with the built-in one, and collects the changes
 * that make them equal. It only reads the store. Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_SCHEMA_COPY_COPY_PLAN_H
#define FLOTILLA_CONTROLLER_SCHEMA_COPY_COPY_PLAN_H

#include "controller/schema_copy/source_listing.h"
#include "controller/state/store.h"
#include "proto/gen/metadata_commands.h"

/* Ends the name of the subject that keeps a schema whose version the source has given to another. */
#define DISPLACED_SUFFIX ".displaced"

enum copy_purpose {
    COPY_TO_STORE,   /* differences become changes */
    COPY_TO_COMPARE, /* differences become findings */
    COPY_TO_WATCH,   /* after the mirror's end: only new versions at the source are findings */
};

struct copy_plan {
    enum copy_purpose purpose;
    struct store *store;
    const struct source_listing *source;
    int64_t first_copied_id; /* as in struct stored_mirror */
    bool is_reverse;         /* likewise */
    struct copy_report *report;
    /* What the source has, and this registry lacks. */
    int64_t missing_versions, missing_bytes;
    size_t change_bytes; /* roughly; 0 if there is no change */
    /* The changes. */
    ARRAY_OF(struct version_deletion) deletions;
    ARRAY_OF(struct stored_schema) schemas;
    ARRAY_OF(struct stored_version) versions;
    ARRAY_OF(struct stored_subject) subjects;
    ARRAY_OF(struct stored_alias) aliases;
    enum registration_change registration;
    struct arena arena;
};

/* Forgets the changes and frees their memory. Also call it before the first use. */
void copy_plan_reset(struct copy_plan *p);

/* In the listing's order. */
void copy_plan_version(struct copy_plan *p, struct listed_version *v);
void copy_plan_settings(struct copy_plan *p, const struct listed_subject *s);
/* For each version of the built-in registry. */
void copy_plan_local_version(struct copy_plan *p, struct stored_version local);
/* For each of its aliases. */
void copy_plan_local_alias(struct copy_plan *p, struct stored_alias local);
/* After all of the above. */
void copy_plan_finish(const struct copy_plan *p);

/* Borrows from the plan. */
struct metadata_command copy_plan_command(const struct copy_plan *p);

#endif
