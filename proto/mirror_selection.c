#include "proto/mirror_selection.h"

#include "common/base/kept_name.h"
#include "common/base/queue_names.h"

static bool is_prefix_pattern(struct slice pattern)
{
    return pattern.n > 0 && pattern.at[pattern.n - 1] == '*';
}

static struct slice stem_of(struct slice pattern)
{
    return slice_of(pattern.at, pattern.n - is_prefix_pattern(pattern));
}

static enum status check_pattern(struct slice pattern, struct err *err)
{
    if (pattern.n == 0 || pattern.n > MIRROR_PATTERN_BYTES_MAX) {
        err_set(err, "A name or prefix must have 1 to %d bytes.", MIRROR_PATTERN_BYTES_MAX);
        return STATUS_INVALID;
    }
    for (size_t i = 0; i < pattern.n; i++) {
        if (pattern.at[i] >= ' ' && pattern.at[i] != 0x7f) continue;
        err_set(err, "A name or prefix cannot contain control characters.");
        return STATUS_INVALID;
    }
    if (memchr(pattern.at, '*', pattern.n - 1) == NULL) return STATUS_OK;
    err_set(err, "'%.*s' has a * before its end. Give a name, or a prefix followed by *.",
            (int)pattern.n, (const char *)pattern.at);
    return STATUS_INVALID;
}

enum status mirror_patterns_check(const struct string_array *patterns, struct err *err)
{
    if (patterns->n > MIRROR_PATTERNS_MAX) {
        err_set(err, "Give at most %d names or prefixes of each kind.", MIRROR_PATTERNS_MAX);
        return STATUS_INVALID;
    }
    for (uint32_t i = 0; i < patterns->n; i++)
        if (check_pattern(patterns->at[i], err) != STATUS_OK) return STATUS_INVALID;
    return STATUS_OK;
}

enum status mirror_selection_check(const struct mirror_selection *s, struct err *err)
{
    enum status status = mirror_patterns_check(&s->topics, err);
    if (status == STATUS_OK) status = mirror_patterns_check(&s->groups, err);
    if (status == STATUS_OK) status = mirror_patterns_check(&s->topic_excludes, err);
    if (status == STATUS_OK) status = mirror_patterns_check(&s->group_excludes, err);
    if (status == STATUS_OK) status = mirror_patterns_check(&s->user_excludes, err);
    return status == STATUS_OK ? mirror_patterns_check(&s->excludes, err) : status;
}

bool mirror_pattern_matches(struct slice pattern, struct slice name)
{
    return is_prefix_pattern(pattern) ? slice_starts_with(name, stem_of(pattern))
                                      : slice_equal(pattern, name);
}

bool mirror_patterns_match(const struct string_array *patterns, struct slice name)
{
    for (uint32_t i = 0; i < patterns->n; i++)
        if (mirror_pattern_matches(patterns->at[i], name)) return true;
    return false;
}

bool mirror_topic_is_internal(struct slice name, bool is_internal)
{
    /* Metadata does not mark all of these as internal. */
    static const char *const patterns[] = {
        "__consumer_offsets", "__transaction_state", "__share_group_state", "__remote_log_metadata",
        "__cluster_metadata", "_confluent-*",        "_redpanda.*",         "__flotilla_chart",
    };
    if (kept_name_original(name).n > 0) return true;
    /* ksqlDB is an application, and its state is in such topics. */
    if (slice_starts_with(name, slice_of_text("_confluent-ksql-"))) return is_internal;
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        if (mirror_pattern_matches(slice_of_text(patterns[i]), name)) return true;
    return is_internal && !slice_equal_text(name, "_schemas");
}

/* `patterns` ends with NULL. */
static bool is_unnamed_match(const char *const *patterns, const struct string_array *includes,
                             struct slice name)
{
    while (*patterns != NULL && !mirror_pattern_matches(slice_of_text(*patterns), name)) patterns++;
    for (uint32_t i = 0; *patterns != NULL && i < includes->n; i++)
        if (stem_of(includes->at[i]).n > 0 && mirror_pattern_matches(includes->at[i], name))
            return false;
    return *patterns != NULL;
}

