/* One attempt:
 *
 * 1. The event loop takes an idle libcurl handle, which may have an open connection, and allocates
 *    the body of a ranged GET.
 * 2. A job reads the credentials unless the attempt has them, signs the request, transfers it
 *    and interprets the response.
 * 3. The event loop takes the handle back and calls `done`.
 *
 * A conditional PUT is repeated without its condition only if the store says that it does not
 * implement the header. Other responses with the status 400 include throttling, during which
 * another cluster may have written the key. */
#include "common/s3/s3_store.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/config/url.h"
#include "common/curl/libcurl.h"
#include "common/env/small_file.h"
#include "common/s3/s3_request.h"
#include "common/s3/s3_response.h"
#include "common/s3/s3_xml.h"
#include "common/tls/pem.h"

enum {
    CONNECT_TIMEOUT_MS = 10000,
    /* A transfer may take TIMEOUT_MS, and as long again as its body needs at the slowest rate. */
    TIMEOUT_MS = 60000,
    SLOWEST_RATE_BYTES = KIB(64),
    ERROR_BYTES_MAX = KIB(64),
    LISTING_BYTES_MAX = MIB(8),
    TRANSFER_BUFFER_BYTES = KIB(256),
};

struct s3_store {
    struct object_store base;
    struct env *env;
    const struct config_remote *config;
    struct libcurl lib;
    struct small_file cas;
    ARRAY_OF(CURL *) idle;
};

struct transfer {
    struct env_job job;
    struct s3_store *store;
    struct object_attempt *attempt;
    CURL *curl;
    atomic_bool is_canceled;
    /* The rest belongs to the job. */
    struct aws_credentials credentials;
    size_t piece, piece_position; /* of the next byte to send */
    size_t range_n;               /* received into attempt->body */
    ARRAY_OF(uint8_t) received;   /* any other body */
    bool is_body_cut, omits_condition;
    char failure[S3_FAILURE_SIZE];
    char curl_error[CURL_ERROR_SIZE];
};

static enum status read_credentials(struct env *env, const char *path, struct aws_credentials *out,
                                    struct err *err)
{
    struct small_file file;
    enum status s = small_file_read(env, path, SMALL_FILE_SECRET, &file, err);
    if (s == STATUS_OK && !aws_credentials_parse(slice_of(file.text, file.size_bytes), out, err)) {
        err_wrap(err, "%s", path);
        s = STATUS_INVALID;
    }
    small_file_close(&file);
    if (s != STATUS_OK) err_wrap(err, "remote.credentials_file");
    return s;
}

/* ---- libcurl's callbacks ---- */

static size_t on_send(char *out, size_t size, size_t count, void *arg)
{
    struct transfer *t = arg;
    size_t room = size * count, n = 0;
    while (n < room && t->piece < t->attempt->pieces_n) {
        struct slice piece = t->attempt->pieces[t->piece].slice;
        size_t left = piece.n - t->piece_position, step = left < room - n ? left : room - n;
        if (step > 0) memcpy(out + n, piece.at + t->piece_position, step);
        n += step;
        t->piece_position = step == left ? 0 : t->piece_position + step;
        t->piece += step == left;
    }
    return n;
}

/* libcurl sends the request again if a connection that it reused turns out to be closed. */
static int on_rewind(void *arg, curl_off_t offset, int origin)
{
    struct transfer *t = arg;
    if (offset != 0 || origin != SEEK_SET) return CURL_SEEKFUNC_CANTSEEK;
    t->piece = t->piece_position = 0;
    return CURL_SEEKFUNC_OK;
}

