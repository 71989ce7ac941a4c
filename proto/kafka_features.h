/* The features (KIP-584) that ApiVersions reports and UpdateFeatures checks.
 *
 * Only flotilla.version, the cluster's feature level, can be changed. The others have Kafka's names,
 * because clients and tools read them, and their levels are fixed. The table is constant. */
#ifndef FLOTILLA_PROTO_KAFKA_FEATURES_H
#define FLOTILLA_PROTO_KAFKA_FEATURES_H

#include "proto/gen/api_versions.h"

#define FLOTILLA_FEATURE "flotilla.version"
/* The Kafka release whose protocol is served. */
#define KAFKA_PROTOCOL_RELEASE "4.4"

/* The level of a feature in a cluster at `feature_level`. 0 if it is unknown. */
int16_t kafka_feature_level(struct slice name, int32_t feature_level);
/* Fills in the supported and the finalized features; none is finalized while the level is unknown.
 * Returns false if the arena is full. */
bool kafka_features_describe(int32_t feature_level, struct arena *arena,
                             struct api_versions_response *out);

/* ApiVersions reports features from this version on. */
enum { KAFKA_FEATURES_API_VERSION = 3 };
struct api_versions_request kafka_features_request(void);
/* The finalized flotilla.version, or FEATURE_LEVEL_UNKNOWN. */
int32_t kafka_features_level(const struct api_versions_response *a);
bool kafka_features_are_flotillas(const struct api_versions_response *a);

#endif
