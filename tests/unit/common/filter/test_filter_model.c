/* Compares the filter with a plain model on random policies and bodies. The model flattens a body into pairs of
 * a path and a value, scans all of them for each test, and leaves wildcards to fnmatch. */
#include <fnmatch.h>
#include <jansson.h>
#include <stdlib.h>

#include "common/base/rng.h"
#include "common/filter/message_filter.h"
#include "tests/lib/c/test.h"

static struct rng model_rng;
static struct arena model_arena;

/* ---- random input, from few names and values so that they often meet ---- */

static size_t draw(size_t below)
{
    return rng_below(&model_rng, below);
}

static const char *draw_name(void)
{
    return (const char *[]){ "a", "a", "b", "a.b", "ab" }[draw(5)];
}

static json_t *draw_text(const char *alphabet)
{
    char text[5] = "";
    for (size_t i = 0, n = draw(sizeof text); i < n; i++)
        text[i] = alphabet[draw(strlen(alphabet))];
    return json_string(text);
}

static json_t *draw_number(void)
{
    return draw(2) ? json_integer((int)draw(5) - 2) : json_real(((int)draw(9) - 4) / 2.0);
}

static json_t *draw_scalar(void)
{
    switch (draw(6)) {
    case 0: return draw(3) ? json_boolean(draw(2)) : json_null();
    case 1:
    case 2: return draw_number();
    default: return draw_text("xxX\"");
    }
}

static json_t *draw_value(int depth, bool is_object)
{
    if (!is_object && (depth == 0 || draw(2))) return draw_scalar();
    json_t *all = is_object || draw(2) ? json_object() : json_array();
    for (size_t n = draw(4); n > 0; n--)
        if (json_is_object(all))
            json_object_set_new(all, draw_name(), draw_value(depth - 1, false));
        else
            json_array_append_new(all, draw_value(depth - 1, false));
    return all;
}

static json_t *draw_pattern(void)
{
    const char *name = (const char *[]){ "prefix", "suffix", "wildcard" }[draw(3)];
    if (name[0] == 'w' && draw(2))
        return json_pack("{s:s}", name, (const char *[]){ "x*x", "x*x*x", "*xX*x" }[draw(3)]);
    return json_pack("{s:o}", name, draw_text(name[0] == 'w' ? "xX*" : "xX"));
}

static json_t *draw_test(void)
{
    static const char *const comparisons[] = { ">", ">=", "<", "<=", "=" };
    switch (draw(10)) {
    case 0: return json_pack("{s:b}", "exists", (int)draw(2));
    case 1: return json_pack("{s:o}", "equals-ignore-case", draw_text("xX"));
    case 2: return json_pack("{s:[s,o]}", "numeric", comparisons[draw(5)], draw_number());
    case 3:
        return json_pack("{s:[s,o,s,o]}", "numeric", comparisons[draw(2)], draw_number(),
                         comparisons[2 + draw(2)], draw_number());
    case 4:
        return json_pack("{s:o}", "anything-but",
                         draw(2)   ? draw_pattern()
                         : draw(2) ? draw_number()
                                   : json_pack("[o,o]", draw_text("x"), draw_text("xX")));
    case 5:
    case 6: return draw_pattern();
    default: return draw_scalar();
    }
}

static json_t *draw_policy(int depth)
{
    json_t *policy = json_object();
    for (size_t n = 1 + draw(2); n > 0; n--) {
        size_t kind = depth > 0 ? draw(5) : 2;
        json_t *value = kind == 0   ? json_pack("[o,o]", draw_policy(depth - 1), draw_policy(0))
                        : kind == 1 ? draw_policy(depth - 1)
                        : draw(2)   ? json_pack("[o]", draw_test())
                                    : json_pack("[o,o]", draw_test(), draw_test());
        json_object_set_new(policy, kind == 0 ? "$or" : draw_name(), value);
    }
    return policy;
}

/* ---- the model ---- */

static const char *path_to(const char *parent, const char *name)
{
    return arena_printf(&model_arena, "%s.%s", parent, name);
}

static void flatten(json_t *value, const char *path, json_t *pairs)
{
    const char *name;
    json_t *member;
    json_object_foreach(value, name, member) flatten(member, path_to(path, name), pairs);
    for (size_t i = 0; i < json_array_size(value); i++)
        flatten(json_array_get(value, i), path, pairs);
    if (!json_is_object(value) && !json_is_array(value))
        json_array_append_new(pairs, json_pack("[s,O]", path, value));
}

