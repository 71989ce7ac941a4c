#include "common/security/group_list.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/security/acl.h"

enum { PREFIX_BYTES = sizeof GROUP_PREFIX - 1 };

bool group_is_principal(struct slice principal)
{
    return principal.n > PREFIX_BYTES && memcmp(principal.at, GROUP_PREFIX, PREFIX_BYTES) == 0;
}

/* CreateAcls decides this, so no name is skipped that a Deny could have. */
static bool fits_acl(struct slice name)
{
    char principal[ACL_PRINCIPAL_BYTES_MAX] = GROUP_PREFIX;
    struct err ignored;
    if (name.n == 0 || name.n > sizeof principal - PREFIX_BYTES) return false;
    memcpy(principal + PREFIX_BYTES, name.at, name.n);
    return acl_principal_check(slice_of(principal, PREFIX_BYTES + name.n), &ignored);
}

static int compare_names(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

bool group_list_build(struct slice *names, size_t count, struct buf **out)
{
    size_t kept = 0, size_bytes = 0;
    *out = NULL;
    if (count > 0) qsort(names, count, sizeof *names, compare_names);
    for (size_t i = 0; i < count; i++) {
        if (!fits_acl(names[i]) || (kept > 0 && slice_equal(names[i], names[kept - 1]))) continue;
        size_bytes += PREFIX_BYTES + names[i].n + 1;
        names[kept++] = names[i];
    }
    if (kept == 0 || kept > GROUP_LIST_MAX) return kept == 0;
    *out = buf_new(NULL, size_bytes);
    char *next = (char *)(*out)->bytes;
    for (size_t i = 0; i < kept; i++) {
        memcpy(next, GROUP_PREFIX, PREFIX_BYTES);
        slice_to_text(names[i], next + PREFIX_BYTES, names[i].n + 1);
        next += PREFIX_BYTES + names[i].n + 1;
    }
    ASSERT(group_list_count(buf_slice(*out)) == kept);
    return true;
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
        if (count == GROUP_LIST_MAX || !group_is_principal(group) ||
            group.n > ACL_PRINCIPAL_BYTES_MAX || slice_compare(previous, group) >= 0)
            return 0;
        previous = group;
    }
    return count;
}
