/* links: kafka_client sim */
/* runs: 500 */
/* fuzz_source_response -- a source that responds to a client's requests with the input's messages in
 * turn. The first byte chooses the login; then each message has an int16 length. The source adds the
 * frame's length and correlation id, and closes the connection when it has no message left. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/kafka_client/client.h"
#include "proto/gen/api.h"
#include "proto/gen/list_groups.h"
#include "tests/sim/env/env_sim.h"

enum { CONNECTIONS_MAX = 64 };

struct peer {
    struct env_stream *stream;
    uint8_t request[4096];
    size_t n;
};

struct response {
    struct env_write write;
    struct buf *frame;
};

static struct reader input;
static struct peer peers[CONNECTIONS_MAX];
static size_t peers_n, running;

static struct env_room on_room(void *owner)
{
    struct peer *p = owner;
    return (struct env_room){ p->request + p->n, sizeof p->request - p->n };
}

static void on_end(void *owner, enum status why)
{
    struct peer *p = owner;
    env_stream_close(p->stream);
    p->stream = NULL;
}

static void on_written(struct env_write *w, enum status result)
{
    struct response *r = CONTAINER_OF(w, struct response, write);
    buf_unref(r->frame);
    free(r);
}

static void on_read(void *owner, size_t n)
{
    struct peer *p = owner;
    struct reader request = reader_of(slice_of(p->request, p->n += n));
    struct slice header = read_bytes(&request, WIRE_CLASSIC);
    if (!reader_ok(&request)) return;
    struct slice message = read_raw(&input, read_uint16(&input));
    if (!reader_ok(&input)) {
        on_end(p, STATUS_CLOSED);
        return;
    }
    struct writer w;
    struct response *r = calloc(1, sizeof *r);
    writer_init(&w, NULL);
    write_int32(&w, (int32_t)message.n + 4);
    write_raw(&w, slice_of(header.at + 4, 4));
    write_raw(&w, message);
    r->frame = writer_finish_buf(&w);
    struct slice frame = buf_slice(r->frame);
    env_stream_write(p->stream, &r->write, &frame, 1, on_written);
    p->n = 0;
}

static void on_accept(void *owner, struct env_stream *take_stream)
{
    static const struct env_stream_events events = { on_room, on_read, on_end };
    ASSERT(peers_n < CONNECTIONS_MAX);
    peers[peers_n] = (struct peer){ .stream = take_stream };
    env_stream_own(take_stream, &events, &peers[peers_n++]);
    env_stream_read_start(take_stream);
}

static void on_response(struct kafka_call *call, enum status result, void *response)
{
    ASSERT((result == STATUS_OK) == (call->err.text[0] == '\0'));
    for (const char *c = call->err.text; *c != '\0'; c++) ASSERT((uint8_t)*c >= ' ' && *c != '"');
    running--;
}

static void on_refreshed(struct kafka_refresh *refresh, enum status result)
{
    on_response(&refresh->call, result, NULL);
}

static bool is_idle(void *arg)
{
    return running == 0;
}

static void use_client(struct sim_single *s, struct kafka_client *client)
{
    struct list_groups_request request = { 0 };
    struct kafka_refresh refresh = { .wants_all_topics = true, .cb = on_refreshed };
    struct kafka_call call = { .api_key = API_LIST_GROUPS, .request = &request, .cb = on_response };
    for (int i = 0; i < 4; i++) {
        running++;
        call.to = i == 1 ? kafka_coordinator(slice_of_text("g")) : kafka_broker(2);
        if (i % 2 == 0)
            kafka_refresh_start(client, &refresh);
        else
            kafka_call_start(client, &call);
        ASSERT(sim_run_until(s->sim, is_idle, NULL, 31000));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const mechanisms[] = { NULL, "PLAIN", "SCRAM-SHA-256" };
    if (size == 0) return 0;
    struct sim_single s = sim_single_new(1, NULL, NULL);
    struct env_listener *listener;
    struct slice login = slice_of_text(mechanisms[data[0] % 3]);
    struct kafka_source source = { .bootstrap = slice_of_text("localhost"),
                                   .mechanism = login,
                                   .user = login,
                                   .password = login,
                                   .allows_cleartext_password = true };
    input = reader_of(slice_of(data + 1, size - 1));
    peers_n = 0;
    ASSERT(env_listen(s.env, &(struct env_address){ "0.0.0.0", 9092 },
                      (struct env_listen_op){ .on_accept = on_accept }, &listener) == STATUS_OK);
    struct kafka_client *client =
        kafka_client_new(&(struct kafka_client_opts){ .env = s.env, .source = &source });
    use_client(&s, client);
    kafka_client_close(client, NULL, NULL);
    env_listener_close(listener);
    for (size_t i = 0; i < peers_n; i++) on_end(&peers[i], STATUS_CLOSED);
    sim_run_for(s.sim, 10000);
    ASSERT(sim_process_exit(s.process) == 0);
    sim_single_free(&s);
    return 0;
}
