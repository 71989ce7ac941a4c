#include "controller/cli/views/problem_view.h"

#include <stdlib.h>

#include "common/base/time_text.h"
#include "common/health/wait.h"
#include "controller/cli/format/escape.h"
#include "controller/cli/format/show.h"

/* Problems of one code usually have one cause. Findings of one code concern different teams. */
enum { SHOWN_PER_CODE = 3, FINDINGS_SHOWN_PER_CODE = 10 };

/* The result comes from malloc, and is quoted for a shell. */
static char *command_line(const struct remedy *r)
{
    struct text line = { 0 };
    for (uint32_t i = 0; i < r->command.n; i++) {
        char *word = escape_shell_word(r->command.at[i]);
        text_add(&line, "%s%s", i > 0 ? " " : "", word);
        free(word);
    }
    return text_take(&line);
}

static json_t *remedy_tree(const struct remedy *r)
{
    json_t *arguments = r->command.n > 0 ? json_array() : NULL;
    char *line = r->command.n > 0 ? command_line(r) : NULL;
    for (uint32_t i = 0; i < r->command.n; i++)
        json_array_append_new(arguments, show_text(r->command.at[i]));
    json_t *tree =
        json_pack("{s:o, s:o, s:s?, s:o?, s:o, s:o, s:b}", "action", show_text(r->action),
                  "description", show_text(r->description), "command", line, "arguments", arguments,
                  "node_role", show_text(r->node_role), "node_id", show_id(r->node_id), "is_lossy",
                  r->is_lossy);
    free(line);
    return tree;
}

json_t *problem_view_remedies(const struct problem *p)
{
    json_t *remedies = json_array();
    for (uint32_t i = 0; i < p->remedies.n; i++)
        json_array_append_new(remedies, remedy_tree(&p->remedies.at[i]));
    return remedies;
}

static json_t *problem_tree(const struct problem *p)
{
    json_t *remedies = problem_view_remedies(p);
    return json_pack("{s:o, s:s, s:o, s:o, s:b, s:o, s:o, s:I, s:o, s:s?}", "code",
                     show_text(p->code), "severity", problem_severity_text(p->severity),
                     "object_kind", show_text(p->object_kind), "object",
                     p->object.n > 0 ? show_text(p->object) : json_null(), "forbids_stop",
                     p->forbids_stop, "message", show_text(p->message), "remedies", remedies,
                     "omitted", (json_int_t)p->omitted, "since_ms",
                     show_id(p->since_ms > 0 ? p->since_ms : -1), "due",
                     p->due_urgency != PROBLEM_URGENCY_NONE ? problem_urgency_text(p->due_urgency)
                                                            : NULL);
}

void problem_view_put(const struct problem_array *problems, bool may_stop_node, json_t *object)
{
    json_t *all = json_array();
    for (unsigned severity = PROBLEM_SEVERITY_CRITICAL; severity >= PROBLEM_SEVERITY_WARNING;
         severity--)
        for (uint32_t i = 0; i < problems->n; i++)
            if (problems->at[i].severity == severity)
                json_array_append_new(all, problem_tree(&problems->at[i]));
    json_object_set_new(object, "is_healthy", json_boolean(problems_worst(problems) == NULL));
    json_object_set_new(object, "may_stop_node", json_boolean(may_stop_node));
    json_object_set_new(object, "problems", all);
}

static json_t *brief_tree(const struct problem_brief *b)
{
    if (b == NULL) return json_null();
    return json_pack("{s:o, s:o, s:o?, s:o?, s:o?}", "impact", show_text(b->impact), "cause",
                     show_text(b->cause), "principal",
                     b->principal.n > 0 ? show_text(b->principal) : NULL, "address",
                     b->address.n > 0 ? show_text(b->address) : NULL, "client_id",
                     b->client_id.n > 0 ? show_text(b->client_id) : NULL);
}

json_t *problem_view_rate(double per_second)
{
    return per_second >= 0 ? json_real(per_second) : json_null();
}

