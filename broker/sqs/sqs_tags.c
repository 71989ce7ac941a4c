/* TagQueue, UntagQueue and ListQueueTags. The controllers merge a change into the stored tags, because
 * this broker's metadata may lack the change before it. */
#include "broker/sqs/sqs_tags.h"

#include "broker/sqs/sqs_admin.h"
#include "broker/sqs/sqs_text.h"
#include "common/config/queue_tags.h"

struct change {
    enum topic_list_change kind;
    const char *list;
};

static const char *noun(const struct sqs_request *r)
{
    return r->service == SERVICE_SNS ? "topic" : "queue";
}

static bool check_count(struct sqs_request *r, size_t n)
{
    return n <= QUEUE_TAGS_MAX ||
           sqs_fail(&r->error, SQS_TOO_MANY_TAGS,
                    "Too many tags added for %s. A %s can have %d, and a request can name as many.",
                    noun(r), noun(r), QUEUE_TAGS_MAX);
}

static bool add(struct sqs_request *r, struct queue_tag tag, const char **list)
{
    struct err expected = { "only characters of XML" };
    if (!sqs_text_is_valid(tag.key) || !sqs_text_is_valid(tag.value) ||
        !queue_tag_check(tag, &expected))
        return sqs_fail(&r->error, SQS_INVALID_PARAMETER, "The tag '%.*s' must have %s.",
                        SQS_QUOTE(tag.key), expected.text);
    if (!slice_is_null(queue_tags_find(slice_of_text(*list), tag.key))) return true;
    const char *value = slice_is_null(tag.value)
                            ? ""
                            : arena_printf(&r->arena, ":\"%s\"", (const char *)tag.value.at);
    *list = arena_printf(&r->arena, "%s%s\"%s\"%s", *list, **list != '\0' ? "," : "",
                         (const char *)tag.key.at, value);
    return true;
}

bool sqs_tags_parse(struct sqs_request *r, const char **list)
{
    json_t *all, *value;
    const char *key, *name = json_object_get(r->in, "tags") != NULL ? "tags" : "Tags";
    *list = "";
    if (!sqs_json_get(r->in, name, JSON_OBJECT, &all, &r->error) ||
        !check_count(r, json_object_size(all)))
        return false;
    json_object_foreach(all, key, value)
    {
        if (!json_is_string(value))
            return sqs_fail(&r->error, SQS_MALFORMED,
                            "The value of the tag %.128s must be a string.", key);
        if (!add(r, (struct queue_tag){ slice_of_text(key), sqs_json_slice(value) }, list))
            return false;
    }
    struct err expected;
    return queue_tags_check(slice_of_text(*list), &expected) ||
           sqs_fail(&r->error, SQS_INVALID_PARAMETER, "A %s can have %s.", noun(r), expected.text);
}

bool sqs_tags_are_shown(const struct sqs_queue *q, const void *list)
{
    struct slice rest = slice_of_text(list);
    for (struct queue_tag tag; queue_tags_next(&rest, &tag);) {
        struct slice shown = queue_tags_find(slice_of_text(q->tags), tag.key);
        if (slice_is_null(shown) != slice_is_null(tag.value) || !slice_equal(shown, tag.value))
            return false;
    }
    return true;
}

static bool plan_change(struct sqs_request *r, void *arg)
{
    const struct change *x = arg;
    sqs_call_change_tags(r, x->kind, x->list);
    return true;
}

static bool change_tags(struct sqs_request *r, struct change x, const char *parameter)
{
    if (x.list[0] == '\0') return sqs_json_fail_missing(&r->error, parameter);
    if (!sqs_call_run(r, plan_change, &x) || !sqs_call_check_all(r)) return false;
    sqs_admin_await(r, sqs_tags_are_shown, x.list);
    return true;
}

bool sqs_tag_queue(struct sqs_request *r)
{
    struct change x = { .kind = TOPIC_LIST_APPEND };
    return sqs_tags_parse(r, &x.list) && change_tags(r, x, "Tags");
}

bool sqs_untag_queue(struct sqs_request *r)
{
    struct change x = { TOPIC_LIST_SUBTRACT, "" };
    json_t *keys;
    if (!sqs_json_names(r->in, "TagKeys", &keys, &r->error) ||
        !check_count(r, json_array_size(keys)))
        return false;
    for (size_t i = 0; i < json_array_size(keys); i++)
        if (!add(r, (struct queue_tag){ .key = sqs_json_slice(json_array_get(keys, i)) }, &x.list))
            return false;
    return change_tags(r, x, "TagKeys");
}

/* Tools ask for tags whenever they read a queue, so Describe suffices to learn that it has none. */
static bool plan_listing(struct sqs_request *r, void *arg)
{
    return r->queue.tags == NULL ||
           sqs_request_authorize(r, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_TOPIC, r->name);
}

bool sqs_list_queue_tags(struct sqs_request *r)
{
    if (!sqs_call_run(r, plan_listing, NULL)) return false;
    json_t *all = json_object();
    struct slice rest = slice_of_text(r->queue.tags);
    /* A Kafka client can have stored bytes that are not UTF-8. */
    for (struct queue_tag tag; queue_tags_next(&rest, &tag);)
        if (sqs_text_is_valid(tag.key) && sqs_text_is_valid(tag.value))
            sqs_json_set_text(all, arena_text(&r->arena, tag.key), tag.value);
    sqs_json_set_unless_empty(r->out, "Tags", all);
    return true;
}
