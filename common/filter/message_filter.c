/* Compiles the structure of a policy: its keys, nested objects and alternatives. filter_operators.c compiles
 * the elements of each key's array. */
#include <stdio.h>

#include "common/base/json_scan.h"
#include "common/base/order.h"
#include "common/base/utf8.h"
#include "common/filter/filter_impl.h"

struct compiler {
    struct arena *arena;
    struct err *err;
    bool is_nested;
};

bool filter_refuse(struct err *err, const char *format, ...)
{
    struct err reason;
    va_list args;
    va_start(args, format);
    vsnprintf(reason.text, sizeof reason.text, format, args);
    va_end(args);
    err_set(err, "FilterPolicy: %s", reason.text);
    return false;
}

size_t filter_count_parts(struct slice json)
{
    size_t n = 0;
    while (!slice_is_null(json_scan_next(&json))) n++;
    return n;
}

static bool refuse_keys(const struct compiler *c)
{
    return filter_refuse(c->err, "Filter policy can not have more than %d keys", FILTER_KEYS_MAX);
}

static bool refuse_complexity(const struct compiler *c)
{
    return filter_refuse(c->err, "Filter policy is too complex");
}

/* Each node is checked when it is complete, so no count can overflow. */
static bool check_limits(const struct compiler *c, const struct filter_node *node)
{
    if (node->keys > FILTER_KEYS_MAX) return refuse_keys(c);
    return (node->combinations <= FILTER_COMBINATIONS_MAX &&
            node->wildcard_points <= FILTER_WILDCARD_POINTS_MAX) ||
           refuse_complexity(c);
}

static bool compile_key(struct compiler *c, struct slice array, size_t level,
                        struct filter_node *out)
{
    size_t n = filter_count_parts(array), points = 0, patterns = 0;
    if (n == 0) return filter_refuse(c->err, "Empty arrays are not allowed");
    if (n > FILTER_COMBINATIONS_MAX) return refuse_complexity(c);
    *out = (struct filter_node){ .kind = FILTER_NODE_KEY,
                                 .n = n,
                                 .tests = arena_array(c->arena, n, sizeof *out->tests),
                                 .keys = 1,
                                 .combinations = n * level };
    for (size_t i = 0; i < n; i++) {
        size_t earlier = points;
        if (!filter_test_compile(json_scan_next(&array), &out->tests[i], &points, c->arena, c->err))
            return false;
        patterns += points > earlier;
    }
    out->wildcard_points = points * patterns;
    return check_limits(c, out);
}

/* Otherwise Amazon takes "$or" for an ordinary key. */
static bool are_alternatives(struct compiler *c, struct slice array)
{
    size_t n = 0;
    for (struct slice object; !slice_is_null(object = json_scan_next(&array)); n++) {
        if (object.at[0] != '{') return false;
        for (struct slice name; !slice_is_null(name = json_scan_next(&object));
             json_scan_next(&object))
            if (filter_is_operator(filter_value_of_json(name, c->arena).string)) return false;
    }
    return n >= 2;
}

static bool compile_object(struct compiler *c, struct slice object, size_t level,
                           struct filter_node *out);

static bool compile_alternatives(struct compiler *c, struct slice array, size_t level,
                                 struct filter_node *out)
{
    size_t n = filter_count_parts(array);
    if (n > FILTER_COMBINATIONS_MAX) return refuse_complexity(c);
    *out = (struct filter_node){ .kind = FILTER_NODE_ANY,
                                 .n = n,
                                 .children = arena_array(c->arena, n, sizeof *out) };
    for (struct filter_node *child = out->children; child < out->children + n; child++) {
        if (!compile_object(c, json_scan_next(&array), level, child)) return false;
        out->keys = max_u64(out->keys, child->keys);
        out->combinations += child->combinations;
        out->wildcard_points += child->wildcard_points;
        if (!check_limits(c, out)) return false;
    }
    return true;
}

static bool compile_member(struct compiler *c, struct slice name, struct slice json, size_t level,
                           struct filter_node *out)
{
    if (json.at[0] == '[' && slice_equal_text(name, "$or") && are_alternatives(c, json))
        return compile_alternatives(c, json, level, out);
    if (json.at[0] != '[' && json.at[0] != '{')
        return filter_refuse(c->err, "\"%.*s\" must be an object or an array", FILTER_QUOTE(name));
    c->is_nested |= json.at[0] == '{';
    bool is_valid = json.at[0] == '{' ? compile_object(c, json, level + 1, out)
                                      : compile_key(c, json, level, out);
    out->name = name;
    return is_valid;
}

/* Of two members with one name, the later counts. FILTER_DEPTH_MAX bounds the recursion. */
static bool compile_object(struct compiler *c, struct slice object, size_t level,
                           struct filter_node *out)
{
    struct slice names[FILTER_KEYS_MAX], values[FILTER_KEYS_MAX];
    size_t n = 0;
    for (struct slice quoted; !slice_is_null(quoted = json_scan_next(&object));) {
        struct slice name = filter_value_of_json(quoted, c->arena).string;
        size_t i = 0;
        while (i < n && !slice_equal(names[i], name)) i++;
        if (i == FILTER_KEYS_MAX) return refuse_keys(c);
        n += i == n;
        names[i] = name;
        values[i] = json_scan_next(&object);
    }
    if (n == 0) return filter_refuse(c->err, "Empty objects are not allowed");
    *out = (struct filter_node){ .kind = FILTER_NODE_ALL,
                                 .n = n,
                                 .children = arena_array(c->arena, n, sizeof *out),
                                 .combinations = 1 };
    for (size_t i = 0; i < n; i++) {
        struct filter_node *child = &out->children[i];
        if (!compile_member(c, names[i], values[i], level, child)) return false;
        out->keys += child->keys;
        out->combinations *= child->combinations;
        out->wildcard_points += child->wildcard_points;
    }
    return check_limits(c, out);
}

static bool check_syntax(struct slice policy, struct err *err)
{
    static const char *const mistakes[] = { [JSON_TRUNCATED] = "Unexpected end of input",
                                            [JSON_UNEXPECTED_CHARACTER] = "Unexpected character",
                                            [JSON_TOO_DEEP] = "Too many levels of nesting" };
    if (policy.n > FILTER_BYTES_MAX)
        return filter_refuse(err, "Filter policy can not be longer than %d bytes",
                             FILTER_BYTES_MAX);
    struct json_scan scan = { .depth_max = FILTER_DEPTH_MAX };
    enum json_verdict verdict = json_scan(policy, &scan);
    if (verdict != JSON_VALID)
        return filter_refuse(err, "failed to parse JSON. %s at byte %zu", mistakes[verdict],
                             scan.position + 1);
    return slice_trim(policy).at[0] == '{' || filter_refuse(err, "Filter is not an object");
}

const struct message_filter *message_filter_compile(struct slice policy, enum filter_scope scope,
                                                    struct arena *a, struct err *err)
{
    struct message_filter *f = arena_alloc(a, sizeof *f);
    f->scope = scope;
    if (policy.n == 0) return f;
    if (!check_syntax(policy, err)) return NULL;
    policy = arena_slice(a, slice_trim(policy));
    if (filter_count_parts(policy) == 0) return f;
    struct compiler c = { .arena = a, .err = err };
    if (!compile_object(&c, policy, 1, &f->root)) return NULL;
    if (!c.is_nested || scope == FILTER_ON_BODY) return f;
    err_set(err, "Filter policy scope MessageAttributes does not support nested filter policy");
    return NULL;
}

bool message_filter_is_empty(const struct message_filter *f)
{
    return f->root.n == 0;
}
