#include "controller/cli/commands/cluster_file/export_tree.h"

#include <ctype.h>

#include "common/config/group.h"
#include "common/config/quantity.h"
#include "common/security/access_rows.h"
#include "common/security/dead_rule.h"
#include "controller/cli/commands/cluster_file/export_acls.h"
#include "controller/cli/commands/cluster_file/file_reader.h"
#include "controller/cli/commands/topic/topic_config.h"

#define DEAD_LETTER_TOPIC "errors.deadletterqueue.topic.name"
#define DEAD_LETTER_COPY "errors.deadletterqueue.copy.record.enable"
#define DEAD_LETTER_TOPIC_ENABLE "errors.deadletterqueue.group.enable"

struct exporting {
    struct live_cluster *live;
    const struct command_group *groups;
    json_t *variables; /* the names of the passwords' variables so far */
};

/* ---- values ---- */

/* Only a round number gets a unit that it does not need, because 1500ms or 1025KiB is no easier to read. */
static json_t *setting_value(const char *name, const char *value)
{
    struct slice key = slice_of_text(name);
    bool is_size = slice_has_suffix(key, ".bytes") || slice_has_suffix(key, "_byte_rate");
    const char *why;
    int64_t number;
    char text[32];
    const char *unit = topic_config_needed_unit(key, slice_of_text(value));
    if (unit[0] != '\0') return json_sprintf("%s%s", value, unit);
    if (!(is_size || slice_has_suffix(key, ".ms")) ||
        !quantity_parse(QUANTITY_COUNT, slice_of_text(value), &number, &why) || number == 0 ||
        number % (is_size ? 1 << 20 : 1000) != 0)
        return json_string(value);
    quantity_format(is_size ? QUANTITY_BYTES : QUANTITY_DURATION, number, text, sizeof text);
    return json_string(text);
}

static int compare_keys(const void *a, const void *b)
{
    return strcmp(((const struct declared_value *)a)->key, ((const struct declared_value *)b)->key);
}

static void put_settings(json_t *to, declared_values *settings)
{
    if (settings->n > 1) qsort(settings->at, settings->n, sizeof *settings->at, compare_keys);
    for (const struct declared_value *v = settings->at; v < settings->at + settings->n; v++)
        json_object_set_new(to, v->key, setting_value(v->key, v->text));
}

/* A topic's settings can give a queue a value that its command refuses, and Kafka has more replicas. */
static bool is_in_range(const struct option *option, const char *text)
{
    const char *why;
    int64_t number;
    if (option->kind != OPTION_NUMBER && option->kind != OPTION_DURATION) return true;
    if (!quantity_parse(option->kind == OPTION_NUMBER ? QUANTITY_COUNT : QUANTITY_DURATION,
                        slice_of_text(text), &number, &why))
        return false;
    return number >= option->min && number <= option->max;
}

static bool is_default(const struct exporting *x, const struct declaration *d,
                       const struct declared_value *v)
{
    if (d->kind == DECLARED_QUEUE) {
        const char *preset = live_queue_default(v->key);
        return preset != NULL && strcmp(preset, v->text) == 0;
    }
    if (d->kind != DECLARED_TOPIC) return false;
    /* A staging topic follows its target. */
    const char *target_name = declared_text(&d->options, "deliver-to", NULL);
    const struct declaration *target =
        target_name != NULL ? declarations_find(&x->live->set, DECLARED_TOPIC, target_name) : NULL;
    if (strcmp(v->key, "partitions") == 0) return target_name != NULL;
    if (strcmp(v->key, "replication") != 0) return false;
    if (target != NULL) return strcmp(v->text, declared_text(&target->options, v->key, "")) == 0;
    return strtol(v->text, NULL, 10) == x->live->default_replication;
}

