#include "controller/cli/views/restore_view.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/remote/bucket.h"
#include "controller/cli/views/status_view.h"

static const struct column columns[] = {
    { "TOPIC", "topic", COLUMN_TEXT },
    { "PARTITIONS", "partitions", COLUMN_NUMBER },
    { "OFFSETS", "offsets", COLUMN_NUMBER },
    { "SIZE", "size", COLUMN_NUMBER },
    { "NEWEST RECORD", "newest_record", COLUMN_TEXT },
    { "LOSES", "loses", COLUMN_PROSE },
    { 0 },
};

bool restore_stops_at_gap(const struct restore_cluster_topic *t)
{
    return t->missing_end_offset != 0 && t->missing_end_offset < t->gap_end_offset;
}

static bool is_purged(const struct restore_cluster_topic *t)
{
    return t->kind == RESTORE_CLUSTER_TOPIC_KIND_TIERED && t->was_deleted && t->gaps == 0 &&
           t->offsets == 0;
}

static json_t *loss_of(const struct restore_cluster_topic *t)
{
    switch (t->kind) {
    case RESTORE_CLUSTER_TOPIC_KIND_UNTIERED: return json_string("all records: it was not tiered");
    case RESTORE_CLUSTER_TOPIC_KIND_STAGING:
        return json_string("all messages: it is a staging topic that was not backed up");
    case RESTORE_CLUSTER_TOPIC_KIND_DELETED: return json_string("the topic: it was deleted");
    case RESTORE_CLUSTER_TOPIC_KIND_TIERED: break;
    }
    if (t->is_unfinished_copy)
        return json_string("the records that `flotilla topic restore` had not copied yet");
    if (is_purged(t))
        return json_string("all records: it was deleted, and none is left in the bucket");
    if (t->gaps == 0 && t->offsets == 0) return json_string("all records: none is in the bucket");
    if (t->gaps == 0 && t->archived_objects > 0)
        return json_string("the records in archived objects, until those are copied back");
    const char *offsets =
        t->may_lack_offsets
            ? ", and any offsets that were deleted with it; set those before its consumers start"
            : "";
    char expired[96] = "";
    if (t->expired_offsets > 0)
        snprintf(expired, sizeof expired,
                 ", and the oldest %" PRIu64 " offsets, whose retention time has passed",
                 t->expired_offsets);
    if (t->gaps == 0 && t->unuploaded_offsets < 0)
        return json_sprintf("the newest records of partitions that were offline at the deletion%s",
                            expired);
    if (t->gaps == 0 && t->unuploaded_offsets > 0)
        return json_sprintf("%" PRId64 " offsets, which were not uploaded before the deletion%s",
                            t->unuploaded_offsets, expired);
    if (t->gaps == 0)
        return json_sprintf("newer records, if not yet uploaded%s%s", expired, offsets);
    return json_sprintf("offsets %" PRIu64 " to %" PRIu64 " of partition %d, because an object is "
                        "missing (%d partition%s a gap)%s%s",
                        t->gap_first_offset, t->gap_end_offset - 1, t->gap_partition, t->gaps,
                        t->gaps == 1 ? " has" : "s have", expired, offsets);
}

static json_t *topic_rows(const struct restore_cluster_preview *p)
{
    json_t *rows = json_array();
    for (size_t j = 0; j < p->topics.n; j++) {
        const struct restore_cluster_topic *t = &p->topics.at[j];
        char size[16];
        json_array_append_new(
            rows,
            json_pack("{s:o, s:s, s:i, s:I, s:I, s:I, s:s, s:o, s:i, s:o, s:o, s:b, s:I, s:b, s:b}",
                      "topic", show_text(t->name), "kind", restore_cluster_topic_kind_text(t->kind),
                      "partitions", t->partitions, "offsets", (json_int_t)t->offsets,
                      "expired_offsets", (json_int_t)t->expired_offsets, "size_bytes",
                      (json_int_t)t->size_bytes, "size", show_bytes(t->size_bytes, size),
                      "newest_record", show_time(t->newest_ms), "partitions_with_gaps", t->gaps,
                      "loses", loss_of(t), "topic_id", show_uuid(t->topic_id), "leaves_objects",
                      t->has_unused_objects || t->is_unfinished_copy, "archived_objects",
                      (json_int_t)t->archived_objects, "may_lack_offsets", t->may_lack_offsets,
                      "is_purged", is_purged(t)));
    }
    return rows;
}

static json_t *lost_subscriptions(const struct restore_cluster_preview *p)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < p->former_sources.n; i++)
        json_array_append_new(rows, json_pack("{s:o, s:o}", "queue", show_text(p->topics.at->name),
                                              "topic", show_text(p->former_sources.at[i])));
    for (uint32_t i = 0; i < p->former_subscribers.n; i++)
        json_array_append_new(rows, json_pack("{s:o, s:o}", "queue",
                                              show_text(p->former_subscribers.at[i]), "topic",
                                              show_text(p->topics.at->name)));
    return rows;
}

