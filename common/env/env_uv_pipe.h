/* Lets a pipe or terminal, as in --ca <(command), be read like a regular file.
 *
 * A pipe gives its content once, but certificates and the configuration are read again at every
 * reload. The first open therefore copies the content into a memory file, which lives as long as the
 * process. Blocking; any thread. */
#ifndef FLOTILLA_ENV_UV_PIPE_H
#define FLOTILLA_ENV_UV_PIPE_H

#include <stdbool.h>

bool env_uv_is_pipe(const char *path);
/* Returns a new descriptor for positioned reads, or -1 with errno. EFBIG means that the pipe holds
 * more than SMALL_FILE_BYTES_MAX. */
int env_uv_pipe_open(const char *path);

#endif
