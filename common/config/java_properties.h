/* The syntax of java.util.Properties, and of the JAAS entry that Kafka's clients keep in one of its
 * values. The functions are pure, and their errors quote nothing from the text. */
#ifndef FLOTILLA_CONFIG_JAVA_PROPERTIES_H
#define FLOTILLA_CONFIG_JAVA_PROPERTIES_H

#include "common/base/slice.h"

/* Skips blank lines and comments, and takes the next key and its separator off *text. Returns false
 * at the end. Escapes in keys are not decoded, because no key of a Kafka client needs one. */
bool java_properties_take_key(struct slice *text, struct slice *key);

enum java_properties_syntax {
    JAVA_PROPERTIES_ESCAPED, /* backslash escapes and continuation lines; UTF-8, or else Latin-1 */
    JAVA_PROPERTIES_LITERAL, /* the rest of the line, as librdkafka's tools read it */
};

/* Takes the value that follows a key, and writes it to `out` with a NUL. White space at its end is
 * dropped, as Kafka does. `out` needs twice the bytes that are taken, plus one. Returns NULL, or
 * what is wrong. */
const char *java_properties_take_value(struct slice *text, enum java_properties_syntax syntax,
                                       char *out);

enum { JAAS_OPTIONS_MAX = 32 };

/* All options of an entry, for the login modules that take no user and password. */
struct jaas_options {
    struct jaas_option {
        struct slice name;
        const char *value;
    } at[JAAS_OPTIONS_MAX];
    size_t n;
};

struct jaas_entry {
    struct jaas_options *options; /* input: if it is set, it is filled, and no login is required */
    const char *user, *password;  /* NULL if the entry has no such option */
    bool has_semicolon;
    bool uses_delegation_token;
};

/* Parses `LoginModule required username="a" password="b";` in place. Returns NULL, or what is wrong. */
const char *jaas_entry_parse(char *text, struct jaas_entry *out);
/* The same for the first entry of the section KafkaClient in a JAAS file. */
const char *jaas_file_parse(char *text, struct jaas_entry *out);

#endif