static long response_status(const struct transfer *t)
{
    long status = 0;
    t->store->lib.easy_getinfo(t->curl, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

static size_t body_limit(const struct object_attempt *a, bool is_success)
{
    if (is_success && a->verb == BUCKET_GET) return a->size_bytes;
    return is_success && a->verb == BUCKET_LIST ? LISTING_BYTES_MAX : ERROR_BYTES_MAX;
}

static size_t on_receive(const char *bytes, size_t size, size_t count, void *arg)
{
    struct transfer *t = arg;
    bool is_success = response_status(t) / 100 == 2;
    bool is_range = is_success && t->attempt->body != NULL;
    size_t n = size * count, *received_n = is_range ? &t->range_n : &t->received.n;
    t->is_body_cut = n > body_limit(t->attempt, is_success) - *received_n;
    if (t->is_body_cut || n == 0) return 0;
    if (!is_range) ARRAY_RESERVE(&t->received, t->received.n + n);
    memcpy((is_range ? t->attempt->body->bytes : t->received.at) + *received_n, bytes, n);
    *received_n += n;
    return n;
}

/* ---- the job ---- */

static long timeout_ms(const struct transfer *t)
{
    const struct object_attempt *a = t->attempt;
    uint64_t rate = SLOWEST_RATE_BYTES, limit = (uint64_t)t->store->config->upload_rate_bytes;
    if (a->verb == BUCKET_PUT && limit > 0 && limit < rate) rate = limit;
    return (long)(TIMEOUT_MS + a->size_bytes / rate * 1000);
}

static bool configure(struct transfer *t, const struct s3_request *request,
                      struct curl_slist *headers)
{
    const struct s3_store *s = t->store;
    const struct libcurl *lib = &s->lib;
    CURL *curl = t->curl;
    lib->easy_reset(curl);
    lib->easy_setopt(curl, CURLOPT_ERRORBUFFER, t->curl_error);
    lib->easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    lib->easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
    lib->easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request->method);
    lib->easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    lib->easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, (long)CONNECT_TIMEOUT_MS);
    lib->easy_setopt(curl, CURLOPT_TIMEOUT_MS, timeout_ms(t));
    lib->easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
    lib->easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, (long)OBJECT_STALL_MS / 1000);
    lib->easy_setopt(curl, CURLOPT_BUFFERSIZE, (long)TRANSFER_BUFFER_BYTES);
    lib->easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_receive);
    lib->easy_setopt(curl, CURLOPT_WRITEDATA, t);
    if (t->attempt->verb == BUCKET_PUT) {
        lib->easy_setopt(curl, CURLOPT_UPLOAD, 1L);
        lib->easy_setopt(curl, CURLOPT_INFILESIZE_LARGE, (curl_off_t)t->attempt->size_bytes);
        lib->easy_setopt(curl, CURLOPT_MAX_SEND_SPEED_LARGE,
                         (curl_off_t)s->config->upload_rate_bytes);
        lib->easy_setopt(curl, CURLOPT_READFUNCTION, on_send);
        lib->easy_setopt(curl, CURLOPT_READDATA, t);
        lib->easy_setopt(curl, CURLOPT_SEEKFUNCTION, on_rewind);
        lib->easy_setopt(curl, CURLOPT_SEEKDATA, t);
    }
    struct libcurl_transfer common = {
        .url = request->url,
        .cas = slice_of(s->cas.text, s->cas.size_bytes),
        .is_canceled = &t->is_canceled,
    };
    return libcurl_configure(lib, curl, &common) &&
           libcurl_set_proxy(lib, curl,
                             config_url_proxy_for(s->config->endpoint, s->config->proxy));
}

static CURLcode perform(struct transfer *t, const char *continuation_token)
{
    struct arena arena;
    struct curl_slist headers[S3_HEADERS_MAX];
    arena_init(&arena, SIZE_MAX);
    struct s3_request request =
        s3_request_build(&arena,
                         &(struct s3_request_input){ .config = t->store->config,
                                                     .credentials = &t->credentials,
                                                     .attempt = t->attempt,
                                                     .continuation_token = continuation_token,
                                                     .omits_condition = t->omits_condition,
                                                     .wall_ms = env_wall_ms(t->store->env) });
    for (size_t i = 0; i < request.headers_n; i++)
        headers[i] = (struct curl_slist){ request.headers[i],
                                          i + 1 < request.headers_n ? &headers[i + 1] : NULL };
    t->received.n = t->piece = t->piece_position = 0;
    t->is_body_cut = false;
    CURLcode code = configure(t, &request, headers) ? t->store->lib.easy_perform(t->curl)
                                                    : CURLE_UNKNOWN_OPTION;
    arena_close(&arena);
    return code;
}

