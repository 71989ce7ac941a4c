#include "controller/api/topic_tiering.h"

#include <inttypes.h>

#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "controller/api/remote_agreement.h"

static bool sets_itself(const struct topic_settings *s, const char *name)
{
    enum setting_source source;
    topic_settings_value(s, topic_option_find(slice_of_text(name)), &source);
    return source == SETTING_SOURCE_TOPIC;
}

static struct admin_outcome check_local_limit(struct admin_call *c, const char *unit, int64_t local,
                                              int64_t total)
{
    if (total < 0 || local == -2 || (local >= 0 && local <= total)) return admin_fine();
    return admin_fail(c, KAFKA_INVALID_CONFIG,
                      "local.retention.%s (%" PRId64 ") must not exceed retention.%s (%" PRId64
                      ").",
                      unit, local, unit, total);
}

static struct admin_outcome check_local_limits(struct admin_call *c, const struct topic_config *t)
{
    struct admin_outcome o = check_local_limit(c, "ms", t->local_retention_ms, t->retention_ms);
    if (o.code == 0)
        o = check_local_limit(c, "bytes", t->local_retention_bytes, t->retention_bytes);
    bool has_local_limit =
        (t->local_retention_ms != -2 && t->local_retention_ms != t->retention_ms) ||
        (t->local_retention_bytes != -2 && t->local_retention_bytes != t->retention_bytes);
    if (o.code != 0 || !t->is_upload_disabled || !has_local_limit) return o;
    return admin_fail(
        c, KAFKA_INVALID_CONFIG,
        "With remote.log.copy.disable=true, records stay on the disks for their whole "
        "retention. Set local.retention.ms and local.retention.bytes to -2.");
}

static struct admin_outcome check_change(struct admin_call *c, const struct topic_config *before,
                                         const struct topic_config *after)
{
    if (before->is_tiered && !after->is_tiered && !after->deletes_on_disable)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "Turning remote.storage.enable off deletes the records that are only in "
                          "the bucket, so it needs remote.log.delete.on.disable=true. To keep them "
                          "and stop the uploads, set remote.log.copy.disable=true instead.");
    /* A low disk moves records to the bucket whatever the local limits are, and can do so at any
     * moment, so no report of the brokers could show that there are none. */
    if (before->is_tiered && after->is_tiered && !before->is_compacted && after->is_compacted)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "A tiered topic cannot become compacted, because some of its records may "
                          "be only in the bucket. Turn remote.storage.enable off first, which "
                          "deletes those records.");
    return admin_fine();
}

struct admin_outcome topic_tiering_check(const struct topic_settings *s,
                                         const struct topic_config *before, struct slice name)
{
    struct topic_config after = topic_settings_config(s);
    bool is_topic = !slice_is_null(name);
    if (is_topic &&
        (internal_topic_named(name) != INTERNAL_TOPIC_NONE || sets_itself(s, STAGING_DELIVER_TO))) {
        if (!after.is_tiered || !sets_itself(s, "remote.storage.enable")) return admin_fine();
        return admin_fail(s->call, KAFKA_INVALID_CONFIG,
                          "remote.storage.enable cannot be set for internal and staging topics.");
    }
    /* The topics that inherit a default keep their remote records when it is turned off. */
    after.deletes_on_disable |= !is_topic;
    struct admin_outcome o = before != NULL ? check_change(s->call, before, &after) : admin_fine();
    if (o.code != 0 || !after.is_tiered) return o;
    struct err err;
    if ((before == NULL || !before->is_tiered) && !remote_buckets_agree(s->call->controller, &err))
        return admin_fail(s->call, KAFKA_INVALID_CONFIG, "%s", err.text);
    return check_local_limits(s->call, &after);
}
