#include "controller/cli/client/history_client.h"

#include "proto/gen/api.h"

int history_client_ask(struct cli *cli, const struct describe_history_request *q,
                       struct describe_history_response *out)
{
    static const struct exchange describe = { .api_key = API_DESCRIBE_HISTORY,
                                              .is_idempotent = true };
    return cli_require(cli, &describe, q, out, "cannot read the history");
}

json_t *history_client_events(const struct describe_history_response *r)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < r->events.n; i++) {
        const struct history_event *e = r->events.at[i].event;
        if (e == NULL) continue;
        json_t *row = json_object();
        json_object_set_new(row, "time", show_time(r->events.at[i].time_ms));
        json_object_set_new(row, "time_ms", json_integer(r->events.at[i].time_ms));
        json_object_set_new(row, "kind", show_text(e->kind));
        json_object_set_new(row, "code", show_text(e->code));
        json_object_set_new(row, "object", show_text(e->object));
        json_object_set_new(row, "topic", show_text(e->topic));
        json_object_set_new(row, "group", show_text(e->group));
        json_object_set_new(row, "principal", show_text(e->principal));
        json_object_set_new(row, "address", show_text(e->address));
        json_object_set_new(row, "message", show_text(e->message));
        json_array_append_new(rows, row);
    }
    return rows;
}
