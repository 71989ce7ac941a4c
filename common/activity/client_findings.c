#include "common/activity/client_findings.h"

#include "common/base/trace.h"

const char *finding_byte_rate(struct problems *ps, double bytes_per_second)
{
    static const char *const units[] = { "B", "KiB", "MiB", "GiB" };
    size_t unit = 0;
    for (; bytes_per_second >= 1024 && unit + 1 < sizeof units / sizeof *units; unit++)
        bytes_per_second /= 1024;
    return problems_text(ps, "%.*f %s/s", unit > 0, bytes_per_second, units[unit]);
}

const char *finding_client(struct problems *ps, const struct activity_identity *identity)
{
    char address[IP_TEXT_SIZE], id[TRACE_ESCAPED_SIZE], software[TRACE_ESCAPED_SIZE];
    ip_text(&identity->ip, address);
    if (identity->client_id[0] == '\0')
        return problems_text(ps, "%s at %s", identity->principal, address);
    return problems_text(ps, "%s at %s (client id %s%s%s)", identity->principal, address,
                         trace_escape(slice_of_text(identity->client_id), id),
                         identity->software[0] != '\0' ? ", " : "",
                         trace_escape(slice_of_text(identity->software), software));
}

void finding_set_brief(struct problems *ps, const struct activity_identity *client,
                       const char *impact, const char *cause)
{
    char address[IP_TEXT_SIZE];
    struct problem_brief *brief = arena_alloc(ps->arena, sizeof *brief);
    ps->list->at[ps->list->n - 1].brief = brief;
    if (brief == NULL) return;
    *brief = (struct problem_brief){
        slice_of_text(impact),
        slice_of_text(cause),
        slice_of_text(client != NULL ? problems_text(ps, "%s", client->principal) : ""),
        slice_of_text(client != NULL ? problems_text(ps, "%s", ip_text(&client->ip, address)) : ""),
        slice_of_text(client != NULL ? problems_text(ps, "%s", client->client_id) : ""),
    };
}