json_t *restore_topic_tree(const struct restore_cluster_preview *p)
{
    json_t *rows = topic_rows(p), *tree = json_incref(json_array_get(rows, 0)),
           *lost = json_array(), *ends = json_array();
    json_decref(rows);
    for (uint32_t i = 0; i < p->lost_partitions.n; i++)
        json_array_append_new(lost, json_integer(p->lost_partitions.at[i]));
    json_object_set_new(tree, "lost_partitions", lost);
    for (uint32_t i = 0; i < p->restored_end_offsets.n; i++)
        json_array_append_new(ends, json_integer(p->restored_end_offsets.at[i]));
    json_object_set_new(tree, "restored_end_offsets", ends);
    json_t *staging = json_array();
    for (uint32_t i = 0; i < p->staging_topics.n; i++)
        json_array_append_new(staging, show_text(p->staging_topics.at[i]));
    json_object_set_new(tree, "staging_topics", staging);
    json_object_set_new(tree, "unuploaded_offsets", json_integer(p->topics.at->unuploaded_offsets));
    json_object_set_new(tree, "lost_subscriptions", lost_subscriptions(p));
    json_object_set_new(tree, "blocked_by", show_text(p->obstacle));
    return tree;
}

json_t *restore_preview_tree(const struct restore_cluster_response *r)
{
    const struct restore_cluster_preview *p = r->preview;
    json_t *backups = json_array(), *unknown = json_array(), *changes = json_array();
    for (uint32_t i = 0; i < p->access_change_texts.n; i++)
        json_array_append_new(changes, show_text(p->access_change_texts.at[i]));
    for (uint32_t i = 0; i < r->backups_ms.n; i++)
        json_array_append_new(backups,
                              json_pack("{s:o, s:I}", "time", show_time(r->backups_ms.at[i]),
                                        "time_ms", (json_int_t)r->backups_ms.at[i]));
    for (uint32_t i = 0; i < p->unknown_topic_ids.n; i++)
        json_array_append_new(unknown, show_uuid(p->unknown_topic_ids.at[i]));
    json_t *tree =
        json_pack("{s:o, s:o, s:b, s:b, s:i, s:i, s:i, s:i, s:i, s:o, s:o}", "cluster_id",
                  show_uuid(p->cluster_id), "backup_time", show_time(p->backup_ms), "has_passwords",
                  !p->lacks_secrets, "lacks_offsets", p->lacks_offsets, "users", p->users, "acls",
                  p->acls, "quotas", p->quotas, "mirrors", p->mirrors, "unknown_topics",
                  p->unknown_topics, "blocked_by", show_text(p->obstacle), "topics", topic_rows(p));
    json_object_set_new(tree, "backups", backups);
    json_object_set_new(tree, "later_access_changes", json_integer(p->access_changes));
    json_object_set_new(tree, "first_later_access_changes", changes);
    json_object_set_new(tree, "unknown_topic_ids", unknown);
    json_object_set_new(tree, "lost_offsets_backups", json_integer(p->lost_offsets_backups.n));
    json_object_set_new(tree, "needs_confirmation", json_boolean(p->needs_confirmation));
    return tree;
}

char *restore_history_text(const struct restore_cluster_response *r)
{
    enum { TIMES_PER_LINE = 4 };
    struct text text = { 0 };
    text_add(&text, "\nBackups of the metadata, for --backup:");
    for (uint32_t i = 0; i < r->backups_ms.n; i++) {
        json_t *time = show_time(r->backups_ms.at[i]);
        text_add(&text, "%s  %s", i % TIMES_PER_LINE == 0 ? "\n" : "",
                 json_is_string(time) ? json_string_value(time) : "-");
        json_decref(time);
    }
    text_add(&text, "\n");
    return text_take(&text);
}

static void add_topics(struct text *text, const struct restore_cluster_preview *p)
{
    status_add_table(text, topic_rows(p), columns);
    for (uint32_t i = 0; i < p->topics.n; i++) {
        const struct restore_cluster_topic *t = &p->topics.at[i];
        if (t->archived_objects > 0)
            text_add(text, "\nObjects of %.*s (%" PRIu32 ") " BUCKET_ARE_ARCHIVED ".\n",
                     (int)t->name.n, (const char *)t->name.at, t->archived_objects);
        if (t->has_unused_objects)
            text_add(
                text,
                "\n%.*s is not tiered, but has objects. Before you tier it again, `flotilla topic restore TOPIC --as NAME` can copy them.\n",
                (int)t->name.n, (const char *)t->name.at);
        if (!restore_stops_at_gap(t)) continue;
        text_add(text,
                 "\n%.*s-%d lacks the offsets %" PRIu64 " to %" PRIu64
                 ". With --on-missing skip, the later records return too.\n",
                 (int)t->name.n, (const char *)t->name.at, t->gap_partition, t->gap_first_offset,
                 t->missing_end_offset - 1);
    }
}

