/* The index of a set of ACLs.
 *
 * Bindings are grouped into scopes, one for each principal and host that they name. A query visits
 * those of its principal, that principal's former spelling, User:* and its groups, each with its address
 * or *. It also visits the Denies that share a key with one of its names (deny_match.h). Hash tables
 * find them. find_candidates is the only place that matches callers with principals.
 *
 * Within a scope, the patterns of each resource type are sorted by name, and each points to the
 * longest prefixed pattern that its own name begins with. Every name that sorts between a prefix
 * and a resource's name begins with that prefix. So one binary search, followed by those pointers,
 * finds all patterns that apply to the resource.
 *
 * Such an index cannot grow, so a set has a few of them, called levels, and a query visits each. New
 * bindings form a new level, together with the last levels unless those are much larger. A binding is
 * thus sorted once, and merged and indexed a logarithmic number of times. A removed binding stays in
 * its level without any operation, until half of that level has been removed. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/kept_name.h"
#include "common/base/queue_names.h"
#include "common/security/acl.h"
#include "common/security/deny_match.h"
#include "common/security/distinguished_name.h"
#include "common/security/group_list.h"

/* What a decision needs of a binding, so that it does not have to load the binding itself. */
struct rule {
    struct acl_binding *binding;
    uint16_t operations; /* bit 1 << operation for each one that it allows or denies */
    bool allows;
    bool is_any_host;
    struct env_ip host; /* zero if is_any_host */
};

/* The rules of one scope that share a resource pattern. */
struct pattern {
    struct slice name;
    bool is_prefixed;
    const struct pattern *prefix; /* NULL if no prefixed pattern begins this name */
    const struct rule *rules;
    size_t rules_n;
};

struct pattern_list {
    const struct pattern *at; /* by name; a prefixed pattern precedes the literal one of its name */
    size_t n;
    const struct pattern *wildcard; /* the literal "*" among them, or NULL */
};

enum { RESOURCE_TYPES = ACL_RESOURCE_END - ACL_RESOURCE_TOPIC };

struct scope {
    struct env_ip host;
    struct pattern_list by_type[RESOURCE_TYPES];
    UT_hash_handle hh;
};

struct subject {
    struct scope *any_host; /* may be NULL */
    struct scope *by_host;
    UT_hash_handle hh; /* keyed by the principal */
    bool has_deny, denies_group, denies_path;
    const struct subject *next_denied_group;
};

/* A key of a subject that has a Deny. */
struct indexed_key {
    struct deny_key key;
    const struct subject *subject;
    struct indexed_key *same;  /* the next one with this hash; only the first is in the table */
    struct indexed_key *older; /* links all of a level */
    UT_hash_handle hh;
};

struct level {
    struct acl_binding *bindings;
    uint32_t *rule_of; /* by binding: its position in `rules` */
    size_t count, removed_n;
    uint8_t *texts; /* the bytes of every slice in bindings */
    struct rule *rules;
    struct pattern *patterns;
    struct scope *scopes;
    struct subject *subjects;
    size_t patterns_n, scopes_n, subjects_n;
    struct subject *by_principal;
    const struct subject *any_user, *denied_groups;
    struct indexed_key *by_key, *newest_key;
    size_t longest_denied_bytes[2]; /* among the users and among the groups that have keys */
};

struct acl_set {
    struct level *levels[ACL_SET_LEVELS_MAX]; /* the oldest and largest first */
    size_t levels_n;
    uint64_t indexed_total, changes;
};

enum {
    FEW_CANDIDATES = 16,
    /* A level is left alone if it has more than LEVEL_BINDINGS_MIN, and more than LEVEL_RATIO times
     * the bindings of the new one. */
    LEVEL_BINDINGS_MIN = 32,
    LEVEL_RATIO = 8,
};

static bool begins_with(struct slice name, struct slice prefix)
{
    return name.n >= prefix.n && slice_equal(slice_of(name.at, prefix.n), prefix);
}

