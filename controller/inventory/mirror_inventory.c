#include "controller/inventory/mirror_inventory.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "proto/mirror_selection.h"

enum { REMEDY_WORDS_MAX = 12 };

void mirror_inventory_init(struct mirror_inventory *inv)
{
    *inv = (struct mirror_inventory){ 0 };
    arena_init(&inv->arena, SIZE_MAX);
}

void mirror_inventory_close(struct mirror_inventory *inv)
{
    ARRAY_FREE(&inv->items);
    arena_close(&inv->arena);
}

/* ---- adding items ---- */

const char *mirror_inventory_text(struct mirror_inventory *inv, struct slice text)
{
    return text.n > 0 ? arena_text(&inv->arena, text) : "";
}

static struct slice own(struct mirror_inventory *inv, const char *text)
{
    return slice_of_text(mirror_inventory_text(inv, slice_of_text(text)));
}

struct mirror_item *mirror_inventory_add(struct mirror_inventory *inv, enum mirror_item_kind kind,
                                         struct slice name, enum mirror_item_state state)
{
    struct mirror_item item;
    mirror_item_init(&item);
    item.kind = kind;
    item.name = slice_of_text(mirror_inventory_text(inv, name));
    item.state = state;
    item.reason = item.detail = slice_of_text("");
    ARRAY_APPEND(&inv->items, item);
    return &inv->items.at[inv->items.n - 1];
}

void mirror_inventory_copied(struct mirror_inventory *inv, enum mirror_item_kind kind,
                             struct slice name, int64_t age_ms)
{
    if (age_ms < 0)
        mirror_inventory_pending(inv, kind, name, "the age of the copy is unknown");
    else
        mirror_inventory_add(inv, kind, name, MIRROR_ITEM_STATE_COPIED)->age_ms = age_ms;
}

void mirror_inventory_pending(struct mirror_inventory *inv, enum mirror_item_kind kind,
                              struct slice name, const char *why)
{
    mirror_inventory_add(inv, kind, name, MIRROR_ITEM_STATE_PENDING)->detail = own(inv, why);
}

