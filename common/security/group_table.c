/* Keeps the sets of groups, and the recent decisions for them.
 *
 * The handle is 0 without a token or with an empty claim, and a decision then takes the path that has no
 * groups. A decision visits only the groups to which some ACL applies. A table of 4,096 recent
 * decisions covers users for whom those are many. Any change of the ACLs empties it, and a
 * client that floods it only makes others decide again. A listing asks each question once, so the latest
 * caller also has an acl_memo. */
#include "common/security/group_table.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/hash_table.h"
#include "common/security/group_list.h"

enum { SWEEP_INTERVAL_MS = 5000, DECISIONS = 4096, DECISION_TEXT_BYTES = 192 };

#define UNKNOWN_HANDLE UINT64_MAX

struct entry {
    uint64_t handle;
    uint64_t until_ms;
    size_t size_bytes;
    struct slice list; /* stored behind `named` */
    UT_hash_handle by_list, by_handle;
    uint64_t acl_epoch; /* for which `named` was found */
    size_t named_n;
    struct slice named[]; /* with room for all groups */
};

/* It has no padding, so it is compared as bytes. */
struct question {
    uint64_t handle;
    struct env_ip host;
    uint16_t operation, resource_type, principal_bytes, name_bytes;
    uint8_t text[DECISION_TEXT_BYTES]; /* the principal, then the resource's name */
};

struct remembered {
    uint64_t acl_epoch;
    struct acl_decision decision;
    struct question question;
};

struct caller {
    uint64_t acl_epoch, handle;
    struct env_ip host;
    char principal[PRINCIPAL_TEXT_SIZE];
};

struct group_table {
    struct env *env;
    struct entry *by_list, *by_handle;
    size_t size_bytes;
    uint64_t last_handle, sweep_ms;
    uint64_t acl_epoch;           /* from 1; rises whenever the ACLs are found changed */
    uint64_t acl_changes;         /* acl_set_changes in this epoch */
    struct remembered *decisions; /* DECISIONS of them, from the first entry on */
    struct acl_memo *memo;
    struct caller of_memo;
};

struct group_table *group_table_new(struct env *env)
{
    struct group_table *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->env = env;
    t->acl_epoch = 1;
    t->memo = acl_memo_new();
    return t;
}

static void sweep(struct group_table *t, uint64_t now_ms)
{
    for (struct entry *e = t->by_list, *next; e != NULL; e = next) {
        next = e->by_list.next;
        if (now_ms < e->until_ms) continue;
        ASSERT(t->by_list != NULL && t->by_handle != NULL);
        HASH_DELETE(by_list, t->by_list, e);
        HASH_DELETE(by_handle, t->by_handle, e);
        t->size_bytes -= e->size_bytes;
        free(e);
    }
}

void group_table_free(struct group_table *t)
{
    sweep(t, UINT64_MAX);
    ASSERT(t->size_bytes == 0);
    free(t->decisions);
    acl_memo_free(t->memo);
    free(t);
}

/* ---- sets ---- */

/* Handles are consecutive numbers that no client chooses, so each is its own hash. */
static struct entry *find(const struct group_table *t, uint64_t handle)
{
    struct entry *e;
    HASH_FIND_BYHASHVALUE(by_handle, t->by_handle, &handle, sizeof handle, (unsigned)handle, e);
    return e != NULL && env_now_ms(t->env) < e->until_ms ? e : NULL;
}

/* NULL if the table is full. */
static struct entry *add(struct group_table *t, struct slice list, size_t count, uint64_t now_ms)
{
    size_t size_bytes = sizeof(struct entry) + count * sizeof(struct slice) + list.n;
    if (now_ms >= t->sweep_ms) {
        t->sweep_ms = now_ms + SWEEP_INTERVAL_MS;
        sweep(t, now_ms);
    }
    if (t->size_bytes + size_bytes > GROUP_TABLE_BYTES_MAX) return NULL;
    if (t->decisions == NULL) t->decisions = calloc(DECISIONS, sizeof *t->decisions);
    struct entry *e = calloc(1, size_bytes);
    ASSERT(e != NULL && t->decisions != NULL);
    e->handle = ++t->last_handle;
    e->size_bytes = size_bytes;
    e->list = slice_of(memcpy(e->named + count, list.at, list.n), list.n);
    HASH_ADD_KEYPTR(by_list, t->by_list, e->list.at, e->list.n, e);
    HASH_ADD_BYHASHVALUE(by_handle, t->by_handle, handle, sizeof e->handle, (unsigned)e->handle, e);
    t->size_bytes += size_bytes;
    return e;
}

