/* What only a program's main function can supply, mostly for a support bundle. The node embeds
 * the struct, and main fills it in. It stays zeroed in the simulator. Used only on the event loop. */
#ifndef FLOTILLA_BASE_DIAGNOSTICS_H
#define FLOTILLA_BASE_DIAGNOSTICS_H

struct diagnostics {
    /* Both return text from malloc. */
    char *(*configuration)(void *arg);
    char *(*recent_log)(void *arg);
    /* Replaces this process by a new run of the program. Returns only if that fails. */
    void (*restart)(void *arg);
    void *arg;
};

/* Removes the user information, query and fragment of every URL in `text`. Options name secrets
 * only by the path of a file, so a URL is the one place where a value can contain one. */
void diagnostics_redact(char *text);

#endif