void mirror_inventory_not_copied(struct mirror_inventory *inv, enum mirror_item_kind kind,
                                 struct slice name, const char *reason, const char *format, ...)
{
    char detail[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(detail, sizeof detail, format, args);
    va_end(args);
    struct mirror_item *item = mirror_inventory_add(inv, kind, name, MIRROR_ITEM_STATE_NOT_COPIED);
    item->reason = own(inv, reason);
    item->detail = own(inv, detail);
}

void mirror_inventory_advise(struct mirror_inventory *inv, enum remedy_risk risk, ...)
{
    ASSERT(inv->items.n > 0);
    struct mirror_item *item = &inv->items.at[inv->items.n - 1];
    item->is_lossy = risk == REMEDY_GIVES_UP_DATA;
    item->remedy.at = arena_array(&inv->arena, REMEDY_WORDS_MAX, sizeof *item->remedy.at);
    item->remedy.n = 0;
    bool has_option = false, is_name_moved = false;
    va_list args;
    va_start(args, risk);
    for (const char *word; (word = va_arg(args, const char *)) != NULL;) {
        ASSERT(item->remedy.n < REMEDY_WORDS_MAX - 2);
        /* A name such as `--yes` must not become an option, so it goes behind `--`. */
        if (word[0] == '-' && !has_option && !is_name_moved && slice_equal_text(item->name, word)) {
            is_name_moved = true;
            continue;
        }
        has_option |= word[0] == '-';
        item->remedy.at[item->remedy.n++] = own(inv, word);
    }
    va_end(args);
    if (!is_name_moved) return;
    item->remedy.at[item->remedy.n++] = slice_of_text("--");
    item->remedy.at[item->remedy.n++] = item->name;
}

static bool copy_text(struct slice text, struct arena *a, struct slice *out)
{
    *out = text.n > 0 ? arena_slice(a, text) : slice_of_text("");
    return !slice_is_null(*out);
}

bool mirror_item_copy(const struct mirror_item *item, struct arena *a, struct mirror_item *out)
{
    *out = *item;
    out->remedy.at = arena_array(a, item->remedy.n, sizeof *out->remedy.at);
    if (out->remedy.at == NULL) return false;
    for (uint32_t i = 0; i < item->remedy.n; i++)
        if (!copy_text(item->remedy.at[i], a, &out->remedy.at[i])) return false;
    return copy_text(item->name, a, &out->name) && copy_text(item->reason, a, &out->reason) &&
           copy_text(item->detail, a, &out->detail) && copy_text(item->kept_as, a, &out->kept_as);
}

/* ---- verdicts ---- */

static const struct {
    const char *one, *all;
    bool is_metadata;
} kinds[] = {
    [MIRROR_ITEM_KIND_SOURCE] = { "source", "the source", true },
    [MIRROR_ITEM_KIND_TOPIC] = { "topic", "topics", false },
    [MIRROR_ITEM_KIND_GROUP] = { "group", "groups", false },
    [MIRROR_ITEM_KIND_SETTING] = { "settings of topic", "settings", true },
    [MIRROR_ITEM_KIND_GROUP_SETTING] = { "settings of group", "group settings", true },
    [MIRROR_ITEM_KIND_DEFAULT_SETTING] = { "default", "defaults", true },
    [MIRROR_ITEM_KIND_USER] = { "user", "users", true },
    [MIRROR_ITEM_KIND_ACL] = { "ACL", "ACLs", true },
    [MIRROR_ITEM_KIND_QUOTA] = { "quota", "quotas", true },
    [MIRROR_ITEM_KIND_SCHEMA] = { "schema", "schemas", true },
};

bool mirror_item_fails_check(const struct mirror_item *item, int64_t max_age_ms)
{
    if (item->state == MIRROR_ITEM_STATE_LEFT_OUT || item->state == MIRROR_ITEM_STATE_DELETED)
        return false;
    if (item->state != MIRROR_ITEM_STATE_COPIED || item->age_ms < 0) return true;
    /* Without this allowance, a short limit would fail a healthy mirror between two comparisons. */
    int64_t allowance_ms = kinds[item->kind].is_metadata ? MIRROR_METADATA_EVERY_MS : 0;
    return item->age_ms - allowance_ms > max_age_ms;
}

bool mirror_item_needs_repair(const struct mirror_item *item)
{
    for (enum mirror_reason r = MIRROR_REASON_TOPIC_EXISTS; mirror_reason_blocks(r); r++)
        if (slice_equal_text(item->reason, mirror_reason_text(r))) return true;
    return false;
}

const struct mirror_item *mirror_inventory_worst(const struct mirror_inventory *inv,
                                                 int64_t max_age_ms)
{
    const struct mirror_item *worst = NULL;
    for (size_t i = 0; i < inv->items.n; i++) {
        const struct mirror_item *item = &inv->items.at[i];
        if (mirror_item_fails_check(item, max_age_ms) &&
            (worst == NULL || item->state < worst->state))
            worst = item;
    }
    return worst;
}

void mirror_item_line(const struct mirror_item *item, struct err *out)
{
    struct err subject;
    int detail_n = (int)item->detail.n;
    const char *detail = (const char *)item->detail.at;
    if (item->name.n == 0)
        err_set(&subject, "%s", kinds[item->kind].all);
    else
        err_set(&subject, "%s %.*s", kinds[item->kind].one, (int)item->name.n,
                (const char *)item->name.at);
    if (item->state == MIRROR_ITEM_STATE_COPIED)
        err_set(out, "%s: the copy is %" PRId64 " s old%s%.*s", subject.text, item->age_ms / 1000,
                detail_n > 0 ? "; " : "", detail_n, detail);
    else if (item->reason.n > 0)
        err_set(out, "%s (%.*s): %.*s", subject.text, (int)item->reason.n,
                (const char *)item->reason.at, detail_n, detail);
    else
        err_set(out, "%s: %.*s", subject.text, detail_n, detail);
}

bool mirror_topic_is_deleted(const struct describe_mirrors_topic *t)
{
    return t->at_source == DESCRIBE_MIRRORS_AT_SOURCE_DELETED;
}

bool mirror_has_deleted_copy(const struct describe_mirrors_mirror *m, struct uuid source_topic_id)
{
    for (uint32_t i = 0; i < m->deleted_ids.n; i++)
        if (uuid_equal(m->deleted_ids.at[i].source_topic_id, source_topic_id)) return true;
    return false;
}

bool mirror_topic_is_gone(const struct describe_mirrors_topic *t)
{
    return mirror_topic_is_deleted(t) || t->at_source == DESCRIBE_MIRRORS_AT_SOURCE_MISSING;
}
