/* The controller leader's state for one mirror. Private to controller/mirror.
 *
 * A watch is created when the leader first sees the mirror, and closed when the mirror is deleted, its
 * source is changed or the leadership ends. A closing watch starts nothing, and is freed when its
 * client has closed. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_MIRROR_WATCH_H
#define FLOTILLA_CONTROLLER_MIRROR_MIRROR_WATCH_H

#include "common/base/array.h"
#include "common/base/hash_table.h"
#include "common/config/security.h"
#include "common/kafka_client/client.h"
#include "common/security/acl.h"
#include "controller/inventory/mirror_inventory.h"
#include "controller/mirror/broker_reports.h"
#include "controller/mirror/mirroring.h"
#include "controller/mirror/topic_plan.h"

enum { TOPICS_EVERY_MS = 5000, SETTINGS_EVERY_MS = MIRROR_METADATA_EVERY_MS };
enum { MIRROR_PARTS = 3 }; /* records, offsets and metadata */

struct mirroring {
    struct mirroring_opts opts;
    bool is_leading;
    ARRAY_OF(struct mirror_watch *) watches; /* by name */
    uint64_t loaded_version;                 /* of the metadata that the watches have */
    size_t closing_watches;
    struct broker_reports *reports;
    struct copy_host *copy_host;
    struct schema_check *checks; /* private to schema_checks.c */
    struct env_timer timer;
    uint64_t due_ms;
    uint64_t announced_ms; /* when it last worked out how far the records are copied */
    struct command_op expiry_op;
    uint64_t expiry_due_ms; /* UINT64_MAX while that runs */
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* Texts that the list owns. */
struct text_list {
    ARRAY_OF(char *) texts;
};

/* What is remembered of a topic that the mirror has or wants. */
struct watched_topic {
    enum mirror_reason reason; /* why it is not created, grown or configured as it should be */
    char *detail;
    struct text_list skipped_settings;
    uint64_t described_ms;      /* when its settings were last requested; 0: never */
    uint64_t round;             /* the last comparison that had it */
    uint32_t missing_rounds;    /* consecutive comparisons in which the source lacked it */
    enum source_presence by_id; /* what the source has said about the copied id, if it was asked */
    bool is_confirmed;          /* its promotion is known to be confirmed */
    bool is_cut_short;          /* its failover, or its deletion at the source, has been noticed */
    bool is_returned;           /* as in struct observed_topic */
    bool is_recreated; /* the source has another topic of this name than the one that was copied */
    struct uuid successor_id;
    ARRAY_OF(struct source_end) ends;
    struct uuid ends_of; /* the local topic for which they were observed */
    char *ends_error;
    UT_hash_handle hh;
    char name[];
};

/* Whether several topics, and all of them, have vanished from the source together. */
enum source_loss {
    SOURCE_LOSS_NONE,
    SOURCE_LOSS_SUSPECTED,
    SOURCE_LOSS_REPORTED, /* the mirror has paused itself; resuming it accepts the loss */
};

struct mirror_watch {
    struct mirroring *all;
    struct env *env;
    char name[MIRROR_NAME_BYTES_MAX + 1];
    struct kafka_client *client;
    bool is_closing;

    /* The mirror's rows. Keep no pointer into them across a return to the loop. */
    struct arena rows_arena;
    struct mirror_row row;
    struct mirror_topic_rows topics;
    size_t topics_in[MIRROR_PHASE_ENDED + 1]; /* by phase */
    size_t paused_topics, staging_topics;

    struct watched_topic *watched; /* by name */
    enum mirror_reason reason;     /* why the source cannot be read */
    struct err detail;
    struct text_list topic_notes, access_notes;
    struct text_list late_topics; /* that the source has, and that came too late to be copied */
    struct err group_settings_failure; /* empty if the last comparison has copied them all */
    size_t refused_denials;
    size_t group_denials; /* copied ones, which match only if the nodes read groups */
    /* The source's oauth.groups_claim. Empty if that is unknown, or no copied ACL is for a group. */
    char source_groups_claim[CONFIG_TEXT_SIZE];
    bool is_claim_denied; /* the source has refused the last request for it */
    /* The last listing was denied, or could not be stored. */
    bool are_acls_outdated, are_quotas_outdated;
    enum source_loss loss;

    /* All are times of env_now_ms, or 0. */
    uint64_t confirmed_ms; /* when the latest confirmation of a promotion was noticed */
    uint64_t cut_short_ms; /* when a topic was last renamed, or got is_cut_short */
    uint64_t topics_compared_ms, access_compared_ms;
    uint64_t topics_listed_ms; /* when the last listing began whose topics are all watched */
    /* When the last comparison began that covered everything and found nothing to change. */
    uint64_t topics_settled_ms, access_settled_ms;
    uint64_t access_current_ms; /* the ACLs and quotas are those that the source had then */
    /* The last known recovery points, so that the metric keeps growing while they are unknown. */
    int64_t last_known_ms[MIRROR_PARTS];

