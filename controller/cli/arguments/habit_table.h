/* The words that users of Kafka's scripts, rpk, kcat and nats type by habit, and what each means
 * here. habits.c applies these tables. In each, the first row that matches wins.
 *
 * A meaning is a list of items, separated by spaces:
 *
 *   --name, --name=VALUE   an option
 *   ?--name=VALUE          an option that applies unless the line has one of that name
 *   !--name                cancels such a default
 *   TOPIC=VALUE            the argument that the command's usage calls TOPIC
 *   topic/config           another command takes the place of the line's own
 *
 * In a VALUE, $0 is the value that was typed, and $1 to $3 are the groups of the row's pattern. */
#ifndef FLOTILLA_CLI_HABIT_TABLE_H
#define FLOTILLA_CLI_HABIT_TABLE_H

#include <stdbool.h>

enum habit_kind {
    HABIT_ACCEPTED,  /* the line runs with this meaning */
    HABIT_AMBIGUOUS, /* a valid option of Flotilla: it keeps its meaning, and causes a warning */
    HABIT_SUGGESTED, /* the line fails, and the error shows it with this meaning */
    HABIT_REFUSED,   /* the line fails, and `meaning` is the advice */
    HABIT_KINDS
};

struct habit_synonym {
    const char *typed; /* NULL ends the table */
    const char *word;
};

struct habit_command {
    const char *typed;   /* up to three words, or none; NULL ends the table */
    const char *action;  /* an option anywhere in the line that selects the command, or NULL */
    const char *command; /* "topic/config"; NULL if the line is refused */
    const char *meaning; /* further items, or NULL */
    enum habit_kind kind;
    const char *scope; /* a name by which options can be limited to this row, or NULL */
};

struct habit_option {
    /* Commands and scopes, separated by spaces. A row without any applies where Flotilla has no
     * option of that spelling, and has what the meaning names. */
    const char *scopes;
    const char *typed;   /* spellings, separated by spaces; NULL ends the table */
    const char *pattern; /* an extended regular expression for the whole value; NULL for a flag */
    const char *meaning;
    enum habit_kind kind;
    bool is_list;    /* the value has commas, and the row applies to each part */
    bool is_preview; /* Kafka's script would change nothing without --execute */
};

/* For the first word, without the "kafka-" and ".sh" of a script's name; and for the second. */
extern const struct habit_synonym habit_groups[], habit_verbs[];
extern const struct habit_command habit_commands[];
extern const struct habit_option habit_options[];

#endif
