/* The problems of mirrors. Each finding is an item of a mirror's inventory, with its remedy. */
#include "common/health/health.h"

static enum problem_code code_of(struct slice kind)
{
    static const struct {
        const char *kind;
        enum problem_code code;
    } codes[] = {
        { "source_unreachable", PROBLEM_MIRROR_SOURCE_UNREADABLE },
        { "login_rejected", PROBLEM_MIRROR_SOURCE_UNREADABLE },
        { "wrong_cluster", PROBLEM_MIRROR_SOURCE_UNREADABLE },
        { "behind", PROBLEM_MIRROR_BEHIND },
        { "source_written", PROBLEM_MIRROR_SOURCE_USED },
        { "consumer_left_behind", PROBLEM_MIRROR_SOURCE_USED },
    };
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (slice_equal_text(kind, codes[i].kind)) return codes[i].code;
    return PROBLEM_MIRROR_INCOMPLETE;
}

/* Returns false if the finding has no command. */
static bool advise_command(struct problems *ps, const struct cluster_status_mirror_finding *f)
{
    enum { NAME_WORDS = 2 };
    struct remedy_command command = { f->is_lossy ? "give up that data" : "resolve it",
                                      .is_lossy = f->is_lossy };
    const size_t arguments_max = sizeof command.options / sizeof *command.options - 1;
    if (f->remedy.n < NAME_WORDS || f->remedy.n > NAME_WORDS + arguments_max) return false;
    command.name = problems_text(ps, "%s %s", problems_copy(ps, f->remedy.at[0]),
                                 problems_copy(ps, f->remedy.at[1]));
    for (uint32_t i = NAME_WORDS; i < f->remedy.n; i++)
        command.options[i - NAME_WORDS] = problems_copy(ps, f->remedy.at[i]);
    remedy_run(ps, &command);
    return true;
}

static bool is_source_unreadable(const struct cluster_status_response *s, const char *mirror)
{
    for (uint32_t i = 0; i < s->mirror_findings.n; i++)
        if (slice_equal_text(s->mirror_findings.at[i].mirror, mirror) &&
            code_of(s->mirror_findings.at[i].kind) == PROBLEM_MIRROR_SOURCE_UNREADABLE)
            return true;
    return false;
}

/* A failover is no `run` remedy, because only the operator knows whether the source is lost. */
static void advise(struct problems *ps, const struct cluster_status_response *s,
                   enum problem_code code, const char *mirror)
{
    if (code == PROBLEM_MIRROR_SOURCE_UNREADABLE ||
        (code == PROBLEM_MIRROR_BEHIND && is_source_unreadable(s, mirror))) {
        remedy_act(
            ps, REMEDY_REPAIR, REMEDY_NO_NODE,
            "repair the source, the connection to it or the login; flotilla mirror status %s has the details",
            mirror);
        remedy_act(
            ps, REMEDY_REPAIR, REMEDY_NO_NODE,
            "if the source is lost, give up what is not copied with flotilla mirror failover %s",
            mirror);
    } else if (code == PROBLEM_MIRROR_SOURCE_USED) {
        remedy_act(
            ps, REMEDY_REPAIR, REMEDY_NO_NODE,
            "move the source's clients here; if it is a Flotilla, flotilla mirror return saves its records");
    } else {
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "remove the cause%s; flotilla mirror status %s has the details",
                   code == PROBLEM_MIRROR_BEHIND ? ", or wait while the lag shrinks" : "", mirror);
    }
}

void health_of_mirrors(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->mirror_findings.n; i++) {
        const struct cluster_status_mirror_finding *f = &s->mirror_findings.at[i];
        const char *mirror = problems_copy(ps, f->mirror);
        enum problem_code code = code_of(f->kind);
        if (problems_add(ps, code, mirror, "mirror %s%s%s (%s): %s", mirror,
                         f->topic.n > 0 ? ", topic " : "", problems_copy(ps, f->topic),
                         problems_copy(ps, f->kind), problems_copy(ps, f->detail)) &&
            !advise_command(ps, f))
            advise(ps, s, code, mirror);
    }
}