static const char *response_header(const struct transfer *t, const char *name)
{
    struct curl_header *header;
    return t->store->lib.easy_header(t->curl, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK
               ? header->value
               : NULL;
}

static enum bucket_outcome exchange(struct transfer *t, const char *continuation_token)
{
    CURLcode code = perform(t, continuation_token);
    long status = response_status(t);
    /* A store that rejects an upload may close the connection before it has read the body. */
    bool is_rejected_early = code == CURLE_SEND_ERROR && status >= 300;
    if (code != CURLE_OK && !t->is_body_cut && !is_rejected_early) {
        snprintf(t->failure, sizeof t->failure, "%s",
                 t->curl_error[0] != '\0' ? t->curl_error : t->store->lib.easy_strerror(code));
        return code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE
                   ? BUCKET_REJECTED
                   : BUCKET_UNAVAILABLE;
    }
    struct s3_response response = {
        .status = status,
        .has_etag = response_header(t, "ETag") != NULL,
        .body = t->range_n > 0 ? slice_of(t->attempt->body->bytes, t->range_n)
                               : slice_of(t->received.at, t->received.n),
        .is_body_cut = t->is_body_cut,
    };
    response.content_range = response_header(t, "Content-Range"); /* valid until the next lookup */
    return s3_response_outcome(t->attempt, &response, t->failure);
}

/* A store that refuses If-None-Match is treated like one that ignores it. */
static enum bucket_outcome access_object(struct transfer *t)
{
    enum bucket_outcome outcome = exchange(t, NULL);
    t->omits_condition =
        outcome == BUCKET_REJECTED && t->attempt->if_absent &&
        s3_response_refuses_condition(response_status(t), slice_of(t->received.at, t->received.n));
    return t->omits_condition ? exchange(t, NULL) : outcome;
}

/* A versioned bucket of SeaweedFS begins a page with the key that it should start after. */
static void drop_start_key(const struct object_attempt *a, struct s3_listing *page)
{
    if (page->objects_n == 0 || strcmp(page->objects->key, a->start_after) != 0) return;
    page->objects++;
    page->objects_n--;
}

static enum bucket_outcome list_page(struct transfer *t, const char *token, struct s3_listing *page)
{
    enum bucket_outcome outcome = exchange(t, token);
    if (outcome != BUCKET_OK) return outcome;
    if (!s3_xml_parse_listing(slice_of(t->received.at, t->received.n), &t->attempt->arena, page)) {
        snprintf(t->failure, sizeof t->failure, "the response is not an S3 listing");
        return BUCKET_UNAVAILABLE;
    }
    drop_start_key(t->attempt, page);
    return BUCKET_OK;
}

/* A versioned bucket returns any number of empty pages while it skips deleted keys. The listing goes
 * on while the token changes. A cycle of tokens meets the one that was noted at a power of two. */
static enum bucket_outcome list(struct transfer *t)
{
    struct object_attempt *a = t->attempt;
    struct s3_listing page = { 0 };
    char *token = NULL, *noted = NULL;
    enum bucket_outcome outcome;
    for (uint64_t i = 1; (outcome = list_page(t, token, &page)) == BUCKET_OK; i++) {
        if (page.objects_n > 0 || !page.is_truncated) break;
        const char *next = page.continuation_token;
        if (next == NULL || (noted != NULL && strcmp(next, noted) == 0)) {
            snprintf(t->failure, sizeof t->failure, "the store's listing has only empty pages");
            outcome = BUCKET_UNAVAILABLE;
            break;
        }
        if (token != noted) free(token);
        token = strdup(next);
        ASSERT(token != NULL);
        if ((i & (i - 1)) == 0) {
            free(noted);
            noted = token;
        }
        arena_close(&a->arena);
    }
    if (token != noted) free(token);
    free(noted);
    if (outcome != BUCKET_OK) return outcome;
    a->objects = page.objects;
    a->objects_n = page.objects_n;
    a->has_more = page.is_truncated;
    return BUCKET_OK;
}

/* A store without KMS may accept the headers, and keep the object unencrypted. */
static void check_encryption(const struct transfer *t)
{
    if (t->store->config->kms_key[0] == '\0') return;
    const char *applied = response_header(t, "x-amz-server-side-encryption");
    if (applied != NULL && strstr(applied, "aws:kms") != NULL) return;
    snprintf(t->attempt->message, sizeof t->attempt->message,
             "the store does not confirm remote.kms_key, so objects may not be encrypted");
}

static void work(struct env_job *job)
{
    struct transfer *t = CONTAINER_OF(job, struct transfer, job);
    struct object_attempt *a = t->attempt;
    struct err err;
    if (t->credentials.access_key_id[0] == '\0' &&
        read_credentials(t->store->env, t->store->config->credentials_file, &t->credentials,
                         &err) != STATUS_OK) {
        a->outcome = BUCKET_REJECTED;
        snprintf(t->failure, sizeof t->failure, "%s", err.text);
    } else {
        a->outcome = a->verb == BUCKET_LIST ? list(t) : access_object(t);
    }
    if (a->outcome != BUCKET_OK)
        aws_credentials_redact(&t->credentials, t->failure, a->message, sizeof a->message);
    else if (a->is_check)
        check_encryption(t);
    OPENSSL_cleanse(&t->credentials, sizeof t->credentials);
    t->store->lib.easy_reset(t->curl); /* it points into the transfer */
}

/* ---- the event loop ---- */

static void done(struct env_job *job)
{
    struct transfer *t = CONTAINER_OF(job, struct transfer, job);
    struct object_attempt *a = t->attempt;
    if (a->outcome != BUCKET_OK) {
        buf_unref(a->body);
        a->body = NULL;
    } else if (a->verb == BUCKET_GET && a->is_whole) {
        a->body = buf_copy(a->account, slice_of(t->received.at, t->received.n));
    }
    ARRAY_APPEND(&t->store->idle, t->curl);
    ARRAY_FREE(&t->received);
    free(t);
    a->done(a);
}

static void start(struct object_store *store, struct object_attempt *a)
{
    struct s3_store *s = CONTAINER_OF(store, struct s3_store, base);
    struct transfer *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->store = s;
    t->attempt = a;
    if (a->credentials != NULL) t->credentials = *a->credentials;
    t->curl = s->idle.n > 0 ? s->idle.at[--s->idle.n] : s->lib.easy_init();
    ASSERT(t->curl != NULL);
    if (a->verb == BUCKET_GET && !a->is_whole) a->body = buf_new(a->account, a->size_bytes);
    a->backend = t;
    env_spawn(s->env, &t->job, ENV_JOB_REMOTE, work, done);
}

static void cancel(struct object_store *store, struct object_attempt *a)
{
    atomic_store(&((struct transfer *)a->backend)->is_canceled, true);
}

static enum status load(struct s3_store *s, struct err *err)
{
    struct err why;
    if (!libcurl_load(&s->lib, &why)) {
        err_set(err, "remote.bucket needs %s; install libcurl", why.text);
        return STATUS_NOT_FOUND;
    }
    if (s->config->ca[0] == '\0') return STATUS_OK;
    STACK_OF(X509) *cas = pem_read_certificates(s->env, s->config->ca, err);
    if (cas == NULL) {
        err_wrap(err, "remote.ca");
        return STATUS_INVALID;
    }
    s->cas = pem_certificates_text(NULL, cas);
    pem_free_certificates(cas);
    return STATUS_OK;
}

enum status s3_store_open(struct env *env, const struct config_remote *config,
                          struct object_store **out, struct err *err)
{
    struct s3_store *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    *s = (struct s3_store){ .base = { .start = start, .cancel = cancel },
                            .env = env,
                            .config = config };
    enum status status = load(s, err);
    if (status == STATUS_OK)
        *out = &s->base;
    else
        free(s);
    return status;
}

void s3_store_free(struct object_store *store)
{
    if (store == NULL) return;
    struct s3_store *s = CONTAINER_OF(store, struct s3_store, base);
    for (size_t i = 0; i < s->idle.n; i++) s->lib.easy_cleanup(s->idle.at[i]);
    ARRAY_FREE(&s->idle);
    small_file_close(&s->cas);
    free(s);
}

enum status s3_store_check(struct env *env, const struct config_remote *config, struct err *err)
{
    struct object_store *store = NULL;
    struct aws_credentials credentials;
    enum status s = s3_store_open(env, config, &store, err);
    s3_store_free(store);
    if (s == STATUS_OK && config->credentials_file[0] != '\0')
        s = read_credentials(env, config->credentials_file, &credentials, err);
    explicit_bzero(&credentials, sizeof credentials);
    return s;
}
