#include "common/config/options_in_force.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/text.h"

#define CONTROLLERS_ONLY "controllers"

/* A report omits an empty value, which must be able to win too. */
static const char *const empty_values[] = { "tls.principal=", "oauth.issuer=",
                                            "oauth.principal_claim=", "oauth.groups_claim=",
                                            "oauth.groups_separator=" };
enum { SINGLE_VALUES = sizeof empty_values / sizeof *empty_values };

enum scope { SCOPE_NONE, SCOPE_CONTROLLERS, SCOPE_ALL };
enum { BROKERS, CONTROLLERS, ROLES };

struct candidate {
    struct slice line;
    enum scope stored, scope;
    int votes[ROLES];
    const struct shared_report *last_voter;
    UT_hash_handle hh;
};

struct election {
    const struct shared_report *nodes;
    size_t n;
    bool is_first;
    int connected[ROLES], absent[ROLES];
    struct candidate *candidates;
    char key[CONFIG_TEXT_SIZE]; /* of the line that is being decided */
    bool abstains[ROLES];       /* from that key */
};

static int role_of(const struct shared_report *node)
{
    return node->process.role == PROCESS_BROKER ? BROKERS : CONTROLLERS;
}

static bool has_key(struct slice report, const char *key)
{
    return shared_options_next(&report, key, &(struct slice){ 0 });
}

static void copy_key(struct slice line, char key[CONFIG_TEXT_SIZE])
{
    const uint8_t *end = memchr(line.at, '=', line.n);
    slice_to_text(slice_of(line.at, end != NULL ? (size_t)(end - line.at) : 0), key,
                  CONFIG_TEXT_SIZE);
}

/* The option's entry in empty_values; NULL for a list. */
static const char *single_value_of(struct slice line)
{
    for (size_t i = 0; i < SINGLE_VALUES; i++)
        if (slice_take_prefix(&line, empty_values[i])) return empty_values[i];
    return NULL;
}

static struct candidate *candidate_of(struct election *e, struct slice line)
{
    struct candidate *c;
    HASH_FIND(hh, e->candidates, line.at, line.n, c);
    if (c != NULL) return c;
    c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->line = line;
    HASH_ADD_KEYPTR(hh, e->candidates, line.at, line.n, c);
    return c;
}

static void cast(struct election *e, const struct shared_report *node, struct slice line)
{
    struct candidate *c = candidate_of(e, line);
    c->votes[role_of(node)] += c->last_voter != node;
    c->last_voter = node;
}

static void count(struct election *e, const struct shared_report *node)
{
    if (slice_is_null(node->text)) {
        e->absent[role_of(node)] += !e->is_first;
        return;
    }
    e->connected[role_of(node)]++;
    for (struct slice rest = node->text, line; shared_options_next_line(&rest, &line);)
        cast(e, node, line);
    for (size_t i = 0; i < SINGLE_VALUES; i++) {
        char key[CONFIG_TEXT_SIZE];
        copy_key(slice_of_text(empty_values[i]), key);
        if (shared_options_apply(key, node->text) && !has_key(node->text, key))
            cast(e, node, slice_of_text(empty_values[i]));
    }
}

/* A node that downloads its keys has no say against a file, which may add the key of the console's proxy. */
static bool has_say(const struct election *e, struct slice report)
{
    if (strcmp(e->key, "oauth.console_audience") == 0) return has_key(report, e->key);
    if (strcmp(e->key, SHARED_OPTIONS_TOKEN_KEY) == 0 &&
        !shared_options_apply(e->key, e->nodes[0].text))
        return has_key(report, "oauth.issuer");
    return shared_options_apply(e->key, report);
}

static void find_abstentions(struct election *e, struct slice line)
{
    char key[CONFIG_TEXT_SIZE];
    int silent[ROLES] = { 0 };
    copy_key(line, key);
    if (strcmp(key, e->key) == 0) return;
    memcpy(e->key, key, strlen(key) + 1);
    for (const struct shared_report *node = e->nodes; node < e->nodes + e->n; node++)
        silent[role_of(node)] += !slice_is_null(node->text) && !has_say(e, node->text);
    for (int role = 0; role < ROLES; role++)
        e->abstains[role] = 2 * silent[role] > e->connected[role] + e->absent[role];
}

