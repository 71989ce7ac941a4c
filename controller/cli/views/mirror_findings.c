#include "controller/cli/views/mirror_findings.h"

#include "controller/cli/views/status_view.h"

static const struct column columns[] = {
    { "MIRROR", "mirror", COLUMN_TEXT },
    { "TOPIC", "topic", COLUMN_TEXT },
    { "FINDING", "kind", COLUMN_TEXT },
    { "DETAIL", "detail", COLUMN_PROSE },
    { 0 },
};

json_t *mirror_findings_rows(const struct cluster_status_response *s)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < s->mirror_findings.n; i++) {
        const struct cluster_status_mirror_finding *f = &s->mirror_findings.at[i];
        json_array_append_new(rows,
                              json_pack("{s:o, s:o, s:o, s:o}", "mirror", show_text(f->mirror),
                                        "topic", show_text(f->topic), "kind", show_text(f->kind),
                                        "detail", show_text(f->detail)));
    }
    return rows;
}

void mirror_findings_add(const struct cluster_status_response *s, struct config_text *text)
{
    status_add_table(text, mirror_findings_rows(s), columns);
    if (s->mirror_findings.n > 0)
        config_text_add(text, "\nFor the state of each partition, run: flotilla mirror status\n");
}
