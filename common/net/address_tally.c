#include "common/net/address_tally.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

struct address_count {
    struct env_ip ip;
    size_t slots;
    UT_hash_handle hh;
};

static struct address_count *find(const struct address_tally *t, const struct env_ip *ip)
{
    struct address_count *count;
    HASH_FIND(hh, t->counts, ip, sizeof *ip, count);
    return count;
}

void address_tally_add(struct address_tally *t, const struct env_ip *ip)
{
    struct address_count *count = find(t, ip);
    if (count == NULL) {
        count = calloc(1, sizeof *count);
        ASSERT(count != NULL);
        count->ip = *ip;
        HASH_ADD(hh, t->counts, ip, sizeof count->ip, count);
    }
    count->slots++;
}

void address_tally_remove(struct address_tally *t, const struct env_ip *ip)
{
    struct address_count *count = find(t, ip);
    ASSERT(count != NULL);
    if (--count->slots > 0) return;
    HASH_DELETE(hh, t->counts, count);
    free(count);
}

size_t address_tally_count(const struct address_tally *t, const struct env_ip *ip)
{
    const struct address_count *count = find(t, ip);
    return count != NULL ? count->slots : 0;
}

bool address_tally_find_excess(const struct address_tally *t, const struct env_ip *newcomer,
                               struct env_ip *out)
{
    const struct address_count *largest = t->counts;
    for (const struct address_count *c = t->counts; c != NULL; c = c->hh.next)
        if (c->slots > largest->slots) largest = c;
    if (largest == NULL || largest->slots < address_tally_count(t, newcomer) + 2) return false;
    *out = largest->ip;
    return true;
}