json_t *problem_view_wait(const struct wait_facts *w)
{
    if (w == NULL) return json_null();
    struct wait_text cause = wait_cause_text(w);
    return json_pack(
        "{s:o, s:b, s:o, s:o, s:b, s:o, s:o, s:s?, s:s?, s:o, s:s?, s:o, s:I, s:o, s:o, s:o, s:o}",
        "waited_ms", show_id(w->waited_ms), "is_at_least", w->is_at_least, "since_ms",
        show_id(w->since_ms), "limit_ms", show_id(w->limit_ms), "is_over_limit",
        wait_is_over_limit(w), "partition", show_id(w->partition), "offset", show_id(w->offset),
        "position", wait_position_name(w), "cause", wait_cause_name(w), "cause_since_ms",
        show_id(w->cause_since_ms), "cause_text", cause.text[0] != '\0' ? cause.text : NULL,
        "records", show_id(w->records), "missed_records", (json_int_t)w->missed_records,
        "written_per_second", problem_view_rate(w->written_per_second), "read_per_second",
        problem_view_rate(w->read_per_second), "producer_id", show_id(w->producer_id),
        "transactional_id", show_text(w->transactional_id));
}

void problem_view_put_each_finding(const struct problem_array *findings, json_t *object)
{
    json_t *all = findings->is_null ? json_null() : json_array();
    for (uint32_t i = 0; i < findings->n; i++) {
        const struct problem *f = &findings->at[i];
        json_t *tree = problem_tree(f);
        json_object_set_new(tree, "brief", brief_tree(f->brief));
        json_object_set_new(tree, "topic", show_text(f->topic));
        json_object_set_new(tree, "group", show_text(f->group));
        json_object_set_new(tree, "wait", problem_view_wait(f->wait));
        json_array_append_new(all, tree);
    }
    json_object_set_new(object, "findings", all);
}

void problem_view_put_findings(const struct cluster_status_response *s, json_t *object)
{
    json_t *unknown = json_array();
    for (uint32_t i = 0; i < s->brokers_without_findings.n; i++)
        json_array_append_new(unknown, json_integer(s->brokers_without_findings.at[i]));
    problem_view_put_each_finding(&s->findings, object);
    json_object_set_new(object, "brokers_without_findings", unknown);
}

static void add_once(json_t *array, json_t *take_name)
{
    size_t i = 0;
    while (i < json_array_size(array) && !json_equal(json_array_get(array, i), take_name)) i++;
    if (i == json_array_size(array)) json_array_append(array, take_name);
    json_decref(take_name);
}

json_t *problem_view_impaired_nodes(const struct cluster_status_response *s)
{
    json_t *nodes = json_array();
    for (uint32_t i = 0; i < s->problems.n; i++) {
        const struct problem *p = &s->problems.at[i];
        bool is_broker = slice_equal_text(p->object_kind, "broker");
        if (p->forbids_stop && (is_broker || slice_equal_text(p->object_kind, "controller")))
            add_once(nodes, json_sprintf("%s-%.*s", is_broker ? "broker" : "controller",
                                         (int)p->object.n, (const char *)p->object.at));
    }
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        for (uint32_t j = 0; j < p->replicas.n && !p->is_deleting; j++) {
            const struct cluster_status_replica *r = &p->replicas.at[j];
            if (r->role == GROUP_ROLE_VOTER &&
                (r->is_lagging || !slice_equal_text(r->state, "running")))
                add_once(nodes, json_sprintf("broker-%d", r->broker_id));
        }
    }
    return nodes;
}

/* A name must not be able to forge a line with a remedy. */
static void add_line(struct text *text, const char *prefix, struct slice words)
{
    char *escaped = escape_line(words);
    text_add(text, "%s%s\n", prefix, escaped);
    free(escaped);
}

static void add_problem(const struct problem *p, const char *label, struct text *text)
{
    text_add(text, "\n%s %.*s", label, (int)p->code.n, (const char *)p->code.at);
    add_line(text, ": ", p->message);
    for (uint32_t i = 0; i < p->remedies.n; i++) {
        const struct remedy *r = &p->remedies.at[i];
        text_add(text, "  %-8s", i == 0 ? "remedy" : "or");
        add_line(text, r->is_lossy ? "(MAY LOSE RECORDS) " : "", r->description);
        if (r->command.n == 0) continue;
        char *line = command_line(r);
        text_add(text, "            %s\n", line);
        free(line);
    }
    if (p->since_ms <= 0) return;
    text_add(text, "  since   %s", time_text_of(p->since_ms).text);
    if (p->due_urgency != PROBLEM_URGENCY_NONE)
        text_add(text, "; a %s is due", problem_urgency_text(p->due_urgency));
    text_add(text, "\n");
}

