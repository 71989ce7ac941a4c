/* links: tls */
/* Many clients connect to one listener on this machine, and log in with TLS and SCRAM-SHA-256.
 *
 *     bench_storm PORT CLIENTS USER PASSWORD
 *
 * A client that is turned away tries again after 100 ms. All stay connected until the last one has
 * logged in, and one line of JSON gives the time. To keep this program cheaper than the broker, it
 * verifies no certificate and derives the key from the password once. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/security/scram.h"
#include "proto/gen/api.h"
#include "proto/wire.h"

enum { CONNECTS_PER_ROUND = 50, RETRY_MS = 100, DEADLINE_MS = 60000 };
enum { TEXT_SIZE = 512, KEY_BYTES = 32, EVENTS_MAX = 2048 };

enum step { AWAITS_TLS, AWAITS_MECHANISM, AWAITS_CHALLENGE, AWAITS_VERDICT };

struct client {
    int fd;
    SSL *ssl;
    enum step step;
    uint64_t due_ms;
    struct list node; /* in storm.waiting */
};

struct storm {
    struct sockaddr_in to;
    const char *password;
    char first_message[TEXT_SIZE];
    SSL_CTX *context;
    int epoll;
    struct list waiting;
    size_t logged_in, retries;
    bool has_key;
    uint8_t client_key[SCRAM_KEY_BYTES_MAX], stored_key[SCRAM_KEY_BYTES_MAX];
};

static uint64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static _Noreturn void die(const char *why)
{
    fprintf(stderr, "bench_storm: %s\n", why);
    exit(1);
}

/* Version 1 of SaslHandshake and of SaslAuthenticate has a single field. */
static bool send_request(struct client *c, int16_t api_key, const char *text)
{
    struct writer w;
    size_t field_bytes = strlen(text) + (api_key == API_SASL_HANDSHAKE ? 2 : 4);
    writer_init(&w, NULL);
    write_int32(&w, (int32_t)(10 + field_bytes));
    write_int16(&w, api_key);
    write_int16(&w, 1);
    write_int32(&w, 1); /* correlation id */
    write_int16(&w, 0); /* client id */
    if (api_key == API_SASL_HANDSHAKE)
        write_string(&w, WIRE_CLASSIC, slice_of_text(text));
    else
        write_bytes(&w, WIRE_CLASSIC, slice_of_text(text));
    struct buf *frame = writer_finish_buf(&w);
    bool is_sent = SSL_write(c->ssl, frame->bytes, (int)frame->size_bytes) > 0;
    buf_unref(frame);
    c->step++;
    return is_sent;
}

/* The challenge is "r=NONCE,s=SALT,i=ITERATIONS". */
static void derive_keys(struct storm *s, const char *challenge)
{
    const char *salt_text = strstr(challenge, ",s="), *iterations = strstr(challenge, ",i=");
    uint8_t salt[TEXT_SIZE], salted[SCRAM_KEY_BYTES_MAX];
    if (salt_text == NULL || iterations == NULL) die("the challenge is malformed");
    int n =
        EVP_DecodeBlock(salt, (const uint8_t *)salt_text + 3, (int)(iterations - salt_text) - 3);
    n -= (iterations[-1] == '=') + (iterations[-2] == '=');
    scram_salt_password(SCRAM_SHA_256, slice_of_text(s->password), slice_of(salt, (size_t)n),
                        (uint32_t)strtoul(iterations + 3, NULL, 10), salted);
    scram_client_key(SCRAM_SHA_256, slice_of(salted, KEY_BYTES), s->client_key);
    scram_hash(SCRAM_SHA_256, slice_of(s->client_key, KEY_BYTES), s->stored_key);
    s->has_key = true;
}

static bool send_proof(struct storm *s, struct client *c, struct slice bytes)
{
    char challenge[TEXT_SIZE], final[2 * TEXT_SIZE], transcript[5 * TEXT_SIZE];
    uint8_t proof[SCRAM_KEY_BYTES_MAX];
    snprintf(challenge, sizeof challenge, "%.*s", (int)bytes.n, (const char *)bytes.at);
    if (!s->has_key) derive_keys(s, challenge);
    int n = snprintf(final, sizeof final, "c=biws,%.*s", (int)strcspn(challenge, ","), challenge);
    snprintf(transcript, sizeof transcript, "%s,%s,%s", s->first_message + 3, challenge, final);
    scram_hmac(SCRAM_SHA_256, slice_of(s->stored_key, KEY_BYTES), slice_of_text(transcript), proof);
    for (size_t i = 0; i < KEY_BYTES; i++) proof[i] ^= s->client_key[i];
    n += snprintf(final + n, sizeof final - (size_t)n, ",p=");
    EVP_EncodeBlock((uint8_t *) final + n, proof, KEY_BYTES);
    return send_request(c, API_SASL_AUTHENTICATE, final);
}

