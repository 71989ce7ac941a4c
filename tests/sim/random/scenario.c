#include "tests/sim/random/scenario.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/rng.h"
#include "tests/sim/cluster/flotilla.h"

enum {
    PAUSE_MS_MIN = 100,
    PAUSE_MS_MAX = 1500, /* between two deeds */
    LEFT_OUT_PERCENT = 30,
    CLIENT_PERCENT = 15,
    SCOPED_PAUSE_MS_MAX = 7000, /* between two deeds of a part that not all runs have */
    VERBS_MAX = 128,
    LINE_SIZE = 256,
};

static const struct setting_row {
    const char *name;
    int32_t first, min, max;
    unsigned percent;
} setting_rows[] = {
#define X(name, first, min, max, percent) { #name, first, min, max, percent },
    SCENARIO_SETTINGS(X)
#undef X
#define X(name, tag, every) { #name, 0, 0, 0, 0 },
        SCENARIO_WORKLOADS(X)
#undef X
};

static const uint64_t workload_every[WORKLOADS] = {
#define X(name, tag, every) every,
    SCENARIO_WORKLOADS(X)
#undef X
};

void scenario_init(struct scenario *s)
{
    *s = (struct scenario){ .world = 1 };
    for (int i = 0; i < SETTINGS; i++) s->settings[i] = setting_rows[i].first;
}

void scenario_add(struct scenario *s, struct deed d)
{
    s->deeds = realloc(s->deeds, (s->n + 1) * sizeof *s->deeds);
    ASSERT(s->deeds != NULL);
    size_t at = s->n++;
    for (; at > 0 && s->deeds[at - 1].at_ms > d.at_ms; at--) s->deeds[at] = s->deeds[at - 1];
    s->deeds[at] = d;
}

void scenario_free(struct scenario *s)
{
    free(s->deeds);
    s->deeds = NULL;
}

/* ---- drawing one ---- */

static int32_t between(struct rng *dice, int32_t min, int32_t max)
{
    return min + (int32_t)rng_below(dice, (uint64_t)(max - min) + 1);
}

static int32_t draw_node(struct rng *dice, const struct scenario *s)
{
    int32_t controllers = s->settings[SETTING_controllers], brokers = s->settings[SETTING_brokers];
    uint64_t mood = rng_below(dice, 100);
    if (mood < 25) return NODE_LEADER;
    if (mood < 35) return NODE_CHIEF;
    if (mood < 55 && s->settings[SETTING_consumers] != 0) return NODE_COORDINATOR;
    int32_t n = between(dice, 1, controllers + brokers);
    return n <= controllers ? CONTROLLER(n) : BROKER(n - controllers);
}

static int32_t draw_argument(struct rng *dice, const struct scenario *s, const struct argument *a)
{
    switch (a->kind) {
    case ARGUMENT_NONE: return 0;
    case ARGUMENT_NODE: return draw_node(dice, s);
    case ARGUMENT_HOST:
        return rng_below(dice, 100) < CLIENT_PERCENT ? HOST_CLIENT : draw_node(dice, s);
    case ARGUMENT_MS: return between(dice, a->min, between(dice, a->min, a->max));
    case ARGUMENT_NUMBER: return between(dice, a->min, a->max);
    }
    UNREACHABLE();
}

static void draw_settings(struct scenario *s, struct rng *dice)
{
    for (int i = 0; i < SETTINGS; i++) {
        const struct setting_row *row = &setting_rows[i];
        if (row->percent == 0) continue;
        int32_t value = between(dice, row->min, row->max);
        if (rng_below(dice, 100) < row->percent) s->settings[i] = value;
    }
    s->settings[SETTING_controllers] |= 1;
}

static void draw_workloads(struct scenario *s)
{
    uint64_t seed = s->world;
    uint64_t combination = seed % SCENARIO_COMBINED_EVERY == 0 ? seed / SCENARIO_COMBINED_EVERY : 0;
    for (int i = 0; i < WORKLOADS; i++)
        s->settings[FIRST_WORKLOAD + i] = seed % workload_every[i] == 0 || (combination >> i & 1);
}

static bool has_workload(const struct scenario *s)
{
    for (int i = FIRST_WORKLOAD; i < SETTINGS; i++)
        if (s->settings[i] != 0) return true;
    return false;
}

