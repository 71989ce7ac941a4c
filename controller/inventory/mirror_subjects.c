#include "controller/inventory/mirror_subjects.h"

#include <jansson.h>

#include "common/base/feature_level.h"
#include "common/base/trace.h"
#include "common/security/subject_topic.h"
#include "proto/kafka_features.h"
#include "proto/mirror_selection.h"

bool mirror_excludes_schemas(const struct mirror_selection *s)
{
    return mirror_excludes_topic(s, slice_of_text(MIRROR_SCHEMAS_TOPIC));
}

bool mirror_features_have_registry(const struct api_versions_response *a)
{
    return a != NULL && kafka_features_level(a) >= FEATURE_LEVEL_4;
}

/* Records can still name the schema of a subject that was deleted, but not permanently. */
struct schema_registry_request mirror_subjects_request(void)
{
    return (struct schema_registry_request){ slice_of_text("GET"),
                                             slice_of_text("/subjects?deleted=true"),
                                             slice_of_text("") };
}

/* Any topic may use a subject that is named after a record type, and a type's name cannot be told from
 * a topic's. */
static bool may_be_needed(const struct mirror_selection *s, struct slice subject)
{
    struct slice topic = subject_topic(subject);
    struct slice suffix = slice_of(subject.at + topic.n, subject.n - topic.n);
    return mirror_selects_topic(s, topic) ||
           (!slice_equal_text(suffix, "-key") && !slice_equal_text(suffix, "-value") &&
            !mirror_excludes_topic(s, topic));
}

bool mirror_subjects_find(const struct mirror_selection *s,
                          const struct schema_registry_response *a, struct err *found)
{
    json_t *subjects = json_loadb((const char *)a->body.at, a->body.n, 0, NULL);
    bool is_found = false;
    for (size_t i = 0; i < json_array_size(subjects) && !is_found; i++) {
        struct slice subject = slice_of_text(json_string_value(json_array_get(subjects, i)));
        char text[TRACE_ESCAPED_SIZE];
        is_found = subject.n > 0 && may_be_needed(s, subject);
        if (is_found) err_set(found, "the subject %s", trace_escape(subject, text));
    }
    json_decref(subjects);
    return is_found;
}
