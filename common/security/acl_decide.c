/* Decides requests by a set of ACLs (acl_index.h).
 *
 * add_caller collects the patterns of every principal that relates to the caller, and is the only place that
 * matches callers with principals. `decide` then weighs those that apply to the resource. */
#include "common/base/kept_name.h"
#include "common/base/queue_names.h"
#include "common/security/acl_index.h"
#include "common/security/deny_match.h"
#include "common/security/distinguished_name.h"
#include "common/security/group_list.h"

enum { FEW_CANDIDATES = 16 };

/* How the principal of some rules relates to the caller. */
enum relation {
    RELATION_OWN,     /* it is that very user */
    RELATION_MEMBER,  /* it is User:* or one of the caller's groups */
    RELATION_CERTAIN, /* it is the caller in another spelling, so only the Denies apply */
    RELATION_POSSIBLE, /* it may be the caller, so its Denies apply unless an Allow of RELATION_OWN does */
    RELATIONS
};

struct candidate {
    const struct pattern_list *list;
    enum relation relation;
};

/* The patterns that a query has to consider. */
struct candidates {
    const struct acl_set *set;
    const struct acl_query *query; /* NULL if it only matters whether there are any */
    struct slice name;             /* the one of the caller's that is being looked up */
    bool is_any_named;
    bool skips_possible, has_skipped;
    enum group_detail shown; /* the most that one of the caller's groups does */
    struct candidate *at;    /* `few`, or allocated */
    size_t n, capacity;
    struct candidate few[FEW_CANDIDATES];
};

static void candidates_close(struct candidates *found)
{
    if (found->at != found->few) free(found->at);
}

static void add_scope_of(struct candidates *found, const struct scope *scope,
                         enum relation relation)
{
    if (scope == NULL) return;
    if (found->n == found->capacity) {
        struct candidate *more = zeroed(found->capacity *= 4, sizeof *more);
        memcpy(more, found->at, found->n * sizeof *more);
        candidates_close(found);
        found->at = more;
    }
    size_t type = found->query->resource_type - ACL_RESOURCE_TOPIC;
    found->at[found->n++] = (struct candidate){ &scope->by_type[type], relation };
}

static void add_subject(struct candidates *found, const struct subject *subject,
                        enum relation relation)
{
    if (subject == NULL || (relation >= RELATION_CERTAIN && !subject->has_deny)) return;
    found->is_any_named = true;
    if (found->query == NULL) return;
    const struct scope *of_host;
    HASH_FIND(hh, subject->by_host, &found->query->host, sizeof found->query->host, of_host);
    add_scope_of(found, of_host, relation);
    add_scope_of(found, subject->any_host, relation);
}

static bool add_denies_of_key(void *arg, uint64_t key, enum deny_strength strength)
{
    struct candidates *found = arg;
    bool is_found = false;
    for (size_t l = 0; l < levels_of(found->set); l++) {
        const struct indexed_key *k = find_key(found->set->levels[l], key);
        is_found |= k != NULL;
        if (strength == DENY_POSSIBLE && found->skips_possible) {
            found->has_skipped |= k != NULL;
            continue;
        }
        for (; k != NULL; k = k->same) {
            if (k->subject == NULL ||
                slice_equal(k->subject->rules->binding->principal, found->name))
                continue;
            bool is_certain =
                strength == DENY_CERTAIN && !acl_set_has_password(found->set, found->name);
            add_subject(found, k->subject, is_certain ? RELATION_CERTAIN : RELATION_POSSIBLE);
        }
    }
    return is_found;
}

/* Those of the groups that a claim with so little detail cannot rule out. */
static void add_unknown_groups(struct candidates *found, enum group_detail shown)
{
    for (size_t l = 0; l < levels_of(found->set); l++)
        for (const struct subject *s = found->set->levels[l]->denied_groups; s != NULL;
             s = s->next_denied_group)
            if (shown == GROUP_DETAIL_NONE ||
                group_detail_of(s->rules->binding->principal) == GROUP_DETAIL_PATH)
                add_subject(found, s, RELATION_POSSIBLE);
}

