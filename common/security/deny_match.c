#include "common/security/deny_match.h"

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "common/security/distinguished_name.h"
#include "common/security/group_list.h"

/* FNV-1a, because it yields the hash of every prefix on the way. */
#define HASH_START UINT64_C(0xcbf29ce484222325)

enum {
    /* Each but the last takes an equals sign and a separator. */
    ATTRIBUTES_MAX = PRINCIPAL_TEXT_SIZE + 1,
    KEYS_MAX = ATTRIBUTES_MAX + 4,
    DECOMPOSED_GROWTH_MAX = 3, /* in bytes of UTF-8 */
};

enum key_kind { KEY_WHOLE, KEY_UNQUALIFIED, KEY_ATTRIBUTES };

static uint64_t hash_add(uint64_t hash, uint32_t c)
{
    return (hash ^ c) * 0x100000001b3;
}

static uint64_t key_of(uint64_t hash, enum key_kind kind, bool is_group)
{
    return hash_add(hash_add(hash, kind), is_group);
}

/* A run of spaces counts as one, as in RFC 4518. The owner of a path stores a control character as a space. */
static uint32_t take_character(struct slice *rest)
{
    uint32_t c = utf8_take_folded(rest);
    while (c <= ' ' && rest->n > 0 && rest->at[0] <= ' ') (void)utf8_take_folded(rest);
    return c < ' ' ? ' ' : c;
}

/* ---- a name ---- */

/* The hashes of the beginning of a name. */
struct name {
    struct slice rest;
    bool is_group, is_rooted, is_in_path, is_in_domain;
    uint64_t whole;
    uint64_t unqualified[2]; /* without its path or domain, and without a leading slash */
};

static struct name name_open(struct slice text, bool is_group)
{
    return (struct name){ text, is_group, .is_rooted = is_group && text.n > 0 && text.at[0] == '/',
                          .whole = HASH_START, .unqualified = { HASH_START, HASH_START } };
}

static void name_advance(struct name *n)
{
    /* Keycloak can write a slash inside a name in this way. */
    bool is_escaped = n->is_group && n->rest.at[0] == '~' && slice_take_prefix(&n->rest, "~/");
    uint32_t c = is_escaped ? '/' : take_character(&n->rest);
    bool is_slash = n->is_group && c == '/' && !is_escaped;
    if (n->is_rooted && n->whole != HASH_START) n->unqualified[1] = hash_add(n->unqualified[1], c);
    n->whole = hash_add(n->whole, c);
    n->is_in_path |= is_slash;
    n->is_in_domain = !n->is_in_path && (n->is_in_domain || c == '@');
    if (is_slash || (c == '\\' && !n->is_in_path))
        n->unqualified[0] = HASH_START;
    else if (!n->is_in_domain)
        n->unqualified[0] = hash_add(n->unqualified[0], c);
}

static bool has_unqualified(const struct name *n, size_t i)
{
    return n->unqualified[i] != HASH_START && n->unqualified[i] != n->whole &&
           (i == 0 || n->unqualified[i] != n->unqualified[0]);
}

/* ---- a subject ---- */

struct subject {
    uint64_t attributes[ATTRIBUTES_MAX]; /* ascending and distinct */
    size_t n;
    uint64_t common_name; /* HASH_START if it has none */
};

static uint64_t hash_trimmed(uint64_t hash, struct slice text)
{
    while (text.n > 0 && text.at[text.n - 1] == ' ') text.n--;
    while (text.n > 0 && text.at[0] == ' ') (void)take_character(&text);
    while (text.n > 0) hash = hash_add(hash, take_character(&text));
    return hash;
}

static bool subject_read(struct slice name, bool is_group, struct subject *out)
{
    struct distinguished_name_reader r;
    if (name_open(name, is_group).is_rooted || !distinguished_name_open(&r, name)) return false;
    out->n = 0;
    out->common_name = HASH_START;
    while (distinguished_name_next(&r)) {
        uint64_t value = hash_trimmed(HASH_START, r.value);
        uint64_t attribute = hash_trimmed(hash_add(value, '='), r.type), *at = out->attributes;
        /* In a directory, the first of several is the entry's own. */
        if (r.is_common_name && out->common_name == HASH_START) out->common_name = value;
        while (at < out->attributes + out->n && *at < attribute) at++;
        size_t later_n = out->n - (size_t)(at - out->attributes);
        if (later_n > 0 && *at == attribute) continue;
        ASSERT(out->n < ATTRIBUTES_MAX);
        memmove(at + 1, at, later_n * sizeof *at);
        *at = attribute;
        out->n++;
    }
    return true;
}

static uint64_t hash_attribute(uint64_t hash, uint64_t attribute)
{
    return hash_add(hash_add(hash, (uint32_t)attribute), (uint32_t)(attribute >> 32));
}

/* ---- a Deny ---- */

