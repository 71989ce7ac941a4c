#include "controller/notify/formats.h"

#include <jansson.h>
#include <stdlib.h>

#include "common/base/text.h"
#include "common/base/time_text.h"

/* Each format has the text where its service interprets no markup. */
/* clang-format off */
#define BEARER "Authorization: Bearer ${secret}"
#define ALERTMANAGER(ends)                                                                         \
    "[{\"labels\": {\"alertname\": \"${code}\", \"cluster\": \"${cluster}\","                      \
    " \"severity\": \"${urgency}\", \"key\": \"${key}\"},"                                         \
    " \"annotations\": {\"summary\": \"${title}\", \"description\": \"${text}\"},"                 \
    " \"startsAt\": \"${time}\", \"endsAt\": \"" ends "\"}]"

const struct notify_format notify_formats[] = {
    { "slack",
      .open = "{\"text\": \"${title}\", \"mrkdwn\": false, \"blocks\": [{\"type\": \"section\","
              " \"text\": {\"type\": \"plain_text\", \"text\": \"${title}\\n${text}\", \"emoji\": false}}]}" },
    { "discord",
      .open = "{\"content\": \"```\\n${title}\\n${text}\\n```\", \"allowed_mentions\": {\"parse\": []}}" },
    { "teams",
      .open = "{\"type\": \"message\", \"attachments\": [{"
              " \"contentType\": \"application/vnd.microsoft.card.adaptive\","
              " \"content\": {\"type\": \"AdaptiveCard\", \"version\": \"1.2\", \"body\": ["
              " {\"type\": \"RichTextBlock\", \"inlines\": [{\"type\": \"TextRun\", \"text\": \"${title}\", \"weight\": \"bolder\"}]},"
              " {\"type\": \"RichTextBlock\", \"inlines\": [{\"type\": \"TextRun\", \"text\": \"${text}\"}]}]}}]}" },
    { "pagerduty", "https://events.pagerduty.com/v2/enqueue",
      .open = "{\"routing_key\": \"${secret}\", \"event_action\": \"trigger\", \"dedup_key\": \"${key}\","
              " \"payload\": {\"summary\": \"${title}: ${first_line}\", \"source\": \"${cluster}\","
              " \"severity\": \"${level}\", \"custom_details\": {\"text\": \"${text}\"}}}",
      .close = "{\"routing_key\": \"${secret}\", \"event_action\": \"resolve\", \"dedup_key\": \"${key}\"}" },
    { "ntfy", "https://ntfy.sh",
      .open = "{\"topic\": \"${secret}\", \"title\": \"${title}\", \"message\": \"${text}\", \"priority\": \"${priority}\"}" },
    /* Without an end, Alertmanager would resolve the alerts of a cluster that has died. */
    { "alertmanager", .header = BEARER, .needs_refresh = true,
      .open = ALERTMANAGER("${tomorrow}"), .close = ALERTMANAGER("${time}") },
    { "webhook", .header = BEARER,
      .open = "{\"key\": \"${key}\", \"state\": \"${state}\", \"code\": \"${code}\", \"urgency\": \"${urgency}\","
              " \"cluster\": \"${cluster}\", \"title\": \"${title}\", \"text\": \"${text}\", \"time\": \"${time}\"}" },
    { 0 },
};
/* clang-format on */

static json_t *values_of(const struct receiver *r, const struct notify_message *m)
{
    enum { DAY_MS = 86400000 };
    char id[UUID_TEXT_SIZE];
    uuid_to_text(m->cluster_id, id);
    const char *cluster = m->cluster_name != NULL ? m->cluster_name : id;
    bool is_page = m->urgency == PROBLEM_URGENCY_PAGE;
    /* clang-format off */
    return json_pack("{s:s++, s:s, s:s, s:s, s:s, s:s+++, s:s, s:s%, s:s, s:i, s:s, s:s, s:s*}",
                     "key", id, "-", m->code,
                     "state", m->closes ? "closed" : "open",
                     "code", m->code,
                     "urgency", problem_urgency_text(m->urgency),
                     "cluster", cluster,
                     "title", cluster, ": ", m->code, m->closes ? " has ended" : "",
                     "text", m->text,
                     "first_line", m->text, strcspn(m->text, "\n"),
                     "level", is_page ? "critical" : "warning",
                     "priority", is_page && !m->closes ? 5 : 3,
                     "time", time_text_with_ms(m->wall_ms).text,
                     "tomorrow", time_text_with_ms(m->wall_ms + DAY_MS).text,
                     "secret", r->secret);
    /* clang-format on */
}

/* A string that is only a placeholder takes its value's type. Returns NULL for an unknown one. */
static json_t *fill_string(const char *template, const json_t *values, struct err *err)
{
    struct text t = { 0 };
    const char *rest = template;
    for (const char *at; (at = strstr(rest, "${")) != NULL;) {
        size_t n = strcspn(at + 2, "}");
        json_t *value = at[2 + n] == '}' ? json_object_getn(values, at + 2, n) : NULL;
        if (value == NULL) {
            err_set(err, slice_equal_text(slice_of(at + 2, n), "secret")
                             ? "needs `secret`"
                             : "has an unknown ${placeholder}");
            text_close(&t);
            return NULL;
        }
        if (at == template && at[3 + n] == '\0') return json_incref(value);
        text_append(&t, rest, (size_t)(at - rest));
        if (json_is_string(value))
            text_put(&t, json_string_value(value));
        else
            text_add(&t, "%d", (int)json_integer_value(value));
        rest = at + 3 + n;
    }
    text_put(&t, rest);
    json_t *filled = json_stringn(t.at, t.n);
    text_close(&t);
    return filled;
}

/* Returns a new tree, or NULL. Jansson's parser bounds the depth. */
static json_t *fill(json_t *node, const json_t *values, struct err *err)
{
    if (json_is_string(node)) return fill_string(json_string_value(node), values, err);
    json_t *filled = json_copy(node);
    int failed = 0;
    for (size_t i = 0; i < json_array_size(node); i++)
        failed |= json_array_set_new(filled, i, fill(json_array_get(node, i), values, err));
    for (void *it = json_object_iter(node); it != NULL; it = json_object_iter_next(node, it))
        failed |= json_object_set_new(filled, json_object_iter_key(it),
                                      fill(json_object_iter_value(it), values, err));
    if (failed == 0) return filled;
    json_decref(filled);
    return NULL;
}

bool notify_render(const struct receiver *r, const struct notify_message *m,
                   struct notify_rendered *out, struct err *err)
{
    json_error_t error;
    bool uses_close = m->closes && r->close != NULL;
    json_t *template = json_loads(uses_close ? r->close : r->open, 0, &error);
    *out = (struct notify_rendered){ 0 };
    if (template == NULL) {
        err_set(err, "has invalid JSON in `%s`, at its character %d", uses_close ? "close" : "open",
                error.position);
        return false;
    }
    json_t *values = values_of(r, m), *body = fill(template, values, err);
    /* Other values have line breaks, which would begin further headers. */
    json_t *secret = json_pack("{s:s*}", "secret", r->secret);
    json_t *header = r->header != NULL ? fill_string(r->header, secret, err) : NULL;
    bool is_valid = body != NULL && (r->header == NULL || header != NULL);
    if (is_valid) out->body = json_dumps(body, JSON_COMPACT);
    if (is_valid && header != NULL) out->header = strdup(json_string_value(header));
    json_decref(header);
    json_decref(secret);
    json_decref(body);
    json_decref(values);
    json_decref(template);
    return is_valid;
}

void notify_rendered_close(struct notify_rendered *r)
{
    free(r->header);
    free(r->body);
}