static void add_lost_subscriptions(struct text *text, const struct restore_cluster_preview *p)
{
    json_t *rows = lost_subscriptions(p);
    if (json_array_size(rows) > 0)
        text_add(
            text,
            "\nSubscriptions are not restored. Afterwards, create them again with their filters:\n");
    for (size_t i = 0; i < json_array_size(rows); i++)
        text_add(text, "  flotilla queue subscribe %s %s\n",
                 tree_text(json_array_get(rows, i), "queue"),
                 tree_text(json_array_get(rows, i), "topic"));
    json_decref(rows);
}

char *restore_topic_text(const struct restore_cluster_preview *p)
{
    struct text text = { 0 };
    char id[UUID_TEXT_SIZE];
    uuid_to_text(p->topics.at->topic_id, id);
    if (p->lost_partitions.n == 0)
        text_add(&text, "A new topic gets a copy of the objects of topic id %s", id);
    else
        text_add(&text,
                 "These partitions get new replicas, which begin with the bucket's records:");
    for (uint32_t i = 0; i < p->lost_partitions.n && i < p->restored_end_offsets.n; i++)
        text_add(&text, "%s %d (restored end %" PRId64 ")", i > 0 ? "," : "",
                 p->lost_partitions.at[i], p->restored_end_offsets.at[i]);
    text_add(&text, ".\n");
    add_topics(&text, p);
    for (uint32_t i = 0; i < p->staging_topics.n; i++) {
        json_t *name = show_text(p->staging_topics.at[i]);
        text_add(&text, "\nIts pending messages return too, in the staging topic %s.\n",
                 json_string_value(name));
        json_decref(name);
    }
    add_lost_subscriptions(&text, p);
    return text_take(&text);
}

static void add_lost_offsets(struct text *text, const struct restore_cluster_preview *p)
{
    if (p->lost_offsets_backups.n > 0)
        text_add(text,
                 "\nBackups of offsets are missing, corrupt or unreadable (%" PRIu32
                 ", such as backup/offsets-%d). Their groups start without offsets.\n",
                 p->lost_offsets_backups.n, p->lost_offsets_backups.at[0]);
    else if (p->lacks_offsets)
        text_add(text, "\nThe bucket has no offsets of groups.\n");
}

static void add_access_changes(struct text *text, const struct restore_cluster_preview *p)
{
    if (p->access_changes == 0) return;
    text_add(
        text,
        "\nAccess that has ended since this backup does not return (changes: %d). If they were a mistake, add --revive-access, which undoes all of them.\n",
        p->access_changes);
    for (uint32_t i = 0; i < p->access_change_texts.n; i++) {
        json_t *line = show_text(p->access_change_texts.at[i]);
        text_add(text, "  %s\n", json_string_value(line));
        json_decref(line);
    }
}

static void add_unknown_topics(struct text *text, const struct restore_cluster_preview *p)
{
    if (p->unknown_topics > 0)
        text_add(
            text,
            "\nTopics that are newer than the backup are not restored (%d), nor are deleted ones that were being copied. Their "
            "objects stay in the bucket, from which you can restore them afterwards.\n",
            p->unknown_topics);
    for (uint32_t i = 0; i < p->unknown_topic_ids.n; i++) {
        char id[UUID_TEXT_SIZE];
        uuid_to_text(p->unknown_topic_ids.at[i], id);
        text_add(text, "  flotilla topic restore NAME --topic-id %s\n", id);
    }
}

char *restore_preview_text(const struct restore_cluster_preview *p)
{
    struct text text = { 0 };
    char id[UUID_TEXT_SIZE];
    json_t *time = show_time(p->backup_ms);
    uuid_to_text(p->cluster_id, id);
    text_add(&text,
             "The bucket has %s %s, with its metadata as of %s.\n"
             "Topics: %" PRIu32 ". Users: %d. ACLs: %d. Quotas: %d.\n",
             p->is_own ? "this cluster," : "cluster", id,
             json_is_string(time) ? json_string_value(time) : "an unknown time", p->topics.n,
             p->users, p->acls, p->quotas);
    json_decref(time);
    add_topics(&text, p);
    if (p->lacks_secrets)
        text_add(&text, "\nThe backup has no users, because remote.backup_key_file was not "
                        "set. If there were any, create them again.\n");
    add_access_changes(&text, p);
    add_lost_offsets(&text, p);
    if (p->default_retention_topics > 0)
        text_add(&text,
                 "\nTiered topics without their own retention.ms (%d) get log.retention.ms of "
                 "this cluster's brokers. The table counts what that deletes, but not what a limit "
                 "in bytes does.\n",
                 p->default_retention_topics);
    if (p->mirrors > 0)
        text_add(&text, "\nMirrors are not restored (%d). Their topics become ordinary ones.\n",
                 p->mirrors);
    add_unknown_topics(&text, p);
    if (p->needs_confirmation)
        text_add(&text, "\nThe bucket's owner has uploaded recently, and has no heartbeat "
                        "that would show whether it still runs. A script needs --yes.\n");
    return text_take(&text);
}
