/* One page of flotilla queue peek or dlq list. It begins at --start, and names the --start of the next
 * page. In the console, it also bounds the bytes that the command reads and prints.
 *
 * The command owns it, and offers the messages by topic name, then by partition. */
#ifndef FLOTILLA_CLI_MESSAGE_PAGE_H
#define FLOTILLA_CLI_MESSAGE_PAGE_H

#include "controller/cli/client/message_start.h"
#include "controller/cli/commands/records/record_printer.h"

struct message_page {
    struct message_place start;
    size_t listed, count_max;
    const char *next; /* NULL while no message is left out */
    bool is_spent;    /* nothing more may be read */
    json_t *rows;     /* of the table */
    /* private */
    struct record_printer printer;
    FILE *json; /* with -o json, the array of the messages so far */
    char *json_text;
    size_t json_bytes, read_bytes;
};

/* Returns an enum cli_exit. Close the page in any case. */
int message_page_open(struct message_page *p, struct cli *cli, int64_t count_default);
void message_page_close(struct message_page *p);

/* Lists the record that was written to `topic` and `partition`, with further members. Its id is that of
 * `place`. If the page is full, the next one begins at `place` instead. */
void message_page_add(struct message_page *p, struct message_place place, const char *topic,
                      int32_t partition, const struct record *record, json_t *take_members);
/* Counts a record that was read, listed or not. Returns false if the page is spent, and then the next
 * one begins at `place`. */
bool message_page_admit(struct message_page *p, const struct record *record,
                        struct message_place place);

/* Prints `take_tree` with the member `next`, and with the messages under `name`. */
int message_page_show_json(struct message_page *p, json_t *take_tree, const char *name);
/* Prints the table, the line `summary`, and how to get the next page. */
int message_page_show_table(struct message_page *p, const struct column *columns,
                            const char *summary);

#endif
