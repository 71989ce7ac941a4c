/* Profiles: the addresses, certificate paths and user of a cluster, saved under a name in
 * $XDG_CONFIG_HOME/flotilla/profiles.json. A profile names a password file and never holds a
 * password. */
#ifndef FLOTILLA_CLI_PROFILES_H
#define FLOTILLA_CLI_PROFILES_H

#include "controller/cli/client/cli.h"

/* A global option that a profile can hold, under the option's name. */
struct profile_setting {
    const char *option; /* NULL ends the table */
    const char *variable;
    bool is_path;
};
extern const struct profile_setting profile_settings[];
/* The schema registry's options, which only the commands that decode have. They have no variable. */
extern const struct profile_setting profile_registry_settings[];

/* A file in the directory of the profiles. NULL if the user has no home directory. */
char *profiles_file_path(struct cli *cli, const char *name);
/* Creates the directories above that file. */
bool profiles_make_directories(char *path, struct err *err);

/* The file as {"current": NAME or null, "profiles": {NAME: {OPTION: TEXT}}}. A missing file is
 * empty. NULL after an error was reported. */
json_t *profiles_load(struct cli *cli);
int profiles_save(struct cli *cli, const json_t *file);

/* A setting of the profile that was selected, in the command's arena. NULL if there is none. */
const char *profiles_selected_setting(struct cli *cli, const char *option);
/* Whether it has an address, or a properties file that can give one. */
bool profile_names_cluster(const json_t *profile);

#endif
