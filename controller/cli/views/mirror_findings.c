#include "controller/cli/views/mirror_findings.h"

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