bool group_table_import(struct group_table *t, struct token_groups set, struct principal *principal)
{
    principal->groups = set.list.n == 0 ? 0 : UNKNOWN_HANDLE;
    if (set.list.n == 0 || set.lifetime_ms <= -GROUP_TABLE_GRACE_MS) return true;
    uint64_t now_ms = env_now_ms(t->env);
    struct entry *e;
    HASH_FIND(by_list, t->by_list, set.list.at, set.list.n, e);
    if (e == NULL) {
        size_t count = group_list_count(set.list);
        if (count == 0) return true;
        e = add(t, set.list, count, now_ms);
        if (e == NULL) return false;
    }
    uint64_t until_ms = now_ms + (uint64_t)((int64_t)set.lifetime_ms + GROUP_TABLE_GRACE_MS);
    if (until_ms > e->until_ms) e->until_ms = until_ms;
    principal->groups = e->handle;
    return true;
}

struct token_groups group_table_export(const struct group_table *t,
                                       const struct principal *principal)
{
    if (principal->groups == 0) return (struct token_groups){ .list = slice_of_text("") };
    const struct entry *e = find(t, principal->groups);
    if (e == NULL) return (struct token_groups){ .list = slice_of_text("unknown") };
    int64_t left_ms = (int64_t)(e->until_ms - env_now_ms(t->env));
    return (struct token_groups){ e->list, (int32_t)(left_ms - GROUP_TABLE_GRACE_MS) };
}

/* ---- decisions ---- */

void group_table_forget_acls(struct group_table *t)
{
    t->acl_epoch++;
}

bool group_table_complete(struct group_table *t, const struct acl_set *acls, uint64_t handle,
                          struct acl_query *query)
{
    struct entry *e = find(t, handle);
    if (e == NULL) return false;
    /* A set also changes in place, before the authorizer hears of it. */
    uint64_t changes = acl_set_changes(acls);
    t->acl_epoch += changes != t->acl_changes;
    t->acl_changes = changes;
    if (e->acl_epoch != t->acl_epoch) {
        e->acl_epoch = t->acl_epoch;
        e->named_n = 0;
        enum group_detail shown = GROUP_DETAIL_NONE;
        for (struct slice rest = e->list; rest.n > 0;) {
            struct slice group = group_list_next(&rest);
            enum group_detail detail = group_detail_of(group);
            /* A decision must still see whether the claim has paths. */
            if (detail > shown || acl_set_may_name(acls, group, false))
                e->named[e->named_n++] = group;
            if (detail > shown) shown = detail;
        }
    }
    query->groups = e->named;
    query->groups_n = e->named_n;
    return true;
}

static struct acl_decision decide(struct group_table *t, const struct acl_set *acls,
                                  uint64_t handle, const struct acl_query *query)
{
    struct caller *c = &t->of_memo;
    if (query->groups_n == 0) return acl_set_decide(acls, query);
    if (c->acl_epoch != t->acl_epoch || c->handle != handle ||
        memcmp(&c->host, &query->host, sizeof c->host) != 0 ||
        !slice_equal_text(query->principal, c->principal)) {
        acl_memo_clear(t->memo);
        *c = (struct caller){ t->acl_epoch, handle, .host = query->host };
        bool fits = slice_to_text(query->principal, c->principal, sizeof c->principal);
        ASSERT(fits);
    }
    return acl_memo_decide(t->memo, acls, query);
}

struct acl_decision group_table_decide(struct group_table *t, const struct acl_set *acls,
                                       uint64_t handle, const struct acl_query *query)
{
    struct slice principal = query->principal, name = query->resource_name;
    struct question q;
    if (query->groups_n == 0 || name.n == 0 || principal.n + name.n > sizeof q.text)
        return decide(t, acls, handle, query);
    q.handle = handle;
    q.host = query->host;
    q.operation = (uint16_t)query->operation;
    q.resource_type = (uint16_t)query->resource_type;
    q.principal_bytes = (uint16_t)principal.n;
    q.name_bytes = (uint16_t)name.n;
    memcpy(q.text, principal.at, principal.n);
    memcpy(q.text + principal.n, name.at, name.n);
    size_t used_bytes = offsetof(struct question, text) + principal.n + name.n;
    struct remembered *r = &t->decisions[crc32c(0, &q, used_bytes) % DECISIONS];
    if (r->acl_epoch != t->acl_epoch || memcmp(&r->question, &q, used_bytes) != 0) {
        r->acl_epoch = t->acl_epoch;
        r->decision = decide(t, acls, handle, query);
        memcpy(&r->question, &q, used_bytes);
    }
    return r->decision;
}
