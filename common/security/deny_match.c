#include "common/security/deny_match.h"

#include <ctype.h>

#include "common/base/rng.h"
#include "common/security/distinguished_name.h"
#include "common/security/group_list.h"

/* What a Deny says of the caller. A caller's name has the keys of all that may be said of it. */
enum key_kind { KEY_NAME = 1, KEY_COMMON_NAME, KEY_SUBJECT };

/* FNV-1a, because it yields the hash of every prefix on the way. */
#define HASH_START UINT64_C(0xcbf29ce484222325)

static uint64_t hash_byte(uint64_t hash, uint8_t c, bool ignores_case)
{
    return (hash ^ (uint8_t)(c < ' ' ? ' ' : ignores_case ? tolower(c) : c)) * 0x100000001b3;
}

static bool is_padding(uint8_t c, bool is_group)
{
    return c <= ' ' || (is_group && c == '/');
}

static uint64_t hash_name(uint64_t hash, struct slice name, bool is_group)
{
    size_t i = 0;
    while (name.n > 0 && is_padding(name.at[name.n - 1], is_group)) name.n--;
    while (i < name.n && is_padding(name.at[i], is_group)) i++;
    for (; i < name.n; i++) hash = hash_byte(hash, name.at[i], is_group);
    return hash;
}

struct keys {
    deny_key_cb *on_key;
    void *arg;
    bool is_group;
};

static void emit(const struct keys *k, enum key_kind kind, uint64_t hash)
{
    k->on_key(k->arg, hash_byte(hash, (uint8_t)('A' + 2 * kind + k->is_group), false));
}

/* Programs print the attributes of a subject in either order, so their hashes are added. */
static void emit_subject(const struct keys *k, struct slice name, enum key_kind of_common_name)
{
    struct distinguished_name_reader reader;
    if (!distinguished_name_open(&reader, name)) return;
    uint64_t sum = 0;
    while (distinguished_name_next(&reader)) {
        uint64_t type = hash_byte(hash_name(HASH_START, reader.type, true), '=', false);
        sum += rng_next(&(struct rng){ hash_name(type, reader.value, true) });
        if (reader.is_common_name)
            emit(k, of_common_name, hash_name(HASH_START, reader.value, k->is_group));
    }
    emit(k, KEY_SUBJECT, sum);
}

/* Returns false for a principal that is neither a user nor a group. */
static bool take_type(struct slice *principal, struct keys *k)
{
    k->is_group = principal_take_prefix(principal, GROUP_PREFIX);
    return k->is_group || principal_take_prefix(principal, "User:");
}

void deny_keys_of_rule(struct slice principal, deny_key_cb *on_key, void *arg)
{
    struct keys k = { on_key, .arg = arg };
    if (!take_type(&principal, &k) || slice_equal_text(principal, "*")) return;
    emit(&k, KEY_NAME, hash_name(HASH_START, principal, k.is_group));
    emit_subject(&k, principal, KEY_COMMON_NAME);
}

/* Any ASCII character can separate groups, except those that are usual inside a name. */
static bool may_separate(uint8_t c)
{
    return c < 0x80 && !isalnum(c) && strchr("-_./@", c) == NULL;
}

/* The group that `text` begins with, and each of its parents. */
static void emit_groups(const struct keys *k, struct slice text, bool has_parts, size_t bytes_max)
{
    uint64_t hash = HASH_START, trimmed = hash;
    while (text.n > 0 && is_padding(text.at[0], true)) text = slice_of(text.at + 1, text.n - 1);
    for (size_t i = 0; i < text.n && i < bytes_max; i++) {
        hash = hash_byte(hash, text.at[i], true);
        if (!is_padding(text.at[i], true)) trimmed = hash;
        if (i + 1 == text.n || text.at[i + 1] == '/' || (has_parts && may_separate(text.at[i + 1])))
            emit(k, KEY_NAME, trimmed);
    }
}

void deny_keys_of_caller(struct slice name, size_t longest_bytes, deny_key_cb *on_key, void *arg)
{
    struct keys k = { on_key, arg, .is_group = true };
    struct slice parts = group_parts_of(name);
    for (size_t i = 0; i < parts.n; i++)
        if (parts.at[i] > ' ' && (i == 0 || may_separate(parts.at[i - 1])))
            emit_groups(&k, slice_of(parts.at + i, parts.n - i), true, longest_bytes);
    if (parts.n > 0 || !take_type(&name, &k)) return;
    if (k.is_group) emit_groups(&k, name, false, SIZE_MAX);
    emit(&k, KEY_COMMON_NAME, hash_name(HASH_START, name, k.is_group));
    emit_subject(&k, name, KEY_NAME);
}

struct comparison {
    struct slice caller;
    uint64_t key; /* of the Deny */
    bool is_shared;
};

static void compare_key(void *arg, uint64_t key)
{
    struct comparison *c = arg;
    c->is_shared |= key == c->key;
}

static void look_for_key(void *arg, uint64_t key)
{
    struct comparison *c = arg;
    c->key = key;
    deny_keys_of_caller(c->caller, SIZE_MAX, compare_key, c);
}

bool deny_binds(const char *denied, const struct principal *caller)
{
    struct comparison c = { .caller = slice_of_text(principal_text(caller)) };
    /* Two users share a key only if one of them is a subject. Some requests ask for every entry. */
    if (strchr(denied, '=') != NULL || strchr(principal_text(caller), '=') != NULL)
        deny_keys_of_rule(slice_of_text(denied), look_for_key, &c);
    return c.is_shared || principal_matches(caller, denied);
}
