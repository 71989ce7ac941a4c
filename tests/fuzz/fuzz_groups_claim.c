/* links: oauth */
/* runs: 2000 */
/* The groups claim of a token, and the list of groups that nodes send each other.
 *
 * The input is taken as a token's payload, for a plain and a nested claim, and as a list. If jansson
 * accepts the whole payload and the claim is accepted, each plain name in its array must be in the list. */
#include <ctype.h>
#include <jansson.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/oauth/groups_claim.h"
#include "common/security/deny_match.h"
#include "common/security/group_list.h"

static bool is_plain(const char *name)
{
    size_t n = 0;
    while (isprint((uint8_t)name[n])) n++;
    return name[n] == '\0' && n > 0 && n < 500;
}

static bool lists(struct slice list, const char *name)
{
    for (struct slice group; (group = group_list_next(&list)).n > 0;)
        if (strcmp((const char *)group.at + strlen(GROUP_PREFIX), name) == 0) return true;
    return false;
}

static bool find_no_key(void *arg, uint64_t key, enum deny_strength strength)
{
    return false;
}

static void check(struct slice payload, const char *path, const json_t *array)
{
    struct buf *groups;
    const char *why = groups_claim_read(payload, path, payload.n % 2 ? "," : NULL, &groups);
    ASSERT(groups == NULL || (why == NULL && group_list_count(buf_slice(groups)) > 0));
    for (size_t i = 0; why == NULL && i < json_array_size(array); i++) {
        const char *name = json_string_value(json_array_get(array, i));
        ASSERT(name != NULL);
        ASSERT(!is_plain(name) || (groups != NULL && lists(buf_slice(groups), name)));
    }
    for (struct slice rest = groups != NULL ? buf_slice(groups) : SLICE_NULL; rest.n > 0;)
        deny_probe(group_list_next(&rest), 64, find_no_key, NULL);
    buf_unref(groups);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    json_t *all = json_loadb((const char *)data, size, JSON_DECODE_INT_AS_REAL, NULL);
    const json_t *nested = json_object_get(all, "realm.roles");
    if (nested == NULL) nested = json_object_get(json_object_get(all, "realm"), "roles");
    check(slice_of(data, size), "groups", json_object_get(all, "groups"));
    check(slice_of(data, size), "realm.roles", nested);
    json_decref(all);
    ASSERT(group_list_count(slice_of(data, size)) <= GROUP_LIST_MAX);
    return 0;
}