static void put_options(struct exporting *x, json_t *entry, const struct declaration *d)
{
    for (const struct declared_value *v = d->options.at; v < d->options.at + d->options.n; v++) {
        const struct option *option = cluster_file_option(x->groups, d->kind, v->key);
        if (is_default(x, d, v)) continue;
        if (option != NULL && !is_in_range(option, v->text)) {
            live_cluster_remark(x->live, d->kind,
                                "%s: %s %s: the commands do not accept that value", d->name, v->key,
                                v->text);
        } else if (option != NULL && option->is_repeatable) {
            if (json_object_get(entry, v->key) == NULL) tree_put(entry, v->key, json_array());
            json_array_append_new(json_object_get(entry, v->key), json_string(v->text));
        } else {
            bool is_flag = option != NULL && option->kind == OPTION_FLAG;
            tree_put(entry, v->key, is_flag ? json_true() : json_string(v->text));
        }
    }
}

/* ---- the kinds ---- */

/* The option dead-letters also prepares the topic, so it is exact only if that would change nothing. */
static bool is_prepared(const struct exporting *x, const char *topic)
{
    const struct declaration *d = declarations_find(&x->live->set, DECLARED_TOPIC, topic);
    return d != NULL &&
           strcmp(declared_text(&d->settings, DEAD_LETTER_TOPIC_ENABLE, ""), "true") == 0 &&
           (declared_find(&d->settings, "retention.ms") != NULL ||
            declared_find(&d->settings, TOPIC_QUEUE_RETENTION) != NULL);
}

static void lift_group_options(const struct exporting *x, json_t *entry, json_t *config)
{
    struct slice limit = slice_of_text(tree_text(config, GROUP_LAG_LIMIT));
    const char *topic = tree_text(config, DEAD_LETTER_TOPIC);
    bool is_off = slice_equal_text(limit, "-1");
    if (is_off || (limit.n > 0 && isalpha(limit.at[limit.n - 1]))) {
        tree_put(entry, "lag-limit", json_string(is_off ? "off" : (const char *)limit.at));
        json_object_del(config, GROUP_LAG_LIMIT);
    }
    if (topic != NULL && is_prepared(x, topic) &&
        slice_equal_text(slice_of_text(tree_text(config, DEAD_LETTER_COPY)), "true")) {
        tree_put(entry, "dead-letters", json_string(topic));
        json_object_del(config, DEAD_LETTER_TOPIC);
        json_object_del(config, DEAD_LETTER_COPY);
    }
}

/* No cluster reveals a password. Only a cluster that lacks the user reads the variable. */
static void put_password(struct exporting *x, json_t *entry, const char *user)
{
    struct arena *a = &x->live->set.arena;
    char *stem =
        arena_printf(a, "%s%s_PASSWORD", isalpha((unsigned char)user[0]) ? "" : "USER_", user);
    for (char *c = stem; *c != '\0'; c++)
        *c = isalnum((unsigned char)*c) ? (char)toupper((unsigned char)*c) : '_';
    json_int_t earlier = tree_number(x->variables, stem);
    tree_put(x->variables, stem, json_integer(earlier + 1));
    tree_put(entry, "password-env",
             earlier > 0 ? json_sprintf("%s_%lld", stem, earlier + 1) : json_string(stem));
}

static void put_force(json_t *quota)
{
    static const char *const parts[][2] = { { "for-user", ACCESS_ENTITY_USER },
                                            { "client-id", ACCESS_ENTITY_CLIENT_ID },
                                            { "ip", ACCESS_ENTITY_IP } };
    struct err why;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        if (dead_rule_quota(slice_of_text(parts[i][1]),
                            slice_of_text(tree_text(quota, parts[i][0])), &why))
            tree_put(quota, "force", json_true());
}

static json_t *entry_of(struct exporting *x, struct declaration *d)
{
    json_t *entry = json_object(), *config = json_object();
    put_options(x, entry, d);
    put_settings(d->kind == DECLARED_QUOTA ? entry : config, &d->settings);
    if (d->kind == DECLARED_GROUP) lift_group_options(x, entry, config);
    if (d->kind == DECLARED_USER) put_password(x, entry, d->name);
    if (d->kind == DECLARED_QUOTA) put_force(entry);
    if (json_object_size(config) > 0) json_object_set(entry, "config", config);
    json_decref(config);
    return entry;
}

