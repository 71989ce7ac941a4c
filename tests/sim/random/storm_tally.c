#include "tests/sim/random/storm_tally.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include <uthash.h>

#include "broker/broker.h"
#include "common/base/assert.h"
#include "controller/controller.h"
#include "proto/gen/api.h"

/* Families whose series are corners, and the label that names them; without one, kind is the whole name. */
static const struct corner {
    const char *family, *label, *kind;
} corners[] = {
    { "raft_guard_hits_total", "rule", "guard" },
    { "reconciler_actions_total", "action", "action" },
    { "log_recoveries_total", "found", "recovery" },
    { "request_errors_total", "code", "error" },
    { "raft_entries_mended_total", NULL, "repair entries mended" },
    { "scrub_damages_total", NULL, "repair found by the scrub" },
};

struct count {
    char name[64];
    uint64_t n;
    UT_hash_handle hh;
};

struct tally {
    struct storm *s;
    uint64_t begun_ms;
    struct count *deeds, *corners;
};

static void add(struct count **counts, const char *name, uint64_t n)
{
    struct count *c;
    HASH_FIND_STR(*counts, name, c);
    if (c == NULL) {
        c = calloc(1, sizeof *c);
        ASSERT(c != NULL);
        snprintf(c->name, sizeof c->name, "%s", name);
        HASH_ADD_STR(*counts, name, c);
    }
    c->n += n;
}

void tally_deed(struct tally *t, const struct verb *verb)
{
    char name[64];
    size_t n;
    const struct verbs *all = storm_verbs(&n);
    while (verb < all->at || verb >= all->at + all->n) all++;
    snprintf(name, sizeof name, "%s %s", all->part, verb->name);
    add(&t->deeds, name, 1);
}

void tally_trap(struct tally *t, const char *deed, uint64_t n)
{
    if (n > 0) add(&t->deeds, deed, n);
}

/* ---- corners ---- */

void tally_corner(struct tally *t, const char *name, uint64_t n)
{
    add(&t->corners, name, n);
}

/* Our own protocols count their errors, too; they are not Kafka's. */
static bool is_about_kafka(const char *line)
{
    static const char label[] = "api=\"";
    const char *name = strstr(line, label);
    if (name == NULL) return true;
    name += sizeof label - 1;
    size_t n = strcspn(name, "\"");
    for (size_t i = 0; i < API_COUNT; i++)
        if (strncmp(api_table[i].name, name, n) == 0 && api_table[i].name[n] == '\0')
            return api_table[i].key <
                       API_CONTROLLER_DISCOVER || /* what is forwarded is a client's */
                   api_table[i].key == API_FORWARD;
    return true;
}

/* A line of Prometheus' text: family{label="value",...} number */
static void read_line(struct tally *t, const struct corner *c, const char *line)
{
    char label[32], name[64];
    if (line[0] == '#' || !is_about_kafka(line)) return;
    if (c->label == NULL) {
        add(&t->corners, c->kind, strtoull(strrchr(line, ' '), NULL, 10));
        return;
    }
    snprintf(label, sizeof label, "%s=\"", c->label);
    const char *value = strstr(line, label), *number = strstr(line, "} ");
    ASSERT(value != NULL && number != NULL);
    value += strlen(label);
    snprintf(name, sizeof name, "%s %.*s", c->kind, (int)strcspn(value, "\""), value);
    add(&t->corners, name, strtoull(number + 2, NULL, 10));
}

static void read_corners(void *arg, int node)
{
    struct tally *t = arg;
    const struct metrics *m = flotilla_node(t->s->f, node)->metrics;
    for (size_t i = 0; i < sizeof corners / sizeof *corners; i++) {
        struct text text = { NULL, 0, 0 };
        char *rest = NULL;
        metrics_render_family(m, corners[i].family, &text);
        for (char *line = text.at != NULL ? strtok_r(text.at, "\n", &rest) : NULL; line != NULL;
             line = strtok_r(NULL, "\n", &rest))
            read_line(t, &corners[i], line);
        text_close(&text);
    }
}

/* ---- telling ---- */

static void tell_counts(const char *name, const struct count *counts)
{
    printf(", \"%s\": {", name);
    const char *between = "";
    for (const struct count *c = counts; c != NULL; c = c->hh.next) {
        printf("%s\"%s\": %" PRIu64, between, c->name, c->n);
        between = ", ";
    }
    printf("}");
}

void tally_tell(struct tally *t)
{
    struct storm *s = t->s;
    uint64_t acked = 0, repeats = 0, gap_ms = 0;
    if (getenv("SIM_TELL") == NULL) return;
    for (int i = 1; i <= FLOTILLA_NODES; i++)
        if (flotilla_process(s->f, i) != NULL && flotilla_is_alive(s->f, i)) read_corners(t, i);
    for (int i = 0; i < STORM_WRITERS; i++) {
        uint64_t gap = kafka_writer_longest_gap_ms(s->writers[i]);
        acked += kafka_writer_acked(s->writers[i]);
        repeats += kafka_writer_repeats(s->writers[i]);
        if (gap > gap_ms) gap_ms = gap;
    }
    printf("{\"seed\": %" PRIu64 ", \"hash\": \"%016" PRIx64 "\", \"virtual_ms\": %" PRIu64
           ", \"acked\": %" PRIu64 ", \"repeats\": %" PRIu64 ", \"gap_ms\": %" PRIu64,
           s->scenario->world, sim_hash(s->sim), sim_now_ms(s->sim), acked, repeats, gap_ms);
    tell_counts("deeds", t->deeds);
    tell_counts("corners", t->corners);
    printf("}\n");
    fflush(stdout);
}

/* ---- life ---- */

struct tally *tally_new(struct storm *s)
{
    struct tally *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->s = s;
    if (getenv("SIM_TELL") != NULL) flotilla_on_end(s->f, read_corners, t);
    return t;
}

static void counts_free(struct count **counts)
{
    struct count *c, *next;
    HASH_ITER(hh, *counts, c, next)
    {
        HASH_DEL(*counts, c);
        free(c);
    }
}

void tally_free(struct tally *t)
{
    counts_free(&t->deeds);
    counts_free(&t->corners);
    free(t);
}
