/* Everything that the source's registry had when it was read, as rows of the built-in registry.
 *
 * A job builds it, and then hands it to the event loop. */
#ifndef FLOTILLA_CONTROLLER_SCHEMA_COPY_SOURCE_LISTING_H
#define FLOTILLA_CONTROLLER_SCHEMA_COPY_SOURCE_LISTING_H

#include <stdatomic.h>

#include "common/base/hash_table.h"
#include "controller/registry/checker.h"
#include "controller/schema_copy/copy_report.h"
#include "proto/gen/schema_tables.h"

/* Of the memory for one listing. Any registry that fits into the built-in one needs less. */
#define LIMIT_SOURCE_LISTING_BYTES MIB(256)

struct listed_schema {
    struct stored_schema row;
    bool has_guid;        /* from the source; otherwise it is derived from the content */
    bool is_described;    /* the helper has seen the text together with all its references */
    bool lacks_reference; /* so the source cannot parse it either */
    bool is_counted;      /* towards the size of what is missing here */
    const char *why_unparsed;
    struct listed_schema *next; /* another text with the same id */
    UT_hash_handle hh;
};

struct listed_version {
    struct stored_version row;
    struct listed_schema *schema; /* NULL if it cannot be stored */
    bool is_refused;              /* a blocker has been reported for it */
    /* private */
    bool is_visited;
    UT_hash_handle hh;
};

struct listed_subject {
    struct stored_subject row;
    struct slice alias_target;       /* empty unless the subject is an alias */
    bool has_config, has_mode;       /* the source has said what they are, or that they are unset */
    bool has_alias_list;             /* it is in /schemas, whose rows name its aliases */
    bool is_referenced;              /* by a schema of the source */
    bool has_findings;               /* so its settings are read every time */
    bool is_doubtful;                /* the two lists of /schemas contradict each other about it */
    bool is_incomplete;              /* the source has refused to show some of its versions */
    bool is_deleted;                 /* the source says that it has deleted it permanently */
    struct listed_version *versions; /* by number */
    UT_hash_handle hh;
};

struct source_listing {
    struct listed_subject *subjects; /* by name; the first is "", with the global settings */
    struct listed_schema *schemas;   /* by id */
    ARRAY_OF(struct listed_version *) order; /* each version follows those that it refers to */
    int32_t highest_id;
    bool is_flotilla;
    bool has_deleted_subjects;
    bool restricts_registration;
    size_t settings_from; /* the position of the subject whose settings are refreshed next */
    struct arena arena;
};

struct source_listing *source_listing_new(void);
/* Accepts NULL. */
void source_listing_free(struct source_listing *l);

/* These return NULL if there is no such item, or if `l` is NULL. */
struct listed_subject *source_listing_subject(const struct source_listing *l, struct slice name);
struct listed_version *source_listing_version(const struct source_listing *l, struct slice subject,
                                              int32_t version);

/* These return the item that is there already, if there is one. They copy their arguments. */
struct listed_subject *source_listing_add_subject(struct source_listing *l, struct slice name);
/* `previous` may be NULL. It spares compressing and parsing a text again. */
struct listed_schema *source_listing_add_schema(struct source_listing *l,
                                                const struct source_listing *previous,
                                                struct stored_schema row, struct slice text);
/* The version must be new. */
struct listed_version *source_listing_add_version(struct source_listing *l,
                                                  struct stored_version row);

/* Orders the versions, and has the helper describe the schemas. Blocks. Sets report->error if the
 * helper is unavailable. */
void source_listing_prepare(struct source_listing *l, const struct schema_checker *checker,
                            atomic_bool *is_canceled, struct copy_report *report);

#endif