static bool model_compares(json_t *terms, double x)
{
    for (size_t i = 0; i < json_array_size(terms); i += 2) {
        double y = json_number_value(json_array_get(terms, i + 1));
        if (strchr(json_string_value(json_array_get(terms, i)), x < y   ? '<'
                                                                : x > y ? '>'
                                                                        : '=') == NULL)
            return false;
    }
    return true;
}

static bool model_passes(json_t *test, json_t *value)
{
    if (json_is_array(test))
        return model_passes(json_array_get(test, 0), value) ||
               model_passes(json_array_get(test, 1), value);
    if (json_is_number(test))
        return json_is_number(value) && json_number_value(test) == json_number_value(value);
    if (!json_is_object(test)) return json_equal(test, value);
    const char *name = json_object_iter_key(json_object_iter(test));
    json_t *operand = json_object_get(test, name);
    if (strcmp(name, "anything-but") == 0) return !model_passes(operand, value);
    if (strcmp(name, "numeric") == 0)
        return json_is_number(value) && model_compares(operand, json_number_value(value));
    const char *pattern = arena_printf(&model_arena, "%s%s%s", name[0] == 's' ? "*" : "",
                                       json_string_value(operand), name[0] == 'p' ? "*" : "");
    return json_is_string(value) &&
           fnmatch(pattern, json_string_value(value), name[0] == 'e' ? FNM_CASEFOLD : 0) == 0;
}

static bool model_key_passes(json_t *test, const char *path, json_t *pairs)
{
    json_t *exists = json_object_get(test, "exists");
    for (size_t i = 0; i < json_array_size(pairs); i++) {
        json_t *pair = json_array_get(pairs, i);
        if (strcmp(json_string_value(json_array_get(pair, 0)), path) != 0) continue;
        if (exists != NULL) return json_is_true(exists);
        if (model_passes(test, json_array_get(pair, 1))) return true;
    }
    return json_is_false(exists);
}

static bool model_matches(json_t *policy, const char *path, json_t *pairs)
{
    const char *name;
    json_t *value;
    json_object_foreach(policy, name, value)
    {
        bool matches = json_is_object(value) && model_matches(value, path_to(path, name), pairs);
        for (size_t i = 0; i < json_array_size(value); i++)
            matches |= strcmp(name, "$or") == 0
                           ? model_matches(json_array_get(value, i), path, pairs)
                           : model_key_passes(json_array_get(value, i), path_to(path, name), pairs);
        if (!matches) return false;
    }
    return true;
}

/* ---- the comparison ---- */

static const char *drawn_text(const json_t *value)
{
    char *text = json_dumps(value, draw(2) ? JSON_COMPACT : JSON_INDENT(1));
    const char *copy = arena_text(&model_arena, slice_of_text(text));
    free(text);
    return copy;
}

/* As in a broker, all filters share one input. */
static void compare_with_model(uint64_t seed, size_t verdicts[2])
{
    model_rng = (struct rng){ seed };
    arena_init(&model_arena, SIZE_MAX);
    json_t *body = draw_value(3, true), *pairs = json_array();
    const char *body_text = drawn_text(body);
    struct filter_input *input = filter_input_new(NULL, 0, slice_of_text(body_text), &model_arena);
    flatten(body, "", pairs);
    for (int i = 0; i < 30; i++) {
        json_t *policy = draw_policy(i % 3);
        const char *text = drawn_text(policy);
        const struct message_filter *f =
            message_filter_compile(slice_of_text(text), FILTER_ON_BODY, &model_arena, NULL);
        bool expected = model_matches(policy, "", pairs);
        if (f != NULL && message_filter_matches(f, input) != expected)
            fail_msg("seed %d: the model says %d for %s on %s", (int)seed, expected, text,
                     body_text);
        verdicts[expected] += f != NULL;
        json_decref(policy);
    }
    json_decref(pairs);
    json_decref(body);
    arena_close(&model_arena);
}

TEST(random_policies_select_the_same_bodies_as_the_model)
{
    size_t verdicts[2] = { 0 };
    for (uint64_t seed = 1; seed <= 4000; seed++) compare_with_model(seed, verdicts);
    assert_true(verdicts[false] > 2000 && verdicts[true] > 2000);
}