/* Returns false if the connection has ended. A response is small, so it is one TLS record. */
static bool advance(struct storm *s, struct client *c)
{
    uint8_t response[TEXT_SIZE];
    ERR_clear_error();
    int n =
        c->step == AWAITS_TLS ? SSL_connect(c->ssl) : SSL_read(c->ssl, response, sizeof response);
    if (n <= 0) return SSL_get_error(c->ssl, n) == SSL_ERROR_WANT_READ;
    if (c->step == AWAITS_TLS) return send_request(c, API_SASL_HANDSHAKE, "SCRAM-SHA-256");
    struct reader r = reader_of(slice_of(response, (size_t)n));
    (void)read_int64(&r); /* length and correlation id */
    if (read_int16(&r) != 0 || !reader_ok(&r)) die("the broker rejected the login");
    if (c->step == AWAITS_MECHANISM)
        return send_request(c, API_SASL_AUTHENTICATE, s->first_message);
    (void)read_int16(&r); /* the error message, which is null or empty */
    if (c->step == AWAITS_CHALLENGE) return send_proof(s, c, read_bytes(&r, WIRE_CLASSIC));
    epoll_ctl(s->epoll, EPOLL_CTL_DEL, c->fd, NULL);
    s->logged_in++;
    return true;
}

static void retry(struct storm *s, struct client *c)
{
    SSL_free(c->ssl);
    close(c->fd);
    c->due_ms = now_ms() + RETRY_MS;
    list_push_back(&s->waiting, &c->node);
    s->retries++;
}

static void start(struct storm *s, struct client *c)
{
    int on = 1;
    struct epoll_event event = { .events = EPOLLIN, .data.ptr = c };
    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&s->to, sizeof s->to) != 0)
        die("cannot connect; check the port and ulimit -n");
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    BIO_socket_nbio(c->fd, 1);
    c->ssl = SSL_new(s->context);
    c->step = AWAITS_TLS;
    ASSERT(c->ssl != NULL && SSL_set_fd(c->ssl, c->fd) == 1);
    epoll_ctl(s->epoll, EPOLL_CTL_ADD, c->fd, &event);
    if (!advance(s, c)) retry(s, c);
}

/* One process plays all clients, so new connections must not starve those in progress. */
static void run_round(struct storm *s)
{
    struct epoll_event events[EVENTS_MAX];
    int started = 0;
    for (; started < CONNECTS_PER_ROUND && !list_is_empty(&s->waiting); started++) {
        struct client *c = LIST_ENTRY(s->waiting.next, struct client, node);
        if (c->due_ms > now_ms()) break;
        list_remove(&c->node);
        start(s, c);
    }
    int n = epoll_wait(s->epoll, events, EVENTS_MAX, started > 0 ? 0 : 10);
    for (int i = 0; i < n; i++)
        if (!advance(s, events[i].data.ptr)) retry(s, events[i].data.ptr);
}

int main(int argc, char **argv)
{
    size_t count = argc == 5 ? strtoul(argv[2], NULL, 10) : 0;
    if (count == 0) die("usage: bench_storm PORT CLIENTS USER PASSWORD");
    struct storm s = { .to = { .sin_family = AF_INET,
                               .sin_port = htons((uint16_t)strtoul(argv[1], NULL, 10)),
                               .sin_addr.s_addr = htonl(INADDR_LOOPBACK) },
                       .password = argv[4],
                       .context = SSL_CTX_new(TLS_client_method()),
                       .epoll = epoll_create1(0) };
    struct client *clients = calloc(count, sizeof *clients);
    ASSERT(clients != NULL && s.context != NULL);
    ASSERT(SSL_CTX_set1_groups_list(s.context, "X25519") == 1);
    SSL_CTX_set_mode(s.context, SSL_MODE_RELEASE_BUFFERS);
    signal(SIGPIPE, SIG_IGN);
    snprintf(s.first_message, sizeof s.first_message, "n,,n=%s,r=thenonceofabenchmark", argv[3]);
    list_init(&s.waiting);
    for (size_t i = 0; i < count; i++) {
        list_init(&clients[i].node);
        list_push_back(&s.waiting, &clients[i].node);
    }
    uint64_t begun_ms = now_ms();
    while (s.logged_in < count && now_ms() - begun_ms < DEADLINE_MS) run_round(&s);
    printf("{\"logged_in\": %zu, \"seconds\": %.3f, \"retries\": %zu, \"cpu_s\": %.3f}\n",
           s.logged_in, (double)(now_ms() - begun_ms) / 1000, s.retries,
           (double)clock() / CLOCKS_PER_SEC);
    fflush(stdout);
    _exit(0); /* closes the connections */
}