/* `relation` is that of the rules that have exactly this name. */
static void add_name(struct candidates *found, struct slice name, enum relation relation)
{
    size_t longest_bytes = 0;
    bool is_group = group_is_principal(name) || group_parts_of(name).n > 0;
    for (size_t l = 0; l < levels_of(found->set); l++) {
        const struct level *level = found->set->levels[l];
        add_subject(found, find_subject(level, name), relation);
        if (level->longest_denied_bytes[is_group] > longest_bytes)
            longest_bytes = level->longest_denied_bytes[is_group];
    }
    found->name = name;
    if (longest_bytes > 0) deny_probe(name, longest_bytes, add_denies_of_key, found);
}

static void add_entry(struct candidates *found, struct slice entry, bool may_allow)
{
    enum group_detail detail = group_detail_of(entry);
    if (detail > found->shown) found->shown = detail;
    if (slice_equal_text(entry, GROUPS_UNKNOWN))
        add_unknown_groups(found, GROUP_DETAIL_NONE);
    else
        add_name(found, entry,
                 may_allow && group_is_membership(entry) ? RELATION_MEMBER : RELATION_CERTAIN);
}

bool acl_set_may_name(const struct acl_set *set, struct slice name, bool is_deny_only)
{
    struct candidates found = { .set = set };
    add_entry(&found, name, !is_deny_only);
    return found.is_any_named;
}

static void candidates_init(struct candidates *found, const struct acl_set *set,
                            const struct acl_query *query)
{
    ASSERT(query->resource_type >= ACL_RESOURCE_TOPIC && query->resource_type < ACL_RESOURCE_END);
    ASSERT(query->operation > ACL_OP_ALL && query->operation < ACL_OP_END);
    found->set = set;
    found->query = query;
    found->at = found->few;
    found->n = 0;
    found->shown = GROUP_DETAIL_NONE;
    found->capacity = FEW_CANDIDATES;
    found->skips_possible = found->has_skipped = false;
}

static void add_caller(struct candidates *found)
{
    const struct acl_set *set = found->set;
    const struct acl_query *query = found->query;
    if (query->principal.n == 0) return;
    char storage[PRINCIPAL_TEXT_SIZE];
    struct slice former = distinguished_name_former(query->principal, storage);
    bool is_shared =
        group_is_principal(query->principal) || slice_equal_text(query->principal, ACL_ANY_USER);
    add_name(found, query->principal, is_shared ? RELATION_MEMBER : RELATION_OWN);
    if (former.n > 0) add_name(found, former, RELATION_OWN);
    for (size_t l = 0; l < levels_of(set); l++)
        add_subject(found, set->levels[l]->any_user, RELATION_MEMBER);
    for (size_t g = 0; g < query->groups_n; g++) add_entry(found, query->groups[g], true);
    for (struct slice rest = query->restrictions.names; rest.n > 0;)
        add_entry(found, acl_restrictions_next(&rest), false);
    if (query->restrictions.are_groups_unknown)
        add_unknown_groups(found, GROUP_DETAIL_NONE);
    else if (found->shown == GROUP_DETAIL_NAME)
        add_unknown_groups(found, GROUP_DETAIL_NAME);
}

static void find_candidates(const struct acl_set *set, const struct acl_query *query,
                            struct candidates *found)
{
    candidates_init(found, set, query);
    add_caller(found);
}

/* The first Deny stays the deciding rule. Until then, the first Allow does. */
static void overrule(struct acl_decision *decision, const struct acl_binding *rule, bool allows)
{
    if (decision->rule == NULL || (decision->is_allowed && !allows))
        *decision = (struct acl_decision){ .is_allowed = allows, .rule = rule };
}

static void weigh(const struct pattern *pattern, enum acl_operation operation,
                  struct acl_decision *decision)
{
    for (size_t i = 0; pattern != NULL && i < pattern->rules_n; i++) {
        const struct rule *rule = &pattern->rules[i];
        if (rule->operations & (1U << operation)) overrule(decision, rule->binding, rule->allows);
    }
}

