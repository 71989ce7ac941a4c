/* Compares a message with a compiled filter. Each test takes time linear in the values that it reads. */
#include <arpa/inet.h>
#include <stdlib.h>

#include "common/base/utf8.h"
#include "common/filter/filter_impl.h"

static bool is_listed(const struct filter_test *t, struct filter_value v)
{
    return bsearch(&v, t->one_of.at, t->one_of.n, sizeof v, filter_value_compare) != NULL;
}

static bool is_one_of(const struct filter_test *t, const struct filter_value *v)
{
    if (!slice_is_null(v->string) && is_listed(t, (struct filter_value){ .string = v->string }))
        return true;
    struct filter_value other = *v;
    other.string = SLICE_NULL;
    return (v->is_number || v->word != FILTER_NO_WORD) && is_listed(t, other);
}

/* The earliest place of each inner part leaves the most room for the others, so nothing is retried. */
static bool fits_pattern(const struct filter_test *t, struct slice text)
{
    struct slice first = t->pattern.parts[0], last = t->pattern.parts[t->pattern.n - 1];
    if (t->pattern.n == 1) return slice_equal(text, first);
    if (text.n < first.n + last.n || !slice_starts_with(text, first) ||
        !slice_equal(slice_after(text, text.n - last.n), last))
        return false;
    text = slice_of(text.at + first.n, text.n - first.n - last.n);
    for (size_t i = 1; i + 1 < t->pattern.n; i++) {
        struct slice part = t->pattern.parts[i];
        const uint8_t *found = memmem(text.at, text.n, part.at, part.n);
        if (found == NULL) return false;
        text = slice_after(text, (size_t)(found - text.at) + part.n);
    }
    return true;
}

static bool equals_in_any_case(struct slice a, struct slice b)
{
    while (a.n > 0 && b.n > 0)
        if (utf8_take_folded(&a) != utf8_take_folded(&b)) return false;
    return a.n == b.n;
}

bool filter_address_parse(struct slice text, struct filter_network *out)
{
    char terminated[INET6_ADDRSTRLEN];
    if (!slice_to_text(text, terminated, sizeof terminated) || slice_contains(text, '\0'))
        return false;
    bool is_v6 = slice_contains(text, ':');
    out->address_bytes = is_v6 ? 16 : 4;
    return inet_pton(is_v6 ? AF_INET6 : AF_INET, terminated, out->address) == 1;
}

static bool is_in_network(const struct filter_network *network, struct slice text)
{
    struct filter_network host = { 0 };
    size_t bytes = network->mask_bits / 8, bits = network->mask_bits % 8;
    return filter_address_parse(text, &host) && host.address_bytes == network->address_bytes &&
           memcmp(host.address, network->address, bytes) == 0 &&
           (bits == 0 || (host.address[bytes] ^ network->address[bytes]) >> (8 - bits) == 0);
}

static bool value_passes(const struct filter_test *t, const struct filter_value *v)
{
    bool is_string = !slice_is_null(v->string);
    switch (t->kind) {
    case FILTER_TEST_ONE_OF: return is_one_of(t, v);
    case FILTER_TEST_PATTERN: return is_string && fits_pattern(t, v->string);
    case FILTER_TEST_ANY_CASE: return is_string && equals_in_any_case(t->any_case, v->string);
    case FILTER_TEST_RANGE:
        return v->is_number && v->number >= t->range.min && v->number <= t->range.max;
    case FILTER_TEST_NETWORK: return is_string && is_in_network(&t->network, v->string);
    case FILTER_TEST_EXISTS: break;
    }
    return true;
}

static bool field_passes(const struct filter_test *t, const struct filter_field *f)
{
    size_t n = f != NULL ? f->values_n : 0;
    if (t->kind == FILTER_TEST_EXISTS) return (n > 0) != t->is_negated;
    for (size_t i = 0; i < n; i++)
        if (value_passes(t, &f->values[i]) != t->is_negated) return true;
    return false;
}

/* `f` is NULL if the message lacks the enclosing field. FILTER_DEPTH_MAX bounds the recursion. */
static bool node_matches(const struct filter_node *node, struct filter_input *input,
                         struct filter_field *f)
{
    if (!slice_is_null(node->name)) f = filter_input_find(input, f, node->name);
    bool needs_all = node->kind == FILTER_NODE_ALL;
    for (size_t i = 0; i < node->n; i++) {
        bool matches = node->kind == FILTER_NODE_KEY ? field_passes(&node->tests[i], f)
                                                     : node_matches(&node->children[i], input, f);
        if (matches != needs_all) return matches;
    }
    return needs_all;
}

bool message_filter_matches(const struct message_filter *f, struct filter_input *input)
{
    if (message_filter_is_empty(f)) return true;
    struct filter_field *root = filter_input_root(input, f->scope);
    return root != NULL && node_matches(&f->root, input, root);
}