/* ---- building ---- */

static int compare_patterns(const struct acl_binding *a, const struct acl_binding *b)
{
    int order = (int)a->resource_type - (int)b->resource_type;
    if (order == 0) order = slice_compare(a->resource_name, b->resource_name);
    return order != 0 ? order : (int)b->pattern_type - (int)a->pattern_type;
}

static int compare_bindings(const void *left, const void *right)
{
    const struct acl_binding *a = left, *b = right;
    int order = compare_patterns(a, b);
    if (order == 0) order = slice_compare(a->principal, b->principal);
    if (order == 0) order = slice_compare(a->host, b->host);
    if (order == 0) order = (int)a->operation - (int)b->operation;
    return order != 0 ? order : (int)a->permission - (int)b->permission;
}

static int compare_scopes(const struct rule *a, const struct rule *b)
{
    int order = slice_compare(a->binding->principal, b->binding->principal);
    if (order == 0) order = (int)b->is_any_host - (int)a->is_any_host;
    return order != 0 ? order : memcmp(&a->host, &b->host, sizeof a->host);
}

/* The bindings are sorted by pattern already, so their addresses give the order within a scope. */
static int compare_rules(const void *left, const void *right)
{
    const struct rule *a = left, *b = right;
    int order = compare_scopes(a, b);
    return order != 0 ? order : (a->binding > b->binding) - (a->binding < b->binding);
}

static void *zeroed(size_t count, size_t size)
{
    void *memory = calloc(count + 1, size);
    ASSERT(memory != NULL);
    return memory;
}

static struct level *level_new(size_t count)
{
    struct level *level = calloc(1, sizeof *level);
    ASSERT(level != NULL);
    level->count = count;
    level->bindings = zeroed(count, sizeof *level->bindings);
    level->rules = zeroed(count, sizeof *level->rules);
    level->rule_of = zeroed(count, sizeof *level->rule_of);
    return level;
}

static void sort_bindings(struct level *level, const struct acl_binding *bindings)
{
    for (size_t i = 0; i < level->count; i++) level->bindings[i] = bindings[i];
    qsort(level->bindings, level->count, sizeof *level->bindings, compare_bindings);
}

static void sort_rules(struct level *level)
{
    for (size_t i = 0; i < level->count; i++) {
        struct rule *rule = &level->rules[i];
        struct env_ip host;
        rule->binding = &level->bindings[i];
        rule->operations = acl_binding_operations(rule->binding);
        rule->allows = rule->binding->permission == ACL_PERMISSION_ALLOW;
        rule->is_any_host = !acl_host_parse(rule->binding->host, &host);
        if (!rule->is_any_host) rule->host = host;
    }
    qsort(level->rules, level->count, sizeof *level->rules, compare_rules);
}

static void link_rules(struct level *level)
{
    for (uint32_t i = 0; i < level->count; i++)
        level->rule_of[level->rules[i].binding - level->bindings] = i;
}

/* A level without an index, whose texts still belong to the caller. */
static struct level *level_sorted(const struct acl_binding *bindings, size_t count)
{
    struct level *level = level_new(count);
    sort_bindings(level, bindings);
    sort_rules(level);
    link_rules(level);
    return level;
}

/* Shares the bytes of `previous` if they are the same. */
static void copy_text(struct slice *text, struct slice previous, uint8_t **to)
{
    if (slice_equal(*text, previous)) {
        *text = previous;
        return;
    }
    memcpy(*to, text->at, text->n);
    text->at = *to;
    *to += text->n;
}

