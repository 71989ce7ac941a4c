#include "controller/cli/commands/queues/message_page.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/config/staging_topic.h"
#include "controller/cli/commands/queues/dead_letters.h"

enum {
    LISTED_BYTES_MAX = 256 << 20,
    CONSOLE_LISTED_BYTES_MAX = 2 << 20,
    CONSOLE_READ_BYTES_MAX = 32 << 20,
    RECORD_OVERHEAD_BYTES = 100, /* a batch of one record */
};

int message_page_open(struct message_page *p, struct cli *cli, int64_t count_default)
{
    *p = (struct message_page){ .count_max = (size_t)args_number(cli->args, "count", count_default),
                                .rows = json_array() };
    p->json = open_memstream(&p->json_text, &p->json_bytes);
    ASSERT(p->json != NULL);
    fputc('[', p->json);
    int failed = record_printer_open_decoding(&p->printer, cli);
    return failed != CLI_DONE ? failed : message_start_parse(cli, &p->start);
}

void message_page_close(struct message_page *p)
{
    record_printer_close(&p->printer);
    fclose(p->json);
    free(p->json_text);
    json_decref(p->rows);
}

static bool is_console(const struct message_page *p)
{
    return p->printer.cli->opts->relay != NULL;
}

static void end_at(struct message_page *p, struct message_place at)
{
    char id[STAGED_ID_SIZE];
    if (p->next != NULL) return;
    p->next = arena_printf(&p->printer.cli->arena, "%s%s%s", at.topic != NULL ? at.topic : "",
                           at.topic != NULL ? ":" : "",
                           staged_id_text(at.partition, (uint64_t)at.offset, id));
}

static json_t *table_row(struct message_page *p, const char *topic, int32_t partition,
                         const struct record *record)
{
    struct record shown = record_printer_decode(&p->printer, topic, partition, record);
    return json_pack("{s:o, s:s, s:i, s:I, s:o, s:o}", "time", show_time(shown.timestamp_ms),
                     "topic", topic, "partition", partition, "offset", (json_int_t)shown.offset,
                     "key", dead_letters_preview(shown.key), "value",
                     dead_letters_preview(shown.value));
}

void message_page_add(struct message_page *p, struct message_place place, const char *topic,
                      int32_t partition, const struct record *record, json_t *take_members)
{
    char id[STAGED_ID_SIZE];
    bool is_json = p->printer.cli->is_json;
    if (p->listed == p->count_max ||
        ftell(p->json) > (is_console(p) ? CONSOLE_LISTED_BYTES_MAX : LISTED_BYTES_MAX)) {
        end_at(p, place);
        json_decref(take_members);
        return;
    }
    json_t *row = is_json ? record_printer_tree(&p->printer, topic, partition, record)
                          : table_row(p, topic, partition, record);
    json_object_set_new(row, "id",
                        json_string(staged_id_text(place.partition, (uint64_t)place.offset, id)));
    json_object_update_new(row, take_members);
    if (p->listed++ > 0) fputc(',', p->json);
    if (is_json)
        record_printer_print_tree(&p->printer, row, topic, record, p->json);
    else
        json_array_append_new(p->rows, row);
}

bool message_page_admit(struct message_page *p, const struct record *record,
                        struct message_place place)
{
    p->is_spent = is_console(p) && p->read_bytes > CONSOLE_READ_BYTES_MAX;
    p->read_bytes += record->key.n + record->value.n + record->headers.n + RECORD_OVERHEAD_BYTES;
    if (p->is_spent) end_at(p, place);
    return !p->is_spent;
}

int message_page_show_json(struct message_page *p, json_t *take_tree, const char *name)
{
    fputc(']', p->json);
    fflush(p->json);
    json_object_set_new(take_tree, "next", p->next != NULL ? json_string(p->next) : json_null());
    return record_printer_show(&p->printer, take_tree, name, p->json_text);
}

int message_page_show_table(struct message_page *p, const struct column *columns,
                            const char *summary)
{
    struct text text = { 0 };
    if (p->listed > 0) {
        char *table = show_table(p->rows, columns);
        text_add(&text, "%s\n", table);
        free(table);
    }
    text_add(&text, "%s\n", summary);
    if (p->next != NULL && p->listed > 0)
        text_add(&text, "For the next page, add --start %s\n", p->next);
    return cli_print(p->printer.cli, text_take(&text));
}
