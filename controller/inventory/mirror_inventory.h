/* The inventory of a mirror: everything that its source has, each item in exactly one state. Every
 * verdict on a mirror is read from it. Pure.
 *
 * An inventory owns its items and their texts. The size of the description bounds its memory. */
#ifndef FLOTILLA_CONTROLLER_INVENTORY_MIRROR_INVENTORY_H
#define FLOTILLA_CONTROLLER_INVENTORY_MIRROR_INVENTORY_H

#include "common/base/array.h"
#include "common/base/err.h"
#include "proto/gen/describe_mirrors.h"

enum {
    MIRROR_MAX_AGE_MS = 5 * 60 * 1000, /* of a check that names no other limit */
    MIRROR_METADATA_EVERY_MS = 30000,  /* between two comparisons of settings, rules or schemas */
};

struct mirror_inventory {
    ARRAY_OF(struct mirror_item) items;
    struct arena arena;
};

void mirror_inventory_init(struct mirror_inventory *inv);
/* Initializes `inv` with all items of the mirror. Single groups appear only if `m` lists them. */
void mirror_inventory_take(struct mirror_inventory *inv, const struct describe_mirrors_mirror *m);
void mirror_inventory_close(struct mirror_inventory *inv);

/* ---- adding items ----
 *
 * An empty or null name stands for all items of the kind. A result is valid until the next addition. */

struct mirror_item *mirror_inventory_add(struct mirror_inventory *inv, enum mirror_item_kind kind,
                                         struct slice name, enum mirror_item_state state);
/* An item with a negative age is pending. */
void mirror_inventory_copied(struct mirror_inventory *inv, enum mirror_item_kind kind,
                             struct slice name, int64_t age_ms);
/* The mirror will get to it without an operator. */
void mirror_inventory_pending(struct mirror_inventory *inv, enum mirror_item_kind kind,
                              struct slice name, const char *why);
__attribute__((format(printf, 5, 6))) void
mirror_inventory_not_copied(struct mirror_inventory *inv, enum mirror_item_kind kind,
                            struct slice name, const char *reason, const char *format, ...);

enum remedy_risk { REMEDY_KEEPS_DATA, REMEDY_GIVES_UP_DATA };

/* Gives the last item its remedy: the words after `flotilla`, and then NULL. */
__attribute__((sentinel)) void mirror_inventory_advise(struct mirror_inventory *inv,
                                                       enum remedy_risk risk, ...);
/* A copy of `text` in the inventory; "" for a null slice. */
const char *mirror_inventory_text(struct mirror_inventory *inv, struct slice text);
/* Copies an item with its texts. Returns false if the arena is full. */
bool mirror_item_copy(const struct mirror_item *item, struct arena *a, struct mirror_item *out);

/* ---- verdicts ---- */

bool mirror_item_fails_check(const struct mirror_item *item, int64_t max_age_ms);
/* Whether it is a topic whose copying has stopped, or cannot start, until an operator acts. */
bool mirror_item_needs_repair(const struct mirror_item *item);
/* The item that explains best why a check fails, or NULL if it passes. */
const struct mirror_item *mirror_inventory_worst(const struct mirror_inventory *inv,
                                                 int64_t max_age_ms);
/* "topic orders (diverged): ...", without the remedy. */
void mirror_item_line(const struct mirror_item *item, struct err *out);

/* Whether the source has deleted the topic, and has no other of that name. */
bool mirror_topic_is_deleted(const struct describe_mirrors_topic *t);
/* The same, or the controllers are about to confirm that. */
bool mirror_topic_is_gone(const struct describe_mirrors_topic *t);
/* Whether the promoted copy of that topic was deleted in the mirror's cluster. */
bool mirror_has_deleted_copy(const struct describe_mirrors_mirror *m, struct uuid source_topic_id);

#endif
