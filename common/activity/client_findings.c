#include "common/activity/client_findings.h"

#include "common/base/trace.h"
#include "common/config/name_mistake.h"
#include "common/config/topic.h"

/* Covers the rules of common/security/dead_rule.c. */
static bool looks_like_typo(const char *option, const char *name)
{
    struct err ignored;
    struct slice text = slice_of_text(name);
    if (strcmp(option, "--topic") == 0) return !topic_name_is_valid(text);
    if (strcmp(name, "<default>") == 0) return true;
    if (strcmp(option, "--for-user") != 0)
        return strpbrk(name, ",*") != NULL || name_has_stray_characters(text, &ignored);
    if (strncmp(name, "User:", 5) == 0 || strncmp(name, "Admin:", 6) == 0)
        text = slice_of_text(strchr(name, ':') + 1);
    return name_mistake_of_user(text, &ignored) != NAME_PLAUSIBLE;
}

void finding_remedy_for_client(struct problems *ps, struct remedy_command *command)
{
    const char **option = command->options;
    bool needs_force = strcmp(command->name, "acl add") == 0 &&
                       looks_like_typo("--for-user", command->operands[0]);
    for (; *option != NULL; option++)
        needs_force |= option > command->options && looks_like_typo(option[-1], *option);
    if (needs_force) *option = "--force";
    remedy_run(ps, command);
}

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
