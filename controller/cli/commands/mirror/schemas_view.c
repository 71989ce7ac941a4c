#include "controller/cli/commands/mirror/schemas_view.h"

#include "controller/cli/views/status_view.h"

bool schemas_view_is_pending(const struct describe_mirrors_mirror *m, struct err *why)
{
    if (m->registry_url.n == 0 || m->phase >= MIRROR_PHASE_ENDING) return false;
    if (m->schemas == NULL)
        err_set(why, "the source's schemas are not copied yet");
    else if (m->schemas->error.n > 0)
        slice_to_text(m->schemas->error, why->text, sizeof why->text);
    else
        return false;
    return true;
}

json_t *schemas_view_tree(const struct describe_mirrors_mirror *m)
{
    if (m->registry_url.n == 0) return json_null();
    const struct schema_comparison *c = m->schemas;
    bool has_failed = c != NULL && c->error.n > 0, is_known = c != NULL && !has_failed;
    json_t *findings = json_array();
    for (uint32_t i = 0; is_known && i < c->findings.n; i++)
        json_array_append_new(findings, json_pack("{s:s, s:o}", "kind",
                                                  schema_finding_kind_text(c->findings.at[i].kind),
                                                  "detail", show_text(c->findings.at[i].detail)));
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "registry", show_text(m->registry_url),
                     "subjects", show_id(is_known ? c->subjects : -1), "versions",
                     show_id(is_known ? c->versions : -1), "error",
                     has_failed ? show_text(c->error) : json_null(), "findings", findings);
}

void schemas_view_add_heading(struct text *t, const json_t *schemas)
{
    const json_t *versions = json_object_get(schemas, "versions");
    if (!json_is_object(schemas)) return;
    text_add(t, "schemas:  from %s", json_string_value(json_object_get(schemas, "registry")));
    if (json_is_integer(versions))
        text_add(t, "; subjects %lld, versions %lld",
                 json_integer_value(json_object_get(schemas, "subjects")),
                 json_integer_value(versions));
    text_add(t, "\n");
}

void schemas_view_add_findings(struct text *t, const json_t *schemas)
{
    static const struct column columns[] = { { "SCHEMAS", "kind", COLUMN_TEXT },
                                             { "DETAIL", "detail", COLUMN_PROSE },
                                             { 0 } };
    if (json_is_object(schemas))
        status_add_table(t, json_incref(json_object_get(schemas, "findings")), columns);
}