bool scenario_has(const struct scenario *s, const struct verbs *verbs)
{
    return verbs->scope != VERBS_OF_ONE_WORKLOAD || s->settings[verbs->workload] != 0;
}

static struct rng dice_for(const struct scenario *s, const char *purpose)
{
    return (struct rng){ s->world ^ (uint64_t)crc32c(0, purpose, strlen(purpose)) << 32 };
}

struct hat {
    const struct verb *verbs[VERBS_MAX];
    size_t n;
    uint64_t weight;
};

static void hat_fill(struct hat *h, struct rng *dice, const struct verbs *verbs)
{
    for (size_t i = 0; i < verbs->n; i++) {
        if (rng_below(dice, 100) < LEFT_OUT_PERCENT) continue;
        ASSERT(h->n < VERBS_MAX);
        h->verbs[h->n++] = &verbs->at[i];
        h->weight += verbs->at[i].weight;
    }
}

static const struct verb *hat_draw(const struct hat *h, struct rng *dice)
{
    uint64_t at = rng_below(dice, h->weight);
    size_t i = 0;
    while (at >= h->verbs[i]->weight) at -= h->verbs[i++]->weight;
    return h->verbs[i];
}

static void draw_from(struct scenario *s, struct rng *dice, const struct hat *hat,
                      int32_t pause_ms_max)
{
    int32_t end_ms = s->settings[SETTING_length_ms];
    int32_t at_ms = 0;
    while (hat->weight > 0 && (at_ms += between(dice, PAUSE_MS_MIN, pause_ms_max)) < end_ms) {
        struct deed d = { .at_ms = (uint32_t)at_ms, .verb = hat_draw(hat, dice) };
        for (int i = 0; i < ARGUMENTS_MAX; i++)
            d.arguments[i] = draw_argument(dice, s, &d.verb->arguments[i]);
        scenario_add(s, d);
    }
}

static void draw_deeds(struct scenario *s, struct rng *dice, const struct verbs *all, size_t n)
{
    struct hat hat = { .n = 0 };
    for (size_t i = 0; i < n; i++)
        if (all[i].scope == VERBS_OF_ALL_RUNS) hat_fill(&hat, dice, &all[i]);
    draw_from(s, dice, &hat, PAUSE_MS_MAX);
}

static void draw_for_workloads(struct scenario *s, const struct verbs *all, size_t n)
{
    if (!has_workload(s)) return;
    struct rng dice = dice_for(s, "lost_link");
    s->settings[SETTING_lost_link] = between(&dice, 0, LOST_LINK_KINDS - 1);
    for (const struct verbs *v = all; v < all + n; v++) {
        if (v->scope == VERBS_OF_ALL_RUNS || !scenario_has(s, v)) continue;
        struct hat hat = { .n = 0 };
        dice = dice_for(s, v->part);
        hat_fill(&hat, &dice, v);
        draw_from(s, &dice, &hat, SCOPED_PAUSE_MS_MAX);
    }
}

void scenario_draw(struct scenario *s, uint64_t seed, const struct verbs *all, size_t n)
{
    scenario_draw_with(s, seed, all, n, SETTINGS, 0);
}

void scenario_draw_with(struct scenario *s, uint64_t seed, const struct verbs *all, size_t n,
                        enum setting which, int32_t value)
{
    struct rng dice = { seed };
    scenario_init(s);
    s->world = seed;
    draw_settings(s, &dice);
    draw_workloads(s);
    if (which != SETTINGS) s->settings[which] = value;
    draw_deeds(s, &dice, all, n);
    draw_for_workloads(s, all, n);
}

/* ---- as text ---- */

static const char *const roles[] = { [-NODE_LEADER] = "leader",
                                     [-NODE_CHIEF] = "chief",
                                     [-NODE_COORDINATOR] = "coordinator",
                                     [-HOST_CLIENT] = "client" };

static bool is_name(const struct argument *a)
{
    return a->kind == ARGUMENT_NODE || a->kind == ARGUMENT_HOST;
}

static void node_write(int32_t node, FILE *to)
{
    char name[32];
    fprintf(to, " %s", node <= 0 ? roles[-node] : flotilla_name(node, name));
}

