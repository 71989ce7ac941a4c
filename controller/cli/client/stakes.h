/* Binds a confirmation to what its preview has shown.
 *
 * 1. The result of the command's dry run is a stake. So is each kind of loss that the command notes while
 *    it warns of it, such as "topic t has records".
 * 2. At the confirmation, the command runs again as a silent dry run.
 * 3. If that has a stake that was not shown, the change is refused. If only a count has changed,
 *    the change goes ahead, and a warning has the new count.
 *
 * That holds for every command, on a terminal and in the console. One whose result changes with the
 * traffic needs a row in stakes.c, or is refused too often.
 *
 * A set of stakes is a JSON object that maps an opaque key to a sentence. The notes belong to the
 * calling thread, which runs one command at a time. */
#ifndef FLOTILLA_CLI_STAKES_H
#define FLOTILLA_CLI_STAKES_H

#include "controller/cli/client/cli.h"

/* Stakes are noted from stakes_begin until stakes_take, which returns them or NULL. A command that will
 * ask its question on a terminal needs neither. */
void stakes_begin(void);
json_t *stakes_take(void);
bool stakes_are_wanted(const struct cli *cli);

/* Two stakes are the same if their identities are. The sentence follows "at the confirmation". A stake
 * counts as shown, so use stakes_warn unless the terminal and the console both show it in other words. */
__attribute__((format(printf, 3, 4))) void stakes_note(struct cli *cli, const char *identity,
                                                       const char *sentence_format, ...);
void stakes_warn(struct cli *cli, const char *identity, const char *sentence);

/* `output` is what the dry run has printed as JSON. */
void stakes_note_result(const struct command *command, const char *output);

/* Steps 2 and 3 for the command of `args`. Returns an enum cli_exit, and has reported a failure. After a
 * refusal, *present has the stakes of the dry run, and the caller releases them. */
int stakes_check(struct cli *cli, const struct args *args, const json_t *shown, json_t **present);

/* For confirm.c. These precede a question and follow its yes. The second returns false after a refusal.
 * `only` is NULL, or the one object that the question is about. */
void stakes_show(struct cli *cli, const char *only);
bool stakes_hold(struct cli *cli, const char *only);

#endif