/* In the order of the rules, so that the texts that one decision compares are close together. */
static void copy_texts(struct level *level)
{
    size_t text_bytes = 0;
    for (size_t i = 0; i < level->count; i++) {
        const struct acl_binding *b = &level->bindings[i];
        text_bytes += b->principal.n + b->host.n + b->resource_name.n;
    }
    uint8_t *next = level->texts = zeroed(text_bytes, 1);
    struct acl_binding previous = { .principal = SLICE_NULL };
    for (size_t i = 0; i < level->count; i++) {
        struct acl_binding *b = level->rules[i].binding;
        copy_text(&b->principal, previous.principal, &next);
        copy_text(&b->host, previous.host, &next);
        copy_text(&b->resource_name, previous.resource_name, &next);
        previous = *b;
    }
}

static struct scope *add_scope(struct level *level, const struct rule *rule)
{
    struct slice principal = rule->binding->principal;
    struct subject *subject;
    HASH_FIND(hh, level->by_principal, principal.at, principal.n, subject);
    if (subject == NULL) {
        subject = &level->subjects[level->subjects_n++];
        HASH_ADD_KEYPTR(hh, level->by_principal, principal.at, principal.n, subject);
        if (slice_equal_text(principal, ACL_ANY_USER)) level->any_user = subject;
    }
    struct scope *scope = &level->scopes[level->scopes_n++];
    scope->host = rule->host;
    if (rule->is_any_host)
        subject->any_host = scope;
    else
        HASH_ADD(hh, subject->by_host, host, sizeof scope->host, scope);
    return scope;
}

/* The longest prefixed pattern that begins `name`, given the last pattern that sorts before it. */
static const struct pattern *longest_prefix(const struct pattern *before, struct slice name)
{
    while (before != NULL && !(before->is_prefixed && begins_with(name, before->name)))
        before = before->prefix;
    return before;
}

static struct pattern *add_pattern(struct level *level, struct scope *scope,
                                   const struct rule *rule)
{
    const struct acl_binding *binding = rule->binding;
    struct pattern_list *list = &scope->by_type[binding->resource_type - ACL_RESOURCE_TOPIC];
    struct pattern *pattern = &level->patterns[level->patterns_n++];
    *pattern = (struct pattern){
        .name = binding->resource_name,
        .is_prefixed = binding->pattern_type == ACL_PATTERN_PREFIXED,
        .prefix = list->n > 0 ? longest_prefix(pattern - 1, binding->resource_name) : NULL,
        .rules = rule,
    };
    if (list->n++ == 0) list->at = pattern;
    if (!pattern->is_prefixed && slice_equal_text(pattern->name, ACL_WILDCARD))
        list->wildcard = pattern;
    return pattern;
}

static bool begins_scope(const struct level *level, size_t i)
{
    return i == 0 || compare_scopes(&level->rules[i - 1], &level->rules[i]) != 0;
}

static struct indexed_key *find_key(const struct level *level, uint64_t hash)
{
    struct indexed_key *found;
    HASH_FIND_BYHASHVALUE(hh, level->by_key, &hash, sizeof hash, (unsigned)(hash >> 32), found);
    return found;
}

/* The rules are sorted by principal, so the key is one of the last subject. */
static void add_key(void *arg, const struct deny_key *key)
{
    struct level *level = arg;
    struct subject *subject = &level->subjects[level->subjects_n - 1];
    struct indexed_key *first = find_key(level, key->hash), *added = malloc(sizeof *added);
    ASSERT(added != NULL);
    *added = (struct indexed_key){ *key, subject, .older = level->newest_key };
    subject->denies_group |= key->is_group;
    subject->denies_path |= (key->qualifiers & DENY_FROM_ROOT) != 0;
    if (subject->hh.keylen > level->longest_denied_bytes[key->is_group])
        level->longest_denied_bytes[key->is_group] = subject->hh.keylen;
    level->newest_key = added;
    if (first == NULL) {
        HASH_ADD_BYHASHVALUE(hh, level->by_key, key.hash, sizeof key->hash,
                             (unsigned)(key->hash >> 32), added);
    } else {
        added->same = first->same;
        first->same = added;
    }
}

