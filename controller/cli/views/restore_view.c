#include "controller/cli/views/restore_view.h"

#include <inttypes.h>
#include <stdio.h>

#include "controller/cli/views/status_view.h"

static json_t *loss_of(const struct restore_cluster_topic *t)
{
    switch (t->kind) {
    case RESTORE_CLUSTER_TOPIC_KIND_UNTIERED: return json_string("all records: it was not tiered");
    case RESTORE_CLUSTER_TOPIC_KIND_STAGING:
        return json_string("all messages: it is a staging topic");
    case RESTORE_CLUSTER_TOPIC_KIND_DELETED: return json_string("the topic: it was deleted");
    case RESTORE_CLUSTER_TOPIC_KIND_TIERED: break;
    }
    if (t->gaps == 0 && t->offsets == 0) return json_string("all records: none is in the bucket");
    char expired[96] = "";
    if (t->expired_offsets > 0)
        snprintf(expired, sizeof expired,
                 ", and the oldest %" PRIu64 " offsets, whose retention time has passed",
                 t->expired_offsets);
    if (t->gaps == 0) return json_sprintf("newer records, which were not uploaded%s", expired);
    return json_sprintf("offsets %" PRIu64 " to %" PRIu64 " of partition %d, because an object is "
                        "missing (%d partition%s a gap)%s",
                        t->gap_first_offset, t->gap_end_offset - 1, t->gap_partition, t->gaps,
                        t->gaps == 1 ? " has" : "s have", expired);
}

static json_t *topic_rows(const struct restore_cluster_preview *p)
{
    json_t *rows = json_array();
    for (size_t j = 0; j < p->topics.n; j++) {
        const struct restore_cluster_topic *t = &p->topics.at[j];
        char size[16];
        json_array_append_new(
            rows, json_pack("{s:o, s:s, s:i, s:I, s:I, s:I, s:s, s:o, s:i, s:o}", "topic",
                            show_text(t->name), "kind", restore_cluster_topic_kind_text(t->kind),
                            "partitions", t->partitions, "offsets", (json_int_t)t->offsets,
                            "expired_offsets", (json_int_t)t->expired_offsets, "size_bytes",
                            (json_int_t)t->size_bytes, "size", show_bytes(t->size_bytes, size),
                            "newest_record", show_time(t->newest_ms), "partitions_with_gaps",
                            t->gaps, "loses", loss_of(t)));
    }
    return rows;
}

json_t *restore_preview_tree(const struct restore_cluster_preview *p)
{
    return json_pack("{s:o, s:o, s:b, s:b, s:i, s:i, s:i, s:i, s:i, s:o, s:o}", "cluster_id",
                     show_uuid(p->cluster_id), "backup_time", show_time(p->backup_ms),
                     "has_passwords", !p->lacks_secrets, "lacks_offsets", p->lacks_offsets, "users",
                     p->users, "acls", p->acls, "quotas", p->quotas, "mirrors", p->mirrors,
                     "unknown_topics", p->unknown_topics, "blocked_by", show_text(p->obstacle),
                     "topics", topic_rows(p));
}

char *restore_preview_text(const struct restore_cluster_preview *p)
{
    static const struct column columns[] = {
        { "TOPIC", "topic", COLUMN_TEXT },
        { "PARTITIONS", "partitions", COLUMN_NUMBER },
        { "OFFSETS", "offsets", COLUMN_NUMBER },
        { "SIZE", "size", COLUMN_NUMBER },
        { "NEWEST RECORD", "newest_record", COLUMN_TEXT },
        { "LOSES", "loses", COLUMN_PROSE },
        { 0 },
    };
    struct config_text text = { 0 };
    char id[UUID_TEXT_SIZE];
    json_t *time = show_time(p->backup_ms);
    uuid_to_text(p->cluster_id, id);
    config_text_add(&text,
                    "The bucket has %s %s, with its metadata as of %s.\n"
                    "Topics: %" PRIu32 ". Users: %d. ACLs: %d. Quotas: %d.\n",
                    p->is_own ? "this cluster," : "cluster", id,
                    json_is_string(time) ? json_string_value(time) : "an unknown time", p->topics.n,
                    p->users, p->acls, p->quotas);
    json_decref(time);
    status_add_table(&text, topic_rows(p), columns);
    if (p->lacks_secrets)
        config_text_add(&text, "\nThe backup has no users, because remote.backup_key_file was not "
                               "set. If there were any, create them again.\n");
    if (p->lacks_offsets) config_text_add(&text, "\nThe bucket has no offsets of groups.\n");
    if (p->default_retention_topics > 0)
        config_text_add(
            &text,
            "\nTiered topics without their own retention.ms (%d) get log.retention.ms of "
            "this cluster's brokers. The table counts what that deletes, but not what a limit "
            "in bytes does.\n",
            p->default_retention_topics);
    if (p->mirrors > 0)
        config_text_add(&text,
                        "\nMirrors are not restored (%d). Their topics become ordinary ones.\n",
                        p->mirrors);
    if (p->unknown_topics > 0)
        config_text_add(&text,
                        "\nTopics that are newer than the backup are not restored (%d). Their "
                        "objects stay in the bucket, and the controller leader logs their ids.\n",
                        p->unknown_topics);
    return config_text_take(&text);
}

bool restore_status_is_clear(const struct cluster_status_response *s, char *line, size_t size)
{
    if (s->restore.n > 0)
        snprintf(line, size, "the cluster is being restored from its bucket: %.*s",
                 (int)s->restore.n, (const char *)s->restore.at);
    return s->restore.n == 0;
}

void restore_status_add(const struct cluster_status_response *s, struct config_text *text)
{
    if (s->restore.n > 0)
        config_text_add(
            text, "\nThe cluster is being restored from its bucket, and takes no writes: %.*s\n",
            (int)s->restore.n, (const char *)s->restore.at);
    if (s->backup_error.n > 0)
        config_text_add(text, "\nThe metadata is not backed up to the bucket: %.*s\n",
                        (int)s->backup_error.n, (const char *)s->backup_error.at);
}
