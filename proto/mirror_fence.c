#include "proto/mirror_fence.h"

#include <string.h>

#include "common/base/assert.h"
#include "proto/mirror_selection.h"

struct fence_text {
    uint8_t *at;
    size_t n, max_bytes;
    bool is_complete;
};

static void append(struct fence_text *t, const char *separator, struct slice word)
{
    size_t n = strlen(separator);
    t->is_complete &= t->n + n + word.n <= t->max_bytes;
    if (!t->is_complete) return;
    memcpy(t->at + t->n, separator, n);
    memcpy(t->at + t->n + n, word.at, word.n);
    t->n += n + word.n;
}

/* A pattern with a space or an exclamation mark matches no topic. */
static void append_patterns(struct fence_text *t, const char *separator,
                            const struct string_array *patterns)
{
    for (uint32_t i = 0; i < patterns->n; i++) {
        struct slice p = patterns->at[i];
        if (memchr(p.at, ' ', p.n) == NULL && memchr(p.at, '!', p.n) == NULL)
            append(t, separator, p);
    }
}

struct slice mirror_fence_value(struct slice owner_id, const struct mirror_selection *selection,
                                size_t max_bytes, struct arena *a, bool *is_complete)
{
    struct fence_text t = { arena_alloc(a, max_bytes), 0, max_bytes, .is_complete = true };
    ASSERT(t.at != NULL && owner_id.n > 0);
    append(&t, "", owner_id);
    if (selection != NULL) {
        append_patterns(&t, " !", &selection->excludes);
        append_patterns(&t, " !", &selection->topic_excludes);
        append_patterns(&t, " ", &selection->topics);
        if (selection->topics.n == 0) append(&t, " ", slice_of_text("*"));
    }
    *is_complete = t.is_complete;
    return slice_of(t.at, t.n);
}

static struct slice first_word(struct slice text)
{
    const uint8_t *space = text.n > 0 ? memchr(text.at, ' ', text.n) : NULL;
    return space != NULL ? slice_of(text.at, (size_t)(space - text.at)) : text;
}

bool mirror_fence_is_draining(struct slice value)
{
    struct slice id = first_word(value), suffix = slice_of_text(MIRROR_FENCE_DRAINING);
    return id.n > suffix.n && slice_equal(slice_of(id.at + id.n - suffix.n, suffix.n), suffix);
}

struct slice mirror_fence_owner(struct slice value)
{
    struct slice id = first_word(value);
    if (mirror_fence_is_draining(value)) id.n -= strlen(MIRROR_FENCE_DRAINING);
    return id;
}

bool mirror_fence_selection(struct slice value, struct arena *a, struct mirror_selection *out)
{
    size_t words_max = value.n / 2 + 1;
    *out = (struct mirror_selection){
        .topics.at = arena_array(a, words_max, sizeof(struct slice)),
        .topic_excludes.at = arena_array(a, words_max, sizeof(struct slice)),
    };
    if (out->topics.at == NULL || out->topic_excludes.at == NULL) return false;
    for (size_t at = first_word(value).n + 1; at < value.n;) {
        struct slice word = first_word(slice_of(value.at + at, value.n - at));
        at += word.n + 1;
        if (word.n > 0 && word.at[0] == '!')
            out->topic_excludes.at[out->topic_excludes.n++] = slice_of(word.at + 1, word.n - 1);
        else if (word.n > 0)
            out->topics.at[out->topics.n++] = word;
    }
    return true;
}

bool mirror_fence_covers(const struct mirror_selection *fenced, struct slice topic)
{
    return fenced->topics.n > 0 && mirror_selects_topic(fenced, topic) &&
           !mirror_topic_is_internal(topic, false) && !mirror_leaves_provider_topic(fenced, topic);
}