    struct topic_sync *topic_sync;
    struct access_sync *access_sync;
    struct schema_sync *schema_sync;
    struct source_ends *source_ends;
    struct staging_check *staging_check;
    struct needed_topics *needed_topics;
    struct user_check *user_check;
    struct visibility_check *visibility_check;
    struct registry_check *registry_check;
    char default_retention_ms[24]; /* of the source, as its topics inherit it; empty if none does */
    struct command_op renaming_op, promotion_op;
    bool is_proposing_promotion;
};

/* ---- mirroring.c ---- */

/* Brings the watches up to date with the tables. */
void mirroring_load(struct mirroring *m);
/* Some part of a watch may have work to do now. */
void mirroring_step_soon(struct mirroring *m);
struct mirror_watch *mirroring_find(struct mirroring *m, struct slice name);

/* ---- mirror_watch.c ---- */

struct mirror_watch *mirror_watch_new(struct mirroring *m, const struct mirror_row *row);
/* Reads the rows again if they have changed. Returns false if the mirror is gone or has another
 * source; the old rows then stay. */
bool mirror_watch_load(struct mirror_watch *w);
void mirror_watch_close(struct mirror_watch *w, void (*on_closed)(void *watch));
void mirror_watch_free(struct mirror_watch *w);

struct store *mirror_watch_store(const struct mirror_watch *w);
/* -1 if `then_ms` is 0. */
int64_t mirror_watch_age_ms(const struct mirror_watch *w, uint64_t then_ms);
/* Both return NULL for an unknown name. */
const struct mirror_topic_row *mirror_watch_row(const struct mirror_watch *w, struct slice name);
struct watched_topic *mirror_watch_find(const struct mirror_watch *w, struct slice name);
struct watched_topic *mirror_watch_topic(struct mirror_watch *w, const char *name);
void mirror_watch_forget(struct mirror_watch *w, struct watched_topic *take_t);
/* By the latest metadata of the source. */
enum source_presence mirror_watch_presence(const struct mirror_watch *w,
                                           const struct mirror_topic_row *row);
/* Whether the mirror wants the topic, and has no copy of it. */
bool mirror_watch_is_uncreated(const struct mirror_watch *w, const struct watched_topic *t);
/* Whether the source has a selected topic of this name, of which there is no copy. */
bool mirror_watch_lacks(const struct mirror_watch *w, const struct watched_topic *t);
/* Valid until the caller returns to the loop. Returns false if the arena is full. */
bool mirror_watch_observe(const struct mirror_watch *w, const struct mirror_topic_row *row,
                          struct arena *a, struct observed_topic *out);

void mirror_watch_propose(struct mirror_watch *w, struct command_op *op,
                          const struct metadata_command *command);
/* Records a change that the mirror has made on its own. */
void mirror_watch_audit(const struct mirror_watch *w, const char *api, enum acl_resource_type type,
                        struct slice name, const char *detail);

/* `detail` may be NULL, and is copied. */
void watched_topic_set_reason(struct watched_topic *t, enum mirror_reason reason,
                              const char *detail);
void text_replace(char **text, const char *copied);
__attribute__((format(printf, 2, 3))) void text_list_add(struct text_list *list, const char *format,
                                                         ...);
void text_list_clear(struct text_list *list);

/* ---- describe.c ---- */

/* Initializes `inv`. Of the groups, it may have only some that have a problem. */
void mirror_watch_take_inventory(const struct mirror_watch *w, struct mirror_inventory *inv);

/* ---- the parts of a watch ----
 *
 * A step starts whatever is due, and does nothing while the part's last work is running. */

struct topic_sync *topic_sync_new(struct mirror_watch *w);
void topic_sync_step(struct topic_sync *s);
/* The next comparison starts within a second. */
void topic_sync_hurry(struct topic_sync *s);
void topic_sync_free(struct topic_sync *s);

struct access_sync *access_sync_new(struct mirror_watch *w);
void access_sync_step(struct access_sync *s);
/* As of the last listing. It is empty unless the mirror is a standby. */
const struct local_grants *access_sync_local_grants(const struct access_sync *s);
void access_sync_free(struct access_sync *s);

struct source_ends *source_ends_new(struct mirror_watch *w);
void source_ends_step(struct source_ends *s);
void source_ends_free(struct source_ends *s);

void promotion_step(struct mirror_watch *w);
/* Whether the mirror as a whole holds a confirmed promotion back, and why. */
bool promotion_is_held_back(const struct mirror_watch *w, struct err *why);

#endif
