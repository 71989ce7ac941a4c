/* Makes text from clients and servers safe to print. Group ids, client ids and member ids are
 * arbitrary bytes, which must neither control the terminal nor break a line of a table.
 *
 * A character is printable if it is valid UTF-8, has a width, and is neither a control character
 * nor one that reorders text. The result does not depend on the locale of the environment. Returned
 * strings come from malloc. */
#ifndef FLOTILLA_CLI_ESCAPE_H
#define FLOTILLA_CLI_ESCAPE_H

#include <locale.h>

#include "common/base/slice.h"

/* For a sentence: each byte of an unprintable character becomes \xNN. */
char *escape_line(struct slice text);
/* The same, but line feeds stay. */
char *escape_lines(struct slice text);

/* For a name: the shell's $'a\x0ab' form, which can be pasted into a command line. */
char *escape_quote(struct slice name);
/* For a command that the user is to run: the word itself if a shell leaves it alone, else quoted. */
char *escape_shell_word(struct slice word);
/* Whether `name` could be mistaken for a result of escape_quote. */
bool escape_looks_quoted(struct slice name);
bool escape_is_printable(struct slice text);

/* Between these two calls the C library measures text as UTF-8. Pass the result to the second.
 * Loading a locale reads files, so for a text in ASCII the first does nothing, and returns 0. */
locale_t escape_utf8_begin(struct slice text);
void escape_utf8_end(locale_t previous);

#endif
