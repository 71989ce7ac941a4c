#include "common/config/misspelled_variable.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/config/kafka_names.h"
#include "common/config/option.h"
#include "common/config/topic.h"

struct slice variable_without_prefix(struct slice variable)
{
    size_t n = strlen("FLOTILLA_");
    if (variable.n < n || strncasecmp((const char *)variable.at, "FLOTILLA", n - 1) != 0 ||
        isalnum(variable.at[n - 1]))
        return SLICE_NULL;
    return slice_of(variable.at + n, variable.n - n);
}

void variable_words(struct slice name, char out[VARIABLE_KEY_SIZE])
{
    size_t n = 0;
    for (size_t i = 0; i < name.n && n + 2 < VARIABLE_KEY_SIZE; i++) {
        if (!isalnum(name.at[i])) continue;
        if (n > 0 && !isalnum(name.at[i - 1])) out[n++] = '.';
        out[n++] = (char)tolower(name.at[i]);
    }
    out[n] = '\0';
}

static bool begins_with(const char *words, const char *first)
{
    size_t n = strlen(first);
    return strncmp(words, first, n) == 0 && (words[n] == '.' || words[n] == '\0');
}

/* Two underscores after a section that Kafka lacks, as in TLS__CERTIFICATE, have no other use. */
static bool is_in_own_section(enum config_program program, struct slice name)
{
    char key[VARIABLE_KEY_SIZE];
    slice_to_text(name, key, sizeof key);
    char *end = strstr(key, "__");
    if (end == NULL) return false;
    *end = '\0';
    for (char *at = key; at < end; at++) *at = (char)tolower((unsigned char)*at);
    if (!config_option_is_section(program, key)) return false;
    memcpy(end, ".", sizeof ".");
    return !config_is_kafka_name(key) || strcmp(key, "remote.") == 0 ||
           strcmp(key, "schema_registry.") == 0;
}

/* As in DATA_DIR, DATADIR and TLS_CERT_FILE. */
static bool is_path_with_suffix(enum config_program program, const char *words,
                                char meant[VARIABLE_KEY_SIZE])
{
    static const char *const suffixes[] = { "dir", "dirs", "directory", "folder", "path", "file" };
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        char stem[VARIABLE_KEY_SIZE], key[VARIABLE_KEY_SIZE];
        size_t n = strlen(words), suffix_n = strlen(suffixes[i]);
        if (n <= suffix_n || strcmp(words + n - suffix_n, suffixes[i]) != 0) continue;
        slice_to_text(slice_of(words, n - suffix_n), stem, sizeof stem);
        if (!config_option_suggest(program, stem, key, sizeof key)) continue;
        const struct config_option *o = config_option_resolve(program, key);
        if (o == NULL || o->type != CONFIG_TEXT || !config_option_is_misspelled(stem, key))
            continue;
        snprintf(meant, VARIABLE_KEY_SIZE, "%s", key);
        return true;
    }
    return false;
}

static bool is_misspelling(enum config_program program, struct slice name,
                           char meant[VARIABLE_KEY_SIZE])
{
    char words[VARIABLE_KEY_SIZE];
    struct config_kafka_advice advice;
    variable_words(name, words);
    if (!config_option_suggest(program, words, meant, VARIABLE_KEY_SIZE))
        meant[0] = '\0';
    else if (config_option_is_misspelled(words, meant))
        return true;
    if (is_path_with_suffix(program, words, meant)) return true;
    if (config_kafka_advice(program, words, &advice)) {
        snprintf(meant, VARIABLE_KEY_SIZE, "%s",
                 advice.replacement != NULL ? advice.replacement : "");
        return advice.is_essential && (program == CONFIG_BROKER || advice.replacement != NULL);
    }
    const struct topic_option *of_topic = topic_option_find(slice_of_text(words));
    if (of_topic != NULL && of_topic->broker_option != NULL &&
        config_option_find(program, of_topic->broker_option) != NULL) {
        snprintf(meant, VARIABLE_KEY_SIZE, "%s", of_topic->broker_option);
        return true;
    }
    if (begins_with(words, "remote.log")) return false; /* Kafka's tuning of tiered storage */
    return is_in_own_section(program, name) ||
           (program == CONFIG_BROKER &&
            (begins_with(words, "listeners") || begins_with(words, "log.retention") ||
             begins_with(words, "retention")));
}

/* Removes one leading word that other products put before an option's name. */
static bool skip_extra_word(struct slice *name)
{
    static const char *const extra[] = { "CFG", "BROKER", "CONTROLLER", "KAFKA" };
    for (size_t i = 0; i < sizeof extra / sizeof *extra; i++) {
        size_t n = strlen(extra[i]);
        if (name->n <= n || strncasecmp((const char *)name->at, extra[i], n) != 0 ||
            isalnum(name->at[n]))
            continue;
        while (n < name->n && !isalnum(name->at[n])) n++;
        *name = slice_of(name->at + n, name->n - n);
        return true;
    }
    return false;
}

struct slice variable_without_extra_words(struct slice name)
{
    while (skip_extra_word(&name)) continue;
    return name;
}

bool variable_means_option(enum config_program program, struct slice name,
                           char meant[VARIABLE_KEY_SIZE])
{
    if (is_misspelling(program, name, meant)) return true;
    /* One word at a time, because some keys begin with such a word, as broker.id does. */
    while (skip_extra_word(&name)) {
        char key[VARIABLE_KEY_SIZE];
        if (!is_misspelling(program, name, key)) continue;
        snprintf(meant, VARIABLE_KEY_SIZE, "%s", key);
        return true;
    }
    return false;
}
