/* flotilla topic undelete gives the renamed copy of a deleted topic a live name. */
#include "common/base/kept_name.h"
#include "common/config/internal_topic.h"
#include "controller/api/admin_command.h"
#include "controller/state/query_mirrors.h"

void admin_topic_undelete(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct store *store = metadata_group_store(c->controller->metadata);
    struct metadata_command m = { .kind = METADATA_COMMAND_UNDELETE_TOPIC,
                                  .undelete_topic = { c->q.topic_id, c->q.topic } };
    struct err err;
    if (uuid_is_zero(c->q.topic_id))
        m.undelete_topic.topic_id = query_kept_copy(store, c->arena, c->q.topic);
    if (feature_level_require(store_feature_level(store), FEATURE_LEVEL_8, "Undeleting a topic",
                              &err) != STATUS_OK)
        admin_command_refuse(c, STATUS_UNSUPPORTED_VERSION, "%s", err.text);
    else if (kept_name_original(c->q.topic).n > 0 ||
             internal_topic_named(c->q.topic) != INTERNAL_TOPIC_NONE)
        admin_command_refuse(c, STATUS_INVALID,
                             "This name is reserved. Give the name that the topic is to have, and "
                             "choose a copy with --from.");
    else if (uuid_is_zero(m.undelete_topic.topic_id))
        admin_command_refuse(c, STATUS_NOT_FOUND,
                             "This cluster keeps no copy of a deleted topic of this name.");
    else
        admin_command_propose(
            c, &m,
            "undeleted; its retention is off until you set retention.ms or "
            "retention.bytes with flotilla topic config, and the subscriptions that it had "
            "stay ended until you run flotilla queue subscribe");
}
