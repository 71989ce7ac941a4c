/* The files of web/, which embed.py compiles into the program. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_ASSETS_H
#define FLOTILLA_CONTROLLER_CONSOLE_ASSETS_H

#include <stddef.h>

struct asset {
    const char *path; /* below web/; NULL ends the table */
    const char *content_type;
    const unsigned char *bytes;
    size_t size_bytes;
};

extern const struct asset console_assets[];

#endif
