/* start -- what both programs do before they begin: command line, file, environment, and the
 * answers that end there (--help, --version, --check-config, --print-config).
 *
 *   switch (config_start(CONFIG_BROKER, argc, argv, environ, read_file, &config, &text)) {
 *   case CONFIG_START_RUN:     break;
 *   case CONFIG_START_RECOVER: ...
 *   case CONFIG_START_DONE:    fputs(text, stdout); free(text); config_free(config); return 0;
 *   case CONFIG_START_REFUSED: fputs(text, stderr); free(text); return 2;
 *   }
 */
#ifndef FLOTILLA_CONFIG_START_H
#define FLOTILLA_CONFIG_START_H

#include "common/config/arguments.h"
#include "common/config/config.h"

enum config_start {
    CONFIG_START_RUN,
    CONFIG_START_RECOVER, /* controllers alone: --recover */
    CONFIG_START_DONE,
    CONFIG_START_REFUSED
};

/* The whole file, from malloc; NULL with an error that names the file. */
typedef char *(*config_read_file)(const char *path, size_t *size_bytes, struct err *err);

/* RUN, RECOVER: *config is set. Otherwise *text is, with its newline; free it.
 * --check-config and --print-config set both, so that the caller can show config_warning. */
enum config_start config_start(enum config_program program, int argc, char *const *argv,
                               char *const *environment, config_read_file read_file,
                               struct config **config, char **text);

#endif
