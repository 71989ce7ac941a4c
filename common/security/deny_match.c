#include "common/security/deny_match.h"

#include <ctype.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/config/name_mistake.h"
#include "common/security/distinguished_name.h"
#include "common/security/group_list.h"
#include "common/security/utf8.h"

/* FNV-1a, because it yields the hash of every prefix on the way. */
#define HASH_START UINT64_C(0xcbf29ce484222325)

static uint64_t hash_add(uint64_t hash, uint32_t c)
{
    return (hash ^ (c < ' ' ? ' ' : c)) * 0x100000001b3;
}

static bool has(struct slice text, char c)
{
    return text.n > 0 && memchr(text.at, c, text.n) != NULL;
}

static struct slice after(struct slice text, size_t n)
{
    return slice_of(text.at + n, text.n - n);
}

/* ---- one name ---- */

struct keys {
    deny_key_cb *on_key;
    void *arg;
    bool is_group;
    struct slice subject;
    bool (*separates)(uint8_t c); /* NULL unless the text is a caller's group, which has parents */
};

static void emit(const struct keys *k, uint64_t hash, unsigned qualifiers, bool is_whole)
{
    k->on_key(k->arg, &(struct deny_key){ hash_add(hash, k->is_group ? 'G' : 'U'), k->subject,
                                          (uint8_t)qualifiers, is_whole, k->is_group });
}

static bool is_padding(uint32_t c, bool is_group)
{
    return c <= ' ' || c == '*' || c == '"' || c == '\'' || c == '[' || c == ']' ||
           (is_group && c == '/');
}

static unsigned qualifier_of(uint32_t c, bool is_group)
{
    if (c == '/') return is_group ? DENY_IN_PATH : 0;
    return c == '@' ? DENY_BEFORE_DOMAIN : c == '\\' ? DENY_AFTER_DOMAIN : 0;
}

/* The hashes of a name so far: of all of it, and without its qualifiers. */
struct hashes {
    uint64_t whole, bare;
};

/* The name that `text` is. With `separates`, each group that it begins with. */
static void emit_name(const struct keys *k, struct slice text, size_t bytes_max)
{
    struct hashes all = { HASH_START, HASH_START }, trimmed = all;
    unsigned qualifiers = 0;
    bool is_in_domain = false;
    for (struct slice rest = text; rest.n > 0 && text.n - rest.n < bytes_max;) {
        uint32_t c = utf8_take_folded(&rest);
        unsigned qualifier = qualifier_of(c, k->is_group);
        qualifiers |= qualifier;
        if (all.whole == HASH_START && is_padding(c, k->is_group)) {
            if (qualifier == DENY_IN_PATH) qualifiers |= DENY_FROM_ROOT;
            continue;
        }
        all.whole = hash_add(all.whole, c);
        if (qualifier != 0) is_in_domain = qualifier == DENY_BEFORE_DOMAIN;
        if (!is_in_domain) all.bare = qualifier != 0 ? HASH_START : hash_add(all.bare, c);
        if (!is_padding(c, k->is_group)) trimmed = all;
        unsigned next = 0;
        if (rest.n > 0) {
            if (k->separates == NULL) continue;
            next = qualifier_of(rest.at[0], true) & (DENY_IN_PATH | DENY_BEFORE_DOMAIN);
            if (next == 0 && !k->separates(rest.at[0])) continue;
        }
        emit(k, trimmed.whole, qualifiers | next, true);
        if (trimmed.bare != trimmed.whole && trimmed.bare != HASH_START)
            emit(k, trimmed.bare, qualifiers | next, false);
    }
}

/* ---- subjects ---- */

static uint64_t hash_text(uint64_t hash, struct slice text)
{
    while (text.n > 0 && is_padding(text.at[text.n - 1], false)) text.n--;
    while (text.n > 0 && is_padding(text.at[0], false)) text = after(text, 1);
    while (text.n > 0) hash = hash_add(hash, utf8_take_folded(&text));
    return hash;
}

static uint64_t hash_attribute(const struct distinguished_name_reader *r)
{
    return hash_text(hash_add(hash_text(HASH_START, r->type), '='), r->value);
}

enum side { OF_RULE, OF_CALLER };

/* A Deny without a common name is found by its first attribute. */
static void emit_subject(struct keys k, struct slice name, enum side side)
{
    struct distinguished_name_reader reader;
    if (!distinguished_name_open(&reader, name)) return;
    k.subject = name;
    k.separates = NULL;
    uint64_t first = 0;
    bool has_common_name = false;
    while (distinguished_name_next(&reader)) {
        has_common_name |= reader.is_common_name;
        if (reader.is_common_name)
            emit_name(&k, reader.value, SIZE_MAX);
        else if (side == OF_CALLER)
            emit(&k, hash_attribute(&reader), 0, true);
        else if (first == 0)
            first = hash_attribute(&reader);
    }
    if (first != 0 && !has_common_name) emit(&k, first, 0, true);
}

/* Each but the last takes an equals sign and a separator. */
enum { ATTRIBUTES_MAX = PRINCIPAL_TEXT_SIZE + 1 };

struct attributes {
    uint64_t at[ATTRIBUTES_MAX];
    size_t n;
};

static void read_attributes(struct slice subject, struct attributes *out)
{
    struct distinguished_name_reader reader;
    bool is_subject = distinguished_name_open(&reader, subject);
    for (out->n = 0; is_subject && distinguished_name_next(&reader); out->n++) {
        ASSERT(out->n < ATTRIBUTES_MAX);
        out->at[out->n] = hash_attribute(&reader);
    }
}