/* Positive for a majority, and zero for a tie. */
static int margin(const struct election *e, const struct candidate *c, int role)
{
    bool is_stored = c->stored >= (role == BROKERS ? SCOPE_ALL : SCOPE_CONTROLLERS);
    return 2 * c->votes[role] - e->connected[role] + (is_stored ? 1 : -1) * e->absent[role];
}

static enum scope decide(struct election *e, const struct candidate *c)
{
    find_abstentions(e, c->line);
    int brokers = margin(e, c, BROKERS);
    bool has_controllers = margin(e, c, CONTROLLERS) > 0;
    bool wins_tie = e->abstains[CONTROLLERS] ? c->stored == SCOPE_ALL : has_controllers;
    if (brokers > 0 || (brokers == 0 && wins_tie)) return SCOPE_ALL;
    bool may_stand_apart = e->abstains[BROKERS] || e->is_first || c->stored == SCOPE_CONTROLLERS ||
                           (c->votes[CONTROLLERS] > 1 && single_value_of(c->line) == NULL);
    return has_controllers && may_stand_apart ? SCOPE_CONTROLLERS : SCOPE_NONE;
}

static bool lacks_successor(const struct candidate *all, const struct candidate *value)
{
    const char *option = single_value_of(value->line);
    for (const struct candidate *c = all; option != NULL && c != NULL; c = c->hh.next)
        if (c->scope == SCOPE_ALL && single_value_of(c->line) == option) return false;
    return option != NULL;
}

static void add_line(struct text *out, const char *prefix, struct slice line)
{
    text_add(out, "%s%.*s\n", prefix, (int)line.n, (const char *)line.at);
}

static int compare_lines(const struct candidate *a, const struct candidate *b)
{
    return slice_compare(a->line, b->line);
}

char *options_in_force_vote(const struct shared_report *nodes, size_t n, struct slice stored)
{
    struct election e = { .nodes = nodes, .n = n, .is_first = stored.n == 0 };
    struct text out = { 0 };
    for (struct slice line; shared_options_next_line(&stored, &line);) {
        bool is_apart = slice_take_prefix(&line, CONTROLLERS_ONLY "=");
        candidate_of(&e, line)->stored = is_apart ? SCOPE_CONTROLLERS : SCOPE_ALL;
    }
    for (size_t i = 0; i < n; i++) count(&e, &nodes[i]);
    HASH_SRT(hh, e.candidates, compare_lines);
    struct candidate *first = e.candidates;
    for (struct candidate *c = first; c != NULL; c = c->hh.next) c->scope = decide(&e, c);
    for (struct candidate *c = first; c != NULL; c = c->hh.next) {
        if (c->stored == SCOPE_ALL && lacks_successor(first, c)) c->scope = SCOPE_ALL;
        if (c->scope != SCOPE_NONE)
            add_line(&out, c->scope == SCOPE_ALL ? "" : CONTROLLERS_ONLY "=", c->line);
    }
    HASH_CLEAR(hh, e.candidates);
    for (struct candidate *next; first != NULL; first = next) {
        next = first->hh.next;
        free(first);
    }
    return text_take(&out);
}

char *options_in_force_for(struct slice stored, enum process_role role)
{
    struct text out = { 0 };
    for (struct slice rest = stored, line;
         role == PROCESS_CONTROLLER && shared_options_next(&rest, CONTROLLERS_ONLY, &line);)
        add_line(&out, "", line);
    text_add(&out, "%.*s", (int)stored.n, (const char *)stored.at);
    return text_take(&out);
}

bool options_in_force_set_apart(struct slice stored, const char *key)
{
    for (struct slice line; shared_options_next(&stored, CONTROLLERS_ONLY, &line);)
        if (slice_take_prefix(&line, key) && slice_take_prefix(&line, "=")) return true;
    return false;
}
