#include "proto/kafka_features.h"

#include "common/base/feature_level.h"
#include "common/base/version.h"

static const struct fixed_feature {
    const char *name;
    int16_t level;
} fixed_features[] = {
    /* Kafka 4.4's level. Tools derive the broker's version from it; it describes no format here. */
    { "metadata.version", 33 },
    { "share.version", 2 }, /* share groups with dead letters (KIP-1191) */
    { "streams.version", 1 },
    { "transaction.version", 2 }, /* clients that know KIP-890 use its protocol */
};
enum { FIXED_FEATURES = sizeof fixed_features / sizeof *fixed_features };

int16_t kafka_feature_level(struct slice name, int32_t feature_level)
{
    if (slice_equal_text(name, FLOTILLA_FEATURE)) return (int16_t)feature_level;
    for (size_t i = 0; i < FIXED_FEATURES; i++) {
        const struct fixed_feature *f = &fixed_features[i];
        if (slice_equal_text(name, f->name)) return f->level;
    }
    return 0;
}

static void add(struct api_versions_response *out, struct api_versions_supported_feature supported,
                int16_t level)
{
    out->supported_features.at[out->supported_features.n++] = supported;
    out->finalized_features.at[out->finalized_features.n++] =
        (struct api_versions_finalized_feature){ supported.name, level, level };
}

bool kafka_features_describe(int32_t feature_level, struct arena *arena,
                             struct api_versions_response *out)
{
    uint32_t n = FIXED_FEATURES + 1;
    if (!api_versions_supported_feature_array_init(&out->supported_features, arena, n) ||
        !api_versions_finalized_feature_array_init(&out->finalized_features, arena, n))
        return false;
    out->supported_features.n = out->finalized_features.n = 0;
    struct api_versions_supported_feature own = { slice_of_text(FLOTILLA_FEATURE),
                                                  FEATURE_LEVEL_OLDEST, FEATURE_LEVEL_NEWEST };
    add(out, own, (int16_t)feature_level);
    if (feature_level == FEATURE_LEVEL_UNKNOWN) { /* a mirror must still recognize the product */
        out->finalized_features.n = 0;
        return true;
    }
    for (size_t i = 0; i < FIXED_FEATURES; i++) {
        const struct fixed_feature *f = &fixed_features[i];
        struct api_versions_supported_feature only = { slice_of_text(f->name), f->level, f->level };
        add(out, only, f->level);
    }
    out->finalized_features_epoch = feature_level;
    return true;
}

struct api_versions_request kafka_features_request(void)
{
    return (struct api_versions_request){ .client_software_name = slice_of_text("flotilla"),
                                          .client_software_version =
                                              slice_of_text(FLOTILLA_VERSION),
                                          .node_id = -1 };
}

int32_t kafka_features_level(const struct api_versions_response *a)
{
    for (uint32_t i = 0; i < a->finalized_features.n; i++)
        if (slice_equal_text(a->finalized_features.at[i].name, FLOTILLA_FEATURE))
            return a->finalized_features.at[i].version_max_level;
    return FEATURE_LEVEL_UNKNOWN;
}

bool kafka_features_are_flotillas(const struct api_versions_response *a)
{
    for (uint32_t i = 0; i < a->supported_features.n; i++)
        if (slice_equal_text(a->supported_features.at[i].name, FLOTILLA_FEATURE)) return true;
    return false;
}
