/* Decides which cluster a command contacts. Pure: the caller reads the options, the environment and
 * the files, and owns all strings. */
#ifndef FLOTILLA_CLI_CLUSTER_CHOICE_H
#define FLOTILLA_CLI_CLUSTER_CHOICE_H

/* In order of precedence. The first origin with an address gives all addresses, so that those of two
 * clusters never mix. */
enum cluster_origin {
    CLUSTER_FROM_OPTIONS,       /* --controllers and --bootstrap */
    CLUSTER_FROM_FILE_OPTION,   /* --command-config */
    CLUSTER_FROM_PROFILE,       /* --profile, or else FLOTILLA_PROFILE */
    CLUSTER_FROM_FILE_VARIABLE, /* FLOTILLA_COMMAND_CONFIG */
    CLUSTER_FROM_VARIABLES,     /* FLOTILLA_CONTROLLERS and FLOTILLA_BOOTSTRAP */
    CLUSTER_FROM_CURRENT_PROFILE,
    CLUSTER_FROM_DEFAULT,
};

struct cluster_source {
    const char *label; /* for messages, as in "profile prod"; NULL if the origin is absent */
    /* Both are NULL for a file that was not read, because a profile or an option replaces it. */
    const char *controllers, *bootstrap;
};

struct cluster_choice {
    enum cluster_origin origin;
    const char *label;
    const char *controllers; /* NULL: requests go through the brokers */
    const char *bootstrap;   /* NULL: the controllers name the brokers */
    const char *overruled;   /* the label of a source that disagrees, or NULL */
};

struct cluster_choice cluster_choose(const struct cluster_source sources[CLUSTER_FROM_DEFAULT]);

#endif
