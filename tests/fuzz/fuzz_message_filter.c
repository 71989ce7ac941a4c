/* links: filter */
/* The first line is a policy, and the rest is a body and the value of attributes. A filter must give the same
 * verdict again, when the message is already indexed, and a policy for attributes must be one for bodies. */
#include "common/base/assert.h"
#include "common/filter/message_filter.h"

static const struct message_filter *check(struct slice policy, enum filter_scope scope,
                                          struct slice text, struct arena *a)
{
    struct err why = { "" };
    const struct message_filter *f = message_filter_compile(policy, scope, a, &why);
    ASSERT((f == NULL) == (why.text[0] != '\0'));
    if (f == NULL) return NULL;
    const struct filter_attribute attributes[] = {
        { slice_of_text("a"), text, FILTER_ATTRIBUTE_ARRAY },
        { slice_of_text("c"), text, FILTER_ATTRIBUTE_NUMBER },
        { slice_of_text("d"), text, FILTER_ATTRIBUTE_STRING },
        { slice_of_text("a"), text, FILTER_ATTRIBUTE_UNTYPED },
    };
    struct filter_input *input = filter_input_new(attributes, 4, text, a);
    bool matches = message_filter_matches(f, input);
    ASSERT(message_filter_matches(f, input) == matches);
    ASSERT(matches || !message_filter_is_empty(f));
    return f;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;
    struct slice text = size > 0 ? slice_of(data, size) : slice_of("", 0);
    const uint8_t *newline = memchr(text.at, '\n', text.n);
    struct slice policy = slice_take(&text, newline != NULL ? (size_t)(newline - text.at) : text.n);
    slice_take_prefix(&text, "\n");
    arena_init(&a, SIZE_MAX);
    bool is_for_bodies = check(policy, FILTER_ON_BODY, text, &a) != NULL;
    ASSERT(check(policy, FILTER_ON_ATTRIBUTES, text, &a) == NULL || is_for_bodies);
    arena_close(&a);
    return 0;
}
