/* The second half of --check-config: reads the certificates, keys, token and key set that a valid
 * configuration names, as a start would. It downloads nothing and writes no file. */
#ifndef FLOTILLA_PROGRAM_CHECK_FILES_H
#define FLOTILLA_PROGRAM_CHECK_FILES_H

#include "common/program/program.h"

/* Prints warnings, and the first error, to standard error. Returns false after an error. */
bool check_files(const struct program *of, const struct config *config);

#endif