static bool includes(const struct attributes *all, const struct attributes *some)
{
    for (size_t i = 0; i < some->n; i++) {
        size_t at = 0;
        while (at < all->n && all->at[at] != some->at[i]) at++;
        if (at == all->n) return false;
    }
    return true;
}

bool deny_key_binds(const struct deny_key *of_rule, const struct deny_key *of_caller)
{
    if (of_rule->hash != of_caller->hash) return false;
    if ((of_rule->qualifiers & of_caller->qualifiers) != 0 &&
        !(of_rule->is_whole && of_caller->is_whole))
        return false;
    if (of_rule->subject.n == 0 || of_caller->subject.n == 0) return true;
    struct attributes denied, present;
    read_attributes(of_rule->subject, &denied);
    read_attributes(of_caller->subject, &present);
    return includes(&present, &denied) || includes(&denied, &present);
}

/* ---- a Deny's principal ---- */

static bool take_word(struct slice *text, const char *word)
{
    size_t n = strlen(word);
    if (text->n < n || strncasecmp((const char *)text->at, word, n) != 0) return false;
    *text = name_without_strays(after(*text, n));
    return true;
}

bool deny_take_type(struct slice *principal, bool *is_group)
{
    struct slice name = name_without_strays(*principal);
    bool is_user = take_word(&name, "User:");
    if (!is_user && !take_word(&name, GROUP_PREFIX)) return false;
    *principal = name;
    *is_group = !is_user;
    return true;
}

/* A second type may also be a part of the name, as in Group:group:default/ops. */
static void emit_readings(struct keys k, struct slice name)
{
    do {
        emit_name(&k, name, SIZE_MAX);
        emit_subject(k, name, OF_RULE);
    } while (deny_take_type(&name, &k.is_group));
}

/* "Sales, Europe" is a usual name for one group, but "/a, /b" is not. */
static bool ends_item(struct slice list, size_t i, bool is_group)
{
    if (list.at[i] != ',' && list.at[i] != ';') return false;
    struct slice rest = after(list, i + 1);
    return !is_group || !principal_take_prefix(&rest, " ") || principal_take_prefix(&rest, "/") ||
           take_word(&rest, GROUP_PREFIX);
}

void deny_keys_of_rule(struct slice principal, deny_key_cb *on_key, void *arg)
{
    struct keys k = { on_key, .arg = arg };
    if (!deny_take_type(&principal, &k.is_group)) return;
    emit_readings(k, principal);
    if (has(principal, '=')) return;
    while (deny_take_type(&principal, &k.is_group)) continue;
    for (size_t begin = 0, i = 0; i <= principal.n; i++) {
        if (i < principal.n ? !ends_item(principal, i, k.is_group) : begin == 0) continue;
        emit_readings(k, name_without_strays(slice_of(principal.at + begin, i - begin)));
        begin = i + 1;
    }
}

static void note_target(void *arg, const struct deny_key *key)
{
    struct deny_targets *targets = arg;
    *(key->is_group ? &targets->has_group : &targets->has_user) = true;
}

struct deny_targets deny_targets_of(struct slice principal)
{
    struct deny_targets targets = { .has_user = false };
    deny_keys_of_rule(principal, note_target, &targets);
    return targets;
}

/* ---- a caller ---- */

/* In a string, any ASCII character can separate groups, except those that are usual inside a name. */
static bool separates_parts(uint8_t c)
{
    return c < 0x80 && !isalnum(c) && strchr("-_./@", c) == NULL;
}

/* In an array, a space belongs to the name. */
static bool separates_items(uint8_t c)
{
    return c < ' ' || c == ',' || c == ';' || c == '|' || c == ':';
}

static bool separates_nothing(uint8_t c)
{
    return false;
}

void deny_keys_of_caller(struct slice name, size_t longest_bytes, deny_key_cb *on_key, void *arg)
{
    struct keys k = { on_key, arg, .is_group = true };
    struct slice parts = group_parts_of(name);
    if (parts.n > 0) {
        name = parts;
        k.separates = separates_parts;
    } else if (principal_take_prefix(&name, GROUP_PREFIX)) {
        k.separates = has(name, '=') ? separates_nothing : separates_items;
    } else {
        k.is_group = false;
        if (!principal_take_prefix(&name, "User:")) return;
    }
    /* The first pass also finds the last name of every path, so it must reach the end. */
    emit_name(&k, name, SIZE_MAX);
    for (size_t i = 1; k.is_group && i < name.n; i++)
        if (k.separates(name.at[i - 1])) emit_name(&k, after(name, i), longest_bytes);
    if (parts.n == 0) emit_subject(k, name, OF_CALLER);
}

struct comparison {
    struct slice caller;
    const struct deny_key *of_rule;
    bool binds;
};

static void compare_key(void *arg, const struct deny_key *of_caller)
{
    struct comparison *c = arg;
    c->binds |= deny_key_binds(c->of_rule, of_caller);
}

static void look_for_key(void *arg, const struct deny_key *of_rule)
{
    struct comparison *c = arg;
    c->of_rule = of_rule;
    deny_keys_of_caller(c->caller, SIZE_MAX, compare_key, c);
}

bool deny_binds(const char *denied, const struct principal *caller)
{
    struct comparison c = { .caller = slice_of_text(principal_text(caller)) };
    deny_keys_of_rule(slice_of_text(denied), look_for_key, &c);
    return c.binds || principal_matches(caller, denied);
}