/* ---- sections ---- */

/* Quotas have no name, and are ordered by their clients. */
static int compare_declarations(const void *a, const void *b)
{
    const struct declaration *x = *(struct declaration *const *)a;
    const struct declaration *y = *(struct declaration *const *)b;
    int order = strcmp(x->name, y->name);
    for (size_t i = 0; order == 0 && i < x->options.n && i < y->options.n; i++) {
        order = strcmp(x->options.at[i].key, y->options.at[i].key);
        if (order == 0) order = strcmp(x->options.at[i].text, y->options.at[i].text);
    }
    return order != 0 ? order : (x->options.n > y->options.n) - (x->options.n < y->options.n);
}

static json_t *section_of(struct exporting *x, enum declaration_kind kind)
{
    struct declaration **all = x->live->set.of[kind].at;
    size_t n = x->live->set.of[kind].n;
    json_t *section = kind == DECLARED_QUOTA ? json_array() : json_object();
    if (n > 1) qsort((void *)all, n, sizeof(struct declaration *), compare_declarations);
    for (size_t i = 0; i < n; i++) {
        json_t *entry = entry_of(x, all[i]);
        if (kind == DECLARED_QUOTA)
            json_array_append(section, entry);
        else if (kind == DECLARED_QUEUE || kind == DECLARED_TOPIC || json_object_size(entry) > 0)
            json_object_set(section, all[i]->name, entry);
        json_decref(entry);
    }
    return section;
}

/* A topic that an operator has made a queue is declared by its settings, unless it has subscriptions. */
static json_t *queues_of(struct exporting *x)
{
    const struct declarations *set = &x->live->set;
    json_t *queues = section_of(x, DECLARED_QUEUE);
    for (size_t i = 0; i < set->of[DECLARED_SUBSCRIPTION].n; i++) {
        struct declaration *d = set->of[DECLARED_SUBSCRIPTION].at[i];
        json_t *queue = json_object_get(queues, d->name);
        if (json_object_get(queue, "subscriptions") == NULL)
            tree_put(queue, "subscriptions", json_object());
        tree_put(json_object_get(queue, "subscriptions"), d->topic, entry_of(x, d));
    }
    for (size_t i = 0; i < set->of[DECLARED_TOPIC].n; i++) {
        const char *name = set->of[DECLARED_TOPIC].at[i]->name;
        if (json_object_get(json_object_get(queues, name), "subscriptions") == NULL)
            json_object_del(queues, name);
    }
    return queues;
}

static void put_section(json_t *tree, enum declaration_kind kind, json_t *take_section)
{
    if (json_object_size(take_section) + json_array_size(take_section) > 0)
        json_object_set(tree, declaration_section(kind), take_section);
    json_decref(take_section);
}

json_t *export_tree(struct live_cluster *live, const struct command_group *groups,
                    const struct mirror_selection *selection)
{
    struct exporting x = { live, groups, json_object() };
    struct declaration *cluster = declarations_find(&live->set, DECLARED_CLUSTER, "");
    json_t *tree = json_object();
    if (selection->topics.n == 0) put_section(tree, DECLARED_CLUSTER, entry_of(&x, cluster));
    put_section(tree, DECLARED_TOPIC, section_of(&x, DECLARED_TOPIC));
    put_section(tree, DECLARED_QUEUE, queues_of(&x));
    put_section(tree, DECLARED_GROUP, section_of(&x, DECLARED_GROUP));
    put_section(tree, DECLARED_SCHEMA, section_of(&x, DECLARED_SCHEMA));
    put_section(tree, DECLARED_USER, section_of(&x, DECLARED_USER));
    put_section(tree, DECLARED_ACL, export_acls(live, selection));
    put_section(tree, DECLARED_QUOTA, section_of(&x, DECLARED_QUOTA));
    json_decref(x.variables);
    return tree;
}
