/* Builds, changes and lists a set of ACLs.
 *
 * The index of acl_index.h cannot grow, so a set has a few of them, called levels, and a query visits each. New
 * bindings form a new level, together with the last levels unless those are much larger. A binding is
 * thus sorted once, and merged and indexed a logarithmic number of times. A removed binding stays in
 * its level without any operation, until half of that level has been removed. */
#include "common/security/acl_index.h"
#include "common/security/deny_match.h"
#include "common/security/group_list.h"

enum {
    /* A level is left alone if it has more than LEVEL_BINDINGS_MIN, and more than LEVEL_RATIO times
     * the bindings of the new one. */
    LEVEL_BINDINGS_MIN = 32,
    LEVEL_RATIO = 8,
};

/* ---- building ---- */

int acl_compare_patterns(const struct acl_binding *a, const struct acl_binding *b)
{
    int order = (int)a->resource_type - (int)b->resource_type;
    if (order == 0) order = slice_compare(a->resource_name, b->resource_name);
    return order != 0 ? order : (int)b->pattern_type - (int)a->pattern_type;
}

int acl_compare_bindings(const void *left, const void *right)
{
    const struct acl_binding *a = left, *b = right;
    int order = acl_compare_patterns(a, b);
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
    qsort(level->bindings, level->count, sizeof *level->bindings, acl_compare_bindings);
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
        subject->rules = rule;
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

struct pattern *acl_level_add_pattern(struct level *level, struct scope *scope,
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

/* The rules are sorted by principal, so the key is one of the last subject. */
static void add_key(void *arg, uint64_t key, bool is_step)
{
    struct level *level = arg;
    struct indexed_key *first = find_key(level, key);
    if (is_step && first != NULL) return;
    struct indexed_key *added = malloc(sizeof *added);
    ASSERT(added != NULL);
    *added = (struct indexed_key){ key, is_step ? NULL : &level->subjects[level->subjects_n - 1],
                                   .older = level->newest_key };
    level->newest_key = added;
    if (first == NULL) {
        HASH_ADD_BYHASHVALUE(hh, level->by_key, key, sizeof key, (unsigned)(key >> 32), added);
    } else {
        added->same = first->same;
        first->same = added;
    }
}

static void index_deny(struct level *level, struct subject *subject)
{
    struct slice principal = subject->rules->binding->principal;
    bool is_group = group_is_principal(principal);
    subject->has_deny = true;
    if (subject == level->any_user) return;
    deny_keys_of_rule(principal, add_key, level);
    if (principal.n > level->longest_denied_bytes[is_group])
        level->longest_denied_bytes[is_group] = principal.n;
    if (!is_group) return;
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
        if (pattern == NULL || acl_compare_patterns(pattern->rules->binding, rule->binding) != 0)
            pattern = acl_level_add_pattern(level, scope, rule);
        pattern->rules_n++;
        struct subject *subject = &level->subjects[level->subjects_n - 1];
        subject->rules_n++;
        if (!rule->allows && !subject->has_deny) index_deny(level, subject);
    }
}

void acl_level_free(struct level *level)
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
        bool a_is_next =
            k == b->count ||
            (i < a->count && acl_compare_bindings(&a->bindings[i], &b->bindings[k]) < 0);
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
        acl_level_free(smaller);
    }
    copy_texts(merged);
    build_index(merged);
    while (set->levels_n > first) acl_level_free(set->levels[--set->levels_n]);
    set->indexed_total += merged->count;
    if (merged->count > 0)
        set->levels[set->levels_n++] = merged;
    else
        acl_level_free(merged);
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
        if (acl_compare_bindings(&level->bindings[middle], key) < 0)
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
        if (i == level->count || acl_compare_bindings(&level->bindings[i], binding) != 0 ||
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
    for (size_t l = 0; l < set->levels_n; l++) acl_level_free(set->levels[l]);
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

void acl_set_know_passwords(struct acl_set *set, acl_has_password_cb *has_password, void *arg)
{
    set->has_password = has_password;
    set->has_password_arg = arg;
}

bool acl_set_has_password(const struct acl_set *set, struct slice principal)
{
    return set != NULL && set->has_password != NULL && slice_take_prefix(&principal, "User:") &&
           set->has_password(set->has_password_arg, principal);
}

/* ---- listing ---- */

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
        if (next == NULL || (first != NULL && acl_compare_bindings(first, next) <= 0)) continue;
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

bool acl_set_names(const struct acl_set *set, struct slice principal,
                   const struct acl_binding *deny)
{
    for (size_t l = 0; l < levels_of(set); l++) {
        const struct subject *s = find_subject(set->levels[l], principal);
        for (size_t i = 0; s != NULL && i < s->rules_n; i++)
            if (s->rules[i].operations != 0 &&
                (deny == NULL ||
                 (s->rules[i].allows && acl_binding_overlaps(s->rules[i].binding, deny))))
                return true;
    }
    return false;
}
