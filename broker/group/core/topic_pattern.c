#define PCRE2_CODE_UNIT_WIDTH 8
#include "broker/group/core/topic_pattern.h"

#include <pcre2.h>
#include <stdlib.h>

#include "common/base/assert.h"

enum {
    STEPS_MAX = 10000, /* a name has at most 249 characters */
    HEAP_KIB_MAX = 256,
    LENGTH_MAX = 10000,
    /* A pattern that takes all its steps so often is given up: there may be very many topics. */
    EXHAUSTED_MAX = 100,
};

struct topic_pattern {
    pcre2_code *code;
    pcre2_match_context *bounds;
    pcre2_match_data *found;
    int exhausted;
};

struct topic_pattern *topic_pattern_new(struct slice text, struct err *err)
{
    const uint32_t options = PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_NEVER_BACKSLASH_C;
    int error = 0;
    PCRE2_SIZE at = 0;
    if (text.n > LENGTH_MAX) {
        err_set(err, "it is longer than %d characters", LENGTH_MAX);
        return NULL;
    }
    pcre2_code *code = pcre2_compile(text.at, text.n, options, &error, &at, NULL);
    if (code == NULL) {
        PCRE2_UCHAR why[120];
        pcre2_get_error_message(error, why, sizeof why);
        err_set(err, "%s, at character %zu", (char *)why, at + 1);
        return NULL;
    }
    struct topic_pattern *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->code = code;
    p->bounds = pcre2_match_context_create(NULL);
    p->found = pcre2_match_data_create(1, NULL);
    ASSERT(p->bounds != NULL && p->found != NULL);
    pcre2_set_match_limit(p->bounds, STEPS_MAX);
    pcre2_set_depth_limit(p->bounds, STEPS_MAX);
    pcre2_set_heap_limit(p->bounds, HEAP_KIB_MAX);
    return p;
}

void topic_pattern_free(struct topic_pattern *p)
{
    if (p == NULL) return;
    pcre2_match_data_free(p->found);
    pcre2_match_context_free(p->bounds);
    pcre2_code_free(p->code);
    free(p);
}

bool topic_pattern_matches(struct topic_pattern *p, struct slice topic)
{
    if (p->exhausted >= EXHAUSTED_MAX) return false;
    int result = pcre2_match(p->code, topic.at, topic.n, 0, 0, p->found, p->bounds);
    p->exhausted += result < 0 && result != PCRE2_ERROR_NOMATCH;
    return result >= 0;
}
