#include "controller/reconcile/broker_rules.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/config/config.h"
#include "common/security/principal.h"

struct reported {
    int32_t node_id;
    enum authorizer_mode mode;
    struct config_principals super_users, deny_principals;
    UT_hash_handle hh;
};

struct broker_rules {
    struct reported *brokers;
};

struct broker_rules *broker_rules_new(void)
{
    struct broker_rules *rules = calloc(1, sizeof *rules);
    ASSERT(rules != NULL);
    return rules;
}

void broker_rules_free(struct broker_rules *rules)
{
    if (rules == NULL) return;
    struct reported *b = rules->brokers;
    HASH_CLEAR(hh, rules->brokers);
    while (b != NULL) {
        struct reported *next = b->hh.next;
        free(b);
        b = next;
    }
    free(rules);
}

/* A broker's configuration has the same limits, so nothing that it reports is left out. */
static void copy_principals(const struct string_array *from, struct config_principals *to)
{
    to->count = 0;
    for (uint32_t i = 0; i < from->n && to->count < CONFIG_PRINCIPALS_MAX; i++)
        if (slice_to_text(from->at[i], to->item[to->count], sizeof *to->item)) to->count++;
}

bool broker_rules_note(struct broker_rules *rules, const struct broker_heartbeat_request *q)
{
    struct reported *b;
    HASH_FIND(hh, rules->brokers, &q->node_id, sizeof q->node_id, b);
    if (b == NULL) {
        b = calloc(1, sizeof *b);
        ASSERT(b != NULL);
        b->node_id = q->node_id;
        HASH_ADD(hh, rules->brokers, node_id, sizeof b->node_id, b);
    }
    b->mode = q->authorization < AUTHORIZER_ENFORCE ? (enum authorizer_mode)q->authorization
                                                    : AUTHORIZER_ENFORCE;
    copy_principals(&q->super_users, &b->super_users);
    bool has_changed = q->deny_principals.n != b->deny_principals.count;
    for (uint32_t i = 0; !has_changed && i < q->deny_principals.n; i++)
        has_changed = !slice_equal_text(q->deny_principals.at[i], b->deny_principals.item[i]);
    copy_principals(&q->deny_principals, &b->deny_principals);
    return has_changed;
}

/* `denier` is NULL for a list of super users. */
static bool lists(const struct config_principals *list, struct slice principal,
                  const struct authorizer *denier)
{
    struct principal parsed;
    if (!principal_parse(&parsed, principal)) return false;
    for (size_t i = 0; i < list->count; i++)
        if (denier != NULL ? authorizer_locks_out(denier, list->item[i], &parsed)
                           : principal_matches(&parsed, list->item[i]))
            return true;
    return false;
}

struct broker_verdict broker_rules_strictest(const struct broker_rules *rules,
                                             const struct sessions *sessions,
                                             const struct authorizer *authorizer,
                                             struct slice principal)
{
    bool is_any_alive = false;
    for (const struct reported *b = rules->brokers; b != NULL; b = b->hh.next)
        is_any_alive |= sessions_is_alive(sessions, b->node_id);
    struct broker_verdict verdict = { .origin.is_super_user = rules->brokers != NULL,
                                      .is_known = rules->brokers != NULL,
                                      .denied_by = -1 };
    for (const struct reported *b = rules->brokers; b != NULL; b = b->hh.next) {
        if (is_any_alive && !sessions_is_alive(sessions, b->node_id)) continue;
        if (b->mode > verdict.origin.mode) verdict.origin.mode = b->mode;
        verdict.origin.is_super_user &= lists(&b->super_users, principal, NULL);
        if (lists(&b->deny_principals, principal, authorizer)) verdict.denied_by = b->node_id;
    }
    return verdict;
}
