#include "tests/fuzz/script.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/rng.h"

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed);

static size_t verbs_n(void)
{
    size_t n = 1;
    while (script_verb(n) != NULL) n++;
    return n;
}

static struct slice up_to(struct slice text, char end)
{
    const uint8_t *at = memchr(text.at, end, text.n);
    return at == NULL ? text : slice_of(text.at, (size_t)(at - text.at));
}

static struct script_line line_of(struct slice text)
{
    struct script_line line = { .seed = crc32c(0, text.at, text.n), .text = text };
    struct slice word = up_to(text, ' ');
    for (; script_verb(line.verb) != NULL; line.verb++)
        if (slice_equal_text(word, script_verb(line.verb))) return line;
    line.verb = line.seed % verbs_n();
    return line;
}

void script_read(struct script *out, struct slice input)
{
    out->n = 0;
    for (size_t at = 0; at < input.n && out->n < SCRIPT_LINES_MAX;) {
        struct slice text = up_to(slice_of(input.at + at, input.n - at), '\n');
        if (text.n > 0) out->lines[out->n++] = line_of(text);
        at += text.n + 1;
    }
}

/* ---- another one ---- */

struct text {
    uint8_t *at;
    size_t n, n_max;
};

static void put(struct text *t, struct slice line)
{
    if (t->n + line.n + 1 > t->n_max) return;
    memcpy(t->at + t->n, line.at, line.n);
    t->n += line.n;
    t->at[t->n++] = '\n';
}

/* Mostly with a verb that the script has: so each stays with its matter, and gets deep into it. */
static void put_new(struct text *t, const struct script *s, struct rng *dice)
{
    char line[80];
    uint64_t how = s->n == 0 ? 0 : rng_below(dice, 5);
    const struct script_line *like = how == 0 ? NULL : &s->lines[rng_below(dice, s->n)];
    size_t verb = how == 0 ? rng_below(dice, verbs_n()) : like->verb;
    snprintf(line, sizeof line, "%s %x", script_verb(verb), (unsigned)rng_below(dice, 1 << 20));
    put(t, how == 1 ? like->text : slice_of_text(line));
}

/* Many changes at once, behind a beginning that stays: that leads to where the script has been. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    struct rng dice = { seed };
    struct text t = { .at = malloc(size_max + 1), .n_max = size_max };
    struct script s;
    ASSERT(t.at != NULL);
    script_read(&s, slice_of(data, size));
    size_t stay = rng_below(&dice, s.n + 1), more = rng_below(&dice, 12);
    uint64_t one_in = 2 + rng_below(&dice, 8);
    for (size_t i = 0; i < s.n; i++) {
        if (i >= stay && rng_below(&dice, one_in) == 0) put_new(&t, &s, &dice);
        if (i < stay || rng_below(&dice, one_in) != 0) put(&t, s.lines[i].text);
    }
    for (size_t i = 0; i < more && s.n + i < SCRIPT_LINES_MAX; i++) put_new(&t, &s, &dice);
    memcpy(data, t.at, t.n);
    free(t.at);
    return t.n;
}
