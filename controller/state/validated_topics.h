/* Decides which schemas a topic that validates them accepts, and puts those into its metadata.
 *
 * Two strategies need to know which part of a subject is a record's name, although both a topic and
 * a namespace can have hyphens. Applying a command must not parse a schema, so the name is taken to
 * be the longest end of the subject whose dot-separated parts all occur in the schema's text. The
 * column record_name_at has its position, or -1 if all versions are older than feature level 5.
 *
 * Private to controller/state. */
#ifndef FLOTILLA_CONTROLLER_STATE_VALIDATED_TOPICS_H
#define FLOTILLA_CONTROLLER_STATE_VALIDATED_TOPICS_H

#include "common/config/topic.h"
#include "controller/state/applying.h"
#include "controller/state/schemas.h"
#include "proto/gen/cluster_image.h"

/* The topic is one of the image's, and has its name and its settings. NO_MEMORY: the arena is full. */
enum status validated_topic_add_schemas(struct store *s, struct arena *a,
                                        struct cluster_image *image,
                                        struct cluster_image_topic *topic);
/* Whether none of the topic's subjects has a version. `suffix` is "-key" or "-value". */
bool validated_topic_lacks_versions(struct store *s, enum subject_strategy strategy,
                                    struct slice topic, const char *suffix,
                                    enum version_filter filter);
/* For a new version, whose schema and subject are stored. */
void validated_topic_note_record_name(struct store *s, const struct stored_version *v);
/* The subject's versions have changed, so brokers must again receive the topics that it names. */
void validated_topic_touch(struct applying *a, struct slice subject);
/* The same for the topics with RecordNameStrategy, after any change of the registry. */
void validated_topics_touch_record_names(struct applying *a);

#endif