void scenario_write(const struct scenario *s, FILE *to)
{
    fprintf(to, "world %" PRIu64 "\n", s->world);
    for (int i = 0; i < SETTINGS; i++)
        if (s->settings[i] != setting_rows[i].first)
            fprintf(to, "%s %d\n", setting_rows[i].name, s->settings[i]);
    for (const struct deed *d = s->deeds; d < s->deeds + s->n; d++) {
        fprintf(to, "%u %s", d->at_ms, d->verb->name);
        for (int i = 0; i < ARGUMENTS_MAX; i++) {
            if (is_name(&d->verb->arguments[i]))
                node_write(d->arguments[i], to);
            else if (d->verb->arguments[i].kind != ARGUMENT_NONE)
                fprintf(to, " %d", d->arguments[i]);
        }
        fputc('\n', to);
    }
}

static bool number_read(const char *word, int64_t *out)
{
    char *end;
    if (word == NULL) return false;
    *out = strtoll(word, &end, 10);
    return end != word && *end == '\0';
}

static bool node_read(const char *word, int32_t *out)
{
    char name[32];
    if (word == NULL) return false;
    for (*out = HOST_CLIENT; *out <= 0; ++*out)
        if (strcmp(word, roles[-*out]) == 0) return true;
    for (*out = 1; *out <= FLOTILLA_NODES; ++*out)
        if (strcmp(word, flotilla_name(*out, name)) == 0) return true;
    return false;
}

static bool arguments_read(struct deed *d, const char *text)
{
    char copy[LINE_SIZE], *rest;
    snprintf(copy, sizeof copy, "%s", text);
    char *word = strtok_r(copy, " \n", &rest);
    for (int i = 0; i < ARGUMENTS_MAX; i++) {
        const struct argument *a = &d->verb->arguments[i];
        int64_t number = 0;
        if (a->kind == ARGUMENT_NONE) break;
        if (is_name(a) ? !node_read(word, &d->arguments[i]) : !number_read(word, &number))
            return false;
        if (!is_name(a)) d->arguments[i] = (int32_t)number;
        if (a->kind == ARGUMENT_NODE && d->arguments[i] == HOST_CLIENT) return false;
        word = strtok_r(NULL, " \n", &rest);
    }
    return word == NULL;
}

/* Two parts may have a verb of the same name, if the kinds of their arguments differ. */
static bool deed_read(struct deed *d, char **rest, const struct verbs *all, size_t n)
{
    const char *name = strtok_r(NULL, " \n", rest), *arguments = strtok_r(NULL, "\n", rest);
    for (size_t i = 0; name != NULL && i < n; i++)
        for (size_t j = 0; j < all[i].n; j++) {
            *d = (struct deed){ .at_ms = d->at_ms, .verb = &all[i].at[j] };
            if (strcmp(d->verb->name, name) == 0 &&
                arguments_read(d, arguments != NULL ? arguments : ""))
                return true;
        }
    return false;
}

static bool setting_read(struct scenario *s, const char *word, char **rest)
{
    int64_t value;
    if (!number_read(strtok_r(NULL, " \n", rest), &value)) return false;
    if (strcmp(word, "world") == 0) {
        s->world = (uint64_t)value;
        return true;
    }
    for (int i = 0; i < SETTINGS; i++) {
        if (strcmp(word, setting_rows[i].name) != 0) continue;
        s->settings[i] = (int32_t)value;
        return true;
    }
    return false;
}

static bool line_read(struct scenario *s, char *line, const struct verbs *all, size_t n)
{
    struct deed d = { .at_ms = 0 };
    int64_t at_ms;
    char *rest;
    line[strcspn(line, "#")] = '\0';
    const char *word = strtok_r(line, " \n", &rest);
    if (word == NULL) return true;
    if (!number_read(word, &at_ms)) return setting_read(s, word, &rest);
    d.at_ms = (uint32_t)at_ms;
    if (!deed_read(&d, &rest, all, n)) return false;
    scenario_add(s, d);
    return true;
}

bool scenario_read(struct scenario *s, FILE *from, const char *name, const struct verbs *all,
                   size_t n)
{
    char line[LINE_SIZE];
    scenario_init(s);
    for (int number = 1; fgets(line, sizeof line, from) != NULL; number++) {
        char copy[LINE_SIZE];
        memcpy(copy, line, sizeof copy);
        if (line_read(s, copy, all, n)) continue;
        fprintf(stderr, "%s:%d: does not read: %s", name, number, line);
        scenario_free(s);
        return false;
    }
    return true;
}
