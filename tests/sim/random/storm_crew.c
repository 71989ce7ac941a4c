/* A consumer group in a storm (flotilla_crew.h): its members crash, hang, leave and come again, while the
 * weather takes their coordinators. Afterwards they share all partitions, and go on where they were. */
#include "tests/sim/cluster/flotilla_crew.h"

#include "common/config/internal_topic.h"
#include "tests/sim/random/storm.h"

enum { AGAIN_MS = 100 };

/* Nobody of it is there, or as many as the scenario says. */
static bool is_hired(const struct storm *s, int32_t member)
{
    return s->crew != NULL && member < scenario_setting(s->scenario, SETTING_consumers);
}

struct comeback {
    struct storm *s;
    int member;
};

/* Who still waits for the answer to its LeaveGroup comes when it has it. */
static void comes_again(void *arg)
{
    const struct comeback *b = arg;
    struct crew *c = b->s->crew;
    if (c == NULL || crew_start(c, b->member) || !crew_is_leaving(c, b->member)) return;
    sim_at(b->s->sim, AGAIN_MS, comes_again, arg);
}

static void come_again_later(struct storm *s, int member, int32_t ms)
{
    static struct comeback all[CREW];
    all[member] = (struct comeback){ s, member };
    sim_at(s->sim, (uint64_t)ms, comes_again, &all[member]);
}

static bool crash(struct storm *s, const int32_t *a)
{
    if (!is_hired(s, a[0]) || !crew_crash(s->crew, a[0])) return false;
    come_again_later(s, a[0], a[1]);
    return true;
}

static bool leave(struct storm *s, const int32_t *a)
{
    if (!is_hired(s, a[0]) || !crew_leave(s->crew, a[0])) return false;
    come_again_later(s, a[0], a[1]);
    return true;
}

static bool stall(struct storm *s, const int32_t *a)
{
    return is_hired(s, a[0]) && crew_stall(s->crew, a[0], (uint64_t)a[1]);
}

/* The first that is off: a static member that was fenced is started by somebody who does not know. */
static bool start(struct storm *s, const int32_t *a)
{
    for (int i = 0; i < CREW; i++) {
        int member = (a[0] + i) % CREW;
        if (is_hired(s, member) && crew_start(s->crew, member)) return true;
    }
    return false;
}

#define MEMBER { ARGUMENT_NUMBER, 0, CREW - 1 }
#define MS(least, most) { ARGUMENT_MS, (least), (most) }

static const struct verb verbs[] = {
    { "member-crashes", 4, { MEMBER, MS(10, 3000) }, crash, false },
    { "member-leaves", 4, { MEMBER, MS(10, 2000) }, leave, false },
    { "member-hangs", 4, { MEMBER, MS(50, 5000) }, stall, false },
    { "member-starts", 10, { MEMBER }, start, false },
};

static void begin(struct storm *s)
{
    static const enum crew_protocol protocols[] = { CREW_CLASSIC, CREW_MODERN, CREW_MIXED };
    if (scenario_setting(s->scenario, SETTING_consumers) == 0) return;
    s->crew = crew_new(s->f, STORM_TOPIC, protocols[scenario_setting(s->scenario, SETTING_modern)]);
    crew_allow_whims(s->crew, scenario_setting(s->scenario, SETTING_whims) != 0);
    for (int i = 0; i < CREW; i++)
        if (is_hired(s, i)) crew_start(s->crew, i);
}

static bool is_at_work(void *arg)
{
    return crew_is_at_work(((struct storm *)arg)->crew);
}

static void wait_for_work(struct storm *s)
{
    if (flotilla_run_until(s->f, is_at_work, s, STORM_CALM_MS)) return;
    crew_print(s->crew);
    storm_fail(s, "a consumer group does not share its partitions");
}

static void calm(struct storm *s)
{
    if (s->crew == NULL) return;
    crew_allow_whims(s->crew, false);
    wait_for_work(s);
}

/* Whoever comes when all have gone goes on where they were. */
static void judge(struct storm *s)
{
    if (s->crew == NULL) return;
    for (int i = 0; i < CREW; i++) crew_crash(s->crew, i);
    crew_start(s->crew, 0);
    wait_for_work(s);
    struct crew *c = s->crew;
    s->crew = NULL; /* nobody comes again while it is torn down */
    crew_free(c);
}

static void clear_away(struct storm *s)
{
    if (scenario_setting(s->scenario, SETTING_consumers) != 0)
        storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

const struct storm_part crew_part = {
    .verbs = { .part = "crew", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .begin = begin,
    .calm = calm,
    .judge = judge,
    .clear_away = clear_away,
};
