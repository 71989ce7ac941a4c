#include "tests/sim/cluster/sim_schema_checker.h"

static const uint8_t *find(struct slice text, const char *word)
{
    return memmem(text.at, text.n, word, strlen(word));
}

uint8_t sim_schema_family(struct slice text)
{
    static const char key[] = "family=";
    const uint8_t *at = find(text, key);
    return at != NULL && at + strlen(key) < text.at + text.n ? at[strlen(key)] : 0;
}

/* FNV-1a, without spaces. */
static void fingerprint(const uint8_t *at, const uint8_t *end, uint8_t *out)
{
    uint64_t hash = UINT64_C(14695981039346656037);
    for (; at < end; at++)
        if (*at != ' ') hash = (hash ^ *at) * UINT64_C(1099511628211);
    memcpy(out, &hash, sizeof hash);
}

static enum helper_result describe(struct helper_process *h, const struct schema_bundle *schema,
                                   struct schema_description *out, struct err *err)
{
    const struct slice text = schema->text;
    err_set(err, "the text asks for a failure");
    if (find(text, "invalid") != NULL) return HELPER_CALL_REJECTED;
    if (find(text, "crash") != NULL) return HELPER_CALL_DIED;
    const uint8_t *end = text.at + text.n, *dropped = find(text, "dropped=");
    *out = (struct schema_description){
        .text = text, .normalized_text = text, .descriptor = text, .normalized_descriptor = text
    };
    fingerprint(text.at, end, out->fingerprint);
    fingerprint(text.at, end, out->normalized_fingerprint);
    fingerprint(text.at, dropped != NULL ? dropped : end, out->loose.plain);
    fingerprint(text.at, end, out->loose.normalized);
    return HELPER_CALL_OK;
}

static enum helper_result compare(struct helper_process *h, const struct schema_bundle *new_schema,
                                  const struct schema_bundle *old_schema,
                                  enum schema_direction direction, struct slice *problems,
                                  struct err *err)
{
    uint8_t a = sim_schema_family(new_schema->text), b = sim_schema_family(old_schema->text);
    *problems = slice_of_text(a != 0 && b != 0 && a != b ? "FAMILY at the top: it differs\n" : "");
    return HELPER_CALL_OK;
}

const struct schema_checker sim_schema_checker = { describe, compare };