static bool is_first_of_code(const struct problem_array *problems, uint32_t index)
{
    for (uint32_t i = 0; i < index; i++)
        if (slice_equal(problems->at[i].code, problems->at[index].code)) return false;
    return true;
}

static void add_code(const struct problem_array *problems, struct slice code, const char *label,
                     size_t shown_max, struct text *text)
{
    size_t listed = 0, count = problems_count(problems, code);
    const struct problem *sorted[PROBLEMS_LISTED_PER_CODE];
    for (uint32_t i = 0; i < problems->n && listed < PROBLEMS_LISTED_PER_CODE; i++) {
        if (!slice_equal(problems->at[i].code, code)) continue;
        size_t j = listed++;
        for (; j > 0 && problems_is_more_urgent(problems->at[i].wait, sorted[j - 1]->wait); j--)
            sorted[j] = sorted[j - 1];
        sorted[j] = &problems->at[i];
    }
    const struct wait_facts *waits[PROBLEMS_LISTED_PER_CODE];
    size_t shown = listed < shown_max ? listed : shown_max, others = shown;
    for (size_t i = 0; i < listed; i++) waits[i] = sorted[i]->wait;
    for (size_t i = 0; i < listed; i++)
        others -= problems_is_among_newest(waits, listed, i, shown_max / 2);
    for (size_t i = 0; i < listed; i++) {
        bool is_new = problems_is_among_newest(waits, listed, i, shown_max / 2);
        if (!is_new && others == 0) continue;
        others -= !is_new;
        add_problem(sorted[i], label, text);
    }
    if (count == shown) return;
    bool needs_list = count > listed && slice_equal_text(sorted[0]->object_kind, "group");
    text_add(text, "\n... and %zu more with the code %.*s; see %s\n", count - shown, (int)code.n,
             (const char *)code.at, needs_list ? "flotilla group list" : "-o json");
}

void problem_view_add(const struct problem_array *problems, struct text *text)
{
    for (unsigned severity = PROBLEM_SEVERITY_CRITICAL; severity >= PROBLEM_SEVERITY_WARNING;
         severity--)
        for (uint32_t i = 0; i < problems->n; i++)
            if (problems->at[i].severity == severity && is_first_of_code(problems, i))
                add_code(problems, problems->at[i].code, problem_severity_text(severity),
                         SHOWN_PER_CODE, text);
}

void problem_view_add_each_finding(const struct problem_array *findings, struct text *text)
{
    for (uint32_t i = 0; i < findings->n; i++)
        if (is_first_of_code(findings, i))
            add_code(findings, findings->at[i].code, "finding", FINDINGS_SHOWN_PER_CODE, text);
}

void problem_view_add_findings(const struct cluster_status_response *s, struct text *text)
{
    const struct int32_array *unknown = &s->brokers_without_findings;
    if (s->findings.n > 0) text_add(text, "\nApplications that need attention:\n");
    problem_view_add_each_finding(&s->findings, text);
    if (unknown->n == 0) return;
    text_add(text, "\nFindings about applications are unknown for broker%s",
             unknown->n > 1 ? "s" : "");
    for (uint32_t i = 0; i < unknown->n; i++)
        text_add(text, " %d%s", unknown->at[i], i + 1 < unknown->n ? "," : ".\n");
}

json_t *problem_view_table(void)
{
    json_t *rows = json_array();
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
        const struct problem_row *r = problem_row(code);
        struct problem_alerting alerting = problem_alerting_of(code);
        json_array_append_new(
            rows, json_pack("{s:s, s:s, s:s, s:o, s:b, s:b, s:b, s:s, s:s, s:s?, s:b, s:s, s:i}",
                            "code", r->code, "severity", problem_severity_text(r->severity),
                            "object_kind", r->object_kind, "feature_level",
                            show_id(r->feature_level > 0 ? r->feature_level : -1), "forbids_stop",
                            r->forbids_stop, "makes_unready", r->makes_unready, "has_metric",
                            !r->is_seen_by_client, "meaning", r->meaning, "remedy", r->remedy,
                            "page", r->page, "is_finding", r->is_finding, "urgency",
                            problem_urgency_text(alerting.urgency), "hold_down_minutes",
                            alerting.hold_down_minutes));
    }
    return rows;
}
