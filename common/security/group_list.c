#include "common/security/group_list.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/base/arena.h"
#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/security/acl.h"
#include "common/security/principal.h"

#define GROUP_PARTS_PREFIX "Group:*:"
#define DOUBTFUL_PARTS_PREFIX "Group:*?:"
#define NEW_PARTS_PREFIX "Parts:"

enum { PREFIX_BYTES = sizeof GROUP_PREFIX - 1 };

bool group_is_principal(struct slice principal)
{
    return principal.n > PREFIX_BYTES && memcmp(principal.at, GROUP_PREFIX, PREFIX_BYTES) == 0;
}

struct slice group_parts_of(struct slice entry)
{
    return slice_take_prefix(&entry, GROUP_PARTS_PREFIX) ||
                   slice_take_prefix(&entry, DOUBTFUL_PARTS_PREFIX) ||
                   slice_take_prefix(&entry, NEW_PARTS_PREFIX)
               ? entry
               : SLICE_NULL;
}

bool group_parts_are_doubtful(struct slice entry)
{
    return slice_take_prefix(&entry, DOUBTFUL_PARTS_PREFIX);
}

bool group_may_end_at(uint8_t c)
{
    return c < 0x80 && !isalnum(c) && strchr("-_./@\\", c) == NULL;
}

bool group_is_membership(struct slice entry)
{
    return group_is_principal(entry) && !slice_equal_text(entry, GROUPS_UNKNOWN) &&
           slice_is_null(group_parts_of(entry));
}

enum group_detail group_detail_of(struct slice entry)
{
    struct slice text = group_parts_of(entry);
    if (!group_is_membership(entry) && text.n == 0) return GROUP_DETAIL_NONE;
    uint8_t first = text.n > 0 ? text.at[0] : entry.at[PREFIX_BYTES];
    return first == '/' ? GROUP_DETAIL_PATH : GROUP_DETAIL_NAME;
}

static struct slice entry_of(struct arena *arena, const char *prefix, struct slice name)
{
    if (strlen(prefix) + name.n > ACL_PRINCIPAL_BYTES_MAX) prefix = NEW_PARTS_PREFIX;
    const char *entry = arena_printf(arena, "%s%.*s", prefix, (int)name.n, (const char *)name.at);
    ASSERT(entry != NULL);
    return slice_of_text(entry);
}

/* A colon is usual in the name of a role, and a comma in that of a directory's entry. */
static bool may_be_list(struct slice text)
{
    size_t i = 0;
    while (i < text.n && text.at[i] > ' ' && strchr(",;|", text.at[i]) == NULL) i++;
    return i < text.n && memchr(text.at, '=', text.n) == NULL &&
           strlen(DOUBTFUL_PARTS_PREFIX) + text.n <= ACL_PRINCIPAL_BYTES_MAX;
}

bool group_list_build(const struct slice *names, size_t count, struct slice text, bool is_split,
                      struct buf **out)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct slice *entries = arena_array(&arena, count + 1, sizeof *entries);
    size_t n = 0, kept = 0, size_bytes = 0;
    ASSERT(entries != NULL);
    for (size_t i = 0; i < count; i++)
        if (names[i].n > 0) entries[n++] = entry_of(&arena, GROUP_PREFIX, names[i]);
    /* Some providers wrap a string of groups in an array. */
    bool is_wrapped = text.n == 0 && count == 1 && n == 1 && names->at[0] != '/' &&
                      group_is_membership(entries[0]);
    if (is_wrapped) text = *names;
    if (n == 0 && count > 0)
        entries[n++] = slice_of_text(GROUPS_UNKNOWN);
    else if ((is_wrapped || is_split) && may_be_list(text))
        entries[n++] = entry_of(&arena, DOUBTFUL_PARTS_PREFIX, text);
    else if (!is_wrapped && !is_split && text.n > 0)
        entries[n++] =
            entry_of(&arena, memchr(text.at, ',', text.n) ? NEW_PARTS_PREFIX : GROUP_PARTS_PREFIX,
                     text);
    qsort(entries, n, sizeof *entries, order_slices);
    for (size_t i = 0; i < n; i++) {
        if (kept > 0 && slice_equal(entries[i], entries[kept - 1])) continue;
        size_bytes += entries[i].n + 1;
        entries[kept++] = entries[i];
    }
    *out = kept > 0 && kept <= GROUP_LIST_MAX ? buf_new(NULL, size_bytes) : NULL;
    for (size_t i = 0, at = 0; *out != NULL && i < kept; at += entries[i++].n + 1)
        memcpy((*out)->bytes + at, entries[i].at, entries[i].n + 1);
    ASSERT(*out == NULL || group_list_count(buf_slice(*out)) == kept);
    arena_close(&arena);
    return kept <= GROUP_LIST_MAX;
}

struct slice group_list_next(struct slice *rest)
{
    const uint8_t *end = rest->n > 0 ? memchr(rest->at, '\0', rest->n) : NULL;
    if (end == NULL) return SLICE_NULL;
    struct slice group = slice_of(rest->at, (size_t)(end - rest->at));
    *rest = slice_of(end + 1, rest->n - group.n - 1);
    return group;
}

size_t group_list_count(struct slice list)
{
    size_t count = 0;
    for (struct slice previous = SLICE_NULL; list.n > 0; count++) {
        struct slice group = group_list_next(&list);
        bool is_entry = group_parts_of(group).n > 0 ||
                        (group_is_principal(group) && group.n <= ACL_PRINCIPAL_BYTES_MAX);
        if (count == GROUP_LIST_MAX || !is_entry || slice_compare(previous, group) >= 0) return 0;
        previous = group;
    }
    return count;
}
