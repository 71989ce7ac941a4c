/* The options of flotilla consume that select records, and what it reports about such a search. */
#ifndef FLOTILLA_CLI_RECORD_SEARCH_H
#define FLOTILLA_CLI_RECORD_SEARCH_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/records/record_filter.h"

/* All zeros accepts every record and reports nothing. */
struct record_search {
    /* private */
    struct cli *cli;
    struct record_filter *filter;
    int64_t searched_n, matches_n;
    uint64_t shown_ms;
};

/* Whether --grep or one of its relatives is given. */
bool record_search_is_wanted(const struct args *args);

/* Returns CLI_DONE, or CLI_USAGE after reporting a mistake in the options. Close it in any case. */
int record_search_open(struct record_search *s, struct cli *cli,
                       const struct record_decoding *decoding);
void record_search_close(struct record_search *s);

bool record_search_accepts(struct record_search *s, const char *topic, const struct record *record);
/* Updates the progress line, if standard error is a terminal. */
void record_search_show_progress(struct record_search *s, uint64_t offsets_left);
/* Warns if nothing matched, or if records could not be decoded. */
void record_search_report(struct record_search *s);

#endif