static const struct pattern *last_at_or_before(const struct pattern_list *list, struct slice name)
{
    size_t low = 0, high = list->n;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (slice_compare(list->at[middle].name, name) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 ? &list->at[low - 1] : NULL;
}

static struct acl_decision decide_in(const struct pattern_list *list, enum acl_operation operation,
                                     struct slice name, enum acl_pattern_type meaning)
{
    struct acl_decision decision = { .is_allowed = false };
    const struct pattern *last = last_at_or_before(list, name);
    if (meaning == ACL_PATTERN_LITERAL && last != NULL && !last->is_prefixed &&
        slice_equal(last->name, name))
        weigh(last, operation, &decision);
    for (const struct pattern *p = longest_prefix(last, name); p != NULL; p = p->prefix)
        weigh(p, operation, &decision);
    weigh(list->wildcard, operation, &decision);
    return decision;
}

/* With ACL_PATTERN_PREFIXED, `name` stands for some unnamed resource that begins with it. */
static struct acl_decision decide(const struct candidates *found, enum acl_operation operation,
                                  struct slice name, enum acl_pattern_type meaning)
{
    struct acl_decision decision = { .is_allowed = false };
    const struct acl_binding *presumed = NULL;
    bool has_own_allow = false;
    for (const struct candidate *c = found->at; c < found->at + found->n; c++) {
        struct acl_decision one = decide_in(c->list, operation, name, meaning);
        if (one.rule == NULL || (one.is_allowed && c->relation >= RELATION_CERTAIN)) continue;
        has_own_allow |= one.is_allowed && c->relation == RELATION_OWN;
        if (c->relation == RELATION_POSSIBLE)
            presumed = one.rule;
        else
            overrule(&decision, one.rule, one.is_allowed);
    }
    if (presumed != NULL && !has_own_allow && (decision.is_allowed || decision.rule == NULL))
        return (struct acl_decision){ .rule = presumed, .is_presumed = true };
    decision.is_own = decision.is_allowed && has_own_allow;
    return decision;
}

/* ---- a run of decisions ----
 *
 * A run finds its candidates once, because a string of groups takes long to search. A decision visits each
 * candidate, and a token can have thousands. Once a run has visited as many as the set has bindings, its
 * candidates are merged into one list for each relation, which costs about as much. */

struct acl_memo {
    struct candidates found[RESOURCE_TYPES]; /* `at` is NULL until they are needed */
    size_t visited_n[RESOURCE_TYPES];
    struct level *merged[RESOURCE_TYPES]; /* only its rules and patterns; NULL until then */
    struct scope by_relation[RELATIONS];
};

struct acl_memo *acl_memo_new(void)
{
    return zeroed(0, sizeof(struct acl_memo));
}

void acl_memo_clear(struct acl_memo *memo)
{
    for (size_t type = 0; type < RESOURCE_TYPES; type++) {
        if (memo->merged[type] != NULL) acl_level_free(memo->merged[type]);
        memo->merged[type] = NULL;
        candidates_close(&memo->found[type]);
        memo->found[type].at = NULL;
        memo->visited_n[type] = 0;
    }
}

void acl_memo_free(struct acl_memo *memo)
{
    acl_memo_clear(memo);
    free(memo);
}

static int compare_candidates(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    uintptr_t of_a = (uintptr_t)a->list, of_b = (uintptr_t)b->list;
    return a->relation != b->relation ? (int)a->relation - (int)b->relation
                                      : (of_a > of_b) - (of_a < of_b);
}

static int compare_rules_by_binding(const void *a, const void *b)
{
    return acl_compare_bindings(((const struct rule *)a)->binding,
                                ((const struct rule *)b)->binding);
}

/* Returns the number of rules of the sorted candidates with that relation. `out` may be NULL. */
static size_t gather_rules(const struct candidates *found, enum relation relation, struct rule *out)
{
    size_t n = 0;
    for (const struct candidate *c = found->at; c < found->at + found->n; c++) {
        if (c->relation != relation || (c > found->at && compare_candidates(c - 1, c) == 0))
            continue;
        for (size_t k = 0; k < c->list->n; n += c->list->at[k++].rules_n)
            if (out != NULL)
                memcpy(out + n, c->list->at[k].rules, c->list->at[k].rules_n * sizeof *out);
    }
    return n;
}

/* Drops each rule that adds no operation to those of its pattern. */
static void index_merged(struct level *level, struct scope *scope, struct rule *rules, size_t n)
{
    struct pattern *pattern = NULL;
    uint16_t covered[2] = { 0 };
    qsort(rules, n, sizeof *rules, compare_rules_by_binding);
    for (struct rule *from = rules, *to = rules; from < rules + n; from++) {
        *to = *from;
        if (pattern == NULL || acl_compare_patterns(pattern->rules->binding, to->binding) != 0) {
            pattern = acl_level_add_pattern(level, scope, to);
            covered[false] = covered[true] = 0;
        } else if ((to->operations & ~covered[to->allows]) == 0) {
            continue;
        }
        covered[to->allows] |= to->operations;
        pattern->rules_n++;
        to++;
    }
}

static void merge_candidates(struct acl_memo *memo, struct candidates *found, size_t type)
{
    size_t count = 0;
    qsort(found->at, found->n, sizeof *found->at, compare_candidates);
    for (enum relation r = 0; r < RELATIONS; r++) count += gather_rules(found, r, NULL);
    struct level *level = memo->merged[type] = zeroed(0, sizeof *level);
    struct rule *next = level->rules = zeroed(count, sizeof *level->rules);
    level->patterns = zeroed(count, sizeof *level->patterns);
    for (enum relation r = 0; r < RELATIONS; r++) {
        size_t n = gather_rules(found, r, next);
        memo->by_relation[r].by_type[type] = (struct pattern_list){ .n = 0 };
        index_merged(level, &memo->by_relation[r], next, n);
        next += n;
    }
}

static const struct candidates *recall_candidates(struct acl_memo *memo, const struct acl_set *set,
                                                  const struct acl_query *query)
{
    size_t type = query->resource_type - ACL_RESOURCE_TOPIC;
    ASSERT(type < RESOURCE_TYPES);
    struct candidates *found = &memo->found[type];
    if (found->at == NULL) find_candidates(set, query, found);
    memo->visited_n[type] += found->n;
    if (found->n <= FEW_CANDIDATES || memo->visited_n[type] <= acl_set_count(set)) return found;
    ASSERT(memo->merged[type] == NULL);
    merge_candidates(memo, found, type);
    candidates_close(found);
    candidates_init(found, set, query);
    for (enum relation r = 0; r < RELATIONS; r++) add_scope_of(found, &memo->by_relation[r], r);
    return found;
}

/* ---- one resource, or all of a type ---- */

static struct acl_decision decide_by_name(struct acl_memo *memo, const struct acl_set *set,
                                          const struct acl_query *query)
{
    if (memo != NULL)
        return decide(recall_candidates(memo, set, query), query->operation, query->resource_name,
                      ACL_PATTERN_LITERAL);
    /* The Denies of any number of namesakes cost nothing for a user with an Allow of its own. */
    struct candidates found;
    candidates_init(&found, set, query);
    found.skips_possible = true;
    add_caller(&found);
    struct acl_decision decision =
        decide(&found, query->operation, query->resource_name, ACL_PATTERN_LITERAL);
    candidates_close(&found);
    if (!found.has_skipped || decision.is_own) return decision;
    find_candidates(set, query, &found);
    decision = decide(&found, query->operation, query->resource_name, ACL_PATTERN_LITERAL);
    candidates_close(&found);
    return decision;
}

/* The topic whose messages the request can reach through its resource; empty for most. Any consumer may give
 * its group such a name, and a request that reads or describes a group has its topics checked anyway. */
static struct slice topic_behind(const struct acl_query *q)
{
    if (q->resource_type == ACL_RESOURCE_TOPIC)
        return queue_name_before(q->resource_name, SQS_STAGING_SUFFIX);
    if (q->resource_type != ACL_RESOURCE_GROUP || q->operation == ACL_OP_READ ||
        q->operation == ACL_OP_DESCRIBE)
        return SLICE_NULL;
    struct slice queue = queue_name_before(q->resource_name, SQS_GROUP_SUFFIX);
    if (queue.n == 0) queue = queue_name_before(q->resource_name, FEED_GROUP_SUFFIX);
    return queue.n > 0 ? queue : queue_name_before(q->resource_name, REDRIVE_GROUP_SUFFIX);
}

struct acl_decision acl_memo_decide(struct acl_memo *memo, const struct acl_set *set,
                                    const struct acl_query *query)
{
    struct acl_query q = *query;
    /* A deleted topic's copy is for administrators, who could grant themselves any permission. */
    if (q.resource_type == ACL_RESOURCE_TOPIC && kept_name_original(q.resource_name).n > 0) {
        q.operation = ACL_OP_ALTER;
        q.resource_type = ACL_RESOURCE_CLUSTER;
        q.resource_name = slice_of_text(ACL_CLUSTER_NAME);
    }
    struct acl_decision decision = decide_by_name(memo, set, &q);
    q.resource_name = topic_behind(&q);
    if (!decision.is_allowed || q.resource_name.n == 0) return decision;
    q.resource_type = ACL_RESOURCE_TOPIC;
    struct acl_decision behind = decide_by_name(memo, set, &q);
    return acl_denies_onward(decision, behind) ? behind : decision;
}

struct acl_decision acl_set_decide(const struct acl_set *set, const struct acl_query *query)
{
    return acl_memo_decide(NULL, set, query);
}

struct acl_decision acl_set_decide_any(const struct acl_set *set, const struct acl_query *query)
{
    struct candidates found;
    find_candidates(set, query, &found);
    /* Only the wildcard applies to the empty prefix, and it settles the question either way, unless
     * the user's own Allow may lift its Deny. */
    struct acl_decision decision =
        decide(&found, query->operation, slice_of_text(""), ACL_PATTERN_PREFIXED);
    for (size_t i = 0; i < found.n; i++) {
        for (size_t k = 0;
             (decision.rule == NULL || decision.is_presumed) && k < found.at[i].list->n; k++) {
            const struct pattern *p = &found.at[i].list->at[k];
            struct acl_decision own = { .is_allowed = false };
            weigh(p, query->operation, &own);
            if (!own.is_allowed) continue;
            own = decide(&found, query->operation, p->name, p->rules->binding->pattern_type);
            if (own.is_allowed) decision = own;
        }
    }
    candidates_close(&found);
    return decision;
}

struct acl_decision acl_set_decide_every(const struct acl_set *set, const struct acl_query *query)
{
    struct candidates found;
    find_candidates(set, query, &found);
    struct slice prefix = query->resource_name.n > 0 ? query->resource_name : slice_of_text("");
    struct acl_decision decision = decide(&found, query->operation, prefix, ACL_PATTERN_PREFIXED);
    for (size_t i = 0; i < found.n; i++) {
        for (size_t k = 0; decision.is_allowed && k < found.at[i].list->n; k++) {
            const struct pattern *p = &found.at[i].list->at[k];
            if (!slice_starts_with(p->name, prefix)) continue;
            struct acl_decision there = decision;
            weigh(p, query->operation, &there);
            if (!there.is_allowed && found.at[i].relation == RELATION_POSSIBLE)
                there = decide(&found, query->operation, p->name, p->rules->binding->pattern_type);
            if (!there.is_allowed) decision = there;
        }
    }
    candidates_close(&found);
    return decision;
}

/* Among the Allows of `query` and the Denies of `other` that apply to such a resource, the narrowest
 * has a pattern that stands for such a resource too. So it suffices to try those patterns. */
struct acl_decision acl_set_decide_wherever(const struct acl_set *set,
                                            const struct acl_query *query,
                                            const struct acl_query *other)
{
    struct candidates found[2];
    struct acl_decision decision = { .is_allowed = true };
    find_candidates(set, query, &found[0]);
    find_candidates(set, other, &found[1]);
    for (const struct candidates *of = found; of < found + 2; of++) {
        for (size_t i = 0; i < of->n; i++) {
            for (size_t k = 0; decision.is_allowed && k < of->at[i].list->n; k++) {
                const struct pattern *p = &of->at[i].list->at[k];
                struct acl_decision own = { .is_allowed = false };
                weigh(p, query->operation, &own);
                if (own.rule == NULL || own.is_allowed != (of == found)) continue;
                bool is_wildcard = p == of->at[i].list->wildcard;
                struct slice name = is_wildcard ? slice_of_text("") : p->name;
                enum acl_pattern_type meaning =
                    is_wildcard ? ACL_PATTERN_PREFIXED : p->rules->binding->pattern_type;
                if (decide(&found[0], query->operation, name, meaning).is_allowed)
                    decision = decide(&found[1], query->operation, name, meaning);
            }
        }
    }
    candidates_close(&found[0]);
    candidates_close(&found[1]);
    return decision;
}