static void index_deny(struct level *level, struct slice principal)
{
    struct subject *subject = &level->subjects[level->subjects_n - 1];
    if (subject->has_deny) return;
    subject->has_deny = true;
    subject->denies_group = group_is_principal(principal);
    deny_keys_of_rule(principal, add_key, level);
    if (!subject->denies_group) return;
    subject->next_denied_group = level->denied_groups;
    level->denied_groups = subject;
}

static void build_index(struct level *level)
{
    size_t scopes_n = 0;
    for (size_t i = 0; i < level->count; i++) scopes_n += begins_scope(level, i);
    level->scopes = zeroed(scopes_n, sizeof *level->scopes);
    level->subjects = zeroed(scopes_n, sizeof *level->subjects);
    level->patterns = zeroed(level->count, sizeof *level->patterns);
    struct scope *scope = NULL;
    struct pattern *pattern = NULL;
    for (size_t i = 0; i < level->count; i++) {
        const struct rule *rule = &level->rules[i];
        if (scope == NULL || begins_scope(level, i)) {
            scope = add_scope(level, rule);
            pattern = NULL;
        }
        if (pattern == NULL || compare_patterns(pattern->rules->binding, rule->binding) != 0)
            pattern = add_pattern(level, scope, rule);
        pattern->rules_n++;
        if (!rule->allows) index_deny(level, rule->binding->principal);
    }
}

static void level_free(struct level *level)
{
    for (size_t i = 0; i < level->subjects_n; i++) HASH_CLEAR(hh, level->subjects[i].by_host);
    HASH_CLEAR(hh, level->by_principal);
    HASH_CLEAR(hh, level->by_key);
    for (struct indexed_key *key = level->newest_key, *older; key != NULL; key = older) {
        older = key->older;
        free(key);
    }
    free(level->subjects);
    free(level->scopes);
    free(level->patterns);
    free(level->rules);
    free(level->texts);
    free(level->rule_of);
    free(level->bindings);
    free(level);
}

/* ---- changing ---- */

static bool is_removed(const struct level *level, size_t i)
{
    return level->rules[level->rule_of[i]].operations == 0;
}

/* Points each rule of the two levels to the copy of its binding. */
static void merge_bindings(struct level *merged, struct level *a, struct level *b)
{
    for (size_t i = 0, k = 0, n = 0; i < a->count || k < b->count;) {
        bool a_is_next = k == b->count ||
                         (i < a->count && compare_bindings(&a->bindings[i], &b->bindings[k]) < 0);
        struct level *from = a_is_next ? a : b;
        size_t at = a_is_next ? i++ : k++;
        if (is_removed(from, at)) continue;
        merged->bindings[n] = from->bindings[at];
        from->rules[from->rule_of[at]].binding = &merged->bindings[n++];
    }
}

static const struct rule *next_rule(const struct level *level, size_t *at)
{
    while (*at < level->count && level->rules[*at].operations == 0) ++*at;
    return *at < level->count ? &level->rules[*at] : NULL;
}

static void merge_rules(struct level *merged, const struct level *a, const struct level *b)
{
    for (size_t i = 0, k = 0, n = 0; n < merged->count; n++) {
        const struct rule *of_a = next_rule(a, &i), *of_b = next_rule(b, &k);
        bool a_is_next = of_b == NULL || (of_a != NULL && compare_rules(of_a, of_b) < 0);
        merged->rules[n] = a_is_next ? a->rules[i++] : b->rules[k++];
    }
}

/* The result has no index, and borrows the texts of both levels. They are of no other use afterwards. */
static struct level *level_merged(struct level *a, struct level *b)
{
    struct level *merged = level_new(a->count - a->removed_n + b->count - b->removed_n);
    merge_bindings(merged, a, b);
    merge_rules(merged, a, b);
    link_rules(merged);
    return merged;
}