void deny_keys_of_rule(struct slice principal, deny_key_cb *on_key, void *arg)
{
    bool is_group = slice_take_prefix(&principal, GROUP_PREFIX);
    if (!is_group && !slice_take_prefix(&principal, "User:")) return;
    if (slice_equal_text(principal, "*")) return;
    struct name n = name_open(principal, is_group);
    while (n.rest.n > 0) name_advance(&n);
    on_key(arg, key_of(n.whole, KEY_WHOLE, is_group), false);
    struct subject s;
    if (!subject_read(principal, is_group, &s)) {
        for (size_t i = 0; i < 2; i++)
            if (has_unqualified(&n, i))
                on_key(arg, key_of(n.unqualified[i], KEY_UNQUALIFIED, is_group), false);
        return;
    }
    if (s.common_name != HASH_START)
        on_key(arg, key_of(s.common_name, s.n == 1 ? KEY_WHOLE : KEY_UNQUALIFIED, is_group), false);
    uint64_t hash = HASH_START;
    for (size_t i = 0; i < s.n; i++) {
        hash = hash_attribute(hash, s.attributes[i]);
        on_key(arg, key_of(hash, KEY_ATTRIBUTES, is_group), i + 1 < s.n);
    }
}

/* ---- a caller ---- */

struct prober {
    deny_probe_cb *probe;
    void *arg;
    bool is_group, is_list;
    enum deny_strength strength; /* with which the caller has the name */
};

static bool probe_for(const struct prober *p, uint64_t hash, enum key_kind kind,
                      enum deny_strength strength)
{
    return p->probe(p->arg, key_of(hash, kind, p->is_group), strength);
}

/* Probes for the name that `text` is, and for each group that it begins with. */
static void probe_name(const struct prober *p, struct slice text, size_t bytes_max)
{
    struct name n = name_open(text, p->is_group);
    while (n.rest.n > 0 && text.n - n.rest.n < bytes_max) {
        name_advance(&n);
        bool is_parent = p->is_group && n.rest.n > 0 && n.rest.at[0] == '/';
        if (n.rest.n > 0 && !is_parent && !(p->is_list && group_may_end_at(n.rest.at[0]))) continue;
        probe_for(p, n.whole, KEY_WHOLE, is_parent && !n.is_rooted ? DENY_POSSIBLE : p->strength);
        if (!n.is_rooted) probe_for(p, n.whole, KEY_UNQUALIFIED, DENY_POSSIBLE);
        for (size_t i = 0; i < 2; i++)
            if (has_unqualified(&n, i)) probe_for(p, n.unqualified[i], KEY_WHOLE, DENY_POSSIBLE);
    }
}

static void probe_subsets(const struct prober *p, const struct subject *s, size_t first,
                          uint64_t hash)
{
    for (size_t i = first; i < s->n; i++) {
        uint64_t longer = hash_attribute(hash, s->attributes[i]);
        if (probe_for(p, longer, KEY_ATTRIBUTES, p->strength)) probe_subsets(p, s, i + 1, longer);
    }
}

void deny_probe(struct slice name, size_t longest_bytes, deny_probe_cb *probe, void *arg)
{
    struct slice parts = group_parts_of(name);
    struct prober p = { probe, arg, .is_list = parts.n > 0,
                        .strength = group_parts_are_doubtful(name) ? DENY_POSSIBLE : DENY_CERTAIN };
    p.is_group = p.is_list || slice_take_prefix(&name, GROUP_PREFIX);
    if (!p.is_group && !slice_take_prefix(&name, "User:")) return;
    /* This pass also finds the last name of every path, so it must reach the end. */
    probe_name(&p, p.is_list ? parts : name, SIZE_MAX);
    for (size_t i = 1; i < parts.n; i++)
        if (group_may_end_at(parts.at[i - 1]))
            probe_name(&p, slice_of(parts.at + i, parts.n - i),
                       DECOMPOSED_GROWTH_MAX * longest_bytes);
    struct subject s;
    if (p.is_list || !subject_read(name, p.is_group, &s)) return;
    if (s.common_name != HASH_START) probe_for(&p, s.common_name, KEY_WHOLE, DENY_POSSIBLE);
    probe_subsets(&p, &s, 0, HASH_START);
}

/* ---- without an index ---- */

struct comparison {
    uint64_t keys[KEYS_MAX];
    bool is_step[KEYS_MAX];
    size_t n;
    enum deny_strength strongest;
};

static void note_key(void *arg, uint64_t key, bool is_step)
{
    struct comparison *c = arg;
    ASSERT(c->n < KEYS_MAX);
    c->keys[c->n] = key;
    c->is_step[c->n++] = is_step;
}

static bool find_key(void *arg, uint64_t key, enum deny_strength strength)
{
    struct comparison *c = arg;
    size_t i = 0;
    while (i < c->n && c->keys[i] != key) i++;
    if (i < c->n && !c->is_step[i] && strength > c->strongest) c->strongest = strength;
    return i < c->n;
}

enum deny_strength deny_match(struct slice denied, struct slice name)
{
    struct comparison c;
    c.n = 0;
    c.strongest = DENY_UNRELATED;
    deny_keys_of_rule(denied, note_key, &c);
    deny_probe(name, denied.n, find_key, &c);
    return c.strongest;
}