bool mirror_leaves_provider_topic(const struct mirror_selection *s, struct slice name)
{
    static const char *const patterns[] = { "__amazon_msk_canary*",
                                            "_redpanda_e2e_probe",
                                            "_confluent_balancer_*",
                                            "__confluent.support.metrics",
                                            "__strimzi_canary",
                                            "__strimzi_store_topic",
                                            "__strimzi-topic-operator-*",
                                            "strimzi.cruisecontrol.*",
                                            "__CruiseControlMetrics",
                                            "__KafkaCruiseControl*",
                                            NULL };
    return is_unnamed_match(patterns, &s->topics, name);
}

static bool selects(const struct mirror_selection *s, const struct string_array *includes,
                    struct slice name)
{
    return (includes->n == 0 || mirror_patterns_match(includes, name)) &&
           !mirror_patterns_match(&s->excludes, name);
}

bool mirror_excludes_topic(const struct mirror_selection *s, struct slice name)
{
    return mirror_patterns_match(&s->excludes, name) ||
           mirror_patterns_match(&s->topic_excludes, name);
}

static bool names_topic(const struct mirror_selection *s, struct slice name)
{
    return selects(s, &s->topics, name) && !mirror_patterns_match(&s->topic_excludes, name);
}

static bool names_topic_before(const struct mirror_selection *s, struct slice name,
                               const char *suffix)
{
    struct slice topic = queue_name_before(name, suffix);
    return topic.n > 0 && names_topic(s, topic);
}

/* Without its parts, a queue would lose its delayed messages and repeat its finished jobs. */
static bool is_part_of_selected_queue(const struct mirror_selection *s, struct slice name,
                                      const char *suffix)
{
    return names_topic_before(s, name, suffix) && !mirror_patterns_match(&s->excludes, name);
}

bool mirror_selects_topic(const struct mirror_selection *s, struct slice name)
{
    return names_topic(s, name) || (is_part_of_selected_queue(s, name, SQS_STAGING_SUFFIX) &&
                                    !mirror_patterns_match(&s->topic_excludes, name));
}

bool mirror_selects_group(const struct mirror_selection *s, struct slice group_id)
{
    static const char *const of_providers[] = { "amazon.msk.canary.group.*", "strimzi-canary-group",
                                                "__strimzi-topic-operator-*", NULL };
    /* A subscription is copied with its queue, and without its progress it would repeat everything. */
    if (names_topic_before(s, group_id, FEED_GROUP_SUFFIX)) return true;
    return (selects(s, &s->groups, group_id) ||
            is_part_of_selected_queue(s, group_id, SQS_GROUP_SUFFIX) ||
            is_part_of_selected_queue(s, group_id, REDRIVE_GROUP_SUFFIX)) &&
           !is_unnamed_match(of_providers, &s->groups, group_id) &&
           !mirror_patterns_match(&s->group_excludes, group_id);
}

static bool covers_prefix(const struct string_array *patterns, struct slice prefix)
{
    for (uint32_t i = 0; i < patterns->n; i++)
        if (is_prefix_pattern(patterns->at[i]) && mirror_pattern_matches(patterns->at[i], prefix))
            return true;
    return false;
}

bool mirror_selects_prefix(const struct mirror_selection *s, const struct string_array *includes,
                           struct slice prefix)
{
    if (covers_prefix(&s->excludes, prefix) ||
        covers_prefix(includes == &s->topics ? &s->topic_excludes : &s->group_excludes, prefix))
        return false;
    for (uint32_t i = 0; i < includes->n; i++)
        if (slice_starts_with(stem_of(includes->at[i]), prefix) ||
            mirror_pattern_matches(includes->at[i], prefix))
            return true;
    return includes->n == 0;
}

bool mirror_reason_blocks(enum mirror_reason reason)
{
    return reason != MIRROR_REASON_NONE && reason < MIRROR_REASON_SOURCE_UNREACHABLE;
}