/* Replaces the levels from `first` on by one, which also gets the added bindings. */
static void merge_levels(struct acl_set *set, size_t first, const struct acl_binding *added,
                         size_t added_n)
{
    struct level *merged = level_sorted(added, added_n);
    for (size_t l = set->levels_n; l > first; l--) {
        struct level *smaller = merged;
        merged = level_merged(set->levels[l - 1], smaller);
        level_free(smaller);
    }
    copy_texts(merged);
    build_index(merged);
    while (set->levels_n > first) level_free(set->levels[--set->levels_n]);
    set->indexed_total += merged->count;
    if (merged->count > 0)
        set->levels[set->levels_n++] = merged;
    else
        level_free(merged);
}

void acl_set_add(struct acl_set *set, const struct acl_binding *bindings, size_t count)
{
    if (count == 0) return;
    set->changes++;
    size_t first = set->levels_n;
    for (size_t merged_n = count; first > 0; merged_n += set->levels[--first]->count) {
        size_t n = set->levels[first - 1]->count;
        if (first < ACL_SET_LEVELS_MAX && n > LEVEL_BINDINGS_MIN && n > LEVEL_RATIO * merged_n)
            break;
    }
    merge_levels(set, first, bindings, count);
}

/* How many of the level's bindings come before the key. */
static size_t count_before(const struct level *level, const struct acl_binding *key)
{
    size_t low = 0, high = level->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (compare_bindings(&level->bindings[middle], key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void acl_set_remove(struct acl_set *set, const struct acl_binding *binding)
{
    set->changes++;
    for (size_t l = 0; l < set->levels_n; l++) {
        struct level *level = set->levels[l];
        size_t i = count_before(level, binding);
        if (i == level->count || compare_bindings(&level->bindings[i], binding) != 0 ||
            is_removed(level, i))
            continue;
        level->rules[level->rule_of[i]].operations = 0;
        if (++level->removed_n > level->count / 2) merge_levels(set, l, NULL, 0);
        return;
    }
    UNREACHABLE();
}

enum status acl_set_new(const struct acl_binding *bindings, size_t count, struct acl_set **out,
                        struct err *err)
{
    for (size_t i = 0; i < count; i++) {
        if (acl_binding_check(&bindings[i], err) == STATUS_OK) continue;
        err_wrap(err, "ACL %zu", i + 1);
        return STATUS_INVALID;
    }
    *out = calloc(1, sizeof **out);
    ASSERT(*out != NULL);
    acl_set_add(*out, bindings, count);
    return STATUS_OK;
}

void acl_set_free(struct acl_set *set)
{
    if (set == NULL) return;
    for (size_t l = 0; l < set->levels_n; l++) level_free(set->levels[l]);
    free(set);
}

uint64_t acl_set_indexed_total(const struct acl_set *set)
{
    return set->indexed_total;
}

uint64_t acl_set_changes(const struct acl_set *set)
{
    return set != NULL ? set->changes : 0;
}

/* ---- listing ---- */

static size_t levels_of(const struct acl_set *set)
{
    return set != NULL ? set->levels_n : 0;
}

size_t acl_set_count(const struct acl_set *set)
{
    size_t count = 0;
    for (size_t l = 0; l < levels_of(set); l++)
        count += set->levels[l]->count - set->levels[l]->removed_n;
    return count;
}

struct acl_cursor acl_set_select(const struct acl_set *set, const struct acl_filter *filter)
{
    struct acl_cursor cursor = { .set = set, .filter = filter };
    bool has_one_name = filter->resource_type != ACL_RESOURCE_ANY &&
                        !slice_is_null(filter->resource_name) &&
                        filter->pattern_type != ACL_PATTERN_MATCH;
    /* Higher pattern types come first, so these two enclose all bindings of that name. */
    struct acl_binding first = { filter->resource_type, filter->resource_name,
                                 .pattern_type = ACL_PATTERN_END };
    struct acl_binding last = { filter->resource_type, filter->resource_name,
                                .pattern_type = ACL_PATTERN_ANY };
    for (size_t l = 0; l < levels_of(set); l++) {
        cursor.at[l] = has_one_name ? count_before(set->levels[l], &first) : 0;
        cursor.end[l] = has_one_name ? count_before(set->levels[l], &last) : set->levels[l]->count;
    }
    return cursor;
}

static const struct acl_binding *next_in_level(struct acl_cursor *cursor, size_t l)
{
    const struct level *level = cursor->set->levels[l];
    for (size_t *at = &cursor->at[l]; *at < cursor->end[l]; ++*at)
        if (acl_filter_matches(cursor->filter, &level->bindings[*at]) && !is_removed(level, *at))
            return &level->bindings[*at];
    return NULL;
}

const struct acl_binding *acl_cursor_next(struct acl_cursor *cursor)
{
    const struct acl_binding *first = NULL;
    size_t first_level = 0;
    for (size_t l = 0; l < levels_of(cursor->set); l++) {
        const struct acl_binding *next = next_in_level(cursor, l);
        if (next == NULL || (first != NULL && compare_bindings(first, next) <= 0)) continue;
        first = next;
        first_level = l;
    }
    if (first != NULL) cursor->at[first_level]++;
    return first;
}

size_t acl_set_count_matches(const struct acl_set *set, const struct acl_filter *filter)
{
    size_t count = 0;
    struct acl_cursor cursor = acl_set_select(set, filter);
    while (acl_cursor_next(&cursor) != NULL) count++;
    return count;
}

/* ---- deciding ---- */

/* How the principal of some rules relates to the caller. */
enum relation {
    RELATION_OWN,      /* it is that very user */
    RELATION_MEMBER,   /* it is User:* or one of the caller's groups */
    RELATION_POSSIBLE, /* the caller may be meant, so only the Denies apply */
    RELATION_PRESUMED, /* likewise, unless an Allow of RELATION_OWN applies */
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
    bool is_any_named;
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
    if (subject == NULL || (relation >= RELATION_POSSIBLE && !subject->has_deny)) return;
    found->is_any_named = true;
    if (found->query == NULL) return;
    const struct scope *of_host;
    HASH_FIND(hh, subject->by_host, &found->query->host, sizeof found->query->host, of_host);
    add_scope_of(found, of_host, relation);
    add_scope_of(found, subject->any_host, relation);
}

static void add_denies_of_key(void *arg, const struct deny_key *key)
{
    struct candidates *found = arg;
    for (size_t l = 0; l < levels_of(found->set); l++)
        for (const struct indexed_key *k = find_key(found->set->levels[l], key->hash); k != NULL;
             k = k->same)
            if (deny_key_binds(&k->key, key)) add_subject(found, k->subject, RELATION_POSSIBLE);
}

/* Those of the groups that a claim with so little detail cannot rule out. */
static void add_presumed_denies(struct candidates *found, enum group_detail shown)
{
    for (size_t l = 0; l < levels_of(found->set); l++)
        for (const struct subject *s = found->set->levels[l]->denied_groups; s != NULL;
             s = s->next_denied_group)
            if (shown == GROUP_DETAIL_NONE || s->denies_path)
                add_subject(found, s, RELATION_PRESUMED);
}

/* `relation` is that of the rules that have exactly this name. */
static void add_name(struct candidates *found, struct slice name, enum relation relation)
{
    size_t longest_bytes = 0;
    bool is_group = group_is_principal(name) || group_parts_of(name).n > 0;
    for (size_t l = 0; l < levels_of(found->set); l++) {
        const struct level *level = found->set->levels[l];
        const struct subject *subject;
        HASH_FIND(hh, level->by_principal, name.at, name.n, subject);
        add_subject(found, subject, relation);
        if (level->longest_denied_bytes[is_group] > longest_bytes)
            longest_bytes = level->longest_denied_bytes[is_group];
    }
    if (longest_bytes > 0) deny_keys_of_caller(name, longest_bytes, add_denies_of_key, found);
}

static void add_entry(struct candidates *found, struct slice entry, bool may_allow)
{
    enum group_detail detail = group_detail_of(entry);
    if (detail > found->shown) found->shown = detail;
    if (slice_equal_text(entry, GROUPS_UNKNOWN))
        add_presumed_denies(found, GROUP_DETAIL_NONE);
    else
        add_name(found, entry,
                 may_allow && group_is_membership(entry) ? RELATION_MEMBER : RELATION_POSSIBLE);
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
}

static void find_candidates(const struct acl_set *set, const struct acl_query *query,
                            struct candidates *found)
{
    candidates_init(found, set, query);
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
        add_presumed_denies(found, GROUP_DETAIL_NONE);
    else if (found->shown == GROUP_DETAIL_NAME)
        add_presumed_denies(found, GROUP_DETAIL_NAME);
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
        if (one.rule == NULL || (one.is_allowed && c->relation >= RELATION_POSSIBLE)) continue;
        has_own_allow |= one.is_allowed && c->relation == RELATION_OWN;
        if (c->relation == RELATION_PRESUMED)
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
 * A decision visits each candidate, and a token can have thousands. Once a run has visited as many as the
 * set has bindings, its candidates are merged into one list for each relation, which costs about as much. */

struct acl_memo {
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
        if (memo->merged[type] != NULL) level_free(memo->merged[type]);
        memo->merged[type] = NULL;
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
    return compare_bindings(((const struct rule *)a)->binding, ((const struct rule *)b)->binding);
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
        if (pattern == NULL || compare_patterns(pattern->rules->binding, to->binding) != 0) {
            pattern = add_pattern(level, scope, to);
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

static void recall_candidates(struct acl_memo *memo, const struct acl_set *set,
                              const struct acl_query *query, struct candidates *found)
{
    size_t type = query->resource_type - ACL_RESOURCE_TOPIC;
    ASSERT(type < RESOURCE_TYPES);
    if (memo->merged[type] != NULL) {
        candidates_init(found, set, query);
        for (enum relation r = 0; r < RELATIONS; r++) add_scope_of(found, &memo->by_relation[r], r);
        return;
    }
    find_candidates(set, query, found);
    memo->visited_n[type] += found->n + query->groups_n;
    if (found->n + query->groups_n > FEW_CANDIDATES && memo->visited_n[type] > acl_set_count(set))
        merge_candidates(memo, found, type);
}

/* ---- one resource, or all of a type ---- */

static struct acl_decision decide_by_name(struct acl_memo *memo, const struct acl_set *set,
                                          const struct acl_query *query)
{
    struct candidates found;
    if (memo != NULL)
        recall_candidates(memo, set, query, &found);
    else
        find_candidates(set, query, &found);
    struct acl_decision decision =
        decide(&found, query->operation, query->resource_name, ACL_PATTERN_LITERAL);
    candidates_close(&found);
    return decision;
}

/* The topic whose messages or progress the resource holds; empty for most. */
static struct slice topic_behind(enum acl_resource_type type, struct slice name)
{
    if (type == ACL_RESOURCE_TOPIC) return queue_name_before(name, SQS_STAGING_SUFFIX);
    if (type != ACL_RESOURCE_GROUP) return SLICE_NULL;
    struct slice queue = queue_name_before(name, SQS_GROUP_SUFFIX);
    return queue.n > 0 ? queue : queue_name_before(name, REDRIVE_GROUP_SUFFIX);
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
    q.resource_name = topic_behind(q.resource_type, q.resource_name);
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
    struct acl_decision decision =
        decide(&found, query->operation, slice_of_text(""), ACL_PATTERN_PREFIXED);
    for (size_t i = 0; i < found.n; i++) {
        for (size_t k = 0; decision.is_allowed && k < found.at[i].list->n; k++) {
            const struct pattern *p = &found.at[i].list->at[k];
            struct acl_decision there = decision;
            weigh(p, query->operation, &there);
            if (!there.is_allowed && found.at[i].relation == RELATION_PRESUMED)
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
